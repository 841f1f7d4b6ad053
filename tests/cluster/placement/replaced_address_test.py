#!/usr/bin/python3
"""A new node at a lost node's address does not make the status say that the lost one runs."""
# Takes about 5 s.

import shutil

import cluster


def main():
    with cluster.Cluster(nodes=3, ranges=1) as c:
        lost, lost_id = c.nodes[2], c.node_id(2)
        lost.kill()
        shutil.rmtree(c.path(lost.name))
        lost.start()

        def is_missed(status):
            alive = {node["id"] for node in status["nodes"] if node["alive"]}
            return len(alive) == 3 and lost_id not in alive

        c.wait_status("placement hears the new node, and misses the lost one", is_missed)
        said = [each["what"] for each in c.status()["findings"] if each["node"] == lost_id]
        assert said == ["is silent"], said


if __name__ == "__main__":
    main()
