"""Further disks for a `SystemdMachine`, whose own tmpfs and overlay do not count as elsewhere for kmsd."""

import os
import subprocess
from contextlib import contextmanager
from tempfile import NamedTemporaryFile

from processes import run
from systemd_machine import SystemdMachine


def mount_disk(machine: SystemdMachine, folder: str):
    """Mounts an empty ext4 file system, unless the folder has a mount. It vanishes with that mount or the machine."""
    if machine("mountpoint", "--quiet", folder, check=False).returncode == 0:
        return
    with NamedTemporaryFile() as image:
        image.truncate(512 << 20)
        run("mkfs.ext4", "-q", image.name)
        device = run("losetup", "--find", "--show", image.name).stdout.decode().strip()
    try:
        number = os.stat(device).st_rdev
        machine("rm", "-f", device)
        machine("mknod", device, "b", os.major(number), os.minor(number))
        machine("mount", "--mkdir", device, folder)
    finally:
        # While it is mounted, this only marks the device for removal.
        run("losetup", "--detach", device)


@contextmanager
def hung_mount(machine: SystemdMachine, folder: str):
    """Each access waits, as with an unreachable NFS server: the folder is a FUSE mount whose daemon never reads."""
    options = "fd=0,rootmode=40000,user_id=0,group_id=0,allow_other"
    connection = os.open("/dev/fuse", os.O_RDWR)
    try:
        mount = ("mount", "--internal-only", "--types", "fuse", "--options", options, "hung", folder)
        subprocess.run(["nsenter", f"--target={machine.pid}", "--mount", "--pid", *mount], stdin=connection, check=True)
        yield
    finally:
        # This aborts the connection, and with it each waiting call.
        os.close(connection)
        machine("umount", "--lazy", "--no-canonicalize", folder, check=False)
