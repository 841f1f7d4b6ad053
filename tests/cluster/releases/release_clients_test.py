#!/usr/bin/python3
"""clients/python, clients/node and clients/go keep the public API of the last release."""

# Takes about 15 s.
# Only in CI: it needs several seconds of processor time.

import pathlib
import shutil
import sys
import tempfile
import unittest

import cluster

sys.path.append(f"{cluster.ROOT}/tests/releases")
import bindings  # noqa: E402
import catalog  # noqa: E402

CLIENTS = pathlib.Path(cluster.ROOT, "clients")


class Clients(unittest.TestCase):
    def test_each_client(self):
        for client in bindings.READERS:
            with self.subTest(client=client):
                new = bindings.observe(client, CLIENTS / client)
                found = list(bindings.breaks(catalog.load(client), new))
                self.assertFalse(found, "\n" + "\n".join(found))

    def breaks_after(self, client, folder, edits):
        copy = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(CLIENTS / client / folder, copy / folder, dirs_exist_ok=True)
        (copy / "node_modules").symlink_to(CLIENTS / "node/node_modules")
        for file, before, after in edits:
            path = copy / folder / file
            self.assertIn(before, path.read_text())
            path.write_text(path.read_text().replace(before, after))
        return list(bindings.breaks(catalog.load(client), bindings.observe(client, copy)))

    def test_the_check_of_python_tells_breaks_from_additions(self):
        self.assertCountEqual(self.breaks_after("python", "flotilla", (
            ("_errors.py", "self.reason,", "self.why,"),
            ("_errors.py", "(NotDone, ValueError)", "(NotDone)"),
            ("_blocking.py", "keep_alive: bool = True", "keep_alive=False, owner, note=None"),
        )), [*(f"{name}.reason is gone" for name in ("Refused", "Declined", "Mismatch")),
             *(f"{name} is ValueError is gone" for name in ("Invalid", "Ended", "Standby")),
             "Client.lease(keep_alive) default is False instead of True",
             "Client.lease needs owner too"])

    def test_the_check_of_typescript_tells_breaks_from_additions(self):
        self.assertCountEqual(self.breaks_after("node", "dist", (
            ("values.d.ts", "id: bigint", "id: number; note: string"),
            ("values.d.ts", "Data = string", "Data = number | string"),
            ("errors.d.ts", "string, requestId?: Buffer", "string, requestId: Buffer"),
        )), ["Hold.id is number instead of bigint", "OpenHold.id is number instead of bigint",
             "new Unknown needs argument 1 too"])

    def test_the_check_of_go_tells_breaks_from_additions(self):
        self.assertCountEqual(self.breaks_after("go", ".", (
            ("journal.go", "type Entry struct {", "type Amounts []int\ntype Entry struct {"),
            ("journal.go", "type StatementQuery struct {", "type StatementQuery struct { A []int"),
            ("steps.go", "func Delete(key string)", "func Delete(key string, _ ...int)"),
            ("steps.go", "func ReleaseHold(id HoldID) Step {",
             "func ReleaseHold(hold HoldID) Step { id := hold;"),
        )), [
            "flotilla.StatementQuery is comparable is gone",
            "flotilla.Delete is func(string, []int...) (flotilla.Operation) instead of "
            "func(string) (flotilla.Operation)"])


if __name__ == "__main__":
    unittest.main()
