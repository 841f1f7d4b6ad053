#!/usr/bin/python3
"""History holds and the restoring state on real servers, across restarts, and who may use them."""


import json
import time
import unittest

import cluster
import placement_control as ops
from cluster import Cluster, run, wait_until
from placement_control import control

try:
    import grpc
except ImportError:
    cluster.skip("python3-grpcio is not installed")


def client(*arguments):
    return run([*arguments, "--router", c.router_address])


def admin(*arguments):
    return run(["admin", *arguments, "--placement", c.placement_address])


def put(value):
    code, _, err = client("put", "key", value, "--timeout-ms", 30000)
    assert code == 0, err
    return json.loads(client("get", "key", "--json")[1])["version"]


def forgotten(version):
    code, _, err = client("get", "key", "--at", version)
    assert code == 0 or str(version) in err, err
    return code != 0


def crash():
    for process in c.nodes[0], c.placement:
        process.kill()
    for process in c.placement, c.nodes[0]:
        process.start()


class Holds(unittest.TestCase):
    def test_1_a_backup_keeps_history_across_a_crash_until_its_hold_is_dropped(self):
        put("first")
        code, _, err = run(["backup", "run", "--to", c.path("backup"), "--keep-history",
                            "--placement", c.placement_address, "--certs-dir", c.certs("keeper")])
        self.assertEqual(code, 0, err)
        held = put("held")
        crash()
        put("newer")
        age_ms = c.admin("holds", "list")["backup_age_ms"]
        c.wait_status("the retention passes again", lambda s: s["backup_age_ms"] > age_ms + 2000)
        self.assertFalse(forgotten(held))
        self.assertIn("the newest restorable moment is", admin("status")[1])

        hold, = c.admin("holds", "list")["holds"]
        self.assertRegex(admin("holds", "list")[1], hold["name"] + " +backup +active .* 36.0 h")
        self.assertIn("--yes", admin("holds", "drop", hold["name"])[2])
        self.assertIn("there is no history hold typo", admin("holds", "drop", "typo", "--yes")[2])
        self.assertEqual(c.admin("holds", "drop", hold["name"], "--yes")["holds"], [])
        wait_until("the history goes", lambda: forgotten(held), poll_s=0.1)

    def test_1_a_reader_keeps_history_while_it_turns_pages(self):
        put("first")
        kv, services = cluster.generated_client(c.directory)
        store = services.KeyValueStub(cluster.grpc_channel(c.router_address, certs=c.certs("a@b")))
        rows = "key,value\n" + "".join(f"paged/{i:03},v\n" for i in range(1000))
        with open(c.path("rows.csv"), "w", encoding="ascii") as file:
            file.write(rows)
        self.assertEqual(client("import", file.name)[0], 0)
        self.assertEqual(client("scan", "--prefix", "paged/")[0], 0)
        # The scan's own hold may take longer to arrive than so short a retention lasts.
        self.assertTrue(control(c, ops.ACQUIRE, "bridge", ops.CONTINUOUS_BACKUP))
        request = kv.ScanRequest(start=b"paged/", end=b"paged0", row_limit=1)

        def turn():
            request.page_token = store.Scan(request, timeout=30).next_page_token
            return request.page_token
        wait_until("the scan has a hold", lambda: turn() and any(
            hold["kind"] == "scan" for hold in c.admin("holds", "list")["holds"]))
        self.assertIn("dropped the history hold", admin("holds", "drop", "bridge", "--yes")[2])
        for _ in range(59):  # for longer than the retention
            turn()
            time.sleep(0.05)
        request.row_limit = 1000
        while (page := store.Scan(request, timeout=30)).next_page_token:
            request.page_token = page.next_page_token
        put("meanwhile")
        self.assertEqual(page.rows[-1].key, b"paged/999")
        hold, = c.admin("holds", "list")["holds"]
        self.assertEqual((hold["name"], hold["kind"]), (f"scan/{page.as_of}/a/b", "scan"))
        self.assertFalse(forgotten(page.as_of))
        wait_until("the hold is about to end", lambda: store.Scan(request, timeout=30) and
                   c.admin("holds", "list")["holds"][0]["expires_in_ms"] <= 30_000)
        c.admin("holds", "drop", hold["name"], "--yes")
        wait_until("the history goes", lambda: forgotten(page.as_of), poll_s=0.1)

    def test_2_each_request_needs_its_permission(self):
        def allowed(user, op):
            try:
                control(c, op, user=user)
            except grpc.RpcError as error:
                self.assertEqual(error.code(), grpc.StatusCode.PERMISSION_DENIED)
                return False
            return True
        every = list(range(1, ops.RESTORE_CANCEL + 1))
        of_own_feeds = [ops.FACTS, ops.LIST, ops.MOVE, ops.RELEASE, ops.DROP]
        for user, wanted in (("tenant", of_own_feeds), ("monitor", [ops.LIST]),
                             ("keeper", every[:ops.BACKUP])):
            self.assertEqual([op for op in every if allowed(user, op)], wanted, user)

    def test_2_a_denied_command_exits_with_5_and_claims_no_rows(self):
        restore = ["restore", "--from", c.path("backup")]
        for words in (["backup", "run", "--to", c.path("denied")],
                      ["feed", "run", "denied", "--to", "-", "--once"],
                      restore, [*restore, "--prefix", "key", "--overwrite"]):
            code, _, err = run([*words, "--placement", c.placement_address,
                                "--certs-dir", c.certs("monitor")])
            self.assertEqual(code, 5, err)
            self.assertNotIn("imported", err)

    def test_3_a_restore_keeps_clients_out_across_a_crash(self):
        wait_until("it has begun", lambda: control(c, ops.RESTORE_BEGIN))
        crash()

        def told():
            code, _, err = client("get", "key", "--timeout-ms", 500)
            self.assertEqual(code, 3, err)
            return "being restored" in err
        wait_until("a client is told why", told)
        self.assertIn("NOT HEALTHY: the cluster is being restored", admin("status")[1])
        wait_until("it has finished", lambda: control(c, ops.RESTORE_FINISH))
        put("open")


if __name__ == "__main__":
    with Cluster(nodes=1, ranges=1, secure=True,
                 node_options=["--retention-s", 2, "--testing-short-retention"]) as c:
        c.issue("monitor", "user:monitor")
        for name, permission, prefix in (("a@b", "read", "paged/"), ("tenant", "backup", "tenant/"),
                                         ("keeper", "backup", "")):
            c.issue(name, f"user:{name}")
            c.admin("user", "add", name)
            c.admin("role", "add", name)
            c.admin("role", "grant", name, permission, prefix)
            c.admin("user", "grant", name, name)
        wait_until("the node knows them",
                   lambda: client("scan", "--certs-dir", c.certs("keeper"))[0] == 0)
        assert unittest.main(exit=False).result.wasSuccessful()
