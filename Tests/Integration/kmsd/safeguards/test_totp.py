"""Two-factor authentication over the API, with kmsctl, and with kmsd's own commands."""

import base64
import http.client
import json
import re
import signal
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
import yaml

from clients.authenticator import Authenticator, scan
from kmsd_api import basic
from processes import run

pytestmark = pytest.mark.slow

AUTH = "/sys/v1/session/auth"
PUBLIC = {"/sys/v1/version", "/sys/v1/health", "/sys/v1/health/ready", f"{AUTH}/discover"}
RECOVERY_CODE = r"(?:[A-Z2-7]{4}-){3}[A-Z2-7]{4}"


class User:
    def __init__(self, kms, email="anna@example.com"):
        self.kms, self.email = kms, email
        body = {"user_email": email, "user_password": kms.password, "account_role": ["ACCOUNTADMINISTRATOR"]}
        self.id = kms.ask("POST", "/sys/v1/users", body)["user_id"]
        self.account = kms.ask("GET", "/sys/v1/accounts")[0]["acct_id"]
        self.basic = basic(f"{email}:{kms.password}")

    def post(self, path=AUTH, address="127.0.0.1", **body) -> tuple[int, str]:
        context = ssl.create_default_context(cafile=self.kms.ca_file)
        client = http.client.HTTPSConnection("127.0.0.1", self.kms.port, context=context, source_address=(address, 0))
        with closing(client):
            client.request("POST", path, json.dumps(body), {"Authorization": self.basic})
            response = client.getresponse()
            return response.status, response.read().decode()

    def log_in(self, **body) -> dict:
        session = self.kms.ask("POST", AUTH, body, self.basic)
        self.bearer = f"Bearer {session['access_token']}"
        assert self.status("POST", "/sys/v1/session/select_account", {"acct_id": self.account}) == 200
        return session

    def enroll(self, **proof):
        enrollment = self.kms.ask("POST", "/sys/v1/totp/enroll", proof, self.basic)
        self.app, self.ticket = Authenticator(enrollment["secret"]), enrollment["ticket"]
        self.codes = self.log_in(ticket=self.ticket, code=self.app.next())["recovery_codes"]
        return self

    def status(self, method="GET", path="/crypto/v1/keys", body=None) -> int:
        return self.kms.send(method, path, body, self.bearer)[0]

    def require(self, is_required=True) -> int:
        return self.status("PATCH", f"/sys/v1/accounts/{self.account}", {"totp_required": is_required})


@pytest.fixture
def anna(kms):
    return User(kms).enroll()


def messages(kms) -> list[str]:
    return [hit["_source"]["message"] for hit in kms.ask("GET", "/sys/v1/logs")["hits"]]


def test_a_code_works_once(kms, anna):
    assert len(set(anna.codes)) == 10 and all(re.fullmatch(RECOVERY_CODE, code) for code in anna.codes)
    assert anna.post(code=anna.app.code_at(anna.app.step))[0] == 401
    codes = [anna.app.next(), anna.codes[0]]
    for code in codes:
        with ThreadPoolExecutor(3) as pool:
            attempts = [pool.submit(anna.post, address=f"127.0.0.{n}", code=code) for n in (2, 3, 4)]
        assert sorted(attempt.result()[0] for attempt in attempts) == [200, 401, 401]
    kms.stop(signal.SIGKILL)
    kms.start()
    assert [anna.post(code=code)[0] for code in codes] == [401, 401]
    assert anna.log_in(code=anna.codes[1].lower().replace("-", " "))["recovery_codes_left"] == 8
    assert {
        'User "anna@example.com" enabled two-factor authentication',
        'User "anna@example.com" logged in with a TOTP code',
        'User "anna@example.com" logged in with a recovery code (8 left)',
        "Login failed (correct password, wrong code)",
    } <= set(messages(kms))


@pytest.mark.parametrize("cause", ["enrolled", "required"])
def test_no_route_accepts_only_the_password(kms, root, cause):
    user = User(kms)
    user.log_in()
    earlier_session = user.bearer
    if cause == "enrolled":
        user.enroll()
    else:
        assert User(kms, "boss@example.com").enroll().require() == 200
    paths = yaml.safe_load((root / "docs/kmsd-openapi.yaml").read_text())["paths"]
    body = {"acct_id": user.account, "current_password": kms.password, "new_password": kms.password}
    others = {}
    for authorization in (user.basic, earlier_session):
        with closing(kms.connect(authorization)) as rest:
            for path in paths.keys() - PUBLIC:
                for method in paths[path].keys() - {"parameters"}:
                    status = rest.ask(method.upper(), re.sub(r"\{\w+\}", user.account, path), body).status
                    if status != 401:
                        others[authorization.split()[0], path] = status
    # These take no sessions at all.
    expected = {("Bearer", path): 400 for path in ("/console/session", "/sys/v1/totp/enroll", "/sys/v1/totp/disable")}
    if cause == "required":
        expected |= {("Basic", "/sys/v1/totp/enroll"): 200, ("Basic", "/sys/v1/totp/disable"): 409}
    assert len(paths) > 80 and others == expected


def test_wrong_codes_count_towards_the_login_limit(anna):
    wrong = anna.app.wrong()
    # The correct password alone must not reset the count.
    statuses = [anna.post(code=code)[0] for code in [None, wrong] * 8]
    assert statuses[:10] == [401] * 10 and 429 in statuses[10:]
    assert anna.post(address="127.0.0.2", code=anna.app.next())[0] == 200


def test_bad_input(kms, anna):
    assert kms.send("POST", AUTH, {"code": anna.codes[0]}, basic(f"{anna.email}:wrong"))[0] == 401
    for number, code in enumerate([None, 123456, "", " ", "１２３４５６", "A" * 16, "\0", "1" * 20_000], 2):
        assert anna.post(address=f"127.0.0.{number}", code=code)[0] == 401
    other = User(kms, "bob@example.com")
    foreign = kms.ask("POST", "/sys/v1/totp/enroll", {}, other.basic)
    assert anna.post(ticket=foreign["ticket"], code=Authenticator(foreign["secret"]).next())[0] == 400
    code = anna.app.next()
    assert [anna.post(ticket=ticket, code=code)[0] for ticket in (anna.ticket, "", "%", "AAAA")] == [400] * 4
    assert other.post(ticket=foreign["ticket"])[0] == 400
    # None of this used up a code or completed an enrollment.
    assert anna.post(code=anna.codes[0])[0] == 200
    with closing(kms.connect(other.basic)) as rest:
        rest.expect(200, "POST", AUTH, b"no JSON")


def test_replacing_and_disabling(anna):
    old_codes = anna.codes
    anna.enroll(code=old_codes[0])
    assert anna.post(code=old_codes[1])[0] == 401
    assert anna.require() == 200
    assert anna.post("/sys/v1/totp/disable", code=anna.codes[0])[0] == 409
    assert anna.require(False) == 200
    assert anna.post("/sys/v1/totp/disable", code=anna.app.next())[0] == 204
    assert (anna.status(), anna.post()[0]) == (401, 200)


def test_an_administrator_resets_it(kms, anna):
    kms.ask("PATCH", f"/sys/v1/users/{anna.id}", {"user_password": kms.password})
    assert anna.post()[0] == 401
    anna.log_in(code=anna.app.next())
    assert anna.status("DELETE", f"/sys/v1/users/{anna.id}/totp") == 409
    assert [user["totp_enabled"] for user in kms.json("user", "list")] == [False, True]
    kms.run_kmsctl("user", "reset-totp", anna.email)
    assert (anna.status(), anna.post()[0]) == (401, 200)
    assert 'User "anna@example.com" had the second factor reset' in messages(kms)
    anna.enroll()
    kms.ask("PATCH", f"/sys/v1/groups/{kms.group_id}", {"approval_policy": {"user": anna.id}})
    assert b"requires approval" in kms.run_kmsctl("user", "reset-totp", anna.email, check=False).stderr


def test_other_accounts(kms, anna):
    bob = User(kms, "bob@example.com")
    anna.account = kms.ask("POST", "/sys/v1/accounts", {"name": "b", "totp_required": True}, anna.bearer)["acct_id"]
    assert kms.send("DELETE", f"/sys/v1/users/{anna.id}/totp")[0] == 403
    anna.log_in(code=anna.app.next())
    assert anna.status("POST", "/sys/v1/users/invite", {"user_email": bob.email}) == 201
    # An invitation alone imposes nothing, and gives no control.
    bob.log_in()
    acceptance = ("POST", "/sys/v1/users/process_invite", {"accepts": [anna.account]})
    assert bob.status(*acceptance) == 409
    bob.enroll()
    assert anna.status("DELETE", f"/sys/v1/users/{bob.id}/totp") == 403
    assert bob.status(*acceptance) == 204


def test_the_secret_is_sealed_and_root_resets_it(kms, anna, tmp_path):
    kms.stop()
    stored = b"".join(file.read_bytes() for file in [kms.log, *kms.data.iterdir()] if file.is_file())
    texts = [anna.app.secret, *anna.codes, *(code.replace("-", "") for code in anna.codes)]
    assert not any(secret in stored for secret in [base64.b32decode(anna.app.secret), *map(str.encode, texts)])
    run(kms.program, "rotate-master-key", "--data", kms.data)
    anna.kms = twin = kms.twin(tmp_path / "twin")
    twin.start()
    try:
        assert (anna.post()[0], anna.post(code=anna.app.next())[0]) == (401, 200)
        reset = [twin.program, "reset-totp", "--data", twin.data]
        assert run(*reset, "--user", anna.email, check=False).returncode == 69
        twin.stop()
        assert run(*reset, check=False).returncode == 64
        assert b"removed" in run(*reset, "--user", anna.email).stdout
        twin.start()
        assert anna.post()[0] == 200
        assert 'The second factor of user "anna@example.com" was reset' in messages(twin)
    finally:
        twin.stop()


def test_kmsctl(kms, anna, terminal):
    assert b"for yourself" in kms.run_kmsctl("user", "require-totp", check=False).stderr
    login = ["login", "--password-file", kms.password_file, "--user"]
    code = anna.app.next()
    kms.run_kmsctl(*login, anna.email, KMSCTL_CODE=code)
    replayed = kms.run_kmsctl(*login, anna.email, KMSCTL_CODE=code, check=False)
    assert replayed.returncode == 4 and b"already used" in replayed.stderr and code.encode() not in replayed.stderr
    assert b"left: 9" in kms.run_kmsctl(*login, anna.email, "--code-file", "-", input=anna.codes[0].encode()).stderr
    kms.run_kmsctl("user", "require-totp")
    assert kms.send("POST", AUTH, authorization=f"Basic {kms.api_key}")[0] == 200
    scripted = kms.run_kmsctl(*login, kms.admin, check=False)
    assert scripted.returncode == 2 and b"needs a terminal" in scripted.stderr

    session = terminal("login", "--user", kms.admin)
    app = Authenticator(re.search(r"setup key: (\w+)", session.until("Code from the app: "))[1])
    session.type(app.wrong())
    assert "the code is wrong" in session.until("Code from the app: ")
    session.type(app.next())
    assert len(re.findall(RECOVERY_CODE, session.finish())) == 10
    session = terminal("login", "--user", kms.admin)
    session.until("recovery code: ")
    session.type(app.next())
    assert "Logged in" in session.finish()
    assert kms.json("user", "require-totp", "--off") == {"totp_required": False}


def test_the_qr_code_on_a_terminal(kms, terminal, tmp_path):
    session = terminal("login", "--user", kms.admin, "--enroll-totp")
    lines = re.findall("\x1b\\[30;107m(.*?)\x1b", session.until("Code from the app: "))
    rows = ["".join("1 " * 4 if cell in dark else "0 " * 4 for cell in line) for line in lines for dark in ("▀█", "▄█")]
    picture = tmp_path / "code.pbm"
    picture.write_text(f"P1 {len(lines[0]) * 4} {len(rows) * 4}\n" + "".join(f"{row}\n" * 4 for row in rows))
    session.type(Authenticator(scan(picture)).next())
    assert "Logged in" in session.finish()


def test_a_prompt_that_no_code_follows_is_recorded(kms, anna):
    for address in ("127.0.0.1", "127.0.0.2", "127.0.0.2"):
        assert anna.post(address=address)[0] == 401
    anna.log_in(code=anna.codes[0])
    # A shutdown records the prompts that are still waiting.
    kms.stop()
    kms.start()
    (record,) = (
        hit["_source"] for hit in kms.ask("GET", "/sys/v1/logs")["hits"] if "no code" in hit["_source"]["message"]
    )
    assert record["message"] == "Login failed 2 times (correct password, no code)"
    assert (record["actor_id"], record["client_ip"], record["severity"]) == (anna.id, "127.0.0.2", "WARNING")
