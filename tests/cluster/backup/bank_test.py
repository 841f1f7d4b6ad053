#!/usr/bin/python3
"""Transfers run while nodes, the agent and MinIO are killed. Restores to three moments then have
the rows and versions that the cluster had at those moments, and the balances add up to zero."""

# Takes about 15 s.
# Only in CI: it needs MinIO.

import collections
import signal

import cluster
from backups import Backup, stored_rows
from minio import Minio

ACCOUNTS = 8


def check_balances(rows):
    balances, sums = collections.Counter(), collections.Counter()
    for key, (value, _) in rows.items():
        (balances if key.endswith(b"/exposure") else sums)[key.split(b"/")[1]] += int(value)
    assert any(balances.values()) and sum(balances.values()) == 0, balances
    assert balances == sums, (balances, sums)


def commit_after(c, version):
    """A transfer's own version, with commits on both sides: the sharpest place for a cut."""
    def found():
        later = sorted({each for _, each in stored_rows(c).values() if each > version})
        return len(later) >= 20 and later[-5]
    return cluster.wait_until("transfers commit", found, 60, 0.3)


def back_up_through_kills(c, s3, backup):
    """Returns the cluster's rows at three moments."""
    bank = c.bench("bank", "--issuers", ACCOUNTS, "--limit", 300, "--duration-s", 600,
                   "--clients", 4, *cluster.paced(60))
    commit_after(c, 0)
    agent = backup.agent(c, "--continuous", "--interval", "1s").launch()
    moments = [backup.wait_restorable(agent)]

    def note_moment_while_down(*others):
        node = c.nodes[c.leader_of("issuer/MUNI-77/")[1]]
        for process in node, *others:
            process.kill()
        moments.append(commit_after(c, max(each for _, each in stored_rows(c).values())))
        node.start()

    note_moment_while_down()
    note_moment_while_down(agent)
    backup.wait_restorable(agent.launch(), moments[-1])
    note_moment_while_down(s3.process)
    s3.start()
    bank.child.send_signal(signal.SIGINT)
    cluster.expect_clean(c.finish_bench(bank))
    backup.wait_restorable(agent, moments[-1])
    agent.kill()
    return {moment: stored_rows(c, moment) for moment in moments[1:]}


def main():
    with Minio() as s3:
        backup = Backup(s3.url("bank"), s3.options)
        with cluster.Cluster(nodes=3, ranges=4, issuers=ACCOUNTS) as c:
            states = back_up_through_kills(c, s3, backup)
        backup.command("backup", "verify")
        assert len({len(rows) for rows in states.values()}) == 3
        for nodes, (moment, expected) in zip((1, 1, 3), states.items()):
            with cluster.Cluster(nodes=nodes, ranges=1) as c:
                backup.restore(c, "--at", moment)
                rows = stored_rows(c)
                check_balances(rows)
                assert rows == expected, sorted(rows.items() ^ expected.items())[:10]
                print(f"{len(rows)} rows at {moment}")


if __name__ == "__main__":
    main()
