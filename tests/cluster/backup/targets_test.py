#!/usr/bin/python3
"""A directory and MinIO keep the contract of a target, and servers that do not are refused."""

# Takes about 10 s.
# Only in CI: it needs MinIO.

import hashlib
import http.server
import json
import os
import pathlib
import signal
import ssl
import subprocess
import threading
import unittest

import cluster
import minio

CHECK = pathlib.Path(cluster.BIN).parent / "../tests/layers/backup/io/target_check"
TOKEN = "session-token"


class Careless(http.server.BaseHTTPRequestHandler):
    """Overwrites objects, and quotes a request's headers when it refuses one."""

    def do_PUT(self):
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.tokens.add(self.headers["x-amz-security-token"])
        body = f"<Error><Code>AccessDenied</Code><Message>{self.headers}</Message></Error>".encode()
        self.send_response(403 if "denied" in self.path else 200)
        self.send_header("Content-Length", len(body))
        self.send_header("ETag", hashlib.md5(sent).hexdigest())
        self.send_header("x-amz-request-id", "1")
        self.end_headers()
        self.wfile.write(body)

    do_DELETE = do_PUT


class Targets(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        os.environ.setdefault("XDG_CACHE_HOME", os.path.expanduser("~/.cache"))  # has MinIO
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=2))
        os.environ["HOME"] = cls.c.path("home")

    def feed(self, url, *options):
        return ["feed", "run", "f", "--to", url, "--placement", self.c.placement_address, *options]

    def refused(self, words, url, *options):
        code, _, error = cluster.run(self.feed(url, "--once", *options))
        self.assertTrue(code in (1, 2) and words in error, error)
        self.assertTrue(minio.SECRET_KEY not in error and TOKEN not in error, error)

    def credentials(self, key, more=""):
        path = pathlib.Path(self.c.path("credentials"))
        path.touch(0o600)
        path.write_text(
            f"AWS_ACCESS_KEY_ID={minio.ACCESS_KEY}\nAWS_SECRET_ACCESS_KEY={key}\n{more}")
        return "--s3-credentials-file", path

    def test_directory(self):
        root = pathlib.Path(self.c.path("new/target"))
        subprocess.run([CHECK, root], check=True, timeout=120)
        self.assertEqual((root / "large").stat().st_mode & 0o777, 0o600)
        self.assertEqual(list(root.glob(".partial/*")), [])
        self.refused("Not a directory", root / "large")
        self.assertEqual(cluster.run(self.feed(root / "large", "--once"))[0], 2)

    def test_a_careless_server_over_tls(self):
        key, certificate = self.c.path("s3.key"), self.c.path("s3.crt")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key,
                        "-subj", "/CN=s3", "-out", certificate], check=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Careless))
        server.socket, server.tokens = context.wrap_socket(server.socket, server_side=True), set()
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        self.addCleanup(server.shutdown)
        options = ["--s3-endpoint", f"https://127.0.0.1:{server.server_port}"]
        self.refused("AWS_ACCESS_KEY_ID is not set", "s3://bucket", *options)
        options += self.credentials(minio.SECRET_KEY, f"AWS_SESSION_TOKEN={TOKEN}")
        self.refused("--s3-ca-file", "s3://bucket", *options)
        self.refused("overwrites", "s3://bucket", *options, "--s3-ca-file", certificate)
        self.refused("AccessDenied", "s3://denied", *options, "--s3-ca-file", certificate)
        self.assertEqual(server.tokens, {TOKEN})

    @unittest.skipUnless(minio.program(), "MinIO is not installed")
    def test_minio(self):
        s3 = self.enterContext(minio.Minio())
        subprocess.run([CHECK, s3.url("Some_path/1")], check=True, timeout=120, env={
            **os.environ, "AWS_ENDPOINT_URL": s3.endpoint, "AWS_ACCESS_KEY_ID": minio.ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY": minio.SECRET_KEY})
        self.refused("create the bucket", "s3://absent", *s3.options)
        self.refused("check the credentials", s3.url("f"), "--s3-endpoint", s3.endpoint,
                     *self.credentials(minio.SECRET_KEY + "x"))
        self.check_feed_through_an_outage(s3)

    def check_feed_through_an_outage(self, s3):
        words = self.feed(s3.url("f"), "--interval", "200ms", *s3.options)
        feed = cluster.Process("feed", self.c.directory, words).launch()
        cluster.wait_until("it runs", lambda: "begins" in feed.log())
        s3.process.kill()
        self.assertEqual(cluster.run(["put", "--router", self.c.router_address, "k", "v"])[0], 0)
        cluster.wait_until("it complains", lambda: "trying again" in feed.log())
        s3.start()
        cluster.wait_until("it reports the recovery", lambda: "working again" in feed.log(), 60)
        self.assertEqual(feed.stop(60, signal.SIGINT), 0, feed.log())
        self.assertEqual(cluster.run([*words, "--once"])[0], 0)
        count = len(os.listdir(s3.directory / "data" / minio.BUCKET / "f/changes"))
        text = subprocess.check_output([
            "curl", "-q", "-s", "--fail", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3",
            "--user", f"{minio.ACCESS_KEY}:{minio.SECRET_KEY}",
            f"{s3.endpoint}/{minio.BUCKET}/f/changes/[{1:012}-{count:012}].jsonl"], timeout=60)
        lines = map(json.loads, text.splitlines())
        self.assertEqual({line["key"]: line["value"] for line in lines if "key" in line},
                         {"k": "v"})


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
