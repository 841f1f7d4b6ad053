#!/usr/bin/python3
"""A prefix that was deleted by mistake comes back, by the steps that the commands suggest."""


import datetime
import json
import pathlib
import unittest

import cluster
from backups import PATIENCE_S, Backup, seconds_of, stored_rows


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
        agent = backup.agent(self.c, "--keep-history", *options)
        self.assertEqual(agent.launch().wait(PATIENCE_S), 0)
        return backup

    def restore(self, name, *options, code=0):
        result = cluster.run(["restore", "--from", self.c.path(name), "--prefix", name + "/",
                              "--placement", self.c.placement_address, "--json", *options])
        self.assertEqual(result[0], code, result)
        self.warnings = result[2]
        return result[2] if code else json.loads(result[1])

    def load(self, keys, value):
        path = pathlib.Path(self.c.path("rows"))
        path.write_text("".join(json.dumps({"key": key, "value": value}) + "\n" for key in keys))
        self.client("import", path, "--overwrite")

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

    def exported_value(self, *words):
        _, row, _ = self.client(*words)[0].splitlines()
        return json.loads(row)["value"]

    def test_an_export_takes_a_time(self):
        between = seconds_of(self.put("c/1", "old")) + 0.002
        cluster.wait_until("time passes", lambda: seconds_of(self.put("tick", "v")) > between)
        self.put("c/1", "new")
        time = datetime.datetime.fromtimestamp(between, datetime.timezone.utc).isoformat()
        export = "export", "--prefix", "c/", "--at"
        self.assertEqual(self.exported_value(*export, time), "old")
        self.assertIn("no date", self.client(*export, "14:05", code=2)[1])
        self.client(*export, "2101-01-01 14:05", code=2)
        self.assertIn("Unix time", self.client(*export, int(between), code=2)[1])
        version = self.put("c/1", "newest")
        for text in version, f"+{version:020}":
            self.assertEqual(self.exported_value(*export, text), "newest")

    def test_an_open_hold_creates_no_stock(self):
        self.load(["inv/a", "inv/b"], "100")
        self.back_up("inv")
        hold = self.client("hold", "reserve", "10m", "--add", "inv/a -10 min 0")[0].strip()
        named = rf"{hold} .* \+10 back to inv/a"
        self.client("delete-span", "--prefix", "inv/")
        self.assertRegex(self.restore("inv", "--missing-only", code=1), named)
        self.client("get", "inv/b", code=1)
        self.restore("inv", "--into", "beside/")
        self.assertNotIn(hold, self.warnings)
        self.assertRegex(self.restore("inv", "--overwrite", code=1), named)
        self.restore("inv", "--overwrite", "--ignore-holds")
        self.assertRegex(self.warnings, named)
        self.client("write", "--put", "inv/a 90", "--delete", "inv/b")
        self.assertEqual(int(self.restore("inv", "--missing-only")["keys"]), 1)
        self.client("hold", "release", hold)
        self.assertEqual(self.client("get", "inv/a")[0].strip(), "100")

    def test_a_damaged_manifest_spares_the_moment_that_verify_names(self):
        values = {}
        for run in range(5):
            values[self.put("m/1", run)] = str(run)
            backup = self.back_up("m", *["--full"] * (run == 2))
        newest = backup.newest()
        manifests = sorted(pathlib.Path(backup.url, "manifest").iterdir())
        for index in 0, 3, -1, -3:  # the damage adds up
            manifests[index].write_bytes(b"")
            if index == 0:
                manifests[index].unlink()
            verified, listed = (cluster.run(["backup", verb, "--from", backup.url, "--json"])
                                for verb in ("verify", "list"))
            self.assertEqual((verified[0], listed[0]), (1, 1))
            self.assertIn(manifests[index].name, verified[2])
            spared = int(json.loads(verified[1])["spared_version"])
            self.assertEqual(int(json.loads(listed[1])["windows"][-1]["last_version"]), spared)
            self.assertEqual(spared == newest, index >= 0)
            at = [] if spared == newest else ["--at", spared]
            for refused in ([], ["--at", newest]) if at else ():
                self.assertIn(f"--at {spared}", self.restore("m", "--overwrite", *refused, code=1))
            self.restore("m", "--into", f"m{index}/", *at)
            value = values[max(version for version in values if version <= spared)]
            self.assertEqual(self.client("get", f"m{index}/1")[0].strip(), value)
        self.assertEqual(cluster.run(["backup", "prune", "--from", backup.url, "--keep=0s"])[0], 1)
        with cluster.Cluster(nodes=1, ranges=1) as new:
            backup.command("restore", "--placement", new.placement_address, *at)
            self.assertEqual(stored_rows(new)[b"m/1"][0].decode(), value)
        self.back_up("m", "--accept-loss").command("backup", "prune", "--keep=0s")
        self.assertGreater(int(backup.command("backup", "verify")["newest_version"]), newest)


if __name__ == "__main__":
    unittest.main(verbosity=2)
