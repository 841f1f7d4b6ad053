"""Builds our Go programs against clients/go, over Debian's sources."""

import fcntl
import functools
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[3]
GO = ROOT / ".dev/go.sh"


@functools.cache
def go_program(folder: str) -> pathlib.Path:
    """The path of the program in a folder of the checkout, such as "tests/clients/go/writer"."""
    program = ROOT / "build/go-programs" / folder.replace("/", "-")
    program.parent.mkdir(parents=True, exist_ok=True)
    with open(program.parent / "lock", "w") as lock:  # tests run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run([GO, "build", "-ldflags=-w", "-o", program, "."], cwd=ROOT / folder,
                       check=True)
    return program
