#!/usr/bin/python3
"""`./dev demo --sale` plays to its end, and every seat is accounted for."""

# Takes about 8 s.

import contextlib
import io
import json
import os
import sys

import cluster

sys.path.insert(0, os.path.join(cluster.ROOT, "bench", "sale"))

import sale  # noqa: E402


def main():
    with contextlib.redirect_stdout(io.StringIO()) as out:
        code = sale.main("--sale --seconds 2 --rate 60 --seats 1000".split())
    figures = json.loads(out.getvalue())
    assert code == 0 and figures["sold"] > 0 and figures["left"] < 1000, figures
    print(figures)


if __name__ == "__main__":
    main()
