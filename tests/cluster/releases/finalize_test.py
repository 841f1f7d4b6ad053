#!/usr/bin/python3
"""A new cluster is final, and `flotilla admin upgrade` is guarded and audited. Upgrades themselves
need a release to come from: tests/upgrade/ has those."""

# Takes about 5 s.

import json
import pathlib

from cluster import Cluster, run, wait_until


def main():
    c = Cluster(nodes=1, ranges=1, secure=True)
    c.placement.arguments += ["--audit-log", c.path("audit")]

    def as_ada(command):
        return run(["admin", "upgrade", command, "--placement", c.placement_address,
                    "--certs-dir", c.certs("ada")])

    def audited(file, **fields):
        lines = pathlib.Path(c.path(file)).read_text().split("\n")[:-1]
        return any(fields.items() <= json.loads(line).items() for line in lines)

    with c:
        status = c.admin("upgrade", "status")
        assert status["finalized"] and status["cluster_version"] >= 6, status
        assert [node["newest_version"] for node in status["nodes"]] == [status["cluster_version"]]
        assert c.status()["nodes"][0]["version"] == run(["version"])[1].split()[1]

        c.admin("user", "add", "ada")
        c.issue("ada", "user:ada")
        wait_until("status is refused", lambda: "permission monitor" in as_ada("status")[2])
        c.admin("user", "grant", "ada", "monitor")
        wait_until("status is told", lambda: "finalized" in as_ada("status")[1])
        code, _, err = as_ada("finalize")
        assert code == 1 and "needs the permission admin" in err, err
        assert c.admin("upgrade", "finalize")["finalized"]
        wait_until("both are audited", lambda: audited(
            "audit", kind="refusal", principal="user:ada", action="upgrade finalize") and audited(
            "audit.admin", principal="user:root", action="upgrade finalize"))


if __name__ == "__main__":
    main()
