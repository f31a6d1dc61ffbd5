"""File systems that a test can fill up and write-protect, one that hangs, and one whose calls fail."""

import errno
import os
import shlex
from pathlib import Path

import pytest
from processes import NEVER, Service, clean_environment, run, wait_until

FAULTY_DISK = Path(__file__).resolve().with_name("faulty_disk.c")


def wait_for_reserve(data: Path):
    """Until kmsd has the room that it keeps for a full disk. Its file is there before that, and empty."""
    reserve = data / "reserve"
    wait_until(lambda: reserve.exists() and reserve.stat().st_size > 0, "the reserve")


class SmallDisk:
    """A tmpfs, mounted while it is entered."""

    def __init__(self, directory: Path, megabytes: int):
        self.directory = directory
        self.megabytes = megabytes
        self._filler = directory / "filler"

    def __enter__(self):
        assert os.geteuid() == 0, "This test mounts a small file system, so run the integration tests as root."
        self.directory.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={self.megabytes}m,mode=700", "tmpfs", self.directory)
        return self

    def __exit__(self, *_):
        run("umount", "--lazy", self.directory)

    def free_bytes(self) -> int:
        status = os.statvfs(self.directory)
        return status.f_bavail * status.f_frsize

    def leave(self, size: int):
        """Fills it up to so many bytes."""
        with open(self._filler, "ab", buffering=0) as file:
            file.write(bytes(max(0, self.free_bytes() - size)))

    def fill(self):
        """To the last byte."""
        with open(self._filler, "ab", buffering=0) as file:
            for size in (1 << 20, 1 << 12, 1):
                try:
                    while True:
                        file.write(bytes(size))
                except OSError as error:
                    assert error.errno == errno.ENOSPC

    def free(self):
        self._filler.unlink()

    def make_read_only(self, is_read_only: bool):
        run("mount", "-o", f"remount,{'ro' if is_read_only else 'rw'}", self.directory)


class LoopDisk(SmallDisk):
    """An ext4 file system in a file. Unlike a tmpfs, kmsd takes it for a disk that outlasts a boot."""

    def __enter__(self):
        assert os.geteuid() == 0, "This test mounts a small file system, so run the integration tests as root."
        image = self.directory.with_name(f"{self.directory.name}.ext4")
        run("mkfs.ext4", "-q", "-m0", "-b4096", image, f"{self.megabytes}M")
        self.directory.mkdir(exist_ok=True)
        run("mount", "-o", "loop", image, self.directory)
        self.directory.chmod(0o700)
        return self


class HungFolder:
    """A folder that never responds while this is entered, like a lost NFS server's. Only `program` sees it that way.

    It is hidden behind a FUSE mount without a server, in a separate mount namespace, so no other process can hang on it.
    """

    def __init__(self, folder: Path, program: Path):
        self.folder = folder
        self._namespace = Service(["unshare", "--mount", "sh", "-c", f"echo ready; exec sleep {NEVER}"], *self._io())
        self._namespace.start()
        wait_until(lambda: "ready" in self._namespace.text(), "the mount namespace")
        self._enter = ["nsenter", "--mount", f"--target={self._namespace.process.pid}"]
        self.program = folder.with_name("in-namespace")
        self.program.write_text(f'#!/bin/sh\nexec {shlex.join([*self._enter, str(program)])} "$@"\n')
        self.program.chmod(0o755)

    def _io(self) -> tuple[dict[str, str], Path]:
        log = self.folder.with_name("mounts.log")
        log.unlink(missing_ok=True)
        return clean_environment(), log

    def __enter__(self):
        # The end of this process aborts the waiting calls, even if the test is killed.
        script = (
            "exec 3<>/dev/fuse && mount -ci -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 hung $0"
            " && echo mounted && exec sleep 600"
        )
        self._device = Service([*self._enter, "sh", "-c", script, self.folder], *self._io())
        self._device.start()
        wait_until(lambda: self._device.text(), "the mount")
        assert self._device.text() == "mounted\n"
        return self

    def __exit__(self, *_):
        try:
            run(*self._enter, "umount", "-ci", "--lazy", self.folder)
        finally:
            self._device.stop()

    def close(self):
        self._namespace.stop()


class FaultyDisk:
    """A library that, loaded into a program, makes system calls on the files of one directory fail on demand."""

    def __init__(self, directory: Path, data: Path, keeps_flushed: bool = False):
        """`keeps_flushed`: `cut_power` can be called later."""
        self.data = data
        self.library = directory / "faulty_disk.so"
        self.control = directory / "faults"
        self.control.mkdir()
        compiler = shlex.split(os.environ.get("CC", "cc"))
        flags = ["-std=c11", "-Wall", "-Wextra", "-Werror", "-O1", "-fPIC", "-shared"]
        run(*compiler, *flags, "-o", self.library, FAULTY_DISK, "-ldl")
        self.environment = {
            "LD_PRELOAD": str(self.library),
            "FAULTY_DISK_DATA": str(data),
            "FAULTY_DISK_CONTROL": str(self.control),
        }
        self.flushed = directory / "flushed"
        if keeps_flushed:
            self.flushed.mkdir()
            self.environment["FAULTY_DISK_FLUSHED"] = str(self.flushed)

    def fail(self, call: str, number: int):
        """From now on `call` answers with that errno. The file appears with its content."""
        new = self.control / "new"
        new.write_text(str(number))
        new.rename(self.control / call)

    def repair(self):
        for file in self.control.iterdir():
            file.unlink()

    def cut_power(self):
        """After the program was killed: of each file only what had been flushed is left."""
        (self.data / "kmsd.sqlite-shm").unlink(missing_ok=True)
        for copy in self.flushed.iterdir():
            copy.rename(self.data / copy.name)


@pytest.fixture
def small_disk(tmp_path):
    with SmallDisk(tmp_path / "disk", 48) as disk:
        yield disk
