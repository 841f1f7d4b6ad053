"""What bulk work costs: the time, processor time and memory of commands and of their servers."""
import contextlib
import os
import pathlib
import re
import resource
import shutil
import tempfile
import time
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import cluster
from fleet import Failed

MIB = 1 << 20
GB = 10**9
STEP_S_MAX = 7200
REST_S = 2


class Cost(NamedTuple):
    seconds: float
    memory_mib: float  # the peak of one of the command's own processes
    processor_s: float


def need_room(size_bytes: float, work: str = "") -> None:
    """Where the clusters and backups will be: in the directory of --work, or the temporary one."""
    place = work or tempfile.gettempdir()
    if (free := shutil.disk_usage(place).free) < size_bytes:
        raise Failed(f"{place} has {free / GB:.0f} GB free, and {size_bytes / GB:.0f} GB are "
                     f"needed; make room, set {'--work' if work else 'TMPDIR'}, or choose a "
                     "smaller size")


def processor_s(processes: Iterable[cluster.Process]) -> float:
    return sum(float(process.processor_s()) for process in processes if process.running())


def read_bytes(process: cluster.Process) -> int:
    """From files since it was started, whether or not the page cache had them."""
    assert process.child, f"{process.name} does not run"
    counts = pathlib.Path(f"/proc/{process.child.pid}/io").read_text()
    return int(re.findall(r"rchar: (\d+)", counts)[0])


def wait_rested(servers: cluster.Cluster) -> None:
    def written_bytes() -> int:
        return sum(node.written_bytes() for node in servers.nodes if node.running())

    def rested() -> bool:
        before = written_bytes()
        time.sleep(REST_S)
        return written_bytes() - before < MIB
    cluster.wait_until("flushes, compactions and splits have ended", rested, STEP_S_MAX)


def _ended_children_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _end(process: cluster.Process) -> None:
    if process.child:
        process.kill()


def of_command(command: Sequence[str], wrappers: Sequence[Sequence[str]] = ((),)) -> Cost:
    """Runs it behind each of the wrappers at once, until all have succeeded."""
    os.sync()
    began, before_s, peak_mib = time.monotonic(), _ended_children_s(), 0.0
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        processes = []
        for number, wrapper in enumerate(wrappers):
            processes.append(cluster.Process(f"command{number}", directory, command[1:],
                                             wrapper=wrapper, program=command[0]).launch())
            stack.callback(_end, processes[-1])
        while (running := [process for process in processes if process.running()]):
            if time.monotonic() - began > STEP_S_MAX:
                raise Failed(f"{' '.join(command)} has not ended:\n{running[0].tail()}")
            peak_mib = max(peak_mib, *(process.peak_mib() for process in running))
            time.sleep(0.02)
        for process in processes:
            if process.wait(0) != 0:
                raise Failed(f"{' '.join(command)} failed:\n{process.tail()}")
    return Cost(time.monotonic() - began, peak_mib, _ended_children_s() - before_s)


def tool(servers: cluster.Cluster, *words: str) -> list[str]:
    return [cluster.BIN, *words, "--placement", servers.placement_address]


def of_tool(servers: cluster.Cluster, *words: str) -> Cost:
    """Of a command of flotilla. The processor time includes that of the servers, until they rest,
    so that work which the command leaves behind counts too."""
    before_s = processor_s(servers.processes())
    cost = of_command(tool(servers, *words))
    wait_rested(servers)
    return cost._replace(processor_s=cost.processor_s + processor_s(servers.processes()) - before_s)
