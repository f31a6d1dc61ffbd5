"""Sites that another ACME client renews. certbot and lego are real, and the files of acme.sh are a mock."""

import json
import os
import re

import pytest
from fleet import backends

from certificates import HOST
from processes import clean_environment, output_of, run
from tls_material import written

pytestmark = [pytest.mark.slow, backends("fortanix")]


def test_certbot(web, pebble):
    *options, server = web.renewal(pebble)
    home, env = web.folder / "letsencrypt", clean_environment(REQUESTS_CA_BUNDLE=str(pebble.ca_file))
    certbot = ["certbot", "-n", *(f"--{kind}-dir={home}" for kind in ("config", "work", "logs"))]
    web.add_site()
    location = f"location ^~ /.well-known/acme-challenge/ {{ root {web.folder}; }}"
    web.start(f"server {{ listen {pebble.challenge_port}; {location} }}")

    def order(name):
        account = ("--agree-tos", "--register-unsafely-without-email", server.replace("acme-", ""))
        run(*certbot, "certonly", *account, "--webroot", "-w", web.folder, "-d", name, env=env)
        web.add_site(name, (home / f"live/{name}/privkey.pem", home / f"live/{name}/fullchain.pem"))
        web.nginx.reload()

    def renewed() -> str:
        return output_of(run(*certbot, "renew", "--force-renewal", "--no-random-sleep-on-renew", env=env))

    order(HOST)
    assert "--acme-email" in web.adopt(web.enroll(), code=1)
    settings = home / f"renewal/{HOST}.conf"
    more = "preferred_chain = Some Root\nrequired_profile = default\nmust_staple = True"
    settings.write_text(settings.read_text().replace("[renewalparams]", f"[renewalparams]\n{more}"))
    assert "must_staple" in web.adopt(web.file, *options, code=1)
    text = web.nginx.configuration.read_text()
    output = web.adopt(web.file, *options, "--accept-loss")
    for line in ("Take over from certbot", "Keep its ACME account", f"Keep the webroot {web.folder}", '"Some Root"'):
        assert line in output
    assert re.search('(Keep|Lose) the profile "default"', output) and web.nginx.configuration.read_text() == text
    inherited = web.sites()[0]["renewal"]["inherited"]
    web.adopt(*options, "--site", HOST, "--acme-email=other@example.com")
    assert web.sites()[0]["renewal"]["inherited"] == inherited
    order("other.example.com")
    assert HOST not in (text := renewed()) and "other.example.com" in text
    first = web.served()
    web("sync", "--site", HOST, "--force")
    assert web.served() != first and web.uses_kms()
    # A failed `certbot --nginx` leaves an empty file.
    settings.touch()
    web.adopt("--undo")
    assert web.served() == first and HOST in renewed()


def test_the_kms_learns_of_a_renewal_that_a_later_adoption_adds(web, pebble):
    options = web.renewal(pebble)
    web.add_site()
    web.start()
    web.adopt(web.enroll())
    web.adopt("--undo")
    web.adopt(web.enroll(), *options)
    (row,) = web.kms.json("site", "list", "--group", web.name)
    assert row["renewal"] == "server"
    assert f"{web.name} renews" in output_of(web.kms.run_kmsctl("site", "rotate", row["key"], check=False))


def test_acme_sh_with_an_installed_copy(web, pebble):
    *options, server = web.renewal(pebble)
    web.add_site()
    web.start()
    (home := web.folder / f".acme.sh/{HOST}_ecc").mkdir(parents=True)
    written(home / f"{HOST}.cer", (web.root / f"{HOST}.crt").read_bytes())
    file, text = home / f"{HOST}.conf", f"Le_Domain='{HOST}'\nLe_API='{server.split('=')[1]}'\n"
    for line, cause in (("Le_Webroot='dns_cf'", "--dns"), ("Le_DeployHook='ssh,'", "hook")):
        file.write_text(text + line)
        assert cause in web.adopt(web.enroll(), *options, code=1)
    file.write_text(text + "Le_ReloadCmd='__ACME_BASE64__START_bmdpbnggLXMgcmVsb2Fk__ACME_BASE64__END_'")
    before = web.snapshot()
    assert "test renewal" in web.adopt(web.file, *options, "--site", HOST, "--acme-server=https://127.0.0.1:1/", code=6)
    assert file.exists() and web.snapshot() == before and not web.uses_kms()
    web.adopt(web.file, *options)
    assert not file.exists() and web.uses_kms()


def test_lego(web, pebble):
    options, home = web.renewal(pebble), web.folder / "lego"
    account = (options[-1].replace("acme-", ""), "--email=a@example.com", "--accept-tos")
    run(
        "lego",
        f"--path={home}",
        *account,
        "--http",
        f"--http.port=:{pebble.challenge_port}",
        "-d",
        HOST,
        "run",
        env=web.env,
    )
    web.add_site(files=(home / f"certificates/{HOST}.key", home / f"certificates/{HOST}.crt"))
    web.start()
    assert "lego's cron job" in web.adopt(web.enroll(), *options, code=1)
    (home / f"certificates/{HOST}.json").unlink()
    web.adopt(web.file, *options)
    assert web.uses_kms()


def test_acme_sh_outside_its_home_and_another_users_copy(web, pebble):
    *options, server = web.renewal(pebble)
    web.add_site()
    web.start()
    (web.folder / ".acme.sh").mkdir()
    (web.folder / ".acme.sh/account.conf").write_text(f"CERT_HOME='{web.folder}/a/b/c'\n")
    (home := web.folder / f"a/b/c/{HOST}").mkdir(parents=True)
    written(home / f"{HOST}.cer", (web.root / f"{HOST}.crt").read_bytes())
    file = written(home / f"{HOST}.conf", f"Le_Domain='{HOST}'\nLe_API='https://127.0.0.1:1/'\n".encode())
    (home / f"{HOST}.key").symlink_to(web.root / f"{HOST}.key")

    def plan() -> str:
        return json.dumps(json.loads(web("adopt", web.enroll(), *options, server, "--dry-run", "--json")))

    assert "Take over from acme.sh" in plan()
    for length, is_told in (("ec-256", False), ("2048", True)):
        file.write_text(f"Le_Domain='{HOST}'\nLe_API='{server.split('=')[1]}'\nLe_Keylength='{length}'\n")
        assert ("Keep the type of its key" in plan()) == is_told
    os.chown(file, 65_534, 65_534)
    assert "acme.sh" not in plan() and server.split("=")[1] in plan()


def test_a_failed_test_order_and_the_other_sites(web, pebble):
    web.add_site()
    # An OCSP response with the status "tryLater".
    written(web.root / "response", bytes.fromhex("30030a0103"))
    web.add_site("moved.test", more="ssl_stapling on; ssl_stapling_file response;")
    web.start(f"server {{ listen 127.0.0.1:{pebble.challenge_port}; }}")
    record = json.dumps({"host": "moved.test", "addresses": ["127.0.0.2"]})
    run("curl", "-sf", "--noproxy", "*", "-d", record, f"http://{pebble.dns_management}/add-a")
    before, options = web.snapshot(), web.renewal(pebble)
    output = web.adopt(web.enroll(), *options, code=6)
    assert "test renewal of moved.test failed" in output and "acme:error:connection" in output
    assert "Warning: ssl_stapling_file" in output and web.snapshot() == before
    output = web.adopt(web.file, *options, *output.split("To adopt the other sites, add: ")[1].split()[:2])
    assert "moved.test: skipped" in output and web.uses_kms() and not web.uses_kms("moved.test")


def test_challenges_over_https(web, pebble):
    """A CDN can redirect the CA to HTTPS. Pebble follows redirects only to port 443, so curl takes its place."""
    web.add_site()
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble))
    webroot = web.folder / "acme-webroot"
    written(webroot / ".well-known/acme-challenge/token", b"proof")
    address = (
        "--resolve",
        f"{HOST}:{web.port}:127.0.0.1",
        f"https://{HOST}:{web.port}/.well-known/acme-challenge/token",
    )
    assert run("curl", "-sk", "--noproxy", "*", *address).stdout == b"proof"
    assert str(web.root) not in (web.root / "kms/acme-challenge.inc").read_text()
