"""The recorded releases: a folder each, named after its commit."""

import json
import pathlib

HERE = pathlib.Path(__file__).resolve().parent
# The oldest first.
RELEASES = ["d9f6cc8c", "747247ff", "019a49df", "3931f12e", "72be4605", "301efeee", "1651f303",
            "48799125"]
WITHDRAWN = (
    # Of the exception by which a cluster of 0.0.1 served plaintext to the network without a flag.
    "rpc_cluster_before_tls",
    # It was the empty end, which is refused, since in a scan that means "to the last key".
    "if_unchanged(end) default")


def since(release):
    """That release, and all later ones."""
    return RELEASES[RELEASES.index(release):]


def having(file):
    """Earlier releases lack the files of later features."""
    return [release for release in RELEASES if (HERE / release / file).exists()]


def load(release, part):
    facts = json.loads((HERE / release / f"{part}.json").read_text())
    return {key: fact for key, fact in facts.items() if not key.endswith(WITHDRAWN)}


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
