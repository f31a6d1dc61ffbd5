"""Commands pick the credential that can do their job, and no name makes one succeed without effect."""

import shutil

import pytest
from cryptography import x509
from managed import pem
from own_backend import backend  # noqa: F401
from transit_admin import TransitAdmin

from advice import advised
from certificates import HOST
from kms import wrong_secret
from processes import clean_environment, output_of, run
from tls_material import DAY, NOW, make_key, written

KEY = HOST.replace(".", "-")


def backends(*names):
    cases = [pytest.param(name, marks=() if name == "kmsd" else pytest.mark.slow) for name in names]
    return pytest.mark.parametrize("backend", cases, indirect=True)


def bought_site(group):
    web = group.add_server()
    web.key = make_key()
    web.add_site(files=web.pair(HOST, key=web.key))
    web.start()
    web.report = group.join(web)
    return web


def kmsctl(group, env: dict, *arguments, code: int = 0) -> str:
    result = run(group.binaries.kmsctl, *arguments, env=env, cwd=group.folder, check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def administrator(group, web=None) -> dict:
    """The administrator's shell, on the web server or on another machine."""
    env = clean_environment(HOME=str(group.folder))
    if web:
        # These commands find NGINX without an option, as on a real server.
        (folder := web.folder / "bin").mkdir(exist_ok=True)
        build = f"{shutil.which('nginx')} -V 2>&1 | sed 's|--conf-path=[^ ]*|--conf-path={web.nginx.configuration}|'"
        script = f'#!/bin/sh\n[ "$1" != -V ] || {{ {build}; exit; }}\nexec {shutil.which("nginx")} "$@"\n'
        written(folder / "nginx", script.encode()).chmod(0o755)
        env = web.env | {"PATH": f"{folder}:{web.env['PATH']}"}
    if isinstance(group.kms, TransitAdmin):
        return env | group.kms.variables
    login = ("login", "--user", group.kms.admin, "--endpoint", group.kms.url, "--ca-file", group.kms.ca_file)
    kmsctl(group, env | {"KMSCTL_PASSWORD": group.kms.password}, *login)
    return env


def printed(text: str, start: str, **values) -> list[str]:
    return [str(values.get(word, word)) for word in advised(text, f"kmsctl {start}")]


@pytest.mark.slow
@pytest.mark.parametrize("machines", [1, 2])
@backends("kmsd", "openbao")
def test_the_commands_that_adopt_prints_for_a_bought_certificate(group, machines):
    web = bought_site(group)
    env, file = administrator(group, web if machines == 1 else None), group.folder / "new.crt"

    def renew(key):
        certificate = web.ca.issue(HOST, key, end=NOW + 300 * DAY)
        written(file, pem(certificate))
        kmsctl(group, env, *printed(web.report, "cert import", NAME=HOST, FILE=file))
        assert group.sync() == certificate

    with web.traffic():
        renew(web.key)
        kmsctl(group, env, *printed(web.report, "key rotate"))
        kmsctl(group, env, "cert", "request", "--site", HOST, "--output", "new.csr")
        renew(x509.load_pem_x509_csr((group.folder / "new.csr").read_bytes()))
    assert web.served().public_key() != web.key.public_key()

    # A reference that the administrator writes works with the server's own credential.
    kmsctl(group, env, "key", "reference", HOST, "--output", web.root / "other.key")
    web.add_site("other.test", (web.root / "other.key", file))
    web.nginx.command("-t")


@backends("openbao")
def test_only_a_change_takes_the_token_on_a_web_server(group):
    web = bought_site(group)
    env = administrator(group, web)
    assert "administrator's token" in kmsctl(
        group, env | {"KMSCTL_GROUP": "other"}, "key", "generate", "spare", "--type=ec"
    )
    assert "spare" in group.kms("key", "list")
    refusal = kmsctl(group, env, "key", "delete", "spare", "--yes", "--force", code=1)
    assert "--slot openbao" in refusal and "Allow this" not in refusal
    kmsctl(group, env, "key", "delete", "spare", "--yes", "--slot", "openbao")
    assert "Allow this" not in kmsctl(group, web.env, "key", "rotate", KEY, code=1)
    certificate = web.ca.issue(HOST, web.key, end=NOW + 300 * DAY)
    file = written(group.folder / "new.crt", pem(certificate))
    kmsctl(group, env, "cert", "import", "--site", HOST, "--file", file, "--slot", "openbao")
    assert web.served() == certificate


@backends("openbao")
def test_the_variables_alone_get_fitting_advice(group):
    env = administrator(group)
    assert "need no `kmsctl login`" in kmsctl(group, env, "login", "--user", "admin@example.com", code=2)
    assert "set KMS_PKCS11_BACKEND=openbao" in kmsctl(group, env, "doctor", code=2)
    del env["BAO_CACERT"]
    assert "BAO_CACERT" in kmsctl(group, env, "key", "list", code=3)


@backends("openbao")
def test_a_web_server_that_is_also_the_renewer_needs_no_token(group):
    web = group.add_certbot_server()
    group.set_up_renewer()
    group.balance()
    group.join(web)
    old = web.served()
    assert "this machine's renewer" in kmsctl(group, web.env | group.trust, "site", "rotate", HOST, group.state)
    assert group.sync().public_key() != old.public_key()


@backends("kmsd")
def test_a_rejected_api_key_and_a_damaged_renewer_are_named(group):
    web = group.add_certbot_server()
    group.set_up_renewer()
    group.join(web)
    root = clean_environment(HOME=str(group.folder / "root"), **group.trust)
    address = {"KMSCTL_ENDPOINT": group.kms.url, "KMSCTL_CA_FILE": str(group.kms.ca_file)}
    rejected = (
        root
        | address
        | {"FORTANIX_API_KEY": wrong_secret(next(group.folder.glob("renewer/*/api-key")).read_text().strip())}
    )
    rotation = ("site", "rotate", HOST, group.state)
    kmsctl(group, rejected, *rotation, code=4)
    kmsctl(group, rejected, "site", "renew", HOST, group.state, code=4)
    assert group.keys() == [KEY]
    next(group.folder.glob("renewer/*/api-key")).unlink()
    assert "is unusable" in kmsctl(group, root, *rotation, code=2)
    assert "is unusable" in group.admin(*rotation, "--compromised", "--yes", code=2)
    assert HOST in group.admin("site", "list", group.state)


@pytest.mark.slow
@backends("kmsd")
def test_an_undo_takes_the_packages_openssl_cnf_for_no_service(group):
    web = bought_site(group)
    line = f"PIN=file:{web.settings.parent}/api-key\n".encode()
    for name in ("openssl.cnf", "mail.cnf"):
        written(web.settings.with_name(name), line)
    report = web.adopt("--undo", code=1)
    assert "mail.cnf appears to use" in report and "openssl.cnf" not in report


@backends("kmsd")
def test_a_domain_is_no_name_for_a_certificate(group):
    web = bought_site(group)
    file = written(group.folder / "new.crt", pem(web.ca.issue(HOST, web.key, end=NOW + 300 * DAY)))
    assert f"cert import --site {HOST}" in group.admin("cert", "import", HOST, "--file", file, code=1)
    stray = ("--file", file, "--group", group.name)
    assert f"cert import --site {KEY}" in group.admin("cert", "import", "mistyped", *stray)
    # A released kmsctl has made such an object.
    group.kms.ask("PATCH", f"/crypto/v1/keys/{group.kms.json('key', 'show', 'mistyped')['kid']}", {"name": HOST})
    assert "does not serve this object" in group.admin("cert", "import", HOST, "--replace", *stray)

    served = web.served()
    for name in (HOST, KEY, f"{KEY}-cert"):
        assert [int(one["serial"], 16) for one in group.kms.json("cert", "list", name)] == [served.serial_number]
    assert f"Its key is {KEY}" in group.admin("key", "show", HOST)
    (listed,) = [one for one in group.kms.json("key", "list") if one["name"] == KEY]
    (folded,) = [one["folded"] for one in group.kms.ask("GET", "/crypto/v1/keys?fold=true") if one["name"] == KEY]
    assert listed["certificate_not_after"][:10] == f"{served.not_valid_after_utc:%F}"
    assert folded["certificate"]["name"] == f"{KEY}-cert"

    group.admin("key", "delete", HOST, "--yes")
    for command in (("delete", "--yes"), ("disable",), ("rotate",), ("revoke", "--yes")):
        assert f"with the key {KEY}" in group.admin("key", command[0], HOST, *command[1:], code=5)
    assert web.served() == served


@pytest.mark.slow
@backends("kmsd")
def test_an_audit_and_a_list_cover_all_versions(group):
    web = bought_site(group)
    old = group.kms.json("key", "show", KEY)["kid"]
    for _ in range(3):
        web.served()
    group.admin("key", "rotate", KEY)

    def uses(name: str) -> int:
        return group.admin("audit", "--object", name, "--summary", "--json").count(web.name)

    assert uses(old) > 0 and uses(KEY) == uses(HOST) == uses(old)
    assert old in group.admin("audit", "--object", KEY)
    table = group.admin("key", "list", "--group", group.name)
    (row,) = [line.split() for line in table.splitlines() if KEY in line]
    assert row[4] == "2" and row[7].startswith("20") and max(map(len, table.splitlines())) <= 120
    assert old in group.admin("key", "list", "--all")


@pytest.mark.slow
@backends("kmsd", "openbao")
def test_a_self_signed_certificate_is_replaced_at_once(group):
    web = group.add_server()
    files = web.pair(HOST)
    names = ("-subj", f"/CN={HOST}", "-addext", f"subjectAltName=DNS:{HOST}")
    run("openssl", "req", "-x509", "-days", "90", "-key", files[0], "-out", files[1], *names)
    web.add_site(files=files)
    web.start()
    group.set_up_renewer()
    group.balance()
    report = group.join(web, "--no-renewal")
    # Transit refuses the certificate of `openssl req -x509`, because that is a CA.
    is_stored = not isinstance(group.kms, TransitAdmin)
    assert ("site rotate" in report) == is_stored
    command = ["site", "add", HOST, "--challenge", "http"] if is_stored else printed(report, "site add", NAME=HOST)
    group.admin(*command, "--wait=0s", group.state, code=3)
    web("sync")
    group.admin(*command, group.state)
    web.clients[0].load_verify_locations(group.pebble.root)
    web.clients[1].load_verify_locations(group.pebble.root)
    assert "Pebble" in group.sync().issuer.rfc4514_string()
