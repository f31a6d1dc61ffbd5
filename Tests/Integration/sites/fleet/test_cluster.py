"""The fleet with three OpenBao nodes, through a standby, and with Vault. delivery/packages has the long form."""

import json
import re
import shlex
import time
import tomllib

import pytest
from reported_fleet import failed_run
from server_group import TOKEN, ServerGroup
from transit_admin import TransitAdmin

from certificates import HOST
from processes import clean_environment, output_of, run, wait_until
from services import vault
from services.openbao import PROGRAM, Cluster
from tls_material import written

pytestmark = pytest.mark.slow

SHOP = "shop.example.com"
KEY = HOST.replace(".", "-")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    nodes = Cluster(tmp_path_factory.mktemp("cluster") / "openbao")
    nodes.start()
    yield nodes
    nodes.stop()


@pytest.fixture(scope="module")
def single_vault(tmp_path_factory):
    server = vault.Vault(tmp_path_factory.mktemp("vault") / "vault")
    server.start()
    yield server
    server.stop()


@pytest.fixture
def admin(request, binaries, tmp_path):
    if getattr(request, "param", "openbao") == "vault":
        return TransitAdmin(binaries, [request.getfixturevalue("single_vault")], tmp_path, "VAULT")
    cluster = request.getfixturevalue("cluster")
    standby = cluster.follower()
    admin = TransitAdmin(binaries, sorted(cluster.nodes, key=lambda node: node is not standby), tmp_path)
    wait_until(lambda: standby.send("GET", "sys/mounts", token=admin.token)[0] == 200, "the token at the standby")
    return admin


both = pytest.mark.parametrize("admin", ["openbao", "vault"], indirect=True)


@pytest.fixture
def group(binaries, nginx_module, admin, pebble, tmp_path):
    with ServerGroup(binaries, nginx_module, admin, tmp_path, pebble) as group:
        yield group


def login(node, file: dict, key: str = "api_key") -> tuple[int, str]:
    role, secret = file[key].split(":")
    status, answer = node.send("POST", f"auth/{file['auth_mount']}/login", {"role_id": role, "secret_id": secret})
    return status, (answer.get("auth") or {}).get("client_token", "")


def leader_of(admin):
    return next((node for node in admin.nodes if node.send("GET", "sys/leader")[1].get("is_self")), admin.node)


@both
def test_a_whole_life(group, admin, pebble):
    first, second = group.add_certbot_server(), group.add_certbot_server()
    thumbprint = group.set_up_renewer()
    group.balance()
    for web in (first, second):
        assert "The KMS signed a handshake" in group.join(web)
        assert set(tomllib.loads(web.settings.read_text())["endpoints"]) == {node.url for node in admin.nodes}
    assert first.served() == second.served() and first.uses_kms()
    assert group.ask(second) == (200, "text/plain", f"{TOKEN}.{thumbprint}")
    rows = {row["name"]: row for row in admin.json("server", "list")}
    assert "import_until" not in rows[first.name] and rows[f"{group.name}-renewer"]["role"] == "renewer"

    with first.traffic():
        adopted, issued = group.sync(), pebble.issued()
        group.renew()
        renewed = group.sync()
        assert renewed != adopted and pebble.issued() == issued + 1
        # Only the imported key is replaced.
        assert renewed.public_key() != adopted.public_key()
        group.renew()
        assert group.sync().public_key() == renewed.public_key()
        assert "kms-renewer" not in admin("key", "list")
        assert "is no key" in admin("key", "delete", "kms-renewer", "--yes", code=1)
        group.admin("cert", "rollback", "--site", HOST, group.state)
        group.admin("cert", "rollback", "--site", HOST, group.state)
        assert group.sync() == adopted
        group.admin("site", "rotate", HOST, group.state)
        assert group.sync().public_key() != adopted.public_key()

    third = group.add_empty_server(first)
    group.join(third)
    third.nginx.start()
    assert third.served() == first.served()

    assert "waiting" in group.admin("site", "add", SHOP, "--wait=1s", code=3)
    group.sync()
    group.admin("site", "add", SHOP, group.state)
    file = first.root / "kms/shop-example-com.pem"
    first.add_site(SHOP, (file, file))
    first("sync")
    assert first.uses_kms(SHOP)
    probes = [f"--connect=127.0.0.1:{web.port}" for web in group.servers]
    for options in (probes, ()):
        assert admin.json("site", "list", HOST, *options)[0]["servers"]["current"] == 3
    assert "still use" in group.admin("site", "remove", SHOP, "--yes", code=1)

    stolen = first.served(SHOP)
    command = ("site", "rotate", SHOP, "--compromised", "--yes", group.state)
    assert first.name in group.admin(*command, "--wait=1s", code=3) and first.served(SHOP) == stolen
    first("sync")
    group.admin(*command)
    assert pebble.status(stolen.serial_number)["Status"] == "Revoked"
    old_version = {"input": "AAAA", "key_version": 1}
    assert leader_of(admin).send("POST", f"{group.name}/sign/shop-example-com", old_version)[0] >= 400
    first("sync")
    assert first.served(SHOP).public_key() != stolen.public_key() and "already replaced" in group.admin(*command)

    (first.root / "sites" / SHOP).unlink()
    first("sync")
    group.admin("site", "remove", SHOP, "--yes")
    group.admin("renewer", "remove", "--group", group.name, group.state, "--yes")
    for web in group.servers:
        assert KEY in admin("server", "remove", web.name, "--yes")
    assert not any(
        group.name in mount["description"] for mount in leader_of(admin).ask("GET", "sys/auth")["data"].values()
    )


@both
def test_the_credentials_can_do_little_and_end_with_the_server(admin, tmp_path):
    name, node = f"{admin.group}-web", leader_of(admin)
    files = []
    for _ in range(2):
        admin("server", "add", name, "--group", admin.group)
        files.append(tomllib.loads((tmp_path / f"{name}.kms").read_text()))
    assert [login(node, file, "setup_api_key")[0] for file in files] == [400, 200]
    assert admin.json("server", "list", name)[0]["import_until"]
    admin("key", "generate", "one", "--type", "ec")
    tokens = [login(node, file)[1] for file in files]
    setup = login(node, files[1], "setup_api_key")[1]

    def status(token: str, path: str, body=None) -> int:
        return node.send("POST", f"{admin.group}/{path}", body or {}, token)[0]

    sign = ("sign/one", {"input": "AAAA"})
    assert [status(token, *sign) for token in (*tokens, setup)] == [200, 200, 403]
    for path in ("keys/two", "keys/one/rotate", "keys/one/config", "keys/kms-renewer/set-certificate"):
        assert (status(tokens[0], path), status(setup, path)) == (403, 403), path
    admin("server", "remove", name, "--yes")
    admin("server", "add", name, "--group", admin.group)
    assert [status(token, *sign) for token in tokens] == [403, 403] and login(node, files[1])[0] == 400


@pytest.fixture
def web(group):
    web = group.add_certbot_server()
    group.set_up_renewer()
    group.balance()
    group.join(web)
    group.admin("renewer", "run", group.state)
    return web


def standings(admin, web) -> list[str]:
    return [host["standing"] for host in admin.json("server", "list", web.name)[0]["hosts"]]


@both
def test_reports_are_outside_input(group, admin, web, tmp_path):
    node, folder = leader_of(admin), f"kms-reports/{group.name}"
    installed = tomllib.loads(web.file.read_text()) | {"api_key": web.settings.with_name("api-key").read_text()}
    token, own = login(node, installed)[1], f"{folder}/kms-server-{web.name}"
    for path in (own, f"{own}2/host", f"{folder}/kms-renewer-{group.name}/host"):
        assert [node.send(method, path, {"report": ""}, token)[0] for method in ("PUT", "GET", "DELETE")] == [403] * 3
    assert "cannot see whether this KMS has a backup" in admin("status") and standings(admin, web) == ["current"]

    def report(age: int = 0, **fields) -> str:
        content = {"role": "server", "host": "other", "version": "1", "sites": []} | fields
        return json.dumps({"time": int(time.time()) - age, "report": content})

    for text, shown in (
        (report(findings=[failed_run("a\x1b[2Jb\nc")]), "a [2Jb c"),
        (report(age=-(2**62)), "its clock is ahead"),
        *((text, "is invalid") for text in (7, "[" * 99_999, report(role="renewer"), report(version="x" * 257))),
    ):
        assert node.send("PUT", f"{own}/other", {"report": text}, token)[0] == 204
        assert shown in admin("site", "list", code=2) and shown in admin("status", code=2)
    group.admin("renewer", "run", group.state, "--metrics-file", tmp_path / "fleet.prom")
    assert 'kmsd_fleet_servers{state="failing"} 1' in (tmp_path / "fleet.prom").read_text()

    # A host that is gone blocks nothing, and its twin deletes its report.
    node.send("PUT", f"{own}/other", {"report": report(age=3600)}, token)
    assert standings(admin, web) == ["current"] and web("sync") == "" and node.send("GET", f"{own}/other")[0] == 404
    assert "still use" in admin("site", "remove", HOST, "--yes", code=1)
    admin("server", "remove", web.name, "--yes")
    assert node.send("GET", f"{own}?list=true")[0] == 404


@both
def test_the_roles_of_a_release_without_reports(group, admin, web):
    node = leader_of(admin)

    def released(policy: str) -> str:
        return re.sub(r"(?m)^.*kms-reports.*\n", "", policy)

    node.ask("DELETE", "sys/mounts/kms-reports")
    for name in (f"kms-server-{web.name}", f"kms-renewer-{group.name}"):
        path = f"sys/policies/acl/{name}"
        node.ask("PUT", path, {"policy": released(node.ask("GET", path)["data"]["policy"])})
    current, admin.token = admin.token, node.token_for(released(admin.policy))
    wait_until(lambda: admin.node.send("GET", "sys/mounts", token=admin.token)[0] == 200, "the token at the standby")
    refusal = admin("server", "add", f"{web.name}-new", "--group", group.name, code=1)
    assert "cannot set up the reports" in refusal and f"{web.name}-new" not in admin("server", "list")
    assert web("sync") == "" and "--connect" in admin("site", "list")
    group.renew()

    old, admin.token = admin.token, current
    group.set_up_renewer()
    assert "has never reported" in admin("site", "remove", HOST, "--yes", code=1)
    assert f"never reported: {web.name}" in admin("site", "list")
    web("sync")
    assert standings(admin, web) == ["current"]
    group.renew()
    assert standings(admin, web) == ["stale"] and "not served yet" in admin("status")
    admin.token = old
    assert "cannot read the web servers' reports" in admin("site", "remove", HOST, "--yes", code=1)


def test_the_renewer_is_repeatable_and_cannot_export(group, admin, tmp_path):
    thumbprint = group.set_up_renewer()
    (file,) = (tmp_path / "renewer").glob("*/api-key")
    credential = {"api_key": file.read_text(), "auth_mount": f"kms-renewer-{group.name}"}
    setup = ("renewer", "setup", f"--group={group.name}", group.state, "--no-timer")
    assert "nothing was changed" in group.admin(*setup) and file.read_text() == credential["api_key"]
    node = leader_of(admin)
    token = login(node, credential)[1]
    for path, body in (("keys/new", {"exportable": True}), ("keys/kms-renewer/config", {"exportable": True})):
        assert node.send("POST", f"{group.name}/{path}", body, token)[0] == 403
    assert group.set_up_renewer("--new-account") != thumbprint
    assert node.send("GET", f"{group.name}/keys?list=true", token=token)[0] == 403


def test_nothing_of_others_is_overwritten(admin):
    node, name = leader_of(admin), admin.group

    def state():
        return [node.ask("GET", path)["data"] for path in ("sys/mounts", "sys/auth", "sys/policies/acl?list=true")]

    # The mount of the reports stays.
    admin("server", "add", f"{name}-first", "--group", "transit", BAO_TOKEN=node.root)
    admin("server", "remove", f"{name}-first", "--yes", BAO_TOKEN=node.root)
    node.ask("PUT", f"sys/policies/acl/kms-setup-{name}-a", {"policy": "# Mine."})
    node.ask("POST", f"sys/auth/kms-server-{name}-b", {"type": "userpass"})
    node.ask("POST", f"sys/mounts/{name}", {"type": "kv"})
    powerless = node.token_for("# Nothing.")
    before = state()
    for server, cause in (("a", "the policy"), ("b", "the auth mount"), ("c", "of the type kv")):
        assert cause in admin("server", "add", f"{name}-{server}", "--group", name, code=1)
    assert "there is no server" in admin("server", "remove", f"{name}-b", "--yes", code=5)
    assert "cannot be the path" in admin("server", "add", "web1", "--group", 'a/../sys" {', code=2)
    assert "--group transit" in admin("server", "add", "transit", code=1, BAO_TOKEN=node.root)
    assert "BAO_TOKEN" in admin("server", "add", "web1", code=1, BAO_TOKEN=powerless)
    assert state() == before

    admin("server", "add", f"{name}-d", "--group", "transit", BAO_TOKEN=node.root)
    admin("server", "remove", f"{name}-d", "--yes", BAO_TOKEN=node.root)
    assert state() == before


def test_commands_find_the_only_group(binaries, single_vault, tmp_path):
    admin = TransitAdmin(binaries, [single_vault], tmp_path, "VAULT")
    written(tmp_path / ".vault-token", single_vault.root.encode())
    plain = {"KMSCTL_GROUP": "", "VAULT_TOKEN": ""}
    for mount, details in single_vault.ask("GET", "sys/mounts")["data"].items():
        if "kmsctl" in details["description"]:
            single_vault.ask("DELETE", f"sys/mounts/{mount}")
    admin("server", "add", "only", **plain)
    assert "add --group only" in admin("key", "generate", "found", "--type", "ec", code=2, **plain)
    admin("key", "generate", "found", "--type", "ec", "--group", "only", **plain)
    admin("key", "show", "found", **plain)
    assert single_vault.send("GET", "only/keys/found")[0] == 200
    assert "Existing groups" in admin("server", "add", "other", **plain)
    assert "Existing groups: only" in admin("site", "list", "--group", "olny", code=5, **plain)
    assert "KMSCTL_GROUP" in admin("key", "rotate", "found", code=2, **plain)
    admin("key", "rotate", "found", **plain | {"KMSCTL_GROUP": "only"})
    assert "KMSCTL_GROUP" in admin("cert", "rollback", "--site", HOST, code=5, **plain)
    assert "there is no site" in admin("site", "rotate", HOST, "--group", "only", code=5, **plain)
    assert "There is no site" in admin("site", "remove", HOST, "--group", "only", "--yes", "--if-exists", **plain)
    admin("server", "remove", "other", "--yes", **plain)
    admin("key", "rotate", "found", **plain)


def test_the_printed_policies(group, admin, tmp_path):
    web = group.add_server()
    web.add_site()
    web.start()
    before = leader_of(admin).ask("GET", "sys/auth")["data"]
    documents = admin.json("server", "add", web.name, "--group", group.name, "--print")["documents"]
    assert leader_of(admin).ask("GET", "sys/auth")["data"] == before
    folder = web.settings.parent
    for document in documents:
        (folder / document["name"]).write_text(document["content"].replace("/etc/kms-pkcs11", str(folder)))
    (folder / "ca.pem").symlink_to(admin.node.ca_file)
    variables = admin.variables | {"BAO_ADDR": leader_of(admin).url}
    env = clean_environment(**variables, PATH=f"{PROGRAM.parent}:/usr/bin:/bin", HOME=str(tmp_path))
    run("sh", "-e", "roles.sh", cwd=folder, env=env)
    refusal = web.adopt(code=1)
    assert f"{group.name}/" in refusal and "--api-key-file" in refusal
    web.adopt("--api-key-file", folder / "setup-key")
    (site,) = json.loads(admin("site", "list", "--json"))
    assert web.uses_kms() and (site["key"], site["group"]) == (KEY, group.name)
    assert "has not created it" in admin("server", "add", web.name, "--group", group.name, code=1)
    assert admin.json("server", "list", web.name)[0]["hosts"]
    advice = re.search("`(bao .*)`", admin("server", "remove", web.name, "--yes", code=1))[1]
    run("sh", "-ec", advice, env=env)
    admin("server", "remove", web.name, "--yes")
    assert web.name not in admin("server", "list") + admin("status", "--slot=openbao")


@both
def test_a_final_deletion_needs_every_servers_report(group, admin, web):
    node = admin.node = leader_of(admin)

    def refused(cause: str):
        for command in (("site", "remove", HOST), ("key", "delete", KEY)):
            output = admin(*command, "--yes", code=1)
            assert cause in output and ("--force" in output) == ("these servers" not in cause)

    refused("these servers still use")
    web.adopt("--undo")
    admin("server", "add", other := f"{web.name}-2", "--group", group.name)
    refused(f"{other} has never reported")
    node.ask("DELETE", f"kms-reports/{group.name}/kms-server-{other}")
    refused(f"{other} sends no reports")
    admin("server", "remove", other, "--yes")
    whole = admin.token
    admin.token = node.token_for(admin.policy.splitlines()[-1])
    refused("may still use")
    admin("key", "generate", "no-site", "--type=ec")
    admin("key", "delete", "no-site", "--yes")
    admin.token = whole
    assert "Removed" in admin("site", "remove", HOST, "--yes")


def test_a_removed_sites_name_serves_again(group, admin):
    admin.node = leader_of(admin)
    web = group.add_certbot_server()
    group.set_up_renewer()
    group.balance()
    group.join(web)
    file, served = web.root / "kms/shop-example-com.pem", []
    for _ in range(2):
        admin("site", "add", SHOP, "--wait=1s", code=3)
        group.sync()
        group.admin("site", "add", SHOP, group.state)
        web.add_site(SHOP, (file, file))
        web("sync")
        served.append(web.served(SHOP).public_key())
        (web.root / "sites" / SHOP).unlink()
        web("sync")
        admin("site", "remove", SHOP, "--yes")
        assert "the administrator has removed" in web("sync") and not file.exists()
        assert SHOP not in group.admin("renewer", "run", group.state) + admin("site", "list") + web("status")
    assert served[0] != served[1]


def test_a_server_gets_all_nodes_or_a_warning(admin, cluster):
    add = ("server", "add", f"{admin.group}-web", "--group", admin.group)
    admin.node = cluster.leader()
    assert "warning" not in admin(*add)
    former = admin.node
    former.kill9()
    try:
        admin.node = cluster.leader()
        wait_until(lambda: len(admin.node.send("GET", "sys/ha-status")[1].get("nodes", [])) == 2, "the new list")
        assert "only 2 of its 3 nodes" in admin(*add)
    finally:
        former.start()
        cluster.wait_until_whole()
    admin.node.ask("POST", "sys/namespaces/team")
    admin.node.ask("PUT", "team/sys/policies/acl/admin", {"policy": admin.policy})
    admin.token = admin.node.ask("POST", "team/auth/token/create", {"policies": ["admin"]})["auth"]["client_token"]
    output = admin(*add, BAO_NAMESPACE="team")
    assert "--server-endpoint" in output and f"endpoints: {admin.node.url}." in output
    assert "warning" not in admin(*add, *(f"--server-endpoint={n.url}" for n in cluster.nodes), BAO_NAMESPACE="team")


@both
def test_an_imported_key_with_a_sites_name_gets_no_csr(group, admin, tmp_path):
    group.set_up_renewer()
    key, request = tmp_path / "planted.key", tmp_path / "shop.csr"
    run("openssl", "genpkey", "-algorithm", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
    admin("key", "import", "shop-example-com", "--file", key)
    for options in (("--csr", request), (group.state,)):
        assert "was imported" in group.admin("site", "add", SHOP, *options, code=1) and not request.exists()
    group.admin("site", "add", SHOP, "--csr", request, "--key=shop-example-com")
    assert "was imported" in admin("cert", "request", "--site", SHOP, code=1)
    assert "was imported" in group.admin("site", "add", SHOP, "--csr", request, code=1)


def test_one_server_renews_and_then_hands_over(group, admin):
    web = group.add_certbot_server()
    group.balance()
    output = web.adopt(web.enroll("--group", group.name), *web.options)
    adopted = web.served()
    admin(*shlex.split(re.search(r"kmsctl (key rotate .*)", output)[1]))
    web("sync")
    rotated = web.served()
    assert rotated.public_key() != adopted.public_key()
    deploy = ("agent", "deploy", KEY, "--output", web.folder / "other.pem", "--test-command=true")
    refusal = run(web.binaries.kmsctl, *deploy, "--reload-command=true", env=web.env, check=False)
    assert refusal.returncode != 0 and web.name in output_of(refusal) and not (web.folder / "other.pem").exists()
    token = ("pkcs11-tool", "--module", web.binaries.module, "--login", "--pin=configured", "--list-objects")
    objects = output_of(run(*token, env=web.env))
    assert "Private Key" in objects and objects.count("Certificate Object") == objects.count(" issuer ")
    group.set_up_renewer("--sync-wait=0s")
    with web.traffic():
        assert "an imported key" not in group.join(web)
        assert web.served() == rotated
        group.renew()
        assert group.sync() != rotated


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_a_fallback_and_a_move_from_kmsd(binaries, nginx_module, backend, admin, pebble, tmp_path):
    kmsd = backend.server
    with ServerGroup(binaries, nginx_module, backend, tmp_path, pebble) as group:
        group.name = admin.group
        group.trust |= admin.variables
        web = group.add_certbot_server()
        # The new master process gets only these variables.
        names = ("KMS_PKCS11_CONF", "OPENSSL_MODULES", "KMS_PKCS11_MODULE")
        web.nginx.configuration.write_text(web.nginx.configuration.read_text() + "".join(f"env {n};" for n in names))
        web.nginx.reload()
        group.set_up_renewer()
        group.balance()
        group.join(web)
        new = tmp_path / "cluster.kms"
        group.admin("server", "add", web.name, "--group", group.name, "--slot=openbao", "--output", new)
        before = web.snapshot()
        assert "--move" in web.adopt(new, code=2)
        assert "key copy" in web.adopt(new, "--move", code=5)
        assert "uses already" in web.adopt(web.file, "--fallback", code=2)

        takeover = (
            "renewer",
            "setup",
            f"--group={group.name}",
            group.state,
            "--no-timer",
            "--slot=openbao",
            "--replace",
        )
        assert "--slot openbao" in group.admin("server", "list")

        def copy():
            run(binaries.kmsd, "allow-export", "--data", kmsd.data, "--group", group.name)
            group.admin("key", "copy", "--group", group.name, "--to", "openbao")

        copy()
        assert "no renewer" in web.adopt(new, "--move", code=1) and web.snapshot() == before
        with web.traffic():
            web.adopt(new, "--fallback")
            assert not json.loads(web.adopt(new, "--fallback", "--json"))["changed"]
            kmsd.stop()
            signed = admin.signatures()
            web.served()
            assert admin.signatures() > signed
            kmsd.start()
            web("sync")
            spare = group.admin("status", "--json", group.state)
            assert "the second KMS was ready" in spare

            group.admin("site", "rotate", HOST, group.state, "--group", group.name)
            assert "fallback" in web("sync", code=5)
            assert "key copy" in group.admin(*takeover, code=1)
            copy()
            rotated = group.sync()

            group.admin(*takeover, "--sync-wait=0s")
            assert "add serial_number = " in web.adopt(new, "--move")
            assert "[[slot]]" not in web.settings.read_text() and web.served() == rotated
            kmsd.stop()
            try:
                admin("renewer", "run", group.state, "--site", HOST, "--force", **group.trust)
                assert group.sync() != rotated and web.doctor().returncode == 0
            finally:
                kmsd.start()


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_a_copy_refuses_a_version_of_another_type(binaries, nginx_module, backend, admin, pebble, tmp_path):
    with ServerGroup(binaries, nginx_module, backend, tmp_path, pebble) as group:
        group.name = admin.group
        group.trust |= admin.variables
        web = group.add_server()
        web.add_site()
        web.start()
        group.join(web)
        allow = (binaries.kmsd, "allow-export", "--data", backend.server.data, "--group", group.name)
        copy = ("key", "copy", "--group", group.name, "--to", "openbao")
        run(*allow)
        group.admin(*copy)
        key = web.sites()[0]["key"]
        group.admin("site", "rotate", key, "--group", group.name, "--key-type=P-384", "--csr", tmp_path / "csr")
        run(*allow)
        assert "cannot change its type" in group.admin(*copy, code=1)


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_a_failed_move_leaves_the_old_master(binaries, nginx_module, backend, admin, pebble, tmp_path):
    """Without `env` lines, the new master process finds neither the provider nor the settings."""
    with ServerGroup(binaries, nginx_module, backend, tmp_path, pebble) as group:
        group.name = admin.group
        group.trust |= admin.variables
        web = group.add_server()
        web.add_site()
        web.start()
        group.join(web)
        run(binaries.kmsd, "allow-export", "--data", backend.server.data, "--group", group.name)
        group.admin("key", "copy", "--group", group.name, "--to", "openbao")
        group.admin("server", "add", web.name, "--group", group.name, "--slot=openbao", "--output", web.file)
        before, master = web.snapshot(), web.nginx.master()
        with web.traffic():
            assert "as before" in web.adopt(web.file, "--move", code=3)
        assert (web.snapshot(), web.nginx.master()) == (before, master) and web.uses_kms()
        assert web.status()["state"] in ("ok", "unscheduled"), output_of(web.doctor())


def test_the_administrator_uses_another_node_than_the_renewer(group, admin, cluster):
    """The renewer's session stores the chain at the leader, and the administrator's standby gets it later."""
    web = group.add_certbot_server()
    admin.node = cluster.leader()
    group.set_up_renewer()
    group.balance()
    group.join(web)
    admin.node = cluster.follower()
    for _ in range(3):
        old = web.served()
        group.admin("site", "rotate", HOST, group.state)
        assert group.sync().public_key() != old.public_key()


def test_an_election_is_no_failure_but_a_node_that_stays_dead_is(group, admin, cluster):
    web = group.add_certbot_server()
    group.set_up_renewer()
    group.join(web)
    dead = cluster.leader()
    dead.kill9()
    try:
        assert web("sync") == ""
        run(*web.command("sync"), env=web.env | {"BAO_ADDR": dead.url})
        assert re.search(f"failover +warning .*{dead.url}", group.admin("status", group.state))
        file = web.root / "nginx.pid.kms-sync"
        record = json.loads(file.read_text())
        record["run"]["outageStarts"][dead.url] -= 6 * 3600 + 1
        file.write_text(json.dumps(record))
        web("sync")
        assert re.search(f"failover +failure .*{dead.url}", group.admin("status", group.state, code=2))
    finally:
        dead.start()
        cluster.wait_until_whole()
    wait_until(lambda: web("sync") == "" and "failover  ok" in output_of(admin.run_kmsctl("status", check=False)), "ok")
