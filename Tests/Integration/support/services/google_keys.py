"""The key ring of the Cloud KMS mock. Each API method takes a protobuf request and returns the response's fields."""

import base64
import hmac
import os
import re
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache

from cryptography.hazmat.primitives import hashes, keywrap, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, mldsa, padding, rsa, utils

from services.google_identity import APIError, require

RING = "projects/shop/locations/europe-west3/keyRings/web"
CURVES = {"P256": ec.SECP256R1(), "P384": ec.SECP384R1(), "SECP256K1": ec.SECP256K1()}
PURPOSES = {"_SIGN_": "ASYMMETRIC_SIGN", "_OAEP_": "ASYMMETRIC_DECRYPT", "HMAC_": "MAC", "GOOGLE_": "ENCRYPT_DECRYPT"}
# A page token has characters that a query must escape.
PAGE_PREFIX = "a+b/c=&"


@cache
def _crc_of_byte(value: int) -> int:
    for _ in range(8):
        value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
    return value


def crc32c(data: bytes) -> int:
    value = 0xFFFFFFFF
    for byte in data:
        value = value >> 8 ^ _crc_of_byte(value & 0xFF ^ byte)
    return value ^ 0xFFFFFFFF


def hash_of(algorithm: str) -> hashes.HashAlgorithm | None:
    found = re.search(r"SHA\d+(?=_AES|$)", algorithm)
    return found and getattr(hashes, found[0])()


def padding_of(algorithm: str) -> padding.AsymmetricPadding:
    digest = hash_of(algorithm)
    if "OAEP" in algorithm:
        return padding.OAEP(padding.MGF1(digest), digest, None)
    return padding.PSS(padding.MGF1(digest), digest.digest_size) if "PSS" in algorithm else padding.PKCS1v15()


def _ml_dsa_type(algorithm: str) -> type:
    return getattr(mldsa, f"MLDSA{algorithm.split('_')[4]}PrivateKey")


def generate(algorithm: str):
    if algorithm.startswith("RSA"):
        return rsa.generate_private_key(65537, int(re.search(r"\d{4}", algorithm)[0]))
    if "ML_DSA" in algorithm:
        return _ml_dsa_type(algorithm).generate()
    if algorithm == "EC_SIGN_ED25519":
        return ed25519.Ed25519PrivateKey.generate()
    if algorithm.startswith("EC"):
        return ec.generate_private_key(CURVES[algorithm.split("_")[2]])
    return os.urandom((hash_of(algorithm) or hashes.SHA256).digest_size)


def public_pem(key) -> bytes:
    return key.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)


def pkcs8(key) -> bytes:
    return key.private_bytes(
        serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def resource_name(name: str) -> str:
    """The full name for `NAME` or `NAME/VERSION`."""
    return f"{RING}/cryptoKeys/" + name.replace("/", "/cryptoKeyVersions/")


_wrapping_key = cache(generate)


def _purpose(algorithm: str) -> str:
    return next(purpose for part, purpose in PURPOSES.items() if part in algorithm)


def _enum(message, name: str) -> str:
    return message.DESCRIPTOR.fields_by_name[name].enum_type.values_by_number[getattr(message, name)].name


def _checksummed(name: str, data: bytes) -> dict:
    return {name: base64.b64encode(data).decode(), f"{name}Crc32c": crc32c(data)}


def _verified(request, name: str, data: bytes) -> dict:
    """The checksum is optional in Cloud KMS, but the module must send it."""
    field = f"{name}_crc32c"
    require(request.HasField(field) and getattr(request, field).value == crc32c(data), f"{field} is missing or wrong")
    return {f"verified{name.title()}Crc32c": True}


def _parse_material(data: bytes, algorithm: str):
    """Raises ValueError unless `data` is a key for the algorithm."""
    if algorithm.startswith("HMAC"):
        key, fits = data, len(data) == hash_of(algorithm).digest_size
    else:
        key = serialization.load_der_private_key(data, None)
        # PKCS #8 has version 0 and then a sequence; PKCS #1 and SEC 1 do not.
        require(b"\x02\x01\x00\x30" in data[:8], "the key is not in PKCS #8")
        if "ML_DSA" in algorithm:
            fits = isinstance(key, _ml_dsa_type(algorithm)) and data == pkcs8(key)
        elif isinstance(key, ec.EllipticCurvePrivateKey):
            fits = any(name in algorithm.split("_") and curve.name == key.curve.name for name, curve in CURVES.items())
        else:
            fits = (str(key.key_size) if isinstance(key, rsa.RSAPrivateKey) else "ED25519") in algorithm
    if not fits:
        raise ValueError("The key material does not match the algorithm.")
    return key


@dataclass
class Resource:
    """A key, version or import job. A pending one takes the fields `outcome` after `polls` reads."""

    fields: dict
    secret: object = None
    outcome: dict | None = None
    polls: int = 0
    # The signatures that a stopped version still creates.
    late_signatures: float = 0

    def read(self) -> dict:
        if self.outcome and self.polls <= 0:
            self.fields, self.outcome = self.fields | self.outcome, None
        self.polls -= 1
        return self.fields


class KeyRing:
    def __init__(self):
        # Resources by collection and ID.
        self.collections: dict[str, dict[str, Resource]] = {}
        # The number of reads for which a new version or import job stays pending.
        self.pending_polls = 0
        # The sizes of a list's first pages.
        self.page_sizes: list[int] = []
        # The reason with which imports fail.
        self.import_failure = ""
        # The number of signatures that a version creates after it was disabled or destroyed.
        self.late_signatures: float = 0

    def find(self, name: str) -> Resource:
        collection, _, last = name.rpartition("/")
        if found := self.collections.get(collection, {}).get(last):
            return found
        kind = collection.rpartition("/")[2]
        raise APIError("NOT_FOUND", f"{kind[0].upper()}{kind[1:-1]} {name} not found.")

    def versions(self, key: str) -> list[Resource]:
        self.find(key)
        return list(self.collections.get(f"{key}/cryptoKeyVersions", {}).values())

    def add_key(self, name: str, algorithm: str, level: str = "SOFTWARE") -> Resource:
        template = {"algorithm": algorithm, "protectionLevel": level}
        return self._add(f"{RING}/cryptoKeys", name, {"purpose": _purpose(algorithm), "versionTemplate": template})

    def add_version(self, key: str, secret=None, **fields) -> Resource:
        fields = self.find(key).fields["versionTemplate"] | {"state": "ENABLED"} | fields
        last = max(map(int, self.collections.get(f"{key}/cryptoKeyVersions", ())), default=0)
        version = self._add(f"{key}/cryptoKeyVersions", str(last + 1), fields)
        version.secret = secret or generate(fields["algorithm"])
        return version

    def _add(self, collection: str, name: str, fields: dict) -> Resource:
        if not re.fullmatch(r"[a-zA-Z0-9_-]{1,63}", name):
            raise APIError("INVALID_ARGUMENT", "The ID must match the regular expression [a-zA-Z0-9_-]{1,63}.")
        members = self.collections.setdefault(collection, {})
        if name in members:
            raise APIError("ALREADY_EXISTS", f"{collection}/{name} already exists.")
        members[name] = Resource({"name": f"{collection}/{name}", "createTime": datetime.now(UTC).isoformat()} | fields)
        return members[name]

    def _delay(self, resource: Resource, pending_state: str, **outcome) -> dict:
        resource.fields["state"], resource.outcome, resource.polls = pending_state, outcome, self.pending_polls
        return resource.fields

    def _in_state(self, name: str, *states: str) -> Resource:
        resource = self.find(name)
        if (state := resource.read()["state"]) not in states:
            message = f"{name} is not enabled, current state is: {state}."
            raise APIError("FAILED_PRECONDITION", message, violation=f"KEY_{state}")
        return resource

    def _use(self, name: str, purpose: str) -> tuple[object, str]:
        """The key material and algorithm of an enabled version."""
        algorithm = self.find(name).fields["algorithm"]
        if not _purpose(algorithm).startswith(purpose):
            raise APIError("FAILED_PRECONDITION", f"{name} has incorrect key purpose: {_purpose(algorithm)}.")
        if purpose == "ASYMMETRIC_SIGN" and (version := self.find(name)).late_signatures > 0:
            version.late_signatures -= 1
            return version.secret, algorithm
        return self._in_state(name, "ENABLED").secret, algorithm

    def _page(self, request, collection: str) -> dict:
        """Sorts by name, so version 10 is listed before version 2."""
        require(request.filter in ("", "state=ENABLED") and not request.order_by, "unknown filter or order")
        members = self.collections.get(f"{request.parent}/{collection}", {})
        items = [members[name].read() for name in sorted(members)]
        items = [item for item in items if not request.filter or item["state"] == "ENABLED"]
        page, start = map(int, (request.page_token or "0.0").removeprefix(PAGE_PREFIX).split("."))
        end = start + min(request.page_size or 1000, 1000, *self.page_sizes[page : page + 1])
        token = f"{PAGE_PREFIX}{page + 1}.{end}" if end < len(items) else ""
        return {collection: items[start:end], "nextPageToken": token, "totalSize": len(items)}

    # The API

    def ListCryptoKeys(self, request):
        return self._page(request, "cryptoKeys")

    def ListCryptoKeyVersions(self, request):
        self.find(request.parent)
        return self._page(request, "cryptoKeyVersions")

    def GetCryptoKey(self, request):
        return self.find(request.name).read()

    GetCryptoKeyVersion = GetImportJob = GetCryptoKey

    def GetPublicKey(self, request):
        key, algorithm = self._use(request.name, "ASYMMETRIC")
        fields = {name: self.find(request.name).fields[name] for name in ("name", "algorithm", "protectionLevel")}
        key_format = _enum(request, "public_key_format")
        if algorithm.startswith("PQ_") != (key_format == "NIST_PQC"):
            raise APIError("INVALID_ARGUMENT", f"The format {key_format} is not supported for {algorithm}.")
        if key_format == "NIST_PQC":
            # Random bytes take the place of an SLH-DSA key.
            raw = key.public_key().public_bytes_raw() if "ML_DSA" in algorithm else key
            public = {"data": base64.b64encode(raw).decode(), "crc32cChecksum": crc32c(raw)}
            return fields | {"publicKeyFormat": key_format, "publicKey": public}
        pem = public_pem(key)
        return fields | {"pem": pem.decode(), "pemCrc32c": crc32c(pem)}

    def CreateCryptoKey(self, request):
        template = request.crypto_key.version_template
        algorithm = _enum(template, "algorithm")
        require(_enum(request.crypto_key, "purpose") == _purpose(algorithm), "the purpose does not fit the algorithm")
        require("SECP256K1" not in algorithm or _enum(template, "protection_level") == "HSM", "secp256k1 needs HSM")
        key = self.add_key(request.crypto_key_id, algorithm, _enum(template, "protection_level"))
        key.fields["importOnly"] = request.crypto_key.import_only
        if not request.skip_initial_version_creation:
            self._generate_version(key.fields["name"])
        return key.fields

    def CreateCryptoKeyVersion(self, request):
        return self._generate_version(request.parent)

    def _generate_version(self, key: str) -> dict:
        if self.find(key).fields.get("importOnly"):
            raise APIError("FAILED_PRECONDITION", f"{key} accepts only imported versions.")
        return self._delay(self.add_version(key), "PENDING_GENERATION", state="ENABLED")

    def UpdateCryptoKeyVersion(self, request):
        state = _enum(request.crypto_key_version, "state")
        require(request.update_mask.paths == ["state"] and state in ("ENABLED", "DISABLED"), "invalid update")
        return self._change_state(request.crypto_key_version.name, state)

    def DestroyCryptoKeyVersion(self, request):
        return self._change_state(request.name, "DESTROY_SCHEDULED")

    def _change_state(self, name: str, state: str) -> dict:
        version = self._in_state(name, "ENABLED", "DISABLED")
        version.fields["state"] = state
        version.late_signatures = 0 if state == "ENABLED" else self.late_signatures
        return version.fields

    def CreateImportJob(self, request):
        method, level = (_enum(request.import_job, name) for name in ("import_method", "protection_level"))
        require(method.endswith("AES_256") and level in ("SOFTWARE", "HSM"), "unknown method or protection level")
        job = self._add(f"{RING}/importJobs", request.import_job_id, {"importMethod": method, "protectionLevel": level})
        job.secret = _wrapping_key(method)
        return self._delay(
            job, "PENDING_GENERATION", state="ACTIVE", publicKey={"pem": public_pem(job.secret).decode()}
        )

    def ImportCryptoKeyVersion(self, request):
        key, job = self.find(request.parent).fields, self._in_state(request.import_job, "ACTIVE")
        algorithm, level = _enum(request, "algorithm"), key["versionTemplate"]["protectionLevel"]
        if (key["purpose"], level) != (_purpose(algorithm), job.fields["protectionLevel"]):
            raise APIError("FAILED_PRECONDITION", "The key has another purpose or protection level.")
        size = job.secret.key_size // 8
        aes_key = job.secret.decrypt(request.wrapped_key[:size], padding_of(job.fields["importMethod"]))
        require(len(aes_key) == 32, "the wrapping key is not AES-256")
        secret = _parse_material(keywrap.aes_key_unwrap_with_padding(aes_key, request.wrapped_key[size:]), algorithm)
        version = self.add_version(request.parent, secret, algorithm=algorithm, importJob=request.import_job)
        state = "IMPORT_FAILED" if self.import_failure else "ENABLED"
        return self._delay(version, "PENDING_IMPORT", state=state, importFailureReason=self.import_failure)

    def AsymmetricSign(self, request):
        key, algorithm = self._use(request.name, "ASYMMETRIC_SIGN")
        sign = key.sign
        if algorithm.endswith("_EXTERNAL_MU"):
            field, data, sign, scheme = "digest", request.digest.external_mu, key.sign_mu, []
            require(len(data) == 64 and not request.data, f"{algorithm} needs 64 bytes of external_mu")
        elif digest := hash_of(algorithm):
            field, data, prehashed = "digest", getattr(request.digest, digest.name), utils.Prehashed(digest)
            require(len(data) == digest.digest_size and not request.data, f"{algorithm} needs a {digest.name} digest")
            scheme = [ec.ECDSA(prehashed)] if algorithm.startswith("EC") else [padding_of(algorithm), prehashed]
        else:
            field, data, is_rsa = "data", request.data, algorithm.startswith("RSA")
            require(not request.HasField("digest"), f"{algorithm} takes no digest")
            self._check_size(data, key.key_size // 8 - 11 if is_rsa else 65536)
            scheme = [padding.PKCS1v15(), utils.NoDigestInfo()] if is_rsa else []
        signature = _checksummed("signature", sign(data, *scheme))
        return {"name": request.name} | signature | _verified(request, field, data)

    def AsymmetricDecrypt(self, request):
        key, algorithm = self._use(request.name, "ASYMMETRIC_DECRYPT")
        verified = _verified(request, "ciphertext", request.ciphertext)
        try:
            return verified | _checksummed("plaintext", key.decrypt(request.ciphertext, padding_of(algorithm)))
        except ValueError:
            raise APIError("INVALID_ARGUMENT", "Decryption failed.") from None

    def MacSign(self, request):
        return (
            {"name": request.name} | _checksummed("mac", self._mac(request)) | _verified(request, "data", request.data)
        )

    def MacVerify(self, request):
        success = self._mac(request) == request.mac
        verified = _verified(request, "data", request.data) | _verified(request, "mac", request.mac)
        return {"name": request.name, "success": success, "verifiedSuccessIntegrity": success} | verified

    def _mac(self, request) -> bytes:
        key, algorithm = self._use(request.name, "MAC")
        self._check_size(request.data, 65536)
        return hmac.digest(key, request.data, hash_of(algorithm).name)

    @staticmethod
    def _check_size(data: bytes, limit: int):
        if not 0 < len(data) <= limit:
            raise APIError("INVALID_ARGUMENT", f"The data must have 1 to {limit} bytes.")
