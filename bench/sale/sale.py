#!/usr/bin/python3
"""Sells the seats of one show to buyers who pay, leave or retry, kills a node, and accounts for
every seat. Commentary goes to standard error, one line of JSON to standard output."""

import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import pathlib
import random
import sys
import threading
import time
import uuid
from collections.abc import Callable
from typing import Any

import grpc

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "harness"))

import accounts  # noqa: E402
import cluster  # noqa: E402
import demos  # noqa: E402
from accounts import Buyer  # noqa: E402

SEATS, TICKETS = b"show/seats", b"ticket/"
SPLIT_KEYS = "show/,ticket/,u"
COUNTERS = 16  # buyers at a time
HOLD_MS = 2000
PATIENCE_S = 120
PLANS = {"pays": 5, "pays, and sends everything twice": 2, "pays for one seat": 1, "cancels": 1,
         "leaves": 3}
FINDINGS_SHOWN = 10
PASSING = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNKNOWN,
           grpc.StatusCode.RESOURCE_EXHAUSTED)


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev demo --sale", description=__doc__)
    parser.add_argument("--sale", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--seconds", type=float, default=15, help="of the sale; default 15")
    parser.add_argument("--rate", type=int, default=400, help="buyers a second; default 400")
    parser.add_argument("--seats", type=int, help="default: enough for nine tenths of the sale")
    parser.add_argument("--secure", action="store_true", help="use mutual TLS")
    arguments = parser.parse_args(words)
    if arguments.seats is None:
        arguments.seats = 1 + int(1.4 * arguments.seconds * arguments.rate)
    if min(arguments.seconds, arguments.rate, arguments.seats) <= 0:
        parser.error("--seconds, --rate and --seats must be above 0")
    return arguments


def answer_of(method: Any, request: Callable[[], Any]) -> Any:
    """Sends a new request for each attempt, until one is answered."""
    def attempt() -> Any:
        try:
            return [method(request(), timeout=10)]
        except grpc.RpcError as error:
            if error.code() not in PASSING:
                raise
            return None
    return cluster.wait_until("a call is answered", attempt, PATIENCE_S)[0]


class BoxOffice:
    def __init__(self, servers: Any, channel: Any) -> None:
        self.kv, services = cluster.generated_client(servers.directory)
        self.store = services.KeyValueStub(channel)

    def stock(self, seats: int) -> None:
        answer_of(self.store.Put, lambda: self.kv.PutRequest(key=SEATS, value=b"%d" % seats))

    def left(self) -> int:
        return int(answer_of(self.store.Get, lambda: self.kv.GetRequest(key=SEATS)).value)

    def reserve(self, buyer: Buyer) -> int:
        kv = self.kv
        take = kv.Operation(key=SEATS, add=kv.Add(delta=-buyer.wants, minimum=kv.Bound(value=0)))
        answer = answer_of(self.store.ReserveHold, lambda: kv.LeaseRequest(
            ttl_ms=HOLD_MS,
            write=kv.WriteRequest(idempotency_key=b"reserve-%d" % buyer.number, operations=[take])))
        if answer.result == kv.LeaseResponse.DONE:
            return int(answer.lease.id)
        assert answer.write.refusal == kv.REFUSAL_BOUND, f"{buyer}: {answer}"
        return 0

    def pay(self, buyer: Buyer, seats: int) -> int:
        """Every attempt names another ticket, so only the fingerprint makes it a repeat."""
        kv = self.kv

        def request() -> Any:
            name = b"%s%d/%s" % (TICKETS, buyer.number, uuid.uuid4().hex.encode())
            return kv.LeaseRequest(
                id=buyer.hold,
                keep=[kv.Amount(key=SEATS, delta=-seats)] if seats < buyer.wants else [],
                write=kv.WriteRequest(idempotency_key=b"pay-%d" % buyer.number,
                                      fingerprint=b"%d seats" % seats,
                                      operations=[kv.Operation(key=name, insert=b"%d" % seats)]))
        answer = answer_of(self.store.ConfirmHold, request)
        assert answer.result in (kv.LeaseResponse.DONE, kv.LeaseResponse.NOT_FOUND), str(answer)
        return seats if answer.result == kv.LeaseResponse.DONE else 0

    def serve(self, buyer: Buyer) -> None:
        times = 2 if buyer.plan.endswith("twice") else 1
        holds = {self.reserve(buyer) for _ in range(times)}
        assert len(holds) == 1, f"{buyer} was given the holds {holds}"
        buyer.hold = holds.pop()
        if buyer.hold and buyer.plan == "cancels":
            answer_of(self.store.ReleaseHold, lambda: self.kv.LeaseRequest(id=buyer.hold))
        elif buyer.hold and buyer.plan != "leaves":
            seats = 1 if buyer.plan == "pays for one seat" else buyer.wants
            paid = {self.pay(buyer, seats) for _ in range(times)}
            assert len(paid) == 1, f"{buyer} was told of {paid} seats"
            buyer.paid = paid.pop()

    def has_open_holds(self) -> bool:
        return bool(answer_of(self.store.ListHolds, self.kv.LeaseRequest).list)

    def look_up(self, buyer: Buyer) -> None:
        answer = answer_of(self.store.GetHold, lambda: self.kv.LeaseRequest(id=buyer.hold))
        buyer.state = self.kv.HoldState.Name(answer.state).removeprefix("HOLD_STATE_").lower()

    def tickets(self) -> dict[int, list[int]]:
        found = collections.defaultdict(list)
        start = TICKETS
        while start:
            page = answer_of(self.store.Scan, lambda: self.kv.ScanRequest(start=start, end=b"u"))
            for row in page.rows:
                found[int(row.key.split(b"/")[1])].append(int(row.value))
            start = page.resume if page.more else b""
        return found


class Sale:
    def __init__(self, arguments: argparse.Namespace) -> None:
        self.arguments = arguments
        self.buyers: list[Buyer] = []
        self.numbers = itertools.count()
        self.over = threading.Event()
        self.began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:5.1f} s  {text}", file=sys.stderr, flush=True)

    def run_counter(self, office: BoxOffice) -> None:
        due = time.monotonic()
        while not self.over.wait(max(0, due - time.monotonic())):
            due += COUNTERS / self.arguments.rate
            plan, = random.choices(list(PLANS), list(PLANS.values()))
            buyer = Buyer(next(self.numbers), random.randint(1, 4), plan)
            self.buyers.append(buyer)
            office.serve(buyer)

    def watch(self, office: BoxOffice, seconds: float) -> None:
        end = time.monotonic() + seconds
        while (left_s := end - time.monotonic()) > 0:
            time.sleep(min(left_s, 3))
            self.say(f"  {len(self.buyers):,} buyers; {office.left():,} seats are free")

    def sell(self, servers: Any, office: BoxOffice, pool: concurrent.futures.Executor) -> None:
        self.say(f"{self.arguments.seats:,} seats go on sale. A hold lasts {HOLD_MS / 1000:g} s.")
        office.stock(self.arguments.seats)
        counters = [pool.submit(self.run_counter, office) for _ in range(COUNTERS)]
        self.watch(office, self.arguments.seconds / 2)
        leader = servers.nodes[servers.leader_of(SEATS.decode())[1]]
        self.say(f"{leader.name} leads the range of the seats, and is killed.")
        leader.kill()
        self.watch(office, self.arguments.seconds / 2)
        self.over.set()
        for counter in counters:
            counter.result()
        self.say("The sale is over. The holds of those who have left lapse.")
        cluster.wait_until("all holds have ended", lambda: not office.has_open_holds(), PATIENCE_S)

    def account(self, office: BoxOffice, pool: concurrent.futures.Executor) -> dict[str, int]:
        list(pool.map(office.look_up, [buyer for buyer in self.buyers if buyer.hold]))
        tickets, left = office.tickets(), office.left()
        findings = list(accounts.judge(self.buyers, tickets, self.arguments.seats, left))
        for kind, what in findings[:FINDINGS_SHOWN]:
            self.say(f"  {kind}: {what}")
        states = collections.Counter(buyer.state for buyer in self.buyers)
        return {"seats": self.arguments.seats, "left": left,
                "sold": sum(sum(held) for held in tickets.values()),
                "buyers": len(self.buyers), "turned_away": states[""],
                **{state: states[state] for state in ("confirmed", "released", "lapsed")},
                **{name: sum(kind == name for kind, _ in findings) for name in accounts.FINDINGS}}

    def play(self) -> dict[str, int]:
        self.say("A cluster of three nodes starts.")
        with contextlib.ExitStack() as stack:
            servers = stack.enter_context(cluster.Cluster(
                split_keys=SPLIT_KEYS, secure=self.arguments.secure or cluster.SECURE))
            office = BoxOffice(
                servers, stack.enter_context(cluster.grpc_channel(servers.router_address)))
            pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(COUNTERS))
            stack.callback(self.over.set)
            self.sell(servers, office, pool)
            figures = self.account(office, pool)
        for line in ("{buyers:,} buyers: {confirmed:,} paid, {released:,} cancelled, {lapsed:,} "
                     "let their hold lapse, and {turned_away:,} found too few seats.",
                     "{seats:,} seats: {sold:,} sold, {left:,} left. Lost: {lost}. "
                     "Doubled: {doubled}. Overbooked: {overbooked}."):
            self.say(line.format(**figures))
        return figures


def main(words: list[str]) -> int:
    return demos.report(Sale(parse_arguments(words)).play(), accounts.FINDINGS)


if __name__ == "__main__":
    demos.run(main)
