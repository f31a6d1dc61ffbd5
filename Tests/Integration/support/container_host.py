"""podman on a host of its own: processes and a network that nothing else shares, and that end with it."""

import os
import shutil
import subprocess
from pathlib import Path

from processes import PATIENCE, clean_environment, output_of, run, wait_until

# The images of one host vanish with it; the base image comes from a store that stays.
STORAGE = """[storage]
driver = "overlay"
graphroot = "{directory}/storage"
runroot = "{directory}/run"
[storage.options]
additionalimagestores = ["{base}"]
[storage.options.overlay]
# Otherwise a build outside the namespaces leaves a mount behind.
skip_mount_home = "true"
"""
# For a machine without systemd, in which nobody may raise limits.
SETTINGS = """[containers]
cgroups = "disabled"
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
tmp_dir = "{directory}/tmp"
"""
# Docker's containers may open low ports without rights; podman's settings would need a network for each container.
START = """
ip link set lo up
mount -t tmpfs tmpfs /sys/fs/cgroup
echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
touch "$1"
exec sleep infinity
"""


class ContainerHost:
    """Usable with `with`. Commands run in an empty folder, with the variables of `environment`."""

    def __init__(self, directory: Path, base: Path):
        self.directory = directory
        self.folder = directory / "folder"
        self.folder.mkdir(parents=True)
        for name, content in (("storage.conf", STORAGE), ("containers.conf", SETTINGS)):
            (directory / name).write_text(content.format(directory=directory, base=base))
        self.environment = clean_environment(
            HOME="/root",
            CONTAINERS_STORAGE_CONF=str(directory / "storage.conf"),
            CONTAINERS_CONF=str(directory / "containers.conf"),
            BUILDAH_ISOLATION="chroot",
            DISABLE_HC_SYSTEMD="true",
        )
        self._starter: subprocess.Popen | None = None
        self._first = 0

    def __enter__(self):
        ready = self.directory / "ready"
        namespaces = ("--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
        command = ["unshare", *namespaces, "sh", "-e", "-c", START, "sh", str(ready)]
        self._starter = subprocess.Popen(command, env=self.environment, stdin=subprocess.DEVNULL)
        wait_until(lambda: self._starter.poll() is not None or ready.exists(), "the start in namespaces")
        assert self._starter.poll() is None, "namespaces for containers cannot be made: run the tests as root."
        self._first = int(Path(f"/proc/{self._starter.pid}/task/{self._starter.pid}/children").read_text())
        return self

    def __exit__(self, *_):
        self._starter.kill()
        self._starter.wait(timeout=PATIENCE)
        wait_until(lambda: not os.path.exists(f"/proc/{self._first}"), "the end of the containers")
        shutil.rmtree(self.directory / "storage", ignore_errors=True)

    def command(self, script: str) -> list[str]:
        enter = ["nsenter", "--target", str(self._first), "--net", "--mount", "--pid", f"--wdns={self.folder}"]
        return [*enter, "bash", "-e", "-o", "pipefail", "-c", script]

    def run(self, script: str, check: bool = True, timeout: float = PATIENCE) -> subprocess.CompletedProcess[bytes]:
        return run(*self.command(script), env=self.environment, check=check, timeout=timeout)

    def shell(self, script: str) -> str:
        """What a script prints, with the errors of its programs."""
        return output_of(self.run(script))

    def wait_for(self, script: str):
        try:
            wait_until(lambda: self.run(script, check=False).returncode == 0, script, interval=0.3)
        except AssertionError as error:
            logs = self.run(f"{script} || podman logs --latest --tail 30", check=False)
            raise AssertionError(f"{error}\n{output_of(logs)}") from None

    def self_signed(self, name: str):
        """Writes NAME.key and NAME.crt for NAME.example.com."""
        self.shell(f"""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout {name}.key \
            -subj /CN={name}.example.com -addext subjectAltName=DNS:{name}.example.com \
            -addext basicConstraints=CA:FALSE -out {name}.crt""")

    def wait_for_page(self, name: str, port: int = 443, ca: str = ""):
        site = f"{name}.example.com:{port}"
        self.wait_for(f"curl -fsS --cacert {ca or name + '.crt'} --resolve {site}:127.0.0.1 https://{site}/ | grep KMS")
