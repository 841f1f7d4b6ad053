#!/usr/bin/python3
"""Replicas are compared in the background: damage is an alert, and nothing else is."""

# Takes about 30 s.
# Only in CI: it needs several seconds of processor time.

import json
import sys

import cluster
from cluster import Cluster, expect_clean, run, wait_until
from stopped_engine import flip_bit, stopped

QUICK = ["--node-heartbeat-ms", 200, "--node-silence-ms", 1500]
OFTEN = ["--compare-period-s", 1]


def admin(c, *arguments):
    """The exit code and the output."""
    return run(["admin", *arguments, "--placement", c.placement_address], 120)[:2]


def wait_compared(c):
    return c.wait_status("all ranges are compared", lambda s: s["ranges_never_compared"] == 0)


def wait_damaged(c):
    return c.wait_status("the damage is known", lambda s: s["ranges_damaged"] == 1)


def transfer(c, node_id):
    wait_until("the lead is handed over",
               lambda: admin(c, "range", "transfer-leader", "--range", 1,
                             "--to-node", node_id)[0] == 0, 60)


def test_a_difference_is_an_alert_and_a_copy_is_no_witness():
    with Cluster(ranges=1, placement_options=QUICK, node_options=OFTEN) as c:
        assert wait_compared(c)["ranges_damaged"] == 0
        odd, gone, whole = (c.node_id(i) for i in range(3))
        stopped(c.nodes[0]).plant_row(b"zzz")
        c.nodes[0].start()
        status = wait_damaged(c)
        assert not status["healthy"] and status["damaged"][0]["unreadable_node"] == 0, status
        assert "NOT HEALTHY: the replicas of range 1 differ" in admin(c, "status")[1]
        assert "PROBLEM: range 1: its replicas differ" in admin(c, "ranges", "--problems")[1]
        assert any("range_replicas_differ" in node.log() for node in c.nodes)
        assert "placement_range_damaged" in c.placement.log()
        c.placement.kill()
        c.placement.start()
        wait_damaged(c)

        # The odd replica is copied, and the whole one is in the minority.
        c.nodes.append(c.make_node(4, OFTEN).start())
        copy = c.node_id(3)
        transfer(c, odd)
        c.admin("range", "move-replica", "--range", 1, "--from", gone, "--to", copy)
        code, out = admin(c, "check", "--json")
        checked = json.loads(out)["ranges"][0]
        assert (code, checked["verdict"], checked["outvoted"]) == (1, "different", []), checked
        assert "cannot tell" in checked["advice"], checked

        transfer(c, whole)
        c.admin("range", "move-replica", "--range", 1, "--from", odd, "--to", gone)
        transfer(c, whole)
        c.admin("range", "move-replica", "--range", 1, "--from", copy, "--to", odd)
        c.wait_status("the alert ends", lambda s: s["healthy"] and s["ranges_damaged"] == 0)


def test_a_flipped_bit_is_found_behind_the_cache():
    with Cluster(ranges=1, placement_options=QUICK, node_options=OFTEN) as c:
        router = ["--router", c.router_address, "--timeout-ms", 30000]
        for i in range(5):
            assert run(["put", f"key{i}", f"value{i}", *router])[0] == 0
        wait_until("all replicas have the rows", lambda: admin(c, "check")[0] == 0)
        tables = stopped(c.nodes[0]).settled_tables()
        assert tables
        c.nodes[0].start()
        transfer(c, c.node_id(0))
        assert run(["scan", "--prefix", "key", *router])[0] == 0  # fills its cache
        # A leader scans for expired rows by itself, and stops if that meets the damage first.
        transfer(c, c.node_id(1))
        for table in tables:
            flip_bit(table, 0)
        assert admin(c, "check")[0] == 1
        status = wait_damaged(c)
        assert status["damaged"][0]["unreadable_node"] == c.node_id(0), status
        assert f"node {c.node_id(0)} cannot read its replica of range 1" in admin(c, "status")[1]
        code, out = admin(c, "check", "--json")
        assert code == 1 and json.loads(out)["ranges"][0]["outvoted"] == [c.node_id(0)], out

        # The advice leads out.
        assert "Start a node with an empty directory" in json.loads(out)["ranges"][0]["advice"]
        c.nodes[0].kill()
        c.nodes.append(c.make_node(4, OFTEN).start())
        c.wait_led(except_node=c.node_id(0))
        c.admin("range", "move-replica", "--range", 1, "--from", c.node_id(0), "--to", c.node_id(3))
        wait_until("all replicas agree", lambda: admin(c, "check")[0] == 0)
        c.wait_status("the alert ends", lambda s: s["ranges_damaged"] == 0)


def test_a_busy_cluster_raises_no_alarm():
    options = [*OFTEN, "--retention-s", 2, "--testing-short-retention", "--workers", 2]
    with Cluster(ranges=3, placement_options=QUICK, node_options=options) as c:
        c.nodes.append(c.make_node(4, options).start())
        load = c.bench("hot-issuer", "--duration-s", 8, "--clients", 2, "--rate", 50)
        source, target = c.node_id(0), c.node_id(3)
        while load.running():
            c.admin("range", "split", "--key", "!")
            c.admin("range", "merge", "--key", "!")
            c.admin("range", "move-replica", "--range", 3, "--from", source, "--to", target)
            source, target = target, source
        expect_clean(c.finish_bench(load))
        wait_compared(c)
        for process in c.processes():
            assert "advice=\"run flotilla admin check" not in process.log(), process.name


if __name__ == "__main__":
    cluster.need_binary()
    for test in (test_a_difference_is_an_alert_and_a_copy_is_no_witness,
                 test_a_flipped_bit_is_found_behind_the_cache,
                 test_a_busy_cluster_raises_no_alarm):
        if test.__name__ in sys.argv[1:] or len(sys.argv) == 1:
            test()
            print("ok", test.__name__)
