#!/usr/bin/python3
"""An isolated prefix gets its own range and node under load, keeps the replicas of its rule, and
stays isolated when that node or placement is lost. Leaders follow a weight. A rule never acts
beyond its end."""

# Takes about 30 s.

import cluster
from cluster import Cluster, wait_until

HOT = "issuer/MUNI-77/"


def refusal(c, *words):
    code, _, err = cluster.run(["admin", *words, "--placement", c.placement_address])
    assert code == 1, (words, code, err)
    return err


def range_of(status, key):
    return next(r for r in status["ranges"] if not r["end"] or key < r["end"])


def is_alone(status):
    hot = range_of(status, HOT)
    led = [r for r in status["ranges"] if r["leader_node"] == hot["leader_node"]]
    is_split_off = (hot["start"], hot["end"]) == (HOT, "issuer/MUNI-770")
    return is_split_off and hot["leader_node"] and led == [hot]


def isolate(c):
    answer, = c.admin("isolate", "--prefix", HOT)["isolated"]
    assert (answer["prefix"], answer["state"]) == (HOT, "isolated"), answer
    c.wait_status("the prefix has its node", is_alone)
    assert c.admin("isolate", "--prefix", HOT)["isolated"][0]["state"] == "isolated"
    assert "unisolate" in refusal(c, "isolate", "--prefix", "issuer/")
    assert "not isolated" in refusal(c, "unisolate", "--prefix", "issuer/")
    assert "1 to 4096 bytes" in refusal(c, "isolate", "--prefix", "")


def follow_the_rule(c):
    c.admin("rules", "set", "--prefix", HOT[:-2], "--replicas", "1", "--force", "--yes")

    def follows(status):
        outside = len(range_of(status, "issuer/MUNI-8")["nodes"])
        assert outside >= 3, f"the keys after the rule have {outside} replicas"
        return len(range_of(status, HOT)["nodes"]) == 1 and is_alone(status)
    c.wait_status("the prefix has the rule's one replica", follows)
    c.admin("rules", "set", "--prefix", HOT[:-2], "--replicas", "0")
    c.wait_status("it has three again", lambda s: s["healthy"] and not s["operators"]
                  and is_alone(s) and all(r["roles"] == ["voter"] * 3 for r in s["ranges"]))


def lose_its_node_and_placement(c):
    node = c.nodes[c.leader_of(HOT)[1]]
    lost_id = c.node_id(c.nodes.index(node))
    node.kill()
    c.placement.kill()
    c.placement.start()
    c.wait_status("another node is dedicated", lambda s: is_alone(s)
                  and range_of(s, HOT)["leader_node"] != lost_id)
    node.start()


def run_out_of_nodes(c):
    others = [f"earlier/{number}/" for number in range(len(c.nodes) - 1)]
    for prefix in others:
        c.admin("isolate", "--prefix", prefix)
    wait_until("the last prefix has no node",
               lambda: c.admin("rules", "get")["isolated"][-1]["state"] == "unmet")
    c.wait_status("the status notes it", lambda s: s["healthy"] and is_alone(s) and any(
        "too few nodes" in note["what"] for note in s["advice"]))
    for prefix in HOT, *others:
        left = c.admin("unisolate", "--prefix", prefix)["isolated"]
    assert not left, left


def weigh(c):
    assert "0.01 to 100" in refusal(c, "node", "weight", "1", "0")
    assert c.admin("node", "weight", "1", "0.01")["nodes"][0]["weight"] == 0.01
    c.wait_status("node 1 leads nothing",
                  lambda s: s["nodes"][0]["leaders"] == 0 and not s["operators"])
    assert c.admin("node", "weight", "1", "auto")["nodes"][0]["weight"] is None
    c.wait_status("all nodes lead",
                  lambda s: all(n["leaders"] and n["processors"] for n in s["nodes"]))


def main():
    with Cluster(nodes=4, ranges=8, schedulers=True, node_options=["--workers", 1],
                 placement_options=["--node-heartbeat-ms", 250]) as c:
        c.admin("settings", "set", "leaders-after", "1s")
        load = c.steady_load(100)
        isolate(c)
        follow_the_rule(c)
        figures = c.end_load(load)
        lose_its_node_and_placement(c)
        run_out_of_nodes(c)
        weigh(c)
        print(figures)


if __name__ == "__main__":
    cluster.need_binary()
    main()
