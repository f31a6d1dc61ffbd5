"""The API behind the console's questions: last use, totals and CSRs."""

import json
from contextlib import closing
from urllib.parse import urlencode

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from kms import P256_KEY, RSA_KEY

pytestmark = pytest.mark.slow


def test_last_use_and_totals(kms):
    stranger = f"Basic {kms.make_app('idle')}"
    body = {"key": {"name": P256_KEY}, "hash_alg": "SHA256", "data": "AAAA"}
    for _ in range(3):
        results = kms.ask("POST", "/crypto/v1/keys/batch/sign", [body] * 700, f"Basic {kms.api_key}")
    kid = results[0]["body"]["kid"]
    (caller,) = kms.ask("GET", f"/crypto/v1/keys/{kid}/callers")
    assert caller["name"] == kms.app

    def names(path, **query):
        return [item["name"] for item in kms.ask("GET", f"{path}?{urlencode(query)}")]

    for path, used in (("/crypto/v1/keys", P256_KEY), ("/sys/v1/apps", kms.app)):
        unused = sorted(set(names(path)) - {used})
        assert names(path, sort="lastused_at") == [*unused, used]
        assert names(path, sort="lastused_at:desc", limit=1, offset=1) == unused[-1:]
        assert names(path, sort="name", filter=json.dumps({"lastused_at": {"$lte": 0}})) == unused
        assert kms.send("GET", f"{path}?sort=lastused_at&start=a")[0] == 400
    assert [app["last_used"] == "never" for app in kms.json("app", "list")] == [False, True]

    totals = f"/sys/v1/logs/totals?actor_id={caller['app']}&action_type=CRYPTOOPERATION"
    assert kms.ask("GET", totals)["items"] == [
        {"object_id": kid, "actor_id": caller["app"], "count": 2100, "failed": 0}
    ]
    assert kms.ask("GET", totals, authorization=stranger) == {"items": [], "pairs": 0, "count": 0}
    # An app does not learn the names of users.
    kms.ask("POST", "/crypto/v1/sign", body)
    callers = kms.ask("GET", f"/crypto/v1/keys/{kid}/callers", authorization=f"Basic {kms.api_key}")
    assert {one.get("name") for one in callers} == {kms.app, None}


def test_csr(kms):
    kms.run_kmsctl("key", "generate", "ed", "--type", "ed25519")
    names = {"dns_names": ["*.example.com", "example.com"], "ip_addresses": ["2001:db8::1"]}
    for key in (P256_KEY, "p384-key", "ed", RSA_KEY):
        path = f"/crypto/v1/keys/{kms.json('key', 'show', key)['kid']}"
        csr = x509.load_pem_x509_csr(kms.ask("POST", f"{path}/csr", names)["csr"].encode())
        assert csr.is_signature_valid and csr.public_key() == load_pem_public_key(kms.public_key_pem(key).encode())
        found = csr.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        assert [str(name.value) for name in found] == names["dns_names"] + names["ip_addresses"]
    assert "made a CSR with" in kms.ask("GET", "/sys/v1/logs?size=1")["hits"][0]["_source"]["message"]
    with closing(kms.admin_session()) as rest:
        for bad in ([], ["a,DNS:b"], ["a b"], ["a.example"] * 101):
            rest.expect(400, "POST", f"{path}/csr", {"dns_names": bad})
        rest.expect(200, "PATCH", path, {"rsa": {"signature_policy": [{"padding": {"PSS": {}}}]}})
        assert "policy" in rest.ask("POST", f"{path}/csr", names).text
