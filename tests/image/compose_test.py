"""The services of examples/compose keep their data through a restart, and through down and up."""
import json
import pathlib
import shlex
import shutil
import string

import yaml

import cluster
import containers

FILE = pathlib.Path(cluster.ROOT, "examples/compose/compose.yaml")


class Project:
    def __init__(self):
        self.services = yaml.safe_load(string.Template(FILE.read_text()).substitute())["services"]
        self.servers = [name for name, service in self.services.items() if "healthcheck" in service]
        self.network = containers.Network()
        self.volumes, self.running = {}, {}

    def _mount(self, volume, target, mode="rw"):
        """A new volume has the owner and the mode of the image's directory."""
        if volume not in self.volumes:
            like = (containers.ROOTFS / target.lstrip("/")).stat()
            self.volumes[volume] = containers.new_directory(like.st_mode, like.st_uid, like.st_gid)
        return self.volumes[volume], target, mode

    def start(self, name, command=""):
        service = self.services[name]
        self.running[name] = containers.Container(self.network, containers.Spec(
            name, service.get("entrypoint"), shlex.split(command or service.get("command", "")),
            service.get("environment", {}),
            [self._mount(*volume.split(":")) for volume in service["volumes"]],
            int(service["mem_limit"].removesuffix("g")) << 30))
        self.network.publish(self.running[name], [name])
        return self.running[name]

    def up(self, *names):
        self.start("init").wait()
        for name in names:
            self.start(name)
        for name in names:
            self.running[name].wait_for_success(*self.services[name]["healthcheck"]["test"][1:])

    def stop(self, *names):
        for name in names:
            service = self.services[name]
            self.running[name].stop(int(service["stop_grace_period"].removesuffix("s")),
                                    service.get("stop_signal", "SIGTERM"))
            self.network.publish(self.running.pop(name), [])

    def cli(self, command):
        """The last line that it prints."""
        return self.start("cli", command).wait().splitlines()[-1]

    def wait_healthy(self):
        cluster.wait_until("the cluster is healthy",
                           lambda: json.loads(self.cli("admin status --json"))["healthy"], 60, 1)


def the_backup_runs_and_the_console_shows_it(project):
    backup = project.start("backup")
    backup.wait_for_log("restorable")
    containers.check_backup(backup, project.services["backup"]["entrypoint"][-1])
    for name in (name for name in project.servers if name.startswith("placement")):
        host, _, port = project.services[name]["ports"][0].split(":")
        assert host == "127.0.0.1"
        containers.check_console(project.running[name], f"localhost:{port}",
                                 "/etc/flotilla/certs/monitor")
    project.stop("backup")
    print("ok: the backup runs, and the console shows it")


def main():
    if shutil.which("docker-compose"):
        containers.output("docker-compose", "--file", FILE, "--profile=tools", "config", "--quiet")
        print("ok: docker-compose accepts the file")
    else:
        print("skipped: docker-compose is not installed")
    project = Project()
    project.up(*project.servers)
    project.wait_healthy()
    the_backup_runs_and_the_console_shows_it(project)
    for names in (["node-0"], project.servers):
        project.cli(f"put restarted {len(names)}")
        project.stop(*names)
        project.up(*names)
        project.wait_healthy()
        assert project.cli("get restarted") == str(len(names))
        print("ok: the data outlasts a restart of", *names)


if __name__ == "__main__":
    main()
