#!/usr/bin/python3
"""`admin erase` on real nodes: when it says "gone", no file of any node has the customer."""

# Only in CI: it waits for minutes.

import json
import pathlib
import random
import signal
import string
import unittest
from typing import Any

from cluster import Cluster, Process, run, wait_until
from metrics import Growth

SLOW_S = 300
letters = random.Random(86)


class Customer:
    """Has a marker in its keys and another in its values. They are random, so neither the
    compression of a table nor its shared key prefixes touch their middles."""

    def __init__(self, group: str) -> None:
        self.name, self.secret = ("".join(letters.sample(string.ascii_letters, 24))
                                  for _ in range(2))
        self.prefix = f"{group}/{self.name}/"

    def write(self) -> None:
        for key in "address", "profile", "profile":
            client("put", self.prefix + key, self.secret + " padding" * 50)
        # The entries and locks of another range name the customer too.
        client("write", "--put", "a/last-order 1", "--put", f"{self.prefix}order {self.secret}",
               "--put", "z/count 1")

    def delete(self) -> None:
        client("delete-span", "--prefix", self.prefix)


def succeed(*arguments: object) -> str:
    """Tries again, since a slow machine can outlast the short retention."""
    def output() -> list[str]:
        code, out, err = run(arguments, SLOW_S)
        assert code != 2, err
        return [out] if code == 0 else []
    return str(wait_until(f"{arguments} succeeds", output, SLOW_S)[0])


def client(*arguments: object) -> str:
    return succeed(*arguments, "--router", c.router_address, "--timeout-ms", 60000)


def files_with(marker: str) -> list[str]:
    """In the nodes' directories. Their audit logs lie elsewhere."""
    found = []
    for node in c.nodes:
        for path in pathlib.Path(c.path(node.name)).rglob("*"):
            try:
                if path.is_file() and marker[4:-4].encode() in path.read_bytes():
                    found.append(f"{node.name}/{path.name}")
            except FileNotFoundError:
                pass
    return found


def erase_words(prefix: str, *options: object) -> list[object]:
    return ["admin", "erase", "--prefix", prefix, "--placement", c.placement_address, *options]


def erase(prefix: str, *options: object) -> dict[str, Any]:
    """Returns what remains, by kind."""
    code, out, err = run(erase_words(prefix, "--json", *options), SLOW_S)
    assert out, err
    report = json.loads(out)
    assert (code, report["outcome"]) == ((1, "incomplete") if report["remains"] else (0, "gone"))
    not_checked = {place["kind"] for place in report["not_checked"]}
    assert {"audit_logs", "backups", "feeds", "ledgers", "standby"} <= not_checked
    assert ("later_results" in not_checked) == ("--as-of" in options)
    return {place["kind"]: place for place in report["remains"]}


def move_a_replica(key: str) -> None:
    range_id = c.leader_of(key)[0]
    replicas = c.admin("range", "show", "--range", range_id)["replicas"]
    nodes = [replica["node"] for replica in replicas]
    free = next(node for node in (1, 2, 3, 4) if node not in nodes)
    c.admin("range", "move-replica", "--range", range_id, "--from", nodes[0], "--to", free)


class Erase(unittest.TestCase):
    def assert_erases(self, customer: Customer) -> None:
        self.assertEqual(erase(customer.prefix, "--wait-for-records"), {})
        self.assertEqual(files_with(customer.name) + files_with(customer.secret), [])

    def test_1_no_file_has_the_customer_after_splits_and_a_move(self) -> None:
        customer, neighbour = Customer("k"), Customer("k")
        customer.write()
        neighbour.write()
        wait_until("live keys are named", lambda: "live_keys" in erase(customer.prefix), SLOW_S)
        for marker in customer.name, customer.secret:
            self.assertTrue(any(name.endswith(".sst") for name in files_with(marker)))
        customer.write()
        c.admin("range", "split", "--key", "j")
        move_a_replica(customer.prefix)
        swept = Growth("range_keys_swept_total", *c.nodes)
        customer.delete()
        swept.wait(3)  # so the next move leaves a tombstone whose summary names the keys
        c.admin("range", "split", "--key", "l")
        move_a_replica(customer.prefix)
        self.assert_erases(customer)
        self.assertIn(neighbour.secret, client("get", neighbour.prefix + "profile"))
        self.assertTrue(files_with(neighbour.secret))

    def test_2_a_node_that_is_down_is_named_and_erased_when_it_is_back(self) -> None:
        customer = Customer("k")
        customer.write()
        index = c.leader_of(customer.prefix)[1]
        node_id = c.node_id(index)
        wait_until("the node has it", lambda: any(
            name.startswith(c.nodes[index].name) for name in files_with(customer.secret)))
        c.nodes[index].kill()
        customer.delete()
        remains = erase(customer.prefix, "--timeout-s", 1)
        self.assertIn("raft_logs", remains)
        self.assertIn("node", remains)
        text = run(erase_words(customer.prefix, "--timeout-s", 1), SLOW_S)[1]
        self.assertIn(f"node {node_id} at", text)
        self.assertNotIn("?.", text)
        c.nodes[index].start()
        self.assert_erases(customer)

    def test_3_a_hold_is_named_and_the_wait_can_be_interrupted(self) -> None:
        customer = Customer("k")
        customer.write()
        succeed("backup", "run", "--to", c.path("backup"), "--keep-history",
                "--placement", c.placement_address)
        hold = c.admin("holds", "list")["holds"][0]["name"]
        customer.delete()
        waiting = Process("erase", c.directory,
                          erase_words(customer.prefix, "--timeout-s", 86400)).launch()
        wait_until("it names the hold", lambda: f"history hold {hold}" in waiting.log(), SLOW_S)
        self.assertEqual(waiting.stop(), -signal.SIGTERM)
        self.assertEqual(erase(customer.prefix, "--timeout-s", 1)["history_hold"]["name"], hold)
        c.admin("holds", "drop", hold, "--yes")
        self.assert_erases(customer)

    def test_3_the_advice_frees_a_hold_whose_counter_is_gone(self) -> None:
        customer = Customer("k")
        counter = customer.prefix + "balance"
        client("hold", "reserve", "1h", "--add", f"{counter} -1")
        customer.delete()
        remains = wait_until("the hold is named",
                             lambda: erase(customer.prefix).get("reserved_rows"), SLOW_S)
        self.assertIn("flotilla hold release", remains["text"])
        client("put", counter, 0)

        def release_all() -> bool:
            holds = client("hold", "list", "--key", counter).splitlines()
            for hold in holds:
                run(["hold", "release", hold[:16], "--router", c.router_address], SLOW_S)
            return not holds
        wait_until("no hold is left", release_all, SLOW_S)
        customer.delete()
        self.assert_erases(customer)

    def test_3_a_stored_result_is_waited_for(self) -> None:
        customer = Customer("k")
        c.admin("settings", "set", "request-window", "1h", "--yes")
        self.addCleanup(c.admin, "settings", "set", "request-window", "", "--yes")
        before = json.loads(succeed(*erase_words(customer.prefix, "--json")))["as_of"]
        client("write", "--put", "z/signed-up 1", "--idempotency-key", "sign-up",
               "--result", customer.secret)
        self.assertIn("request_records", erase(customer.prefix))
        self.assertNotIn("request_records", erase(customer.prefix, "--as-of", before))
        self.assertNotEqual(files_with(customer.secret), [])
        self.doCleanups()
        self.assert_erases(customer)
        self.assertIn("future", run(erase_words("k/", "--as-of", 2**62), SLOW_S)[2])

    def test_4_live_keys_and_bounds_are_named_and_overwritten_values_go(self) -> None:
        customer = Customer("q")
        customer.write()
        c.admin("range", "split", "--key", customer.prefix + "p")
        for key in "address", "order", "profile":
            client("put", customer.prefix + key, "anonymous")
        wait_until("only these remain", lambda: set(erase(customer.prefix, "--wait-for-records"))
                   == {"live_keys", "range_bounds"}, SLOW_S)
        self.assertEqual(files_with(customer.secret), [])
        self.assertIn("anonymous", client("get", customer.prefix + "order"))

    def test_4_a_ledger_is_redacted_instead_of_deleted(self) -> None:
        secret = Customer("l").secret
        client("ledger", "open", "shop", "bank", "EUR", "--floor", "none")
        client("ledger", "open", "shop", "ada", "EUR", "--data", secret)
        client("ledger", "transfer", "shop", "t1", "bank=-1.00", "ada=1.00", "--data", secret)
        advice = wait_until("live keys are named",
                            lambda: erase("@ledger:shop/a:ada/").get("live_keys"), SLOW_S)["text"]
        self.assertNotIn("delete", advice.lower())
        self.assertNotEqual(files_with(secret), [])
        client(*advice.split("`")[1].split()[1:])
        wait_until("only the books remain", lambda: set(
            erase("@ledger:shop/", "--wait-for-records")) == {"live_keys"}, SLOW_S)
        self.assertEqual(files_with(secret), [])
        client("ledger", "check", "shop")

    def test_5_it_needs_admin_and_is_audited(self) -> None:
        c.issue("keeper", "user:keeper")
        c.admin("user", "add", "keeper")
        c.admin("role", "add", "keeper")
        c.admin("role", "grant", "keeper", "backup", "")
        c.admin("user", "grant", "keeper", "keeper")
        code, out, err = run(erase_words("k/", "--timeout-s", 86400, "--certs-dir",
                                         c.certs("keeper")), SLOW_S)
        self.assertEqual((code, out), (1, ""), err)
        self.assertEqual(run(erase_words(""))[0], 2)
        audit = pathlib.Path(c.path("node1.audit"))
        wait_until("the audit log has it", lambda: "erase files" in audit.read_text())

    def test_6_the_replicas_agree_after_a_crash(self) -> None:
        for node in c.nodes:
            node.kill()
        for node in c.nodes:
            node.start()
        client("put", "k/afterwards", "1")
        self.assertEqual(c.admin("check", timeout_s=SLOW_S)["different"], 0)


if __name__ == "__main__":
    c = Cluster(nodes=4, split_keys="b,y", secure=True, node_options=[
        "--retention-s", 1, "--request-window-s", 2, "--testing-short-retention"])
    c.nodes[0].arguments += ["--audit-log", c.path("node1.audit")]
    with c:
        assert unittest.main(exit=False).result.wasSuccessful()
