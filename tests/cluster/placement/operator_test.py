#!/usr/bin/python3
"""An operator's commands on ranges, rules, members and nodes, by name. No scheduler interferes."""

# Takes about 30 s.
# Only in CI: it needs several seconds of processor time.

import os
import pty
import signal
import subprocess
import time

import cluster
from cluster import Cluster, Process, run, wait_until

c = None


def refused(*arguments):
    code, out, err = run(["admin", *arguments, "--placement", c.placement_address])
    assert code == 1, (arguments, code, out, err)
    return out + err


def interrupt_when(condition, *arguments):
    command = Process(arguments[0], c.directory,
                      ["admin", *arguments, "--placement", c.placement_address]).launch()
    wait_until(f"{arguments} has begun", lambda: condition(command.log()))
    assert command.stop(number=signal.SIGINT) == -signal.SIGINT, command.tail()


def ids(*arguments):
    return [one["id"] for one in c.admin(*arguments)["ranges"]]


def eventually(what, condition):
    wait_until(what, condition, 60, poll_s=0.2)


def a_move_outlives_its_command():
    c.nodes[3].pause()
    interrupt_when(lambda log: "learner" in log,
                   "range", "move-replica", "--range", 1, "--from", 1, "--to", "fourth")
    c.nodes[3].resume()
    eventually("it has moved", lambda: ids("ranges", "--node", 1) == [2])
    assert c.admin("range", "transfer-leader", "--range", 1, "--to-node", "fourth")["done"]
    assert len(c.admin("range", "show", "--range", 1)["replicas"]) == 3
    eventually("placement knows", lambda: ids("ranges", "--leader", "fourth") == [1])


def ranges_are_sorted_by_size_and_load():
    c.finish_bench(c.bench("put", "--count", 40, "--value-bytes", 1 << 16, "--random-values",
                           "--clients", 1, "--in-flight", 1))
    load = c.steady_load(200)
    eventually("the second range is hot", lambda: ids("hot") == [2])
    eventually("it is the larger", lambda: ids("ranges", "--sort", "size", "--limit", 1) == [2])
    c.wait_status("a node shows load", lambda s: any(n["writes_per_s"] for n in s["nodes"]))
    c.end_load(load)
    interrupt_when(lambda log: log.count("WRITES/S") >= 2, "ranges", "--watch")


def operators_are_carried_out_or_say_why_not():
    c.admin("operators", "add", "split", "--range", 2, "--key", "x")
    eventually("there are three", lambda: len(ids("ranges")) == 3)
    c.admin("range", "move-replica", "--range", 2, "--from", 1, "--to", "fourth")
    c.admin("range", "transfer-leader", "--range", 2, "--to-node", "fourth")
    assert "operators add merge" in refused("range", "merge", "--key", "x", "--timeout-s", 2)
    eventually("placement knows", lambda: 2 in ids("ranges", "--leader", "fourth"))
    c.admin("operators", "add", "merge", "--range", 2)
    assert ids("ranges") == [1, 2]
    assert "--force" in refused("operators", "add", "move", "--range", 2, "--from", 1)
    assert c.admin("range", "scatter", "--range", 2)["operators"][0]["outcome"] == "finished"


def rules_are_checked():
    assert ids("rules", "check") == []
    assert "--force" in refused("rules", "set", "--replicas", 1)
    assert "one label" in refused("rules", "set", "--replicas-in", "region=eu,zone=a")
    assert "is a replica" in refused("rules", "set", "--replicas-in=zone=a", "--leader-in=zone=b")
    c.admin("rules", "set", "--start", "b", "--replicas", 5)
    assert "fewer live voters" in refused("rules", "check")
    assert ids("ranges", "--problems") == [2] and not c.status()["healthy"]
    c.admin("rules", "set", "--start", "b", "--replicas", 0, "--yes")


def a_member_is_added_and_removed_after_a_question():
    member = c.make_member(2)
    address = f"127.0.0.1:{member.port}"
    assert "--join" in refused("members", "add", "--address", address, "--timeout-s", 1)
    c.members.append(member.launch())
    c.admin("members", "add", "--address", address)
    keyboard, terminal = pty.openpty()
    for answer, left in ((b"n\n", 2), (b"y\n", 1)):
        os.write(keyboard, answer)
        subprocess.run([cluster.BIN, "admin", "members", "remove", "--member", address,
                        "--placement", c.placement_address], stdin=terminal, check=False,
                       env=cluster.environment(), capture_output=True)
        assert len(c.admin("members", "list")["members"]) == left


def a_decommission_is_resumed():
    assert "--yes" in refused("node", "decommission", "fourth")
    assert c.admin("nodes", "fourth")["nodes"][0]["state"] == "up"
    interrupt_when(lambda log: "replicas" in log, "node", "decommission", "fourth", "--yes")
    c.admin("schedulers", "resume", "all")
    for name in ("fourth", 4):
        assert c.admin("node", "decommission", name, "--yes")["nodes"][0]["state"] == "forgotten"
    c.nodes[3].wait()


def status_says_since_when_and_what_to_do():
    c.wait_status("all is well", lambda s: s["healthy"])
    c.nodes[0].kill()
    status = c.wait_status("it is missed", lambda s: s["ranges_under_replicated"])
    finding = next(f for f in status["findings"] if f["node"] == c.node_id(0))
    assert not status["healthy"] and finding["since_ms_ago"] >= 3000, status
    assert "start it" in finding["advice"], finding


def an_election_is_waited_for_and_the_dead_member_is_reported():
    with Cluster(nodes=1, members=3) as three:
        three.leading_member().kill()
        three.admin("settings", "set", "moves", 8, "--timeout-ms", 60000)
        three.wait_status("it is missed", lambda s: [f["what"] for f in s["findings"]] == [
            "a member of placement is silent"])


def long_lists_come_in_pages():
    cuts = [f"{number:02}" + "k" * 3000 for number in range(30)]
    with Cluster(nodes=1, split_keys=",".join(cuts)) as wide:
        assert [one["start"] for one in wide.admin("ranges")["ranges"]] == ["", *cuts]


def main():
    global c
    # Elections are slow, so that only commands move leaders.
    options = ["--workers", 1, "--election-timeout-ms", 1000, "--write-buffer-bytes", 1 << 20]
    with Cluster(nodes=3, split_keys="b", node_options=options,
                 placement_options=["--node-heartbeat-ms", 250]) as c:
        c.nodes.append(c.make_node(4, ["--name", "fourth", *options]).start())
        for scene in (a_move_outlives_its_command, ranges_are_sorted_by_size_and_load,
                      operators_are_carried_out_or_say_why_not, rules_are_checked,
                      a_member_is_added_and_removed_after_a_question, a_decommission_is_resumed,
                      status_says_since_when_and_what_to_do, long_lists_come_in_pages,
                      an_election_is_waited_for_and_the_dead_member_is_reported):
            began = time.monotonic()
            scene()
            print(f"{time.monotonic() - began:5.1f} s  {scene.__name__}", flush=True)


if __name__ == "__main__":
    cluster.need_binary()
    main()
