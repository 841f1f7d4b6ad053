#!/usr/bin/python3
"""A prefix that was deleted by mistake comes back, by the steps that the commands suggest."""

import datetime
import json
import pathlib
import unittest

import cluster
from backups import Backup, seconds_of, stored_rows


class DeletedPrefix(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=2, split_keys="a/2"))

    def client(self, *words, code=0):
        result = cluster.run([*words, "--router", self.c.router_address])
        self.assertEqual(result[0], code, result)
        return result[1:]

    def put(self, key, value):
        return int(json.loads(self.client("put", key, value, "--json")[0])["version"])

    def back_up(self, name, *options):
        backup = Backup(self.c.path(name))
        self.assertEqual(backup.agent(self.c, "--keep-history", *options).launch().wait(), 0)
        return backup

    def restore(self, name, *options, code=0):
        result = cluster.run(["restore", "--from", self.c.path(name), "--prefix", name + "/",
                              "--placement", self.c.placement_address, "--json", *options])
        self.assertEqual(result[0], code, result)
        return result[2] if code else json.loads(result[1])

    def load(self, keys, value):
        path = pathlib.Path(self.c.path("rows"))
        path.write_text("".join(json.dumps({"key": key, "value": value}) + "\n" for key in keys))
        self.client("import", path)

    def test_one_more_run_brings_back_only_the_missing_keys(self):
        self.back_up("a")
        for key in "a/1", "a/2", "a/3":
            self.put(key, "old")
        at = "--at", self.client("delete-span", "--prefix", "a/")[1].split()[-1]
        newer = self.put("a/2", "new")
        self.assertIn("backup run --keep-history", self.restore("a", *at, code=1))
        self.back_up("a", "--full")
        self.assertIn("--missing-only", self.restore("a", *at, code=1))
        self.assertIn("choose one", self.restore("a", "--missing-only", "--overwrite", code=2))
        for counts in (2, 1), (0, 3):
            result = self.restore("a", *at, "--missing-only")
            self.assertEqual((int(result["keys"]), int(result["existing_keys"])), counts)
        rows = stored_rows(self.c)
        self.assertEqual((rows[b"a/1"][0], rows[b"a/2"], rows[b"a/3"][0]),
                         (b"old", (b"new", newer), b"old"))

    def test_existing_values_may_fill_several_answers(self):
        keys = [f"d/{i:02}" for i in range(12)]
        self.load(keys, "old")
        self.back_up("d")
        self.addCleanup(self.client, "delete-span", "--prefix", "d/")
        self.load(keys[:-1], "x" * 900000)
        self.client("delete", keys[-1])
        self.assertEqual(int(self.restore("d", "--missing-only")["existing_keys"]), 11)
        self.assertEqual(self.client("get", keys[-1])[0].strip(), "old")

    def test_no_run_is_suggested_that_would_not_help(self):
        hold = self.back_up("b").command("backup", "list")["hold"]
        self.assertIn("future", self.restore("b", "--at", "2101-01-01 14:05", code=1))
        self.c.admin("holds", "drop", hold, "--yes")
        self.assertIn("has not kept", self.restore("b", "--at", self.put("b/1", "v"), code=1))

    def test_an_export_takes_a_time(self):
        between = seconds_of(self.put("c/1", "old")) + 0.002
        cluster.wait_until("time passes", lambda: seconds_of(self.put("tick", "v")) > between)
        self.put("c/1", "new")
        time = datetime.datetime.fromtimestamp(between, datetime.timezone.utc).isoformat()
        export = "export", "--prefix", "c/", "--at"
        self.assertEqual(json.loads(self.client(*export, time)[0])["value"], "old")
        self.assertIn("no date", self.client(*export, "14:05", code=2)[1])
        self.client(*export, "2101-01-01 14:05", code=2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
