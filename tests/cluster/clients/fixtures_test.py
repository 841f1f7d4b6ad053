#!/usr/bin/python3
"""The throw-away clusters of flotilla.testing and flotilla-client/testing."""

# Takes about 25 s.

import contextlib
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest

import cluster

ROOT = pathlib.Path(cluster.ROOT)

# Each program prints what its new cluster held, and the address. Then it reads how to end.
PYTHON = """
import os, sys
from flotilla.testing import TemporaryCluster
with TemporaryCluster(timeout=float(sys.argv[1])) as cluster:
    db = cluster.client()
    print(db.get("k") or "empty", cluster.address, flush=True)
    db.put("k", "v")
    directory = cluster.directory
    assert (directory / "router.log").exists()
    if input() == "forget":
        os._exit(0)
assert not directory.parent.exists()
"""
NODE = """
import assert from "node:assert";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { TemporaryCluster } from "flotilla-client/testing";
const cluster = await TemporaryCluster.start({ timeoutMs: 1000 * Number(process.argv[1]) });
const db = cluster.client();
console.log(await db.get("k") ?? "empty", cluster.address);
await db.put("k", "v");
assert(existsSync(`${cluster.directory}/router.log`));
if (String(await once(process.stdin, "data")) === "forget\\n") {
  db.close();
} else {
  await Promise.all([cluster.stop(), cluster.stop()]);
  assert(!existsSync(cluster.directory));
}
"""


class Fixture:
    """What holds in both languages."""

    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="a b'")))
        self.temporary = self.home / "tmp"
        self.temporary.mkdir()
        (self.home / "node_modules").mkdir()
        (self.home / "node_modules/flotilla-client").symlink_to(ROOT / "clients/node")

    def launch(self, timeout_s=60, command=None, **variables):
        """The settings for a real cluster must reach neither the servers nor the client."""
        runner = self.enterContext(subprocess.Popen(
            command or [*self.command, str(timeout_s)], cwd=self.home, text=True, process_group=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={**os.environ, "PYTHONPATH": f"{ROOT}/clients/python", "TMPDIR": self.temporary,
                 "FLOTILLA_CERTS_DIR": self.home / "absent", "FLOTILLA_SECURE": "true",
                 **variables}))
        self.addCleanup(runner.kill)
        return runner

    def address_of(self, runner):
        line = runner.stdout.readline()
        self.assertRegex(line, "^empty ", line or runner.stderr.read())
        return line.split()[1]

    def end(self, runner, how="stop"):
        _, complaints = runner.communicate(f"{how}\n", timeout=60)
        self.assertEqual(runner.returncode, 0, complaints)

    def complaint_of(self, runner):
        _, complaints = runner.communicate(timeout=60)
        self.assertIn("StartFailed", complaints)
        self.assertEqual(self.remains(), [])
        return complaints

    def remains(self):
        found = list(self.temporary.iterdir())
        for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):  # it has ended meanwhile
                if bytes(self.temporary) in path.read_bytes():
                    found.append(path)
        return found

    def stand_in(self, script):
        path = self.home / "flotilla"
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)
        return path

    def run_guide(self, language, name, *command):
        guide = (ROOT / "docs/testing-your-program.md").read_text()
        (self.home / name).write_text(re.search(f"```{language}\n(.*?)```", guide, re.DOTALL)[1])
        self.end(self.launch(command=[*command, name]))
        self.assertEqual(self.remains(), [])

    def test_clusters_run_side_by_side_and_leave_nothing(self):
        runners = [self.launch(), self.launch()]
        self.assertEqual(len({self.address_of(runner) for runner in runners}), 2)
        for runner in runners:
            self.end(runner)
        self.assertEqual(self.remains(), [])

    def test_a_runner_that_forgets_it_exits_and_leaves_nothing(self):
        runner = self.launch()
        self.address_of(runner)
        self.end(runner, "forget")
        cluster.wait_until("nothing remains", lambda: not self.remains())

    def test_a_killed_runner_leaves_nothing(self):
        for moment in "*/data/placement.log", "*/ready":
            runner = self.launch()
            cluster.wait_until(moment, lambda: list(self.temporary.glob(moment)))
            os.killpg(runner.pid, signal.SIGKILL)
            cluster.wait_until("nothing remains", lambda: not self.remains())

    def test_a_failed_start_is_repeated_with_the_program_on_the_path(self):
        self.stand_in(f'mkdir tried && exit 1\nexec {shlex.quote(cluster.BIN)} "$@"')
        runner = self.launch(FLOTILLA_BIN="", PATH=f"{self.home}:{os.environ['PATH']}")
        self.address_of(runner)
        self.end(runner)
        self.assertTrue((self.home / "tried").exists())

    def test_failures_are_explained(self):
        self.assertIn("release archive", self.complaint_of(self.launch(FLOTILLA_BIN="./absent")))
        broken = self.stand_in("echo the disk is full >&2; exit 1")
        self.assertIn("the disk is full", self.complaint_of(self.launch(FLOTILLA_BIN=broken)))
        silent = self.stand_in("exec sleep 100")
        self.assertIn("a longer timeout", self.complaint_of(self.launch(0.2, FLOTILLA_BIN=silent)))


class Python(Fixture, unittest.TestCase):
    command = [sys.executable, "-B", "-c", PYTHON]

    def test_the_guide_runs(self):
        self.run_guide("python", "guide.py", sys.executable, "-B", "-m", "unittest")

    def test_a_forked_child_neither_stops_nor_keeps_the_cluster(self):
        self.end(self.launch(command=[sys.executable, "-B", "-c", """if True:
            import asyncio, os, sys
            from flotilla.testing import TemporaryCluster

            async def write():
                async with cluster.async_client() as db:
                    await db.put("k", "v")

            with TemporaryCluster(nodes=3) as cluster:
                if os.fork() == 0:
                    sys.exit()
                os.wait()
                parent_ended, parent_lives = os.pipe()
                if os.fork() == 0:
                    os.close(parent_lives)
                    os._exit(len(os.read(parent_ended, 1)))
                asyncio.run(write())"""]))
        self.assertEqual(self.remains(), [])


class Node(Fixture, unittest.TestCase):
    command = ["node", "--input-type=module", "-e", NODE]

    def test_the_guide_runs(self):
        self.run_guide("ts", "guide.mjs", "node")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
