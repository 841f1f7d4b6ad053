"""The routine work of docs/operations.md, and crashes."""

import contextlib
import pathlib
from collections.abc import Iterator
from typing import Any

import audit
from backups import PATIENCE_S
from orders import LEDGER, PREFIX
from rules import Rule
from sites import SHORT_RETENTION
from world import World, act


def address_of(node: Any) -> str:
    return f"127.0.0.1:{node.port}"


@act("admin range split", "admin range merge", "admin range transfer-leader")
def reshape_ranges(world: World) -> None:
    operator, servers = world.operator, world.pair.primary.servers
    keys = [PREFIX + row for row in ("a:bank/", "a:seller/", "d:", "e:", "t:8")] + ["count/"]
    stays, goes = world.random.sample(keys, 2)
    for key in stays, goes:
        operator.must("admin", "range", "split", "--key", key)
    operator.tries("admin", "range", "transfer-leader", "--range", servers.leader_of(stays)[0],
                   "--to-node", address_of(world.random.choice(servers.nodes)))
    operator.tries("admin", "range", "merge", "--key", goes)


@act("admin node drain", "admin node undrain")
def restart_node(world: World) -> None:
    node = world.random.choice(world.pair.primary.servers.nodes)
    world.operator.must("admin", "node", "drain", address_of(node))
    node.stop(PATIENCE_S)
    Rule.TRUTH.eventually("the status misses a node", lambda: not audit.is_called_healthy(world), 2)
    node.start(PATIENCE_S)
    world.operator.must("admin", "node", "undrain", address_of(node))


@act("admin range move-replica", "admin node remove", "admin node decommission")
def replace_node(world: World) -> None:
    operator, servers = world.operator, world.pair.primary.servers
    old = world.random.choice(servers.nodes)
    new = servers.make_node(world.new_id(""), SHORT_RETENTION)
    servers.nodes.append(new)
    new.start(PATIENCE_S)
    operator.tries("admin", "range", "move-replica", "--range", servers.leader_of(PREFIX)[0],
                   "--from", address_of(old), "--to", address_of(new))
    operator.must("admin", "node", "remove", address_of(old))
    operator.tries("admin", "node", "decommission", address_of(old), "--yes")
    old.kill()
    servers.nodes.remove(old)


@act()
def crash(world: World) -> None:
    processes = world.pair.primary.servers.processes()
    victims = world.random.sample(processes, world.random.randint(1, len(processes)))
    world.say(f"  killed, and started again: {', '.join(each.name for each in victims)}")
    world.crowd.work()
    world.crowd.hasten()
    for victim in victims:
        victim.kill()
    for victim in victims:
        victim.launch()
    for victim in victims:
        victim.wait_ready(PATIENCE_S)


@act("admin settings set")
def change_setting(world: World) -> None:
    """A late duplicate must not bring back an earlier value."""
    values = world.random.sample(range(10, 99), 4)
    for value in values:
        world.operator.must("admin", "settings", "set", "moves", value)
    world.duplicates.deliver()
    found = world.operator.must("admin", "settings", "get", "moves")
    Rule.ONCE.require(str(values[-1]) in found.text.split(), f"it was set to {values}, but {found}")


@contextlib.contextmanager
def short_retention(world: World) -> Iterator[None]:
    world.operator.must("admin", "settings", "set", "retention", "", "--yes")
    yield
    world.operator.must("admin", "settings", "set", "retention", "1h")


def files_with(servers: Any, secret: bytes) -> Iterator[pathlib.Path]:
    for node in servers.nodes:
        for path in pathlib.Path(servers.path(node.name)).rglob("*"):
            with contextlib.suppress(FileNotFoundError, IsADirectoryError):
                if secret[8:-8] in path.read_bytes():  # compression may touch its ends
                    yield path


@act("admin erase")
def erase_account(world: World) -> None:
    """Its rows are live, so they are not gone. The advice must leave the books sound."""
    account = world.new_id("guest")
    world.operator.must("ledger", "open", LEDGER, account, "EUR", "--data", "a name")
    with short_retention(world):
        erased = world.operator.once("admin", "erase", "--prefix", f"{PREFIX}a:{account}/")
    Rule.ADVICE.require(erased.advice(), f"there is no way out: {erased}")
    for words in erased.advice():
        world.operator.must(*words)
    Rule.TRUTH.require(erased.code != 0, f"the account is in use, but {erased}")


@act("delete-span", "admin erase")
def erase_customer(world: World) -> None:
    """Records of requests keep its key for a day. Its value must go."""
    primary = world.pair.primary
    prefix, secret = f"{world.new_id('customer')}/", world.random.randbytes(32)
    primary.db.put(f"{prefix}name", secret)
    Rule.EFFORT.require(any(files_with(primary.servers, secret)), "no file has the value")
    world.operator.must("delete-span", "--prefix", prefix)
    with short_retention(world):
        erased = world.operator.tries("admin", "erase", "--prefix", prefix, "--json")
    remains = {place["kind"] for place in erased.objects()[-1]["remains"]}
    Rule.ADVICE.require(remains <= {"request_records"}, f"no advice leads on from here: {erased}")
    left = list(files_with(primary.servers, secret))
    Rule.TRUTH.require(not left, f"{left} have the value, but {erased}")
