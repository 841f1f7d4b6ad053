#!/usr/bin/python3
"""Builds examples/java with the commands of its README, and runs it. Called by ./dev java-test."""

import concurrent.futures
import contextlib
import itertools
import pathlib
import re
import select
import socket
import socketserver
import subprocess
import sys
import threading
import time
import unittest

import h2.config
import h2.connection
import h2.events
from grpc import StatusCode

import cluster
from dropper import Dropper

ROOT = pathlib.Path(cluster.ROOT)
_, BUILD, RUN_BOOKS, RUN = re.findall(
    r"```sh\n(.*?)```", (ROOT / "examples/java/README.md").read_text(), re.S)
DONE, REFUSED, USAGE, NOT_DONE, UNKNOWN = range(5)
FAR_S = 3000  # the test gives up before any attempt of the program does
PATIENCE_S = 300
FRAME_HEADER_BYTES, DATA_FRAME = 9, 0


def failure(code, reason, pause_us=0):
    """As Flotilla sends it."""
    return {":status": "200", "content-type": "application/grpc", "grpc-status": str(code.value[0]),
            "flotilla-reason": reason,
            **({"flotilla-retry-after-us": str(pause_us)} if pause_us else {})}


def from_proxy(status):
    return {":status": str(status), "content-type": "text/plain"}


DENIED = failure(StatusCode.PERMISSION_DENIED, "OTHER")


class Server(socketserver.ThreadingTCPServer):
    """On loopback, while it is open as a context. A subclass has serve(connection)."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), None)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def finish_request(self, request, client_address):
        with contextlib.suppress(ConnectionError):
            self.serve(request)

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class LossyRelay(Server):
    """Closes the connection in place of the first answer, so after the write was decided."""

    def __init__(self, target_port):
        self.target_port = target_port
        self.dropped = False
        super().__init__()

    def serve(self, caller):
        with socket.create_connection(("127.0.0.1", self.target_port)) as target:
            frames = b""
            while True:
                source = select.select([caller, target], [], [])[0][0]
                if not (data := source.recv(1 << 16)):
                    return
                if source is caller:
                    target.sendall(data)
                    continue
                frames += data
                while len(frames) >= (size := FRAME_HEADER_BYTES + int.from_bytes(frames[:3])):
                    if frames[3] == DATA_FRAME and not self.dropped:
                        self.dropped = True
                        return
                    caller.sendall(frames[:size])
                    frames = frames[size:]


class Failing(Server):
    """Answers each request with the next of these headers, and then always with the last. None
    is no answer."""

    def __init__(self, *answers):
        self.answers = itertools.chain(answers, itertools.repeat(answers[-1]))
        self.requests, self.times = [], []
        super().__init__()

    def serve(self, caller):
        http = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
        http.initiate_connection()
        bodies = {}
        while data := caller.recv(1 << 16):
            for event in http.receive_data(data):
                if isinstance(event, h2.events.DataReceived):
                    bodies[event.stream_id] = bodies.get(event.stream_id, b"") + event.data
                elif isinstance(event, h2.events.StreamEnded):
                    self.requests.append(bodies.pop(event.stream_id))
                    self.times.append(time.monotonic())
                    if answer := next(self.answers):
                        http.send_headers(event.stream_id, list(answer.items()), end_stream=True)
            caller.sendall(http.data_to_send())


class Java(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        cls.directory = pathlib.Path(cls.c.path("checkout"))
        cls.directory.mkdir()
        for folder in ("rpc", "examples"):
            (cls.directory / folder).symlink_to(ROOT / folder)
        cls.environment = cluster.environment()
        code, out = cls.output_of("bash", "-ec", BUILD + 'echo "$CLASSPATH"')
        assert code == 0 and "examples/java" not in out, out  # javac names it in any warning
        cls.environment["CLASSPATH"] = out.splitlines()[-1]

    @classmethod
    def output_of(cls, *command):
        done = subprocess.run(command, cwd=cls.directory, env=cls.environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE_S,
                              check=False)
        return done.returncode, done.stdout

    def reserve(self, issuer, key, amount, via=None, seconds=FAR_S):
        return self.output_of("java", "-XX:TieredStopAtLevel=1", "Reserve",
                              via.address if via else self.c.router_address,
                              issuer, key, str(amount), str(seconds))

    def books(self, *arguments, via=None):
        return self.output_of("java", "-XX:TieredStopAtLevel=1", "Books",
                              via.address if via else self.c.router_address, *arguments)

    def open_accounts(self, payer, payee):
        self.expect(self.books("open", payer, "EUR", "none"), DONE, "(?m)^opened")
        self.expect(self.books("open", payee, "EUR", "0"), DONE, "(?m)^opened")

    def expect(self, outcome, code, pattern):
        self.assertEqual(outcome[0], code, outcome[1])
        self.assertRegex(outcome[1], pattern)

    def exposure(self, issuer):
        code, out, err = cluster.run(["get", f"issuer/{issuer}/exposure", "--router",
                                      self.c.router_address, "--timeout-ms", cluster.PATIENCE_MS])
        self.assertEqual(code, 0, err)
        return int(out)

    def test_the_readme_keeps_books(self):
        command = RUN_BOOKS.replace("127.0.0.1:7000", self.c.router_address)
        self.assertNotEqual(command, RUN_BOOKS)
        self.expect(self.output_of("bash", "-ec", command), DONE, "\n5000 available, 0 held\n$")

    def test_a_transfer_is_repeated_until_it_is_answered_and_counts_once(self):
        wide = str(10**30)
        self.open_accounts("a", "b")
        with LossyRelay(self.c.router.port) as relay:
            self.expect(self.books("transfer", "lost", "a", "b", wide, via=relay), DONE,
                        "^repeating the call after (?s:.*)\npaid before\n$")
        self.assertTrue(relay.dropped)
        self.expect(self.books("balance", "b"), DONE, f"(?m)^{wide} available")

    def test_a_decline_a_mismatch_and_a_rejection_are_final(self):
        self.open_accounts("c", "d")
        self.expect(self.books("transfer", "much", "d", "c", "1"), REFUSED,
                    "(?m)^declined: INSUFFICIENT_FUNDS d$")
        self.expect(self.books("transfer", "much", "c", "d", "1"), REFUSED, "(?m)^refused: ")
        self.expect(self.books("transfer", "", "c", "d", "1"), NOT_DONE, "rejected: INVALID_ARG")
        self.expect(self.books("transfer", "back", "c", "d", "-1"), USAGE, "^usage")

    def test_a_balance_that_is_not_exact_is_not_printed(self):
        code, _, err = cluster.run(["ledger", "open", "shop", "old", "EUR", "--importing",
                                    "--router", self.c.router_address])
        self.assertEqual(code, 0, err)
        self.expect(self.books("balance", "old"), REFUSED, "(?m)^not exact: ")

    def test_a_transfer_outlasts_silence_proxies_and_pauses(self):
        with Failing(None, from_proxy(404), from_proxy(403),
                     failure(StatusCode.RESOURCE_EXHAUSTED, "NOT_WRITTEN", 2 * 10**6),
                     DENIED) as server:
            self.expect(self.books("transfer", "t", "a", "b", "1", via=server), NOT_DONE,
                        "rejected: PERMISSION_DENIED")
        self.assertEqual(server.requests, server.requests[:1] * 5)
        self.assertGreaterEqual(server.times[4] - server.times[3], 2)

    def test_the_readme_reserves(self):
        command = RUN.replace("127.0.0.1:7000", self.c.router_address)
        self.assertNotEqual(command, RUN)
        self.expect(self.output_of("bash", "-ec", command), DONE, "; the exposure became 250000\n")
        self.assertEqual(self.exposure("MUNI-77"), 250000)

    def test_a_repeat_counts_once_and_another_amount_is_no_repeat(self):
        self.assertEqual(self.reserve("A", "A-1", 70), (DONE, "reserved; the exposure became 70\n"))
        self.assertEqual(self.reserve("A", "A-1", 70),
                         (DONE, "reserved before; the exposure became 70\n"))
        self.expect(self.reserve("A", "A-1", 71), REFUSED, "^refused: ")
        self.assertEqual(self.exposure("A"), 70)

    def test_the_limit_is_reached_and_not_passed(self):
        self.expect(self.reserve("B", "B-1", 5000000), DONE, "^reserved;")
        self.assertEqual(self.reserve("B", "B-2", 1),
                         (REFUSED, "over the limit; the exposure was 5000000\n"))
        self.assertEqual(self.exposure("B"), 5000000)

    def test_a_lost_answer_counts_once(self):
        with LossyRelay(self.c.router.port) as relay:
            self.assertEqual(self.reserve("C", "C-1", 70, relay),
                             (DONE, "reserved before; the exposure became 70\n"))
        self.assertTrue(relay.dropped)
        self.assertEqual(self.exposure("C"), 70)

    def test_what_flotilla_rejects_is_not_done(self):
        self.expect(self.reserve("D", "k" * 257, 70), NOT_DONE, "^not done .*INVALID_ARGUMENT")

    def test_nothing_is_sent_without_a_key_or_a_positive_amount(self):
        self.expect(self.reserve("E", "", 70), USAGE, "^usage")
        self.expect(self.reserve("E", "E-1", -70), USAGE, "^usage")

    def test_a_proxys_status_is_retried_and_its_doubt_outlasts_later_failures(self):
        with Failing(from_proxy(404), from_proxy(403), from_proxy(401),
                     failure(StatusCode.UNAVAILABLE, "NOT_WRITTEN"), DENIED) as server:
            self.expect(self.reserve("F", "F-1", 70, server), UNKNOWN, "^unknown.*PERMISSION")
        self.assertEqual(server.requests, server.requests[:1] * 5)

    def test_a_lost_login_is_unknown_and_not_retried(self):
        with Failing(failure(StatusCode.UNAUTHENTICATED, "OTHER"), DENIED) as server:
            self.expect(self.reserve("F", "F-1", 70, server), UNKNOWN, "^unknown.*UNAUTHENTICATED")

    def test_the_servers_pause_is_kept_and_none_passes_the_deadline(self):
        with Failing(*(failure(StatusCode.RESOURCE_EXHAUSTED, "NOT_WRITTEN", pause_s * 10**6)
                       for pause_s in (1, FAR_S))) as server:
            self.expect(self.reserve("F", "F-1", 70, server), NOT_DONE, "^not done .*EXHAUSTED")
        first, second = server.times
        self.assertGreaterEqual(second - first, 1)

    def test_an_overdue_attempt_goes_on_beside_the_next(self):
        with (contextlib.closing(Dropper(self.c.router.port)) as late,
              concurrent.futures.ThreadPoolExecutor(1) as pool):
            late.hold_answers()
            outcome = pool.submit(self.reserve, "G", "G-1", 70, late, seconds=20)
            cluster.wait_until("it is answered", lambda: any(
                frame[3] == DATA_FRAME for _, frame in late.held), PATIENCE_S)
            late.swallows = True
            cluster.wait_until("a second attempt begins", lambda: late.passed["request"] > 1)
            late.pass_answers()
            self.assertEqual(outcome.result(), (DONE, "reserved; the exposure became 70\n"))

    def test_silence_is_unknown_at_the_deadline(self):
        with Failing(None) as server:
            self.expect(self.reserve("F", "F-1", 70, server, seconds=1), UNKNOWN,
                        "unknown.*DEADLINE_EXCEEDED")


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
