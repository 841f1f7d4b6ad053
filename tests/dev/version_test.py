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
        (self.tree / ".version").write_text("$Format:%H %s$\n")
        for name in (".gitattributes", *([".version"] if (ROOT / ".git").exists() else [])):
            shutil.copy(ROOT / name, self.tree)  # in an archive, .version is filled in already
        self.shell("git init -q && git add . && git commit -qm 'Release 1.2.0'")

    def shell(self, command):
        return subprocess.run(command, shell=True, cwd=self.tree, env=ENVIRONMENT, check=True,
                              stdout=subprocess.PIPE, text=True).stdout.strip()

    def after(self, command, directory="."):
        return self.shell(f"{command} && {ROOT}/program/version.sh {directory}")

    def of_archive(self):
        """It is unpacked inside a checkout that has moved on, whose version it must not take."""
        return self.after("rm -rf out && git archive --prefix=out/ HEAD | tar -x && "
                          "git commit -qm next --allow-empty", "out")

    def test_follows_the_number_in_the_tree_and_sorts_as_history(self):
        versions = [self.after("true"),
                    self.after("echo >>meson.build && git commit -qam second && git tag v7.0.0"),
                    self.after("echo >>meson.build"),
                    self.after("sed -i s/1.2.0/1.3.0/ meson.build && git commit -qam third")]
        self.assertRegex(" ".join(versions), r"^1\.2\.0 (1\.2\.0\+1\.g\w{12}) \1\.dirty 1\.3\.0$")
        if not shutil.which("dpkg"):
            self.skipTest("dpkg is not installed")
        for older, newer in zip(versions, versions[1:]):
            self.shell(f"dpkg --compare-versions {older} lt {newer}")

    def test_an_archive_tells_the_release_from_a_later_commit(self):
        self.assertEqual(self.of_archive(), "1.2.0")
        later = self.shell("git rev-parse --short=12 HEAD")
        self.assertEqual(self.of_archive(), f"1.2.0+0.g{later}")

    def test_so_does_a_shallow_clone(self):
        clone = 'rm -rf out && git clone -q --depth 1 "file://$PWD" out'
        self.assertEqual(self.after(clone, "out"), "1.2.0")
        self.assertRegex(self.after(f"git commit -qm next --allow-empty && {clone}", "out"),
                         r"^1\.2\.0\+0\.g\w{12}$")

    def test_a_copy_is_no_release_unless_it_is_stamped_for_a_package(self):
        self.assertEqual(self.after("mkdir out && cp meson.build .version out", "out"), "1.2.0+unknown")
        for version in "1.2.0", "1.2.0+5.g0123456789ab.dirty":
            self.assertEqual(self.after(f"echo v{version} >out/.version", "out"), version)


if __name__ == "__main__":
    unittest.main()
