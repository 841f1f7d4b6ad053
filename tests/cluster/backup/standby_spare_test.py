#!/usr/bin/python3
"""A follower that is stuck gives way to the spare, and followers that are only slow get through."""

# Takes about 70 s.

import json
import os
import unittest
import unittest.mock

import cluster
import s3_mock
from backups import PATIENCE_S, Backup
from cluster import Cluster, free_port, run, wait_until
from proxy import Proxy
from standbys import Standby

URL = "s3://b/east"
TAKEOVER_S = 60  # less than three of the target's own time-outs


class Spares(unittest.TestCase):
    """The followers reach the target and the standby's node through proxies."""

    def setUp(self):
        s3 = self.s3 = self.enterContext(s3_mock.Server())
        self.enterContext(unittest.mock.patch.dict(
            os.environ, AWS_ACCESS_KEY_ID="key", AWS_SECRET_ACCESS_KEY="secret"))
        self.primary = self.enterContext(Cluster(nodes=1, ranges=1, secure=False))
        second = Cluster(nodes=1, ranges=1, secure=False)
        self.target = Proxy(free_port(), s3.server_port)
        self.node = Proxy(free_port(), second.nodes[0].port)
        second.nodes[0].arguments += ["--advertise", f"127.0.0.1:{self.node.port}"]
        self.standby = Standby(self.enterContext(second), Backup(
            URL, ["--s3-endpoint", f"http://127.0.0.1:{self.target.port}"]))
        self.backup = Backup(URL, ["--s3-endpoint", s3.endpoint])
        self.agent = self.start(self.backup.agent(self.primary, "--continuous", "--interval", "1s"))
        self.first = self.start(self.standby.follower())
        self.standby.wait_moment(self.first, self.write())
        self.spare = self.start(self.standby.follower(name="spare"))
        wait_until("it waits", lambda: "another follower" in self.spare.log(), PATIENCE_S)

    def start(self, process):
        process.launch()
        self.addCleanup(lambda: process.running() and process.kill())
        return process

    def write(self):
        code, out, err = run(["put", "mark", "", "--json", "--router", self.primary.router_address])
        self.assertEqual(code, 0, out + err)
        return int(json.loads(out)["version"])

    def await_takeover(self, timeout_s):
        wait_until("the spare takes over", lambda: "following" in self.spare.log(), timeout_s, 0.2)

    def gives_way_behind(self, proxy):
        proxy.cut(self.first.child.pid, silent=True)
        version = self.write()
        self.await_takeover(TAKEOVER_S)
        self.standby.wait_moment(self.spare, version, TAKEOVER_S)
        proxy.heal()
        wait_until("the first waits", lambda: "another follower" in self.first.log(), PATIENCE_S)

    def test_a_follower_whose_target_hangs_gives_way(self):
        self.gives_way_behind(self.target)

    def test_a_follower_that_reaches_no_node_gives_way(self):
        self.gives_way_behind(self.node)

    def test_slow_followers_stop_taking_an_increment_from_each_other(self):
        """Each download of a piece outlasts a first takeover."""
        self.s3.delays_s["/piece"] = 14
        version = self.write()
        self.await_takeover(PATIENCE_S)
        self.standby.wait_moment(self.first, version)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
