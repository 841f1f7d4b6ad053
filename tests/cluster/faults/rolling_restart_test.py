#!/usr/bin/python3
"""A rolling restart waits for a node that needs a snapshot, and costs clients no call."""

# Takes about 20 s.

import concurrent.futures
import importlib
import os
import sys
import threading
import unittest

import cluster
from cluster import Cluster, run, wait_until
from http_port import LISTEN, get

SLOW = ["--snapshot-bytes-per-s", 1 << 20]
SHORT_LOG = ["--log-bytes-kept", 1 << 20, "--election-timeout-ms", 1000]


def admin(c, *arguments):
    code, out, err = run(["admin", *arguments, "--placement", c.placement_address])
    return code, " ".join((out + err).split())


def wait_ready(node):
    wait_until(f"{node.name} is ready", lambda: get(node, "/readyz").status == 200, 60, 0.1)


class RollingRestart(unittest.TestCase):
    def test_everything_waits_for_a_snapshot(self):
        with Cluster(nodes=3, split_keys="", node_options=[*SLOW, *SHORT_LOG, *LISTEN]) as c:
            c.admin("schedulers", "resume", "drain")
            first = c.nodes[0]
            first.stop()
            c.finish_bench(c.bench("put", "--value-bytes", 100000, "--keys", 80, "--count", 80,
                                   "--distribution", "sequential", "--duration-s", 0,
                                   "--clients", 1, "--in-flight", 1, "--no-verify"))
            first.start()
            wait_until("it says why it is not ready",
                       lambda: "behind in 1 ranges" in get(first, "/readyz").text, 20, 0.1)
            code, text = admin(c, "status", "--check")
            self.assertEqual(code, 1)
            self.assertIn("need a snapshot", text)
            follower_id = next(c.node_id(i) for i in (1, 2) if i != c.leader_of("")[1])
            code, text = admin(c, "node", "drain", follower_id, "--timeout-s", 1)
            self.assertEqual(code, 1, text)
            self.assertIn(f"need it until node {c.word(c.node_id(0))} has caught up", text)
            leader_id = c.status()["ranges"][0]["leader_node"]
            code, text = admin(c, "node", "drain", leader_id)
            self.assertEqual(code, 1, text)
            self.assertIn(f"node undrain {follower_id}`, or give --force", text)
            c.admin("node", "undrain", follower_id)
            code, text = admin(c, "node", "drain", leader_id, "--timeout-s", 40)
            self.assertEqual(code, 0, text)
            self.assertEqual(admin(c, "status", "--check")[0], 0)
            wait_ready(first)

            for node in c.nodes:
                node.kill()
            first.start()
            wait_ready(first)  # a cold start: nobody else answers

    def restart_by_the_manual(self, c, index):
        node_id = c.node_id(index)
        code, text = admin(c, "node", "drain", node_id, "--timeout-s", 30)
        self.assertEqual(code, 0, text)
        c.nodes[index].stop()
        c.nodes[index].start()
        wait_until("healthy", lambda: admin(c, "status", "--check")[0] == 0, 30, 0.1)
        self.assertEqual(admin(c, "node", "undrain", node_id)[0], 0)

    def test_clients_of_the_nodes_lose_no_call(self):
        with Cluster(nodes=3, ranges=4, node_options=SHORT_LOG, secure=False) as c:
            c.admin("schedulers", "resume", "drain")
            sys.path.insert(0, os.path.join(cluster.ROOT, "clients/python"))
            flotilla = importlib.import_module("flotilla")
            nodes = [f"127.0.0.1:{node.port}" for node in c.nodes]
            over = threading.Event()

            def count(first):
                db, key, done = flotilla.Client(nodes[first:] + nodes[:first]), f"n/{first}", 0
                while not over.wait(0.005):
                    db.write(flotilla.add(key, 1))
                    done += 1
                    self.assertEqual(db.get(key).number, done)
                db.close()
                return done
            with concurrent.futures.ThreadPoolExecutor(3) as pool:
                clients = [pool.submit(count, first) for first in range(3)]
                try:
                    for index in range(3):
                        self.restart_by_the_manual(c, index)
                finally:
                    over.set()
                for client in clients:
                    self.assertGreater(client.result(), 0)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
