#!/usr/bin/python3
"""Nodes and a router that serve clients on several loop threads."""

# Takes about 15 s.

import contextlib
import pathlib
import unittest

import cluster
from cluster import Cluster, run, wait_until
from metrics import metric

LOOPS = 3
CONNECTIONS = 2 * LOOPS  # in a row; so many reach every loop, also if others come between them


def address(process):
    return f"127.0.0.1:{process.port}"


def thread_names(process):
    names = []
    for task in pathlib.Path(f"/proc/{process.child.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # gRPC's threads end
            names.append((task / "comm").read_text().strip())
    return names


class Plaintext(unittest.TestCase):
    def test_transactions_through_all_loops_survive_the_drains_of_their_servers(self):
        with Cluster(ranges=4, loops=LOOPS, secure=False) as c:
            node, servers = c.nodes[0], [c.router, *c.nodes]
            for server in servers:
                self.assertLessEqual({"loop-1", "loop-2"}, set(thread_names(server)))
            self.assertIn("worker", thread_names(node))
            wait_until("each of the router's loops has its own stream to a node",
                       lambda: metric(node, "rpc_node_sessions_open") == LOOPS)
            load = cluster.Process("load", c.directory, [
                "bench", "counterparties", "--router", ",".join(map(address, servers)),
                "--issuers", c.issuers, "--clients", len(servers) * LOOPS, "--in-flight", 4,
                *cluster.paced(200), "--duration-s", 3600]).launch()
            for server in (c.router, node):
                cluster.wait_served(load)
                self.assertEqual(server.stop(), 0)
                server.start()
            cluster.wait_served(load)
            c.end_load(load)

    def test_a_node_with_four_loops_for_clients_has_its_first_loop_in_addition(self):
        with Cluster(nodes=1, ranges=1, loops=4, secure=False) as c:
            self.assertIn("loop-4", thread_names(c.nodes[0]))
            self.assertNotIn("loop-4", thread_names(c.router))

    def test_one_connection_may_use_the_whole_bound_on_requests(self):
        bound = 30
        with Cluster(nodes=1, ranges=1, loops=LOOPS, secure=False) as c:
            kv, services = cluster.generated_client(c.directory)
            import grpc
            self.assertEqual(c.router.stop(), 0)
            c.router.launch(["--outstanding-max", bound]).wait_ready()
            calls = [kv.PipeCall(id=i + 1, timeout_us=50_000_000, get=kv.GetRequest(key=b"k"))
                     for i in range(bound + 1)]
            for _ in range(CONNECTIONS):
                with cluster.grpc_channel(address(c.router),
                                          [("grpc.use_local_subchannel_pool", 1)]) as channel:
                    answers = services.KeyValueStub(channel).Pipe(
                        iter([kv.PipeRequest(calls=calls)]), timeout=60)
                    codes = [reply.code for answer in answers for reply in answer.replies]
                self.assertEqual(sorted(codes),
                                 [0] * bound + [grpc.StatusCode.RESOURCE_EXHAUSTED.value[0]])


class Secure(unittest.TestCase):
    def test_every_loop_follows_logins_roles_and_revocations(self):
        with Cluster(nodes=1, ranges=1, loops=LOOPS, secure=True) as c:
            kv, services = cluster.generated_client(c.directory)
            auth, auth_services = cluster.generated_client(c.directory, "auth")
            import grpc
            password = pathlib.Path(c.path("password"))
            password.touch(0o600)
            password.write_text("correct horse\n")
            c.admin("user", "add", "ada")
            c.admin("user", "password", "ada", "--new-password-file", password)
            c.admin("role", "add", "writer")
            c.admin("role", "grant", "writer", "read,write", "k")
            c.admin("user", "grant", "ada", "writer")
            anonymous = pathlib.Path(c.path("anonymous"))
            anonymous.mkdir()
            (anonymous / "ca.crt").write_bytes(pathlib.Path(c.certs("root"), "ca.crt").read_bytes())

            def connect(server):
                return self.enterContext(cluster.grpc_channel(
                    address(server), [("grpc.use_local_subchannel_pool", 1)], anonymous))

            def put(channel, token):
                request = kv.PutRequest(key=b"k", value=b"1")
                return services.KeyValueStub(channel).Put.future(
                    request, timeout=30, metadata=[("authorization", f"Bearer {token}")]).code()

            def expect_everywhere(code):
                """Once one loop of a server knows, its others follow within a turn."""
                for channel in channels:
                    wait_until(f"a put ends with {code}", lambda c=channel: put(c, token) == code)

            channels = [connect(server) for server in (c.router, c.nodes[0])
                        for _ in range(CONNECTIONS)]
            login = auth.LoginRequest(user="ada", password=b"correct horse")
            token = auth_services.AuthStub(channels[0]).Login(login, timeout=30).token
            expect_everywhere(grpc.StatusCode.OK)
            c.admin("user", "revoke", "ada", "writer")
            expect_everywhere(grpc.StatusCode.PERMISSION_DENIED)
            password.write_text("another horse\n")
            c.admin("user", "password", "ada", "--new-password-file", password)
            expect_everywhere(grpc.StatusCode.UNAUTHENTICATED)
            code, value, error = run(["get", "k", "--router", address(c.router)])
            self.assertEqual((code, value.strip()), (0, "1"), error)
            for server in (c.router, c.nodes[0]):
                self.assertEqual(server.stop(), 0)


if __name__ == "__main__":
    unittest.main()
