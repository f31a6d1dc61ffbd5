"""An issuer of JWTs, and a mock of Kubernetes' TokenReview API on 127.0.0.1."""

import base64
import json
import secrets
import time

from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from services.recording_server import RecordingServer

AUDIENCE = "kms"
SUBJECT = "system:serviceaccount:web:www"
UID = "0f9d3fbc-4a5c-4b7b-9f0e-2f6f7f1d3c11"


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Issuer:
    """Issues tokens of the service account `www` in the namespace `web`."""

    def __init__(self) -> None:
        self._key = ec.generate_private_key(ec.SECP256R1())
        self.public_key = self._key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()

    def issue(self, seconds: int = 3600) -> str:
        """A new JWT that expires so many seconds from now."""
        now = int(time.time())
        claims = {
            "iss": "kubernetes/serviceaccount", "sub": SUBJECT, "aud": [AUDIENCE], "jti": secrets.token_hex(8),
            "iat": now - 7200, "nbf": now - 7200, "exp": now + seconds,
            "kubernetes.io": {"namespace": "web", "serviceaccount": {"name": "www", "uid": UID}},
        }  # fmt: skip
        signed = ".".join(_encode(json.dumps(part).encode()) for part in ({"alg": "ES256", "typ": "JWT"}, claims))
        r, s = utils.decode_dss_signature(self._key.sign(signed.encode(), ec.ECDSA(SHA256())))
        return f"{signed}.{_encode(r.to_bytes(32) + s.to_bytes(32))}"


class TokenReview(RecordingServer):
    """Accepts only the JWT in `valid`. Requests must not overlap."""

    def __init__(self) -> None:
        super().__init__(None)
        self.valid = ""

    def response(self, path: str) -> tuple[int, object]:
        review = json.loads(self.received[-1].text.rpartition("\n\n")[2])
        user = {"username": SUBJECT, "uid": UID}
        is_valid = path.endswith("/tokenreviews") and review["spec"]["token"] == self.valid
        return 201, {"status": {"authenticated": is_valid, "user": user, "audiences": [AUDIENCE]}}
