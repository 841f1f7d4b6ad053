"""A request that waits for a lock, for tests of what shows contention."""

import contextlib
import subprocess

import cluster


@contextlib.contextmanager
def lock_wait(router_address, key):
    """One transaction holds the key, and another asks for it. Both end with their input."""
    def lock():
        process = stack.enter_context(subprocess.Popen(
            [cluster.BIN, "txn", "--router", router_address, "--timeout-ms", "60000"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            encoding="utf-8", env=cluster.environment()))
        print("lock", key, file=process.stdin, flush=True)
        return process

    with contextlib.ExitStack() as stack:
        holder = lock()
        answer = holder.stdout.readline()
        assert answer == key + "\n", answer
        lock()
        stack.callback(holder.stdin.close)  # before the waiter is awaited
        yield
