"""Judges the wallet's books by what its users were told, and by `flotilla ledger check`."""

import collections
import dataclasses
from collections.abc import Iterable, Iterator
from typing import Any

import cluster
import flotilla
from backups import PATIENCE_S
from wallet import LEDGER, Event, Wallet

FINDINGS = ("unbalanced", "lost", "doubled", "wrong_events", "paid_while_frozen",
            "changed_by_restore", "failed_checks")
Finding = tuple[str, str]
Statements = dict[str, list[flotilla.AccountEntry]]


@dataclasses.dataclass
class Payment:
    id: str
    payer: str
    payee: str
    amount: int
    plan: str  # what its client does
    # What that was told: the legs that were posted, by transfer; the events that are due; and the
    # last of those, or how else it has ended.
    posted: dict[str, flotilla.Legs] = dataclasses.field(default_factory=dict)
    events: tuple[str, ...] = ()
    end: str = ""

    def note_done(self, event: str, transfer: str, legs: flotilla.Legs) -> None:
        self.posted[transfer] = legs
        self.events += (event,)
        self.end = event


@dataclasses.dataclass
class Freeze:
    account: str
    versions: range  # in which it was surely frozen


def statements(wallet: Wallet, until: int | None = None) -> Statements:
    """Even those that are not exact, so that a judge can name what they lack."""
    return {account.id: list(wallet.ledger.statement(account.id, until=until, with_pending=True,
                                                     allow_inexact=True))
            for account in wallet.ledger.accounts()}


def check(servers: Any) -> tuple[str, list[Finding]]:
    """What `flotilla ledger check` prints, and a finding unless the ledger is sound."""
    code, out, error = cluster.run(["ledger", "check", LEDGER, "--router", servers.router_address],
                                   PATIENCE_S)
    return out, [("failed_checks", out + error)] if code else []


def add_up(wallet: Wallet) -> Iterator[Finding]:
    """As a client sees them. The accounts fit on one page, so their balances are of one moment."""
    accounts = list(wallet.ledger.accounts())
    if total := sum(account.posted for account in accounts):
        yield "unbalanced", f"the accounts add up to {total}"
    for account in accounts:
        statement = wallet.ledger.statement(account.id, until=account.at, allow_inexact=True)
        total = sum(entry.amount for entry in statement)
        if total != account.posted:
            yield "unbalanced", f"{account.id} has {account.posted}, and its statement {total}"
        elif not statement.exact:
            yield "unbalanced", f"the statement of {account.id} is not exact"


def as_told(books: Statements, payments: Iterable[Payment]) -> Iterator[Finding]:
    moved: collections.Counter[tuple[str, str | None]] = collections.Counter()
    for account, entries in books.items():
        for entry in entries:
            moved[account, entry.transfer] += entry.amount
    told: collections.Counter[tuple[str, str | None]] = collections.Counter()
    for payment in payments:
        for transfer, legs in payment.posted.items():
            told.update({(account, transfer): amount for account, amount in legs.items()})
    for place in moved.keys() | told.keys():
        if moved[place] != told[place]:
            yield ("doubled" if abs(moved[place]) > abs(told[place]) else "lost",
                   f"{place} has {moved[place]} instead of {told[place]}")


def as_announced(events: Iterable[Event], payments: Iterable[Payment]) -> Iterator[Finding]:
    heard = {(event["payment"], event["kind"]) for event in events}
    due = {(payment.id, kind) for payment in payments for kind in payment.events}
    for each in heard ^ due:
        yield "wrong_events", f"{each} is {'missing' if each in due else 'not due'}"


def as_frozen(books: Statements, freezes: Iterable[Freeze]) -> Iterator[Finding]:
    for freeze in freezes:
        for entry in books[freeze.account]:
            if entry.version in freeze.versions and (entry.amount < 0 or entry.held_amount > 0):
                yield "paid_while_frozen", f"{freeze.account} has {entry}"


def as_before(restored: Statements, books: Statements, moment: int) -> Iterator[Finding]:
    for account, entries in books.items():
        if restored.get(account) != [entry for entry in entries if entry.version <= moment]:
            yield "changed_by_restore", f"the statement of {account} up to {moment}"
