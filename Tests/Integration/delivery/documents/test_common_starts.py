"""The recipes with which the index begins, and a new name for kmsd. Each test has new machines."""

import re

import pytest
from cryptography import x509
from managed import pem

from certificates import HOST
from clients.tls_client import both_versions
from guides import ASKS, Machines
from pages import SHELL, blocks, code_block, examples, inline_code, page_file
from processes import wait_until
from services.data_center import KMS_ADDRESS
from services.page_cluster import PageCluster
from tls_material import DAY, NOW, make_ca

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

WWW, SITE = "www.example.com", "/etc/nginx/conf.d/www.conf"
NODES = ["10.73.0.101", "10.73.0.102", "10.73.0.103"]


@pytest.fixture
def center(binaries, tmp_path):
    with Machines(tmp_path, binaries) as center:
        yield center


class Seller:
    """A CA without ACME, which the web server trusts."""

    def __init__(self, center, web):
        self.center, self.web, self.ca = center, web, make_ca(end=NOW + 400 * DAY)
        (center.folder / "seller.pem").write_bytes(self.ca.pem)
        web.machine.write("/usr/local/share/ca-certificates/seller.crt", self.ca.pem)
        web.shell(f"update-ca-certificates; echo 127.0.0.1 {WWW} >>/etc/hosts")

    def set_up_site(self) -> int:
        self.web.shell(f"openssl req -newkey rsa:2048 -noenc -subj /CN={WWW} -keyout /etc/nginx/www.key -out www.csr")
        serial = self.sell("/etc/nginx/www.crt", days=100)
        self.web.machine.write(SITE, re.sub(".*ssl_ciphers.*\n", "", code_block("tutorial.md", "listen 443")))
        self.web.shell("systemctl restart nginx")
        return serial

    def sell(self, path: str, days: int) -> int:
        """Answers the CSR in www.csr, and returns the serial number."""
        request = x509.load_pem_x509_csr(self.web.machine.read("/root/www.csr").encode())
        certificate = self.ca.issue(WWW, request, NOW - DAY, NOW + days * DAY)
        self.web.machine.write(path, pem(certificate))
        self.web.shell("rm www.csr")
        return certificate.serial_number

    def served(self) -> int:
        return int(self.center.serial(self.web, WWW, both_versions(self.center.folder / "seller.pem")[1]), 16)


def with_pebble(center) -> dict[str, str]:
    return {"--acme-email": f"--acme-server {center.directory} --acme-email"}


def assert_has_run(center, page: str, section: str, but: str | None = None):
    steps = [step for step in examples(page_file(page), section) if step.language == SHELL]
    assert steps and [step.place for step in steps if step.place not in center.followed] == [
        step.place for step in steps if but and but in step.text
    ]


def test_a_key_file_and_a_bought_certificate(center):
    page, section, web = "pkcs11.md", "Import a key file", center.add_server()
    seller = Seller(center, web)
    first = seller.set_up_site()
    web.shell("openssl genrsa -out other.key")
    center.follow(web, page, f"{section}: kmsd init")
    center.follow(web, page, f"{section}: key import", **{"/etc/nginx/www.key": "other.key"})
    web.do([step for step in examples(page_file(page), section) if step.language == "toml"])
    lines = re.search("ssl_certificate_key engine:.*\n", code_block(page, "engine:pkcs11:label_www;"))[0]
    web.machine.write(SITE, re.sub("ssl_certificate_key.*\n", lines, web.machine.read(SITE)))
    assert "key values mismatch" in center.follow(web, page, f"{section}: restart nginx", fails=True)
    assert "the KMS signed" not in web.shell("! kmsctl status")
    web.shell(inline_code(page, "kmsctl key delete") + " --yes")
    web.shell(re.search("kmsctl key import.*", code_block(page, "key import"))[0])
    for words in ("restart nginx", "kmsctl audit"):
        center.follow(web, page, f"{section}: {words}")
    web.shell("rm /etc/nginx/www.key; systemctl restart nginx")
    assert seller.served() == first

    center.follow(web, page, f"{section}: cert request")
    second = seller.sell("/etc/nginx/www.crt", days=200)
    web.shell("systemctl reload nginx")
    wait_until(lambda: seller.served() == second, "the new certificate")
    assert_has_run(center, page, section)


@pytest.mark.parametrize(("program", "is_bought"), [("bao", False), ("vault", True)], ids=["certbot", "bought"])
def test_openbao_or_vault_with_one_nginx(center, program, is_bought):
    """The web server is the only machine with kmsctl, and the token has only the page's policy."""
    page, kms, prefix = "openbao.md", center.kms, {"BAO_": f"{program.upper()}_"}
    for address in NODES:
        kms.shell(f"ip address add {address}/24 dev lan")
    cluster = PageCluster(kms, NODES, program)
    cluster.start()
    kms.machine.write("/root/administrator.hcl", code_block(page, "# administrator.hcl"))
    created = kms.shell(f"{program} policy write admin administrator.hcl; {program} token create -policy=admin")
    web = center.add_server()
    web.shell(f"echo '{cluster.hosts}' >>/etc/hosts")
    web.machine.write("/etc/kms-pkcs11/bao-ca.pem", kms.machine.read("/etc/openbao/ca.pem"))
    if is_bought:
        seller = Seller(center, web)
        first = seller.set_up_site()
    else:
        center.certify(web, WWW, "www")
        center.balance(web)
        first = center.serial(web, WWW)

    token = re.search(r"(?m)^token +(\S+)", created)[1]
    exported = center.follow(web, page, "Setup: export", **prefix, YOUR_TOKEN=f"{token}; env")
    web.variables = dict(re.findall(r"(?m)^((?:BAO|VAULT)_\w+)=(.*)", exported))
    if not is_bought:
        center.follow(web, page, "Setup: renewer setup", **with_pebble(center))
    twice = center.follow(web, page, "Setup: nginx adopt", **{"rm web1": "kmsctl nginx adopt web1.kms --yes; rm web1"})
    assert f"{WWW}: unchanged" in twice and "replaces the one" not in twice
    center.follow(web, page, "Setup: kmsctl status", **prefix)
    assert_has_run(center, page, "Setup", but="renewer setup" if is_bought else None)
    center.stop_timers()

    if is_bought:
        assert seller.served() == first
        center.follow(web, "nginx.md", "cert request", shop="www")
        second = seller.sell("/root/www.crt", days=200)
        web.shell(code_block("nginx.md", "cert import").replace("shop", "www") + "kmsctl nginx sync")
        assert seller.served() == second
    else:
        assert center.serial(web, WWW) == first
        center.follow(web, "nginx.md", "site rotate")
        protected = {"delete-key-files": "delete-key-files --allow-no-backup"}
        center.follow(web, "nginx.md", "delete-key-files", **protected)
        assert center.serial(web, WWW) != first


def test_a_new_name_for_kmsd(center):
    page, kms, web = "nginx.md", center.kms, center.add_server()
    center.certify(web, HOST, "www")
    center.balance(web)
    for words in ("kmsd init", "kmsctl login", "renewer setup", "server add"):
        center.follow(kms, page, words, **with_pebble(center))
    center.hand_over(web)
    web.shell("kmsctl nginx adopt web1.kms --yes")
    missed = center.add_server()
    missed.machine.write(SITE, re.sub(r"(?m)^.*/etc/letsencrypt/.*\n", "", web.machine.read(SITE)))
    kms.shell("kmsctl server add web2 --group web")
    center.hand_over(missed)
    missed.shell("systemctl stop nginx; kmsctl nginx adopt web2.kms --yes; systemctl start nginx")
    center.stop_timers()
    first = center.serial(web, HOST)

    names, log_in, add, adopt = (
        block.text for block in blocks(page_file(page)) if block.section == "Change kmsd's address"
    )
    for machine in (kms, web, missed):
        machine.shell(f"echo {KMS_ADDRESS} keys.example.com >>/etc/hosts")
    with center.constant_handshakes(web):
        kms.machine.write("/etc/kmsd/kmsd.conf", names)
        kms.shell(log_in + add)
        center.hand_over(web)
        assert "NGINX has restarted" in web.shell(re.sub(ASKS, r"\g<0> --yes", adopt))
        kms.machine.write("/etc/kmsd/kmsd.conf", names.replace(', "kms.example.com"', ""))
        kms.shell("systemctl reload kmsd")
    for machine in (kms, web):
        machine.shell('echo "$(grep -v kms.example.com /etc/hosts)" >/etc/hosts')
    status = inline_code(page, "kmsctl status")
    web.shell(status)
    missed.shell(f"! {status}")
    kms.shell(add.replace("web1", "web2"))
    center.hand_over(missed)
    missed.shell(re.sub(ASKS, r"\g<0> --yes", adopt.replace("web1", "web2")) + status)
    assert center.serial(missed, HOST) == first

    # Without the login, the renewer uses its own settings.
    kms.shell(f"kmsctl logout; kmsctl renewer run --site {HOST} --force")
    web.shell("systemctl restart nginx; kmsctl nginx sync")
    assert center.serial(web, HOST) != first
