#!/usr/bin/python3
"""Permissions on keys, by every way to them. Ada and Bob share a/ and z/, which lie in different
ranges. The keys under s/ are root's alone."""

# Takes about 35 s.

import json
import os
import pathlib
import queue
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import cluster
from cluster import Cluster, wait_until
from proxy import Proxy

c = kv = services = example = root = ada = bob = None
DENIED = 7  # gRPC's PERMISSION_DENIED
UNAUTHENTICATED = 16
EXIT_DENIED = 5


def connect(user, address=None):
    return services.KeyValueStub(example.connect(address or c.router_address, c.certs(user)))


def failure(action):
    """(code, text), or None."""
    try:
        action()
    except example.grpc.RpcError as error:
        return error.code().value[0], error.details()
    return None


def get(store, key):
    return store.Get(kv.GetRequest(key=key), timeout=30).value


def put(store, key, value=b"1", request_id=b""):
    return store.Put(kv.PutRequest(key=key, value=value, request_id=request_id), timeout=30)


def status(store, request_id, anchor=b""):
    return kv.Outcome.State.Name(example.settle(store, request_id, anchor, timeout_s=5).state)


def watch(store, *intervals):
    request = kv.WatchRequest(intervals=[{"start": start, "end": end} for start, end in intervals])
    return store.Watch(request, timeout=30)


def add_user(name, *prefixes):
    c.issue(name, "user:" + name)
    c.admin("user", "add", name)
    c.admin("role", "add", name)
    c.admin("user", "grant", name, name)
    for prefix in prefixes:
        c.admin("role", "grant", name, "read,write", prefix)
    store = connect(name)
    wait_until("the grant holds", lambda: not failure(lambda: get(store, prefixes[-1].encode())))
    return store


def shell(user, *arguments, text=""):
    where = ["--router", c.router_address]
    if arguments[0] == "admin":
        where = ["--placement", c.placement_address]
    done = subprocess.run([cluster.BIN, *arguments, *where, "--certs-dir", c.certs(user)],
                          input=text, text=True, capture_output=True, timeout=60, check=False,
                          env=cluster.environment())
    return done.returncode, done.stderr


def wait_audited(server, file="", **fields):
    def find():
        lines = pathlib.Path(c.path(server + ".audit" + file)).read_text().split("\n")[:-1]
        return next((r for r in map(json.loads, lines) if fields.items() <= r.items()), None)
    return wait_until(f"{server} has audited {fields}", find, timeout_s=10)


def requests(key):
    writes = [{"key": b"z/beside", "put": key}, {"key": key, "put": b"1"}]
    return {"Get": kv.GetRequest(key=key),
            "BatchGet": kv.BatchGetRequest(keys=[b"a/1", key]),
            "Scan": kv.ScanRequest(start=b"a/", end=key),
            "Put": kv.PutRequest(key=key),
            "Delete": kv.DeleteRequest(key=key),
            "Write": kv.WriteRequest(operations=writes)}


class Keys(unittest.TestCase):
    def start_router(self, name, placement, *options):
        port = cluster.free_port()
        router = cluster.Process(name, c.directory, [
            "router", "--listen", f"127.0.0.1:{port}", "--placement", placement,
            "--certs-dir", c.certs("router"), *options], port).start()
        self.addCleanup(router.kill)
        return router

    def test_keys_are_audited_when_that_is_asked_for(self):
        router = self.start_router("router3", c.placement_address,
                                   "--audit-log", c.path("router3.audit"), "--audit-keys")
        store = connect("ada", f"127.0.0.1:{router.port}")
        wait_until("it refuses", lambda: failure(lambda: get(store, b"s/1"))[0] == DENIED)
        wait_audited("router3", kind="refusal", principal="user:ada", key="s/1")

    def test_every_method_is_checked_and_audited(self):
        at_node = connect("ada", f"127.0.0.1:{c.nodes[0].port}")
        for server, store in ("router", ada), ("node", at_node):
            for name, request in requests(b"a/1").items():
                getattr(store, name)(request, timeout=30)
            for name, request in requests(b"s/1").items():
                self.assertEqual(failure(lambda: getattr(store, name)(request))[0], DENIED, name)
            self.assertEqual(failure(lambda: next(watch(store, (b"a/", b""))))[0], DENIED)
            for name in *requests(b""), "Watch":
                record = wait_audited(server, kind="refusal", principal="user:ada",
                                      action="/flotilla.v1.KeyValue/" + name)
                self.assertNotIn("s/1", str(record))
        self.assertEqual((get(root, b"s/1"), get(root, b"z/beside")), (b"secret", b"a/1"))

    def test_backup_allows_scans_of_its_prefix_only(self):
        def scan(end):
            return store.Scan(kv.ScanRequest(start=b"s/", end=end), timeout=30).rows
        store = add_user("archive", "r/")
        c.admin("role", "grant", "archive", "backup", "s/")
        wait_until("the grant holds", lambda: not failure(lambda: scan(b"s0")), timeout_s=10)
        self.assertEqual([row.value for row in scan(b"s0")], [b"secret"])
        for action in lambda: scan(b"t"), lambda: get(store, b"s/1"), lambda: put(store, b"s/1"):
            self.assertEqual(failure(action)[0], DENIED)

    def test_nothing_tells_whether_a_key_exists(self):
        def answers(key):
            probe = kv.WriteRequest(request_id=b"probe", operations=[{"key": key, "remove": {}}],
                                    guards=[{"key": key, "exists": e} for e in (True, False)])
            return str((failure(lambda: get(ada, key)), ada.Write(probe))).replace(key.decode(), "")
        self.assertEqual(answers(b"s/1"), answers(b"s/2"))

    def test_a_lease_in_a_transaction_gives_no_more_rights(self):
        lease = ada.GrantLease(kv.LeaseRequest(ttl_ms=600_000), timeout=30).lease.id
        for key, state in (b"s/leased", kv.Outcome.DENIED), (b"a/leased", kv.Outcome.COMMITTED):
            write = {"operations": [{"key": key, "insert": b"1"}]}
            steps = [{"begin": {}}, {"write": write, "lease": lease}, {"commit": {}}]
            *_, last = ada.Transact((kv.TransactRequest(**step) for step in steps), timeout=30)
            self.assertEqual(last.outcome.state, state)
        self.assertEqual((get(root, b"s/leased"), get(root, b"a/leased")), (b"", b"1"))
        ada.RevokeLease(kv.LeaseRequest(id=lease), timeout=30)
        self.assertEqual(get(root, b"a/leased"), b"")

    def test_open_streams_follow_a_lost_permission(self):
        eve = add_user("eve", "e/", "y/", "z/")
        calls = queue.SimpleQueue()
        replies = eve.Pipe(iter(calls.get, None), timeout=60)
        self.addCleanup(calls.put, None)

        def piped():
            calls.put(kv.PipeRequest(calls=[{"get": {"key": b"y/1"}}]))
            return next(replies).replies[0].code
        put(eve, b"y/1", request_id=b"before")
        events = watch(eve, (b"e/", b"e0"), (b"y/", b"y0"), (b"z/", b"z0"))
        next(events)
        self.assertEqual(piped(), 0)
        with example.Transaction(eve) as txn:
            for key in b"e/2", b"y/2":
                txn.get(key, for_update=True)
                txn.write(key, put=b"1")
            c.nodes[0].pause()  # so that it is the router that notices
            try:
                c.admin("role", "revoke", "eve", "read,write", "y/")
                self.assertEqual(failure(lambda: list(events))[0], DENIED)
                self.assertEqual(piped(), DENIED)
                self.assertRaisesRegex(example.Failed, "DENIED.*lacks", txn.commit)
            finally:
                c.nodes[0].resume()
        self.assertEqual(get(root, b"e/2"), b"")
        self.assertEqual(status(eve, b"before", b"y/1"), "COMMITTED")

    def test_a_removed_user_keeps_no_stream_and_gets_none(self):
        gone = add_user("gone", "g/")
        steps = queue.SimpleQueue()
        self.addCleanup(steps.put, None)
        steps.put(kv.TransactRequest(begin={"timeout_us": 200_000_000}))
        answers = gone.Transact(iter(steps.get, None), timeout=30)
        next(answers)
        c.admin("user", "remove", "gone")
        self.assertIn("not a user of this cluster", failure(lambda: next(answers))[1])
        self.assertEqual(failure(lambda: next(gone.Transact(iter([]), timeout=30)))[0], UNAUTHENTICATED)
        self.assertEqual(shell("gone", "get", "g/1")[0], EXIT_DENIED)

    def test_a_removed_users_certificate_opens_nothing_of_a_later_user(self):
        def add(*flags):
            return cluster.run(["admin", "user", "add", "left", *flags,
                                "--placement", c.placement_address])

        left = add_user("left", "l/")
        c.admin("user", "remove", "left")
        wait_until("the router has heard", lambda: failure(lambda: get(left, b"l/")))
        code, _, error = add()
        self.assertEqual(code, 1)
        self.assertRegex(error, "certificates would log in as the new one.*--force")
        add_user("after", "l/")  # the router and the nodes still follow the policy
        self.assertEqual(add("--force")[0], 0)
        c.admin("user", "remove", "left", "--force")
        self.assertEqual(add()[0], 0)

    def test_a_scraper_leaves_no_record(self):
        c.issue("monitor", "user:monitor")
        outcome = connect("monitor").Status(kv.OutcomeRequest(request_id=b"any"), timeout=30)
        self.assertEqual(outcome.state, kv.Outcome.UNKNOWN)
        self.assertIn("lacks the permission write", outcome.text)

    def test_the_node_refuses_what_a_router_with_an_old_policy_allows(self):
        add_user("old", "d/", "x/")
        proxy_port = cluster.free_port()
        proxy = Proxy(proxy_port, c.placement.port)
        router = self.start_router("router2", f"127.0.0.1:{proxy_port}")
        old = connect("old", f"127.0.0.1:{router.port}")
        both = kv.WriteRequest(operations=[{"key": key, "add": {"delta": 1}}
                                           for key in (b"d/", b"x/")])
        wait_until("it serves", lambda: not failure(lambda: get(old, b"x/")))
        old.Write(both, timeout=30)
        events = watch(old, (b"x/", b"x0"))
        next(events)
        proxy.cut(router.child.pid)
        c.admin("role", "revoke", "old", "read,write", "x/")
        wait_until("the node refuses", lambda: failure(lambda: get(old, b"x/")), timeout_s=10)
        put(root, b"x/late", b"secret")
        told = []
        self.assertEqual(failure(lambda: told.extend(events))[0], DENIED)
        self.assertNotIn("x/late", str(told), "the watch waited at the node when the permission went")
        self.assertEqual(failure(lambda: old.Write(both, timeout=30))[0], DENIED)
        self.assertEqual(failure(lambda: next(watch(old, (b"x/", b"x0"))))[0], DENIED)
        self.assertEqual(get(old, b"d/"), b"1")
        for action in "range get", "range write", "range watch":
            wait_audited("node", kind="refusal", principal="user:old", action=action)

    def test_contention_names_only_keys_that_the_viewer_may_read(self):
        def waits(user):
            told = c.admin("contention", "--certs-dir", c.certs(user))["waits"]
            return {(wait["key"], wait["anchor"] == "redacted") for wait in told}
        add_user("warden", "z/")
        c.admin("user", "grant", "warden", "monitor")
        wait_until("the node has heard", lambda: shell("warden", "admin", "contention")[0] == 0)
        c.issue("monitor", "user:monitor")
        with ThreadPoolExecutor(1) as pool, example.Transaction(ada) as txn:
            txn.get(b"z/wanted", for_update=True)
            pool.submit(example.run, bob, lambda other: other.get(b"z/wanted", for_update=True))
            for user, key in ("root", "z/wanted"), ("monitor", "redacted"), ("warden", "z/wanted"):
                shown = wait_until("the wait is shown", lambda: waits(user))  # it is renewed, with pauses
                self.assertEqual(shown, {(key, user != "root")}, user)


class RequestIds(unittest.TestCase):
    def test_of_writes_are_each_users_own(self):
        for request_id in b"short", b"l" * 64, b"l" * 63 + b"m", b"a/id":
            self.assertFalse(put(ada, b"a/id", request_id=request_id).replayed)
            self.assertEqual(status(bob, request_id, b"a/id"), "ABORTED")
            self.assertEqual(status(ada, request_id, b"a/id"), "COMMITTED")
            self.assertTrue(put(ada, b"a/id", request_id=request_id).replayed)
            self.assertFalse(put(root, b"a/id", request_id=request_id).replayed)
        self.assertIn("limit is 64", failure(lambda: put(ada, b"a/id", request_id=b"l" * 65))[1])

    def test_of_transactions_are_each_users_own(self):
        def count(txn):
            for key in b"a/count", b"z/count":
                txn.write(key, put=(txn.get(key, for_update=True) or b"") + b"x")
        self.assertEqual(status(bob, b"s/1"), "ABORTED")
        for _ in range(2):
            # Were its locks under another id than its commit, it would wait for itself.
            example.run(ada, count, request_id=b"s/1")
        self.assertEqual(get(ada, b"z/count"), b"x")
        self.assertEqual((status(ada, b"s/1"), status(bob, b"s/1")), ("COMMITTED", "ABORTED"))


class Programs(unittest.TestCase):
    def test_exit_codes(self):
        for command in ("get s/1", "put s/1 x", "delete s/1", "scan", "watch s/1", "txn"):
            code, text = shell("ada", *command.split(), text="put s/1 x\ncommit\n")
            self.assertEqual(code, EXIT_DENIED, (command, text))
            self.assertIn("user ada lacks the permission", text)
            self.assertEqual(shell("router", *command.split(), text="get a\n")[0], EXIT_DENIED)
        self.assertEqual(shell("ada", "txn", text="get s/1\n")[0], EXIT_DENIED)
        self.assertEqual(shell("ada", "txn", text="get a/1\nput z/1 x\ncommit\n")[0], 0)

    def test_the_example(self):
        put(ada, b"a/account", b"5")
        subprocess.run([example.__file__, c.router_address, "a/account", "z/account", "3",
                        c.certs("ada")], env={"PYTHONPATH": c.path("generated")}, check=True)
        self.assertEqual(get(ada, b"z/account"), b"3")

    def test_admin_commands_tell_a_refusal_from_an_outage(self):
        for command in (["status"], ["range", "split", "--key", "a/5", "--timeout-s", "600"],
                        ["range", "show", "--range", "1", "--timeout-s", "600"]):
            code, text = shell("ada", "admin", *command)
            self.assertEqual(code, 1, text)
            self.assertIn("needs the permission monitor", text)
            self.assertNotIn("not answer", text)

    def test_a_password_without_a_user_is_not_ignored(self):
        code, text = shell("ada", "get", "a/1", "--password-file", "unread")
        self.assertEqual(code, 2, text)
        self.assertIn("give --user", text)

    def test_a_backup_is_audited_apart_from_what_administrators_do(self):
        add_user("copier", "c/")
        c.admin("role", "grant", "copier", "backup", "")
        code, _, text = cluster.run(["placement", "--backup", c.path("backup"), "--placement", c.placement_address,
                                     "--certs-dir", c.certs("copier")])
        self.assertEqual(code, 0, text)
        wait_audited("placement", ".delegated", principal="user:copier", action="placement backup")
        wait_audited("placement", ".admin", principal="user:root", action="role grant")

    def test_a_servers_certificate_splits_no_range(self):
        for server in "router", "node1":
            code, text = shell(server, "admin", "range", "split", "--key", "q")
            self.assertEqual(code, 1, text)
            self.assertIn("does not administer ranges", text)
        wait_audited("node", kind="refusal", principal="server", action="range split")

    def test_a_reader_runs_transactions_that_only_read(self):
        add_user("reader", "a/")
        c.admin("role", "revoke", "reader", "write", "a/")
        wait_until("it may not write", lambda: shell("reader", "put", "a/1", "1")[0] == EXIT_DENIED)
        self.assertEqual(shell("reader", "txn", text="get a/1\ncommit\n")[0], 0)

    def test_range_commands_need_admin_on_their_keys(self):
        def split(key):
            return shell("ops", "admin", "range", "split", "--key", key)
        store = add_user("ops", "p/")
        c.admin("user", "grant", "ops", "monitor")
        c.admin("role", "grant", "ops", "admin", "o/")
        wait_until("ops may split", lambda: split("o/5")[0] == 0)
        wait_audited("node", ".delegated", kind="admin", principal="user:ops", action="range split")
        self.assertNotIn("warning", split("o/5")[1])
        wait_audited("placement", ".delegated", kind="admin", principal="user:ops",
                     action="keep split")
        c.admin("range", "split", "--key", "o/7")
        wait_audited("node", ".admin", kind="admin", principal="user:root", action="range split")
        self.assertIn("lacks the permission admin", split("p/5")[1])
        wait_audited("node", kind="refusal", principal="user:ops", action="range split")
        self.assertEqual(failure(lambda: get(store, b"o/5"))[0], DENIED)

    def test_the_bounds_of_ranges_are_shown_only_to_those_who_may_list_them(self):
        def told(user, *words, code=0):
            result, out, err = cluster.run([*words, "--placement", c.placement_address,
                                            "--certs-dir", c.certs(user)])
            self.assertEqual(result, code, err)
            self.assertNotIn("secret", out + err)
            return out + err
        store = add_user("tia", "t/")
        c.admin("user", "grant", "tia", "monitor")
        c.admin("role", "grant", "tia", "admin,backup", "t/")
        c.issue("monitor", "user:monitor")
        hidden, *_ = (c.admin("range", "split", "--key", key)["range"]
                      for key in ("s/secret1", "s/secret2", "t/5", "u/secret"))
        wait_until("placement knows", lambda: "u/secret" in str(c.admin("ranges")))
        for user in "monitor", "tia":
            for words in ["ranges"], ["status", "--json"], ["range", "show", "--range", hidden]:
                self.assertIn(f"redacted/{hidden}", told(user, "admin", *words))
            for words in (["show", "--key", "s/1"], ["split", "--key", "s/1"],
                          ["transfer-leader", "--range", hidden, "--to-node", 1]):
                told(user, "admin", "range", *words, code=int(words[0] != "transfer-leader"))
        self.assertIn("t/5", told("tia", "admin", "ranges"))
        self.assertNotIn("t/5", told("monitor", "admin", "ranges"))

        for key in b"t/1", b"t/9":
            put(store, key)
        self.assertRegex(told("tia", "feed", "run", "tia", "--prefix", "t/", "--scan", "--once",
                              "--to", "-"), "(?s)(?=.*t/1)(?=.*t/9)")
        for verb, is_bound in ("split", True), ("merge", False):
            told("tia", "admin", "range", verb, "--key", "t/")
            wait_until(f"the {verb} is made", lambda wanted=is_bound: wanted == any(
                each["start"] == "t/" for each in c.admin("ranges")["ranges"]))


def main():
    global c, kv, services, example, root, ada, bob
    c = Cluster(nodes=1, split_keys="m", secure=True)
    c.router.arguments += ["--audit-log", c.path("router.audit")]
    c.placement.arguments += ["--audit-log", c.path("placement.audit")]
    c.nodes[0].arguments += ["--audit-log", c.path("node.audit")]
    with c:
        kv, services = cluster.generated_client(c.directory)
        sys.dont_write_bytecode = True
        sys.path.insert(0, os.path.join(cluster.ROOT, "examples"))
        import transfer as example
        root, ada, bob = connect("root"), add_user("ada", "a/", "z/"), add_user("bob", "a/", "z/")
        put(root, b"s/1", b"secret")
        assert unittest.main(exit=False).result.wasSuccessful()
        assert c.router.stop() == 0 and c.nodes[0].stop() == 0


if __name__ == "__main__":
    sys.exit(main())
