"""The soak's journaled transfers. No entry is deleted, so each statement covers the whole run."""

import collections
import itertools
import random
import threading
from typing import Any

from client import CALL_S, Client
from loads import Rows, Task

ACCOUNTS = [b"ledger/%d" % number for number in range(8)]
LIMIT = 1000
PAYERS, PER_S = 3, 6
FULL_RATE_MINUTES = 30  # a longer run pays more slowly, or its entries would show as a drift
Payment = tuple[bytes, dict[bytes, int]]  # its id, and the amount for each of its two accounts


class Payments:
    """A payment's id is its idempotency key, and the note of both entries."""

    def __init__(self, client: Client, minutes: float) -> None:
        self.client = client
        self.per_s = PER_S * min(1, FULL_RATE_MINUTES / minutes)
        self.lock = threading.Lock()
        self.numbers = itertools.count(1)
        self.told: dict[bytes, Rows] = {account: {} for account in ACCOUNTS}  # entries, by note
        self.balances = dict.fromkeys(ACCOUNTS, 0)

    def tasks(self) -> list[Task]:
        return [Task("audits", 0.5, lambda: audit(self.client)),
                *[Task("payments", self.per_s, self.step)] * PAYERS]

    def step(self) -> None:
        self.pay(self.new_payment())

    def new_payment(self) -> Payment:
        amount = random.randint(1, 100)
        with self.lock:
            return (b"payment-%d" % next(self.numbers),
                    dict(zip(random.sample(ACCOUNTS, 2), (-amount, amount))))

    def send(self, payment: Payment) -> Any:
        note, deltas = payment
        adds = [self.client.add(account, delta, -LIMIT, LIMIT, escrow=True, note=note)
                for account, delta in deltas.items()]
        return self.client.write_once(note, repr(deltas).encode(), *adds)

    def pay(self, payment: Payment) -> bool:
        """False if it is refused."""
        (note, deltas), answer = payment, self.send(payment)
        if not answer.refusal:
            self.acknowledge(note, deltas, answer.version)
        elif answer.refusal != self.client.kv.REFUSAL_BOUND:
            self.client.tally.find("wrong", f"{note!r} was refused: {answer.text}")
        return not answer.refusal

    def acknowledge(self, note: bytes, deltas: dict[bytes, int], version: int) -> None:
        with self.lock:
            for account, delta in deltas.items():
                self.told[account][note] = b"%d@%d" % (delta, version)
                self.balances[account] += delta

    def verify(self) -> None:
        tally, checked = self.client.tally, 0
        for account in ACCOUNTS:
            entries, closing = statement(self.client, account)
            self.check_entries(account, entries)
            if closing.gap:
                tally.find("lost", f"the statement of {account!r} ends with a gap")
            balance = self.balances[account]
            tally.compare(f"the closing balance of {account!r}", int(closing.sum), balance)
            tally.compare(repr(account), int(self.client.rows(account).get(account, 0)), balance)
            checked += len(entries)
        tally.done["entries checked"] = checked

    def check_entries(self, account: bytes, entries: list[Any]) -> None:
        tally, version, total = self.client.tally, 0, 0
        for entry in entries:
            what = f"the entry {entry.note!r} of {account!r}"
            if entry.version <= version:
                tally.find("wrong", f"{what} is out of order")
            if entry.rewritten:
                tally.find("wrong", f"{what} is rewritten")
            if entry.gap:
                tally.find("lost", f"{what} follows a gap")
            tally.compare(f"the sum in {what}", int(entry.sum), total + int(entry.delta))
            version, total = entry.version, int(entry.sum)
            if abs(total) > LIMIT:
                tally.find("overbooked", f"{what} has the sum {total}")
        for note, count in collections.Counter(entry.note for entry in entries).items():
            tally.compare(f"the number of entries {note!r} of {account!r}", count, 1)
        tally.compare_rows({entry.note: b"%d@%d" % (int(entry.delta), entry.version)
                            for entry in entries}, self.told[account])


def statement(client: Client, account: bytes) -> tuple[list[Any], Any]:
    """All entries, oldest first, and the closing balance."""
    request, entries = client.kv.StatementRequest(key=account), []
    while True:
        page = client.insist("a statement", lambda: client.store.Statement(request, timeout=CALL_S))
        entries += list(page.entries)
        if not page.cursor:
            return entries, page.closing
        request.cursor = page.cursor


def audit(client: Client) -> None:
    """At any moment the balances add up to 0, also on a standby."""
    request, total = client.kv.BalanceRequest(), 0
    for account in ACCOUNTS:
        request.key = account
        balance = client.insist("a balance", lambda: client.store.Balance(request, timeout=CALL_S))
        request.at = balance.at
        total += int(balance.sum)
    client.tally.compare(f"the sum of all balances at {request.at}", total, 0)
