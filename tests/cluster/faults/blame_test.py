#!/usr/bin/python3
"""Of two ranges, one has lost its majority. Every error names that one, and none the other."""

# Only in CI: it needs several seconds of processor time.

import re
import signal
import subprocess
import sys
import unittest

import cluster
from cluster import Cluster, wait_until
from metrics import metric


class Blame(unittest.TestCase):
    def lose_majority(self, signal_number):
        """Keys before "m" stay available, but for one that a write across both has locked."""
        self.cluster = self.enterContext(Cluster(nodes=4, split_keys="m"))
        self.kv, services = cluster.generated_client(self.cluster.directory)
        self.store = services.KeyValueStub(
            self.enterContext(cluster.grpc_channel(self.cluster.router_address)))
        self.store.Write(self.add(b"a", b"z"), timeout=30)
        self.store.Scan(self.kv.ScanRequest(), timeout=30)  # waits until the locks are gone
        healthy, lost = self.cluster.admin("ranges")["ranges"]
        self.lost_id = lost["id"]
        self.survivor = self.cluster.nodes[self.cluster.leader_of("a")[1]]
        ours, theirs = ({self.cluster.nodes[self.cluster.index_of(n)] for n in each["nodes"]}
                        for each in (healthy, lost))
        victims = (theirs - ours).pop(), (theirs & ours - {self.survivor}).pop()
        for node in victims:
            node.child.send_signal(signal.SIGSTOP)
        # A router that knew of the loss would not begin this write.
        holder = self.store.Write.future(self.add(b"z/anchor", b"a/locked"), timeout=90)
        self.addCleanup(holder.cancel)
        wait_until("the key is locked", lambda: metric(self.survivor, "range_locks"))
        for node in victims:
            node.child.send_signal(signal_number)
        wait_until("the lease is over", lambda: self.store.Get.future(
            self.kv.GetRequest(key=b"z"), timeout=1).exception())

    def add(self, *keys):
        return self.kv.WriteRequest(request_id=b"".join(keys), operations=[
            self.kv.Operation(key=key, add=self.kv.Add(delta=1)) for key in keys])

    def start(self, *arguments, script="", port=None):
        timeout_ms = "1000" if script else "4000"  # txn asks five times
        child = self.enterContext(subprocess.Popen(
            [cluster.BIN, *arguments, "--timeout-ms", timeout_ms,
             "--router", f"127.0.0.1:{port or self.cluster.router.port}"],
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
            env=cluster.environment()))
        child.stdin.write(script)
        child.stdin.close()
        return child

    def ask(self, **request):
        """Through a pipe, whose deadline is the router's alone."""
        return self.store.Pipe(iter([self.kv.PipeRequest(calls=[self.kv.PipeCall(
            id=1, timeout_us=3000000, **request)])]), timeout=30)

    def expect_blame(self, case, text):
        with self.subTest(case):
            self.assertEqual(set(re.findall(r"range (\d+)", text)), {str(self.lost_id)}, text)

    def check_all(self):
        commands = [
            self.start("write", "--put", "b 1", "--put", "y 1"),
            self.start("write", "--put", "x 1", "--put", "c 1"),
            self.start("txn", "--request-id", "d", script="put d 1\nput w 1\ncommit\n"),
            self.start("txn", "--request-id", "v", script="put v 1\nput e 1\ncommit\n"),
            self.start("scan", "k", "--to-last-key"),
            self.start("scan", "a", "b"),
            self.start("get", "a/locked"),
            self.start("get", "a/locked", port=self.survivor.port),
            self.start("write", "--put", "a/locked 1", "--put", "u 1"),
        ]
        calls = {
            "batch": self.ask(batch_get={"keys": [b"k", b"z"]}),
            "locked batch": self.ask(batch_get={"keys": [b"a/locked", b"z"]}),
            "locked put": self.ask(put={"key": b"a/locked"}),
        }
        for case, answers in calls.items():
            self.expect_blame(case, next(answers).replies[0].text)
        for command in commands:
            self.expect_blame(command.args[1:], command.stderr.read())

    # Their connections close, so the router knows that they are gone.
    def test_killed_nodes(self):
        self.lose_majority(signal.SIGKILL)
        self.check_all()

    # They only keep silent.
    def test_frozen_nodes(self):
        self.lose_majority(signal.SIGSTOP)
        self.check_all()


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
