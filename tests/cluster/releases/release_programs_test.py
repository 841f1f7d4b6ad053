#!/usr/bin/python3
"""Programs of each release print with newly built packages what they printed with its own."""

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

    def test_each_release_that_has_clients(self):
        releases = catalog.having("python.json")
        self.assertIn(catalog.RELEASES[-1], releases)
        output_of = self.enterContext(programs.packages_of(pathlib.Path(cluster.ROOT)))
        for release in releases:
            for program in programs.of_release(release):
                with self.subTest(release=release, program=program.name):
                    self.assertEqual(output_of(program), programs.record_of(program).read_text())


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
