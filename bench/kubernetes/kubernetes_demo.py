#!/usr/bin/python3
"""Runs Kubernetes' API server and controller manager on three Flotilla nodes, kills the nodes in
turn, and verifies lists and watches. Ends with one line of JSON if all was right."""
# Takes about 60 s.
import argparse
import json
import signal
import sys
import time

import cluster
import control_plane
import etcd_stores
from control_plane import ControlPlane
from watched_load import NAMESPACES, WatchedLoad

RESOURCES = ["configmaps", "secrets"]
SPLIT_KEYS = [f"/registry/{resource}/{name}" for resource in RESOURCES for name in NAMESPACES] + [
    f"/registry/{resource}/" for resource in
    ("deployments", "events", "leases", "namespaces", "pods", "replicasets", "serviceaccounts")]
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
EVENTS = "/api/v1/namespaces/default/events"
BEGAN = time.monotonic()


def say(text: str) -> None:
    print(f"{time.monotonic() - BEGAN:5.1f} s  {text}", file=sys.stderr, flush=True)


def wait_pods(plane: ControlPlane, count: int) -> None:
    cluster.wait_until(f"there are {count} Pods", lambda: len(
        plane.call("GET", "/api/v1/namespaces/default/pods")["items"]) == count, 90, 0.3)


def populate(plane: ControlPlane) -> None:
    for name in NAMESPACES:
        plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
    labels = {"app": "web"}
    plane.call("POST", DEPLOYMENTS, {"metadata": {"name": "web"}, "spec": {
        "replicas": 1, "selector": {"matchLabels": labels}, "template": {
            "metadata": {"labels": labels},
            "spec": {"containers": [{"name": "web", "image": "never-pulled"}]}}}})
    plane.call("POST", "/api/v1/namespaces/default/configmaps",
               {"metadata": {"name": "largest"}, "data": {"a": "x" * (1 << 20)}})
    wait_pods(plane, 1)
    plane.call("POST", EVENTS, {"metadata": {"name": "brief"},
                                "involvedObject": {"namespace": "default"}})


def lose_node(plane: ControlPlane, loads: list[WatchedLoad], index: int, pods: int) -> None:
    plane.store.servers[index].kill()
    say(f"Killed node {index + 1}.")
    for load in loads:
        load.wait_progress()
        load.check_paged_list()
    plane.call("PATCH", f"{DEPLOYMENTS}/web", {"spec": {"replicas": pods}})
    wait_pods(plane, pods)
    say(f"Without it, paged lists match the watches, and the Deployment grew to {pods} Pods.")
    plane.store.restart(index)
    for load in loads:
        load.wait_progress()


def check_clean_up(plane: ControlPlane, old_version: int) -> None:
    plane.call("DELETE", f"{DEPLOYMENTS}/web")
    wait_pods(plane, 0)
    say("Deleted the Deployment; the garbage collector removed its Pods.")
    cluster.wait_until("the Event expires",
                       lambda: plane.attempt("GET", f"{EVENTS}/brief")[0] == 404, 90, 0.5)
    say("An Event expired with its lease.")
    old_list = f"/api/v1/secrets?resourceVersionMatch=Exact&resourceVersion={old_version}"
    cluster.wait_until("the history is compacted",
                       lambda: plane.attempt("GET", old_list)[0] == 410, 90, 0.5)
    say("Kubernetes compacted the history; a list at an old version answers 410 Gone.")


def run(plane: ControlPlane, kills: int) -> dict[str, object]:
    say(f"Three nodes hold /registry/ in {len(SPLIT_KEYS) + 1} ranges. Starting kube-apiserver.")
    plane.start_api_server()
    version = plane.call("GET", "/version")["gitVersion"]
    say(f"Kubernetes {version} is ready. Starting its controller manager.")
    plane.start_controller_manager()
    populate(plane)
    say("A Deployment has its Pod. Creating, patching and deleting ConfigMaps and Secrets.")
    loads = [WatchedLoad(plane, resource) for resource in RESOURCES]
    for load in loads:
        load.wait_progress()
    for kill in range(kills):
        lose_node(plane, loads, kill % etcd_stores.SERVERS, pods=kill + 2)
    for load in loads:
        load.finish()
    say("The watches reported every write once, and in order.")
    check_clean_up(plane, loads[-1].first_version)
    return {"kubernetes": version, "kills": kills,
            "writes": sum(len(load.written) for load in loads),
            "events": sum(len(load.seen) for load in loads),
            "writes_repeated": sum(len(load.repeated) for load in loads)}


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev demo --kubernetes", description=__doc__)
    parser.add_argument("--kubernetes", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--kills", type=int, default=3, help="how often a node is killed")
    kills = parser.parse_args().kills
    if not 0 <= kills <= 30:
        parser.error("--kills takes a number from 0 to 30")
    if not all(map(control_plane.program, ("kube-apiserver", "kube-controller-manager"))):
        cluster.skip("put kube-apiserver and kube-controller-manager on the PATH, or install "
                     "micromamba, with which ./dev fetches them")
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    with etcd_stores.start(SPLIT_KEYS) as store, ControlPlane(store) as plane:
        print(json.dumps(run(plane, kills)))


if __name__ == "__main__":
    main()
