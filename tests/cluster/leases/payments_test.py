#!/usr/bin/python3
"""What a payment needs of holds, from the command line and in a Pipe, on a cluster with TLS."""

import itertools
import json
import pathlib
import unittest

import cluster
from cluster import Cluster, run, wait_until


class Payments(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys="m", secure=True))
        cls.c.issue("ada", "user:ada")
        cls.c.admin("user", "add", "ada")
        cls.c.admin("role", "add", "ada")
        cls.c.admin("user", "grant", "ada", "ada")
        cls.c.admin("role", "grant", "ada", "read,write", "shop/")
        cls.c.admin("role", "grant", "ada", "read,write", "ada/")
        cls.c.wait_granted("ada", "ada/")

    def run_as(self, user, *words):
        return run([*words, "--router", self.c.router_address, "--timeout-ms", "60000",
                    "--certs-dir", str(self.c.certs(user))])

    def shell(self, *words, code=0, user="root"):
        got, out, err = self.run_as(user, *words)
        self.assertEqual(got, code, out + err)
        return (err if code else out).strip()

    def test_a_pending_transfer_is_confirmed_in_part(self):
        self.shell("write", "--put", "bea 100", "--put", "zoe 950")
        reserve = ("hold", "reserve", "1m", "--add", "bea -100 min 0", "--request-id", "r",
                   "--on-confirm", "add zoe +100 max 1020", "--on-confirm", "insert bill paid")
        hold = self.shell(*reserve)
        self.assertIn("of 600.0s left", self.shell("hold", "extend", hold, "10m"))
        self.assertRegex(self.shell("hold", "show", hold),
                         r"^open\n.*bea \+100\non confirm: add zoe \+100 max 1020\non confirm: ins")
        self.assertEqual(json.loads(self.shell("hold", "show", hold, "--json"))["on_confirm"][1],
                         {"operation": "insert", "key": "bill", "value": "paid"})
        self.assertRegex(self.shell("hold", "confirm", hold, code=1), "key zoe.*still open")
        self.assertIn("key zoe", self.shell("hold", "confirm", hold, "--keep", "bea -60", code=2))
        self.shell("hold", "confirm", hold, "--keep", "bea -60", "--step-amount", "zoe 60")
        self.assertEqual([self.shell("get", key) for key in ("bea", "zoe", "bill")],
                         ["40", "1010", "paid"])
        self.assertEqual(self.shell("hold", "show", hold), "confirmed")
        self.assertEqual(json.loads(self.shell(*reserve, "--json"))["state"], "confirmed")
        self.assertIn("it was confirmed", self.shell("hold", "release", hold, code=1))

    def test_a_key_that_is_used_again_is_explained(self):
        reserve = "hold", "reserve", "1m", "--add"
        order, sale = ("--idempotency-key", "order"), ("--idempotency-key", "sale")
        first = self.shell(*reserve, "seats -1", "--result", "row 7", *order)
        self.assertIn("another request", self.shell(*reserve, "seats -2", *order, code=1))
        code, out, err = self.run_as("root", "hold", "reserve", "2m", "--add", "seats -1", *order)
        self.assertEqual((code, out.strip()), (0, first))
        self.assertRegex(err, "other steps.*\n.*result: .?row 7")
        for words in ["hold", "confirm", first], ["write", "--add", "seats 1"]:
            self.assertIn("idempotency key was used", self.shell(*words, *order, code=1))
        for _ in range(2):
            self.shell("hold", "confirm", first, *sale)

        second = self.shell(*reserve, "seats -1")
        self.shell("hold", "confirm", "17", "--idempotency-key", "typo", code=1)
        for key in sale, ("--idempotency-key", "typo"):
            self.assertRegex(self.shell("hold", "confirm", second, *key, code=1),
                             "another hold, and that request may be done; the hold is still open")
        extended = json.loads(self.shell("hold", "extend", second, "2m", "--json"))
        self.assertEqual(extended["state"], "open")
        declined = "hold", "confirm", second, "--add", "purse -1 min 0", "--idempotency-key", "pay"
        self.assertIn("refused: purse: ", self.shell(*declined, code=1))
        self.assertRegex(self.shell(*declined, code=1), "earlier attempt.*new --idempotency-key")

    def test_steps_need_the_permissions_of_the_user(self):
        wait_until("the grants hold", lambda: self.run_as("ada", "put", "ada/n", "9")[0] == 0)
        reserve = "hold", "reserve", "10m", "--add", "ada/n -1", "--on-confirm"
        self.shell(*reserve, "add bank/n +1", user="ada", code=5)
        hold = self.shell(*reserve, "add shop/n +1", user="ada")
        self.c.admin("role", "revoke", "ada", "read,write", "shop/")
        # The node judges the steps, and may hear of the change later than the router.
        wait_until("the grant ends", lambda: run([
            "get", "shop/n", "--router", f"127.0.0.1:{self.c.nodes[0].port}",
            "--certs-dir", str(self.c.certs("ada"))])[0] == 5)
        self.shell("hold", "confirm", hold, user="ada", code=5)
        self.shell("hold", "release", hold, user="ada")
        self.assertEqual(self.shell("hold", "show", hold, user="ada"), "released")

    def test_a_repeated_command_that_fails_does_not_say_that_nothing_changed(self):
        holds = ["hold", "reserve", "1m", "--add", "b -1"], ["hold", "confirm", "1", "--put", "b 1"]
        runs = [[*words, flag, "x"] for words in (*holds, ["write", "--put", "b 1"])
                for flag in ("--request-id", "--idempotency-key")]
        runs += [["put", "b", "1", *lease, "--request-id", "x"]
                 for lease in (["--ttl", "1m"], ["--lease", "1"])]
        for words in runs:
            self.assertIn("unknown whether an earlier run", self.shell(*words, user="ada", code=4))
        password = pathlib.Path(self.c.path("password"))
        password.write_text("not her password")
        password.chmod(0o600)
        login = "put", "b", "1", "--user", "ada", "--password-file", str(password)
        self.shell(*login, code=5)
        self.shell(*login, "--request-id", "x", code=4)

    def test_json_names_a_denial_that_the_exit_code_hides(self):
        password = pathlib.Path(self.c.path("wrong-password"))
        password.write_text("not her password")
        password.chmod(0o600)
        commands = (["put", "b", "1"], ["delete", "b"], ["write", "--add", "b 1"],
                    ["put", "b", "1", "--ttl", "1m"], ["hold", "reserve", "1m", "--add", "b 1"],
                    ["hold", "confirm", "1", "--put", "b 1"])
        logins = [], ["--user", "ada", "--password-file", password]
        flags = itertools.cycle(("--request-id", "--idempotency-key", "--idempotency-key"))
        for (words, login), flag in zip(itertools.product(commands, logins), flags):
            with self.subTest(words=words, login=bool(login), flag=flag):
                code, out, _ = self.run_as("ada", *words, *login, flag, "x", "--json")
                told = json.loads(out)
                self.assertEqual(
                    (code, told["outcome"], told["denied"], told[flag[2:].replace("-", "_")]),
                    (4, "unknown", True, "x"))
        self.assertEqual(self.run_as("ada", *commands[0], *logins[1], "--request-id", "x")[1], "")
        code, out, _ = run([*commands[0], "--request-id", "x", "--json", "--timeout-ms", 100,
                            "--router", f"127.0.0.1:{cluster.free_port()}"])
        self.assertEqual((code, "denied" in json.loads(out)), (4, False))

    def test_bad_input_is_explained(self):
        reserve = "hold", "reserve", "1m", "--add", "k 1", "--on-confirm"
        for words, text in (([*reserve, "guard exists k"], "begin with add"),
                            ([*reserve, "put k -"], "standard input"),
                            (["hold", "confirm", "1", "--keep", "k 1 min 0"], "'KEY DELTA'"),
                            (["hold", "confirm", "1", "--step-amount", "k 1"], "needs a --keep"),
                            (["hold", "extend", "1", "30"], "such as 30s"),
                            (["hold", "show", str(0x1f6a03c2d94b7e85)], "write 1f6a03c2d94b7e85")):
            self.assertIn(text, self.shell(*words, code=2))
        self.assertEqual(self.run_as("root", "hold", "show", "1")[:2], (1, "unknown\n"))


class Sweeping(unittest.TestCase):
    def test_a_pipe_confirms_and_the_end_is_kept_for_the_window(self):
        c = self.enterContext(Cluster(nodes=1, secure=False, node_options=[
            "--request-window-s", "2", "--testing-short-retention"]))
        kv, services = cluster.generated_client(c.directory)
        store = services.KeyValueStub(self.enterContext(cluster.grpc_channel(c.router_address)))

        def piped(**call):
            message = kv.PipeRequest(calls=[{"id": 1, **call}])
            return next(store.Pipe(iter([message]), timeout=30)).replies[0]

        def state():
            return store.GetHold(kv.LeaseRequest(id=hold.lease.id), timeout=30).state

        hold = piped(reserve_hold={"ttl_ms": 60_000, "write": {
            "operations": [{"key": b"n", "add": {"delta": 5}}]}}).hold
        self.assertEqual((hold.state, hold.write.numbers), (kv.HOLD_STATE_OPEN, [5]))
        self.assertIn("no ttl_ms", piped(confirm_hold={"id": 1, "ttl_ms": 1000}).text)
        self.assertEqual(piped(confirm_hold={"id": hold.lease.id}).hold.state,
                         kv.HOLD_STATE_CONFIRMED)
        wait_until("the end is swept", lambda: state() == kv.HOLD_STATE_UNKNOWN, 60, 0.2)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
