"""Containers of the unpacked image, on a bridge with a DNS server. Only for use under run.sh."""
import dataclasses
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import tempfile

import cluster

BUNDLE = pathlib.Path(cluster.ROOT, "build/image/bundle")
ROOTFS = BUNDLE / "rootfs"
LOGS = pathlib.Path(os.environ["IMAGE_LOGS"])
SUBNET = "192.0.2"


def output(*command, **options):
    return subprocess.check_output(command, text=True, **options)


def new_directory(mode, user=0, group=0):
    path = pathlib.Path(tempfile.mkdtemp())
    os.chown(path, user, group)
    path.chmod(mode)
    return path


IMAGE = json.loads(output("skopeo", "inspect", "--config",
                          f"oci:{BUNDLE.parent}/oci:local"))["config"]
USER, GROUP = map(int, IMAGE["User"].split(":"))


class Network:
    """It never gives out an address twice."""

    def __init__(self, resolver_options=""):
        self.last_host = 1
        directory = new_directory(0o755)
        self.hosts, self.resolver = directory / "hosts", directory / "resolv.conf"
        self.resolver.write_text(f"nameserver {SUBNET}.1\n{resolver_options}")
        self.hosts.write_text("127.0.0.1 localhost\n")
        self.zone = new_directory(0o755)
        # Without its own MAC address, the bridge changes it as ports come, and DNS falls silent.
        output("ip", "-batch", "-", input="link add br0 up address 02:00:00:00:00:01 type bridge\n"
               f"address add {SUBNET}.1/24 dev br0\n")
        output("dnsmasq", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/",
               f"--addn-hosts={self.zone}", f"--pid-file={directory}/pid",
               f"--log-facility={LOGS}/dns.log")
        self.dns_pid = int((directory / "pid").read_text())

    def attach(self):
        """A new address, which also names its network namespace and its link."""
        self.last_host += 1
        address = f"{SUBNET}.{self.last_host}"
        output("ip", "-batch", "-", input=f"netns add {address}\n"
               f"link add {address} up master br0 type veth peer eth0 netns {address}\n")
        output("ip", "-netns", address, "-batch", "-", input="link set lo up\nlink set eth0 up\n"
               f"address add {address}/24 dev eth0\n")
        return address

    def publish(self, container, names):
        """Replaces the records of the earlier container of that name."""
        (self.zone / container.spec.name).write_text(
            "".join(f"{container.address} {name}\n" for name in names))
        os.kill(self.dns_pid, signal.SIGHUP)


@dataclasses.dataclass
class Spec:
    name: str
    entrypoint: list | None
    arguments: list
    environment: dict
    mounts: list  # source, target, "ro" or "rw"
    memory_bytes: int
    extra_group: int = GROUP


class Container:
    """Its command is process 1, as the image's user, without capabilities, in a read-only root."""

    def __init__(self, network, spec):
        self.spec, self.address = spec, network.attach()
        self.log = LOGS / f"{spec.name}-{self.address}.log"
        command = self._as_user((spec.entrypoint or IMAGE["Entrypoint"]) + spec.arguments)
        with self.log.open("w") as log:
            self.parent = subprocess.Popen(
                ["ip", "netns", "exec", self.address, "unshare", "--mount", "--pid", "--ipc",
                 "--cgroup", "--kill-child", "sh", "-ec", self._setup(network), "sh", *command],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.wait_for_log("container started")

    def _setup(self, network):
        """The memory limit is only a file, at the place where the kernel would show it."""
        limits = new_directory(0o755)
        (limits / "memory.max").write_text(f"{self.spec.memory_bytes}\n")
        root = new_directory(0o755)
        binds = [(limits, "/sys/fs/cgroup", "ro"), (network.resolver, "/etc/resolv.conf", "ro"),
                 (network.hosts, "/etc/hosts", "ro"), *self.spec.mounts,
                 *((f"/dev/{name}", f"/dev/{name}", "rw") for name in ("null", "urandom"))]
        for name in ("etc/hosts", "dev/null", "dev/urandom"):
            (ROOTFS / name).touch()
        return "\n".join([
            f"mount -o bind,ro {shlex.quote(str(ROOTFS))} {root}", f"cd {root}",
            "mount -t proc proc proc", "mount -t tmpfs sys sys", "mkdir -p sys/fs/cgroup",
            "mount -t cgroup2 -o ro cgroup sys/fs/cgroup",
            *(f"mount -o bind,{mode} {source} .{target}" for source, target, mode in binds),
            """exec chroot . /bin/sh -c 'echo container started; exec "$@"' sh "$@" """])

    def _as_user(self, command):
        return ["/usr/bin/setpriv", f"--reuid={USER}", f"--regid={GROUP}", "--no-new-privs",
                f"--groups={self.spec.extra_group}", "--bounding-set=-all", "/usr/bin/env", "-i",
                f"--chdir={IMAGE['WorkingDir']}", *IMAGE["Env"],
                *(f"{name}={value}" for name, value in self.spec.environment.items()), *command]

    @property
    def pid(self):
        assert self.parent.poll() is None, f"{self.spec.name} has ended:\n{self.log.read_text()}"
        parent = self.parent.pid
        return int(pathlib.Path(f"/proc/{parent}/task/{parent}/children").read_text())

    def command_inside(self, *command):
        return ["nsenter", f"--target={self.pid}", "--all", "--root", *self._as_user(command)]

    def attempt(self, *command):
        return subprocess.run(self.command_inside(*command), text=True, capture_output=True,
                              timeout=120, check=False)

    def run(self, *command):
        done = self.attempt(*command)
        assert done.returncode == 0, f"{self.spec.name}: {command}: {done.stdout}{done.stderr}"
        return done.stdout

    def wait_for_success(self, *command):
        cluster.wait_until(f"{command} in {self.spec.name}",
                           lambda: self.attempt(*command).returncode == 0, 90, 0.5)

    def wait_for_log(self, text):
        cluster.wait_until(f"'{text}' in {self.log}", lambda: text in self.log.read_text(), 60)

    def wait(self, timeout_s=60, code=0):
        """Returns the log. The address is silent from then on."""
        assert self.parent.wait(timeout_s) == code, self.log.read_text()
        output("ip", "link", "delete", self.address)
        return self.log.read_text()

    def stop(self, grace_s, signal_name="SIGTERM"):
        os.kill(self.pid, signal.Signals[signal_name])
        return self.wait(grace_s)


def check_backup(container, script):
    """The backup is intact, and the script has it pruned."""
    container.run("flotilla", "backup", "verify", "--from", "backup")
    assert re.search(r"backup run .* --keep-for 7d", script), script


def check_console(container, address, certs):
    """It shows the backup, and nothing without a certificate."""
    curl = ["curl", "--silent", "--show-error", "--fail", "--cacert", f"{certs}/ca.crt",
            f"https://{address}/api/v1/overview"]
    identity = ["--cert", f"{certs}/tls.crt", "--key", f"{certs}/tls.key"]
    cluster.wait_until("the console shows the backup", lambda: json.loads(
        container.run(*curl, *identity))["backup_age_ms"] is not None, 60, 0.5)
    assert "401" in container.attempt(*curl).stderr
