"""The soak's holds: many buyers on one counter of seats, who confirm, release or walk away."""

import functools
import os
import random
import threading
import time
from typing import Any, Callable

from client import CALL_S, Client
from loads import Journal, Rows, Task


class HotHolds:
    """Every seat is free, held or sold. Old tickets are handed back, so seats never run out."""

    FREE, SOLD = b"show/free", b"show/ticket/"
    SEATS = 1_000_000
    BUYERS, TAKEN_MAX = 8, 4
    TTL_S = 2
    LATE_S_MAX = 40

    def __init__(self, client: Client) -> None:
        self.client = client
        self.lock = threading.Lock()
        self.abandoned: list[tuple[float, int]] = []  # when a hold was reserved, and its seats
        self.journals = [Journal(client, b"%s%d/" % (self.SOLD, number), self.hand_back)
                         for number in range(self.BUYERS)]

    def tasks(self) -> list[Task]:
        self.client.must_write(self.client.kv.Operation(key=self.FREE, put=b"%d" % self.SEATS))
        return [Task("audits", 0.5, self.audit)] + [
            Task("holds", 8, functools.partial(self.buy, journal), paced=False)
            for journal in self.journals]

    def call(self, method: Callable[..., Any], *operations: Any, **fields: Any) -> Any:
        kv = self.client.kv
        write = kv.WriteRequest(request_id=os.urandom(16), operations=operations)
        request = kv.LeaseRequest(write=write if operations else None, **fields)
        return self.client.insist("a hold's call", lambda: method(request, timeout=CALL_S))

    def buy(self, journal: Journal) -> None:
        kv, store, find = self.client.kv, self.client.store, self.client.tally.find
        seats, sent_s = random.randint(1, self.TAKEN_MAX), time.monotonic()
        take = self.client.add(self.FREE, -seats, 0, self.SEATS, escrow=True)
        answer = self.call(store.ReserveHold, take, ttl_ms=1000 * self.TTL_S)
        if answer.result != kv.LeaseResponse.DONE:
            find("wrong", f"a hold was refused: {answer.write.text}")
            return
        choice = random.random()
        if choice < 0.2:
            self.call(store.ReleaseHold, id=answer.lease.id)
        elif choice < 0.4:
            with self.lock:
                self.abandoned.append((time.monotonic(), seats))
        else:
            key = journal.next_key()
            answer = self.call(store.ConfirmHold, kv.Operation(key=key, insert=b"%d" % seats),
                               id=answer.lease.id)
            if answer.result == kv.LeaseResponse.DONE:
                journal.acknowledge(key, b"%d" % seats)
            elif time.monotonic() < sent_s + self.TTL_S:
                find("lost", f"hold {answer.lease.id} ended early: {answer}")

    def hand_back(self, _prefix: bytes, rows: Rows) -> None:
        kv, seats = self.client.kv, sum(map(int, rows.values()))
        self.client.must_write(self.client.add(self.FREE, seats, 0, self.SEATS, escrow=True),
                               *(kv.Operation(key=key, remove=kv.Remove()) for key in rows))

    def held(self) -> int:
        """The seats that are neither free nor sold."""
        return self.SEATS - sum(map(int, self.client.rows(b"show/").values()))

    def audit(self) -> None:
        oldest_s = time.monotonic() - self.TTL_S - self.LATE_S_MAX
        held = self.held()
        with self.lock:
            self.abandoned = [each for each in self.abandoned if each[0] > oldest_s]
            allowed = sum(seats for _, seats in self.abandoned) + self.TAKEN_MAX * self.BUYERS
        if held < 0:
            self.client.tally.find("overbooked", f"{-held} seats exist twice")
        elif held > allowed:
            self.client.tally.find("lost", f"{held} seats are held, of at most {allowed}")

    def verify(self) -> None:
        """Returns when all holds have lapsed."""
        deadline_s = time.monotonic() + self.TTL_S + self.LATE_S_MAX
        while (held := self.held()) > 0 and time.monotonic() < deadline_s:
            time.sleep(0.2)
        self.client.tally.compare("the sum of free and sold seats", self.SEATS - held, self.SEATS)
        for journal in self.journals:
            journal.verify()
