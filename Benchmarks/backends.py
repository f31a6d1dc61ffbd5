"""kmsd and OpenBao behind one interface: sites with keys in them, and relays that add latency."""

import base64
import os
import tempfile
from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes
from cryptography.hazmat.primitives.serialization import load_der_public_key, load_pem_public_key

from measures import run
from servers import Kmsd, OpenBao, Program
from sites import P256, RSA, Site, write_certificate
from tokens import Token, kms_token


@dataclass(frozen=True)
class Build:
    """The files under test. The provider and kmsctl are beside `module`; `programs` has those of load/."""

    module: Path
    nginx_module: Path
    programs: Path


class Kms(ABC):
    name: str
    backend: str

    def __init__(self, server: Kmsd | OpenBao, credential: str, build: Build, directory: Path):
        self._server, self._credential, self._build = server, credential, build
        self._directory = directory / f"{self.backend}-sites"
        self._directory.mkdir()
        self._direct = self._token(server.port)
        self._credential_file = self._directory / "api-key"
        self._credential_file.touch(0o600)
        self._credential_file.write_text(credential)

    @abstractmethod
    def _generate(self, name: str, kind: str) -> PublicKeyTypes:
        """Returns the public key."""

    def sites(self, kind: str, names: list[str]) -> list[Site]:
        """Each site has a new key of that name, and a key reference that kmsctl wrote."""
        sites = [Site.named(name, self._directory) for name in names]
        for name, site in zip(names, sites):
            write_certificate(site.certificate, self._generate(name, kind))
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            list(pool.map(self._write_reference, names, sites))
        return sites

    def at_distance(self, milliseconds: int, running: ExitStack) -> Token:
        """The token of this KMS behind a new relay."""
        log = Path(tempfile.mkdtemp(dir=self._directory)) / "relay.log"
        relay = Program([self._build.programs / "distance", self._server.port, milliseconds * 1000], log)
        running.callback(relay.stop)
        return self._token(int(relay.wait_for(r"^distance: listening on 127\.0\.0\.1:(\d+)$")[1]))

    def _token(self, port: int) -> Token:
        return kms_token(
            self._build.programs, self._build.module, port, self._server.ca_file, self._credential,
            self._directory / f"{port}.conf", backend=self.backend,
        )  # fmt: skip

    def _write_reference(self, name: str, site: Site) -> None:
        kmsctl, options = self._build.module.with_name("kmsctl"), ["--api-key-file", self._credential_file]
        run([kmsctl, "key", "reference", name, "--output", site.key, *options], os.environ | self._direct.environment)


class KmsdKms(Kms):
    name, backend = "kmsd", "fortanix"
    KINDS: dict[str, dict[str, object]] = {
        RSA: {"obj_type": "RSA", "key_size": 2048},
        P256: {"obj_type": "EC", "elliptic_curve": "NistP256"},
    }

    def __init__(self, server: Kmsd, build: Build, directory: Path):
        super().__init__(server, server.api_key, build, directory)
        self._app = server.app

    def _generate(self, name: str, kind: str) -> PublicKeyTypes:
        key = self._app.json("POST", "/crypto/v1/keys", {"name": name, **self.KINDS[kind]})
        return load_der_public_key(base64.b64decode(key["pub_key"]))


class OpenBaoKms(Kms):
    name, backend = "OpenBao", "openbao"
    KINDS = {RSA: "rsa-2048", P256: "ecdsa-p256"}

    def __init__(self, server: OpenBao, build: Build, directory: Path):
        super().__init__(server, "bench", build, directory)
        self._bao = server

    def _generate(self, name: str, kind: str) -> PublicKeyTypes:
        self._bao.make_key(name, self.KINDS[kind])
        return load_pem_public_key(self._bao.public_key(name).encode())
