#!/usr/bin/python3
"""Programs of the last release print with newly built packages what they printed with its own."""

# Takes about 25 s.
# Only in CI: it builds both packages, and runs two thousand transactions.

import pathlib
import sys
import unittest

import cluster

sys.path.append(f"{cluster.ROOT}/tests/releases")
import catalog  # noqa: E402
import programs  # noqa: E402


class Programs(unittest.TestCase):
    maxDiff = None

    def test_each_program(self):
        output_of = self.enterContext(programs.packages_of(pathlib.Path(cluster.ROOT)))
        for program in programs.of_release(catalog.LAST):
            with self.subTest(program=program.name):
                printed, recorded = output_of(program), programs.record_of(program).read_text()
                self.assertEqual(programs.GAINED.sub("", printed),
                                 programs.GAINED.sub("", recorded))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
