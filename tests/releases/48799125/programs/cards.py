"""Prints, serializes and compares the results of card payments, of reports, and of histories."""

import copy
import dataclasses
import pickle
import re

import flotilla
from flotilla import ALL, REST, NewTransfer, up_to

LEGS = {"ada": -100, "hotel": 100}
LATER = "remaining", "postings", "forced", "keep_open", "may_exceed"


def show(result):
    copies = [copy.deepcopy(result), pickle.loads(pickle.dumps(result))]
    fields = result._asdict() if isinstance(result, tuple) else dataclasses.asdict(result)
    print(re.sub(r"datetime\([\d, ]+", "datetime(", repr(result)), list(fields),
          all(each == result for each in copies),
          [[getattr(each, name, "-") for name in LATER] for each in (result, copies[1])])


with flotilla.Client(timeout=60, client_name="results") as db:
    cards = db.ledger("py-0.6.0")
    cards.open("bank", "EUR", floor=None)
    for account in "ada", "promo", "hotel":
        cards.open(account, "EUR", data=account, change_id=f"open {account}")
    cards.transfer("fund", {"bank": -5050, "ada": 5000, "promo": 50})
    cards.authorize("stay", LEGS, expires_in=3600)
    for each in (cards.adjust("night", "stay", LEGS, expires_in=7200),
                 cards.post("room", "stay", LEGS, keep_open=True), cards.look_up("stay"),
                 cards.post("tip", "stay", {"ada": -120, "hotel": 120}, may_exceed=True),
                 cards.transfer("order", {"promo": up_to(80), "ada": REST, "hotel": 80}),
                 cards.freeze("ada", change_id="freeze"), cards.freeze("ada", change_id="freeze"),
                 cards.transfer("offline", LEGS, forced=True), *cards.changes("ada"),
                 cards.trial_balance(["a"]), *cards.accounts(ids=["hotel"])):
        show(each)
    period = cards.transfers(with_pending=True)
    print(sorted(each.id for each in period), period.exact)
    print([each.transfer for each in cards.statement("promo", with_transfers=True)])

    batch = [NewTransfer("payout", {"hotel": ALL, "bank": REST}),
             NewTransfer("late", {"ada": -1, "bank": 1}, forced=True)]
    for each in batch:
        print(len(each), each.forced, each._replace(id="other").forced,
              pickle.loads(pickle.dumps(each)).forced)
    for each in cards.batch(batch):
        print(len(each), each.result, each.transfer and each.transfer.legs)
