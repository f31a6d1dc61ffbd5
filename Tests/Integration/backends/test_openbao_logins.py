"""The auth methods of OpenBao and Vault, their agents, and what happens when a token stops working."""

import base64
import json
import tempfile
import time
import tomllib
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path

import pytest
from any_backend import TRANSIT_PARAMS, environment, make_backend
from backend_openbao import public_key_file

import cryptoki as ck
from clients.tls_client import both_versions, handshakes
from kmsd_checks.verification import verify_message
from module_host import PRIVATE, ModuleHost
from nginx import Nginx
from pages import code_block
from processes import as_root, clean_environment, free_port, is_listening, output_of, run, wait_until
from samples import render_openssl_cnf
from services.jwt_issuer import AUDIENCE, SUBJECT, Issuer, TokenReview
from services.recording_server import RecordingServer

pytestmark = pytest.mark.slow

INVALID = "the token has expired, was revoked or is wrong"
KEY = "www-example-com"
ROLE = {"token_policies": "kms-pkcs11", "token_no_default_policy": True, "token_ttl": "1h"}
ISSUER = Issuer()
FORTANIX_KEY = base64.b64encode(b"0f9d3fbc-4a5c-4b7b-9f0e-2f6f7f1d3c11:secret").decode()


@pytest.fixture(scope="module", params=TRANSIT_PARAMS)
def bao(request, binaries, tmp_path_factory):
    backend = make_backend(request.param, binaries, tmp_path_factory.mktemp(request.param) / "kms")
    backend.start()
    try:
        backend.make_key("p256", KEY)
        ask = backend.server.ask
        ask("POST", "sys/auth/ci/jwt", {"type": "jwt"})
        ask("POST", "auth/ci/jwt/config", {"jwt_validation_pubkeys": [ISSUER.public_key], "default_role": "www"})
        bounds = {"role_type": "jwt", "user_claim": "sub", "bound_subject": SUBJECT, "bound_audiences": AUDIENCE}
        ask("POST", "auth/ci/jwt/role/www", ROLE | bounds)
        yield backend
    finally:
        backend.stop()


@pytest.fixture
def shared():
    """A directory that NGINX's workers can enter."""
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.fixture
def doctor(binaries):
    """The exit code, and the states and text of the step `authentication`."""

    def diagnose(env, *wrapper):
        result = run(*wrapper, binaries.kmsctl, "doctor", "--json", "--key", KEY, env=env, check=False)
        steps = [step for step in json.loads(result.stdout)["steps"] if step["step"] == "authentication"]
        text = " ".join(f"{step['detail']} {step.get('remedy')}" for step in steps)
        return result.returncode, [step["state"] for step in steps], text

    return diagnose


@pytest.fixture
def program(binaries, tmp_path):
    """A program that has logged in, and the handle of the key."""

    @contextmanager
    def start(env, pin=None):
        with ModuleHost(binaries.module, env, tmp_path / "host.log") as host:
            host.login(pin=pin)
            (key,) = host.find(label=KEY, kind=PRIVATE)
            yield host, key

    return start


@pytest.fixture
def site(binaries, bao, authority, tmp_path):
    """NGINX without a PIN, and a function that counts the failures of 8 handshakes."""

    @contextmanager
    def start(env):
        openssl_cnf = render_openssl_cnf(tmp_path / "openssl.cnf", binaries.module, pin="none")
        openssl_cnf.write_text(openssl_cnf.read_text().replace("PIN=none\n", ""))
        nginx = Nginx(tmp_path / "nginx", env | {"OPENSSL_CONF": str(openssl_cnf)})
        certificate = authority.issue(public_key_file(bao.server, KEY), tmp_path.name)
        nginx.configure(ec=(f"engine:pkcs11:label_{KEY}", certificate))
        contexts = both_versions(authority.certificate)
        nginx.start()
        try:
            yield nginx, lambda: sum(bool(visit.error) for visit in handshakes(8, nginx.port, contexts))
        finally:
            nginx.stop()

    return start


def new_token(bao, **options) -> str:
    return bao.server.ask("POST", "auth/token/create", {"policies": ["kms-pkcs11"]} | options)["auth"]["client_token"]


def revoke(bao, mount: str):
    bao.server.ask("POST", f"sys/leases/revoke-prefix/auth/{mount}", {"sync": True})


def write(path: Path, text: str, mode: int = 0o600) -> Path:
    path.write_text(text)
    path.chmod(mode)
    return path


def jwt_environment(bao, folder: Path, file: Path) -> dict[str, str]:
    return environment(bao, folder, auth="jwt", auth_mount="ci/jwt", jwt_file=str(file))


# Tokens


def test_a_role_logs_in_again(bao, program, tmp_path):
    with program(environment(bao, tmp_path), bao.pin) as (host, key):
        revoke(bao, "approle")
        before = bao.server.requests("auth/approle/login")
        host.sign(key=key)
        assert bao.server.requests("auth/approle/login") == before + 1 and host.log() == ""


def test_a_role_whose_tokens_have_few_uses(bao, program, doctor, tmp_path):
    ask = bao.server.ask
    ask("POST", "auth/approle/role/few", ROLE | {"token_num_uses": 3})
    role_id = ask("GET", "auth/approle/role/few/role-id")["data"]["role_id"]
    secret_id = ask("POST", "auth/approle/role/few/secret-id")["data"]["secret_id"]
    env = environment(bao, tmp_path, api_key=f"{role_id}:{secret_id}")
    with program(env) as (host, key):
        assert len({host.sign(key=key) for _ in range(8)}) == 8
    code, states, text = doctor(env)
    assert (code, states) == (0, ["ok", "warning"]) and "only 3 requests (token_num_uses)" in text


@pytest.mark.parametrize("token", ["hvs.nonsense", "s.no.namespace", ISSUER.issue()], ids=["plain", "dots", "jwt"])
def test_a_wrong_token_is_refused(binaries, bao, tmp_path, token):
    with ModuleHost(binaries.module, environment(bao, tmp_path, auth="token"), tmp_path / "host.log") as host:
        with pytest.raises(ck.Refused, match="CKR_PIN_INCORRECT"):
            host.login(pin=token)
        assert (INVALID in host.log() or "is a JWT" in host.log()) and token not in host.log()


def test_a_revoked_token_is_reported_and_replaced(bao, program, doctor, tmp_path):
    token = new_token(bao)
    env = environment(bao, tmp_path, auth="token", api_key=f"file:{write(tmp_path / 'token', token)}")
    with program(env) as (host, key):
        bao.server.ask("POST", "auth/token/revoke", {"token": token})
        for count in (1, 2):
            with pytest.raises(ck.Refused, match="CKR_USER_NOT_LOGGED_IN"):
                host.sign(key=key)
            assert host.log().count(INVALID) == count
        code, states, text = doctor(env)
        assert code != 0 and states == ["failed"] and INVALID in text and token not in text + host.log()
        write(tmp_path / "token", new_token(bao))
        host.sign(key=key)


@pytest.mark.soak
def test_an_idle_program_reports_its_expired_token(bao, program, tmp_path):
    token = new_token(bao, ttl="1h")
    with program(environment(bao, tmp_path, auth="token"), token) as (host, key):
        bao.server.ask("POST", "auth/token/renew", {"token": token, "increment": "1s"})
        lookup = ("GET", "auth/token/lookup-self", None, token)
        wait_until(lambda: bao.server.send(*lookup)[0] == 403, "the token's expiry", interval=0.2)
        with pytest.raises(ck.Refused, match="CKR_USER_NOT_LOGGED_IN"):
            host.sign(key=key)
        assert INVALID in host.log()


def test_doctor_shows_the_limits_of_a_token(bao, doctor, tmp_path):
    def diagnose(token):
        return doctor(environment(bao, tmp_path, auth="token", api_key=token))

    began = time.time()
    code, states, text = diagnose(new_token(bao, ttl="1h", num_uses=100))
    assert (code, states) == (0, ["ok", "warning"]) and "99 uses left" in text and "maximum TTL" in text
    expiry = datetime.fromisoformat(text.partition("expires at ")[2][:20]).timestamp()
    assert began - 3 <= expiry - 3600 <= time.time() + 3
    assert "idle" in (text := diagnose(new_token(bao, period="1h"))[2]) and "maximum TTL" not in text
    assert diagnose(bao.server.root)[:2] == (0, ["ok"])
    assert "denies lookup-self" in diagnose(new_token(bao, policies=["none"], no_default_policy=True))[2]


def test_a_password_with_an_equals_sign_in_a_file(bao, program, tmp_path):
    bao.server.ask("POST", "sys/auth/userpass", {"type": "userpass"})
    bao.server.ask("POST", "auth/userpass/users/anna", ROLE | {"password": 'a="b'})
    file = write(tmp_path / "credential", 'anna:a="b\n')
    with program(environment(bao, tmp_path, auth="userpass"), f"file:{file}") as (host, key):
        host.sign(key=key)


@pytest.mark.parametrize("password", ["two  words", 'a = "b c" d', "ends with: colon"])
def test_a_password_with_spaces(bao, program, tmp_path, password):
    bao.server.ask("POST", f"sys/auth/{tmp_path.name}", {"type": "userpass"})
    bao.server.ask("POST", f"auth/{tmp_path.name}/users/anna", ROLE | {"password": password})
    file = write(tmp_path / "credential", f"anna:{password} \r\n")
    env = environment(bao, tmp_path, auth="userpass", auth_mount=tmp_path.name) | {"LOGIN": f"anna:{password}"}
    for pin in (f"file:{file}", "env:LOGIN", f"anna:{password}"):
        with program(env, pin) as (host, key):
            host.sign(key=key)


# JWT and Kubernetes


def test_workers_read_the_jwt_for_each_login(bao, site, doctor, shared, tmp_path):
    file = write(shared / "jwt", ISSUER.issue() + "\n", 0o644)
    env = jwt_environment(bao, tmp_path, file)
    assert doctor(env)[:2] == (0, ["ok"])
    with site(env) as (nginx, failures):
        assert failures() == 0
        write(file, expired := ISSUER.issue(-3600), 0o644)
        revoke(bao, "ci/jwt")
        assert failures() == 8 and "expired" in nginx.error_log() and expired not in nginx.error_log()
        code, states, text = doctor(env)
        assert code != 0 and states == ["failed"] and "is expired" in text
        write(file, ISSUER.issue(), 0o644)
        wait_until(lambda: failures() == 0, "a login with the new JWT")


def test_workers_that_cannot_read_the_jwt_use_the_masters(bao, site, doctor, shared, tmp_path):
    env = jwt_environment(bao, tmp_path, write(shared / "jwt", ISSUER.issue()))
    assert "only its owner can read" in doctor(env, *as_root(), "env", *map("=".join, env.items()))[2]
    with site(env) as (nginx, failures):
        revoke(bao, "ci/jwt")
        assert failures() == 0 and "cannot read JWT file" in nginx.error_log()


def test_a_jwt_as_the_pin(bao, program, tmp_path):
    env = environment(bao, tmp_path, auth="jwt", auth_mount="ci/jwt", auth_role="www")
    with program(env, ISSUER.issue()) as (host, key):
        host.sign(key=key)
        host.logout()
        with pytest.raises(ck.Refused, match="CKR_PIN_INCORRECT"):
            host.login(pin=Issuer().issue())


def test_kubernetes(bao, program, doctor, tmp_path):
    ask, file = bao.server.ask, tmp_path / "token"
    settings = tomllib.loads(code_block("openbao.md", "auth_role ="))
    with TokenReview() as api:
        ask("POST", "sys/auth/kubernetes", {"type": "kubernetes"})
        cluster = {"kubernetes_host": api.url, "kubernetes_ca_cert": bao.server.ca_file.read_text()}
        ask("POST", "auth/kubernetes/config", cluster | {"disable_local_ca_jwt": True})
        role = {"bound_service_account_names": "www", "bound_service_account_namespaces": "web"}
        ask("POST", "auth/kubernetes/role/www", role | {"token_policies": "kms-pkcs11", "token_ttl": "1h"})

        api.valid = write(file, ISSUER.issue(), 0o644).read_text()
        with program(environment(bao, tmp_path, **settings, jwt_file="token")) as (host, key):
            api.valid = write(file, ISSUER.issue(), 0o644).read_text()
            revoke(bao, "kubernetes")
            host.sign(key=key)
            assert len(api.received) == 2 and host.log() == ""

        # An empty /var/run in a mount namespace hides the token of a pod in which the tests may run.
        def in_pod(script: str):
            env = environment(bao, tmp_path, **settings)
            shell = ["unshare", "--mount", "sh", "-ec", f'mount -t tmpfs pod /var/run; {script}; exec "$@"', "sh"]
            return doctor(env, *as_root(), "env", *map("=".join, env.items()), *shell)

        default = "/var/run/secrets/kubernetes.io/serviceaccount/token"
        assert in_pod(f"install -D -m 644 {file} {default}")[:2] == (0, ["ok"])
        assert f"cannot read JWT file {default}" in in_pod("true")[2]
        api.valid = "none"
        _, states, text = in_pod(f"install -D -m 644 {file} {default}")
        assert states == ["failed"] and "Check auth_role" in text


# Agents


@pytest.fixture
def agent(bao, shared, tmp_path):
    """The agent of the page, not started; a function that adapts the page's text; the listener's port."""
    port = free_port()
    values = {
        "https://bao.example.com:8200": bao.server.url, "/etc/kms-pkcs11/ca.pem": bao.server.ca_file,
        "/etc/bao": tmp_path, "/run/bao": shared / "bao", "127.0.0.1:8100": f"127.0.0.1:{port}",
    }  # fmt: skip

    def page(word: str) -> str:
        text = code_block("openbao.md", word)
        for old, new in values.items():
            text = text.replace(old, str(new))
        return text

    for name, value in zip(("role-id", "secret-id"), bao.pin.split(":")):
        write(tmp_path / name, value)
    service = bao.server.program(tmp_path, "agent", "-config=agent.hcl")
    yield service, page, port
    service.stop()


@pytest.mark.parametrize("has_group", [True, False], ids=["group", "no-group"])
def test_an_agents_token_file(bao, agent, site, shared, tmp_path, has_group):
    service, page, _ = agent
    write(tmp_path / "agent.hcl", page("auto_auth {") if has_group else page("auto_auth {").replace("= 33", "= 0"))
    run(*page("install -d").split())
    file = shared / "bao/token"
    service.start()
    first = wait_until(lambda: file.exists() and file.read_text(), "the agent's login")
    with site(environment(bao, tmp_path, **tomllib.loads(page("file:/run/bao/token")))) as (nginx, failures):
        assert failures() == 0
        service.stop()
        service.start()
        wait_until(lambda: file.read_text() != first, "the agent's next login")
        bao.server.ask("POST", "auth/token/revoke", {"token": first})
        assert failures() == (0 if has_group else 8)
        assert has_group or (INVALID in nginx.error_log() and "cannot get a new one" in nginx.error_log())


def test_an_agents_listener(binaries, bao, agent, site, doctor, tmp_path):
    service, page, port = agent
    start, _, sink = page("auto_auth {").partition('  sink "file"')
    write(tmp_path / "agent.hcl", start + sink.partition("\n  }\n")[2] + page("api_proxy {"))
    service.start()
    wait_until(lambda: is_listening(port), "the agent's start")
    with RecordingServer(None) as proxy:
        env = environment(bao, tmp_path, **tomllib.loads(page('auth = "agent"')), tls_server_name="bao.example.com")
        env |= {name: proxy.url for name in ("http_proxy", "https_proxy", "all_proxy")}
        wait_until(lambda: doctor(env)[:2] == (0, ["ok"]), "the agent's login")
        for words in ([], ["--endpoint", f"http://127.0.0.1:{port}"]):
            assert KEY in output_of(run(binaries.kmsctl, "key", "list", *words, env=env))
        with site(env) as (_, failures):
            assert failures() == 0
        # No other kind of KMS gets a request without TLS.
        words = ["--endpoint", proxy.url, "--api-key-file", write(tmp_path / "api-key", FORTANIX_KEY)]
        refused = run(binaries.kmsctl, "key", "list", *words, env=env, check=False)
        assert "use https://" in output_of(refused) and proxy.received == []
    _, states, text = doctor(environment(bao, tmp_path, auth="agent"))
    assert states == ["failed"] and "use_auto_auth_token" in text


# Policies, variables and standbys


@pytest.fixture
def one_key_token(bao):
    bao.server.ask("POST", "sys/policies/acl/one", {"policy": code_block("openbao.md", "transit/sign/www-example-com")})
    bao.make_key("p256", "other")
    return new_token(bao, policies=["one"], no_default_policy=True)


def test_a_key_reference_needs_a_policy_for_one_key(binaries, bao, one_key_token, tmp_path):
    env = environment(bao, tmp_path, auth="token", api_key=one_key_token)
    before = bao.server.denials()
    file, signature = tmp_path / "www.key", tmp_path / "signature"
    run(binaries.kmsctl, "key", "reference", KEY, "--output", file, env=env)
    providers = ["-provider", "default", "-provider", binaries.module.with_name("libkms_openssl.so")]
    run("openssl", "dgst", *providers, "-sha256", "-sign", file, "-out", signature, file, env=env)
    verify_message(public_key_file(bao.server, KEY), "sha256", file, signature)
    assert bao.server.denials() == before
    assert run(binaries.kmsctl, "key", "show", "other", env=env, check=False).returncode != 0
    assert set(bao.server.denials()[len(before) :]) == {"transit/keys/other"}


def test_named_keys_need_a_policy_for_one_key(bao, one_key_token, site, doctor, tmp_path):
    keys = tomllib.loads(code_block("openbao.md", "keys ="))
    env = environment(bao, tmp_path, auth="token", api_key=one_key_token, **keys)
    before = bao.server.denials()
    with site(env) as (_, failures):
        assert failures() == 0
    assert doctor(env)[0] == 0 and bao.server.denials() == before


# Only Vault Enterprise has namespaces.
@pytest.mark.parametrize("bao", ["openbao"], indirect=True)
def test_the_variables_of_the_cli(binaries, bao, tmp_path):
    server = bao.server
    server.ask("POST", "sys/namespaces/team", {})
    server.ask("POST", "team/sys/mounts/transit", {"type": "transit"})
    server.ask("POST", "team/transit/keys/of-the-team", {"type": "ecdsa-p256"})
    env = {"KMS_PKCS11_CONF": str(write(tmp_path / "only.conf", 'backend = "openbao"\n'))}
    env |= {"VAULT_ADDR": server.url, "VAULT_TOKEN": server.root, "VAULT_NAMESPACE": "team/", "VAULT_CACERT": "ca.pem"}
    listing = output_of(run(binaries.kmsctl, "key", "list", env=clean_environment(**env), cwd=server.folder))
    assert "of-the-team" in listing and KEY not in listing


class Standby(RecordingServer):
    """Responds as a performance standby of Vault Enterprise that learns of the token with the second request."""

    def response(self, path):
        if len(self.received) == 1:
            return 412, {"errors": ["required index state not present"]}
        return 200, {"data": {"ttl": 0}}


def test_a_standby_that_lags_is_asked_again(binaries, tmp_path):
    with Standby(None) as standby:
        configuration = write(tmp_path / "only.conf", f'backend = "openbao"\napi_endpoint = "{standby.url}"\n')
        env = clean_environment(KMS_PKCS11_CONF=str(configuration))
        with ModuleHost(binaries.module, env, tmp_path / "host.log") as host:
            host.login(pin="hvs.new")
        assert ["X-Vault-Request: true" in request.text for request in standby.received] == [True, True]
