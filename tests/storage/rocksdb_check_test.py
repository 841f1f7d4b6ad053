#!/usr/bin/python3
"""storage/patches/meson.build accepts a patched RocksDB, and any other only by an override."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROJECT = """project('trial', 'c')
rocksdb_dep = dependency('rocksdb')
subdir('patches')
message('unsafe:', rocksdb_unsafe)
"""
OVERRIDE = "-Dunsafe_rocksdb=true"
SOUND, HIDES_FAILED_READS, CANNOT_BE_TRIED = 0, 1, 2  # the exit codes of probe.c


def marks_in(name):
    """The variables that this file writes into rocksdb.pc."""
    return "\n".join(re.findall(r"^flotilla_\w+=.*", (ROOT / name).read_text(), re.MULTILINE))


MENDED = marks_in(".dev/sources.sh")


class RocksdbCheck(unittest.TestCase):
    def configure(self, version, *options, marks="", probe=SOUND):
        """Returns meson's output. The library is only a description, and the probe an exit code."""
        project = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "storage/patches", project / "patches")
        shutil.copy(ROOT / "meson_options.txt", project)
        (project / "meson.build").write_text(PROJECT)
        (project / "patches/probe.c").write_text(f"int main(void) {{ return {probe}; }}\n")
        (project / "rocksdb.pc").write_text(
            f"{marks}\nName: rocksdb\nDescription: none\nVersion: {version}\n")
        done = subprocess.run(["meson", "setup", "build", f"-Dpkg_config_path={project}", *options],
                              cwd=project, stdout=subprocess.PIPE, text=True, check=False)
        self.assertEqual(done.returncode != 0, "ERROR" in done.stdout, done.stdout)
        return done.stdout

    def test_accepts_what_dev_and_the_readme_build(self):
        for version, marks in (("7.8.3", MENDED), ("9.10.0", MENDED),
                               ("9.10.0", marks_in(".dev/production.sh")),
                               ("9.10.0", marks_in("storage/patches/README.md"))):
            said = self.configure(version, marks=marks)
            self.assertIn("unsafe: false", said.lower())
            self.assertNotIn("WARNING", said)

    def test_refuses_an_unpatched_library_and_names_the_ways_out(self):
        for version in "9.10.0", "11.8.1":
            self.assertRegex(self.configure(version, "-Duntried_libraries=true"),
                             f"ERROR.*when a snapshot.*libraries --path.*README.md.*{OVERRIDE}")

    def test_refuses_the_mark_on_a_version_that_has_no_patch(self):
        self.assertRegex(self.configure("9.4.0", marks=MENDED), "ERROR.*no patch for that version")

    def test_refuses_a_marked_library_that_fails_the_probe(self):
        self.assertRegex(self.configure("7.8.3", marks=MENDED, probe=HIDES_FAILED_READS),
                         "ERROR.*when a read fails")

    def test_the_override_warns_of_each_fault(self):
        self.assertRegex(self.configure("7.8.3", OVERRIDE, probe=HIDES_FAILED_READS),
                         "(?s)WARNING.*when a snapshot.*when a read fails.*unsafe: [Tt]rue")

    def test_the_override_does_not_brand_a_patched_library(self):
        self.assertIn("unsafe: false", self.configure("9.10.0", OVERRIDE, marks=MENDED).lower())

    def test_the_override_does_not_excuse_a_library_that_cannot_be_tried(self):
        self.assertRegex(self.configure("9.10.0", OVERRIDE, probe=CANNOT_BE_TRIED),
                         "ERROR.*could not be tried")


if __name__ == "__main__":
    unittest.main()
