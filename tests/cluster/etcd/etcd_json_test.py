#!/usr/bin/python3
"""The port for etcd's JSON API."""

# Only in CI: it needs several seconds of processor time.

import base64
import concurrent.futures
import http.client
import json
import os
import pathlib
import socket
import time
import unittest

import cluster
import http_port
from metrics import metric

CONNECTIONS_MAX = 128


def b64(data):
    return base64.b64encode(data).decode()


def listen_options(port):
    return ["--etcd-listen", "127.0.0.1:0", "--etcd-http-listen", f"127.0.0.1:{port}"]


def post(connection, path, headers=None, **request):
    connection.request("POST", f"/v3/{path}", json.dumps(request), headers or {})
    return connection.getresponse()


class Json(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.port = cluster.free_port()
        cls.c = cls.enterClassContext(cluster.Cluster(
            nodes=1, ranges=1, secure=False,
            router_options=[*listen_options(cls.port), "--memory", str(128 << 20)]))

    def setUp(self):
        self.connection = self.connect()

    def connect(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        self.addCleanup(connection.close)
        return connection

    def post(self, path, status=200, headers=None, **request):
        response = post(self.connection, path, headers, **request)
        answer = json.load(response)
        self.assertEqual(response.status, status, answer)
        return answer

    def watch(self, key):
        response = post(self.connect(), "watch", create_request={"key": key})
        self.assertTrue(json.loads(response.readline())["result"]["created"])
        return response

    def test_a_watch_follows_a_large_key_until_its_lease_is_revoked(self):
        key, value, lease = b64(b"leased"), b64(os.urandom(1 << 20)), 2**62 + 1
        watch = self.watch(key)
        self.assertEqual(self.post("lease/grant", ID=lease, TTL="600")["ID"], str(lease))
        self.post("kv/put", key=key, value=value, lease=lease)
        self.assertEqual(json.loads(watch.readline())["result"]["events"][0]["kv"]["value"], value)
        self.assertEqual(self.post("lease/keepalive", ID=lease)["result"]["TTL"], "600")
        self.post("lease/revoke", ID=lease)
        self.assertEqual(json.loads(watch.readline())["result"]["events"][0]["type"], "DELETE")

    def test_refused_requests_say_why_and_write_nothing(self):
        key = b64(b"refused")
        for status, text, request in (
                (404, "etcdserver: requested lease not found", {"lease": 7}),
                (400, "value must be a string in base64", {"value": "plain text"}),
                (400, "request is too large", {"value": b64(bytes(3 << 20))}),
                (403, "web pages", {"headers": {"Origin": "null"}})):
            self.assertIn(text, self.post("kv/put", status, key=key, **request)["error"])
        self.assertEqual(self.post("auth/enable", 501)["code"], 12)
        self.assertNotIn("kvs", self.post("kv/range", key=key))

    def wait_for(self, name, holds):
        cluster.wait_until(name, lambda: holds(metric(self.c.router, name)))

    def test_unfinished_bodies_fill_the_budget_until_their_clients_leave(self):
        large = {"key": b64(b"budget"), "value": b64(bytes(1 << 20))}
        body = json.dumps(large).encode()
        slow = [self.connect() for _ in range(24)]
        before = metric(self.c.router, "limit_request_memory_reached_total")
        for client in slow:
            client.request("POST", "/v3/kv/put", body, {"Content-Length": len(body) + 1})
        self.wait_for("limit_request_memory_reached_total", lambda count: count > before)
        self.wait_for("rpc_client_memory_bytes", lambda used: 8 << 20 < used < 20 << 20)
        self.post("kv/put", key=b64(b"small"))
        statuses = set()
        for client in slow[4:]:
            client.send(b" ")
            statuses.add(client.getresponse().status)
        self.assertEqual(statuses - {200}, {429})
        for client in slow:
            client.close()
        self.wait_for("rpc_client_memory_bytes", lambda used: used < 1 << 20)
        self.post("kv/put", **large)

    def test_a_client_that_leaves_a_large_answer_unread_is_cut_off(self):
        for i in range(12):
            self.post("kv/put", key=b64(b"unread/%d" % i), value=b64(bytes(1 << 20)))
        before = metric(self.c.router, "limit_unread_reached_total")
        answer = post(self.connect(), "kv/range", key=b64(b"unread/"), range_end=b64(b"unread0"))
        self.assertEqual(answer.status, 200)
        self.wait_for("limit_unread_reached_total", lambda count: count > before)
        self.wait_for("rpc_client_memory_bytes", lambda used: used < 1 << 20)
        self.assertRaises((http.client.IncompleteRead, ConnectionError), answer.read)

    def test_a_watch_that_is_read_late_misses_nothing_and_ends_with_its_client(self):
        key, values = b64(b"late"), [b64(os.urandom(1 << 18)) for _ in range(20)]
        watch = self.watch(key)
        for value in values:
            self.post("kv/put", key=key, value=value)
        events = []
        while len(events) < len(values):
            events += json.loads(watch.readline())["result"]["events"]
        self.assertEqual([event["kv"]["value"] for event in events], values)
        self.doCleanups()
        self.wait_for("rpc_client_memory_bytes", lambda used: used == 0)

    def test_a_body_may_come_in_chunks(self):
        key, value = b64(b"chunks"), b64(os.urandom(20000))
        body = json.dumps({"key": key, "value": value}).encode()
        self.connection.request("POST", "/v3/kv/put",
                                (body[at:at + 999] for at in range(0, len(body), 999)))
        self.assertIn("header", json.load(self.connection.getresponse()))
        self.assertEqual(self.post("kv/range", key=key)["kvs"][0]["value"], value)

    def test_a_full_port_turns_arrivals_away_and_keeps_its_clients(self):
        self.wait_for("http_connections_open", lambda count: count == 0)
        self.post("maintenance/status")
        for _ in range(CONNECTIONS_MAX):
            last = self.enterContext(socket.create_connection(("127.0.0.1", self.port), 30))
        self.assertIn(b" 503 ", last.recv(100))
        self.post("maintenance/status")
        self.doCleanups()
        self.wait_for("http_connections_open", lambda count: count == 0)

    def test_a_client_that_leaves_within_a_request_frees_its_connection(self):
        with socket.create_connection(("127.0.0.1", self.port), 30) as client:
            client.send(b"POST /v3/kv/put HTTP/1.1\r\nHo", socket.MSG_MORE)
            client.shutdown(socket.SHUT_WR)  # The end arrives with the bytes.
            self.assertEqual(client.recv(1), b"")

    def test_discovery_leads_to_this_port(self):
        self.connection.request("GET", "/version")
        self.assertRegex(json.load(self.connection.getresponse())["etcdcluster"], r"^3\.\d+\.\d+$")
        member, = self.post("cluster/member/list")["members"]
        self.assertEqual(member["clientURLs"], [f"http://127.0.0.1:{self.port}"])
        self.assertEqual(member["ID"], self.post("maintenance/status")["leader"])

    def test_the_server_stops_while_a_watch_is_open(self):
        self.watch(b64(b"quiet"))
        self.assertEqual(self.c.router.stop(), 0)
        self.c.router.start()

    def test_it_needs_the_grpc_port(self):
        code, _, err = cluster.run(["router", "--listen", "127.0.0.1:0", "--insecure",
                                    "--placement", self.c.placement_address,
                                    *listen_options(cluster.free_port())[2:]])
        self.assertNotEqual(code, 0)
        self.assertIn("--etcd-http-listen needs --etcd-listen", err)


class Users(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.port = cluster.free_port()
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=True))
        cls.audit = pathlib.Path(cls.c.path("audit"))
        password = pathlib.Path(cls.c.path("password"))
        password.touch(0o600)
        password.write_text("correct horse")
        cls.c.admin("role", "add", "app")
        cls.c.admin("role", "grant", "app", "read,write", "app/")
        for user in ("ada", "bob", "eve"):
            cls.c.admin("user", "add", user)
            cls.c.admin("user", "grant", user, "app")
        cls.c.admin("user", "password", "ada", "--new-password-file", password)
        cls.c.router.stop()
        cls.c.router.arguments += [*listen_options(cls.port), "--audit-log", cls.audit]
        cls.c.router.start()
        cls.c.issue("bob", "user:bob")
        cls.c.wait_granted("bob", "app/")

    def connect(self, certs=None, source="127.0.0.1"):
        context = http_port.tls_context(certs or http_port.trusting(self.c, "anonymous"))
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=30,
                                                 context=context, source_address=(source, 0))
        self.addCleanup(connection.close)
        return connection

    def put(self, connection, key, value=b"", token=None):
        """The error, if there is one."""
        headers = {"Authorization": token} if token else {}
        answer = post(connection, "kv/put", headers, key=b64(key), value=b64(value))
        return json.load(answer).get("error")

    def log_in(self, connection, password="correct horse"):
        return json.load(post(connection, "auth/authenticate", name="ada", password=password))

    def test_a_stranger_finds_the_port_but_gets_nothing_from_the_servers_certificate(self):
        guest = self.connect()
        member, = json.load(post(guest, "cluster/member/list"))["members"]
        self.assertEqual(member["clientURLs"], [f"https://127.0.0.1:{self.port}"])
        for value in (b"", bytes(1 << 20)):
            self.assertEqual(self.put(guest, b"app/a", value), "etcdserver: user name is empty")
        for token in ("forged", "caf\xe9", "x" * 5000):
            self.assertEqual(self.put(guest, b"app/a", token=token),
                             "etcdserver: invalid auth token")

    def test_a_token_has_its_users_permissions_for_one_request(self):
        token = self.log_in(self.connect())["token"]
        ada = self.connect()
        self.assertIsNone(self.put(ada, b"app/a", os.urandom(1 << 20), token))
        self.assertEqual(self.put(ada, b"other", token=token), "etcdserver: permission denied")
        self.assertEqual(self.put(ada, b"app/a"), "etcdserver: user name is empty")

    def test_a_certificate_names_the_user_until_it_is_revoked(self):
        certs = self.c.issue("bob", "user:bob")
        bob = self.connect(certs)
        watch = post(self.connect(certs), "watch", create_request={"key": b64(b"app/b")})
        self.assertTrue(json.loads(watch.readline())["result"]["created"])
        self.assertIsNone(self.put(bob, b"app/b"))
        self.assertIn("events", json.loads(watch.readline())["result"])
        self.assertEqual(self.put(bob, b"other"), "etcdserver: permission denied")
        self.c.cert("revoke", certs)
        crl = pathlib.Path(self.c.path("ca"), "ca.crl").read_bytes()
        pathlib.Path(self.c.certs("router"), "ca.crl").write_bytes(crl)
        self.assertIn("revoked", cluster.wait_until("bob is refused",
                                                    lambda: self.put(bob, b"app/c")))
        self.assertIn("error", json.loads(watch.readline()))

    def test_a_certificate_of_another_authority_is_refused(self):
        self.c.cert("create-ca", ca="foreign")
        self.c.issue("eve", "user:eve", ca="foreign")
        eve = self.connect(http_port.trusting(self.c, "eve"))
        self.assertIn("not from a trusted authority", self.put(eve, b"app/e"))

    def test_wrong_passwords_are_held_against_their_own_host(self):
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(9) as pool:
            guesses = [pool.submit(self.log_in, self.connect(source="127.0.0.9"), "guess")
                       for _ in range(9)]
            cluster.wait_until("the burst is over", lambda: sum(g.done() for g in guesses) >= 5)
            self.assertIn("token", self.log_in(self.connect()))
            self.assertFalse(all(guess.done() for guess in guesses))
        self.assertGreaterEqual(time.monotonic() - began, 4)
        for guess in guesses:
            self.assertIn("authentication failed", guess.result()["error"])
        cluster.wait_until("the audit log names it", lambda: "127.0.0.9" in self.audit.read_text())

    def test_strangers_cannot_fill_the_port(self):
        early = self.connect(self.c.certs("root"))
        self.assertIsNone(self.put(early, b"a"))
        slow = self.connect(self.c.certs("root"), "127.0.0.8")
        slow.connect()
        for _ in range(CONNECTIONS_MAX + 8):
            self.enterContext(socket.create_connection(("127.0.0.1", self.port), 30))
        for client in (self.connect(self.c.certs("root")), early, slow):
            self.assertIsNone(self.put(client, b"a"))


if __name__ == "__main__":
    unittest.main()
