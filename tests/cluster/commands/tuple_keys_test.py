#!/usr/bin/python3
"""Commands take keys as tuples or escaped, and a tuple's prefix is that of the clients."""

# Only in CI: it needs ten seconds of processor time or more.

import json
import re
import subprocess
import unittest

from backups import PATIENCE_S, Backup
from cluster import BIN, Cluster, environment, need_binary, run, wait_until

BAD = "(oops)"
# What a command needs beside its key, which stands at the {}. The others take only an option.
OPERANDS = {
    "put": "{} v", "lock": "{} -- true", "elect": "{} v", "txn": "--scope {}",
    "ledger key-outcome": "id --scope {}",
    "ledger archive": "--key {} --until now --to unused", "feed run": "f --to - --prefix {}",
    "restore": "--from unused --prefix {}", "admin operators add": "split --key {}",
    "admin role grant": "r read {}", "admin role revoke": "r read {}",
    "admin range transfer-leader": "--key {} --to-node 1",
    "admin range add-replica": "--key {} --node 1",
    "admin range remove-replica": "--key {} --node 1",
    "admin range move-replica": "--key {} --from 1 --to 2",
    "hold reserve": "1m --delete {}", "hold confirm": "1f6a03c2d94b7e85 --delete {}"}


class TupleKeys(unittest.TestCase):
    c: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(Cluster(
            nodes=1, ranges=3, split_keys='("z", "a,b"), ("z", 1)', secure=True,
            placement_options=["--tuple"]))

    def call(self, *words: object, code: int = 0, stdin: str = "") -> tuple[str, str]:
        variables = {"FLOTILLA_ROUTER": self.c.router_address,
                     "FLOTILLA_PLACEMENT": self.c.placement_address}
        done = subprocess.run([BIN, *map(str, words)], env={**environment(), **variables},
                              input=stdin, cwd=self.c.directory, capture_output=True, text=True,
                              timeout=120, check=False)
        self.assertEqual(done.returncode, code, (words, done.stderr))
        return done.stdout, done.stderr

    def out(self, *words: object, stdin: str = "") -> str:
        return self.call(*words, stdin=stdin)[0]

    def fill(self, name: str) -> str:
        """Two keys of a tenant, and one whose bytes begin with the tenant's. Returns the prefix."""
        self.call("write", "--tuple", "--put", f'("{name}") own', "--put", f'["{name}", 7] (1)',
                  "--put", f'("{name}\\x00c", 7) other')
        return f'("{name}")'

    def keys(self, name: str) -> list[str]:
        return self.out("scan", "--tuple", "--keys-only", "--prefix", f'("{name}"...)').splitlines()

    def test_every_command_that_takes_a_key_reads_it_as_a_tuple(self) -> None:
        tried = 0
        for command in re.findall(r"(?m)^  flotilla (\S+(?: \S+)*?)(?:  |$)",
                                  self.out("help", "--all")):
            usage = run([*command.split(), "--help"])[1]
            line = re.match(rf"Usage: flotilla {command} (.*)", usage)
            if not line or "--[no-]escaped" not in usage:
                continue  # It is another name of a command, or takes no key.
            named = [name for name in ("prefix", "key", "delete") if f"\n  --{name} " in usage]
            if command in OPERANDS:
                words = OPERANDS[command].format(BAD).split()
            elif re.match(r"\[?(KEY|PREFIX|START)", line[1]):
                words = [BAD]
            elif named:
                operands = re.sub(r"\[.*", "", line[1]).split()
                words = ["1"] * len(operands) + [f"--{named[0]}", BAD]
                words += ["--of", "1"] if "\n  --of " in usage else []
            else:
                continue  # It only prints keys.
            with self.subTest(command):
                self.assertIn("is not a tuple",
                              self.call(*command.split(), "--tuple", *words, code=2)[1])
            tried += 1
        self.assertGreaterEqual(tried, 40)

    def test_what_is_printed_can_be_pasted(self) -> None:
        key = '("p", -17, 1.5, b"\\x00", ("a b", null), true)'
        self.call("put", "--tuple", "--hex", key, "00ff")
        self.assertEqual(self.keys("p"), [key])
        printed = self.out("scan", "--escaped", "--keys-only", "--prefix", r"\x02p\x00")[:-1]
        self.assertEqual(self.out("get", "--escaped", "--hex", printed), "00ff\n")
        self.assertEqual(self.out("scan", "--tuple", "--prefix", '("p")', "--after-key", key), "")
        self.assertEqual(self.out("get", "--tuple", "--json", key),
                         self.out("get", "--escaped", "--json", printed))
        self.assertEqual(self.out("shell", "--tuple", "--hex", stdin=f"get '{key}'\n"), "00ff\n")
        self.assertRegex(self.out("admin", "ranges", "--tuple", "--key", '("z", "b")'),
                         r'\("z", "a,b"\) +\("z", 1\)')

    def test_without_a_flag_a_doubtful_key_is_refused(self) -> None:
        for key, flag in ((r"h\x00", "--escaped"), ('("h",1)', "--tuple"), ("('h', 1)", "--tuple"),
                          ('["h", 1]', "--tuple")):
            for words in (("put", key, "1"), ("delete", key), ("get", key),
                          ("write", "--put", f"{key} 1"),
                          ("hold", "reserve", "1m", "--add", f"{key} 1")):
                self.assertIn(f"give {flag}", self.call(*words, code=2)[1])
            self.assertIn(flag, self.call("txn", stdin=f"put {key} 1\ncommit\n", code=2)[1])
            self.call("get", "--hex", key.encode().hex(), code=1)
            self.call("put", "--escaped", key.replace("\\", "\\\\"), "2")
            self.assertEqual(self.call("get", "--hex", key.encode().hex()), ("32\n", ""))
        self.assertEqual(self.call("write", "--put", "f(1) (2)", "--put", '"(1)" 2')[1], "")
        self.assertEqual(self.call("put", "plain", r"\x00")[1], "")

    def test_without_a_flag_a_tuple_is_no_prefix(self) -> None:
        prefix = self.fill("n")
        for command in ("admin erase", "delete-span", "count", "scan", "export", "watch", "import"):
            refusal = self.call(*command.split(), "--prefix", prefix, code=2)[1]
            self.assertIn("give --tuple", refusal)
        self.assertIn("--tuple", self.call("txn", stdin=f"scan --prefix {prefix}\n", code=2)[1])
        self.assertIn("--tuple", self.call("write", "--guard", f"unchanged {prefix} 1", code=2)[1])
        self.assertEqual(self.out("count", "--escaped", "--prefix", prefix), "0\n")

    def test_unchanged_guards_the_keys_under_a_tuple(self) -> None:
        prefix, version = self.fill("u"), self.out("current-version").strip()
        guarded = "write", "--tuple", "--put", '("report") done', "--guard"
        self.call("put", "--tuple", '("u\\x00c", 7)', "new")
        self.call(*guarded, f"unchanged {prefix} {version}")
        self.call("put", "--tuple", '("u", 8)', "new")
        self.call(*guarded, f"unchanged {prefix} {version}", code=1)
        self.call(*guarded, f'unchanged {prefix} "" {version}', code=2)

    def test_a_prefix_ends_where_its_tuples_do(self) -> None:
        prefix = self.fill("s")
        rows = '("s")\town\n("s", 7)\t(1)\n'
        self.assertEqual(self.out("scan", "--tuple", "--prefix", prefix), rows)
        self.assertEqual(self.out("txn", "--tuple", stdin=f"scan --prefix {prefix}\nrollback\n"),
                         rows)
        self.assertEqual(len(self.out("export", "--tuple", "--prefix", prefix).splitlines()), 4)
        fed = self.out("feed", "run", "s", "--tuple", "--prefix", prefix, "--scan", "--once",
                       "--to", "-")
        self.assertEqual([row["value"] for row in map(json.loads, fed.splitlines())
                          if "value" in row], ["own", "(1)"])
        self.assertIn(prefix, self.out("feed", "list", "--tuple"))
        after = json.loads(self.out("put", "--tuple", "--json", '("s\\x00c", 7)', "a"))["version"]
        self.call("put", "--tuple", '("s\\x00c", 7)', "b")
        self.call("put", "--tuple", '("s", 7)', "c")
        self.assertIn('\t("s", 7)\tc\n', self.out("watch", "--tuple", "--prefix", prefix,
                                                  "--after", after, "--ordered", "--limit", 1))
        self.assertIn("empty key", self.call("delete-span", "--tuple", "--prefix", "()", code=2)[1])
        self.call("delete-span", "--tuple", "--prefix", prefix)
        self.assertEqual(self.keys("s"), ['("s\\x00c", 7)'])

    def test_a_restore_leaves_the_next_tenant_alone(self) -> None:
        prefix = self.fill("b")
        self.call("put", "--tuple", '("c\\x00d")', "1")
        agent = Backup(self.c.path("backup")).agent(self.c)
        self.assertEqual(agent.launch().wait(PATIENCE_S), 0)
        self.call("restore", "--from", self.c.path("backup"), "--tuple", "--prefix", prefix,
                  "--into", '("c")')
        self.assertEqual(self.keys("c"), ['("c")', '("c", 7)', '("c\\x00d")'])

    def test_an_archive_leaves_the_next_tenant_alone(self) -> None:
        for key in ['("j", 1)', '("j\\x00c", 1)'] * 2:
            done = self.out("write", "--tuple", "--json", "--add", f"{key} 5 journal")
        self.call("ledger", "archive", "--tuple", "--prefix", '("j")', "--to", "archive",
                  "--until", json.loads(done)["version"])
        for key, is_archived in ('("j", 1)', True), ('("j\\x00c", 1)', False):
            entries = self.out("ledger", "counter-statement", "--tuple", key)
            self.assertEqual("opening" in entries, is_archived, entries)

    def test_a_rule_covers_a_tenant(self) -> None:
        words = ["admin", "rules", "set", "--tuple", "--prefix", '("t", "eu")', "--force", "--yes"]
        self.assertIn('[("t", "eu"), ("t", "eu") + b"\\xff")', self.out(*words, "--replicas", 1))
        self.assertEqual([(rule["start"], rule["end"])
                          for rule in self.c.admin("rules", "get")["rules"]],
                         [(r"\x02t\x00\x02eu\x00", r"\x02t\x00\x02eu\x00\xff")])
        self.call(*words, "--replicas", 0)
        self.assertEqual(self.c.admin("rules", "get")["rules"], [])

    def test_a_grant_covers_a_tenant_and_no_other(self) -> None:
        prefix = self.fill("g")
        for words in ("user", "add"), ("role", "add"), ("user", "grant", "g"):
            self.c.admin(*words, "g")
        self.assertIn(f"read on {prefix}",
                      self.out("admin", "role", "grant", "g", "read", "--tuple", prefix))
        user = ["--tuple", "--certs-dir", self.c.issue("g", "user:g"),
                "--router", self.c.router_address]
        wait_until("the grant is known", lambda: run(["scan", "--prefix", prefix, *user])[0] == 0)
        self.call("get", '("g\\x00c", 7)', *user, code=5)
        self.c.admin("role", "revoke", "g", "read", "--tuple", prefix)
        self.assertEqual(self.c.admin("role", "list", "g")["roles"][0]["grants"], [])
        self.assertIn(prefix, self.out("admin", "audit", "add", "--tuple", prefix))

    def test_holds_and_locks(self) -> None:
        key = '("seats", "a b")'
        hold = self.out("hold", "reserve", "1h", "--tuple", "--add", f"{key} -2",
                        "--on-confirm", 'put ("sold", 1) yes').split()[-1]
        self.assertIn(key, self.out("hold", "list", "--tuple", "--key", key))
        self.assertIn('("sold", 1)', self.out("hold", "show", hold, "--tuple"))
        self.assertEqual(self.out("lock", "--tuple", '("l")', "--value", "me", "--",
                                  BIN, "get", "--hex", "026c00"), "6d65\n")


if __name__ == "__main__":
    need_binary()
    unittest.main()
