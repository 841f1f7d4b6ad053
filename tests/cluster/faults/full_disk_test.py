#!/usr/bin/python3
"""Disks that are nearly full, and full: a clear answer, nothing is lost, and the cluster serves
again when there is room."""

# Takes about 80 s.
# Only in CI: it keeps a processor busy for long.
# Loads the machine: it fills disks.

import os
import shutil
import subprocess
import tempfile
import unittest

import cluster
from cluster import Cluster, wait_until
from metrics import metric

DISK_BYTES = 96 << 20  # a quarter is the reserve
HEADROOM_BYTES = 24 << 20  # free above the reserve at the start
# A follower that lags takes its backlog in a burst, before it looks at its disk again. Half of the
# reserve must hold that burst and a compaction, which 12 MB do not.
FOLLOWER_DISK_BYTES = 384 << 20
VALUE = os.urandom(300000)  # the engine compresses its tables
SMALL_BUFFERS = ["--write-buffer-bytes", 1 << 20]
SHORT_RETENTION = ["--retention-s", 2, "--testing-short-retention"]


def tries(call):
    try:
        call()
        return True
    except grpc.RpcError:
        return False


def resize(mount, size_bytes):
    subprocess.run(["mount", "-o", f"remount,size={size_bytes}", mount], check=True)


class FullDisk(unittest.TestCase):
    def start(self, small_disks, options, disk_bytes=DISK_BYTES, options_of_all=()):
        """Three nodes, of which the first so many have a small disk and these options."""
        c = self.c = Cluster(nodes=3, ranges=4, node_options=options_of_all)
        self.addCleanup(c.close)
        self.mounts = [c.path(node.name) for node in c.nodes[:small_disks]]
        for node, mount in zip(c.nodes, self.mounts):
            os.mkdir(mount)
            if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={disk_bytes},mode=700", "tmpfs", mount],
                              capture_output=True, check=False).returncode != 0:
                self.skipTest("a small disk cannot be mounted here: that needs root")
            self.addCleanup(subprocess.run, ["umount", "-l", mount], check=True)
            with open(os.path.join(mount, "ballast"), "wb") as ballast:
                os.posix_fallocate(ballast.fileno(), 0, disk_bytes * 3 // 4 - HEADROOM_BYTES)
            node.arguments += map(str, ["--min-free-bytes", 0, *options])
        self.addCleanup(c.print_tails)
        c.start()
        self.stub = services.KeyValueStub(self.enterContext(cluster.grpc_channel(c.router_address)))
        return c

    def grow(self):
        for mount in self.mounts:
            resize(mount, 4 << 30)

    def put(self, key, value, timeout=5):
        return self.stub.Put(kv.PutRequest(key=key, value=value), timeout=timeout)

    def put_until_served(self, key, value):
        wait_until("a write is served", lambda: tries(lambda: self.put(key, value)), 20)

    def get(self, key):
        """On a busy machine a connection may break; the value is there all the same."""
        found = []
        request = kv.GetRequest(key=key)
        wait_until("a read", lambda: tries(lambda: found.append(self.stub.Get(request, timeout=5))), 20)
        return found[-1].value

    def test_full_disk(self):
        """Without a reserve: the node on the full disk stops with the reason on its last line; the
        others serve on; with room again it comes back."""
        c = self.start(1, ["--reserve-free-bytes", 0])
        node = c.nodes[0]
        for i in range(400):
            if not node.running():
                break
            tries(lambda i=i: self.put(b"full/%d" % i, os.urandom(1000000)))
        self.assertFalse(node.running(), "400 MB do not fit on 96 MB")
        node.wait()
        self.assertIn("space", node.log().strip().splitlines()[-1])
        self.put_until_served(b"full", b"served")
        self.grow()
        node.start()
        c.wait_led()
        self.assertEqual(self.get(b"full"), b"served")

    def write_beyond_the_disk(self, node):
        """Until the node refuses entries, and then more than it has room for. Returns the keys."""
        keys = []

        def write():
            keys.append(b"near/%d" % len(keys))
            self.put_until_served(keys[-1], VALUE)
        while "entries of other leaders" not in node.log():
            self.assertLess(len(keys), 500, "150 MB do not fit in the 120 MB that are free")
            write()
        for _ in range(shutil.disk_usage(self.mounts[0]).free // len(VALUE) + 10):
            write()
        return keys

    def test_nearly_full_disk(self):
        """With one: the node hands its leaders over and takes no more entries before its engine must
        fail; the others serve all the time; with room again it catches up and may lead."""
        c = self.start(1, SMALL_BUFFERS, FOLLOWER_DISK_BYTES)
        node, node_id, [mount] = c.nodes[0], c.node_id(0), self.mounts
        keys = self.write_beyond_the_disk(node)
        self.assertTrue(node.running(), node.tail())
        self.assertIn("leaderships move to other nodes", node.log())
        self.assertLess(metric(node, "storage_disk_free_bytes"), metric(node, "storage_disk_bytes") / 4)
        self.assertFalse([r for r in c.status()["ranges"] if r["leader_node"] == node_id])
        self.grow()
        wait_until("there is room", lambda: "writes are accepted again" in node.log(), 20, poll_s=0.1)
        one = c.status()["ranges"][0]["id"]

        def leads_again():
            cluster.run(["admin", "range", "transfer-leader", "--range", one, "--to-node", node_id,
                         "--placement", c.placement_address])
            return c.status()["ranges"][0]["leader_node"] == node_id
        wait_until("it leads again", leads_again, 30)
        for key in keys:
            self.assertTrue(self.get(key) == VALUE, key)

    def test_a_very_full_node_gets_room_by_deletions(self):
        """Other files have filled its disk, and new data precedes the deletions in the log."""
        c = self.start(1, SMALL_BUFFERS, FOLLOWER_DISK_BYTES, SHORT_RETENTION)
        node, [mount] = c.nodes[0], self.mounts
        os.unlink(os.path.join(mount, "ballast"))
        for i in range(300):
            self.put_until_served(b"old/%d" % i, VALUE)
        c.admin("check")
        with open(os.path.join(mount, "ballast"), "wb") as ballast:
            def is_very_full():
                if (more := shutil.disk_usage(mount).free - (32 << 20)) > 0:
                    os.posix_fallocate(ballast.fileno(), os.path.getsize(ballast.name), more)
                return "entries of other leaders" in node.log()
            wait_until("the disk is very full", is_very_full)
        self.put_until_served(b"new", b"data")
        wait_until("the keys are deleted", lambda: cluster.run(
            ["delete-span", "--prefix", "old/", "--router", c.router_address])[0] == 0)
        wait_until("there is room", lambda: "writes are accepted again" in node.log(), 90, 0.2)
        c.admin("check")

    def test_the_log_warns_of_little_room(self):
        """The node is idle: a compaction could take the rest of the room between two looks."""
        c = self.start(1, [], FOLLOWER_DISK_BYTES)
        [mount] = self.mounts
        for free, words in (0.07, "below_percent=10"), (0.03, "below_percent=5"):
            self.assertNotIn(words, c.nodes[0].log())
            resize(mount, int(shutil.disk_usage(mount).used / (1 - free)))
            wait_until("the log warns", lambda words=words: words in c.nodes[0].log(), 30, poll_s=0.1)

    def write_until_refused(self):
        """(the keys that were written, the refusal)."""
        keys = []
        for i in range(1000):
            try:
                self.put(b"all/%d" % i, VALUE, timeout=3)
                keys.append(b"all/%d" % i)
            except grpc.RpcError as error:
                if "NO_SPACE" in error.details():
                    return keys, error
        self.fail("300 MB do not fit on 96 MB")

    def test_all_disks_are_nearly_full(self):
        """Where nobody else could lead either, the answer names the disk, and no node ends; reads go
        on; with room again writes do, too."""
        c = self.start(3, SMALL_BUFFERS)
        keys, error = self.write_until_refused()
        self.assertGreater(len(keys), 10)
        self.assertEqual(error.code(), grpc.StatusCode.UNAVAILABLE)
        # The last node with room names a follower's disk, and a full leader its own.
        self.assertRegex(error.details(), rf"disk of (node \d|.*{c.directory}).*nothing was changed")
        for key in keys:
            self.assertTrue(self.get(key) == VALUE, key)
        for node in c.nodes:
            self.assertTrue(node.running(), node.tail())
        self.grow()
        self.put_until_served(b"all", b"2")

    def test_a_clear_is_done_when_all_disks_are_nearly_full(self):
        self.start(3, SMALL_BUFFERS)
        keys, _ = self.write_until_refused()
        clear = kv.WriteRequest(operations=[kv.Operation(key=b"a", clear=kv.Clear(end=b"z"))])
        wait_until("the clear is done", lambda: tries(lambda: self.stub.Write(clear, timeout=5)))
        self.assertEqual({self.get(key) for key in keys}, {b""})


if __name__ == "__main__":
    cluster.need_binary()
    with tempfile.TemporaryDirectory() as generated:
        kv, services = cluster.generated_client(generated)
        import grpc
        unittest.main(verbosity=2, buffer=True)
