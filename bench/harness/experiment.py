"""How a benchmark runs as a program."""
import argparse
import os
import signal
import sys
from collections.abc import Callable, Collection
from typing import NoReturn


def say(text: str) -> None:
    """Progress goes to standard error, so that standard output ends with the result."""
    print(text, file=sys.stderr, flush=True)


def positive(text: str) -> int:
    """The type of an option that counts something."""
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def absolute_path(text: str) -> str:
    return os.path.abspath(text)


def names_among(known: Collection[str]) -> Callable[[str], list[str]]:
    """The type of an option that takes comma-separated names."""
    def parse(text: str) -> list[str]:
        names = list(dict.fromkeys(text.split(",")))
        if unknown := [name for name in names if name not in known]:
            raise argparse.ArgumentTypeError(
                f"there is no '{unknown[0]}'; choose from {', '.join(known)}")
        return names
    return parse


def run(main: Callable[[], int]) -> NoReturn:
    """SIGTERM acts as Ctrl-C does, so that servers are stopped and their data is removed."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        say("interrupted")
        sys.exit(130)
