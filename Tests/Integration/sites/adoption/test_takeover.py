"""Sites that another ACME client renews. certbot and lego are real, and the files of acme.sh are a mock."""

import pytest
from fleet import backends

from certificates import HOST
from processes import clean_environment, output_of, run
from tls_material import written

pytestmark = backends("fortanix")


@pytest.mark.slow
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
    assert "Take over from certbot" in web.adopt(web.file, *options)
    order("other.example.com")
    assert HOST not in (text := renewed()) and "other.example.com" in text
    first = web.served()
    web("sync", "--site", HOST, "--force")
    assert web.served() != first and web.uses_kms()
    web.adopt("--undo")
    assert web.served() == first and HOST in renewed()


@pytest.mark.slow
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


@pytest.mark.slow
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
