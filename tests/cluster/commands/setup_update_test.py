#!/usr/bin/python3
"""`flotilla setup --update` renews units and scripts, and loses no edit. setup_steps_test.py
follows the update to a host."""

# Only in CI: it needs several seconds of processor time.

import pathlib
import shutil
import subprocess
import tempfile
import unittest

import cluster

HOSTS = ("db1.example", "db2.example", "db3.example")
UNIT = "flotilla-placement@.service"
CURRENT = pathlib.Path(cluster.ROOT, "debian", UNIT).read_text()
RELEASED = pathlib.Path(__file__).with_name("placement_unit_of_0.6.0.txt").read_text()
EARLIER = CURRENT.replace("PrivateTmp=yes\n", "")  # of a release that kept records


def edited(text):
    assert "[Unit]\n" in text
    return text.replace("[Unit]\n", "[Unit]\nAfter=vpn.service\n")


class Update(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder = self.top / "ada's cluster"
        self.set_up(*HOSTS, "--backup", "/mnt/a")
        self.unit = self.folder / "host-db1.example" / UNIT
        self.new = self.unit.with_name(f"{UNIT}.new")
        self.original = self.unit.parent / ".originals" / UNIT

    def set_up(self, *words, code=0):
        result = cluster.run(["setup", self.folder, *words])
        self.assertEqual(result[0], code, result)
        return result[1] + result[2]

    def contents(self):
        return {path: path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}

    def make_old(self, text, original=None):
        self.unit.write_text(text)
        if original:
            self.original.write_text(original)
        else:
            shutil.rmtree(self.original.parent)

    def test_an_unedited_file_of_a_release_is_renewed_and_nothing_else(self):
        (self.unit.parent / "node-main.yaml").write_text("edited")
        expected = self.contents()
        self.make_old(RELEASED)
        before = self.contents()
        self.assertIn("--diff", self.set_up())
        self.assertIn("\n+Environment=FLAGS=\n", self.set_up("--diff"))
        self.assertEqual(self.contents(), before)
        self.assertIn("host-db3.example/start.sh --update", self.set_up("--update"))
        after = self.contents()
        self.assertEqual({path: after[path] for path in after if path.suffix != ".old"}, expected)
        self.assertEqual([p for p in self.folder.rglob("*") if p.stat().st_mode & 0o077], [])
        shutil.rmtree(self.folder / "operator/ca")
        after = self.contents()
        self.assertNotIn("\n+", self.set_up("--update"))
        self.assertEqual(self.contents(), after)

    def test_edits_are_merged(self):
        self.make_old(edited(EARLIER), EARLIER)
        self.set_up("--update")
        self.assertEqual(self.unit.read_text(), edited(CURRENT))
        self.assertNotIn("--diff", self.set_up())
        self.assertIn("up to date", self.set_up("--diff"))

    def check_left_to_the_operator(self, text):
        for _ in range(2):
            said = self.set_up("--update", code=1)
            self.assertIn(str(self.new), said)
            self.assertNotIn("scp", said)
            self.assertEqual((self.unit.read_text(), self.new.read_text()), (text, CURRENT))
        self.assertIn("--diff", self.set_up())

    def test_an_edit_without_a_record_is_left_to_the_operator(self):
        self.make_old(edited(RELEASED))
        self.check_left_to_the_operator(edited(RELEASED))
        self.new.write_text(edited(CURRENT))
        self.new.rename(self.unit)
        self.set_up("--update")
        self.assertEqual(self.unit.read_text(), edited(CURRENT))

    def test_another_program_is_an_edit_too(self):
        mine = RELEASED.replace("=/usr/bin/flotilla", "=/opt/pinned/flotilla")
        self.make_old(mine)
        self.check_left_to_the_operator(mine)

    def test_a_conflict_is_left_to_the_operator(self):
        mine, earlier = (CURRENT.replace("PrivateTmp=yes", f"PrivateTmp={v}") for v in ("no", "1"))
        self.make_old(mine, earlier)
        self.check_left_to_the_operator(mine)
        self.new.unlink()
        self.set_up("--update")
        self.assertEqual(self.unit.read_text(), mine)

    def test_a_second_run_completes_one_that_was_killed(self):
        """The script dies at its first sync, then at its second, and so on."""
        count, sync = self.top / "count", self.top / "sync"
        sync.write_text(f'#!/bin/sh\necho >>{count}\n'
                        f'[ "$(wc -l <{count})" != "$DIE_AT" ] || kill -9 $PPID\n')
        sync.chmod(0o700)
        variables = {**cluster.environment(), "PATH": f"{self.top}:/usr/bin:/bin",
                     "TMPDIR": str(self.top)}
        for die_at in range(1, 5):
            self.make_old(edited(EARLIER), EARLIER)
            count.write_text("")
            killed = subprocess.run([cluster.BIN, "setup", self.folder, "--update"], check=False,
                                    env={**variables, "DIE_AT": str(die_at)}, capture_output=True)
            self.assertEqual(killed.returncode, 1)
            self.assertIn(self.unit.read_text(), (edited(EARLIER), edited(CURRENT)))
            self.set_up("--update")
            self.assertEqual(self.unit.read_text(), edited(CURRENT))
            self.assertEqual(list(self.folder.rglob("*.partial")), [])

    def test_bad_input_writes_nothing(self):
        self.make_old(RELEASED)
        (self.folder / "host-db3.example/start.sh").unlink()
        before = self.contents()
        for words in ["db4.example"], ["--backup", "/mnt/b"], ["--backup-keep", "9d"]:
            self.assertIn("only the folder", self.set_up("--update", *words, code=2))
        self.assertIn("either", self.set_up("--update", "--diff", code=2))
        self.assertIn("start.sh is missing", self.set_up("--update", code=2))
        self.assertEqual(self.contents(), before)
        self.folder = self.top / "typo"
        self.assertIn("holds no cluster", self.set_up("--update", code=2))
        self.assertFalse(self.folder.exists())


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
