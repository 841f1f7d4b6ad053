"""A limit on the memory of a process that a benchmark starts, its page cache included.

    with memory_limit.limited("node1", 512 << 20) as wrapper:
        ...start the process behind `wrapper`, and end it before the block does...

The limit is a new control group below this process's own. No existing group is changed.
"""
import contextlib
import os
import pathlib
from collections.abc import Iterator


class Refused(Exception):
    """This process may not make such a group; the text says why."""


def _own_group() -> tuple[pathlib.Path, str]:
    """Its directory in the tree that controls memory, and the name of the limit's file there."""
    groups = {}
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        groups.update(dict.fromkeys(controllers.split(","), path))
    version_1 = "memory" in groups
    group = pathlib.PurePath(groups.get("memory", groups.get("", "/")))
    for line in pathlib.Path("/proc/self/mountinfo").read_text().splitlines():
        head, _, tail = line.partition(" - ")
        top, point = head.split()[3:5]
        kind, options = tail.split()[0], tail.split()[-1].split(",")
        fits = kind == "cgroup" and "memory" in options if version_1 else kind == "cgroup2"
        if fits and group.is_relative_to(top):
            name = "memory.limit_in_bytes" if version_1 else "memory.max"
            return pathlib.Path(point, group.relative_to(top)), name
    raise Refused("no tree of control groups for memory is mounted")


@contextlib.contextmanager
def limited(name: str, limit_bytes: int) -> Iterator[list[str]]:
    """Yields the words to put before a command, so that it starts inside the limit."""
    parent, limit_name = _own_group()
    group = parent / f"flotilla-bench-{os.getpid()}-{name}"
    try:
        group.mkdir()
    except OSError as error:
        raise Refused(f"cannot make {group}: {error.strerror}") from error
    try:
        if not (group / limit_name).exists():
            raise Refused(f"{parent} does not hand the memory controller down to its children")
        try:
            (group / limit_name).write_text(str(limit_bytes))
            for no_swap in (group / "memory.swap.max", group / "memory.swappiness"):
                if no_swap.exists():
                    no_swap.write_text("0")
        except OSError as error:
            raise Refused(f"cannot limit {group}: {error.strerror}") from error
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
    finally:
        group.rmdir()


def drop_cached(directory: str) -> None:
    """Takes the files out of the page cache, where they count for whoever read them first."""
    for path in pathlib.Path(directory).rglob("*"):
        if path.is_file():
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
