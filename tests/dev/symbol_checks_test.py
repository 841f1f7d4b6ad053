#!/usr/bin/python3
"""The checks that read our libraries' symbols, tried on small archives."""

import pathlib
import subprocess
import tempfile
import unittest

TOOLS = pathlib.Path(__file__).resolve().parents[2] / ".dev"


def calling(caller, called):
    return f"void f{called}(void); void f{caller}(void) {{ f{called}(); }}"


class SymbolChecks(unittest.TestCase):
    def check(self, tool, sources):
        """Every source is a same.c, in a folder of its own."""
        tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for number, source in enumerate(sources):
            folder = tree / str(number)
            folder.mkdir()
            (folder / "same.c").write_text(source)
            subprocess.run(["cc", "-c", "same.c"], cwd=folder, check=True)
            subprocess.run(["ar", "qc", "../lib.a", "same.o"], cwd=folder, check=True)
        return subprocess.run([TOOLS / tool, tree / "lib.a"], capture_output=True, text=True)

    def test_four_files_of_one_name_make_a_circle(self):
        result = self.check("circles.py", [calling(i, (i + 1) % 4) for i in range(4)])
        self.assertEqual(result.returncode, 1)
        self.assertIn("4 files call each other", result.stdout)

    def test_a_circle_of_three_with_a_caller_is_allowed(self):
        sources = [calling(i, (i + 1) % 3) for i in range(3)] + [calling(3, 0)]
        result = self.check("circles.py", sources)
        self.assertEqual(result.returncode, 0)
        self.assertIn("4 files, 0 circles", result.stdout)

    def test_a_library_may_call_rocksdb_but_not_define_its_names(self):
        caller = "void rocksdb_open(void); void storage_rocksdb_open(void) { rocksdb_open(); }"
        self.assertEqual(self.check("foreign_symbols.py", [caller]).returncode, 0)
        result = self.check("foreign_symbols.py", [caller, "void rocksdb_ours(void) {}"])
        self.assertEqual(result.returncode, 1)
        self.assertIn("rocksdb_ours", result.stdout)


if __name__ == "__main__":
    unittest.main()
