# SPDX-License-Identifier: Apache-2.0
"""NGINX and six other programs share two certificates, under systemd. The tests build on each other."""

import json
import re
import shutil

import pytest

from advice import quoted_advice
from pages import code_block
from processes import run, wait_until
from services.data_center import DataCenter

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

WWW, DB = "www.example.com", "db.example.com"
LIVE = f"/etc/letsencrypt/live/{WWW}"
# Each program's site, unit and options of `openssl s_client`.
PROGRAMS = {
    "haproxy": (WWW, "haproxy", "-connect 127.0.0.1:8443"),
    "apache": (WWW, "apache2", "-connect 127.0.0.1:9443"),
    "postfix": (WWW, "postfix", "-connect 127.0.0.1:25 -starttls smtp"),
    "dovecot": (WWW, "dovecot", "-connect 127.0.0.1:143 -starttls imap"),
    "postgresql": (DB, "postgresql", "-connect 127.0.0.1:5432 -starttls postgres"),
    "mosquitto": (DB, "mosquitto", "-connect 127.0.0.1:8883"),
}
UNITS = " ".join(unit for _, unit, _ in PROGRAMS.values())
FILES = {
    "/etc/haproxy/haproxy.cfg": """global
    user haproxy
    group haproxy
defaults
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s
frontend www
    bind :8443 ssl crt /etc/haproxy/www.pem
    http-request return status 200
""",
    "/etc/apache2/ports.conf": "Listen 9443\n",
    "/etc/apache2/sites-enabled/www.conf": f"""<VirtualHost *:9443>
ServerName {WWW}
SSLEngine on
SSLCertificateFile {LIVE}/fullchain.pem
SSLCertificateKeyFile {LIVE}/privkey.pem
</VirtualHost>
""",
    "/etc/dovecot/conf.d/10-ssl.conf": f"ssl = yes\nssl_cert = <{LIVE}/fullchain.pem\nssl_key = <{LIVE}/privkey.pem\n",
    "/etc/mosquitto/conf.d/tls.conf": "listener 8883\ncertfile /etc/db/db.crt\nkeyfile /etc/db/db.key\n",
    "/etc/nginx/conf.d/db.conf": f"""server {{
    listen 443 ssl; server_name {DB};
    ssl_certificate /etc/db/db.crt; ssl_certificate_key /etc/db/db.key;
}}
""",
}
# The operator knows these files, which kmsctl only describes.
PLACES = {"apache": "/etc/apache2/sites-enabled/www.conf", "mosquitto": "/etc/mosquitto/conf.d/tls.conf"}


def buy(machine, request: str, file: str):
    """A CA without ACME, whose root the machine trusts."""
    machine.shell(f"""
        openssl x509 -req -in {request} -CA ca.crt -CAkey ca.key -days 200 -out {file} \
            -extfile <(echo subjectAltName=DNS:{DB}; echo extendedKeyUsage=serverAuth)
    """)


def set_up_with_key_files(center, web):
    packages = "apache2 dovecot-imapd haproxy mosquitto postfix postgresql"
    web.machine.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", "755")
    web.shell(f"apt-get install kms-nginx python3-certbot-nginx {packages}", DEBIAN_FRONTEND="noninteractive")
    web.shell("rm /usr/sbin/policy-rc.d; systemctl daemon-reload; systemctl start systemd-journald-dev-log.socket")
    center.certify(web, WWW)
    web.shell(f"""
        openssl req -x509 -newkey ec -pkeyopt group:P-256 -noenc -subj /CN=Seller -keyout ca.key -out ca.crt -days 999
        cp ca.crt /usr/local/share/ca-certificates/seller.crt; update-ca-certificates
        mkdir /etc/db; openssl req -newkey rsa:2048 -noenc -subj /CN={DB} -keyout /etc/db/db.key -out db.csr
        chgrp ssl-cert /etc/db/db.key; chmod 0640 /etc/db/db.key; adduser mosquitto ssl-cert
    """)
    buy(web, "db.csr", "/etc/db/db.crt")
    for path, text in FILES.items():
        web.machine.write(path, text)
    web.shell(f"""
        cat {LIVE}/fullchain.pem {LIVE}/privkey.pem >/etc/haproxy/www.pem
        a2enmod ssl; a2dissite 000-default
        postconf -e smtpd_tls_cert_file={LIVE}/fullchain.pem smtpd_tls_key_file={LIVE}/privkey.pem
        sed -Ei "s|^(ssl_cert_file =).*|\\1 '/etc/db/db.crt'|; s|^(ssl_key_file =).*|\\1 '/etc/db/db.key'|" \
            /etc/postgresql/*/main/postgresql.conf
        sed -i '/^\\[renewalparams/a renew_hook = systemctl reload postfix dovecot apache2' \\
            /etc/letsencrypt/renewal/*.conf
        systemd-tmpfiles --create || :
        systemctl restart nginx {UNITS}
    """)


@pytest.fixture(scope="module", params=["kmsd", "openbao"])
def center(request, root, debs, tmp_path_factory):
    packages = debs("bookworm")
    run(root / "pkcs11-conf/packaging/index", packages)
    with DataCenter(tmp_path_factory.mktemp("services"), packages) as center:
        if request.param == "kmsd":
            center.install_kmsd()
        else:
            center.start_cluster()
        center.kms.shell("apt-get install kmsctl lego ca-certificates; update-ca-certificates")
        web = center.web = center.add_server()
        set_up_with_key_files(center, web)
        center.balance(web)
        center.commands = []
        yield center
    shutil.rmtree(packages)


def served(machine, program: str) -> str:
    """The serial number of the certificate that a verifying client gets."""
    name, _, options = PROGRAMS[program]
    client = f"openssl s_client {options} -servername {name} -verify_hostname {name} -verify_return_error"
    return re.search(r"serial=(\w+)", machine.shell(f"{client} </dev/null | openssl x509 -noout -serial"))[1]


def assert_all_serve_the_stored_chains(center) -> dict[str, int]:
    stored = {}
    for name in (WWW, DB):
        text = center.kms.shell(f"kmsctl cert export --site {name} | openssl x509 -noout -serial")
        stored[name] = int(re.search(r"serial=(\w+)", text)[1], 16)
    assert {program: int(served(center.web, program), 16) for program in PROGRAMS} == {
        program: stored[name] for program, (name, _, _) in PROGRAMS.items()
    }
    return stored


def set_lines(machine, steps: dict):
    """Puts each printed line in the place of the old one with its name, or else at the end."""
    for edit in steps["configuration"]:
        path = PLACES.get(steps["program"]) or edit["file"].partition(",")[0]
        text = machine.machine.read(path)
        for line in edit["lines"]:
            name = re.escape(line.split()[0])
            if line.startswith("ssl crt"):
                text = re.sub("ssl crt .*", line, text)
            elif line == "ssl-mode-async":
                text = text.replace("global\n", f"global\n    {line}\n")
            elif line[0] not in " }" and not line.startswith("service") and re.search(f"(?m)^{name}[ =]", text):
                text = re.sub(f"(?m)^{name}[ =].*", line, text)
            else:
                text += line + "\n"
        machine.machine.write(path, text)


def as_json(machine, command: str):
    machine.shell(f"{command} --json >result.json")
    return json.loads(machine.machine.read("/root/result.json"))


def test_fifteen_commands_move_them_all(center):
    web = center.web

    def typed(machine, command: str) -> str:
        center.commands += command.strip().splitlines()
        return machine.shell(command)

    typed(center.kms, f"kmsctl renewer setup --group web --acme-email a@example.com --acme-server {center.directory}")
    typed(center.kms, "kmsctl server add web1 --group web")
    center.hand_over(web)
    before = web.shell("cat /etc/{haproxy/haproxy.cfg,postfix/main.cf}")
    output = typed(web, "kmsctl nginx adopt web1.kms --yes")
    assert web.shell("cat /etc/{haproxy/haproxy.cfg,postfix/main.cf}") == before
    assert web.shell("kmsctl service list").count("service-pending\n") == len(PROGRAMS)
    assert "postfix has not moved" in web.shell("! kmsctl nginx delete-key-files --yes --allow-no-backup")
    for program, (name, _, _) in PROGRAMS.items():
        steps = as_json(web, f"kmsctl service add {program} --site {name}")
        assert all(line in output for edit in steps["configuration"] for line in edit["lines"]), output
        set_lines(web, steps)
    # The programs still run without the provider.
    assert "now serves" not in web.shell("kmsctl nginx sync")
    typed(web, f"systemctl restart {UNITS}")
    wait_until(lambda: "accepting" in web.shell("pg_isready || :"), "PostgreSQL's start")
    typed(web, "kmsctl nginx sync")
    assert web.shell("kmsctl service list").count(" ok\n") == len(PROGRAMS)
    if not center.cluster:
        center.kms.prove_backup()
        center.commands += ["copy the master key", "kmsd backup", "kmsd test-backup", "kmsd backup --copy-to"]
    output = typed(web, "kmsctl nginx delete-key-files --yes" + " --allow-no-backup" * bool(center.cluster))
    assert "/etc/haproxy/www.pem has one of these private keys too" in output
    typed(web, "rm /etc/haproxy/www.pem")
    web.shell(f"! test -e {LIVE}/privkey.pem && ! test -e /etc/db/db.key")
    # With the move of the server file.
    assert len(center.commands) + 1 <= 15, center.commands
    assert_all_serve_the_stored_chains(center)
    assert f"{WWW} (apache)" in web.shell("kmsctl status")


def test_each_serves_the_next_renewal(center):
    old = assert_all_serve_the_stored_chains(center)
    center.run_timers()
    center.kms.shell(f"kmsctl site renew {WWW}; kmsctl cert request db-example-com --output db.csr")
    center.web.machine.write("/root/db.csr", center.kms.machine.read("/root/db.csr"))
    buy(center.web, "db.csr", "new.crt")
    center.kms.machine.write("/root/new.crt", center.web.machine.read("/root/new.crt"))
    center.kms.shell(f"kmsctl cert import --site {DB} --file new.crt")
    center.run_timers()
    new = assert_all_serve_the_stored_chains(center)
    assert not set(old.values()) & set(new.values())
    assert center.web.shell("kmsctl service list").count(" ok\n") == len(PROGRAMS)


def test_a_stolen_key_waits_for_each_program(center):
    web, rotate = center.web, f"kmsctl site rotate {WWW} --compromised --yes --wait 1s"
    web.shell("systemctl stop kms-nginx-sync.timer; echo broken >>/etc/haproxy/haproxy.cfg")
    center.kms.shell(f"! {rotate}")
    # One program's failure reaches no other.
    output = web.shell("! kmsctl nginx sync")
    assert "rolled back" in output and "postfix@www-example-com: certificate deployed" in output
    output = center.kms.shell(f"! {rotate}")
    assert "haproxy on web1" in output and "must first move" in output
    assert served(web, "haproxy") != served(web, "postfix")
    web.shell("sed -i /^broken/d /etc/haproxy/haproxy.cfg; kmsctl nginx sync; systemctl start kms-nginx-sync.timer")
    output = center.kms.shell(f"{rotate} || :")
    assert "have not reported" not in output, output
    assert_all_serve_the_stored_chains(center)


def test_a_reboot(center):
    center.web.shell(f"systemctl stop {UNITS}")
    center.reboot(center.web)
    center.web.shell(f"systemctl start {UNITS}")
    wait_until(lambda: "accepting" in center.web.shell("pg_isready || :"), "PostgreSQL's start")
    assert_all_serve_the_stored_chains(center)


def test_a_stopped_service_is_mailed(center):
    center.kms.machine.write("/usr/sbin/sendmail", "#!/bin/sh\ncat >>/root/mail\n", "755")
    center.run_timers()
    center.kms.shell("systemctl start kms-status || :; rm -f mail")
    center.web.shell("systemctl stop dovecot")
    center.run_timers()
    center.kms.shell("systemctl reset-failed; systemctl start kms-status || :")
    mail = center.kms.machine.read("/root/mail")
    assert "thread priority" not in center.kms.shell("journalctl --sync; journalctl --unit kms-renewer")
    assert "dovecot accepts no connection" in mail and "down" in mail.partition("\n\n")[0], mail
    center.web.shell("systemctl start dovecot; kmsctl nginx sync")


def test_a_new_credential_and_a_broken_nginx(center):
    web = center.web
    if not center.cluster:
        center.kms.shell("kmsctl app reset-key web1 --output web1.api-key")
        center.hand_over(web, "api-key")
        web.shell("cp web1.api-key /etc/kms-pkcs11/api-key; systemctl reload nginx; kmsctl nginx sync")
        assert_all_serve_the_stored_chains(center)
    web.shell("echo 'server {' >/etc/nginx/conf.d/broken.conf")
    center.kms.shell(f"kmsctl site renew {WWW}")
    web.shell("! kmsctl nginx sync")
    assert_all_serve_the_stored_chains(center)
    web.shell("rm /etc/nginx/conf.d/broken.conf; kmsctl nginx sync")


def test_a_machine_without_nginx(center):
    mail = center.add_server()
    mail.shell("apt-get install kmsctl kms-openssl postfix ca-certificates", DEBIAN_FRONTEND="noninteractive")
    mail.shell("update-ca-certificates; systemctl start systemd-journald-dev-log.socket; systemctl restart postfix")
    center.kms.shell(f"kmsctl server add {mail.name} --group web")
    center.hand_over(mail)
    command = code_block("services.md", "--server-file").strip().replace("mail1", mail.name)
    set_lines(mail, as_json(mail, command.replace("mail.example.com", WWW)))
    mail.shell("systemctl restart postfix; kmsctl nginx sync")
    # The renewer does not wait for this machine to answer a challenge.
    center.run_timers()
    center.kms.shell(f"kmsctl site renew {WWW}")
    center.run_timers()
    assert served(mail, "postfix") == served(center.web, "postfix")
    status = mail.shell("kmsctl status; kmsctl doctor")
    assert "postfix" in status and "NGINX" not in status.partition("doctor")[0], status
    assert mail.name in center.kms.shell(f"! kmsctl site remove {WWW} --yes")
    assert "appears to use" in mail.shell("! kmsctl service remove postfix")
    mail.shell("postconf -X smtpd_tls_cert_file smtpd_tls_key_file import_environment")
    removal = quoted_advice(mail.shell("kmsctl service remove postfix"), "kmsctl server remove")
    mail.shell("! test -e /etc/kms-pkcs11/services && ! systemctl is-enabled kms-nginx-sync.timer")
    center.kms.shell(f"{removal} {mail.name} --yes")
