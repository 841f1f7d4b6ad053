"""Helm and kubectl install, scale and upgrade the chart and its manifests in a real control plane.

No kubelet runs. The test reports the pods' states, and runs the jobs' commands on this machine."""
import base64
import json
import os
import pathlib
import subprocess
import tempfile
from typing import Any

import yaml

import cluster
import control_plane
import etcd_stores

ROOT = pathlib.Path(cluster.ROOT)
CHART = str(ROOT / "examples/helm")
MANIFESTS = str(ROOT / "examples/kubernetes")
RELEASE_WITHOUT_CHART = "48799125"
CONTROLLERS = "statefulset,deployment,disruption,job,garbagecollector,serviceaccount,pvc-protection"
EVERYTHING = """--set=routers.replicas=2,backup.keySecret=key,zones.names={a,b,c}
    --set=tls.certManager.enabled=true,tls.certManager.users={ada},podMonitor.enabled=true
    --set=prometheusRule.enabled=true,networkPolicy.enabled=true,nodes.storage.storageClass=fast
    --set=networkPolicy.ingress.grpc[0].podSelector.matchLabels.app=shop
    --set=nodes.tolerations[0].operator=Exists,nodes.nodeSelector.disk=ssd""".split()


class Plane(control_plane.ControlPlane):
    def _launch(self, name: str, arguments: list[str]) -> cluster.Process:
        if name == "kube-controller-manager":
            arguments = [*arguments, f"--controllers={CONTROLLERS}", "--leader-elect=false"]
        return super()._launch(name, arguments)


class Namespace:
    """A namespace at the `restricted` level, and the programs that work in it."""

    def __init__(self, plane: Plane, name: str) -> None:
        self.plane, self.name = plane, name
        self.directory = plane.store.directory / name
        self.directory.mkdir()
        self.core = f"/api/v1/namespaces/{name}"
        self.sets = f"/apis/apps/v1/namespaces/{name}/statefulsets"
        self.jobs = f"/apis/batch/v1/namespaces/{name}/jobs"
        plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": {
            f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}}})

    def start(self, *command: str) -> "subprocess.Popen[str]":
        process = subprocess.Popen(
            [*command, f"--namespace={self.name}"], text=True, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, env={"PATH": os.environ["PATH"], "HOME": str(self.directory),
                                           "KUBECONFIG": f"{self.directory.parent}/kubeconfig"})
        self.plane.callback(process.kill)
        return process

    def run(self, *command: str, code: int = 0) -> str:
        process = self.start(*command)
        text = process.communicate(timeout=120)[0]
        assert process.returncode == code and "PodSecurity" not in text, f"{command}: {text}"
        return text

    def upgrade(self, *options: str) -> str:
        return self.run("helm", "upgrade", "flotilla", CHART, *options)

    def pods(self, kind: str) -> dict[str, Any]:
        found = self.plane.call("GET", f"{self.core}/pods?labelSelector=app%3Dflotilla-{kind}")
        return {pod["metadata"]["name"]: pod for pod in found["items"]}

    def uids(self, kind: str, count: int) -> dict[str, str]:
        """Waits until that many pods exist."""
        def listed() -> dict[str, str]:
            found = {name: pod["metadata"]["uid"] for name, pod in self.pods(kind).items()}
            return found if len(found) == count else {}
        return dict(cluster.wait_until(f"{count} pods of {kind} exist", listed, 60, 0.2))

    def nodes(self) -> int:
        return int(self.plane.call("GET", f"{self.sets}/node")["spec"]["replicas"])

    def report(self, pod: str, started: bool = True, ready: bool = True) -> None:
        self.plane.call("PATCH", f"{self.core}/pods/{pod}/status", {"status": {
            "phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}],
            "containerStatuses": [{"name": pod.partition("-")[0], "started": started,
                                   "ready": ready}]}})

    def install(self, *options: str) -> pathlib.Path:
        """Returns the directory that stood for the first member's volume."""
        helm = self.start("helm", "install", "flotilla", CHART, *options)
        volume = pathlib.Path(tempfile.mkdtemp(dir=self.directory))

        def ended() -> bool:
            for name, pod in self.pods("init").items():
                if pod["status"]["phase"] == "Pending":
                    assert not self.pods("placement"), "--wait would wait for these first"
                    subprocess.run(pod["spec"]["containers"][0]["command"], cwd=volume, check=True)
                    self.plane.call("PATCH", f"{self.core}/pods/{name}/status",
                                    {"status": {"phase": "Succeeded"}})
            return helm.poll() is not None
        cluster.wait_until("the install ends", ended, 120, 0.2)
        text = helm.communicate()[0]
        assert helm.returncode == 0 and "PodSecurity" not in text, text
        return volume

    def start_restart_job(self) -> tuple["subprocess.Popen[bytes]", pathlib.Path]:
        """Runs its command with the rights of its account. Returns the process and its log."""
        job, = self.plane.call("GET", self.jobs)["items"]
        spec = job["spec"]["template"]["spec"]
        token = self.plane.call(
            "POST", f"{self.core}/serviceaccounts/{spec['serviceAccountName']}/token", {"spec": {}})
        (self.directory / "token").write_text(token["status"]["token"])
        (self.directory / "ca.crt").write_text(self.plane.certificate.read_text())
        log = self.directory / "restart.log"
        with log.open("w") as file:
            process = subprocess.Popen(spec["containers"][0]["command"], stdout=file, env={
                "PATH": os.environ["PATH"], "ACCOUNT_DIR": str(self.directory),
                "NAMESPACE": self.name, "KUBERNETES_SERVICE_HOST": "127.0.0.1",
                "KUBERNETES_SERVICE_PORT": str(self.plane.port), "PAUSE_SECONDS": "0.2"})
        self.plane.callback(process.kill)
        return process, log


def render(*options: str) -> list[Any]:
    text = subprocess.check_output(["helm", "template", "flotilla", CHART, *options],
                                   stderr=subprocess.DEVNULL)
    return [found for found in yaml.safe_load_all(text) if found]


def apply_old_manifests(space: Namespace) -> None:
    archive = subprocess.check_output(
        ["git", "-C", ROOT, "archive", f"{RELEASE_WITHOUT_CHART}:examples/kubernetes"])
    subprocess.run(["tar", "-x", "-C", space.directory], input=archive, check=True)
    space.run("kubectl", "apply", "-k", str(space.directory))


def the_manifests_never_lower_the_number_of_nodes(plane: Plane) -> None:
    """The first apply also creates the guard."""
    space = Namespace(plane, "manifests")
    apply_old_manifests(space)
    space.run("kubectl", "scale", "statefulset/node", "--replicas=6")
    pods = space.uids("node", 6)
    for options in [], [], ["--server-side", "--force-conflicts"]:
        refusal = space.run("kubectl", "apply", "-k", MANIFESTS, *options, code=1)
        assert "Set their number to 6" in refusal and space.nodes() == 6, refusal
    assert space.uids("node", 6) == pods
    space.run("kubectl", "scale", "statefulset/node", "--replicas=3")
    space.run("kubectl", "apply", "-k", MANIFESTS)
    plane.call("DELETE", "/apis/admissionregistration.k8s.io/v1/"
                         "validatingwebhookconfigurations/flotilla-nodes")


def the_chart_adopts_a_cluster_of_the_manifests(plane: Plane) -> None:
    space = Namespace(plane, "adopted")
    apply_old_manifests(space)
    space.run("kubectl", "scale", "statefulset/node", "--replicas=4")
    pods = space.uids("node", 4)
    assert not os.listdir(space.install("--take-ownership", "--server-side=false"))
    assert space.uids("node", 4) == pods and space.nodes() == 4


def only_the_first_install_consents_to_a_cluster(plane: Plane) -> None:
    assert "create-cluster" not in json.dumps(render(*EVERYTHING))
    space = Namespace(plane, "consent")
    assert os.listdir(space.install()) == ["create-cluster"]
    assert "create-cluster" not in space.run("helm", "get", "manifest", "flotilla")
    claims = space.pods("placement")["placement-0"]["spec"]["volumes"]
    assert claims[0]["persistentVolumeClaim"]["claimName"] == "data-placement-0"
    space.uids("node", 3)
    space.upgrade()
    space.run("helm", "rollback", "flotilla", "1")
    assert not space.pods("init")
    space.run("helm", "uninstall", "flotilla")
    space.run("kubectl", "delete", "pvc", *(f"data-placement-{i}" for i in range(3)))
    assert not os.listdir(space.install()), "the nodes' volumes are those of a cluster"


def a_lost_namespace_does_not_begin_anew(plane: Plane) -> None:
    space = Namespace(plane, "lost")
    space.install()
    space.uids("node", 3)
    space.run("kubectl", "delete", "statefulset,deployment,secret", "--all")
    space.run("kubectl", "delete", "pod", "--all", "--force")
    space.run("kubectl", "delete", "pvc", "--all")
    assert not os.listdir(space.install())
    assert "never uninstalled" in space.run("helm", "get", "notes", "flotilla")


def an_install_that_failed_can_be_repeated(plane: Plane) -> None:
    space = Namespace(plane, "repeated")
    space.run("helm", "install", "flotilla", CHART, "--timeout=1s", code=1)  # no pod runs
    space.run("helm", "uninstall", "flotilla")
    cluster.wait_until("the job's pod is gone", lambda: not space.pods("init"), 60, 0.2)
    assert os.listdir(space.install()) == ["create-cluster"]


def no_upgrade_or_rollback_drops_a_node(plane: Plane) -> None:
    space = Namespace(plane, "scaled")
    space.install()
    space.upgrade("--set=nodes.replicas=4")
    space.run("kubectl", "scale", "statefulset/node", "--replicas=6")
    pods = space.uids("node", 6)
    assert "keeps its 6 nodes" in space.upgrade("--set=image.tag=new,nodes.replicas=3")
    refusal = space.run("helm", "rollback", "flotilla", "1", "--force-conflicts", code=1)
    assert "Set their number to 6" in refusal, refusal
    assert space.uids("node", 6) == pods and space.nodes() == 6
    space.run("kubectl", "scale", "statefulset/node", "--replicas=5")
    space.upgrade("--set=nodes.replicas=5")
    assert space.nodes() == 5
    space.upgrade("--set=nodes.replicas=7", "--force-conflicts")
    assert space.nodes() == 7


def the_claims_tell_the_number_of_stopped_nodes(plane: Plane) -> None:
    space = Namespace(plane, "stopped")
    space.install()
    space.run("kubectl", "scale", "statefulset/node", "--replicas=6")
    space.uids("node", 6)
    space.run("helm", "uninstall", "flotilla")
    space.install()
    assert space.nodes() == 6
    space.run("kubectl", "scale", "statefulset/node", "--replicas=0")
    cluster.wait_until("the nodes are gone", lambda: not space.pods("node"), 60, 0.2)
    space.run("kubectl", "delete", "pvc", "data-node-5", "data-node-1")
    space.upgrade("--force-conflicts")
    assert space.nodes() == 5
    for pod, code in ("node-4", 0), ("backup-0", 1):
        for request in ["delete"], ["create", "--subresource=eviction"]:
            space.run("kubectl", "auth", "can-i", *request, f"pods/{pod}",
                      f"--as=system:serviceaccount:{space.name}:restart", code=code)


def helm_waits_until_the_servers_are_ready(plane: Plane) -> None:
    space = Namespace(plane, "awaited")
    helm = space.start("helm", "install", "flotilla", CHART, "--wait", "--wait-for-jobs",
                       "--set=init.enabled=false,backup.enabled=false,admin.replicas=0")
    pods = space.uids("node", 3) | space.uids("placement", 3)
    job_pod, = space.uids("restart", 1)
    space.report(job_pod)
    job, log = space.start_restart_job()

    def still_waits_for(kind: str) -> None:
        start = len(log.read_text())
        cluster.wait_until(f"the job waits; see {log}", lambda: job.poll() is not None or (
            log.read_text()[start:].count(f"pods of {kind} ") >= 3), 60, 0.2)
        assert job.poll() is None and helm.poll() is None

    still_waits_for("placement")
    for name in pods.keys() - {"node-2"}:
        space.report(name)
    still_waits_for("node")
    space.report("node-2")
    assert job.wait(60) == 0
    plane.call("PATCH", f"{space.core}/pods/{job_pod}/status", {"status": {"phase": "Succeeded"}})
    text = helm.communicate(timeout=120)[0]
    assert helm.returncode == 0, text
    assert "would replace the CA" in space.run(
        "helm", "upgrade", "flotilla", CHART, "--set=tls.certManager.enabled=true", code=1)


def restarts_keep_the_quorum_and_repair_first(plane: Plane) -> None:
    """The first pod of each kind is down. A rolling update would begin with the last one."""
    space = Namespace(plane, "restarted")
    space.install()
    kinds = ("node", "placement")

    def uids() -> dict[str, str]:
        return space.uids("node", 3) | space.uids("placement", 3)

    def restarted_once_the_job_waits(log: pathlib.Path, before: dict[str, str]) -> set[str]:
        start = len(log.read_text())
        cluster.wait_until(f"the job waits; see {log}", lambda: all(
            log.read_text()[start:].count(f"{kind}-2 waits") >= 3 for kind in kinds), 60, 0.2)
        return {name for name, uid in uids().items() if uid != before[name]}

    for name in uids():
        space.report(name, started=not name.endswith("-0"), ready=not name.endswith("-0"))
    for tag in "broken", "mended":
        before = uids()
        space.upgrade(f"--set=image.tag={tag}")
        job, log = space.start_restart_job()
        assert restarted_once_the_job_waits(log, before) == {"node-0", "placement-0"}
        if tag == "broken":
            job.kill()

    # A pod that runs, but is not ready, may be the second of a quorum.
    before = uids()
    for kind in kinds:
        space.report(f"{kind}-2", ready=False)
    assert not restarted_once_the_job_waits(log, before)

    for kind in kinds:
        space.report(f"{kind}-2")

    def finished() -> bool:
        for kind in kinds:
            new = [name for name, pod in space.pods(kind).items()
                   if pod["status"]["phase"] == "Pending"]
            assert len(new) <= 1, f"{new} are down together"
            for name in new:
                space.report(name)
        return job.poll() is not None
    cluster.wait_until("the job ends", finished, 120, 1)
    assert job.returncode == 0
    uids()
    assert {pod["spec"]["containers"][0]["image"] for kind in kinds
            for pod in space.pods(kind).values()} == {"flotilla:mended"}


def the_optional_resources_fit_their_schemas(plane: Plane) -> None:
    """Without the CRDs, only Kubernetes's own kinds are checked."""
    space, objects = Namespace(plane, "optional"), render(*EVERYTHING)
    rule, = (found for found in objects if found["kind"] == "PrometheusRule")
    assert rule["spec"] == yaml.safe_load((ROOT / "docs/monitoring/alerts.yml").read_text())
    if schemas := os.environ.get("CHART_SCHEMAS"):
        space.run("kubectl", "create", "-f", schemas)
        space.run("kubectl", "wait", "--for=condition=Established", "crd", "--all")
        space.install(*EVERYTHING)
    else:
        print("skipped: the CRDs; give --schemas")
        objects = [found for found in objects
                   if not found["apiVersion"].startswith(("cert-manager", "monitoring"))]
    file = space.directory / "objects.yaml"
    file.write_text(yaml.safe_dump_all(objects))
    Namespace(plane, "strict").run("kubectl", "create", "--validate=strict", "--dry-run=server",
                                   "-f", str(file))


def secrets_sh_has_what_the_chart_needs(plane: Plane) -> None:
    path = f"{os.path.dirname(cluster.BIN)}:{os.environ['PATH']}"
    printed = subprocess.check_output([f"{MANIFESTS}/secrets.sh", plane.store.directory / "pki"],
                                      env={"PATH": path}, stderr=subprocess.DEVNULL)
    secrets = {found["metadata"]["name"]: found["data"] for found in yaml.safe_load_all(printed)}
    assert {"router", "monitor"} <= secrets.keys()
    for found in render(*EVERYTHING, "--namespace=flotilla"):
        name = found["metadata"]["name"]
        if found["kind"] != "Certificate" or name in ("ca", "user-ada"):
            continue
        encoded = secrets[name]["tls.crt"] if name in secrets else secrets["node"][f"{name}.crt"]
        listed = subprocess.check_output(["openssl", "x509", "-noout", "-ext", "subjectAltName"],
                                         input=base64.b64decode(encoded)).decode()
        asked = {f"{form}:{value}" for form, key in (("URI", "uris"), ("DNS", "dnsNames"))
                 for value in found["spec"].get(key, [])}
        assert asked == set(listed.splitlines()[1].strip().split(", ")), (asked, listed)


def main() -> None:
    if not control_plane.program("kube-apiserver"):
        cluster.skip("kube-apiserver is not installed")
    with etcd_stores.start([]) as store, Plane(store) as plane:
        plane.start_api_server()
        plane.start_controller_manager()
        for step in (secrets_sh_has_what_the_chart_needs,
                     helm_waits_until_the_servers_are_ready,
                     the_claims_tell_the_number_of_stopped_nodes,
                     the_manifests_never_lower_the_number_of_nodes,
                     the_chart_adopts_a_cluster_of_the_manifests,
                     only_the_first_install_consents_to_a_cluster,
                     a_lost_namespace_does_not_begin_anew,
                     an_install_that_failed_can_be_repeated, no_upgrade_or_rollback_drops_a_node,
                     restarts_keep_the_quorum_and_repair_first,
                     the_optional_resources_fit_their_schemas):
            step(plane)
            print("ok:", step.__name__)


if __name__ == "__main__":
    main()
