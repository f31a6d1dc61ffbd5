"""`kmsctl doctor` says whether NGINX loads the module, and whether each key can pause."""

import json
import random

import pytest

from clients.reference_pem import reference_uri, write_reference
from kms import P256_KEY, RSA_KEY
from processes import run
from services.custom_nginx import http, server


@pytest.fixture
def doctor(binaries, nginx):
    """Returns the steps for NGINX as (state, detail). Doctor knows the provider by the target of its link."""
    nginx.provider.unlink()
    nginx.provider.symlink_to(binaries.module.with_name("libkms_openssl.so"))

    def examine(path=nginx.configuration, **environment):
        command = (binaries.kmsctl, "doctor", "--json", "--key", P256_KEY, "--nginx-conf", path)
        steps = json.loads(run(*command, env=nginx.environment | environment).stdout)["steps"]
        return [(step["state"], step["detail"]) for step in steps if step["step"] == "nginx"]

    return examine


def state_of(steps, *words: str) -> str:
    (state,) = (state for state, detail in steps if all(word in detail for word in words))
    return state


def test_recommended_set_up(doctor, nginx):
    nginx.configure(f"ssl_engine kms;\n{http(nginx.site())}")
    assert doctor() == [
        ("ok", f"{nginx.configuration} loads ngx_kms_pause_module.so"),
        ("ok", f"these keys can pause, and NGINX starts without the KMS: {nginx.kms_key()[0]}"),
    ]
    nginx.module = None
    nginx.configure(f"# load_module ngx_kms_pause_module.so;\n{http(nginx.site())}")
    steps = doctor()
    assert state_of(steps, "does not load") == state_of(steps, "no provider is loaded") == "warning"


@pytest.mark.slow
def test_each_spelling(doctor, nginx, canary):
    old, certificate = nginx.kms_key(RSA_KEY)
    write_reference(reference_uri(old).partition("?")[0], old)
    keys = (old.name, "engine:kms:label_own", f'"engine:pkcs11:pkcs11:object=a;pin-value={canary}"', "store:kms:b")
    keys += ("/keys/${name}.key", "missing.key", "nginx.conf", nginx.file_key()[0], "store:pkcs11:object=c")
    (nginx.directory / "sites").mkdir()
    for number, key in enumerate(keys):
        (nginx.directory / f"sites/{number}.conf").write_text(server(443, key, certificate))
    more = f"listen 443 quic; proxy_ssl_certificate_key {nginx.kms_key()[0]}; include nginx.conf;"
    nginx.configure(
        f"ssl_engine kms; worker_rlimit_nofile 1024;\n{http('include sites/*.conf;', more)}", events="use poll;"
    )
    steps = doctor()
    assert state_of(steps, "can pause, but NGINX needs the KMS", old.name) == "warning"
    assert state_of(steps, "can pause, but NGINX needs the KMS", "label_own, store:kms:b") == "ok"
    assert state_of(steps, "block the worker", "object=a;pin-value=<redacted>, store:pkcs11:object=c") == "warning"
    assert state_of(steps, "chosen by a variable", "/keys/${name}.key") == "ok"
    for words in (
        "cannot read a key from these files: missing.key, nginx.conf",
        "method poll",
        "HTTP/3",
        "upstream",
        "worker_rlimit_nofile 1024",
    ):
        assert state_of(steps, words) == "warning"
    assert state_of(steps, "real private keys", "file.key") == "warning"
    assert canary not in str(steps)
    nginx.configure(f"ssl_engine kms;\n{http(server(443, '$name.key', certificate))}")
    assert state_of(doctor(), "all keys are selected by variables") == "warning"


@pytest.mark.slow
def test_our_engine_under_the_id_of_libp11(doctor, nginx):
    cnf = nginx.directory / "openssl.cnf"
    cnf.write_text(f"openssl_conf=a\n[a]\nengines=b\n[b]\npkcs11=c\n[c]\ndynamic_path={nginx.provider}\n")
    nginx.configure(http(server(443, "engine:pkcs11:label_www", "www.crt")))
    assert state_of(doctor(OPENSSL_CONF=str(cnf)), "can pause", "label_www") == "ok"
    assert state_of(doctor(), "block the worker", "label_www") == "warning"


@pytest.mark.slow
def test_bad_files(doctor, nginx):
    assert state_of(doctor(nginx.directory / "missing.conf"), "No such file") == "warning"
    assert state_of(doctor(nginx.directory), "is a directory") == "warning"
    nginx.configuration.write_text("ssl_engine kms;", encoding="utf-16")
    assert state_of(doctor(), "UTF-8") == "warning"
    nginx.configuration.write_text("include absent.conf;")
    assert state_of(doctor(), "absent.conf") == "warning"
    nginx.configuration.write_text("")
    assert state_of(doctor(), "has no ssl_certificate_key") == "skipped"
    # The words after the first directive are random, and may leave a quotation open.
    words = ["ssl_certificate_key", "engine:", "store:", "listen", "worker_rlimit_nofile", "9" * 20, *"\"'\\${};# \n"]
    generator = random.Random(1)
    for _ in range(10):
        noise = "".join(generator.choices(words, k=3000))
        nginx.configuration.write_text(f"ssl_certificate_key store:kms:first; {noise}")
        assert state_of(doctor(), "store:kms:first") == "ok"
