"""Slips with labels and pauses, which the status must name."""

from acts_cluster import address_of
from backups import PATIENCE_S
from rules import Rule
from world import World, act


def expect_status(world: World, words: str, *flags: str) -> None:
    def is_said() -> bool:
        status = world.operator.once("admin", "status", *flags)
        return status.code == 0 and words in " ".join(status.text.split())
    Rule.TRUTH.eventually(f"the status says '{words}'", is_said, 1)


@act("admin node label")
def mislabel_node(world: World) -> None:
    node = address_of(world.random.choice(world.pair.primary.servers.nodes))
    key = world.random.choice(["az", "zone"])
    world.operator.must("admin", "node", "label", node, f"{key}=a")
    expect_status(world, f"NOTE: the label {key}", "--check")
    world.operator.must("admin", "node", "label", node, "", "--yes")


@act("admin schedulers pause", "admin schedulers resume")
def forget_pause(world: World) -> None:
    """A late duplicate must not bring back a pause that has ended."""
    operator = world.operator
    node = world.random.choice(world.pair.primary.servers.nodes)
    operator.must("admin", "schedulers", "pause", "all")
    node.kill()
    expect_status(world, "repair is paused")
    expect_status(world, "At risk: the loss of node")
    node.start(PATIENCE_S)
    operator.must("admin", "schedulers", "pause", "all", "--for", "2s")
    operator.must("admin", "schedulers", "resume", "repair")
    world.duplicates.deliver()
    Rule.ONCE.eventually("the pause ends", lambda: "paused" not in operator.must(
        "admin", "schedulers", "list").text, 1)
    expect_status(world, "Survives: the loss of any one node")
