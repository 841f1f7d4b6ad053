#!/usr/bin/python3
"""A node whose standard error is not read keeps serving, and ends when it is told to."""
# Takes about 3 s.

import contextlib
import os

import cluster


def fill(pipe):
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(pipe, b"\n")


def read_all(pipe):
    text = b""
    with contextlib.suppress(BlockingIOError):
        while True:
            text += os.read(pipe, 1 << 16)
    return text.decode()


def split_and_write(c, key):
    c.admin("range", "split", "--key", key)
    code, _, err = cluster.run(["put", key, "v", "--router", c.router_address])
    assert code == 0, err


def main():
    c = cluster.Cluster(nodes=1, ranges=1, secure=False)
    node = c.nodes[0]
    os.mkfifo(node.log_path)
    pipe = os.open(node.log_path, os.O_RDWR | os.O_NONBLOCK)
    node.log = lambda: read_all(pipe)
    with c:
        fill(pipe)
        split_and_write(c, "m")
        cluster.wait_until("the queued lines arrive", lambda: "range_split" in node.log())
        fill(pipe)
        split_and_write(c, "t")
        assert node.stop() == 0


if __name__ == "__main__":
    main()
