"""kmsd's REST API, and its data directory with an OpenSSL that has no ML-DSA."""

from base64 import b64decode

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_der_public_key
from cryptography_vectors import open_vector_file
from ml_dsa_keys import MESSAGE, SEED, SETS, b64, flipped, mu, pkcs8, private_key, spki
from ml_dsa_slot import NEW, OLD, libraries, running_backend
from openapi_schema_validator import OAS30Validator

from processes import output_of, run
from tls_material import make_key

pytestmark = pytest.mark.slow

KEYS, SIGN, VERIFY = "/crypto/v1/keys", "/crypto/v1/sign", "/crypto/v1/verify"
KEY = private_key().public_key()
GENERATED = {"obj_type": "MLDSA", "mldsa": {"param_set": "MlDsa65"}}
IMPORTED = {"obj_type": "MLDSA", "value": b64(pkcs8(private_key()))}
DATA = {"key": {"name": "signer"}, "data": b64(MESSAGE)}
MU = b64(mu(KEY, MESSAGE, b"c"))
EXTERNAL = {"mode": {"variant": "EXTERNAL_MU"}, "data": MU}


class App:
    def __init__(self, backend):
        self.server, self.login = backend.server, f"Basic {backend.pin}"
        operations = ["SIGN", "VERIFY", "EXPORT", "APPMANAGEABLE"]
        self.kid = self.ask(KEYS, IMPORTED | {"name": "signer", "key_ops": operations}, "PUT")["kid"]
        self.ask(KEYS, {"name": "ec", "obj_type": "EC", "elliptic_curve": "NistP256"})

    def ask(self, path: str, body: dict, method: str = "POST"):
        return self.server.ask(method, path, body, self.login)

    def refusal(self, path: str, body: dict, method: str = "POST") -> str:
        status, text = self.server.send(method, path, body, self.login)
        assert status == 400, f"{path}: {status} {text[:200]}"
        return text.decode()


@pytest.fixture(scope="module")
def app(backends):
    return App(backends("kmsd"))


@pytest.fixture(scope="module")
def described(root):
    """Returns a message without its null fields, after checking it against a schema of the OpenAPI description."""
    components = yaml.safe_load((root / "docs/kmsd-openapi.yaml").read_text())["components"]

    def check(schema: str, message: dict) -> dict:
        message = {field: value for field, value in message.items() if value is not None}
        OAS30Validator({"components": components, "$ref": f"#/components/schemas/{schema}"}).validate(message)
        return message

    return check


@pytest.mark.parametrize("size", SETS)
def test_generation_and_rotation(app, described, name, size):
    request = described("NewObject", GENERATED | {"name": name, "mldsa": {"param_set": f"MlDsa{size}"}})
    for key in (app.ask(KEYS, request), app.ask(f"{KEYS}/rekey", {"name": name})):
        public = load_der_public_key(b64decode(described("Object", key)["pub_key"]))
        assert type(public) is type(private_key(size).public_key())
        assert (key["mldsa"], key["key_size"]) == (request["mldsa"], 8 * len(public.public_bytes_raw()))
        csr = app.ask(f"{KEYS}/{key['kid']}/csr", {"dns_names": ["www.example.com"]})["csr"]
        csr = x509.load_pem_x509_csr(csr.encode())
        assert csr.is_signature_valid and csr.public_key() == public


@pytest.mark.parametrize(
    "fields, context",
    [
        ({}, None),
        ({"hash_alg": "SHA256"}, None),
        ({"hash_alg": "SHA256", "context": b64(b"c")}, b"c"),
        ({"mode": {"variant": "PURE"}, "context": b64(b"c")}, b"c"),
        (EXTERNAL, b"c"),
        (EXTERNAL | {"data": None, "hash": MU}, b"c"),
    ],
)
def test_sign_and_verify(app, described, fields, context):
    request = described("Sign", DATA | {"key": {"kid": app.kid}} | fields)
    for prefix in ("/crypto/v1", f"{KEYS}/{app.kid}"):
        signature = b64decode(app.ask(f"{prefix}/sign", request)["signature"])
        KEY.verify(signature, MESSAGE, context)
        for given in (signature, flipped(signature), signature[:-1], signature + b"\0", b""):
            assert app.ask(f"{prefix}/verify", request | {"signature": b64(given)})["result"] == (given == signature)


@pytest.mark.parametrize(
    "word, fields",
    [
        ("data", {"data": None}),
        ("data", {"data": None, "hash": MU, "hash_alg": "SHA512"}),
        ("hash", {"hash": MU}),
        *[("context", {"context": value}) for value in (b64(bytes(256)), "not base64!", 7)],
        *[("mode", {"mode": value}) for value in ({"variant": "PRE_HASH"}, {"variant": 1}, {"PSS": {}}, {}, "PURE")],
        *[("64 bytes", EXTERNAL | {"data": b64(bytes(length))}) for length in (0, 63, 65)],
        ("either", EXTERNAL | {"hash": MU}),
        ("context", EXTERNAL | {"context": b64(b"c")}),
        ("hash_alg", {"key": {"name": "ec"}}),
        ("mode", EXTERNAL | {"key": {"name": "ec"}, "hash_alg": "SHA256"}),
        ("context", {"key": {"name": "ec"}, "hash_alg": "SHA256", "context": b64(b"c")}),
    ],
)
def test_invalid_signature_requests(app, word, fields):
    assert word in app.refusal(SIGN, DATA | fields)
    assert word in app.refusal(VERIFY, DATA | fields | {"signature": b64(bytes(3309))})


@pytest.mark.parametrize(
    "word, fields",
    [
        *[("mldsa", {"mldsa": value}) for value in (None, {}, "MlDsa65", {"param_set": "MlDsa66"}, {"param_set": 65})],
        *[(operation, {"key_ops": ["SIGN", operation]}) for operation in ("DECRYPT", "AGREEKEY")],
    ],
)
def test_invalid_generation(app, name, word, fields):
    assert word in app.refusal(KEYS, GENERATED | {"name": name} | fields)


def test_invalid_imports(app, name):
    request = IMPORTED | {"name": name}
    with open_vector_file("asymmetric/MLDSA/mldsa65_noseed_priv.der", "rb") as file:
        assert "seed" in app.refusal(KEYS, request | {"value": b64(file.read())}, "PUT")
    for value in (b"", SEED, pkcs8(private_key())[:-1], spki(KEY)[:-1], pkcs8(make_key())):
        app.refusal(KEYS, request | {"value": b64(value)}, "PUT")
    for fields in ({"obj_type": "EC"}, {"obj_type": "RSA"}, {"mldsa": {"param_set": "MlDsa44"}}):
        app.refusal(KEYS, request | fields, "PUT")


def test_an_older_openssl_keeps_the_keys(binaries, tmp_path):
    with running_backend("kmsd", binaries, tmp_path) as backend:
        app, server = App(backend), backend.server
        app.ask(KEYS, IMPORTED | {"name": "public", "value": b64(spki(KEY))}, "PUT")
        server.stop()
        server.environment = libraries(OLD)
        run(binaries.kmsd, "rotate-master-key", "--data", server.data)
        server.start()
        for request in [
            (KEYS, GENERATED | {"name": "new"}),
            (KEYS, IMPORTED | {"name": "new"}, "PUT"),
            (f"{KEYS}/rekey", {"name": "signer"}),
            (f"{KEYS}/{app.kid}/csr", {"dns_names": ["www.example.com"]}),
            (SIGN, DATA),
            (VERIFY, DATA | {"signature": b64(bytes(3309))}),
        ]:
            assert "needs OpenSSL 3.5" in app.refusal(*request)
        generation = server.run_kmsctl("key", "generate", "new", "--type", "ml-dsa-44", "--group", "web", check=False)
        assert "needs OpenSSL 3.5" in output_of(generation)
        assert {key["name"] for key in server.json("key", "list")} == {"signer", "public", "ec"}
        assert server.json("key", "show", "signer")["pub_key"] == b64(spki(KEY))
        assert app.ask(f"{KEYS}/export", {"name": "signer"})["value"] == IMPORTED["value"]
        app.ask(f"{KEYS}/{app.kid}", {"description": "changed"}, "PATCH")
        app.ask(SIGN, DATA | {"key": {"name": "ec"}, "hash_alg": "SHA256"})
        server.verify()

        server.stop()
        app.server = backend.server = server.twin(tmp_path / "restored")
        app.server.environment = libraries(NEW)
        app.server.start()
        KEY.verify(b64decode(app.ask(SIGN, DATA)["signature"]), MESSAGE)
        app.server.verify()
