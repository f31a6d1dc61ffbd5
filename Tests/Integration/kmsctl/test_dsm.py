"""kmsctl at Fortanix DSM, which the strict proxy emulates. `make dsm-tests` runs the other tests through it, too."""

import json
import shlex
import time

import pytest

from interface import commands
from kms import P256_KEY
from module_host import ModuleHost
from pages import page_file, rows
from processes import run
from services.dsm_api import Violation, published_api
from services.dsm_proxy import CHOSEN_PASSWORD, KMSD_ONLY_COMMANDS, DSMProxy, is_use_of

pytestmark = pytest.mark.slow

# Every command and option that decides what is sent, in an order in which each succeeds.
TOUR = """
login --user admin@localhost --password-file {admin_password} --account Test --code-file {password}
group create shop --description d
group create other --if-not-exists
group list
group update shop --description e --no-approval
user create invited@x --role member --group shop=auditor
user create with-password@x --password-file {password}
user list
user reset-totp invited@x
user require-totp --off
user update invited@x --role member --group shop=administrator --group other=auditor --disable-login
user update invited@x --remove-group other --enable-login
password --user invited@x --password-file {password}
password --current-password-file {admin_password} --password-file {admin_password}
app create till --group shop=SIGN --description d
app create till --group shop=SIGN --if-not-exists --settings {folder}/till.conf
app list
server add web1 --group sites --output {folder}/web1.kms --valid-for 2h --server-endpoint https://kms.example.com
server add till --reuse-app --output {folder}/till.kms
server add web2 --group sites --settings {folder}/web2.conf
server list
server remove web1 --yes
server remove web1 --yes --if-exists
app update till --group other=SIGN --default-group other --address 10.0.0.0/8 --description e --disable-login
app update till --group other=ALL --remove-group shop --address any --enable-login
app show-key till --output {folder}/api-key
app reset-key till --keep-old 1h --output {folder}/api-key
app reset-key till --settings {folder}/till.conf
app show-key till --settings {folder}/till.conf
key generate a --type rsa --size 2048 --operations SIGN,DECRYPT --exportable --manageable --group shop
key generate b --type ec --curve P-384 --group shop --id 01 --description d --if-not-exists
key import c --file {folder}/ca.pfx --passphrase-file {password} --cert-name c-cert --group shop --id 02 --description d
key import d --type aes --hex --file {folder}/hex --operations ENCRYPT --exportable --manageable --group shop
key generate pss --type rsa --padding pss --group shop
key import pkcs1 --file {folder}/rsa.pem --padding pkcs1 --group shop --if-not-exists
key import e --type hmac --no-hex --file {folder}/hex --group shop
cert import f --file {folder}/ca.pfx --passphrase-file {password} --manageable --group shop --id 02 --description d
cert import f --file {folder}/ca.pem --replace --allow-downgrade --without-key --state {folder}
cert import c --file {folder}/ca.pem --replace --chain-file {folder}/chain.crt
cert request p256-key --domain a.example --output {folder}/csr --api-key-file {api_key}
site list --group shop --state none
status --quiet --state none
key disable a --yes --all-versions
key enable a --all-versions
key update a --no-export --yes
key update pss --manageable
key update pss --add-operations DECRYPT
key rotate a --yes
key revoke d --compromised --force --yes --all-versions
key list --group shop --all
key show a --public-key
key reference a --output {folder}/reference
key delete a --after 7d --yes
key restore a --all-versions
key delete a --yes --all-versions --force --now
plugin install x509-ca --name second-ca --group web --description d
plugin list
plugin invoke ca --input {folder}/input
plugin delete ca --yes
audit --limit 5 --object b --severity INFO --action ADMINISTRATIVE --since 1h --until 2100-01-01
audit --app till --summary
audit --no-routine
group update other --approver admin@localhost --approver invited@x --required 1
approval request PATCH /sys/v1/groups/{other} --body {folder}/no-policy --description d
approval list --status pending
approval show {request}
approval deny {request}
approval request PATCH /sys/v1/groups/{other} --body-json '{{"approval_policy":{{}}}}'
approval approve {request}
approval result {request} --output {folder}/result
app delete till --yes
user delete invited@x --yes
group delete other --yes
doctor --key p256-key --api-key-file {api_key}
logout
"""
# The agents and `audit --follow` run until they are stopped; `make dsm-tests` has their tests. The others send nothing.
ELSEWHERE = ("agent", "audit --follow", "config", "help", "doctor --nginx-conf", "doctor --key-file")
# These need a CA or a second KMS. The tests in backends run them through the proxy.
ELSEWHERE += ("cert renew", "cert list", "cert export", "cert rollback", "cert revoke", "key copy", "nginx")
# These send what `nginx adopt` and `nginx sync` do.
ELSEWHERE += ("service",)
# These need a CA too. sites/fleet runs them through the proxy.
ELSEWHERE += ("renewer", "site add", "site renew", "site rotate", "site remove")
# test_dsm_permissions.py runs these through the proxy.
ELSEWHERE += ("ca",)
# This one finds its site as `site renew` does, and then asks only the CA.
ELSEWHERE += ("site caa",)
# These only select the key.
ELSEWHERE += tuple(f"cert {verb} {option}" for verb in ("import", "request") for option in ("--site", "--nginx-conf"))
# backends/test_full_doctor.py has the provider that these need.
ELSEWHERE += ("doctor --full", "doctor --report", "doctor --scratch", "doctor --group")
# This contacts the web servers, and not the KMS.
ELSEWHERE += ("site list --connect", "status --nginx-conf")
# These run the operator's command after the same requests as `status`.
ELSEWHERE += ("status --alarm", "status --test-alarm")
# This is for the other KMSs, and sends nothing.
ELSEWHERE += ("server add --print",)
# This needs a terminal, and has its own test.
ELSEWHERE += ("login --enroll-totp",)
# DSM has the request but not its filter. test_key_commands.py expects the refusal.
ELSEWHERE += ("key list --deleted",)
# `key restore` is refused before this option matters.
ELSEWHERE += ("key restore --as",)
COMMON = {"--endpoint", "--ca-file", "--api-key-file", "--slot", "--timeout", "--json", "--version", "--help"}
REFUSAL = "only kmsd supports"


@pytest.fixture
def dsm(kms):
    with DSMProxy(kms) as proxy:
        yield proxy
    assert proxy.violations == []


@pytest.fixture
def at_dsm(kmsctl, kms, dsm):
    """kmsctl as the administrator."""
    kmsctl.environment["KMSCTL_ENDPOINT"] = dsm.url
    kmsctl.done("login", "--user", kms.admin, "--password-file", kms.password_file)
    return kmsctl


def test_the_tour_has_every_command_and_option(binaries):
    top = json.loads(run(binaries.kmsctl, "--experimental-dump-help").stdout)["command"]
    lines = [line.split() for line in TOUR.splitlines()]
    names = {line.removeprefix("kmsctl").removesuffix(" VALUE").strip() for line in commands(top)}
    missing = {
        name
        for name in names
        if name and not name.startswith(ELSEWHERE) and not any(is_use_of(name, line) for line in lines)
        if (last := name.split()[-1]) not in COMMON and not last.startswith("ARGUMENT") and len(last) > 2
    }
    assert missing == set()


def test_the_page_lists_the_commands_that_only_kmsd_supports(at_dsm, dsm, kms, tmp_path):
    """Every other command succeeds. The listed ones are refused, and would leave the published API."""
    files = {
        "password": "a long enough password",
        "hex": "ab" * 16,
        "no-policy": '{"approval_policy": {}}',
        "input": json.dumps(
            {"subject_dn": {"CN": "x"}, "subject_key": "b", "issuer_key": "c", "issuer_cert": "f", "cert_lifetime": 60}
        ),
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    key, certificate = tmp_path / "ca.key", tmp_path / "ca.pem"
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", "/CN=CA",
        "-keyout", key, "-out", certificate)  # fmt: skip
    run("openssl", "genrsa", "-out", tmp_path / "rsa.pem", "2048")
    run("openssl", "pkcs12", "-export", "-inkey", key, "-in", certificate, "-out", tmp_path / "ca.pfx",
        "-passout", f"file:{tmp_path}/password")  # fmt: skip
    values = {"folder": tmp_path, "password": tmp_path / "password", "admin_password": kms.password_file}
    values["api_key"] = kms.api_key_file
    refused = []
    for line in TOUR.strip().splitlines():
        arguments = shlex.split(line.format(**values))
        outcome = at_dsm(*arguments, "--json")
        assert dsm.violations == [], line
        if REFUSAL in outcome.err:
            assert outcome.code == 1 and outcome.error["remedy"]
            refused.append(arguments)
            dsm.reveals_kmsd = True
            assert at_dsm(*arguments).code == 1 and dsm.violations, line
            dsm.reveals_kmsd = False
            dsm.violations.clear()
            continue
        assert outcome.code == 0, f"{line}\n{outcome.all}"
        if line.startswith("group create"):
            values[arguments[2]] = outcome.json["group_id"]
        elif line.startswith("approval request"):
            values["request"] = outcome.json["request_id"]
        elif line.startswith("key list"):
            kms.run_kmsctl("login", "--user", kms.admin, "--password-file", kms.password_file)
            kms.run_kmsctl("plugin", "install", "x509-ca", "--name", "ca", "--group", "shop")
    listed = KMSD_ONLY_COMMANDS
    assert len(refused) == len(listed)
    assert {command for command in listed for arguments in refused if is_use_of(command, arguments)} == listed


def test_the_manual_lists_the_refused_commands():
    assert {row[0] for row in rows(page_file("dsm.md"), "only kmsd supports")} == KMSD_ONLY_COMMANDS


def test_enrollment_is_refused(at_dsm, kms):
    outcome = at_dsm("login", "--user", kms.admin, "--password-file", kms.password_file, "--enroll-totp")
    assert outcome.code == 1 and REFUSAL in outcome.err


def test_an_invited_user(at_dsm, kms, tmp_path):
    assert "must accept the invitation" in at_dsm.done("user", "create", "anna@x", "--group", "web=auditor").out
    assert at_dsm.done("user", "update", "anna@x", "--remove-group", "web", "--json").json["groups"] == []
    login = {"KMSCTL_PASSWORD": CHOSEN_PASSWORD, "KMSCTL_SESSION": tmp_path / "anna.json"}
    at_dsm.done("login", "--user", "anna@x", **login)


def test_a_policy_that_kmsd_does_not_have(at_dsm, dsm):
    quorum = {"quorum": {"n": 1, "members": [], "require_2fa": True}, "protect_permissions": ["SIGN"]}
    for policy, word in ((quorum, "needed"), ({"protect_manage_operations": True, "quorum": None}, "-"), ({}, "-")):
        dsm.rewrites["GET /sys/v1/groups"] = lambda groups: [groups[0] | {"approval_policy": policy}]
        assert at_dsm.done("group", "list").out.splitlines()[1].split()[2] == word
        assert at_dsm.done("group", "list", "--json").json[0]["approval_policy"] == policy


def test_a_server_is_not_begun_in_a_group_with_a_quorum(at_dsm, dsm, tmp_path):
    policy = {"approval_policy": {"quorum": {"n": 1, "members": []}}}
    dsm.rewrites["GET /sys/v1/groups"] = lambda groups: [group | policy for group in groups]
    refused = at_dsm("server", "add", "guarded", "--group", "web", "--output", tmp_path / "guarded.kms")
    assert refused.code == 1 and "quorum policy" in refused.err
    assert "guarded" not in at_dsm.done("app", "list").out


def test_new_groups_of_both_kinds(at_dsm):
    at_dsm.done("group", "create", "second")
    outcome = at_dsm("app", "create", "mixed", "--group", "web=ALL", "--group", "second=SIGN")
    assert outcome.code == 1 and REFUSAL in outcome.err and "kmsctl app update" in outcome.err
    assert "mixed" not in at_dsm.done("app", "list").out


@pytest.mark.parametrize("what, route", [("group", "groups"), ("app", "apps"), ("user", "users")])
def test_a_list_fails_at_a_page_without_a_new_id(at_dsm, dsm, kms, what, route):
    """The server ignores `start` and `offset`."""
    first = kms.user_session(kms.admin, kms.password).expect(200, "GET", f"/sys/v1/{route}").json()[0]
    page = [first | {f"{what}_id": f"id-{number}"} for number in range(1000)]
    dsm.rewrites[f"GET /sys/v1/{route}"] = lambda _: page
    outcome = at_dsm(what, "list")
    assert outcome.code != 0 and "repeats a page" in outcome.err


@pytest.mark.parametrize(
    "fields",
    [{"allowed_mfa_methods": [{"Fido2": {"challenge": {}}}]}, {"fido2_assertion_options": {}}, {"challenge": {}}],
)
def test_a_second_factor(kmsctl, kms, dsm, tmp_path, fields):
    dsm.rewrites["POST /sys/v1/session/auth"] = lambda login: login | fields
    outcome = kmsctl("login", "--user", kms.admin, "--password-file", kms.password_file, "--endpoint", dsm.url)
    assert outcome.code == 4 and "two-factor authentication" in outcome.err and "--api-key-file" in outcome.err
    assert not (tmp_path / "kmsctl" / "session.json").exists()


def test_an_unreadable_response_names_the_field(at_dsm, dsm, canary):
    dsm.rewrites["GET /sys/v1/apps"] = lambda apps: [apps[0] | {"enabled": canary}]
    outcome = at_dsm("app", "list")
    assert outcome.code == 1 and "enabled has the wrong type" in outcome.err and canary not in outcome.err


def test_keys_of_unknown_kinds(at_dsm, dsm, kms):
    """They are shown in the server's words. The module hides them, so they do not disturb libp11."""
    known = at_dsm.done("key", "show", P256_KEY, "--json").json
    strange = {"elliptic_curve": "NistP192", "state": "Frozen", "origin": "Elsewhere", "key_ops": ["MASKDECRYPT"]}
    template = {name: known[name] for name in ("obj_type", "pub_key", "group_id")}
    others = [template | strange | {"name": "p192", "kid": "g1"}, {"name": "lms", "kid": "g2", "obj_type": "LMS"}]
    dsm.rewrites["GET /crypto/v1/keys"] = lambda keys: keys and keys + others
    listed = {key["name"]: key for key in at_dsm.done("key", "list", "--json").json}
    assert strange.items() <= listed["p192"].items() and listed["lms"]["obj_type"] == "LMS"
    report = at_dsm.done("doctor", "--api-key-file", kms.api_key_file).all
    assert "engine finds no keys" not in report


def test_a_listing_ends_if_its_cursor_does_not_advance(at_dsm, dsm, kms):
    dsm.rewrites["GET /crypto/v1/keys"] = lambda keys: [*keys, {"name": "lms", "kid": "0", "obj_type": "LMS"}]
    assert P256_KEY in at_dsm.done("doctor", "--api-key-file", kms.api_key_file).all
    assert sum("&start=0" in request for request in dsm.requests) == 1


def test_requests_of_the_module_that_kmsd_rarely_causes(binaries, module_env, kms, dsm, tmp_path):
    """DSM may list certificates without their value, and a session that has been idle is refreshed."""
    dsm.rewrites["POST /sys/v1/session/auth"] = lambda login: login | {"expires_in": 1}
    dsm.rewrites["GET /crypto/v1/keys"] = lambda keys: [key | {"value": None} for key in keys]
    with ModuleHost(binaries.module, module_env | {"FORTANIX_API_ENDPOINT": dsm.url}, tmp_path / "log") as host:
        host.login(pin=kms.api_key)
        # Any request would end the idle time.
        time.sleep(1)
        assert host.find(label="p256-cert")
    assert {"POST /sys/v1/session/refresh", "POST /crypto/v1/keys/info?show_value=true"} <= set(dsm.requests)


@pytest.mark.parametrize(
    "line, body, reason",
    [
        ("GET /sys/v1/apps?sort=name", None, "parameter sort has no value name"),
        ("GET /sys/v1/groups?sort=name", None, "no parameter sort"),
        ("GET /sys/v1/apps?limit=many", None, "parameter limit is not of type int"),
        ("GET /sys/v1/approval_requests?offset=1000", None, "no parameter offset"),
        ("DELETE /sys/v1/users/1", None, "no such route"),
        ("POST /sys/v1/users", {"account_role": []}, "no field account_role"),
        ("PATCH /sys/v1/users/1", {"del_groups": ["1"]}, "del_groups is not of type"),
        ("POST /sys/v1/approval_requests/1/approve", None, "body is missing"),
        ("PATCH /sys/v1/groups/1", {"approval_policy": "remove"}, "approval_policy is not of type"),
        ("POST /crypto/v1/wrapkey", {"label": "AA=="}, "no field label"),
        ("POST /crypto/v1/sign", {"hash_alg": "SHA256"}, "lacks key"),
    ],
)
def test_the_proxy_refuses(line, body, reason):
    with pytest.raises(Violation, match=reason):
        published_api().check_request(*line.split(), json.dumps(body).encode() if body else b"")
