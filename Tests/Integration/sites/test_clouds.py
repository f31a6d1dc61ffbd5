"""The life of sites with AWS, Azure and Google, as an emulator and mocks, and what differs from kmsd in an adoption."""

import json
import re
import shlex
import shutil
import tomllib
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
from any_backend import environment, make_backend
from cloud_access import credential, option, printed, recorded_calls
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from fleet import backends
from managed import CLOUDS, Manager, full_access, kind, pem
from renewer_host import key_digest
from web_host import Host

from advice import advised
from certificates import HOST
from clients.tls_client import both_versions
from kms import toml
from pages import code_block, examples, page_file, shown_output, shows
from processes import clean_environment, output_of, run
from services.aws_account import OWN_ACCOUNT
from services.aws_kms import REGION
from services.custom_nginx import CustomNginx, http, server
from tls_material import DAY, NOW, key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

SHOP = "shop.example.com"
KEY = "app-aserracorp-com"
PAGES = {"aws": "aws-kms.md", "azure": "azure.md", "google": "google.md"}
# IAM's quota for the inline policies of a user, in characters without white space.
USER_POLICY_LIMIT = 2048
# Mocks of the clouds' own tools, which print the credential in `PIN`.
CLOUD_TOOLS = """
az() { echo "$PIN"; }
gcloud() { echo "$PIN"; }
aws() { echo "export AWS_ACCESS_KEY_ID=${PIN%%:*} AWS_SECRET_ACCESS_KEY=${PIN#*:}"; }
"""


def publish(stack: ExitStack, chains, folder) -> tuple[str, bytes]:
    """Serves a folder with the manual's `location`. Returns the URL and its CA."""
    ca, key = make_ca("Publisher"), make_key()
    nginx = CustomNginx(folder, clean_environment(), None)
    certificate = written(folder / "crt", pem(ca.issue("localhost", key)))
    files = written(folder / "key", key_der(key, Encoding.PEM)), certificate
    location = code_block("self-renewal.md", "location ~ ^/chains/").replace("/etc/nginx/kms", str(chains))
    block = server(nginx.port, *files, location + "location /moved/ { return 302 /chains/a.crt; }")
    stack.enter_context(nginx.configure("user root;" + http(block)))
    return f"https://localhost:{nginx.port}/chains", ca.pem


def use_printed_policies(web, backend, documents: dict[str, str], folder) -> tuple:
    """Gives the web server the printed settings and its credential. Returns the administrator's option."""
    slot = tomllib.loads(documents["kms-pkcs11.conf"]) | {"ca_certs_file": str(backend.server.ca_file)}
    slot["api_key"] = credential(backend, documents, "web-server", folder)
    written(web.settings, toml(slot).encode())
    pin = credential(backend, documents, "administrator", folder)
    return "--api-key-file", written(folder / "administrator.pin", pin.encode())


def restart(*hosts):
    for host in hosts:
        before = host.served()
        host.nginx.stop()
        host.nginx.start()
        assert host.served() == before and host.uses_kms()


@backends(*CLOUDS)
def test_the_recipe_of_the_page(web, backend, binaries, pebble, tmp_path):
    www = "www.example.com"
    web.add_site(www)
    web.start()
    # kmsctl gets the options that select the test's NGINX and CA.
    own = f"--nginx-conf {web.nginx.configuration}"
    wrapper = f"""kmsctl() {{
        case $2 in
        adopt) set -- "$@" --yes {own} {shlex.join(web.renewal(pebble)[1:])} ;;
        status) set -- "$@" {own} ;;
        esac
        {binaries.kmsctl} "$@"
    }}"""

    def follow(step, **variables: str) -> str:
        script = f"{wrapper}{CLOUD_TOOLS}{step.text.replace('PROJECT', 'shop')}"
        output = output_of(run("bash", "-ec", script, env=web.env | variables, cwd=tmp_path))
        assert shows(output, shown_output(step)), output
        return output

    steps = examples(page_file(PAGES[kind(backend)]), "Adopt running sites")
    printing, *grants, settings, saving, adoption, check = steps
    _, *parts = re.split(r"(?m)^# (\S+): .*\n", follow(printing))
    documents = dict(zip(parts[::2], parts[1::2], strict=True))
    slot = tomllib.loads(settings.text.replace("PROJECT", "shop"))
    assert slot == tomllib.loads(documents["kms-pkcs11.conf"])
    files = "".join(f"printf %s {shlex.quote(text)} >{name}\n" for name, text in documents.items())
    script = "".join(step.text for step in grants).replace("PROJECT", "shop")
    calls = recorded_calls(f"set -e\n{files}{script}", tmp_path / "grants")
    assert calls
    assert all(account in documents["web-server.sh"] for account in re.findall(r"--service-account (\S+)", script))
    if kind(backend) == "aws":
        attached = {call[1]: documents[option(call, "--policy-document").removeprefix("file://")] for call in calls}
        assert "kms:CreateKey" not in attached["put-role-policy"] and "kms:CreateKey" in attached["put-user-policy"]
        assert len("".join(attached["put-user-policy"].split())) <= USER_POLICY_LIMIT

    # The mock has another address, and its credential replaces the machine's identity.
    slot |= {name: backend.settings[name] for name in ("api_endpoint", "ca_certs_file")}
    slot["api_key"] = credential(backend, documents, "web-server", tmp_path)
    written(web.settings, toml(slot).encode())
    follow(saving, PIN=credential(backend, documents, "administrator", tmp_path))
    follow(adoption)
    web("sync")  # In place of the timer.
    follow(check)
    assert web.uses_kms(www) and not (tmp_path / "import-credential").exists()


@backends(*CLOUDS)
def test_a_bought_certificate_in_the_original_file(web, backend, binaries, tmp_path):
    documents = printed(binaries, backend, tmp_path / "print")
    as_admin = use_printed_policies(web, backend, documents, tmp_path)
    name = "bought.example.com"
    web.add_site(name)
    web.start()
    web.adopt(*as_admin, "--no-timer")
    bought = web.ca.issue(name, SimpleNamespace(public_key=web.served(name).public_key), end=NOW + 200 * DAY)
    written(web.root / f"{name}.crt", pem(bought))
    assert web.served(name) != bought
    web("sync")
    assert web.served(name) == bought and web.uses_kms(name) and web("sync") == ""


@backends(*CLOUDS)
def test_a_whole_life_with_the_printed_policies(hosts, web, backend, binaries, pebble, tmp_path):
    documents = printed(binaries, backend, tmp_path / "print", group='web "*" ${x}')
    as_admin = use_printed_policies(web, backend, documents, tmp_path)
    settings = web.settings.read_bytes()
    if kind(backend) == "aws":
        backend.server.account.tag_lag = 2
        backend.make_key("p256", "another-groups")
        assert "AccessDenied" in web.kmsctl("key", "show", "another-groups", code=1)

    web.add_site()
    web.start()
    renewal, master = web.renewal(pebble), web.nginx.master()
    assert "--print" in web.adopt(*renewal, code=1)
    assert f'Import the key as "{KEY}"' in web("adopt", "--dry-run", *as_admin, *renewal)
    adoption = web.adopt(*as_admin, *renewal)
    assert web.uses_kms() and "warning" not in adoption
    assert ("waiting for up to 300 seconds" in adoption) == (kind(backend) == "aws")
    if kind(backend) == "aws":
        backend.server.account.tag_lag = 0

    shop = web.add_site(SHOP)
    web.nginx.reload()
    web.adopt(*as_admin, *renewal)
    assert web.uses_kms(SHOP) and web.nginx.master() == master
    assert web.doctor().returncode == 0, output_of(web.doctor())

    url, ca = publish(web, web.root / "kms", tmp_path / "publisher")
    trust = written(tmp_path / "trust.pem", ca + pebble.root.read_bytes())

    def other_server(name: str) -> Host:
        host = hosts.add_host(tmp_path / name)
        written(host.settings, settings)
        host.env["SSL_CERT_FILE"], host.clients = str(trust), web.clients
        return host

    def follow(*hosts):
        for host in hosts:
            assert "certificate deployed" in host("sync") and host("sync") == ""
            assert host.served() == web.served()

    second = other_server("second")
    second.add_site(HOST, [shutil.copy(web.root / f"{HOST}.{end}", second.root) for end in ("key", "crt")])
    second.start()
    assert f"Follow the chain at {url}/{KEY}.crt" in second.adopt("--chain-url", url, "--no-timer")
    assert second.uses_kms() and second("sync") == ""

    first = web.served()
    export = code_block("ecs.md", "cert export --site").replace("web.crt", f"{tmp_path}/web.crt")
    web.cert(*export.replace("--site www.example.com", "").split()[2:])
    assert x509.load_pem_x509_certificate((tmp_path / "web.crt").read_bytes()) == first
    web("sync", "--site", HOST, "--force")
    renewed, chain_file = web.served(), web.root / f"kms/{KEY}.crt"
    assert renewed != first and renewed.public_key() == first.public_key()
    follow(second)
    assert "machine that renews" in second.cert("rollback", code=2)

    outdated = chain_file.read_bytes()
    if kind(backend) == "aws":
        assert "on the web server" in web.kmsctl("site", "rotate", HOST, *as_admin, code=5)
    web.kmsctl(*advised(adoption, "kmsctl key (?:rotate|generate)"), *as_admin)
    restart(web, second)
    with web.traffic():
        moved = web.kmsctl(*advised(adoption, "kmsctl site rotate")) if kind(backend) == "aws" else web("sync")
    assert web.served().public_key() != first.public_key() and web("sync") == ""
    restart(second)
    follow(second)
    restart(web, second)
    assert web.status()["key"] == second.status()["key"]

    third = other_server("third")
    third.add_site(HOST, [third.root / f"kms/{KEY}.pem"] * 2)
    third.nginx.configure("user root;" + http("include sites/*;"))
    third.adopt("--chain-url", url, "--no-timer")
    third.enter_context(third.nginx)
    assert third.served() == web.served() and third("sync") == ""

    current = chain_file.read_bytes()
    chain_file.write_bytes(outdated)
    assert second("sync") == third("sync") == "" and second.served() == third.served() == web.served()
    chain_file.write_bytes(current)

    web.cert("rollback")
    assert web.served() == renewed and web("sync") == "" and web.status()["key"] == KEY
    follow(second, third)
    restart(web, second)

    if kind(backend) == "aws":
        web.kmsctl(*advised(adoption, "kmsctl site rotate"))
        web.kmsctl(*advised(moved, "kmsctl key disable"), "--yes", *as_admin)
        # These servers are late, so their key no longer signs.
        follow(second, third)

    shop.unlink()
    web.kmsctl(*advised(web("remove", SHOP, "--yes"), "kmsctl key delete"), "--yes", *as_admin)
    assert web("sync") == "" and [site["name"] for site in web.sites()] == [KEY]

    # Azure and Google keep the name of a deleted key.
    web.add_site(SHOP)
    web.nginx.reload()
    plan = json.loads(web("adopt", "--dry-run", "--json", "--site", SHOP, *as_admin))
    web.adopt("--site", SHOP, *as_admin)
    assert web.sites()[-1]["key"] == plan["sites"][0]["key"] and web.uses_kms(SHOP)


@backends("aws")
def test_aws_with_the_manuals_policy_for_single_keys(web, backend, tmp_path):
    aws, names = backend.server, ["a.example.com", "b.example.com"]

    def policy(action: str) -> dict:
        return json.loads(code_block("aws-kms.md", action).replace("REGION", REGION).replace("ACCOUNT", OWN_ACCOUNT))

    own = policy("kms:Sign")
    environment(backend, web.settings.parent, keys=["a-example-com"], api_key=aws.add_user("single", own))
    pin = aws.add_user("importer", policy("kms:CreateKey"))
    as_admin = ("--api-key-file", written(tmp_path / "importer.pin", pin.encode()))
    for name in names:
        web.add_site(name)
    web.start()
    before, created = web.snapshot(), aws.operations["CreateKey"]
    output = web.adopt(*as_admin, code=1)
    assert "the import is done" in output and "keys setting" not in output
    assert "no import is needed" in web("adopt", "--dry-run", *as_admin, code=1)
    assert "no import is needed" in web.adopt(*as_admin, code=1)
    assert "--api-key-file" in web.adopt(code=1)
    assert web.snapshot() == before
    own["Statement"].append(json.loads(output[output.index('{"Effect"') :]))
    output = web.adopt()
    assert aws.operations["CreateKey"] == created + 2 and all(map(web.uses_kms, names))

    # The site has a CA without ACME.
    generate, move = advised(output, "kmsctl key generate"), advised(output, "kmsctl site rotate")
    key = json.loads(web.kmsctl(*generate, "--json", *as_admin))["kid"]
    assert "kms:DescribeKey" in web.kmsctl(*move, code=1)
    own["Statement"].append(own["Statement"][0] | {"Resource": f"arn:aws:kms:{REGION}:{OWN_ACCOUNT}:key/{key}"})
    request = advised(web.kmsctl(*move, code=5), "kmsctl cert request")
    assert request == advised(output, "kmsctl cert request")
    csr = x509.load_pem_x509_csr(web.kmsctl(*request).encode())
    certificate = web.ca.issue(names[0], SimpleNamespace(public_key=csr.public_key), end=NOW + 200 * DAY)
    written(web.root / f"{names[0]}.crt", pem(certificate))
    assert "instead of" in web.kmsctl(*move)
    web.nginx.stop()
    web.nginx.start()
    assert web.served(names[0]) == certificate and web("sync") == web.kmsctl(*move) == ""


@backends("fortanix", "openbao", "azure", "google", in_soak=("vault",))
def test_a_key_needs_no_entry_in_keys(web, backend, binaries):
    admin, name = Manager(binaries, backend, web.folder / "admin"), "unlisted.example.com"
    admin.generate("unlisted-example-com")
    environment(backend, web.settings.parent, keys=["unlisted-example-com"], **full_access(backend))
    web.add_site(name)
    web.start()
    options = ("--slot", "Backend")
    planned = json.loads(web("adopt", "--dry-run", "--json", *options))["sites"][0]["key"]
    web.adopt(*options)
    assert re.fullmatch("unlisted-example-com-[0-9a-f]{8}", planned) and web.sites()[0]["key"] == planned
    admin("key", "rotate", planned, "--yes")
    web.nginx.stop()
    web.nginx.start()
    assert web.uses_kms(name)


@backends("openbao", in_soak=("vault",))
def test_transit_is_checked_before_the_import_and_renews_after_a_rotation(web, backend, pebble, tmp_path):
    bao = backend.server
    bao.ask("PUT", "sys/policies/acl/one", {"policy": 'path "transit/keys/none" { capabilities = ["read"] }'})
    token = bao.ask("POST", "auth/token/create", {"policies": ["one"]})["auth"]["client_token"]
    environment(backend, web.settings.parent, auth="token", api_key=token)
    as_admin = ("--api-key-file", written(tmp_path / "root.pin", bao.root.encode()))
    web.add_site()
    web.start()
    rules = web.adopt(*as_admin, *web.renewal(pebble), code=1).partition("server's policy: ")[2]
    assert bao.send("GET", f"transit/keys/{KEY}", None, bao.root)[0] == 404
    bao.ask("PUT", "sys/policies/acl/one", {"policy": rules})
    assert "--api-key-file" in web("adopt", "--dry-run", *web.renewal(pebble), code=1)
    rotate = advised(web.adopt(*as_admin, *web.renewal(pebble)), "kmsctl key rotate")
    assert web("sync") == ""
    for version, retires in ((2, False), (3, True)):
        old = web.served()
        web.kmsctl(*rotate, "--yes", *as_admin)
        if retires:
            bao.ask("POST", f"transit/keys/{KEY}/config", {"min_encryption_version": version})
        assert "certificate deployed" in web("sync") and web.served().public_key() != old.public_key()


@backends("azure")
def test_what_a_url_must_not_deploy(backend, binaries, tmp_path):
    admin, ca = Manager(binaries, backend, tmp_path / "admin"), make_ca()
    chains, output = tmp_path / "chains", tmp_path / "site.pem"
    chains.mkdir()
    for name in ("fetched", "foreign"):
        admin.generate(name)

    def deploy(url: str, *options, code: int = 0, key: str = "fetched") -> str:
        commands = ("--test-command=true", "--reload-command=true")
        return admin("agent", "deploy", key, "--output", output, "--chain-file", url, *commands, *options, code=code)

    for name, key, host, age in (
        ("a", "fetched", HOST, 1),
        ("old", "fetched", HOST, 9),
        ("key", "foreign", HOST, 0),
        ("name", "fetched", SHOP, 0),
    ):
        shutil.copy(admin.issue(key, ca, host, begin=NOW - age * DAY), chains / f"{name}.crt")
    written(chains / "large.crt", (chains / "a.crt").read_bytes() + b"\n" * (256 << 10))
    written(chains / "page.crt", b"<html>Sign in</html>")
    with ExitStack() as stack:
        url, trusted = publish(stack, chains, tmp_path / "publisher")
        assert "trust store" in deploy(f"{url}/a.crt", code=75)
        admin.env["SSL_CERT_FILE"] = str(written(tmp_path / "trust.pem", trusted))
        missing = deploy(f"{url}/a.crt", key="absent", code=66)
        assert 'no key "absent"' in missing and "do not match" not in missing
        deploy(f"{url}/a.crt")
        installed = output.read_bytes()
        for address, code, words in (
            (f"{url}/old.crt", 65, "older certificate"),
            (f"{url}/key.crt", 65, "has no version"),
            (f"{url}/name.crt", 65, "lacks"),
            (f"{url}/page.crt", 65, "as PEM"),
            (f"{url}/large.crt", 75, "256 KB"),
            (f"{url}/none.crt", 66, "does not exist"),
            (url.replace("chains", "moved/a"), 75, "redirect"),
            (url.replace("https", "http"), 64, "https://host"),
            (f"{url}/a.crt?token=hidden", 64, "query"),
        ):
            message = deploy(address, code=code)
            assert words in message and "hidden" not in message and output.read_bytes() == installed, message
        deploy(f"{url}/old.crt", "--allow-downgrade")
        assert output.read_bytes() != installed
    assert "installed certificate stays" in deploy(f"{url}/a.crt", code=75)


@backends(*CLOUDS)
def test_one_command_replaces_a_stolen_key(web, backend, binaries, pebble, tmp_path):
    as_admin = use_printed_policies(web, backend, printed(binaries, backend, tmp_path / "print"), tmp_path)
    name = "stolen.example.com"
    # The CA refuses to revoke another CA's certificate, and a self-signed one needs no revocation.
    is_refused = kind(backend) == "azure"
    pair = web.pair(name)
    if not is_refused:
        extensions = ("-addext", f"subjectAltName=DNS:{name}", "-addext", "basicConstraints=CA:FALSE")
        run("openssl", "req", "-x509", "-key", pair[0], "-subj", f"/CN={name}", *extensions, "-out", pair[1])
    web.add_site(name, pair)
    web.start()
    web.adopt(*as_admin, *web.renewal(pebble))
    web("sync", "--site", name, "--force")
    rotate = ("site", "rotate", name, "--compromised", "--yes", "--nginx-conf", web.nginx.configuration)
    for again in ((), ("--again",)):
        stolen = web.served(name)
        reference = written(tmp_path / "reference", (web.root / "kms/stolen-example-com.pem").read_bytes())

        # Without reports, the command waits for the sync of other servers.
        assert "nothing was revoked yet" in web.kmsctl(*rotate, *again, *as_admin, "--wait=0s", code=3)
        assert web.served(name).public_key() != stolen.public_key() and signs(web, reference)
        assert "--compromised" in web("status", code=2)
        output = web.kmsctl(*rotate, *as_admin, "--force", code=6 * is_refused)
        assert ("ask its CA to revoke it" if is_refused else "revocation of serial") in output
        assert pebble.status(stolen.serial_number)["Status"] == "Revoked" and not signs(web, reference)
        assert web("sync") == "" and web.status()["state"] == "ok" and web.uses_kms(name)
        assert is_refused or "nothing was changed" in web.kmsctl(*rotate, *as_admin)
    stolen = web.served(name)
    web.kmsctl(*rotate, "--again", *as_admin, "--force", code=6 * is_refused)
    assert pebble.status(stolen.serial_number)["Status"] == "Revoked"
    web.nginx.stop()
    web.nginx.start()
    assert web.served(name).public_key() != stolen.public_key()


def signs(web, reference) -> bool:
    providers = ("-provider", "kms", "-provider", "default")
    return (
        run("openssl", "req", *providers, "-new", "-subj=/CN=x", "-key", reference, env=web.env, check=False).returncode
        == 0
    )


@backends(*CLOUDS)
def test_a_renewer_with_a_folder_and_its_own_ca(web, backend, binaries, tmp_path):
    """The CA's key is in a second account, key ring or vault."""
    apart = make_backend(kind(backend), binaries, tmp_path / "apart")
    apart.start()
    web.callback(apart.stop)
    slots = [{"label": label} | one.settings | full_access(one) for label, one in (("web", backend), ("ca", apart))]
    settings = written(tmp_path / "renewer.conf", "".join(f"[[slot]]\n{toml(slot)}" for slot in slots).encode())
    settings.chmod(0o600)
    root, name = tmp_path / "own.crt", "own.example.com"
    env = clean_environment(KMS_PKCS11_CONF=str(settings), **backend.environment)

    def renewer(*arguments, code: int = 0) -> str:
        result = run(binaries.kmsctl, *arguments, f"--state={tmp_path}/renewer", env=env, check=False)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    renewer("renewer", "setup", "--group=web", "--no-acme", "--no-timer", "--sync-wait=0s")
    renewer("ca", "create", "near")
    assert "the servers might too" in renewer("site", "add", name, "--issuer=near", code=1)
    renewer("ca", "create", "own", "--slot=ca")
    renewer("ca", "renew", "own", "--output", root)
    chains = re.search(r"Publish (\S+)", renewer("site", "add", name, "--issuer=own"))[1]
    assert renewer("renewer", "run") == "" and name in renewer("site", "list")

    url, ca = publish(web, chains, tmp_path / "publisher")
    environment(backend, web.settings.parent, **full_access(backend))
    web.env["SSL_CERT_FILE"], web.clients = str(written(tmp_path / "trust.pem", ca)), both_versions(root)
    web.add_site(name, [web.root / "kms/own-example-com.pem"] * 2)
    web.nginx.configure("user root;" + http("include sites/*;"))
    web.adopt("--chain-url", url, "--no-timer")
    web.enter_context(web.nginx)
    served = [web.served(name)]
    for command in (["renew"], ["rotate"], ["rotate", "--compromised", "--yes"]):
        renewer("site", *command, name)
        assert renewer("renewer", "run") == ""
        web("sync")
        served.append(web.served(name))
    assert len(set(served)) == 4 and len({key_digest(one) for one in served}) == 3
    renewer("status")


@backends(*CLOUDS)
def test_a_site_moves_to_a_key_of_another_type(web, backend, binaries, pebble, tmp_path):
    as_admin = use_printed_policies(web, backend, printed(binaries, backend, tmp_path / "print"), tmp_path)
    name = "types.example.com"
    web.add_site(name)
    web.start()
    web.adopt(*as_admin, *web.renewal(pebble))
    web("sync", "--site", name, "--force")
    site = (name, "--nginx-conf", web.nginx.configuration)
    rotate, first = ("site", "rotate", *site, *as_admin), web.served(name)
    web.kmsctl(*rotate, "--key-type", "P-384")
    assert web.served(name).public_key().curve.name == "secp384r1" and web.uses_kms(name)
    assert "already has" in web.kmsctl(*rotate, "--key-type", "P-384")
    web.kmsctl("cert", "rollback", "--site", *site)
    web("sync", "--site", name)
    assert web.served(name) == first
    if kind(backend) == "google":
        assert "one padding" in web.kmsctl(*rotate, "--key-type", "RSA-3072", code=1)
        return
    web.kmsctl(*rotate, "--key-type", "RSA-3072")
    web.kmsctl(*rotate)
    assert web.served(name).public_key().key_size == 3072 and web.uses_kms(name) and web("sync") == ""
