"""A renewer and a follower with OpenBao and Vault, lego, Pebble and NGINX, under the manual's policies.

NGINX has the configuration of the Kubernetes manifests and a container's variables. The tests of one KMS build on each
other, and run each sync themselves. delivery/container tests the real image.
"""

import json
import re
from contextlib import ExitStack

import pytest

from isolated_host import IsolatedHost
from pages import ROOT, code_block
from processes import output_of, wait_until
from reader import ENVIRONMENT, reader_of_the_pages
from services.openbao import OpenBao
from services.pebble import Pebble
from services.vault import Vault

pytestmark = pytest.mark.slow

WWW, SHOP = "www.example.com", "shop.example.com"
KEYS = ["www-example-com", "shop-example-com"]
TOKEN = "t" * 43
STATE = "--state /root/renewer"
RECORD = "transit/keys/kms-renewer"
SYNC = "kmsctl nginx sync"
# The exit status of a command that has not finished yet.
LATER = 3


class Cluster:
    """Calling it runs a script with the credential of a policy."""

    def __init__(self, machine, kms, pebble):
        self.machine, self.kms, self.pebble = machine, kms, pebble
        self.tokens = {"admin": kms.root}
        self.allow("web", code_block("openbao.md", "# kms-pkcs11.hcl"))
        machine.write("/etc/kms.pem", kms.ca_file.read_bytes())
        self.allow("renewer", self("admin", "kmsctl renewer setup --group transit --print"))
        machine.write("/etc/pebble.pem", pebble.ca_file.read_bytes())
        machine.write("/etc/ssl/certs/ca-certificates.crt", pebble.root.read_bytes())
        text = (ROOT / "pkcs11-conf/kubernetes/nginx.conf").read_text()
        block = re.search(r"(?s)    server \{\n +listen 8443.*?\}\n", text)[0]
        text = text.replace(block, block + block.replace("www", "shop"))
        machine.write("/etc/nginx/nginx.conf", text.replace("modules/", "/usr/local/lib/"))

    def allow(self, name: str, policy: str):
        self.kms.ask("PUT", f"sys/policies/acl/{name}", {"policy": policy})
        login = self.kms.ask("POST", "auth/token/create", {"policies": [name], "no_default_policy": True})
        self.tokens[name] = login["auth"]["client_token"]

    def __call__(self, who: str, script: str, code: int | None = 0, **variables) -> str:
        env = ENVIRONMENT | {
            "KMS_PKCS11_BACKEND": "openbao",
            "KMS_PKCS11_API_ENDPOINT": self.kms.url,
            "KMS_PKCS11_CA_CERTS_FILE": "/etc/kms.pem",
            "KMS_PKCS11_API_KEY": self.tokens[who],
        }
        env |= {"LEGO_CA_CERTIFICATES": "/etc/pebble.pem"} if who == "renewer" else {}
        env |= {} if who in ("admin", "renewer") else {"KMS_NGINX_SITES": ",".join(KEYS)}
        result = self.machine("bash", "-ec", f"cd /root\n{script}", env=env | variables, check=False)
        assert code in (None, result.returncode), output_of(result)
        return output_of(result)

    def setup(self, options: str = "", who: str = "renewer", **more) -> str:
        acme = f"--acme-email a@example.com --acme-server https://127.0.0.1:{self.pebble.port}/dir --http-port 8080"
        script = f"kmsctl renewer setup --group transit {STATE} --no-timer --json {acme} {options}"
        return self(who, script, **{"LEGO_CA_CERTIFICATES": "/etc/pebble.pem"} | more)

    def renew(self, options: str = "", **more) -> str:
        return self("renewer", f"kmsctl renewer run {STATE} {options}", **more)

    def events(self, **more) -> dict[str, str]:
        return {row["name"]: row["event"] for row in json.loads(self.renew("--json", **more))["sites"]}

    def answer(self, name: str) -> str:
        return self("web", f"curl -s -H 'Host: {name}' http://127.0.0.1:8080/.well-known/acme-challenge/{TOKEN}")

    def served(self, name: str) -> str:
        """The public key of a certificate that a client accepts."""
        client = f"openssl s_client -connect 127.0.0.1:8443 -servername {name} -verify_hostname {name}"
        trust = "-verify_return_error -CAfile /etc/ssl/certs/ca-certificates.crt"
        return self("web", f"{client} {trust} </dev/null >seen 2>&1; openssl x509 -in seen -noout -pubkey")


@pytest.fixture(scope="module", params=[OpenBao, pytest.param(Vault, marks=pytest.mark.soak)])
def cluster(request, binaries, tmp_path_factory):
    folder = tmp_path_factory.mktemp("transit")
    with reader_of_the_pages(binaries, folder) as reader, ExitStack() as stack:
        reader.install_for_nginx()
        stack.enter_context(IsolatedHost(reader.machine)._network())
        pebble = stack.enter_context(Pebble(folder / "pebble", challenge_port=8080))
        kms = request.param(folder / "kms")
        stack.callback(kms.stop)
        kms.start()
        yield Cluster(reader.machine, kms, pebble)


def test_nginx_starts_before_any_site_or_renewer(cluster):
    assert "placeholder" in cluster("web", f"mkdir /run/tls; {SYNC} --before-start; nginx 2>/run/nginx.log")
    assert "key-missing" in cluster("web", SYNC, code=5)
    assert "no renewer" in cluster("admin", f"kmsctl site add {WWW}", code=2)
    assert cluster.kms.requests(RECORD) == 1 and "301" in cluster.answer(WWW)


def test_only_the_renewers_policy_can_set_it_up(cluster):
    assert "policy" in cluster.setup(who="web", code=1)
    assert "--no-timer" in cluster("renewer", f"kmsctl renewer setup --group transit {STATE}", code=2)
    first = json.loads(cluster.setup("--sync-wait 1h"))
    writes = cluster.kms.requests(f"{RECORD}/")
    assert first["changed"] and json.loads(cluster.setup()) == first | {"changed": False}
    assert cluster.kms.requests(f"{RECORD}/") == writes and cluster.events() == {}
    assert "--replace" in cluster.setup("--state /root/other", code=1)
    assert "reserved" in cluster("admin", "kmsctl site add kms.renewer", code=2)


def test_the_first_order_waits_for_a_sync(cluster):
    denials = cluster.kms.denials()
    for name in (WWW, SHOP):
        assert "waiting for the renewer" in cluster("admin", f"kmsctl site add {name} --wait 1s", code=LATER)
    assert cluster.events() == {WWW: "waiting", SHOP: "waiting"} and cluster.pebble.issued() == 0
    assert "next sync" in cluster("renewer", f"kmsctl site add {WWW} {STATE} --wait 1s", code=LATER)

    # A pod must pass its startup probe with placeholders, or no challenge would reach it.
    cluster("web", SYNC, code=None)
    cluster("web", "kmsctl nginx check --any-site")
    thumbprint = json.loads(cluster.setup("--sync-wait 1s"))["thumbprint"]
    assert cluster.answer(WWW) == f"{TOKEN}.{thumbprint}" and "301" in cluster.answer("other.example.com")
    wait_until(lambda: set(cluster.events().values()) == {"unchanged"}, "both orders")
    cluster("web", SYNC)
    assert cluster.served(WWW) != cluster.served(SHOP) and cluster.pebble.issued() == 2
    assert cluster.renew() == "" and cluster.kms.denials() == denials


def test_a_sync_asks_once_for_the_renewer(cluster):
    before = cluster.kms.requests(RECORD)
    assert cluster("web", SYNC) == "" and cluster.kms.requests(RECORD) == before + 1


def test_a_new_key_and_a_new_account(cluster):
    old, answer = cluster.served(WWW), cluster.answer(WWW)
    cluster("admin", f"kmsctl site rotate {WWW} --wait 1s", code=LATER)
    cluster.setup("--new-account --sync-wait 1h")
    assert cluster.events() == {WWW: "waiting", SHOP: "unchanged"}
    cluster("web", SYNC)
    assert cluster.answer(WWW) != answer
    cluster.setup("--sync-wait 0s")
    assert cluster.events() == {WWW: "renewed", SHOP: "unchanged"}
    cluster("web", SYNC)
    assert cluster.served(WWW) != old


def test_names_stay_unless_sync_has_seen_them_go(cluster):
    answer = cluster.answer(WWW)
    single = code_block("openbao.md", 'path "transit/keys/www-example-com"')
    both = single + single.replace("www", "shop")
    cluster.allow("blind", both)
    assert "kms-renewer" in cluster("blind", SYNC, code=None) and cluster.answer(SHOP) == answer

    cluster.allow("partial", single + f'path "{RECORD}" {{ capabilities = ["read"] }}')
    cluster("partial", SYNC, code=None)
    cluster("web", f"{SYNC} --site {WWW}")
    assert cluster.answer(SHOP) == answer

    # Neither a listing nor the setting `keys` shows the record.
    cluster.allow("named", both + f'path "{RECORD}" {{ capabilities = ["read"] }}')
    cluster("admin", f"kmsctl site add {SHOP} --csr shop.csr")
    cluster("named", SYNC, KMS_PKCS11_KEYS=",".join(KEYS))
    assert "301" in cluster.answer(SHOP) and cluster.answer(WWW) == answer
    assert cluster.events(KMS_PKCS11_KEYS=",".join(KEYS)) == {WWW: "unchanged"}

    cluster("admin", f"kmsctl site add {SHOP} --challenge http")
    cluster("web", SYNC)
    assert "renewed" in cluster.renew(f"--site {SHOP} --force")


def test_removal(cluster):
    cluster("admin", f"kmsctl site remove {SHOP} --yes")
    assert cluster.events() == {WWW: "unchanged"}
    removal = f"kmsctl renewer remove --group transit {STATE} --yes --json"
    assert json.loads(cluster("renewer", f"{removal} 2>/dev/null"))["unrenewed_sites"] == [WWW]
    assert not json.loads(cluster("renewer", f"{removal} --if-exists"))["changed"]
    assert "no renewer" in cluster("web", f"{SYNC} || :; kmsctl nginx status", code=None)
    assert "301" in cluster.answer(WWW)
