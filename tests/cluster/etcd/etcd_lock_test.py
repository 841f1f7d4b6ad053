#!/usr/bin/python3
"""The copy of a lock's queue that the calls of a gateway share: its cost, and its bound."""

# Only in CI: it needs several seconds of processor time.

import contextlib
import unittest

import grpc

import cluster
import gateway_test
from gateway_test import begin, call, free_address, refusal
from lock_crowd import Crowd
from metrics import Growth

HAND_OVERS = 40
setUpModule = gateway_test.setUpModule


class Lines(unittest.TestCase):
    def setUp(self):
        addresses = [free_address(), free_address()]
        self.cluster = self.enterContext(cluster.Cluster(
            nodes=1, split_keys="split/4", secure=False,
            router_options=["--etcd-listen", addresses[0]],
            node_options=["--etcd-listen", addresses[1]]))
        self.channels = [self.enterContext(cluster.grpc_channel(one)) for one in addresses]
        self.remote, self.local = self.channels

    def costs(self, channels, name, waiters, elects):
        """The events and the bytes that the node sends for a hand-over."""
        with contextlib.closing(Crowd(channels, name, waiters, elects)) as crowd:
            counters = [Growth(metric, self.cluster.nodes[0])
                        for metric in ("range_watch_events_total", "rpc_stream_bytes_sent_total")]
            crowd.hand_over(HAND_OVERS)
            return [counter.so_far() / HAND_OVERS for counter in counters]

    def expect_flat_costs(self, channels, elects=False):
        _, few_bytes = self.costs(channels, b"few", 20, elects)
        events, many_bytes = self.costs(channels, b"all", 200, elects)
        self.assertLess(many_bytes, 2 * few_bytes)
        self.assertLess(events, 2.5 * len(channels))  # each gateway hears a deletion and a put

    def test_a_hand_over_costs_the_same_in_a_longer_queue(self):
        self.expect_flat_costs([self.remote])

    def test_so_does_a_change_of_leader_at_two_gateways(self):
        self.expect_flat_costs(self.channels, elects=True)

    def enter(self, channel, name, lease):
        """Returns the call's future, once it has put its key."""
        def version():
            rows = call(self.local, "KV/Range", key=b"%s/%x" % (name, lease)).kvs
            return rows[0].version if rows else 0
        before = version()
        if not before:
            call(self.local, "Lease/LeaseGrant", ID=lease, TTL=600)
        future = begin(channel, "Lock", name=name, lease=lease)
        cluster.wait_until("the call has put its key", lambda: version() > before)
        return future

    def expect_turns(self, holder, waiters):
        """`holder` is a key. The revisions show that nobody was answered early."""
        for waiter in waiters:
            freed = call(self.local, "KV/DeleteRange", key=holder)
            self.assertEqual(freed.deleted, 1)
            self.assertGreaterEqual(waiter.result().header.revision, freed.header.revision)
            holder = waiter.result().key

    def test_a_queue_over_two_ranges_goes_on_when_its_first_waiters_leave(self):
        call(self.local, "KV/Put", key=b"split/recipe")  # as a client's own recipe enters
        quitter, expired, *rest = (self.enter(self.remote, b"split", n) for n in (2, 8, 1, 7, 3))
        self.assertTrue(quitter.cancel())
        call(self.local, "Lease/LeaseRevoke", ID=8)
        self.assertEqual(refusal(expired.result), "UNKNOWN mutex: session is expired")
        self.expect_turns(b"split/recipe", rest)

    def test_calls_keep_their_places_when_a_gateway_dies(self):
        holder = self.enter(self.local, b"lock", 9).result().key
        waiters = [self.enter(self.channels[n % 2], b"lock", n) for n in range(1, 6)]
        self.cluster.router.kill()
        for lease in (4, 2):
            self.assertIn("UNAVAILABLE", refusal(waiters[lease - 1].result))
            waiters[lease - 1] = self.enter(self.local, b"lock", lease)
        self.expect_turns(holder, waiters)

    def test_a_queue_beyond_the_memory_for_copies_keeps_its_order(self):
        def fill(prefix, batches):
            for batch in range(batches):
                call(self.local, "KV/Txn", success=[
                    {"request_put": {"key": (b"%s%d-%d" % (prefix, batch, n)).ljust(4000)}}
                    for n in range(100)])
        fill(b"long/front", 22)  # more than 8 MiB
        call(self.local, "KV/Put", key=b"long/holder")
        waiters = [self.enter(self.remote, b"long", lease) for lease in (3, 1, 2)]
        fill(b"long/back", 1)
        call(self.local, "KV/DeleteRange", key=b"long/front", range_end=b"long/fronu")
        self.assertRaises(grpc.FutureTimeoutError, waiters[0].result, 1)
        self.expect_turns(b"long/holder", waiters)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
