"""A disk whose reads are slow on request, for servers that are started with its environment.

    disk = SlowReads(directory, delay_us=1000)
    ...start the nodes with disk.environment...
    with disk.slow() as delayed:
        ...
    delayed["disk"]  # how many reads the threads of that name made
"""
import collections
import contextlib
import os
import pathlib
import subprocess
from collections.abc import Iterator

SOURCE = pathlib.Path(__file__).with_suffix(".c")


class SlowReads:
    """Compiles slow_reads.c into `directory`, which has to outlive the servers."""

    def __init__(self, directory: str | os.PathLike[str], delay_us: int = 1000) -> None:
        library = pathlib.Path(directory, "slow_reads.so").absolute()
        self._switch = library.with_suffix(".on")
        flags = ["-O2", "-D_GNU_SOURCE", "-shared", "-fPIC"]
        subprocess.run(["cc", *flags, "-o", library, SOURCE], check=True)
        self.environment = {
            "LD_PRELOAD": str(library),
            "SLOW_READS_FILE": str(self._switch),
            "SLOW_READS_US": str(delay_us),
        }

    @contextlib.contextmanager
    def slow(self) -> Iterator[collections.Counter[str]]:
        """Delays reads within the block. After it, the result counts them by thread name."""
        delayed: collections.Counter[str] = collections.Counter()
        self._switch.write_text("")
        try:
            yield delayed
        finally:
            delayed.update(self._switch.read_text().splitlines())
            self._switch.unlink()
