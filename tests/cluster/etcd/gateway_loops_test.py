#!/usr/bin/python3
"""A gateway on several loop threads."""

import concurrent.futures
import unittest

import cluster
import gateway_test
from gateway_test import call, free_address, refusal

LOOPS = 3
LOOPS_BESIDE_RAFT = 4  # a node with so many has its first loop in addition
setUpModule = gateway_test.setUpModule


class Loops(unittest.TestCase):
    def connections(self, address, count):
        channels = [self.enterContext(cluster.grpc_channel(
            address, [("grpc.use_local_subchannel_pool", 1)])) for _ in range(count)]
        for channel in channels:
            call(channel, "KV/Put", key=b"connected")
        return channels

    def test_each_loop_has_its_own_bound_on_requests(self):
        address, bound = free_address(), 2
        c = self.enterContext(cluster.Cluster(
            nodes=1, ranges=1, loops=LOOPS, secure=False,
            router_options=["--etcd-listen", address, "--outstanding-max", bound]))
        channels = self.connections(address, 2 * bound * LOOPS)
        c.nodes[0].pause()
        put = gateway_test.pb.PutRequest(key=b"k").SerializeToString()
        with concurrent.futures.ThreadPoolExecutor(len(channels)) as pool:
            ends = list(pool.map(lambda channel: refusal(
                channel.unary_unary("/etcdserverpb.KV/Put"), put, timeout=1.5), channels))
        self.assertGreater(sum("RESOURCE_EXHAUSTED" not in end for end in ends), bound, ends)
        self.assertTrue(any("RESOURCE_EXHAUSTED" in end for end in ends), ends)

    def test_all_loops_are_one_member_and_end_their_streams_at_a_stop(self):
        address, pb = free_address(), gateway_test.pb
        c = self.enterContext(cluster.Cluster(
            nodes=1, ranges=1, loops=LOOPS_BESIDE_RAFT, secure=True,
            node_options=["--etcd-listen", address, "--no-serve-clients"]))
        channels = self.connections(address, 2 * LOOPS_BESIDE_RAFT)
        member = call(channels[0], "Maintenance/Status").leader
        watches = [channel.stream_stream(
            "/etcdserverpb.Watch/Watch", pb.WatchRequest.SerializeToString,
            pb.WatchResponse.FromString)(
                iter([pb.WatchRequest(create_request={"key": b"k"})]), timeout=60)
            for channel in channels]
        for watch in watches:
            self.assertEqual(next(watch).header.member_id, member)
        for channel in channels:
            self.assertEqual(call(channel, "Maintenance/Status").leader, member)
            lease = call(channel, "Lease/LeaseGrant", TTL=600).ID
            self.assertEqual(next(gateway_test.keep_alive(channel, [lease])).TTL, 600)
            revision = call(channel, "KV/Put", key=b"k", lease=lease).header.revision
            for watch in watches:
                self.assertEqual(next(watch).events[0].kv.mod_revision, revision)
        self.assertEqual(c.nodes[0].stop(), 0)
        for watch in watches:
            self.assertIn("UNAVAILABLE", refusal(next, watch))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
