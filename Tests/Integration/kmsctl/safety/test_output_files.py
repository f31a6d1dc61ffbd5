"""A mistyped path destroys no file, and only the owner can read a file with a secret."""

from cryptography.hazmat.primitives.serialization import Encoding

from tls_material import key_der, make_key, written


def test_no_command_overwrites_a_private_key(group, refused, tmp_path):
    """`reset-key` refuses before it ends the old API key, and `site add` before it generates a key."""
    group.add_app(group.name, "SIGN")
    content = key_der(make_key(), Encoding.PEM)
    file = written(tmp_path / "precious.key", content)
    for command in (
        f"app show-key {group.name} --output",
        f"app reset-key {group.name} --output",
        f"site add new.test --group {group.name} --state {tmp_path} --csr",
    ):
        refused(f"{file} holds a private key", *command.split(), file)
    assert file.read_bytes() == content


def test_a_file_of_another_kind_stays(group, refused, tmp_path):
    key, file = group.add_site("www"), written(tmp_path / "notes", b"notes\n")
    for command, cause in (
        (f"server add {group.own('web1')} --output", "is not this server's file"),
        (f"key reference {key} --output", "is not a key reference"),
        (f"cert export {key} --output", "is not a certificate chain"),
        (f"cert request {key} --output", "is not a CSR"),
        ("approval result 1 --output", "already exists"),
    ):
        refused(cause, *command.split(), file)
    assert file.read_bytes() == b"notes\n"


def test_an_api_key_for_a_file_is_private_and_not_printed(admin, group, tmp_path):
    api_key, file = group.add_app(group.name, "SIGN"), tmp_path / "api-key"
    assert api_key not in admin.done("app", "show-key", group.name, "--output", file, "--json").all
    assert (file.read_text(), file.stat().st_mode & 0o777) == (f"{api_key}\n", 0o600)
