"""The life of a cluster in the pods of examples/kubernetes, as docs/containers.md describes it."""
import json
import os
import re
import shutil

import cluster
import containers
from pods import Pods

MEMBERS = ["placement-0", "placement-1", "placement-2"]
ZONES = {"node-0": "a", "node-1": "b", "node-2": ""}
PKI = containers.new_directory(0o700)
WAITING = "Waiting for a cluster to join"


def flotilla(pods, line):
    return pods["admin"].run("flotilla", *line.split())


def wait_healthy(pods):
    """Returns the status, once three nodes and three members have caught up."""
    def healthy():
        answers = [pods["admin"].attempt("flotilla", "admin", *words, "--json")
                   for words in (["status"], ["members", "list"])]
        (containers.LOGS / "status.log").write_text("".join(a.stdout + a.stderr for a in answers))
        if any(answer.returncode for answer in answers):
            return None
        status, group = (json.loads(answer.stdout) for answer in answers)
        servers = [(server.get("wanted_state") or server["role"], server["behind_entries"])
                   for server in status["nodes"] + group["members"] if server["alive"]]
        return status["healthy"] and servers == [("up", 0)] * 3 + [("voter", 0)] * 3 and status
    return cluster.wait_until("the cluster is healthy; see status.log", healthy, 90, 0.5)


def pods_wait_until_the_cluster_is_created(pods):
    pods.apply_secrets(PKI)
    for name in ["admin", *ZONES, *MEMBERS]:
        pods.start(name, ZONES.get(name, ""))
    for name in MEMBERS:
        pods[name].wait_for_log(WAITING)
    pods["node-0"].wait_for_success(*pods.probe("node-0", "liveness"))
    unready = pods["node-0"].attempt(*pods.probe("node-0", "readiness"))
    assert unready.returncode != 0 and "starting" in unready.stdout, unready
    pods["placement-0"].run("touch", "create-cluster")
    pods.wait_ready(*MEMBERS, *ZONES)
    wait_healthy(pods)
    flotilla(pods, "put greeting hello")


def the_backup_has_its_user_from_the_start(pods):
    backup = pods.start("backup-0")
    backup.wait_for_log("restorable")
    containers.check_backup(backup, backup.spec.entrypoint[-1])
    pods.delete("backup-0")


def the_services_have_certificates_for_all_their_names(pods):
    certs = "/etc/flotilla/certs"
    for rest in "", ".flotilla", ".flotilla.svc", ".flotilla.svc.cluster.local":
        containers.check_console(pods["admin"], f"console{rest}:8001", certs)
        for name in "flotilla", "node-1.node":
            pods["admin"].run("curl", "--silent", "--show-error", "--fail", "--cacert",
                              f"{certs}/ca.crt", "--cert", f"{certs}/tls.crt", "--key",
                              f"{certs}/tls.key", f"https://{name}{rest}:8001/healthz")


def a_node_is_process_1_and_not_root(pods):
    status = pods["node-0"].run("cat", "/proc/1/status")
    assert "Name:\tflotilla\n" in status and re.search(r"Uid:\t[1-9]", status), status


def a_node_takes_its_budget_from_the_limit(pods):
    machine_bytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    budget = min(pods["node-0"].spec.memory_bytes // 2, machine_bytes // 4)
    pods["node-0"].wait_for_log(f" memory_bytes={budget} ")


def zones_come_from_labels_or_by_command(pods):
    flotilla(pods, "admin node label node-2 zone=c")
    pods.delete("node-2")
    pods.start("node-2")
    pods.wait_ready("node-2")
    labels = {node["name"]: node["labels"] for node in wait_healthy(pods)["nodes"]}
    assert labels == {"node-0": "zone=a", "node-1": "zone=b", "node-2": "zone=c"}, labels


def a_node_drains_and_returns_at_another_address(pods):
    flotilla(pods, "admin range transfer-leader --range 1 --to-node node-0")
    flotilla(pods, "bench hot-issuer --count 500 --ledger ledger")
    log = pods.delete("node-0", stale_dns=True)
    assert re.search(r"drained .*leaders_kept=0", log), log
    pods.start("node-0", "a", stale_dns=True)
    pods["node-0"].wait_for_success(*pods.probe("node-0", "readiness"))
    flotilla(pods, "put missed yes")
    pods.wait_ready("node-0")
    wait_healthy(pods)
    flotilla(pods, "admin range transfer-leader --range 1 --to-node node-0")
    assert flotilla(pods, "get missed").strip() == "yes"


def a_changed_secret_needs_no_restart(pods):
    for name in ("node-1", "placement"):
        shutil.rmtree(PKI / name)
    pods.apply_secrets(PKI)
    for name in ("node-1", *MEMBERS):
        pods[name].wait_for_log("tls_reloaded")


def the_first_member_returns_at_another_address(pods):
    pods.delete("placement-0")
    pods.start("placement-0")
    pods.wait_ready("placement-0")
    wait_healthy(pods)


def the_first_member_creates_no_second_cluster(pods):
    """Not even if it has lost its volume while no other member runs, and is told to."""
    cluster_id = wait_healthy(pods)["cluster_id"]
    for name in MEMBERS:
        pods.delete(name)
    pods.lose_volume("placement-0")
    pods.start("placement-0").wait_for_log("placement_waiting")  # now it handles SIGTERM
    pods["placement-0"].run("touch", "create-cluster")
    pods.delete("placement-0")
    for name in MEMBERS:
        pods.start(name)
    pods.wait_ready(*MEMBERS)
    assert wait_healthy(pods)["cluster_id"] == cluster_id


def a_node_without_its_volume_returns_under_a_new_name(pods):
    pods.delete("node-1")
    pods.lose_volume("node-1")
    pods.start("node-1", "b").wait_for_log("is not this node's")
    pods["node-1"].wait(code=1)
    containers.output(cluster.BIN, "cert", "revoke", "node-1", "--ca-dir=ca", cwd=PKI)
    shutil.rmtree(PKI / "node-1")
    containers.output(cluster.BIN, "cert", "create-node", "node:node-1b", "--ca-dir=ca",
                      "--certs-dir=node-1", cwd=PKI)
    pods.apply_secrets(PKI)
    pods["node-0"].wait_for_log("tls_reloaded")  # its first revocation list
    pods.start("node-1", "b")
    pods.wait_ready("node-1")
    flotilla(pods, "admin node remove node-1")
    flotilla(pods, "admin node forget node-1 --yes")
    wait_healthy(pods)


def placement_is_restored_from_a_backup(pods):
    flotilla(pods, "placement --backup backup")
    backup = pods["admin"].run("base64", "backup")
    for name in MEMBERS:
        pods.delete(name)
        pods.lose_volume(name)
    for name in MEMBERS:
        pods.start(name)
    pods["placement-0"].run("sh", "-ec", 'echo "$0" | base64 -d >backup', backup)
    pods["placement-0"].run(
        "sh", "-c",
        "flotilla placement --restore backup --data-dir restored && mv -T restored data")
    pods.wait_ready(*MEMBERS, *ZONES)
    wait_healthy(pods)


def no_write_was_lost(pods):
    assert flotilla(pods, "get greeting").strip() == "hello"
    flotilla(pods, "bench verify --ledger ledger")
    flotilla(pods, "admin check")


def main():
    pods = Pods()
    for step in (pods_wait_until_the_cluster_is_created, the_backup_has_its_user_from_the_start,
                 the_services_have_certificates_for_all_their_names,
                 a_node_is_process_1_and_not_root,
                 a_node_takes_its_budget_from_the_limit, zones_come_from_labels_or_by_command,
                 a_node_drains_and_returns_at_another_address, a_changed_secret_needs_no_restart,
                 the_first_member_returns_at_another_address,
                 the_first_member_creates_no_second_cluster,
                 a_node_without_its_volume_returns_under_a_new_name,
                 placement_is_restored_from_a_backup, no_write_was_lost):
        step(pods)
        print("ok:", step.__name__)


if __name__ == "__main__":
    main()
