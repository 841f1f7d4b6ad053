"""examples/kubernetes/secrets.sh keeps the keys of all nodes. This test needs no container."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import cluster

SCRIPT = pathlib.Path(cluster.ROOT, "examples/kubernetes/secrets.sh")


def nodes_in_secret(*arguments):
    path = f"{os.path.dirname(cluster.BIN)}:{os.environ['PATH']}"
    text = subprocess.check_output([SCRIPT, *arguments], text=True, env={"PATH": path})
    return [int(number) for number in re.findall(r"node-(\d+)\.key:", text)]


def main():
    with tempfile.TemporaryDirectory() as pki:
        assert nodes_in_secret(pki) == [0, 1, 2]
        assert nodes_in_secret(pki, "6") == [0, 1, 2, 3, 4, 5]
        shutil.rmtree(f"{pki}/node-4")
        assert nodes_in_secret(pki) == [0, 1, 2, 3, 4, 5], "an added node was not renewed"
        shutil.rmtree(f"{pki}/node-5")
        assert nodes_in_secret(pki, "5") == nodes_in_secret(pki) == [0, 1, 2, 3, 4]
    print("ok: the number of nodes is remembered")


if __name__ == "__main__":
    main()
