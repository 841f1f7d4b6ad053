"""Leases, locks and holds in several states, for tests of what shows them."""

import contextlib
import subprocess
from collections.abc import Iterator

import cluster


def command(router_address: str, *words: str) -> str:
    code, out, err = cluster.run([*words, "--router", router_address])
    assert code == 0, err
    return str(out).strip()


@contextlib.contextmanager
def lease_scene(router_address: str, prefix: str) -> Iterator[dict[str, str]]:
    """An open hold on `seats`, one on `gone` whose give-back was refused, and the lock `door` with
    a holder and a waiter. Yields the ids of the holds, and the holder's token."""
    def do(*words: str) -> str:
        return command(router_address, *words)

    def elect() -> subprocess.Popen[str]:
        process = stack.enter_context(subprocess.Popen(
            [cluster.BIN, "elect", f"{prefix}door", "secret", "--router", router_address],
            stdout=subprocess.PIPE, text=True, env=cluster.environment()))
        stack.callback(process.terminate)
        return process

    with contextlib.ExitStack() as stack:
        made = {}
        for name, ttl in ("seats", "10m"), ("gone", "1h"):
            do("put", prefix + name, "100")
            made[name] = do("hold", "reserve", ttl, "--add", f'"{prefix}{name}" -2 min 0')
            stack.callback(do, "hold", "release", made[name])
        do("delete", f"{prefix}gone")
        stack.callback(do, "put", f"{prefix}gone", "98")
        assert cluster.run(["hold", "release", made["gone"], "--router", router_address])[0] == 1
        holder = elect()
        assert holder.stdout
        made["token"] = holder.stdout.readline().strip()
        elect()
        yield made
