#!/usr/bin/python3
"""No admin command weakens a protection in passing: it shows the change, needs consent, and
changes a single part with --keep."""

import concurrent.futures
import json
import unittest

from cluster import BIN, Cluster, environment, need_binary, run, wait_until
from terminal import Terminal


class Weakening(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=1, ranges=1, secure=False,
                                              node_options=["--retention-s", 7200]))
        cls.placement = ["--placement", cls.c.placement_address]

    def setUp(self):
        for rule in self.rules():
            start = rule["start"].encode().decode("unicode_escape").encode("latin-1").decode()
            self.admin("rules", "set", "--start", start, "--replicas", 0, "--yes")
        self.admin("node", "label", 1, "region=eu,zone=a", "--yes")
        self.admin("settings", "set", "levels", "")

    def admin(self, *words, code=0):
        """Returns standard error."""
        result, _, err = run(["admin", *words, *self.placement])
        self.assertEqual(result, code, err)
        return err

    def at_terminal(self, *words):
        return Terminal([BIN, "admin", *words, *self.placement], environment())

    def needs_yes(self, harm, *words):
        def everything():
            values = [each["value"] for each in self.c.admin("settings", "get")["settings"]]
            return [self.rules(), self.labels(), values, self.c.admin("user", "list")]
        before = everything()
        self.assertRegex(self.admin(*words, code=1), f"(?s)will be: .*{harm}.*add --yes")
        self.assertEqual(everything(), before)
        self.assertIn(harm, self.admin(*words, "--yes"))

    def rules(self):
        return self.c.admin("rules", "get")["rules"]

    def labels(self):
        return self.c.admin("nodes", 1)["nodes"][0]["labels"]

    def test_a_rule_takes_the_highest_number_of_replicas_in_its_span(self):
        self.admin("rules", "set", "--prefix", "a/", "--leader-in", "zone=a")
        self.admin("rules", "set", "--prefix", "b/", "--replicas", 5)
        self.admin("rules", "set", "--start", "b/", "--leader-in", "zone=a")
        self.assertEqual([(r["start"], r["end"], r["replicas"]) for r in self.rules()],
                         [("a/", "a0", 1), ("b/", "", 5)])
        for wrong in (["--replicas", 16], ["--replicas", ""], ["--prefix", ""],
                      ["--prefix", "c/", "--end", "d"]):
            self.admin("rules", "set", *wrong, code=2)

    def test_a_script_needs_yes_only_to_weaken(self):
        self.admin("rules", "set", "--prefix", "a/", "--replicas", 5, "--replicas-in", "region=eu")
        self.admin("rules", "set", "--prefix", "a/", "--replicas", 5, "--json", code=1)
        code, out, err = run(["admin", "rules", "set", "--prefix", "a/", "--replicas", 3, "--json",
                              "--yes", *self.placement])
        rule, = json.loads(out)["rules"]
        self.assertEqual((code, rule["replicas"], rule["replicas_in"]), (0, 3, ""))
        for words in ('was: ["a/", "a0"): 5 replicas, all in region=eu\n'
                      'now: ["a/", "a0"): 3 replicas\n',
                      "from 5 replicas to 3", "may leave region=eu", "--keep"):
            self.assertIn(words, err)
        self.assertEqual(self.admin("rules", "set", "--prefix", "a/", "--replicas", 5, "--json"),
                         "")
        self.needs_yes("from 5 replicas to 1", "rules", "set", "--prefix", "a/", "--replicas", 0)
        self.needs_yes("the node's zone", "node", "label", 1, "region=eu")
        self.needs_yes("share a region", "settings", "set", "levels", "zone,host")
        wait_until("the node has told its flag",
                   lambda: "120m" in str(self.c.admin("settings", "get", "retention")))
        self.needs_yes("deleted for good", "settings", "set", "retention", "1h")
        self.admin("settings", "set", "retention", "7d")
        self.needs_yes("deleted for good", "settings", "set", "retention", "")
        self.needs_yes("applied twice", "settings", "set", "request-window", "20m")
        for window in "20m", "", "":
            self.admin("settings", "set", "request-window", window)
        self.admin("settings", "set", "request-window", "1d")
        self.needs_yes("applied twice", "settings", "set", "request-window", "")

    def test_without_tls_a_removed_users_name_is_free(self):
        for verb in "add", "remove", "add", "remove":
            self.admin("user", verb, "again")

    def test_no_consent_drops_a_level_that_a_rule_names(self):
        self.admin("rules", "set", "--prefix", "a/", "--replicas-in", "region=eu")
        for words in ["zone,host"], ["zone,host", "--yes"], ["--keep", "region-", "--yes"]:
            error = self.admin("settings", "set", "levels", *words, code=1)
            self.assertIn("change the rule first", error)
            self.assertNotIn("--yes", error)
        self.admin("rules", "set", "--prefix", "a/", "--keep", "--replicas-in", "", "--yes")
        self.admin("settings", "set", "levels", "zone,host", "--yes")

    def test_a_person_is_asked(self):
        self.admin("rules", "set", "--prefix", "a/", "--replicas", 5, "--replicas-in", "region=eu")
        for level, words in (("region", ["rules", "set", "--prefix", "a/", "--replicas", 0]),
                             ("region", ["node", "label", 1, "zone=a"]),
                             ("zone", ["settings", "set", "levels", "region,host"])):
            with self.at_terminal(*words) as terminal:
                self.assertRegex(terminal.expect("[y/N]"),
                                 f"(?s)was: .*will be: .*WARNING: .*{level}")
                terminal.type("\n")
                self.assertEqual(terminal.finish()[0], 1)
        self.assertEqual((len(self.rules()), self.labels()), (1, "region=eu,zone=a"))
        self.assertIsNone(self.c.admin("settings", "get", "levels")["settings"][0]["value"])
        for words in (["--replicas", 7], ["--replicas", 5, "--yes"]):
            with self.at_terminal("rules", "set", "--prefix", "a/", "--keep", *words) as terminal:
                self.assertEqual(terminal.finish()[0], 0)

    def test_a_person_is_asked_again_after_another_has_changed_the_rule(self):
        self.admin("rules", "set", "--prefix", "a/", "--replicas", 5)
        with self.at_terminal("rules", "set", "--prefix", "a/", "--replicas", 3) as terminal:
            terminal.expect("[y/N]")
            self.admin("rules", "set", "--prefix", "a/", "--keep", "--replicas-in", "region=eu")
            terminal.type("y\n")
            self.assertIn("may leave region=eu", terminal.expect("[y/N]"))
            terminal.type("y\n")
            self.assertEqual(terminal.finish()[0], 0)
        self.assertEqual(self.rules()[0]["replicas"], 3)

    def test_keep_gives_some_keys_of_a_rule_their_own(self):
        self.admin("rules", "set", "--prefix", "m/", "--replicas", 5, "--replicas-in", "region=eu")
        outer, = self.rules()
        self.assertNotIn("WARNING", self.admin("rules", "set", "--prefix", "m/n/", "--keep",
                                               "--leader-in", "zone=a"))
        inner = {**outer, "start": "m/n/", "end": "m/n0", "leader_in": "zone=a"}
        self.assertEqual(self.rules(),
                         [{**outer, "end": "m/n/"}, inner, {**outer, "start": "m/n0"}])

    def test_keep_changes_one_part(self):
        self.admin("rules", "set", "--prefix", "é\\", "--replicas", 5, "--replicas-in", "region=eu",
                   "--spread-over", "zone", "--yes")
        before, = self.rules()
        self.assertNotIn("WARNING", self.admin("rules", "set", "--start", "é\\", "--keep",
                                               "--leader-in", "zone=a"))
        self.admin("rules", "set", "--start", "é\\", "--keep", "--spread-over", "")
        self.assertEqual(self.rules(), [{**before, "leader_in": "zone=a", "spread_over": ""}])

        self.admin("node", "label", 1, "--keep", "rack=7,zone-", "--yes")
        self.assertEqual(self.labels(), "region=eu,rack=7")
        self.assertIn("now: region,zone,host\n",
                      self.admin("settings", "set", "levels", "--keep", "rack-", "--yes"))
        self.admin("settings", "set", "moves", "--keep", 3, code=2)

        self.admin("schedulers", "resume", "all")
        self.admin("schedulers", "pause", "hot", "--for", "1h")
        self.assertEqual(self.c.admin("settings", "set", "paused", "--keep",
                                      "merge")["settings"][0]["value"],
                         "hot,merge")
        self.assertIn("now: merge\n", self.admin("settings", "set", "paused", "--keep", "hot-"))
        self.assertIn("also resumes merge", self.admin("settings", "set", "paused", "hot"))

        self.admin("user", "add", "ada")
        self.admin("user", "limit", "ada", "--requests-per-s", 10, "--bytes-per-s", 20)
        user, = self.c.admin("user", "limit", "ada", "--keep", "--requests-per-s", 11)["users"]
        self.assertEqual((user["requests_per_s"], user["bytes_per_s"]), (11, 20))
        self.needs_yes("loses the limit of 20 bytes/s",
                       "user", "limit", "ada", "--requests-per-s", 12)
        self.admin("user", "limit", "ada", "--requests-per-s", 0, "--bytes-per-s", 20)
        self.admin("user", "limit", "ada")

    def test_changes_of_different_parts_at_once_do_not_undo_each_other(self):
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            for value in "xyz":
                labels = {f"k{number}={value}" for number in range(12)}
                list(pool.map(lambda label: self.admin("node", "label", 1, "--keep", label),
                              labels))
                self.assertEqual(set(self.labels().split(",")), labels | {"region=eu", "zone=a"})


if __name__ == "__main__":
    need_binary()
    unittest.main()
