#!/usr/bin/python3
"""Users while a cluster is upgraded from plaintext, restored, repaired, or away."""

# Takes about 35 s.
# Only in CI: it needs several seconds of processor time.

import json
import os
import pathlib
import shutil
import sys
import tempfile
import unittest

import cluster
from cluster import Cluster, run, wait_until


def add_ada(c):
    c.admin("user", "add", "ada")
    c.admin("user", "grant", "ada", "root")
    return c.issue("ada", "user:ada")


def password_file(c, password):
    path = pathlib.Path(c.path(password))
    path.touch(0o600)
    path.write_text(password)
    return path


def wait_put(c, exit_code, *who):
    wait_until(f"a put with {who} exits with {exit_code}", lambda: exit_code == run(
        ["put", "k", "v", "--router", c.router_address, *who])[0], 60, poll_s=0.3)


def add(store, request_id, keys, delta=1):
    operations = [{"key": key, "add": {"delta": delta}} for key in keys]
    return store.Write(kv.WriteRequest(request_id=request_id, operations=operations), timeout=30)


def write_in_each_way(store, name):
    """Each of four writes adds 1 to the key a."""
    def increment(txn):
        txn.write(b"a", put=b"%d" % (int(txn.get(b"a", for_update=True)) + 1))
    add(store, name + b"-one", [b"a"])
    add(store, name + b"-two", [b"a", b"z"])
    inserted = store.Write(kv.WriteRequest(request_id=name, operations=[
        {"key": b"a", "add": {"delta": 1}}, {"key": name, "insert": b"v"}]), timeout=30)
    assert inserted.version, inserted
    example.run(store, increment, request_id=name + b"-txn")


class Operations(unittest.TestCase):
    def test_a_user_repeats_what_it_wrote_in_plaintext(self):
        c = Cluster(nodes=1, split_keys="m", secure=True)
        for process in c.processes():
            process.arguments += ["--insecure", "--tls-mode", "prefer"]
        with c:
            wait_put(c, 0, "--certs-dir", add_ada(c))
            plain, ada = (services.KeyValueStub(example.connect(c.router_address, certs))
                          for certs in (None, c.certs("ada")))
            for store, name in (plain, b"before"), (ada, b"before"), (ada, b"new"), (ada, b"new"):
                write_in_each_way(store, name)
            for request_id, anchor in (b"before-one", b"a"), (b"before-txn", b""), (b"new-txn", b""):
                self.assertEqual(example.settle(ada, request_id, anchor).state, kv.Outcome.COMMITTED)
            self.assertIn("REUSED", str(add(ada, b"before-one", [b"a"], delta=2)))
            plain.Put(kv.PutRequest(key=b"order", value=b"new", request_id=b"order"), timeout=30)
            with self.assertRaisesRegex(example.Failed, "REFUSED"):
                example.run(ada, lambda txn: txn.write(b"order", put=b"paid"), request_id=b"order")
            self.assertIn("REUSED", str(add(plain, b"new-one", [b"a"])), "a delayed first attempt")

            self.assertEqual(c.router.stop(), 0)
            c.router.arguments[-1] = "require"
            c.router.start()
            wait_put(c, 0, "--certs-dir", c.certs("ada"))
            ada = services.KeyValueStub(cluster.grpc_channel(
                c.router_address, [("grpc.use_local_subchannel_pool", 1)], c.certs("ada")))
            write_in_each_way(ada, b"new")
            self.assertEqual(ada.Get(kv.GetRequest(key=b"a"), timeout=30).value, b"8")

    def test_a_restore_brings_back_the_users_of_its_time(self):
        with Cluster(nodes=1, ranges=1, secure=True) as c:
            add_ada(c)
            old, new = password_file(c, "old-password"), password_file(c, "new-password")
            bob = c.issue("bob", "user:bob")
            c.admin("user", "password", "ada", "--new-password-file", old)
            backup = ["placement", "--backup", c.path("backup"), "--placement", c.placement_address]
            self.assertEqual(run(backup)[0], 0)
            c.admin("user", "password", "ada", "--new-password-file", new)
            c.admin("user", "revoke", "ada", "root")
            c.admin("user", "add", "bob")
            c.admin("user", "grant", "bob", "root")
            wait_put(c, 0, "--certs-dir", bob)

            c.placement.kill()
            shutil.rmtree(c.path("placement"))
            self.assertEqual(run(["placement", "--restore", c.path("backup"), "--data-dir",
                                  c.path("placement")])[0], 0)
            c.placement.start()
            wait_put(c, 5, "--certs-dir", bob)
            for password, exit_code in (old, 0), (new, 5):
                wait_put(c, exit_code, "--certs-dir", bob, "--user", "ada", "--password-file", password)

    def test_repairs_are_audited(self):
        def audited(action):
            lines = [line for path in pathlib.Path(c.directory).glob("*.audit.admin")
                     for line in path.read_text().split("\n")[:-1]]
            wanted = {"principal": "user:root", "action": action, "succeeded": True}
            return any(wanted.items() <= json.loads(line).items() for line in lines)
        c = Cluster(ranges=1, members=2, secure=True, placement_options=["--node-heartbeat-ms", 200])
        for process in c.processes():
            process.arguments += ["--audit-log", c.path(f"{process.name}.audit")]
        with c:
            wait_until("all replicas answer", lambda: 0 == run(
                ["admin", "check", "--placement", c.placement_address])[0], poll_s=0.3)
            for node in c.nodes[1:]:
                node.kill()
            other = next(m for m in c.admin("members", "list")["members"] if not m["leads"])
            c.admin("members", "remove", "--member", other["id"], "--yes")
            c.wait_status("two are down", lambda s: sum(n["down"] for n in s["nodes"]) == 2)
            c.admin("unsafe-recover", c.node_id(1), c.node_id(2), "--yes")
            for action in "members remove", "unsafe-recover fence", "unsafe-recover recover":
                wait_until(f"{action} is audited", lambda: audited(action), 10, poll_s=0.1)

    def test_no_password_or_join_token_travels_in_plaintext(self):
        c = Cluster(nodes=1, ranges=1, secure=True)
        auth, stubs = cluster.generated_client(c.directory, "auth")
        for process in c.processes():
            process.arguments += ["--insecure", "--tls-mode", "allow"]
        c.placement.arguments += ["--ca-dir", c.path("ca")]

        def login_at(process):
            address = f"127.0.0.1:{process.port}"
            with cluster.grpc_channel(address, certs=c.certs("root")) as channel:
                request = auth.LoginRequest(user="root", password=b"a guess")
                return stubs.AuthStub(channel).Login.future(request, timeout=30).code().name
        with c:
            self.assertEqual([login_at(process) for process in (c.placement, c.nodes[0], c.router)],
                             ["UNAUTHENTICATED", "UNAVAILABLE", "UNAVAILABLE"])
            with example.grpc.insecure_channel(c.placement_address) as channel:
                for method in "CreateJoinToken", "IssueCertificate":
                    with self.assertRaisesRegex(example.grpc.RpcError, "never sent in plaintext"):
                        channel.unary_unary(f"/flotilla.v1.Placement/{method}")(b"", timeout=30)

    def test_a_login_without_a_server_is_unavailable(self):
        c = Cluster(nodes=1, ranges=1, secure=True)  # never started
        self.addCleanup(c.close)
        code, _, err = run(["get", "k", "--router", c.router_address, "--user", "ada",
                            "--password-file", password_file(c, "a-password")])
        self.assertEqual((code, "cannot log in" in err), (3, True), err)


if __name__ == "__main__":
    cluster.need_binary()
    with tempfile.TemporaryDirectory() as generated:
        kv, services = cluster.generated_client(generated)
        sys.dont_write_bytecode = True
        sys.path.insert(0, os.path.join(cluster.ROOT, "examples"))
        import transfer as example
        unittest.main(verbosity=2)
