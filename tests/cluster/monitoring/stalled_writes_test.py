#!/usr/bin/python3
"""A node that runs, is heard and leads every range, but takes no writes: status says why."""

# Takes about 10 s.

import contextlib
import os
import shutil
import subprocess

import cluster

DISK_BYTES = 96 << 20


def stalls(status):
    return {stall["cause"]: stall for stall in status["nodes"][0]["stalls"]}


def check(c, mount):
    assert stalls(c.status()) == {}
    ballast = os.path.join(mount, "ballast")
    with open(ballast, "wb") as file:  # a quarter of the disk is the reserve
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(mount).free - DISK_BYTES // 5)
    stall = stalls(c.wait_status("the full disk is named", stalls))["no_room"]
    assert stall["since_ms_ago"] >= 5000, stall
    code, out, _ = cluster.run(["admin", "status", "--check", "--placement", c.placement_address])
    assert code == 1 and stall["what"] in " ".join(out.split()), out
    os.remove(ballast)
    c.wait_status("it is healthy again", lambda status: status["healthy"])


def main():
    c = cluster.Cluster(nodes=1, ranges=2, node_options=["--min-free-bytes", 0])
    with contextlib.closing(c):
        mount = c.path(c.nodes[0].name)
        os.mkdir(mount)
        if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES},mode=700", "tmpfs",
                           mount], capture_output=True, check=False).returncode != 0:
            cluster.skip("a small disk cannot be mounted here: that needs root")
        try:
            c.start()
            check(c, mount)
        finally:
            subprocess.run(["umount", "-l", mount], check=True)


if __name__ == "__main__":
    cluster.need_binary()
    main()
