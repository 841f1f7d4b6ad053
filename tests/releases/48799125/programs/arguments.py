"""Gives addresses and flags as they come from a configuration."""

import os
import re

import flotilla

port = os.environ["FLOTILLA_ROUTER"].rpartition(":")[2]
for host in "dns:localhost", "dns:127.0.0.1", "ipv4:127.0.0.1", "ipv6:[::ffff:127.0.0.1]":
    with flotilla.Client(f"{host}:{port}", insecure=True) as db:
        print(host, db.get("absent"))
for flag in "y", "T", "true\n", "", 2, b"1", ["--insecure"], re.match("dev", "dev"):
    with flotilla.Client(insecure=flag) as db, db.lease(60, keep_alive=flag) as lease:
        print(bool(flag), lease.alive)
