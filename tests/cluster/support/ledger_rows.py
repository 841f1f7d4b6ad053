"""A ledger's rows (layers/ledger/rows/keys.h), and what `flotilla ledger check` says of them."""

import hashlib
import json
from typing import Any

import cluster

Line = dict[str, Any]


def hash_of(transfer: str) -> str:
    return hashlib.sha256(transfer.encode()).hexdigest()[:32]


def prefix_of(ledger: str) -> bytes:
    return f"@ledger:{ledger}/".encode()


def check(servers: Any, ledger: str, *options: Any) -> tuple[list[Line], Line]:
    """The findings and the summary, with which the exit code must agree."""
    code, out, err = cluster.run(["ledger", "check", ledger, "--json", "--timeout-ms", 60000,
                                  "--router", servers.router_address, *options], 180)
    assert out, f"the check exited with {code}: {err}"
    *findings, summary = map(json.loads, out.splitlines())
    assert (code, summary["sound"]) == ((1, False) if findings else (0, True)), out + err
    return findings, summary


def prove(servers: Any, ledger: str, *options: Any) -> Line:
    """The summary of a ledger that must be sound."""
    findings, summary = check(servers, ledger, *options)
    assert not findings, findings
    return summary
