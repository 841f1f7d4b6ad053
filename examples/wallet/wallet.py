"""A wallet: transfers, purchases with a fee, card payments, refunds and an outbox.

Every change is one call of a ledger, so nothing here locks or reads first. Each has an id from its
caller. After `flotilla.Unknown`, call again with the same arguments."""

from collections.abc import Callable

import flotilla

LEDGER, OUTBOX = "wallet", "wallet/outbox/"
BANK = "bank"  # stands for the world outside, so it alone may go below zero
FEES, FEE_PERCENT = "fees", 3
Event = dict[str, str]


def transfer_legs(payer: str, payee: str, amount: int) -> dict[str, int]:
    if amount <= 0 or payer == payee:
        raise ValueError("a payment needs an amount above 0, and two different accounts")
    return {payer: -amount, payee: amount}


def purchase_legs(buyer: str, seller: str, amount: int) -> dict[str, int]:
    """The seller bears the fee."""
    legs, fee = transfer_legs(buyer, seller, amount), amount * FEE_PERCENT // 100
    legs[seller] -= fee
    legs[FEES] = legs.get(FEES, 0) + fee
    return legs


def announce(kind: str, payment: str) -> list[flotilla.Step]:
    """An event that exists if, and only if, the transfer that has it is done."""
    return [flotilla.put(f"{OUTBOX}{kind}/{payment}", "")]


class Wallet:
    """Amounts are in cents. A call that raises `flotilla.Declined` has moved nothing, and `cause`
    says why. `flotilla.Mismatch` means that the id is another payment's.

    Balances, statements, voids and freezes are calls of `ledger` itself."""

    def __init__(self, db: flotilla.Client) -> None:
        self.db, self.ledger = db, db.ledger(LEDGER)

    def open(self, name: str) -> None:
        self.ledger.open(name, "EUR", floor=None if name == BANK else 0)

    def transfer(self, payment: str, payer: str, payee: str, amount: int) -> None:
        self.ledger.transfer(payment, transfer_legs(payer, payee, amount),
                             also=announce("paid", payment))

    def purchase(self, payment: str, buyer: str, seller: str, amount: int) -> None:
        self.ledger.transfer(payment, purchase_legs(buyer, seller, amount),
                             also=announce("purchased", payment))

    def authorize(self, payment: str, buyer: str, seller: str, amount: int,
                  ttl: float = 7 * 86400) -> None:
        """Sets the amount aside, until it is captured or voided, or `ttl` seconds have passed."""
        self.ledger.authorize(payment, purchase_legs(buyer, seller, amount), expires_in=ttl,
                              also=announce("authorized", payment))

    def capture(self, payment: str, buyer: str, seller: str, amount: int) -> None:
        """Pays up to what was authorized, and returns the rest to the buyer."""
        self.ledger.post(f"{payment}/capture", payment, purchase_legs(buyer, seller, amount),
                         also=announce("captured", payment))

    def refund(self, refund: str, payment: str) -> None:
        """Returns a whole payment, with its fee. A second refund is declined."""
        self.ledger.reverse(refund, payment, also=announce("refunded", payment))

    def relay(self, deliver: Callable[[Event], None]) -> int:
        """Hands over what the outbox has, and returns how much that was. After a crash an event may
        come again, so a receiver knows it by its `payment` and `kind`."""
        rows = list(self.db.scan(OUTBOX, limit=1000))
        for row in sorted(rows, key=lambda row: row.version):
            kind, _, payment = row.key.decode().removeprefix(OUTBOX).partition("/")
            deliver({"kind": kind, "payment": payment})
        if rows:
            self.db.write(*(flotilla.delete(row.key) for row in rows))
        return len(rows)
