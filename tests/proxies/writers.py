"""Runs the writers of tests/clients/README.md, and keeps what they say."""

import collections
import contextlib
import pathlib
import subprocess
import sys
import threading
import time

import cluster
from go_programs import go_program

CLIENTS = pathlib.Path(cluster.ROOT, "tests/clients")
COMMANDS = {
    "C": [pathlib.Path(cluster.BIN).parents[1] / "tests/clients/c/writer"],
    "Python": [sys.executable, "-B", CLIENTS / "python/writer.py"],
    "TypeScript": ["node", CLIENTS / "node/writer.mjs"],
    "Go": [go_program("tests/clients/go/writer")],
}
PAUSE_S = 0.2
Line = collections.namedtuple("Line", "at word number text")


def launch(command, address, **pipes):
    return subprocess.Popen(
        ["setpriv", "--pdeathsig", "KILL", *command], stdout=subprocess.PIPE, text=True,
        env={**cluster.environment(), "FLOTILLA_ROUTER": address}, **pipes)


class Writer:
    def __init__(self, name, address):
        self.name, self.lines = name, []
        self.child = launch([*COMMANDS[name], str(PAUSE_S)], address)
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        for line in self.child.stdout:
            word, number, text = f"{line.strip()}  ".split(" ", 2)
            self.lines.append(Line(time.monotonic(), word, number, text.strip()))

    def errors(self):
        return [line[1:] for line in self.lines if line.word not in ("done", "event")]

    def recoveries_s(self, since, ignored_s=0):
        """How soon each kind of call has worked after that moment, as far as it has."""
        found = {}
        for at, word, number, _ in list(self.lines):
            if at > since + ignored_s and word in ("done", "event"):
                kind = "watch" if word == "event" else "write" if int(number) % 3 else "transaction"
                found.setdefault(kind, round(at - since, 1))
        return found


def wait_working(writers, since, ignored_s=0):
    try:
        cluster.wait_until("all clients write, transact and watch", lambda: all(
            len(each.recoveries_s(since, ignored_s)) == 3 for each in writers), 40, 0.2)
    except AssertionError as error:
        raise AssertionError(error, [(each.name, each.recoveries_s(since, ignored_s),
                                      each.errors()[-2:]) for each in writers]) from None


@contextlib.contextmanager
def writing(address):
    writers = [Writer(name, address) for name in COMMANDS]
    try:
        wait_working(writers, 0)
        yield writers
    finally:
        for each in writers:
            each.child.kill()
            each.child.wait()
