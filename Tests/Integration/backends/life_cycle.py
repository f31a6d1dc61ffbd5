"""What happens to a key and its credential over the years, in the terms of each KMS.

Each class has a server, and `begin` gives a test its own key and credential there. `CAUSES` has the words with which
the log and doctor must name a failure.
"""

import json
import secrets
import time
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path

from any_backend import make_backend

from certificates import Authority, make_rsa_key, public_half
from processes import wait_until
from services.aws_kms import NO_METADATA, Metadata, refusal
from services.fault_server import FaultServer

JSON = {"Content-Type": "application/json"}


class Throttle:
    """Refuses all requests for one second, counted from the first one."""

    def __init__(self):
        self.refusals = 0
        self._end = None

    def refuses(self) -> bool:
        self._end = self._end or time.monotonic() + 1
        refuses = time.monotonic() < self._end
        self.refusals += refuses
        return refuses


class KMS:
    def __init__(self, name: str, binaries, directory: Path):
        self.backend = make_backend(name, binaries, directory / "kms")
        self.server = self.backend.server
        self.directory = directory

    def begin(self, lifetime: int, cleanup: ExitStack):
        """`lifetime` is that of a session at the KMS, in seconds."""
        self.key = f"www-{secrets.token_hex(4)}"
        self.public_key = self.backend.make_key("p256", self.key)
        self.lifetime = lifetime
        self.throttle: Throttle | None = None
        self.environment: dict[str, str] = {}
        self.settings = dict(self.backend.settings)

    def show_date(self, month: int, end: int) -> bool:
        """Moves the key's expiry to `end`, and does the service's work of a month. False: its keys do not expire."""
        self.rotate()
        return False

    def wait_for_expiry(self):
        """Until every session that exists now has expired. Transit rounds its leases up to seconds."""
        end = time.monotonic() + self.lifetime + 1
        wait_until(lambda: time.monotonic() > end, "the sessions' expiry")


class BehindFront(KMS):
    """A KMS with an API key in a file, behind a server that can throttle."""

    def __init__(self, name: str, binaries, directory: Path):
        super().__init__(name, binaries, directory)
        self.authority = Authority(directory / "front-ca")
        key = make_rsa_key(directory / "front.key")
        self.context = FaultServer.certified(self.authority.issue(public_half(key), "front", "localhost"), key)

    def begin(self, lifetime, cleanup):
        super().begin(lifetime, cleanup)
        front = cleanup.enter_context(FaultServer(self.context, ("127.0.0.1", self.server.port)))
        front.spoil(self.serve)
        self.credential = self.directory / f"{self.key}.credential"
        self.credential.touch(0o600)
        self.settings |= {
            "api_endpoint": front.url,
            "tls_server_name": "localhost",
            "ca_certs_file": str(self.authority.certificate),
            "api_key": f"file:{self.credential}",
        }

    def serve(self, exchange):
        if self.throttle and self.throttle.refuses():
            return exchange.send(429, *self.THROTTLED)
        answer = exchange.kms_answer()
        return exchange.send(answer.status, answer.headers, answer.body)


class Fortanix(BehindFront):
    CAUSES = {"credential": "401", "key": "disabled"}
    THROTTLED = {"Content-Type": "text/plain"}, b"Too many requests"

    def begin(self, lifetime, cleanup):
        super().begin(lifetime, cleanup)
        self.sessions: dict[str, float] = {}
        self.server.run_kmsctl("app", "create", self.key, "--group", "web=SIGN")
        self.server.run_kmsctl("app", "show-key", self.key, "--output", self.credential)
        (self.app,) = (app["app_id"] for app in self.server.json("app", "list") if app["name"] == self.key)
        self.kid = self.server.ask("POST", "/crypto/v1/keys/info", {"name": self.key})["kid"]
        self.old_key = self.key

    def serve(self, exchange):
        """kmsd has no setting for the lifetime of a session, so the front shortens it."""
        request = exchange.request
        if time.monotonic() > self.sessions.get(request.authorization, float("inf")):
            return exchange.send(401, {"Content-Type": "text/plain"}, b"Session has expired")
        if request.route != "POST /sys/v1/session/auth" or self.throttle:
            return super().serve(exchange)
        answer = exchange.kms_answer()
        if answer.status != 200:
            return exchange.send(answer.status, answer.headers, answer.body)
        session = json.loads(answer.body) | {"expires_in": self.lifetime}
        self.sessions[f"Bearer {session['access_token']}"] = time.monotonic() + self.lifetime
        return exchange.send(200, JSON, json.dumps(session).encode())

    def rotate(self):
        self.server.ask("POST", "/crypto/v1/keys/rekey", {"name": self.key})

    def show_date(self, month, end):
        date = datetime.fromtimestamp(end, UTC).strftime("%Y%m%dT%H%M%SZ")
        self.server.ask("PATCH", f"/crypto/v1/keys/{self.kid}", {"deactivation_date": date})
        return True

    def rename(self):
        self.server.ask("PATCH", f"/crypto/v1/keys/{self.kid}", {"name": f"{self.key}-renamed"})

    def disable_key(self):
        self.server.ask("PATCH", f"/crypto/v1/keys/{self.kid}", {"enabled": False})

    def revoke_sessions(self):
        self.revoke_credential()
        self.restore_credential()

    def revoke_credential(self):
        self.server.ask("PATCH", f"/sys/v1/apps/{self.app}", {"enabled": False})

    def restore_credential(self):
        self.server.ask("PATCH", f"/sys/v1/apps/{self.app}", {"enabled": True})


class Transit(BehindFront):
    CAUSES = {"credential": "invalid role or secret ID", "key": "version"}
    THROTTLED = JSON, b'{"errors": ["request path \\"transit/\\": rate limit quota exceeded"]}'

    def begin(self, lifetime, cleanup):
        super().begin(lifetime, cleanup)
        self.role = f"auth/approle/role/{self.key}"
        role = {"token_policies": "kms-pkcs11", "token_no_default_policy": True, "token_ttl": lifetime}
        self.server.ask("POST", self.role, role)
        self.restore_credential()
        self.old_key = f"{self.key}/1"

    def rotate(self):
        self.server.ask("POST", f"transit/keys/{self.key}/rotate")

    def disable_key(self):
        self.rotate()
        self.server.ask("POST", f"transit/keys/{self.key}/config", {"min_encryption_version": 2})

    def revoke_sessions(self):
        self.server.ask("POST", "sys/leases/revoke-prefix/auth/approle", {"sync": True})

    def revoke_credential(self):
        self.server.ask("POST", f"{self.role}/secret-id/destroy", {"secret_id": self.secret_id})
        self.revoke_sessions()

    def restore_credential(self):
        self.secret_id = self.server.ask("POST", f"{self.role}/secret-id")["data"]["secret_id"]
        role_id = self.server.ask("GET", f"{self.role}/role-id")["data"]["role_id"]
        self.credential.write_text(f"{role_id}:{self.secret_id}\n")


class TaskRole(Metadata):
    """Gives out a new access key each time, which `server` accepts until it expires."""

    def __init__(self, server, seconds: int):
        super().__init__(seconds)
        self.kms = server
        self.expiries: dict[str, float] = {}

    def credentials(self) -> bytes:
        key, secret = f"ASIA{secrets.token_hex(8).upper()}", secrets.token_hex(20)
        self.kms.secrets[key] = secret
        self.expiries[key] = time.time() + self.seconds
        expiry = datetime.fromtimestamp(self.expiries[key], UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        return json.dumps({"AccessKeyId": key, "SecretAccessKey": secret, "Expiration": expiry}).encode()


class AWS(KMS):
    CAUSES = {"credential": "is not authorized", "key": "disabled"}

    def begin(self, lifetime, cleanup):
        super().begin(lifetime, cleanup)
        self.role = cleanup.enter_context(TaskRole(self.server, lifetime))
        self.environment = NO_METADATA | {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{self.role.url}/container"}
        self.is_revoked = False
        self.server.authenticate = self.authenticate
        self.id = self.server.ask("DescribeKey", KeyId=f"alias/{self.key}")["KeyMetadata"]["KeyId"]
        self.old_key = self.key

    def authenticate(self, access_key: str):
        if self.throttle and self.throttle.refuses():
            return refusal("ThrottlingException", "Rate exceeded")
        if time.time() > self.role.expiries[access_key]:
            return refusal("ExpiredTokenException", "The security token included in the request is expired")
        if self.is_revoked:
            return refusal("AccessDeniedException", "User: web is not authorized to perform this: explicit deny")
        return None

    def rotate(self):
        self.server.ask("UpdateAlias", AliasName=f"alias/{self.key}", TargetKeyId=self.server.make_key("ECC_NIST_P256"))

    def show_date(self, month, end):
        metadata = {"KeyId": self.id, "KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY", "KeyState": "Enabled"}
        response = 200, {"KeyMetadata": metadata | {"Origin": "EXTERNAL", "ValidTo": float(end)}}
        names = (self.id, f"alias/{self.key}")
        self.server.answer = lambda call, fields: (
            response if call == "DescribeKey" and fields["KeyId"] in names else None
        )
        return True

    def rename(self):
        self.server.ask("CreateAlias", AliasName=f"alias/{self.key}-renamed", TargetKeyId=self.id)
        self.server.ask("DeleteAlias", AliasName=f"alias/{self.key}")

    def disable_key(self):
        self.server.ask("DisableKey", KeyId=self.id)

    def revoke_sessions(self):
        self.role.expiries = dict.fromkeys(self.role.expiries, 0)

    def revoke_credential(self):
        self.is_revoked = True

    def restore_credential(self):
        self.is_revoked = False


class OAuthCloud(KMS):
    """A mock whose credential is in a file that only root can read."""

    def begin(self, lifetime, cleanup):
        super().begin(lifetime, cleanup)
        self.environment = self.backend.environment
        self.server.token_lifetime = lifetime
        self.server.throttle = lambda: self.throttle and self.throttle.refuses()
        self.credential = self.directory / f"{self.key}.credential"
        self.restore_credential()
        self.old_key = self.server.first_version(self.key)

    def rotate(self):
        self.server.rotate(self.key)

    def disable_key(self):
        self.server.disable(self.key)

    def revoke_sessions(self):
        self.server.revoke_tokens()

    def revoke_credential(self):
        self.backend.revoke_credential(self.credential)

    def restore_credential(self):
        self.settings |= self.backend.issue_credential(self.credential)


class Azure(OAuthCloud):
    CAUSES = {"credential": "invalid_client", "key": "disabled"}

    def show_date(self, month, end):
        """The vault renews every quarter, and the older versions expire a month later."""
        *older, newest = self.server.keys[self.key]
        for version in older:
            version.attributes["exp"] = int(time.time()) - 60
        if month % 3 == 1:
            newest.attributes["exp"] = int(time.time()) + 86400
            newest = self.server.renew(self.key)
        newest.attributes["exp"] = end
        return True


class Google(OAuthCloud):
    CAUSES = {"credential": "invalid_grant", "key": "DISABLED"}

    def show_date(self, month, end):
        self.rotate()
        if month % 3 == 2:
            self.server.delete_version(self.key, month)
        return False


KINDS = {"fortanix": Fortanix, "openbao": Transit, "vault": Transit, "aws": AWS, "azure": Azure, "google": Google}
