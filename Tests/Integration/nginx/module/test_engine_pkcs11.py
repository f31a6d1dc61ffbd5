"""`ssl_certificate_key engine:pkcs11:…` with our engine in the place of libp11's."""

import os
import re
from pathlib import Path

import pytest

from clients.tls_client import visit
from kms import P256_KEY, RSA_KEY, write_configuration, wrong_secret
from processes import NEVER, output_of, run
from services.custom_nginx import http, server
from services.overlap import assert_handshakes_overlap

pytestmark = pytest.mark.slow

OPENSSL_CNF = """openssl_conf=openssl_def
[openssl_def]
engines=engine_section
[engine_section]
pkcs11=pkcs11_section
[pkcs11_section]
engine_id=pkcs11
dynamic_path={library}
{commands}
init=1
"""


class Engine:
    """The engine as openssl.cnf loads it. The module's configuration has no API key."""

    def __init__(self, nginx):
        self.nginx, self.kms = nginx, nginx.kms
        self.module = nginx.environment.pop("KMS_PKCS11_MODULE")
        self.path = nginx.directory / "openssl.cnf"
        nginx.environment["OPENSSL_CONF"] = str(self.path)
        self.settings = write_configuration(
            nginx.directory / "kms-pkcs11.conf",
            nginx.directory / "kms-ca.pem",
            endpoints=[nginx.url],
            retry_timeout_millis=NEVER * 1000,
        )
        self.configure()

    def configure(self, library: Path | None = None, **commands):
        commands = {"MODULE_PATH": self.module, "PIN": self.kms.api_key} | commands
        lines = "\n".join(f"{name}={value}" for name, value in commands.items() if value is not None)
        self.path.write_text(OPENSSL_CNF.format(library=library or self.nginx.provider, commands=lines))

    def serve(self, name: str):
        site = server(self.nginx.port, f"engine:pkcs11:label_{name}", self.nginx.kms_key(name)[1])
        self.nginx.configure(f"user nobody nogroup;\n{http(site)}").start()

    def load(self, key_id: str):
        command = ("openssl", "pkey", "-engine", "pkcs11", "-inform", "engine", "-in", key_id, "-pubout")
        return run(*command, env=self.nginx.environment, check=False)

    def public_key(self, key_id: str) -> str:
        result = self.load(key_id)
        assert result.returncode == 0, output_of(result)
        return result.stdout.decode()

    def error(self, key_id: str = f"label_{RSA_KEY}") -> str:
        result = self.load(key_id)
        assert result.returncode == 1, output_of(result)
        return output_of(result)


@pytest.fixture
def engine(nginx):
    return Engine(nginx)


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_handshakes_overlap(engine, nginx, distant, contexts, key):
    engine.serve(key)
    assert_handshakes_overlap(distant, nginx.port, contexts, count=20)


def test_key_ids_of_libp11(engine, binaries, kms):
    tool = ("pkcs11-tool", "--module", binaries.module, "--login", "--pin", kms.api_key, "-O", "--type", "privkey")
    listing = output_of(run(*tool, env=engine.nginx.environment | {"OPENSSL_CONF": os.devnull}))
    id = re.search(rf"label: +{re.escape(RSA_KEY)}\n +ID: +([0-9a-f:]+)", listing)[1].replace(":", "")
    for key_id in (
        f"label_{RSA_KEY}",
        f"id_{id}",
        id.upper(),
        f"1:{id}",
        f"slot_1-id_{id}",
        f"slot_1-label_{RSA_KEY}",
        kms.json("key", "show", RSA_KEY)["pkcs11_uri"],
        f"pkcs11:object={RSA_KEY};type=public",
        "pkcs11:id=" + re.sub("(..)", r"%\1", id),
    ):
        assert engine.public_key(key_id) == kms.public_key_pem(RSA_KEY), key_id


def test_one_key_is_looked_up(engine, kms):
    metric = kms.admin_session().metric
    searches, sessions = metric('kmsd_requests_total{route="/crypto/v1/keys",method="GET"'), kms.sessions()
    engine.public_key(f"label_{RSA_KEY}")
    assert metric('kmsd_requests_total{route="/crypto/v1/keys",method="GET"') == searches + 1
    assert kms.sessions() == sessions


def test_sources_of_the_pin(engine, kms):
    expected, uri, file = kms.public_key_pem(RSA_KEY), f"pkcs11:object={RSA_KEY}", kms.api_key_file
    engine.configure(PIN=f"file:{file}", VERBOSE="EMPTY", FORCE_LOGIN="EMPTY")
    assert engine.public_key(uri) == expected
    engine.configure(PIN=wrong_secret(kms.api_key))
    for pin in (f";pin-value={kms.api_key}", f"?pin-value={kms.api_key}", f"?pin-source={file}"):
        assert engine.public_key(uri + pin) == expected
    assert engine.public_key(f"{uri};pin-source=file:{file}") == expected


def test_the_file_name_alone_gives_the_id(engine, nginx, kms):
    link = nginx.directory / "engine_pkcs11.so"
    link.symlink_to(nginx.provider)
    engine.configure(link, MODULE_PATH=None, PIN=None)
    nginx.environment["KMS_PKCS11_MODULE"] = engine.module
    assert "set PIN in the engine's section" in engine.error()
    nginx.configure_kms()
    assert engine.public_key(f"label_{RSA_KEY}") == kms.public_key_pem(RSA_KEY)


def test_the_pin_goes_only_to_a_slot_that_the_key_selects(engine, nginx, kms):
    second = f'label = "Second"\napi_endpoint = "{kms.url}"\nca_certs_file = "{kms.ca_file}"\n'
    engine.settings.write_text(f'[[slot]]\nlabel = "First"\n[[slot]]\n{second}')
    assert "there is no API key" in engine.error()
    assert engine.public_key(f"pkcs11:token=Second;object={RSA_KEY}") == kms.public_key_pem(RSA_KEY)


def test_mistakes(engine, kms, tmp_path):
    for key_id in ("label_", "id_zz", "pkcs11:tokn=a", "slot_-label_a", "slot_99999999999999999999-label_a", "www"):
        assert "the engine's key ID is invalid; write label_NAME" in engine.error(key_id), key_id
    assert 'no private key "other"' in engine.error("label_other")
    assert engine.public_key(f"slot_0-label_{RSA_KEY}") == kms.public_key_pem(RSA_KEY)
    assert "the module has no slot 7" in engine.error(f"slot_7-label_{RSA_KEY}")
    engine.configure(PIN=wrong_secret(kms.api_key))
    text = engine.error()
    assert "correct the engine's PIN" in text and wrong_secret(kms.api_key) not in text
    engine.configure(MODULE_PATH=tmp_path / "missing.so")
    assert "set the module path in MODULE_PATH" in engine.error()
    engine.configure(MODULE_PATH=next(Path("/usr/lib").glob("*/opensc-pkcs11.so")))
    assert "is not the kms-pkcs11 module" in engine.error()


def test_reload_finds_a_rotated_key(engine, nginx, kms, authority, contexts):
    name = "engine-rotated"
    kms.run_kmsctl("key", "generate", name, "--type", "ec", "--curve", "P-256", "--group", kms.group)
    kms.certificates[name] = authority.issue(kms.public_key_file(name), name)
    engine.serve(name)
    kms.ask("POST", "/crypto/v1/keys/rekey", {"name": name})
    nginx.kms_key(name)[1].write_text(authority.issue(kms.public_key_file(name), f"{name}-new").read_text())
    nginx.reload()
    assert visit(nginx.port, contexts[0]).error is None


def test_an_openssl_that_converts_engine_keys_is_refused(engine, nginx, tmp_path):
    mock = tmp_path / "mock.so"
    run("cc", "-shared", "-fPIC", "-o", mock, Path(__file__).with_name("legacy_engine_keys.c"), "-lcrypto")
    nginx.environment["LD_PRELOAD"] = str(mock)
    assert "use a key reference file (`kmsctl key reference NAME`)" in engine.error(f"label_{P256_KEY}")


@pytest.mark.parametrize("ssl_engine", ["", "kms"])
def test_beside_the_recommended_set_up(engine, nginx, contexts, ssl_engine):
    """A site moves to key references one server at a time."""
    old = server(nginx.file_port, f"engine:pkcs11:label_{RSA_KEY}", nginx.kms_key(RSA_KEY)[1])
    nginx.configure_kms()
    nginx.serve(nginx.site(), old, engine=ssl_engine)
    assert visit(nginx.port, contexts[0]).error is visit(nginx.file_port, contexts[0]).error is None


FIT = """/dts-v1/;
/ { description = "test"; images { kernel { data = [00]; type = "kernel"; compression = "none";
    signature { algo = "sha256,rsa2048"; key-name-hint = "%s"; }; }; }; configurations { }; };
"""


def test_mkimage_reads_the_public_key(engine, kms, tmp_path):
    (tmp_path / "image.its").write_text(FIT % RSA_KEY)
    run("dtc", "-p", "4096", "-o", tmp_path / "u-boot.dtb", input=b"/dts-v1/; / { };")
    command = "mkimage -f image.its -N pkcs11 -k token=Fortanix%20Token -K u-boot.dtb -r image.itb"
    run(*command.split(), env=engine.nginx.environment, cwd=tmp_path)
    modulus = output_of(run("openssl", "rsa", "-in", kms.rsa_private_key, "-noout", "-modulus")).partition("=")[2]
    assert bytes.fromhex(modulus) in (tmp_path / "u-boot.dtb").read_bytes()
