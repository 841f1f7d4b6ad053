"""The HTTP port of a test's process: where it is, and stock clients for it."""

import collections
import contextlib
import ctypes
import http.client
import os
import re
import shutil
import socket
import ssl
import unittest

from cluster import wait_until

CONNECTIONS_MAX = 64
LISTEN = ["--http-listen", "127.0.0.1:0"]
EVERYWHERE = {f"{kind}_options": LISTEN for kind in ("placement", "node", "router")}  # for Cluster

Answer = collections.namedtuple("Answer", "status text headers")


def port_of(process):
    """As the process has logged it last."""
    return int(wait_until(f"{process.name} serves HTTP", lambda: re.findall(
        r"http_listening url=\S+:(\d+)", process.log()))[-1])


@contextlib.contextmanager
def stopped_loop(process):
    """Holds the main thread alone, as a hung disk would."""
    seize, interrupt, detach, pid = 0x4206, 0x4207, 17, process.child.pid
    ptrace = ctypes.CDLL("libc.so.6").ptrace
    try:  # ./dev test --stalls may hold it just now
        wait_until("it can be traced", lambda: ptrace(seize, pid, None, None) == 0, 5)
    except AssertionError:
        raise unittest.SkipTest("ptrace is not allowed here") from None
    assert ptrace(interrupt, pid, None, None) == 0
    os.waitpid(pid, 0)
    try:
        yield
    finally:
        assert ptrace(detach, pid, None, None) == 0


def dial(process, source="127.0.0.1"):
    return socket.create_connection(("127.0.0.1", port_of(process)), 30, (source, 0))


def trusting(cluster, name):
    """The certificate directory of that name, with the cluster's authority as the one that it trusts."""
    os.makedirs(cluster.certs(name), 0o700, exist_ok=True)
    shutil.copy(os.path.join(cluster.certs("root"), "ca.crt"), cluster.certs(name))
    return cluster.certs(name)


def tls_context(certs):
    """Shows the directory's certificate, if it has one."""
    context = ssl.create_default_context(cafile=os.path.join(certs, "ca.crt"))
    if os.path.exists(os.path.join(certs, "tls.crt")):
        context.load_cert_chain(os.path.join(certs, "tls.crt"), os.path.join(certs, "tls.key"))
    return context


def connect(process, certs=None):
    if not certs:
        return http.client.HTTPConnection("127.0.0.1", port_of(process), timeout=30)
    return http.client.HTTPSConnection("127.0.0.1", port_of(process), timeout=30, context=tls_context(certs))


def ask(connection, path, method="GET", **headers):
    connection.request(method, path, headers=headers)
    response = connection.getresponse()
    return Answer(response.status, response.read().decode(), response.headers)


def get(process, path, certs=None, **options):
    with contextlib.closing(connect(process, certs)) as connection:
        return ask(connection, path, **options)


def scrape(process, certs=None):
    """{series: value}, each series as it is written: 'name{label="value"}'."""
    answer = get(process, "/metrics", certs)
    assert answer.status == 200, answer
    samples = (line.rsplit(" ", 1) for line in answer.text.splitlines() if not line.startswith("#"))
    return {series: float(value) for series, value in samples}
