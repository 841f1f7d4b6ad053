"""New control groups below this process's own, for limits. No existing group is changed."""
import contextlib
import os
import pathlib
from collections.abc import Iterator

PERIOD_US = 20_000  # of a quota: a process that has used its share waits for the next period


class Refused(Exception):
    """This process may not make such a group; the text says why."""


def _own_group(controller: str) -> pathlib.Path:
    """Its directory in the tree of that controller."""
    groups = {}
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        groups.update(dict.fromkeys(controllers.split(","), path))
    version_1 = controller in groups
    group = pathlib.PurePath(groups.get(controller, groups.get("", "/")))
    for line in pathlib.Path("/proc/self/mountinfo").read_text().splitlines():
        head, _, tail = line.partition(" - ")
        top, point = head.split()[3:5]
        kind, options = tail.split()[0], tail.split()[-1].split(",")
        fits = kind == "cgroup" and controller in options if version_1 else kind == "cgroup2"
        if fits and group.is_relative_to(top):
            return pathlib.Path(point, group.relative_to(top))
    raise Refused(f"no tree of control groups for {controller} is mounted")


@contextlib.contextmanager
def new_group(controller: str, name: str, settings: dict[str, object]) -> Iterator[pathlib.Path]:
    """Yields the file that a process joins by. Its members must end before the block does.

    `settings` has the files of both versions of control groups; those that exist are written."""
    parent = _own_group(controller)
    group = parent / f"flotilla-bench-{os.getpid()}-{name}"
    try:
        group.mkdir()
    except OSError as error:
        raise Refused(f"cannot make {group}: {error.strerror}") from error
    try:
        present = [file for file in settings if (group / file).exists()]
        if not present:
            raise Refused(f"{parent} does not hand the {controller} controller to its children")
        try:
            for file in present:
                (group / file).write_text(str(settings[file]))
        except OSError as error:
            raise Refused(f"cannot limit {group}: {error.strerror}") from error
        yield group / "cgroup.procs"
    finally:
        group.rmdir()


def joining(members: pathlib.Path) -> list[str]:
    """The words to put before a command, so that it starts inside that group."""
    return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(members)]


def processor_quota(name: str, share: float) -> contextlib.AbstractContextManager[pathlib.Path]:
    """A group whose members get so much of one processor."""
    quota_us = round(share * PERIOD_US)
    return new_group("cpu", name, {"cpu.cfs_period_us": PERIOD_US, "cpu.cfs_quota_us": quota_us,
                                   "cpu.max": f"{quota_us} {PERIOD_US}"})
