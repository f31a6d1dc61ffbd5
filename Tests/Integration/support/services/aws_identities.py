"""Mocks of AWS's credential services and of KMS on 127.0.0.1, which record the identity that a client uses."""

import hashlib
import json
import re
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

from certificates import Authority, make_rsa_key, public_half
from services.aws_kms import REGION, signature_problem
from services.aws_sts import credentials_xml, error_xml

ROLES = "/latest/meta-data/iam/security-credentials/"
CONTAINER_ROLE = "arn:aws:iam::111122223333:role/task"


def secret_of(key_id: str) -> str:
    return f"secret/{key_id}+=="


class Identities:
    """`url` serves STS, container credentials (/container) and instance metadata. `kms_url` denies every request.

    `callers` has the identity of each request to KMS. `failures` are responses for the next requests to `url`, as
    status and error code. `page` replaces all responses of STS, and `accepted` has its requests' Accept headers.
    While `is_responding` is cleared, `url` accepts requests and does not respond.
    """

    def __init__(self, directory: Path):
        self.callers: list[str] = []
        self.failures: list[tuple[int, str]] = []
        self.page: tuple[int, str] | None = None
        self.accepted: list[str] = []
        self.is_responding = threading.Event()
        self.is_responding.set()
        self.owners: dict[str, str] = {}
        authority = Authority(directory / "ca")
        self.ca_file = authority.certificate
        key = make_rsa_key(directory / "server.key")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(authority.issue(public_half(key), "server", "localhost"), key)
        self._servers = plain, kms = Server(self, CredentialServices), Server(self, KMS)
        kms.socket = tls.wrap_socket(kms.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"http://127.0.0.1:{plain.server_port}"
        self.kms_url = f"https://localhost:{kms.server_port}"

    def __enter__(self) -> "Identities":
        for server in self._servers:
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_responding.set()
        for server in self._servers:
            server.shutdown()
            server.server_close()

    def issue(self, owner: str) -> dict[str, str]:
        """Temporary credentials, with the fields of STS and of the metadata services."""
        key_id = "ASIA" + hashlib.sha256(owner.encode()).hexdigest()[:16].upper()
        self.owners[key_id] = owner
        return {
            "AccessKeyId": key_id, "SecretAccessKey": secret_of(key_id), "Token": "issued", "SessionToken": "issued",
            "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600)),
        }  # fmt: skip


class Server(ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self, identities: Identities, handler: type["Handler"]):
        super().__init__(("127.0.0.1", 0), handler)
        self.identities = identities

    def handle_error(self, request: object, client_address: object) -> None:
        """Doctor's probes close their connections early."""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def log_message(self, format: str, *arguments: object) -> None:
        pass

    def body(self) -> bytes:
        return self.rfile.read(int(self.headers["Content-Length"] or 0))

    def reply(self, status: int, content: str | dict) -> None:
        body = (content if isinstance(content, str) else json.dumps(content)).encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/plain" if isinstance(content, str) else "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def caller(self, body: bytes, service: str) -> str:
        """Who signed the request, and what is wrong with the signature."""
        found = re.search(r"Credential=([^/]*)/", self.headers["Authorization"] or "")
        key_id = found[1] if found else ""
        problem = signature_problem(self, body, {key_id: secret_of(key_id)}, REGION, service)
        token = self.headers["X-Amz-Security-Token"]
        owner = self.server.identities.owners.get(key_id, key_id)
        expected = "issued" if key_id in self.server.identities.owners else None
        return owner + ("" if token == expected else f" with token {token}") + (f" ({problem})" if problem else "")


class KMS(Handler):
    def do_GET(self) -> None:
        self.reply(404, {})

    def do_POST(self) -> None:
        self.server.identities.callers.append(self.caller(self.body(), "kms"))
        self.reply(400, {"__type": "AccessDeniedException", "message": "not authorized"})


class CredentialServices(Handler):
    def do_GET(self) -> None:
        identities, body = self.server.identities, self.body()
        identities.is_responding.wait()
        if identities.failures:
            status, code = identities.failures.pop(0)
            self.reply(status, error_xml(code, "a failure of the test"))
        elif self.path == "/latest/api/token":
            self.reply(200, "session")
        elif self.path == ROLES:
            self.reply(200, "web-role")
        elif self.path == ROLES + "web-role":
            self.reply(200, identities.issue("instance") | {"Code": "Success"})
        elif self.path == "/container":
            self.reply(200, identities.issue("container") | {"RoleArn": CONTAINER_ROLE})
        else:
            self.assume(dict(parse_qsl(body.decode() or self.path.partition("?")[2])), body)

    do_PUT = do_POST = do_GET  # noqa: N815

    def assume(self, fields: dict[str, str], body: bytes) -> None:
        self.server.identities.accepted += self.headers.get_all("Accept", [])
        if page := self.server.identities.page:
            return self.reply(*page)
        proof = f"token {fields['WebIdentityToken']}" if "WebIdentityToken" in fields else self.caller(body, "sts")
        terms = [fields[name] for name in ("ExternalId", "RoleSessionName") if name in fields]
        # Each client has its own default for the session's name.
        terms = [term for term in terms if not term.startswith(("botocore-session-", "kms-pkcs11"))]
        key = self.server.identities.issue(" ".join([fields["RoleArn"].rpartition(":")[2], *terms, "by", proof]))
        return self.reply(200, credentials_xml(fields["Action"], key))
