#!/usr/bin/python3
"""npm's etcd3, unchanged: node/client.js has the checks."""

import os
import pathlib
import subprocess

import cluster
import etcd_stores

MODULES = pathlib.Path(cluster.ROOT, "build/etcd-test/node/node_modules")

if not (MODULES / "etcd3").exists():
    cluster.skip("npm's etcd3 is not installed; ./dev etcd-test installs it")
with etcd_stores.start(["/bank/b", "/kv/b"]) as store:
    subprocess.run(["node", pathlib.Path(__file__).parent / "node/client.js", *store.endpoints],
                   env={**os.environ, "NODE_PATH": str(MODULES)}, timeout=120, check=True)
