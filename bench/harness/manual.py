"""Puts measured figures into the manual, between the lines `<!-- NAME -->` and `<!-- end -->`."""
import os
import pathlib
import re
import shlex
import sys
import textwrap

import cluster

PAGE = pathlib.Path(cluster.ROOT, "docs", "performance.md")


def provenance(command: str, simulated: bool) -> str:
    """A paragraph that says how the figures below it were made."""
    model = re.search(r"(?m)^model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    packaged = not simulated and "/build/production/" in os.path.abspath(cluster.BIN)
    return textwrap.fill(
        f"Measured with `{command}`, on {os.cpu_count()} cores "
        f"({model[1] if model else os.uname().machine}), with "
        f"{'the packaged build' if packaged else 'a development build'}.",
        100, break_on_hyphens=False)


def with_section(page: str, name: str, text: str) -> str:
    head, begin, rest = page.partition(f"<!-- {name} -->\n")
    _, end, tail = rest.partition("<!-- end -->\n")
    if not (begin and end):
        raise ValueError(f"the manual has no section <!-- {name} -->; put its two marks back")
    return f"{head}{begin}\n{text}\n\n{end}{tail}"


def publish(name: str, command: str, text: str, simulated: bool = False,
            page: pathlib.Path = PAGE) -> None:
    section = f"{provenance(command, simulated)}\n\n{text}"
    page.write_text(with_section(page.read_text(), name, section))


def this_command(experiment: str) -> str:
    """As it was typed, without --publish and the path of another release."""
    words = shlex.join(["./dev", "bench", experiment, *sys.argv[1:]])
    return re.sub(r"--previous[ =]\S+", "--previous BINARY", words.replace(" --publish", ""))
