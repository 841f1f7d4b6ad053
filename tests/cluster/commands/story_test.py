#!/usr/bin/python3
"""The story of `./dev demo --story` plays to its end, and its last line has the three zeros."""

# Takes about 125 s.
# Only in CI: it keeps a processor busy for long.
# Loads the machine: eleven servers, which lose their leaders if they wait for a processor.

import contextlib
import io
import json
import os
import sys

import cluster

sys.path.insert(0, os.path.join(cluster.ROOT, "bench"))

import story  # noqa: E402


def main():
    with contextlib.redirect_stdout(io.StringIO()) as out:
        failure = story.main(["--nodes", "5", "--story", "--rate", "100"])
    assert not failure, f"{failure}\n{out.getvalue()}"
    figures = json.loads(out.getvalue())
    cluster.expect_clean(figures)
    assert figures["chapters"] == 7 and figures["acked"] > 1000, figures
    assert figures["isolated"] == "issuer/MUNI-77/", figures
    print(figures)


if __name__ == "__main__":
    cluster.need_binary()
    main()
