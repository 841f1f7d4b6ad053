"""Other work on the machine: what a cluster shares its processors with where people work.

One compute loop per processor at nice 15: it takes what nobody else wants, and gives way, slowly, to everybody.

Linux may share the processors by session first (autogroup), and then `nice` counts only within one.
Every PostgreSQL process makes its own session, so loops in ours would give way to Flotilla and etcd,
but not to PostgreSQL. Each nice loop therefore has a session of its own, which is nice too.
"""

import contextlib
import os
import subprocess
import sys

import cluster

NICE = 15
# At that priority, or at its parent's if that gives way even more: nobody but root may go back.
LOOP = """
import os, pathlib, sys, time
me = os.PRIO_PROCESS, 0
os.setpriority(*me, max(int(sys.argv[1]), os.getpriority(*me)))
group = pathlib.Path("/proc/self/autogroup")
while os.getsid(0) == os.getpid() and group.exists():
    try:
        group.write_text(sys.argv[1])
        break
    except BlockingIOError:  # the kernel allows ten changes a second
        time.sleep(0.1)
print(flush=True)
while True:
    pass
"""
WRITER = """
import os, sys, tempfile
block = os.urandom(int(sys.argv[2]) << 20)
print(flush=True)
with tempfile.TemporaryFile(dir=sys.argv[1]) as file:
    while True:
        os.pwrite(file.fileno(), block, 0)
        os.fsync(file.fileno())
"""
SUFFIX = "+neighbours"  # of a system's name, in pieces and figures that were made beside the load


def load(wanted=True, loops=None, nice=NICE):
    """Runs the loops for as long as the context lasts."""
    return _running((loops or os.cpu_count()) if wanted else 0, LOOP, nice, own_session=nice > 0)


def busy_disk(directory, mib):
    """Writes and syncs `mib` MiB again and again, for as long as the context lasts."""
    return _running(1 if mib else 0, WRITER, directory, mib)


@contextlib.contextmanager
def _running(count, program, *arguments, own_session=False):
    command = [*cluster._DIE_WITH_PARENT, sys.executable, "-c", program, *map(str, arguments)]
    children = [subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                 start_new_session=own_session) for _ in range(count)]
    try:
        for child in children:
            with child.stdout:
                if not child.stdout.readline():
                    raise RuntimeError("the other load did not start; see above")
        yield children
    finally:
        for child in children:
            child.kill()
            child.wait()
