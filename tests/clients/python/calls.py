"""What is particular to the Python client. bindings_test.py provides the cluster."""

import asyncio
import concurrent.futures
import itertools
import os
import pickle
import random
import unittest
import unittest.mock

import flotilla
from flotilla import add, if_absent, if_equals, if_exists, if_unchanged, if_version, insert, put
from flotilla._leaders import Leaders
from flotilla._route import Route
from flotilla._spans import BYTES_MAX, SPANS_MAX, Spans
from flotilla._values import to_span
from flotilla.v1 import kv_pb2


class Blocking(unittest.TestCase):
    def setUp(self):
        self.db = self.enterContext(flotilla.Client(timeout=60))
        self.key = f"python/{self._testMethodName}/"

    def refusal(self, *steps):
        with self.assertRaises(flotilla.Refused) as caught:
            self.db.write(*steps)
        error = pickle.loads(pickle.dumps(caught.exception))
        return error.reason, error.key.decode(), error.number

    def test_a_refusal_names_its_reason_and_key(self):
        key, other = self.key, put(self.key + "other", "")
        version = self.db.put(key, "7").version
        for guard in (if_absent(key), if_equals(key, ""), if_version(key, 0),
                      if_unchanged(key, version - 1)):
            self.assertEqual(self.refusal(other, guard), ("guard", key, None))
        self.assertEqual(self.refusal(other, insert(key, "")), ("exists", key, None))
        self.assertEqual(self.refusal(if_exists(key), add(key, -8, minimum=0)), ("bound", key, 7))
        self.db.write(if_equals(key, "7"), if_version(key, version), flotilla.delete(key), other)
        self.assertEqual([row.value for row in self.db.scan(key)], [b""])
        self.assertEqual(self.db.get(key, at=version).number, 7)

    def test_bad_arguments_change_nothing(self):
        key, db = self.key, self.db
        for call in (lambda: db.put(key, 5), lambda: add(key, 2.5), lambda: add(key, True),
                     lambda: db.write([put(key, "")]), lambda: db.get_many(key)):
            self.assertRaises(TypeError, call)
        for call in (lambda: db.put(key, "", request_id=""), lambda: add(key, 2**63),
                     lambda: db.put(key, bytes(2 << 20)), lambda: db.put(key, bytes(20 << 20)),
                     lambda: db.put(key, "", lease=0), lambda: db.get(key, mode="fast"),
                     lambda: db.get(key, timeout=0), lambda: flotilla.Client("http://localhost:1"),
                     lambda: flotilla.Client("db.invalid:7000", certs_dir="")):
            self.assertRaises(flotilla.Invalid, call)
        self.assertIsNone(db.get(key))

    def test_a_key_is_named_as_text(self):
        self.db.put(self.key + "Zürich\x1b", "")
        with self.assertRaisesRegex(flotilla.Refused, r"Zürich\\x1b"):
            self.db.write(insert(self.key + "Zürich\x1b", ""))

    def test_a_lock_that_is_never_taken_warns(self):
        with self.assertWarnsRegex(RuntimeWarning, "never taken"):
            self.db.lock(self.key)

    def test_a_prefix_spans_exactly_its_keys(self):
        chance = random.Random(1)
        for _ in range(5000):
            prefix, key = (bytes(chance.choices(b"\0\xfe\xff", k=chance.randrange(4)))
                           for _ in range(2))
            start, end = to_span(prefix, None, None)
            self.assertEqual(start <= key and (not end or key < end), key.startswith(prefix))

    def test_reads_continue_over_full_answers(self):
        keys = [f"{self.key}{number}".encode() for number in range(7)]
        for key in keys:
            self.db.put(key, bytes(1 << 20))
        for reader in (lambda read: read(self.db),
                       lambda read: self.db.transact(read, read_only=True).value):
            self.assertEqual(reader(lambda db: [row.key for row in db.get_many(keys)]), keys)
            self.assertEqual(reader(lambda db: [
                row.key for row in db.scan(self.key, reverse=True, limit=5)]), keys[:1:-1])

    def test_a_watch_continues_a_scan_and_another_watch(self):
        scan = self.db.scan(self.key)
        self.assertRaises(flotilla.Invalid, lambda: scan.version)
        self.assertEqual(list(scan), [])
        self.db.write(put(self.key + "a", "1"), put(self.key + "b", "2"))
        with self.db.watch(self.key, after=scan.version, ordered=True) as events:
            self.assertEqual(next(events).text, "1")
        self.db.delete(self.key + "a")
        with self.db.watch(self.key, after=events.progress, ordered=True) as events:
            self.assertEqual([(event.text, event.deleted) for event in itertools.islice(events, 3)],
                             [("1", False), ("2", False), ("", True)])

    def test_a_watch_after_the_version_of_an_event_misses_no_other_key(self):
        after = self.db.put(self.key + "c", "0").version
        self.db.put(self.key + "b", "1")
        self.db.put(self.key + "a", "2")
        for expected in "1", "2":
            with self.db.watch(self.key, after=after) as events:
                event = next(events)
            self.assertEqual(event.text, expected)
            after = event.version

    def test_threads_get_the_value_of_their_committed_run(self):
        def step(txn):
            number = txn.get(self.key).number + 1
            txn.put(self.key, str(number))
            return number
        self.db.put(self.key, "0")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            values = [done.value for done in pool.map(self.db.transact, [step] * 40)]
        self.assertEqual(sorted(values), list(range(1, 41)))

    def test_a_function_that_swallows_an_error_commits_nothing(self):
        def careless(txn):
            txn.put(self.key, "half")
            self.assertRaises(flotilla.Invalid, txn.get, "")
        self.assertRaises(flotilla.Invalid, self.db.transact, careless)
        self.assertIsNone(self.db.get(self.key))


class Asyncio(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(flotilla.AsyncClient(timeout=60))
        self.key = f"asyncio/{self._testMethodName[-30:]}"

    async def test_concurrent_reservations_stop_at_the_limit(self):
        results = await asyncio.gather(*(self.db.write(add(self.key, 1, maximum=200))
                                         for _ in range(256)), return_exceptions=True)
        sums = [each.numbers[0] for each in results if not isinstance(each, flotilla.Refused)]
        self.assertEqual(sorted(sums), list(range(1, 201)))

    async def test_no_function_hides_an_earlier_commit(self):
        async def book(txn):
            if [row async for row in txn.scan(self.key)]:
                return "taken"
            txn.put(self.key, "")
            return "booked"

        async def fail(txn):
            raise KeyError

        with self.assertRaises(KeyError):
            await self.db.transact(fail, request_id=self.key)
        first = await self.db.transact(book, request_id=self.key)
        self.assertEqual((first.value, first.replayed), ("booked", False))
        for function in book, fail:
            self.assertEqual(await self.db.transact(function, request_id=self.key),
                             flotilla.Committed(None, first.version, True))

    async def test_a_forgotten_await_commits_nothing(self):
        async def leaves_a_read(txn):
            txn.put(self.key, "half")
            reads.append(asyncio.create_task(txn.get(self.key)))
            await asyncio.sleep(0)  # the task begins

        async def returns_a_future(txn):
            txn.put(self.key, "half")
            return asyncio.Future()

        reads = []
        for function, error in (leaves_a_read, flotilla.Invalid), (returns_a_future, TypeError):
            with self.assertRaises(error):
                await self.db.transact(function)
        with self.assertRaises(flotilla.NotDone):
            await reads[0]
        self.assertIsNone(await self.db.get(self.key))

    async def test_a_lock_has_one_user_and_a_waiter_outlives_its_lease(self):
        second = self.db.lock(self.key)
        async with self.db.lock(self.key) as first:
            with self.assertRaises(RuntimeError):
                await first.__aenter__()
            waiting = asyncio.ensure_future(self.enterAsyncContext(second))
            while not second._lease:
                await self.db.get(self.key)
            await second._lease.revoke()
        self.assertTrue((await waiting).held)

    async def test_a_watch_survives_a_cancelled_wait(self):
        async with self.db.watch(self.key) as events:
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(anext(events), 0.05)
            await self.db.put(self.key, "1")
            self.assertEqual((await anext(events)).text, "1")
            waiting = asyncio.ensure_future(anext(events, "closed"))
            await self.db.get(self.key)
        self.assertEqual(await waiting, "closed")

    async def test_closing_ends_the_calls_that_wait(self):
        async with self.db.watch(self.key) as events:
            waiting = asyncio.ensure_future(anext(events))
            await self.db.get(self.key)
            await self.db.close()
            with self.assertRaisesRegex(flotilla.Invalid, "closed"):
                await waiting

    async def test_a_renewed_lease_outlives_a_longer_one(self):
        async with await self.db.lease(3) as kept, self.db.watch(self.key) as events:
            left = await self.db.lease(4, keep_alive=False)
            await self.db.put(self.key + "kept", "", lease=kept.id)
            await self.db.put(self.key + "left", "", lease=left.id)
            deleted = await anext(event async for event in events if event.deleted)
            self.assertEqual((deleted.key[-4:], kept.alive, left.alive), (b"left", True, False))
            self.assertGreater(await kept.time_to_live(), 0)
        self.assertIsNone(await self.db.get(self.key + "kept"))

    async def test_large_calls_spare_the_shared_stream(self):
        await self.db.put(self.key, "1")
        *reads, _ = await asyncio.gather(*(self.db.get_many(["k"] * 10_000) for _ in range(14)),
                                         self.db.put(self.key, "2"))
        self.assertEqual(reads, [[None] * 10_000] * 14)
        results = await asyncio.gather(
            self.db.write(*[put("k", "")] * 70_000), self.db.write(*[if_absent("k")] * 70_000),
            self.db.get_many(["k"] * 70_000), self.db.get_many([""] * 40_000),
            self.db.get_many([""] * 40_000), self.db.put(self.key, "3"), return_exceptions=True)
        self.assertEqual(list(map(type, results)), [flotilla.Invalid] * 5 + [flotilla.Written])

    async def test_a_lock_is_lost_with_its_key(self):
        for take_away in self.db.delete, lambda key: self.db.put(key, "stolen"):
            async with self.db.lock(self.key) as lock:
                await self.db.put(self.key + "neighbour", "")
                await asyncio.sleep(0.2)
                self.assertTrue(lock.held)
                await take_away(self.key)
                async with asyncio.timeout(60):
                    while lock.held:
                        await asyncio.sleep(0.01)

    async def test_an_address_without_the_service_is_passed_over(self):
        async def first_event(db):
            async with db.watch(self.key, after=1) as events:
                return await anext(events)

        wrong, right = os.environ["PLACEMENT_ADDRESS"], os.environ["FLOTILLA_ROUTER"]
        for call in (lambda db: db.put(self.key, ""), lambda db: db.lease(1), first_event,
                     lambda db: db.transact(lambda txn: txn.get(self.key))):
            async with flotilla.AsyncClient([wrong, right]) as db:
                await call(db)
            async with flotilla.AsyncClient([wrong, wrong]) as db:
                with self.assertRaises(flotilla.Invalid):
                    await call(db)

    async def test_a_watch_outlasts_a_silent_catch_up(self):
        self.enterContext(unittest.mock.patch("flotilla._watch.SILENCE_S", 0.3))
        async with (flotilla.AsyncClient(os.environ["SLOW_ADDRESS"], certs_dir="") as db,
                    db.watch("", after=1) as events, asyncio.timeout(60)):
            self.assertEqual((await anext(events)).key, b"late")

    async def test_a_route_is_not_silent_while_a_slow_link_may_carry_a_large_call(self):
        silent, loop = asyncio.Event(), asyncio.get_running_loop()
        route, began = Route(None, True, lambda node: silent.set()), loop.time()
        route.use(unittest.mock.Mock(call=lambda call, timeout_s: silent.wait()))
        write = kv_pb2.WriteRequest(operations=[kv_pb2.Operation(key=b"k", put=bytes(600000))])
        await asyncio.wait_for(route.call(kv_pb2.PipeCall(write=write), 10), 10)
        self.assertGreater(loop.time() - began, 1)

    async def test_large_calls_hide_no_dead_node_when_answered_or_when_more_follow(self):
        def large(size):
            operation = kv_pb2.Operation(key=b"k", put=bytes(size))
            return kv_pb2.PipeCall(write=kv_pb2.WriteRequest(operations=[operation]))

        silent = asyncio.Event()
        route = Route(None, True, lambda node: silent.set())
        route.use(unittest.mock.Mock(call=unittest.mock.AsyncMock()))
        await route.call(large(8000000), 60)
        route.pipe.call = lambda call, timeout_s: silent.wait()
        async with asyncio.TaskGroup() as calls:
            for _ in range(50):
                if silent.is_set():
                    break
                calls.create_task(route.call(large(70000), 60))
                await asyncio.sleep(0.1)
            self.assertTrue(silent.is_set())

    async def test_a_leader_that_serves_others_keeps_the_call(self):
        async with (flotilla.AsyncClient(os.environ["BUSY_ADDRESS"], certs_dir="") as db,
                    asyncio.timeout(30)):
            while (await db.put("k", "")).version != 2:
                await asyncio.sleep(0.01)
            self.assertEqual((await db.put("busy", "")).version, 2)

    async def test_a_crowd_waits_and_what_was_never_sent_is_not_done(self):
        def start(count, timeout):
            return asyncio.gather(*(db.put("k", "", timeout=timeout) for _ in range(count)),
                                  return_exceptions=True)

        async with flotilla.AsyncClient(os.environ["SLOW_ADDRESS"], certs_dir="") as db:
            lease = await db.lease(60)
            sent, late, patient = start(2048, 60), start(100, 2), start(3000, 60)
            self.assertEqual(set(map(type, await late)), {flotilla.Unavailable})
            await lease.renew(timeout=30)
        self.assertEqual(set(map(type, await sent)), {flotilla.Unknown})
        self.assertEqual(set(map(type, await patient)), {flotilla.Invalid})

    async def test_a_crowd_is_served_in_order_and_cancelled_calls_keep_no_place(self):
        for turns in range(1, 4):
            calls = [asyncio.create_task(self.db.get(self.key)) for _ in range(4096)]
            for _ in range(turns):
                await asyncio.sleep(0)
            for call in calls:
                call.cancel()
            await asyncio.wait(calls)
        done = await asyncio.gather(*(self.db.write(add(self.key, 1)) for _ in range(4500)))
        self.assertLess(max(index - each.numbers[0] for index, each in enumerate(done)), 2048)


class Hints(unittest.IsolatedAsyncioTestCase):
    def test_the_spans_agree_with_a_plain_list(self):
        keys = [b"", *(bytes([byte]) for byte in range(0, 256, 8))]
        chance, spans, plain = random.Random(1), Spans(), []
        for step in range(2000):
            first, node = chance.randrange(len(keys)), chance.randint(1, 5)
            covered = range(first, min(first + chance.randint(1, 6), len(keys)))
            spans.put(keys[first], keys[covered.stop % len(keys)], node)
            plain = [old for old in plain if not set(old[0]) & set(covered)] + [(covered, node)]
            if step % 20 == 0:
                spans.forget(node)
                plain = [old for old in plain if old[1] != node]
            nodes = {at: its_node for its_keys, its_node in plain for at in its_keys}
            self.assertEqual(list(map(spans.find, keys)),
                             [nodes.get(at, 0) for at in range(len(keys))])

    def test_a_late_hint_of_the_former_cluster_is_ignored(self):
        leaders, hint = Leaders([], unittest.mock.Mock()), kv_pb2.Hint(cluster_id=7, node_id=2)
        leaders.heard_at_home(unittest.mock.Mock(cluster=7), kv_pb2.PipeReply(hint=hint))
        self.assertTrue(leaders.knows_any())
        leaders.heard_at_home(unittest.mock.Mock(cluster=8), kv_pb2.PipeReply())
        leaders.learn(hint)
        self.assertFalse(leaders.knows_any())

    def test_the_spans_are_bounded(self):
        for width, most in (8, SPANS_MAX), (4096, BYTES_MAX // 8192):
            spans = Spans()
            for number in range(most + 100):
                spans.put(b"%0*d" % (width, number), b"%0*d" % (width, number + 1), 1)
            self.assertEqual(len(spans), most)


if __name__ == "__main__":
    unittest.main(verbosity=2)
