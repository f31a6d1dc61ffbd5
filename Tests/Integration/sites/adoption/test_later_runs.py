"""The programs that made a site's files run again after its adoption. All are real, on a machine with systemd.

The tests build on each other. kmsctl has no knowledge of dehydrated and uacme.
"""

import json
from contextlib import ExitStack

import pytest

from isolated_host import IsolatedHost
from processes import output_of
from reader import ENVIRONMENT, reader_of_the_pages
from services.pebble import Pebble

pytestmark = pytest.mark.slow

SNAKEOIL = "/etc/ssl/certs/ssl-cert-snakeoil.pem"
FILES = {
    "dehydrated.test": ("/var/lib/dehydrated/certs/dehydrated.test", "fullchain.pem", "privkey.pem"),
    "uacme.test": ("/etc/ssl/uacme", "uacme.test/cert.pem", "private/uacme.test/key.pem"),
}
ORDERS = {
    "dehydrated.test": "dehydrated --cron --force -d dehydrated.test",
    "uacme.test": "uacme -a $ACME -t EC -h /usr/share/uacme/uacme.sh --force issue uacme.test",
}
CERTBOT = "certbot -n --agree-tos --register-unsafely-without-email --server $ACME"


class Server:
    def __init__(self, reader, pebble):
        self.machine = reader.machine
        self.admin = reader.shell
        self.pebble = pebble
        self.env = ENVIRONMENT | {
            "KMSCTL_SESSION": "/root/no-session",
            "ACME": f"https://127.0.0.1:{pebble.port}/dir",
            "REQUESTS_CA_BUNDLE": "/etc/ssl/certs/ca-certificates.crt",
            "UACME_CHALLENGE_PATH": "/var/www/html/.well-known/acme-challenge",
        }

    def __call__(self, script: str, code: int = 0) -> str:
        result = self.machine("bash", "-ec", f"cd /root\n{script}", env=self.env, check=False, timeout=300)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    def adopt(self, options: str, code: int = 0) -> str:
        self.admin("kmsctl server add web1")
        return self(f"kmsctl nginx adopt web1.kms --yes {options}", code)

    def served(self, name: str) -> str:
        """The serial number, after a restart."""
        handshake = f"openssl s_client -connect 127.0.0.1:443 -servername {name} </dev/null 2>/dev/null"
        return self(f"systemctl reset-failed; systemctl restart nginx; {handshake} | openssl x509 -noout -serial")

    def row(self, name: str) -> dict:
        rows = json.loads(self(f"kmsctl nginx status --json --site {name} || :"))
        return rows[0]

    def follow_advice(self, name: str, index: int = 0) -> str:
        return self(self.row(name)["remedy"].split("`")[2 * index + 1] + " --yes")


@pytest.fixture(scope="module")
def server(binaries, tmp_path_factory):
    folder = tmp_path_factory.mktemp("clients")
    with reader_of_the_pages(binaries, folder) as reader, ExitStack() as stack:
        with IsolatedHost(reader.machine)._network():
            pebble = stack.enter_context(Pebble(folder / "pebble", challenge_port=80))
        server = Server(reader, pebble)
        reader.install_for_nginx()
        reader.start_kmsd()
        for path, content in {
            "/etc/ssl/certs/ca-certificates.crt": pebble.ca_file.read_bytes() + pebble.root.read_bytes(),
            "/etc/systemd/system/kms-.timer.d/test.conf": "[Timer]\nOnActiveSec=\nOnActiveSec=1d\n",
            "/etc/dehydrated/conf.d/test.sh": f"CA={server.env['ACME']}\nWELLKNOWN=$UACME_CHALLENGE_PATH\n",
            "/etc/nginx/conf.d/certbot.conf": "server {\n    listen 80;\n    server_name certbot.test;\n}\n",
            "/etc/nginx/conf.d/a.conf": "server { listen 443 ssl default_server; include snippets/snakeoil.conf; }",
        }.items():
            reader.machine.write(path, content)
        server(f"""mkdir -p $UACME_CHALLENGE_PATH; make-ssl-cert generate-default-snakeoil --force-overwrite
            systemctl daemon-reload; nginx -t; systemctl start nginx
            dehydrated --register --accept-terms; uacme -a $ACME -t EC --yes new
            {"; ".join(ORDERS.values())}; {CERTBOT} --nginx --redirect -d certbot.test""")
        for name, (directory, certificate, key) in FILES.items():
            lines = f"ssl_certificate {directory}/{certificate}; ssl_certificate_key {directory}/{key};"
            block = f"server {{ listen 443 ssl; server_name {name}; {lines} }}"
            reader.machine.write(f"/etc/nginx/conf.d/{name}.conf", block)
        # Hardening guides close this directory to the workers.
        server("systemctl reload nginx; chmod -R o-rwx /etc/nginx")
        yield server


def test_nothing_is_adopted_that_would_stop_renewing(server):
    output = server.adopt("", code=1)
    assert "ertbot renews it" in output and output.count("a program probably renews it") == 2
    assert "its key needs no protection" in output


def test_certbots_hooks_are_shown(server):
    options = "--acme-email a@example.com --site certbot.test"
    hooks = "/etc/letsencrypt/renewal-hooks"
    server.machine.write(f"{hooks}/post/reload", "#!/bin/sh\nset -e\nsystemctl reload nginx || true\n", "755")
    server.machine.write(f"{hooks}/deploy/mail", '#!/bin/sh\ncp "$RENEWED_LINEAGE"/* /etc/mail\n', "755")
    server.machine.write("/etc/cron.d/renew", "0 0 * * * root certbot renew --deploy-hook 'scp -i secret a b:'\n")
    server("echo 'deploy-hook = /opt/mail/restart' >>/etc/letsencrypt/cli.ini")
    output = server.adopt(options, code=1)
    assert all(hook in output for hook in ("deploy/mail", "/etc/cron.d/renew (scp)", "cli.ini (/opt/mail/restart)"))
    assert "secret" not in output and "post/reload" not in output
    server("sed -i /deploy-hook/d /etc/letsencrypt/cli.ini")
    output = server.adopt(f"{options} --accept-loss")
    assert f"Lose the hook {hooks}/deploy/mail" in output and f"in place of the hook {hooks}/post/reload" in output
    server(f"rm {hooks}/*/* /etc/cron.d/renew")


def test_certbots_account_renews_and_revokes(server):
    first = server.served("certbot.test")
    assert "certbot.test" not in server("certbot renew --force-renewal --no-random-sleep-on-renew")
    server("kmsctl nginx sync --site certbot.test --force; kmsctl cert revoke --site certbot.test --previous --yes")
    with IsolatedHost(server.machine)._network():
        assert server.pebble.status(int(first.split("=")[1], 16))["Status"] == "Revoked"
    assert server.served("certbot.test") != first and server("kmsctl nginx sync") == ""


def test_a_later_certbot_nginx_is_noticed(server):
    # The first run fails, because the old lineage has no renewal file.
    server(f"{CERTBOT} --nginx -d certbot.test || {CERTBOT} --nginx -d certbot.test")
    assert server.served("certbot.test")
    assert "as after certbot --nginx" in server("kmsctl nginx sync", code=2)
    server.adopt("--site certbot.test --acme-email a@example.com")
    assert server("kmsctl nginx sync") == "" and server.row("certbot.test")["renewed_by"] == "sync"


def test_dehydrated_renews_with_a_new_key(server):
    name = "dehydrated.test"
    server.adopt(f"--site {name} --no-renewal")
    before = server.served(name)
    server(ORDERS[name])
    assert server.served(name) == before
    assert "[original-replaced]" in server("kmsctl nginx sync", code=2)
    server.follow_advice(name)
    assert server.served(name) != before
    assert "found no ACME client" in server.adopt(f"--site {name} --acme-email a@example.com --acme-server $ACME")
    assert server("kmsctl nginx sync") == ""
    server(ORDERS[name])
    assert "remove it from that program" in server("kmsctl nginx sync", code=2) and server.served(name)
    server(f"rm {'/'.join(FILES[name][:2])}")
    assert server("kmsctl nginx sync") == ""


def test_uacme_renews_with_the_same_key(server):
    name = "uacme.test"
    server.adopt(f"--site {name} --no-renewal")
    server(ORDERS[name])
    assert "certificate deployed" in server("systemctl is-active kms-nginx-sync.timer; kmsctl nginx sync")
    assert server.served(name) == server(f"openssl x509 -noout -serial -in {'/'.join(FILES[name][:2])}")


def test_the_snakeoil_pair_is_generated_again(server):
    (advice,) = [line for line in server.adopt("").splitlines() if "needs no protection" in line]
    server.adopt(advice.split("anyway, add ")[1].removesuffix("."))
    server("kmsctl nginx delete-key-files --yes --allow-no-backup --allow-skipped")
    server("DEBIAN_FRONTEND=noninteractive dpkg-reconfigure ssl-cert")
    server("make-ssl-cert generate-default-snakeoil --force-overwrite")
    assert all(server.served(name) for name in ("unknown.test", "certbot.test", *FILES))
    assert SNAKEOIL in server("kmsctl nginx sync", code=2)
