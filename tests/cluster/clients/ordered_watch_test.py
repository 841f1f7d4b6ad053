#!/usr/bin/python3
"""Ordered watches over many ranges, and the progress of watches whose ranges are quiet."""

import itertools
import json
import sys
import time
import unittest

import cluster
from cluster import Cluster, run, wait_until
from metrics import Growth

RANGES = 12
MIB = 1 << 20
LONG_S = 120


def key_in(number):
    return b"k%02d/x" % (number % RANGES)


class OrderedWatch(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(
            nodes=3, ranges=RANGES, node_options=["--workers", 2],
            split_keys=",".join(f"k{i:02}" for i in range(1, RANGES))))
        self.kv, services = cluster.generated_client(self.cluster.directory)
        self.store = services.KeyValueStub(
            self.enterContext(cluster.grpc_channel(self.cluster.router_address)))
        self.request_ids = itertools.count()

    def write(self, keys, value=b"v"):
        """Returns the events that it causes, as (version, key), in their order."""
        request = self.kv.WriteRequest(
            request_id=b"%d" % next(self.request_ids),
            operations=[self.kv.Operation(key=key, put=value) for key in keys])

        def attempt():
            call = self.store.Write.future(request, timeout=20)
            return not call.exception() and call.result().version
        version = wait_until("the write is done", attempt, LONG_S)
        return [(version, key) for key in sorted(keys)]

    def watch(self, **options):
        """Returns the responses, and the first progress."""
        responses = self.store.Watch(
            self.kv.WatchRequest(intervals=[self.kv.Interval(start=b"k")], **options),
            timeout=LONG_S)
        self.addCleanup(responses.cancel)
        return responses, next(responses).progress

    def read_until(self, responses, version):
        """Returns the events, and the versions at which a response ended within a transaction."""
        events, cut = [], set()
        for response in responses:
            events += [(event.version, event.key) for event in response.events]
            if response.events and response.progress < response.events[-1].version:
                cut.add(response.events[-1].version)
            if response.progress >= version:
                break
        return events, cut

    def test_transactions_come_whole_and_in_order_and_again_from_the_first_progress(self):
        responses, start = self.watch(ordered=True)
        written = []
        for i in range(30):
            written += self.write([key_in(7 * i), key_in(7 * i + 5)])
            if i == 10:
                self.cluster.nodes[self.cluster.leader_of("k03")[1]].kill()
            if i == 20:
                code, _, error = run(["admin", "range", "split", "--key", "k05/a",
                                      "--placement", self.cluster.placement_address])
                self.assertEqual(code, 0, error)
        small = list(written)
        written += self.write([key_in(i) for i in range(5)], b"v" * MIB)
        last = written[-1][0]
        self.assertEqual(self.read_until(responses, last), (written, {last}))

        code, out, error = run(["watch", "--prefix", "k", "--after", start, "--json",
                                "--limit", len(small) - 1, "--router", self.cluster.router_address])
        self.assertEqual(code, 0, error)
        told = [json.loads(line) for line in out.splitlines()]
        self.assertEqual([(int(event["version"]), event["key"].encode()) for event in told], small)
        self.assertTrue(error.endswith(f"--after {small[-1][0]}\n"), error)

        # The version of the last line continues it.
        _, out, _ = run(["watch", "--prefix", "k", "--after", told[-1]["version"], "--json",
                         "--limit", 1, "--router", self.cluster.router_address])
        self.assertEqual([json.loads(line)["key"].encode() for line in out.splitlines()],
                         [key for _, key in written[len(small):]])

        # Without an order, the place to go on lies before every event that was not printed.
        _, out, error = run(["watch", "--prefix", "k", "--after", start, "--json", "--limit", 20,
                             "--no-ordered", "--router", self.cluster.router_address])
        told = [json.loads(line) for line in out.splitlines()]
        missing = set(small) - {(int(event["version"]), event["key"].encode()) for event in told}
        self.assertIn(int(error.split()[-1]), range(start, min(missing)[0]))

    def test_progress_passes_quiet_ranges_without_a_message_of_theirs(self):
        responses, _ = self.watch()

        def advances_in_silence():
            messages = Growth("range_raft_messages_sent_total", *self.cluster.nodes)
            # Responses that were queued before the count was taken prove nothing.
            self.read_until(responses, (int(time.time() * 1000) + 500) << 18)
            return messages.so_far() == 0
        wait_until("progress advances while no range says a word", advances_in_silence, LONG_S)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
