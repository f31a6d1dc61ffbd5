"""A proxy that makes kmsd look like Fortanix DSM. It refuses every request that the published API does not have."""

import base64
import http.client
import json
import re
import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler
from urllib.parse import quote, unquote

from processes import free_port, run
from services.dsm_api import Violation, published_api
from services.tls_front import Relay

# The password that an invited user chooses after DSM's email.
CHOSEN_PASSWORD = "chosen after the invitation"
KMSD_PAGE = 1000
PKCS11_NAMES = ("pkcs11-id", "pkcs11-label")
# Only ordinary apps perform these (Fortanix's guide "Authorization"). In the Go SDK, a user's `GroupPermissions` have
# wrap, unwrap, derive and export, but none of these, and `AppRoleAdmin` excludes them too.
CRYPTOGRAPHY = re.compile(r"POST /crypto/v1/(.+/)?(sign|verify|encrypt|decrypt|mac|macverify|agree)(/|$)")
KMSD_ONLY_COMMANDS = {
    "audit --no-routine",
    "key delete --after",
    "key restore",
    "key update --add-operations",
    "key update --manageable",
    "plugin install",
    "user create --password-file",
    "user require-totp",
    "user reset-totp",
}


def is_use_of(command: str, arguments) -> bool:
    words = [str(argument) for argument in arguments]
    names = [word for word in command.split() if not word.startswith("--")]
    return words[: len(names)] == names and set(command.split()) <= set(words)


class DSMProxy(Relay):
    """It keeps its port over restarts. `requests` has a line for each allowed request, `violations` for each other.

    `rewrites` change the JSON of a route's responses. With `reveals_kmsd` clients learn that the server is kmsd.
    """

    def __init__(self, kms, violations: list[str] | None = None):
        self.kms = kms
        self.port = free_port()
        self.url = f"https://127.0.0.1:{self.port}"
        self.violations = [] if violations is None else violations
        self.requests: list[str] = []
        self.rewrites: dict[str, Callable] = {}
        self.reveals_kmsd = False
        self.is_transparent = False
        self.api = published_api()
        self.administrative_apps: set[str] = set()
        self.administrators_sessions: set[str] = set()
        self._listener = None

    def __enter__(self):
        certificate, key = self.kms.directory / "dsm.pem", self.kms.directory / "dsm.key"
        if not certificate.exists():
            run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                "-days", "365", "-subj", "/CN=DSM", "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost",
                "-keyout", key, "-out", certificate)  # fmt: skip
        # The clients of kmsd then trust the proxy as well.
        if certificate.read_text() not in (trusted := self.kms.ca_file.read_text()):
            self.kms.ca_file.write_text(trusted + certificate.read_text())
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(certificate, key)
        self._upstream_tls = ssl.create_default_context(cafile=self.kms.ca_file)
        self._listener = socket.create_server(("127.0.0.1", self.port))
        self._open = []
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        if self._listener:
            super().__exit__()
            self._listener = None

    @contextmanager
    def allowing(self, arguments):
        """Steps aside for a command of kmsctl that only kmsd supports, so that tests can use it for their set-up."""
        self.is_transparent = any(is_use_of(command, arguments) for command in KMSD_ONLY_COMMANDS)
        try:
            yield
        finally:
            self.is_transparent = False

    def serve(self, peer: socket.socket):
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with self._tls.wrap_socket(peer, server_side=True) as client, suppress(http.client.HTTPException):
            self._open.append(client)
            _Connection(client, ("127.0.0.1", 0), self)


class _Connection(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    # One write for each response.
    wbufsize = -1
    server: DSMProxy

    def handle(self):
        self.upstream = http.client.HTTPSConnection(
            "127.0.0.1", self.server.kms.port, context=self.server._upstream_tls
        )
        try:
            super().handle()
        finally:
            self.upstream.close()

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        try:
            status, kind, content = self.forward(self.path, body) if self.server.is_transparent else self.as_dsm(body)
        except Violation as violation:
            self.server.violations.append(f"{self.command} {self.path}: {violation}")
            status, kind, content = 400, "text/plain", f"not in DSM's API: {violation}".encode()
        self.send_response(status)
        if kind:
            self.send_header("Content-Type", kind)
        if status != 204:
            self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def forward(self, target: str, body: bytes) -> tuple[int, str | None, bytes]:
        self.upstream.request(
            self.command, target, body or None, {k: v for k, v in self.headers.items() if k != "Content-Length"}
        )
        response = self.upstream.getresponse()
        return response.status, response.getheader("Content-Type"), response.read()

    def as_dsm(self, body: bytes) -> tuple[int, str | None, bytes]:
        api = self.server.api
        api.check_request(self.command, self.path, body)
        label = api.label(self.command, self.path)
        self.server.requests.append(f"{self.command} {self.path}")
        if CRYPTOGRAPHY.match(label) and self.is_administrator():
            return 403, "text/plain", b"Requested operation is only allowed for cryptographic apps"
        if label == "POST /sys/v1/users/invite":
            body = json.dumps(json.loads(body) | {"user_password": CHOSEN_PASSWORD}).encode()
        if label == "POST /sys/v1/plugins/*" and re.search(rb'"subject_key":\s*\{', body):
            raise Violation("Fortanix's plugin x509-ca takes only a name as subject_key")
        if label == "PATCH /crypto/v1/keys/*" and self.adds_operations(json.loads(body)):
            raise Violation("operations can only be removed from a security object")
        target = re.sub(r"\bpkcs11_id=([^&]*)", stored_id_filter, self.path)
        if label == "DELETE /crypto/v1/keys/*" and "?" not in target:
            # DSM has no waiting period.
            target += "?now=true"
        status, kind, content = self.forward(target, body)
        is_kept = label == "GET /sys/v1/version" and self.server.reveals_kmsd
        if status >= 300 or not content or is_kept:
            return status, kind, content
        value = json.loads(content)
        if label == "POST /sys/v1/session/auth":
            self.note_session(value)
        if label == "POST /crypto/v1/keys/rekey":
            self.keep_old_names(value)
        if label == "GET /sys/v1/approval_requests":
            value = self.all_pages(value)
        value = in_dsm_form(label, api.pruned(value, api.routes[label].response or "object"))
        return status, kind, json.dumps(self.server.rewrites.get(label, lambda same: same)(value)).encode()

    def adds_operations(self, change: dict) -> bool:
        """Fortanix's pages "Key Operations" and "Updating Security Objects" rule that out."""
        if "key_ops" not in change:
            return False
        status, key = self.server.kms.send("GET", self.path, None, self.headers["Authorization"])
        return status == 200 and not set(change["key_ops"]) <= set(json.loads(key)["key_ops"])

    def keep_old_names(self, new: dict):
        """kmsd removes the PKCS#11 names from a replaced key. DSM's API description mentions no such change."""
        names = {name: text for name, text in new.get("custom_metadata", {}).items() if name in PKCS11_NAMES}
        if not names:
            return
        path = f"/crypto/v1/keys/{new['links']['replaced']}"
        kms = self.server.kms
        # A test can have ended the administrator's session.
        session = None if kms.send("GET", path)[0] == 200 else self.headers["Authorization"]
        old = kms.ask("GET", path, authorization=session).get("custom_metadata", {})
        # A key with an approval policy refuses this change, and keeps kmsd's behaviour.
        kms.send("PATCH", path, {"custom_metadata": old | names}, session)

    def note_session(self, login: dict):
        authorization = f"Bearer {login['access_token']}"
        name = base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).partition(b":")[0]
        if b"@" in name or login["entity_id"] in self.server.administrative_apps:
            self.server.administrators_sessions.add(authorization)

    def is_administrator(self) -> bool:
        return self.headers.get("Authorization") in self.server.administrators_sessions

    def all_pages(self, items: list) -> list:
        """DSM sends this list in one response."""
        page = items
        while len(page) == KMSD_PAGE:
            target = f"{self.path}{'&' if '?' in self.path else '?'}offset={len(items)}"
            page = json.loads(self.forward(target, b"")[2])
            items = items + page
        return items

    def log_message(self, *_):
        pass


def stored_id_filter(found: re.Match) -> str:
    """Only kmsd finds a key by its default ID."""
    stored = quote(base64.urlsafe_b64decode(unquote(found[1]) + "=="), safe="")
    return "custom_metadata.pkcs11-id=" + quote(stored, safe="")


def in_dsm_form(label: str, value):
    """Uses the freedom of the published API where kmsd does not."""
    if label == "GET /sys/v1/version":
        return value | {"version": "5.6.2919", "api_version": "1.0.0-20200608"}
    for item in value if isinstance(value, list) else [value]:
        if " /sys/v1/groups" in label and item.get("approval_policy"):
            item["approval_policy"]["protect_permissions"] = ["DELETE_SOBJECTS"]
        if " /sys/v1/users" in label and item.get("groups") == {}:
            del item["groups"]
    return value
