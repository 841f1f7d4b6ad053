"""The C, Python, Node and Go clients as programs that obey lines; see tests/clients/README.md."""

import concurrent.futures
import pathlib
import queue
import subprocess
import sys
import threading

import cluster
from go_programs import go_program

ROOT = pathlib.Path(cluster.ROOT)
DRIVERS = {
    "c": [pathlib.Path(cluster.BIN).parents[1] / "tests/clients/c/driver"],
    "python": [sys.executable, "-B", ROOT / "tests/clients/python/driver.py"],
    "node": ["node", ROOT / "tests/clients/node/driver.mjs"],
    "go": [go_program("tests/clients/go/driver")],
}


class Driver:
    def __init__(self, language, addresses, timeout_ms=30000, login=(), standby="", name=""):
        self.language = language
        self.child = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *DRIVERS[language], addresses, str(timeout_ms),
             *login], stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8",
            env={**cluster.environment(), "PYTHONPATH": str(ROOT / "clients/python"),
                 "DRIVER_STANDBY": standby, "DRIVER_NAME": name})
        self.lines = queue.SimpleQueue()
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        with self.child.stdout as lines:
            for line in lines:
                self.lines.put(line.strip())
        self.lines.put("the driver has ended")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.child.stdin.close()
        try:
            assert self.child.wait(20) == 0, f"{self.language} ended with {self.child.returncode}"
        finally:
            self.child.kill()

    def send(self, line):
        print(line, file=self.child.stdin, flush=True)

    def read(self):
        return self.lines.get(timeout=90)

    def ask(self, line):
        self.send(line)
        return self.read()

    def expect(self, line, words="ok"):
        """Returns the rest of the answer."""
        answer = self.ask(line)
        assert f"{answer} ".startswith(f"{words} "), f"{self.language}: {line}: {answer}"
        return answer.removeprefix(words).strip()


def each(scenario, *arguments):
    """Runs it for all languages at once."""
    with concurrent.futures.ThreadPoolExecutor(len(DRIVERS)) as pool:
        return list(pool.map(scenario, *arguments))
