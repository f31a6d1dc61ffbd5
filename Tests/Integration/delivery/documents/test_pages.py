"""The examples of the pages do what the pages say, pasted as they are.

One reader follows the pages on one machine. So the tests build on each other, in the order of this file.
"""

import re
import shlex

import pytest

from pages import README, SHELL, blocks, examples, page_file, procedure
from processes import run, wait_until

pytestmark = pytest.mark.slow

# A server for clients with a certificate.
API = """server {
    listen 443 ssl;
    server_name api.example.com;
    ssl_certificate /etc/nginx/api.crt;
    ssl_certificate_key /etc/nginx/api.key;
    ssl_client_certificate /etc/nginx/client-ca.crt;
    ssl_verify_client on;
    location / { return 200 "Hello, $ssl_client_s_dn.\\n"; }
}
"""

AS_WEB_SERVER = "--api-key-file /etc/kms-pkcs11/kms-pkcs11.conf"

PRIVATE_CA = procedure("agents.md", "kmsctl ca create")

PLUS = """
import plus_api, threading
api = plus_api.PlusAPI("sdkms_ssl_pem", port=8443)
api.start()
threading.Event().wait()
"""


def test_kmsd(reader):
    text = reader.start_kmsd() + reader.follow("kmsd")
    assert "Logged in at https://kms.example.com:8443 as admin@localhost" in text
    assert "# KMSD_LIMITS_REQUESTS" in text


def test_manual_setup(reader):
    reader.install_for_nginx()
    text = reader.set_up_nginx()
    for seen in ("The private key of this page is in the KMS.", "NGINX starts without the KMS", "All steps pass."):
        assert seen in text, text
    assert "www-example-com" in reader.shell("kmsctl audit --app web1 --object www-example-com")
    # The web server has no session of the administrator.
    on_the_server = f"kmsctl key reference www-example-com {AS_WEB_SERVER}; kmsctl doctor --key www-example-com"
    assert "All steps pass." in reader.shell(on_the_server, KMSCTL_SESSION="/root/no-session")
    assert "403" in reader.shell(f"! kmsctl key generate more --type ec {AS_WEB_SERVER}")
    assert_upgrade_works(reader)


def test_monitoring(reader):
    settings = "/etc/kms-pkcs11/kms-pkcs11.conf"
    original = reader.machine.read(settings)
    reader.do([block for block in examples(page_file("kmsd.md")) if "[metrics]" in block.text])
    reader.shell("systemctl restart kmsd; kmsctl login --user admin@localhost")
    assert "All steps pass." in reader.follow("monitoring")
    reader.shell("for _ in $(seq 20); do curl --silent --cacert ca.crt https://www.example.com/; done", "/root/nginx")

    def holds(query):
        return (
            b"=>" in reader.machine("promtool", "query", "instant", "http://127.0.0.1:9090", query, check=False).stdout
        )

    for query in ("sum(kms_pkcs11_requests_total) >= 20", "node_textfile_scrape_error == 0", 'kmsd_ready{job="kmsd"}'):
        wait_until(lambda query=query: holds(query), query, interval=0.5)
    reader.shell("! runuser -u nobody -- touch /run/kms-pkcs11/other.prom")
    text = reader.shell("gpasswd --delete www-data kms-metrics; kmsctl doctor --key www-example-com")
    assert "workers run as www-data, who cannot write to /run/kms-pkcs11" in text
    reader.machine.write(settings, original, "600")
    reader.shell("usermod -aG kms-metrics www-data; systemctl stop prometheus prometheus-node-exporter")


def test_fortanix(reader):
    steps = procedure("vendor-clients.md", "apt-get install libengine-pkcs11-openssl")
    assert "The private key of this page is in the KMS." in reader.do(steps, "/root/nginx")
    assert_upgrade_works(reader)


def assert_upgrade_works(reader):
    """As the package does it when it is upgraded."""
    master = reader.machine.read("/run/nginx.pid")
    reader.shell("service nginx configtest; service nginx upgrade")
    assert reader.machine.read("/run/nginx.pid") != master
    text = reader.shell("curl --cacert ca.crt https://www.example.com/", "/root/nginx")
    assert "The private key of this page is in the KMS." in text


def test_configuration(reader):
    reader.shell("kmsctl app show-key web1 --output /etc/kms-pkcs11/api-key")
    assert "https://kms.example.com:8443" in reader.follow("configuration")
    reader.follow("failover")
    for block in examples(page_file("configuration.md")) + examples(page_file("failover.md")):
        if block.language != SHELL:
            reader.shell(f"kmsctl config check {block.path}", MAIL_API_KEY="secret")


def test_doctor(reader):
    text = reader.shell(f"kmsctl doctor --key www-example-com {AS_WEB_SERVER}")
    assert re.findall(r"(?m)^(?:warn|!) +(.*)", text) == []
    # NGINX has the set-up of vendor-clients.md, with libp11.
    text = reader.shell("kmsctl doctor --nginx-conf /etc/nginx/nginx.conf")
    assert "because libp11 or pkcs11-provider loads them: engine:pkcs11:label_www-example-com" in text


def test_a_certificate_from_nothing(reader):
    reader.shell("mkdir /root/x509-ca")
    assert "www.pem: OK" in reader.do(PRIVATE_CA, "/root/x509-ca")
    names = "-CAfile ca.crt -purpose sslserver -verify_hostname www.example.com"
    reader.shell(f"openssl verify {names} www.pem", "/root/x509-ca")
    entry = reader.shell("kmsctl audit --object example-ca --limit 1")
    assert 'with "example-ca" (ECDSA SHA384)' in entry and "signed certificate" in entry
    assert 'no object "example-ca"' in reader.shell(f"! kmsctl key show example-ca {AS_WEB_SERVER}")


def test_programs(reader):
    reader.machine.write("/etc/nginx/conf.d/api.conf", API)
    reader.shell("cp /root/nginx/ca.crt /etc/nginx/client-ca.crt; systemctl restart nginx")
    text = reader.follow("programs", without=("LUKS",))
    for seen in (
        "Hello, CN=www.example.com.",
        "ecdsa-sha2-nistp256",
        "www-example-com-cert, PrivateKeyEntry",
        "new-key",
        "Verified OK",
    ):
        assert seen in text, text
    checks = """
        openssl req -in app.csr -noout -verify -pubkey -out app.pub
        openssl dgst -sha256 -verify app.pub -signature app.sig app.csr
    """
    assert "Verified OK" in reader.shell(checks, "/root/programs")


def test_agents(reader, root):
    """With the stand-in for NGINX Plus where the page says that its API is."""
    stand_in = (root / "Tests/Integration/kmsctl/agents/plus_api.py").read_bytes()
    reader.machine.write("/opt/plus_api.py", stand_in)
    reader.machine("systemd-run", "--unit=plus", "--setenv=PYTHONPATH=/opt", "python3", "-c", PLUS)
    asked = ("curl", "--silent", "http://127.0.0.1:8443/api/")
    wait_until(lambda: reader.machine(*asked, check=False).returncode == 0, "the API's start")
    text = reader.follow("agents", without=(PRIVATE_CA[0].section,))
    assert "Hello from www.example.com over TLSv1.3." in text
    assert '{"www.example.com":"-----BEGIN' in text.replace('": "', '":"')


def test_troubleshooting(reader):
    assert "All steps pass." in reader.follow("troubleshooting")


def test_a_revoked_credential(reader):
    """The API key on the web server is the stolen one."""
    doctor = "kmsctl doctor --key www-example-com --api-key-file"
    reader.shell(f"{doctor} /etc/kms-pkcs11/kms-pkcs11.conf")
    for denied in ("audit", "key delete www-example-com --yes"):
        assert "403" in reader.shell(f"! kmsctl {denied} {AS_WEB_SERVER}")
    reader.do(procedure("manual-setup.md", "--disable-login"))
    assert "www-example-com" in reader.machine.read("/root/web1-audit.jsonl")
    assert "401" in reader.shell(f"! {doctor} /etc/kms-pkcs11/kms-pkcs11.conf")
    reader.shell(f"{doctor} web1.conf; install -m 0600 web1.conf /etc/kms-pkcs11/kms-pkcs11.conf")


def test_backup(reader):
    reader.mount_backup_disks()
    # test_guides.py has the adopted sites for the first of these sections, and test_units.py the erased key.
    text = reader.follow("backup", without=("After a restore", "Fetch one erased key")) + reader.follow("kmsd-data")
    assert "audit records" in text
    reader.shell("cmp /var/lib/kmsd-key/master.key /safe/master.key; kmsctl login --user admin@localhost")
    reader.shell("kmsctl key show www-example-com")


def test_approvals(reader):
    """Each step is somebody else's; `ID` and `KID` are what the steps before printed."""
    for person in ("alice", "bob"):
        create = f"kmsctl user create {person}@example.com --group example-ca=administrator --password-file -"
        reader.shell(f'echo "$KMSCTL_PASSWORD" | {create}')
        reader.shell(f"kmsctl login --user {person}@example.com", KMSCTL_SESSION=f"/root/{person}")
        change = "kmsctl password --current-password-file <(echo $KMSCTL_PASSWORD) --password-file -"
        reader.shell(f"echo 'known to {person} alone' | {change}", KMSCTL_SESSION=f"/root/{person}")
    (policy, request, decision, result) = (block.text for block in examples(page_file("approvals.md")))
    reader.shell(policy)
    key = re.search(r'"kid" ?: ?"([^"]+)"', reader.shell("kmsctl key show example-ca --json"))[1]
    number = re.search(r"Approval request (\S+) is PENDING", reader.shell(request.replace("KID", key)))[1]
    for person in ("alice", "bob"):
        assert "replaced by a new one" in reader.shell(decision.replace("ID", number), KMSCTL_SESSION=f"/root/{person}")
    reader.shell(result.replace("ID", number))
    reader.shell("! kmsctl key show example-ca")


def test_console(reader):
    reader.follow("console")
    reader.shell("systemctl restart kmsd")
    ask = "curl --silent --show-error --cacert /var/lib/kmsd/data/ca.pem"
    assert "<title>" in reader.shell(f"{ask} https://localhost:9443/console/")
    assert "404" in reader.shell(f"{ask} --include https://kms.example.com:8443/console/")


@pytest.mark.parametrize("page", [README, page_file("development.md")], ids=lambda page: page.name)
def test_commands_for_developers_exist(root, page):
    """They build and test everything, so they are looked up only."""
    commands = [
        line.split("#")[0].strip() for block in blocks(page) if not block.language for line in block.text.splitlines()
    ]
    made = [command for command in commands if command.startswith("make ")]
    assert made
    for command in made:
        run("make", "--dry-run", *shlex.split(command.partition("&&")[0], comments=True)[1:], cwd=root)
    for command in commands:
        if command.startswith(".venv/bin/pytest"):
            run(*command.split(), "--collect-only", "-q", cwd=root)
        if command.startswith("make test TEST=") and command.endswith("Tests"):
            suite = command.partition("=")[2]
            assert any(f"struct {suite}" in file.read_text() for file in (root / "Tests").glob("*Tests/**/*.swift"))
