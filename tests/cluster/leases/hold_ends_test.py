#!/usr/bin/python3
"""Holds of a ledger: their journal entries, their steps at every end, and ends within writes."""

import unittest
import uuid

import grpc

import cluster
from cluster import Cluster, wait_until

WIDE = 10**30


def add(key, delta, **options):
    amount = {"delta": delta} if abs(delta) < 2**63 else {"wide_delta": str(delta)}
    return {"key": key, "add": {**amount, **options}}


def insert(key):
    return {"key": key, "insert": b"1"}


class HoldEnds(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys="m", secure=True))
        cls.c.issue("ada", "user:ada")
        cls.c.admin("user", "add", "ada")
        cls.c.admin("role", "add", "ada")
        cls.c.admin("user", "grant", "ada", "ada")
        cls.c.admin("role", "grant", "ada", "read,write", "ada/")
        cls.c.wait_granted("ada", "ada/")
        cls.kv, services = cluster.generated_client(cls.c.directory)
        cls.store, cls.ada = (
            services.KeyValueStub(cls.enterClassContext(
                cluster.grpc_channel(cls.c.router_address, certs=cls.c.certs(user))))
            for user in ("root", "ada"))

    def write(self, *operations, **fields):
        return self.store.Write(self.kv.WriteRequest(operations=operations, **fields), timeout=30)

    def call(self, method, hold=0, **fields):
        return getattr(self.store, method)(self.kv.LeaseRequest(id=hold, **fields), timeout=30)

    def reserve(self, *operations, ttl_ms=600_000, **fields):
        answer = self.call("ReserveHold", ttl_ms=ttl_ms, write={"operations": operations}, **fields)
        self.assertEqual(answer.state, self.kv.HOLD_STATE_OPEN)
        return answer.lease.id

    def number(self, key):
        answer = self.store.Get(self.kv.GetRequest(key=key), timeout=30)
        return int(answer.value) if answer.found else None

    def entries(self, key):
        page = self.store.Statement(self.kv.StatementRequest(key=key), timeout=30)
        self.assertFalse(page.closing.gap or any(entry.gap for entry in page.entries))
        return [(int(entry.delta), entry.note) for entry in page.entries]

    def ended(self, hold):
        wait_until("the hold ends",
                   lambda: self.call("GetHold", hold).state != self.kv.HOLD_STATE_OPEN, 30)
        return self.call("GetHold", hold)

    def transact(self, *steps, **begin):
        steps = ({"begin": begin}, *steps, {"commit": {}})
        requests = (self.kv.TransactRequest(**step) for step in steps)
        return list(self.store.Transact(requests, timeout=30))[-1].outcome

    def invalid(self, text, call, *arguments, **fields):
        with self.assertRaises(grpc.RpcError) as caught:
            call(*arguments, **fields)
        self.assertEqual(caught.exception.code(), grpc.StatusCode.INVALID_ARGUMENT)
        self.assertIn(text, caught.exception.details())

    def test_a_part_of_a_wide_amount_leaves_its_entries(self):
        hold = self.reserve(add(b"a/ada", -3 * WIDE, journal=True, note=b"held"),
                            on_confirm=[add(b"z/bob", 3 * WIDE, journal=True, note=b"paid")])
        self.assertEqual(self.call("GetHold", hold).lease.give_back[0].wide_delta, str(3 * WIDE))
        for wrong in -1, 4 * WIDE:
            self.invalid(f"from 0 to {3 * WIDE}", self.call, "ConfirmHold", hold,
                         keep_amount=str(wrong))
        for _ in range(2):
            answer = self.call("ConfirmHold", hold, keep_amount=str(WIDE),
                               write={"request_id": b"part"})
            self.assertEqual(answer.result, answer.DONE)
        self.assertEqual(self.entries(b"a/ada"), [(-3 * WIDE, b"held"), (2 * WIDE, b"held")])
        self.assertEqual(self.entries(b"z/bob"), [(WIDE, b"paid")])
        uneven = self.reserve(add(b"a/uneven", -5), on_confirm=[add(b"z/uneven", 4)])
        self.invalid("another amount", self.call, "ConfirmHold", uneven, keep_amount="1")

    def test_each_lapse_leaves_its_entry_and_does_or_skips_its_steps(self):
        notes = [b"%d" % (i % 10) for i in range(12)]  # two orders are inserted twice
        holds = [self.reserve(add(b"b/seats", -1, journal=True, note=note), ttl_ms=1000,
                              on_lapse=[add(b"z/lapsed", 1), insert(b"z/order/" + note)],
                              on_release=[insert(b"z/released")]) for note in notes]
        ends = [self.ended(hold) for hold in holds]
        self.assertEqual({end.state for end in ends}, {self.kv.HOLD_STATE_LAPSED})
        self.assertEqual(sum(end.steps_skipped for end in ends), 2)
        self.assertEqual((self.number(b"z/lapsed"), self.number(b"z/released")), (10, None))
        self.assertCountEqual(self.entries(b"b/seats"),
                              [(delta, note) for note in notes for delta in (-1, 1)])

    def test_a_release_says_whether_it_has_skipped_its_steps(self):
        for payee, skipped in (b"c/ada", False), (b"z/nobody", True):
            hold = self.reserve(add(b"c/ada", -5),
                                on_release=[add(b"z/voids", 1), add(payee, 0, must_exist=True)])
            self.assertEqual(len(self.call("GetHold", hold).lease.on_release), 2)
            for method in "ReleaseHold", "ReleaseHold", "GetHold":
                answer = self.call(method, hold)
                self.assertEqual((answer.state, answer.steps_skipped),
                                 (self.kv.HOLD_STATE_RELEASED, skipped))
            self.assertEqual((self.number(b"c/ada"), self.number(b"z/voids")), (0, 1))

    def test_the_money_returns_past_a_blocked_journal(self):
        held = [add(b"d/ada", -5, journal=True), add(b"d/bob", -5, journal=True)]
        released, lapsing = self.reserve(*held), self.reserve(*held, ttl_ms=1500)
        self.write(insert(b"d/ada\0"))
        self.assertEqual(self.write(held[0]).refusal, self.kv.REFUSAL_JOURNAL_KEYS)
        self.assertEqual(self.call("ReleaseHold", released).state, self.kv.HOLD_STATE_RELEASED)
        self.assertEqual(self.ended(lapsing).state, self.kv.HOLD_STATE_LAPSED)
        self.assertEqual((self.number(b"d/ada"), len(self.entries(b"d/bob"))), (0, 4))

    def test_a_give_back_may_ignore_a_cap(self):
        bounds = {"minimum": {"value": 0}, "maximum": {"value": 1000}}
        for key, ignores, due in (b"e/ada", True, 1100), (b"e/bob", False, 1000):
            self.write(add(key, 900))
            hold = self.reserve(add(key, -100, **bounds), give_back_ignores_bounds=ignores)
            self.write(add(key, 200, **bounds))
            self.assertEqual(self.call("ReleaseHold", hold).state,
                             self.kv.HOLD_STATE_RELEASED if ignores
                             else self.kv.HOLD_STATE_GIVE_BACK_REFUSED)
            self.assertEqual(self.number(key), due)
        self.c.admin("status", "--check")
        hold = self.reserve(add(b"e/ada", -100), give_back_ignores_bounds=True)
        self.write({"key": b"e/ada", "add": {"wide_delta": str(10**30)}})
        self.assertEqual(self.call("ReleaseHold", hold).state, self.kv.HOLD_STATE_RELEASED)
        self.assertEqual(self.number(b"e/ada"), 10**30 + 1100)

    def test_a_write_ends_holds_and_its_retry_hears_the_first_outcome(self):
        def attempt(name):
            return {"request_id": name, "guards": [{"key": name, "anchor": 2**64 - 1}]}

        def keyed_attempt(name):
            return {**attempt(uuid.uuid4().bytes), "idempotency_key": name}

        ways = [lambda name: {"request_id": name}, lambda name: {"idempotency_key": name},
                attempt, keyed_attempt]
        for count, way in enumerate(ways * 2, 1):
            own = [add(b"f/own", 1)] if count <= len(ways) else []
            paid = self.reserve(add(b"f/ada", -10), on_confirm=[add(b"z/shop", 10)])
            void = self.reserve(add(b"f/ada", -7))
            ends = [{"id": paid, "keep_amount": "4"}, {"id": void, "release": True}]
            name, late = uuid.uuid4().bytes, uuid.uuid4().bytes
            first, again = (self.write(*own, hold_ends=ends, **way(name)) for _ in range(2))
            self.assertEqual((first.refusal, again.refusal, again.version), (0, 0, first.version))
            self.assertFalse(again.steps_differed)
            spare = self.reserve(add(b"f/spare", -1))
            for _ in range(2):
                refused = self.write(*own, hold_ends=[{"id": spare}, ends[1]], **way(late))
                self.assertEqual((refused.refusal, refused.index), (self.kv.REFUSAL_HOLD_ENDED, 1))
            self.assertEqual([self.call("GetHold", hold).state for hold in (paid, void, spare)],
                             [self.kv.HOLD_STATE_CONFIRMED, self.kv.HOLD_STATE_RELEASED,
                              self.kv.HOLD_STATE_OPEN])
            self.assertEqual([self.number(key) for key in (b"f/ada", b"z/shop", b"f/own")],
                             [-4 * count, 4 * count, min(count, len(ways))])

    def test_a_transaction_ends_holds_at_its_commit(self):
        hold = self.reserve(add(b"g/ada", -10), on_confirm=[insert(b"z/receipt")])
        end = {"write": {"hold_ends": [{"id": hold}]}}
        self.assertEqual(self.transact(end, {"roll_back_to": 0}).state, self.kv.Outcome.COMMITTED)
        self.assertIsNone(self.number(b"z/receipt"))
        steps = {"get": {"key": b"g/ada"}, "for_update": True}, end
        for replayed in False, True:
            outcome = self.transact(*steps, request_id=b"capture")
            self.assertEqual((outcome.state, outcome.replayed), (outcome.COMMITTED, replayed))
        for begin in {}, {"idempotency_key": b"late"}:
            outcome = self.transact(*steps, **begin)
            self.assertEqual((outcome.state, outcome.refusal),
                             (outcome.REFUSED, self.kv.REFUSAL_HOLD_ENDED))
        self.assertEqual((self.number(b"g/ada"), self.number(b"z/receipt")), (-10, 1))

    def test_a_refused_step_refuses_the_write_that_ends_the_hold(self):
        self.write(insert(b"z/taken"))
        hold = self.reserve(add(b"h/ada", -1), on_release=[insert(b"z/taken")])
        for way in {"request_id": b"taken"}, {"idempotency_key": b"taken"}:
            answer = self.write(add(b"h/own", 1), hold_ends=[{"id": hold, "release": True}], **way)
            self.assertEqual((answer.refusal, answer.index), (self.kv.REFUSAL_EXISTS, 1))
        self.assertEqual((self.number(b"h/ada"), self.number(b"h/own")), (-1, None))

    def test_another_hold_under_the_same_key_is_a_mismatch(self):
        one, two = (self.reserve(add(b"i/ada", -1)) for _ in range(2))
        for hold, refusal in (one, 0), (one, 0), (two, self.kv.REFUSAL_MISMATCH):
            write = {"hold_ends": [{"id": hold}], "idempotency_key": b"same", "same_steps": True}
            request = self.kv.PipeRequest(calls=[{"id": 1, "write": write}])
            replies = [reply for message in self.store.Pipe(iter([request]), timeout=30)
                       for reply in message.replies]
            self.assertEqual([(r.code, r.write.refusal) for r in replies], [(0, refusal)])
        for fingerprint, refusal in (b"2", 0), (b"2", 0), (b"3", self.kv.REFUSAL_MISMATCH):
            answer = self.write(hold_ends=[{"id": two}], idempotency_key=b"printed",
                                fingerprint=fingerprint)
            self.assertEqual(answer.refusal, refusal)

    def test_a_user_needs_permissions_for_all_steps_and_ends_only_its_own_holds(self):
        def reserve(**steps):
            write = {"operations": [add(b"ada/cash", -1)]}
            request = self.kv.LeaseRequest(ttl_ms=600_000, write=write, **steps)
            return self.ada.ReserveHold(request, timeout=30).lease.id

        def end(hold):
            request = self.kv.WriteRequest(request_id=b"%d" % hold, hold_ends=[{"id": hold}])
            return self.ada.Write(request, timeout=30).refusal

        def denial(call):
            try:
                call()
            except grpc.RpcError as error:
                return error.code() == grpc.StatusCode.PERMISSION_DENIED
            return False

        wait_until("the policy has arrived", lambda: not denial(reserve))
        self.assertEqual(end(reserve(on_lapse=[insert(b"ada/late")])), 0)
        self.assertTrue(denial(lambda: reserve(on_release=[insert(b"bob/x")])))
        self.assertTrue(denial(lambda: reserve(on_lapse=[insert(b"bob/x")])))
        of_root = self.reserve(add(b"ada/cash", -1))
        self.assertTrue(denial(lambda: end(of_root)))

    def test_wrong_requests_are_refused(self):
        self.invalid("twice", self.write, hold_ends=[{"id": 1}, {"id": 1}])
        self.invalid("limit is 16", self.write, hold_ends=[{"id": i} for i in range(17)])
        self.invalid("keeps no amount", self.write,
                     hold_ends=[{"id": 1, "release": True, "keep_amount": "1"}])
        self.invalid("hold_ends", self.call, "ConfirmHold", 1, write={"hold_ends": [{"id": 2}]})
        self.invalid("on_release", self.call, "ReleaseHold", 1, on_release=[insert(b"x")])
        self.invalid("not both", self.call, "ConfirmHold", 1, keep_amount="1", keep=[{"key": b"x"}])


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
