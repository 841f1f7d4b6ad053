"""What an operator has set with one binary, and another must honour: labels, placement rules,
isolated prefixes, weights, permissions that were taken back, and safeguards."""

from typing import Any

import cluster
from journals import includes
from servers import Servers, has, lines_of

ZONES = {1: "a", 2: "b", 3: "c"}  # by node
RULES = lines_of("""
    --start r/ --end r0 --replicas 3 --spread-over zone --leader-in zone=b
    --start s/ --end s0 --replicas 3 --leader-in zone=a""")
ACCESS = lines_of("""
    user add bob; role add auditor; role grant auditor read a/; role grant auditor read z/
    user grant bob auditor; user grant bob clerk; user revoke bob clerk
    role revoke auditor read z/""")
# From cluster version 10.
STEERING = lines_of("""
    rules set --prefix s/inner/ --keep --leader-in zone=c; isolate --prefix r/
    node weight 3 2; role grant auditor read ("t") --tuple""")


def leave(servers: Servers) -> dict[str, Any]:
    """Returns the rules as the release shows them. The schedulers are paused, so nothing moves."""
    for node, zone in ZONES.items():
        servers.admin("node", "label", node, f"zone={zone}")
    for side in "r", "s":
        servers.must("put", f"{side}/ruled", side)
    for line in RULES:
        servers.admin("rules", "set", *line.split())
    for line in ACCESS + (STEERING if has("admin", "isolate") else []):
        servers.admin(*line.split())
    return dict(servers.admin("rules", "get"))


def turn_on_safeguards(servers: Servers) -> None:
    servers.admin("settings", "set", "safeguards", "on")


def expect_safeguards(servers: Servers) -> None:
    raw = ["delete", "@ledger:none/a:ada/", "--router", servers.router_address]
    cluster.wait_until("a raw change of a ledger is refused", lambda: cluster.run(raw)[0] == 2)
    assert cluster.run([*raw, "--may-damage-ledgers"])[0] == 0


def expect_access(servers: Servers) -> None:
    as_bob = ["--router", servers.router_address, "--certs-dir", servers.issue("bob", "user:bob")]
    cluster.wait_until("Bob may read", lambda: cluster.run(["get", "a/balance", *as_bob])[0] == 0)
    for command in ["get", "z/balance"], ["put", "a/balance", 0]:
        code, _, error = cluster.run([*command, *as_bob])
        assert code == 5, (command, error)


def expect_steering(servers: Servers) -> None:
    """After `expect_access` and `expect_rules`."""
    as_bob = ["--router", servers.router_address, "--certs-dir", servers.certs("bob")]
    for key, code in ('("t", 1)', 1), (r'("t\x00x")', 5):
        assert cluster.run(["get", "--tuple", key, *as_bob])[0] == code, key

    def is_met(status: dict[str, Any]) -> bool:
        leaders = {each["start"]: each["leader_node"] for each in status["ranges"]}
        return (leaders.get("s/inner/") == 3 and
                [start for start, node in leaders.items() if node == 2] == ["r/"])
    status = servers.wait_status("the inner rule and the isolation are met", is_met, 120)
    assert {node["id"]: node["weight"] for node in status["nodes"]} == {1: None, 2: None, 3: 2}


def expect_rules(servers: Servers, rules: dict[str, Any]) -> None:
    shown = servers.admin("rules", "get")
    assert includes(shown, rules), (shown, rules)
    servers.admin("schedulers", "resume", "all")

    def are_met(status: dict[str, Any]) -> bool:
        zones = {each["start"]: ZONES.get(each["leader_node"]) for each in status["ranges"]}
        return {"r0", "s0"} <= zones.keys() and (zones.get("r/"), zones.get("s/")) == ("b", "a")
    servers.wait_status("the stored rules are met", are_met)
    assert [servers.must("get", f"{side}/ruled").strip() for side in "rs"] == ["r", "s"]
