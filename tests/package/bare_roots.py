#!/usr/bin/python3
"""Runs the archive in bare systems, as a user who is not root. The script itself needs root.

    bare_roots.py ARCHIVE ROOT...

Each root gets namespaces of its own, with no network but loopback, and is left as it was."""

import contextlib
import http.server
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import sys
import threading
import time
import unittest

NOBODY = 65534
PLACE = "/opt/unpacked here"
HOSTS = "127.0.0.1 localhost\n127.0.0.2 placement.test\n127.0.0.3 db.test s3.test\n"
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOME": "/tmp"}
OF_THE_SYSTEM = {"ld-linux-x86-64", "libc", "libm", "libpthread", "libgcc_s"}
COMMAND_S_MAX = 120


def on_host(*command, **options):
    subprocess.run(command, check=True, **options)


def mount_root(archive, root):
    """Unpacks the archive read-only, and puts a link to its program on the PATH."""
    on_host("ip", "link", "set", "lo", "up")
    on_host("mount", "--bind", "-o", "ro", root, root)
    on_host("mount", "--rbind", "/dev", root / "dev")
    on_host("mount", "-t", "proc", "proc", root / "proc")
    for directory in "tmp", "opt", "usr/local/bin":
        on_host("mount", "-t", "tmpfs", "tmpfs", root / directory)
    shutil.copytree(root / "etc", root / "tmp/etc", symlinks=True)
    on_host("mount", "--bind", root / "tmp/etc", root / "etc")
    for name, text in ("hosts", HOSTS), ("resolv.conf", "nameserver 127.0.0.1\n"):
        (root / "etc" / name).unlink(missing_ok=True)  # a link could lead out of the root
        (root / "etc" / name).write_text(text)
    place = root / PLACE[1:]
    place.mkdir()
    on_host("sha256sum", "--check", "--quiet", f"{archive.name}.sha256", cwd=archive.parent)
    on_host("tar", "-xzf", archive, "--strip-components=1", "-C", place)
    on_host("sha256sum", "--check", "--quiet", "SHA256SUMS", cwd=place)
    on_host("mount", "-o", "remount,ro", root / "opt")
    (root / "usr/local/bin/flotilla").symlink_to(f"{PLACE}/bin/flotilla")


class DenyingS3(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = b"<Error><Code>SignatureDoesNot&#77;atch</Code></Error>"  # only a parser reads it
        self.send_response(403)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Archive(unittest.TestCase):
    root = None

    @classmethod
    def start(cls, words, **variables):
        def enter():
            os.chroot(cls.root)
            os.chdir("/tmp")
            os.setgroups([])
            os.setgid(NOBODY)
            os.setuid(NOBODY)
        return subprocess.Popen(["flotilla", *words.split()], env={**ENVIRONMENT, **variables},
                                preexec_fn=enter, text=True, stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    @classmethod
    def attempt(cls, words, **variables):
        child = cls.start(words, **variables)
        output, _ = child.communicate(timeout=COMMAND_S_MAX)
        return child.returncode, output

    @classmethod
    def flotilla(cls, words, **variables):
        code, output = cls.attempt(words, **variables)
        assert code == 0, f"flotilla {words}: exit code {code}\n{output}"
        return output

    @classmethod
    def setUpClass(cls):
        cls.flotilla("cert create-ca --ca-dir ca")
        cls.flotilla("cert create-client root --ca-dir ca --certs-dir root")
        for name, folder, host in (("placement", "placement", "placement.test"),
                                   ("node:db", "db", "db.test,s3.test")):
            cls.flotilla(f"cert create-node {name} --ca-dir ca --certs-dir {folder} --hosts {host}")

    @contextlib.contextmanager
    def server(self, words):
        child = self.start(f"{words} --log-level warn")
        try:
            yield child
        finally:
            child.kill()
            print(child.communicate()[0], end="")

    def assert_verified(self, output):
        result = json.loads([line for line in output.splitlines() if line.startswith("{")][-1])
        self.assertEqual([result[name] for name in ("lost", "doubled", "overbooked")], [0, 0, 0])

    def test_the_demo_with_tls(self):
        self.assert_verified(self.flotilla("demo --secure --kill-leader --seconds 8 --rate 200"))

    def test_a_cluster_with_host_names(self):
        client = {"FLOTILLA_CERTS_DIR": "root", "FLOTILLA_ROUTER": "db.test:7101"}
        self.enterContext(self.server("placement --certs-dir placement --data-dir placement-data "
                                      "--listen placement.test:7001 --replication-factor 1"))
        node = self.enterContext(self.server("node --certs-dir db --data-dir db-data --listen "
                                             "db.test:7101 --placement placement.test:7001"))
        deadline = time.monotonic() + COMMAND_S_MAX
        while (answer := self.attempt("put k v", **client))[0] != 0:
            self.assertIsNone(node.poll())
            self.assertLess(time.monotonic(), deadline, answer[1])
            time.sleep(0.2)
        self.assert_verified(self.flotilla("bench hot-issuer --duration-s 2 --rate 200", **client))
        maps = pathlib.Path(f"/proc/{node.pid}/maps").read_text().splitlines()
        foreign = {os.path.basename(line).split(".so")[0] for line in maps
                   if ".so" in line and PLACE not in line}
        self.assertLessEqual(foreign, OF_THE_SYSTEM)
        if (self.root / "usr/bin/env").exists():
            self.assertNotIn("LD_", self.flotilla("lock l -- env", **client))

    def test_s3_trusts_the_authorities_of_each_kind_of_system(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.root / "tmp/db/tls.crt", self.root / "tmp/db/tls.key")
        s3 = self.enterContext(http.server.HTTPServer(("127.0.0.3", 9000), DenyingS3))
        s3.socket = context.wrap_socket(s3.socket, server_side=True)
        threading.Thread(target=s3.serve_forever, daemon=True).start()
        self.addCleanup(s3.shutdown)

        def answer():
            return self.attempt("backup list --from s3://bucket/path --s3-endpoint "
                                "https://s3.test:9000", AWS_ACCESS_KEY_ID="id",
                                AWS_SECRET_ACCESS_KEY="secret")[1]

        self.assertIn("--s3-ca-file", answer())
        for name in ("ssl/certs/ca-certificates.crt", "ssl/ca-bundle.pem",
                     "pki/ca-trust/extracted/pem/tls-ca-bundle.pem"):
            with self.subTest(name):
                bundle = self.root / "etc" / name
                bundle.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(self.root / "tmp/db/ca.crt", bundle)
                said = answer()
                bundle.unlink()
                self.assertIn("SignatureDoesNotMatch", said)

    def test_the_library_for_kafka_loads(self):
        self.assertEqual(self.flotilla("version", LD_PRELOAD="librdkafka.so.1", LD_BIND_NOW="1"),
                         self.flotilla("version"))

    def test_the_users_library_path_does_not_come_first(self):
        (self.root / "tmp/libssl.so.3").write_text("another program's library")
        self.flotilla("version", LD_LIBRARY_PATH="/tmp")


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    archive, *roots = (pathlib.Path(word).resolve() for word in sys.argv[1:])
    if os.environ.get("IN_OWN_NAMESPACES"):
        os.umask(0o022)
        mount_root(archive, roots[0])
        Archive.root = roots[0]
        unittest.main(argv=sys.argv[:1], verbosity=2, buffer=True)
    failed = False
    for root in roots:
        print(f"In {root}:", flush=True)
        failed |= subprocess.run(["unshare", "--mount", "--net", "--pid", "--kill-child",
                                  "--mount-proc", sys.executable, __file__, archive, root],
                                 env={**os.environ, "IN_OWN_NAMESPACES": "yes"},
                                 check=False).returncode != 0
    sys.exit(failed)


if __name__ == "__main__":
    main()
