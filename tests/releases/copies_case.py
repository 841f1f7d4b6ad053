"""What the tests of stored backups, feeds, exports and standbys share."""

import unittest

import cards
import catalog
import ledgers
import stored


class CopiesCase(unittest.TestCase):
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
