"""Checks an isolated prefix against the ranges of `admin status`, not placement's verdict."""
from typing import Any


def range_of(status: dict[str, Any], key: str) -> dict[str, Any]:
    return next(row for row in status["ranges"]
                if row["start"] <= key and (not row["end"] or key < row["end"]))


def dedicated_node(status: dict[str, Any], prefix: str) -> str | None:
    """The name of the node that leads all keys with this ASCII prefix, and no others."""
    end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
    first = range_of(status, prefix)
    leader = first["leader_node"]
    inside = [row for row in status["ranges"] if prefix <= row["start"] < end]
    led = [row for row in status["ranges"] if row["leader_node"] == leader]
    if not leader or first["start"] != prefix or led != inside or inside[-1]["end"] != end:
        return None
    return str(next(node["name"] for node in status["nodes"] if node["id"] == leader))
