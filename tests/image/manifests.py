"""The objects of examples/kubernetes."""
import os
import pathlib

import yaml

import cluster
import containers

DIRECTORY = pathlib.Path(cluster.ROOT, "examples/kubernetes")
NAMESPACE = "flotilla"
ZONE_LABEL = "topology.kubernetes.io/zone"


def documents():
    """The text of each object, the namespace first."""
    files = yaml.safe_load((DIRECTORY / "kustomization.yaml").read_text())["resources"]
    return [text for name in ["namespace.yaml", *files]
            for text in (DIRECTORY / name).read_text().split("\n---\n")]


def specs(*kinds):
    return {found["metadata"]["name"]: found["spec"]
            for found in map(yaml.safe_load, documents()) if found["kind"] in kinds}


def secrets(directory):
    path = f"{os.path.dirname(cluster.BIN)}:{os.environ['PATH']}"
    return list(yaml.safe_load_all(
        containers.output(DIRECTORY / "secrets.sh", directory, env={"PATH": path})))
