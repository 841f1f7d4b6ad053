#!/usr/bin/python3
"""The backups in samples/ stay intact and restore whole, with their users and request records.

`stored_backup_test.py --record NAME` adds a sample of this build's formats. Never record a sample
again once its formats are released."""

import json
import pathlib
import sys
import tarfile
import tempfile

import cluster
from backups import Backup

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import stored
    from servers import Servers
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

SAMPLES = pathlib.Path(__file__).parent / "samples"


def plain_and_encrypted(servers):
    key = pathlib.Path(servers.path("sample.key"))
    key.touch(0o600)
    key.write_text(bytes(range(32)).hex())
    return Backup(servers.path("plain")), Backup(servers.path("encrypted"), ["--key-file", key])


def record(name):
    """A full backup and an increment, of a cluster whose request ids do not expire."""
    directory = tempfile.mkdtemp(prefix="flotilla-sample-")
    stored.advance_timestamps(directory, stored.FOUNDED_MS)
    with Servers(directory=directory, secure=True) as servers:
        recorder = stored.Recorder(servers)
        for tag in ("early", "late"):
            recorder.write_within_ranges(tag)
            if tag == "early":
                recorder.add_user()
            recorder.write_across_ranges(tag)
            for backup in plain_and_encrypted(servers):
                agent = backup.agent(servers, "--keep-history").launch()
                assert agent.wait(60) == 0, agent.tail()
        recorder.finish()
        stored.pack(directory, ["contents.json", "plain", "encrypted"], SAMPLES / f"{name}.tar.xz")


def check(sample):
    with Servers(nodes=1, ranges=1, secure=True) as servers:
        with tarfile.open(sample) as archive:
            archive.extractall(servers.directory)
        contents = json.loads(pathlib.Path(servers.path("contents.json")).read_text())
        plain, encrypted = plain_and_encrypted(servers)
        rows = [backup.command("backup", "verify")["rows"] for backup in (plain, encrypted)]
        assert rows[0] == rows[1] > len(contents["rows"]), rows
        encrypted.restore(servers)
        stored.wait_for_user(servers)
        client = stored.Client(servers)
        assert client.rows() == contents["rows"]
        assert stored.answers(servers, contents["requests"]) == contents["answers"]
        stored.repeat_transactions(servers, contents)
        assert client.rows() == contents["rows"], "a repeated request has written"


def main():
    cluster.need_binary()
    if sys.argv[1:2] == ["--record"]:
        record(sys.argv[2])
    samples = sorted(SAMPLES.glob("*.tar.xz"))
    assert samples
    for sample in samples:
        check(sample)


if __name__ == "__main__":
    main()
