"""Puts measured figures into the manual, between the lines `<!-- NAME -->` and `<!-- end -->`.

A published figure is the median of at least three rounds on the production build. Only the large
trial of size is exempt, because one round of it takes hours. The README's table is made from the
published ones. Run this file to make it again without measuring."""
import argparse
import os
import pathlib
import re
import shlex
import sys
import textwrap

import cluster
import readme_table

PAGE = pathlib.Path(cluster.ROOT, "docs", "performance.md")
README = pathlib.Path(cluster.ROOT, "README.md")
README_MARK = "figures"
ROUNDS_MIN = 3


def is_production_build() -> bool:
    return "/build/production/" in os.path.abspath(cluster.BIN)


def check_options(parser: argparse.ArgumentParser, rounds: int) -> None:
    """Refuses --publish, before anything is measured, unless the figures will meet the rule."""
    if rounds < ROUNDS_MIN:
        parser.error(f"--publish needs --rounds {ROUNDS_MIN} or more, because a published figure "
                     "is the median of its rounds")
    if not is_production_build():
        parser.error(f"--publish needs the production build, not {cluster.BIN}; run it through "
                     "./dev bench, without FLOTILLA_BIN and DEV_LIBRARIES")


def provenance(command: str, rounds: str = "") -> str:
    """A paragraph that says how the figures below it were made."""
    model = re.search(r"(?m)^model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    return textwrap.fill(
        f"Measured with `{command}`, on {os.cpu_count()} cores "
        f"({model[1] if model else os.uname().machine}), with "
        f"{'the packaged build' if is_production_build() else 'a development build'}. {rounds}",
        100, break_on_hyphens=False)


def with_section(page: str, name: str, text: str) -> str:
    """A page that lacks the section gets it at the end, under a heading."""
    head, begin, rest = page.partition(f"<!-- {name} -->\n")
    if not begin:
        return f"{page}\n## Results: {name}\n\n<!-- {name} -->\n\n{text}\n\n<!-- end -->\n"
    old, end, tail = rest.partition("<!-- end -->\n")
    if not end or "<!-- " in old:
        raise ValueError(f"the section <!-- {name} --> has no <!-- end -->; put that mark back")
    return f"{head}{begin}\n{text}\n\n{end}{tail}"


def publish(name: str, command: str, text: str, page: pathlib.Path = PAGE,
            rounds: str = "") -> None:
    """`rounds` is a sentence about them."""
    section = f"{provenance(command, rounds)}\n\n{text}"
    page.write_text(with_section(page.read_text(), name, section))
    if page == PAGE:
        README.write_text(current_readme())


def current_readme() -> str:
    return with_section(README.read_text(), README_MARK, readme_table.table(PAGE.read_text()))


def rate(per_s: float) -> str:
    """It keeps two digits, since runs differ by more than that."""
    return f"{float(f'{per_s:.2g}'):,.0f}/s"


def this_command(experiment: str) -> str:
    """As it was typed, without --publish and the path of another release."""
    words = shlex.join(["./dev", "bench", experiment, *sys.argv[1:]])
    return re.sub(r"--previous[ =]\S+", "--previous BINARY", words.replace(" --publish", ""))


if __name__ == "__main__":
    README.write_text(current_readme())
