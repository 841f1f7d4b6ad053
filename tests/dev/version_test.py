#!/usr/bin/python3
"""The version that program/version.sh gives a checkout and an archive, tried in a repository of its own."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_GLOBAL": os.devnull,
               **{f"GIT_{who}_{what}": "test" for who in ("AUTHOR", "COMMITTER") for what in ("NAME", "EMAIL")}}


class Version(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.tree / "meson.build").write_text("project('flotilla', 'c',\n  version: '1.2.0',\n")
        (self.tree / ".version").write_text("$Format:%(describe:tags=true,match=v[0-9]*,abbrev=12)$\n")
        for name in (".gitattributes", *([".version"] if (ROOT / ".git").exists() else [])):
            shutil.copy(ROOT / name, self.tree)  # in an archive, .version is filled in already
        self.shell("git init -q && git add . && git commit -qm first")

    def shell(self, command):
        return subprocess.run(command, shell=True, cwd=self.tree, env=ENVIRONMENT, check=True,
                              stdout=subprocess.PIPE, text=True).stdout.strip()

    def after(self, command, directory="."):
        return self.shell(f"{command} && {ROOT}/program/version.sh {directory}")

    def of_archive(self):
        """It is unpacked inside a checkout that has moved on, whose version it must not take."""
        return self.after("rm -rf out && git archive --prefix=out/ HEAD | tar -x && "
                          "git commit -qm next --allow-empty", "out")

    def test_follows_the_tag_and_sorts_as_history(self):
        versions = [self.after("git tag other"), self.after("git tag v1.2.0"),
                    self.after("git commit -qm second --allow-empty"), self.after("echo >>meson.build")]
        self.assertRegex(" ".join(versions), r"^1\.2\.0~1\.g\w{12} 1\.2\.0 (1\.2\.0\+1\.g\w{12}) \1\.dirty$")
        if not shutil.which("dpkg"):
            self.skipTest("dpkg is not installed")
        for older, newer in zip(versions, versions[1:]):
            self.shell(f"dpkg --compare-versions {older} lt {newer}")

    def test_an_archive_has_that_of_its_commit(self):
        self.assertEqual(self.of_archive(), "1.2.0")  # no tag: as planned
        self.shell("git tag v1.3.0")
        self.assertEqual(self.of_archive(), "1.3.0")
        behind_the_tag = self.after("true")
        self.assertEqual(self.of_archive(), behind_the_tag)


if __name__ == "__main__":
    unittest.main()
