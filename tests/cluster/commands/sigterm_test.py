#!/usr/bin/python3
"""SIGTERM ends every long command, whatever that waits for, and its work can be resumed."""

# Takes about 30 s.

import contextlib
import fcntl
import json
import os
import pathlib
import select
import shlex
import signal
import subprocess
import time
import unittest
from collections.abc import Callable, Sequence
from typing import Any

import cluster
import s3_mock
from backups import PATIENCE_S, Backup
from cluster import Cluster, wait_until

# Time is counted in the test's own pauses, so that a stall is only one of them. These add up to
# half of the 20 s that a backup or a feed waits after SIGINT; other waits here have no end.
PAUSE_S, PAUSES_MAX = 0.1, 100
ROWS = 200
ROUTER = "--router {router} --timeout-ms 600000"
PLACEMENT = "--placement {placement}"
STORE = "s3://b/books --s3-endpoint {endpoint}"

AT_A_FULL_PIPE = [
    f"export --to - {ROUTER}",
    f"scan {ROUTER}",
    f"watch --prefix row/ --after {{start}} {ROUTER}",
    f"feed run piped --scan --to - {PLACEMENT}",
    "help backup run",
]
AT_A_SLOW_STORE = [
    f"backup run --to {STORE} {PLACEMENT}",
    f"backup run --continuous --to {STORE} {PLACEMENT}",
    f"backup verify --from {STORE}",
    f"backup prune --keep 7d --from {STORE}",
    f"restore --from {STORE} --prefix row/ --into copy/ {PLACEMENT}",
    f"standby follow --from {STORE} {PLACEMENT}",
    f"feed run stored --scan --to s3://b/feed --s3-endpoint {{endpoint}} {PLACEMENT}",
    f"ledger archive --prefix row/ --until -1s --to s3://b/old --s3-endpoint {{endpoint}} {ROUTER}",
]
AT_A_FROZEN_CLUSTER = [
    f"export --to {{directory}}/all.jsonl {ROUTER}",
    f"import {{directory}}/rows.jsonl {ROUTER}",
    f"delete-span --prefix none/ {ROUTER}",
    f"watch --prefix row/ {ROUTER}",
    f"ledger check shop {ROUTER}",
    f"ledger entries shop ada {ROUTER}",
    f"ledger import shop {{directory}}/legs.csv --currency EUR {ROUTER}",
    f"lock {ROUTER} job -- true",
    f"elect boss me {ROUTER}",
    f"backup run --continuous --to {{directory}}/backup {PLACEMENT}",
    f"feed run frozen --to {{directory}}/feed {PLACEMENT}",
    f"top {PLACEMENT}",
    f"admin status --watch {PLACEMENT}",
    "bench put --duration-s 600 --router {router}",
    "bench payments --duration-s 600 --router {router}",
    "bench raft --duration-ms 600000",
]


class Store(s3_mock.Server):  # type: ignore[misc]
    """It answers nothing while its `lock` is held."""
    connections = 0

    def process_request(self, *arguments: Any) -> None:
        self.connections += 1
        super().process_request(*arguments)


def has_begun(process: subprocess.Popen[bytes]) -> bool:
    """It has read its arguments: it has a socket, or has used a tenth of a second."""
    own = pathlib.Path(f"/proc/{process.pid}")
    with contextlib.suppress(OSError):  # a descriptor was closed meanwhile
        if any(os.readlink(path).startswith("socket:") for path in own.glob("fd/*")):
            return True
    ticks = int((own / "stat").read_text().split()[13])
    return ticks > os.sysconf("SC_CLK_TCK") / 10


class Sigterm(unittest.TestCase):
    c: Any
    store: Store
    names: dict[str, object]

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = c = cls.enterClassContext(Cluster(nodes=1, ranges=2))
        cls.store = cls.enterClassContext(Store())
        directory = pathlib.Path(c.directory)
        (directory / "rows.jsonl").write_text("".join(
            json.dumps({"key": f"row/{number}", "value": "v" * 1000}) + "\n"
            for number in range(ROWS)))
        (directory / "legs.csv").write_text(
            "id,time,account,amount\nt,2025-01-01,ada,1.00\nt,2025-01-01,bank,-1.00\n")
        cls.names = {"router": c.router_address, "placement": c.placement_address,
                     "directory": directory, "endpoint": cls.store.endpoint}
        cls.names["start"] = json.loads(cls.finish(f"put start now --json {ROUTER}"))["version"]
        cls.finish(f"import {{directory}}/rows.jsonl {ROUTER}")

    @classmethod
    def launch(cls, line: str, **streams: Any) -> subprocess.Popen[bytes]:
        process = cls.enterClassContext(subprocess.Popen(
            [cluster.BIN, *shlex.split(line.format(**cls.names))],
            env={**cluster.environment(), "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"},
            **{"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, **streams}))
        cls.addClassCleanup(process.kill)
        return process

    @classmethod
    def finish(cls, line: str) -> bytes:
        process = cls.launch(line, stdout=subprocess.PIPE)
        output, _ = process.communicate(timeout=PATIENCE_S)
        assert process.returncode == 0, line
        return output

    def expect_ends(self, processes: Sequence[subprocess.Popen[bytes]]) -> None:
        for process in processes:
            process.terminate()
        for _ in range(PAUSES_MAX):
            if all(process.poll() is not None for process in processes):
                break
            time.sleep(PAUSE_S)
        self.assertEqual([process.args for process in processes if process.poll() is None], [])
        for process in processes:  # It has neither crashed nor refused its arguments.
            self.assertIn(process.returncode, (0, 1, 3, 4, -signal.SIGTERM), process.args)

    def launch_and_wait(self, line: str, is_stuck: Callable[[subprocess.Popen[bytes]], bool],
                        **streams: Any) -> subprocess.Popen[bytes]:
        process = self.launch(line, **streams)
        wait_until(f"`{line}` waits", lambda: process.poll() is not None or is_stuck(process),
                   PATIENCE_S)
        return process

    def launch_at_full_pipe(self, line: str) -> subprocess.Popen[bytes]:
        """Standard error goes there too, so the command's last words find no room either."""
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, writer)
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
        return self.launch_and_wait(line, lambda _: not select.select([], [writer], [], 0)[1],
                                    stdout=writer, stderr=writer)

    def test_a_full_pipe(self) -> None:
        self.expect_ends([self.launch_at_full_pipe(line) for line in AT_A_FULL_PIPE])
        lines = self.finish(f"feed run piped --scan --once --to - {PLACEMENT}").splitlines()
        keys = {json.loads(line).get("key") for line in lines}
        self.assertLessEqual({f"row/{number}" for number in range(ROWS)}, keys)

    def launch_at_store(self, line: str) -> subprocess.Popen[bytes]:
        before = self.store.connections
        return self.launch_and_wait(line, lambda _: self.store.connections > before)

    def test_a_slow_store(self) -> None:
        with self.store.lock:
            self.expect_ends([self.launch_at_store(line) for line in AT_A_SLOW_STORE])
        self.finish(f"backup run --to {STORE} {PLACEMENT}")
        self.finish(f"backup verify --from {STORE}")

    def test_a_backup_keeps_its_time_through_a_pause_of_the_store(self) -> None:
        store = "s3://b/paused --s3-endpoint {endpoint}"
        agent = self.launch(f"backup run --continuous --interval 1s --to {store} {PLACEMENT}",
                            stdout=subprocess.PIPE)
        assert agent.stdout and b"restorable" in agent.stdout.readline()
        with self.store.lock:
            version = json.loads(self.finish(f"put last write --json {ROUTER}"))["version"]
            agent.terminate()
            with self.assertRaises(subprocess.TimeoutExpired):
                agent.wait(2)
        self.assertEqual(agent.wait(PATIENCE_S), 0)
        window, = json.loads(self.finish(f"backup list --json --from {store}"))["windows"]
        self.assertGreaterEqual(int(window["last_version"]), int(version))

    def test_a_feed_keeps_its_time_while_a_slow_reader_reads(self) -> None:
        """The one transaction takes longer than a feed may stand still."""
        self.finish(f"feed run slow --ordered --prefix slow/ --once --to - {PLACEMENT}")
        puts = " ".join(f"--put 'slow/{number} {'v' * 2000}'" for number in range(70))
        self.finish(f"write {puts} {ROUTER}")
        feed = self.launch(f"feed run slow --ordered --prefix slow/ --to - {PLACEMENT}",
                           stdout=subprocess.PIPE)
        assert feed.stdout
        changes = (line for line in feed.stdout if "key" in json.loads(line))
        next(changes)
        feed.terminate()
        count = 1
        for _ in changes:
            count += 1
            time.sleep(PAUSE_S)
        self.assertEqual((feed.wait(PATIENCE_S), count), (0, 70))

    def test_a_frozen_cluster(self) -> None:
        backup = Backup(self.c.path("running"))
        agent = backup.agent(self.c, "--continuous").launch()
        self.addCleanup(agent.kill)
        backup.wait_restorable(agent)
        holder = self.launch(f"elect chief me --ttl 10m {ROUTER}", stdout=subprocess.PIPE)
        assert holder.stdout and holder.stdout.readline()
        with contextlib.ExitStack() as frozen:
            for server in self.c.processes():
                server.pause()
                frozen.callback(server.resume)
            self.expect_ends([agent.child, holder, *(
                self.launch_and_wait(line, has_begun) for line in AT_A_FROZEN_CLUSTER)])
        self.assertEqual(backup.agent(self.c, "--take-over").launch().wait(PATIENCE_S), 0)

    def test_a_lock_is_kept_until_its_command_has_stopped(self) -> None:
        script = ("trap 'echo stopping; read line; exit 7' TERM; echo ready; "
                  "while :; do sleep 0.1; done")
        lock = self.launch(f'lock --ttl 10m {ROUTER} slow -- sh -c "{script}"',
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert lock.stdin and lock.stdout and lock.stdout.readline() == b"ready\n"
        lock.terminate()
        self.assertEqual(lock.stdout.readline(), b"stopping\n")
        with self.assertRaises(subprocess.TimeoutExpired):
            lock.wait(2.5)
        self.finish(f"get slow {ROUTER}")
        lock.stdin.close()
        self.assertIn(lock.wait(PATIENCE_S), (7, -signal.SIGTERM))


if __name__ == "__main__":
    unittest.main()
