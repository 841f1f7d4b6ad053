#!/usr/bin/python3
"""What a server leaves on its machine, and what strangers at its port achieve."""

import contextlib
import json
import os
import pathlib
import re
import resource
import signal
import socket
import sys
import time
import unittest

import cluster
from cluster import Cluster, wait_until
from http_port import tls_context
from metrics import Growth

HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

cluster.need_binary()


def status_text(c):
    return cluster.run(["admin", "status", "--placement", c.placement_address])[1]


def metric(process, name):
    with cluster.grpc_channel(f"127.0.0.1:{process.port}") as channel:
        text = channel.unary_unary("/flotilla.v1.Metrics/Read")(b"", timeout=30)
    return int(re.search(rf"\n{name} (\d+)".encode(), text).group(1))


def undumped_memory(pid):
    """The writable mappings that a core file leaves out (proc(5): the flag dd)."""
    smaps = pathlib.Path(f"/proc/{pid}/smaps").read_text()
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for start, end, flags in re.findall(r"(?ms)^(\w+)-(\w+) .*?^VmFlags:(.*?)$", smaps):
            if {"wr", "dd"} <= set(flags.split()) and "io" not in flags.split():
                memory.seek(int(start, 16))
                yield memory.read(int(end, 16) - int(start, 16))


class Hardening(unittest.TestCase):
    def test_files_are_private(self):
        with Cluster(nodes=1, ranges=1) as c:
            node, data = c.nodes[0], pathlib.Path(c.path("node1"))
            node.stop()
            self.assertEqual([path for path in (data, *data.rglob("*")) if path.stat().st_mode & 0o77], [])
            (data / "engine").chmod(0o755)
            self.assertNotIn("directory_open_to_group", node.log())
            data.chmod(0o770)
            node.start().stop()
            self.assertIn("directory_open_to_group", node.log())
            self.assertEqual((data / "engine").stat().st_mode & 0o777, 0o700)
            data.chmod(0o777)
            self.assertEqual(node.launch().wait(), 2)
            self.assertIn("every user may write", node.tail())

    def test_a_key_that_others_may_read_is_refused(self):
        with contextlib.closing(Cluster(nodes=1, ranges=1, secure=True)) as c:
            pathlib.Path(c.certs("router"), "tls.key").chmod(0o644)
            self.assertEqual(c.router.launch().wait(), 2)
            self.assertIn("chmod 600", c.router.tail())

    def test_a_key_means_no_core_file(self):
        def dumps(c, *options):
            c.router.wrapper = ["env", "--chdir", c.directory]
            c.router.launch(options).wait_ready()
            pid = c.router.child.pid
            os.kill(pid, signal.SIGQUIT)
            ended = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
            c.router.wait()
            return ended.si_code == os.CLD_DUMPED

        resource.setrlimit(resource.RLIMIT_CORE, (resource.getrlimit(resource.RLIMIT_CORE)[1],) * 2)
        signal.signal(signal.SIGQUIT, signal.SIG_DFL)  # a shell's background jobs ignore it
        pathlib.Path("/proc/self/coredump_filter").write_text("0")  # children's core files stay small
        with contextlib.closing(Cluster(nodes=1, ranges=1, secure=True)) as c:
            if not dumps(c, "--core-dumps"):
                self.skipTest("this machine writes no core files")
            self.assertFalse(dumps(c))

    def test_our_copy_of_the_key_is_left_out_of_core_files(self):
        with contextlib.closing(Cluster(nodes=1, ranges=1, secure=True)) as c:
            c.router.launch(["--core-dumps"]).wait_ready()
            key = pathlib.Path(c.certs("router"), "tls.key").read_bytes()
            self.assertIn(key, b"".join(undumped_memory(c.router.child.pid)))

    def test_an_idle_connection_ends_by_its_age(self):
        """It answers every ping, so nothing but its age can end it."""
        ping, acknowledged = 6, 1
        with contextlib.closing(Cluster(nodes=1, ranges=1, secure=True)) as c:
            c.router.launch(["--connection-age-s", "2"]).wait_ready()
            context = tls_context(c.certs("root"))
            context.set_alpn_protocols(["h2"])
            with context.wrap_socket(socket.create_connection(("127.0.0.1", c.router.port), timeout=30),
                                     server_hostname="127.0.0.1") as peer, peer.makefile("rb") as frames:
                peer.sendall(HTTP2_PREFACE + b"\0\0\0\4\0\0\0\0\0")  # empty settings
                began, pings = time.monotonic(), 0
                while header := frames.read(9):
                    self.assertLess(time.monotonic() - began, 30, "it is still open")
                    payload = frames.read(int.from_bytes(header[:3], "big"))
                    if header[3] == ping:
                        peer.sendall(header[:4] + bytes([acknowledged]) + header[5:] + payload)
                        pings += 1
            self.assertGreater(pings, 0, "it was refused, and never grew old")

    def test_a_server_with_tls_audits_without_a_flag(self):
        with Cluster(nodes=1, ranges=1, secure=True) as c:
            def records(server, action, read):
                delete = ["delete", "wallet/ada", "--router", f"127.0.0.1:{server.port}"]
                wait_until(f"{server.name} records {action}", lambda: cluster.run(delete)[0] == 0
                           and f'"action":"{action}"' in read())

            def file_in(directory):
                return pathlib.Path(c.path(directory), "audit/audit.log").read_text
            c.admin("audit", "add", "wallet/")
            records(c.nodes[0], "audit add", file_in(c.placement.name))
            records(c.nodes[0], "delete", file_in(c.nodes[0].name))
            records(c.router, "delete", c.router.log)
            c.router.kill()
            c.router.launch(["--state-dir", c.path("state")]).wait_ready()
            records(c.router, "delete", file_in("state"))

    def test_the_audit_log_is_rotated(self):
        with contextlib.closing(Cluster(nodes=1, ranges=1, secure=True)) as c:
            audit = pathlib.Path(c.path("audit/log"))
            c.router.launch(["--audit-log", audit, "--audit-file-bytes", "4096",
                             "--audit-files-kept", "2"]).wait_ready()
            files = [audit, audit.with_name("log.1"), audit.with_name("log.2")]
            with cluster.grpc_channel(c.router_address, certs=c.issue("nobody", "node:9")) as channel:
                get = channel.unary_unary("/flotilla.v1.KeyValue/Get")

                def oldest_after_refusals():
                    for _ in range(20):
                        self.assertRaisesRegex(Exception, "PERMISSION_DENIED", get, b"", timeout=30)
                    with contextlib.suppress(FileNotFoundError):
                        return files[-1].read_text()
                first = wait_until("two files are rotated", oldest_after_refusals)
                wait_until("the oldest goes", lambda: oldest_after_refusals() not in (None, first))
            self.assertEqual(c.router.stop(), 0)
            self.assertEqual(sorted(audit.parent.glob("log.[0-9]*")), files[1:])
            for file in files:
                self.assertEqual(file.stat().st_mode & 0o777, 0o600)
                self.assertEqual({json.loads(line)["kind"] for line in file.read_text().splitlines()},
                                 {"refusal"})

    def test_status_says_insecure_and_expiry(self):
        with Cluster(nodes=1, ranges=1, secure=False) as c:
            self.assertTrue(c.admin("status")["insecure"])
            self.assertIn("INSECURE", status_text(c))
        with Cluster(nodes=1, ranges=1, secure=True) as c:
            self.assertFalse(c.admin("status")["insecure"])
            self.assertNotRegex(status_text(c), "INSECURE|RENEW")
            c.placement.stop()
            c.placement.launch(["--insecure", "--tls-mode", "prefer"]).wait_ready()
            c.wait_status("placement is said to be insecure", lambda status: status["insecure"], 20)
            c.issue("node1", "node:node1", "--lifetime-s", 2 * 86400)
            said = f"in 2.0 days, at 127.0.0.1:{c.nodes[0].port}; RENEW"
            wait_until("the expiry is said", lambda: said in status_text(c), poll_s=0.3)

    def test_a_stranger_achieves_a_log_line_and_a_metric(self):
        with contextlib.closing(Cluster(nodes=1, ranges=1, secure=True)) as c:
            audit = pathlib.Path(c.path("audit/log"))
            c.router.launch(["--audit-log", audit]).wait_ready()
            failed = Growth("rpc_tls_handshakes_failed_total", c.router)
            began = time.monotonic()
            for _ in range(20):
                with socket.create_connection(("127.0.0.1", c.router.port), timeout=30) as stranger:
                    stranger.sendall(HTTP2_PREFACE)
                    stranger.recv(100)
            self.assertEqual(failed.wait(20), 20)
            lines = c.router.log().count("tls_handshake_failed")
            self.assertTrue(1 <= lines <= 1 + (time.monotonic() - began) / 10, lines)
            for name in ("tls.crt", "tls.key"):
                os.unlink(f"{c.certs('root')}/{name}")
            self.assertRaisesRegex(Exception, "UNAUTHENTICATED", metric, c.router, "rpc_insecure")
            c.router.stop()
            record = json.loads(audit.read_text())
            self.assertEqual((record["kind"], record["principal"]), ("refusal", "anonymous"))


if __name__ == "__main__":
    sys.exit(not unittest.main(exit=False, verbosity=2).result.wasSuccessful())
