"""Makes a ledger's calls with every option, and prints all of each answer; see ../README.md."""

import datetime
import sys

import flotilla
from flotilla import ALL, REST, NewTransfer, if_exists, put, up_to

LEGS = {"ada": -5, "bob": 5}
TERMS = {"floor": -1, "ceiling": 2, "data": "note", "change_id": "mine"}
PAGE = {"limit": 7, "cursor": "here"}
ANY = {"allow_inexact": True}
ALSO = [if_exists("0"), if_exists("1"), put("key", "value")]
FLAGS = {"forced": True, "keep_open": True, "may_exceed": True}
TIME = datetime.datetime.fromtimestamp(9, datetime.UTC)

CALLS = {
    "open": lambda: shop.open("ada", "EUR", decimals=3, importing=True, **TERMS),
    "update": lambda: shop.update("ada", **TERMS),
    "freeze": lambda: shop.freeze("ada"),
    "named_freeze": lambda: shop.freeze("ada", change_id="mine"),
    "changes": lambda: shop.changes("ada", **PAGE),
    "unfreeze": lambda: shop.unfreeze("ada"),
    "close": lambda: shop.close_account("ada"),
    "forced_seal": lambda: shop.seal("ada", forced=True, change_id="mine"),
    "seal": lambda: shop.seal("ada"),
    "account": lambda: shop.account("ada", 11, **ANY),
    "accounts": lambda: shop.accounts("a", **PAGE, **ANY),
    "statement": lambda: shop.statement("ada", after=11, until=12, with_pending=True, **PAGE,
                                        **ANY),
    "latest": lambda: shop.statement("ada", newest_first=True, **ANY),
    "pending": lambda: shop.pending("ada", **PAGE),
    "transfer": lambda: shop.transfer("order", LEGS, data="note", also=ALSO),
    "authorize": lambda: shop.authorize("order", LEGS, expires_in=8),
    "post": lambda: shop.post("order", "first"),
    "reverse": lambda: shop.reverse("order", "first"),
    "void": lambda: shop.void("order"),
    "look_up": lambda: shop.look_up("order"),
    "batch": lambda: shop.batch([NewTransfer("order", LEGS)]),
    "import": lambda: shop.import_transfers([NewTransfer("order", LEGS, time=TIME)], dry_run=True),
    "real_import": lambda: shop.import_transfers([NewTransfer("order", LEGS, time=TIME)]),
    "adjust": lambda: shop.adjust("order", "first", LEGS, expires_in=8),
    "trial_balance": lambda: shop.trial_balance(["a", "b"], at=11, **ANY),
    "transfers": lambda: shop.transfers(after=11, until=12, with_pending=True, **PAGE, **ANY),
    "detailed": lambda: shop.statement("ada", with_transfers=True, **ANY),
    "past_accounts": lambda: shop.accounts("a", at=11, **ANY),
    "named_accounts": lambda: shop.accounts(ids=["ada", "bob"], at=11, **ANY),
    "past_pending": lambda: shop.pending("ada", at=11),
    "choose": lambda: shop.transfer("order", {"promo": up_to(8), "cash": ALL, "bob": REST}),
    "force": lambda: shop.transfer("order", LEGS, forced=True),
    "flagged_post": lambda: shop.post("order", "first", **FLAGS),
    "flagged_batch": lambda: shop.batch([NewTransfer("order", None, "posting", "first", **FLAGS)]),
    "long_batch": lambda: shop.batch(NewTransfer("x", LEGS, forced=n == 1000) for n in range(1001)),
}


def shown(value):
    if isinstance(value, bytes):
        return value.decode()
    if isinstance(value, datetime.datetime):
        return round(value.timestamp() * 1000)
    if type(value) in (list, tuple):
        return [shown(item) for item in value]
    if not type(value).__module__.startswith("flotilla"):
        return value
    items = shown(list(value)) if isinstance(value, flotilla.Listing) else []
    members = {name: getattr(value, name) for name in dir(value) if not name.startswith("_")}
    return items, {name: shown(each) for name, each in members.items() if not callable(each)}


with flotilla.Client(sys.argv[1], timeout=60) as db:
    shop = db.ledger("shop")
    for line in sys.stdin:
        try:
            print("result=done", shown(CALLS[line.strip()]()), flush=True)
        except flotilla.Error as error:
            print(f"result={type(error).__name__} text={error}", shown(error), flush=True)
