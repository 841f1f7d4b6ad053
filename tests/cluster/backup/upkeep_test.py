#!/usr/bin/python3
"""`backup list`, `verify` and `prune`: damage and mistakes are named, and pruning beside a running
agent keeps what it promises."""

import os
import pathlib

import cluster
from backups import Backup


def refused(backup, arguments, exit_code, text):
    code, out, err = cluster.run(["backup", *arguments, "--from", backup.url, *backup.access])
    assert code == exit_code and text in err, (arguments, code, out, err)


def windows(backup):
    return [(int(window["first_version"]), int(window["last_version"]))
            for window in backup.command("backup", "list")["windows"]]


def key_file(c, name, text):
    path = pathlib.Path(c.path(name))
    path.touch(0o600)
    path.write_bytes(text.encode())
    return ["--key-file", path]


def put(c, key):
    assert cluster.run(["put", key, "value", "--router", c.router_address])[0] == 0


def mistakes_are_named(c, backup):
    refused(Backup(backup.url), ["list"], 1, "is encrypted")
    refused(Backup(backup.url, key_file(c, "wrong", "cd" * 32)), ["verify"], 1, "wrong key")
    refused(Backup(backup.url, key_file(c, "short", "secret")), ["list"], 2, "openssl rand")
    refused(Backup(c.directory), ["verify"], 1, "there is no backup")
    for keep in "7", "-7d", "soon":
        refused(backup, ["prune", f"--keep={keep}"], 2, "such as 7d")
    try:
        os.chown(f"{backup.url}/manifest", os.geteuid() + 1, -1)
    except OSError:
        print("skipped: a prune in another user's folder, since only root can give a folder away")
    else:
        refused(backup, ["prune", "--keep=0s"], 1, "as the owner")
        os.chown(f"{backup.url}/manifest", os.geteuid(), -1)


def damage_is_named(backup):
    piece = max(pathlib.Path(backup.url, "piece").iterdir())
    good = piece.read_bytes()
    piece.unlink()
    for arguments in ["verify"], ["prune", "--keep", "0s"]:
        refused(backup, arguments, 1, f"{piece.name} is missing")
    piece.write_bytes(good[:20] + bytes([good[20] ^ 1]) + good[21:])
    for arguments in ["verify"], ["prune", "--keep", "0s"]:
        refused(backup, arguments, 1, f"{piece.name} is damaged")
    piece.write_bytes(good)
    assert backup.command("backup", "verify")["ok"]


def damage_spares_a_moment(backup):
    older, *_, newer = sorted(pathlib.Path(backup.url, "piece").iterdir())
    first, second = windows(backup)
    for piece, spared in (older, second), (newer, first):
        good = piece.read_bytes()
        piece.unlink()
        refused(backup, ["verify"], 1, f"(--at {spared[1]}) can still be restored")
        piece.write_bytes(good)


def prune_keeps_its_promise(backup):
    before = windows(backup)
    assert len(before) == 2, before
    assert backup.command("backup", "prune", "--keep", "7d")["pieces"] == 0
    dry = backup.command("backup", "prune", "--keep", "0s", "--dry-run")
    assert dry["pieces"] > 0 and windows(backup) == before, dry
    assert backup.command("backup", "prune", "--keep", "0s") == {**dry, "dry_run": False}
    assert windows(backup) == before[1:]


def prune_runs_beside_an_agent(c, backup):
    stopped_at = backup.newest()
    agent = backup.agent(c, "--continuous", "--interval", "100ms", "--full-every", "1s").launch()
    try:
        first = backup.wait_restorable(agent, stopped_at + 1)

        def pruned_past_it():
            put(c, "busy")
            return int(backup.command("backup", "prune", "--keep", "0s")["oldest_version"]) > first
        cluster.wait_until("a newer base replaces the first", pruned_past_it, 60, 0.3)
        backup.wait_restorable(agent, backup.newest() + 1)
        assert backup.command("backup", "verify")["ok"]
    finally:
        agent.kill()


def main():
    with cluster.Cluster(nodes=1, ranges=2) as c:
        backup = Backup(c.path("copy"), key_file(c, "key", "\ufeff" + "ab" * 32 + "\r\n"))
        for key in "first", "second":
            put(c, key)
            agent = backup.agent(c, "--full").launch()
            assert agent.wait(60) == 0, agent.tail()
        mistakes_are_named(c, backup)
        damage_is_named(backup)
        damage_spares_a_moment(backup)
        prune_keeps_its_promise(backup)
        prune_runs_beside_an_agent(c, backup)


if __name__ == "__main__":
    main()
