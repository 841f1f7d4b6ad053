#!/usr/bin/python3
"""Traefik takes its routes from the store, and follows their changes while each node dies once."""
# Takes about 20 s.

import http.client
import http.server
import subprocess
import threading

import cluster
import etcd_stores

TRAEFIK = etcd_stores.conda_program("traefik", "traefik")
ROUTERS = "traefik/http/routers"


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(204)
        self.end_headers()


def etcdctl(endpoint, *arguments):
    """etcd fails a write during an election, and these can be repeated."""
    cluster.wait_until(f"etcdctl succeeds with {arguments}", lambda: subprocess.run(
        ["etcdctl", "--endpoints", endpoint, *arguments], check=False).returncode == 0, 60, 0.2)


def add_route(endpoint, name):
    etcdctl(endpoint, "put", f"{ROUTERS}/{name}/service", "backend")
    etcdctl(endpoint, "put", f"{ROUTERS}/{name}/rule", f"Path(`/{name}`)")


def wait_status(port, name, status):
    def answers():
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        try:
            connection.request("GET", f"/{name}")
            return connection.getresponse().status == status
        except ConnectionRefusedError:
            return False
        finally:
            connection.close()
    cluster.wait_until(f"Traefik answers /{name} with {status}", answers, 60, 0.1)


def follow_routes(store, port):
    wait_status(port, "route0", 204)
    for index, server in enumerate(store.servers):
        old, new, alive = f"route{index}", f"route{index + 1}", store.endpoints[index - 1]
        wait_status(port, new, 404)
        server.kill()
        add_route(alive, new)
        wait_status(port, new, 204)
        store.restart(index)
        etcdctl(alive, "del", "--prefix", f"{ROUTERS}/{old}/")
        wait_status(port, old, 404)
        wait_status(port, new, 204)


def main():
    if not TRAEFIK:
        cluster.skip("traefik is not installed; ./dev etcd-test fetches it with micromamba")
    backend = http.server.ThreadingHTTPServer(("127.0.0.1", cluster.free_port()), Backend)
    threading.Thread(target=backend.serve_forever, daemon=True).start()
    with etcd_stores.start([f"{ROUTERS}/route2", "traefik/http/services/"]) as store:
        etcdctl(store.endpoints[0], "put",
                "traefik/http/services/backend/loadbalancer/servers/0/url",
                f"http://127.0.0.1:{backend.server_port}")
        add_route(store.endpoints[0], "route0")
        port, config = cluster.free_port(), store.directory / "traefik.toml"
        # A file that is named takes the place of the machine's, and of all other settings.
        config.write_text(f"""
            global = {{checkNewVersion = false, sendAnonymousUsage = false}}
            entryPoints.web.address = "127.0.0.1:{port}"
            providers.providersThrottleDuration = "100ms"
            providers.etcd.endpoints = {store.endpoints}""")
        with etcd_stores.running(cluster.Process(
                "traefik", store.directory, [f"--configFile={config}"], program=TRAEFIK)):
            follow_routes(store, port)


if __name__ == "__main__":
    main()
