"""Placement loses its data, while the nodes keep theirs."""

import shutil

import cluster
from backups import PATIENCE_S
from rules import Rule
from world import World, act

MARGIN_MS = 15000  # a takeover puts the oracle ten seconds ahead


@act("backup extract-placement")
def restore_placement(world: World) -> None:
    """The audit then finds the feed complete, although the state has only an old position."""
    pair, servers = world.pair, world.pair.primary.servers
    state, directory = pair.new_path("placement"), servers.path("placement")
    pair.backed_up()
    world.operator.must("backup", "extract-placement", "--from", pair.backup.url, "--to", state)
    world.crowd.work()
    servers.placement.kill()
    shutil.rmtree(directory)
    code, _, error = cluster.run(["placement", "--restore", state, "--data-dir", directory,
                                  "--restore-margin-ms", MARGIN_MS])
    Rule.ADVICE.require(code == 0, f"the extracted state cannot be restored: {error}")
    servers.placement.start(PATIENCE_S)
