"""The NGINX module loads the provider, alone and beside every other way to load keys."""

import shutil
from pathlib import Path

import pytest

from kms import P256_KEY, RSA_KEY, write_configuration
from processes import output_of, run
from samples import render_openssl_cnf
from services.custom_nginx import http, server
from services.overlap import assert_handshakes_overlap
from services.reloading import api_key_file, check, failures, install_new_app

pytestmark = pytest.mark.slow

MODULES = Path(run("openssl", "info", "-modulesdir").stdout.decode().strip())
FIPS_ADVICE = "load the provider in openssl.cnf with assume_fips=yes"


def load_providers(nginx, properties: str = "", **sections: str):
    """Writes an openssl.cnf with one section for each provider."""
    path = nginx.directory / "openssl.cnf"
    path.write_text(
        "openssl_conf=init\n[init]\nproviders=providers\n"
        + (f"alg_section=algorithms\n[algorithms]\ndefault_properties={properties}\n" if properties else "")
        + "[providers]\n"
        + "".join(f"{name}={name}_section\n" for name in sections)
        + "".join(f"[{name}_section]\nactivate=1\n{text}\n" for name, text in sections.items())
    )
    nginx.environment["OPENSSL_CONF"] = str(path)


def connects(nginx, *options: str) -> bool:
    command = ("openssl", "s_client", "-connect", f"127.0.0.1:{nginx.port}", *options)
    return run(*command, input=b"", check=False).returncode == 0


def assert_serves(nginx):
    """Key exchange on P-256 fails if our provider precedes `default`."""
    assert failures(nginx) == failures(nginx, nginx.file_port) == []
    nginx.reload()
    assert failures(nginx) == failures(nginx, nginx.file_port) == []
    assert connects(nginx, "-groups", "P-256")


def is_mapped(nginx, library: Path) -> bool:
    return str(library) in Path(f"/proc/{nginx.master()}/maps").read_text()


def install(nginx, provider: Path | None):
    """Gives NGINX its own /usr/lib/kms-pkcs11, and no provider in OpenSSL's directory."""
    layer = nginx.directory / "layer"
    (layer / "kms-pkcs11").mkdir(parents=True)
    (layer / "kms-pkcs11/kms_openssl.so").symlink_to(provider or "missing")
    nginx.environment["OPENSSL_MODULES"] = str(layer)
    script = f"""mount -t tmpfs tmpfs /mnt && cp -a {layer}/. /mnt &&
        mount -t overlay overlay -o lowerdir=/mnt:/usr/lib /usr/lib && exec "$@" """
    nginx.wrap("unshare", "--mount", "sh", "-c", script, "sh")


@pytest.mark.parametrize("engine", ["", "kms", "cloudhsm"])
def test_with_and_without_ssl_engine(nginx, distant, contexts, engine):
    (nginx.directory / "cloudhsm.so").symlink_to(nginx.provider)
    nginx.serve(nginx.site(), nginx.file_site(), engine=engine)
    assert_serves(nginx)
    assert_handshakes_overlap(distant, nginx.port, contexts, count=4)


def test_the_engine_activates_no_second_provider(nginx):
    load_providers(nginx, default="", kms="")
    path = Path(nginx.environment["OPENSSL_CONF"])
    path.write_text(f"{path.read_text()}[init]\nengines=engines\n[engines]\nkms=engine\n[engine]\ninit=1\n")
    assert output_of(run("openssl", "list", "-providers", env=nginx.environment)).count("Keys in a KMS") == 1


def test_the_provider_needs_no_engine_symbol(nginx):
    symbols = [line.split() for line in output_of(run("nm", "-D", "--undefined-only", nginx.provider)).splitlines()]
    assert {kind for kind, name in symbols if name.startswith("ENGINE_")} == {"w"}


@pytest.mark.parametrize("identity", ["", "identity=kms"])
def test_the_provider_of_openssl_cnf_is_used(nginx, identity):
    shutil.copy(nginx.provider, nginx.directory / "cloudhsm.so")
    load_providers(nginx, default="", cloudhsm=f"module=cloudhsm.so\n{identity}")
    nginx.serve(nginx.site(), nginx.file_site(), engine="")
    assert_serves(nginx)
    assert not is_mapped(nginx, nginx.provider)


@pytest.mark.parametrize("engine", ["", "kms"])
def test_the_installed_provider_needs_no_link(nginx, engine):
    install(nginx, nginx.provider)
    nginx.serve(nginx.site(), nginx.file_site(), engine=engine)
    assert_serves(nginx)


def test_without_a_provider(nginx):
    install(nginx, None)
    text = check(nginx.configure(http(nginx.site())), 1)
    assert "key references cannot be read" in text and "kms_openssl.so: cannot open shared object file" in text
    nginx.serve(server(nginx.port, *nginx.file_key("other")), nginx.file_site(), engine="")
    assert_serves(nginx)


def test_key_files_do_not_load_the_pkcs11_module(nginx):
    nginx.serve(server(nginx.port, *nginx.file_key("other")), nginx.file_site(), engine="")
    assert_serves(nginx)
    assert not is_mapped(nginx, nginx.environment["KMS_PKCS11_MODULE"])
    assert not (nginx.directory / "nginx.pid.kms").exists()


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
@pytest.mark.parametrize("has_reference", [False, True])
def test_beside_libp11(nginx, kms, key, has_reference):
    path = render_openssl_cnf(nginx.directory / "openssl.cnf", nginx.environment["KMS_PKCS11_MODULE"], pin=kms.api_key)
    nginx.environment["OPENSSL_CONF"] = str(path)
    other = server(nginx.file_port, *nginx.kms_key(key)) if has_reference else nginx.file_site()
    nginx.serve(server(nginx.port, f"engine:pkcs11:label_{key}", nginx.kms_key(key)[1]), other, engine="")
    assert_serves(nginx)


@pytest.mark.provider
def test_pkcs11_provider_keeps_its_references(nginx):
    """Only that provider has the PIN."""
    install_new_app(nginx)
    pin = nginx.directory / "pin"
    write_configuration(nginx.directory / "kms-pkcs11.conf", nginx.directory / "kms-ca.pem", endpoints=[nginx.url])
    # pkcs11-provider reads at most 31 characters.
    (nginx.directory.parent / "k").symlink_to(api_key_file(nginx))
    pin.write_text(f"file:{nginx.directory.parent}/k")
    section = f"""module={MODULES}/pkcs11.so
        pkcs11-module-path={nginx.environment["KMS_PKCS11_MODULE"]}
        pkcs11-module-cache-keys=never
        pkcs11-module-token-pin=file:{pin}"""
    load_providers(nginx, default="", pkcs11=section)
    nginx.serve(nginx.site(), nginx.file_site(), engine="")
    assert_serves(nginx)
    assert not is_mapped(nginx, nginx.provider)


@pytest.fixture
def fips() -> dict[str, str]:
    """The providers of a system in FIPS mode."""
    section = run("openssl", "fipsinstall", "-module", MODULES / "fips.so").stdout.decode().partition("]")[2]
    return {"fips": f"module={MODULES}/fips.so{section}", "base": ""}


@pytest.mark.provider
def test_fips_mode_names_the_setting(nginx, fips):
    load_providers(nginx, "fips=yes", **fips)
    assert FIPS_ADVICE in check(nginx.configure(http(nginx.site())), 1)
    nginx.module = None
    assert FIPS_ADVICE in check(nginx.configure(f"ssl_engine kms;{http(nginx.site())}"), 1)
    path = Path(nginx.environment["OPENSSL_CONF"])
    path.write_text(f"{path.read_text()}[init]\nengines=a\n[a]\nkms=b\n[b]\ndynamic_path={nginx.provider}\ninit=1\n")
    site = server(nginx.port, f"engine:kms:label_{P256_KEY}", nginx.kms_key()[1])
    assert FIPS_ADVICE in check(nginx.configure(http(site)), 1)


@pytest.mark.provider
@pytest.mark.parametrize("setup", ["key files", "assume_fips", "preference"])
def test_nginx_stays_in_fips_mode(nginx, fips, setup):
    own = {"kms": "assume_fips=yes"} if setup == "assume_fips" else {}
    load_providers(nginx, "?fips=yes" if setup == "preference" else "fips=yes", **fips, **own)
    site = server(nginx.port, *nginx.file_key("other")) if setup == "key files" else nginx.site()
    nginx.serve(site, nginx.file_site(), engine="")
    assert_serves(nginx)
    assert (FIPS_ADVICE in check(nginx)) == (setup == "key files")
    assert not connects(nginx, "-tls1_3", "-ciphersuites", "TLS_CHACHA20_POLY1305_SHA256")
