"""A server's metrics, as `flotilla admin metrics` prints them."""

import re

import cluster


def metric(process, name):
    """The value of a counter or a gauge, which the server must have."""
    code, page, error = cluster.run(["admin", "metrics", "--address", f"127.0.0.1:{process.port}"])
    assert code == 0, error
    found = re.search(rf"^{name} (\S+)$", page, re.MULTILINE)
    assert found, f"{process.name} has no metric {name}"
    return float(found[1])
