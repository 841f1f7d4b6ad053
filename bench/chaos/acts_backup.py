"""Slips and losses at the backup's target."""

import pathlib

from rules import Rule
from world import World, act


@act("backup run")
def back_up_by_hand(world: World) -> None:
    """The continuous backup and its standby go on."""
    pair, version = world.pair, world.pair.now()
    done = world.operator.must("backup", "run", "--to", pair.backup.url)
    Rule.TRUTH.require(pair.backup.newest() >= version, f"it lacks {version}, but {done}")
    pair.backed_up()


@act("backup run")
def unmount_backup(world: World) -> None:
    pair, target = world.pair, pathlib.Path(world.pair.backup.url)
    pair.kill("backup", "follower")
    away = target.rename(pair.new_path("unmounted"))
    said = world.operator.once("backup", "run", "--to", target)
    Rule.TRUTH.require("volume" in said.text and said.code == 1, f"the backup is away, but {said}")
    away.rename(target)
    for name in "backup", "follower":
        pair.agents[name].launch()
    pair.followed()


@act()
def lose_newest_files(world: World) -> None:
    """And find them again."""
    pair, folder = world.pair, pathlib.Path(world.pair.backup.url, "manifest")
    kept = set(folder.glob("0*"))
    for _ in range(3):  # by then the cluster has recorded a later moment
        pair.backed_up()
    pair.kill("backup", "follower")
    lost = {path: path.rename(pair.new_path("lost")) for path in set(folder.glob("0*")) - kept}
    said = world.operator.once("backup", "verify", "--from", pair.backup.url,
                               "--placement", pair.primary.placement.address)
    Rule.TRUTH.require(said.code == 1, f"{len(lost)} manifests are missing, but {said}")
    for path, away in lost.items():
        away.rename(path)
    for name in "backup", "follower":
        pair.agents[name].launch()
    pair.followed()


@act()
def damage_manifest(world: World) -> None:
    """The standby has read it. A backup in a new target then leaves later acts an intact one."""
    pair = world.pair
    manifest = max(pathlib.Path(pair.backup.url).glob("manifest/0*"))
    for _ in range(2):
        pair.followed()
    pair.kill("backup")
    manifest.write_text("damaged")
    world.crowd.work()
    pair.agents["backup"].launch()
    pair.backed_up()
    moment = pair.followed()
    Rule.ONCE.require(pair.second.rows(at=moment) == pair.primary.rows(at=moment),
                      "the standby differs from the primary")
    pair.set_up_standby()
