"""Errors of the vault, and responses that it should never send."""

import secrets
from contextlib import suppress

import pytest
from azure_host import mechanism
from azure_slot import assert_signs, refused

import cryptoki as ck
from services.azure_identity import Response, encode
from services.azure_key_vault import ACTIONS, THROTTLED, error
from tls_material import make_ca

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("www")]


@pytest.mark.parametrize(
    "change, cause",
    [({"enabled": False}, "disabled"), ({"exp": 1}, "expired"), ({"nbf": 2**32}, "not active before"), ({}, "sign")],
    ids=str,
)
def test_a_key_that_cannot_sign(vault, slot, www, change, cause):
    host = slot.host()
    key = host.key("www")
    www.attributes |= change
    if not change:
        www.key_ops = ["verify"]
    with refused("KEY_FUNCTION_NOT_PERMITTED"):
        host.sign(key=key)
    assert len(vault.api.matching("/sign")) == 1
    assert cause in slot.diagnosis()


@pytest.mark.parametrize("route", ["/keys", "/sign"])
@pytest.mark.parametrize(
    "code, remedy",
    [("ForbiddenByRbac", "role"), ("ForbiddenByPolicy", "access policy"), ("ForbiddenByFirewall", "network")],
)
def test_doctor_explains_a_denial(vault, slot, route, code, remedy):
    slot.use("secret")
    vault.api.fail(error(403, "Forbidden", "The vault's own words.", code), route)
    text = slot.diagnosis(keys=["www"])
    assert "The vault's own words" in text and remedy in text, text


def test_a_denial_needs_no_new_token(vault, slot, www):
    principal, host = slot.use("secret", [f"{ACTIONS}keys/read"]), slot.host()
    with refused("KEY_FUNCTION_NOT_PERMITTED"):
        host.sign(key=host.key("www"))
    assert "keys/sign/action" in host.log()
    principal.actions = ["*"]
    assert_signs(host, www)
    assert len(vault.authority.calls) == len(vault.denied) == 1


def test_doctor_explains_an_expired_access_token(vault, slot):
    vault.tokens[vault.pin].expiry = 0
    assert "az account get-access-token" in slot.diagnosis()


def test_a_deleted_key(vault, slot):
    host = slot.host()
    key = host.key("www")
    vault.keys.clear()
    with refused("KEY_HANDLE_INVALID"):
        host.sign(key=key)
    assert "www" in slot.diagnosis()


@pytest.mark.parametrize("response", [THROTTLED, Response(503), Response(429, THROTTLED.body, {"Retry-After": "0"})])
def test_retries(vault, slot, www, response):
    host = slot.host(cache_ttl=0)
    for route in ("/www$", "/versions", "/sign"):
        vault.api.fail(response, route, times=1)
        assert_signs(host, www)
    assert [call.status for call in vault.api.calls].count(response.status) == 3


def test_throttling_until_the_deadline(vault, slot):
    vault.api.fail(THROTTLED, "/sign")
    text = slot.diagnosis(retry_timeout_millis=2000)
    assert "too many requests" in text and "quota" in text, text
    assert 1 < len(vault.api.matching("/sign")) < 20


@pytest.mark.parametrize("path", ["/keys", "/keys/www/versions"])
def test_a_next_link_to_another_server(vault, slot, bystander, path):
    other, host = f"127.0.0.1:{bystander.port}", slot.host(cache_ttl=0)
    for origin in (
        bystander.url,
        f"https://localhost:{vault.port}",
        f"http://127.0.0.1:{vault.port}",
        f"{vault.url}@{other}",
        f"//{other}",
    ):
        vault.api.calls.clear()
        vault.api.fail(Response(200, {"value": [], "nextLink": f"{origin}{path}?$skiptoken=a"}), f"{path}$")
        with refused("DEVICE_ERROR"):
            host.find()
        assert [call.query.get("$skiptoken") for call in vault.api.matching(f"{path}$")] == [None], origin


@pytest.mark.parametrize("cursor, limit", [(lambda: "same", 3), (secrets.token_hex, 10_001)], ids=["loop", "endless"])
def test_paging_ends(vault, slot, cursor, limit):
    host, link = slot.host(), f"{vault.url}/keys?api-version=7.4&$skiptoken="
    vault.api.intercept = lambda call: Response(200, {"value": [], "nextLink": link + cursor()})
    with refused("DEVICE_ERROR"):
        host.find()
    assert vault.listings() <= limit


def test_a_kid_does_not_select_the_server(vault, slot, www, bystander):
    vault.api.fail(Response(200, www.bundle(bystander.url)), "GET /keys/www$")
    assert_signs(slot.host(), www)


def test_a_response_for_another_key(vault, slot, www):
    host = slot.host()
    for other in (vault.make_key("other"), vault.rotate("www")):
        vault.api.fail(Response(200, other.bundle(vault.url)), f"GET /keys/{www.id}$")
        slot.kmsctl(f"key reference {www.id}", fails=True)
    vault.api.fail(Response(200, vault.find("other").bundle(vault.url)), "GET /keys/www$")
    with refused("DEVICE_ERROR"):
        host.find(label="www")


def test_a_wrong_signature(vault, slot, www, rsa_key):
    rsa, host = vault.add("rsa", rsa_key), slot.host()
    for key, name, length in ((www, "ECDSA", 0), (www, "ECDSA", 62), (www, "ECDSA", 70), (rsa, "RSA_PKCS", 256)):
        vault.api.fail(Response(200, {"kid": f"{vault.url}/keys/{key.id}", "value": encode(b"\1" * length)}), "/sign")
        with refused("DEVICE_ERROR"):
            host.call("sign", mechanism(name), host.key(key.name), bytes(32))


def mutations(value):
    """The JSON value with one member removed or replaced, in each possible place."""
    yield from (None, [], {}, "", "AA", "/\r\n\0é", "9" * 3000, "nan", str(2**63 - 1), -(2**63), 2**63 - 1, 1e300)
    if isinstance(value, dict):
        for name, member in value.items():
            yield {key: one for key, one in value.items() if key != name}
            yield from (value | {name: one} for one in mutations(member))
    elif isinstance(value, list) and value:
        yield value * 2
        yield from ([one, *value[1:]] for one in mutations(value[0]))


@pytest.mark.parametrize(
    "flow, service, route",
    [
        *(
            ("secret", "api", route)
            for route in ("/keys$", "/www$", "/rsa$", "/www/versions", "/certificates", "/sign")
        ),
        ("secret", "authority", ""),
        ("vm", "metadata", ""),
        ("app-service", "metadata", ""),
    ],
)
def test_malformed_responses_do_not_crash(vault, slot, www, rsa_key, flow, service, route, size):
    vault.add("rsa", rsa_key)
    www.attributes |= {"nbf": 1, "exp": 2**32}
    www.certificate = make_ca().issue("www", www.key)
    slot.use(flow, ["*"])
    host, endpoint = slot.host(cache_ttl=0), getattr(vault, service)
    host.find()
    assert_signs(host, www)
    responses = [Response(200, body) for body in mutations(endpoint.handle(endpoint.matching(route)[-1]).body)]
    responses = responses[:: size(short=5, whole=1)]
    responses += [Response(status, body) for status in (200, 400) for body in (b"", b"<html>\xff", b"[" * 100_000)]
    if route == "/sign":
        responses += [Response(403, body) for body in mutations(error(403, "Forbidden", "No.", "KeyDisabled").body)]
    for response in responses:
        endpoint.calls.clear()
        endpoint.fail(response, route, times=1)
        with suppress(ck.Refused):
            if service != "api":
                vault.revoke_tokens()
                host.finalise()
                host.initialise()
                host.login()
            for key in host.find(kind=ck.CKO_PRIVATE_KEY):
                with suppress(ck.Refused):
                    host.sign(key=key)
        assert endpoint.matching(route), response
        if service != "api" and response.status == 400:
            # After a refused login, a process waits before it tries again.
            host = slot.host(cache_ttl=0)
    assert_signs(host, www)
