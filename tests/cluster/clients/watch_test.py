#!/usr/bin/python3
"""`flotilla watch` over leaders that die, a router that restarts, and ranges that split: every
version of every key once, in order, each with the one before."""

import json
import signal
import sys
import threading
import unittest

import cluster
from cluster import Cluster, Process, run, wait_until

KEYS = 20


class Watch(unittest.TestCase):
    def write(self, key, value):
        """Returns the version, also when an earlier attempt has done it."""
        request = self.kv.PutRequest(key=key.encode(), value=b"%d" % value, request_id=b"%d" % value)

        def attempt():
            call = self.store.Put.future(request, timeout=5)
            return not call.exception() and call.result().version
        return wait_until(f"{key} is written", attempt)

    def events(self, watcher):
        lines = [line for line in watcher.log().splitlines() if line.startswith("{")]
        return [json.loads(line) for line in lines if line.endswith("}")]

    def check_chains(self, events, versions):
        last = {}
        for event in events:
            key = event["key"]
            self.assertEqual(event.get("previous_version"), last.get(key, (None, None))[0], event)
            self.assertEqual(event.get("previous_value"), last.get(key, (None, None))[1], event)
            last[key] = (event["version"], event["value"])
        self.assertEqual({key: int(version) for key, (version, _) in last.items()}, versions)

    def test_tells_every_version_once(self):
        with Cluster(nodes=3, ranges=2, split_keys="k10", loops=3) as c:
            self.kv, services = cluster.generated_client(c.directory)
            self.store = services.KeyValueStub(self.enterContext(cluster.grpc_channel(
                c.router_address, [("grpc.max_reconnect_backoff_ms", 200)])))
            watcher = Process("watch", c.directory, ["watch", "--prefix", "k", "--after", 1, "--previous",
                                                     "--json", "--router", c.router_address]).launch()
            versions, over, served = {}, threading.Event(), threading.Lock()

            def load():
                for i in range(1 << 30):
                    if over.wait(0.02):
                        return
                    key = f"k{i % KEYS:02}"
                    with served:
                        versions[key] = self.write(key, i)

            writer = threading.Thread(target=load)
            writer.start()
            try:
                wait_until("it is told", lambda: len(self.events(watcher)) > KEYS)
                c.nodes[c.leader_of("k00")[1]].kill()
                told = len(self.events(watcher))
                wait_until("another leader tells", lambda: len(self.events(watcher)) > told + KEYS)
                code, _, err = run(["admin", "range", "split", "--key", "k05",
                                    "--placement", c.placement_address])
                self.assertEqual(code, 0, err)
                told = len(self.events(watcher))
                wait_until("both halves tell", lambda: len(self.events(watcher)) > told + KEYS)
                with served:
                    c.router.kill()
                    c.router.start()
                told = len(self.events(watcher))
                wait_until("another process tells", lambda: len(self.events(watcher)) > told + KEYS)
            finally:
                over.set()
                writer.join()
            wait_until("the last write is told", lambda: {
                e["key"]: int(e["version"]) for e in self.events(watcher)} == versions, 40)
            self.assertEqual(watcher.stop(number=signal.SIGINT), 0)
            self.check_chains(self.events(watcher), versions)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
