#!/usr/bin/python3
"""./dev finds the versions of its tools, and says what is missing where it cannot install."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BASICS = "bash awk sed tr dirname realpath uname nproc mktemp env tee grep rm find mkdir".split()
WANTED = "ninja-build libyaml-dev libzstd-dev valgrind valgrind"


class Machine(unittest.TestCase):
    """A PATH with the shell's usual tools, and with scripts for all that a test gives it."""

    def setUp(self) -> None:
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in BASICS:
            (self.path / name).symlink_to(str(shutil.which(name)))
        self.program("id", "echo 1000")
        self.program("ninja")
        self.program("pkg-config", "[[ $2 == libzstd ]]")

    def program(self, name: str, script: str = "") -> None:
        (self.path / name).write_text(f"#!/bin/bash\n{script}\n")
        (self.path / name).chmod(0o755)

    def debian(self, apt: str = 'echo "$*"') -> None:
        self.program("dpkg-query", "exit 1")
        self.program("apt-get", apt)

    def dev(self, command: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["bash", "-c", f"source '{ROOT}/dev'; {command}"], check=False,
                              env={"PATH": str(self.path)}, capture_output=True, text=True)

    def lists_then_goes_on(self, why: str) -> None:
        done = self.dev(f"need {WANTED}")
        self.assertEqual(done.returncode, 1)
        self.assertIn(why, done.stderr)
        self.assertEqual(re.findall(r"^    (.*)", done.stderr, re.M),
                         ["the library that pkg-config knows as yaml-0.1 (in Debian: libyaml-dev)",
                          "the program valgrind (in Debian: valgrind)"])
        self.program("pkg-config")
        self.program("valgrind")
        done = self.dev(f"need {WANTED}")
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_another_distribution(self) -> None:
        self.lists_then_goes_on("no apt")

    def test_no_root(self) -> None:
        self.debian()
        self.lists_then_goes_on("neither root nor sudo")

    def test_sudo_refuses(self) -> None:
        self.debian()
        self.program("sudo", "exit 1")
        self.lists_then_goes_on("may you use sudo")

    def test_no_network(self) -> None:
        self.debian("[[ $1 == update ]]")
        self.program("id", "echo 0")
        self.lists_then_goes_on("apt-get install failed")

    def test_parts_of_llvm_fit_the_clang_that_is_here(self) -> None:
        self.debian()
        self.program("id", "echo 0")
        command = 'need "$packages_clang llvm"'
        self.assertIn("need: clang libclang-rt-dev llvm\n", self.dev(command).stderr)
        self.program("clang", "[[ $1 == -dumpversion ]] && echo 23.1.0")
        self.assertIn("need: clang libclang-rt-23-dev llvm-23\n", self.dev(command).stderr)

    def test_without_clang_the_sanitizers_of_another_do_not_count(self) -> None:
        self.debian()
        self.program("id", "echo 0")
        (self.path / "find").unlink()
        self.program("find", "echo /lib/llvm-13/libclang_rt.asan.a")
        done = self.dev('need "$packages_clang"')
        self.assertIn("need: clang libclang-rt-dev\n", done.stderr)

    def test_a_program_comes_from_the_first_package_that_apt_knows(self) -> None:
        self.debian('echo "$*"; exit 1')
        self.program("apt-cache", "[[ $2 == second ]] && echo Package: second")
        done = self.dev(f"root={self.path}; need_program_of 'first second' tool")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, "download -q second\n.*the program tool is missing")


class Probes(unittest.TestCase):
    def test_each_finds_what_its_package_has_installed(self) -> None:
        script = f"""source '{ROOT}/dev'
            for list in ${{!packages_*}}; do printf '%s\\n' ${{!list}}; done | sort -u >"$0"
            lacking $(grep -vxF -f <(missing_packages $(cat "$0")) "$0")
            lacking no-such-program libno-such-dev python3-no_such | wc -l"""
        with tempfile.NamedTemporaryFile() as names:
            self.assertEqual(subprocess.check_output(["bash", "-c", script, names.name], text=True),
                             "3\n")


if __name__ == "__main__":
    unittest.main()
