"""Backups and feeds that one binary begins, and another must continue."""

import json
import pathlib

from backups import Backup
from servers import must

PREFIX = "a/"
BACKUPS = ("backup-plain", "backup-encrypted")
FEED_FILES = "feed"
EXPORT = "export.jsonl"


def backups_of(servers):
    key = pathlib.Path(servers.path("backup.key"))
    key.touch(0o600)
    key.write_text(bytes(range(32)).hex())
    plain, encrypted = map(servers.path, BACKUPS)
    return Backup(plain), Backup(encrypted, ["--key-file", key])


def run_backup(servers, backup):
    must(servers, "backup", "run", "--to", backup.url, "--keep-history", *backup.access)


def continue_backup(servers, backup):
    """A backup that started over would have a second window, after a gap."""
    before, = backup.command("backup", "list")["windows"]
    run_backup(servers, backup)
    windows = backup.command("backup", "list")["windows"]
    assert [window["first_version"] for window in windows] == [before["first_version"]], windows
    assert int(windows[0]["last_version"]) > int(before["last_version"]), windows
    assert backup.command("backup", "verify")["ok"]


def make_changes(servers, tag):
    """Returns them as [key, value, version]. Only the cluster's history has the first two."""
    changes, key = [], f"{PREFIX}changed/{tag}"
    for value in ("first", None, "last"):
        command = ("put", key, value) if value else ("delete", key)
        changes.append([key, value, json.loads(must(servers, *command, "--json"))["version"]])
    return changes


def _changes_in(text):
    return [[line.get("key"), line.get("value"), line["version"]]
            for line in map(json.loads, text.splitlines()) if "version" in line]


def run_feeds(servers, directory, *file_options):
    """Runs a feed to standard output and one to files. Returns the changes that each delivered."""
    def files():
        return {path: path.read_text()
                for path in sorted(pathlib.Path(directory).glob("changes/*.jsonl"))}
    common, before = ("--prefix", PREFIX, "--once"), files()
    out = must(servers, "feed", "run", "audit", "--to", "-", "--ordered", "--previous", *common)
    must(servers, "feed", "run", "lake", "--to", directory, "--scan", *common, *file_options)
    after = files()
    assert before.items() <= after.items(), "a file of the feed has changed"
    assert [int(path.stem) for path in after] == list(range(1, len(after) + 1)), list(after)
    added = "".join(text for path, text in after.items() if path not in before)
    return _changes_in(out), _changes_in(added)


def continue_feeds(servers, directory, changes, *file_options):
    for delivered in run_feeds(servers, directory, *file_options):
        assert sorted(delivered, key=lambda change: int(change[2])) == changes, (delivered, changes)
