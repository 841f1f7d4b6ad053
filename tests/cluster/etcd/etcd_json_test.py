#!/usr/bin/python3
"""The port for etcd's JSON API."""

import base64
import http.client
import json
import os
import unittest

import cluster


def b64(data):
    return base64.b64encode(data).decode()


def listen_options(port):
    return ["--etcd-listen", f"127.0.0.1:{cluster.free_port()}",
            "--etcd-http-listen", f"127.0.0.1:{port}"]


class Json(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.port = cluster.free_port()
        cls.c = cls.enterClassContext(cluster.Cluster(
            nodes=1, ranges=1, secure=False, router_options=listen_options(cls.port)))

    def setUp(self):
        self.connection = self.connect()

    def connect(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        self.addCleanup(connection.close)
        return connection

    def post(self, path, status=200, headers=None, **request):
        self.connection.request("POST", f"/v3/{path}", json.dumps(request), headers or {})
        response = self.connection.getresponse()
        answer = json.load(response)
        self.assertEqual(response.status, status, answer)
        return answer

    def watch(self, key):
        connection = self.connect()
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": key}}))
        response = connection.getresponse()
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

    def test_discovery_leads_to_this_port(self):
        self.connection.request("GET", "/version")
        self.assertRegex(json.load(self.connection.getresponse())["etcdcluster"], r"^3\.\d+\.\d+$")
        self.assertEqual(self.post("cluster/member/list")["members"][0]["clientURLs"],
                         [f"http://127.0.0.1:{self.port}"])

    def test_the_server_stops_while_a_watch_is_open(self):
        self.watch(b64(b"quiet"))
        self.assertEqual(self.c.router.stop(), 0)
        self.c.router.start()

    def test_it_needs_a_plaintext_grpc_port(self):
        self.c.cert("create-ca")
        both = listen_options(cluster.free_port())
        for options in (both[2:],
                        [*both, "--insecure=false", "--certs-dir", self.c.issue("r", "router")]):
            code, _, err = cluster.run(["router", "--listen", f"127.0.0.1:{cluster.free_port()}",
                                        "--placement", self.c.placement_address, *options])
            self.assertNotEqual(code, 0)
            self.assertIn("--etcd-http-listen", err)


if __name__ == "__main__":
    unittest.main()
