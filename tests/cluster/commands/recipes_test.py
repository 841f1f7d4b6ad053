#!/usr/bin/python3
"""The functions of docs/recipes.md, as they are printed, with 32 callers. In the midst of each
recipe, the node that leads its keys is killed."""

# Only in CI: it waits for an election in each recipe.
# Takes about 45 s.

import ast
import codecs
import concurrent.futures
import itertools
import pathlib
import random
import re
import sys
import threading
import types
import unittest
from collections.abc import Callable, Iterable
from typing import Any

import cluster

sys.path.append(f"{cluster.ROOT}/clients/python")
try:
    import flotilla
    from flotilla.tuples import pack, prefix, unpack
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

CALLERS = 32
PATIENCE_S = 120
# The keys of each recipe lie in several ranges, apart from the log's.
SPLIT_KEYS = "d,k"
TUPLE_BOUNDS = [("file", "1"), ("score", 2000), ("tenant", "gone", "data", 16), ("user",),
                ("user", 1200)]


def recipes(db: object) -> types.ModuleType:
    """The page's imports, constants and functions, without its examples."""
    page = pathlib.Path(cluster.ROOT, "docs/recipes.md").read_text()
    program = ast.parse("\n".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL)))
    program.body = [each for each in program.body
                    if isinstance(each, (ast.Import, ast.ImportFrom, ast.FunctionDef))
                    or isinstance(each, ast.Assign) and ast.unparse(each.targets[0]).isupper()]
    module = types.ModuleType("recipes")
    module.db = db
    exec(compile(program, "recipes.md", "exec"), vars(module))
    return module


class Counting:
    """A client that keeps the refusals of its writes."""

    def __init__(self, db: flotilla.Client) -> None:
        self.db = db
        self.refusals: list[flotilla.Refused] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self.db, name)

    def write(self, *steps: Any, **options: Any) -> flotilla.Written:
        try:
            return self.db.write(*steps, **options)
        except flotilla.Refused as refusal:
            self.refusals.append(refusal)
            raise


def together(caller: Callable[[int], Any], beside: Callable[[], None] = lambda: None) -> list[Any]:
    """The results of all callers. `beside` runs meanwhile."""
    with concurrent.futures.ThreadPoolExecutor(CALLERS) as pool:
        results = pool.map(caller, range(CALLERS))
        beside()
        return list(results)


class Recipes(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(cluster.Cluster(split_keys=SPLIT_KEYS, secure=False))
        for bound in TUPLE_BOUNDS:
            cls.c.admin("range", "split", "--hex", "--key", pack(bound).hex())

    def setUp(self) -> None:
        addresses = [f"127.0.0.1:{node.port}" for node in self.c.nodes]
        self.db = Counting(self.enterContext(flotilla.Client(addresses, timeout=PATIENCE_S)))
        self.recipes = recipes(self.db)

    def killer(self, key: bytes, count: int) -> Callable[[], None]:
        """A function whose call number `count` kills the leader of the key."""
        node, calls = self.c.nodes[self.leader_of(key)], itertools.count(1)

        def restart() -> None:
            self.assertFalse(node.running(), "the recipe has ended before the node was killed")
            node.start()
            self.c.wait_led()

        self.addCleanup(restart)
        return lambda: node.kill() if next(calls) == count else None

    def leader_of(self, key: bytes) -> int:
        ranges = self.c.wait_led()["ranges"]
        leaders = {codecs.decode(each["start"], "unicode_escape").encode("latin-1"):
                   each["leader_node"] for each in ranges}
        return self.c.index_of(leaders[max(start for start in leaders if start <= key)])

    def test_a_queue_finishes_each_job_once_with_few_refusals(self) -> None:
        jobs = [f"job/{number:04}" for number in range(400)]
        self.db.put_bulk((job, "") for job in jobs)
        step, starts = self.killer(b"job/", 150), itertools.count(1)
        deaths = 50, 149, 250  # at these starts of a job, the worker loses its lease

        def worker(_: int) -> None:
            def handle(job: flotilla.Row) -> list[Any]:
                if next(starts) in deaths:
                    lease.revoke()
                step()
                return [flotilla.add(b"ran/" + job.key, 1)]

            while True:
                with self.db.lease(ttl=600) as lease:
                    try:
                        while self.recipes.work(lease, handle):
                            pass
                        return
                    except flotilla.Refused:
                        self.assertFalse(lease.alive)

        together(worker)
        self.assertEqual([(row.key.decode(), row.number) for row in self.db.scan("ran/")],
                         [(f"ran/{job}", 1) for job in jobs])
        self.assertEqual([*self.db.scan("job/"), *self.db.scan("claim/")], [])
        self.assertEqual(next(starts) - 1, len(jobs) + len(deaths))
        self.assertLessEqual(len(self.db.refusals), 3 * len(jobs))

    def test_a_backfill_beside_writers_leaves_an_exact_index(self) -> None:
        users, moves, ended = 2500, threading.Semaphore(0), threading.Event()
        self.db.put_bulk((pack(("user", user)), "old") for user in range(users))
        step = self.killer(pack(("user", 1500)), 1500)
        self.recipes.unpack = lambda key: step() or unpack(key)  # inside a batch, under its lock

        def writer(number: int) -> None:
            dice = random.Random(number)
            while not ended.is_set():
                self.recipes.move(dice.randrange(users), dice.choice("ABC"))
                moves.release()

        def backfill() -> None:
            try:
                for _ in range(CALLERS):
                    self.assertTrue(moves.acquire(timeout=PATIENCE_S))
                self.recipes.backfill()
            finally:
                ended.set()

        together(writer, backfill)
        rows = [("city", row.text, unpack(row.key)[1]) for row in self.db.scan(prefix(("user",)))]
        self.assertEqual(len(rows), users)
        self.assertEqual({unpack(row.key) for row in self.db.scan(prefix(("city",)))} ^ set(rows),
                         set())

    def test_a_reader_follows_a_log_without_a_gap_or_a_repeat(self) -> None:
        events = [[f"{caller} {number}" for number in range(10)] for caller in range(CALLERS)]
        step, followed = self.killer(b"log", 150), []

        def writer(number: int) -> None:
            for event in events[number]:
                self.recipes.append("log", event, event)
                step()
            self.recipes.append("log", events[number][0], events[number][0])  # a repeat

        def has_read_all() -> bool:
            after = followed[-1].version if followed else None
            followed.extend(self.recipes.read_log("log", after))
            return len(followed) >= 10 * CALLERS

        together(writer, lambda: cluster.wait_until("all is read", has_read_all, PATIENCE_S))
        self.assertEqual(followed, list(self.recipes.read_log("log")))
        self.assertEqual([entry.sum for entry in followed], list(range(1, 10 * CALLERS + 1)))
        notes = [entry.note.decode() for entry in followed]
        self.assertEqual([[note for note in notes if note in own] for own in events], events)

    def test_a_large_value_is_read_whole_and_leaves_no_parts(self) -> None:
        names, size = "01", (1 << 20) + 1
        files = [bytes([number]) * (size + number) for number in range(CALLERS)]
        step = self.killer(pack(("file", "0")), CALLERS // 4)

        def caller(number: int) -> bool:
            self.recipes.put_file(names[number % 2], files[number])
            step()
            return self.recipes.get_file(names[number % 2]) in files[number % 2::2]

        self.assertEqual(together(caller), [True] * CALLERS)
        for name in names:
            head, *parts = self.db.scan(prefix(("file", name)))
            self.assertEqual({unpack(part.key)[2] for part in parts}, {head.text})
        self.recipes.put_file("empty", b"")
        self.assertEqual(self.recipes.get_file("empty"), b"")

    def test_a_deleted_tenant_stays_empty_and_its_neighbour_whole(self) -> None:
        def key(tenant: str, caller: int, number: int) -> bytes:
            return pack(("tenant", tenant, "data", caller, number))

        tenants, writes = ("gone", "gone\0"), threading.Semaphore(0)
        self.db.put_bulk((key(tenant, caller, -number), "") for tenant in tenants
                         for caller in range(CALLERS) for number in range(1, 101))
        self.db.put_bulk((pack(("tenant", tenant, "state")), "open") for tenant in tenants)
        step = self.killer(key("gone", 0, 0), 1)  # when the first writer is shut out

        def writer(caller: int) -> int:
            for number in itertools.count():
                self.recipes.write_as(tenants[1], flotilla.put(key(tenants[1], caller, number), ""))
                try:
                    self.recipes.write_as("gone", flotilla.put(key("gone", caller, number), ""))
                except flotilla.Refused:
                    step()
                    return number + 1
                writes.release()
                self.assertLess(number, 2000, "the writer is never shut out")

        def delete() -> None:
            for _ in range(CALLERS):
                self.assertTrue(writes.acquire(timeout=PATIENCE_S))
            self.recipes.delete_tenant("gone")

        written = sum(together(writer, delete))
        self.assertEqual(list(self.db.scan(prefix(("tenant", "gone")))), [])
        self.assertEqual(len(list(self.db.scan(prefix(("tenant", tenants[1], "data"))))),
                         100 * CALLERS + written)

    def test_a_parallel_scan_sees_each_row_of_one_snapshot_once(self) -> None:
        keys, start = [pack(("score", number)) for number in range(6400)], pack(("score",))
        self.db.put_bulk((key, "old") for key in keys)
        self.db.count(prefix(("score",)))  # it waits for the locks of those writes
        step = self.killer(keys[-1], CALLERS // 4)

        def handle(rows: Iterable[flotilla.Row]) -> list[tuple[bytes, str]]:
            self.db.put(random.choice(keys), "new")  # before this part's first page is read
            step()
            return [(row.key, row.text) for row in rows]

        parts = self.recipes.scan_in_parallel(start, start + b"\xff", handle, CALLERS)
        self.assertTrue([*itertools.chain(*parts)] == [(key, "old") for key in keys])
        self.assertEqual(len(parts), CALLERS)
        self.assertLess(max(map(len, parts)), 2 * len(keys) / CALLERS)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
