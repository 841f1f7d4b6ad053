#!/usr/bin/python3
"""What mirrors ledger.proto is up to date, and follows a change without breaking programs."""

# Takes about 2 s.

import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
ENTRY = """
import copy, pickle
from flotilla._ledger_results import account_entry_of, pb
message = pb.AccountEntry(amount="1", held_amount="2", posted="7", held="3", available="4")
entry = account_entry_of(message)
"""


def generate(root, *options):
    return subprocess.run([root / "clients/generator/generate.py", *options], encoding="utf-8",
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)


def python_prints(root, code):
    return subprocess.check_output([sys.executable, "-B", "-c", ENTRY + code], encoding="utf-8",
                                   cwd=root / "clients/python")


class Checkout(unittest.TestCase):
    def test_the_generated_code_is_up_to_date(self):
        done = generate(ROOT, "--check")
        self.assertEqual(done.returncode, 0, done.stdout)


class ChangedProto(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in "clients", "layers/ledger", "rpc/proto":
            shutil.copytree(ROOT / folder, self.root / folder, ignore=shutil.ignore_patterns(
                "node_modules", "dist", "generated", "__pycache__"))

    def add_field(self, message, line):
        name = "rpc/proto/flotilla/v1/ledger.proto"
        opening = f"message {message} {{\n"
        text = (ROOT / name).read_text()
        (self.root / name).write_text(text.replace(opening, f"{opening}  {line}\n"))

    def test_a_new_field_makes_each_client_stale(self):
        self.add_field("AccountEntry", "string novel = 99;  // amount")
        done = generate(self.root, "--check")
        self.assertEqual(done.returncode, 1)
        self.assertEqual({line.split("/")[1] for line in done.stdout.splitlines()},
                         {"c", "go", "node", "python"})

    def test_a_new_field_leaves_the_positional_fields_and_pickles_of_python(self):
        self.add_field("AccountEntry", "string novel = 99;  // amount")
        self.assertEqual(generate(self.root).stdout, "")
        subprocess.run(["protoc", "-Irpc/proto", "--python_out=clients/python",
                        "flotilla/v1/ledger.proto"], cwd=self.root, check=True)
        shape = "print(entry.__match_args__)"
        self.assertEqual(python_prints(self.root, shape), python_prints(ROOT, shape))
        pickled = python_prints(ROOT, "print(pickle.dumps(entry))").strip()
        self.assertEqual(python_prints(self.root, f"print(pickle.loads({pickled}) == entry)"),
                         "True\n")
        novel = ("message.novel = '-8'; new = account_entry_of(message); "
                 "print([each.novel for each in "
                 "(entry, new, copy.deepcopy(new), pickle.loads(pickle.dumps(new)))])")
        self.assertEqual(python_prints(self.root, novel), "[None, -8, -8, -8]\n")

    def test_what_cannot_be_generated_is_refused_with_a_way_out(self):
        for message, line, advice in [
                ("Leg", "bool novel = 99;", "tag Leg.novel 'requests only'"),
                ("Account", "string novel = 99;  // amuont", "use one of amount"),
                ("Account", "double novel = 99;", "make Account.novel an enum"),
                ("Account", "TransferName novel = 99;", "to RESULTS")]:
            self.add_field(message, line)
            done = generate(self.root)
            self.assertEqual(done.returncode, 1, line)
            self.assertIn(advice, done.stdout)
        self.add_field("Leg", "bool novel = 99;  // requests only")
        self.assertEqual(generate(self.root, "--check").stdout, "")


if __name__ == "__main__":
    sys.exit(unittest.main(verbosity=2))
