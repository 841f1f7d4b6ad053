"""The program's commands. Each is read-only, is run by an act, or is excused here."""

import functools
import re
from collections.abc import Sequence

import cluster


def names(text: str) -> set[str]:
    """There are three in "top, feed list|drop"."""
    parts = (each.split() for each in text.split(","))
    return {" ".join([*group, name]) for *group, last in parts for name in last.split("|")}


# They change no data, setting or role of a cluster, and no backup.
READ_ONLY = names("""
    help|manual|version|get|scan|watch|export|top, completion bash|zsh|fish|candidates,
    count|estimate|split-keys|current-version,
    ledger account|accounts|entries|changes|show|pending|check|statement|balance|look-up,
    ledger counter-statement|counter-balance|key-outcome|transfers|trial-balance,
    lease show|list, hold show|list, backup list|verify, standby lost-writes, feed list, cert show,
    admin status|nodes|ranges|hot|contention|metrics|check, admin range show,
    admin members list, admin settings get, admin rules get|check, admin schedulers list,
    admin operators list|show, admin holds list, admin user list, admin role list, admin audit list,
    admin upgrade status, bench split-keys|verify""")

ALWAYS_RUNNING = names("placement|node|router, backup run, standby follow, feed run")

EXCUSED = {
    "It only runs the other commands.": names("shell"),
    "It makes a new cluster, or the files for one, and calls none that is in use.":
        names("dev-cluster|demo|setup|new-identity"),
    "It is a benchmark, and no part of any procedure.":
        names("""bench put|get|mixed|scan|hot-issuer|hot-pair|counterparties|bank|append|increment,
                 bench holds|payments|orders|overload|stages|timestamps|raft|limits"""),
    "It takes effect only with TLS, which the proxy cannot read.":
        names("""cert create-ca|create-node|create-client|revoke, admin join-token,
                 admin user add|remove|password|grant|revoke|limit,
                 admin role add|remove|grant|revoke, admin audit add|remove"""),
    "Placement has one member here, to keep a run cheap.":
        names("admin members add|remove|transfer-leader"),
    "It needs servers of two releases, as `./dev upgrade-test` has them.":
        names("admin upgrade finalize"),
    "It may lose any of a range's writes, so the rules have no bound to hold it to.":
        names("admin unsafe-recover"),
    "It only decides where replicas go. `replace_node` moves all of a node's, and forgets it.":
        names("""admin range scatter|add-replica|remove-replica, admin operators add|cancel,
                 admin rules set, admin node forget"""),
    "It only decides which nodes lead.": names("admin isolate|unisolate, admin node weight"),
    "It changes only the name under which a node is listed.": names("admin node rename"),
    "The clients here use no leases, locks or interactive transactions.":
        names("lease grant|keep-alive|revoke, lock|elect|txn"),
}


@functools.cache
def of_program() -> set[str]:
    """Without the groups."""
    listed = re.findall(r"(?m)^ +flotilla (\S+(?: \S+)*)", cluster.run(["help", "--all"])[1])
    return set(listed) - {name.rpartition(" ")[0] for name in listed}


@functools.cache
def has_flag(command: str, flag: str) -> bool:
    return flag in cluster.run([*command.split(), "--help"])[1]


def name_of(words: Sequence[str]) -> str:
    """Of the command that the words run. All of them, if they run none."""
    beginnings = (" ".join(words[:count]) for count in range(1, len(words)))
    return next((name for name in beginnings if name in of_program()), " ".join(words))
