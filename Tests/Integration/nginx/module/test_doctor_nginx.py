"""`kmsctl doctor` says whether NGINX loads the module, and whether each key can pause."""

import json
import random
import re
import shutil

import pytest

from clients.reference_pem import reference_uri, write_reference
from kms import P256_KEY, RSA_KEY
from processes import output_of, run
from services.custom_nginx import http, server
from services.reloading import check

pytestmark = pytest.mark.slow


@pytest.fixture
def doctor(binaries, nginx):
    """Returns the steps for NGINX as (state, detail). Doctor knows the provider by the target of its link."""
    nginx.environment |= dict.fromkeys(("OPENSSL_MODULES", "OPENSSL_ENGINES"), str(nginx.directory))
    nginx.provider.unlink()
    nginx.provider.symlink_to(binaries.module.with_name("libkms_openssl.so"))

    def examine(path=nginx.configuration, code=0, name="nginx", wrapper=(), **environment):
        command = (*wrapper, binaries.kmsctl, "doctor", "--json", "--key", P256_KEY, "--nginx-conf", path)
        result = run(*command, env=nginx.environment | environment, check=False)
        assert result.returncode == code, output_of(result)
        return [(step["state"], step["detail"]) for step in json.loads(result.stdout)["steps"] if step["step"] == name]

    return examine


def state_of(steps, *words: str) -> str:
    (state,) = (state for state, detail in steps if all(word in detail for word in words))
    return state


def test_recommended_set_up(doctor, nginx):
    nginx.configure(http(nginx.site()))
    assert doctor() == [
        ("ok", f"{nginx.configuration} loads ngx_kms_pause_module.so"),
        ("ok", f"these keys do not block NGINX, and NGINX starts without the KMS: {nginx.kms_key()[0]}"),
    ]
    nginx.module = None
    nginx.configure(f"# load_module ngx_kms_pause_module.so;\n{http(nginx.site())}")
    steps = doctor()
    assert state_of(steps, "does not load") == state_of(steps, "no provider is loaded") == "warning"


def test_changed_settings_need_a_restart(doctor, nginx):
    nginx.serve(nginx.site(), main=nginx.keep_environment())
    nginx.configure_kms(max_signatures_per_second=50)
    nginx.reload(by_signal=True)
    assert "restart NGINX" in nginx.error_log() and "restart NGINX" in check(nginx)
    assert state_of(doctor(), "does not use the current settings") == "warning"
    nginx.replace_binary()
    assert check(nginx) == "" and {state for state, _ in doctor()} == {"ok"}


def test_nginx_loads_the_keys_and_the_site_is_untouched(doctor, nginx, kms, authority):
    key, certificate = nginx.kms_key()
    shutil.copy(authority.issue(kms.public_key_file(P256_KEY), "both", usage="serverAuth,clientAuth"), certificate)
    shutil.copy(key, nginx.directory / 'a"; b\\.key')
    upstream = rf"""proxy_ssl_certificate {certificate.name}; proxy_ssl_certificate_key 'a"; b\\.key';"""
    nginx.configure(http(f"proxy_temp_path {nginx.directory}/temp;", nginx.file_site(upstream)))
    before = set(nginx.directory.iterdir())
    assert state_of(doctor(), "do not block NGINX, and NGINX starts", 'a"; b') == "ok"
    assert set(nginx.directory.iterdir()) == before

    nginx.configure(http(nginx.site()))
    steps = doctor(code=2, KMS_PKCS11_MODULE="/missing.so")
    assert state_of(steps, "cannot load its keys", "/missing.so") == "failed" and "NGINX starts" not in str(steps)
    nginx.configure(http(server(443, key, nginx.file_key()[1])))
    assert state_of(doctor(code=2), "key values mismatch") == "failed"


def test_a_reload_without_the_module(doctor, nginx):
    directive = "ssl_object_cache_inheritable off;"
    version = re.search(r"nginx/([\d.]+)", output_of(nginx.command("-v")))[1]
    nginx.module = None
    nginx.configure(f"ssl_engine kms;\n{http(nginx.site())}")
    steps = doctor()
    assert state_of(steps, "NGINX starts without the KMS") == "ok"
    assert (directive in str(steps)) == ([int(part) for part in version.split(".")] >= [1, 27, 4])
    nginx.configure(f"ssl_engine kms; {directive}\n{http(nginx.site())}")
    assert directive not in str(doctor())


def test_quic_retry(doctor, nginx):
    (nginx.directory / "tls.conf").write_text("ssl_certificate_key {}; ssl_certificate {};".format(*nginx.kms_key()))
    servers = f"""
        server {{ listen 1 quic; include tls.conf; quic_retry on; }}
        server {{ listen 2 quic; include tls.conf; }}
        server {{ listen 3 quic; ssl_certificate_key {nginx.file_key()[0]}; }}
        server {{ listen 4 quic; include tls.conf; quic_retry on; }}
        server {{ listen *:4 quic default_server; }}
        server {{ listen 5 ssl; include tls.conf; }}
    """
    nginx.configure(http(servers))
    assert [(state, text.split(": ")[1]) for state, text in doctor() if "HTTP/3" in text] == [("warning", "2, 4")]
    nginx.configure(http(servers, "quic_retry on;"))
    assert "HTTP/3" not in str(doctor())


def test_without_a_working_nginx_doctor_does_not_say_that_it_starts(doctor, nginx):
    (nginx.directory / "nginx").symlink_to("/bin/false")
    nginx.configure(http(nginx.site()))
    steps = doctor(PATH=str(nginx.directory))
    assert state_of(steps, "not loaded with NGINX") == "skipped" and "NGINX starts" not in str(steps)


@pytest.mark.provider
def test_fips_mode(doctor, nginx):
    library = output_of(run("openssl", "info", "-modulesdir")).strip() + "/fips.so"
    cnf = nginx.directory / "fips.cnf"
    cnf.write_text(
        "openssl_conf=a\n[a]\nproviders=b\nalg_section=c\n[b]\nfips=fips_sect\nbase=d\n"
        "[c]\ndefault_properties=fips=yes\n[d]\nactivate=1\n"
        f"{run('openssl', 'fipsinstall', '-module', library).stdout.decode()}module={library}\n"
    )
    nginx.configure(http(nginx.site()))
    steps = doctor(code=2, OPENSSL_CONF=str(cnf))
    assert state_of(steps, "FIPS mode without assume_fips") == "failed" and "NGINX starts" not in str(steps)
    cnf.write_text(f"{cnf.read_text()}[b]\nkms=e\n[e]\nactivate=1\nassume_fips=yes\n")
    assert state_of(doctor(OPENSSL_CONF=str(cnf)), "NGINX starts") == "ok"

    as_system = ("unshare", "--mount", "sh", "-c", f'mount --bind {cnf} /etc/ssl/openssl.cnf && exec "$@"', "sh")
    assert state_of(doctor(name="openssl", wrapper=as_system, OPENSSL_CONF="/dev/null"), "FIPS") == "warning"
    assert "warning" not in dict(doctor(name="openssl", wrapper=as_system, OPENSSL_CONF=str(cnf)))
    assert "warning" not in dict(doctor(name="openssl", OPENSSL_CONF="/dev/null"))


def test_each_spelling(doctor, nginx, canary):
    old, certificate = nginx.kms_key(RSA_KEY)
    write_reference(reference_uri(old).partition("?")[0], old)
    keys = (old.name, "engine:kms:label_own", f'"engine:pkcs11:pkcs11:object=a;pin-value={canary}"', "store:kms:b")
    keys += ("/keys/${name}.key", "missing.key", "nginx.conf", nginx.file_key()[0], "store:pkcs11:object=c")
    (nginx.directory / "sites").mkdir()
    for number, key in enumerate(keys):
        (nginx.directory / f"sites/{number}.conf").write_text(server(443, key, certificate))
    more = "include nginx.conf;"
    nginx.configure(
        f"ssl_engine kms; worker_rlimit_nofile 1024;\n{http('include sites/*.conf;', more)}", events="use poll;"
    )
    steps = doctor()
    assert state_of(steps, "do not block NGINX, but NGINX needs the KMS", old.name) == "warning"
    assert state_of(steps, "do not block NGINX, but NGINX needs the KMS", "label_own, store:kms:b") == "ok"
    assert state_of(steps, "block the worker", "object=a;pin-value=<redacted>, store:pkcs11:object=c") == "warning"
    assert state_of(steps, "chosen by a variable", "/keys/${name}.key") == "ok"
    for words in (
        "cannot read a key from these files: missing.key, nginx.conf",
        "method poll",
        "worker_rlimit_nofile 1024",
    ):
        assert state_of(steps, words) == "warning"
    assert state_of(steps, "real private keys", "file.key") == "warning"
    assert canary not in str(steps)
    nginx.configure(f"ssl_engine kms;\n{http(server(443, '$name.key', certificate))}")
    assert state_of(doctor(), "all keys are selected by variables") == "warning"


def test_our_engine_under_the_id_of_libp11(doctor, nginx):
    cnf = nginx.directory / "openssl.cnf"
    cnf.write_text(f"openssl_conf=a\n[a]\nengines=b\n[b]\npkcs11=c\n[c]\ndynamic_path={nginx.provider}\n")
    certificate = nginx.kms_key(RSA_KEY)[1]
    nginx.configure(http(server(443, "engine:pkcs11:label_www", certificate)))
    assert state_of(doctor(OPENSSL_CONF=str(cnf)), "do not block", "label_www") == "ok"
    assert state_of(doctor(), "do not block", "label_www") == "ok"
    for line in ("ssl_engine pkcs11;", "env OPENSSL_CONF;"):
        nginx.configure(line + http(server(443, "engine:pkcs11:label_www", certificate)))
        assert state_of(doctor(OPENSSL_CONF=""), "block the worker", "label_www") == "warning"


def test_bad_files(doctor, nginx):
    assert state_of(doctor(nginx.directory / "missing.conf", code=2), "No such file") == "failed"
    assert state_of(doctor(nginx.directory, code=2), "is a directory") == "failed"
    nginx.configuration.write_text("ssl_engine kms;", encoding="utf-16")
    assert state_of(doctor(code=2), "UTF-8") == "failed"
    nginx.configuration.write_text("include absent.conf;")
    assert state_of(doctor(code=2), "absent.conf") == "failed"
    nginx.configuration.write_text("")
    assert state_of(doctor(code=2), "has no NGINX directive") == "failed"
    nginx.configuration.write_text("events {}")
    assert state_of(doctor(), "has no ssl_certificate_key") == "skipped"
    # The words after the first directive are random, so the file is unbalanced.
    words = ["ssl_certificate_key", "engine:", "store:", "listen", "worker_rlimit_nofile", "9" * 20, *"\"'\\${};# \n"]
    generator = random.Random(1)
    for _ in range(10):
        noise = "".join(generator.choices(words, k=3000))
        nginx.configuration.write_text(f"ssl_certificate_key store:kms:first; {noise}")
        assert state_of(doctor(code=2), f"{nginx.configuration}: line ") == "failed"
