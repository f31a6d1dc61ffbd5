"""A group of kmsd with sites and a renewer, as adoptions and `renewer setup` leave them."""

import base64
import hashlib
import json
import tomllib
import uuid
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from tls_material import DAY, NOW, key_der, make_ca, make_key, written


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def store_chain(kms, group_id: str, key: str, certificate: x509.Certificate, record: dict):
    """Stores a chain as adoption does. Without a record, it belongs to no site."""
    der = certificate.public_bytes(Encoding.DER)
    notes = {"chain": hashlib.sha256(der).hexdigest(), "site": record}
    body = {"name": f"{key}-cert", "obj_type": "CERTIFICATE", "value": encoded(der), "group_id": group_id}
    body |= {"key_ops": ["VERIFY", "APPMANAGEABLE"]}
    body |= {"custom_metadata": {"chain-notes": encoded(json.dumps(notes).encode())} if record else {}}
    kms.ask("PUT", "/crypto/v1/keys", body)


class SiteGroup:
    def __init__(self, kms, folder: Path):
        self.kms, self.folder, self.ca = kms, folder, make_ca(end=NOW + 999 * DAY)
        self.name = f"group-{uuid.uuid4().hex[:8]}"
        self.id = kms.ask("POST", "/sys/v1/groups", {"name": self.name})["group_id"]
        self.keys = {}

    def own(self, name: str) -> str:
        """A name that no other test uses."""
        return f"{name}-{self.name}"

    def host(self, key: str) -> str:
        return f"{key}.test"

    def issue(self, key: str, days: int = 30, begin=NOW - DAY) -> x509.Certificate:
        return self.ca.issue(self.host(key), self.keys[key], begin=begin, end=NOW + days * DAY)

    def file(self, certificate: x509.Certificate) -> Path:
        return written(self.folder / f"{certificate.serial_number}.pem", certificate.public_bytes(Encoding.PEM))

    def add_key(self, name: str) -> str:
        key = self.own(name)
        self.keys[key] = make_key()
        body = {"name": key, "obj_type": "EC", "value": encoded(key_der(self.keys[key])), "group_id": self.id}
        self.kms.ask("PUT", "/crypto/v1/keys", body | {"key_ops": ["SIGN", "VERIFY", "EXPORT", "APPMANAGEABLE"]})
        return key

    def store(self, key: str, certificate: x509.Certificate, **record):
        store_chain(self.kms, self.id, key, certificate, record)

    def add_site(self, name: str, days: int = 30, **record) -> str:
        """Returns the name of its key. `record` has the fields of the site's record."""
        key = self.add_key(name)
        self.store(key, self.issue(key, days), **record)
        return key

    def add_renewer(self):
        record = {"host": "renewer.test", "thumbprint": "A" * 43, "acmeServer": "https://ca.test/dir"}
        record |= {"usesDNS": False, "httpPort": 80}
        body = {"name": f"{self.name}-renewer", "obj_type": "OPAQUE", "value": encoded(b"-"), "group_id": self.id}
        body |= {"key_ops": [], "custom_metadata": {"kms-renewer": json.dumps(record)}}
        self.kms.ask("PUT", "/crypto/v1/keys", body)

    def add_app(self, name: str, *permissions: str, **fields) -> str:
        """Returns its API key."""
        body = {"name": name, "add_groups": {self.id: permissions}, "default_group": self.id}
        app = self.kms.ask("POST", "/sys/v1/apps", body | fields)["app_id"]
        secret = self.kms.ask("GET", f"/sys/v1/apps/{app}/credential")["credential"]["secret"]
        return encoded(f"{app}:{secret}".encode())

    def add_server(self, name: str) -> dict:
        """Returns the server's file."""
        file = self.folder / f"{name}.kms"
        self.kms.json("server", "add", self.own(name), "--group", self.name, "--output", file)
        return tomllib.loads(file.read_text())

    def objects(self) -> list[dict]:
        return self.kms.ask("GET", f"/crypto/v1/keys?group_id={self.id}&show_value=true")

    def chain(self, key: str) -> dict:
        return self.kms.ask("POST", "/crypto/v1/keys/info?show_value=true", {"name": f"{key}-cert"})

    def certificate(self, key: str) -> x509.Certificate:
        return x509.load_der_x509_certificate(base64.b64decode(self.chain(key)["value"]))

    def record(self, key: str) -> dict:
        return json.loads(base64.b64decode(self.chain(key)["custom_metadata"]["chain-notes"]))["site"]
