#!/usr/bin/env python3
"""`flotilla admin hot` leads to the hot issuer, and tables and events show nodes by name."""

# Takes about 15 s.
# Only in CI: it needs ten seconds of processor time or more.

import functools
import itertools
import json
import re
import shlex
import sys
import unittest

import cluster
from cluster import Cluster, wait_until
from http_port import LISTEN, get
from lock_wait import conflict

cluster.need_binary()

HOT_KEY = "issuer/MUNI-77/"


def text(*arguments):
    code, out, err = cluster.run([*arguments, "--placement", c.placement_address])
    assert code == 0, err
    return out


def hot_range():
    return c.admin("ranges", "--key", HOT_KEY)["ranges"][0]


# What is hot changes from one look to the next, so every claim waits for a look of its own.
def wait_keys(what, condition, *options):
    wait_until(what, lambda: condition(c.admin("hot", *options)["keys"]), 60, poll_s=0.3)


def wait_match(what, pattern, *arguments):
    """Returns the whole text."""
    return wait_until(what, lambda: re.search(pattern, text(*arguments)), 60, poll_s=0.3).string


def wait_text(what, words, *arguments):
    return wait_match(what, re.escape(words), *arguments)


def lead_hot_range(node):
    wait_until("no operator runs", lambda: c.admin("operators", "list")["total"] == 0)
    c.admin("operators", "add", "lead", "--range", hot_range()["id"], "--to", node)
    wait_until("it leads", lambda: hot_range()["leader_node"] == node)


class HotKeys(unittest.TestCase):
    """In the order of their names: the last one kills a node."""

    def test_1_an_idle_cluster_says_so(self):
        wait_text("it has looked", "no reads or writes were seen in the last", "admin", "hot")
        wait_keys("so does its JSON",
                  lambda keys: (keys["problem"], keys["writes"], keys["reads"]) == (None, [], []))

    def test_2_reads_are_counted_and_a_key_stays_text(self):
        key = r"k\x1b[2J/\x5c/x"

        def read():
            code = cluster.run(["get", "k\x1b[2J/\\/x", "--router", c.router_address])[0]
            self.assertEqual(code, 1)
            return True
        wait_keys("the read is seen",
                  lambda keys: read() and key in [one["key"] for one in keys["reads"]])
        out = wait_until("it is shown", lambda: read() and re.search(
            re.escape(key), text("admin", "hot")), 60, poll_s=0.3).string
        self.assertIn("MOST READ KEYS", out)
        self.assertNotIn("isolate", out)

    def test_2_tuples_count_by_two_elements_and_are_decoded(self):
        group, shown = b"\x02issuer\x00\x02HOT\x00", '("issuer", "HOT")'
        rows = itertools.count()

        def put():
            key = group + b"\x02%d\x00" % next(rows)
            code = cluster.run(["put", "--hex", key.hex(), "31", "--router", c.router_address])[0]
            self.assertEqual(code, 0)
            return True

        def sees(command, words):
            return put() and words in text(*command)
        c.admin("range", "split", "--hex", "--key", group.hex())
        self.addCleanup(c.admin, "range", "merge", "--hex", "--key", group.hex())
        for command, words in ((["admin", "hot"], f" {shown}\n"), (["top"], f"% {shown}\n"),
                               (["top"], f'[{shown}, "issuer/'),
                               (["admin", "ranges"], f"  {shown}  ")):
            wait_until(words, functools.partial(sees, command, words), 60, poll_s=0.3)
        escaped = r"\x02issuer\x00\x02HOT\x00"
        wait_keys("JSON has both forms", lambda keys: put() and [
            (one["key"], one["tuple"]) for one in keys["writes"]] == [(escaped, shown)])
        self.assertIn(escaped, [one["start"] for one in c.admin("ranges")["ranges"]])

    def test_3_the_hot_issuer_has_its_range_its_leader_and_advice(self):
        range_id = hot_range()["id"]
        lead_hot_range(2)
        load = c.steady_load(1000)
        out = wait_text("it dominates", f"flotilla admin isolate --prefix {HOT_KEY}\n",
                        "admin", "hot")
        fields = "key", "range", "ranges", "leader_node", "leader_name"
        wait_keys("it comes first", lambda keys: [
            [one[name] for name in fields] for one in keys["writes"][:1]
        ] == [[HOT_KEY, range_id, 1, 2, "db2"]])
        self.assertRegex(out, rf"\n +\d+% +[\d.]+ +{range_id} db2 +{HOT_KEY}\n")
        wait_match("top has it", rf"\n +\d+% {HOT_KEY}\n", "top")
        wait_keys("db2 has it", lambda keys: HOT_KEY in [one["key"] for one in keys["writes"]],
                  "--leader", "db2")
        self.assertNotIn(HOT_KEY, text("admin", "hot", "--leader", "db1"))
        c.admin(*shlex.split(out.splitlines()[-1])[2:], "--no-wait")
        marked = f"{HOT_KEY} (isolated) (no dedicated node is known)"  # the schedulers are paused
        self.assertNotIn("admin isolate", wait_text("it is marked", marked, "admin", "hot"))
        c.admin("unisolate", "--prefix", HOT_KEY)
        c.end_load(load)

    def test_3_then_tables_and_events_name_nodes(self):
        lead_hot_range(2)  # the short isolation may have moved it
        before = hot_range()
        lead_hot_range(1)
        replicas = ",".join(f"db{node}" for node in before["nodes"])
        self.assertRegex(text("admin", "ranges", "--key", HOT_KEY), rf" db1 +{replicas} ")
        wait_match("top has it", rf"\n +{before['id']} db1 .* {replicas} ", "top")
        self.assertIn("lead on node db1", text("admin", "operators", "list"))

        def ended():
            events = json.loads(get(c.placement, "/api/v1/events", c.certs("root")).text)["events"]
            return [e for e in events if (e["kind"], e["from_node"], e["to_node"])
                    == ("operator_ended", 2, 1) and "(by-hand)" in e["text"]]
        event = wait_until("the event is there", ended)[0]
        self.assertIn('range {id} ["{start}", "{end}")'.format(**before), event["text"])
        self.assertIn("move the lead from node db2 to node db1", event["text"])

    def test_4_long_names_do_not_crowd_out_the_keys(self):
        for node in 1, 2, 3:
            c.admin("node", "rename", node, f"db{node}.example")
            self.addCleanup(c.admin, "node", "rename", node, f"db{node}")
        for command in ["admin", "ranges"], ["top"]:
            out = wait_text("the names are known", "NODE IDS", *command)
            self.assertRegex(out, r" db\d\.example .* \d,\d,\d ")
            self.assertNotIn("...", out)

    def test_5_a_monitor_sees_only_keys_that_it_may_read(self):
        monitor = c.issue("monitor", "user:monitor")
        keys = c.admin("hot", "--certs-dir", monitor)["keys"]
        self.assertEqual((keys["restricted"], keys["writes"], keys["reads"]), (True, [], []))
        self.assertIn("on keys that you may read", text("admin", "hot", "--certs-dir", monitor))
        conflict(c.router_address, "secret")
        wait_text("root sees the conflict", " secret\n", "admin", "contention")
        for command in ["admin", "contention"], ["top"]:
            self.assertNotIn("secret", text(*command, "--json", "--certs-dir", monitor))

    def test_6_a_prefix_in_two_ranges_says_so(self):
        c.admin("range", "split", "--key", HOT_KEY + "x")
        wait_text("placement knows", f"{HOT_KEY} (the busiest of its 2 ranges)", "admin", "hot")
        self.assertNotIn("isolate", text("admin", "hot"))

    def test_7_a_silent_node_makes_the_answer_incomplete(self):
        node = c.node_id(1)
        c.nodes[1].kill()
        wait_keys("the node is missed", lambda keys: keys["nodes_missing"] == 1)
        wait_text("it says so", "INCOMPLETE: 1 node did not report", "admin", "hot")
        wait_text("it is named", f"node db{node} was last heard from", "admin", "status")


if __name__ == "__main__":
    with Cluster(ranges=4, issuers=16, secure=True, placement_options=LISTEN) as c:
        for number in 1, 2, 3:
            c.admin("node", "rename", number, f"db{number}")
        passed = unittest.main(exit=False).result.wasSuccessful()
    sys.exit(0 if passed else 1)
