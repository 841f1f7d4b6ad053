#!/usr/bin/python3
"""tests/sim/duplicates/README.md accounts for every call of the protos, and for each operation."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
# The calls that carry many operations: the file that lists them, their enum, and their prefix.
OPERATIONS = {
    "Admin": ("placement/admin.h", "placement_admin_what", "PLACEMENT_ADMIN_"),
    "Control": ("base/control/control.h", "control_op", "CONTROL_"),
    "Maintain": ("range/maintenance.h", "range_maintenance_kind", "RANGE_MAINTAIN_"),
}


def declared() -> set[tuple[str, str]]:
    calls: set[tuple[str, str]] = set()
    for proto in (ROOT / "rpc/proto").rglob("*.proto"):
        for service, body in re.findall(r"^service (\w+) {(.*?)^}", proto.read_text(), re.M | re.S):
            calls |= {(service, name) for name in re.findall(r"^\s*rpc (\w+)", body, re.M)}
    for call, (path, enum, prefix) in OPERATIONS.items():
        body = (ROOT / path).read_text().split(f"enum {enum} {{")[1].split("\n};")[0]
        calls |= {(call, name) for name in re.findall(rf"^    {prefix}(\w+)", body, re.M)}
    return calls


def explained() -> set[tuple[str, str]]:
    page = (ROOT / "tests/sim/duplicates/README.md").read_text()
    rows = re.findall(r"^\| (\w+) \| (.+?) \| \S.* \|$", page, re.M)
    return {(owner, name) for owner, names in rows for name in re.findall(r"`(\w+)`", names)}


class Table(unittest.TestCase):
    def test_it_has_every_call_and_no_other(self) -> None:
        self.assertIn(("KeyValue", "Put"), declared())
        self.assertEqual(declared(), explained(), "say there what a late duplicate of it does")


if __name__ == "__main__":
    unittest.main()
