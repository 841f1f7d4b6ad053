"""The procedures of docs/backup/standby.md and docs/backup/README.md that involve both sites."""

import grpc

import audit
import cluster
import flotilla
import orders
from flotilla.v1 import ledger_pb2 as pb
from messages import Message
from rules import Rule
from sites import MARK
from world import World, act

REPEATABLE = {"UNAVAILABLE", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED", "CANCELLED", "UNKNOWN"}


def begin_switch(world: World) -> Message:
    """A switch refuses while the standby or the feed lags, and the primary then serves on."""
    pair, said = world.pair, []

    def has_switched() -> bool:
        audit.one_primary(world)
        pair.followed()
        pair.fed()
        said.append(world.operator.tries("standby", "switch", "--from", pair.backup.url))
        return said[-1].code == 0
    Rule.ADVICE.eventually("the switch begins", has_switched, 1)
    Rule.ONE_PRIMARY.require(not pair.primary.takes_writes(), f"it still serves, but {said[-1]}")
    return said[-1]


@act("standby switch", "standby promote", weight=2)
def switch_over(world: World) -> None:
    pair, switched = world.pair, begin_switch(world)
    Rule.ONE_PRIMARY.require(switched.advice(), f"no cluster serves, and {switched}")
    world.operator.must(*switched.advice()[0], "--from", pair.backup.url, at=pair.second)
    pair.swap()
    world.duplicates.deliver()
    audit.one_primary(world)
    pair.run_feed()
    pair.set_up_standby()


@act("ledger pause", "standby switch", "standby promote", "ledger resume")
def switch_while_paused(world: World) -> None:
    """The new primary's status must say how to open the ledger."""
    operator = world.operator
    operator.must("ledger", "pause", orders.LEDGER)
    switch_over(world)
    resume = "ledger", "resume", orders.LEDGER
    Rule.TRUTH.eventually("the status advises to resume the ledger",
                          lambda: resume in operator.once("admin", "status").advice(), 1)
    operator.must(*resume)


@act("standby switch")
def cancel_switch(world: World) -> None:
    begin_switch(world)
    world.operator.must("standby", "switch", "--cancel", "--from", world.pair.backup.url)


def lose_primary(world: World) -> tuple[int, audit.Told]:
    """Its backup stops first. Returns a version that the standby has, and what is lost."""
    pair, crowd = world.pair, world.crowd
    with crowd.only_repeating():
        version, kept = pair.followed(), len(crowd.told)
        pair.kill("backup")
    crowd.work()
    crowd.rest()
    world.say(f"  {pair.primary.name} loses power")
    pair.kill("feed")
    pair.primary.lose_power()
    world.duplicates.deliver()
    lost, crowd.told[kept:] = crowd.told[kept:], []
    return version, lost


def move_clients(world: World, lost: audit.Told) -> None:
    """They repeat what was lost, and that is judged anew."""
    world.replace_feed()
    world.pair.set_up_standby()
    world.crowd.db.close()
    world.crowd.db = world.pair.new_client()
    for order, _ in lost:
        world.crowd.place(order)
    world.crowd.go_on()


def promote(world: World, version: int, *how: str) -> Message:
    """Then the old primary returns."""
    pair = world.pair
    promoted = world.operator.must("standby", "promote", *how, "--json", at=pair.second)
    Rule.ONCE.require(int(promoted.objects()[-1]["moment_version"]) >= version,
                      f"the standby had {version}, but {promoted}")
    pair.swap()
    pair.second.servers.start()
    return promoted


def reconcile(world: World, promoted: Message, lost: audit.Told) -> None:
    audit.one_primary(world)
    listed = world.operator.must("standby", "lost-writes", "--after",
                                 promoted.objects()[-1]["moment_version"], at=world.pair.second)
    unlisted = ({transfer for _, outcome in lost for transfer in outcome.posted}
                - {line["id"] for line in listed.objects() if line.get("type") == "transfer"})
    Rule.ONCE.require(not unlisted, f"`standby lost-writes` does not name {sorted(unlisted)}")
    move_clients(world, lost)


@act("standby promote", "standby switch")
def take_over(world: World) -> None:
    version, lost = lose_primary(world)
    source = "--from", world.pair.backup.url
    promoted = promote(world, version, *source)
    world.operator.tries("standby", "switch", *source, at=world.pair.second)
    reconcile(world, promoted, lost)


@act("standby promote", "standby close")
def take_over_by_force(world: World) -> None:
    version, lost = lose_primary(world)
    promoted = promote(world, version, "--force")
    successor = promoted.objects()[-1]["cluster_id"]
    world.operator.must("standby", "close", "--successor", successor, at=world.pair.second)
    reconcile(world, promoted, lost)


def require_new_client_served(world: World) -> None:
    """By the primary."""
    pair, value = world.pair, world.new_id("visit")
    with pair.new_client() as db:
        def is_served() -> bool:
            try:
                db.put(MARK, value)
            except flotilla.Error:
                return False
            return True
        Rule.ONE_PRIMARY.eventually("a new client of the pair is served", is_served)
    Rule.ONE_PRIMARY.require([row.value for row in pair.primary.db.scan(MARK)] == [value.encode()],
                             "a new client has written to the wrong cluster")


@act("standby promote")
def drill(world: World) -> None:
    pair = world.pair
    source = ["--from", pair.backup.url] if world.random.random() < 0.5 else []
    world.operator.must("standby", "promote", "--drill", *source, at=pair.second)
    Rule.ADVICE.eventually("the drill takes writes", pair.second.takes_writes)
    Rule.TRUTH.require("left its pair" in str(pair.second.servers.admin("status")),
                       "the status hides the drill")
    world.crowd.work()
    require_new_client_served(world)
    pair.backed_up()
    pair.set_up_standby()


@act("standby promote", "standby switch")
def promote_by_mistake(world: World) -> None:
    """The primary is reopened, and then its old backup starts again."""
    pair, operator, agent = world.pair, world.operator, world.pair.agents["backup"]
    promotion = "standby", "promote", "--from", pair.backup.url
    said = operator.once(*promotion, at=pair.second)
    Rule.ONE_PRIMARY.require(said.code != 0, f"the primary is alive, but {said}")
    pair.followed()
    operator.must(*promotion, "--replace-primary", at=pair.second)
    Rule.ONE_PRIMARY.eventually("the backup ends", lambda: not agent.running())
    Rule.ONE_PRIMARY.require(not pair.primary.takes_writes(), "both clusters take writes")
    operator.must("standby", "switch", "--cancel", "--force")
    agent.wait()
    agent.launch()
    Rule.ONE_PRIMARY.eventually("the old backup ends again", lambda: not agent.running())
    world.duplicates.deliver()
    require_new_client_served(world)
    pair.run_feed()
    pair.set_up_standby()


@act("admin holds drop")
def lose_second_site(world: World) -> None:
    """The backup's process was there too, so its hold is dropped, as an alert advises."""
    pair = world.pair
    pair.kill("backup", "follower")
    pair.second.lose_power()
    for hold in pair.primary.servers.admin("holds", "list")["holds"]:
        if hold["name"].startswith("backup/"):
            world.operator.tries("admin", "holds", "drop", hold["name"], "--yes")
    world.crowd.work()
    require_new_client_served(world)
    pair.set_up_standby()


@act("restore")
def restore_cluster(world: World) -> None:
    pair = world.pair
    _, lost = lose_primary(world)
    pair.primary.start_empty(pair.new_path(pair.primary.name))
    world.operator.tries("restore", "--from", pair.backup.url, at=pair.primary)
    audit.one_primary(world)
    move_clients(world, lost)


@act()
def repeat_at_standby(world: World) -> None:
    """Also with a plain stub, for which an error is final unless it is REPEATABLE."""
    world.crowd.repeat_impatiently(world.pair.second.for_clients.address)
    name, legs = world.new_id("stray"), orders.sale(orders.BANK, 5)
    world.crowd.place(orders.transfer(name, legs))
    request = pb.TransferRequest(ledger=orders.LEDGER, transfer=pb.NewTransfer(id=name, legs=[
        pb.Leg(account=account, amount=str(amount)) for account, amount in legs.items()]))
    with cluster.grpc_channel(world.pair.second.servers.router_address) as channel:
        send = channel.unary_unary("/flotilla.v1.Ledger/Transfer")
        try:
            answer = pb.TransferResponse.FromString(send(request.SerializeToString(), 3))
            Rule.ONCE.require(answer.result == pb.LEDGER_RESULT_DONE and answer.replayed,
                              f"{name} is booked, but the standby says {answer}")
        except grpc.RpcError as error:
            Rule.ONCE.require(error.code().name in REPEATABLE,
                              f"{name} is booked, but the standby says {error.code().name}")


@act("backup prune", "feed drop")
def tend_agents(world: World) -> None:
    for name, agent in world.pair.agents.items():
        world.say(f"  the {name} is killed, and starts again")
        agent.kill()
        world.crowd.work()
        agent.launch()
    world.operator.must("backup", "prune", "--from", world.pair.backup.url, "--keep", "1s")
    audit.after_act(world)
    world.replace_feed()
