"""Metrics and JSON fields, as a source tree names them. This includes those that only a cluster in
trouble shows; answers.py knows where the others stand."""

import re

import catalog

FOLDERS = ("base", "bench", "clients", "cmd", "layers", "leases", "placement", "program", "raft",
           "range", "router", "rpc", "server", "storage", "txn")
METRIC = re.compile(r"\bX\((\w+), (COUNTER|GAUGE|HISTOGRAM),\s*(?:\\\s*)?\"([^\"]*)\"")
FIELD = re.compile(r'add_\w+\([^,;"]+,\s*"(\w+)"|\\"(\w+)\\":')


def _sources(tree):
    return "\n".join(path.read_text() for folder in FOLDERS
                     for path in (tree / folder).rglob("*.[ch]"))


def observe(tree):
    """{"metric range_turns_total": "COUNTER of turns", "field leader_node": true, ...}"""
    code = _sources(tree)
    found = {f"metric {name}": f"{kind} of {unit}" for name, kind, unit in METRIC.findall(code)}
    found.update({f"field {''.join(name)}": True for name in FIELD.findall(code)})
    return found


def breaks(old, tree):
    """A field's name may have moved into a table, so any string of the sources counts for it."""
    strings = re.findall(r'"(\w+)\\?"', _sources(tree))
    fields = {f"field {name}": True for name in strings}
    return catalog.differences(old, {**fields, **observe(tree)})
