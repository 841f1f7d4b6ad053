"""A stand-in for the kubelet and the cluster's DNS, as far as the manifests use them."""
import base64
import os
import re
import shutil
import tempfile
import time

import containers
import manifests

DOMAIN = f"{manifests.NAMESPACE}.svc.cluster.local"


def expand(text, environment):
    return re.sub(r"\$\$|\$\((\w+)\)",
                  lambda match: environment.get(match[1], match[0]) if match[1] else "$", text)


def project_secret(directory, secret, mode):
    """Files of root and fsGroup, behind the link ..data, which an update replaces."""
    version = directory / tempfile.mkdtemp(prefix="..", dir=directory)
    version.chmod(0o2755)
    for key, value in secret["data"].items():
        (version / key).write_bytes(base64.b64decode(value))
        (version / key).chmod(mode | 0o440)
    (directory / "..new").symlink_to(version.name)
    (directory / "..new").replace(directory / "..data")
    for key in secret["data"].keys() - os.listdir(directory):
        (directory / key).symlink_to(f"..data/{key}")


class Pods:
    def __init__(self):
        self.network = containers.Network(
            f"search {DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n")
        self.workloads = manifests.specs("StatefulSet", "Deployment")
        self.services = manifests.specs("Service")
        self.running, self.claims, self.secrets, self.projections = {}, {}, {}, []

    def __getitem__(self, name):
        return self.running[name]

    def _workload(self, name):
        return self.workloads[name.partition("-")[0]]

    def _pod(self, name):
        return self._workload(name)["template"]["spec"]

    def _container(self, name):
        container, = self._pod(name)["containers"]
        return container

    def apply_secrets(self, directory):
        self.secrets = {found["metadata"]["name"]: found for found in manifests.secrets(directory)}
        for projection in self.projections:
            self._project(*projection)

    def _project(self, directory, source):
        project_secret(directory, self.secrets[source["secretName"]],
                       source.get("defaultMode", 0o644))

    def _volumes(self, name, group):
        volumes = {}
        for claim in self._workload(name).get("volumeClaimTemplates", []):
            if name not in self.claims:
                self.claims[name] = containers.new_directory(0o2775, group=group)
                (self.claims[name] / "lost+found").mkdir()
            volumes[claim["metadata"]["name"]] = self.claims[name]
        for volume in self._pod(name)["volumes"]:
            directory = containers.new_directory(0o2777, group=group)
            volumes[volume["name"]] = directory
            if "secret" in volume:
                directory.chmod(0o3777)
                self.projections.append((directory, volume["secret"]))
                self._project(directory, volume["secret"])
        return volumes

    def _environment(self, name, zone):
        fields = {"metadata.name": name, "metadata.namespace": manifests.NAMESPACE,
                  f"metadata.labels['{manifests.ZONE_LABEL}']": zone}
        environment = {}
        if self._pod(name).get("enableServiceLinks", True):
            environment = {f"{service.upper()}_SERVICE_PORT": "1" for service in self.services}
        for entry in self._container(name)["env"]:
            environment[entry["name"]] = (expand(entry["value"], environment) if "value" in entry
                                          else fields[entry["valueFrom"]["fieldRef"]["fieldPath"]])
        return environment

    def publish(self, name, ready):
        """A service with a virtual address is imitated by the addresses of its pods."""
        workload, names = self._workload(name), []
        labels = workload["template"]["metadata"]["labels"]
        for service, spec in self.services.items():
            selected = spec["selector"].items() <= labels.items()
            if selected and (ready or spec.get("publishNotReadyAddresses")):
                host = f"{name}." if service == workload.get("serviceName") else ""
                names.append(f"{host}{service}.{DOMAIN}")
        self.network.publish(self[name], names)

    def start(self, name, zone="", stale_dns=False):
        container, group = self._container(name), self._pod(name)["securityContext"]["fsGroup"]
        environment, volumes = self._environment(name, zone), self._volumes(name, group)
        command, arguments = ([expand(word, environment) for word in container.get(key, [])]
                              for key in ("command", "args"))
        mounts = [(volumes[at["name"]], at["mountPath"], "ro" if at.get("readOnly") else "rw")
                  for at in container["volumeMounts"]]
        memory_bytes = int(container["resources"]["limits"]["memory"].removesuffix("Gi")) << 30
        self.running[name] = containers.Container(self.network, containers.Spec(
            name, command, arguments, environment, mounts, memory_bytes, group))
        if not stale_dns:
            self.publish(name, ready=False)
        return self[name]

    def probe(self, name, kind):
        return self._container(name)[f"{kind}Probe"]["exec"]["command"]

    def wait_ready(self, *names):
        for name in names:
            for kind in ("startup", "liveness", "readiness"):
                self[name].wait_for_success(*self.probe(name, kind))
            self.publish(name, ready=True)

    def delete(self, name, stale_dns=False):
        """Returns the log. The pod must exit with 0 within its grace period."""
        deadline = time.monotonic() + self._pod(name)["terminationGracePeriodSeconds"]
        self.publish(name, ready=False)
        if hook := self._container(name).get("lifecycle", {}).get("preStop"):
            self[name].run(*hook["exec"]["command"])
        log = self[name].stop(deadline - time.monotonic())
        if not stale_dns:
            self.network.publish(self[name], [])
        return log

    def lose_volume(self, name):
        shutil.rmtree(self.claims.pop(name))
