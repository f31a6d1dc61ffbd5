# SPDX-License-Identifier: Apache-2.0
"""A secret result is delivered once, and no result outlives a permission that it needed."""

import base64
import json
import uuid
from contextlib import closing

import pytest

from clients.authenticator import Authenticator
from interface import routes
from kmsd_api import basic
from processes import wait_until

pytestmark = pytest.mark.slow

REQUESTS = "/sys/v1/approval_requests"
KEYS = "/crypto/v1/keys"
BLOCK = base64.b64encode(b"a secret block..").decode()
PASSWORD = "chosen by an administrator"
API_SECRET = base64.b64encode(bytes(range(48))).decode()
AES, EC, NEW = {"kid": "<aes>"}, {"kid": "<ec>"}, {"name": "<new>"}
CBC = {"key": AES, "alg": "AES", "mode": "CBCNOPAD", "iv": "A" * 22 + "=="}
SIGN = {"key": EC, "hash_alg": "SHA256", "data": BLOCK}
MAC = {"key": AES, "data": BLOCK}
ENCRYPT, DECRYPT = CBC | {"plain": BLOCK}, CBC | {"cipher": BLOCK}
DERIVE = NEW | {"key": AES, "key_type": "AES", "key_size": 128, "mechanism": {"encrypt_data": ENCRYPT | {"key": None}}}
AGREE = NEW | {"private_key": EC, "public_key": EC, "mechanism": "diffie_hellman", "key_type": "AES", "key_size": 256}
UNWRAP = NEW | CBC | {"obj_type": "AES", "wrapped_key": BLOCK}
TRANSIENT = {"transient": True}


def both(name, body):
    return [(f"POST /crypto/v1/{name}", body), (f"POST {KEYS}/{{kid}}/{name}", body)]


SECRET = [
    (f"GET {KEYS}/{{kid}}/export", None),
    (f"GET {KEYS}/{{kid}}/export?next=/sign", None),
    (f"POST {KEYS}/export", EC),
    (f"POST {KEYS}/digest", {"key": AES, "alg": "SHA256"}),
    (f"POST {KEYS}/batch/decrypt", [AES | {"request": DECRYPT}]),
    (f"POST {KEYS}/copy", {"key": AES} | TRANSIENT),
    ("POST /crypto/v1/agree", AGREE | TRANSIENT),
    ("POST /crypto/v1/wrapkey", {"key": AES, "subject": EC, "alg": "AES", "mode": "KWP"}),
    (f"POST {KEYS}/{{kid}}/wrapkey", EC | {"alg": "AES", "mode": "KWP"}),
    *both("decrypt", DECRYPT),
    *both("derive", DERIVE | TRANSIENT),
    *both("unwrapkey", UNWRAP | TRANSIENT),
    *both("encrypt/init", CBC),
    *both("decrypt/init", CBC),
    *both("encrypt/update", {"key": AES, "state": "<encrypt>", "plain": BLOCK}),
    *both("decrypt/update", {"key": AES, "state": "<decrypt>", "cipher": BLOCK}),
    *both("encrypt/final", {"key": AES, "state": "<encrypt>"}),
    *both("decrypt/final", {"key": AES, "state": "<decrypt>"}),
    ("GET /sys/v1/apps/{id}/credential", None),
]
STORED = [
    *both("sign", SIGN),
    *both("encrypt", ENCRYPT),
    *both("mac", MAC),
    *both("derive", DERIVE),
    *both("unwrapkey", UNWRAP),
    ("POST /crypto/v1/agree", AGREE),
    (f"POST {KEYS}/batch/sign", [SIGN]),
    (f"POST {KEYS}/batch/mac", [MAC]),
    (f"POST {KEYS}/batch/encrypt", [AES | {"request": ENCRYPT}]),
    (f"POST {KEYS}/kcv", AES),
    (f"POST {KEYS}/copy", NEW | {"key": AES}),
    (f"POST {KEYS}/rekey", {"name": "<name> aes"}),
    (f"POST {KEYS}/replace", {"replaced": AES, "replacement": {"kid": "<spare>"}, "replaced_new_name": "<new>"}),
    (f"POST {KEYS}/{{kid}}/csr", {"dns_names": ["example.com"]}),
    (f"POST {KEYS}/{{kid}}/activate", None),
    (f"POST {KEYS}/{{kid}}/revoke", {"code": "Superseded"}),
    (f"POST {KEYS}/{{kid}}/destroy", None),
    (f"POST {KEYS}/{{kid}}/scheduled_deletion", {}),
    (f"DELETE {KEYS}/{{kid}}/scheduled_deletion", None),
    (f"DELETE {KEYS}/{{kid}}/private", None),
    (f"DELETE {KEYS}/{{kid}}", None),
    (f"PATCH {KEYS}/{{kid}}", {"enabled": False}),
    ("PATCH /sys/v1/groups/{id}", {"description": "changed"}),
    ("DELETE /sys/v1/groups/{id}", None),
    ("PATCH /sys/v1/apps/{id}", {"credential": {"secret": API_SECRET}}),
    ("POST /sys/v1/apps/{id}/reset_secret", {}),
    ("PATCH /sys/v1/users/{id}", {"user_password": PASSWORD}),
    ("DELETE /sys/v1/users/{id}/totp", None),
]
# test_approvals.py has the plugin, which needs a CA.
ELSEWHERE = {"POST /sys/v1/plugins/{id}"}
NEED_NO_APPROVAL = {
    "GET": "keys {kid} {id} callers client_configs accounts",
    "POST": "keys verify macverify info key_attestation persist v1/digest check change_password invite process_invite",
    "PUT": "keys",
    "PATCH": "plugins/{id}",
    "DELETE": "apps/{id} plugins/{id} users/{id} accounts",
}


def add_user(admin, email, role="ACCOUNTMEMBER"):
    body = {"user_email": email, "user_password": PASSWORD, "account_role": [role]}
    return admin.expect(201, "POST", "/sys/v1/users", body).json()["user_id"]


class Scene:
    """A group with keys, an app that works in it, and an app that approves."""

    def __init__(self, server, admin):
        self.server, self.admin, self.name = server, admin, uuid.uuid4().hex
        self.group, self.outside = (
            admin.expect(201, "POST", "/sys/v1/groups", {"name": self.name + end}).json()["group_id"] for end in "ab"
        )
        self.worker_id, self.worker = self.add_app(self.group)
        self.approver_id, self.approver = self.add_app(self.outside)
        self.members = [{"app": self.approver_id}]
        self.values = {"name": self.name, "new": f"{self.name} new"}

    def add_app(self, group):
        app = self.admin.expect(201, "POST", "/sys/v1/apps", {"name": f"of {group}", "add_groups": [group]}).json()[
            "app_id"
        ]
        secret = self.admin.expect(200, "GET", f"/sys/v1/apps/{app}/credential").json()["credential"]["secret"]
        return app, self.server.connect(basic(f"{app}:{secret}"))

    def add_keys(self):
        aes = {"obj_type": "AES", "key_size": 256}, "ENCRYPT DECRYPT WRAPKEY UNWRAPKEY DERIVEKEY MACGENERATE"
        ec = {"obj_type": "EC", "elliptic_curve": "NistP256"}, "SIGN AGREEKEY"
        for name, (kind, operations) in {"aes": aes, "spare": aes, "ec": ec}.items():
            body = kind | {"name": f"{self.name} {name}", "key_ops": [*operations.split(), "EXPORT", "APPMANAGEABLE"]}
            body["state"] = "PreActive" if name == "spare" else "Active"
            self.values[name] = self.worker.expect(201, "POST", KEYS, body).json()["kid"]
        for name in ("encrypt", "decrypt"):
            self.values[name] = self.worker.expect(200, "POST", f"/crypto/v1/{name}/init", self.fill(CBC)).json()[
                "state"
            ]

    def fill(self, value):
        text = json.dumps(value)
        for name, replacement in self.values.items():
            text = text.replace(f"<{name}>", replacement)
        return json.loads(text)

    def guard(self):
        policy = {"quorum": {"n": 1, "members": self.members}}
        self.admin.expect(200, "PATCH", f"/sys/v1/groups/{self.group}", {"approval_policy": policy})

    def approved(self, caller, route, body=None) -> str:
        method, path = route.split()
        draft = self.fill({"method": method, "operation": path, "body": body})
        path = f"{REQUESTS}/{caller.expect(201, 'POST', REQUESTS, draft).json()['request_id']}"
        self.approver.expect(200, "POST", f"{path}/approve")
        return path

    def stored(self, column, path):
        return self.server.sql(f"SELECT {column} FROM approval_request WHERE request_id = ?", path[-36:])[0]


@pytest.fixture(scope="module")
def owner(server):
    with closing(server.admin_session()) as session:
        yield session


@pytest.fixture
def scene(server, owner):
    scene = Scene(server, owner)
    with closing(scene.worker), closing(scene.approver):
        yield scene


def prepare_crypto(scene, route):
    """Returns the route, its caller, and a PATCH that takes away the caller's permission."""
    scene.add_keys()
    if route == f"DELETE {KEYS}/{{kid}}/scheduled_deletion":
        scene.worker.expect(200, "POST", scene.fill(f"{KEYS}/<aes>/scheduled_deletion"), {})
    key = {"sign": "<ec>", "csr": "<ec>", "private": "<ec>", "activate": "<spare>"}.get(route.split("/")[-1], "<aes>")
    demotion = f"/sys/v1/apps/{scene.worker_id}", {"mod_groups": {scene.group: ["VERIFY"]}}
    return route.format(kid=key), scene.worker, demotion


def prepare_administration(scene, route):
    email = f"{scene.name}@example.com"
    demotion = (
        f"/sys/v1/users/{add_user(scene.admin, email, 'ACCOUNTADMINISTRATOR')}",
        {"account_role": ["ACCOUNTAUDITOR"]},
    )
    scene.admin.expect(204, "DELETE", f"/sys/v1/apps/{scene.worker_id}")
    target = scene.group if "/groups/" in route else scene.approver_id
    if "/users/" in route:
        target = add_user(scene.admin, f"other-{email}")
        scene.members.append({"user": target})
        with closing(scene.server.connect(basic(f"other-{email}:{PASSWORD}"))) as other:
            setup = other.expect(200, "POST", "/sys/v1/totp/enroll", {}).json()
            proof = {"ticket": setup["ticket"], "code": Authenticator(setup["secret"]).next()}
            other.expect(200, "POST", "/sys/v1/session/auth", proof)
    return route.format(id=target), scene.server.user_session(email, PASSWORD), demotion


def test_the_table_has_every_route(root):
    prefixes = (" /crypto/v1/", *(f" /sys/v1/{kind}/" for kind in ("groups", "plugins", "apps", "users")))
    for route in set(routes(root / "docs/kmsd-openapi.yaml")) - dict(SECRET + STORED).keys() - ELSEWHERE:
        if any(prefix in route for prefix in prefixes):
            assert any(route.endswith(f"/{end}") for end in NEED_NO_APPROVAL[route.split()[0]].split()), route


def cases(rows, is_secret):
    for route, body in rows:
        yield pytest.param(route, body, is_secret, id=f"{route} {'once' if is_secret else 'stored'}")


@pytest.mark.parametrize("route,body,is_secret", [*cases(SECRET, True), *cases(STORED, False)])
def test_result(scene, route, body, is_secret):
    route, caller, demotion = (prepare_crypto if "/crypto/" in route else prepare_administration)(scene, route)
    scene.guard()
    with closing(caller):
        path = scene.approved(caller, route, body)
        request = caller.expect(200, "GET", path)
        assert PASSWORD not in request.text and API_SECRET not in request.text
        result = caller.expect(200, "POST", f"{path}/result").json()
        for item in result["body"] if "/batch/" in route else [result]:
            assert item["status"] < 300, result
        assert (scene.stored("sealed_result", path) is None) == is_secret
        assert ("delivered_once" in result) == ("delivered_once" in request.json()) == is_secret
        if is_secret:
            assert "already delivered" in caller.expect(403, "POST", f"{path}/result").text
            return
        assert not any(f'"{field}":' in json.dumps(result) for field in ("value", "plain", "secret", "transient_key"))
        assert caller.expect(200, "POST", f"{path}/result").json() == result
        scene.admin.expect(200, "PATCH", *demotion)
        assert "lost a permission" in caller.expect(403, "POST", f"{path}/result").text


@pytest.mark.parametrize(
    "change", [{"enabled": False}, {"key_ops": ["AGREEKEY"]}, {"group_id": "<outside>"}, None], ids=str
)
def test_a_result_ends_with_the_use_of_its_key(scene, change):
    scene.add_keys()
    scene.guard()
    scene.values["outside"] = scene.outside
    result = scene.approved(scene.worker, "POST /crypto/v1/sign", SIGN) + "/result"
    first = scene.worker.expect(200, "POST", result).json()
    scene.admin.expect(200, "PATCH", f"/sys/v1/apps/{scene.worker_id}", {"description": "no permission"})
    assert scene.worker.expect(200, "POST", result).json() == first
    path = scene.approved(scene.admin, f"{'PATCH' if change else 'DELETE'} {KEYS}/<ec>", change)
    assert scene.admin.expect(200, "POST", f"{path}/result").json()["status"] < 300
    scene.worker.expect(403, "POST", result)


def test_deliveries_are_in_the_history_of_the_key(scene):
    scene.add_keys()
    scene.guard()
    export = scene.approved(scene.worker, f"POST {KEYS}/export", {"name": "<name> ec"})
    signature = scene.approved(scene.worker, "POST /crypto/v1/sign", SIGN)
    for path in (export, signature, signature):
        scene.worker.expect(200, "POST", f"{path}/result")
    log = scene.admin.expect(200, "GET", scene.fill("/sys/v1/logs?object_id=<ec>")).text
    for verb, path in (("received the secret", export), ("received the", signature), ("read again the", signature)):
        assert log.count(f"{verb} result of approval request {path[-36:]}") == 1


def test_a_plaintext_is_shown_to_reviewers_and_then_erased(server, scene):
    scene.add_keys()
    scene.guard()
    path = scene.approved(scene.worker, "POST /crypto/v1/encrypt", ENCRYPT)
    assert scene.approver.expect(200, "GET", path).json()["body"]["plain"] == BLOCK
    assert scene.worker.expect(200, "GET", path).json()["body"]["plain"] == "<redacted>"
    sealed = scene.stored("sealed_body", path)
    scene.worker.expect(200, "POST", f"{path}/result")
    assert scene.approver.expect(200, "GET", path).json()["body"]["plain"] == "<redacted>"
    wait_until(lambda: all(sealed not in file.read_bytes() for file in server.data.glob("kmsd.sqlite*")), "the erasure")


def test_reviewers_get_only_the_names_that_the_requester_can_see(scene):
    scene.add_keys()
    scene.guard()
    for caller, name in ((scene.admin, f"{scene.name}b"), (scene.worker, None)):
        path = scene.approved(caller, f"PATCH {KEYS}/<ec>", {"group_id": scene.outside})
        request = scene.approver.expect(200, "GET", path).json()
        assert (
            request["names"].get(scene.outside) == name and request["names"][scene.values["ec"]] == f"{scene.name} ec"
        )
        assert request["current"] == {"group_id": scene.group} and list(request["policies"]) == [scene.group]
        own = caller.expect(200, "GET", path).json()
        assert not {"current", "policies"} & own.keys()
        assert own["names"].get(scene.outside) == name and own["names"][scene.values["ec"]] == f"{scene.name} ec"
