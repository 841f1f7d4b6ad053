"""A limit on the memory of a process that a benchmark starts, its page cache included.

    with memory_limit.limited("node1", 512 << 20) as wrapper:
        ...start the process behind `wrapper`, and end it before the block does...

The limit is a new control group below this process's own. No existing group is changed.
"""
import contextlib
import os
import pathlib
from collections.abc import Iterator

from control_groups import joining, new_group


@contextlib.contextmanager
def limited(name: str, limit_bytes: int) -> Iterator[list[str]]:
    """Yields the words to put before a command, so that it starts inside the limit."""
    with new_group("memory", name, {"memory.limit_in_bytes": limit_bytes, "memory.swappiness": 0,
                                    "memory.max": limit_bytes, "memory.swap.max": 0}) as members:
        yield joining(members)


def drop_cached(directory: str) -> None:
    """Takes the files out of the page cache, where they count for whoever read them first."""
    for path in pathlib.Path(directory).rglob("*"):
        if path.is_file():
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
