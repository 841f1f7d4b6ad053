#!/usr/bin/python3
"""The story of the README plays to its end, and its last line has the three zeros."""

# Takes about 60 s.

import json
import os
import subprocess

import cluster


def main():
    story = os.path.join(cluster.ROOT, "bench", "story.py")
    done = subprocess.run([story, "--nodes", "5", "--story", "--rate", "100"], text=True,
                          stdout=subprocess.PIPE, check=False)
    assert done.returncode == 0, done.stdout
    figures = json.loads(done.stdout)
    cluster.expect_clean(figures)
    assert figures["chapters"] == 7 and figures["acked"] > 1000, figures
    print(done.stdout)


if __name__ == "__main__":
    cluster.need_binary()
    main()
