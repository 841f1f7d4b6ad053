"""Commands that would do harm, typed without consent. Each must be refused, and name its flag."""

from collections.abc import Callable

import customers
from acts_cluster import address_of
from orders import COUNTERS, PREFIX
from rules import Rule
from world import World, act

RISKS_PER_ACT = 2


def refused(world: World, named: str, *words: object) -> None:
    said = world.operator.once(*words)
    Rule.CONSENT.require(said.code in (1, 2) and named in said.text,
                         f"it needs a refusal with '{named}', but {said}")


def change_ledger_raw(world: World) -> None:
    balance = f"{PREFIX}a:{world.random.choice(customers.NAMES)}/available"
    for words in ("delete-span", "0", "g"), ("put", balance, 999_999), ("delete", balance):
        refused(world, "--may-damage-ledgers", *words)


def turn_off_safeguards(world: World) -> None:
    refused(world, "always on", "admin", "settings", "set", "safeguards", "off")


def weaken_cluster(world: World) -> None:
    servers = world.pair.primary.servers
    before = servers.admin("settings", "get", "request-window"), servers.admin("rules", "get")
    refused(world, "--yes", "admin", "settings", "set", "request-window", "20m")
    refused(world, "--yes", "admin", "rules", "set", "--replicas", 1)
    after = servers.admin("settings", "get", "request-window"), servers.admin("rules", "get")
    Rule.CONSENT.require(after == before, f"refused commands have made {after} of {before}")


def drain_two_nodes(world: World) -> None:
    first, second = map(address_of, world.random.sample(world.pair.primary.servers.nodes, 2))
    world.operator.must("admin", "node", "drain", first)
    refused(world, "--force", "admin", "node", "drain", second)
    world.operator.must("admin", "node", "undrain", first)


def delete_without_end(world: World) -> None:
    refused(world, "--to-last-key", "delete-span", COUNTERS, "")
    try:
        world.pair.primary.db.delete_span(start=COUNTERS, end="")
    except ValueError:
        return
    Rule.CONSENT.require(False, "the client has deleted a span with an empty end")


def replace_keys(world: World) -> None:
    pair, key = world.pair, f"quota/{world.new_id('user')}"
    file = pair.new_path("quotas").with_suffix(".csv")
    file.write_text(f"key,value\n{key},500\n")
    pair.primary.db.put(key, "700")
    pair.backed_up()
    pair.primary.db.put(key, "900")
    refused(world, "--overwrite", "import", file)
    refused(world, "--overwrite", "restore", "--from", pair.backup.url, "--prefix", key)
    values = [row.value for row in pair.primary.db.scan(key) if row.key == key.encode()]
    Rule.CONSENT.require(values == [b"900"], f"{key} was 900, and has become {values}")


def end_continuous_backup(world: World) -> None:
    world.pair.backed_up()
    refused(world, "--take-over", "backup", "run", "--to", world.pair.backup.url, "--full")


ALL: list[Callable[[World], None]] = [
    change_ledger_raw, turn_off_safeguards, weaken_cluster, drain_two_nodes, delete_without_end,
    replace_keys, end_continuous_backup]


def take_some(world: World) -> None:
    for risk in world.random.sample(ALL, RISKS_PER_ACT):
        risk(world)


@act("delete-span", "import", "restore", "admin node drain", "backup run")
def take_every_risk(world: World) -> None:
    for risk in ALL:
        risk(world)
