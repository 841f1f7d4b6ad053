"""How a demo runs as a program."""
import json
import signal
import sys
from collections.abc import Callable, Iterable, Mapping
from typing import NoReturn


def report(figures: Mapping[str, float], findings: Iterable[str]) -> int:
    """Prints one line of JSON. Returns the exit code, which is 1 unless all `findings` are 0."""
    print(json.dumps(figures))
    return 1 if any(figures[name] for name in findings) else 0


def run(main: Callable[[list[str]], int]) -> NoReturn:
    """SIGTERM acts as Ctrl-C does, so that the demo's servers are stopped."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit("interrupted")
