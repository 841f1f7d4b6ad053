#!/usr/bin/python3
"""The generated pages of the manual say what this build says."""

import difflib
import pathlib
import re
import subprocess
import tempfile
import unittest

import cluster

TREE = pathlib.Path(cluster.ROOT)
PAGES = TREE / "docs/reference"


class Reference(unittest.TestCase):
    def test_the_pages_are_up_to_date(self):
        fresh = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run([TREE / ".dev/reference.py", fresh], check=True, timeout=400)
        for name in "flags.md", "metrics.md", "settings.md":
            old, new = ((folder / name).read_text().splitlines() for folder in (PAGES, fresh))
            difference = "\n".join(difflib.unified_diff(old, new, n=0, lineterm=""))
            if difference:
                self.fail(f"{difference}\ndocs/reference/{name} is stale: run ./dev reference")

    def test_every_declared_metric_is_listed(self):
        """A metric that appears only at its first use belongs in LATE_METRICS of the generator."""
        folders = "base", "leases", "placement", "range", "router", "rpc", "storage"
        code = "".join(path.read_text() for folder in folders
                       for path in (TREE / folder).rglob("*.h"))
        names = re.findall(r"(?m)^ +X\((\w+), (?:COUNTER|GAUGE|HISTOGRAM),", code)
        self.assertGreater(len(names), 100)
        listed = re.findall(r"(?m)^\| `flotilla_(\w+)", (PAGES / "metrics.md").read_text())
        declared = {re.sub(r"_(us|ms|s)(_total)?$", r"_seconds\2", name) for name in names}
        self.assertEqual(declared - set(listed), set())


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
