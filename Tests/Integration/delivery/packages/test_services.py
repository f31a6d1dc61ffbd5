# SPDX-License-Identifier: Apache-2.0
"""NGINX and six other programs share three certificates, under systemd. The tests build on each other."""

import json
import re
import shutil

import pytest

from advice import quoted_advice
from pages import code_block, inline_code
from printed_edits import make_edits
from processes import run, wait_until
from services.data_center import DataCenter

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

WWW, DB, SHOP = "www.example.com", "db.example.com", "shop.example.com"
LIVE = f"/etc/letsencrypt/live/{WWW}"
# Each is a program, a site, a port, and the protocol before the handshake.
ENDPOINTS = [
    *(("haproxy", site, 8443, "") for site in (WWW, DB)),
    *(("apache", site, 9443, "") for site in (WWW, DB)),
    *(("postfix", DB, *port) for port in ((25, "smtp"), (465, ""), (587, "smtp"))),
    *(("dovecot", WWW, *port) for port in ((143, "imap"), (993, ""), (110, "pop3"))),
    ("dovecot", DB, 993, ""),
    *(("postgresql", DB, port, "postgres") for port in (5432, 5433)),
    *(("mosquitto", WWW, port, "") for port in (8883, 8081)),
]
# Postfix's SNI table has this one.
REFUSED = ("postfix", SHOP, 25, "smtp")
SERVICES = list(dict.fromkeys((program, site) for program, site, _, _ in ENDPOINTS))
UNITS = "haproxy apache2 postfix dovecot postgresql mosquitto"
CIPHERS = "ADH-AES256-GCM-SHA384 AES128-GCM-SHA256 ECDHE-RSA-AES128-SHA ECDHE-ECDSA-AES128-SHA"
VIRTUAL_HOST = """<VirtualHost *:9443>
ServerName {}
SSLEngine on
SSLCertificateFile {}
SSLCertificateKeyFile {}
{}
</VirtualHost>
"""
NGINX_SITE = (
    "server {{ listen 443 ssl; server_name {0}.example.com; ssl_certificate {1}.crt; ssl_certificate_key {1}.key; }}\n"
)
WEBSOCKETS = "listener 8081\nprotocol websockets\n"
MUTUAL_TLS = "listener 8884\ncafile /etc/ssl/certs/ca-certificates.crt\nrequire_certificate true\n"
BROKER_FILES = "certfile /etc/mosquitto/certs/www.crt\nkeyfile /etc/mosquitto/certs/www.key\n"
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
    bind :8443 ssl crt /etc/haproxy/certs/
    http-request return status 200
""",
    "/etc/apache2/ports.conf": "Listen 9443\n",
    "/etc/apache2/sites-enabled/www.conf": VIRTUAL_HOST.format(WWW, f"{LIVE}/fullchain.pem", f"{LIVE}/privkey.pem", ""),
    "/etc/apache2/sites-enabled/db.conf": VIRTUAL_HOST.format(
        DB, "/etc/db/db.crt", "/etc/db/db.key", "SSLCipherSuite AESGCM:!aNULL"
    ),
    "/etc/mosquitto/conf.d/tls.conf": f"listener 8883\n{BROKER_FILES}{WEBSOCKETS}{BROKER_FILES}",
    "/etc/mosquitto/conf.d/a.conf": MUTUAL_TLS + BROKER_FILES,
    "/etc/nginx/conf.d/db.conf": NGINX_SITE.format("db", "/etc/db/db"),
    "/etc/nginx/conf.d/shop.conf": NGINX_SITE.format("shop", "/etc/shop/shop"),
    "/etc/postfix/sni": f"{SHOP} /etc/shop/shop.key /etc/shop/shop.crt\n",
}
DOVECOT = {
    "bookworm": "ssl_cert = <{}\nssl_key = <{}\n",
    "trixie": "ssl_server_cert_file = {}\nssl_server_key_file = {}\n",
}


def buy(machine, request: str, file: str, name: str = DB):
    """A CA without ACME, whose root the machine trusts."""
    machine.shell(f"""
        openssl x509 -req -in {request} -CA ca.crt -CAkey ca.key -days 200 -out {file} \
            -extfile <(echo subjectAltName=DNS:{name}; echo extendedKeyUsage=serverAuth)
    """)


def set_up_with_key_files(center, web):
    packages = "apache2 dovecot-imapd dovecot-pop3d haproxy mosquitto postfix postgresql"
    web.machine.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", "755")
    web.shell(f"apt-get install kms-nginx python3-certbot-nginx {packages}", DEBIAN_FRONTEND="noninteractive")
    web.shell("rm /usr/sbin/policy-rc.d; systemctl daemon-reload; systemctl start systemd-journald-dev-log.socket")
    center.certify(web, WWW)
    web.shell(f"""
        openssl req -x509 -newkey ec -pkeyopt group:P-256 -noenc -subj /CN=Seller -keyout ca.key -out ca.crt -days 999
        cp ca.crt /usr/local/share/ca-certificates/seller.crt; update-ca-certificates
        mkdir /etc/db; openssl req -newkey rsa:2048 -noenc -subj /CN={DB} -keyout /etc/db/db.key -out db.csr
        chgrp ssl-cert /etc/db/db.key; chmod 0640 /etc/db/db.key
        mkdir /etc/shop; openssl req -newkey rsa:2048 -noenc -subj /CN={SHOP} -keyout /etc/shop/shop.key -out shop.csr
    """)
    buy(web, "db.csr", "/etc/db/db.crt")
    buy(web, "shop.csr", "/etc/shop/shop.crt", SHOP)
    pair = DOVECOT[center.web_suite].format
    named = f"local_name {DB} {{\n{pair('/etc/db/db.crt', '/etc/db/db.key')}}}\n"
    dovecot = "ssl = yes\n" + pair(f"{LIVE}/fullchain.pem", f"{LIVE}/privkey.pem") + named
    for path, text in (FILES | {"/etc/dovecot/conf.d/10-ssl.conf": dovecot}).items():
        web.machine.write(path, text)
    web.shell(f"""
        mkdir /etc/haproxy/certs
        cat {LIVE}/fullchain.pem {LIVE}/privkey.pem >/etc/haproxy/certs/www.pem
        cat /etc/db/db.crt /etc/db/db.key >/etc/haproxy/certs/db.pem
        install -o mosquitto {LIVE}/fullchain.pem /etc/mosquitto/certs/www.crt
        install -o mosquitto -m 0600 {LIVE}/privkey.pem /etc/mosquitto/certs/www.key
        a2enmod ssl; a2dissite 000-default
        postconf -e smtpd_tls_cert_file=/etc/db/db.crt smtpd_tls_key_file=/etc/db/db.key \\
            'smtpd_tls_exclude_ciphers=aNULL, SHA1' tls_server_sni_maps=hash:/etc/postfix/sni
        postmap -F /etc/postfix/sni
        printf '%s\\n' '465 inet n - y - - smtpd' '  -o smtpd_tls_wrappermode=yes' '587 inet n - y - - smtpd' \\
            '  -o smtpd_tls_cert_file=/etc/db/db.crt' '  -o smtpd_tls_key_file=/etc/db/db.key' >>/etc/postfix/master.cf
        pg_createcluster $(ls /etc/postgresql) second
        sed -Ei "s|^(ssl_cert_file =).*|\\1 '/etc/db/db.crt'|; s|^(ssl_key_file =).*|\\1 '/etc/db/db.key'|" \\
            /etc/postgresql/*/*/postgresql.conf
        sed -i '/^\\[renewalparams/a renew_hook = systemctl reload dovecot apache2' /etc/letsencrypt/renewal/*.conf
        systemd-tmpfiles --create || :
        systemctl daemon-reload
        systemctl restart nginx {UNITS}
    """)
    wait_for_the_programs(web)
    web.shell("cd /; runuser -u postgres -- psql -c \"ALTER SYSTEM SET ssl_key_file = '/etc/db/db.key'\"")


def wait_for_the_programs(web):
    wait_until(
        lambda: web.shell("pg_isready -p 5432 || :; pg_isready -p 5433 || :").count("accepting") == 2,
        "PostgreSQL's start",
    )


@pytest.fixture(scope="module", params=["kmsd-bookworm", "kmsd-trixie", "openbao-bookworm"])
def center(request, root, debs, tmp_path_factory):
    kms, suite = request.param.split("-")
    packages = debs(suite)
    run(root / "pkcs11-conf/packaging/index", packages)
    with DataCenter(tmp_path_factory.mktemp("services"), packages, suite) as center:
        if kms == "kmsd":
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


def client(endpoint) -> str:
    _, site, port, protocol = endpoint
    return f"openssl s_client -connect 127.0.0.1:{port} -servername {site}" + f" -starttls {protocol}" * bool(protocol)


def served(machine, endpoint) -> int:
    """The serial number of the certificate that a verifying client gets."""
    command = f"{client(endpoint)} -verify_hostname {endpoint[1]} -verify_return_error </dev/null >session"
    return int(re.search(r"serial=(\w+)", machine.shell(f"{command}; openssl x509 -noout -serial <session"))[1], 16)


def accepted_ciphers(machine) -> set[str]:
    """Each is an endpoint's number and a cipher."""
    tries = (
        f'{client(endpoint)} -tls1_2 -cipher "$c:@SECLEVEL=0" </dev/null &>/dev/null && echo "accepts {number}-$c" || :'
        for number, endpoint in enumerate(ENDPOINTS)
    )
    return set(re.findall(r"accepts (\d+-[A-Z]\S+)", machine.shell(f"for c in {CIPHERS}; do {'; '.join(tries)}; done")))


def assert_all_serve_the_stored_chains(center) -> dict[str, int]:
    """A client tries each endpoint, and status agrees."""
    stored = {}
    for name in (WWW, DB, SHOP):
        text = center.kms.shell(f"kmsctl cert export --site {name} | openssl x509 -noout -serial")
        stored[name] = int(re.search(r"serial=(\w+)", text)[1], 16)
    endpoints = [*ENDPOINTS, REFUSED]
    assert {one: served(center.web, one) for one in endpoints} == {one: stored[one[1]] for one in endpoints}
    assert [row["state"] for row in as_json(center.web, "kmsctl service list")] == ["ok"] * len(SERVICES)
    return stored


def set_lines(machine, steps: dict):
    assert make_edits(steps, machine.machine.read, machine.machine.write, machine.shell) == []


def give_credential(center, machine, advice: str, command: str):
    return as_json(machine, f"{command} --credential-file {center.make_credential(machine, advice)}")


def as_json(machine, command: str):
    machine.shell(f"{command} --json >result.json || {{ cat result.json; false; }}")
    return json.loads(machine.machine.read("/root/result.json"))


def test_fifteen_commands_move_them_all(center):
    web = center.web

    def typed(machine, command: str) -> str:
        center.commands += command.strip().splitlines()
        return machine.shell(command)

    typed(center.kms, f"kmsctl renewer setup --group web --acme-email a@example.com --acme-server {center.directory}")
    typed(center.kms, "kmsctl server add web1 --group web")
    center.hand_over(web)
    before, ciphers = web.shell("cat /etc/{haproxy/haproxy.cfg,postfix/main.cf}"), accepted_ciphers(web)
    output = typed(web, "kmsctl nginx adopt web1.kms --yes")
    assert web.shell("cat /etc/{haproxy/haproxy.cfg,postfix/main.cf}") == before
    assert web.shell("kmsctl service list").count("service-pending\n") == len(SERVICES), output
    assert "cannot have a key reference" in web.shell(f"! kmsctl service add postfix --site {SHOP}")
    assert "postfix has not moved" in web.shell("! kmsctl nginx delete-key-files --yes --allow-no-backup")
    for program, site in SERVICES:
        command = f"kmsctl service add {program} --site {site}"
        steps = as_json(web, command)
        if steps["credential"]:
            assert center.cluster and not steps["configuration"]
            steps = give_credential(center, web, " ".join(steps["credential"]), command)
        assert center.cluster or f"To move {program} to the KMS for {site}" in output
        set_lines(web, steps)
    # The programs still run without the provider.
    assert "now serves" not in web.shell("kmsctl nginx sync || :")
    typed(web, f"systemctl restart {UNITS}")
    wait_for_the_programs(web)
    typed(web, "kmsctl nginx sync")
    assert_all_serve_the_stored_chains(center)
    assert ciphers and accepted_ciphers(web) <= ciphers
    if not center.cluster:
        center.kms.prove_backup()
        center.commands += ["copy the master key", "kmsd backup", "kmsd test-backup", "kmsd backup --copy-to"]
    output = typed(web, "! kmsctl nginx delete-key-files --yes" + " --allow-no-backup" * bool(center.cluster))
    assert "/etc/postfix/sni appears to use it" in output and "Postfix's table hash:/etc/postfix/sni has" in output
    copies = re.findall(r"(/\S+) has one of these private keys too", output.replace("hash:/", ""))
    typed(web, f"rm {' '.join(set(copies) - {'/postfix/sni'})}")
    web.shell(
        f"! test -e {LIVE}/privkey.pem && ! test -e /etc/db/db.key"
        " && ! grep -rl 'BEGIN PRIVATE' /etc/{haproxy,mosquitto}"
    )
    # With the move of the server file.
    assert len(center.commands) + 1 <= 15, center.commands
    web.shell(f"systemctl restart {UNITS}")
    wait_for_the_programs(web)
    assert_all_serve_the_stored_chains(center)
    assert f"{WWW} (apache)" in web.shell("kmsctl status")


def test_a_program_has_only_its_keys_and_its_children_work(center):
    assert "postgresql.auto.conf" in center.web.shell("! kmsctl service remove postgresql")

    folder = "/etc/kms-pkcs11/services"

    def as_user(user: str, program: str) -> str:
        own = f"{folder}/{program}"
        return f"runuser -u {user} -- env OPENSSL_CONF={own}/openssl.cnf KMS_PKCS11_CONF={own}/kms-pkcs11.conf"

    sign = "openssl dgst -sha256 -sign /tmp/{}-example-com.pem /etc/hosts >/dev/null"
    center.web.shell(f"""
        cd /tmp; install -m 0644 /etc/nginx/kms/*.pem .
        {as_user("mosquitto", "mosquitto")} {sign.format("www")}
        if {as_user("mosquitto", "mosquitto")} {sign.format("db")}; then exit 1; fi
        if setpriv --reuid nobody --regid mosquitto --clear-groups cat {folder}/mosquitto/api-key-*; then exit 1; fi
        {as_user("www-data", "apache")} openssl req -new -newkey ed25519 -noenc -subj /CN=child -keyout - >/dev/null
    """)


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
    assert [name for name in new if new[name] != old[name]] == [WWW, DB]


def test_a_stolen_key_waits_for_each_program(center):
    web, rotate = center.web, f"kmsctl site rotate {WWW} --compromised --yes --wait 1s"
    web.shell("systemctl stop kms-nginx-sync.timer; echo broken >>/etc/haproxy/haproxy.cfg")
    center.kms.shell(f"! {rotate}")
    # One program's failure reaches no other.
    output = web.shell("! kmsctl nginx sync")
    assert "rolled back" in output and "dovecot@www-example-com: certificate deployed" in output
    output = center.kms.shell(f"! {rotate}")
    assert "haproxy on web1" in output and "must first move" in output
    assert served(web, ENDPOINTS[0]) != served(web, ("mosquitto", WWW, 8081, ""))
    web.shell("sed -i /^broken/d /etc/haproxy/haproxy.cfg; kmsctl nginx sync; systemctl start kms-nginx-sync.timer")
    output = center.kms.shell(f"{rotate} || :")
    assert "have not reported" not in output, output
    assert_all_serve_the_stored_chains(center)


def test_an_unfinished_edit_is_not_started(center):
    web, websockets = center.web, ("mosquitto", WWW, 8081, "")
    web.shell("systemctl stop kms-nginx-sync.timer")
    old = served(web, websockets)
    web.machine.write("/etc/mosquitto/conf.d/z.conf", "listener 8885\ncertfile /missing\nkeyfile /missing\n")
    center.kms.shell(f"kmsctl site renew {WWW}")
    assert "restart mosquitto yourself" in web.shell("! kmsctl nginx sync")
    assert served(web, websockets) == old
    web.shell("rm /etc/mosquitto/conf.d/z.conf; systemctl restart mosquitto")
    wait_until(lambda: ":8081" in web.shell("ss -ltn"), "Mosquitto's start")
    web.shell("kmsctl nginx sync; systemctl start kms-nginx-sync.timer")
    assert_all_serve_the_stored_chains(center)


def test_a_reboot(center):
    center.web.shell(f"systemctl stop {UNITS}")
    center.reboot(center.web)
    center.web.shell(f"systemctl start {UNITS}")
    wait_for_the_programs(center.web)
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
    center.web.shell(code_block("services.md", "service pause") + "\nkmsctl nginx sync")
    assert "accepts no connection" not in center.kms.shell("kmsctl status || :")
    center.web.shell("systemctl start dovecot; kmsctl nginx sync")
    center.web.shell("systemctl stop postgresql@*-second.service")
    assert "accepts no connection at 127.0.0.1:5433" in center.web.shell("! kmsctl service list")
    center.web.shell("systemctl restart postgresql")
    wait_for_the_programs(center.web)
    center.web.shell("kmsctl nginx sync")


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


def test_another_program(center):
    web = center.web
    web.shell("apt-get install stunnel4")
    web.shell(
        "openssl req -x509 -newkey ed25519 -noenc -subj /CN=old -keyout /etc/stunnel/old.key -out /etc/stunnel/old.crt"
    )
    lines = "foreground = yes\n[db]\naccept = 6443\nconnect = 80\ncert = {}\nkey = {}\n"
    web.machine.write("/etc/stunnel/db.conf", lines.format("/etc/stunnel/old.crt", "/etc/stunnel/old.key"))
    web.shell("systemctl start stunnel@db")
    wait_until(lambda: ":6443" in web.shell("ss -ltn"), "stunnel's start")
    command = code_block("services.md", "service add stunnel").strip()
    steps = (
        give_credential(center, web, web.shell(f"! {command}"), command) if center.cluster else as_json(web, command)
    )
    web.machine.write("/etc/stunnel/db.conf", lines.format(steps["certificate_file"], steps["key_file"]))
    web.shell("\n".join(steps["commands"]))
    assert re.search(r"stunnel .*:6443 .* ok", web.shell("kmsctl service list"))
    assert served(web, ("stunnel", DB, 6443, "")) == served(web, ENDPOINTS[1])
    web.shell("systemctl stop stunnel@db; rm /etc/stunnel/db.conf; kmsctl service remove stunnel")


def test_a_machine_without_nginx(center):
    mail = center.add_server()
    mail.shell("apt-get install kmsctl kms-openssl postfix ca-certificates", DEBIAN_FRONTEND="noninteractive")
    mail.shell("update-ca-certificates; systemctl start systemd-journald-dev-log.socket; systemctl restart postfix")
    center.kms.shell(f"kmsctl server add {mail.name} --group web")
    center.hand_over(mail)
    command = code_block("services.md", "--server-file").strip().replace("mail1", mail.name)
    command = command.replace("mail.example.com", WWW)
    mail.shell("""
        cat /etc/ssl/{private,certs}/ssl-cert-snakeoil.* >one
        openssl req -x509 -newkey ec -pkeyopt group:P-256 -noenc -subj /CN=ec -keyout - >two
        postconf smtpd_tls_chain_files=/root/one,/root/two
    """)
    assert "has several keys" in mail.shell(f"! {command}")
    mail.shell("postconf -X smtpd_tls_chain_files; postfix reload")
    steps = (
        give_credential(center, mail, mail.shell(f"! {command}"), command) if center.cluster else as_json(mail, command)
    )
    set_lines(mail, steps)
    mail.shell(code_block("services.md", "systemctl restart postfix"))
    # The renewer does not wait for this machine to answer a challenge.
    center.run_timers()
    center.kms.shell(f"kmsctl site renew {WWW}")
    center.run_timers()
    assert served(mail, ("postfix", WWW, 25, "smtp")) == served(center.web, ENDPOINTS[0])
    status = mail.shell("kmsctl status; kmsctl doctor")
    assert "postfix" in status and "NGINX" not in status.partition("doctor")[0], status
    assert mail.name in center.kms.shell(f"! kmsctl site remove {WWW} --yes")
    assert "appears to use" in mail.shell("! kmsctl service remove postfix")
    mail.shell("postconf -X smtpd_tls_cert_file smtpd_tls_key_file import_environment")
    removal = quoted_advice(mail.shell(inline_code("services.md", "kmsctl service remove")), "kmsctl server remove")
    mail.shell("! test -e /etc/kms-pkcs11/services && ! systemctl is-enabled kms-nginx-sync.timer")
    center.kms.shell(f"{removal} {mail.name} --yes")
