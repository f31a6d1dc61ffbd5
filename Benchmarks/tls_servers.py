"""Subjects that serve full TLS handshakes."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import nginx
import pausing
from debian_roots import nginx_module_for
from processes import free_port
from remote_token import behind_p11_kit
from sites import P256, Site, with_private_key
from testbed import Testbed
from tokens import KEY, Token, softhsm_token
from turns import LoadGenerator, Sample

# Concurrent clients that keep a worker busy, by the latency of the KMS in milliseconds.
CLIENTS = {0: 32, 50: 320}


@dataclass(frozen=True)
class TLSServer(ABC):
    kind: str = P256
    latency: int = 0
    workers: int = 1
    # The newer Debian whose NGINX and OpenSSL run.
    root: str | None = None
    load_generator = "handshakes"

    @property
    def seconds(self) -> float:
        return {0: 0.05, 50: 0.5}[self.latency]

    @property
    def clients(self) -> int:
        return CLIENTS[self.latency]

    @abstractmethod
    def serve(self, bed: Testbed, directory: Path) -> nginx.Server: ...

    def start(self, bed: Testbed) -> LoadGenerator:
        server = bed.own(self.serve(bed, bed.new_directory()))
        return LoadGenerator([bed.build.programs / self.load_generator, server.port, self.clients], bed, server.pid)


@dataclass(frozen=True)
class KeyFile(TLSServer):
    """NGINX with a private key in a file."""

    loads_module: bool = False

    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        site = with_private_key(self.kind, "site", directory)
        if not self.loads_module:
            return nginx.Nginx(directory, self.workers, site.key, site.certificate, "", root=self.root)
        main, environment = nginx.kms_setup(bed.kmsd.token(), directory, bed.build.nginx_module)
        return nginx.Nginx(directory, self.workers, site.key, site.certificate, main, None, environment)


class HAProxyKeyFile(TLSServer):
    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        site = with_private_key(self.kind, "site", directory)
        (directory / "site.pem").write_text(site.certificate.read_text() + site.key.read_text())
        return pausing.haproxy(directory, directory / "site.pem", free_port(), pauses=False)


@dataclass(frozen=True)
class HAProxyService(TLSServer):
    """HAProxy with the files and variables of `kmsctl service add`."""

    pauses: bool = False

    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        key, port = f"{directory.name}-key", free_port()
        (site,) = bed.kmsd.sites(self.kind, [key])
        token = bed.kmsd.at_distance(self.latency, bed)
        steps = pausing.add_service(directory, token, key, site, port)
        variables = dict(variable.split("=", 1) for variable in steps["variables"])
        variables["KMS_PKCS11_MODULE"] = str(token.module)
        return pausing.haproxy(directory, steps["certificate_file"], port, variables, self.pauses)


class SoftHSM(TLSServer):
    """NGINX with SoftHSM in its workers, through libp11's engine."""

    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        site = with_private_key(self.kind, "site", directory)
        return with_libp11(directory, self.workers, softhsm_token(site.key, directory), KEY, site)


def with_libp11(directory: Path, workers: int, token: Token, label: str, site: Site) -> nginx.Server:
    key = f"engine:pkcs11:label_{label}"
    return nginx.Nginx(directory, workers, key, site.certificate, "", nginx.libp11(token), token.environment)


class BlockingKMS(TLSServer):
    """NGINX with libp11's engine and a key in kmsd."""

    @property
    def clients(self) -> int:
        return 4

    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        (site,) = bed.kmsd.sites(self.kind, [f"{directory.name}-key"])
        return with_libp11(directory, self.workers, bed.kmsd.at_distance(self.latency, bed), site.key.stem, site)


class RemoteSoftHSM(BlockingKMS):
    """The same NGINX with SoftHSM behind p11-kit's server, at the same distance."""

    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        site = with_private_key(self.kind, "site", directory)
        relay = partial(bed.build.relay, milliseconds=self.latency, directory=directory, running=bed)
        token = behind_p11_kit(softhsm_token(site.key, directory), relay if self.latency else None, bed, directory)
        return with_libp11(directory, self.workers, token, KEY, site)


@dataclass(frozen=True)
class KeyInKMS(TLSServer):
    """NGINX as docs/nginx.md sets it up: the NGINX module and a key reference."""

    openbao: bool = False
    # As in docs/pkcs11.md, instead of the key reference.
    engine_uri: bool = False
    batches: bool = True

    @property
    def seconds(self) -> float:
        """The worker idles for a round trip at the start or the end of each turn."""
        return 1.5 if self.latency else super().seconds

    @property
    def clients(self) -> int:
        """Enough to keep the worker of a fast machine busy while most of them wait for the KMS."""
        return 1_000 if self.latency else super().clients

    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        kms = bed.openbao if self.openbao else bed.kmsd
        (site,) = kms.sites(self.kind, [f"{directory.name}-key"])
        key = f"engine:pkcs11:label_{site.key.stem}" if self.engine_uri else site.key
        token = kms.at_distance(self.latency, bed, **({} if self.batches else {"batch_signatures": False}))
        module = nginx_module_for(self.root) if self.root else bed.build.nginx_module
        main, environment = nginx.kms_setup(token, directory, module)
        return nginx.Nginx(directory, self.workers, key, site.certificate, main, None, environment, root=self.root)


class KMSUnderNginx(KeyInKMS):
    """The CPU time is that of the KMS."""

    @property
    def seconds(self) -> float:
        """Several commits of the audit log fall into one turn."""
        return 0.4

    def start(self, bed: Testbed) -> LoadGenerator:
        clients = super().start(bed)
        clients.measured_pid = (bed.openbao if self.openbao else bed.kmsd).server.pid
        return clients


class WallClock(LoadGenerator):
    """Reports the duration of an operation in place of its CPU time."""

    def __call__(self, seconds: float) -> Sample:
        rate = super().__call__(seconds).rate
        return Sample(rate, 1e6 / rate)


class LoneHandshake(KeyInKMS):
    """One client makes one handshake after the other."""

    def start(self, bed: Testbed) -> LoadGenerator:
        server = bed.own(self.serve(bed, bed.new_directory()))
        return WallClock([bed.build.programs / self.load_generator, server.port, 1], bed)


@dataclass(frozen=True)
class HTTP3(TLSServer):
    """The same setup with Debian 13's NGINX, and clients that use QUIC."""

    root: str = nginx.NEWER_ROOT
    load_generator = "quic_handshakes"

    @property
    def seconds(self) -> float:
        return 1

    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        (site,) = bed.kmsd.sites(self.kind, [f"{directory.name}-key"])
        module = nginx_module_for(self.root)
        main, environment = nginx.kms_setup(bed.kmsd.at_distance(self.latency, bed), directory, module)
        return nginx.Nginx(
            directory, self.workers, site.key, site.certificate, main, None, environment, True, self.root
        )


@dataclass(frozen=True, kw_only=True)
class OtherServer(TLSServer):
    """A server of pausing.py with a key in kmsd."""

    program: Callable[[Path, Token, Site], nginx.Server]

    def serve(self, bed: Testbed, directory: Path) -> nginx.Server:
        (site,) = bed.kmsd.sites(self.kind, [f"{directory.name}-key"])
        return self.program(directory, bed.kmsd.at_distance(self.latency, bed), site)
