#!/usr/bin/python3
"""`./dev demo --disaster` plays to its end, and every request has had its effect once."""

# Takes about 8 s.

import contextlib
import io
import json
import os
import sys

import cluster

sys.path.insert(0, os.path.join(cluster.ROOT, "bench", "disaster"))

import disaster  # noqa: E402


def main():
    with contextlib.redirect_stdout(io.StringIO()) as out:
        code = disaster.main("--disaster --seconds 2.5 --rate 80 --nodes 1 --interval-s 1".split())
    figures = json.loads(out.getvalue())
    cluster.expect_clean(figures)
    assert code == 0 and figures["replayed"] > 0, figures
    print(figures)


if __name__ == "__main__":
    main()
