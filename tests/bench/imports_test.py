#!/usr/bin/python3
"""The scripts of bench/ are packaged without tests/, so they may use nothing from there.
tests/layering.sh checks the same of the C files."""

import ast
import functools
import pathlib
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


@functools.cache
def modules_below(folder):
    return {path.stem for path in (ROOT / folder).rglob("*.py")}


def uses_of_tests(source):
    """The modules of tests/ that a script imports, and its texts that are paths into tests/."""
    forbidden = (modules_below("tests") - modules_below("bench")) | {"tests"}
    found = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            found += [alias.name for alias in node.names if alias.name.split(".")[0] in forbidden]
        elif isinstance(node, ast.ImportFrom) and (node.module or "").split(".")[0] in forbidden:
            found.append(node.module)
        elif isinstance(node, ast.Constant) and "tests" in str(node.value).split("/"):
            found.append(node.value)
    return found


class Imports(unittest.TestCase):
    def test_no_script_uses_tests(self):
        scripts = sorted((ROOT / "bench").rglob("*.py"))
        self.assertTrue(scripts)
        for script in scripts:
            self.assertEqual(uses_of_tests(script.read_text()), [], script)

    def test_each_kind_of_use_is_found(self):
        for source in ("import os, proxy", "from tests.cluster.support import proxy",
                       "os.path.join(ROOT, 'tests', 'cluster')", "f'{ROOT}/tests/cluster'"):
            self.assertEqual(len(uses_of_tests(source)), 1, source)


if __name__ == "__main__":
    unittest.main()
