"""A strict mock of Google Cloud KMS on 127.0.0.1. The SDK's protobuf types parse every request and response."""

import os
import re
import threading
from collections import Counter
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from unittest.mock import patch

from cryptography.hazmat.primitives.serialization import Encoding
from google.protobuf import json_format

from certificates import Authority
from services.google_identity import KMS_SCOPE, APIError, Call, Endpoint, GoogleIdentity, Principal, require
from services.google_keys import RING, KeyRing, Resource, public_pem, resource_name
from tls_material import key_der, make_key, written

SIGNER_VERIFIER = {f"cloudkms.cryptoKeyVersions.{name}" for name in ("useToSign", "useToVerify", "viewPublicKey")}
LISTING = {"cloudkms.cryptoKeys.list", "cloudkms.cryptoKeyVersions.list"}

_RING = r"projects/[^/]+/locations/[^/]+/keyRings/[^/:]+"
_KEY = _RING + r"/cryptoKeys/[^/:]+"
_VERSION = _KEY + r"/cryptoKeyVersions/[^/:]+"
# Operation: method, path and permission.
ROUTES = {
    "ListCryptoKeys": ("GET", f"({_RING})/cryptoKeys", "cryptoKeys.list"),
    "CreateCryptoKey": ("POST", f"({_RING})/cryptoKeys", "cryptoKeys.create"),
    "GetCryptoKey": ("GET", f"({_KEY})", "cryptoKeys.get"),
    "ListCryptoKeyVersions": ("GET", f"({_KEY})/cryptoKeyVersions", "cryptoKeyVersions.list"),
    "CreateCryptoKeyVersion": ("POST", f"({_KEY})/cryptoKeyVersions", "cryptoKeyVersions.create"),
    "ImportCryptoKeyVersion": ("POST", f"({_KEY})/cryptoKeyVersions:import", "cryptoKeyVersions.create"),
    "GetCryptoKeyVersion": ("GET", f"({_VERSION})", "cryptoKeyVersions.get"),
    "UpdateCryptoKeyVersion": ("PATCH", f"({_VERSION})", "cryptoKeyVersions.update"),
    "DestroyCryptoKeyVersion": ("POST", f"({_VERSION}):destroy", "cryptoKeyVersions.destroy"),
    "GetPublicKey": ("GET", f"({_VERSION})/publicKey", "cryptoKeyVersions.viewPublicKey"),
    "AsymmetricSign": ("POST", f"({_VERSION}):asymmetricSign", "cryptoKeyVersions.useToSign"),
    "AsymmetricDecrypt": ("POST", f"({_VERSION}):asymmetricDecrypt", "cryptoKeyVersions.useToDecrypt"),
    "MacSign": ("POST", f"({_VERSION}):macSign", "cryptoKeyVersions.useToSign"),
    "MacVerify": ("POST", f"({_VERSION}):macVerify", "cryptoKeyVersions.useToVerify"),
    "CreateImportJob": ("POST", f"({_RING})/importJobs", "importJobs.create"),
    "GetImportJob": ("GET", f"({_RING}/importJobs/[^/:]+)", "importJobs.get"),
}
# The request's field that the body holds, unless the body is the whole request.
BODY_FIELDS = {
    "CreateCryptoKey": "crypto_key",
    "CreateCryptoKeyVersion": "crypto_key_version",
    "UpdateCryptoKeyVersion": "crypto_key_version",
    "CreateImportJob": "import_job",
}


def _route(call: Call) -> tuple[str, str, str]:
    """The operation, its resource and its permission."""
    for operation, (method, path, permission) in ROUTES.items():
        if call.method == method and (found := re.fullmatch(f"/v1/{path}", call.path)):
            return operation, found[1], permission
    require(not call.bearer, "unknown route")
    raise APIError("NOT_FOUND", "The requested URL was not found.")


def _parse(kms_v1, call: Call, resource: str):
    message = getattr(kms_v1, f"{call.operation}Request").pb()()
    query = {name: value for name, value in call.query.items() if name != "$alt"}
    if flag := query.get("skipInitialVersionCreation"):
        query["skipInitialVersionCreation"] = {"true": True, "false": False}[flag]
    json_format.ParseDict(query, message)
    body = getattr(message, BODY_FIELDS[call.operation]) if call.operation in BODY_FIELDS else message
    if call.method == "GET":
        require(not call.body, "a GET has no body")
    else:
        require(call.content_type == "application/json", "the body is not JSON")
        json_format.Parse(call.body, body)
    if hasattr(message, "parent"):
        message.parent = resource
    else:
        body.name = resource
    return message


def _render(kms_v1, call: Call, fields: dict) -> dict:
    """Like the service, omits default values and writes 64-bit numbers as strings."""
    noun = re.sub(r"^[A-Z][a-z]+", "", call.operation)
    kind = getattr(kms_v1, f"{call.operation}Response", None) or getattr(kms_v1, noun)
    wants_numbers = "enum-encoding=int" in call.query.get("$alt", "")
    return json_format.MessageToDict(json_format.ParseDict(fields, kind.pb()()), use_integers_for_enums=wants_numbers)


def _authorize(principal: Principal, permission: str, resource: str):
    """A caller without the permission does not learn whether the resource exists."""
    scope = resource_name(principal.only_key) if principal.only_key else RING
    is_granted = principal.permissions is None or f"cloudkms.{permission}" in principal.permissions
    if not is_granted or not f"{resource}/".startswith(f"{scope}/"):
        message = f"Permission 'cloudkms.{permission}' denied on resource '{resource}' (or it may not exist)."
        raise APIError("PERMISSION_DENIED", message, "IAM_PERMISSION_DENIED")


class GoogleKMS(GoogleIdentity):
    """`operations` counts the authenticated requests that were not throttled. If `throttle()` is true, the response
    is 429. `problems` lists the requests that no correct client sends.
    """

    def __init__(self, directory: Path):
        directory.mkdir()
        self.directory = directory
        authority, key = Authority(directory / "ca"), make_key()
        self.ca_file = authority.certificate
        certificate = authority.issue(written(directory / "server.pub", public_pem(key)), "server", "localhost")
        key_file = written(directory / "server.key", key_der(key, Encoding.PEM))
        context = Endpoint.certified(certificate, key_file)
        super().__init__(context)
        self.api = Endpoint(context, self._respond, self.problems)
        self.port, self.url = self.api.port, self.api.url
        self.ring = KeyRing()
        self.operations: Counter[str] = Counter()
        self.throttle: Callable[[], bool] | None = None
        self.settings = {
            "backend": "google", "key_ring": RING, "api_endpoint": self.url, "ca_certs_file": str(self.ca_file),
            "metadata_server": False,
        }  # fmt: skip
        address = f"127.0.0.1:{self.metadata.port}"
        self.environment = {f"GCE_METADATA_{name}": address for name in ("HOST", "ROOT", "IP")}
        # The SDK reads the metadata server's address at import.
        with patch.dict(os.environ, self.environment):
            self.kms_v1 = import_module("google.cloud.kms_v1")
        self._endpoints = (self.api, self.oauth, self.metadata)
        self._is_running = False
        self._lock = threading.Lock()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        for endpoint in self._endpoints:
            endpoint.__exit__()
        assert not self.problems, self.problems

    def start(self):
        for endpoint in self._endpoints:
            endpoint.heal()
        self._is_running = True

    def stop(self):
        """Refuses connections, but keeps the ports, keys and tokens."""
        if self._is_running:
            for endpoint in self._endpoints:
                endpoint.refuse()
        self._is_running = False
        assert not self.problems, self.problems

    # Actions of the project's owner

    def make_key(self, name: str, algorithm: str = "EC_SIGN_P256_SHA256", secret=None):
        """Returns the private or secret key."""
        with self._lock:
            self.ring.add_key(name, algorithm)
            return self.ring.add_version(resource_name(name), secret).secret

    def rotate(self, name: str, **fields):
        with self._lock:
            return self.ring.add_version(resource_name(name), **fields).secret

    def versions(self, name: str) -> list[Resource]:
        return self.ring.versions(resource_name(name))

    def delete_version(self, name: str, number: int):
        del self.ring.collections[f"{resource_name(name)}/cryptoKeyVersions"][str(number)]

    def first_version(self, name: str) -> str:
        return f"{name}/1"

    def disable(self, name: str):
        for version in self.versions(name):
            version.fields["state"] = "DISABLED"

    def public_key_file(self, name: str) -> Path:
        """The newest version's public key in PEM."""
        versions = self.versions(name)
        return written(self.directory / f"{name}-{len(versions)}.pub", public_pem(versions[-1].secret))

    def listings(self) -> int:
        """The number of requests that list keys or versions."""
        return self.operations["ListCryptoKeys"] + self.operations["ListCryptoKeyVersions"]

    def _respond(self, call: Call) -> tuple[int, dict]:
        call.operation, resource, permission = _route(call)
        call.message = _parse(self.kms_v1, call, resource)
        principal = self.authenticate(call, KMS_SCOPE)
        if (throttle := self.throttle) and throttle():
            raise APIError("RESOURCE_EXHAUSTED", "Quota exceeded for cloudkms.googleapis.com.", "RATE_LIMIT_EXCEEDED")
        with self._lock:
            self.operations[call.operation] += 1
            _authorize(principal, permission, resource)
            if call.operation == "ImportCryptoKeyVersion":
                _authorize(principal, "importJobs.useToImport", call.message.import_job)
            return 200, _render(self.kms_v1, call, getattr(self.ring, call.operation)(call.message))
