#!/usr/bin/python3
"""The package flotilla-bench has all that its experiments import, and names those that need the
source tree. `./dev package --test` tries the real package."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

import cluster

ROOT = pathlib.Path(cluster.ROOT)


def install(directory: pathlib.Path) -> pathlib.Path:
    """As debhelper does. Returns the command, which looks for its scripts in the directory."""
    for line in (ROOT / "debian/flotilla-bench.install").read_text().splitlines():
        *patterns, target = line.split()
        (directory / target).mkdir(parents=True, exist_ok=True)
        for pattern in patterns:
            for file in ROOT.glob(pattern):
                shutil.copy(file, directory / target)
    command = directory / "usr/bin/flotilla-experiment"
    command.write_text(command.read_text().replace("scripts=/", f"scripts={directory}/", 1))
    return command


class Packaged(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.command = install(self.directory)

    def experiment(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.command, *arguments], cwd=self.directory, text=True,
                              env={"PATH": "/usr/bin:/bin"}, capture_output=True, check=False)

    def test_each_has_its_help(self) -> None:
        names = [line.strip() for line in self.experiment().stdout.splitlines()
                 if line.startswith(" ")]
        self.assertIn("estimate", names)
        for name in names:
            with self.subTest(name):
                done = self.experiment(name, "--help")
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_one_that_compiles_go_says_where_it_runs(self) -> None:
        for name in "clients", "store", "transact":
            with self.subTest(name):
                done = self.experiment(name)
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertIn(f"in a source tree, run ./dev bench {name}", done.stderr)


if __name__ == "__main__":
    unittest.main()
