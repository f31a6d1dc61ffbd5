"""kmsd, the renewer and NGINX on one machine with systemd, beside certbot and other programs.

The tests build on each other.
"""

import json
import re
import shlex

import pytest

from isolated_host import IsolatedHost
from pages import code_block, examples, page_file
from processes import wait_until
from reader import reader_of_the_pages
from services.mail_server import install_mail_server
from services.pebble import Pebble

pytestmark = pytest.mark.slow

WWW = "www.example.com"
LIVE = f"/etc/letsencrypt/live/{WWW}"
ADOPT = "kmsctl nginx adopt web1.kms --yes"
SETUP = "kmsctl renewer setup --group web"
RUN = "systemctl start kms-renewer || { journalctl -u kms-renewer; exit 1; }"
LINES = f"ssl_certificate {LIVE}/fullchain.pem; ssl_certificate_key {LIVE}/privkey.pem;"
# `http` has the lines too, and a block without TLS inherits them.
SITE = f"""{LINES}
server {{ listen 443 ssl; server_name {WWW}; {LINES} }}
server {{ listen 80; server_name plain.example.com; }}
"""
DNS = r"""#!/bin/sh -e
test "$(cat "$ZONE_TOKEN_FILE")" = secret
{check}
[ "$1" != present ] || curl --silent --data "{{\"host\":\"$2\",\"value\":\"$3\"}}" http://{server}/set-txt
"""
CONFINED = """test "$(id -un)" = kms-renewer
grep -q 'CapEff:.0*$' /proc/self/status
for path in /root/dns /var/lib/kmsd/data /var/lib/kms-renewer; do test ! -r $path; done
if systemd-run --no-ask-password true; then exit 1; fi"""


@pytest.fixture(scope="module")
def reader(binaries, tmp_path_factory):
    folder = tmp_path_factory.mktemp("machine")
    with reader_of_the_pages(binaries, folder) as reader:
        with IsolatedHost(reader.machine)._network():
            pebble = Pebble(folder / "pebble", challenge_port=80).__enter__()
        try:
            reader.pebble = pebble
            reader.install_for_nginx()
            reader.start_kmsd()
            reader.machine.write("/root/pebble.pem", pebble.ca_file.read_bytes(), "600")
            reader.machine.write("/etc/ssl/certs/ca-certificates.crt", pebble.root.read_bytes())
            # No timer elapses during the tests.
            timers = "[Timer]\nOnActiveSec=\nOnActiveSec=1d\n"
            reader.machine.write("/etc/systemd/system/kms-.timer.d/test.conf", timers)
            directory = f"https://127.0.0.1:{pebble.port}/dir"
            settings = f"server = {directory}\nagree-tos = true\nregister-unsafely-without-email = true\n"
            reader.machine.write("/etc/letsencrypt/cli.ini", settings)
            reader.variables = {"REQUESTS_CA_BUNDLE": "/root/pebble.pem"}
            reader.shell(f"systemctl daemon-reload; systemctl start nginx; {certbot(WWW)}")
            reader.machine.write("/etc/nginx/conf.d/www.conf", SITE)
            reader.shell(f"""systemctl restart nginx
                LEGO_CA_CERTIFICATES=pebble.pem {SETUP} --acme-email a@example.com --acme-server {directory}
                kmsctl server add web1 --group web""")
            yield reader
        finally:
            pebble.__exit__()


def certbot(names):
    return f"certbot certonly -n --keep-until-expiring --webroot -w /var/www/html -d {names}"


@pytest.mark.parametrize("job", [certbot(WWW), f"{certbot(WWW)} --cert-name {WWW}", "/opt/renew"])
def test_a_job_that_would_order_again(reader, job):
    reader.machine.write("/opt/renew", "#!/bin/sh\n" + certbot(f"\\\n  {WWW}\n"), "755")
    reader.machine.write("/etc/cron.d/site", f"@daily root {job}\n")
    output = reader.shell(f"! {ADOPT} --accept-loss")
    assert ("/opt/renew" if job == "/opt/renew" else "/etc/cron.d/site") + " would start certbot" in output
    reader.machine.write("/etc/cron.d/site", f"@daily root {certbot('other.example.com')} --post-hook /opt/other\n")


def test_another_certificate_for_one_of_the_names(reader):
    reader.shell(certbot(f"mail.example.com,{WWW} --cert-name mail"))
    assert f"renewal/mail.conf, whose certificate also has {WWW}" in reader.shell(f"! {ADOPT}")
    reader.shell(certbot("mail.example.com --cert-name mail"))


def test_another_program_of_an_unknown_client(reader):
    reader.machine.write("/etc/postfix/main.cf", f"smtpd_tls_cert_file = {LIVE}/fullchain.pem\n")
    server = f"--acme-server https://127.0.0.1:{reader.pebble.port}/dir"
    output = reader.shell(f"mv /etc/letsencrypt/renewal /root; {ADOPT} {server} --accept-loss --dry-run")
    reader.shell("mv /root/renewal /etc/letsencrypt; mv /etc/postfix/main.cf /root")
    assert "Keep that client, because /etc/postfix/main.cf" in output and "Remove the site from" not in output


def test_the_takeover_is_proven_and_leaves_the_neighbor_working(reader):
    hook = '#!/bin/bash\necho "reloading"\nservice nginx reload\n'
    reader.machine.write("/etc/letsencrypt/renewal-hooks/post/nginx", hook, "755")
    assert "Its first renewal replaces an imported key" in reader.shell(ADOPT)
    assert "an order has succeeded for 1 of 1 sites" in reader.shell("kmsctl doctor")
    reader.shell("certbot renew --force-renewal --no-random-sleep-on-renew --cert-name mail")
    reader.shell(f"kmsctl site renew {WWW}; kmsctl nginx sync")
    rows = json.loads(reader.machine("kmsctl", "nginx", "status", "--json").stdout)
    assert {row["state"] for row in rows if "key" in row} == {"ok"}


def test_a_new_original_file_is_no_failure_if_another_program_uses_it(reader):
    reader.shell("sed -i 1d /etc/nginx/conf.d/www.conf")
    assert "original-replaced" in reader.shell(
        f"cat /etc/letsencrypt/live/mail/fullchain.pem >{LIVE}/fullchain.pem; ! kmsctl nginx sync"
    )
    reader.shell("mv /root/main.cf /etc/postfix; kmsctl nginx sync")


@pytest.mark.parametrize("command", ["key show", "cert export", "cert list"])
def test_a_command_says_that_it_could_not_look_for_the_site(reader, command):
    output = reader.shell(f"""mv /etc/nginx/nginx.conf /root
        trap 'mv /root/nginx.conf /etc/nginx' EXIT
        ! kmsctl {command} other.example.com""")
    assert "the sites were not searched" in output and "/etc/nginx/nginx.conf" in output


def test_site_add_syncs_this_machine_and_the_tls_block_answers_too(reader):
    reader.shell("kmsctl site add shop.example.com --wait 0s", KMSCTL_SESSION="/root/none")
    lines = [
        line.split(maxsplit=1)[1]
        for line in reader.shell("kmsctl key show shop.example.com").splitlines()
        if line.startswith("NGINX ")
    ]
    reader.machine.write(
        "/etc/nginx/conf.d/shop.conf", f"server {{ listen 443 ssl; server_name shop.example.com; {' '.join(lines)} }}"
    )
    ask = f"curl --fail --connect-to ::127.0.0.1 https://shop.example.com/.well-known/acme-challenge/{'t' * 43}"
    assert f"{'t' * 43}." in reader.shell(f"kmsctl nginx sync; {ask}")


def served(reader, name, port=443, options=""):
    """The serial number and the public key, after a verified handshake."""
    client = f"openssl s_client -connect 127.0.0.1:{port} -servername {name} -verify_hostname {name} {options}"
    script = f"{client} -verify_return_error </dev/null | openssl x509 -noout -serial -pubkey"
    serial, _, key = reader.machine("bash", "-eo", "pipefail", "-c", script).stdout.decode().partition("\n")
    return serial, key


def test_each_task_is_one_command_that_waits_for_no_timer(reader):
    name, block = "blog.example.com", "/etc/nginx/conf.d/blog.conf"
    reader.machine.write(block, code_block("nginx.md", "ssl_certificate_key").replace("shop", "blog"))
    certificates = []
    for command in (f"add {name}", f"renew {name}", f"add {name} www.{name}", f"rotate {name}"):
        output = reader.shell(f"kmsctl site {command}", KMSCTL_SESSION="/root/none")
        assert "NGINX on this machine serves" in output and "waiting" not in output and "warning" not in output
        certificates.append(served(reader, name))
    serials, keys = zip(*certificates, strict=True)
    assert len(set(serials)) == 4 and keys[0] == keys[2] != keys[3]
    for program in ("first", "second"):
        reader.machine.write(f"/etc/{program}.conf", "cert = /etc/nginx/kms/blog-example-com.pem\n")
    for command in (f"rm {block}; ! kmsctl site remove {name} --yes", f"kmsctl site remove {name} --yes --force"):
        assert "/etc/first.conf and /etc/second.conf appear to use" in reader.shell(command)
    assert name not in reader.shell(
        "rm /etc/{first,second}.conf; kmsctl nginx sync >/dev/null; kmsctl site list; kmsctl status"
    )


def test_an_adopted_site_refuses_its_old_file_and_is_removed_by_one_command(reader):
    name, block = "old.example.com", "/etc/nginx/conf.d/old.conf"
    reader.machine.write(block, SITE.splitlines()[1].replace(WWW, name))
    reader.shell(f"{certbot(name)}; systemctl restart nginx; kmsctl server add web1; {ADOPT} --site {name}")
    old_file = f"--file /etc/letsencrypt/live/{name}/fullchain.pem"
    reader.shell(f"kmsctl site renew {name}")
    for subject in (f"--site {name}", "old-example-com-cert --replace"):
        assert "is older than" in reader.shell(f"! kmsctl cert import {subject} {old_file}")
    assert "deployed" in reader.shell(f"kmsctl cert import --site {name} {old_file} --allow-downgrade")
    assert "privkey.pem" in reader.shell(f"rm {block}; kmsctl site remove {name} --yes")
    assert "old-example" not in reader.shell("ls /etc/nginx/kms; kmsctl nginx sync; kmsctl status")


def test_a_mail_server_follows_a_site(reader, tmp_path):
    reader.shell(f"certbot delete -n --cert-name mail; rm {LIVE}/fullchain.pem")
    install_mail_server(reader, tmp_path)
    add, confirm = (step.text for step in examples(page_file("services.md"), "Move a program"))
    lines = re.findall(r"(?m)^    (\w+ =.*)", reader.shell(add.replace("mail.example.com", WWW)))
    reader.shell(shlex.join(["postconf", "-e", *lines]) + "\n" + confirm)
    first = served(reader, WWW, 25, "-starttls smtp")
    reader.shell(f"kmsctl site rotate {WWW}; kmsctl status")
    assert first != served(reader, WWW, 25, "-starttls smtp") == served(reader, WWW)


def run_status_timer(reader):
    reader.shell("systemctl is-active kms-status.timer; systemctl reset-failed; systemctl start kms-status || :")


def test_the_alarm_by_mail(reader):
    def subjects():
        wait_until(lambda: "queue is empty" in reader.shell("mailq"), "the deliveries")
        return re.findall(r"Subject: kmsctl status on \S+ (.*)", reader.shell("cat /var/mail/*"))

    # Postfix came after the setup, and no alarm is configured.
    reader.shell("kmsctl status --test-alarm")
    reader.machine.write(
        "/etc/kms-pkcs11/status.conf", code_block("status.md", "alarms/mail").replace("admin@example.com", "root")
    )
    reader.shell(code_block("nginx.md", "--test-alarm"))
    # kmsd's failure to start at boot hurts no client, so it has no mail of its own yet.
    changes = (":", "systemctl disable kmsd", "systemctl stop kmsd", ":", "rm -r /run/kms-status")
    for change in (*changes, "systemctl enable --now kmsd", ":"):
        reader.shell(change)
        run_status_timer(reader)
    outage, *others = sorted(subjects())
    assert outage.startswith("action needed: Sites are probably down: ")
    assert others == ["recovered", "test alarm", "test alarm"]

    # A check that has nothing to mail does not show that mail works.
    reader.shell("mkdir -p /usr/local/sbin; ln -s /bin/false /usr/local/sbin/sendmail; ! kmsctl status --test-alarm")
    run_status_timer(reader)
    assert "the alarm has failed" in reader.shell("! kmsctl status")
    reader.shell("rm /usr/local/sbin/sendmail")
    run_status_timer(reader)
    reader.shell("kmsctl status")
    assert subjects().count("test alarm") == 3


def test_the_heartbeat(reader):
    monitor = "server { listen 127.0.0.1:81; access_log /var/log/nginx/beats; return 200; }"
    reader.machine.write("/etc/nginx/conf.d/monitor.conf", monitor)
    line = code_block("status.md", "alarms/heartbeat").replace("https://monitor.example.com", "http://127.0.0.1:81")
    reader.machine.write("/etc/kms-pkcs11/status.conf", line, "600")
    assert "TOKEN" not in reader.shell("! kmsctl status --test-alarm")
    for change in ("systemctl restart nginx", ":", "systemctl stop kmsd", ":", "systemctl start kmsd"):
        reader.shell(change)
        run_status_timer(reader)
    # kmsd's restart has ended the session.
    reader.shell(code_block("nginx.md", "kmsctl login"))
    reader.shell("kmsctl status --test-alarm; systemctl stop kms-status.timer")
    reader.shell(re.search("`(.*kms-status.timer)`", reader.shell("kmsctl status"))[1])
    requests = re.findall(r'"(\w+ /\S+)', reader.machine.read("/var/log/nginx/beats"))
    beat, failure = ["GET /TOKEN"], ["POST /TOKEN/fail"]
    test = failure + beat
    # The first check repeats the test that has failed.
    assert requests == beat + test + beat + failure * 2 + beat + test
    reader.machine.write("/etc/kms-pkcs11/status.conf", f"{line}\n{line}")
    assert "more than once" in reader.shell("! kmsctl status")
    reader.shell("rm /etc/kms-pkcs11/status.conf /etc/nginx/conf.d/monitor.conf; kmsctl status")


def test_a_new_api_key_needs_a_reload(reader):
    reader.shell("kmsctl app reset-key web1 --keep-old 1h --output /etc/kms-pkcs11/api-key; kmsctl nginx sync")
    reader.shell(re.search("`(systemctl reload.*)`", reader.shell("! kmsctl status"))[1])
    wait_until(lambda: reader.machine("kmsctl", "status", check=False).returncode == 0, "the new workers")
    reader.shell("kmsctl nginx sync")


FULL = "mount -t tmpfs -o size=64k none {0}; cp -a /root/saved/. {0}; ! cat /dev/zero >{0}/filler"


@pytest.mark.parametrize(
    ("damage", "words", "repair"),
    [
        ("echo 'include /etc/gone;' >/etc/nginx/conf.d/x.conf", "Restore that file", "touch /etc/gone"),
        ("mv /usr/sbin/nginx /opt", "NGINX is not installed", "mv /opt/nginx /usr/sbin"),
        ("echo x >/etc/nginx/kms/former-keys.json", "delete that file", "rm /etc/nginx/kms/former-keys.json"),
        (
            f"cp -a /etc/nginx/kms /root/saved; {FULL.format('/etc/nginx/kms')}; {FULL.format('/tmp')}",
            "the disk is full",
            "umount /tmp /etc/nginx/kms",
        ),
        (
            "sleep 3; echo KMSCTL_OPTIONS=--typo >/etc/kms-pkcs11/nginx-sync.conf; ! systemctl start kms-nginx-sync",
            "`systemctl start kms-nginx-sync.service`",
            "rm /etc/kms-pkcs11/nginx-sync.conf; systemctl start kms-nginx-sync.service",
        ),
        (
            "mv /etc/kmsd/kmsd.conf /root; echo typo=1 >/etc/kmsd/kmsd.conf; ! runuser -u kmsd -- kmsd serve --check",
            "`runuser -u kmsd -- kmsd serve --check`",
            "mv /root/kmsd.conf /etc/kmsd; runuser -u kmsd -- kmsd serve --check",
        ),
    ],
    ids=["lost include", "lost NGINX", "damaged record", "full disk", "failed unit", "settings of kmsd"],
)
def test_an_error_is_not_taken_for_absence(reader, damage, words, repair):
    reader.shell(damage)
    try:
        output = reader.shell("! kmsctl status", KMSCTL_SESSION="/root/none")
    finally:
        reader.shell(repair)
    assert words in output and "This machine: web server, renewer" in output
    reader.shell("kmsctl status")


def test_the_server_heals_after_the_loss_of_its_folder(reader):
    before = served(reader, WWW)
    reader.shell("rm -r /etc/nginx/kms; kmsctl nginx sync; systemctl restart nginx; kmsctl status")
    assert served(reader, WWW) == before
    assert "delete it yourself" in reader.shell("kmsctl nginx delete-key-files --yes --allow-no-backup")
    assert "NGINX on this machine serves" in reader.shell(f"kmsctl site rotate {WWW}")
    assert served(reader, WWW) != before


def write_dns_script(reader, check):
    reader.machine.write("/root/dns", DNS.format(check=check, server=reader.pebble.dns_management), "700")


def test_lego_has_its_own_user_and_gets_the_files_that_are_named(reader):
    write_dns_script(reader, CONFINED)
    reader.machine.write("/root/token", "secret", "600")
    variables = "EXEC_PATH=/root/dns\nEXEC_POLLING_INTERVAL=1\nEXEC_SEQUENCE_INTERVAL=1\nZONE_TOKEN_FILE=/root/token\n"
    reader.machine.write("/etc/kms-pkcs11/renewer.conf", variables, "600")
    reader.shell(f"{SETUP} -- --dns exec --dns.resolvers {reader.pebble.dns} --dns.disable-cp")
    reader.shell(f"kmsctl site add dns.example.com; kmsctl cert revoke dns.example.com --yes --force; {RUN}")
    assert "inactive, revoked" in reader.shell("kmsctl cert list dns.example.com")
    reader.shell("! ls /tmp/kmsctl-lego-*")


def test_lego_never_runs_as_root(reader):
    write_dns_script(reader, "cat /root/token")
    test = "kmsctl site renew dns.example.com --dry-run"
    assert "It runs as the user kms-renewer" in reader.shell(f"! {test}")
    assert "Repeat `kmsctl renewer setup`" in reader.shell(f"userdel kms-renewer; ! {test}")
    write_dns_script(reader, CONFINED)
    reader.shell(f"kmsctl renewer setup --group web; id kms-renewer; {test}")


def test_doctor_checks_a_renewer_without_nginx(reader):
    reader.shell("postconf -X smtpd_tls_cert_file smtpd_tls_key_file import_environment; kmsctl service remove postfix")
    reader.shell("systemctl stop nginx; rm -r /etc/nginx/conf.d/* /etc/nginx/kms /etc/kms-pkcs11/kms-pkcs11.conf")
    assert "the renewer of web logs in" in reader.shell("kmsctl doctor")
    reader.shell("rm -r /var/lib/kms-renewer/*/accounts")
    for command in ("doctor", "renewer run"):
        assert "ACME account is missing" in reader.shell(f"! kmsctl {command}")
