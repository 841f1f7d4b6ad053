#!/usr/bin/python3
"""storage/patches/meson.build accepts a patched RocksDB, and any other only by an override."""

import dataclasses
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROJECT = """project('{name}', 'c')
rocksdb_dep = dependency('rocksdb_{name}')
subdir('patches')
message('unsafe:', rocksdb_unsafe)
"""
# Each library is tried in a subproject, because starting meson costs far more than a trial.
ALL_TRIALS = """project('trials', 'c')
foreach name : {names}
  message('trial of', name)
  message(subproject(name, required: false).found() ? 'trial accepted' : 'trial refused')
endforeach
"""
OVERRIDE = "-Dunsafe_rocksdb=true"
SOUND, HIDES_FAILED_READS, CANNOT_BE_TRIED = 0, 1, 2  # the exit codes of probe.c


def marks_in(name):
    """The variables that this file writes into rocksdb.pc."""
    return "\n".join(re.findall(r"^flotilla_\w+=.*", (ROOT / name).read_text(), re.MULTILINE))


@dataclasses.dataclass
class Library:
    """It is only a description, and its probe an exit code."""
    version: str
    marks: str = ""
    probe: int = SOUND
    option: str = ""


MENDED = marks_in(".dev/sources.sh")
LIBRARIES = {
    "mended_7": Library("7.8.3", MENDED),
    "mended_9": Library("9.10.0", MENDED),
    "production": Library("9.10.0", marks_in(".dev/production.sh")),
    "readme": Library("9.10.0", marks_in("storage/patches/README.md")),
    "unpatched_9": Library("9.10.0", option="-Duntried_libraries=true"),
    "unpatched_11": Library("11.8.1", option="-Duntried_libraries=true"),
    "falsely_marked": Library("9.4.0", MENDED),
    "faulty": Library("7.8.3", MENDED, HIDES_FAILED_READS),
    "faulty_overridden": Library("7.8.3", probe=HIDES_FAILED_READS, option=OVERRIDE),
    "mended_overridden": Library("9.10.0", MENDED, option=OVERRIDE),
    "untriable_overridden": Library("9.10.0", probe=CANNOT_BE_TRIED, option=OVERRIDE),
}


def add_trial(top, name, library):
    project = top / "subprojects" / name
    shutil.copytree(ROOT / "storage/patches", project / "patches")
    shutil.copy(ROOT / "meson_options.txt", project)
    (project / "meson.build").write_text(PROJECT.format(name=name))
    (project / "patches/probe.c").write_text(f"int main(void) {{ return {library.probe}; }}\n")
    (top / f"rocksdb_{name}.pc").write_text(
        f"{library.marks}\nName: rocksdb\nDescription: none\nVersion: {library.version}\n")


class RocksdbCheck(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        top = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (top / "meson.build").write_text(ALL_TRIALS.format(names=list(LIBRARIES)))
        command = ["meson", "setup", "build", f"-Dpkg_config_path={top}"]
        for name, library in LIBRARIES.items():
            add_trial(top, name, library)
            if library.option:
                command.append(library.option.replace("-D", f"-D{name}:"))
        cls.done = subprocess.run(command, cwd=top, stdout=subprocess.PIPE, text=True, check=False)

    def output(self, name, verdict):
        """Checks meson's verdict on a library, and returns what it said."""
        self.assertEqual(self.done.returncode, 0, self.done.stdout)
        trial = re.search(f"(?s)trial of {name}\n(.*?)trial (accepted|refused)", self.done.stdout)
        self.assertEqual(trial[2], verdict, trial[1])
        return trial[1]

    def test_accepts_what_dev_and_the_readme_build(self):
        for name in "mended_7", "mended_9", "production", "readme":
            said = self.output(name, "accepted")
            self.assertIn("unsafe: false", said.lower())
            self.assertNotIn("WARNING", said)

    def test_refuses_an_unpatched_library_and_names_the_ways_out(self):
        for name in "unpatched_9", "unpatched_11":
            self.assertRegex(self.output(name, "refused"),
                             f"when a snapshot.*libraries --path.*README.md.*{OVERRIDE}")

    def test_refuses_the_mark_on_a_version_that_has_no_patch(self):
        self.assertIn("no patch for that version", self.output("falsely_marked", "refused"))

    def test_refuses_a_marked_library_that_fails_the_probe(self):
        self.assertIn("when a read fails", self.output("faulty", "refused"))

    def test_the_override_warns_of_each_fault(self):
        self.assertRegex(self.output("faulty_overridden", "accepted"),
                         "(?s)WARNING.*when a snapshot.*when a read fails.*unsafe: [Tt]rue")

    def test_the_override_does_not_brand_a_patched_library(self):
        self.assertIn("unsafe: false", self.output("mended_overridden", "accepted").lower())

    def test_the_override_does_not_excuse_a_library_that_cannot_be_tried(self):
        self.assertIn("could not be tried", self.output("untriable_overridden", "refused"))


if __name__ == "__main__":
    unittest.main()
