#!/usr/bin/python3
"""A clear on real processes: what readers, watches, copies and the disk see of it."""

# Only in CI: it needs many seconds of processor time.
# Takes about 60 s.

import contextlib
import itertools
import json
import pathlib
import random
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cluster
from backups import PATIENCE_S, Backup, stored_rows
from cluster import Cluster, run, wait_until
from histories import command, flotilla
from metrics import metric
from standbys import Standby

clear, put = flotilla.clear, flotilla.put
ETCD_DELETE = 1
LARGE_VALUE = bytes(100 << 10)
LARGE_KEYS = 800  # their values exceed the 64 MiB that an ordered watch holds back


def keys_of(prefix: str, count: int) -> list[bytes]:
    """In order. Half of them lie before PREFIX1, where the tests begin a range."""
    return [f"{prefix}{2 * number // count}{number:05}".encode() for number in range(count)]


@contextlib.contextmanager
def repeating(*actions: Callable[[], object]) -> Iterator[None]:
    """Each action has a thread. It runs before the block, during it, and once more after it."""
    stop = threading.Event()

    def repeat(action: Callable[[], object]) -> None:
        while not stop.is_set():
            action()
        action()
    for action in actions:
        action()
    with ThreadPoolExecutor(len(actions)) as pool:
        futures = [pool.submit(repeat, action) for action in actions]
        try:
            yield
        finally:
            stop.set()
    for future in futures:
        future.result()


class Store(unittest.TestCase):
    c: Any
    db: flotilla.Client

    @classmethod
    def start(cls, prefixes: str, **layout: Any) -> None:
        """Each of the prefixes gets keys in two ranges."""
        split_keys = ",".join(f"{prefix}1" for prefix in sorted(prefixes.split()))
        cls.c = cls.enterClassContext(Cluster(split_keys=split_keys, **layout))
        certs = {"certs_dir": cls.c.certs("root")} if cls.c.secure else {}
        cls.db = cls.enterClassContext(
            flotilla.Client(cls.c.router_address, timeout=PATIENCE_S, **certs))

    def fill(self, prefix: str, count: int, value: bytes = b"v") -> list[bytes]:
        keys = keys_of(prefix, count)
        self.db.put_bulk((key, value) for key in keys)
        return keys

    def keys(self, prefix: str, at: int = 0) -> list[bytes]:
        return [row.key for row in self.db.scan(prefix, keys_only=True, at=at)]

    def assert_same(self, found: list[Any], expected: list[Any]) -> None:
        """As assertEqual, whose comparison of long lists takes minutes."""
        for number, pair in enumerate(itertools.zip_longest(found, expected)):
            self.assertEqual(*pair, f"at {number}")


class Readers(Store):
    @classmethod
    def setUpClass(cls) -> None:
        cls.start("atomic/ busy/ guard/ past/ size/", nodes=1)

    def test_a_reader_sees_all_keys_or_none(self) -> None:
        keys = keys_of("atomic/", 200)
        seen: set[float] = set()

        def scan() -> None:
            seen.add(len(self.keys("atomic/")) / len(keys))

        def get_both_ends() -> None:
            seen.add(sum(row is not None for row in self.db.get_many([keys[0], keys[-1]])) / 2)
        with repeating(scan, get_both_ends):
            for _ in range(20):
                self.db.write(*(put(key, "v") for key in keys))
                scan()
                self.db.clear("atomic/")
        self.assertEqual(seen, {0, 1})

    def test_the_past_keeps_the_keys(self) -> None:
        keys = self.fill("past/", 1000)
        self.db.write(put("past.", "before"), put("past0", "behind"))
        version = self.db.clear("past/").version
        self.db.put(keys[-1], "new")
        self.assert_same(self.keys("past/", at=version - 1), keys)
        self.assertEqual(self.keys("past", at=version), [b"past.", b"past0"])
        self.assertEqual(self.keys("past/"), keys[-1:])
        self.assertEqual([self.db.get(keys[-1], at=at) is None for at in (version - 1, version, 0)],
                         [False, True, False])

    def test_guards_see_a_deletion(self) -> None:
        keys = self.fill("guard/", 10)
        last, = self.db.scan(keys[-1])
        before = self.db.current_version()
        with self.assertRaises(flotilla.Refused):
            self.db.write(flotilla.if_absent(last.key), clear("guard/"))
        self.assertEqual(self.keys("guard/"), keys)
        version = self.db.write(flotilla.if_exists(last.key), clear("guard/")).version
        for step in (flotilla.if_exists(last.key), flotilla.if_equals(last.key, "v"),
                     flotilla.if_version(last.key, last.version),
                     flotilla.if_unchanged(last.key, before),
                     flotilla.if_unchanged("guard/", before, end="guard0")):
            with self.subTest(step), self.assertRaises(flotilla.Refused):
                self.db.write(step, put("guarded", ""))
        written = self.db.write(flotilla.if_absent(last.key),
                                flotilla.if_unchanged("guard/", version, end="guard0"),
                                flotilla.insert(keys[0], "new"), flotilla.add(keys[1], 7))
        self.assertEqual(list(written.numbers), [7])

    def test_it_gets_through_keys_that_are_written_all_the_time(self) -> None:
        keys = self.fill("busy/", 8)

        def writer(number: int) -> Callable[[], object]:
            """Every other one writes in both ranges, and so takes locks."""
            steps = [put(key, "v") for key in keys[number::4 if number % 2 else 8]]
            return lambda: self.db.write(*steps)
        with repeating(*map(writer, range(len(keys)))):
            for _ in range(20):
                self.assertEqual(self.keys("busy/", at=self.db.clear("busy/").version), [])
        self.assertEqual(self.keys("busy/"), keys)

    def test_estimates_drop_within_the_retention(self) -> None:
        keys = self.fill("size/", 10000, bytes(200))
        self.assertGreater(self.db.estimate("size/").rows, len(keys) / 2)
        version = self.db.clear("size/").version
        self.assertEqual(self.db.count("size/"), 0)  # it waits for locks, unlike an estimate
        estimate = self.db.estimate("size/")
        self.assertEqual((estimate.rows, estimate.bytes), (0, 0))
        self.assertEqual(self.db.count("size/", at=version - 1), len(keys))


class Watches(Store):
    """All begin before one clear of two ranges, which a put follows."""
    etcd: str
    cleared: list[bytes]
    before: int
    version: int

    @classmethod
    def setUpClass(cls) -> None:
        cls.etcd = f"127.0.0.1:{cluster.free_port()}"
        cls.start("large/", nodes=1, secure=False, router_options=["--etcd-listen", cls.etcd])
        cls.cleared = keys_of("large/", LARGE_KEYS)
        cls.db.put_bulk((key, LARGE_VALUE) for key in cls.cleared)
        cls.db.put("large/gone", "")
        cls.before = cls.db.delete("large/gone").version
        cls.version = cls.db.clear("large/").version
        cls.db.put("large/later", "")

    def deletions(self, ordered: bool) -> list[bytes]:
        """The keys, as they come."""
        with self.db.watch("large/", after=self.before, ordered=ordered,
                           previous_values=True) as watch:
            events = [watch.poll(PATIENCE_S) for _ in range(LARGE_KEYS + 1)]
        if not ordered:
            events.sort(key=lambda event: event.version)
        self.assertEqual(events.pop().key, b"large/later")
        self.assertEqual({(event.deleted, event.version, event.previous_value == LARGE_VALUE)
                          for event in events}, {(True, self.version, True)})
        return [event.key for event in events]

    def test_a_watch_sees_each_key(self) -> None:
        self.assert_same(sorted(self.deletions(ordered=False)), self.cleared)

    def test_an_ordered_watch_sees_each_key_in_order(self) -> None:
        self.assert_same(self.deletions(ordered=True), self.cleared)

    def test_an_etcd_watch_sees_each_key_in_one_revision(self) -> None:
        cluster.generated_client(self.c.directory)  # skips without the tools
        subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd", "kv.proto",
                        f"--python_out={self.c.directory}"], check=True)
        sys.path.insert(0, self.c.directory)
        pb = __import__("kv_pb2")
        channel = self.enterContext(cluster.grpc_channel(
            self.etcd, [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)]))
        span = {"key": b"large/", "range_end": b"large0"}
        keys = self.fill("large/", LARGE_KEYS, LARGE_VALUE) + [b"large/later"]
        responses = channel.stream_stream(
            "/etcdserverpb.Watch/Watch", pb.WatchRequest.SerializeToString,
            pb.WatchResponse.FromString)(
                iter([pb.WatchRequest(create_request=span | {"prev_kv": True})]),
                timeout=PATIENCE_S)
        self.addCleanup(responses.cancel)
        self.assertTrue(next(responses).created)
        self.db.clear("large/")
        events: list[Any] = []
        while len(events) < len(keys):
            response = next(responses)
            self.assertFalse(response.canceled, response.cancel_reason)
            events += response.events
        self.assert_same([event.kv.key for event in events], keys)
        self.assertEqual({(event.type, event.kv.mod_revision) for event in events},
                         {(ETCD_DELETE, response.header.revision)})
        self.assertTrue(all(event.prev_kv.value == LARGE_VALUE for event in events[:-1]))


class Copies(Store):
    @classmethod
    def setUpClass(cls) -> None:
        cls.start("backup/ feed/ standby/", nodes=1, secure=False)

    def test_a_backup_restores_the_moments_before_and_after(self) -> None:
        backup = Backup(self.c.path("backup"))
        keys = self.fill("backup/", 1000)
        self.assertEqual(backup.agent(self.c, "--keep-history").launch().wait(PATIENCE_S), 0)
        version = self.db.clear(start=keys[1], end=keys[-1]).version
        self.db.put(keys[7], "new")
        self.assertEqual(backup.agent(self.c, "--keep-history").launch().wait(PATIENCE_S), 0)
        for into, at, expected in (("before/", ["--at", version - 1], keys),
                                   ("at/", ["--at", version], [keys[0], keys[-1]]),
                                   ("newest/", [], [keys[0], keys[7], keys[-1]])):
            backup.restore(self.c, "--prefix", "backup/", "--into", into, *at)
            self.assert_same([key.replace(into.encode(), b"backup/") for key in self.keys(into)],
                             expected)

    def test_a_feed_delivers_a_deletion_of_each_key(self) -> None:
        def changes() -> list[Any]:
            code, out, error = run(["feed", "run", "audit", "--prefix", "feed/", "--ordered",
                                    "--once", "--to", "-", "--placement", self.c.placement_address])
            self.assertEqual(code, 0, error)
            return [line for line in map(json.loads, out.splitlines()) if "key" in line]
        keys = self.fill("feed/", 1000)
        self.assertEqual(changes(), [])
        version = self.db.clear("feed/").version
        self.assert_same([(line["key"].encode(), int(line["version"]), line.get("deleted"))
                          for line in changes()], [(key, version, True) for key in keys])

    def test_a_standby_loses_the_keys_too(self) -> None:
        keys = self.fill("standby/", 1000)
        backup = Backup(self.c.path("copy"))
        agent = backup.agent(self.c, "--continuous", "--interval", "100ms").launch()
        self.addCleanup(agent.kill)
        second = self.enterContext(Cluster(nodes=1, split_keys="standby/0002", secure=False))
        standby = Standby(second, backup)
        backup.wait_restorable(agent)
        follower = standby.follower().launch()
        self.addCleanup(follower.kill)
        standby.wait_moment(follower)
        self.assertLessEqual(set(keys), set(stored_rows(second)))
        self.db.clear("standby/")
        standby.wait_moment(follower, self.db.put(keys[7], "new").version)
        self.assertEqual(stored_rows(second), stored_rows(self.c))
        self.assertEqual(self.keys("standby/"), [keys[7]])


class Refusals(Store):
    @classmethod
    def setUpClass(cls) -> None:
        cls.start("0/ tenant/ z/", nodes=1, secure=True)

    def test_it_needs_to_write_the_whole_span(self) -> None:
        keys = self.fill("tenant/", 10)
        self.c.issue("ada", "user:ada")
        for words in ("user add ada", "role add half", "role grant half write tenant/0",
                      "role grant half read tenant/", "user grant ada half"):
            self.c.admin(*words.split())
        self.c.wait_granted("ada", "tenant/")
        ada = self.enterContext(flotilla.Client(
            self.c.router_address, certs_dir=self.c.certs("ada"), timeout=PATIENCE_S))
        for call in (lambda: ada.clear("tenant/"), lambda: ada.delete_span("tenant/"),
                     lambda: ada.clear(start="tenant/0", end=b"tenant/1\0"),
                     lambda: ada.clear(start="tenant/0", to_last_key=True),
                     lambda: ada.transact(lambda txn: txn.clear(start="tenant/0", end="tenant0"))):
            self.assertRaises(flotilla.Denied, call)
        self.assertEqual(self.keys("tenant/"), keys)
        ada.clear("tenant/0")
        self.assertEqual(self.keys("tenant/"), keys[5:])

    def test_a_row_of_a_ledger_needs_consent(self) -> None:
        keys = self.fill("0/", 10)
        self.db.ledger("shop").open("ada", "EUR")
        books = self.keys("@ledger:")
        for call in (lambda: self.db.clear(start="0/", end="A"),
                     lambda: self.db.transact(lambda txn: txn.clear(start="0/", end="A"))):
            self.assertRaisesRegex(flotilla.Invalid, "safeguards.*may_damage_ledgers", call)
        self.assertIn("--may-damage-ledgers", command(self.c, "write", "--clear", "0/ A", code=2))
        self.assertEqual((self.keys("0/"), self.keys("@ledger:")), (keys, books))
        self.db.clear(start="0/", end="A", may_damage_ledgers=True)
        self.assertEqual(self.keys("0/") + self.keys("@ledger:"), [])
        self.db.clear(start="0/", end="A")  # rows that are cleared need none

    def test_an_open_end_must_be_asked_for(self) -> None:
        import grpc
        keys = self.fill("z/", 10)
        kv, services = cluster.generated_client(self.c.directory)
        store = services.KeyValueStub(
            self.enterContext(cluster.grpc_channel(self.c.router_address)))
        with self.assertRaisesRegex(grpc.RpcError, "(?s)INVALID_ARGUMENT.*to_last_key"):
            store.Write(kv.WriteRequest(operations=[{"key": b"z/", "clear": {}}]),
                        timeout=PATIENCE_S)
        self.assertRaisesRegex(flotilla.Invalid, "to_last_key", self.db.clear, start="z/")
        for words in ("--clear", "z/"), ("--clear-prefix", ""):
            command(self.c, "write", *words, code=2)
        self.assertEqual(self.keys("z/"), keys)
        self.db.clear(start=keys[1], to_last_key=True)
        self.assertEqual(self.keys("z/"), keys[:1])


class Crashes(Store):
    @classmethod
    def setUpClass(cls) -> None:
        cls.start("crash/", nodes=3)

    def test_a_clear_that_a_crash_interrupts_is_whole_or_absent(self) -> None:
        """A stopped leader keeps the clear from ending. Then it dies, together with the router."""
        c = self.c

        def has_lock(node: Any) -> bool:
            return bool(metric(node, "range_locks"))
        for node in 0, 1:
            keys = self.fill("crash/", 1000)
            for key, index in ("crash/0", 0), ("crash/1", 1):
                if c.leader_of(key)[1] != index:
                    c.admin("range", "transfer-leader", "--key", key, "--to-node", c.node_id(index))
            wait_until("no lock is left", lambda: not has_lock(c.nodes[1 - node]))
            c.nodes[node].pause()
            writer = cluster.Process("clear", c.directory, [
                "write", "--clear-prefix", "crash/", "--router", c.router_address]).launch()
            wait_until("the other range is locked, or an election has let the clear end",
                       lambda: has_lock(c.nodes[1 - node]) or not writer.running())
            for process in writer, c.router, c.nodes[node]:
                process.kill()
            for process in c.nodes[node], c.router:
                process.start()
            self.assertIn(len(self.keys("crash/")), (0, len(keys)))
        self.db.clear("crash/")
        for process in c.nodes:
            process.kill()
        for process in c.nodes:
            process.start()
        self.assertEqual(self.keys("crash/"), [])
        self.assertEqual(c.admin("check")["different"], 0)


class Space(Store):
    @classmethod
    def setUpClass(cls) -> None:
        cls.start("erase/ space/", nodes=3, node_options=[
            "--retention-s", 1, "--request-window-s", 2, "--testing-short-retention",
            "--write-buffer-bytes", 1 << 20])

    def test_cleared_rows_leave_the_disks_and_the_replicas_agree(self) -> None:
        """One node is down while the others sweep and compact. The tables also have the tail of
        the Raft log, so they do not become empty."""
        c, rows = self.c, random.Random(125)
        late, size = c.nodes[-1], 48 << 20

        def table_bytes(node: Any) -> int:
            total = 0
            for path in pathlib.Path(c.path(node.name)).rglob("*.sst"):
                with contextlib.suppress(FileNotFoundError):
                    total += path.stat().st_size
            return total

        def wait_for_space(*nodes: Any) -> None:
            wait_until("the space is back",
                       lambda: all(table_bytes(node) < size / 3 for node in nodes), 60, 0.2)
        self.db.put_bulk((key, rows.randbytes(size // 1000)) for key in keys_of("space/", 1000))
        wait_until("the rows are in tables",
                   lambda: all(table_bytes(node) > size * 0.8 for node in c.nodes))
        c.admin("check")  # so no node lags
        self.db.clear("space/")
        self.db.put("space/later", "")
        late.kill()
        try:
            wait_for_space(*c.nodes[:-1])
        finally:
            late.start()
        self.assertEqual(c.admin("check")["different"], 0)
        wait_for_space(late)
        self.assertEqual(c.admin("check")["different"], 0)
        self.assertEqual(self.keys("space/"), [b"space/later"])

    def test_erase_removes_a_key_that_a_wider_clear_has_hidden(self) -> None:
        name, secret = (random.Random(seed).randbytes(12).hex() for seed in (1, 2))

        def is_stored(marker: str) -> bool:
            for node in self.c.nodes:
                for path in pathlib.Path(self.c.path(node.name)).rglob("*"):
                    with contextlib.suppress(FileNotFoundError, IsADirectoryError):
                        if marker[4:-4].encode() in path.read_bytes():
                            return True
            return False
        self.db.put(f"erase/1{name}", secret)
        self.assertTrue(is_stored(name) and is_stored(secret))
        self.db.clear("erase/")
        report = self.c.admin("erase", "--prefix", f"erase/1{name}", "--wait-for-records",
                              timeout_s=300)
        self.assertEqual(report["outcome"], "gone")
        self.assertFalse(is_stored(name) or is_stored(secret))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
