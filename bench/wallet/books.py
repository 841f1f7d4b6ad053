"""Judges the wallet's books by what its users were told, and by the stored rows."""

import collections
import dataclasses
from collections.abc import Iterable, Iterator

import flotilla
from wallet import Event, Wallet, available_key, held_key

FINDINGS = ("unbalanced", "lost", "doubled", "wrong_events", "changed_by_restore")
Finding = tuple[str, str]
Statements = dict[bytes, list[flotilla.Entry]]


@dataclasses.dataclass
class Payment:
    id: str
    payer: str
    payee: str
    amount: int
    plan: str  # what its client does
    paid: int = 0  # what the payee must have got
    events: tuple[str, ...] = ()  # none if it was refused


def keys(wallet: Wallet) -> list[bytes]:
    return [key(name) for name in wallet.names() for key in (available_key, held_key)]


def statements(wallet: Wallet, until: int | None = None) -> Statements:
    return {key: list(wallet.statement(key, until=until)) for key in keys(wallet)}


def add_up(wallet: Wallet) -> Iterator[Finding]:
    """The wallet's own audit, and one against the counters themselves, read at one moment."""
    yield from (("unbalanced", what) for what in wallet.audit())
    rows = [row for row in wallet.db.get_many(keys(wallet)) if row]
    if total := sum(row.number for row in rows):
        yield "unbalanced", f"the counters add up to {total}"
    for row in rows:
        entries = wallet.statement(row.key, until=row.version)
        if (total := sum(entry.delta for entry in entries)) != row.number:
            yield "unbalanced", f"{row.key!r} has {row.number}, and its statement {total}"


def as_told(books: Statements, payments: Iterable[Payment]) -> Iterator[Finding]:
    """Once no authorization is open."""
    moved: collections.Counter[tuple[bytes, str]] = collections.Counter()
    for key, entries in books.items():
        for entry in entries:
            moved[key, entry.note.decode()] += entry.delta
    told: collections.Counter[tuple[bytes, str]] = collections.Counter()
    for payment in payments:
        told[available_key(payment.payer), payment.id] -= payment.paid
        told[available_key(payment.payee), payment.id] += payment.paid
    for place in moved.keys() | told.keys():
        if moved[place] != told[place]:
            yield ("doubled" if abs(moved[place]) > abs(told[place]) else "lost",
                   f"{place} has {moved[place]} instead of {told[place]}")


def as_announced(events: Iterable[Event], payments: Iterable[Payment]) -> Iterator[Finding]:
    heard = {(event["payment"], event["kind"]) for event in events}
    due = {(payment.id, kind) for payment in payments for kind in payment.events}
    for each in heard ^ due:
        yield "wrong_events", f"{each} is {'missing' if each in due else 'not due'}"


def as_before(restored: Statements, books: Statements, moment: int) -> Iterator[Finding]:
    for key, entries in books.items():
        if restored.get(key) != [entry for entry in entries if entry.version <= moment]:
            yield "changed_by_restore", f"the statement of {key!r} up to {moment}"
