"""A chain file is replaced in any form, unless it holds more than certificates."""

import pytest
from file_forms import CERTIFICATES, KEYS, Form, Source

from processes import output_of

pytestmark = pytest.mark.slow

PROTECTED = [
    *KEYS,
    *(form for form in CERTIFICATES if "PFX" in form.name or form.name in ("with its key", "request")),
    Form("configuration", lambda source: b'api_key = "x"\nca_certs = """\n' + source.authority.read_bytes() + b'"""\n'),
    Form("key in UTF-16", lambda source: (source.certificate.read_text() + source.key.read_text()).encode("utf-16")),
    Form("key without its end", lambda source: source.certificate.read_bytes() + source.key.read_bytes()[:-40]),
]
REPLACEABLE = [
    *(form for form in CERTIFICATES if form not in PROTECTED),
    Form("empty", lambda _: b""),
    Form("empty line", lambda _: b"\r\n"),
    Form("empty UTF-16", lambda _: "".encode("utf-16")),
]


@pytest.fixture(scope="module")
def key(world) -> str:
    world.kms.run_kmsctl("key", "import", "chain-file-key", "--file", world.key, "--group", world.kms.group)
    yield "chain-file-key"
    world.kms.run_kmsctl("key", "delete", "--yes", "chain-file-key")


def commands(world, key: str, file) -> list[tuple]:
    return [
        ("cert", "import", key, "--file", world.certificate, "--chain-file", file, "--replace"),
        ("cert", "export", key, "--chain-file", world.certificate, "--output", file),
    ]


@pytest.mark.parametrize("form", REPLACEABLE, ids=lambda form: form.name)
def test_a_chain_is_replaced(world, key, form, tmp_path):
    file = tmp_path / "chain"
    for command in commands(world, key, file):
        file.write_bytes(form.make(Source(world.certificate, world.key, world.certificate, world.authority, tmp_path)))
        world.kms.run_kmsctl(*command)
        assert file.read_bytes().startswith(world.certificate.read_bytes())


@pytest.mark.parametrize("form", PROTECTED, ids=lambda form: form.name)
def test_anything_else_stays(world, key, form, tmp_path):
    clean, file = world.key if form in KEYS else world.certificate, tmp_path / "chain"
    file.write_bytes(content := form.make(Source(clean, world.key, world.certificate, world.authority, tmp_path)))
    for command in commands(world, key, file):
        result = world.kms.run_kmsctl(*command, check=False)
        assert result.returncode == 2 and "private key" in output_of(result), output_of(result)
        assert file.read_bytes() == content
