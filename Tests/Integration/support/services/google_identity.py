"""Mocks of Google's credential services on 127.0.0.1: OAuth, STS, impersonation and the metadata server."""

import base64
import json
import secrets
import socket
import ssl
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler
from urllib.parse import parse_qsl

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from services.fault_server import Exchange, FaultServer, Handler
from tls_material import make_key

KMS_SCOPE, IAM_SCOPE, PLATFORM_SCOPE = (
    f"https://www.googleapis.com/auth/{name}" for name in ("cloudkms", "iam", "cloud-platform")
)
POOL = "//iam.googleapis.com/projects/123/locations/global/workloadIdentityPools/pool/providers/ci"
TOKEN_TYPE = "urn:ietf:params:oauth:token-type:"
EXCHANGE = {
    "grant_type": "urn:ietf:params:oauth:grant-type:token-exchange",
    "audience": POOL,
    "requested_token_type": TOKEN_TYPE + "access_token",
    "subject_token_type": TOKEN_TYPE + "jwt",
}
EMAIL = "www@shop.iam.gserviceaccount.com"
IMPERSONATION = f"/v1/projects/-/serviceAccounts/{EMAIL}:generateAccessToken"
ACCOUNTS = "/computeMetadata/v1/instance/service-accounts"
HTTP_STATUS = {
    "INVALID_ARGUMENT": 400, "FAILED_PRECONDITION": 400, "UNAUTHENTICATED": 401, "PERMISSION_DENIED": 403,
    "NOT_FOUND": 404, "ALREADY_EXISTS": 409, "RESOURCE_EXHAUSTED": 429, "INTERNAL": 500, "UNAVAILABLE": 503,
    "DEADLINE_EXCEEDED": 504,
}  # fmt: skip


class APIError(Exception):
    """An error in the format of Google's APIs."""

    def __init__(self, status: str, message: str, reason: str = "", violation: str = ""):
        error = {"code": HTTP_STATUS[status], "message": message, "status": status}
        prefix = "type.googleapis.com/google.rpc."
        if reason:
            error["details"] = [{"@type": prefix + "ErrorInfo", "reason": reason, "domain": "googleapis.com"}]
        if violation:
            error["details"] = [{"@type": prefix + "PreconditionFailure", "violations": [{"type": violation}]}]
        self.response = error["code"], {"error": error}


class Violation(Exception):
    """A request that no correct client sends."""


def require(condition, problem: str):
    if not condition:
        raise Violation(problem)


def jwt_parts(token: str) -> tuple[dict, dict, bytes]:
    header, claims, signature = (base64.urlsafe_b64decode(part + "==") for part in token.split("."))
    return json.loads(header), json.loads(claims), signature


@dataclass
class Call:
    """A recorded request. Header names are in lower case. The KMS adds the operation and the protobuf message."""

    method: str
    path: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes
    operation: str = ""
    message: object = None

    @property
    def bearer(self) -> str:
        scheme, _, token = self.headers.get("authorization", "").partition(" ")
        return token if scheme == "Bearer" else ""

    @property
    def content_type(self) -> str:
        return self.headers.get("content-type", "").partition(";")[0]

    @property
    def fields(self) -> dict:
        """The JSON object or the form in the body."""
        is_json = self.content_type == "application/json"
        return json.loads(self.body or b"{}") if is_json else dict(parse_qsl(self.body.decode()))


class _PlainHandler(Handler):
    upstream = None
    setup = BaseHTTPRequestHandler.setup


class Endpoint(FaultServer):
    """A server whose `respond` returns a status and a JSON value or bytes. Without `context` it speaks HTTP.

    `tamper` gets each call and its response's value, and can return another status and value.
    """

    def __init__(self, context: ssl.SSLContext | None, respond: Callable, problems: list[str]):
        super().__init__(context)
        self.respond, self.problems = respond, problems
        self.calls: list[Call] = []
        self.tamper: Callable | None = None
        self.refuse()

    @property
    def url(self) -> str:
        return f"https://localhost:{self.port}" if self.context else f"http://127.0.0.1:{self.port}"

    def take(self, request):
        return super().take(request) or self._reply

    def _serve(self, connection, address):
        with suppress(OSError):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.context:
                super()._serve(connection, address)
            else:
                _PlainHandler(connection, address, self)

    def _reply(self, exchange: Exchange):
        path, _, query = exchange.request.path.partition("?")
        headers = {name.lower(): value for name, value in exchange.handler.headers.items()}
        call = Call(exchange.request.method, path, dict(parse_qsl(query)), headers, exchange.request.body)
        self.calls.append(call)
        try:
            require(len(headers) == len(exchange.handler.headers), "a header is repeated")
            response = self.respond(call)
        except APIError as error:
            response = error.response
        except Exception as error:
            self.problems.append(f"{call.method} {path}: {error!r}")
            response = APIError("INVALID_ARGUMENT", str(error)).response
        status, value = (self.tamper and self.tamper(call, response[1])) or response
        if isinstance(value, bytes):
            return exchange.send(status, {"Content-Type": "text/plain"}, value)
        exchange.send(status, {"Content-Type": "application/json; charset=UTF-8"}, json.dumps(value, indent=2).encode())


@dataclass
class Principal:
    """`permissions` (None: all) apply to the key `only_key`, or to the whole key ring."""

    permissions: set[str] | None = None
    only_key: str | None = None
    is_revoked: bool = False


@dataclass
class Token:
    principal: Principal
    expiry: float = float("inf")
    scopes: set[str] = field(default_factory=lambda: {PLATFORM_SCOPE})


class GoogleIdentity:
    """Issues and checks credentials. The metadata server issues tokens only if `machine` is set."""

    def __init__(self, context: ssl.SSLContext):
        self.problems: list[str] = []
        self.oauth = Endpoint(context, self._oauth, self.problems)
        self.metadata = Endpoint(None, self._metadata, self.problems)
        self.token_lifetime = 3599
        self.machine: Principal | None = None
        self.tokens: dict[str, Token] = {}
        self.pin = self.ready_token(Principal())
        # The content of the metadata server's /subject, for a credential source with a URL.
        self.subject_document = b""
        self._users: dict[str, tuple[dict, Principal]] = {}
        self._subjects: dict[str, Principal] = {}
        self._accounts: dict[str, tuple[object, Principal]] = {}

    # Credentials

    def ready_token(self, principal: Principal, **properties) -> str:
        text = "ya29." + secrets.token_urlsafe(150)
        self.tokens[text] = Token(principal, **properties)
        return text

    def revoke_tokens(self):
        self.tokens = {self.pin: self.tokens[self.pin]}

    def authorized_user(self, principal: Principal) -> dict:
        """The secrets contain characters that a form must escape."""
        fields = {
            "client_id": "123.apps.googleusercontent.com",
            "client_secret": f"s+&={secrets.token_hex(12)}",
            "refresh_token": f"1//{secrets.token_urlsafe(60)}",
        }
        self._users[fields["refresh_token"]] = fields, principal
        return {"type": "authorized_user", "token_uri": f"{self.oauth.url}/token"} | fields

    def service_account(self, principal: Principal) -> dict:
        key, key_id = make_key("rsa"), secrets.token_hex(20)
        self._accounts[key_id] = key.public_key(), principal
        return {
            "type": "service_account",
            "project_id": "shop",
            "private_key_id": key_id,
            "private_key": key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(),
            "client_email": EMAIL,
            "token_uri": f"{self.oauth.url}/token",
            "universe_domain": "googleapis.com",
        }

    def subject_token(self, principal: Principal) -> str:
        text = "eyJ." + secrets.token_urlsafe(90)
        self._subjects[text] = principal
        return text

    def external_account(self, source: dict, impersonate: bool = False) -> dict:
        return {
            "type": "external_account",
            "audience": POOL,
            "subject_token_type": EXCHANGE["subject_token_type"],
            "token_url": f"{self.oauth.url}/v1/token",
            "credential_source": source,
        } | ({"service_account_impersonation_url": self.oauth.url + IMPERSONATION} if impersonate else {})

    def impersonated(self, source: dict) -> dict:
        return {
            "type": "impersonated_service_account",
            "delegates": [],
            "source_credentials": source,
            "service_account_impersonation_url": self.oauth.url + IMPERSONATION,
        }

    def workforce_user(self, principal: Principal) -> dict:
        own = {"type": "external_account_authorized_user", "token_url": f"{self.oauth.url}/v1/oauthtoken"}
        return self.authorized_user(principal) | own

    # Checks

    def authenticate(self, call: Call, scope: str) -> Principal:
        token = self.tokens.get(call.bearer) or self._self_signed(
            call.bearer, "cloudkms" if scope == KMS_SCOPE else "iamcredentials"
        )
        if not token or token.principal.is_revoked or token.expiry < time.time():
            raise APIError("UNAUTHENTICATED", "Request had invalid authentication credentials.")
        if not token.scopes & {scope, PLATFORM_SCOPE}:
            message = "Request had insufficient authentication scopes."
            raise APIError("PERMISSION_DENIED", message, "ACCESS_TOKEN_SCOPE_INSUFFICIENT")
        return token.principal

    def _self_signed(self, text: str, service: str) -> Token | None:
        try:
            header, claims, signature = jwt_parts(text)
            key, principal = self._accounts[header["kid"]]
            key.verify(signature, text.rpartition(".")[0].encode(), padding.PKCS1v15(), hashes.SHA256())
        except (ValueError, KeyError, InvalidSignature):
            return None
        require(header["alg"] == "RS256" and not set(text) & set("=+/"), "the JWT is not RS256 in base64url")
        require(claims["aud"] == f"https://{service}.googleapis.com/", "the JWT has another audience")
        require(claims["iat"] <= time.time() and claims["exp"] - claims["iat"] <= 3600, "the JWT has wrong times")
        return Token(principal, claims["exp"]) if claims["iss"] == claims["sub"] == EMAIL else None

    # Endpoints

    def _grant(self, principal: Principal | None, scope: str = PLATFORM_SCOPE) -> tuple[int, dict]:
        if not principal or principal.is_revoked:
            return 400, {"error": "invalid_grant", "error_description": "Token has been expired or revoked."}
        token = self.ready_token(principal, expiry=time.time() + self.token_lifetime, scopes=set(scope.split()))
        return 200, {"access_token": token, "expires_in": self.token_lifetime, "token_type": "Bearer"}

    def _oauth(self, call: Call) -> tuple[int, dict]:
        require(call.method == "POST" and not call.query, "a token request is a POST without a query")
        if call.path == IMPERSONATION:
            return self._impersonate(call)
        require(call.content_type == "application/x-www-form-urlencoded", "the body is not a form")
        require(not call.bearer, "the token endpoint got an access token")
        form = call.fields
        if call.path == "/v1/token":
            subject, scope = form.pop("subject_token"), form.pop("scope")
            require(form == EXCHANGE, f"unexpected fields: {form}")
            return self._grant(self._subjects.get(subject), scope)
        if call.path == "/v1/oauthtoken":
            client = base64.b64decode(call.headers["authorization"].removeprefix("Basic ")).decode()
            form["client_id"], form["client_secret"] = client.split(":", 1)
        require(
            call.path in ("/token", "/v1/oauthtoken") and form.pop("grant_type") == "refresh_token", "unknown grant"
        )
        require(set(form) == {"client_id", "client_secret", "refresh_token"}, f"unexpected fields: {set(form)}")
        fields, principal = self._users.get(form["refresh_token"], (form, None))
        if fields != form:
            return 401, {"error": "invalid_client", "error_description": "Unauthorized"}
        return self._grant(principal)

    def _impersonate(self, call: Call) -> tuple[int, dict]:
        principal = self.authenticate(call, IAM_SCOPE)
        require(call.content_type == "application/json", "the body is not JSON")
        require(set(call.fields) <= {"scope", "lifetime", "delegates"}, f"unexpected fields: {call.fields}")
        token = self._grant(principal, " ".join(call.fields["scope"]))[1]["access_token"]
        expiry = datetime.fromtimestamp(self.tokens[token].expiry, UTC)
        return 200, {"accessToken": token, "expireTime": expiry.strftime("%Y-%m-%dT%H:%M:%SZ")}

    def _metadata(self, call: Call) -> tuple[int, dict | bytes]:
        require(call.method == "GET" and not call.bearer, "a metadata request is a GET without a token")
        require(call.headers.get("metadata-flavor") == "Google", "Metadata-Flavor is missing")
        if call.path == "/subject":
            return 200, self.subject_document
        if self.machine and call.path == f"{ACCOUNTS}/default/":
            return 200, {"email": EMAIL, "scopes": [PLATFORM_SCOPE], "aliases": ["default"]}
        if self.machine and call.path == f"{ACCOUNTS}/default/token":
            return self._grant(self.machine)
        return 404, b"Not Found\n"
