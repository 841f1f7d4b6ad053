"""The requests of clients. Each has an id, and may be sent any number of times."""

import dataclasses
import time
from collections.abc import Callable, Mapping
from typing import Any

import flotilla
from flotilla import Client, Legs, NewTransfer, add

LEDGER, BANK, SELLER = "shop", "bank", "seller"
PREFIX = f"@ledger:{LEDGER}/"
COUNTERS = "count/"
SALES, RESERVED, SEATS = (COUNTERS + name for name in ("sales", "reserved", "seats"))
HOLD_S = 24 * 3600


@dataclasses.dataclass
class Outcome:
    """A final answer, and what must follow from it."""

    result: str = "done"
    replayed: bool = dataclasses.field(default=True, compare=False)
    posted: dict[str, Legs] = dataclasses.field(default_factory=dict)  # by transfer
    pending: Legs | None = None
    ends: str | None = None  # a pending transfer
    extends: str | None = None  # likewise, for longer than any run
    changed: Mapping[str, Legs] = dataclasses.field(default_factory=dict)  # added to what remains
    added: Mapping[str, int] = dataclasses.field(default_factory=dict)  # by counter
    terms: Mapping[tuple[str, str], object] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass
class Order:
    id: str
    send: Callable[[Client], Outcome]
    payer: str | None = None  # whose freeze must stop it
    expires_s: float = float("inf")  # at the earliest, as Unix time
    is_repeatable: bool = True
    must_move: Callable[[Legs], Legs] | None = None  # given the balances; nothing: it is declined


def sale(payer: str, amount: int) -> Legs:
    return {payer: -amount, SELLER: amount}


def booked(transfer: flotilla.Transfer, **more: Any) -> Outcome:
    return Outcome(replayed=transfer.replayed, posted={transfer.id: transfer.legs}, **more)


def transfer(id: str, legs: Legs, data: str = "") -> Order:
    return Order(id, lambda db: booked(db.ledger(LEDGER).transfer(id, legs, data=data)))


def purchase(id: str, payer: str, amount: int) -> Order:
    def send(db: Client) -> Outcome:
        made = db.ledger(LEDGER).transfer(id, sale(payer, amount), also=[add(SALES, amount)])
        return booked(made, added={SALES: amount})
    return Order(id, send, payer)


def deposits(id: str, payee: str, count: int, amount: int) -> Order:
    legs: dict[str, Legs] = {f"{id}.{n}": {BANK: -amount, payee: amount} for n in range(count)}

    def send(db: Client) -> Outcome:
        answers = db.ledger(LEDGER).batch(NewTransfer(name, each) for name, each in legs.items())
        for answer in answers:
            if answer.result in ("unknown", "damaged"):
                raise flotilla.Unknown(answer.text)
        return Outcome(", ".join(sorted({each.cause or each.result for each in answers})),
                       all(each.replayed for each in answers),
                       {each.id: legs[each.id] for each in answers if each.done})
    return Order(id, send)


def authorization(id: str, payer: str, amount: int, expires_in: float | None = None) -> Order:
    def send(db: Client) -> Outcome:
        made = db.ledger(LEDGER).authorize(id, sale(payer, amount), expires_in=expires_in)
        return Outcome(replayed=made.replayed, pending=made.legs)
    return Order(id, send, payer, time.time() + (expires_in or float("inf")))


def posting(id: str, of: str) -> Order:
    return Order(id, lambda db: booked(db.ledger(LEDGER).post(id, of), ends=of))


def void(of: str) -> Order:
    return Order(f"the void of {of}",
                 lambda db: Outcome(replayed=db.ledger(LEDGER).void(of).replayed, ends=of))


def refund(id: str, of: str) -> Order:
    return Order(id, lambda db: booked(db.ledger(LEDGER).reverse(id, of)))


def change(id: str, account: str, term: str, value: Any) -> Order:
    """Of the account's "state" or "floor"."""
    def send(db: Client) -> Outcome:
        ledger = db.ledger(LEDGER)
        if term == "floor":
            made = ledger.update(account, floor=value, change_id=id)
        else:
            made = (ledger.freeze if value == "frozen" else ledger.unfreeze)(account, change_id=id)
        return Outcome(replayed=made.replayed, terms={(account, term): value})
    return Order(id, send)


def reservation(id: str, amount: int, scope: str | None = None) -> Order:
    def send(db: Client) -> Outcome:
        made = db.write(add(RESERVED, amount), idempotency_key=id, fingerprint=id, scope=scope)
        return Outcome(replayed=made.replayed, added={RESERVED: amount})
    return Order(id, send)


def hold(id: str, seats: int, is_confirmed: bool) -> Order:
    def send(db: Client) -> Outcome:
        try:
            held = db.hold(add(SEATS, seats), ttl=HOLD_S, idempotency_key=id, fingerprint=id)
        except flotilla.Refused as refusal:
            if is_confirmed or refusal.state != "released":
                raise
            return Outcome(replayed=refusal.replayed)
        if is_confirmed:
            db.confirm(held.id, idempotency_key=f"confirm {id}", fingerprint=id)
            return Outcome(replayed=held.replayed, added={SEATS: seats})
        try:
            db.release(held.id)
        except flotilla.Refused as refusal:
            if refusal.state != "released":
                raise
        return Outcome(replayed=held.replayed)
    return Order(id, send)
