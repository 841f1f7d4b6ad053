#!/usr/bin/python3
"""The permission append, audit rules, and the feeds of tenants. The clerk may read and append under
a/ and z/, which lie in different ranges. Tess and Tom may back up t/."""

# Takes about 10 s.
# Only in CI: it needs several seconds of processor time.

import json
import os
import pathlib
import subprocess
import sys
import unittest
from typing import Any

import cluster
from cluster import Cluster, wait_until

c: Any = None
kv: Any = None
services: Any = None
example: Any = None
root: Any = None
clerk: Any = None
DENIED = 7  # gRPC's PERMISSION_DENIED
EXIT_DENIED = 5
ETCD = f"127.0.0.1:{cluster.free_port()}"


def connect(user: str) -> Any:
    return services.KeyValueStub(example.connect(c.router_address, c.certs(user)))


def code_of(method: Any, request: Any) -> int:
    try:
        method(request, timeout=30)
    except example.grpc.RpcError as error:
        return int(error.code().value[0])
    return 0


def get(key: bytes) -> Any:
    return root.Get(kv.GetRequest(key=key), timeout=30).value


def add(key: bytes, delta: int) -> dict[str, Any]:
    return {"key": key, "add": {"delta": delta, "journal": True}}


def write(store: Any, *operations: Any, **fields: Any) -> int:
    return code_of(store.Write, kv.WriteRequest(operations=operations, **fields))


def transact(*operations: Any) -> Any:
    steps = [{"begin": {}}, {"get": {"key": operations[0]["key"]}, "for_update": True},
             {"write": {"operations": operations}}, {"commit": {}}]
    answers = clerk.Transact((kv.TransactRequest(**step) for step in steps), timeout=30)
    return kv.Outcome.State.Name(list(answers)[-1].outcome.state)


def run(user: str, *arguments: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        [cluster.BIN, *arguments, "--placement", c.placement_address, "--certs-dir", c.certs(user)],
        text=True, capture_output=True, timeout=60, check=False, env=cluster.environment())


def feed(user: str, name: str, prefix: str, *options: str) -> "subprocess.CompletedProcess[str]":
    return run(user, "feed", "run", name, "--prefix", prefix, "--to", "-", "--once",
               "--interval", "20ms", *options)


def audited(server: str) -> list[tuple[str, str, str]]:
    lines = pathlib.Path(c.path(server + ".audit.data")).read_text().split("\n")[:-1]
    return [(r["principal"], r["action"], r.get("key", "")) for r in map(json.loads, lines)]


def has_put(server: str) -> bool:
    return any(action == "put" for _, action, _ in audited(server))


class Append(unittest.TestCase):
    def test_it_runs_a_wallet(self) -> None:
        self.assertEqual(write(clerk, {"key": b"a/w", "insert": b"100"}), 0)
        for _ in range(2):
            self.assertEqual(write(clerk, add(b"a/w", -1), add(b"z/w", 1), idempotency_key=b"k"), 0)
        self.assertEqual(transact(add(b"a/w", -2), add(b"z/w", 2)), "COMMITTED")
        self.assertEqual(transact({"key": b"a/new", "insert": b"0"}, add(b"a/new", 2)), "COMMITTED")
        self.assertEqual(write(clerk, add(b"a/w", -4), add(b"z/w", 4), request_id=b"id"), 0)
        status = clerk.Status(kv.OutcomeRequest(request_id=b"id", anchor=b"a/w"), timeout=30)
        self.assertEqual(status.state, kv.Outcome.COMMITTED)
        self.assertEqual((get(b"a/w"), get(b"z/w")), (b"93", b"7"))

    def test_it_confirms_holds_with_inserting_steps(self) -> None:
        for number, receipt in enumerate((b"a/receipt", b"z/receipt"), 1):
            clerk.ReserveHold(kv.LeaseRequest(
                id=number, ttl_ms=60000, write={"operations": [add(b"z/held", -5)]},
                on_confirm=[{"key": receipt, "insert": b"paid"}]), timeout=30)
            clerk.ConfirmHold(kv.LeaseRequest(id=number), timeout=30)
            self.assertEqual(get(receipt), b"paid")

    def test_no_step_of_a_give_back_gets_into_a_journal(self) -> None:
        def reserve(key: bytes, end: str) -> Any:
            request = kv.LeaseRequest(ttl_ms=1000 if end == "on_lapse" else 60000,
                                      write={"operations": [add(b"z/lent", -1)]},
                                      **{end: [{"key": key, "insert": b""}]})
            hold = kv.LeaseRequest(id=clerk.ReserveHold(request, timeout=30).lease.id)
            if end == "on_release":
                clerk.ReleaseHold(hold, timeout=30)
            return hold

        self.assertEqual(write(clerk, add(b"a/victim", 1)), 0)
        holds = [reserve(key + end.encode(), end) for end in ("on_release", "on_lapse")
                 for key in (b"a/victim\0a", b"a/outbox/", b"a/victim\0b")]
        wait_until("the holds end", lambda: get(b"z/lent") == b"0")
        self.assertEqual([clerk.GetHold(hold, timeout=30).steps_skipped for hold in holds],
                         [True, False, True] * 2)
        self.assertEqual(len(clerk.Statement(kv.StatementRequest(key=b"z/lent"),
                                             timeout=30).entries), 12)
        write(clerk, add(b"a/victim", 1))
        self.assertEqual(get(b"a/victim"), b"2")

    def test_a_denial_names_the_journal_that_is_in_the_way(self) -> None:
        self.assertEqual(write(clerk, add(b"a/named", 1)), 0)
        insert = kv.WriteRequest(operations=[{"key": b"a/named\0", "insert": b""}])
        with self.assertRaisesRegex(example.grpc.RpcError, "where a counter has its journal"):
            clerk.Write(insert, timeout=30)

    def test_it_rewrites_nothing(self) -> None:
        self.assertEqual(write(clerk, add(b"a/b", 5)), 0)
        span = {"start": b"a/b", "end": b"a/c"}
        before = root.Scan(kv.ScanRequest(**span), timeout=30).rows
        entry = before[1].key
        lease = clerk.GrantLease(kv.LeaseRequest(ttl_ms=60000), timeout=30).lease.id
        actions: list[dict[str, Any]] = [
            {"put": b"9"}, {"remove": {}}, {"max": 9}, {"min": 0}, {"add": {"delta": 1}}]
        forged = (entry[:-1] + b"0", entry + b"x", b"a/b\0", b"a/b\0a", b"a/b\0jff")
        for operation in [*({"key": b"a/b", **action} for action in actions),
                          {"key": entry, "remove": {}}, {"key": b"s/1", "insert": b"1"},
                          *({"key": key, "insert": b"1 1 0 "} for key in forged),
                          *(add(key, 1) for key in forged)]:
            with self.subTest(operation):
                self.assertEqual(write(clerk, operation), DENIED)
                self.assertEqual(write(clerk, add(b"z/b", 1), operation), DENIED)
                self.assertNotEqual(transact(add(b"z/b", 1), operation), "COMMITTED")
        put = {"operations": [{"key": b"a/b2", "put": b"9"}]}
        hold = {"id": 9, "ttl_ms": 60000, "write": {"operations": [add(b"z/b", 1)]}}
        for method, request in [
                (clerk.Lock, kv.LockRequest(lease=lease, key=b"a/lock")),
                (clerk.DeleteSpan, kv.DeleteSpanRequest(**span)),
                (clerk.WriteWithLease, kv.LeaseRequest(id=lease, write=put)),
                (clerk.ReserveHold, kv.LeaseRequest(**hold, on_confirm=put["operations"]))]:
            self.assertEqual(code_of(method, request), DENIED, request)
        self.assertEqual(root.Scan(kv.ScanRequest(**span), timeout=30).rows, before)
        self.assertEqual(get(b"z/b"), b"")

    def test_nothing_gets_among_entries_whose_counter_is_not_at_hand(self) -> None:
        self.assertEqual(write(clerk, add(b"a/gone", 1)), 0)
        self.assertEqual(write(root, {"key": b"a/gone", "remove": {}}), 0)
        self.assertEqual(write(clerk, {"key": b"a/gone\0jff", "insert": b""}), DENIED)

    def test_it_writes_nothing_through_etcd(self) -> None:
        self.assertEqual(write(clerk, add(b"a/e", 1)), 0)
        with cluster.grpc_channel(ETCD, [], c.certs("clerk")) as channel:
            for name, code in (("Range", 0), ("Put", DENIED), ("DeleteRange", DENIED)):
                method = channel.unary_unary("/etcdserverpb.KV/" + name)
                self.assertEqual(code_of(method, b"\x0a\x03a/e"), code)  # field 1 is the key

    def test_keys_may_have_zero_bytes(self) -> None:
        for key in (b"a/\0\0\0\1", b"a/\2user\0\2ada\0"):
            self.assertEqual(write(clerk, {"key": key, "insert": b"0"}), 0)
            self.assertEqual(write(clerk, add(key, 1)), 0)
            self.assertEqual(get(key), b"1")


class Audit(unittest.TestCase):
    def test_a_give_back_without_its_entry_is_recorded_under_no_rule(self) -> None:
        for server, key, ttl_ms in ("router", b"z/released", 600_000), ("node", b"z/lapsed", 1000):
            blocking = [add(key, -1), {"key": key + b"\0a", "insert": b""}]
            hold = root.ReserveHold(kv.LeaseRequest(ttl_ms=ttl_ms, write={"operations": blocking}),
                                    timeout=30).lease.id
            if server == "router":
                root.ReleaseHold(kv.LeaseRequest(id=hold), timeout=30)
            wait_until("the amount is back", lambda: get(key) == b"0")
            wait_until("that is audited", lambda: ("server", "give-back without entry") in
                       [record[:2] for record in audited(server)])

    def test_a_rule_records_all_but_appends(self) -> None:
        c.admin("audit", "add", "a/audited/")
        self.assertIn("'a/audited/'", run("root", "admin", "audit", "list").stdout)
        self.assertNotEqual(run("clerk", "admin", "audit", "remove", "a/audited/").returncode, 0)
        probe = {"key": b"a/audited/0", "put": b""}
        node = services.KeyValueStub(
            example.connect(f"127.0.0.1:{c.nodes[0].port}", c.certs("root")))
        wait_until("the router has the rule", lambda: not write(root, probe) and has_put("router"))
        wait_until("the node has it", lambda: not write(node, probe) and has_put("node"))
        write(clerk, {"key": b"a/audited/1", "insert": b"1"}, add(b"a/audited/1", 1))
        write(root, {"key": b"a/other", "put": b""}, {"key": b"a/audited/2", "add": {"delta": 1}})
        clerk.Statement(kv.StatementRequest(key=b"a/audited/1"), timeout=30)
        clerk.Scan(kv.ScanRequest(start=b"a/audited/1", end=b"a0", row_limit=5), timeout=30)
        clerk.Scan(kv.ScanRequest(start=b"a/", end=b"a0", row_limit=5), timeout=30)
        exported = cluster.run(["export", "--prefix", "a/audited/1", "--router", c.router_address,
                                "--certs-dir", c.certs("root")], 30)
        self.assertEqual(exported[0], 0, exported)
        root.DeleteSpan(kv.DeleteSpanRequest(start=b"a/audited/2", end=b"a/audited/3"), timeout=30)
        expected = [("user:root", "add", "a/audited/2"), ("user:clerk", "export", "a/"),
                    ("user:root", "export", "a/audited/1"), ("user:root", "clear", "a/audited/2")]
        wait_until("all is written", lambda: expected[-1] in audited("router"))
        earlier = ("a/audited/0", "z/released")
        self.assertEqual([r for r in audited("router") if r[2] not in earlier], expected)
        self.assertEqual(feed("root", "all", "").returncode, 0)
        self.assertEqual(run("root", "backup", "run", "--to", c.path("backup")).returncode, 0)
        wait_until("the node has audited", lambda: {r[:2] for r in audited("node")} >=
                   {("user:root", "range watch"), ("user:root", "range export")})
        c.admin("audit", "remove", "a/audited/")
        self.assertIn("no audit rule has", run("root", "admin", "audit", "remove", "a/x").stderr)


class Tenants(unittest.TestCase):
    def test_a_feed_needs_only_its_prefix(self) -> None:
        write(root, {"key": b"t/1", "put": b"first"})
        self.assertIn("first", feed("tess", "own", "t/", "--scan", "--ordered").stdout)
        write(root, {"key": b"t/1", "put": b"second"}, {"key": b"s/1", "put": b"secret"})
        done = feed("tess", "own", "t/", "--scan", "--ordered")
        self.assertEqual((done.returncode, "second" in done.stdout, "secret" in done.stdout),
                         (0, True, False), done.stderr)
        for prefix in ("", "s/", "t"):
            self.assertEqual(feed("tess", "wide", prefix).returncode, EXIT_DENIED)
        self.assertIn("not this user's", feed("tom", "own", "t/", "--scan", "--ordered").stderr)
        self.assertNotEqual(run("tom", "feed", "drop", "own", "--yes").returncode, 0)
        self.assertNotIn("own", run("tom", "feed", "list").stdout)
        self.assertEqual(run("tess", "feed", "drop", "own", "--yes", "--forget").returncode, 0)

    def test_holds_are_bounded(self) -> None:
        self.assertIn("24 hours", feed("tom", "long", "t/", "--expire-after", "25h").stderr)
        for number in range(8):
            self.assertEqual(feed("tom", f"f{number}", "t/").returncode, 0)
        self.assertIn("may have 8 feeds", feed("tom", "ninth", "t/").stderr)
        self.assertEqual(feed("root", "ninth", "t/", "--expire-after", "25h").returncode, 0)


def add_user(name: str, permissions: str, *prefixes: str) -> None:
    c.issue(name, "user:" + name)
    c.admin("user", "add", name)
    c.admin("role", "add", name)
    c.admin("user", "grant", name, name)
    for prefix in prefixes:
        c.admin("role", "grant", name, permissions, prefix)


def main() -> int:
    global c, kv, services, example, root, clerk
    c = Cluster(nodes=1, split_keys="m", secure=True, router_options=["--etcd-listen", ETCD])
    c.router.arguments += ["--audit-log", c.path("router.audit"), "--audit-keys"]
    c.nodes[0].arguments += ["--audit-log", c.path("node.audit")]
    with c:
        kv, services = cluster.generated_client(c.directory)
        sys.dont_write_bytecode = True
        sys.path.insert(0, os.path.join(cluster.ROOT, "examples"))
        example = __import__("transfer")
        add_user("tess", "backup", "t/")
        add_user("tom", "backup", "t/")
        add_user("clerk", "read,append", "a/", "z/")
        root, clerk = connect("root"), connect("clerk")
        wait_until("the grant holds", lambda: not write(clerk, add(b"z/ready", 1)))
        return 0 if unittest.main(exit=False).result.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
