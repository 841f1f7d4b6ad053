#!/usr/bin/python3
"""Keys from the shell (get, put, delete, scan, write) and dev-cluster: what is printed, what the exit
codes say, and that a write counts once whatever becomes of its answers."""

# Takes about 40 s.
# Only in CI: it needs several seconds of processor time.

import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import time
import unittest

import cluster
from cluster import run, wait_until
from dev_cluster import FAILED, OK, UNAVAILABLE, UNKNOWN, USAGE, DevCluster, has_read_all, interrupt_pipeline
from metrics import metric


class Shell(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(DevCluster())

    def good(self, *arguments, stdin=None):
        code, out, err = self.cluster.run(*arguments, stdin=stdin)
        self.assertEqual(code, OK, err)
        return out.decode()

    def fails(self, wanted, *arguments):
        code, out, err = self.cluster.run(*arguments)
        self.assertEqual(code, wanted, f"{out}{err}")
        return err

    def test_one_key(self):
        self.assertRegex(self.good("put", "one/key", "a value"), r"^done: version \d+, request id [0-9a-f]{32}\n$")
        self.assertEqual(self.good("get", "one/key"), "a value\n")
        self.assertEqual(self.good("get", "--hex", "6f6e652f6b6579"), "612076616c7565\n")
        self.good("delete", "one/key")
        self.assertIn("no key 'one/key'", self.fails(FAILED, "get", "one/key"))
        self.good("delete", "one/key")

    def test_values_of_any_bytes_come_from_standard_input(self):
        value = bytes(range(256)) * 4
        self.good("put", "bytes/key", "-", stdin=value)
        code, out, _ = self.cluster.run("get", "bytes/key")
        self.assertEqual((code, out), (OK, value + b"\n"))
        self.assertEqual(json.loads(self.good("get", "bytes/key", "--json"))["value_hex"], value.hex())
        self.good("put", "--hex", b"bytes/hex".hex(), "-", stdin=value.hex().encode() + b"\n")
        self.assertEqual(self.good("get", "--hex", b"bytes/hex".hex()), value.hex() + "\n")
        code, _, err = self.cluster.run("put", "bytes/large", "-", stdin=b"x" * (1 << 20) + b"x")
        self.assertEqual(code, USAGE)
        self.assertIn("1048576", err)

    def test_input_that_ctrl_c_has_cut_off_is_not_written(self):
        for command, text in (["put", "cut/key", "-"], b"half a val"), (["shell"], b"put cut/key half"):
            with self.subTest(command):
                process = self.cluster.launch(self, *command)
                process.stdin.write(text)
                wait_until("it waits for more", lambda: has_read_all(process))
                code, err = interrupt_pipeline(process)
                self.assertIn(code, (FAILED, USAGE), err)
                self.assertRegex(err, "[Ii]nterrupted")
                self.fails(FAILED, "get", "cut/key")

    def test_a_value_from_a_file(self):
        path = os.path.join(self.cluster.directory, "value")
        with open(path, "wb") as file:
            file.write(b"a\0b\r\n")
        self.good("put", "file/key", "--value-file", path)
        self.assertEqual(self.good("get", "file/key"), "a\0b\r\n\n")
        self.assertIn("either", self.fails(USAGE, "put", "file/key", "v", "--value-file", path))
        self.assertIn(path + "s: No such file", self.fails(USAGE, "put", "file/key", "--value-file", path + "s"))

    def test_scan(self):
        for i in range(1200):  # more than a page
            if i % 400 == 0:
                parts = [x for j in range(i, i + 400) for x in ("--put", f"scan/{j:04} {j}")]
                self.good("write", *parts)
        rows = self.good("scan", "--prefix", "scan/").splitlines()
        self.assertEqual(rows, [f"scan/{i:04}\t{i}" for i in range(1200)])
        self.assertEqual(self.good("scan", "scan/0003", "scan/0005").split(), ["scan/0003", "3", "scan/0004", "4"])
        self.assertEqual(self.good("scan", "--prefix", "scan/", "--reverse", "--limit", "1100",
                                   "--keys-only").split(), [f"scan/{i:04}" for i in range(1199, 99, -1)])
        row = json.loads(self.good("scan", "scan/0007", "--to-last-key", "--limit", "1", "--json"))
        self.assertEqual((row["key"], row["value"]), ("scan/0007", "7"))
        self.assertIsInstance(row["version"], str, "above 2^53")
        self.assertGreater(int(row["version"]), 1 << 53)
        self.assertEqual(self.good("scan", "--prefix", "scan/00", "--stale", "--limit", "1"), "scan/0000\t0\n")
        self.assertEqual(self.good("scan", "--prefix", "scan/", "--count-only"), "1200\n")
        self.assertEqual(self.good("scan", "scan/1", "scan0", "--count-only", "--json"), '{"count":200}\n')
        self.assertIn("either", self.fails(USAGE, "scan", "a", "--prefix", "b"))

    def test_followers_answer_with_what_was_acknowledged(self):
        with cluster.Cluster(split_keys="near/0600") as c:
            def ask(node, *arguments):
                code, out, err = run([*arguments, "--router", f"127.0.0.1:{node.port}"])
                self.assertEqual(code, OK, err)
                return out

            def followers_have_answered():
                for node in c.nodes:
                    value = str(time.monotonic_ns())
                    ask(c.nodes[0], "put", "key", value)
                    self.assertEqual(ask(node, "get", "key", "--follower"), value + "\n")
                return sum(metric(node, "range_follower_read_rounds_total") > 0 for node in c.nodes) >= 2

            wait_until("two followers have answered", followers_have_answered)
            for i in range(0, 1800, 450):  # more than a page, and two ranges
                ask(c.nodes[0], "write", *[x for j in range(i, i + 450) for x in ("--put", f"near/{j:04} {j}")])
            version = json.loads(ask(c.nodes[0], "get", "near/1799", "--json"))["version"]
            ask(c.nodes[0], "put", "near/1799", "later")
            rows = [f"near/{i:04}\t{i}" for i in range(1799)]
            for node in c.nodes:
                for at, last in ([], "later"), (["--at", "now"], "later"), (["--at", version], "1799"):
                    self.assertEqual(ask(node, "scan", "--prefix", "near/", "--follower", *at).splitlines(),
                                     [*rows, f"near/1799\t{last}"])
        self.assertIn("together", self.fails(USAGE, "get", "key", "--follower", "--stale"))

    def test_an_answer_that_cannot_be_written_is_a_failure(self):
        """A full disk behind the redirection must not look like success; a reader that leaves ends a scan."""
        for i in range(3):
            self.good("write", *[x for j in range(400) for x in ("--put", f"full/{i}/{j:04} {'v' * 100}")])
        for command in (["get", "full/0/0000"], ["scan", "--prefix", "full/"]):
            with open("/dev/full", "wb") as full:
                done = subprocess.run([cluster.BIN, *command, "--router", self.cluster.router], stdout=full,
                                      stderr=subprocess.PIPE, env=cluster.environment(), timeout=60, check=False)
            self.assertEqual(done.returncode, FAILED, command)
            self.assertIn(b"No space left", done.stderr)
        with subprocess.Popen([cluster.BIN, "scan", "--router", self.cluster.router], stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, env=cluster.environment()) as scan:
            scan.stdout.close()
            self.assertEqual(scan.wait(30), FAILED)
            self.assertEqual(scan.stderr.read(), b"", "who left knows it")

    def test_a_write_whose_answer_cannot_be_written_does_not_pass_for_refused(self):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([cluster.BIN, "write", "--add", "mute/n +1", "--router", self.cluster.router],
                                  stdout=full, stderr=subprocess.PIPE, env=cluster.environment(), text=True,
                                  timeout=60, check=False)
        self.assertEqual(done.returncode, UNKNOWN, done.stderr)
        self.assertIn("No space left", done.stderr)
        advice = re.search(r"--request-id \w+", done.stderr)[0].split()
        self.assertRegex(self.good("write", "--add", "mute/n +1", *advice), "^mute/n\t1\ndone by an earlier")

    def test_a_failure_under_a_given_request_id_says_nothing_of_earlier_runs(self):
        nobody = f"127.0.0.1:{cluster.free_port()}"
        for command in ["put", "k", "v"], ["txn"]:
            self.assertEqual(run([*command, "--router", nobody])[0], UNAVAILABLE)
            self.assertEqual(run([*command, "--router", nobody, "--request-id", "mine"])[0], UNKNOWN, command)

    def test_reservations_within_a_limit(self):
        def reserve(number, *options):
            return self.cluster.run("write", "--add", "write/exposure +250000 min 0 max 500000",
                                    "--insert", f"write/reservation/{number} 250000", *options)
        self.assertTrue(reserve(1)[1].startswith(b"write/exposure\t250000\ndone: version "))
        self.assertIn("write/reservation/1: the key to insert already exists", reserve(1)[2])
        self.assertEqual(reserve(2, "--request-id", "two")[0], OK)
        self.assertIn(b"done by an earlier attempt", reserve(2, "--request-id", "two")[1])
        code, out, err = reserve(3)
        self.assertEqual((code, out), (FAILED, b""))
        self.assertIn("nothing was changed", err)
        self.assertIn("it holds 500000", err)
        answer = json.loads(reserve(3, "--json")[1])
        self.assertEqual([answer[k] for k in ("outcome", "refusal", "index", "number")],
                         ["refused", "bound", 0, 500000])
        err = self.fails(FAILED, "write", "--insert", "write/reservation/2 1", "--request-id", "two")
        self.assertIn("request id", err)
        self.assertIn("different", err)
        self.assertEqual(len(self.good("scan", "--prefix", "write/reservation/").splitlines()), 2)

    def test_guards(self):
        version = json.loads(self.good("put", "guard/page", "v1", "--json"))["version"]
        self.good("write", "--guard", f"version guard/page {version}", "--guard", "absent guard/lock",
                  "--put", "guard/lock me", "--put", "guard/page -", stdin=b"v2")
        self.assertEqual(self.good("get", "guard/page"), "v2\n")
        err = self.fails(FAILED, "write", "--guard", f"unchanged guard/ guard0 {version}", "--delete", "guard/lock")
        self.assertIn("a guard does not hold", err)
        self.good("write", "--guard", "equals guard/lock me", "--delete", "guard/lock")

    def test_called_wrongly(self):
        self.assertIn("KEY", self.fails(USAGE, "get"))
        self.assertIn("KEY VALUE", self.fails(USAGE, "put", "k"))
        self.assertIn("--jsn", self.fails(USAGE, "put", "k", "v", "--jsn"))
        self.assertIn("-json", self.fails(USAGE, "put", "k", "-json"))
        self.assertIn("hexadecimal", self.fails(USAGE, "get", "--hex", "xyz"))
        self.assertIn("1 to 10000", self.fails(USAGE, "write"))
        self.assertIn("4096", self.fails(USAGE, "put", "k" * 4097, "v"))
        self.assertIn("64", self.fails(USAGE, "put", "k", "v", "--request-id", "i" * 65))

    def test_a_connection_that_takes_long_is_not_a_refused_one(self):
        with socket.create_server(("127.0.0.1", 0), backlog=0) as deaf, \
                socket.create_connection(deaf.getsockname()):  # fills the backlog
            address = f"127.0.0.1:{deaf.getsockname()[1]}"
            began = time.monotonic()
            code, _, err = run(["get", "k", "--router", address, "--timeout-ms", 4000])
            self.assertGreater(time.monotonic() - began, 4, "it gave up with the kernel")
            began = time.monotonic()
            metrics_code, _, _ = run(["admin", "metrics", "--address", address, "--timeout-ms", 2500])
        self.assertNotEqual(metrics_code, 0)
        self.assertGreater(time.monotonic() - began, 2, "it gave up after its first attempt")
        self.assertEqual(code, UNAVAILABLE)
        self.assertRegex(err, f"no answer from {address} in time")

    def test_the_bench_gives_up_on_a_silent_address_although_it_has_no_deadline(self):
        with socket.create_server(("127.0.0.1", 0)) as deaf:  # only its kernel answers
            address = f"127.0.0.1:{deaf.getsockname()[1]}"
            began = time.monotonic()
            code, _, err = run(["bench", "put", "--router", address])
        self.assertEqual(code, FAILED)
        self.assertRegex(err, f"{address}( in time|: keepalive watchdog timeout)")
        self.assertGreater(time.monotonic() - began, 3, "it gave up after its first attempt")

    def test_a_refused_connection_fails_at_once_with_the_address(self):
        for command in (["get", "k"], ["put", "k", "v"], ["scan"], ["export"], ["txn"], ["bench", "put"],
                        ["bench", "append"], ["bench", "increment"], ["bench", "overload"]):
            deadline = [] if "increment" in command else ["--timeout-ms", cluster.FAR_DEADLINE_MS]
            code, _, err = run([*command, "--router", "127.0.0.1:1", *deadline])
            self.assertEqual(code, FAILED if command[0] == "bench" else UNAVAILABLE, err)
            self.assertIn("127.0.0.1:1", err)
            self.assertIn("refused", err)


class Undecided(unittest.TestCase):
    """The node is frozen while it has a write: sent again with the same id, it counts once."""

    def test_a_write_is_sent_again_until_it_is_decided(self):
        with DevCluster() as dev:
            node = dev.child("node")
            dev.run("put", "n", "0")
            os.kill(node, signal.SIGSTOP)
            write = subprocess.Popen([cluster.BIN, "write", "--add", "n +1", "--router", dev.router,
                                      "--timeout-ms", "16000"], stderr=subprocess.PIPE, stdout=subprocess.PIPE,
                                     text=True, env=cluster.environment(), preexec_fn=cluster._die_with_parent)
            self.assertIn("asking again", write.stderr.readline())
            os.kill(node, signal.SIGCONT)
            out, err = write.communicate(timeout=60)
            self.assertEqual(write.returncode, OK, err)
            self.assertIn("n\t1\n", out)
            self.assertEqual(dev.run("get", "n")[1], b"1\n")

    def test_a_later_attempt_does_not_speak_for_one_that_is_unknown(self):
        with cluster.Cluster(nodes=1) as c:
            self.assertEqual(run(["put", "n", "0", "--router", c.router_address])[0], OK)
            c.nodes[0].pause()
            with subprocess.Popen([cluster.BIN, "put", "n", "1", "--router", c.router_address, "--timeout-ms", "4000"],
                                  stderr=subprocess.PIPE, text=True, env=cluster.environment()) as write:
                self.assertIn("asking again", write.stderr.readline())
                c.router.kill()
                c.nodes[0].kill()
                self.assertEqual(write.wait(30), UNKNOWN)
                self.assertNotIn("othing was changed", write.stderr.read())

    def test_what_stays_unknown_can_be_settled(self):
        with DevCluster() as dev:
            node = dev.child("node")
            dev.run("put", "n", "0")
            os.kill(node, signal.SIGSTOP)
            code, out, err = dev.run("write", "--add", "n +1", "--request-id", "mine", "--timeout-ms", "600")
            self.assertEqual((code, out), (UNKNOWN, b""), err)
            self.assertIn("--request-id mine", err)
            write = subprocess.Popen([cluster.BIN, "put", "m", "1", "--router", dev.router],
                                     stderr=subprocess.PIPE, text=True, env=cluster.environment(),
                                     preexec_fn=cluster._die_with_parent)
            self.assertIn("asking again", write.stderr.readline())
            write.send_signal(signal.SIGINT)
            self.assertEqual(write.wait(10), UNKNOWN, "interrupted, and it may have been done")
            with write.stderr:
                self.assertRegex(write.stderr.read(), "--request-id [0-9a-f]{32}")
            os.kill(node, signal.SIGCONT)
            code, out, err = dev.run("write", "--add", "n +1", "--request-id", "mine")
            self.assertEqual(code, OK, err)
            self.assertEqual(dev.run("get", "n")[1], b"1\n")


class DevClusterItself(unittest.TestCase):
    def test_data_stays_where_it_is_asked_to(self):
        with tempfile.TemporaryDirectory(prefix="flotilla-dev-test-") as directory:
            data = os.path.join(directory, "data")
            with DevCluster("--data-dir", data, "--nodes", "3") as dev:
                self.assertIn("3 nodes", dev.process.log())
                dev.run("put", "k", "v")
                self.assertEqual(dev.process.stop(number=signal.SIGINT), OK)
            code, _, err = run(["dev-cluster", "--data-dir", data, "--nodes", 1, "--port", cluster.free_port()])
            self.assertEqual(code, USAGE)
            self.assertIn("3 nodes", err)
            with DevCluster("--data-dir", data) as dev:
                self.assertIn("3 nodes", dev.process.log())
                self.assertEqual(dev.run("get", "k")[1], b"v\n")
            foreign = os.path.join(directory, "foreign")
            os.makedirs(os.path.join(foreign, "x"))
            code, _, err = run(["dev-cluster", "--data-dir", foreign, "--port", cluster.free_port()])
            self.assertEqual(code, FAILED)
            self.assertIn("not empty", err)

    def test_keep_leaves_the_temporary_directory(self):
        with DevCluster("--keep") as dev:
            self.assertEqual(dev.process.stop(number=signal.SIGINT), OK)
            kept = dev.process.log().split("data and logs are in ")[1].strip()
        self.addCleanup(cluster.shutil.rmtree, kept)
        self.assertIn("node1", os.listdir(kept))

    def test_a_taken_port_is_named(self):
        with DevCluster() as dev:
            code, _, err = run(["dev-cluster", "--port", dev.port])
            self.assertEqual(code, FAILED)
            self.assertIn(f"port {dev.port}", err)
            self.assertIn("--port", err)

    def test_a_process_that_dies_ends_it_with_the_reason(self):
        with DevCluster() as dev:
            os.kill(dev.child("node"), signal.SIGABRT)
            wait_until("dev-cluster ends", lambda: not dev.process.running())
            self.assertEqual(dev.process.wait(), FAILED)
            self.assertIn("node 1 was killed by signal 6", dev.process.log())


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
