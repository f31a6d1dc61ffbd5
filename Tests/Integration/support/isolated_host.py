"""Tests whether NGINX blocks on a host that has its own network and process namespaces."""

import ctypes
import os
import ssl
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

from clients.tls_client import client_context
from processes import NEVER, wait_until
from services.distant_kms import DistantKMS
from services.overlap import assert_handshakes_overlap

# A line for kms-pkcs11.conf: a signature lasts as long as the test holds it.
NO_TIMEOUT = f"retry_timeout_millis = {NEVER * 1000}\n"
TLS_VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)


def open_network_namespace(inode: int) -> BinaryIO:
    for path in Path("/proc").glob("[0-9]*"):
        # Processes can end during the search.
        with suppress(OSError):
            if (path / "ns/net").stat().st_ino == inode:
                return open(path / "ns/net", "rb")
    raise AssertionError(f"no process is in the network namespace {inode}")


def enter_namespace(namespace: BinaryIO):
    """os.setns needs Python 3.12."""
    if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0) != 0:
        raise OSError(ctypes.get_errno(), "setns failed")


class IsolatedHost:
    """A host with kmsd on port 8443 and NGINX on port 443. `run` runs a command there."""

    def __init__(self, run: Callable[..., subprocess.CompletedProcess[bytes]]):
        self._run = run

    @contextmanager
    def _network(self) -> Iterator[None]:
        """Moves the calling thread into the host's network. The threads that it starts there stay there."""
        inode = int(self._run("stat", "--dereference", "--format=%i", "/proc/self/ns/net").stdout)
        with open("/proc/thread-self/ns/net", "rb") as original, open_network_namespace(inode) as namespace:
            enter_namespace(namespace)
            try:
                yield
            finally:
                enter_namespace(original)

    @contextmanager
    def distant_kms(self) -> Iterator[DistantKMS]:
        """A relay in front of the host's kmsd."""
        with ExitStack() as stack:
            with self._network():
                distant = stack.enter_context(DistantKMS(8443))
            yield distant

    def workers(self) -> set[str]:
        """The process IDs of NGINX's workers, including those that are shutting down."""
        return set(self._run("sh", "-c", "pgrep --full '^nginx: worker process' || :").stdout.decode().split())

    def assert_one_worker_overlaps(
        self,
        distant: DistantKMS,
        certificate: Path,
        workers: int | None = None,
        versions: Sequence[ssl.TLSVersion] = TLS_VERSIONS,
    ):
        """Suspends all workers but one, because several blocking workers also sign concurrently.

        `workers` is NGINX's worker_processes; the default is that of `auto`.
        """
        contexts = [client_context(certificate, version) for version in versions]
        for context in contexts:
            # The certificate is self-signed, and has the name that the page chose.
            context.check_hostname = False
        wait_until(lambda: len(self.workers()) == (workers or os.cpu_count()), "the start of all workers")
        _, *others = self.workers()
        try:
            for worker in others:
                self._run("kill", "-STOP", worker)
            with self._network():
                assert_handshakes_overlap(distant, 443, contexts)
        finally:
            for worker in others:
                self._run("kill", "-CONT", worker)
