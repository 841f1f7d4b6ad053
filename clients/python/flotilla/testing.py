"""A throw-away cluster for your own tests."""

import contextlib
import os
import pathlib
import secrets
import select
import shutil
import subprocess
import tempfile
import time
from typing import Any

from ._blocking import Client
from ._client import AsyncClient
from ._errors import Invalid

__all__ = ["StartFailed", "TemporaryCluster"]

# The kernel gives higher ports to outgoing connections.
_PORTS = range(10000, 11800)
# Only the servers' own bind can tell that a port is free, so a failed start is tried on others.
_ATTEMPTS = 12
_POLL_S = 0.01

# Runs a command with a directory, until a line or the end of its input comes. The kernel ends that
# input when the tests die, in whatever way. Only the command keeps the output open, so the end of
# the output means that it has exited. The Node client has the same script.
_KEEPER = """
trap '' PIPE
directory=$1; shift
mkdir -m 700 "$directory" || exit
"$@" </dev/null &
trap '' HUP INT TERM
exec >/dev/null 2>&1
read -r line
kill -TERM 0
wait
rm -rf "$directory"
"""


class StartFailed(RuntimeError):
    """The program is missing, or its cluster did not come up."""


class TemporaryCluster:
    """An empty cluster on this machine, which runs inside `with`. Many can run side by side. Its
    processes and files go at the end of the block, or when this process dies.

    `program` is the path of `flotilla`; by default $FLOTILLA_BIN, or else it is looked up on the
    PATH. The start may take `timeout` seconds. Other FLOTILLA_ variables have no effect on it."""

    def __init__(self, *, nodes: int = 1, program: str | os.PathLike[str] | None = None,
                 timeout: float = 60) -> None:
        if isinstance(nodes, bool) or not isinstance(nodes, int):
            raise TypeError(f"nodes must be an int, not {nodes!r}")
        if not 1 <= nodes <= 16:
            raise Invalid(f"a temporary cluster has 1 to 16 nodes, not {nodes}")
        if not timeout > 0:
            raise Invalid(f"timeout must be a number of seconds above 0, not {timeout}")
        self._nodes, self._program, self._timeout = nodes, _find(program), timeout
        self._run: _Run | None = None
        self._has_ended = False
        self._clients = contextlib.ExitStack()

    @property
    def address(self) -> str:
        """Of the router, as a client or $FLOTILLA_ROUTER takes it."""
        return f"127.0.0.1:{self._running().port}"

    @property
    def directory(self) -> pathlib.Path:
        """It has the servers' data and logs."""
        return self._running().directory / "data"

    def client(self, **options: Any) -> Client:
        """A new client with the options of `Client`. It is closed with the cluster."""
        return self._clients.enter_context(Client(self.address, certs_dir="", **options))

    def async_client(self, **options: Any) -> AsyncClient:
        """A new client for asyncio. Close it in its event loop, as with `async with`."""
        return AsyncClient(self.address, certs_dir="", **options)

    def __enter__(self) -> "TemporaryCluster":
        if self._run:
            raise Invalid("this cluster is running already; make another TemporaryCluster")
        deadline = time.monotonic() + self._timeout
        for _ in range(_ATTEMPTS):
            with contextlib.ExitStack() as failure:
                run = _Run(self._program, self._nodes)
                failure.callback(run.stop)
                if run.comes_up(deadline):
                    self._run = run
                    failure.pop_all()
                    return self
            if time.monotonic() >= deadline:
                raise StartFailed(f"{self._program} dev-cluster was not ready in {self._timeout} s;"
                                  f" give it a longer timeout\n{run.output}".strip())
        raise StartFailed(f"{self._program} dev-cluster did not start:\n{run.output}".strip())

    def __exit__(self, *_: object) -> None:
        run, self._run, self._has_ended = self._run, None, True
        if run and run.owner == os.getpid():  # a forked child leaves the cluster to its parent
            try:
                self._clients.close()
            finally:
                run.stop()

    def _running(self) -> "_Run":
        if not self._run and self._has_ended:
            raise Invalid("the cluster and its files went at the end of its `with` block; "
                          "take what you need inside the block")
        if not self._run:
            raise Invalid("the cluster is not running; use `with TemporaryCluster() as cluster:`")
        return self._run


class _Run:
    """One start of `flotilla dev-cluster`, under its keeper."""

    def __init__(self, program: str, nodes: int) -> None:
        self.owner, self.output = os.getpid(), ""
        self.port = secrets.choice(_PORTS)  # test runners give `random` the same seed everywhere
        self.directory = pathlib.Path(tempfile.gettempdir(), f"flotilla-{secrets.token_hex(8)}")
        # In a session of its own, the keeper outlives a signal to the tests' process group.
        self._keeper = subprocess.Popen(
            ["/bin/sh", "-c", _KEEPER, "flotilla-keeper", self.directory, program, "dev-cluster",
             f"--nodes={nodes}", f"--port={self.port}", f"--data-dir={self.directory}/data",
             f"--ready-file={self.directory}/ready"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0,
            env={name: value for name, value in os.environ.items()
                 if not name.startswith("FLOTILLA_")}, start_new_session=True)

    def comes_up(self, deadline: float) -> bool:
        assert self._keeper.stdout
        waiting = select.poll()
        waiting.register(self._keeper.stdout, select.POLLIN)
        while not (self.directory / "ready").exists():
            if time.monotonic() >= deadline:
                return False
            if waiting.poll(1000 * _POLL_S):
                if not (printed := self._keeper.stdout.read(65536)):
                    return False
                self.output += printed.decode(errors="replace")
        return True

    def stop(self) -> None:
        # Closing the input would not do, because a forked child may have it open too.
        self._keeper.communicate(b"\n")


def _find(program: str | os.PathLike[str] | None) -> str:
    name = os.fspath(program or os.environ.get("FLOTILLA_BIN") or "flotilla")
    if found := shutil.which(name):
        return os.path.abspath(found)
    raise StartFailed(f"cannot find the program {name!r}. Unpack Flotilla's release archive or "
                      "install its package; then put `flotilla` on the PATH, or give its path in "
                      "$FLOTILLA_BIN or as program=")
