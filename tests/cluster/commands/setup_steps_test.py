#!/usr/bin/python3
"""The steps that `flotilla setup` prints lead to a cluster with console, audit log and backup.

Each host is a network and mount namespace with an /etc, /var and /usr of its own, and has either
the package's files or the archive's. ssh, scp and sudo are stand-ins that lead there. systemctl
only notes the units, and the test then runs them as systemd would, but without their sandbox.
Everything lives in one PID namespace, and ends with the test."""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

import cluster
from cluster import wait_until

PATIENCE_S = 240
DEBIAN = pathlib.Path(cluster.ROOT, "debian")
UNSHARE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
ADDRESSES = {"db1.example": "10.73.0.1", "db2.example": "10.73.0.2", "10.73.0.3": "10.73.0.3",
             "db4.example": "10.73.0.4"}
BACKUP = "/var/backups/flotilla"
STAND_INS = {
    "ssh": '[ "$1" != -t ] || shift; host=$1; shift; exec "$HOSTS/$host/enter" sh -c "cd; $*"',
    "scp": 'exec cp "$1" "$2" "$HOSTS/${3%:}/var/home"',
    "sudo": 'exec "$@"',
    "systemctl": '[ "$1" != enable ] || echo "$@" >/var/enabled',
}
# With their own clocks, the servers of a machine that stalls are rightly called unhealthy.
CLOCKS = {"flotilla-node": cluster.COARSE_CLOCK, "flotilla-placement": cluster.STEADY_LEADER}
RESTARTING = 'until "$@"; do [ $? != 2 ] || exit; sleep 1; done'


def run(*words):
    done = subprocess.run([str(word) for word in words], stdin=subprocess.DEVNULL, text=True,
                          capture_output=True, check=False)
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def write(path, text, mode=0o644):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)


def hosts_file(own_name=None):
    """Debian resolves a machine's own name to loopback."""
    return "".join(f"{'127.0.1.1' if name == own_name else address} {name}\n"
                   for name, address in ADDRESSES.items() if name != address)


class Host:
    def __init__(self, name, packaged):
        self.name, self.root = name, TOP / "hosts" / name
        self.units = {}
        for folder in "var/home", "var/lib", "var/log", "usr":
            (self.root / folder).mkdir(parents=True)
        write(self.root / "etc/hosts", hosts_file(name))
        write(self.root / "etc/passwd", "root:x:0:0::/var/home:/bin/sh\n")
        write(self.root / "etc/group", "root:x:0:\n")
        write(self.root / "etc/nsswitch.conf", "hosts: files\n")
        if packaged:
            program = "/usr/bin/flotilla"
            for unit in DEBIAN.glob("*@.service"):
                write(self.root / "usr/lib/systemd/system" / unit.name, unit.read_text())
        else:
            program = "/usr/local/flotilla-archive/bin/flotilla"
            (self.root / "usr/local/bin").mkdir(parents=True)
            (self.root / "usr/local/bin/flotilla").symlink_to(program)
        write(self.root / program[1:], "")
        self.make_namespaces()
        self.run("mount", "-t", "overlay", "-o", f"lowerdir={self.root}/usr:/usr", "none", "/usr")
        self.run("mount", "--bind", cluster.BIN, program)
        self.run("mount", "-t", "tmpfs", "none", "/run")
        for folder in "etc", "var":
            self.run("mount", "--bind", self.root / folder, f"/{folder}")

    def make_namespaces(self):
        holder = subprocess.Popen(["unshare", "--net", "--mount", "sh", "-c", "echo; exec cat"],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        CHILDREN.append(holder)
        holder.stdout.readline()
        write(self.root / "enter", f"#!/bin/sh\nexec nsenter -t {holder.pid} -n -m env -i "
              f'HOME=/var/home PATH={TOP}/stand-ins:/usr/sbin:/usr/bin "$@"\n', 0o755)
        link = f"host{holder.pid}"
        run("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", holder.pid)
        run("ip", "link", "set", link, "master", "switch", "up")
        self.run("sh", "-ec", f"ip address add {ADDRESSES[self.name]}/24 dev eth0; "
                              "ip link set eth0 up; ip link set lo up")

    def run(self, *words):
        return run(self.root / "enter", *words)

    def start_enabled_units(self):
        enabled = self.root / "var/enabled"
        units = re.findall(r"flotilla-\S+", enabled.read_text())
        enabled.unlink()
        if shutil.which("systemd-analyze"):
            names = " ".join(f"{unit}.service" for unit in units)
            said = self.run("sh", "-c", f"systemd-analyze verify --man=no {names} 2>&1")
            assert "flotilla" not in said, said
        for unit in units:
            self.start(*unit.split("@"))

    def start(self, template, instance):
        places = (self.root / folder / f"systemd/system/{template}@.service"
                  for folder in ("etc", "usr/lib"))
        text = next(filter(pathlib.Path.exists, places)).read_text().replace("%i", instance)

        def values(key):
            return " ".join(re.findall(rf"(?m)^{key}=(.*)", text)).split()

        (user,) = values("User")
        files = (self.root / name.lstrip("-/") for name in values("EnvironmentFile"))
        lines = [line for file in files if file.exists() for line in file.read_text().splitlines()]
        variables = dict(line.split("=", 1) for line in values("Environment") + lines)
        command = re.sub(r"\$(\w+)", lambda name: variables[name[1]], " ".join(values("ExecStart")))
        for parent, key in ("/var/lib", "StateDirectory"), ("/var/log", "LogsDirectory"):
            for folder in values(key):
                self.run("install", "-d", "-m", "700", "-o", user, f"{parent}/{folder}")
        with open(self.root / f"{template}.log", "ab") as log:
            CHILDREN.append(subprocess.Popen(
                [self.root / "enter", "setpriv", "--reuid", user, "--regid", user, "--init-groups",
                 "env", *values("Environment"), "sh", "-c", RESTARTING, "-", *command.split(),
                 *map(str, CLOCKS.get(template, ()))],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0))
        self.units[template] = CHILDREN[-1]


def attempt(command):
    """Runs it in the operator's shell until it succeeds, and returns its output."""
    def succeeds():
        done = subprocess.run(["sh", "-ec", command], capture_output=True, text=True, check=False)
        print(f"$ {command}\n{done.stderr}{done.stdout[:2000]}", flush=True)
        return done.returncode == 0 and [done.stdout]
    return wait_until(command, succeeds, PATIENCE_S, poll_s=1)[0]


class Steps(unittest.TestCase):
    def follow(self, hosts, *words):
        printed = run("flotilla", "setup", TOP / "my cluster", *words)
        copies, starts, (check,) = (re.findall(r"(?m)^    (.*)", step)
                                    for step in re.split(r"(?m)^\d\. ", printed)[1:])
        for command in copies:
            run("sh", "-c", command)
        for host, command in reversed(list(zip(hosts, starts, strict=True))):
            run("sh", "-c", command)
            host.start_enabled_units()
        environment = re.search(r"`(\. .*?)`", printed)[1]
        attempt(f"{environment}; flotilla admin status | grep '^Backup: .*restorable'")
        self.assertRegex(attempt(check), r"(?m)^healthy$")
        return printed

    def test_three_hosts_and_then_a_fourth(self):
        *three, fourth = (Host(name, i % 2 == 1) for i, name in enumerate(ADDRESSES))
        write(TOP / "key", "ab" * 32, 0o600)
        printed = self.follow(three, *(host.name for host in three), "--backup", BACKUP,
                              "--backup-key-file", TOP / "key")
        environment = re.search(r"`(\. .*?)`", printed)[1]
        attempt(f"{environment}; flotilla put greeting hello")

        self.follow([fourth], fourth.name)
        nodes = attempt(f"{environment}; flotilla admin nodes")
        for name in ADDRESSES:
            self.assertIn(f"{name}:7101", nodes)
        self.assertIn("hello", attempt(
            f"{environment}; flotilla get greeting --router {fourth.name}:7101"))

        console = re.search(r"https://\S+/", printed)[0]
        curl = f'{environment}; cd "$FLOTILLA_CERTS_DIR"; curl -sS --cacert ca.crt {console}'
        login = "--fail --cert-type P12 --cert browser.p12:flotilla"
        attempt(f"{curl} -H 'Sec-Fetch-Dest: document' | grep -F browser.p12")
        self.assertIn("app.js", attempt(f"{curl} {login}"))
        attempt(f"{curl}api/v1/nodes {login} | grep -c {fourth.name}")

        self.check_adding_the_backup_s_user_later(environment)

        def audited():
            lines = (line for log in TOP.glob("hosts/*/var/log/flotilla/placement-main/audit.log")
                     for line in log.read_text().split("\n")[:-1])
            return any(record["kind"] == "admin" and record["principal"] == "user:root"
                       and "backups" in record.get("detail", "")
                       for record in map(json.loads, lines))
        wait_until("the backup's role is in an audit log", audited, PATIENCE_S, poll_s=0.5)

        backup = f"--from {three[0].root}{BACKUP} --key-file {TOP}/key"
        self.assertIn("intact", attempt(f"flotilla backup verify {backup}"))
        attempt(f"cd {TOP}; rm -rf new; flotilla backup extract-placement {backup} --to state; "
                "flotilla placement --restore state --data-dir new | grep 'with 4 nodes'")
        self.assertIn(f"ReadWritePaths={BACKUP}", three[0].run(
            "sh", "-c", "cat /etc/systemd/system/flotilla-backup@main.service.d/*.conf"))

        self.check_losing_the_first_member(three, environment)
        self.check_updating(three[0])
        self.check_an_absent_volume(three[0])
        self.check_what_an_update_cannot_reach(three[0])
        self.check_a_unit_that_hides_the_package_s(three[1])
        self.check_starting_again(fourth)

    def check_updating(self, host):
        """Units that 0.6.0 has installed are renewed, and edits on the host are kept."""
        unit = host.root / "etc/systemd/system/flotilla-placement@.service"
        drop_in = unit.with_name("flotilla-backup@main.service.d") / "directory.conf"
        options = host.root / "etc/flotilla/backup-main.yaml"
        folder = TOP / f"my cluster/host-{host.name}"
        released = pathlib.Path(__file__).with_name("placement_unit_of_0.6.0.txt").read_text()
        current, edit = unit.read_text(), "# edited\n"
        for originals in folder / ".originals", host.root / "etc/flotilla/.originals":
            shutil.rmtree(originals)
        write(folder / unit.name, released)
        write(unit, edit + released.replace("=/usr/bin/flotilla", "=/usr/local/bin/flotilla"))
        write(drop_in, f"[Unit]\nRequiresMountsFor={BACKUP}\n[Service]\nReadWritePaths={BACKUP}\n")
        write(options, options.read_text().replace(BACKUP, "/var/moved"))
        (host.root / "var/moved").mkdir()
        (host.root / "var/enabled").unlink()
        printed = run("flotilla", "setup", folder.parent, "--update")
        for command in re.findall(r"(?m)^    ((?:scp|ssh) .*)", printed) * 2:
            run("sh", "-c", command)
        self.assertEqual(unit.read_text(), edit + current)
        self.assertEqual(drop_in.read_text(), "[Service]\nReadWritePaths=/var/moved\n")
        self.assertIn("/var/moved", options.read_text())
        self.assertFalse((host.root / "var/enabled").exists())
        write(options, "to: s3://a/b\n")
        run("ssh", host.name, "sh", f"host-{host.name}/start.sh", "--update")
        self.assertFalse(drop_in.exists())

    def check_an_absent_volume(self, host):
        """However the volume is declared, its bare mount point is not given to the backup."""
        bare = host.root / "var/volume"
        bare.mkdir()
        (host.root / "var/link").symlink_to("volume")
        write(host.root / "etc/flotilla/backup-main.yaml", "to: /var/volume/prod\n")
        for name, text in (("fstab", "/dev/b /var/volume/ ext4 nofail 0 0\n"),
                           ("fstab", "/dev/b /var/link ext4 nofail 0 0\n"),
                           ("systemd/system/var-volume.mount", "[Mount]\nWhere=/var/volume\n")):
            write(host.root / "etc" / name, text)
            self.assertIn("mount /var/volume,", host.run(
                "sh", "-c", f"! sh ~/host-{host.name}/start.sh 2>&1"))
            self.assertEqual(list(bare.iterdir()), [])
            (host.root / "etc" / name).unlink()

    def check_what_an_update_cannot_reach(self, host):
        units, start = host.root / "etc/systemd/system", f"sh ~/host-{host.name}/start.sh"
        write(host.root / "etc/flotilla/backup-main.yaml", 'to: "/var/quoted"\n')
        write(units / "flotilla-node@main.service", "[Unit]\n")
        self.assertRegex(host.run("sh", "-c", f"{start} --update"),
                         r"node@main.service, which hides.*\n.*directory.conf, because")
        write(host.root / "etc/flotilla/backup-main.yaml", f"to: {BACKUP}\n")
        write(units / "flotilla-backup@main.service.d/directory.conf", "# mine\n")
        self.assertIn("settle the files", host.run("sh", "-c", f"! {start} 2>&1"))

    def check_a_unit_that_hides_the_package_s(self, host):
        """The archive of 0.6.0 has left it."""
        unit = host.root / "etc/systemd/system/flotilla-placement@.service"
        released, current = (
            path.read_text().replace("=/usr/bin/flotilla", "=/usr/local/bin/flotilla") for path in
            (pathlib.Path(__file__).with_name("placement_unit_of_0.6.0.txt"), DEBIAN / unit.name))
        write(unit, released)
        run("ssh", host.name, "sh", f"host-{host.name}/start.sh", "--update")
        self.assertEqual(unit.read_text(), current)
        self.assertFalse(unit.with_name("flotilla-node@.service").exists())

    def check_adding_the_backup_s_user_later(self, environment):
        """check.sh does not add it, and the script gives it the rights of the first start."""
        operator = f"sh '{TOP}/my cluster/operator'"
        rights = f"{environment}; flotilla admin user list; flotilla admin role list"
        born_with = attempt(rights)
        self.assertRegex(born_with, r"(?m)^backup .*backups")
        for kind, name, flag in ("user", "backup", "--force"), ("role", "backups", ""):
            attempt(f"{environment}; flotilla admin {kind} remove {name} {flag} || :; "
                    f"! flotilla admin {kind} list | grep ^{name}")
        attempt(f"{operator}/check.sh 0 2>&1 | grep add-backup-user.sh")
        self.assertNotRegex(attempt(rights), r"(?m)^backup")
        for _ in range(2):
            run("sh", "-c", f"{operator}/add-backup-user.sh {PATIENCE_S}")
            self.assertEqual(attempt(rights), born_with)

    def check_losing_the_first_member(self, hosts, environment):
        """It starts from its folder again while the other members are down, and then joins them."""
        template, first = "flotilla-placement", hosts[0]
        for host in hosts:
            os.killpg(host.units[template].pid, signal.SIGKILL)
            host.units[template].wait()
        first.run("mv", "/var/lib/flotilla/placement-main", "/var/lost")
        log = first.root / f"{template}.log"
        log.unlink()
        run("ssh", first.name, "sh", f"host-{first.name}/start.sh")
        first.start(template, "main")
        wait_until("it waits", lambda: "does not answer" in log.read_text(), PATIENCE_S, 0.2)
        for host in hosts[1:]:
            host.start(template, "main")
        wait_until("it joins", lambda: "placement_joined" in log.read_text(), PATIENCE_S, 0.2)
        self.assertIn("hello", attempt(f"{environment}; flotilla get greeting"))

    def check_starting_again(self, host):
        """An edit on the host is kept, and the folder of another cluster is refused."""
        start = f"ssh {host.name} sh host-{host.name}/start.sh"
        write(host.root / "etc/flotilla/node-main.yaml", "edited")
        self.assertIn("Keeping /etc/flotilla/node-main.yaml", run("sh", "-c", start))
        run("flotilla", "setup", TOP / "other", *ADDRESSES)
        run("scp", "-rp", TOP / f"other/host-{host.name}", f"{host.name}:")
        self.assertIn("of another cluster", run("sh", "-c", f"! {start} 2>&1"))


def prepare_operator():
    os.umask(0o022)
    for name, script in STAND_INS.items():
        write(TOP / "stand-ins" / name, f"#!/bin/sh\n{script}\n", 0o755)
    (TOP / "bin").mkdir()
    (TOP / "bin/flotilla").symlink_to(cluster.BIN)
    os.environ.clear()
    os.environ.update(HOSTS=f"{TOP}/hosts", PATH=f"{TOP}/stand-ins:{TOP}/bin:/usr/sbin:/usr/bin")
    write(TOP / "names", hosts_file())
    run("mount", "--bind", TOP / "names", "/etc/hosts")
    run("sh", "-ec", "ip link set lo up; ip link add switch address 02:73:00:00:00:01 type bridge; "
                     "ip address add 10.73.0.100/24 dev switch; ip link set switch up")


def run_in_namespaces():
    probe = ("ip link add switch type bridge && ip link add v0 type veth peer name v1 && "
             "mount -t overlay -o lowerdir=/usr/share:/usr/lib none /mnt")
    if os.geteuid() or not shutil.which("systemd-sysusers") or subprocess.call(
            [*UNSHARE, "sh", "-c", probe]):
        cluster.skip("needs root, systemd-sysusers, namespaces, a bridge and overlayfs")
    with tempfile.TemporaryDirectory(dir="/tmp") as top:  # the hosts have their own /var/tmp
        code = subprocess.call(["setpriv", "--pdeathsig", "KILL", *UNSHARE, sys.executable,
                                *sys.argv], env={**os.environ, "SETUP_TEST_TOP": top})
        for log in sorted(pathlib.Path(top).glob("hosts/*/*.log")) if code else []:
            print(f"---- {log}\n{log.read_text()[-2000:]}")
    sys.exit(code)


if __name__ == "__main__":
    cluster.need_binary()
    if "SETUP_TEST_TOP" not in os.environ:
        run_in_namespaces()
    TOP = pathlib.Path(os.environ["SETUP_TEST_TOP"])
    CHILDREN = []
    prepare_operator()
    unittest.main(verbosity=2)
