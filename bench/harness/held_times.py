"""How long a server holds each of its mutexes, and RocksDB's write queue (see held_times.c).

    probe = HeldTimes(directory)
    node.wrapper = probe.wrapper
    ...start the node...
    before = probe.read(pid)
    ...
    held = probe.read(pid).since(before)
"""
import pathlib
import re
import struct
import subprocess
from typing import NamedTuple

SOURCE = pathlib.Path(__file__).with_suffix(".c")
HEADER = struct.Struct("6Q")
MUTEX = struct.Struct("9Q")
# Functions that release any mutex, and so do not say which one it is.
WRAPPERS = re.compile(r"^\?\?$|^(mutex_unlock|gpr_mu_unlock|unlock|leave|enter)$|Mutex|CondVar|"
                      r"^std::|^__gthread|^malloc_mutex")


class Queue(NamedTuple):
    writes: int
    groups: int
    log_ns: int
    memtables_ns: int
    sync_ns: int


class Mutex(NamedTuple):
    takes: int
    held_ns: int
    frames: tuple[int, ...]


class Held(NamedTuple):
    queue: Queue
    mutexes: dict[int, Mutex]  # by address

    def since(self, before: "Held") -> "Held":
        def growth(now: Mutex, then: Mutex) -> Mutex:
            return Mutex(now.takes - then.takes, now.held_ns - then.held_ns, now.frames)

        return Held(Queue(*(now - then for now, then in zip(self.queue, before.queue))),
                    {address: growth(mutex, before.mutexes.get(address, Mutex(0, 0, ())))
                     for address, mutex in self.mutexes.items()})


class HeldTimes:
    """Compiles held_times.c into `directory`, which has to outlive the servers."""

    def __init__(self, directory: str) -> None:
        self._library = pathlib.Path(directory, "held_times.so").resolve()
        self._prefix = self._library.with_suffix("")
        flags = ["-O2", "-D_GNU_SOURCE", "-shared", "-fPIC"]
        subprocess.run(["cc", *flags, "-o", self._library, SOURCE], check=True)
        self.wrapper = ["env", f"LD_PRELOAD={self._library}", f"HELD_TIMES_PREFIX={self._prefix}"]

    def read(self, pid: int) -> Held:
        data = pathlib.Path(f"{self._prefix}.{pid}").read_bytes()
        lost_samples, *queue = HEADER.unpack_from(data)
        if lost_samples:
            raise RuntimeError(f"process {pid} has too many mutexes; raise MUTEXES_MAX in {SOURCE}")
        slots = MUTEX.iter_unpack(data[HEADER.size:])
        return Held(Queue(*queue), {address: Mutex(takes, held_ns, tuple(frames))
                                    for address, takes, held_ns, *frames in slots if address})

    def names(self, pid: int, mutexes: list[Mutex]) -> list[str]:
        """For each, the source file or else the function that released it. The process must run."""
        places = {frame: _place(pid, frame) for mutex in mutexes for frame in mutex.frames}
        holders: dict[int, list[str]] = {}
        for path in {place[0] for place in places.values() if place} - {str(self._library)}:
            offsets = {frame: place[1] for frame, place in places.items()
                       if place and place[0] == path}
            holders.update(zip(offsets, _holders(path, list(offsets.values()))))
        return [next((name for frame in mutex.frames for name in holders.get(frame, [])), "unknown")
                for mutex in mutexes]


def _place(pid: int, address: int) -> tuple[str, int] | None:
    """The file that is mapped at a return address, and the call's address in it."""
    bases: dict[str, int] = {}
    for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
        span, *_, path = line.split()
        start, end = (int(bound, 16) for bound in span.split("-"))
        base = bases.setdefault(path, start)
        if start <= address < end and path.startswith("/"):
            return path, address - base - 1
    return None


def _holders(path: str, offsets: list[int]) -> list[list[str]]:
    """For each offset, the names of its inlined functions from the innermost on, but WRAPPERS."""
    out = subprocess.run(["addr2line", "-afiC", "-e", path, *map(hex, offsets)], check=True,
                         capture_output=True, text=True).stdout
    result = []
    for block in re.split(r"^0x[0-9a-f]+\n", out, flags=re.MULTILINE)[1:]:
        lines = block.splitlines()
        frames = [(function.split("(")[0], pathlib.Path(source.split(":")[0]))
                  for function, source in zip(lines[::2], lines[1::2])]
        result.append([f"{source.parent.name}/{source.name}" if source.suffix == ".c" else function
                       for function, source in frames if not WRAPPERS.search(function)])
    return result
