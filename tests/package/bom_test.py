#!/usr/bin/python3 -B
"""The bills of materials of this build are true, and the check finds each kind of untruth.

    bom_test.py PROGRAM LIBRARY"""

import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from check_bom import ROOT, Entry, Json, differences, observed, output_of

PROGRAM, LIBRARY = (pathlib.Path(word).resolve() for word in sys.argv[1:])
BUILD = PROGRAM.parents[1]
VERSION = output_of(PROGRAM, "version").split()[1]


def generate(binary: pathlib.Path) -> str:
    with tempfile.NamedTemporaryFile("r") as bill:
        done = subprocess.run([sys.executable, "-B", ROOT / ".dev/bom.py", "binary", BUILD,
                               binary.relative_to(BUILD), VERSION, binary, bill.name],
                              stderr=subprocess.PIPE, text=True, check=False)
        if "no Debian package has" in done.stderr:
            raise unittest.SkipTest(done.stderr.strip())
        assert done.returncode == 0, done.stderr
        return bill.read()


@unittest.skipUnless(shutil.which("dpkg-query"), "only Debian builds what is shipped")
class Bill(unittest.TestCase):
    text = ""
    truth: list[Entry]

    def setUp(self) -> None:
        if not Bill.text:
            Bill.text, Bill.truth = generate(PROGRAM), observed(PROGRAM)
        self.bill = json.loads(self.text)

    def component(self, reference: str) -> Json:
        found: list[Json] = [one for one in self.bill["components"]
                             if one.get("bom-ref") == reference]
        return found[0]

    def assert_found(self, difference: str) -> None:
        self.assertIn(difference, "\n".join(differences(self.bill, self.truth)))

    def test_is_true_of_the_program(self) -> None:
        self.assertEqual(list(differences(self.bill, self.truth)), [])

    def test_is_true_of_the_client_library(self) -> None:
        bill = json.loads(generate(LIBRARY))
        self.assertEqual(list(differences(bill, observed(LIBRARY, version=VERSION))), [])

    def test_is_reproducible(self) -> None:
        self.assertEqual(generate(PROGRAM), self.text)

    def test_no_library_can_be_left_out(self) -> None:
        for component in self.bill["components"][:]:
            if component["type"] == "library":
                self.bill["components"].remove(component)
                self.assert_found(f"{component['bom-ref']}: missing")

    def test_no_library_can_have_another_version(self) -> None:
        for component in self.bill["components"]:
            if component["type"] == "library":
                component["version"] = "0.1"
                self.assert_found(f"{component['bom-ref']}: wrong version")
                self.assert_found(f"{component['bom-ref']}: wrong purl")

    def test_each_library_names_its_licence(self) -> None:
        self.assertNotIn("See the copyright file", self.text, "add it to .dev/licences.py")
        self.assertEqual(self.component("xxhash").pop("licenses"), [{"expression": "BSD-2-Clause"}])
        self.assert_found("xxhash: no licence")

    def test_a_surplus_library_is_found(self) -> None:
        self.bill["components"].append({"type": "library", "name": "snappy"})
        self.assert_found("snappy: surplus")

    def test_a_library_of_the_system_cannot_pass_as_carried(self) -> None:
        self.component("libcurl.so.4")["properties"][0]["value"] = "file"
        self.assert_found("libcurl.so.4: wrong carried")

    def test_a_patch_that_was_not_applied_is_found(self) -> None:
        diff = {"url": "base/patches/xxhash.patch", "text": {"content": ""}}
        self.component("xxhash")["pedigree"] = {"patches": [{"diff": diff}]}
        self.assert_found("xxhash: wrong patch texts")

    def test_the_bill_of_another_binary_is_found(self) -> None:
        self.bill["metadata"]["component"]["hashes"][0]["content"] = "0" * 64
        self.assert_found("flotilla: wrong hashes")

    def test_a_path_of_the_machine_is_found(self) -> None:
        self.component("xxhash")["description"] = str(BUILD)
        self.assert_found("names a path")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
