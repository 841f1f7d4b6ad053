"""Where PostgreSQL's server and its tools are."""

import os
import pathlib
import shutil

DEBIAN = pathlib.Path("/usr/lib/postgresql")


def directory() -> str:
    """That of POSTGRESQL_BIN, else Debian's newest, else the one on the PATH. Without any, a
    directory that has none of them."""
    if chosen := os.environ.get("POSTGRESQL_BIN"):
        return os.path.abspath(chosen)
    found = [program.parent for program in DEBIAN.glob("[0-9]*/bin/initdb")]
    if found:
        return str(max(found, key=lambda path: [int(part) for part in path.parent.name.split(".")]))
    on_path = shutil.which("initdb")
    return str(pathlib.Path(on_path).resolve().parent if on_path else DEBIAN)
