#!/usr/bin/python3
"""Transactions on a pipe, by plain stubs: their calls, their ends, and their scopes."""

# Takes about 6 s.

import itertools
import queue
import unittest
from typing import Any

import cluster
from cluster import Cluster, wait_until
from metrics import Growth

COMMIT: dict[str, Any] = {"commit": {}}


def begin(**fields: Any) -> dict[str, Any]:
    return {"begin": {"step_timeout_us": 60_000_000, **fields}}


def get(key: bytes, **flags: Any) -> dict[str, Any]:
    return {"get": {"key": key}, **flags}


def add(*keys: bytes) -> dict[str, Any]:
    return {"write": {"operations": [{"key": key, "add": {"delta": 1}} for key in keys]}}


class Pipe:
    def __init__(self) -> None:
        self.ids = itertools.count(1)
        self.unsent: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self.stream = store.Pipe(iter(self.unsent.get, None), timeout=120)
        self.replies = (reply for message in self.stream for reply in message.replies)
        self.early: dict[int, Any] = {}

    def send(self, number: int, *steps: dict[str, Any]) -> int:
        call = {"id": next(self.ids), "transact": {"transaction": number, "steps": steps}}
        self.unsent.put(kv.PipeRequest(calls=[call]))
        return call["id"]

    def reply_to(self, id: int) -> Any:
        while id not in self.early:
            reply = next(self.replies)
            if not reply.transact.heartbeat:
                self.early[reply.id] = reply
        return self.early.pop(id)

    def ask(self, number: int, *steps: dict[str, Any]) -> Any:
        reply = self.reply_to(self.send(number, *steps))
        assert reply.code == 0, reply
        return reply.transact

    def state(self, number: int, *steps: dict[str, Any]) -> str:
        return str(kv.Outcome.State.Name(self.ask(number, *steps).outcome.state))

    def close(self) -> None:
        self.stream.cancel()
        self.unsent.put(None)


def value(key: bytes) -> bytes:
    return bytes(store.Get(kv.GetRequest(key=key), timeout=60).value)


def put(key: bytes) -> None:
    store.Put(kv.PutRequest(key=key, value=b"1"), timeout=60)


class WithPipe(unittest.TestCase):
    def setUp(self) -> None:
        self.pipe = Pipe()
        self.addCleanup(self.pipe.close)


class Calls(WithPipe):
    def test_one_key_takes_two_calls_and_no_second_phase(self) -> None:
        self.assertEqual(dict(self.pipe.stream.initial_metadata())["flotilla-transactions"], "1")
        across = Growth("router_transactions_total", c.router)
        for number in range(20):
            read = self.pipe.ask(number, begin(), get(b"z/one"))
            self.assertEqual(read.read.get.value, b"%d" % number if number else b"")
            self.assertTrue(read.request_id.startswith(b"z/one"))
            self.assertEqual(self.pipe.state(number, add(b"z/one"), COMMIT), "COMMITTED")
        self.assertEqual(across.so_far(), 0)
        told = store.Status(kv.OutcomeRequest(request_id=read.request_id), timeout=60)
        self.assertEqual(told.state, kv.Outcome.COMMITTED)

    def test_a_step_that_fails_keeps_the_commit_behind_it_out(self) -> None:
        for number, wrong in enumerate([add(b""), get(b"a"), COMMIT, begin(), {"roll_back_to": 9},
                                        {**add(b"a"), "snapshot": True}, {}]):
            self.assertEqual(self.pipe.state(number, begin(), add(b"half"), wrong, COMMIT),
                             "INVALID", wrong)
        self.assertEqual(self.pipe.state(99, add(b"half"), COMMIT), "ABORTED")
        self.assertEqual(value(b"half"), b"")

    def test_snapshot_reads_and_unread_rows_cause_no_conflict(self) -> None:
        scan = {"scan": {"start": b"s/", "end": b"s0"}}
        unread = {"commit": {"unread": [{"start": b"s/5", "end": b"s0"}]}}
        for number, (read, commit, written, state) in enumerate([
                (scan, COMMIT, b"s/7", "CONFLICT"), (scan, unread, b"s/7", "COMMITTED"),
                (scan, unread, b"s/3", "CONFLICT"),
                ({**scan, "snapshot": True}, COMMIT, b"s/3", "COMMITTED"),
                (get(b"s/3", snapshot=True), COMMIT, b"s/3", "COMMITTED")]):
            answer = self.pipe.ask(number, begin(), read)
            self.assertEqual(answer.guarded.end, b"" if "snapshot" in read else b"s0")
            put(written)
            self.assertEqual(self.pipe.state(number, add(b"sum"), commit), state, number)

    def test_a_waiter_gets_heartbeats_and_may_roll_back(self) -> None:
        lock = get(b"wanted", for_update=True)
        self.assertEqual(self.pipe.state(1, begin(), lock), "OPEN")
        waiting = self.pipe.send(2, begin(), lock)
        beat = next(self.pipe.replies)
        self.assertEqual((beat.id, beat.transact.heartbeat), (waiting, True))
        self.assertEqual(self.pipe.state(2), "ABORTED")
        self.assertEqual(self.pipe.reply_to(waiting).transact.outcome.state, kv.Outcome.ABORTED)
        self.assertEqual(self.pipe.state(1, add(b"wanted"), COMMIT), "COMMITTED")

    def test_the_next_call_hears_of_an_end_between_two(self) -> None:
        self.pipe.ask(1, begin(), get(b"idle", for_update=True))
        listed, = (one for one in c.admin("activity")["activities"] if "idle" in str(one["keys"]))
        c.admin("activity", "end", listed["id"])
        self.assertEqual(self.pipe.ask(1, add(b"idle"), COMMIT).outcome.ended, kv.REASON_ENDED)
        self.assertEqual(value(b"idle"), b"")

    def test_transactions_are_bounded_and_end_with_their_pipe(self) -> None:
        full = Pipe()
        calls = [full.send(number, begin()) for number in range(1025)]
        self.assertIn(8, [full.reply_to(call).code for call in calls])  # RESOURCE_EXHAUSTED
        full.close()
        numbers = itertools.count()
        wait_until("there is room", lambda: self.pipe.reply_to(
            self.pipe.send(next(numbers), begin(), COMMIT)).code == 0)


class Scopes(WithPipe):
    def run_under(self, key: bytes, *steps: dict[str, Any], fingerprint: bytes = b"f") -> Any:
        first = begin(idempotency_key=key, scope=b"z/" + key, fingerprint=fingerprint)
        return self.pipe.ask(next(self.pipe.ids), first, *steps, COMMIT).outcome

    def look_up(self, key: bytes) -> Any:
        return store.LookUp(kv.LookUpRequest(idempotency_key=key, scope=b"z/" + key), timeout=60)

    def test_a_repeat_is_replayed_and_another_request_is_a_mismatch(self) -> None:
        for key, others in (b"near", []), (b"far", [b"a/far"]):
            across = Growth("router_transactions_total", c.router)
            first = self.run_under(key, add(b"z/" + key, *others))
            self.assertEqual((first.state, first.replayed), (kv.Outcome.COMMITTED, False))
            self.assertEqual(across.so_far() > 0, bool(others))
            for steps, differ in ([add(b"z/" + key, *others)], False), ([], True):
                again = self.run_under(key, *steps)
                self.assertEqual((again.version, again.replayed, again.steps_differed),
                                 (first.version, True, differ))
            self.assertEqual(self.run_under(key, fingerprint=b"g").refusal, kv.REFUSAL_MISMATCH)
            self.assertTrue(self.look_up(key).found)
            self.assertEqual(value(b"z/" + key), b"1")

    def test_a_write_and_a_transaction_share_the_key(self) -> None:
        def write(key: bytes) -> Any:
            return store.Write(kv.WriteRequest(idempotency_key=key, scope=b"z/" + key,
                                               fingerprint=b"f", **add(b"z/" + key)["write"]),
                               timeout=60)
        self.assertEqual(write(b"w").version, self.run_under(b"w", add(b"z/w")).version)
        self.assertEqual(self.run_under(b"t", add(b"z/t")).version, write(b"t").version)
        self.assertEqual([value(b"z/w"), value(b"z/t")], [b"1", b"1"])

    def test_a_conflict_leaves_the_key_free(self) -> None:
        for key, read in (b"c1", b"z/read"), (b"c2", b"a/read"):
            number = 1000 + next(self.pipe.ids)
            self.pipe.ask(number, begin(idempotency_key=key, scope=b"z/" + key), get(read))
            put(read)
            outcome = self.pipe.ask(number, add(b"z/" + key), COMMIT).outcome
            self.assertEqual((outcome.state, outcome.key), (kv.Outcome.CONFLICT, read))
            self.assertFalse(self.look_up(key).found)
            outcome = self.run_under(key, add(b"z/" + key))
            self.assertEqual((outcome.state, outcome.replayed), (kv.Outcome.COMMITTED, False))

    def test_the_commit_passes_its_own_locks(self) -> None:
        for number, keys in enumerate([[b"z/l"], [b"z/l", b"a/l"], [b"z/l", b"a/l"]]):
            self.pipe.ask(number, begin(idempotency_key=b"l%d" % number, scope=b"z/l"),
                          {"batch_get": {"keys": keys}, "for_update": True})
            self.assertEqual(self.pipe.state(number, add(*keys), COMMIT), "COMMITTED")

    def test_bad_scopes_change_nothing(self) -> None:
        for number, (first, last) in enumerate([
                (begin(scope=b"z/bad"), COMMIT),
                (begin(idempotency_key=b"bad", scope=b"s" * 4097), COMMIT),
                (begin(idempotency_key=b"bad", scope=b"z/bad"), {"commit": {"result": b"r"}})]):
            self.assertEqual(self.pipe.state(number, first, add(b"z/bad"), last), "INVALID")
        self.assertEqual((value(b"z/bad"), self.look_up(b"bad").found), (b"", False))


if __name__ == "__main__":
    cluster.need_binary()
    with Cluster(nodes=1, split_keys="m", secure=False) as c, \
            cluster.grpc_channel(c.router_address) as channel:
        kv, services = cluster.generated_client(c.directory)
        store = services.KeyValueStub(channel)
        unittest.main()
