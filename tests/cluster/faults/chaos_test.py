#!/usr/bin/python3
"""A short seed of `./dev chaos` breaks no rule."""

# Takes about 60 s.
# Only in CI: it runs two clusters and their agents through several procedures.

import os
import sys

import cluster

sys.path.insert(0, os.path.join(cluster.ROOT, "bench", "chaos"))

import chaos  # noqa: E402

if __name__ == "__main__":
    sys.exit(chaos.main("--seed 1 --play undo_deletion archive go_back switch_over".split()))
