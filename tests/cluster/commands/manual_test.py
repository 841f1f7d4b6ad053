#!/usr/bin/python3
"""The programs of the tutorial, the recipes and the pages on programming run as they are printed,
on other ports. A comment behind a `print` is the line that it must print."""

# Takes about 20 s.
# Only in CI: it needs ten seconds of processor time or more.

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

import cluster

ROOT = pathlib.Path(cluster.ROOT)
PYTHON_PAGES = ("clients writing retries reading transactions journals leases recipes "
                "ledger/README grpc").split()
SHELL_PAGES = "concepts choosing command-line".split()
# As if the program were pasted at Python's prompt, where only a blank line ends a block.
PASTE = """
import code, sys
sys.displayhook = lambda value: None
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(1))
console = code.InteractiveConsole()
for line in sys.stdin.read().split("\\n"):
    console.push(line)
"""


def blocks(page, language):
    text = (ROOT / "docs" / f"{page}.md").read_text()
    found = re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)
    assert found, f"{page}.md has no {language}"
    return found


class Manual(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "bin").mkdir()
        (self.home / "bin/flotilla").symlink_to(os.path.abspath(cluster.BIN))
        self.environment = {
            **cluster.environment(), "PATH": f"{self.home}/bin:{os.environ['PATH']}",
            "PYTHONPATH": f"{ROOT}/clients/python", "FLOTILLA_TIMEOUT_MS": "60000"}

    def execute(self, *command, stdin=""):
        """Servers that the command leaves behind are in its group, which ends with the test."""
        with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as err:
            child = subprocess.Popen(command, cwd=self.home, env=self.environment, text=True,
                                     stdin=subprocess.PIPE, stdout=out, stderr=err, process_group=0)
            self.addCleanup(self.end_group, child.pid)
            child.communicate(stdin, timeout=240)
            out.seek(0)
            err.seek(0)
            printed, errors = out.read(), err.read()
        self.assertEqual(child.returncode, 0, printed + errors)
        return printed

    @staticmethod
    def end_group(leader):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(leader, signal.SIGKILL)

    def python(self, program, runner="import sys; exec(sys.stdin.read())"):
        printed = self.execute(sys.executable, "-B", "-c", runner, stdin=program)
        expected = re.findall(r"\bprint\b.*?\)  # (.*)", program)
        self.assertTrue(expected)
        self.assertEqual(printed.splitlines(), expected)

    @contextlib.contextmanager
    def empty_cluster(self):
        with cluster.Cluster(nodes=1, ranges=1) as servers:
            self.environment.update(FLOTILLA_ROUTER=servers.router_address,
                                    FLOTILLA_PLACEMENT=servers.placement_address)
            yield servers

    def test_the_tutorial(self):
        ports = {port: str(cluster.free_port()) for port in ("7001", "7101", "7102", "7103")}
        self.environment["FLOTILLA_PLACEMENT"] = f"127.0.0.1:{ports['7001']}"
        self.environment.update({f"PORT{n}": ports[f"710{n}"] for n in (1, 2, 3)})

        def moved(text):
            text = text.replace("710$n", "$(printenv PORT$n)")
            return re.sub(r"(?<=:)7\d0\d\b", lambda port: ports[port[0]], text)

        start, restart = map(moved, blocks("tutorial", "sh"))
        self.execute("bash", "-e", "-c", start)
        self.python(moved("\n".join(blocks("tutorial", "python"))), PASTE)
        self.execute("bash", "-e", "-c", restart)

    def test_pages_in_python(self):
        cluster.generated_client(self.home, "kv")
        self.environment["PYTHONPATH"] = f"{self.home}/generated:{ROOT}/clients/python"
        for page in PYTHON_PAGES:
            with self.subTest(page), self.empty_cluster() as servers:
                program = "\n".join(blocks(page, "python"))
                self.python(program.replace("127.0.0.1:7000", servers.router_address))

    def test_pages_in_the_shell(self):
        for page in SHELL_PAGES:
            with self.subTest(page), self.empty_cluster():
                printed = self.execute("bash", "-e", "-c", "".join(blocks(page, "sh")))
                self.assertTrue(printed)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
