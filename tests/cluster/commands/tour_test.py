#!/usr/bin/python3
"""The first steps of the README and of docs/getting-started.md: each command is run as it is printed
and must succeed. Only the environment differs: other ports, so that a cluster of the machine's
owner is not in the way, and a rate for the loads."""

import contextlib
import os
import re
import subprocess
import sys
import tempfile
import unittest

import cluster
from cluster import wait_until


def blocks(title):
    """The commands of the section, a list of shell texts."""
    with open(os.path.join(cluster.ROOT, "docs/getting-started.md"), encoding="utf-8") as file:
        section = file.read().split(f"\n## {title}\n")[1].split("\n## ")[0]
    return re.findall(r"```sh\n(.*?)```", section, re.DOTALL)


def readme():
    with open(os.path.join(cluster.ROOT, "README.md"), encoding="utf-8") as file:
        return file.read()


class Tour(unittest.TestCase):
    def setUp(self):
        self.directory = directory = self.enterContext(tempfile.TemporaryDirectory(prefix="flotilla-tour-test-"))
        os.symlink(cluster.BIN, os.path.join(directory, "flotilla"))
        port = cluster.free_port()
        self.environment = {
            **cluster.environment(), "PATH": f"{directory}:{os.environ['PATH']}", "TMPDIR": directory,
            "HOME": directory, "FLOTILLA_INSECURE": "false", "FLOTILLA_PORT": str(port),
            "FLOTILLA_ROUTER": f"127.0.0.1:{port}", "FLOTILLA_PLACEMENT": f"127.0.0.1:{port + 1}",
            "FLOTILLA_RATE": "300", "FLOTILLA_BURST": "60"}

    @contextlib.contextmanager
    def terminal(self, name, text, ready="Ctrl-C stops it"):
        """Runs a server until the block is left."""
        server = cluster.Process(name, self.directory, [])
        with open(server.log_path, "ab") as log:
            server.child = subprocess.Popen(["bash", "-c", text.replace("flotilla ", "exec flotilla ")],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment,
                                            cwd=cluster.ROOT, preexec_fn=cluster._die_with_parent)
        try:
            wait_until(f"{name} says that it is ready", lambda: ready in server.log())
            yield
            self.assertEqual(server.stop(number=cluster.signal.SIGINT), 0, server.tail())
        finally:
            if server.child:
                print(server.tail())
                server.kill()

    def test_with_tls(self):
        start, client, node = blocks("Turn on TLS")
        with self.terminal("first", start):
            self.assertIn("user:root: current", self.run_block(client))
            with self.terminal("node", node, ready="ready node=2"):
                pass
        with self.terminal("again", start.replace(" --secure", "")):
            self.run_block("! flotilla get greeting --timeout-ms 1000")
            self.assertIn("hello, root", self.run_block("flotilla get greeting --certs-dir ~/*/certs/root"))

    def test_the_reservation_of_the_readme(self):
        """bindings_test.py checks that the README prints this program."""
        reservation = f"PYTHONPATH=clients/python {sys.executable} -B examples/harbor_point.py"
        with self.terminal("dev-cluster", "flotilla dev-cluster"):
            for _ in range(2):
                self.assertEqual("reserved; the exposure became 250000\n", self.run_block(reservation))
            self.assertIn("250000", self.run_block("flotilla get issuer/MUNI-77/reservation/R-88421"))

    def test_the_transaction_of_the_readme(self):
        program = "".join(re.findall(r"```python\n(.*?)```", readme(), re.DOTALL))
        with self.terminal("dev-cluster", "flotilla dev-cluster"):
            for result in "cancelled", "no such reservation":
                output = self.run_block(f"PYTHONPATH=clients/python {sys.executable} -B <<'END'\n{program}END")
                self.assertEqual(result, output.splitlines()[-1])
                self.assertEqual("0\n", self.run_block("flotilla get issuer/MUNI-77/exposure"))

    def test_the_commands_of_the_readme(self):
        """Isolation may wait for half a minute, so hot_issuer_page_test.py has that command."""
        commands = ["cd\n", *re.findall(r"^\$ (?!flotilla admin isolate)(.*\n)", readme(), re.MULTILINE)]
        with self.terminal("dev-cluster", "flotilla dev-cluster --nodes 3"):
            output = self.run_block("".join(commands))
        self.assertRegex(output, r"done: (version \d+)\ndone by an earlier attempt: \1\n")
        self.assertIn('"lost":0,"doubled":0,"overbooked":0', output)
        self.assertIn("has a folder for each of 3 hosts", output)
        self.assertIn('"start":"issuer/"', output)
        self.assertIn('"leader_node":2', output)

    def test_writing_and_reading(self):
        texts = blocks("Write and read")
        self.assertEqual("flotilla dev-cluster\n", texts[0])
        with self.terminal("dev-cluster", texts[0]):
            outputs = [self.run_block(text) for text in texts[1:]]
        self.assertEqual([n for n in os.listdir(self.directory) if n.startswith("flotilla-dev")], [], "data is left")
        self.assertIn("\nhello, world\n", outputs[0])
        self.assertIn("done by an earlier attempt", outputs[1])
        self.assertIn("issuer/MUNI-77/exposure\t250000\n", outputs[1])
        self.assertIn('"lost":0,"doubled":0,"overbooked":0', outputs[2])
        self.assertRegex(outputs[2], r"MOST WRITTEN KEYS.*\n *\d+% issuer/MUNI-77/\n")

    def run_block(self, text):
        done = subprocess.run(["bash", "-e", "-c", text], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              env=self.environment, cwd=cluster.ROOT, timeout=120, check=False,
                              preexec_fn=cluster._die_with_parent)
        self.assertEqual(done.returncode, 0, f"{text}\n{done.stdout}{done.stderr}")
        return done.stdout


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
