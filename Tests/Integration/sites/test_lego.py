"""Where lego needs help: rate limits, accounts, its working directory, and each site's DNS credentials."""

import base64
import json
import re
import shutil
import sys
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from fleet import backends
from legos import install_lego, lego_command

from certificates import HOST
from kmsd_checks.fake_clock import Clock
from processes import free_port, output_of, run, wait_until
from services.custom_nginx import CustomNginx, http
from services.pebble import Pebble, PebbleFront
from tls_material import written

pytestmark = [pytest.mark.slow, backends("fortanix")]

SHOP = "shop.example.com"
EAB = {"kid-1": base64.urlsafe_b64encode(bytes(range(33))).decode()}


@pytest.fixture
def front(pebble):
    with PebbleFront(pebble) as front:
        yield front


def order(site, url: str, *options, lego=(), code=0, **where) -> str:
    """Forces a renewal at this directory."""
    command = site.renewer.command(*site.arguments("--force", *options), "--server", url, *lego)
    result = run(*command, env=site.renewer.env, check=False, **where)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def account_keys(folder: Path) -> set[bytes]:
    return {file.read_bytes() for file in folder.glob("acme/accounts/**/*.key")}


def change_renewal(web, **members):
    file = web.root / "kms/sites.json"
    content = json.loads(file.read_text())
    content["sites"][0]["renewal"] |= members
    file.write_text(json.dumps(content))


@pytest.mark.parametrize("version", ["debian", "newest"])
def test_a_rate_limit_stops_one_site_until_the_cas_time(web, pebble, front, version):
    install_lego(web.folder, web.env, lego_command(version))
    for name in (HOST, SHOP):
        web.add_site(name)
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble)[:-1], f"--acme-server={front.url}/dir")
    for site in web.sites():
        web.kms.run_kmsctl("key", "rotate", site["key"], "--yes")
    end, refused = int(time.time()) + 86_400, []
    # Let's Encrypt's message has the time too. Only lego 4.9 needs it.
    stated = f", retry after {datetime.fromtimestamp(end, UTC):%F %T} UTC" if version == "debian" else ""

    def limit(path, status, headers, body):
        if path != "/order-plz" or SHOP not in str(body):
            return status, headers, body
        refused.append(path)
        problem = {"type": "urn:ietf:params:acme:error:rateLimited", "detail": f"too many\x1b orders{stated}"}
        return 429, [*headers, ("Retry-After", str(end - int(time.time())))], problem | {"status": 429}

    front.rewrite, old = limit, web.served()
    for _ in range(3):
        output = web("sync", code=6)
        assert "rate limit is reached (rateLimited: too many  orders" in output and "[DEBUG]" not in output
        announced = datetime.fromisoformat(re.search(r"waits until (\S+Z)", output)[1]).timestamp()
        assert announced == pytest.approx(end, abs=60)
    assert len(refused) == 1 and web.served() != old

    clock = Clock(web.folder / "clock")
    clock.set(end + 120)
    web.env |= clock.environment
    front.rewrite = lambda path, status, headers, body: limit(
        path, status, [header for header in headers if header[0] != "Date"], body
    )
    web("sync", "--site", SHOP, code=6)
    assert len(refused) == 2
    wait_until(lambda: run("pgrep", "-f", f"lego.*{front.url}/", check=False).returncode == 1, "the wrapped lego's end")


@pytest.mark.parametrize(
    ("status", "problem", "reason"),
    [
        (429, "rateLimited", "the CA's rate limit is reached (rateLimited: not now)"),
        (503, "serverInternal", "the CA asks lego to retry later"),
    ],
    ids=["429", "503"],
)
def test_lego_5_does_not_sleep_through_the_cas_wait(web, pebble, front, status, problem, reason):
    install_lego(web.folder, web.env, lego_command("5.10.3"))
    web.add_site()
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble)[:-1], f"--acme-server={front.url}/dir")
    web.kms.run_kmsctl("key", "rotate", web.sites()[0]["key"], "--yes")
    # lego announces this as "1d10h".
    wait = 34 * 3_600

    def refuse(path, code, headers, body):
        if path != "/order-plz":
            return code, headers, body
        error = {"type": f"urn:ietf:params:acme:error:{problem}", "detail": "not now", "status": status}
        return status, [*headers, ("Retry-After", str(wait))], error

    front.rewrite, start = refuse, time.time()
    output = web("sync", code=6)
    assert time.time() - start < 20
    assert reason in output and "level=DEBUG" not in output
    announced = datetime.fromisoformat(re.search(r"waits until (\S+Z)", output)[1]).timestamp()
    assert announced == pytest.approx(start + wait, abs=60)
    wait_until(lambda: run("pgrep", "-f", f"lego.*{front.url}/", check=False).returncode == 1, "the wrapped lego's end")


@pytest.mark.parametrize("version", ["debian", "newest"])
def test_an_error_has_the_cas_reason(site, pebble, version):
    site.use_lego(f'exec {lego_command(version)} "$@"')
    site.names, site.challenge = ["--domain", f"{site.key}.test"], ["--http", "--http.webroot", site.folder]
    assert re.search(f"kmsctl: .*reports connection for {site.key}.test: .*connection refused", site.renew(code=6))
    site.challenge = ["--dns", "cloudflare"]
    assert re.search(r'no DNS provider "cloudflare".*Debian\'s build', site.renew(code=6), re.DOTALL)


@pytest.mark.soak
def test_a_slow_ca(site, front):
    ready = []

    def delay(path, status, headers, body):
        if path.startswith("/finalize-order/"):
            ready.append(time.monotonic() + 33)
        if ready and time.monotonic() < ready[0]:
            body["status"] = "processing"
        return status, headers, body

    front.rewrite = delay
    assert "renewed" in order(site, f"{front.url}/dir")


def test_each_directory_has_its_account(site, front):
    first, second = (f"{front.url}/roles/{role}/directory" for role in "ab")
    order(site, first)
    (account,) = site.folder.glob("acme/accounts/*/*/account.json")
    for url in (second, first, second):
        order(site, url)
        assert len(account_keys(site.folder)) == 2

    # A released version has recorded no directory.
    shutil.rmtree(next(site.folder.glob("acme/accounts/kmsctl-*")))
    account.with_name("kmsctl-directory").unlink()
    order(site, second)
    assert len(account_keys(site.folder)) == 1
    # OpenBao's account URLs are below their directory.
    account.write_text(account.read_text().replace("/my-account/", "/roles/a/account/"))
    order(site, second)
    assert len(account_keys(site.folder)) == 2


@pytest.mark.parametrize("version", ["debian", "newest"])
def test_an_account_that_the_ca_has_lost(site, version):
    site.use_lego(f'exec {lego_command(version)} "$@"')
    site.renew()
    (account,) = site.folder.glob("acme/accounts/*/*/account.json")
    account.write_text(account.read_text().replace("/my-account/", "/my-account/0"))
    output = site.renew("--force", code=6)
    assert "the CA reports accountDoesNotExist" in output
    run("sh", "-c", output.partition("after you run: ")[2])
    assert "renewed" in site.renew("--force")


def as_jwk(pem: bytes) -> bytes:
    """In the form of certbot's private_key.json."""
    key = load_pem_private_key(pem, None).private_numbers()
    if hasattr(key, "p"):
        kind, numbers = {"kty": "RSA"}, vars_of(key, "d", "p", "q") | vars_of(key.public_numbers, "n", "e")
    else:
        kind, numbers = {"kty": "EC", "crv": "P-256"}, {"d": key.private_value} | vars_of(key.public_numbers, "x", "y")
    for name, number in numbers.items():
        kind[name] = base64.urlsafe_b64encode(number.to_bytes((number.bit_length() + 7) // 8)).decode().rstrip("=")
    return json.dumps(kind).encode()


def vars_of(value, *names) -> dict:
    return {name: getattr(value, name) for name in names}


@pytest.mark.parametrize(
    ("version", "key_type", "form"),
    [("debian", "rsa2048", as_jwk), ("newest", "ec256", as_jwk), ("5.3.1", "ec384", bytes)],
)
def test_inherited_settings_at_a_ca_with_external_account_binding(web, version, key_type, form):
    ca = web.enter_context(Pebble(web.folder / "ca", eab=EAB))
    webroot, log = web.folder / "www", web.folder / "arguments"
    webroot.mkdir()
    web.add_site()
    web.start(f"server {{ listen {ca.challenge_port}; root {webroot}; }}")
    binding = ["--eab", "--kid", "kid-1", "--hmac", EAB["kid-1"], "--key-type", key_type]
    web.adopt(web.enroll(), *web.renewal(ca), "--", *binding)
    web("sync", "--site", HOST, "--force")
    first = web.served()

    (key,) = account_keys(web.folder)
    shutil.rmtree(web.folder / "acme/accounts")
    (web.folder / "acme/accounts/kmsctl-imported").mkdir(parents=True)
    written(web.folder / "acme/accounts/kmsctl-imported/old.key", form(key))
    inherited = {"account": "old", "preferredChain": "Old Root", "webroot": str(webroot)}
    change_renewal(web, legoOptions=[], httpPort=None, inherited=inherited)
    install_lego(web.folder, web.env, f'sh -c \'echo "$@" >>{log}; exec "$@"\' - {lego_command(version)}')
    assert "certificate deployed" in web("sync", "--site", HOST, "--force")
    assert f"--http.webroot {webroot}" in log.read_text() and "--preferred-chain=Old Root" in log.read_text()
    web.cert("revoke", "--previous", "--yes")
    assert ca.status(first.serial_number)["Status"] == "Revoked"
    assert len(list(web.folder.glob("acme/**/*.key"))) == 1

    log.unlink()
    change_renewal(web, legoOptions=["--preferred-chain", "Own Root"])
    web.cert("renew", "--dry-run")
    assert "Own Root" in log.read_text() and "Old Root" not in log.read_text()


@pytest.mark.parametrize("version", ["debian", "newest"])
def test_a_lost_imported_account_does_not_stop_renewal(web, pebble, version):
    install_lego(web.folder, web.env, lego_command(version))
    web.add_site()
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble))
    change_renewal(web, inherited={"account": "old"})
    assert "old.key is missing" in web("sync", "--site", HOST, "--force")
    (web.folder / "acme/accounts/kmsctl-imported").mkdir()
    shutil.copy(web.pair("unknown")[0], web.folder / "acme/accounts/kmsctl-imported/old.key")
    output = web("sync", "--site", HOST, "--force")
    assert "the imported one is lost (accountDoesNotExist" in output and "certificate deployed" in output


def test_a_revocation_needs_legos_confirmation(site):
    site.use_lego(f'exec {lego_command("5.3.1")} "$@"')
    site.renew()
    serial, configuration = site.stored().serial_number, written(site.folder / ".lego.yml", b"certificates: {}\n")

    def revoke(code: int, **variables) -> str:
        command = site.renewer.command("cert", "revoke", site.key, "--yes", "--state", "acme", *site.lego_options())
        result = run(*command, env=site.renewer.env | variables, cwd=site.folder, check=False)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    assert "did not confirm the revocation" in revoke(6, LEGO_CONFIG=str(configuration))
    assert site.pebble.status(serial)["Status"] == "Valid"
    assert "is revoked" in revoke(0) and site.pebble.status(serial)["Status"] == "Revoked"
    # A released version's record proves nothing, so the CA is asked again.
    (record,) = site.folder.glob("acme/kmsctl-renew/*.revoked")
    record.write_bytes(b"")
    assert "alreadyRevoked" in revoke(0) and "alreadyRevoked" not in revoke(0)
    assert "cert import" not in site.cert("revoke", "--serial", "01", *site.lego_options(), code=5)


def test_relative_paths_keep_working(site, pebble):
    here = site.folder / "a folder"
    (here / "www").mkdir(parents=True)
    shutil.copy(pebble.ca_file, here / "ca.pem")
    written(here / "hook", b'#!/bin/sh\ncp "$LEGO_CERT_PATH" "$1"\n').chmod(0o755)
    site.renewer.env["LEGO_CA_CERTIFICATES"] = "ca.pem"
    site.names, site.challenge = ["--domain", f"{site.key}.test"], ["--http", "--http.webroot", "www"]
    nginx = CustomNginx(site.folder / "nginx", site.renewer.env, None)
    with nginx.configure(
        "user root;" + http(f'server {{ listen {nginx.port}; listen {pebble.challenge_port}; root "{here}/www"; }}')
    ):
        order(site, f"{site.to_ca.url}/dir", "--state", "state", lego=["--run-hook", "./hook copy.crt"], cwd=here)
    assert b"CERTIFICATE" in (here / "copy.crt").read_bytes() and (here / "state/accounts").exists()


def test_challenges_pass_the_blocks_access_rules(site, pebble):
    snippet = Path(__file__).parents[3] / "pkcs11-conf/nginx/acme-challenge.conf"
    users = written(site.folder / "users", b"")
    nginx = CustomNginx(site.folder / "nginx", site.renewer.env, None)
    port = free_port()
    site.names, site.challenge = ["--domain", f"{site.key}.test"], ["--http", "--http.port", f"127.0.0.1:{port}"]
    block = f"""server {{
        listen {nginx.port}; listen {pebble.challenge_port}; auth_basic staff; auth_basic_user_file {users}; deny all;
        set $kms_renewal 127.0.0.1:{port}; include {snippet};
    }}"""
    with nginx.configure("user root;" + http(block)):
        assert "renewed" in site.renew()
        assert b"403 Forbidden" in run("curl", "-s", f"http://127.0.0.1:{nginx.port}/page").stdout


def test_each_site_has_its_dns_credentials(web, pebble):
    script = f"""#!{sys.executable}
import json, os, sys, urllib.request
action, name, value = sys.argv[1:]
print(name, os.environ["ZONE_TOKEN"], file=open("{web.folder}/tokens", "a"))
if action == "present":
    urllib.request.urlopen("http://{pebble.dns_management}/set-txt", json.dumps(dict(host=name, value=value)).encode())
"""
    written(web.folder / "dns", script.encode()).chmod(0o755)
    lines = f"EXEC_PATH={web.folder}/dns\nEXEC_POLLING_INTERVAL=1\nEXEC_SEQUENCE_INTERVAL=1\nZONE_TOKEN=shared\n"
    web.env["KMSCTL_OPTIONS_FILE"] = str(written(web.folder / "nginx-sync.conf", lines.encode()))
    names = [f"{one}.{web.name}.test" for one in "ab"]
    (web.folder / "nginx-sync.d").mkdir()
    own = written(web.folder / f"nginx-sync.d/{names[0]}.conf", b"ZONE_TOKEN=own\n")
    for name in names:
        web.add_site(name)
    web.start()
    # Pebble's DNS server has no SOA and NS records.
    dns = ["--dns", "exec", "--dns.resolvers", pebble.dns, "--dns.disable-cp"]
    web.adopt(web.enroll(), *web.renewal(pebble), "--", *dns)
    expected = {f"_acme-challenge.{names[0]}. own", f"_acme-challenge.{names[1]}. shared"}
    assert set((web.folder / "tokens").read_text().splitlines()) == expected

    for line, mistake in [(b"export ZONE_TOKEN=canary", '"export"'), (b"ZONE_TOKEN='canary' # note", "a comment")]:
        own.write_bytes(b"# The zone's token.\n" + line)
        for output in (web("sync", "--site", names[0], "--force"), output_of(web.doctor())):
            assert re.search(f"{own}: line 2 .*{mistake}.*Write NAME=value", output) and "canary" not in output


def test_dns_persist_is_a_challenge(web, pebble):
    web.add_site()
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble))
    record = f'case "$*" in *--csr*) echo "$@" >{web.folder}/arguments; exit 1;; esac'
    install_lego(web.folder, web.env, f"{record}; {lego_command('debian')}")
    web.adopt("--site", HOST, *web.renewal(pebble), "--", "--dns-persist", code=6)
    words = (web.folder / "arguments").read_text().split()
    assert "--dns-persist" in words and "--http" not in words


def test_a_chain_file_is_listed_without_the_kms(web, pebble):
    web.add_site()
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble))
    before = web.requests()
    assert "current" in web.cert("list") and web.requests() == before
