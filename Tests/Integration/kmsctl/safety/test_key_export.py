"""A key that leaves the KMS is neither shown, nor lost, nor left behind."""

import json
import uuid

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from kms import toml
from stored_sites import encoded
from tls_material import DAY, NOW, key_der, written

pytestmark = pytest.mark.kmsd_only("plugins, and results that are delivered once")


def test_a_dry_run_copies_nothing(admin, kms, group, last_change, tmp_path):
    """The two slots are of one kmsd."""
    key = group.add_key("www")
    slot = {"api_endpoint": kms.url, "ca_certs_file": str(kms.ca_file)}
    slot["api_key"] = group.add_app(group.name, "SIGN", "EXPORT", "MANAGE", "UNWRAPKEY")
    tables = "".join(f"[[slot]]\n{toml(slot | {'label': label})}" for label in ("old", "new"))
    file, before = written(tmp_path / "slots.conf", tables.encode()), last_change()
    options = ("--slot", "old", "--to", "new", "--to-name", f"{key}-copy", "--to-group", group.name, "--dry-run")
    assert "1 would be copied" in admin.done("key", "copy", key, *options, KMS_PKCS11_CONF=file).out
    assert last_change() == before


def test_an_approved_export_is_neither_discarded_nor_taken_from_a_copy(admin, kms, group, tmp_path):
    group.add_key("www")
    (key,) = group.objects()
    api_key = group.add_app(group.name, "EXPORT")
    approver = json.loads((kms.directory / "session.json").read_text())["user_id"]
    policy = {"quorum": {"n": 1, "members": [{"user": approver}]}}
    kms.ask("PATCH", f"/sys/v1/groups/{group.id}", {"approval_policy": policy})

    def approved(description: str) -> list[str]:
        body = {"method": "GET", "operation": f"/crypto/v1/keys/{key['kid']}/export", "description": description}
        request = kms.ask("POST", "/sys/v1/approval_requests", body, f"Basic {api_key}")["request_id"]
        kms.ask("POST", f"/sys/v1/approval_requests/{request}/approve", {})
        return ["approval", "result", request]

    admin.environment["FORTANIX_API_KEY"] = api_key
    of_copy = admin(*approved("kmsctl key copy to there"))
    assert "would reveal the key" in of_copy.err and not of_copy.out
    result, file = approved("a backup"), tmp_path / "key.json"
    assert "would discard it" in admin(*result, "--output", "/dev/null").err
    outcome = admin.done(*result, "--output", file)
    assert json.loads(file.read_text())["value"] not in outcome.all and file.stat().st_mode & 0o777 == 0o600


def test_the_ephemeral_agent_deletes_its_own_keys_and_no_other(admin, kms, group, tmp_path):
    api_key = group.add_app(group.name, "SIGN", "EXPORT", "MANAGE")
    ca_key, ca_certificate = group.own("ca-key"), group.own("ca-cert")
    for name, kind, value in (
        (ca_key, "EC", key_der(group.ca.key)),
        (ca_certificate, "CERTIFICATE", group.ca.certificate.public_bytes(Encoding.DER)),
    ):
        kms.ask(
            "PUT", "/crypto/v1/keys", {"name": name, "obj_type": kind, "value": encoded(value), "group_id": group.id}
        )
    admin.done("plugin", "install", "x509-ca", "--name", group.name, "--group", group.name)

    def add_key(description: str, is_expired: bool) -> str:
        body = {"name": f"www.test-{uuid.uuid4()}", "obj_type": "EC", "elliptic_curve": "NistP256"}
        body |= {"description": description, "key_ops": ["SIGN", "APPMANAGEABLE"]}
        body["deactivation_date"] = f"{NOW + DAY:%Y%m%dT%H%M%SZ}"
        key = kms.ask("POST", "/crypto/v1/keys", body, f"Basic {api_key}")
        if is_expired:
            kms.ask("POST", f"/crypto/v1/keys/{key['kid']}/revoke", {"code": "Superseded"})
        return key["name"]

    purpose = "TLS key of an agent, to be deleted at once"
    add_key(purpose, is_expired=True)
    others = {add_key("another purpose", is_expired=True), add_key(purpose, is_expired=False), ca_key, ca_certificate}
    order = ("--plugin", group.name, "--issuer-key", ca_key, "--issuer-certificate", ca_certificate, "--type", "ec")
    place = ("--host", "www.test", "--output", tmp_path / "tls", "--allow-disk")
    admin.done("agent", "ephemeral", *order, *place, "--stored-key", FORTANIX_API_KEY=api_key)
    assert {item["name"] for item in group.objects()} == others
