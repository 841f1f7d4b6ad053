"""docs/transactions.md, "Ending what is open"."""

import subprocess

import cluster
from backups import PATIENCE_S
from rules import Rule
from world import World, act


@act("admin activity")
def end_transaction(world: World) -> None:
    """It runs at a router that has just started, and its commit may race with its end."""
    site, key = world.pair.primary, world.new_id("invoice")
    port = cluster.free_port()
    address = f"127.0.0.1:{port}"
    router = cluster.Process(key, site.servers.directory, [
        "router", "--listen", address, "--placement", site.servers.placement_address], port)
    router.start(PATIENCE_S)
    try:
        with subprocess.Popen(
                [cluster.BIN, "txn", "--router", address, "--timeout-ms", "240000"], text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                env=cluster.environment()) as txn:
            assert txn.stdout
            print(f"lock {key}\nput {key} paid", file=txn.stdin, flush=True)
            assert txn.stdout.readline() == f"{key}\n"
            races = world.random.random() < 0.5
            if races:
                print("commit", file=txn.stdin, flush=True)
            told = world.operator.once("admin", "activity", "end", "--of-client", "flotilla txn",
                                       "--yes")
            txn.communicate("" if races else "commit\n", PATIENCE_S)
    finally:
        router.stop(PATIENCE_S)
    if "was ended\n" in told.text:
        Rule.TRUTH.require(site.db.get(key) is None, f"it has committed, although: {told}")
    Rule.TRUTH.eventually("no stopped router is missed",
                          lambda: world.operator.once("admin", "activity").code == 0)
