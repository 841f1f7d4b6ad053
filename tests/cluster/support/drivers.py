"""The C, Python, Node and Go clients as programs that obey lines; see tests/clients/README.md."""

import concurrent.futures
import json
import pathlib
import queue
import subprocess
import sys
import threading
import unittest

import cluster
from go_programs import go_program

ROOT = pathlib.Path(cluster.ROOT)
DRIVERS = {
    "c": [pathlib.Path(cluster.BIN).parents[1] / "tests/clients/c/driver"],
    "python": [sys.executable, "-B", ROOT / "tests/clients/python/driver.py"],
    "node": ["node", ROOT / "tests/clients/node/driver.mjs"],
    "go": [go_program("tests/clients/go/driver")],
}
ENDED = "the driver has ended"
# These programs cost more to start than most scenarios, so each makes one client after another.
_idle = {"python": queue.SimpleQueue(), "node": queue.SimpleQueue()}
# Linux kills a program when the thread that has started it ends. This thread lasts.
_starter = concurrent.futures.ThreadPoolExecutor(1)


class _Program:
    def __init__(self, language, arguments, environment):
        self.language = language
        self.child = _starter.submit(
            subprocess.Popen, ["setpriv", "--pdeathsig", "KILL", *DRIVERS[language], *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8",
            env=environment).result()
        self.lines = queue.SimpleQueue()
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        with self.child.stdout as lines:
            for line in lines:
                self.lines.put(line.strip())
        self.lines.put(ENDED)

    def end(self):
        self.child.stdin.close()
        try:
            assert self.child.wait(20) == 0, f"{self.language} ended with {self.child.returncode}"
        finally:
            self.child.kill()


def _end_idle_programs():
    for programs in _idle.values():
        while not programs.empty():
            programs.get().end()


unittest.addModuleCleanup(_end_idle_programs)


class Driver:
    """A new client."""

    def __init__(self, language, addresses, timeout_ms=30000, login=(), standby="", name=""):
        self.language = language
        arguments = [addresses, str(timeout_ms), *map(str, login)]
        environment = {**cluster.environment(), "PYTHONPATH": str(ROOT / "clients/python"),
                       "DRIVER_STANDBY": standby, "DRIVER_NAME": name}
        try:
            self.program = _idle[language].get_nowait()
        except (KeyError, queue.Empty):
            self.program = _Program(language, arguments, environment)
        else:
            self.send(json.dumps([arguments, environment]))
        self.lines = self.program.lines

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        if failure or self.language not in _idle:
            self.program.end()
            return
        self.send("close")
        while (line := self.lines.get(timeout=20)) != "closed":
            assert line != ENDED, f"{self.language} ended with {self.program.child.wait()}"
        _idle[self.language].put(self.program)

    def send(self, line):
        print(line, file=self.program.child.stdin, flush=True)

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
