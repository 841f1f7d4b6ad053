#!/usr/bin/python3
"""A release's ledger answers as it did and goes on, with its archive, its feed and its half-made
copies. Its pair of clusters keeps the roles that a switch has given them."""

# Takes about 75 s.
# Only in CI: it needs several seconds of processor time.

import sys
import unittest

import cluster
import zones
from backups import Backup

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import cards
    import catalog
    import half_copies
    import ledgers
    import pair
    import stored
    import traces
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

RELEASES = catalog.having(pair.FILE)  # ledgers came with the same release


class StoredLedgers(unittest.TestCase):
    def setUp(self):
        self.assertIn(catalog.RELEASES[-1], RELEASES)

    def expect_permission(self, servers):
        """The stored role allows transfers, but no change of terms."""
        stored.wait_for_user(servers)
        as_ada = ["--certs-dir", servers.certs("ada")]
        ledgers.call(servers, "transfer shop tip ada=-1.00 bank=1.00", *as_ada)
        code, _, error = cluster.run(["ledger", "freeze", "shop", "ada", *as_ada,
                                      "--router", servers.router_address])
        self.assertEqual(code, 5, error)

    def test_it_answers_as_it_did_and_goes_on(self):
        for release in RELEASES:
            with self.subTest(release), stored.unpacked(release) as (servers, contents):
                ledgers.expect_every_kind(contents["rows"])
                ledgers.expect_open(servers.start(), contents["shop"])
                self.assertEqual(stored.Client(servers).rows(), contents["rows"])
                ledgers.expect_fed(servers, contents["shop"])
                ledgers.expect_unarchived(servers, contents["shop"])
                ledgers.settle(servers)
                self.expect_permission(servers)

    def test_changed_authorizations_repairs_pauses_and_drops_go_on(self):
        for release in catalog.since("1651f303"):
            with self.subTest(release), stored.unpacked(release) as (servers, contents):
                cards.expect_open(servers.start(), contents["cards"])
                self.assertEqual(stored.Client(servers).rows(), contents["rows"])
                cards.settle(servers)
                cards.finish_drop(servers)

    def test_drops_repairs_and_unfinished_work_are_remembered(self):
        for release in catalog.since("48799125"):
            with self.subTest(release), stored.unpacked(release) as (servers, contents):
                traces.expect_drop(servers.start(), contents["dropped_at"])
                traces.expect_repair(servers)
                traces.expect_torn(servers)
                traces.finish_import(servers)
                traces.finish_restore(servers)

    def test_an_extended_authorization_outlives_its_first_deadline(self):
        for release in catalog.since("1651f303"):
            with self.subTest(release), stored.unpacked(release, stored.YEAR_MS) as (servers, _):
                cards.expect_a_year_older(servers.start())

    def test_half_made_copies_stay_closed_until_they_are_finished(self):
        for release in RELEASES:
            with self.subTest(release), stored.unpacked(release) as (servers, _):
                half_copies.finish_import(servers.start())
                half_copies.finish_restore(servers)

    def test_only_the_pending_transfer_with_a_deadline_expires_a_year_later(self):
        for release in RELEASES:
            with self.subTest(release), stored.unpacked(release, stored.YEAR_MS) as (servers, _):
                ledgers.wait_expired(servers.start(), "dated")
                ledgers.expect_amounts(servers, "shop", {"ada": (6800, 400)})

    def expect_roles(self, east, west):
        successor = west.wait_status("west is the primary", lambda s: s["role"] == "primary")
        demoted = east.wait_status("east is demoted", lambda s: s["role"] == "demoted")
        self.assertEqual(demoted["successor"], successor["cluster_id"])

        def refusal():
            code, _, error = cluster.run(["put", "stray", "1", "--timeout-ms", 500,
                                          "--router", east.router_address])
            self.assertNotEqual(code, 0)
            return error
        cluster.wait_until("east refers to west", lambda: successor["cluster_id"] in refusal(), 60)
        self.assertEqual([pair.pay(west, each) for each in ("before", "after")], [True, True])
        pair.pay(west, "today")
        ledgers.expect_amounts(west, "shop", {"ada": (300, 0)})

    def test_the_pair_keeps_its_roles_and_its_feed(self):
        for release in RELEASES:
            with self.subTest(release), pair.unpacked(release) as (east, west), east, west:
                self.assertTrue(Backup(east.path("backup")).command("backup", "verify")["ok"])
                self.expect_roles(east, west)
                self.assertEqual(pair.fed_transfers(west), ["before", "after", "today"])

    def test_the_nodes_of_the_pair_remember_its_roles(self):
        for release in RELEASES:
            with self.subTest(release), pair.unpacked(release) as (east, west):
                for site in east, west:
                    pair.lose_placement(site)
                with east, west:
                    self.expect_roles(east, west)


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
