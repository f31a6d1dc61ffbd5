"""kmsd and OpenBao behind one interface: sites with keys in them, and relays that add latency."""

import base64
import os
import sys
import tempfile
from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes
from cryptography.hazmat.primitives.serialization import load_der_public_key, load_pem_public_key

import nginx
from servers import Failure, Kmsd, OpenBao, Program, run
from services.openbao import OpenBao as OpenBaoNode
from sites import P256, P384, RSA_BITS, Site, write_certificate
from tokens import Token, kms_token


@dataclass(frozen=True)
class Build:
    """The files under test: a .build folder, and the folder with the programs of load/."""

    folder: Path
    programs: Path
    # OpenBao is installed in the Python environment.
    bao = Path(sys.executable).with_name("bao")

    def __post_init__(self) -> None:
        if not self.module.exists():
            raise Failure(f"{self.module} is missing. Name a .build folder in which `make products` has run.")

    def relay(self, port: int, milliseconds: int, directory: Path, running: ExitStack) -> int:
        """Returns the port of a relay that delays what clients send to `port`."""
        relay = Program([self.programs / "distance", port, milliseconds * 1000], directory / "relay.log")
        running.callback(relay.stop)
        return int(relay.wait_for(r"^distance: listening on 127\.0\.0\.1:(\d+)$")[1])

    @property
    def products(self) -> Path:
        return self.folder / "release"

    @property
    def module(self) -> Path:
        return self.products / "libkms_pkcs11.so"

    @property
    def nginx_module(self) -> Path:
        module = self.folder / "nginx" / nginx.version() / "ngx_kms_pause_module.so"
        if not module.exists():
            raise Failure(f"{module} is missing: install nginx-dev, and run `make nginx-module`.")
        return module


class Kms(ABC):
    backend: str

    def __init__(self, server: Kmsd | OpenBao | OpenBaoNode, credential: str, build: Build, directory: Path):
        self.server, self._credential, self._build = server, credential, build
        self._directory = directory / f"{self.backend}-sites"
        self._directory.mkdir()
        self._direct = self.token()
        self._credential_file = self._directory / "api-key"
        self._credential_file.touch(0o600)
        self._credential_file.write_text(credential)

    @abstractmethod
    def _generate(self, name: str, kind: str) -> PublicKeyTypes:
        """Returns the public key."""

    def restart(self) -> None:
        if isinstance(self.server, OpenBao):
            raise Failure("OpenBao's development server would lose its keys.")
        self.server.stop()
        self.server.start()

    def sites(self, kind: str, names: list[str]) -> list[Site]:
        """Each site has a new key of that name, and a key reference that kmsctl wrote."""
        sites = [Site.named(name, self._directory) for name in names]
        for name, site in zip(names, sites):
            write_certificate(site.certificate, self._generate(name, kind))
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            list(pool.map(self._write_reference, names, sites))
        return sites

    def at_distance(self, milliseconds: int, running: ExitStack, **settings: object) -> Token:
        """The token of this KMS behind a new relay, or without one for 0 ms."""
        if milliseconds == 0:
            return self.token(**settings)
        directory = Path(tempfile.mkdtemp(dir=self._directory))
        return self.token(self._build.relay(self.server.port, milliseconds, directory, running), **settings)

    def token(self, port: int = 0, /, **settings: object) -> Token:
        """The module with further settings, and with the KMS at `port` or at its own port."""
        file = Path(tempfile.mkdtemp(dir=self._directory)) / "module.conf"
        port, ca_file = port or self.server.port, self.server.ca_file
        return kms_token(self._build.module, port, ca_file, self._credential, file, backend=self.backend, **settings)

    def _write_reference(self, name: str, site: Site) -> None:
        kmsctl, options = self._build.module.with_name("kmsctl"), ["--api-key-file", self._credential_file]
        run([kmsctl, "key", "reference", name, "--output", site.key, *options], os.environ | self._direct.environment)


class KmsdKms(Kms):
    backend = "fortanix"
    server: Kmsd
    KINDS: dict[str, dict[str, object]] = {
        **{kind: {"obj_type": "RSA", "key_size": bits} for kind, bits in RSA_BITS.items()},
        P256: {"obj_type": "EC", "elliptic_curve": "NistP256"},
        P384: {"obj_type": "EC", "elliptic_curve": "NistP384"},
    }

    def __init__(self, server: Kmsd, build: Build, directory: Path):
        super().__init__(server, server.api_key, build, directory)

    def _generate(self, name: str, kind: str) -> PublicKeyTypes:
        key = self.server.app.json("POST", "/crypto/v1/keys", {"name": name, **self.KINDS[kind]})
        return load_der_public_key(base64.b64decode(key["pub_key"]))


class OpenBaoKms(Kms):
    backend = "openbao"
    server: OpenBao
    KINDS = {kind: kind.lower() for kind in RSA_BITS} | {P256: "ecdsa-p256", P384: "ecdsa-p384"}

    def __init__(self, server: OpenBao, build: Build, directory: Path):
        super().__init__(server, "bench", build, directory)

    def _generate(self, name: str, kind: str) -> PublicKeyTypes:
        self.server.make_key(name, self.KINDS[kind])
        return load_pem_public_key(self.server.public_key(name).encode())


class StoredOpenBaoKms(Kms):
    """OpenBao with Raft storage, which keeps its keys through a restart."""

    backend = "openbao"
    server: OpenBaoNode

    def __init__(self, server: OpenBaoNode, build: Build, directory: Path):
        super().__init__(server, server.root, build, directory)

    def _generate(self, name: str, kind: str) -> PublicKeyTypes:
        key = self.server.ask("POST", f"transit/keys/{name}", {"type": OpenBaoKms.KINDS[kind]})
        return load_pem_public_key(key["data"]["keys"]["1"]["public_key"].encode())
