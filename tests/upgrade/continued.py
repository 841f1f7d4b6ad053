"""The scenario `continued`: leases, holds, backups and feeds pass between a release and this build.
"""

import contextlib
import os
import sys
from unittest import mock

import cluster
from backups import PATIENCE_S, Backup, stored_rows
from standbys import Standby

sys.path.append(f"{cluster.ROOT}/tests/releases")
import copies  # noqa: E402
import timers  # noqa: E402


def commands_of(program):
    return mock.patch.object(cluster, "BIN", program)


class Continued:
    def __init__(self, options):
        self.old, self.new = options.release, cluster.BIN
        with commands_of(self.old):
            self.c = cluster.Cluster(nodes=3, split_keys="m", secure=False)
        self.feed = self.c.path(copies.FEED_FILES)
        self.backups = copies.backups_of(self.c)
        self.opened = None

    def begin(self):
        with commands_of(self.old):
            self.opened = timers.leave_open(self.c)
            for backup in self.backups:
                copies.run_backup(self.c, backup)
            copies.run_feeds(self.c, self.feed)

    def roll(self, processes, program):
        """Returns the changes that it made between the restarts."""
        changes = []
        for process in processes:
            changes += copies.make_changes(self.c, process.name)
            assert process.stop(PATIENCE_S) == 0, process.tail()
            process.program = program
            process.start(PATIENCE_S)
            self.c.wait_led(PATIENCE_S)
        return changes

    def continue_with(self, program, changes):
        with commands_of(program):
            timers.expect_open(self.c, self.opened)
            copies.continue_feeds(self.c, self.feed, changes)
            for backup in self.backups:
                copies.continue_backup(self.c, backup)

    def expect_restored(self, program, backup, version):
        rows = stored_rows(self.c, version)
        with commands_of(program), cluster.Cluster(nodes=1, ranges=1, secure=False) as empty:
            backup.restore(empty, "--at", version)
            assert stored_rows(empty) == rows
            timers.settle(empty, self.opened)

    def expect_closed_to_the_release(self, primary):
        """Its agent runs during the promotion, and is then started again."""
        backup = Backup(primary.path("followed"))
        with commands_of(self.old):
            agent = backup.agent(primary, "--continuous", "--interval", "100ms")
        with cluster.Cluster(nodes=1, ranges=1, secure=False) as c, contextlib.ExitStack() as stack:
            standby = Standby(c, backup)
            follower = standby.follower()
            for process in agent, follower:
                stack.callback(lambda process=process: process.running() and process.kill())
            backup.wait_restorable(agent.launch())
            standby.wait_moment(follower.launch())
            standby.promote("--replace-primary")
            manifests = set(os.listdir(f"{backup.url}/manifest"))
            assert agent.wait(PATIENCE_S) == 1, agent.tail()
            assert agent.launch().wait(PATIENCE_S) == 1, agent.tail()
            assert set(os.listdir(f"{backup.url}/manifest")) == manifests
            assert backup.newest() == int(standby.promote()["moment_version"])

    def run(self):
        plain, encrypted = self.backups
        with self.c as c:
            self.begin()
            changes = self.roll(c.processes(), self.new)
            self.continue_with(self.new, changes)
            yield "the new binary finds the leases and holds, and continues backups and feeds"

            self.expect_restored(self.old, plain, int(changes[len(changes) // 2][2]))
            self.continue_with(self.old, self.roll(reversed(c.processes()), self.old))
            yield "the release restores and continues what the new binary has added"

            changes = self.roll(reversed(c.processes()), self.new)
            finalize = ["admin", "upgrade", "finalize", "--placement", c.placement_address]
            cluster.wait_until("finalize succeeds", lambda: cluster.run(finalize)[0] == 0,
                               PATIENCE_S, 0.2)
            self.continue_with(self.new, changes + copies.make_changes(c, "final"))
            self.expect_restored(self.new, encrypted, encrypted.newest())
            timers.settle(c, self.opened)
            yield "after finalizing, the backup of both binaries restores, and the holds settle"

        with commands_of(self.old):
            primary = cluster.Cluster(nodes=1, ranges=1, secure=False)
        with primary:
            self.expect_closed_to_the_release(primary)
            yield "the release's agent adds nothing to a backup that a promotion has closed"
