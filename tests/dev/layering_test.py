#!/usr/bin/python3
"""tests/layering.sh refuses each kind of include that it is there to refuse."""

import pathlib
import subprocess
import tempfile
import unittest

CHECK = pathlib.Path(__file__).resolve().parents[1] / "layering.sh"
TOP = ("base raft storage txn range router leases layers/ledger placement rpc layers/backup "
       "layers/etcd clients bench program layers/console server cmd tests").split()


def check(files):
    return check_texts({name: f'#include "{included}"\n' for name, included in files.items()})


def check_texts(files):
    with tempfile.TemporaryDirectory() as tree:
        for folder in TOP:
            pathlib.Path(tree, folder).mkdir(parents=True)
        for name, text in files.items():
            path = pathlib.Path(tree, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        return subprocess.run([CHECK, tree], capture_output=True, text=True, check=False)


class Layering(unittest.TestCase):
    def test_includes_go_down_and_through_the_one_header(self):
        for name, included, allowed in (
                ("range/read/a.c", "range/locks/locks.h", True),
                ("range/read/a.c", "range/read/internal.h", True),
                ("range/read/a.c", "range/formats/entry.h", True),
                ("range/worker/a.c", "range/locks/internal.h", True),
                ("range/read/a.c", "range/locks/internal.h", False),
                ("range/locks/a.c", "range/read/read.h", False),
                ("range/replica/a.c", "range/worker/worker.h", False),
                ("range/unlisted/a.c", "range/core/core.h", False),
                ("router/a.c", "range/core/core.h", False),
                ("router/a.c", "range/store.h", False),
                ("router/a.c", "range/protocol/request.h", True),
                ("range/read/a.c", "router/router.h", False),
                ("rpc/a.c", "range/core/core.h", False),
                ("router/coordinator/a.c", "router/core/core.h", True),
                ("router/core/a.c", "router/coordinator/coordinator.h", False),
                ("router/coordinator/commit/a.c", "router/coordinator/batch/batch.h", True),
                ("router/coordinator/wait/a.c", "router/coordinator/batch/batch.h", False),
                ("placement/state/a.c", "placement/view/view.h", False),
                ("rpc/a.c", "layers/backup/objects.h", False),
                ("layers/etcd/kv/a.c", "rpc/grpc/loop.h", False),
                ("server/a.c", "program/signals.h", True),
                ("server/a.c", "cmd/commands.h", False),
                ("layers/console/a.c", "cmd/commands.h", False),
                ("program/a.c", "cmd/commands.h", False),
                ("program/a.c", "server/daemon.h", False),
                ("txn/a.c", "range/store.h", False)):
            with self.subTest(name=name, included=included):
                done = check({name: included})
                self.assertEqual(done.returncode, 0 if allowed else 1, done.stdout + done.stderr)
                self.assertIn(f"{0 if allowed else 1} violations", done.stdout)

    def test_the_store_includes_no_layer(self):
        store = "base raft storage txn range router leases placement rpc".split()
        layers = ("ledger", "ledger/rpc", "etcd", "backup", "console")
        files = {f"{folder}/{i}.c": f"layers/{layer}/a.h"
                 for folder in store for i, layer in enumerate(layers)}
        done = check(files)
        for name, included in files.items():
            self.assertRegex(done.stdout, f'(?m)^{name}: .* must not include "{included}"')

    def test_the_store_names_the_ledger_only_where_it_has_a_reason(self):
        for name, text, allowed in (
                ("range/read/a.c", "/* A Ledger's rows. */", False),
                ("router/README.md", "The ledger uses it.", False),
                ("rpc/meson.build", "rpc_uses = [ledger_dep]", False),
                ("range/a.c", "permits(ACCESS_LEDGER, ACCESS_LEDGER);", True),
                ("range/a.c", "permits_ledger(ACCESS_LEDGER);", False),
                ("range/a.c", "has_prefix(ACCESS_LEDGER_PREFIX);", False),
                ("rpc/kv/a.c", "from->may_damage_ledgers", True),
                ("txn/a.c", "op->may_damage_ledgers", False),
                ("rpc/proto/flotilla/v1/a.proto", "service Ledger {}", True),
                ("server/a.c", "ledger_expiry_start();", True)):
            with self.subTest(name=name, text=text):
                done = check_texts({name: text + "\n", "base/a.c": ""})
                self.assertEqual(done.returncode, 0 if allowed else 1, done.stdout + done.stderr)
                self.assertIn(f"{0 if allowed else 1} violations", done.stdout)

    def test_a_large_folder_gets_a_warning(self):
        done = check({f"cmd/{i}.c": "base/slice.h" for i in range(33)})
        self.assertIn("warning cmd/ has 33 source files", done.stdout)
        self.assertEqual(done.returncode, 0, done.stdout)


if __name__ == "__main__":
    unittest.main()
