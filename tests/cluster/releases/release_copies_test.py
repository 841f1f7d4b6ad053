#!/usr/bin/python3
"""The backups and feeds of every release continue, its export imports, and its standby follows and
takes over."""

# Takes about 60 s.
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
    import controls
    import copies
    import journals
    import stored
    import timers
    from copies_case import CopiesCase
    from servers import Servers
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

MARKED = re.compile(rb"^@ledger:|\0j")


class StoredCopies(CopiesCase):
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

    def test_the_standby_serves_its_moment_follows_and_takes_over(self):
        self.for_each_release(self.expect_taken_over, "standby.tar.xz")

    def test_backups_and_feeds_continue_without_a_gap(self):
        self.for_each_release(self.expect_continued)

    def test_the_export_imports(self):
        self.for_each_release(self.expect_imported)


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
