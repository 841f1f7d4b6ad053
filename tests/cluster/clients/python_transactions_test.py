#!/usr/bin/python3
"""The Python client's transactions: their ids, their round trips, and what they conflict with."""

# Takes about 15 s.

import asyncio
import contextlib
import itertools
import pickle
import re
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import cluster
from dropper import Dropper
from leading import STEADY, lead

CLIENT = f"{cluster.ROOT}/clients/python"
sys.path.insert(0, CLIENT)
import flotilla  # noqa: E402
from flotilla import _carriers, _errors, _link, _reads, _session  # noqa: E402
from flotilla._link import Code, Failure  # noqa: E402
from flotilla._pipe import Pipe  # noqa: E402
from flotilla.v1 import kv_pb2 as kv  # noqa: E402

PATIENCE_S = 120
Function = Callable[[Any], Any]
numbers = itertools.count()

# Has only the id. Prints the outcome's version, and what a repeat gets.
STRANGER = """
import sys, flotilla
db, request_id = flotilla.Client(sys.argv[1], timeout=120), bytes.fromhex(sys.argv[2]).decode()
again = db.transact(lambda txn: txn.add("another first key", 1), request_id=request_id)
print(db.outcome(request_id).version, again.version, again.replayed)
"""


@contextlib.contextmanager
def spy(kind: type, name: str) -> Iterator[list[Any]]:
    """Yields the arguments of each call of the method."""
    def method(*arguments: Any) -> Any:
        calls.append(arguments)
        return real(*arguments)

    calls: list[Any] = []
    real = getattr(kind, name)
    with mock.patch.object(kind, name, method):
        yield calls


def steps_of(calls: list[Any]) -> list[list[str]]:
    return [[step.WhichOneof("step") for step in call.transact.steps] for _, call in calls
            if call.HasField("transact")]


@contextlib.contextmanager
def ids_of_runs() -> Iterator[list[bytes]]:
    """Yields the request ids that the server tells when a run begins."""
    async def call_transact(pipe: Pipe, call: Any, *limits: float) -> Any:
        reply = await real(pipe, call, *limits)
        if call.transact.steps[0].HasField("begin"):
            ids.append(reply.transact.request_id)
        return reply

    ids: list[bytes] = []
    real = Pipe.call_transact
    with mock.patch.object(Pipe, "call_transact", call_transact):
        yield ids


class Scene(unittest.TestCase):
    c: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="m", secure=False))

    def setUp(self) -> None:
        # A stall of the machine must not add a run.
        self.enterContext(mock.patch.object(_session, "ATTEMPT_S", PATIENCE_S))
        self.db, self.key = self.client(self.c.router_address), f"k{next(numbers)}/"

    def client(self, addresses: Any) -> Any:
        """All its transactions use the pipe."""
        db = self.enterContext(flotilla.Client(addresses, timeout=PATIENCE_S))
        db.get("none")
        db.transact(lambda txn: None, idempotency_key=f"first {next(numbers)}")
        return db

    def fill(self, *names: str) -> None:
        self.db.write(*(flotilla.put(self.key + name, "1") for name in names))

    def conflicts(self, read: Function, name: str) -> bool:
        """Whether a write of this name between the read and the commit causes another run."""
        def function(txn: Any) -> None:
            read(txn)
            if not next(runs):
                self.db.put(self.key + name, "2")
            txn.put("z" + self.key, "")

        runs, was_there = itertools.count(), self.db.get(self.key + name)
        self.db.transact(function)
        if not was_there:
            self.db.delete(self.key + name)
        return next(runs) > 1

    @contextlib.contextmanager
    def losing_commits(self, times: int = 1) -> Iterator[None]:
        """The commit is done, and its answer is lost."""
        async def lose(pipe: Pipe, call: Any, *limits: float) -> Any:
            reply = await real(pipe, call, *limits)
            if call.transact.steps[-1].HasField("commit") and next(lost) < times:
                raise Failure(Code.UNAVAILABLE, "lost", in_doubt=True)
            return reply

        real, lost = Pipe.call_transact, itertools.count()
        with mock.patch.object(Pipe, "call_transact", lose):
            yield


class Ids(Scene):
    def test_another_process_needs_only_the_id(self) -> None:
        for key, prefix in ((b"zebra/1", b"zebra/1"), (b"z\0b\xff\0c", b"z\0b"), (b"\xfe", b""),
                            (b"z" * 4096, b"z" * 40),
                            (("z" * 39 + "ü").encode(), b"z" * 39)):
            with self.subTest(key[:50]), ids_of_runs() as ids:
                done = self.db.transact(lambda txn: (txn.get(key), txn.add(key, 1)))
                (request_id,) = ids
                self.assertRegex(request_id, b"^" + re.escape(prefix) + b"[0-9a-f]{24}$")
                told = subprocess.check_output(
                    [sys.executable, "-B", "-c", STRANGER, self.c.router_address, request_id.hex()],
                    env={**cluster.environment(), "PYTHONPATH": CLIENT}, text=True)
                self.assertEqual(told, f"{done.version} {done.version} True\n")
                self.assertIsNone(self.db.get("another first key"))

    def test_the_first_key_is_read_or_else_written(self) -> None:
        for function, prefix in ((lambda txn: (txn.put("w", ""), txn.get_many(["r", "s"])), b"r"),
                                 (lambda txn: list(txn.scan("s/", reverse=True)), b"s/"),
                                 (lambda txn: (txn.put("w", ""), txn.put("v", "")), b"w"),
                                 (lambda txn: None, b"")):
            with ids_of_runs() as ids:
                self.db.transact(function)
            self.assertEqual([each[:-24] for each in ids], [prefix])

    def test_all_runs_keep_the_id_and_a_given_one_stays_as_it_is(self) -> None:
        firsts = iter([self.key + "a", "z", self.key + "a", "z"])
        with ids_of_runs() as ids:
            self.assertTrue(self.conflicts(lambda txn: txn.get(next(firsts)), "a"))
            self.db.transact(lambda txn: txn.get("z"), request_id=self.key)
        first, second, given = ids
        self.assertEqual((first[:-24], second, given),
                         (f"{self.key}a".encode(), first, self.key.encode()))

    def test_a_lost_commit_counts_once(self) -> None:
        ways = {}, {"idempotency_key": "1"}, {"idempotency_key": "2", "scope": self.key}
        for count, (once, reads) in enumerate(itertools.product(ways, (0, 1)), 1):
            once = {**once, "idempotency_key": f"{self.key}{count}"} if once else {}
            with self.losing_commits():
                self.db.transact(lambda txn: txn.get_many([self.key] * reads) and None
                                 or txn.add(self.key, 1), **once)
            self.assertEqual(self.db.get(self.key).number, count)

    def test_a_scope_keeps_the_outcome(self) -> None:
        def book(txn: Any) -> None:
            if txn.get(self.key):
                raise KeyError
            txn.put(self.key, "ada")

        once = {"idempotency_key": "booking", "scope": self.key}
        with self.assertRaisesRegex(flotilla.Invalid, "stores no result"):
            self.db.transact(lambda txn: book(txn) or "booked", **once)
        self.assertRaises(flotilla.Invalid, self.db.transact, book, scope=self.key)
        self.assertIsNone(self.db.get(self.key))
        first, again = self.db.transact(book, **once), self.db.transact(book, **once)
        self.assertEqual((first.replayed, again.replayed, again.version),
                         (False, True, first.version))
        self.assertEqual(self.db.look_up("booking", scope=self.key).version, first.version)
        self.assertIsNone(self.db.look_up("booking"))
        with self.assertRaises(flotilla.Refused) as caught:  # it gives up, and so looks the key up
            self.db.transact(book, **once, same_steps=True)
        self.assertEqual(caught.exception.reason, "mismatch")

    def test_an_unknown_has_the_scope(self) -> None:
        with self.losing_commits(), self.assertRaises(flotilla.Unknown) as caught, \
                mock.patch.object(_session.Attempts, "pause", return_value=False):
            self.db.transact(lambda txn: txn.put(self.key, ""), idempotency_key="u", scope=self.key)
        unknown = caught.exception
        self.assertTrue(self.db.look_up(unknown.idempotency_key, scope=unknown.scope).done)


class Travel(Scene):
    def count(self, txn: Any) -> int:
        txn.put(self.key + "first", "")
        row = txn.get(self.key)
        txn.put(self.key, str(number := (row.number if row else 0) + 1))
        return number

    def test_round_trips_are_reads_and_one(self) -> None:
        with spy(Pipe, "_enqueue") as calls, spy(_carriers.OnStream, "__init__") as streams:
            self.db.transact(self.count)
            self.db.transact(lambda txn: txn.add(self.key, 1))
        self.assertEqual(steps_of(calls), [["begin", "write", "batch_get"], ["write", "commit"],
                                           ["begin", "write", "commit"]])
        self.assertEqual((streams, self.db.get(self.key).number), ([], 2))

    def test_one_that_only_reads_rolls_back_at_its_snapshot(self) -> None:
        def read(txn: Any) -> int:
            txn.get(self.key)
            return int(self.db.put(self.key, "").version)

        for options in {}, {"read_only": True}, {"read_only": True, "request_id": self.key}:
            before = self.db.put(self.key, "").version
            with spy(Pipe, "_enqueue") as calls:
                done = self.db.transact(read, **options)
            last_steps = [[]] if options else [[], ["commit"]]  # its snapshot may float
            self.assertIn(steps_of(calls), [[["begin", "batch_get"], last] for last in last_steps])
            self.assertTrue(before <= done.version < done.value)

    def test_one_that_is_named_or_locks_commits(self) -> None:
        for for_update, options in ((True, {}), (False, {"request_id": self.key}),
                                    (False, {"idempotency_key": self.key})):
            with spy(Pipe, "_enqueue") as calls:
                self.db.transact(lambda txn: txn.get(self.key, for_update=for_update), **options)
            self.assertEqual(steps_of(calls), [["begin", "batch_get"], ["commit"]])
        with self.assertRaises(flotilla.Invalid):
            self.db.transact(lambda txn: (txn.get("a"), txn.put("a", "")), read_only=True)

    def test_an_exception_and_a_cancellation_roll_back(self) -> None:
        async def scenario() -> None:
            async def hold(txn: Any) -> None:
                await txn.get(self.key, for_update=True)
                waiter = asyncio.create_task(db.transact(lock))
                await asyncio.to_thread(self.await_activities, 2)
                waiter.cancel()
                await asyncio.to_thread(self.await_activities, 1)
                raise KeyError

            async def lock(txn: Any) -> None:
                await txn.get(self.key, for_update=True)

            async with flotilla.AsyncClient(self.c.router_address, timeout=280) as db:
                await db.get(self.key)
                with self.assertRaises(KeyError):
                    await db.transact(hold)
                await asyncio.to_thread(self.await_activities, 0)

        asyncio.run(scenario())

    def await_activities(self, count: int) -> None:
        cluster.wait_until(f"{count} transactions are open", lambda: count == len(
            self.c.admin("activity", "--kind", "transaction")["activities"]), PATIENCE_S, 0.1)

    def test_heartbeats_prolong_a_wait_and_are_no_answer(self) -> None:
        def hold(txn: Any) -> None:
            txn.get(self.key, for_update=True)
            if not waiter.ident:
                waiter.start()
            cluster.wait_until("heartbeats come", lambda: len(beats) >= 2, PATIENCE_S)
            txn.add(self.key, 1)

        def wait(txn: Any) -> None:
            seen.append(txn.get(self.key, for_update=True))

        seen: list[Any] = []
        waiter = threading.Thread(target=self.db.transact, args=[wait])
        with spy(Pipe, "_take_heartbeat") as beats:
            self.db.transact(hold)
            waiter.join()
        self.assertEqual(seen[-1].number, 1)

    def test_one_that_is_too_large_spares_the_pipe(self) -> None:
        def outer(txn: Any) -> None:
            next(runs)
            txn.get(self.key)
            for count, value in (70_000, b""), (20, bytes(1 << 20)):
                with self.assertRaisesRegex(flotilla.Invalid, "split it"):
                    self.db.transact(
                        lambda inner: [inner.put(str(key), value) for key in range(count)])
            txn.put(self.key, "")

        runs = itertools.count()
        self.db.transact(outer)
        self.assertEqual(next(runs), 1)

    def test_a_server_that_does_not_offer_the_pipe_gets_the_stream(self) -> None:
        async def headers(stream: Any) -> dict[str, str]:
            return {name: value for name, value in (await real(stream)).items()
                    if name != "flotilla-transactions"}

        real = _link.Stream.headers
        with mock.patch.object(_link.Stream, "headers", headers), spy(Pipe, "_enqueue") as calls:
            db = self.client(self.c.router_address)
            self.assertEqual([db.transact(self.count).value for _ in range(2)], [1, 2])
        self.assertEqual(steps_of(calls), [])

    def test_the_first_one_waits_for_no_headers_and_later_ones_get_the_pipe(self) -> None:
        async def headers(stream: Any) -> dict[str, str]:
            await asyncio.to_thread(passed.wait)
            return await real(stream)

        real, passed = _link.Stream.headers, threading.Event()
        self.addCleanup(passed.set)
        db = self.enterContext(flotilla.Client(self.c.router_address, timeout=PATIENCE_S))
        with mock.patch.object(_link.Stream, "headers", headers), spy(Pipe, "is_taken") as waits:
            self.assertEqual((db.transact(self.count).value, waits), (1, []))
        passed.set()
        with spy(Pipe, "_enqueue") as calls:
            cluster.wait_until("the pipe is used", lambda: db.transact(self.count) and calls)


class Leaders(Scene):
    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(
            cluster.Cluster(split_keys="m", node_options=STEADY, secure=False))
        lead(cls.c, "a", 0)
        lead(cls.c, "z", 1)

    def test_it_goes_to_the_leader_of_its_first_key_until_that_is_silent(self) -> None:
        def last_address(key: str) -> str:
            with spy(Pipe, "call_transact") as calls:
                db.transact(lambda txn: (txn.get(key), txn.add(key, 1)))
            done.append(key)
            return str(calls[-1][0].link.address)

        done: list[str] = []
        home = f"127.0.0.1:{self.c.nodes[0].port}"
        leader = self.enterContext(contextlib.closing(Dropper(self.c.nodes[1].port)))
        db = self.client([home, leader.address])
        cluster.wait_until("it follows the hint", lambda: last_address("z") == leader.address)
        self.assertEqual(last_address("a"), home)
        leader.swallows = True
        self.assertEqual(last_address("z"), home)
        self.assertEqual(db.get("z").number, done.count("z"))


class Conflicts(Scene):
    def conflicting(self, read: Function) -> str:
        return "".join(name for name in "abcdefg" if self.conflicts(read, name))

    def test_a_scan_conflicts_up_to_the_last_row_taken(self) -> None:
        def takes(count: int, **options: Any) -> Function:
            return lambda txn: list(itertools.islice(txn.scan(self.key, **options), count))

        self.fill("b", "d", "f")
        for page_rows in 1000, 1:
            self.enterContext(mock.patch.object(_reads, "PAGE_ROWS", page_rows))
            for read, expected in ((takes(2), "abcd"), (takes(2, reverse=True), "defg"),
                                   (takes(3), "abcdef"), (takes(4), "abcdefg"),
                                   (takes(9, limit=3), "abcdef"), (takes(9, limit=4), "abcdefg"),
                                   (takes(9, limit=1, reverse=True), "fg"),
                                   (takes(1, after=self.key + "b"), "cd")):
                self.assertEqual(self.conflicting(read), expected)

    def test_what_another_read_has_shown_stays_guarded(self) -> None:
        def read(txn: Any) -> None:
            next(txn.scan(self.key))
            next(txn.scan(self.key, reverse=True))
            txn.get(self.key + "d")

        self.fill("b", "d", "f")
        self.assertEqual(self.conflicting(read), "abdfg")

    def test_an_asyncio_scan_is_left_early_too(self) -> None:
        async def function(txn: Any) -> None:
            await anext(txn.scan(self.key))
            if not next(runs):
                await db.put(self.key + "c", "")
            txn.put("z", "")

        self.fill("b", "d")
        db = flotilla.AsyncClient(self.c.router_address, timeout=PATIENCE_S)
        runs = itertools.count()
        asyncio.run(db.transact(function))
        self.assertEqual(next(runs), 1)

    def test_a_scan_shows_later_deletions(self) -> None:
        def function(txn: Any) -> str:
            rows = txn.scan(self.key, limit=4)
            seen = [next(rows)]
            txn.delete(self.key + "b")
            txn.delete(self.key + "d")
            txn.put(self.key + "d", "again")
            with contextlib.suppress(KeyError), txn.savepoint():
                txn.put(self.key + "b", "again")
                txn.delete(self.key + "b")
                txn.delete(self.key + "d")
                txn.delete(self.key + "e")
                seen.append(next(rows))
                raise KeyError
            return "".join(row.key.decode()[-1] for row in (*seen, *rows))

        self.fill(*"abcdefg")
        self.assertEqual(self.db.transact(function).value, "acde")

    def test_a_scan_shows_no_later_put_wherever_its_pages_end(self) -> None:
        def copy(txn: Any, **how: Any) -> None:
            txn.put(self.key + "c", "early")
            for row in txn.scan(self.key, limit=9, **how):
                seen.append(row.key.decode()[-1] + row.text)
                for name in "bcd":
                    txn.put(self.key + name, "late")
            raise KeyError

        self.db.write(*(flotilla.put(self.key + name, "") for name in "ade"))
        for page_rows, how in itertools.product((1, 2, 1000), ("snapshot", "lock", "reverse")):
            seen: list[str] = []
            with mock.patch.object(_reads, "PAGE_ROWS", page_rows), self.assertRaises(KeyError):
                self.db.transact(lambda txn, how=how: copy(txn, **{how: True}))
            self.assertEqual(sorted(seen), ["a", "cearly", "d", "e"], (page_rows, how))

    def test_a_snapshot_read_causes_no_conflict(self) -> None:
        self.fill("a")
        for read in (lambda txn, **how: txn.get(self.key + "a", **how),
                     lambda txn, **how: txn.get_many([self.key + "a"], **how),
                     lambda txn, **how: list(txn.scan(self.key, **how))):
            self.assertTrue(self.conflicts(read, "a"))
            self.assertFalse(self.conflicts(lambda txn: read(txn, snapshot=True), "a"))
        for wrong in (lambda txn: txn.get("a", snapshot=True, for_update=True),
                      lambda txn: txn.scan("a", snapshot=True, lock=True)):
            self.assertRaisesRegex(flotilla.Invalid, "either", self.db.transact, wrong)

    def test_a_locked_scan_keeps_a_writer_out(self) -> None:
        def total(txn: Any) -> int:
            rows = list(txn.scan(self.key, lock=True))
            if not writer.ident:
                writer.start()
                cluster.wait_until("the writer waits", lambda: not writer.is_alive()
                                   or self.c.admin("contention")["waits"], PATIENCE_S, 0.1)
            txn.put("z" + self.key, "")
            return len(rows)

        self.fill("a", "b", "d")
        writer = threading.Thread(target=self.fill, args=["c"])
        with mock.patch.object(_reads, "PAGE_ROWS", 2):
            done = self.db.transact(total)
        writer.join()
        self.assertEqual(done.value, 3)
        self.assertGreater(self.db.get(self.key + "c").version, done.version)

    def test_a_conflict_names_its_key_and_the_ways_out(self) -> None:
        def starves(txn: Any) -> None:
            list(txn.scan(self.key))
            self.fill("c")
            txn.put("z" + self.key, "")

        for runs, once in itertools.product((1, 2), ({}, {"idempotency_key": self.key})):
            with mock.patch.object(_session.Attempts, "pause", side_effect=[runs == 2, False]), \
                    self.assertRaises(flotilla.Conflict) as caught:
                self.db.transact(starves, **once)
            conflict = pickle.loads(pickle.dumps(caught.exception))
            self.assertEqual(conflict.key, f"{self.key}c".encode())
            for way in "lock=True", "for_update=True", "snapshot=True":
                self.assertIn(way, str(conflict))
            self.assertNotIn("request id", str(conflict))

    def error_after(self, *states: str, **once: Any) -> Any:
        """Of a call whose runs end in these states, and which then has no time left."""
        answers = [kv.TransactResponse(outcome=kv.Outcome(
            state=state, key=b"hot", text="late; begin can set one")) for state in states]
        pauses = [True] * (len(states) - 1) + [False]
        with mock.patch.object(_session.Attempts, "pause", side_effect=pauses), \
                mock.patch.object(_carriers.OnPipe, "exchange", side_effect=answers), \
                mock.patch.object(_carriers.OnPipe, "pass_over"), \
                self.assertRaises(flotilla.Error) as caught:
            self.db.transact(lambda txn: txn.put(self.key, ""), **once)
        return caught.exception

    def test_a_last_run_that_is_cut_short_hides_no_conflict_but_an_outage_or_a_doubt_does(
            self) -> None:
        for once in {}, {"idempotency_key": self.key}:
            for later in ["DEADLINE"], ["UNAVAILABLE"], ["UNAVAILABLE", "DEADLINE", "DEADLINE"]:
                error = self.error_after("CONFLICT", *later, **once)
                self.assertIsInstance(error, flotilla.Conflict)
                self.assertEqual((error.key, "lock=True" in str(error)), (b"hot", True))
            self.assertIsInstance(
                self.error_after("CONFLICT", "UNAVAILABLE", "UNAVAILABLE", **once),
                flotilla.Unavailable)
        self.assertIsInstance(
            self.error_after("CONFLICT", "UNKNOWN", "DEADLINE", idempotency_key=self.key),
            flotilla.Unknown)

    def test_a_deadline_names_the_option(self) -> None:
        error = self.error_after("DEADLINE")
        self.assertIsInstance(error, flotilla.Unavailable)
        self.assertRegex(str(error), "^late; timeout=")

    def test_an_id_with_escapes_is_also_spelt_for_the_shell(self) -> None:
        self.assertIn("--request-id-hex 027500)", str(_errors.unknown("lost", b"\2u\0")))
        self.assertNotIn("hex", str(_errors.unknown("lost", "zoë/1".encode())))


class LongScans(Scene):
    """Whether a transaction commits does not depend on ranges, pages or deleted keys."""

    def write_all(self, step: Callable[[str], Any], keys: list[str]) -> None:
        for first in range(0, len(keys), 5000):
            self.db.write(*map(step, keys[first:first + 5000]))

    def count(self, *prefixes: str) -> int:
        def store(txn: Any) -> int:
            rows = sum(1 for prefix in prefixes for _ in txn.scan(prefix))
            txn.put("count", str(rows))
            return rows
        return int(self.db.transact(store).value)

    def test_many_rows_of_one_range(self) -> None:
        self.write_all(lambda key: flotilla.put(key, "1"), [f"row{i:05}" for i in range(30_000)])
        self.assertEqual(self.count("row"), 30_000)

    def test_queues_that_have_been_emptied(self) -> None:
        queues = [f"queue/{number:02}/" for number in range(16)]
        keys = [f"{queue}{number:04}" for queue in queues for number in range(3000)]
        self.write_all(lambda key: flotilla.put(key, "1"), keys)
        self.write_all(flotilla.delete, keys)
        self.assertEqual(self.count(*queues), 0)

    def test_small_pages_between_deleted_rows(self) -> None:
        keys = [f"task/{number:05}" for number in range(22_000)]
        self.write_all(lambda key: flotilla.put(key, "open"), keys)
        self.write_all(flotilla.delete, [key for i, key in enumerate(keys) if i % 11 > 1])
        for page_rows in 1000, 100, 10:
            with mock.patch.object(_reads, "PAGE_ROWS", page_rows):
                self.assertEqual(self.count("task/"), 4000)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
