#!/usr/bin/python3
"""After a disaster: placement from a backup, ranges without their majority, a replica that differs."""

# Takes about 80 s.
# Only in CI: it takes over a minute.

import json
import os
import shutil
import sys

import cluster
from cluster import Cluster, expect_clean, run, wait_until
from stopped_engine import stopped

QUICK = ["--node-heartbeat-ms", 200, "--node-silence-ms", 1500]


def flotilla(*arguments, code=0):
    """Its JSON if that was asked for, else all its text."""
    got, out, err = run(arguments, timeout_s=180)
    assert got == code, (arguments, got, out, err)
    return json.loads(out.splitlines()[-1]) if "--json" in arguments else out + err


def admin(c, *arguments, code=0):
    return flotilla("admin", *arguments, "--placement", c.placement_address, code=code)


def kv(c, *arguments):
    return flotilla(*arguments, "--router", c.router_address, "--timeout-ms", 30000)


def wait_status(c, what, condition):
    return wait_until(what, lambda: (s := c.status()) and condition(s) and s, 90, 0.2)


def alive(status):
    return {node["id"] for node in status["nodes"] if node["alive"]}


def wait_down(c, node_ids):
    wait_status(c, "they are down", lambda s: {n["id"] for n in s["nodes"] if n["down"]} == node_ids)


def wait_applied(c):
    """Every node has heard placement, and every replica has applied all that was written."""
    def complete():
        out = run(["admin", "check", "--json", "--placement", c.placement_address], 180)[1]
        return out and json.loads(out)["incomplete"] == 0
    wait_until("all replicas answer a check", complete, 90, 0.2)


def split(c, key):
    admin(c, "range", "split", "--key", key)
    wait_status(c, "the split is known", lambda s: any(r["start"] == key for r in s["ranges"]))


def test_backup_and_restore():
    with Cluster(split_keys="m", placement_options=QUICK) as c:
        file = c.path("backup")
        assert flotilla("placement", "--backup", file, "--placement", c.placement_address,
                        "--json")["nodes"] == 3
        # The backup knows nothing of this: a start, a node with a replica, a range, a write.
        c.nodes[0].kill()
        c.nodes[0].start()
        c.nodes.append(c.make_node(4).start())
        admin(c, "range", "move-replica", "--range", 1, "--from", 2, "--to", 4)
        split(c, "f")
        before = int(kv(c, "put", "a", "old", "--json")["version"])
        c.placement.kill()
        restore = ["placement", "--data-dir", c.path("placement"), "--restore"]
        assert "is not empty" in flotilla(*restore, file, code=1)
        shutil.rmtree(c.path("placement"))
        shutil.copy(file, file + ".cut")
        os.truncate(file + ".cut", os.path.getsize(file) - 1)
        assert "damaged" in flotilla(*restore, file + ".cut", code=1)
        assert not os.path.exists(c.path("placement"))

        bound = int(flotilla(*restore, file, "--json")["timestamp_bound"])
        c.placement.start()
        wait_status(c, "all nodes and ranges are known again",
                    lambda s: alive(s) == {1, 2, 3, 4} and len(s["ranges"]) == 3)
        assert "old" in kv(c, "get", "a")
        assert int(kv(c, "put", "a", "new", "--json")["version"]) >= bound > before
        c.nodes.append(c.make_node(5).start())
        assert c.node_id(4) > 1000
        admin(c, "range", "move-replica", "--range", 2, "--from", 2, "--to", c.node_id(4))
        admin(c, "range", "transfer-leader", "--range", 2, "--to-node", c.node_id(4))
        split(c, "t")
        assert c.status()["ranges"][-1]["id"] > 1000000
        c.members += [c.make_member(number).start() for number in (2, 3)]
        wait_until("three members vote",
                   lambda: json.dumps(admin(c, "members", "list", "--json")).count('"voter"') == 3,
                   60, 0.2)
        assert all(node.running() for node in c.nodes)


def add_a_node_after_a_backup(c):
    """Range 1 is then on the nodes 1, 3 and 4."""
    flotilla("placement", "--backup", c.path("backup"), "--placement", c.placement_address)
    c.nodes.append(c.make_node(4).start())
    admin(c, "range", "move-replica", "--range", 1, "--from", 2, "--to", 4)
    kv(c, "put", "a", "kept")
    wait_applied(c)


def restore_placement(c):
    shutil.rmtree(c.path("placement"))
    flotilla("placement", "--data-dir", c.path("placement"), "--restore", c.path("backup"))
    c.placement.start()


def leads(node, range_id):
    [own] = flotilla("admin", "status", "--json", "--node", f"127.0.0.1:{node.port}")["nodes"]
    [replica] = [r for r in own["replicas"] if r["range"] == range_id]
    return replica["leads"]


def test_a_lost_node_is_newer_than_the_backup():
    with Cluster(split_keys="m", placement_options=QUICK) as c:
        add_a_node_after_a_backup(c)
        survivor = c.nodes[c.index_of(1)]
        for process in (c.placement, c.nodes[3], c.nodes[c.index_of(3)]):
            process.kill()
        # Placement would learn of node 4 from a leader, even one that is about to step down.
        wait_until("range 1 has no leader", lambda: not leads(survivor, 1), 60, 0.2)
        restore_placement(c)
        wait_down(c, {3})
        assert "3 has not registered" in admin(c, "unsafe-recover", 4, "--yes", code=1)
        assert "4, which placement" in admin(c, "unsafe-recover", 3, "--yes", code=1)
        admin(c, "unsafe-recover", 3, 4, "--yes")
        assert "kept" in kv(c, "get", "a")
        assert c.nodes[3].launch().wait() == 1 and "for good" in c.nodes[3].log()
        wait_until("its streams are closed", lambda: "rpc_node_peer_unlisted peer=3" in survivor.log(), 60)


def test_a_lost_node_is_known_only_from_a_leader():
    with Cluster(split_keys="m", placement_options=QUICK) as c:
        add_a_node_after_a_backup(c)
        for process in (c.placement, c.nodes[3]):
            process.kill()
        restore_placement(c)
        wait_down(c, {4})
        c.nodes[c.index_of(3)].kill()
        wait_down(c, {3, 4})
        assert "4 has not registered" in admin(c, "unsafe-recover", 3, "--yes", code=1)
        admin(c, "unsafe-recover", 3, 4, "--yes")
        assert "kept" in kv(c, "get", "a")
        assert c.nodes[3].launch().wait() == 1 and "for good" in c.nodes[3].log()


def test_unsafe_recover():
    with Cluster(split_keys="m", placement_options=QUICK) as c:
        survivor, lost = c.nodes[0], c.nodes[1:]
        admin(c, "node", "rename", c.node_id(1), "second")
        recover = ["unsafe-recover", "second", c.node_id(2)]
        assert "is running" in admin(c, *recover, "--yes", code=1)
        for key in "agz":
            kv(c, "put", key, "kept")
        wait_applied(c)
        # Placement and the router learn of a split that is lost.
        survivor.kill()
        c.wait_led(except_node=c.node_id(0))
        split(c, "f")
        kv(c, "put", "g", "lost")
        for node in lost:
            node.kill()
        survivor.start()
        wait_down(c, {c.node_id(1), c.node_id(2)})

        assert "name it as lost" in admin(c, "unsafe-recover", "second", "--yes", code=1)
        plan = admin(c, *recover, "--dry-run", "--json")["plan"]
        assert [(step["id"], step["action"]) for step in plan] == [(1, "force"), (2, "force")], plan
        unconfirmed = admin(c, *recover, code=1)
        assert "MAY BE LOST" in unconfirmed and "--yes" in unconfirmed, unconfirmed
        assert len(c.status()["nodes"]) == 3 and "fenced" not in survivor.log()

        admin(c, "schedulers", "resume", "all")
        assert admin(c, *recover, "--yes", "--json")["done"]
        for key in "agz":
            assert "kept" in kv(c, "get", key)
            kv(c, "put", key, "again")
        assert admin(c, "unsafe-recover", c.node_id(1), c.node_id(2), "--yes", "--json")["plan"] == []
        assert lost[0].launch().wait() == 1 and "for good" in lost[0].log()
        c.nodes += [c.make_node(number).start() for number in (4, 5)]
        wait_status(c, "every range has three voters",
                    lambda s: all(r["roles"] == ["voter"] * 3 for r in s["ranges"]))
        assert admin(c, "check", "--json")["consistent"] == 2


def test_three_of_five_are_lost():
    with Cluster(nodes=5, split_keys="b,c,d,e", placement_options=QUICK) as c:
        for key in "abcde":
            kv(c, "put", key, "kept")
        wait_applied(c)
        for node_id in (1, 2, 3):
            c.nodes[c.index_of(node_id)].kill()
        wait_down(c, {1, 2, 3})
        plan = admin(c, "unsafe-recover", 1, 2, 3, "--yes", "--json")["plan"]
        assert [s["action"] for s in plan] == ["no-survivor", "force", "shrink", "shrink", "force"], plan
        kv(c, "write", "--insert", "a new")
        assert all("kept" in kv(c, "get", key) for key in "bcde")
        assert admin(c, "check", "--json")["consistent"] == 5


def test_a_survivor_has_missed_splits():
    """Node 1 has [, m) and [m, ) as they were. Node 4 has the newer [d, g) and [m, t)."""
    with Cluster(split_keys="m", placement_options=QUICK) as c:
        for key in "aehnz":
            kv(c, "put", key, "old")
        wait_applied(c)
        c.nodes.append(c.make_node(4).start())
        behind, *lost = (c.nodes[c.index_of(node_id)] for node_id in (1, 2, 3))
        behind.kill()
        c.wait_led(except_node=1)
        for key in "gdt":
            split(c, key)
        for key, at in (("e", 1), ("n", 3)):
            kv(c, "put", key, "new")
            admin(c, "range", "move-replica", "--range", c.status()["ranges"][at]["id"],
                  "--from", 1, "--to", 4)
        for node in lost:
            node.kill()
        behind.start()
        wait_down(c, {2, 3})
        plan = admin(c, "unsafe-recover", 2, 3, "--yes", "--json", "--timeout-s", 40)["plan"]
        assert [(s["start"], s.get("node")) for s in plan] == [
            ("", 1), ("d", 4), ("g", 1), ("m", 4), ("t", None)], plan
        for key, value in zip("aehn", ("old", "new") * 2):
            assert value in kv(c, "get", key)
            kv(c, "put", key, "again")
        kv(c, "write", "--insert", "z new")
        admin(c, "range", "add-replica", "--range", plan[1]["id"], "--node", 1)
        assert admin(c, "check", "--json")["consistent"] == 5


def test_a_survivor_has_missed_two_moves():
    """Node 1 lists no lost node, but two that have deleted their replicas."""
    with Cluster(split_keys="", placement_options=QUICK) as c:
        kv(c, "put", "a", "old")
        wait_applied(c)
        behind = c.nodes[c.index_of(1)]
        behind.kill()
        c.wait_led(except_node=1)
        for old, new in ((2, 4), (3, 5)):
            c.nodes.append(c.make_node(new).start())
            admin(c, "range", "move-replica", "--range", 1, "--from", old, "--to", new)
            address = f"127.0.0.1:{c.nodes[c.index_of(old)].port}"
            wait_until("its replica is deleted", lambda address=address: " 0 replicas" in flotilla(
                "admin", "status", "--node", address), 60, 0.2)
        for node in c.nodes[3:]:
            node.kill()
        behind.start()
        wait_down(c, {4, 5})
        plan = admin(c, "unsafe-recover", 4, 5, "--yes", "--json", "--timeout-s", 40)["plan"]
        assert [step["action"] for step in plan] == ["force"], plan
        assert "old" in kv(c, "get", "a")
        admin(c, "range", "add-replica", "--range", 1, "--node", 2)
        kv(c, "put", "a", "again")


def test_check():
    with Cluster(ranges=4, placement_options=QUICK,
                 node_options=["--retention-s", 2, "--testing-short-retention"]) as c:
        wait_applied(c)
        bench = c.bench("hot-issuer", "--duration-s", 4, "--clients", 2, "--rate", 50)

        def checked_to_the_end():
            assert admin(c, "check", "--json")["consistent"] == 4
            return not bench.running()
        wait_until("the load ends", checked_to_the_end, 120)
        expect_clean(c.finish_bench(bench))
        assert "no range 99" in admin(c, "check", "--range", 99, code=1)
        engine = stopped(c.nodes[0])
        assert admin(c, "check", "--range", 2, "--json", code=1)["incomplete"] == 1
        engine.plant_row(b"zzz")
        c.nodes[0].start()
        wait_applied(c)
        result = admin(c, "check", "--json", code=1)
        assert [r["verdict"] for r in result["ranges"]] == ["consistent"] * 3 + ["different"], result
        assert result["ranges"][3]["outvoted"] == [], result
        assert "cannot tell which replica is intact" in admin(c, "check", "--range", 4, code=1)


if __name__ == "__main__":
    cluster.need_binary()
    for test in (test_backup_and_restore, test_a_lost_node_is_newer_than_the_backup,
                 test_a_lost_node_is_known_only_from_a_leader,
                 test_unsafe_recover, test_three_of_five_are_lost,
                 test_a_survivor_has_missed_splits, test_a_survivor_has_missed_two_moves,
                 test_check):
        if test.__name__ in sys.argv[1:] or len(sys.argv) == 1:
            test()
            print("ok", test.__name__)
