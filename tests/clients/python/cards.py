"""A card product; see ../README.md."""

import sys

import flotilla
from flotilla import ALL, REST, NewTransfer, up_to


def pays(amount: int) -> flotilla.Legs:
    return {"cash": -amount, "shop": amount}


with flotilla.Client(sys.argv[1], timeout=120) as db:
    book = db.ledger(sys.argv[2])
    bread = book.transfer("bread", {"promo": up_to(800), "cash": REST, "shop": 800}, data="bakery")
    print("chosen", *bread.legs.values())

    book.authorize("hotel", pays(200))
    book.adjust("longer", "hotel", pays(200), expires_in=3600)
    at = book.post("night", "hotel", pays(100), keep_open=True).version
    hotel = book.look_up("hotel")
    print("remaining", hotel.remaining["cash"], "postings", len(hotel.postings),
          "adjustments", len(hotel.adjustments))
    book.post("bill", "hotel", pays(450), may_exceed=True)

    bonuses = [NewTransfer(f"bonus-{n}", {"bank": -1, "promo": 1}) for n in range(1000)]
    outcomes = book.batch([*bonuses, NewTransfer("sweep", {"shop": ALL, "bank": REST})])
    print("batch", sum(each.done for each in outcomes), "swept", outcomes[-1].transfer.legs["shop"])
    book.reverse("chargeback", "bread", forced=True)
    print("overdrawn", book.account("shop").posted)

    cash, = book.accounts(ids=["cash", "nobody"], at=at)
    print("named", cash.posted, "pending", len(list(book.pending("cash", at=at))))
    balance = book.trial_balance(["c"], at=at)
    for each in balance.totals:
        print(f"total '{each.prefix}' debits {each.debits} credits {each.credits} held {each.held}")
    print("moment", int(balance.at == at), "exact", int(balance.exact))
    period = book.transfers(after=at)
    print("period", len(list(period)), "exact", int(period.exact))
    print("statement", next(book.statement("shop", with_transfers=True)).record.data.decode())
