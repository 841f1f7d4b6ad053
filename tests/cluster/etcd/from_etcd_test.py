#!/usr/bin/python3
"""`flotilla import --from-etcd` copies a real etcd."""

import base64
import json
import os
import pathlib
import random
import subprocess
import unittest
import urllib.request

import cluster
import etcd_stores


def b64(data):
    return base64.b64encode(data).decode()


def ctl(endpoint, *arguments):
    return subprocess.run(["etcdctl", "--endpoints", endpoint, "--dial-timeout=30s",
                           "--command-timeout=30s", *arguments],
                          check=True, capture_output=True, text=True, timeout=60).stdout


class FromEtcd(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        etcd_stores.need_program("etcd", "etcd-server")
        etcd_stores.need_program("etcdctl", "etcd-client")
        for name in list(os.environ):  # they would lead away from the servers of this test
            if name.startswith("ETCD") or name.lower().endswith("_proxy"):
                del os.environ[name]
        cls.cluster = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="/r/m,t"))
        cls.placement = cls.cluster.placement_address

    def flotilla(self, *arguments):
        code, out, said = cluster.run([*arguments, "--router", self.cluster.router_address])
        self.assertEqual(code, 0, said)
        return out

    def count_same_rows(self):
        """Under /r/, which must be all that etcd has."""
        theirs = [[base64.b64decode(row.get(field, "")).hex() for field in ("key", "value")] for row
                  in json.loads(ctl(self.etcd, "get", "--prefix", "", "-w", "json"))["kvs"]]
        lines = self.flotilla("scan", "--hex", "--json", "--prefix", b"/r/".hex()).splitlines()
        ours = [[row["key_hex"], row["value_hex"]] for row in map(json.loads, lines)]
        self.assertTrue(ours == theirs, f"{len(ours)} rows differ from etcd's {len(theirs)}")
        return len(ours)

    def start_etcd(self, *options, more_urls=""):
        self.etcd = f"127.0.0.1:{cluster.free_port()}"
        name, peer = self._testMethodName, f"http://127.0.0.1:{cluster.free_port()}"
        process = self.enterContext(etcd_stores.running(cluster.Process(
            name, self.cluster.directory,
            ["--data-dir", self.cluster.path(name), "--initial-cluster", f"default={peer}",
             "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
             "--heartbeat-interval=20", "--election-timeout=200", "--bcrypt-cost=4",
             "--listen-client-urls", f"http://{self.etcd}{more_urls}",
             "--advertise-client-urls", f"http://{self.etcd}", *options], program="etcd")))
        cluster.wait_until("etcd serves", lambda: "ready to serve" in process.log())

    def post(self, path, **request):
        urllib.request.urlopen(f"http://{self.etcd}/v3/{path}", json.dumps(request).encode(),
                               timeout=60).close()

    def expect(self, code, words, endpoint, *options):
        found, _, said = cluster.run(["import", "--from-etcd", endpoint, "--timeout-ms", 30000,
                                      "--placement", self.placement, *options])
        self.assertEqual(found, code, said)
        self.assertIn(words, said)

    def test_random_keys_and_their_leases(self):
        self.start_etcd()
        draw, leases = random.Random(1), [7, 2**53 - 1, 2**63 - 1]
        for lease in [*leases, 99]:
            self.post("lease/grant", ID=str(lease), TTL=900)
        for _ in range(6):
            self.post("kv/txn", success=[{"request_put": {
                "key": b64(b"/r/" + draw.randbytes(draw.randint(4, 9))),
                "value": b64(draw.randbytes(draw.randrange(40))),
                "lease": str(draw.choice([0] * 9 + leases))}} for _ in range(100)])
        self.post("kv/put", key=b64(b"/r/large"), value=b64(draw.randbytes(1_500_000)))
        self.post("kv/put", key=b64(b"/r/".ljust(4096, b"\0")), lease=7)
        for _ in range(2):
            self.expect(0, "leases: 4;", self.etcd)
            self.assertEqual(self.count_same_rows(), 602)

    def test_only_overwrite_replaces_a_value(self):
        self.start_etcd()
        ctl(self.etcd, "put", "both", "theirs")
        self.flotilla("put", "both", "ours")
        self.expect(1, "the key both already has another value", self.etcd)
        self.assertEqual(self.flotilla("get", "both").strip(), "ours")
        self.expect(0, "leases: 0", self.etcd, "--overwrite")
        self.assertEqual(self.flotilla("get", "both").strip(), "theirs")

    def test_a_client_certificate(self):
        cert, key = self.cluster.path("etcd.crt"), self.cluster.path("etcd.key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=etcd", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-out", cert, "-keyout", key],
                       check=True, capture_output=True)
        url = f"https://127.0.0.1:{cluster.free_port()}"
        self.start_etcd("--cert-file", cert, "--key-file", key, "--trusted-ca-file", cert,
                        "--client-cert-auth", more_urls="," + url)
        ctl(self.etcd, "put", "tls", "1")
        own = ["--etcd-cert", cert, "--etcd-key", key]
        self.expect(3, "certificate problem", url, *own)
        self.expect(0, "leases: 0", url, "--etcd-cacert", cert, *own)
        self.assertEqual(self.flotilla("get", "tls").strip(), "1")

    def test_a_password(self):
        self.start_etcd()
        for line in ("put user 1", "user add root:secret", "role add root",
                     "user grant-role root root", "auth enable"):
            ctl(self.etcd, *line.split())
        password = pathlib.Path(self.cluster.path("password"))
        password.touch(0o600)
        password.write_text("secret\r\n")
        self.expect(1, "give an --etcd-user", self.etcd)
        self.expect(0, "leases: 0", self.etcd, "--etcd-user=root", "--etcd-password-file", password)
        self.assertEqual(self.flotilla("get", "user").strip(), "1")

    def test_what_cannot_be_copied(self):
        self.start_etcd()
        self.expect(0, "leases: 0", self.etcd)
        self.expect(2, "one endpoint", f"{self.etcd},{self.etcd}")
        self.expect(2, "takes no FILE", self.etcd, "keys.csv")
        self.post("lease/grant", ID=5, TTL=900)
        self.post("kv/put", key=b64(b"\xff" * 4100), lease=5)
        self.expect(1, "the limit is 4096; change or delete that key in etcd", self.etcd)


if __name__ == "__main__":
    unittest.main()
