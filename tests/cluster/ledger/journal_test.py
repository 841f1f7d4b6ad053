#!/usr/bin/python3
"""Journals, wide amounts and adds that need their key, through plain gRPC."""

# Takes about 10 s.

import itertools
import os
import unittest
from concurrent.futures import ThreadPoolExecutor

import cluster

WIDE = 10**30


class Journals(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(cluster.Cluster(split_keys="h,p"))
        cls.kv, cls.services = cluster.generated_client(cls.servers.directory)
        channel = cls.enterClassContext(cluster.grpc_channel(cls.servers.router_address))
        cls.store = cls.services.KeyValueStub(channel)

    def add(self, key, delta=0, journal=True, **options):
        return self.kv.Operation(key=key, add=self.kv.Add(delta=delta, journal=journal, **options))

    def remove(self, key):
        return self.kv.Operation(key=key, remove=self.kv.Remove())

    def rows(self, key):
        request = self.kv.ScanRequest(start=key + b"\0", end=key + b"\1")
        return self.store.Scan(request, timeout=30).rows

    def write(self, *operations):
        request = self.kv.WriteRequest(request_id=os.urandom(8), operations=operations)
        return self.store.Write(request, timeout=30)

    def page(self, key, **fields):
        return self.store.Statement(self.kv.StatementRequest(key=key, **fields), timeout=30)

    def entries(self, key, **fields):
        page = self.page(key, **fields)
        found = list(page.entries)
        while page.cursor:
            page = self.page(key, cursor=page.cursor, **fields)
            found += page.entries
        return found

    def balance(self, key, at=0):
        told = self.store.Balance(self.kv.BalanceRequest(key=key, at=at), timeout=30)
        return int(told.sum), told.gap, told.exact

    def test_a_moment_that_is_not_reached_is_waited_for_or_not_exact(self):
        millisecond = 1 << 18
        version = self.write(self.add(b"till", 5)).version
        tomorrow = version + 86_400_000 * millisecond
        self.assertEqual(self.balance(b"till", tomorrow), (5, False, False))
        closing = self.page(b"till", until=tomorrow).closing
        self.assertTrue(version <= closing.at < tomorrow and not closing.exact, closing)
        soon = closing.at + 500 * millisecond
        closing = self.page(b"till", until=soon).closing
        self.assertEqual((closing.at, closing.exact), (soon, True))

    def shell(self, *words):
        code, out, error = cluster.run([*words, "--router", self.servers.router_address])
        self.assertEqual(code, 0, error)
        return out

    def change_range(self, verb, key):
        return cluster.run(["admin", "range", verb, "--hex", "--key", key.hex(),
                            "--placement", self.servers.placement_address])

    def expect_invalid(self, text, call, *arguments, **fields):
        import grpc
        with self.assertRaises(grpc.RpcError) as raised:
            call(*arguments, **fields)
        self.assertEqual(raised.exception.code(), grpc.StatusCode.INVALID_ARGUMENT)
        self.assertIn(text, raised.exception.details())

    def test_concurrent_escrows_add_up_in_the_order_of_their_versions(self):
        def pay(number):
            return self.write(self.add(b"a/payer/%d" % number, -number, escrow=True),
                              self.add(b"shop", number, escrow=True, note=b"%d" % number)).version
        with ThreadPoolExecutor(16) as pool:
            paid = sorted(zip(pool.map(pay, range(200)), range(200)))
        sums = list(itertools.accumulate(number for _, number in paid))
        entries = self.entries(b"shop", limit=33)
        self.assertEqual([(e.version, int(e.delta), int(e.sum), int(e.note), e.gap)
                          for e in entries],
                         [(*each, total, each[1], False) for each, total in zip(paid, sums)])
        self.assertEqual(self.entries(b"shop", limit=7, newest_first=True), entries[::-1])
        self.assertEqual(self.entries(b"shop", after=paid[9][0], until=paid[19][0], limit=4),
                         entries[10:20])
        self.assertEqual(self.balance(b"shop", paid[50][0] - 1), (sums[49], False, True))
        self.assertEqual(self.balance(b"shop", 1), (0, False, True))

    def test_a_cursor_and_a_balance_outlive_the_retention(self):
        import grpc
        own = self.enterContext(cluster.Cluster(nodes=1, ranges=1))
        self.store = self.services.KeyValueStub(
            self.enterContext(cluster.grpc_channel(own.router_address)))
        first = self.write(*[self.add(b"old", 1)] * 3).version
        page = self.page(b"old", limit=2)
        last = self.write(self.add(b"old", 0)).version
        own.nodes[0].kill()
        own.nodes[0].launch(["--retention-s", 1, "--testing-short-retention"]).wait_ready()

        def is_forgotten():
            """Up to the last write. The safe point then stays, and overtakes no statement."""
            try:
                self.store.Get(self.kv.GetRequest(key=b"old", at=last - 1), timeout=30)
            except grpc.RpcError as error:
                return dict(error.trailing_metadata()).get("flotilla-reason") == "COMPACTED"
        cluster.wait_until("the history is gone", is_forgotten, 60, 0.2)
        self.assertEqual(self.page(b"old", limit=1, cursor=page.cursor).entries[0].sum, "3")
        self.assertEqual(self.balance(b"old", first), (3, False, True))

    def test_changes_that_bypass_the_journal_show_even_if_they_cancel(self):
        before = self.write(self.add(b"gap", 10)).version
        up = self.write(self.add(b"gap", 5, journal=False)).version
        down = self.write(self.add(b"gap", -5, journal=False)).version
        self.assertTrue(self.page(b"gap").closing.gap)
        self.write(self.add(b"gap", 1))
        page = self.page(b"gap")
        self.assertEqual([e.gap for e in (*page.entries, page.closing)], [False, True, False])
        self.assertEqual([self.balance(b"gap", at) for at in (before, up, down)],
                         [(10, True, False), (10, True, False), (10, True, True)])

    def test_deleted_entries_within_a_write_show_even_if_they_cancel(self):
        self.write(*[self.add(b"fee", delta) for delta in (100, -5, 5, 1)])
        self.write(*[self.remove(row.key) for row in self.rows(b"fee")[1:3]])
        self.assertEqual([(e.sum, e.gap) for e in self.entries(b"fee")],
                         [("100", False), ("101", True)])

    def test_an_import_leaves_no_mark_and_new_entries_come_first(self):
        self.write(self.add(b"moved", 7, note="Müller\n".encode()))
        file = self.servers.path("export")
        self.shell("export", "--prefix", "moved", "--to", file)
        self.shell("delete-span", "--prefix", "moved")
        self.assertEqual(self.entries(b"moved"), [])
        self.shell("import", file)
        self.write(self.add(b"moved", 1))
        self.assertEqual([(e.sum, e.note.decode(), e.gap, e.rewritten)
                          for e in self.entries(b"moved")],
                         [("7", "Müller\n", False, False), ("8", "", False, False)])

    def test_a_journal_splits_at_its_entries_and_not_at_its_head(self):
        for _ in range(4):
            self.write(self.add(b"long", 1))
        rows = self.rows(b"long")

        for key in b"long\0", b"long\0j":
            code, _, error = self.change_range("split", key)
            self.assertNotEqual(code, 0)
            self.assertIn("and its journal", error)
        self.assertEqual([self.change_range("split", rows[at].key)[0] for at in (0, 2)], [0, 0])
        self.assertIn("and its journal", self.change_range("split", b"long\0")[2])
        self.write(self.add(b"long", 1))
        self.assertEqual([e.sum for e in self.entries(b"long")], list("12345"))

    def test_a_deleted_key_in_the_head_hides_no_journal_from_a_split(self):
        self.write(self.add(b"tidy\0a", journal=False))
        self.write(self.remove(b"tidy\0a"))
        self.write(self.add(b"tidy", 1))
        self.assertIn("and its journal", self.change_range("split", b"tidy\0a")[2])

    def test_an_old_bound_in_the_head_refuses_adds_until_it_is_merged_away(self):
        self.assertEqual(self.change_range("split", b"cut\0")[0], 0)
        self.assertEqual(self.write(self.add(b"cut", 1)).refusal, self.kv.REFUSAL_JOURNAL_BOUND)
        self.assertIn("found no range", self.change_range("merge", b"cut")[2])
        code, _, notes = self.change_range("merge", b"cut\0")
        self.assertEqual((code, "found no range" in notes), (0, False))
        self.assertEqual(self.write(self.add(b"cut", 1)).numbers, [1])

    def test_a_watch_of_the_journal_alone_hears_of_a_transfer(self):
        after = self.write(self.add(b"a/rich", 9)).version
        watch = self.store.Watch(self.kv.WatchRequest(
            intervals=[self.kv.Interval(start=b"seen\0", end=b"seen\1")], after=after), timeout=30)
        version = self.write(self.add(b"a/rich", -4), self.add(b"seen", 4, note=b"gift")).version
        event = next(event for answer in watch for event in answer.events)
        watch.cancel()
        self.assertEqual((event.version, event.value), (version, b"4 4 0 gift"))

    def test_wide_amounts(self):
        limit = self.kv.Bound(wide_value=str(2 * WIDE))
        add = self.add(b"wide", wide_delta=str(WIDE), maximum=limit)
        self.assertEqual(self.write(self.add(b"a/small", 1), add).wide_numbers, ["1", str(WIDE)])
        self.write(add)
        refused = self.write(add)
        self.assertEqual((refused.refusal, refused.wide_number),
                         (self.kv.REFUSAL_BOUND, str(2 * WIDE)))
        self.assertEqual(self.balance(b"wide"), (2 * WIDE, False, True))
        released = self.write(self.add(b"wide", 1, journal=False))
        self.assertEqual(released.refusal, self.kv.REFUSAL_OVERFLOW)
        self.assertIn("64 bits", released.text)

    def test_a_mistyped_account_is_not_created(self):
        self.write(self.add(b"a/ada", 5))
        refused = self.write(self.add(b"a/ada", -5, escrow=True, must_exist=True),
                             self.add(b"typo", 5, escrow=True, must_exist=True))
        self.assertEqual((refused.refusal, refused.index), (self.kv.REFUSAL_MISSING, 1))
        self.assertEqual(self.balance(b"a/ada"), (5, False, True))

    def test_bad_requests_say_what_is_wrong(self):
        self.expect_invalid("limit is 1024", self.write, self.add(b"k", note=b"x" * 1025))
        self.expect_invalid("4074", self.write, self.add(b"k" * 4075))
        self.expect_invalid("ask for one", self.write, self.add(b"k", journal=False, note=b"x"))
        self.expect_invalid("128 bits", self.write, self.add(b"k", wide_delta=str(2**127)))
        self.expect_invalid("wide one", self.write,
                            self.add(b"k", minimum=self.kv.Bound(wide_value=str(-WIDE))))
        self.expect_invalid("cursor", self.page, b"k", cursor="next")
        self.assertEqual(self.write(self.add(b"k" * 4074, note=b"x" * 1024)).refusal, 0)
        self.assertEqual(len(self.entries(b"k" * 4074)), 1)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
