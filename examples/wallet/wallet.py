"""A wallet: accounts, transfers, card payments, statements and an outbox.

Every change is one write that carries its own conditions, so nothing here locks or reads first.
Each has an id from its caller. After `flotilla.Unknown`, call again with the same arguments."""

import json
from collections.abc import Callable, Iterator
from typing import Any

import flotilla
from flotilla import Moment, add, delete, if_absent, insert, tuples

BANK = "bank"  # stands for the world outside, so it alone may go below zero
Event = dict[str, Any]


def available_key(name: str) -> bytes:
    return tuples.pack(("wallet", "available", name))


def held_key(name: str) -> bytes:
    """What the account has authorized, and nobody has captured yet."""
    return tuples.pack(("wallet", "held", name))


def _book(key: bytes, amount: int, note: str, minimum: int | None = None) -> flotilla.Step:
    """With escrow, payments to one account do not wait for each other."""
    return add(key, amount, minimum=minimum, escrow=True, wide=True, must_exist=True, note=note)


def _announce(kind: str, payment: str, **details: Any) -> flotilla.Step:
    """An event that exists if, and only if, the write that has it is done."""
    return insert(tuples.pack(("wallet", "outbox", payment, kind)),
                  json.dumps({"kind": kind, "payment": payment, **details}))


def _once(*request: str | int, payment: str) -> dict[str, Any]:
    """A repeat gets the first outcome. Another request under that id is refused."""
    return {"idempotency_key": tuples.pack(("wallet", payment)),
            "fingerprint": tuples.pack(request)}


def _check(amount: int) -> None:
    if amount <= 0:
        raise ValueError(f"an amount must be above 0, not {amount}")


class Wallet:
    """A call that raises `flotilla.Refused` has changed nothing. Its reason is `bound` if the money
    is not there, `missing` if an account is not, and `mismatch` if the id is another payment's."""

    def __init__(self, db: flotilla.Client) -> None:
        self.db = db

    def open(self, name: str) -> bool:
        """False if the account exists already."""
        try:
            self.db.write(if_absent(available_key(name)),
                          insert(tuples.pack(("wallet", "name", name)), ""),
                          add(available_key(name), 0, note="opened"),
                          add(held_key(name), 0, note="opened"))
        except flotilla.Refused as refusal:
            if refusal.reason != "guard":
                raise
            return False
        return True

    def exists(self, name: str) -> bool:
        return self.db.get(available_key(name)) is not None

    def names(self) -> list[str]:
        return [str(tuples.unpack(row.key)[-1])
                for row in self.db.scan(tuples.prefix(("wallet", "name")))]

    def transfer(self, payment: str, payer: str, payee: str, amount: int) -> None:
        _check(amount)
        self.db.write(_book(available_key(payer), -amount, payment, None if payer == BANK else 0),
                      _book(available_key(payee), amount, payment),
                      _announce("paid", payment, payer=payer, payee=payee, amount=amount),
                      **_once("transfer", payer, payee, amount, payment=payment))

    def authorize(self, payment: str, payer: str, payee: str, amount: int,
                  ttl: float = 7 * 86400) -> int:
        """Sets the amount aside, until it is captured or voided, or `ttl` seconds have passed.
        Returns the number of the authorization."""
        _check(amount)
        hold = self.db.hold(
            flotilla.if_exists(available_key(payee)),
            _book(available_key(payer), -amount, payment, minimum=0),
            _book(held_key(payer), amount, payment),
            _announce("authorized", payment, payer=payer, payee=payee, amount=amount),
            on_confirm=[_book(held_key(payer), -amount, payment),
                        _book(available_key(payee), amount, payment),
                        _announce("captured", payment)],
            on_release=[_announce("voided", payment)],
            on_lapse=[_announce("expired", payment)],
            give_back_ignores_bounds=True, ttl=ttl,
            **_once("authorize", payer, payee, amount, payment=payment))
        return hold.id

    def capture(self, authorization: int, amount: int) -> None:
        """Pays up to what was authorized, and returns the rest to the payer."""
        _check(amount)
        self.db.confirm(authorization, keep_amount=amount,
                        idempotency_key=tuples.pack(("wallet", "capture", authorization)),
                        fingerprint=str(amount))

    def void(self, authorization: int) -> None:
        """Returns the amount to the payer. It is refused if the payment was captured."""
        try:
            self.db.release(authorization)
        except flotilla.Refused as refusal:
            if refusal.state not in ("released", "lapsed"):
                raise

    def balance(self, name: str, at: Moment | None = None) -> tuple[int, int]:
        """What was available and what was held, at any moment of the past."""
        available = self.db.balance(available_key(name), at)
        if not available.exact:
            raise ValueError("the balance at that moment is not known, or not yet")
        return available.sum, self.db.balance(held_key(name), available.at).sum

    def statement(self, key: bytes, after: Moment | None = None,
                  until: Moment | None = None) -> Iterator[flotilla.Entry]:
        """The entries of `available_key` or `held_key`, oldest first."""
        page = self.db.statement(key, after=after, until=until, limit=1000)
        yield from page.entries
        while page.cursor:
            page = self.db.statement(key, after=after, until=until, limit=1000, cursor=page.cursor)
            yield from page.entries
        if page.closing and not page.closing.exact and not page.closing.gap:
            raise ValueError("the statement ends early: the cluster has not reached that moment")

    def relay(self, deliver: Callable[[Event], None]) -> int:
        """Hands over what the outbox has, and returns how much that was. After a crash an event may
        come again, so a receiver knows it by its `payment` and `kind`."""
        rows = list(self.db.scan(tuples.prefix(("wallet", "outbox")), limit=1000))
        for row in sorted(rows, key=lambda row: row.version):
            deliver(json.loads(row.value))
        if rows:
            self.db.write(*(delete(row.key) for row in rows))
        return len(rows)

    def audit(self) -> Iterator[str]:
        """What is wrong with the books as of one moment, while payments go on."""
        moment, total = self.db.balance(available_key(BANK)).at, 0
        for name in self.names():
            for key in available_key(name), held_key(name):
                running = 0
                for entry in self.statement(key, until=moment):
                    running += entry.delta
                    if entry.gap or entry.rewritten or entry.sum != running:
                        yield f"the statement of {name} does not add up at {entry}"
                        running = entry.sum
                closing = self.db.balance(key, moment)
                if closing.gap or closing.sum != running:
                    yield f"the statement of {name} ends with {running}, but it has {closing}"
                total += closing.sum
        if total:
            yield f"the balances add up to {total}"
