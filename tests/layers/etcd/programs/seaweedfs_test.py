#!/usr/bin/python3
"""SeaweedFS keeps its folders in the store. It writes, lists and deletes one of 10,100 files."""
# Takes about 60 s.

import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import subprocess

import cluster
import etcd_stores

WEED = etcd_stores.conda_program("seaweedfs", "weed")
FILES = [f"file{number:05}" for number in range(10_100)]
WRITERS = 16
FOLDER_KEYS = "seaweedfs./large"


class Filer(http.client.HTTPConnection):
    def __init__(self, port):
        super().__init__("127.0.0.1", port, timeout=120)

    def ask(self, method, path, status, body=None):
        self.request(method, path, body, {"Accept": "application/json"})
        response = self.getresponse()
        answer = response.read()
        assert response.status == status, f"{method} {path}: {response.status} {answer}"
        return answer

    def names(self, folder):
        names, page = [], {"ShouldDisplayLoadMore": True, "LastFileName": ""}
        while page["ShouldDisplayLoadMore"]:
            page = json.loads(self.ask(
                "GET", f"{folder}/?limit=1000&lastFileName={page['LastFileName']}", 200))
            names += [entry["FullPath"].rpartition("/")[2] for entry in page["Entries"] or []]
        return names


@contextlib.contextmanager
def running_weed(store, filer_port):
    """A master, a volume server and a filer. Small files lie in their entries, in the store."""
    directory = store.directory / "weed"
    directory.mkdir()
    (directory / "filer.toml").write_text(f"""[etcd]
        enabled = true
        servers = "{",".join(store.endpoints)}"
        key_prefix = "seaweedfs."
        timeout = "30s"
        """)
    grpc = {part: cluster.free_port() for part in ("master", "volume", "filer")}
    weed = cluster.Process("weed", store.directory, [
        "-logtostderr", "server", f"-dir={directory}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
        "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64", "-filer",
        f"-filer.port={filer_port}", f"-filer.localSocket={directory}/filer.sock",
        "-filer.saveToFilerLimit=1024", f"-master.port={cluster.free_port()}",
        f"-volume.port={cluster.free_port()}",
        *(f"-{part}.port.grpc={port}" for part, port in grpc.items())],
        program=WEED, wrapper=["env", f"--chdir={directory}", f"HOME={directory}"])
    try:
        with etcd_stores.running(weed):
            yield
    finally:
        for part, port in grpc.items():  # no option moves these
            pathlib.Path(f"/tmp/seaweedfs-{part}-grpc-{port}.sock").unlink(missing_ok=True)


def write(port, folder, names):
    with contextlib.closing(Filer(port)) as filer:
        for name in names:
            filer.ask("PUT", f"{folder}/{name}", 201, name)


def keys_of_folder(store):
    return json.loads(subprocess.check_output(
        ["etcdctl", "--endpoints", store.endpoints[0], "get", "--prefix", FOLDER_KEYS,
         "--limit=1", "--write-out=json"])).get("count", 0)


def check_folder(store, port):
    def serves():
        with contextlib.suppress(ConnectionError), contextlib.closing(Filer(port)) as filer:
            return filer.ask("GET", "/", 200)
    cluster.wait_until("the filer serves", serves, 90, 0.2)
    write(port, "/other", ["kept"])
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(lambda first: write(port, "/large", FILES[first::WRITERS]), range(WRITERS)))
    assert keys_of_folder(store) == len(FILES)
    with contextlib.closing(Filer(port)) as filer:
        assert filer.names("/large") == FILES
        assert filer.ask("GET", f"/large/{FILES[-1]}", 200).decode() == FILES[-1]
        filer.ask("DELETE", "/large?recursive=true", 204)
        assert keys_of_folder(store) == 0
        filer.ask("GET", f"/large/{FILES[-1]}", 404)
        assert filer.ask("GET", "/other/kept", 200) == b"kept"


def main():
    if not WEED:
        cluster.skip("weed is not installed; ./dev etcd-test fetches it with micromamba")
    port = cluster.free_port()
    with etcd_stores.start([FOLDER_KEYS, "seaweedfs./other"]) as store, running_weed(store, port):
        check_folder(store, port)


if __name__ == "__main__":
    main()
