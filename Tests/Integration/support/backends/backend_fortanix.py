"""kmsd, which speaks Fortanix DSM's API. Everything that the module has, it can."""

from pathlib import Path

from kms import KMS

TYPES = {
    "rsa": {"obj_type": "RSA", "key_size": 2048},
    "p256": {"obj_type": "EC", "elliptic_curve": "NistP256"},
    "ed25519": {"obj_type": "EC", "elliptic_curve": "Ed25519"},
}


class Backend:
    environment: dict[str, str] = {}
    cannot: dict[str, str] = {}

    def __init__(self, binaries, directory: Path):
        self.server = KMS(binaries, directory)
        self.pin = ""

    def start(self):
        if not self.server.data.exists():
            self.server.initialize()
        self.server.start()
        if not self.pin:
            self.server.run_kmsctl("group", "create", "web")
            self.server.run_kmsctl("app", "create", "www", "--group", "web=ALL")
            self.server.run_kmsctl("app", "show-key", "www", "--output", self.server.api_key_file)
            self.pin = self.server.api_key

    @property
    def settings(self) -> dict[str, str]:
        return {"backend": "fortanix", "api_endpoint": self.server.url, "ca_certs_file": str(self.server.ca_file)}

    def stop(self):
        self.server.stop()

    def make_key(self, kind: str, name: str) -> Path:
        self.server.ask("POST", "/crypto/v1/keys", {"name": name, "group_id": self.server.group_id, **TYPES[kind]})
        return self.server.public_key_file(name)

    def certificate_for(self, name: str, certificate: Path) -> bool:
        self.server.run_kmsctl("cert", "import", f"{name}-cert", "--file", certificate, "--group", "web")
        return True

    def signatures(self) -> int:
        return self.server.signatures()

    def searches(self) -> int:
        return self._count("GET", "/crypto/v1/keys")

    def _count(self, method: str, route: str) -> int:
        """Since the last start."""
        lines = self.server.read("GET", "/metrics").decode().splitlines()
        found = [line for line in lines if line.startswith("kmsd_requests_total{") and f'"{route}"' in line]
        return sum(int(line.rsplit(" ", 1)[1]) for line in found if f'"{method}"' in line)
