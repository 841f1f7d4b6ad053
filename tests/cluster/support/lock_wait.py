"""A request that waits for a lock, and a conflict, for tests of what shows contention."""

import contextlib
import subprocess

import cluster


def ask_for_lock(router_address, key):
    """The transaction ends with its input."""
    consent = ["--may-damage-ledgers"] if key.startswith("@ledger:") else []
    process = subprocess.Popen(
        [cluster.BIN, "txn", "--router", router_address, "--timeout-ms", "60000", *consent],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        encoding="utf-8", env=cluster.environment())
    print("lock", key, file=process.stdin, flush=True)
    return process


@contextlib.contextmanager
def locked(router_address, key):
    """A transaction holds the key, which has no value."""
    with ask_for_lock(router_address, key) as holder:
        answer = holder.stdout.readline()
        assert answer == key + "\n", answer
        yield


@contextlib.contextmanager
def lock_wait(router_address, key):
    """One transaction holds the key, and another asks for it. The holder ends first."""
    with contextlib.ExitStack() as waiter, locked(router_address, key):
        waiter.enter_context(ask_for_lock(router_address, key))
        yield


def conflict(router_address: str, key: str) -> None:
    """A transaction reads the key, which is then written, so its commit is refused."""
    with subprocess.Popen([cluster.BIN, "txn", "--router", router_address, "--timeout-ms", "60000"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          encoding="utf-8", env=cluster.environment()) as reader:
        assert reader.stdout
        print("get", key, file=reader.stdin, flush=True)
        assert reader.stdout.readline().startswith(key)
        assert cluster.run(["put", key, "rival", "--router", router_address])[0] == 0
        answer = reader.communicate(f"put {key}-copy 1\ncommit\n")[0]
        assert "conflict" in answer, answer
