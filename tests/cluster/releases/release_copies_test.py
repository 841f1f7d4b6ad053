#!/usr/bin/python3
"""The backups of every release restore and continue, its feeds continue, its export imports, and
its standby follows and takes over."""

# Takes about 110 s.
# Only in CI: it needs several seconds of processor time.

import re
import shutil
import sys
import tempfile
import unittest

import cluster
import zones

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import cards
    import catalog
    import controls
    import copies
    import journals
    import ledgers
    import stored
    import timers
    from servers import Servers
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

MARKED = re.compile(rb"^@ledger:|\0j")


class StoredCopies(unittest.TestCase):
    def for_each_release(self, check, archive="copies.tar.xz"):
        releases = catalog.having(archive)
        self.assertIn(catalog.RELEASES[-1], releases)
        for release in releases:
            with self.subTest(release), stored.unpacked(release) as (servers, contents):
                check(servers, contents)

    def expect_ledgers(self, servers, contents, imported=False):
        if "shop" in contents:
            ledgers.settle(servers)
        if "cards" in contents:
            cards.settle(servers, imported)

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

    def expect_continued(self, servers, contents):
        changes = contents["uncopied_changes"] + copies.make_changes(servers.start(), "today")
        # The feed's directory has moved with the archive.
        copies.continue_feeds(servers, servers.path(copies.FEED_FILES), changes, "--new-sink")
        for backup in copies.backups_of(servers):
            copies.continue_backup(servers, backup)
        rows = stored.Client(servers).rows()
        servers.crash()
        for backup in copies.backups_of(servers):
            with Servers(nodes=1, ranges=1, secure=True) as new:
                backup.restore(new)
                self.assertEqual(stored.Client(new).rows(), rows)

    def expect_imported_with_history(self, servers, contents):
        """An import marks the values of entries and of a ledger, so their meaning is compared."""
        def unmarked(rows):
            return [(key, None if MARKED.search(bytes.fromhex(key)) else value)
                    for key, value, _ in rows]
        export = shutil.copy(servers.path(copies.EXPORT),
                             self.enterContext(tempfile.TemporaryDirectory()))
        servers.close()
        with stored.later_cluster() as new:
            new.must("import", export)
            copied = [row for row in contents["copied_rows"]
                      if bytes.fromhex(row[0]) != cards.PAUSED.encode()]
            self.assertEqual(unmarked(stored.Client(new).rows()), unmarked(copied))
            journals.expect_copied(new)
            self.expect_ledgers(new, contents, imported=True)

    def expect_imported(self, servers, contents):
        if "shop" in contents:
            self.expect_imported_with_history(servers, contents)
            return
        with Servers(nodes=1, ranges=1, secure=True) as new:
            new.must("import", servers.path(copies.EXPORT))
            self.assertEqual([row[:2] for row in stored.Client(new).rows()],
                             [row[:2] for row in contents["copied_rows"]])

    def expect_taken_over(self, servers, contents):
        standby = stored.standby_of(servers)
        with standby.servers as second:
            self.assertEqual(stored.Client(second).rows(), contents["standby"]["rows"])
            code, _, error = cluster.run(["put", "k", "v", "--router", second.router_address])
            self.assertEqual(code, 2, error)
            stored.follow(standby)
            self.assertEqual(stored.Client(second).rows(), contents["copied_rows"])
            standby.promote()
            stored.wait_for_user(second)
            self.assertEqual(stored.answers(second, contents["requests"]), contents["answers"])
            self.assertIn(contents["audited_prefix"], str(second.admin("audit", "list")))
            timers.settle(second, contents["timers"])
            self.expect_ledgers(second, contents)
            if "rules" in contents:
                controls.expect_access(second)

    def expect_rules_restored(self, servers, contents):
        plain, _ = copies.backups_of(servers)
        state, directory = servers.path("extracted"), servers.path("placement")
        servers.must("backup", "extract-placement", "--from", plain.url, "--to", state)
        shutil.rmtree(directory)
        code, _, error = cluster.run(["placement", "--restore", state, "--data-dir", directory])
        self.assertEqual(code, 0, error)
        controls.expect_rules(servers.start(), contents["rules"])

    def test_the_standby_serves_its_moment_follows_and_takes_over(self):
        self.for_each_release(self.expect_taken_over, "standby.tar.xz")

    def test_backups_restore_with_request_ids_leases_and_holds(self):
        self.for_each_release(self.expect_restored)

    def test_backups_and_feeds_continue_without_a_gap(self):
        self.for_each_release(self.expect_continued)

    def test_the_rules_come_back_with_the_backup_of_placement(self):
        for release in catalog.since("1651f303"):
            with self.subTest(release), stored.unpacked(release) as (servers, contents):
                self.expect_rules_restored(servers, contents)

    def test_the_export_imports(self):
        self.for_each_release(self.expect_imported)


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
