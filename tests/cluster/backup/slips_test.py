#!/usr/bin/python3
"""An operator's slips are refused or understood, and never taken for another request."""

import json
import pathlib
import subprocess
import unittest

import cluster


class Slips(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1))
        cls.home = pathlib.Path(cls.c.path("home"))
        cls.home.mkdir()
        assert cluster.run(["put", "a/1", "v", "--router", cls.c.router_address])[0] == 0
        cls.made = json.loads(cls.command("backup", "run", "--to", "plain", "--json"))

    @classmethod
    def command(cls, *words, code=0, **variables):
        """Returns the output, or the complaint."""
        env = {**cluster.environment(), "HOME": str(cls.home), **variables,
               "FLOTILLA_PLACEMENT": cls.c.placement_address}
        done = subprocess.run([pathlib.Path(cluster.BIN).resolve(), *words], cwd=cls.c.directory,
                              env=env, text=True, capture_output=True, timeout=60)
        assert done.returncode == code, done
        return done.stderr if code else done.stdout

    def restore(self, *words, **options):
        return self.command("restore", "--from", "plain", "--prefix", "a/", *words, **options)

    def test_an_unset_shell_variable_does_not_choose_the_default(self):
        self.assertIn("--into is empty", self.restore("--into", "", "--overwrite", code=2))
        self.assertIn("--at is empty", self.restore("--at=", "--overwrite", code=2))
        self.assertIn("--prefix is empty",
                      self.command("restore", "--from", "plain", "--prefix", "", code=2))
        self.assertIn("--key-file is empty",
                      self.command("backup", "run", "--to", "open", "--key-file", "", code=2))
        self.assertIn("--after is empty", self.command("feed", "run", "late", "--once", "--to", "-",
                                                       "--after", "", code=2))

    def test_a_misspelled_zone_is_not_utc(self):
        words = "--overwrite", "--at", self.made["time"].rstrip("Z")
        for zone in "Europe/Berln", "Europe", "CEST", "+01:00", "Etc/GMT+99":
            self.assertIn("TZ", self.restore(*words, code=2, TZ=zone))
        for zone in "", "UTC", ":UTC", "GMT0", "<+00>0":
            self.restore(*words, TZ=zone)
        self.restore("--overwrite", "--at", self.made["time"], TZ="Europe/Berln")

    def test_a_moment_that_is_not_covered_comes_with_the_nearest(self):
        for year, side in (2001, "after"), (2101, "before"):
            self.assertRegex(self.restore("--at", f"{year}-01-01 14:05 +01:00", code=1),
                             f"{year}-01-01T13:05.*{side} it.*{self.made['version']}")
        self.assertIn("does not cover", self.restore("--at", "2 days 1 hour ago", code=1))

    def test_a_tilde_is_the_home_directory(self):
        self.command("backup", "run", "--to=~/backup")
        self.command("feed", "run", "home", "--once", "--to=~/feed")
        self.assertCountEqual([path.name for path in self.home.iterdir()], ["backup", "feed"])
        self.assertIn("variable", self.command("backup", "run", "--to", "${BACKUPS}/a", code=2))
        self.assertNotIn("SECRET",
                         self.command("backup", "run", "--to", "s3://k:$SECRET@b", code=2))

    def test_a_url_without_its_colon_is_no_directory(self):
        for url in "s3//bucket/path", "s3;//bucket", "kafka//host:9092/topic":
            self.assertIn("kind of URL", self.command("backup", "run", "--to", url, code=2))

    def test_a_key_is_read_as_powershell_saves_it(self):
        key = pathlib.Path(self.c.path("key"))
        key.touch(0o600)
        words = "backup", "run", "--to", "encrypted", "--key-file", key
        for encoding in "utf-8", "utf-16-le", "utf-16-be":
            key.write_bytes(("\ufeff" + "ab" * 32 + "\r\n").encode(encoding))
            self.command(*words)
        for text in ("\u0161b" * 32).encode("utf-16"), ("ab" * 32).encode("utf-16")[:-1]:
            key.write_bytes(text)
            self.assertIn("save it as UTF-8", self.command(*words, code=2))

    def test_only_a_new_backup_is_announced(self):
        for count in 1, 0:
            code, _, error = cluster.run(["backup", "run", "--to", self.c.path("new"),
                                          "--placement", self.c.placement_address])
            self.assertEqual((code, error.count("beginning a new backup")), (0, count), error)

    def test_a_small_backup_has_a_size(self):
        for words in ("run", "--to"), ("list", "--from"):
            self.assertRegex(self.command("backup", *words, "small"), r" [1-9][\d.]* (Ki)?B")

    def test_a_backup_names_its_hold(self):
        hold = json.loads(self.command("backup", "list", "--from", "plain", "--json"))["hold"]
        self.assertIn(hold, [each["name"] for each in self.c.admin("holds", "list")["holds"]])
        self.assertIn(hold, self.command("backup", "list", "--from", "plain"))

    def test_a_first_run_that_fails_says_that_its_feed_remains(self):
        self.command("feed", "run", "first", "--once", "--to", "taken")
        self.assertIn("feed drop second",
                      self.command("feed", "run", "second", "--once", "--to", "taken", code=1))
        self.command("feed", "drop", "second", "--yes")
        status = self.command("admin", "status")
        self.assertIn("feed/first", status)
        self.assertNotIn("feed/second", status)


if __name__ == "__main__":
    unittest.main(verbosity=2)
