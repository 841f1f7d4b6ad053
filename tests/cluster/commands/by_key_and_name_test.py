#!/usr/bin/python3
"""Commands take a range by one of its keys and a node by its name, and show nodes by name."""

import json
import os
import subprocess
import unittest

from cluster import BIN, Cluster, environment, need_binary, wait_until


class ByKeyAndName(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=4, ranges=1, secure=False))
        for number in range(1, 5):
            cls.c.admin("node", "rename", number, f"db{number}")

    def admin(self, *words, code=0, **variables):
        result = subprocess.run([BIN, "admin", *map(str, words), "--placement",
                                 self.c.placement_address],
                                env={**environment(), **variables}, stdin=subprocess.DEVNULL,
                                capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(result.returncode, code, result.stderr)
        return result.stdout + result.stderr

    def show(self, key):
        return self.c.admin("range", "show", "--key", key)

    def test_a_key_finds_its_range_right_after_a_split_or_a_merge(self):
        for key in "pqrst":
            made = self.c.admin("range", "split", "--key", key)["range"]
            self.assertEqual(self.show(key + "1")["range"], made)
        self.assertEqual([r["id"] for r in self.c.admin("check", "--hex", "--key",
                                                        "7400")["ranges"]], [made])
        self.assertIn("1 consistent", self.admin("check", "--key", "p"))
        left = self.c.admin("range", "merge", "--key", "t")["range"]
        self.assertEqual(self.show("t1")["range"], left)
        self.admin("operators", "add", "split", "--key", "u")
        self.assertIn('keys ["u", ', self.admin("range", "show", "--key", "u1"))
        self.admin("operators", "add", "split", "--range", self.show("u")["range"], "--key", "v")
        self.assertIn('keys ["u", "v")', self.admin("range", "show", "--key", "u1"))

    def test_a_range_is_chosen_once_and_on_the_command_line(self):
        for words in (["range", "show"], ["range", "scatter"], ["operators", "add", "split"]):
            self.assertIn("--range is required", self.admin(*words, code=2, FLOTILLA_KEY="a"))
        for words in (["range", "show"], ["range", "scatter"], ["check"]):
            self.assertIn("not both", self.admin(*words, "--range", 1, "--key", "a", code=2))
        shared = os.path.join(self.c.directory, "shared.yaml")
        with open(shared, "w", encoding="ascii") as file:
            file.write("prefix: a/\nkey: a\nkeep: 30d\n")
        self.admin("range", "show", "--range", 1, "--config", shared)
        rules = self.admin("rules", "set", "--start", "zz", "--json", "--config", shared,
                           FLOTILLA_PREFIX="b/")
        self.assertEqual([(r["start"], r["end"]) for r in json.loads(rules)["rules"]], [("zz", "")])

    def test_progress_names_nodes(self):
        first, second, third = (replica["node"] for replica in self.show("a")["replicas"])
        spare, = {1, 2, 3, 4} - {first, second, third}
        self.assertIn(f"node db{second} leads",
                      self.admin("range", "transfer-leader", "--key", "a", "--to-node",
                                 f"db{second}"))
        moved = self.admin("range", "move-replica", "--key", "a", "--from", f"db{first}", "--to",
                           f"db{spare}")
        self.assertIn(f"node db{spare}", moved)
        self.assertNotRegex(moved, r"node \d")
        wait_until("the move's operator has ended",
                   lambda: self.c.admin("operators", "list")["total"] == 0)
        self.admin("operators", "add", "lead", "--key", "a", "--to", f"db{third}")
        self.assertIn(f"on node db{third}: voter, leads", self.admin("range", "show", "--key", "a"))
        self.admin("schedulers", "resume", "drain")
        self.assertRegex(self.admin("node", "drain", "db2"), r"s  node db2: leaders 0")
        self.admin("node", "undrain", "db2")
        self.admin("node", "rename", "db2", "")
        self.assertRegex(self.admin("node", "drain", 2), r"s  node 2: leaders 0")
        self.admin("node", "undrain", 2)
        self.admin("node", "rename", 2, "db2")

    def test_a_server_is_asked_by_its_name(self):
        address = self.c.admin("nodes", "db3")["nodes"][0]["address"]
        self.assertEqual([node["address"] for node in self.c.admin("status", "--node",
                                                                   f"db3,{address}")["nodes"]],
                         [address] * 2)
        self.assertIn("range_turns_total", self.admin("metrics", "--node", "db3"))
        self.admin("activity", "--server", "db3")
        self.assertRegex(self.admin("status", "--node", "db3"),
                         r"(?s)^node db3 at .*  node db1 at ")
        for words in (["status", "--node"], ["metrics", "--node"], ["activity", "--server"]):
            self.assertIn("no such node", self.admin(*words, "db9", code=2))


if __name__ == "__main__":
    need_binary()
    unittest.main()
