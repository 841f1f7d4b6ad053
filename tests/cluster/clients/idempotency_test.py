#!/usr/bin/python3
"""An idempotency key holds whatever the retry looks like: in gRPC, the shell, and across TLS."""

# Takes about 6 s.

import concurrent.futures
import json
import subprocess
import unittest
import uuid

import grpc

import cluster
from cluster import Cluster, run


def add(key, delta, **bounds):
    return {"key": key, "add": {"delta": delta, **{
        name: {"value": value} for name, value in bounds.items()}}}


class Keys(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = c = cls.enterClassContext(Cluster(nodes=1, split_keys="m", secure=False))
        cls.kv, services = cluster.generated_client(c.directory)
        cls.store = services.KeyValueStub(
            cls.enterClassContext(cluster.grpc_channel(c.router_address)))

    def write(self, key, *operations, **fields):
        return self.store.Write(self.kv.WriteRequest(
            idempotency_key=key, operations=operations, **fields), timeout=30)

    def get(self, key):
        return self.store.Get(self.kv.GetRequest(key=key), timeout=30).value

    def look_up(self, key):
        return self.store.LookUp(self.kv.LookUpRequest(idempotency_key=key), timeout=30)

    def transact(self, key, *steps, result=b"", **begin):
        steps = [{"begin": {"idempotency_key": key, **begin}}, *steps,
                 {"commit": {"result": result}}]
        requests = (self.kv.TransactRequest(**step) for step in steps)
        return list(self.store.Transact(requests, timeout=30))[-1].outcome

    def shell(self, *words, code=0, text=""):
        done = subprocess.run([cluster.BIN, *words, "--router", self.c.router_address], input=text,
                              text=True, capture_output=True, timeout=60,
                              env=cluster.environment(), check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr if code else done.stdout

    def test_runs_with_their_own_journal_keys_debit_once(self):
        def pay(number):
            return self.write(b"journal", add(b"a/cash", -50),
                              {"key": b"z/journal/%d" % number, "insert": b"50"},
                              result=b"%d" % number, fingerprint=b"50")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            answers = list(pool.map(pay, range(8)))
        self.c.admin("range", "split", "--key", "z/journal/4")
        answers.append(pay(8))
        [first] = [answer for answer in answers if not answer.replayed]
        for answer in answers:
            self.assertEqual((answer.refusal, answer.version, answer.numbers, answer.result),
                             (self.kv.REFUSAL_NONE, first.version, [-50], first.result))
            self.assertEqual(answer.steps_differed, answer is not first)
        self.assertFalse(pay(int(first.result)).steps_differed)
        self.assertEqual(self.get(b"a/cash"), b"-50")

    def test_the_record_overrules_a_guard_that_fails_by_now(self):
        guards = [{"key": b"guarded", "exists": False}]
        first = self.write(b"guarded", add(b"guarded", 1), guards=guards)
        again = self.write(b"guarded", add(b"guarded", 1), guards=guards)
        self.assertEqual((again.refusal, again.replayed, again.version), (0, True, first.version))

    def test_a_refusal_stands_for_writes_and_transactions(self):
        steps = {"key": b"x", "put": b""}, add(b"empty", -5, minimum=0)
        for replayed in False, True:
            answer = self.write(b"refused", *steps, result=b"paid")
            self.assertEqual((answer.refusal, answer.index, answer.replayed, answer.result),
                             (self.kv.REFUSAL_BOUND, 1, replayed, b""))
            self.store.Put(self.kv.PutRequest(key=b"empty", value=b"100"), timeout=30)
        self.write(b"unguarded", guards=[{"key": b"nobody", "exists": True}])
        outcome = self.transact(b"unguarded", {"write": {"operations": [add(b"empty", 1)]}})
        self.assertEqual((outcome.state, outcome.refusal, outcome.replayed),
                         (outcome.REFUSED, self.kv.REFUSAL_GUARD, True))
        self.assertEqual(self.get(b"empty"), b"100")

    def test_a_declined_transaction_is_not_replayed_as_paid(self):
        first = self.transact(b"declined", {"get": {"key": b"poor"}}, result=b"declined")
        again = self.transact(b"declined", {"get": {"key": b"poor"}, "for_update": True},
                              {"write": {"operations": [add(b"poor", -50)]}}, result=b"paid")
        self.assertEqual((first.state, first.replayed), (first.COMMITTED, False))
        self.assertEqual((again.state, again.version, again.replayed, again.result),
                         (first.COMMITTED, first.version, True, b"declined"))
        self.assertEqual(self.write(b"declined", add(b"poor", -50)).refusal,
                         self.kv.REFUSAL_MISMATCH)
        self.assertEqual(self.get(b"poor"), b"")

    def test_a_conflict_is_not_recorded(self):
        def attempt(*guards):
            return self.write(b"conflict", add(b"contended", 1), request_id=b"run", guards=[
                {"key": b"run", "anchor": 2**64 - 1}, *guards])
        failing = {"key": b"contended", "equals": b"never"}
        lost = attempt(failing)
        self.assertEqual((lost.refusal, lost.index, lost.replayed),
                         (self.kv.REFUSAL_GUARD, 1, False))
        self.assertEqual(attempt().numbers, [1])
        again = attempt(failing)
        self.assertEqual((again.refusal, again.other_attempt, again.numbers), (0, True, [1]))

    def test_a_repeated_reservation_or_confirmation_names_the_first_hold(self):
        def reserve(key, amount):
            return self.store.ReserveHold(self.kv.LeaseRequest(ttl_ms=600_000, write={
                "idempotency_key": key, "operations": [add(b"seats", amount)]}), timeout=30)

        def confirm(hold, key, **write):
            return self.store.ConfirmHold(self.kv.LeaseRequest(id=hold, write={
                "idempotency_key": key, **write}), timeout=30)
        hold = reserve(b"order", -2).lease.id
        self.assertFalse(reserve(b"order", -2).write.steps_differed)
        self.assertEqual(confirm(hold, b"order").write.refusal, self.kv.REFUSAL_REQUEST_ID_REUSED)
        self.assertFalse(confirm(hold, b"sale", result=b"sold").write.replayed)
        self.assertEqual(confirm(hold, b"sale", operations=[add(b"seats", -1)]).write.refusal,
                         self.kv.REFUSAL_MISMATCH)
        again = confirm(hold, b"sale")
        self.assertEqual((again.result, again.lease.id, again.write.result),
                         (again.DONE, hold, b"sold"))
        self.assertEqual(reserve(b"order", -3).write.refusal, self.kv.REFUSAL_MISMATCH)
        again = reserve(b"order", -2)
        self.assertEqual((again.lease.id, again.state), (hold, self.kv.HOLD_STATE_CONFIRMED))
        self.assertEqual(self.shell("hold", "reserve", "1m", "--add", "seats -2",
                                    "--idempotency-key", "order"), f"{hold:016x}\n")
        for guards in [], [{"key": b"seats", "exists": True}]:
            self.assertEqual(confirm(hold, b"late", guards=guards).result, again.NOT_FOUND)
        self.assertEqual(self.get(b"seats"), b"-2")

    def test_the_key_of_one_holds_confirmation_is_refused_for_another(self):
        kv = self.kv

        def confirm(hold, key, **write):
            return self.store.ConfirmHold(kv.LeaseRequest(id=hold, write={
                "idempotency_key": key, "result": b"sold", **write}), timeout=30)
        paid, other = (self.store.ReserveHold(kv.LeaseRequest(ttl_ms=600_000, write={
            "operations": [add(b"rooms", -1)]}), timeout=30).lease.id for _ in range(2))
        first = confirm(paid, b"paid")
        confirm(paid, b"ended")
        for key in b"paid", b"ended":
            told = confirm(other, key)
            self.assertEqual(
                (told.result, told.write.refusal, told.lease.id, told.state),
                (told.REFUSED, kv.REFUSAL_REQUEST_ID_REUSED, other, kv.HOLD_STATE_OPEN))
            self.assertEqual((told.write.replayed, told.write.result), (False, b""))
        with self.assertRaisesRegex(grpc.RpcError, "(?s)INVALID_ARGUMENT.*takes no write"):
            self.store.ReleaseHold(kv.LeaseRequest(id=other, write={"idempotency_key": b"paid"}),
                                   timeout=30)
        self.assertEqual(confirm(paid, b"paid").write.version, first.write.version)
        self.assertEqual(confirm(other, b"its own").result, first.DONE)
        self.assertEqual(self.get(b"rooms"), b"-2")

    def test_another_request_under_a_key_is_a_mismatch(self):
        kv = self.kv

        def write(key, amount, **form):
            return self.write(key, add(key, amount), result=b"paid", **form)

        def attempt(key, amount, **form):
            run_id = uuid.uuid4().bytes
            return write(key, amount, request_id=run_id, **form,
                         guards=[{"key": run_id, "anchor": 2**64 - 1}])

        def transact(key, amount, **form):
            return self.transact(key, {"write": {"operations": [add(key, amount)]}},
                                 result=b"paid", **form)

        def reserve(key, amount, **form):
            return self.store.ReserveHold(kv.LeaseRequest(ttl_ms=600_000, write={
                "idempotency_key": key, "operations": [add(key, amount)], "result": b"paid",
                **form}), timeout=30).write

        def confirm(key, amount, **form):
            hold = self.store.ReserveHold(kv.LeaseRequest(ttl_ms=600_000, write={
                "idempotency_key": b"for " + key, "operations": [add(b"held", 1)]}), timeout=30)
            return self.store.ConfirmHold(kv.LeaseRequest(id=hold.lease.id, write={
                "idempotency_key": key, "operations": [add(key, amount)], "result": b"paid",
                **form}), timeout=30).write

        fifty, same = {"fingerprint": b"50"}, {"same_steps": True}
        repeat, mismatch = (kv.REFUSAL_NONE, True, b"paid"), (kv.REFUSAL_MISMATCH, False, b"")
        cases = [(fifty, 500, {"fingerprint": b"500"}, mismatch), (fifty, 49, fifty, repeat),
                 (same, 500, same, mismatch), (same, 50, same, repeat), (fifty, 50, same, mismatch),
                 (fifty, 500, {}, mismatch), ({}, 500, fifty, mismatch), ({}, 50, {}, repeat)]
        for pay in write, attempt, transact, reserve, confirm:
            other_amount = {}, 500, {}, repeat if pay in (attempt, transact) else mismatch
            for number, (first, amount, second, wanted) in enumerate([*cases, other_amount]):
                with self.subTest(pay=pay.__name__, case=number):
                    key = b"%s-%d" % (pay.__name__.encode(), number)
                    self.assertEqual(pay(key, 50, **first).result, b"paid")
                    told = pay(key, amount, **second)
                    self.assertEqual((told.refusal, told.replayed, told.result), wanted)
                    self.assertEqual(self.get(key), b"50")

    def test_a_look_up_leaves_the_key_free(self):
        self.assertFalse(self.look_up(b"asked").found)
        done = self.write(b"asked", add(b"asked", 1), fingerprint=b"1", result=b"paid")
        told = self.look_up(b"asked")
        self.assertEqual((done.replayed, told.found, told.outcome.version, told.outcome.result),
                         (False, True, done.version, b"paid"))
        self.write(b"asked too much", add(b"asked", -2, minimum=0))
        told = self.look_up(b"asked too much").outcome
        self.assertEqual((told.refusal, told.number), (self.kv.REFUSAL_BOUND, 1))
        with self.assertRaisesRegex(grpc.RpcError, "(?s)INVALID_ARGUMENT.*1 to 256 bytes"):
            self.look_up(b"")

    def test_top_names_the_rows_of_keys(self):
        def shown():
            self.write(uuid.uuid4().bytes)
            return run(["top", "--once", "--placement", self.c.placement_address])[1]
        for _ in range(100):
            self.write(uuid.uuid4().bytes)
        cluster.wait_until("top names them", lambda: "% (idempotency keys" in shown(), 30)

    def test_bad_requests_are_refused(self):
        for key, fields, text in (
                (b"k" * 257, {}, "limit is 256"), (b"k", {"result": b"r" * 1025}, "limit is 1024"),
                (b"k", {"request_id": b"r"}, "not both"), (b"", {"result": b"r"}, "give one"),
                (b"", {"same_steps": True}, "give one"),
                (b"k", {"fingerprint": b"f" * 1025}, "limit is 1024"),
                (b"k", {"fingerprint": b"f", "same_steps": True}, "not both")):
            with self.assertRaisesRegex(grpc.RpcError, f"(?s)INVALID_ARGUMENT.*{text}"):
                self.write(key, add(b"bad", 1), **fields)
        with self.assertRaisesRegex(grpc.RpcError, "takes no idempotency key"):
            self.store.WriteWithLease(self.kv.LeaseRequest(id=1, write={
                "idempotency_key": b"k", "operations": [{"key": b"bad", "put": b""}]}), timeout=30)
        self.assertEqual(self.transact(b"", result=b"r").state, self.kv.Outcome.INVALID)
        self.assertIn("is empty", self.shell("put", "bad", "1", "--idempotency-key", "", code=2))
        self.assertEqual(self.get(b"bad"), b"")

    def test_the_shell_prints_the_first_result(self):
        key = "--idempotency-key", "shell"
        self.assertRegex(self.shell("write", "--add", "till 5", "--result", "paid", *key),
                         r"^till\t5\nresult: paid\ndone: version \d+, idempotency key shell\n$")
        self.assertRegex(self.shell("txn", *key, text="add till 7\nresult twice\ncommit\n"),
                         "^result: paid\ncommitted by an earlier attempt with other steps")
        told = json.loads(self.shell("write", "--add", "till 5", "--json", *key))
        self.assertEqual((told["result"], told["steps_differed"]), ("paid", False))
        self.assertIn("which was done", self.shell("delete", "till", *key, code=1))
        self.assertEqual(self.get(b"till"), b"5")


class MoveToTls(unittest.TestCase):
    def pay(self, user, key, code=0):
        login = ["--certs-dir", self.c.certs(user)] if user else []
        got, out, err = run(["write", "--add", "till 1", "--idempotency-key", key, "--json",
                             "--router", self.c.router_address, *login])
        self.assertEqual(got, code, out + err)
        told = json.loads(out)
        return told["refusal"] if code else (int(told["numbers"][0]), told["replayed"])

    def finds(self, user, key):
        kv, services = cluster.generated_client(self.c.directory)
        with cluster.grpc_channel(self.c.router_address, certs=self.c.certs(user)) as channel:
            request = kv.LookUpRequest(idempotency_key=key)
            return services.KeyValueStub(channel).LookUp(request, timeout=30).found

    def restart_router(self, *options):
        self.c.router.stop()
        self.c.router.launch(options).wait_ready()

    def test_a_user_finds_its_plaintext_runs_and_nobody_elses(self):
        self.c = c = self.enterContext(Cluster(nodes=1, ranges=1, secure=True))
        c.admin("role", "add", "payer")
        c.admin("role", "grant", "payer", "read,write", "till")
        for user in "ada", "bob":
            c.issue(user, f"user:{user}")
            c.admin("user", "add", user)
            c.admin("user", "grant", user, "payer")
        self.restart_router("--insecure", "--tls-mode", "prefer")
        self.assertEqual(self.pay(None, "old"), (1, False))
        self.assertEqual(self.pay("ada", "old"), (1, True))
        self.assertEqual(self.pay("ada", "new"), (2, False))
        self.assertEqual(self.pay(None, "new", code=1), "request-id-reused")
        self.assertEqual(self.pay("bob", "new"), (3, False))
        self.restart_router()
        self.assertEqual(self.pay("ada", "old"), (1, True))
        self.assertEqual(self.pay("ada", "new"), (2, True))
        self.assertEqual(self.pay("root", "private"), (4, False))
        self.assertEqual([self.finds("ada", key) for key in (b"old", b"new", b"private")],
                         [True, True, False])
        self.assertFalse(self.finds("root", b"new"))
        self.assertEqual(self.pay("ada", "private"), (5, False))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
