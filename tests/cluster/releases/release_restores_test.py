#!/usr/bin/python3
"""The backups of every release restore, with their users and rules."""

# Takes about 70 s.
# Only in CI: it needs several seconds of processor time.

import shutil
import sys
import unittest

import cluster
import zones

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import catalog
    import controls
    import copies
    import stored
    import timers
    from copies_case import CopiesCase
    from servers import Servers
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))


class StoredRestores(CopiesCase):
    def expect_restored(self, servers, contents):
        for backup in copies.backups_of(servers):
            self.assertTrue(backup.command("backup", "verify")["ok"])
            self.assertEqual(backup.command("backup", "list")["encrypted"], bool(backup.access))
            with Servers(nodes=1, ranges=1, secure=True) as new:
                backup.restore(new)
                stored.wait_for_user(new)
                self.assertEqual(stored.answers(new, contents["requests"]), contents["answers"])
                self.assertEqual(stored.Client(new).rows(), contents["copied_rows"])
                timers.settle(new, contents["timers"])
                self.expect_ledgers(new, contents)
                if "rules" in contents:
                    controls.expect_access(new)

    def expect_rules_restored(self, servers, contents):
        plain, _ = copies.backups_of(servers)
        state, directory = servers.path("extracted"), servers.path("placement")
        servers.must("backup", "extract-placement", "--from", plain.url, "--to", state)
        shutil.rmtree(directory)
        code, _, error = cluster.run(["placement", "--restore", state, "--data-dir", directory])
        self.assertEqual(code, 0, error)
        controls.expect_rules(servers.start(), contents["rules"])

    def test_backups_restore_with_request_ids_leases_and_holds(self):
        self.for_each_release(self.expect_restored)

    def test_the_rules_come_back_with_the_backup_of_placement(self):
        for release in catalog.since("1651f303"):
            with self.subTest(release), stored.unpacked(release) as (servers, contents):
                self.expect_rules_restored(servers, contents)


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
