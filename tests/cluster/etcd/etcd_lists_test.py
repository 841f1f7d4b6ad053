#!/usr/bin/python3
"""Pages through several gateways, and serializable reads without a quorum or placement."""

import unittest

import cluster
import gateway_test
from gateway_test import call, free_address, refusal

KEYS = [b"k%03d" % number for number in range(120)]
ALL = {"key": b"k", "range_end": b"l"}
setUpModule = gateway_test.setUpModule


class Lists(unittest.TestCase):
    def page_through(self, channels, limit, **fields):
        keys, start, revision = [], b"k", 0
        while len(keys) < len(KEYS):
            page = call(channels[len(keys) // limit % len(channels)], "KV/Range", key=start,
                        range_end=b"l", limit=limit, revision=revision, **fields)
            self.assertEqual(page.count, len(KEYS) - len(keys))
            keys += [kv.key for kv in page.kvs]
            start, revision = keys[-1] + b"\0", revision or page.header.revision
        self.assertEqual(keys, KEYS)

    def test_pages_have_true_counts_with_and_without_a_quorum(self):
        addresses = [free_address(), free_address()]
        c = cluster.Cluster(ranges=4, split_keys="k030,k060,k090", secure=False,
                            router_options=["--etcd-listen", addresses[0]])
        c.nodes[0] = c.make_node(1, ["--etcd-listen", addresses[1]])
        self.enterContext(c)
        channels = [self.enterContext(cluster.grpc_channel(address)) for address in addresses]
        call(channels[0], "KV/Txn", success=[{"request_put": {"key": key}} for key in KEYS])
        self.page_through(channels, 7)
        for key in KEYS[::30]:
            call(channels[0], "KV/Put", key=key, value=b"newer")
        last = call(channels[0], "KV/Put", key=KEYS[0], value=b"newest").header.revision
        # Each range has its own log, so the last write says nothing of the others.
        for key, value in zip(KEYS[::30], ["newest", "newer", "newer", "newer"]):
            get = ["get", key.decode(), "--stale", "--router", f"127.0.0.1:{c.nodes[0].port}"]
            cluster.wait_until(f"node 1 has applied the last write of {key}",
                               lambda: value in cluster.run(get)[1], 20)

        for process in c.placement, *c.nodes[1:]:
            process.kill()
        one = call(channels[1], "KV/Range", key=KEYS[0], serializable=True)
        self.assertEqual((one.kvs[0].value, one.header.revision), (b"newest", last))
        whole = call(channels[0], "KV/Range", **ALL, serializable=True)
        self.assertEqual(whole.count, len(KEYS))
        self.assertLessEqual(max(kv.mod_revision for kv in whole.kvs), whole.header.revision)
        self.assertLess(whole.header.revision, last)
        self.page_through(channels, 70, serializable=True)
        self.assertIn("UNAVAILABLE", refusal(
            call, channels[0], "KV/Range", **ALL, serializable=True, revision=last))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
