"""For tests of the command line: `flotilla dev-cluster`, and the commands that talk to it."""

import fcntl
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import termios

import cluster

OK, FAILED, USAGE, UNAVAILABLE, UNKNOWN = range(5)  # exit codes


def lines(prefix, count, value="v"):
    """Rows as `flotilla export` writes them."""
    return "".join(f'{{"key":"{prefix}{i:05}","value":"{value}"}}\n' for i in range(count)).encode()


def interrupt_pipeline(process):
    """Ctrl-C also ends the program that feeds it, so the signal comes with the end of input."""
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)
    process.send_signal(signal.SIGINT)
    process.stdin.close()
    process.send_signal(signal.SIGCONT)
    return process.wait(30), process.stderr.read().decode()


def has_read_all(process):
    return not any(fcntl.ioctl(process.stdin, termios.FIONREAD, bytes(4)))


def free_base_port():
    """The ports that dev-cluster derives from it, for up to three nodes, are free too."""
    for _ in range(100):
        port = cluster.free_port()
        try:
            for offset in 1, 50, 51, 101, 102, 103, 151, 152, 153:
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", port + offset))
        except OSError:
            continue
        return port
    raise RuntimeError("no free ports for dev-cluster on 127.0.0.1")


class DevCluster:
    def __init__(self, *options, directory=None, port=None):
        self.directory = directory or tempfile.mkdtemp(prefix="flotilla-shell-test-")
        self.port = port or free_base_port()
        self.router = f"127.0.0.1:{self.port}"
        self.process = cluster.Process("dev", self.directory,
                                       ["dev-cluster", "--port", self.port, *options], self.port)

    def __enter__(self):
        self.process.start(60)
        return self

    def __exit__(self, kind, value, trace):
        if kind is not None:
            print(self.process.tail())
        if self.process.running():
            self.process.stop(number=signal.SIGINT)
        shutil.rmtree(self.directory, ignore_errors=True)

    def child(self, role):
        """The id of the process of that role."""
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as file:
                    parent = int(file.read().rsplit(")", 1)[1].split()[1])
                with open(f"/proc/{pid}/cmdline", "rb") as file:
                    words = file.read().split(b"\0")
            except OSError:
                continue
            if parent == self.process.child.pid and words[1] == role.encode():
                return int(pid)
        raise AssertionError(f"dev-cluster has no {role}")

    def run(self, *arguments, stdin=None):
        done = subprocess.run(
            [cluster.BIN, *arguments, "--router", self.router], input=stdin or b"",
            capture_output=True, env=cluster.environment(), timeout=60, check=False,
            preexec_fn=cluster._die_with_parent)
        return done.returncode, done.stdout, done.stderr.decode()

    def launch(self, test, *arguments):
        """A command with pipes, which ends with the test."""
        process = test.enterContext(subprocess.Popen(
            [cluster.BIN, *arguments, "--router", self.router], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0, env=cluster.environment(),
            preexec_fn=cluster._die_with_parent))
        test.addCleanup(process.kill)
        return process
