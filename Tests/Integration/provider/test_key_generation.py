"""`openssl genrsa -engine cloudhsm` and its siblings fail, instead of writing a real private key."""

import pytest

from kms import P256_KEY
from processes import output_of, run

SUBJECT = "-subj /CN=web -noenc"
GENERATING = [
    "genrsa {engine} -out {key} 2048",
    "ecparam -name prime256v1 -genkey {engine} -out {key}",
    "genpkey -algorithm ed25519 -out {key} {engine}",
    f"req {{engine}} -newkey ed25519 -keyout {{key}} {SUBJECT}",
    f"req --new {{engine}} -keyout={{key}} {SUBJECT}",
    f"req -x509 {{engine}} -keyout {{key}} {SUBJECT}",
]


def assert_refused(command: str, environment, key):
    key.write_text("the old key")
    result = run("openssl", *command.split(), env=environment, check=False)
    assert result.returncode == 1 and "kmsctl key generate" in output_of(result), output_of(result)
    assert key.read_text() == "the old key" and result.stdout == b""


def engine_section(site) -> dict[str, str]:
    """Loads the engine as `pkcs11`, which adds the engine `kms`."""
    path = site.directory / "engine.cnf"
    path.write_text(f"openssl_conf=a\n[a]\nengines=b\n[b]\npkcs11=c\n[c]\ndynamic_path={site.library}\nPIN=env:A\n")
    return site.engine | {"OPENSSL_CONF": str(path)}


@pytest.mark.parametrize("command", GENERATING)
def test_each_command(site, tmp_path, command):
    key = tmp_path / "key"
    assert_refused(command.format(engine="-engine cloudhsm", key=key), site.engine, key)


def test_each_way_to_name_the_engine(site, tmp_path):
    key = tmp_path / "key"
    for name in ("kms", "pkcs11"):
        (site.directory / f"openssl/{name}.so").symlink_to(site.library)
        for environment in (site.engine, engine_section(site)):
            assert_refused(f"genrsa -engine {name} -out {key}", environment, key)
    assert_refused(f"genrsa --engine={site.library} -out {key}", site.engine, key)
    assert_refused(f"req -new -keygen_engine cloudhsm -keyout {key} {SUBJECT}", site.engine, key)


def test_ordinary_keys_without_the_option(site, tmp_path):
    """An engine or provider in openssl.cnf does not change the command."""
    for environment in (engine_section(site), site.provider):
        assert b"PRIVATE KEY" in run("openssl", "genpkey", "-algorithm", "ed25519", env=environment).stdout


def test_commands_that_generate_no_key(site, tmp_path):
    request, key = tmp_path / "request", site.reference(P256_KEY)
    for command in (
        f"req -new -key={key} -subj /CN=web -out {request}",
        f"req -verify -in {request}",
        f"req -x509 -in {request} -key {key}",
        "ecparam -name prime256v1",
        "genpkey -genparam -algorithm DH -pkeyopt group:ffdhe2048",
    ):
        assert b"PRIVATE" not in run("openssl", *command.split(), "-engine", "cloudhsm", env=site.engine).stdout
