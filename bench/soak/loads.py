"""The soak's loads. Each keeps a record, deletes its old rows, and checks them before it does.

A load offers tasks, each of which a thread of its own repeats at a steady pace. To add a feature
to the soak, add a class with `tasks` and `verify` to LOADS.
"""

import collections
import functools
import random
import threading
from typing import Any, Callable, NamedTuple, Protocol

from client import Client, Transaction, prefix_end

BATCH = 200  # writes of one thread whose rows are checked and deleted together
BATCHES_KEPT = 5
Rows = dict[bytes, bytes]


class Task(NamedTuple):
    name: str
    per_s: float
    step: Callable[[], None]
    paced: bool = True  # --pace multiplies its rate


class Load(Protocol):
    def tasks(self) -> list[Task]:
        ...

    def verify(self) -> None:
        """Once all tasks have ended."""


class Journal:
    """The rows of one thread, in batches under prefixes of their own."""

    def __init__(self, client: Client, prefix: bytes, retire: Callable[[bytes, Rows], None],
                 batch: int = BATCH) -> None:
        self.client, self.prefix, self.retire, self.batch = client, prefix, retire, batch
        self.batches: collections.deque[tuple[bytes, Rows]] = collections.deque()
        self.count = 0

    def next_key(self) -> bytes:
        if self.count % self.batch == 0:
            self.batches.append((b"%s%08d-" % (self.prefix, self.count // self.batch), {}))
        if len(self.batches) > BATCHES_KEPT:
            prefix, rows = self.batches.popleft()
            self.client.tally.compare_rows(self.client.rows(prefix), rows)
            self.retire(prefix, rows)
        self.count += 1
        return b"%s%012d" % (self.batches[-1][0], self.count)

    def acknowledge(self, key: bytes, value: bytes) -> None:
        self.batches[-1][1][key] = value

    def verify(self) -> None:
        expected = {key: value for _, rows in self.batches for key, value in rows.items()}
        self.client.tally.compare_rows(self.client.rows(self.prefix), expected)


class Reservations:
    """Against limits. That of the hot issuer is reached again and again."""

    ISSUERS = [b"MUNI-77"] * 4 + [b"CORP-1", b"SOV-9"]
    AMOUNT_MAX = 100
    LIMIT = int(4 * (BATCHES_KEPT - 0.75) * BATCH * AMOUNT_MAX / 2)

    def __init__(self, client: Client) -> None:
        self.client = client
        self.journals = [
            (b"issuer/%s/exposure" % issuer,
             Journal(client, b"issuer/%s/reservation/%d/" % (issuer, number),
                     functools.partial(self.release, b"issuer/%s/exposure" % issuer)))
            for number, issuer in enumerate(self.ISSUERS)]

    def tasks(self) -> list[Task]:
        return [Task("audits", 0.5, self.audit)] + [
            Task("reservations", 30, functools.partial(self.reserve, *own))
            for own in self.journals]

    def reserve(self, exposure: bytes, journal: Journal) -> None:
        kv, key, amount = self.client.kv, journal.next_key(), random.randint(1, self.AMOUNT_MAX)
        answer = self.client.write(self.client.add(exposure, amount, 0, self.LIMIT),
                                   kv.Operation(key=key, insert=b"%d" % amount))
        if not answer.refusal:
            journal.acknowledge(key, b"%d" % amount)
            if answer.numbers[0] > self.LIMIT:
                self.client.tally.find("overbooked", f"{exposure!r} is {answer.numbers[0]}")
        elif answer.refusal != kv.REFUSAL_BOUND or answer.number + amount <= self.LIMIT:
            self.client.tally.find("wrong", f"{key!r} was refused: {answer.text}")

    def release(self, exposure: bytes, _prefix: bytes, rows: Rows) -> None:
        kv, total = self.client.kv, sum(map(int, rows.values()))
        self.client.must_write(self.client.add(exposure, -total, 0, self.LIMIT),
                               *(kv.Operation(key=key, remove=kv.Remove()) for key in rows))

    def audit(self) -> None:
        rows = self.client.rows(b"issuer/")
        for issuer in set(self.ISSUERS):
            prefix = b"issuer/%s/" % issuer
            exposure = int(rows.pop(prefix + b"exposure", 0))
            self.client.tally.compare(
                f"the exposure of {issuer!r}", exposure,
                sum(int(value) for key, value in rows.items() if key.startswith(prefix)))
            if exposure > self.LIMIT:
                self.client.tally.find("overbooked", f"{issuer!r} has {exposure}")

    def verify(self) -> None:
        self.audit()
        for _, journal in self.journals:
            journal.verify()


class Transfers:
    """Between accounts in several ranges, with escrow, each with a row in one more range."""

    ACCOUNTS = [b"account/%02d/balance" % number for number in range(16)]
    LIMIT = 1000

    def __init__(self, client: Client) -> None:
        self.client = client
        self.lock = threading.Lock()
        self.balances = dict.fromkeys(self.ACCOUNTS, 0)
        self.journals = [Journal(client, b"transfer/%d/" % number,
                                 lambda prefix, _: client.delete_prefix(prefix))
                         for number in range(3)]

    def tasks(self) -> list[Task]:
        return [Task("audits", 2, self.audit)] + [
            Task("transfers", 20, functools.partial(self.transfer, journal))
            for journal in self.journals]

    def transfer(self, journal: Journal) -> None:
        kv, key, amount = self.client.kv, journal.next_key(), random.randint(1, 100)
        deltas = dict(zip(random.sample(self.ACCOUNTS, 2), (-amount, amount)))
        answer = self.client.write(
            kv.Operation(key=key, insert=b"%d" % amount),
            *(self.client.add(account, delta, -self.LIMIT, self.LIMIT, escrow=True)
              for account, delta in deltas.items()))
        if not answer.refusal:
            journal.acknowledge(key, b"%d" % amount)
            with self.lock:
                for account, delta in deltas.items():
                    self.balances[account] += delta
        elif answer.refusal != kv.REFUSAL_BOUND:
            self.client.tally.find("wrong", f"{key!r} was refused: {answer.text}")

    def audit(self) -> None:
        balances = [int(value) for value in self.client.rows(b"account/").values()]
        self.client.tally.compare("the sum of all accounts", sum(balances), 0)
        if any(abs(balance) > self.LIMIT for balance in balances):
            self.client.tally.find("overbooked", f"the accounts hold {balances}")

    def verify(self) -> None:
        rows = self.client.rows(b"account/")
        for account, balance in self.balances.items():
            self.client.tally.compare(repr(account), int(rows.get(account, 0)), balance)
        for journal in self.journals:
            journal.verify()


class Counters:
    """Interactive transactions of two threads, which raise two counters in two ranges."""

    def __init__(self, client: Client, lock: bool) -> None:
        self.client, self.lock = client, lock
        name = b"locked" if lock else b"plain"
        self.keys = [b"counter/" + name, b"tally/" + name]
        self.commits = [0, 0]

    def tasks(self) -> list[Task]:
        return [Task("transactions", 3, functools.partial(self.increment, thread))
                for thread in range(len(self.commits))]

    def increment(self, thread: int) -> None:
        kv = self.client.kv

        def body(transaction: Transaction) -> list[int]:
            read = transaction.step(batch_get=kv.BatchGetRequest(keys=self.keys),
                                    for_update=self.lock)
            values = [int(result.value or 0) for result in read.batch_get.results]
            transaction.step(write=kv.WriteRequest(operations=[
                kv.Operation(key=key, put=b"%d" % (value + 1))
                for key, value in zip(self.keys, values)]))
            return values
        left, right = self.client.transact(b"counter/", body)
        self.client.tally.compare("the second counter", right, left)
        self.commits[thread] += 1

    def verify(self) -> None:
        for key in self.keys:
            self.client.tally.compare(repr(key), int(self.client.rows(key).get(key, 0)),
                                      sum(self.commits))


class Jobs:
    """A queue. Two consumers compete for its first job, by a scan and a delete."""

    PREFIX = b"queue/job-"

    def __init__(self, client: Client) -> None:
        self.client = client
        self.lock = threading.Lock()
        self.made = 0
        self.waiting: set[bytes] = set()

    def tasks(self) -> list[Task]:
        return [Task("jobs made", 15, self.produce), *[Task("jobs taken", 10, self.consume)] * 2]

    def produce(self) -> None:
        self.made += 1
        key = b"%s%012d" % (self.PREFIX, self.made)
        with self.lock:
            self.waiting.add(key)
        self.client.must_write(self.client.kv.Operation(key=key, insert=b"job"))

    def take_first(self, transaction: Transaction) -> Any:
        kv = self.client.kv
        request = kv.ScanRequest(start=self.PREFIX, end=prefix_end(self.PREFIX), row_limit=1)
        while not (page := transaction.step(scan=request).scan).rows:
            if not page.more:
                return None
            request.start = page.resume
        transaction.step(write=kv.WriteRequest(
            operations=[kv.Operation(key=page.rows[0].key, remove=kv.Remove())]))
        return page.rows[0].key

    def consume(self) -> None:
        key = self.client.transact(b"queue/", self.take_first)
        with self.lock:
            if key is not None and key not in self.waiting:
                self.client.tally.find("doubled", f"{key!r} was taken twice")
            self.waiting.discard(key)

    def verify(self) -> None:
        self.client.tally.compare_rows(self.client.rows(self.PREFIX),
                                       dict.fromkeys(self.waiting, b"job"))


class Archive:
    """Large ascending rows, deleted from behind: ranges split at the head and merge at the tail."""

    VALUE_BYTES = 8192

    def __init__(self, client: Client) -> None:
        self.client = client
        self.journal = Journal(client, b"log/", lambda prefix, _: client.delete_prefix(prefix), 400)

    def tasks(self) -> list[Task]:
        return [Task("log rows", 20, self.append)]

    def append(self) -> None:
        key, value = self.journal.next_key(), random.randbytes(self.VALUE_BYTES)
        self.client.must_write(self.client.kv.Operation(key=key, put=value))
        self.journal.acknowledge(key, value)

    def verify(self) -> None:
        self.journal.verify()


LOADS: list[Callable[[Client], Load]] = [
    Reservations, Transfers, functools.partial(Counters, lock=False),
    functools.partial(Counters, lock=True), Jobs, Archive]
SPLIT_KEYS = ("account/04,account/08,account/12,counter/,issuer/,issuer/N,ledger/2,ledger/5,log/,"
              "queue/,tally/")
