#!/usr/bin/python3
"""An idempotency key with a scope counts once there: in gRPC, the shell, and across TLS."""

# Takes about 6 s.

import concurrent.futures
import json
import unittest
from typing import Any

import grpc

import cluster
from cluster import Cluster, run
from metrics import Growth


def add(key: bytes, delta: int, escrow: bool = False, **bounds: int) -> dict[str, Any]:
    return {"key": key, "add": {"delta": delta, "escrow": escrow, **{
        name: {"value": value} for name, value in bounds.items()}}}


class Scopes(unittest.TestCase):
    c: Cluster
    kv: Any
    store: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = c = cls.enterClassContext(Cluster(nodes=1, split_keys="m", secure=False))
        cls.kv, services = cluster.generated_client(c.directory)
        cls.store = services.KeyValueStub(
            cls.enterClassContext(cluster.grpc_channel(c.router_address)))

    def write(self, key: bytes, scope: bytes, *operations: Any, **fields: Any) -> Any:
        return self.store.Write(self.kv.WriteRequest(
            idempotency_key=key, scope=scope, operations=operations, **fields), timeout=30)

    def get(self, key: bytes) -> Any:
        return self.store.Get(self.kv.GetRequest(key=key), timeout=30).value

    def look_up(self, key: bytes, scope: bytes) -> Any:
        return self.store.LookUp(self.kv.LookUpRequest(idempotency_key=key, scope=scope),
                                 timeout=30)

    def shell(self, *words: str, code: int = 0) -> str:
        got, out, err = run([*words, "--router", self.c.router_address])
        self.assertEqual(got, code, out + err)
        return str(out + err)

    def test_a_write_that_must_be_refused_cancels_a_request(self) -> None:
        def cancel(key: bytes) -> Any:
            guards = [{"key": b"c/till", "exists": exists} for exists in (True, False)]
            return self.write(key, b"c/till", add(b"c/till", 0), guards=guards,
                              fingerprint=b"cancel").refusal

        def pay(key: bytes) -> Any:
            return self.write(key, b"c/till", add(b"c/till", 5), fingerprint=b"5").refusal
        self.assertEqual([cancel(b"late"), pay(b"late")],
                         [self.kv.REFUSAL_GUARD, self.kv.REFUSAL_MISMATCH])
        self.assertEqual([pay(b"early"), cancel(b"early")], [0, self.kv.REFUSAL_MISMATCH])
        self.assertEqual(self.get(b"c/till"), b"5")

    def test_runs_with_other_steps_debit_once_also_after_a_split(self) -> None:
        def pay(number: int) -> Any:
            return self.write(b"pay", b"c/cash", {"key": b"z/row/%d" % number, "insert": b"50"},
                              add(b"c/cash", -50), fingerprint=b"50")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            answers = list(pool.map(pay, range(8)))
        self.c.admin("range", "split", "--key", "c/cash")
        answers.append(pay(8))
        [first] = [answer for answer in answers if not answer.replayed]
        for answer in answers:
            self.assertEqual((answer.refusal, answer.version, answer.numbers, answer.anchor),
                             (self.kv.REFUSAL_NONE, first.version, [-50], b""))
            self.assertEqual(answer.steps_differed, answer is not first)
        self.assertEqual(self.get(b"c/cash"), b"-50")

    def test_under_another_scope_or_none_the_key_is_new(self) -> None:
        for replayed in False, True:
            for scope in b"a/new", b"z/new", b"":
                told = self.write(b"new", scope, add(b"a/new", 1), add(b"z/new", 1))
                self.assertEqual(told.replayed, replayed)
        as_id = self.write(b"", b"", add(b"a/new", 1), request_id=b"new")
        self.assertEqual((as_id.replayed, as_id.numbers), (False, [4]))

    def test_an_inserted_row_may_be_the_scope_and_may_go(self) -> None:
        row = {"key": b"z/order", "insert": b""}
        first = self.write(b"order", b"z/order", add(b"a/sold", 1), row, fingerprint=b"1")
        self.store.Delete(self.kv.DeleteRequest(key=b"z/order"), timeout=30)
        again = self.write(b"order", b"z/order", {"key": b"z/order", "put": b""}, fingerprint=b"1")
        self.assertEqual((again.replayed, again.version), (True, first.version))
        self.assertEqual(self.look_up(b"order", b"z/order").outcome.version, first.version)

    def test_another_request_under_a_key_is_a_mismatch(self) -> None:
        fifty: dict[str, Any] = {"fingerprint": b"50"}
        same: dict[str, Any] = {"same_steps": True}
        repeat, mismatch = (self.kv.REFUSAL_NONE, True), (self.kv.REFUSAL_MISMATCH, False)
        cases = [(fifty, 500, {"fingerprint": b"500"}, mismatch), (fifty, 49, fifty, repeat),
                 (same, 500, same, mismatch), (same, 50, same, repeat), (fifty, 50, same, mismatch),
                 (fifty, 50, {}, mismatch), ({}, 50, fifty, mismatch), ({}, 500, {}, mismatch),
                 ({}, 50, {}, repeat)]
        for number, (first, amount, second, wanted) in enumerate(cases):
            with self.subTest(case=number):
                key = b"a/case-%d" % number
                self.write(b"case", key, add(key, 50), **first)
                told = self.write(b"case", key, add(key, amount), **second)
                self.assertEqual((told.refusal, told.replayed), wanted)
                self.assertEqual(self.get(key), b"50")

    def test_a_refusal_stands_and_is_looked_up(self) -> None:
        self.assertFalse(self.look_up(b"refused", b"a/payer").found)
        for replayed in False, True:
            told = self.write(b"refused", b"a/payer", add(b"a/payer", 1),
                              add(b"z/empty", -5, minimum=0))
            self.assertEqual((told.refusal, told.index, told.replayed),
                             (self.kv.REFUSAL_BOUND, 1, replayed))
            self.store.Put(self.kv.PutRequest(key=b"z/empty", value=b"100"), timeout=30)
        self.assertEqual(self.look_up(b"refused", b"a/payer").outcome.refusal, told.refusal)
        self.assertFalse(self.look_up(b"refused", b"").found)

    def test_a_look_up_follows_each_payment_of_a_crowd(self) -> None:
        def pay(number: int) -> None:
            key = b"crowd-%d" % number
            done = self.write(key, b"a/crowd", add(b"z/crowd", 1, escrow=True),
                              add(b"a/crowd", -1, escrow=True))
            self.assertEqual(self.look_up(key, b"a/crowd").outcome.version, done.version)
        with concurrent.futures.ThreadPoolExecutor(24) as pool:
            list(pool.map(pay, range(120)))
        self.assertEqual([self.get(b"a/crowd"), self.get(b"z/crowd")], [b"-120", b"120"])

    def test_a_write_is_one_command_and_a_look_up_none(self) -> None:
        self.get(b"a/lone")
        commands = Growth("range_commands_proposed_total", *self.c.nodes)
        for number in range(50):
            self.write(b"%d" % number, b"a/lone", add(b"a/lone", 1), fingerprint=b"1")
            self.assertTrue(self.look_up(b"%d" % number, b"a/lone").found)
        self.assertLess(commands.so_far(), 100)  # other tests may have left clean-up to do

    def test_bad_requests_are_refused_and_leave_the_key_free(self) -> None:
        step = add(b"bad", 1)
        attempt = {"request_id": b"r", "guards": [{"key": b"r", "anchor": 1}]}
        cases: list[tuple[bytes, bytes, dict[str, Any], str]] = [
            (b"", b"bad", {}, "belongs to an idempotency key"),
            (b"k", b"other", {}, "not the key of any"),
            (b"k", b"other", {"guards": [{"key": b"other", "exists": False}]}, "not the key"),
            (b"k", b"bad", {"result": b"r"}, "stores no result"),
            (b"k", b"bad", {"request_id": b"r"}, "not both"),
            (b"k", b"s" * 4097, attempt, "a scope is a key"),
            (b"k", b"bad", {"hold_ends": [{"id": 1}]}, "hold takes no scope")]
        for key, scope, fields, text in cases:
            with self.assertRaisesRegex(grpc.RpcError, f"(?s)INVALID_ARGUMENT.*{text}"):
                self.write(key, scope, step, **fields)
        write = {"idempotency_key": b"k", "scope": b"bad", "operations": [step]}
        for call, lease in (self.store.ReserveHold, {"ttl_ms": 60_000}), (
                self.store.ConfirmHold, {"id": 1}):
            with self.assertRaisesRegex(grpc.RpcError, "hold takes no scope"):
                call(self.kv.LeaseRequest(write=write, **lease), timeout=30)
        for key, scope in (b"", b"bad"), (b"k", b"s" * 4097):
            with self.assertRaisesRegex(grpc.RpcError, "(?s)INVALID_ARGUMENT.*1 to"):
                self.look_up(key, scope)
        self.assertEqual(self.write(b"k", b"bad", step).numbers, [1])

    def test_the_shell(self) -> None:
        key = "--idempotency-key", "shell"
        self.assertIn("done:", self.shell("write", "--add", "till 5", *key, "--scope", "till"))
        self.assertIn("which was done",
                      self.shell("put", "till", "6", *key, "--scope", "till", code=1))
        self.assertIn("which was done", self.shell("delete", "--hex", "74696c6c", *key,
                                                   "--scope", "74696c6c", code=1))
        self.assertIn("done:", self.shell("ledger", "key-outcome", "shell", "--scope", "till"))
        self.assertIn("none", self.shell("ledger", "key-outcome", "shell", code=1))
        self.assertIn("is empty", self.shell("put", "till", "7", *key, "--scope", "", code=2))
        self.shell("put", "till", "7", "--scope", "till", code=2)
        self.assertEqual(self.get(b"till"), b"5")


class MoveToTls(unittest.TestCase):
    def call(self, user: str | None, *words: str) -> Any:
        login = ["--certs-dir", self.c.certs(user)] if user else []
        code, out, _ = run([*words, "--scope", "till", "--json", "--router", self.c.router_address,
                            *login])
        return json.loads(out) if out else code

    def pay(self, user: str | None, key: str, fingerprint: str = "1") -> Any:
        told = self.call(user, "write", "--add", "till 1", "--idempotency-key", key,
                         "--fingerprint", fingerprint)
        self.assertFalse(told["steps_differed"])
        return told.get("refusal") or (int(told["numbers"][0]), told["replayed"])

    def finds(self, user: str, *keys: str) -> list[bool]:
        return [self.call(user, "ledger", "key-outcome", key)["outcome"] == "done" for key in keys]

    def restart_router(self, *options: str) -> None:
        self.c.router.stop()
        self.c.router.launch(options).wait_ready()

    def test_a_user_finds_its_plaintext_runs_and_nobody_elses(self) -> None:
        self.c = c = self.enterContext(Cluster(nodes=1, ranges=1, secure=True))
        for user, permissions, prefix in (("ada", "read,write", "till"), ("bob", "read,write", "t"),
                                          ("eve", "read,write", "other")):
            c.issue(user, f"user:{user}")
            c.admin("role", "add", user)
            c.admin("role", "grant", user, permissions, prefix)
            c.admin("user", "add", user)
            c.admin("user", "grant", user, user)
        self.restart_router("--insecure", "--tls-mode", "prefer")
        self.assertEqual(self.pay(None, "old"), (1, False))
        self.assertEqual(self.pay("ada", "old"), (1, True))
        self.assertEqual(self.pay("ada", "old", fingerprint="2"), "mismatch")
        self.assertEqual(self.pay("ada", "new"), (2, False))
        self.assertEqual(self.pay(None, "new"), "request-id-reused")
        self.assertEqual(self.pay("bob", "new"), (3, False))
        self.restart_router()
        self.assertEqual([self.pay(user, "old") for user in ("ada", "root")], [(1, True)] * 2)
        self.assertEqual(self.pay("ada", "new"), (2, True))
        self.assertEqual(self.pay("root", "private"), (4, False))
        self.assertEqual(self.finds("ada", "old", "new", "private"), [True, True, False])
        self.assertEqual(self.finds("root", "old", "new", "private"), [True, False, True])
        self.assertEqual(self.pay("ada", "private"), (5, False))
        self.assertEqual(self.pay("ada", "first"), (6, False))
        self.assertEqual(self.pay("root", "first"), (7, False))
        self.assertEqual(self.call("eve", "ledger", "key-outcome", "old"), 5)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
