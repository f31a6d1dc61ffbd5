"""`value` in REST requests: base64 as `base64` and `openssl` write it, and a sentence for what is none."""

import base64
import secrets

import pytest

from processes import run

pytestmark = pytest.mark.slow


@pytest.fixture
def put(kms):
    made = []

    def put(value: str, kind: str = "RSA") -> dict:
        body = {"name": f"rest-{secrets.token_hex(6)}", "obj_type": kind, "value": value}
        body["group_id"] = kms.group_id
        made.append(kms.ask("PUT", "/crypto/v1/keys", body))
        return made[-1]

    yield put
    for key in made:
        kms.run_kmsctl("key", "delete", key["kid"], "--yes")


def test_line_breaks(put, pair):
    der = run("openssl", "pkey", "-in", pair[0], "-outform", "DER").stdout
    plain, wrapped = base64.b64encode(der).decode(), base64.encodebytes(der).decode()
    assert wrapped.count("\n") > 10
    assert put(plain)["pub_key"] == put(wrapped)["pub_key"] == put(wrapped.replace("\n", "\r\n"))["pub_key"]


def test_what_is_no_der(put, pair):
    pem = pair[0].read_text()
    for value in (pem, base64.b64encode(pem.encode()).decode()):
        with pytest.raises(AssertionError, match="400 .*PEM text; send the base64 between the BEGIN and END lines"):
            put(value)
    with pytest.raises(AssertionError, match="400 .*value.*not base64"):
        put("not base64")
    bundle = run("openssl", "pkcs12", "-export", "-inkey", pair[0], "-in", pair[1], "-passout", "pass:secret").stdout
    with pytest.raises(AssertionError, match="400 .*holds a PKCS #12 file.*kmsctl key import"):
        put(base64.b64encode(bundle).decode())
