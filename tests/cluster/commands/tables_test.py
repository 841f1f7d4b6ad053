#!/usr/bin/env python3
"""The tables of `flotilla admin` fit a terminal, and `admin ranges --key` finds a key's range."""
import os
import re
import sys
import unicodedata
import unittest

import cluster
from cluster import Cluster, wait_until

cluster.need_binary()

LONG = "long/" + "k" * 900
CUTS = sorted([b"a b", b'say "\\x41"', "münchen".encode(), ("東京" * 40).encode(),
               (LONG + "/1").encode(), (LONG + "/2").encode(), b"\x01\n\x1b[2J", b"\xff" * 50])


def escaped(key):
    return os.fsdecode(key.replace(b"\\", b"\\\\"))


def width(line):
    return sum(2 if unicodedata.east_asian_width(one) == "W" else 1 for one in line)


def text(*arguments):
    code, out, err = cluster.run(["admin", *arguments, "--placement", c.placement_address])
    assert code == 0, err
    return out


def table(out):
    """The header and the rows."""
    return [line for line in out.splitlines() if re.match(r" *(ID|\d+)  ", line)]


class Tables(unittest.TestCase):
    def test_every_line_fits(self):
        for command in ("status", "nodes", "ranges"):
            out = text(command)
            self.assertLessEqual(max(map(width, out.splitlines())), 100, out)
            self.assertEqual(len(table(out)), 2 + (len(CUTS) if command == "ranges" else 0), out)
            self.assertIn("--json prints it in full", out)
            self.assertNotIn("\x1b", out)

    def test_columns_are_aligned(self):
        for command in ("status", "ranges"):  # both end with a number
            out = text(command)
            self.assertEqual(len(set(map(width, table(out)))), 1, out)

    def test_bounds_are_quoted(self):
        out = text("ranges")
        for bound in ('""', '"a b"', '"münchen"', r'"say \x22\x5cx41\x22"', r'"\x01\x0a\x1b[2J"'):
            self.assertIn(f"  {bound}  ", out)
        self.assertRegex(out, r'"long/k+"\.\.\."k+/1" +"long/k+"\.\.\."k+/2"')

    def test_a_key_finds_its_range(self):
        ranges = [one["id"] for one in c.admin("ranges")["ranges"]]
        for key in (b"\x01", *CUTS, *(cut + b"!" for cut in CUTS), *(cut[:-1] for cut in CUTS)):
            found = c.admin("ranges", "--escaped", "--key", escaped(key))["ranges"]
            wanted = ranges[sum(cut <= key for cut in CUTS)]
            self.assertEqual([one["id"] for one in found], [wanted], key)
        self.assertEqual(len(table(text("ranges", "--key", "b"))), 2)

    def test_a_key_may_be_empty_or_hexadecimal(self):
        ranges = [one["id"] for one in c.admin("ranges")["ranges"]]
        for options, wanted in ((["--key", ""], ranges[:1]),
                                (["--hex", "--key", "010a1b5b324a00"], ranges[1:2]),
                                (["--hex", "--key=ff", "--key=00"], [ranges[0], ranges[-2]])):
            self.assertEqual([one["id"] for one in c.admin("ranges", *options)["ranges"]], wanted)
        code, _, err = cluster.run(["admin", "ranges", "--hex", "--key", "xy",
                                    "--placement", c.placement_address])
        self.assertEqual(code, 2, err)
        self.assertIn("pairs of 0-9 and a-f", err)

    def test_range_show_has_the_whole_bounds(self):
        [one] = c.admin("ranges", "--key", LONG + "/1")["ranges"]
        self.assertIn(f'["{LONG}/1", "{LONG}/2")', text("range", "show", "--range", one["id"]))


if __name__ == "__main__":
    with Cluster(nodes=1, split_keys="") as c:
        c.admin("schedulers", "pause", "all")
        for cut in CUTS:
            c.admin("range", "split", "--escaped", "--key", escaped(cut), "--timeout-s", 60)
        c.admin("node", "rename", 1, "n" * 60)
        c.admin("node", "label", 1, ",".join(f"{name}={name * 4}" for name in ("region", "zone")))
        wait_until("placement knows the ranges",
                   lambda: len(c.admin("ranges")["ranges"]) == len(CUTS) + 1, 60)
        passed = unittest.main(exit=False).result.wasSuccessful()
    sys.exit(0 if passed else 1)
