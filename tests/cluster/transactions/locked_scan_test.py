#!/usr/bin/python3
"""A scan with `lock` keeps writers out of its interval, so a long job commits beside them. Such
scans wait for each other. `job` may write under kv/ and index/, and only read elsewhere."""

# Takes about 15 s.

import collections
import contextlib
import itertools
import queue
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import cluster
from cluster import wait_until

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
from flotilla.v1 import kv_pb2 as kv  # noqa: E402

PATIENCE_S = 120
PATIENTLY = ("--timeout-ms", "60000")
SERVICE = "/flotilla.v1.KeyValue/"
KEYS = [b"kv/%04d" % number for number in range(2000)]
# A server that stalls for half a second may lose the lock, and a job then has a conflict.
ATTEMPTS = 10


def puts(rows: dict[bytes, bytes]) -> kv.WriteRequest:
    return kv.WriteRequest(operations=[kv.Operation(key=key, put=value)
                                       for key, value in rows.items()])


class Job(contextlib.AbstractContextManager["Job"]):
    """One attempt, which is rolled back unless it has committed."""

    def __init__(self, channel: Any) -> None:
        self.requests: queue.SimpleQueue[kv.TransactRequest | None] = queue.SimpleQueue()
        self.responses = channel.stream_stream(
            SERVICE + "Transact", kv.TransactRequest.SerializeToString,
            kv.TransactResponse.FromString)(iter(self.requests.get, None), timeout=2 * PATIENCE_S)
        self.ask(begin=kv.Begin(step_timeout_us=PATIENCE_S * 10**6))

    def __exit__(self, *exception: object) -> None:
        self.requests.put(None)

    def ask(self, **step: Any) -> Any:
        self.requests.put(kv.TransactRequest(**step))
        return next(self.responses)

    def lock(self, start: bytes = b"kv/", end: bytes = b"kv0") -> Any:
        return self.ask(scan=kv.ScanRequest(start=start, end=end, row_limit=500), lock=True)

    def rows(self) -> dict[bytes, bytes]:
        page = self.lock().read.scan
        rows = {row.key: row.value for row in page.rows}
        while page.more:
            page = self.lock(page.resume).read.scan
            rows |= {row.key: row.value for row in page.rows}
        return rows

    def commit(self, rows: dict[bytes, bytes]) -> Any:
        self.ask(write=puts(rows))
        return self.ask(commit=kv.Commit()).outcome


class LockedScan(unittest.TestCase):
    c: Any

    @classmethod
    def setUpClass(cls) -> None:
        c = cls.c = cls.enterClassContext(cluster.Cluster(
            nodes=1, split_keys="kv/0500,kv/1000,kv/1500", secure=True, loops=2))
        c.issue("job", "user:job")
        c.admin("role", "add", "job")
        for grant in [("read", ""), ("write", "kv/"), ("write", "index/")]:
            c.admin("role", "grant", "job", *grant)
        c.admin("user", "add", "job")
        c.admin("user", "grant", "job", "job")
        wait_until("the user is known", lambda: cluster.run(
            ["put", "index/", "", "--router", c.router_address, "--certs-dir", c.certs("job")]
        )[0] == 0, PATIENCE_S)

    def setUp(self) -> None:
        self.pool = self.enterContext(ThreadPoolExecutor(3))
        self.channels = {user: self.enterContext(cluster.grpc_channel(
            self.c.router_address, [("grpc.use_local_subchannel_pool", 1)], self.c.certs(user)))
            for user in ("root", "job")}
        self.write(dict.fromkeys(KEYS, b"0"))

    def call(self, method: str, request: Any, response: Any, user: str = "root") -> Any:
        return response.FromString(self.channels[user].unary_unary(SERVICE + method)(
            request.SerializeToString(), timeout=PATIENCE_S))

    def write(self, rows: dict[bytes, bytes]) -> int:
        version: int = self.call("Write", puts(rows), kv.WriteResponse).version
        return version

    def read(self, prefix: bytes, version: int) -> dict[bytes, bytes]:
        request = kv.ScanRequest(start=prefix + b"/", end=prefix + b"0", at=version)
        rows: dict[bytes, bytes] = {}
        while request.start:
            page = self.call("Scan", request, kv.ScanResponse)
            rows |= {row.key: row.value for row in page.rows}
            request.start = page.resume
        return rows

    def waits(self) -> Any:
        return self.c.admin("contention", *PATIENTLY)

    @contextlib.contextmanager
    def writers(self) -> Iterator[None]:
        """One writes single rows, one two ranges, and one locks its row for update."""
        stop = threading.Event()

        def update(key: bytes, value: bytes) -> None:
            with Job(self.channels["root"]) as txn:
                if txn.ask(get=kv.GetRequest(key=key), for_update=True).read.get.found:
                    txn.commit({key: value})

        def repeat(write: Callable[[bytes, bytes], object]) -> None:
            for count in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                write(KEYS[count * 7 % 1000], b"%d" % count)
        running = [self.pool.submit(repeat, write) for write in (
            lambda key, value: self.write({key: value}),
            lambda key, value: self.write({key: value, KEYS[-1]: value}), update)]
        try:
            yield
        finally:
            stop.set()
        for each in running:
            each.result(PATIENCE_S)

    def commit_beside_writers(self, job: Callable[[dict[bytes, bytes]], dict[bytes, bytes]]) -> int:
        """The job thinks until a writer is seen to wait. Returns its version."""
        with self.writers():
            for _ in range(ATTEMPTS):
                with Job(self.channels["job"]) as txn:
                    rows = txn.rows()
                    if any(self.waits()["waits"] for _ in range(ATTEMPTS)):
                        outcome = txn.commit(job(rows))
                        if outcome.state == kv.Outcome.COMMITTED:
                            return int(outcome.version)
        self.fail("no attempt has committed")

    def hold_up_a_write(self) -> tuple[Job, Future[int], Any]:
        """Returns the holder, the write, and what `admin contention` says of them."""
        for _ in range(ATTEMPTS):
            txn = self.enterContext(Job(self.channels["job"]))
            self.assertEqual(txn.lock().outcome.state, kv.Outcome.OPEN)
            write = self.pool.submit(self.write, {KEYS[-1]: b"late"})
            told = wait_until("the write waits", lambda write=write: write.done() or (
                (told := self.waits())["blockers"] and told), PATIENCE_S)
            if told is not True:
                return txn, write, told
            txn.requests.put(None)
        self.fail("no write has waited")

    def test_a_sum_commits_beside_writers(self) -> None:
        version = self.commit_beside_writers(
            lambda rows: {b"index/total": b"%d" % sum(map(int, rows.values()))})
        self.assertEqual(int(self.read(b"index", version)[b"index/total"]),
                         sum(map(int, self.read(b"kv", version).values())))

    def test_a_backfill_rewrites_the_rows_and_indexes_them(self) -> None:
        def backfill(rows: dict[bytes, bytes]) -> dict[bytes, bytes]:
            return ({key: b"0" + value for key, value in rows.items()}
                    | {b"index/%s/%s" % (value, key): b"row" for key, value in rows.items()})
        version = self.commit_beside_writers(backfill)
        indexed = [key for key, value in self.read(b"index", version).items() if value == b"row"]
        self.assertEqual(collections.Counter(indexed), collections.Counter(
            b"index/%s/%s" % (value[1:], key) for key, value in self.read(b"kv", version).items()))

    def behind(self, start: bytes, end: bytes, waiter: Job) -> Future[Any]:
        """Returns once the waiter is seen to wait for that lock."""
        locking = self.pool.submit(waiter.lock, start, end)
        wait_until("the scan waits", lambda: locking.done() or any(
            each["in_interval"] for each in self.waits()["blockers"]), PATIENCE_S)
        return locking

    def job(self) -> Job:
        return self.enterContext(Job(self.channels["job"]))

    def test_scans_that_share_only_their_last_range_take_turns(self) -> None:
        first, second = self.job(), self.job()
        first.lock(b"kv/1999")
        locking = self.behind(b"kv/", b"kv0", second)
        self.write({KEYS[0]: b"a waiter stops no write"})
        self.assertFalse(locking.done())
        self.assertEqual(first.commit({KEYS[-1]: b"first"}).state, kv.Outcome.COMMITTED)
        locking.result(PATIENCE_S)
        self.assertEqual(second.rows()[KEYS[-1]], b"first")
        self.assertEqual(second.commit({KEYS[-1]: b"second"}).state, kv.Outcome.COMMITTED)

    def test_the_shell_asks_again_until_its_turn_comes(self) -> None:
        holder = self.job()
        holder.lock()
        shell = self.enterContext(subprocess.Popen(
            [cluster.BIN, "txn", "--router", self.c.router_address, "--certs-dir",
             self.c.certs("job")], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env=cluster.environment()))
        print("lock-scan kv/1999 kv0", file=shell.stdin, flush=True)
        wait_until("it has been sent back", lambda: any(
            each["waited_ms"] > 1500 for each in self.waits()["waits"]), PATIENCE_S)
        self.assertEqual(holder.commit({KEYS[-1]: b"first"}).state, kv.Outcome.COMMITTED)
        self.assertIn("kv/1999\tfirst\n", shell.communicate("commit\n", PATIENCE_S)[0])
        self.assertEqual(shell.returncode, 0)

    def test_of_opposite_orders_the_younger_gives_way(self) -> None:
        low, high = (b"kv/", b"kv/0700"), (b"kv/1200", b"kv0")
        older, younger = self.job(), self.job()
        older.lock(*low)
        younger.lock(*high)
        giving_way = self.behind(*low, younger)
        self.assertEqual(older.lock(*high).outcome.state, kv.Outcome.OPEN)
        self.assertEqual(giving_way.result(PATIENCE_S).outcome.state, kv.Outcome.CONFLICT)
        self.assertEqual(older.commit({KEYS[0]: b"older"}).state, kv.Outcome.COMMITTED)

    def test_a_holder_gets_past_the_locked_key_of_a_waiter(self) -> None:
        holder, waiter = self.job(), self.job()
        key = {"get": kv.GetRequest(key=b"index/key"), "for_update": True}
        holder.lock()
        waiter.ask(**key)
        locking = self.behind(b"kv/", b"kv0", waiter)
        holder.ask(**key)
        self.assertEqual(holder.commit({b"index/key": b"holder"}).state, kv.Outcome.COMMITTED)
        self.assertEqual(locking.result(PATIENCE_S).outcome.state, kv.Outcome.OPEN)
        self.assertEqual(waiter.commit({b"index/key": b"waiter"}).state, kv.Outcome.CONFLICT)

    def test_the_token_of_a_page_keeps_later_writes_out_of_the_scan(self) -> None:
        txn = self.job()
        scan = kv.ScanRequest(start=b"kv/", end=b"kv0", row_limit=1)
        scan.page_token = txn.ask(scan=scan).read.scan.next_page_token
        txn.ask(write=puts({KEYS[1]: b"late"}))
        for page, value in ((txn.ask(scan=scan).read.scan, b"0"),
                            (self.job().ask(scan=scan).read.scan, b"0"),
                            (self.call("Scan", scan, kv.ScanResponse), b"0"),
                            (txn.ask(scan=kv.ScanRequest(start=KEYS[1], end=b"kv0")).read.scan,
                             b"late")):
            self.assertEqual((page.rows[0].key, page.rows[0].value), (KEYS[1], value))

    def test_an_operator_sees_the_holder_and_ends_it(self) -> None:
        txn, write, told = self.hold_up_a_write()
        blocker, = told["blockers"]
        self.assertEqual((blocker["client"]["user"], blocker["key"], blocker["in_interval"]),
                         ("job", "kv/1999", True))
        self.assertEqual(told["waits"][0]["anchor"], "kv/")
        listed = wait_until("the holder is listed", lambda: [
            each for each in self.c.admin("activity", *PATIENTLY)["activities"]
            if each["id"] == blocker["id"]], PATIENCE_S)
        self.assertEqual(listed[0]["keys"], [{"start": "kv/", "end": "kv0"}])
        self.c.admin(*blocker["end_command"].split()[2:], *PATIENTLY)
        self.assertEqual(next(txn.responses).outcome.ended, kv.REASON_ENDED)
        write.result(PATIENCE_S)

    def test_the_lock_ends_with_its_client(self) -> None:
        txn, write, _ = self.hold_up_a_write()
        txn.responses.cancel()
        write.result(PATIENCE_S)

    def test_it_needs_the_permission_to_write_all_of_the_interval(self) -> None:
        for start, end in [(b"kv/", b"kv1"), (b"kv/", b""), (b"", b"kv0")]:
            with Job(self.channels["job"]) as txn:
                self.assertEqual(txn.lock(start, end).outcome.state, kv.Outcome.DENIED)
        with Job(self.channels["root"]) as txn:
            self.assertEqual(txn.lock(b"", b"").outcome.state, kv.Outcome.OPEN)

    def test_the_claim_of_a_library_is_listed_and_lapses(self) -> None:
        claim = kv.Claim(action=kv.Claim.ACQUIRE, request_id=b"library", age=1)

        def listed() -> Any:
            for start in (b"kv/1", b"kv/0"):
                self.call("Scan", kv.ScanRequest(start=start, end=b"kv0", claim=claim),
                          kv.ScanResponse, "job")
            return any(sorted(key.get("start") for key in each["keys"]) == ["kv/0", "kv/1"]
                       for each in self.c.admin("activity", *PATIENTLY)["activities"])
        wait_until("both intervals are listed", listed, PATIENCE_S)
        self.write({KEYS[-1]: b"late"})

    def test_z_an_idle_holder_is_ended(self) -> None:
        """It runs last, because nothing shows when a server has heard that the bound is gone."""
        with Job(self.channels["job"]) as txn:
            txn.lock()
            self.c.admin("settings", "set", "idle-lock-timeout", "1s")
            self.assertEqual(next(txn.responses).outcome.ended, kv.REASON_IDLE)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
