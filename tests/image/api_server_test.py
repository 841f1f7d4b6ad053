"""A real control plane accepts the manifests, admits and places their pods, and keeps the budgets.

No kubelet runs: the machines are only objects, and the test reports the pods as ready."""
import contextlib
import json

import yaml

import cluster
import control_plane
import etcd_stores
import manifests

PODS = f"/api/v1/namespaces/{manifests.NAMESPACE}/pods"
MACHINES = {"a1": "a", "a2": "a", "a3": "a", "b1": "b", "c1": "c"}
MORE_OPTIONS = {
    "kube-apiserver": ["--feature-gates=PodTopologyLabelsAdmission=true",
                       "--disable-admission-plugins=TaintNodesByCondition"],
    "kube-controller-manager": ["--controllers=statefulset,disruption,persistentvolume-binder",
                                "--leader-elect=false"]}


class Plane(control_plane.ControlPlane):
    def _launch(self, name, arguments):
        return super()._launch(name, arguments + MORE_OPTIONS.get(name, []))

    def start_scheduler(self):
        self._launch("kube-scheduler", [f"--kubeconfig={self.store.directory}/kubeconfig",
                                        "--secure-port=0", "--leader-elect=false"])

    def objection_to(self, text):
        """Creates an object from its YAML, and returns the error or the warning, if any."""
        found = yaml.safe_load(text)
        path = ("/apis/" if "/" in found["apiVersion"] else "/api/") + found["apiVersion"]
        if found["kind"] not in ("Namespace", "ValidatingWebhookConfiguration"):
            path += f"/namespaces/{manifests.NAMESPACE}"
        with contextlib.closing(self.connect()) as connection:
            connection.request(
                "POST", f"{path}/{found['kind'].lower()}s?fieldValidation=Strict", text,
                {"Authorization": f"Bearer {self.token}", "Content-Type": "application/yaml"})
            answer = connection.getresponse()
            return answer.getheader("Warning", "") if answer.status == 201 else str(answer.read())


def add_machines_and_volumes(plane):
    for name, zone in MACHINES.items():
        plane.call("POST", "/api/v1/nodes", {
            "metadata": {"name": name,
                         "labels": {manifests.ZONE_LABEL: zone, "kubernetes.io/hostname": name}},
            "status": {"capacity": {"cpu": "4", "memory": "16Gi", "pods": "10"}}})
    for number in range(7):
        plane.call("POST", "/api/v1/persistentvolumes", {
            "metadata": {"name": f"volume-{number}"},
            "spec": {"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"],
                     "hostPath": {"path": "/unused"}}})


def the_manifests_are_accepted_without_a_warning(plane):
    secrets = manifests.secrets(plane.store.directory / "pki")
    for text in [*manifests.documents(), *map(json.dumps, secrets)]:
        objection = plane.objection_to(text)
        assert not objection, objection


def pods_are_spread_and_learn_their_zones(plane):
    def placed():
        pods = [pod for pod in plane.call("GET", PODS)["items"] if "nodeName" in pod["spec"]]
        return len(pods) == 8 and pods
    labels = [pod["metadata"]["labels"]
              for pod in cluster.wait_until("all pods have a machine", placed, 180, 1)]
    for app in ("flotilla-node", "flotilla-placement"):
        zones = {found.get(manifests.ZONE_LABEL) for found in labels if found["app"] == app}
        assert zones == set(MACHINES.values()), labels


def a_wrong_pod_is_refused(plane):
    for field, objection in (("hostPID", "restricted"), ("misspelled", "unknown field")):
        spec = {**manifests.specs("Deployment")["admin"]["template"]["spec"], field: True}
        assert objection in plane.objection_to(json.dumps(
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "wrong"}, "spec": spec}))


def only_one_pod_of_a_kind_is_evicted(plane):
    def evict(name):
        return plane.attempt("POST", f"{PODS}/{name}/eviction", {
            "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})[0]
    for kind in manifests.specs("PodDisruptionBudget"):
        for number in range(manifests.specs("StatefulSet")[kind]["replicas"]):
            plane.call("PATCH", f"{PODS}/{kind}-{number}/status", {"status": {
                "phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}})
        cluster.wait_until("one is evicted", lambda: evict(f"{kind}-0") == 201, 60, 0.5)
        assert evict(f"{kind}-1") == 429


def main():
    if not control_plane.program("kube-apiserver"):
        cluster.skip("kube-apiserver is not installed")
    with etcd_stores.start([]) as store, Plane(store) as plane:
        plane.start_api_server()
        add_machines_and_volumes(plane)
        plane.start_controller_manager()
        plane.start_scheduler()
        for step in (the_manifests_are_accepted_without_a_warning,
                     pods_are_spread_and_learn_their_zones, a_wrong_pod_is_refused,
                     only_one_pod_of_a_kind_is_evicted):
            step(plane)
            print("ok:", step.__name__)


if __name__ == "__main__":
    main()
