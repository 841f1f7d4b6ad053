#!/usr/bin/python3
"""The cluster's retention and window of request ids override the flags of a running node."""

# Takes about 15 s.

import json
import time
import unittest

from cluster import Cluster, need_binary, run, wait_until
from metrics import metric
from spreading import shell

FLAG_S = 1
FLAGS = ["--testing-short-retention", "--retention-s", FLAG_S, "--request-window-s", FLAG_S]
NAMES = "retention", "request-window"


class Settings(unittest.TestCase):
    def test_settings_override_flags_across_a_restart_until_they_are_taken_away(self) -> None:
        c = self.enterContext(Cluster(nodes=1, ranges=1, secure=False, node_options=FLAGS))
        node, = c.nodes
        for name in NAMES:
            c.admin("settings", "set", name, "1h", "--yes")
        wait_until("the node hears both", lambda: node.log().count("node_options_ignored") == 2)
        for name in NAMES:
            self.assertRegex(node.log(), f"--{name}-s.*`flotilla admin settings set {name} VALUE`")

        def put_once() -> int:
            return int(json.loads(shell(c, "put", "a", "1", "--request-id", "once",
                                        "--json"))["version"])

        version = put_once()
        shell(c, "put", "a", "2")
        node.kill()
        time.sleep(2 * FLAG_S)  # the flags would give up both as soon as the node leads
        node.start()
        c.wait_led()
        time.sleep(3 * FLAG_S)
        self.assertEqual(shell(c, "get", "a", "--at", version), "1")
        self.assertEqual(put_once(), version)
        self.assertEqual(node.log().count("node_options_ignored"), 4)  # once for each start

        for name in NAMES:
            c.admin("settings", "set", name, "", "--yes")
        read = ["get", "a", "--at", version, "--router", c.router_address]
        wait_until("the history is gone", lambda: "too old" in run(read)[2], poll_s=0.2)
        wait_until("the request id is forgotten", lambda: put_once() != version, poll_s=0.2)

    def test_the_size_of_ranges_is_the_setting_unless_a_node_has_the_flag(self) -> None:
        c = self.enterContext(Cluster(nodes=1, ranges=1, secure=False))
        node, = c.nodes
        c.admin("settings", "set", "range-size", "256MiB")
        wait_until("the node hears it", lambda: metric(node, "range_split_bytes") == 256 << 20)
        node.kill()
        node.launch(["--split-bytes", 128 << 20]).wait_ready()
        shell(c, "put", "a", "1")
        wait_until("it has the settings", lambda: node.log().count("settings_in_force") == 2)
        self.assertEqual(metric(node, "range_split_bytes"), 128 << 20)


if __name__ == "__main__":
    need_binary()
    unittest.main()
