#!/usr/bin/python3
"""What `flotilla admin` refuses, warns of and waits for. Arguments name the tests to run."""

# Only in CI: it needs several seconds of processor time.

import sys

import cluster
from cluster import Cluster, Process, run, wait_until

QUICK = ["--node-heartbeat-ms", 200]


def attempt(c, *arguments):
    code, out, err = run(["admin", *arguments, "--placement", c.placement_address], 120)
    return code, out + err


def refused(c, *arguments):
    code, text = attempt(c, *arguments)
    assert code == 1, (arguments, code, text)
    return text


def zones():
    """The range is on nodes 1 to 3, each in a zone of its own; node 4 is beside node 2."""
    with Cluster(nodes=4, split_keys="", placement_options=QUICK) as c:
        for node, zone in enumerate("abcb", 1):
            c.admin("node", "label", node, f"zone={zone}")
        wait_until("the labels count", lambda: [
            c.admin("nodes", n)["isolation_needs"] for n in (2, 3)] == [0, 1], 60, 0.2)
        assert "--force" in refused(c, "node", "remove", 3, "--no-wait")
        assert "zone=c" in refused(c, "node", "decommission", 3, "--yes", "--timeout-s", 1)
        assert "--yes" in refused(c, "node", "decommission", 2, "--timeout-s", 1)
        assert all(node["state"] == "up" for node in c.admin("nodes")["nodes"])
        c.admin("node", "remove", 3, "--no-wait", "--force")
        assert "not done" in refused(c, "node", "remove", 3, "--timeout-s", 1)
        c.admin("node", "undrain", 3)

        assert "--leader-in" in refused(c, "rules", "set", "--followers-in", "zone=b")
        rules = c.admin("rules", "set", "--leader-in", "zone=a", "--followers-in", "zone=b")
        assert rules["rules"][0]["followers_in"] == "zone=b", rules
        assert "not where its rule requires" in refused(c, "rules", "check")
        c.admin("range", "transfer-leader", "--range", 1, "--to-node", 1)
        c.admin("schedulers", "resume", "all")
        wait_until("the rule holds", lambda: attempt(c, "rules", "check")[0] == 0, 120, 0.3)
        assert sorted(c.admin("ranges")["ranges"][0]["nodes"]) == [1, 2, 4]


def a_node_is_away():
    with Cluster(split_keys="", placement_options=QUICK) as c:
        c.nodes[0].kill()
        c.wait_led(except_node=c.node_id(0))
        status = c.wait_status("it has been missed for a while", lambda s: not s[
            "ranges_without_leader"] and s["alarms_ms"]["ranges_under_replicated"] > 300)
        lacking = [f for f in status["findings"] if "under-replicated" in f["what"]]
        assert not status["healthy"] and (lacking[0]["since_ms_ago"] or 0) > 300, status
        follower = next(n["id"] for n in status["nodes"] if not n["down"] and not n["leaders"])
        assert "not done" in refused(c, "node", "drain", follower, "--timeout-s", 1)
        c.admin("unsafe-recover", c.node_id(0), "--dry-run", "--yes")
        assert len(c.admin("nodes")["nodes"]) == 3


def every_finding_has_an_age():
    def aged(what):
        wait_until(what, lambda: any(
            f["what"].startswith(what) and f["since_ms_ago"] > 300 and f["since_at_least"]
            for f in (c.status() or {}).get("findings", [])), 40, 0.2)

    with Cluster(nodes=1, members=3, split_keys="", placement_options=QUICK) as c:
        c.nodes.append(c.make_node(2, ["--advertise", f"127.0.0.1:{cluster.free_port()}"]).start())
        watch = Process("watch", c.directory, [
            "admin", "status", "--watch", "--placement", c.placement_address]).launch()
        try:
            wait_until("it counts", lambda: "serve clients, for at least" in watch.log(), 40)
        finally:
            watch.kill()
        c.nodes[1].kill()
        c.leading_member().kill()
        wait_until("the new leader has never heard it", lambda: (s := c.status()) and
                   s["leader_member"] == s["member"] and s["nodes"][1]["seen_ms_ago"] is None)
        aged("is silent")
        c.leading_member().kill()
        aged("no leader of placement")


def members_are_added():
    with Cluster(nodes=1, split_keys="", placement_options=QUICK) as c:
        for number, role in ((2, "learner"), (3, "voter")):
            member = c.make_member(number)
            address = f"127.0.0.1:{member.port}"
            command = Process(f"add{number}", c.directory, [
                "admin", "members", "add", "--address", address, "--timeout-s", 60,
                "--placement", c.placement_address]).launch()
            wait_until("it says how to start one", lambda: "--join" in command.log())
            c.members.append(member.start())
            assert command.wait() == 0, command.log()
            assert f"{address}: {role}" in command.log() or "SILENT" in command.log(), command.log()


def splits_and_merges_outrun_the_map():
    """Placement hears of a change with a later heartbeat: the next command comes before that."""
    with Cluster(nodes=1, split_keys="") as c:
        versions = [c.admin("range", what, "--key", "m")["span_version"]
                    for what in ("split", "merge") * 6]
        assert versions == sorted(set(versions)), versions


if __name__ == "__main__":
    cluster.need_binary()
    for test in (zones, a_node_is_away, every_finding_has_an_age, members_are_added,
                 splits_and_merges_outrun_the_map):
        if test.__name__ in sys.argv[1:] or len(sys.argv) == 1:
            test()
            print("ok", test.__name__)
