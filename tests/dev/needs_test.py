#!/usr/bin/python3
"""./dev finds the versions of its tools, and says what is missing where it cannot install."""

import re
import subprocess
import tempfile
import unittest

from machine import ROOT, Machine

WANTED = "ninja-build libyaml-dev libzstd-dev valgrind valgrind"


def listed(done: subprocess.CompletedProcess[str]) -> list[str]:
    return re.findall(r"^    .*\(in Debian: (.*)\)$", done.stderr, re.M)


class Needs(Machine):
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

    def test_a_name_that_apt_lacks_does_not_keep_the_others_out(self) -> None:
        self.debian(f'echo "$*" >{self.path}/asked; [[ $* != *valgrind* ]]')
        self.program("apt-cache", "[[ $2 != valgrind ]] && echo Package: $2")
        self.program("id", "echo 0")
        done = self.dev("need libzstd-dev valgrind")
        self.assertRegex((self.path / "asked").read_text(), "^install .* libzstd-dev$")
        self.assertIn("apt does not know valgrind", done.stderr)
        self.assertEqual((done.returncode, listed(done)), (1, ["valgrind"]))

    def test_without_apt_a_command_lists_all_at_once(self) -> None:
        for command, also in {"demo --story": "", "test tests/cluster/etcd": "npm etcd-server",
                              "test --ci": "llvm clang-tidy valgrind npm promtool"}.items():
            done = self.dev(f"main {command}")
            self.assertEqual((done.returncode, done.stderr.count("Install these")), (1, 1))
            self.assertLessEqual({"meson", "libgrpc-dev", "cmake", "liblz4-dev", *also.split()},
                                 set(listed(done)))
            self.assertNotIn("librocksdb-dev", listed(done))

    def test_old_versions_are_listed_or_come_from_conda_forge(self) -> None:
        self.debian()
        self.program("dpkg-query", "printf 'ii %s\\n' meson libgrpc-dev")
        self.program("pkg-config", "exit 1")
        self.program("meson", "echo 0.61.2")
        self.program("gcc", "echo 11.4.0")
        command = "need meson libgrpc-dev; meson; mended_rocksdb_path() { echo R; }; libraries_path"
        done = self.dev(command)
        self.assertEqual((done.returncode, listed(done)), (1, ["meson", "libgrpc-dev"]))
        self.assertIn("micromamba is a single program, from https://", done.stderr)
        self.program("new-meson", "echo 1.12.0")
        self.program("micromamba", f'mkdir -p "$5/bin"; cp {self.path}/new-meson "$5/bin/meson"')
        done = self.dev(command)
        self.assertRegex(done.stdout, r"^1\.12\.0\nR,\S+/grpc-1\.83\.1-conda-\w+/lib/pkgconfig\n$")

    def test_only_the_warnings_of_a_known_gcc_are_errors(self) -> None:
        self.program("meson", 'mkdir "$2"; echo "$*"')
        for version, lenient in ("12.2.0", False), ("13.3.0", True), ("14.2.0", False):
            self.program("gcc", f"echo {version}")
            done = self.dev(f"cd {self.path}; configure b gcc -Dpkg_config_path=")
            self.assertEqual((done.returncode, "-Dwerror=false" in done.stdout), (0, lenient))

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
