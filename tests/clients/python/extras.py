"""The Python client's calls beyond reads and writes, and its line of transactions.
python_client_test.py provides the cluster."""

import asyncio
import contextlib
import contextvars
import copy
import os
import pickle
import random
import unittest
import unittest.mock

import flotilla
from flotilla import _server, _turns, if_absent, if_equals, if_exists, if_unchanged, if_version
from flotilla import _leases as leases
from flotilla._background import run
from flotilla._link import Code, Failure, Link
from flotilla._pipe import Pipe
from flotilla.v1 import kv_pb2 as kv


class Blocking(unittest.TestCase):
    def setUp(self):
        self.db = self.enterContext(flotilla.Client())
        self.key = f"{self._testMethodName[5:40]}/"

    def keys(self, reader=None):
        return [row.key.decode()[len(self.key):] for row in (reader or self.db).scan(self.key)]

    def leases(self):
        session = self.db._twin._session
        answer = run(leases.call(session, "ListLeases", kv.LeaseRequest(), session.reading(None)))
        return {lease.id for lease in answer.list}

    def test_bad_arguments(self):
        db, key = self.db, self.key
        for call in (lambda: db.scan(key, reverse="no"), lambda: db.scan(key, limit="1"),
                     lambda: db.get(key, timeout="1"), lambda: db.lock(key, wait="1"),
                     lambda: db.transact(None), lambda: db.delete_span(everything=1),
                     lambda: db.delete_span(5), lambda: flotilla.Client(insecure="false"),
                     lambda: db.outcome(None), lambda: db.put(key, "", ttl="1"),
                     lambda: db.transact(lambda txn: txn.require(flotilla.put(key, "")))):
            self.assertRaises(TypeError, call)
        for call in (db.delete_span, lambda: db.delete_span(""), lambda: db.delete_span(start=""),
                     lambda: db.delete_span(key, everything=True), lambda: db.get(key, at=-1),
                     lambda: db.put(key, "", ttl=5, lease=1), lambda: db.put(key, "", ttl=0),
                     lambda: db.put(key, "", ttl=0.5),
                     lambda: db.transact(lambda txn: txn.put(key, "", lease=0))):
            self.assertRaises(flotilla.Invalid, call)

    def test_a_put_with_a_ttl_ends_and_is_done_once(self):
        with self.db.watch(self.key) as events:
            self.assertIsNone(events.poll(0))
            self.assertIsNone(events.poll(0.01))
            self.db.put(self.key, "1", ttl=1, request_id="short")
            self.assertEqual([events.poll(30).deleted for _ in range(2)], [False, True])
        self.assertRaises(flotilla.Invalid, events.poll, 0)
        self.assertTrue(self.db.put(self.key, "1", ttl=1, request_id="short").replayed)
        before = self.leases()
        self.assertRaises(flotilla.Invalid, self.db.put, self.key, bytes(2 << 20), ttl=60)
        self.assertEqual((self.keys(), self.leases() - before), ([], set()))
        self.db.put(self.key, "2", ttl=60, request_id="long")
        self.assertTrue(self.db.put(self.key, "2", ttl=60, request_id="long").replayed)
        self.assertRaises(flotilla.Refused, self.db.put, self.key, "3", ttl=60, request_id="long")
        self.assertEqual(self.db.get(self.key).text, "2")

    def test_short_polls_lose_nothing(self):
        with self.db.watch(self.key) as events:
            for number in range(20):
                self.db.put(self.key, str(number))
                while not (event := events.poll(0.001)):
                    pass
                self.assertEqual(event.number, number)

    def test_a_span_is_deleted(self):
        self.db.write(*(flotilla.put(self.key + name, "") for name in ("a", "b1", "b2", "c", "d")))
        self.assertEqual(self.db.delete_span(self.key + "b"), 2)
        self.assertEqual(self.db.delete_span(start=self.key + "c", end=self.key + "d"), 1)
        self.assertEqual(self.keys(), ["a", "d"])

    def test_only_a_span_without_an_end_needs_consent(self):
        for key in b"\xfe", b"\xff":
            self.db.put(key, "")
        for span in {"start": b"\xfe"}, {"start": b"\xfe", "end": ""}:
            self.assertRaisesRegex(flotilla.Invalid, "to_last_key", self.db.delete_span, **span)
        self.assertRaises(flotilla.Invalid, self.db.delete_span, start="", to_last_key=True)
        self.assertEqual(self.db.delete_span(b"\xff"), 1)
        self.assertEqual(self.db.delete_span(start=b"\xfe", to_last_key=True), 1)

    def test_a_scan_skips_what_its_transaction_clears_meanwhile(self):
        db, key = self.db, self.key
        db.write(*(flotilla.put(key + name, "") for name in "abcdefg"))

        def scan(txn):
            rows = txn.scan(key)
            next(rows)
            txn.put(key + "b", "")
            txn.delete(key + "c")
            txn.clear(start=key + "b", end=key + "e")
            txn.put(key + "c", "")
            with contextlib.suppress(KeyError), txn.savepoint():
                txn.put(key + "d", "")
                txn.clear(key + "f")
                self.assertEqual(next(rows).key, f"{key}c".encode())
                raise KeyError
            txn.clear(key + "g")
            return [row.key.decode()[len(key):] for row in rows]
        self.assertEqual(db.transact(scan).value, ["e", "f"])
        self.assertEqual(self.keys(), ["a", "c", "e", "f"])

    def test_a_clear_from_the_first_key_has_an_anchor(self):
        steps = [flotilla.clear(end=b"\0\1")]
        self.db.write(*steps, request_id=self.key)
        self.assertTrue(self.db.outcome(self.key, steps=steps).committed)

    def test_a_clear_of_a_ledgers_rows_needs_consent(self):
        key = "@ledger:cleared/key"
        self.db.put(key, "", may_damage_ledgers=True)
        self.assertRaises(flotilla.Invalid, self.db.clear, key)
        self.db.clear(key, may_damage_ledgers=True)
        self.assertIsNone(self.db.get(key))

    def test_a_span_that_is_partly_gone_is_never_not_done(self):
        more = kv.DeleteSpanResponse(deleted=1, more=True, resume=b"k5", as_of=7)
        with unittest.mock.patch.object(self.db._twin._session, "unary", unittest.mock.AsyncMock(
                side_effect=[more.SerializeToString(), flotilla.Unavailable()])) as unary:
            self.assertRaises(flotilla.Unknown, self.db.delete_span, "k")
        self.assertEqual(kv.DeleteSpanRequest.FromString(unary.call_args.args[1]),
                         kv.DeleteSpanRequest(start=b"k5", end=b"l", as_of=7))

    def test_an_outcome_is_final_and_names_its_anchor(self):
        db, key = self.db, self.key
        steps = flotilla.put("done", ""), flotilla.insert(key, "")
        done = flotilla.Outcome(True, db.write(*steps, request_id="done").version, key.encode())
        self.assertEqual(db.outcome("done", key), done)
        self.assertEqual(db.outcome("done", steps=steps), done)
        for wrong in {}, {"key": "done"}, {"steps": []}, {"steps": steps, "transaction": True}:
            self.assertRaises(flotilla.Invalid, db.outcome, "done", **wrong)
        self.assertFalse(db.outcome("never", transaction=True).committed)
        self.assertFalse(db.outcome("never", steps=[flotilla.put(key, "")]).committed)
        self.assertRaises(flotilla.Refused, db.put, key, "", request_id="never")
        version = db.transact(lambda txn: txn.put(key, ""), request_id="txn").version
        self.assertEqual(db.outcome("txn").version, version)

    def test_an_unknown_knows_its_anchor(self):
        async def lose_the_answer(pipe, call, timeout_s, real=Pipe.call):
            await real(pipe, call, 10)
            raise Failure(Code.UNAVAILABLE, "lost", in_doubt=True, pause_s=60)

        with unittest.mock.patch.object(Pipe, "call", lose_the_answer), \
                self.assertRaises(flotilla.Unknown) as caught:
            self.db.write(flotilla.put(self.key + "a", ""), flotilla.insert(self.key + "b", ""))
        self.assertTrue(self.db.outcome(pickle.loads(pickle.dumps(caught.exception))).committed)
        for vague in flotilla.Unknown("", b"id"), flotilla.Unknown("", None, b"key"):
            self.assertRaises(flotilla.Invalid, self.db.outcome, vague)

    def test_an_unanswered_question_does_not_vouch_for_a_bare_key(self):
        lost = Failure(Code.UNAVAILABLE, "lost", in_doubt=True, pause_s=600)
        self.db.get(self.key)
        with unittest.mock.patch("flotilla._link.Link.call", side_effect=lost), \
                self.assertRaises(flotilla.Unknown) as caught:
            self.db.outcome("id", self.key)
        self.assertRaises(flotilla.Invalid, self.db.outcome, caught.exception)

    def test_an_unknown_knows_its_scope(self):
        async def lose_the_answer(pipe, call, timeout_s, real=Pipe.call):
            await real(pipe, call, 10)
            raise Failure(Code.UNAVAILABLE, "lost", in_doubt=True, pause_s=60)

        # A connection's first write with a scope does not take the pipe.
        self.db.write(flotilla.put(self.key, ""), idempotency_key="first", scope=self.key)
        with unittest.mock.patch.object(Pipe, "call", lose_the_answer), \
                self.assertRaisesRegex(flotilla.Unknown, "and scope=") as caught:
            self.db.write(flotilla.put(self.key, ""), idempotency_key="k", scope=self.key)
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertTrue(self.db.look_up(error.idempotency_key, scope=error.scope).done)

    def test_a_deep_copy_of_a_result_shares_nothing(self):
        done = self.db.transact(lambda txn: [txn.put(self.key, "1")])
        self.assertEqual(copy.deepcopy(done), done)
        self.assertIsNot(copy.deepcopy(done).value, done.value)

    def test_a_ping(self):
        self.assertTrue(0 < self.db.ping() < 15)
        with flotilla.Client(os.environ["PLACEMENT_ADDRESS"]) as other:
            self.assertRaises(flotilla.NotDone, other.ping)

    def test_savepoints_agree_with_a_list(self):
        def block(txn, kept, depth):
            for _ in range(chance.randrange(5)):
                if (choice := chance.random()) < 0.4:
                    kept.append(f"{chance.randrange(10**9):09}")
                    txn.put(self.key + kept[-1], "", lease=chance.choice([None, lease.id]))
                elif choice < 0.6:
                    self.assertEqual(self.keys(txn), sorted(kept))
                elif depth < 3:
                    with contextlib.suppress(KeyError), txn.savepoint():
                        inner = block(txn, list(kept), depth + 1)
                        if chance.random() < 0.5:
                            raise KeyError
                        kept = inner
            return kept

        chance, kept = random.Random(1), []
        with self.db.lease(60) as lease:
            for _ in range(30):
                kept = self.db.transact(lambda txn: block(txn, list(kept), 0)).value
                self.assertEqual(self.keys(), sorted(kept))

    def test_a_transaction_requires_any_guard(self):
        def holds(guard):
            try:
                return bool(self.db.transact(lambda txn: txn.require(guard)))
            except flotilla.Refused as refused:
                self.assertEqual((refused.reason, refused.key), ("guard", guard.key))
                return False

        key, gone = self.key + "a", self.key + "b"
        old = self.db.write(flotilla.put(key, "1"), flotilla.put(gone, "")).version
        new = self.db.delete(gone).version
        for good, bad in ((if_exists(key), if_exists(gone)), (if_absent(gone), if_absent(key)),
                          (if_equals(key, "1"), if_equals(gone, "")),
                          (if_version(key, old), if_version(key, 0)),
                          (if_unchanged(key, old), if_unchanged(key, old - 1)),
                          (if_unchanged(gone, new), if_unchanged(gone, old)),
                          (if_unchanged(key, new, end=gone + "z"),
                           if_unchanged(key, old, end=gone + "z"))):
            self.assertEqual((holds(good), holds(bad)), (True, False), bad)
        self.assertRaisesRegex(flotilla.Invalid, "empty end", if_unchanged, key, old, end="")

    def test_a_lock_that_is_lost_before_the_commit_refuses_it(self):
        def work(txn):
            txn.require(lock.guard)
            self.db.delete(self.key + "lock")
            txn.put(self.key + "work", "")

        with self.db.lock(self.key + "lock") as lock:
            self.assertRaises(flotilla.Refused, self.db.transact, work)
        self.assertEqual(self.keys(), [])

    def test_a_lease_in_a_transaction(self):
        def work(txn):
            txn.put(self.key + "a", "", lease=lease.id)
            txn.put(self.key + "b", "")

        with self.db.lease(60) as lease:
            self.db.transact(work, request_id="leased")
            self.assertEqual(self.keys(), ["a", "b"])
        self.assertEqual(self.keys(), ["b"])
        self.assertTrue(self.db.transact(work, request_id="leased").replayed)
        for once in {}, {"request_id": "late"}, {"idempotency_key": "late"}:
            with self.assertRaises(flotilla.Refused) as caught:
                self.db.transact(work, **once)
            self.assertEqual((caught.exception.reason, self.keys()), ("ended", ["b"]))


class Asyncio(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(flotilla.AsyncClient())
        self.key = self._testMethodName[5:40]
        self.enterContext(unittest.mock.patch.object(_turns, "TRANSACTIONS_MAX", 4))

    async def test_a_guard_that_is_not_awaited_commits_nothing(self):
        async def forgets(txn):
            txn.require(if_exists(self.key)).close()
            txn.put(self.key, "")

        with self.assertRaises(flotilla.Invalid):
            await self.db.transact(forgets)

    async def test_transactions_wait_in_line_and_nest(self):
        async def outer(txn):
            await txn.get(self.key)
            inside.add(txn)
            counts.append(len(inside))
            await self.db.transact(lambda inner: inner.get(self.key))
            inside.remove(txn)

        self.enterContext(unittest.mock.patch.object(_turns, "IDLE_S", 60))
        inside, counts = set(), []
        await asyncio.gather(*(self.db.transact(outer) for _ in range(40)))
        self.assertTrue(1 < max(counts) <= 4, counts)

    async def test_functions_that_wait_for_each_other_give_up_their_places(self):
        async def meet(txn):
            await txn.get(self.key)
            await everyone.wait()

        everyone = asyncio.Barrier(10)
        await asyncio.gather(*(self.db.transact(meet) for _ in range(10)))

    async def test_the_holder_of_a_lock_commits_while_its_waiters_have_all_places(self):
        def start(function, timeout):  # not as a nested one
            return asyncio.create_task(self.db.transact(function, timeout=timeout),
                                       context=contextvars.Context())

        async def count(txn):
            await txn.get(self.key, for_update=True)
            txn.add(self.key, 1)

        async def hold(txn):
            await count(txn)
            waiters.extend(start(count, 60) for _ in range(8))
            with self.assertRaisesRegex(flotilla.Unavailable, "behind others"):
                await start(lambda late: late.get("other"), 0.3)

        waiters = []
        await start(hold, 60)
        await asyncio.gather(*waiters)
        self.assertEqual((await self.db.get(self.key)).number, 1 + len(waiters))

    async def test_passing_over_the_only_address_connects_anew_and_spares_other_calls(self):
        async def work(txn):
            await txn.get(self.key)
            runs.append(await session.link(session.reading(None)))
            for _ in range(3):
                runs[0].opened_at -= _server.LINK_S_MIN
                session.pass_over(session.address())
                await self.db.ping()
            txn.put(self.key, "")

        session, runs = self.db._session, []
        self.enterContext(unittest.mock.patch.object(_server, "LINK_S_MIN", 600))
        await self.db.get(self.key)
        with unittest.mock.patch.object(_server, "Link", wraps=Link) as made:
            await self.db.transact(work)
        self.assertEqual((len(runs), made.call_count), (1, 1))
        self.assertTrue(runs[0].connection.broken)

    async def test_spreading_begins_anywhere(self):
        addresses = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"]  # none is dialled
        for spread, expected in (False, addresses[:1]), (True, addresses):
            firsts = set()
            for _ in range(60):
                async with flotilla.AsyncClient(addresses, spread=spread) as db:
                    firsts.add(db._session.address())
            self.assertEqual(sorted(firsts), expected)


if __name__ == "__main__":
    unittest.main(verbosity=2)
