#!/usr/bin/python3
"""A stopped cluster of an old release is migrated in bad circumstances too."""

# Takes about 25 s.
# Only in CI: it needs several seconds of processor time.

import shutil
import sys
import unittest

import cluster
import zones

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import copies
    import lagging
    import stored
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

OLDEST = 10


def version_of(servers):
    return servers.admin("upgrade", "status")["cluster_version"]


class Migration(unittest.TestCase):
    def expect_whole(self, servers, contents):
        self.assertEqual(version_of(servers), OLDEST)
        rows = stored.Client(servers).rows(contents.get("end", "").encode())
        self.assertEqual(rows, contents["rows"])
        self.assertEqual(stored.answers(servers, contents["requests"]), contents["answers"])

    def test_without_a_member(self):
        if not has_namespace:
            self.skipTest("the members need their stored ports")
        with lagging.unpacked("placement") as (servers, contents):
            absent, *members = servers.members  # the one that lags is needed for the majority
            for process in members:
                process.launch()
            for process in members:
                process.wait_ready()
            for process in *servers.nodes, servers.router:
                process.start()
            self.expect_whole(servers, contents)
            absent.start()
            cluster.wait_until("it is finalized", lambda: cluster.run(
                ["admin", "upgrade", "finalize", "--placement", servers.placement_address])[0] == 0)
            self.assertGreater(version_of(servers), OLDEST)

    def test_without_a_node(self):
        with stored.unpacked("1651f303") as (servers, contents):
            absent, *nodes = servers.nodes
            for process in servers.placement, *nodes, servers.router:
                process.start()
            self.expect_whole(servers, contents)
            absent.start()
            servers.wait_led()
            servers.must("admin", "check")

    def test_killed_at_each_step(self):
        """The unit tests of placement crash it at every write."""
        with stored.unpacked("747247ff") as (servers, contents):
            servers.placement.launch()
            cluster.wait_until("it migrates",
                               lambda: "placement_migrating" in servers.placement.log())
            servers.placement.kill()
            for process in servers.placement, servers.nodes[0]:
                process.start()
            for process in servers.placement, servers.nodes[0]:
                process.kill()
            self.expect_whole(servers.start(), contents)
            servers.must("admin", "check")

    def test_from_an_old_backup_of_placement(self):
        """The nodes have run since, and name predecessors that the backup does not know."""
        with stored.unpacked("019a49df") as (servers, _):
            state, directory = servers.path("extracted"), servers.path("placement")
            servers.must("backup", "extract-placement", "--from", copies.backups_of(servers)[0].url,
                         "--to", state)
            servers.start().crash()
            shutil.rmtree(directory)
            code, _, error = cluster.run(["placement", "--restore", state, "--data-dir", directory])
            self.assertEqual(code, 0, error)
            self.assertEqual(version_of(servers.start()), OLDEST)
            copies.make_changes(servers, "today")
            servers.must("admin", "check")

    def test_a_standby_before_its_primary(self):
        with stored.unpacked("72be4605") as (servers, _):
            standby = stored.standby_of(servers)
            with standby.servers as second:
                self.assertEqual(version_of(second), OLDEST)
                servers.make_current()
                copies.make_changes(servers.start(), "today")
                copies.continue_backup(servers, standby.backup)
                rows = stored.Client(servers).rows()
                second.make_current()
                stored.follow(standby)
                self.assertEqual(stored.Client(second).rows(), rows)


if __name__ == "__main__":
    cluster.need_binary()
    has_namespace = zones.enter()  # the servers dial their stored addresses at first
    unittest.main()
