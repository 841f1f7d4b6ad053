#!/usr/bin/python3
"""Plaintext reaches an S3 server, a token service, Kafka or etcd beyond loopback only by consent.

The test starts itself again in a network namespace of its own, which has the mocks' address."""

import os
import pathlib
import select
import socket
import subprocess
import sys
import unittest
import unittest.mock

import cluster
import kafka_strict
import s3_mock

UNSHARE = ["unshare", "--net", *([] if os.geteuid() == 0 else ["--map-root-user"])]
HOST = "192.0.2.1"
SET_UP = f"ip link set lo up && ip address add {HOST}/32 dev lo"
CONSENT = "--insecure-endpoint"


def enter_namespace():
    if os.environ.get("ENDPOINTS_TEST_INSIDE"):
        return
    if subprocess.run([*UNSHARE, "sh", "-c", SET_UP], check=False).returncode != 0:
        cluster.skip("this machine allows no network namespace")
    os.environ["ENDPOINTS_TEST_INSIDE"] = "1"
    os.execvp("unshare", [*UNSHARE, "sh", "-c", SET_UP + ' && exec "$@"', "-", sys.executable,
                          *sys.argv])


class Endpoints(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        assert os.environ.get("ENDPOINTS_TEST_INSIDE")
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def setUp(self):
        clean = {name: value for name, value in os.environ.items()
                 if not name.startswith("AWS_") and not name.lower().endswith("_proxy")}
        self.enterContext(unittest.mock.patch.dict(
            os.environ, clean, clear=True, AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="key"))
        self.listener = self.enterContext(socket.create_server((HOST, 0)))
        self.address = f"{HOST}:{self.listener.getsockname()[1]}"
        self.placement = "--placement", self.c.placement_address

    def command(self, *words, code=0):
        """The harness gives each command --insecure, which is no consent."""
        found, _, error = cluster.run(words)
        self.assertEqual(found, code, error)
        return error

    def is_called(self):
        return bool(select.select([self.listener], [], [], 0)[0])

    def refused(self, *words, code=2):
        self.assertIn(CONSENT, self.command(*words, code=code))
        self.assertFalse(self.is_called())

    def private(self, text):
        path = pathlib.Path(self.c.path(self.id()))
        path.touch(0o600)
        path.write_text(text)
        return path

    def test_s3(self):
        s3 = self.enterContext(s3_mock.Server(HOST))
        router = "--router", self.c.router_address
        self.command("write", "--add", "n 1 journal", *router)
        for words in [("backup", "run", "--to", "s3://b/p", *self.placement),
                      ("backup", "list", "--from", "s3://b/p"),
                      ("feed", "run", "s3", "--once", "--to", "s3://b/f", *self.placement),
                      ("ledger", "archive", "--key", "n", "--until", "now", "--to", "s3://b/a",
                       *router)]:
            with self.subTest(words):
                self.refused(*words, "--s3-endpoint", f"http://{self.address}")
                self.command(*words, "--s3-endpoint", s3.endpoint, CONSENT)

    def test_loopback_needs_no_consent_and_takes_no_proxy(self):
        s3 = self.enterContext(s3_mock.Server("127.0.0.2"))
        os.environ["http_proxy"] = f"http://{self.address}"
        self.command("backup", "list", "--from", "s3://b/p", "--s3-endpoint", s3.endpoint, code=1)
        self.assertTrue(s3.signers and not self.is_called())

    def test_the_token_service(self):
        s3, sts = self.enterContext(s3_mock.Server()), self.enterContext(s3_mock.Server(HOST))
        os.environ.update(AWS_ACCESS_KEY_ID="", AWS_ROLE_ARN="r", AWS_ENDPOINT_URL_STS=sts.endpoint,
                          AWS_WEB_IDENTITY_TOKEN_FILE=str(self.private("token")))
        words = "backup", "list", "--from", "s3://b/p", "--s3-endpoint", s3.endpoint
        self.refused(*words)
        self.assertFalse(sts.forms)
        self.command(*words, CONSENT, code=1)
        self.assertTrue(sts.forms)

    def test_etcd(self):
        words = "import", "--timeout-ms", 2000, *self.placement, "--from-etcd"
        self.refused(*words, f"http://{self.address}")
        self.refused(*words, self.address)
        self.listener.close()
        for options in [f"https://{self.address}"], [self.address, CONSENT]:
            self.assertIn("no answer from etcd", cluster.run([*words, *options])[2])

    def test_kafka(self):
        broker = self.enterContext(kafka_strict.Broker(HOST))
        words = "feed", "run", "kafka", "--once", *self.placement, "--to"
        self.refused(*words, f"kafka://127.0.0.1:1,{self.address}/changes")
        self.command(*words, broker.url, CONSENT)
        self.assertTrue(broker.lines)
        error = self.command(*words, f"kafka://{self.address}/changes", "--timeout-ms", 2000,
                             "--kafka-config-file", self.private("security.protocol=SSL"), code=1)
        self.assertNotIn(CONSENT, error)

    def test_a_broker_on_loopback_that_names_a_distant_one(self):
        broker = self.enterContext(kafka_strict.Broker())
        broker.advertised = self.listener.getsockname()
        code, _, error = cluster.run(["feed", "run", "led", "--once", "--to", broker.url,
                                      *self.placement])
        self.assertTrue(code != 0 and CONSENT in error and not self.is_called(), error)


if __name__ == "__main__":
    cluster.need_binary()
    enter_namespace()
    unittest.main()
