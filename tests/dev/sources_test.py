#!/usr/bin/python3
"""./dev chooses a RocksDB that is patched, and takes its source only with the right checksum."""

import hashlib
import shutil
import subprocess
import tarfile
import unittest

from machine import Machine

# Nothing is compiled: each build ends once it has its source, which it keeps.
STAND_INS = """
compile_rocksdb() { fetch_pinned_rocksdb && cp rocksdb/source "$entry/"; }
link_shared_rocksdb() { :; }
compile_mended_files() {
    if pkg-config --modversion rocksdb | grep -q ^9; then fetch_pinned_rocksdb; else
        fetch_source rocksdb librocksdb-dev
    fi
    [[ ! -f $HOME/broken ]]
}
source_lists() { mkdir "$1"; }
"""
PINNED = r"^\S+/rocksdb-9\.10\.0-production-\w+/lib/pkgconfig\n$"


class Sources(Machine):
    def setUp(self) -> None:
        super().setUp()
        (self.path / "source").write_text("the source\n")
        self.archive = self.path / "right.tar.gz"
        with tarfile.open(self.archive, "w:gz") as archive:
            archive.add(self.path / "source", "rocksdb-9.10.0/source")
        self.sha256 = hashlib.sha256(self.archive.read_bytes()).hexdigest()
        self.url = f"file://{self.path}/download"
        (self.path / "curl").symlink_to(str(shutil.which("curl")))
        for name in "cmake", "patch":
            self.program(name)
        self.program("gcc", "echo 13.3.0")
        self.program("dpkg-source", "mkdir rocksdb")
        self.system_has("8.9.1")

    def system_has(self, version: str) -> None:
        self.program("pkg-config", f"[[ $1 != --modversion ]] || echo {version}")

    def apt(self, source: str = "exit 100", mirror: str = "file:///mirror") -> None:
        """All packages are installed, and `apt-get source` runs this script."""
        self.debian(f"""case $* in
            indextargets*) echo {mirror} ;;
            *' source '*) echo >>"$HOME/asked"; {source} ;;
            esac""")
        self.program("dpkg-query", """[[ $3 != *Version* ]] || { echo 1-1; exit; }
            printf 'ii %s\\n' "${@:4}" """)

    def path_of(self, arguments: str = "", **environment: str) -> subprocess.CompletedProcess[str]:
        return self.dev(f"pinned_rocksdb_sha256={self.sha256} pinned_rocksdb_url={self.url}"
                        f"{STAND_INS}mended_rocksdb_path {arguments}", **environment)

    def builds_the_pinned_release(self, **environment: str) -> str:
        done = self.path_of(**environment)
        self.assertRegex(done.stdout, PINNED, done.stderr)
        self.assertIn("about 15 minutes", done.stderr)
        source, = self.path.glob(".cache/flotilla/*/source")
        self.assertEqual(source.read_text(), "the source\n")
        return done.stderr

    def test_without_dpkg_even_a_known_version_is_not_taken(self) -> None:
        self.system_has("9.10.0")
        said = self.builds_the_pinned_release(DEV_ROCKSDB_SOURCE=self.archive.name)
        self.assertEqual(said.count("Fetching"), 1)
        again = self.path_of()
        self.assertRegex(again.stdout, PINNED)
        self.assertEqual(again.stderr, "")
        self.assertIn("rocksdb-9.10.0-shared-", self.path_of("shared").stdout)

    def test_ubuntu_goes_to_the_authors(self) -> None:
        self.apt(mirror="")
        shutil.copy(self.archive, self.path / "download")
        self.assertNotIn("Debian", self.builds_the_pinned_release())

    def test_a_wrong_file_leads_to_apt(self) -> None:
        self.apt(f"cp {self.archive} rocksdb_9.10.0.orig.tar.gz")
        said = self.builds_the_pinned_release(DEV_ROCKSDB_SOURCE="source")
        self.assertRegex(said, "wrong checksum.*\n.*from Debian 13\n$")

    def test_the_last_error_says_what_to_bring(self) -> None:
        self.apt("echo wrong >rocksdb_9.10.0.orig.tar.gz")
        (self.path / "download").write_text("wrong too")
        done = self.path_of(DEV_ROCKSDB_SOURCE="absent")
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertEqual(done.stderr.count("wrong checksum"), 2)
        self.assertRegex(done.stderr,
                         f"(?s)download\n +{self.url}\n.*{self.sha256}.*DEV_ROCKSDB_SOURCE=")
        self.builds_the_pinned_release(DEV_ROCKSDB_SOURCE=str(self.archive))

    def test_debian_without_source_packages_asks_for_them_only_once(self) -> None:
        self.system_has("7.8.3")
        self.apt()
        self.builds_the_pinned_release(DEV_ROCKSDB_SOURCE=str(self.archive))
        self.assertRegex(self.path_of().stdout, PINNED)
        self.assertEqual((self.path / "asked").read_text(), "\n")

    def test_debian_13_needs_no_source_package_to_patch_its_own(self) -> None:
        self.system_has("9.10.0")
        self.apt()
        failed = self.path_of()
        self.assertEqual((failed.returncode, failed.stderr.count("DEV_ROCKSDB_SOURCE")), (1, 1))
        shutil.copy(self.archive, self.path / "download")
        self.assertIn("/rocksdb-1-1-", self.path_of().stdout)

    def test_a_failed_compilation_is_not_hidden_by_another_release(self) -> None:
        self.system_has("7.8.3")
        self.apt("true")
        (self.path / "broken").touch()
        done = self.path_of(DEV_ROCKSDB_SOURCE=str(self.archive))
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        (self.path / "broken").unlink()
        self.assertIn("/rocksdb-1-1-", self.path_of().stdout)

    def test_one_that_was_patched_by_hand_is_taken(self) -> None:
        self.program("pkg-config", "[[ $1 == *pcfiledir ]] && echo /own || echo patched")
        self.assertEqual(self.path_of().stdout, "/own\n")


if __name__ == "__main__":
    unittest.main()
