"""nginx, HAProxy and Traefik on loopback, with the settings of docs/proxies.md."""

import os
import pathlib
import re
import shlex
import shutil
import socket
import tempfile

import cluster

KINDS = "nginx", "haproxy", "traefik"
PAGE = pathlib.Path(cluster.ROOT, "docs/proxies.md").read_text()
NGINX_FOLDERS = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"


def block(language):
    return re.search(rf"```{language}\n(.*?)```", PAGE, re.DOTALL)[1]


def replaced(text, changes):
    for old, new in changes.items():
        assert old in text, f"docs/proxies.md no longer has {old!r}"
        text = text.replace(old, new)
    return text


def with_probes(server):
    """Gives a server that has not been started an HTTP port."""
    server.http_port = cluster.free_port()
    server.arguments += ["--http-listen", f"127.0.0.1:{server.http_port}"]
    return server


class Proxy:
    """It stands in front of two servers. `changes` replace parts of the page's settings."""

    def __init__(self, kind, directory, servers, changes=None):
        self.kind, self.port = kind, cluster.free_port()
        self.address = f"127.0.0.1:{self.port}"
        directory = tempfile.mkdtemp(dir=directory)
        self.file = pathlib.Path(directory, "routes.yaml" if kind == "traefik" else "settings")
        text = replaced(block("yaml" if kind == "traefik" else kind), changes or {})
        for name, server in zip(("db1:7000", "db2:7000"), servers, strict=True):
            text = text.replace(f"{name} port 7080", f"{name} port {server.http_port}")
            text = replaced(text, {name: f"127.0.0.1:{server.port}"})
        listening = {"0.0.0.0:7000": self.address}
        if kind == "traefik":
            command = replaced(block("sh"), {**listening, "routes.yaml": str(self.file), "\\": ""})
            arguments = [*shlex.split(command)[1:], "--global.checkNewVersion=false",
                         "--global.sendAnonymousUsage=false"]
        elif kind == "haproxy":
            text, arguments = replaced(text, listening), ["-db", "-f", self.file]
        else:
            folders = "".join(f"{name}_temp_path {directory}/{name};" for name in NGINX_FOLDERS)
            text = replaced(text, {**listening, "http {": "http { access_log off; " + folders})
            arguments = ["-e", "stderr", "-c", self.file, "-g",
                         f"daemon off; master_process off; pid {directory}/pid;"]
        self.settings = text
        self.write(text)
        self.process = cluster.Process(kind, directory, arguments, program=shutil.which(kind))

    def write(self, settings):
        draft = self.file.with_suffix(".new")
        draft.write_text(settings)
        os.replace(draft, self.file)

    def start(self):
        def listens():
            assert self.process.running(), self.process.tail()
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0
        self.process.launch()
        cluster.wait_until(f"{self.kind} listens", listens)

    def restart(self):
        self.process.kill()
        self.start()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        if self.process.child:
            self.process.kill()
