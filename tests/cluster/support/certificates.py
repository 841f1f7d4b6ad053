"""For tests that change the certificates of running servers, and the client that must not notice."""

import pathlib
import threading

import cluster
from cluster import run, wait_until


class Writer:
    """A stock client that writes key after key, and never tries again: no error is forgiven.
    The request id lets the router repeat a write whose connection to a node was lost."""

    def __init__(self, c, request_ids=True):
        self.cluster, self.request_ids = c, request_ids
        self.messages, self.services = cluster.generated_client(c.directory)
        self.written, self.errors, self.ended = 0, [], threading.Event()
        self.lock = threading.Lock()
        self.turn_to(c.router_address)
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def turn_to(self, address, certs=None):
        """As a load balancer does before a restart: between two requests."""
        with self.lock:
            self.stub = self.services.KeyValueStub(
                cluster.grpc_channel(address, [("grpc.use_local_subchannel_pool", 1)], certs))

    def write(self):
        while not self.ended.wait(0.04):
            with self.lock:
                key = b"w/%d" % self.written
                request = self.messages.PutRequest(key=key, value=b"v", request_id=key if self.request_ids else b"")
                try:
                    self.stub.Put(request, timeout=30)
                except Exception as error:
                    self.errors.append(error)
                self.written += 1

    def wait_served(self):
        before = self.written
        wait_until("writes go on", lambda: self.written > before + 3, 60)
        assert not self.errors, self.errors[0]

    def end(self):
        self.wait_served()
        self.ended.set()
        self.thread.join()
        code, out, err = run(["scan", "--prefix", "w/", "--router", self.cluster.router_address,
                              "--certs-dir", self.cluster.certs("root")])
        assert (code, len(out.splitlines()), self.errors) == (0, self.written, []), err


def address_of(process):
    return f"127.0.0.1:{process.port}"


def principal_of(process):
    kind = process.arguments[0]
    return f"node:{process.name}" if kind == "node" else kind


def change_files(c, change, servers=None):
    """Calls change(name, principal) for root and each server, or those that are given; returns when
    they have reloaded."""
    before = {process: process.log().count("tls_reloaded") for process in servers or c.processes()}
    change("root", "user:root")
    for process in before:
        change(process.name, principal_of(process))
    wait_until("all have reloaded", lambda: all(p.log().count("tls_reloaded") > n for p, n in before.items()))


def distribute(c, file, *authorities, servers=None):
    def replace(name, _):
        fresh = pathlib.Path(c.certs(name), "fresh")
        fresh.write_text("".join(pathlib.Path(c.path(ca), file).read_text() for ca in authorities))
        fresh.rename(fresh.with_name(file))
    change_files(c, replace, servers)


def hand_lead_to(c, member, *client_options):
    """Returns once it serves and the others have its whole log: Raft works between it and each."""
    def in_step():
        listed = c.admin("members", "list", *client_options)
        following = [m for m in listed["members"] if m["role"] == "voter" and m["alive"] and not m["behind_entries"]]
        return listed["serves"] and len(following) == len(c.members) and next(
            m for m in following if m["address"] == address_of(member))

    def leads():
        listed = wait_until("all members follow", in_step)
        if not listed["leads"]:
            c.admin("members", "transfer-leader", "--member", listed["id"], *client_options)
        return listed["leads"]
    wait_until(f"{member.name} leads", leads)
