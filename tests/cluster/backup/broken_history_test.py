#!/usr/bin/python3
"""A restore or unsafe recovery reaches every watch, feed and backup that may have lost writes."""

# Takes about 20 s.

import json
import unittest

import cluster
from cluster import Cluster, wait_until
from drivers import DRIVERS, Driver

QUICK = ["--node-heartbeat-ms", 200, "--node-silence-ms", 1500]
BROKEN = 9
TYPED = ["--broken-exit-code", BROKEN]


def flotilla(*arguments, code=0):
    got, out, err = cluster.run(arguments, timeout_s=120)
    assert got == code, (arguments, got, out, err)
    return out if code == 0 else err


class Scene(Cluster):
    def __init__(self, **layout):
        super().__init__(secure=False, placement_options=QUICK, **layout)
        self.at = ["--placement", self.placement_address]

    def kv(self, *arguments, code=0):
        return flotilla(*arguments, "--router", self.router_address, "--timeout-ms", 60000,
                        code=code)

    def put(self, key):
        return int(json.loads(self.kv("put", key, "1", "--json"))["version"])

    def keys(self, prefix):
        return self.kv("scan", "--prefix", prefix, "--keys-only").replace(prefix, "").split()

    def feed(self, name, prefix):
        return ["feed", "run", name, "--prefix", prefix, "--to", self.path(name), *TYPED, *self.at]

    def feed_states(self):
        feeds = json.loads(flotilla("feed", "list", "--json", *self.at))["feeds"]
        return {feed["name"]: feed["state"] for feed in feeds}

    def backup(self, name, *options):
        return ["backup", "run", "--to", self.path(name), *options, *self.at]

    def listing(self, name):
        return json.loads(cluster.run(["backup", "list", "--from", self.path(name), "--json"])[1]
                          or '{"windows": []}')

    def wait_backed_up(self, name, version):
        wait_until("the backup has the write", lambda: any(
            int(window["last_version"]) >= version for window in self.listing(name)["windows"]),
            60, 0.2)

    def restored(self, name, into, *options):
        flotilla("restore", "--from", self.path(name), "--prefix", "p/", "--into", into, *options,
                 *self.at)
        return self.keys(into)

    def recover(self, lost):
        self.wait_status("they are down", lambda status: lost == {
            node["id"] for node in status["nodes"] if node["down"]})
        return self.admin("unsafe-recover", *lost, "--yes")


class BrokenHistory(unittest.TestCase):
    def job(self, c, name, arguments):
        process = cluster.Process(name, c.directory, arguments).launch()
        self.addCleanup(lambda: process.running() and process.kill())
        return process

    def test_a_survivor_lacks_a_write(self):
        c = self.enterContext(Scene(split_keys="m"))
        lost_nodes = {c.node_id(1), c.node_id(2)}
        kept = c.put("p/kept")
        wait_until("all replicas have it", lambda: cluster.run(["admin", "check", *c.at])[0] == 0)
        c.nodes[0].kill()
        self.job(c, "agent", c.backup("running", "--continuous", "--interval", 200))
        flotilla(*c.feed("audit", "p/"), "--ordered", "--once")
        feed = self.job(c, "feed", [*c.feed("audit", "p/"), "--ordered"])
        c.wait_backed_up("running", kept)
        lost = c.put("p/lost")
        drivers = [self.enterContext(Driver(language, c.router_address)) for language in DRIVERS]
        for driver in drivers:
            driver.expect(f"watch p/ {kept}", "p/lost")
        flotilla(*c.backup("nightly", "--keep-history"))
        c.wait_backed_up("running", lost)
        for node in c.nodes[1:]:
            node.kill()
        c.nodes[0].start()

        plan = c.recover(lost_nodes)
        self.assertEqual(plan["feeds"], ["feed/audit"])
        self.assertCountEqual(plan["backups"],
                              [c.listing(name)["hold"] for name in ("running", "nightly")])
        self.assertEqual([driver.read() for driver in drivers], ["history-broken"] * len(drivers))
        self.assertEqual(feed.wait(60), BROKEN)
        self.assertEqual(c.feed_states(), {"audit": "broken"})
        self.assertIn("broken the history", c.kv("scan", "--at", lost, code=2))

        new = c.put("p/new")
        c.wait_backed_up("running", new)
        flotilla(*c.backup("nightly", "--keep-history"))
        for name in ("running", "nightly"):
            self.assertEqual(c.restored(name, f"after-{name}/"), ["kept", "new"])
            self.assertTrue(int(c.listing(name)["last_break_version"]) > lost)
        self.assertEqual(c.restored("running", "before/", "--at", lost), ["kept", "lost"])

        with Scene(nodes=1, split_keys="") as restored:
            flotilla("restore", "--from", c.path("nightly"), *restored.at)
            restored.kv("watch", "--after", new, *TYPED, code=BROKEN)

    def test_only_keys_without_a_survivor_are_concerned_wherever_they_go(self):
        c = self.enterContext(Scene(nodes=2, split_keys="m"))
        before = max(c.put("a/1"), c.put("p/1"))
        for name in "ap":
            flotilla(*c.feed(name, f"{name}/"), "--once")
        survivor, victim = (c.wait_led()["ranges"][at]["leader_node"] for at in (0, 1))
        self.assertNotEqual(survivor, victim)
        node = c.nodes[c.index_of(survivor)]
        c.nodes[c.index_of(victim)].kill()
        self.assertEqual(c.recover({victim})["feeds"], ["feed/p"])
        self.assertEqual(c.feed_states(), {"a": "active", "p": "broken"})
        self.assertRegex(flotilla("admin", "status", *c.at), "feed/p .* BROKEN")

        def expect_refusals():
            self.assertIn("drop p --forget", flotilla(*c.feed("p", "p/"), "--once", code=BROKEN))
            c.kv("watch", "p/1", "--after", before, *TYPED, code=BROKEN)

        expect_refusals()
        flotilla(*c.feed("a", "a/"), "--once")
        c.admin("range", "split", "--key", "p")
        expect_refusals()
        c.admin("range", "merge", "--key", "p")
        with self.assertRaisesRegex(AssertionError, "history from before an unsafe recovery"):
            c.admin("range", "merge", "--key", "m")
        node.kill()
        node.start()
        expect_refusals()
        flotilla(*c.feed("a", "a/"), "--once")
        c.put("p/2")
        self.assertIn("p/2", c.kv("watch", "--prefix", "p/", "--after", 1, "--limit", 1))


if __name__ == "__main__":
    unittest.main()
