"""The scenario `spread`: a release's programs in a cluster that has split its reserved rows."""

import base64
import json
import urllib.request

import cluster
from continued import commands_of
from spreading import shell, split_reserved

LAST = "ff" * 4096  # the greatest key of users


def etcd(port, path, **fields):
    body = {name: base64.b64encode(value).decode() for name, value in fields.items()}
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://127.0.0.1:{port}/v3/{path}", json.dumps(body).encode(), 30) as got:
        return json.load(got)


def expect_upgrade(*arguments):
    code, out, err = cluster.run(arguments)
    assert code != 0 and "upgrade" in out + err, (arguments, code, out, err)


def use_users_keys(c, port):
    shell(c, "write", "--put", "a 1", "--put", "z 1")
    shell(c, "put", "--hex", LAST, "01")
    keys = [key.encode().hex() for key in ("a", "seats", "z", "z/leased")] + [LAST]
    assert shell(c, "scan", "--keys-only", "--hex").split() == keys
    assert shell(c, "scan", "--keys-only", "--hex", "--reverse").split() == keys[::-1]
    assert len(shell(c, "watch", "--after", 1, "--limit", 3, "--ordered").splitlines()) >= 3
    assert etcd(port, "kv/range", key=b"z", range_end=b"z0")["count"] == "2"
    code, _, err = cluster.run(["feed", "run", "all", "--to", "-", "--scan", "--once", "--hex",
                                "--placement", c.placement_address])
    assert code == 0, err


def spread(options):
    port = cluster.free_port()
    c = cluster.Cluster(nodes=3, split_keys="m", secure=False, router_options=[
        "--etcd-listen", f"127.0.0.1:{cluster.free_port()}",
        "--etcd-http-listen", f"127.0.0.1:{port}"])
    c.router.program = options.release
    router, placement = ("--router", c.router_address), ("--placement", c.placement_address)
    with c:
        shell(c, "put", "seats", 100)
        holds = [shell(c, "hold", "reserve", "1h", "--add", "seats -1 min 0") for _ in range(8)]
        lease = shell(c, "lease", "grant", "1h")
        shell(c, "put", "z/leased", "v", "--lease", lease)
        backup = "backup", "run", "--to", c.path("backup"), "--keep-history", *placement
        with commands_of(options.release):
            assert cluster.run(backup)[0] == 0
            windows = cluster.run(["backup", "list", "--from", c.path("backup"), "--json"])[1]
        split_reserved(c, 2)

        with commands_of(options.release):
            use_users_keys(c, port)
            assert c.router.stop() == 0
            c.router.start()
            use_users_keys(c, port)
            c.admin("range", "split", "--key", "y")
            assert c.status()["ranges"]
            yield "its router serves the keys of users, with an old map and with a new one"

            expect_upgrade("lease", "keep-alive", lease, "--once", *router)
            expect_upgrade("lease", "revoke", lease, *router)
            expect_upgrade("lease", "grant", "1h", *router)
            expect_upgrade("lease", "list", *router)
            expect_upgrade("hold", "list", *router)
            expect_upgrade(*backup)
            after = cluster.run(["backup", "list", "--from", c.path("backup"), "--json"])[1]
            assert json.loads(after)["windows"] == json.loads(windows)["windows"], (after, windows)
            expect_upgrade("backup", "run", "--to", c.path("fresh"), *placement)
            expect_upgrade("admin", "check", "--timeout-s", 1, *placement)
            released = 0
            for hold in holds:
                code, _, err = cluster.run(["hold", "release", hold, *router])
                assert code == 0 or "upgrade" in err, err
                released += code == 0
            assert released < len(holds) and int(shell(c, "get", "seats")) == 92 + released
            yield "its calls for the rows beyond are told to upgrade"

        assert cluster.run(backup)[0] == 0
        assert c.router.stop() == 0
        c.router.program = cluster.BIN
        c.router.start()
        assert len(shell(c, "hold", "list", "--json").splitlines()) == len(holds) - released
        shell(c, "lease", "keep-alive", lease, "--once")
        yield "upgraded programs find every lease and hold, and continue the backup"
