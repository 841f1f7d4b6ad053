"""kube-apiserver and kube-controller-manager on loopback, and a small client for them."""
import contextlib
import http.client
import json
import secrets
import ssl
import subprocess
from collections.abc import Sequence
from typing import Any

import cluster
import etcd_stores

COMPACTION_INTERVAL_S = 10
EVENT_TTL_S = 10
TEST_OPTIONS = (
    f"--event-ttl={EVENT_TTL_S}s", f"--etcd-compaction-interval={COMPACTION_INTERVAL_S}s",
    # Lists and watches of Secrets then reach the store; those of ConfigMaps use the cache.
    "--watch-cache-sizes=secrets#0")
CONTROLLERS = "deployment,replicaset,garbagecollector,namespace,serviceaccount"


def program(name: str) -> str | None:
    return etcd_stores.conda_program("kubernetes", name)


class ControlPlane(contextlib.ExitStack):
    """Its processes end when the context does."""

    def __init__(self, store: etcd_stores.Store) -> None:
        super().__init__()
        self.store = store
        self.port = cluster.free_port()
        self.token = secrets.token_hex(16)
        self.key = store.directory / "kubernetes.key"
        self.certificate = store.directory / "kubernetes.crt"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=kubernetes", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-keyout", self.key, "-out",
                        self.certificate], check=True, capture_output=True)
        self.tls = ssl.create_default_context(cafile=self.certificate)

    def _launch(self, name: str, arguments: list[str]) -> cluster.Process:
        return self.enter_context(etcd_stores.running(
            cluster.Process(name, self.store.directory, arguments, program=program(name))))

    def start_api_server(self, options: Sequence[str] = TEST_OPTIONS, timeout_s: int = 120) -> None:
        tokens = self.store.directory / "tokens.csv"
        tokens.write_text(f"{self.token},admin,1,system:masters\n")
        server = self._launch("kube-apiserver", [
            "--etcd-servers=" + ",".join(f"http://{at}" for at in self.store.endpoints),
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            f"--secure-port={self.port}", "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.0.0.0/24", f"--tls-cert-file={self.certificate}",
            f"--tls-private-key-file={self.key}", f"--token-auth-file={tokens}",
            f"--service-account-key-file={self.certificate}",
            f"--service-account-signing-key-file={self.key}",
            f"--service-account-issuer=https://127.0.0.1:{self.port}",
            "--authorization-mode=RBAC", *options])

        def ready() -> bool:
            assert server.running(), "kube-apiserver has ended"
            try:
                return self.attempt("GET", "/readyz")[0] == 200
            except OSError:
                return False
        cluster.wait_until("kube-apiserver is ready", ready, timeout_s, 0.5)

    def start_controller_manager(self) -> None:
        config = self.store.directory / "kubeconfig"
        config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "local",
            "clusters": [{"name": "local", "cluster": {
                "server": f"https://127.0.0.1:{self.port}",
                "certificate-authority": str(self.certificate)}}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "local", "context": {"cluster": "local", "user": "admin"}}]}))
        self._launch("kube-controller-manager",
                     [f"--kubeconfig={config}", "--secure-port=0", f"--controllers={CONTROLLERS}"])

    def connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=90, context=self.tls)

    def send(self, method: str, path: str, body: object = None,
             kept: http.client.HTTPSConnection | None = None) -> http.client.HTTPResponse:
        """Over the `kept` connection, or a new one that is closed with the response."""
        connection = kept or self.connect()
        connection.request(method, path, None if body is None else json.dumps(body), {
            "Authorization": f"Bearer {self.token}",
            "Connection": "keep-alive" if kept else "close",
            "Content-Type": "application/" + ("merge-patch+json" if method == "PATCH" else "json")})
        return connection.getresponse()

    def attempt(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """The status and the body of the answer."""
        with self.send(method, path, body) as response:
            is_json = response.getheader("Content-Type") == "application/json"
            return response.status, json.load(response) if is_json else response.read()

    def call(self, method: str, path: str, body: object = None) -> Any:
        """The body of the answer, which must be a success."""
        status, answer = self.attempt(method, path, body)
        assert status < 300, f"{method} {path}: {status} {answer}"
        return answer
