#!/usr/bin/python3
"""The HTTP port in plaintext: metrics, health and readiness, and what a hostile client achieves."""

import contextlib
import os
import re
import signal
import time
import unittest

from cluster import Cluster, Process, free_port, run, wait_until
from http_port import CONNECTIONS_MAX, EVERYWHERE, LISTEN, ask, connect, dial, get, port_of, scrape, stopped_loop


def send_raw(process, request):
    """All that comes back until the server hangs up."""
    with dial(process) as peer, contextlib.suppress(ConnectionError):
        peer.sendall(request)
        return peer.makefile("rb").read()
    return b""


def wait_readiness(process, status, words):
    def matches():
        answer = get(process, "/readyz")
        return answer.status == status and words in answer.text
    wait_until(f"{process.name} says '{words}'", matches, poll_s=0.1)


class Metrics(unittest.TestCase):
    def test_times_are_in_seconds(self):
        self.assertEqual(run(["put", "k", "v", "--router", c.router_address])[0], 0)
        series = scrape(c.router)
        own = run(["admin", "metrics", "--address", c.router_address])[1]
        total_us = int(re.search(r"^router_stage_total_us_sum (\d+)", own, re.MULTILINE).group(1))
        self.assertGreater(total_us, 0)
        self.assertEqual(series["flotilla_router_stage_total_seconds_sum"], total_us / 1e6)

    def test_the_process_is_described(self):
        for process, role in zip(c.processes(), ("placement", "node", "router")):
            series, pid = scrape(process), process.child.pid
            self.assertTrue(any(s.startswith(f'flotilla_build_info{{role="{role}",version=') for s in series))
            self.assertAlmostEqual(series["process_open_fds"], len(os.listdir(f"/proc/{pid}/fd")), delta=4)
            with open(f"/proc/{pid}/statm", encoding="ascii") as statm:
                resident_bytes = int(statm.read().split()[1]) * os.sysconf("SC_PAGESIZE")
            self.assertAlmostEqual(series["process_resident_memory_bytes"] / resident_bytes, 1, delta=0.3)
            self.assertTrue(began_s - 2 <= series["process_start_time_seconds"] <= time.time())
            self.assertGreater(series["process_cpu_seconds_total"], 0)


class Health(unittest.TestCase):
    def test_healthz_fails_while_the_loop_stands(self):
        with stopped_loop(c.router):
            answer = get(c.router, "/healthz")
        self.assertEqual(answer.status, 503)
        self.assertIn("is stuck", answer.text)
        self.assertEqual(get(c.router, "/healthz")[:2], (200, "ok\n"))

    def test_readyz_says_why_not(self):
        other = Cluster(nodes=1, ranges=1, secure=False, **EVERYWHERE)
        self.addCleanup(other.close)
        node, router = other.nodes[0].launch(), other.router.launch()
        wait_readiness(node, 503, "starting")
        wait_readiness(router, 503, "no range map")
        self.assertEqual(get(node, "/healthz").status, 200)
        other.placement.start()
        for process in (other.placement, node, router):
            wait_readiness(process, 200, "ready")
        other.placement.pause()
        wait_readiness(node, 503, "no placement leader")

    def test_a_node_that_drains_is_not_ready(self):
        """Nobody takes its range, and it does not step down: so it drains for as long as we look."""
        options = [*LISTEN, "--drain-ms", 60000, "--election-timeout-ms", 30000]
        with Cluster(nodes=3, ranges=1, secure=False, node_options=options) as other:
            leader = other.nodes[other.leader_of("")[1]]
            for node in set(other.nodes) - {leader}:
                node.pause()
            leader.child.send_signal(signal.SIGTERM)
            wait_readiness(leader, 503, "draining")

    def test_a_member_without_a_majority_is_not_ready(self):
        with Cluster(nodes=1, ranges=1, members=3, secure=False, **EVERYWHERE) as other:
            other.leading_member()
            wait_readiness(other.members[2], 200, "ready")
            for member in other.members[:2]:
                member.kill()
            wait_readiness(other.members[2], 503, "no placement leader")


class Surface(unittest.TestCase):
    def test_only_get_and_head(self):
        self.assertEqual(get(c.router, "/healthz", method="HEAD")[:2], (200, ""))
        self.assertEqual(get(c.router, "/healthz", method="POST").status, 405)
        self.assertIn("/metrics", get(c.router, "/nothing").text)
        for header in (b"Content-Length: 2", b"Transfer-Encoding: chunked"):
            request = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n" % header
            self.assertIn(b"send no body", send_raw(c.router, request))
        self.assertEqual(get(c.router, "/healthz", **{"Content-Length": "0"}).status, 200)
        huge = b"GET /healthz HTTP/1.0\r\nCookie: " + b"x" * 40000 + b"\r\n\r\n"
        self.assertNotIn(b" 200 ", send_raw(c.router, huge))

    def test_pipelined_requests_are_answered_in_order(self):
        answers = send_raw(c.router, b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"
                                     b"GET /nothing HTTP/1.0\r\n\r\n")
        self.assertEqual(re.findall(rb"HTTP/1\.\d (\d+)", answers), [b"200", b"404"])

    def test_answers_have_security_headers(self):
        headers = get(c.router, "/nothing").headers
        self.assertIn("frame-ancestors 'none'", headers["Content-Security-Policy"])
        self.assertEqual(headers["X-Content-Type-Options"], "nosniff")
        self.assertEqual(headers["Cross-Origin-Opener-Policy"], "same-origin")

    def test_dns_rebinding_is_refused(self):
        for host in ("localhost", "localhost:8000", "[::1]:1", "[::1]", "127.0.0.1"):
            self.assertEqual(get(c.router, "/metrics", Host=host).status, 200, host)
        for host in ("evil.example", "localhost.evil.example:80", "127.0.0.1.evil.example", "localhost,a"):
            self.assertEqual(get(c.router, "/metrics", Host=host).status, 403, host)
        self.assertEqual(scrape(c.router)["flotilla_rpc_access_denied_total"], 4)

    def test_a_bad_address_stops_the_start(self):
        for address, words in (("0.0.0.0:0", "--insecure-listen-anywhere"),
                               (f"127.0.0.1:{port_of(c.router)}", "another process listens there")):
            code, _, err = run(["router", "--listen", "127.0.0.1:0", "--http-listen", address], 20)
            self.assertNotEqual(code, 0)
            self.assertIn(words, err)

    def test_idle_strangers_push_nobody_out(self):
        scraper = self.enterContext(contextlib.closing(connect(c.router)))
        self.assertEqual(ask(scraper, "/healthz").status, 200)
        for _ in range(3 * CONNECTIONS_MAX):
            self.enterContext(dial(c.router))
        self.assertEqual(get(c.router, "/healthz").status, 200)
        self.assertLessEqual(scrape(c.router)["flotilla_http_connections_open"], CONNECTIONS_MAX + 8)
        self.assertEqual(ask(scraper, "/healthz").status, 200)

    def test_strangers_leave_descriptors_to_the_other_port(self):
        port = free_port()
        router = Process("few-files", c.directory, [
            "router", "--listen", f"127.0.0.1:{port}", "--placement", c.placement_address, *LISTEN],
            port, wrapper=["prlimit", "--nofile=128"]).start()
        self.addCleanup(router.kill)
        for _ in range(CONNECTIONS_MAX):
            self.enterContext(dial(router))
        self.assertEqual(get(router, "/healthz").status, 200)
        self.assertEqual(run(["put", "k", "v", "--router", f"127.0.0.1:{port}"])[0], 0)

    def test_zz_a_request_that_drips_is_cut(self):
        """The last test, so that the others have used the time."""
        def cut():
            try:
                dripping.sendall(b"x")
            except ConnectionError:
                return True
            return False
        wait_until("the connection is cut", cut, poll_s=0.2)


if __name__ == "__main__":
    began_s = time.time()
    with Cluster(nodes=1, ranges=1, secure=False, **EVERYWHERE) as c, dial(c.placement) as dripping:
        dripping.sendall(b"GET /")
        passed = unittest.main(exit=False).result.wasSuccessful()
        assert passed and [process.stop() for process in reversed(c.processes())] == [0] * 3
