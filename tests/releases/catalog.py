"""The recorded releases: a folder each, named after its commit."""

import json
import pathlib
import re

HERE = pathlib.Path(__file__).resolve().parent
# The oldest first.
RELEASES = ["d9f6cc8c", "747247ff", "019a49df", "3931f12e", "72be4605", "301efeee", "1651f303",
            "48799125"]
LAST = RELEASES[-1]  # only its interfaces are on record
# The last release's facts that hold no more. CHANGELOG.md gives each its successor.
WITHDRAWN = re.compile(
    # Of the exception by which a cluster of 0.0.1 served plaintext to the network without a flag.
    r"metric .*rpc_cluster_before_tls"
    # It was the empty end, which is refused, since in a scan that means "to the last key".
    r"|.*if_unchanged\(end\) default"
    # Without an order, a watch after the version of an event missed changes.
    r"|(Async)?Client\.watch\(ordered\) default"
    # It named peers of 0.0.1, which cannot run beside this release.
    r"|field other_protocol"
    # A slot that only a hold has ever filled.
    r"|(Written|Committed)\.state"
    # Second names of commands, a metric and JSON fields.
    r"|admin (split|merge|replicas|transfer|(add|remove|move)-replica)( --.*)?"
    r"|ledger (balance|statement|look-up)( --.*)?"
    r"|metric .*range_lent_turns_total|field (ended_version|expires)"
    r"|json `ledger (adjust|authorize|entries|pending|post|reverse|show|transfers?|void) .*"
    r"\.(version|expires)"
    r"|json placement /api/v1/(accounts?|entries|pending|transfers?)\?.*\.(ended_)?version"
    r"|json `feed run .*` (account \.account|redaction \.(transfer|declined|cause|account)"
    r"|(restored_)?transfer \.(transfer|declined|cause|account))")
# The record of an answer is named after its command.
RENAMED = {"admin replicas": "admin range show", "admin transfer": "admin range transfer-leader",
           **{f"admin {name}": f"admin range {name}"
              for name in ("split", "merge", "add-replica", "remove-replica", "move-replica")},
           "ledger balance": "ledger counter-balance", "ledger look-up": "ledger key-outcome",
           "ledger statement": "ledger counter-statement"}


def since(release):
    """That release, and all later ones."""
    return RELEASES[RELEASES.index(release):]


def having(file):
    """Earlier releases lack the files of later features."""
    return [release for release in RELEASES if (HERE / release / file).exists()]


def renamed(key):
    for old, new in RENAMED.items():
        key = key.replace(f"json `{old} ", f"json `{new} ")
    return key


def load(part):
    facts = json.loads((HERE / LAST / f"{part}.json").read_text())
    return {renamed(key): fact for key, fact in facts.items() if not WITHDRAWN.fullmatch(key)}


def save(release, part, facts):
    """One fact a line, so that a search shows it whole."""
    lines = (f"{json.dumps(key)}: {json.dumps(facts[key])}" for key in sorted(facts))
    (HERE / release / f"{part}.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")


def differences(old, new):
    """Of facts that must stay exactly as they are."""
    for key, fact in old.items():
        if key not in new:
            yield f"{key} is gone"
        elif new[key] != fact:
            yield f"{key} is {new[key]} instead of {fact}"
