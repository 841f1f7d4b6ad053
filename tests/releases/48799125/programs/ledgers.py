"""Prints, serializes and compares the results and errors of a ledger, and of keys with a scope."""

import copy
import dataclasses
import datetime
import pickle
import re

import flotilla
from flotilla import NewTransfer, add, if_exists

LEGS = {"ada": -100, "bank": 100}
PAST = datetime.datetime(2024, 1, 15, tzinfo=datetime.timezone.utc)


def show(result):
    copies = [copy.deepcopy(result), pickle.loads(pickle.dumps(result))]
    if isinstance(result, tuple):
        fields = result._asdict()
    else:
        fields = dataclasses.asdict(result)
        copies.append(dataclasses.replace(result))
    copies += [type(result)(**fields), type(result)(*fields.values())]
    print(re.sub(r"datetime\([\d, ]+", "datetime(", repr(result)),
          tuple(fields) == result.__match_args__, all(each == result for each in copies))


with flotilla.Client(timeout=60, client_name="results") as db:
    shop = db.ledger("py-0.5.0")
    for each in (shop.open("bank", "EUR", floor=None),
                 shop.open("ada", "EUR", ceiling=9000, data="Ada"), shop.update("ada", floor=-5),
                 shop.freeze("ada"), shop.unfreeze("ada"), shop.open("yen", "JPY"),
                 shop.close_account("yen"),
                 shop.transfer("fund", {"bank": -5000, "ada": 5000}, data="first"),
                 shop.authorize("ride", LEGS, expires_in=3600), *shop.pending("ada"),
                 shop.account("ada"), shop.post("fare", "ride"), shop.post("fare", "ride"),
                 shop.authorize("off", LEGS), shop.void("off"), shop.reverse("back", "fund", LEGS),
                 shop.look_up("fund"), shop.look_up("ride"), *shop.accounts("b")):
        show(each)
    statement = shop.statement("ada", with_pending=True)
    entries = list(statement)
    for each in (*entries, statement.closing):
        show(each)
    print(statement.currency, statement.decimals, statement.exact, statement.cursor,
          entries[0].time.tzinfo, len({*entries, statement.closing, shop.account("ada")}),
          shop.account("nobody"), shop.look_up("unused"))

    batch = [NewTransfer("one", LEGS), NewTransfer("much", {"ada": -9000, "bank": 9000}),
             NewTransfer("fund", LEGS), NewTransfer("uneven", {"ada": -1, "bank": 2})]
    show(batch[0])
    for each in shop.batch(batch):
        show(each._replace(text=bool(each.text)))
        print(each.done)
    for each in (shop.look_up("much"), shop.open("a", "EUR", importing=True),
                 shop.open("b", "EUR", importing=True),
                 *shop.import_transfers([NewTransfer("past", {"a": -1, "b": 1}, time=PAST)]),
                 shop.seal("a"), shop.look_up("past")):
        show(each)
    print(shop.look_up("past").time)

    for call in (lambda: shop.transfer("much", batch[1].legs), lambda: shop.transfer("fund", LEGS),
                 lambda: shop.transfer("guarded", LEGS, also=[if_exists("absent")]),
                 lambda: shop.void("ride"), lambda: shop.freeze("nobody")):
        try:
            call()
        except flotilla.Error as raised:
            error = pickle.loads(pickle.dumps(raised))
            print(type(error).__name__, [getattr(error, name, "-") for name in
                                         ("reason", "cause", "account", "key", "replayed")])

    for _ in range(2):
        print(db.write(add("py-payer", 5), idempotency_key="py-scoped", scope="py-payer"))
    holds = db.holds(key="unheld")
    print(db.look_up("py-scoped", scope="py-payer"), db.look_up("py-scoped"), holds,
          holds.others_left_out, db.balance("absent"), db.balance("absent").missing)
