"""A strict mock of Azure Key Vault and Managed HSM. The tests in key-vault/ check it with the official SDK."""

import base64
import ipaddress
import re
import secrets
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

import tls_material
from services.azure_identity import (
    APP_SERVICE_PATH,
    JSON,
    TENANT,
    Call,
    Endpoint,
    Principal,
    Response,
    Tenant,
    Violation,
    decode,
    encode,
    require,
    require_fields,
)

API_VERSION = "7.4"
ACTIONS = "Microsoft.KeyVault/vaults/"
SIGNER = [f"{ACTIONS}keys/read", f"{ACTIONS}keys/sign/action"]
SERVER_NAMES = ["x.vault.azure.net", "x.managedhsm.azure.net", "x.vault.azure.cn", "x.vault.usgovcloudapi.net"]
CURVES = {"P-256": ec.SECP256R1(), "P-384": ec.SECP384R1(), "P-521": ec.SECP521R1(), "P-256K": ec.SECP256K1()}
ECDSA = {"P-256": "ES256", "P-384": "ES384", "P-521": "ES512", "P-256K": "ES256K"}
HASHES = {"256": hashes.SHA256(), "384": hashes.SHA384(), "512": hashes.SHA512()}
OAEP = {"RSA-OAEP": hashes.SHA1(), "RSA-OAEP-256": hashes.SHA256()}
KEY_OPS = {"EC": ["sign", "verify"], "RSA": ["sign", "verify", "encrypt", "decrypt", "wrapKey", "unwrapKey"]}


def error(status: int, code: str, message: str, inner: str | None = None) -> Response:
    detail = {"innererror": {"code": inner}} if inner else {}
    return Response(status, {"error": {"code": code, "message": message, **detail}})


THROTTLED = error(429, "Throttled", "Request was not processed because too many requests were received.")


def octets(number: int, length: int = 0) -> bytes:
    return number.to_bytes(length or (number.bit_length() + 7) // 8)


def generate(kind: str | int) -> Any:
    """`kind` is a curve or an RSA key size."""
    return rsa.generate_private_key(65537, kind) if isinstance(kind, int) else ec.generate_private_key(CURVES[kind])


@dataclass
class KeyVersion:
    name: str
    key: Any
    kty: str
    key_ops: list[str]
    attributes: JSON
    version: str = field(default_factory=lambda: secrets.token_hex(16))
    certificate: x509.Certificate | None = None
    tags: dict[str, str] = field(default_factory=dict)

    @property
    def id(self) -> str:
        return f"{self.name}/{self.version}"

    @property
    def curve(self) -> str | None:
        if self.kty.startswith("RSA"):
            return None
        return next(name for name, curve in CURVES.items() if curve.name == self.key.curve.name)

    @property
    def length(self) -> int:
        return int(self.key.key_size + 7) // 8

    def properties(self) -> JSON:
        optional = {"managed": bool(self.certificate), "tags": self.tags}
        return {"attributes": dict(self.attributes), **{name: value for name, value in optional.items() if value}}

    def tag(self, tags: dict[str, str]) -> None:
        require(len(tags) <= 15 and all(len(value) <= 256 for value in tags.values()), "too many or too long tags")
        self.tags = tags

    def bundle(self, url: str) -> JSON:
        public = self.key.public_key().public_numbers()
        if self.curve:
            x, y = (encode(octets(number, self.length)) for number in (public.x, public.y))
            material = {"crv": self.curve, "x": x, "y": y}
        else:
            material = {"n": encode(octets(public.n)), "e": encode(octets(public.e))}
        key = {"kid": f"{url}/keys/{self.id}", "kty": self.kty, "key_ops": self.key_ops, **material}
        return {"key": key, **self.properties()}

    def check_use(self, operation: str) -> None:
        now, signs = time.time(), operation == "sign"
        for is_refused, code, text in (
            (not self.attributes["enabled"], "KeyDisabled", "allowed on a disabled key"),
            (operation not in self.key_ops, "KeyOperationForbidden", "permitted on this key"),
            (signs and now > self.attributes.get("exp", now), "KeyExpired", "allowed on an expired key"),
            (signs and now < self.attributes.get("nbf", now), "KeyNotYetValid", "allowed before the key is valid"),
        ):
            if is_refused:
                raise error(403, "Forbidden", f"Operation {operation} is not {text}.", code)

    def sign(self, algorithm: str, value: bytes) -> bytes:
        allowed = ECDSA[self.curve] if self.curve else "RSNULL|[RP]S(256|384|512)"
        require(re.fullmatch(allowed, algorithm), f"{algorithm} does not fit the key")
        if algorithm == "RSNULL":
            require(0 < len(value) <= self.length - 11, f"{len(value)} bytes for RSNULL")
            return self._raw_rsa(b"\0\1" + (b"\0" + value).rjust(self.length - 2, b"\xff"))
        digest = HASHES[algorithm[2:5]]
        require(len(value) == digest.digest_size, f"{len(value)} bytes for {algorithm}")
        if self.curve:
            halves = utils.decode_dss_signature(self.key.sign(value, ec.ECDSA(utils.Prehashed(digest))))
            return b"".join(octets(half, self.length) for half in halves)
        scheme = padding.PSS(padding.MGF1(digest), len(value)) if algorithm[0] == "P" else padding.PKCS1v15()
        return bytes(self.key.sign(value, scheme, utils.Prehashed(digest)))

    def decrypt(self, algorithm: str, value: bytes) -> bytes:
        refusal = error(400, "BadParameter", "The parameter is incorrect.")
        if algorithm == "RSA1_5":
            # OpenSSL would return a random plaintext for wrong padding.
            if found := re.fullmatch(rb"\x00\x02[^\x00]{8,}\x00(.*)", self._raw_rsa(value), re.DOTALL):
                return found[1]
            raise refusal
        try:
            return bytes(self.key.decrypt(value, padding.OAEP(padding.MGF1(OAEP[algorithm]), OAEP[algorithm], None)))
        except ValueError:
            raise refusal from None

    def _raw_rsa(self, block: bytes) -> bytes:
        numbers = self.key.private_numbers()
        return octets(pow(int.from_bytes(block), numbers.d, numbers.public_numbers.n), self.length)


def private_key(jwk: JSON) -> Any:
    """Reads a JWK whose numbers have the lengths that RFC 7518 requires."""
    if jwk["kty"].startswith("EC"):
        require_fields(jwk, "kty crv x y d", "key_ops")
        curve, values = CURVES[jwk["crv"]], [decode(jwk[name]) for name in "xyd"]
        require(all(len(value) == (curve.key_size + 7) // 8 for value in values), "x, y or d has the wrong length")
        x, y, d = map(int.from_bytes, values)
        return ec.EllipticCurvePrivateNumbers(d, ec.EllipticCurvePublicNumbers(x, y, curve)).private_key()
    require_fields(jwk, "kty n e d p q dp dq qi", "key_ops")
    values = [decode(jwk[name]) for name in "n e d p q dp dq qi".split()]
    require(all(value[0] for value in values), "a leading zero")
    n, e, d, p, q, dp, dq, qi = map(int.from_bytes, values)
    require(n.bit_length() in (2048, 3072, 4096), "the key size")
    return rsa.RSAPrivateNumbers(p, q, d, dp, dq, qi, rsa.RSAPublicNumbers(e, n)).private_key()


def write_server_identity(ca: tls_material.CA, path: Path) -> Path:
    key = generate("P-256")
    names = [x509.IPAddress(ipaddress.ip_address("127.0.0.1")), *map(x509.DNSName, ["localhost", *SERVER_NAMES])]
    validity = ca.certificate.not_valid_before_utc, ca.certificate.not_valid_after_utc
    certificate = (
        x509.CertificateBuilder(ca.certificate.subject, tls_material.name("Azure"), key.public_key(), 1, *validity)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(ca.key.public_key()), critical=False)
        .sign(ca.key, hashes.SHA256())
    )
    return tls_material.written(path, certificate.public_bytes(Encoding.PEM) + tls_material.key_der(key, Encoding.PEM))


class KeyVault(Tenant):
    """A vault at `api`, and its tenant. Usable with `with`. `resource` selects the cloud, or Managed HSM.

    `problems` lists requests that no correct client sends, and `denied` those that the caller's role does not allow.
    """

    def __init__(self, directory: Path, resource: str = "https://vault.azure.net") -> None:
        directory.mkdir()
        self.directory = directory
        ca = tls_material.make_ca("Azure mock CA")
        self.ca_file = directory / "ca.pem"
        self.ca_file.write_bytes(ca.pem)
        identity = write_server_identity(ca, directory / "server.pem")
        self.tls = Endpoint.certified(identity, identity)
        self.problems: list[str] = []
        super().__init__(self.tls, self.problems)
        self.api = Endpoint(self.tls, self._handle, self.problems)
        self.port, self.url = self.api.port, self.api.url
        self.resource = resource
        self.pin = self.issue(Principal(["*"]), resource, 86400)
        self.keys: dict[str, list[KeyVersion]] = {}
        self.deleted: dict[str, KeyVersion] = {}
        self.denied: list[str] = []
        self.throttle: Callable[[], bool] | None = None
        # The first pages of each list are short or empty.
        self.page_sizes = [3, 0]
        self._cursors: dict[str, tuple[int, int]] = {}
        self._servers = ExitStack()
        for endpoint in (self.api, self.authority, self.metadata):
            self._servers.enter_context(endpoint)

    def __enter__(self) -> "KeyVault":
        return self

    def __exit__(self, *_: object) -> None:
        self._servers.close()
        assert not self.problems, self.problems

    def start(self) -> None:
        self.api.heal()

    def stop(self) -> None:
        """The vault refuses connections until `start`. The token services stay available."""
        if self.api.healed.is_set():
            self.api.refuse()
        assert not self.problems, self.problems

    @property
    def is_managed_hsm(self) -> bool:
        return "managedhsm" in self.resource

    @property
    def settings(self) -> JSON:
        """The slot in the module's configuration file."""
        return {
            "backend": "azure",
            "api_endpoint": self.url,
            "ca_certs_file": str(self.ca_file),
            "managed_identity": False,
        }

    @property
    def environment(self) -> dict[str, str]:
        """The variables that point every token service at this mock."""
        return {
            "AZURE_AUTHORITY_HOST": self.authority.url,
            "AZURE_POD_IDENTITY_AUTHORITY_HOST": self.metadata.url,
            "IDENTITY_ENDPOINT": self.metadata.url + APP_SERVICE_PATH,
            "IDENTITY_HEADER": self.identity_header,
        }

    # Administration by tests

    def add(self, name: str, key: Any, key_ops: list[str] | None = None, hsm: bool = False) -> KeyVersion:
        """Adds a key, or a version if the name exists."""
        if name.lower() in self.deleted:
            text = f"Key {name} is currently in a deleted but recoverable state, and its name cannot be reused."
            raise error(409, "Conflict", text, "ObjectIsDeletedButRecoverable")
        kty, now = "RSA" if isinstance(key, rsa.RSAPrivateKey) else "EC", int(time.time())
        key_ops = KEY_OPS[kty] if key_ops is None else key_ops
        require(set(key_ops) <= set(KEY_OPS[kty]), f"key_ops {key_ops}")
        attributes = {"enabled": True, "created": now, "updated": now, "recoveryLevel": "Recoverable+Purgeable"}
        versions = self.keys.get(name.lower(), [])
        new = KeyVersion(versions[0].name if versions else name, key, kty + "-HSM" * hsm, key_ops, attributes)
        self.keys[name.lower()] = [*versions, new]
        return new

    def make_key(self, name: str, kind: str | int = "P-256") -> KeyVersion:
        return self.add(name, generate(kind), hsm=self.is_managed_hsm)

    def find(self, name: str, version: str = "") -> KeyVersion:
        for one in reversed(self.keys.get(name.lower(), [])):
            if version in ("", one.version):
                return one
        raise error(404, "KeyNotFound", f"A key with (name/id) {name} was not found in this key vault.")

    def public_key_file(self, key: KeyVersion) -> Path:
        path = self.directory / f"{key.version}.pub"
        path.write_bytes(key.key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))
        return path

    def rotate(self, name: str) -> KeyVersion:
        old = self.find(name)
        return self.make_key(name, old.curve or old.key.key_size)

    def renew(self, name: str, days: int = 365) -> KeyVersion:
        """As a certificate's default policy does it: with the same key pair."""
        new = self.add(name, self.find(name).key)
        new.attributes["exp"] = int(time.time()) + days * 86400
        return new

    def first_version(self, name: str) -> str:
        return self.keys[name.lower()][0].id

    def disable(self, name: str) -> None:
        for version in self.keys[name.lower()]:
            version.attributes["enabled"] = False

    def revoke_tokens(self) -> None:
        self.tokens = {self.pin: self.tokens[self.pin]}

    def listings(self) -> int:
        """The number of requests for a list of keys or versions."""
        return len(self.api.matching("^GET /keys(/[^/]+/versions)?$"))

    # The API

    def _handle(self, call: Call) -> Response:
        principal = self._authenticate(call)
        if self.throttle and self.throttle():
            return THROTTLED
        if self.is_managed_hsm and "$skiptoken" in call.query:
            call.query.setdefault("api-version", API_VERSION)
        require(call.query["api-version"] == API_VERSION, "another API version")
        require(call.media_type == "application/json" or not call.body, "the body is not JSON")
        name, version = "/([0-9a-zA-Z-]{1,127})", "/([0-9a-f]{32})"
        routes: list[tuple[str, str, Callable[..., JSON]]] = [
            (f"GET /keys(?:{name}/versions)?", "keys/read", self._list),
            (f"GET /keys{name}(?:{version}|/)?", "keys/read", self._get),
            (f"POST /keys{name}{version}/(sign)", "keys/sign/action", self._use),
            (f"POST /keys{name}{version}/(decrypt)", "keys/decrypt/action", self._use),
            (f"POST /keys{name}/create", "keys/create/action", self._create),
            (f"PUT /keys{name}", "keys/import/action", self._import),
            (f"PATCH /keys{name}{version}", "keys/update/action", self._update),
            (f"DELETE /keys{name}", "keys/delete", self._delete),
            (f"GET /deletedkeys{name}", "keys/read", self._get_deleted),
            (f"GET /certificates{name}(?:{version}|/)?", "certificates/read", self._get_certificate),
        ]
        for pattern, action, operation in routes:
            if found := re.fullmatch(pattern, call.route):
                require_fields(call.query, "api-version", "maxresults $skiptoken" if operation == self._list else "")
                self._authorize(call, principal, ACTIONS + action)
                return Response(200, operation(call, f"https://{call.headers['host']}", *found.groups("")))
        raise Violation("no such route")

    def _authenticate(self, call: Call) -> Principal:
        scheme, _, text = call.headers.get("authorization", "").partition(" ")
        token = self.tokens.get(text) if scheme == "Bearer" else None
        if not token or token.principal.is_revoked or time.time() > token.expiry:
            message = "Error validating token." if text else "AKV10000: Request is missing a Bearer or PoP token."
        elif token.resource != self.resource:
            message = f"AKV10022: Invalid audience. Expected {self.resource}, found: {token.resource}."
        else:
            return token.principal
        challenge = f'Bearer authorization="{self.authority.url}/{TENANT}", resource="{self.resource}"'
        body = b"" if self.is_managed_hsm else error(401, "Unauthorized", message).body
        raise Response(401, body, {"WWW-Authenticate": challenge})

    def _authorize(self, call: Call, principal: Principal, action: str) -> None:
        is_in_scope = f"{call.path}/".lower().startswith(f"{principal.scope}/")
        if not is_in_scope or not any(fnmatch(action, pattern) for pattern in principal.actions):
            self.denied.append(call.route)
            text = f"Caller is not authorized to perform action on resource.\r\nCaller: appid={principal.client_id}"
            raise error(403, "Forbidden", f"{text}\r\nAction: '{action}'\r\nAssignment: (not found)", "ForbiddenByRbac")

    def _list(self, call: Call, url: str, name: str) -> JSON:
        if name:
            # Versions are sorted by their random IDs, not by age.
            entries = {one.id: one for one in self.keys.get(name.lower(), [])}
        else:
            entries = {versions[-1].name: versions[-1] for versions in list(self.keys.values())}
        limit = int(call.query.get("maxresults", 25))
        require(1 <= limit <= 25, "maxresults")
        page, start = self._cursors[call.query["$skiptoken"]] if "$skiptoken" in call.query else (0, 0)
        end = start + min([limit, *self.page_sizes[page : page + 1]])
        link = None
        if end < len(entries):
            cursor = secrets.token_urlsafe(60)
            self._cursors[f"{cursor}="] = page + 1, end
            version = "" if self.is_managed_hsm else f"api-version={API_VERSION}&"
            link = f"{url}{call.path}?{version}$skiptoken={cursor}%3D&maxresults={limit}"
        items = [{"kid": f"{url}/keys/{id}", **entries[id].properties()} for id in sorted(entries)[start:end]]
        return {"value": items, "nextLink": link}

    def _get(self, call: Call, url: str, name: str, version: str) -> JSON:
        return self.find(name, version).bundle(url)

    def _use(self, call: Call, url: str, name: str, version: str, operation: str) -> JSON:
        require_fields(fields := call.fields, "alg value")
        key = self.find(name, version)
        key.check_use(operation)
        result = (key.sign if operation == "sign" else key.decrypt)(fields["alg"], decode(fields["value"]))
        return {"kid": f"{url}/keys/{key.id}", "value": encode(result)}

    def _create(self, call: Call, url: str, name: str) -> JSON:
        fields = call.fields
        if fields["kty"] in ("EC", "EC-HSM"):
            require_fields(fields, "kty crv", "key_ops attributes tags")
        else:
            require_fields(fields, "kty key_size", "key_ops attributes public_exponent tags")
            require(fields["key_size"] in (2048, 3072, 4096), "the key size")
            require(fields.get("public_exponent", 65537) == 65537, "the public exponent")
        return self._store(name, generate(fields.get("crv") or fields["key_size"]), fields).bundle(url)

    def _import(self, call: Call, url: str, name: str) -> JSON:
        require_fields(fields := call.fields, "key", "Hsm attributes tags")
        return self._store(name, private_key(fields["key"]), fields | fields["key"]).bundle(url)

    def _store(self, name: str, key: Any, fields: JSON) -> KeyVersion:
        require(re.fullmatch("(EC|RSA)(-HSM)?", fields["kty"]), "the key type")
        require_fields(fields.get("attributes", {}), "", "enabled exp")
        hsm = fields["kty"].endswith("-HSM") or fields.get("Hsm") is True
        require(hsm or not self.is_managed_hsm, "a software key in a Managed HSM")
        if name.lower() in self.keys:
            self._unmanaged(name)
        new = self.add(name, key, fields.get("key_ops"), hsm)
        new.attributes |= fields.get("attributes", {})
        new.tag(fields.get("tags", {}))
        return new

    def _unmanaged(self, name: str, version: str = "") -> KeyVersion:
        if (key := self.find(name, version)).certificate:
            raise error(403, "Forbidden", "Operation is not allowed on this key: it is associated with a certificate.")
        return key

    def _update(self, call: Call, url: str, name: str, version: str) -> JSON:
        require_fields(call.fields, "", "attributes key_ops tags")
        require_fields(attributes := call.fields.get("attributes", {}), "", "enabled")
        require(isinstance(attributes.get("enabled", True), bool), "enabled is not a boolean")
        key = self._unmanaged(name, version)
        key_ops = call.fields.get("key_ops", key.key_ops)
        require(set(key_ops) <= set(KEY_OPS[key.kty.removesuffix("-HSM")]), f"key_ops {key_ops}")
        key.key_ops = key_ops
        key.tag(call.fields.get("tags", key.tags))
        key.attributes |= attributes | {"updated": int(time.time())}
        return key.bundle(url)

    def _delete(self, call: Call, url: str, name: str) -> JSON:
        self.deleted[name.lower()] = self._unmanaged(name)
        del self.keys[name.lower()]
        return self._get_deleted(call, url, name)

    def _get_deleted(self, call: Call, url: str, name: str) -> JSON:
        if not (key := self.deleted.get(name.lower())):
            raise error(404, "KeyNotFound", f"Deleted Key not found: {name}")
        dates = {"deletedDate": int(time.time()), "scheduledPurgeDate": int(time.time()) + 90 * 86400}
        return key.bundle(url) | {"recoveryId": f"{url}/deletedkeys/{key.name}", **dates}

    def _get_certificate(self, call: Call, url: str, name: str, version: str) -> JSON:
        require(not self.is_managed_hsm, "Managed HSM has no certificates")
        for key in reversed(self.keys.get(name.lower(), [])):
            if key.certificate and version in ("", key.version):
                return {
                    "id": f"{url}/certificates/{key.id}",
                    "kid": f"{url}/keys/{key.id}",
                    "sid": f"{url}/secrets/{key.id}",
                    "x5t": encode(key.certificate.fingerprint(hashes.SHA1())),
                    "cer": base64.b64encode(key.certificate.public_bytes(Encoding.DER)).decode(),
                    "attributes": dict(key.attributes),
                }
        raise error(404, "CertificateNotFound", f"A certificate with (name/id) {name} was not found in this key vault.")
