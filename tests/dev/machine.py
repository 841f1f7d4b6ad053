"""A pretended system for the functions of ./dev."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BASICS = """bash awk sed tr dirname realpath uname nproc mktemp env tee grep rm find mkdir cat cp
    cut flock gzip ln sha256sum sort tail tar touch""".split()


class Machine(unittest.TestCase):
    """A PATH with the shell's usual tools, and with scripts for all that a test gives it."""

    def setUp(self) -> None:
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in BASICS:
            (self.path / name).symlink_to(str(shutil.which(name)))
        self.program("id", "echo 1000")
        self.program("ninja")
        self.program("pkg-config", "[[ $2 == libzstd ]]")

    def program(self, name: str, script: str = "") -> None:
        (self.path / name).write_text(f"#!/bin/bash\n{script}\n")
        (self.path / name).chmod(0o755)

    def debian(self, apt: str = 'echo "$*"') -> None:
        self.program("dpkg-query", "exit 1")
        self.program("apt-get", apt)

    def dev(self, command: str, **environment: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["bash", "-c", f"source '{ROOT}/dev'; {command}"], check=False,
                              cwd=self.path, capture_output=True, text=True,
                              env={"PATH": str(self.path), "HOME": str(self.path), **environment})
