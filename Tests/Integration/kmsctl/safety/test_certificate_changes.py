"""Every server installs a stored certificate, so a command stores none that serves fewer clients."""

from cryptography.hazmat.primitives.serialization import Encoding

from stored_sites import encoded
from tls_material import DAY, NOW, make_key


def test_an_import_replaces_a_certificate_only_with_a_better_one(admin, group, refused):
    key = group.add_site("www", renewal="manual")
    host, good = group.host(key), group.issue(key, 60, NOW)
    by_name, by_site = (f"{key}-cert", "--replace"), ("--site", host)
    foreign = group.ca.issue(host, make_key(), NOW)
    renamed = group.ca.issue("other.test", group.keys[key], NOW)
    for target, certificate, cause in (
        (by_name, foreign, "is not a certificate for the key"),
        (by_site, foreign, "is not a certificate for the key"),
        (by_name, renamed, f"lacks {host}"),
        (by_site, group.issue(key, 20, NOW - 9 * DAY), "is older than the site's certificate"),
    ):
        refused(cause, "cert", "import", *target, "--file", group.file(certificate))
    admin.done("cert", "import", *by_name, "--file", group.file(good))
    assert group.certificate(key) == good


def test_a_served_file_is_not_replaced_by_mistake(group, refused):
    key = group.add_site("www")
    served = group.ca.issue(f"{group.host(key)} shop.test", group.keys[key])
    file = group.file(served)
    refused("lacks shop.test", "cert", "export", key, "--output", file)
    refused("Use --replace", "cert", "import", key, "--file", group.file(group.issue(key)), "--chain-file", file)
    assert file.read_bytes() == served.public_bytes(Encoding.PEM)


def test_a_rollback_returns_only_to_what_works(kms, group, refused):
    key = group.add_key("www")
    expired = group.issue(key, -1, NOW - 9 * DAY)
    narrow = group.ca.issue("a.test", group.keys[key])
    group.store(key, expired)
    for certificate in (narrow, group.issue(key), group.issue(key, 60, NOW)):
        body = {"name": f"{key}-cert", "value": encoded(certificate.public_bytes(Encoding.DER))}
        kms.ask("POST", "/crypto/v1/keys/rekey", body | {"obj_type": "CERTIFICATE", "deactivate_rotated_key": True})
    refused("expired on", "cert", "rollback", key, "--serial", f"{expired.serial_number:x}", "--allow-downgrade")
    refused("add --allow-downgrade", "cert", "rollback", key, "--serial", f"{narrow.serial_number:x}")
    kid = kms.ask("POST", "/crypto/v1/keys/info", {"name": key})["kid"]
    kms.ask("PATCH", f"/crypto/v1/keys/{kid}", {"enabled": False})
    refused("its key is not an active version", "cert", "rollback", key)
