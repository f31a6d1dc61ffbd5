"""AWS KMS on this machine: ministack, behind a TLS server that checks each signature with botocore's signer."""

import atexit
import base64
import http.client
import json
import ssl
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_der_public_key

from certificates import Authority, make_rsa_key, public_half
from processes import PATIENCE, Service, clean_environment, free_port, is_listening, wait_until
from services.aws_account import Account, refusal
from services.aws_post_quantum import PostQuantumKeys
from services.aws_sts import credentials_xml, error_xml

REGION = "eu-central-1"
# What ministack knows from the beginning.
ACCESS_KEY = ("test", "test")
# No program that a test starts may look for a role of this machine.
NO_METADATA = {"AWS_EC2_METADATA_DISABLED": "true"}
# Headers that need no signature. AWS documents none, so only a test of libcurl before 7.86 sets this.
UNSIGNED_HEADERS: set[str] = set()
OTHER_SIGNATURE = "the signature differs from botocore's"


def signature_problem(
    request: BaseHTTPRequestHandler, body: bytes, secrets: dict[str, str], region: str, service: str = "kms"
) -> str | None:
    """Why a request is not signed as botocore would sign it; None: it is."""
    try:
        scheme, fields = request.headers["Authorization"].split(" ", 1)
        parts = dict(part.strip().split("=", 1) for part in fields.split(","))
        key, *scope = parts["Credential"].split("/")
        signed = parts["SignedHeaders"].split(";")
    except (AttributeError, KeyError, ValueError):
        return "there is no signature"
    if scheme != "AWS4-HMAC-SHA256" or scope[1:] != [region, service, "aws4_request"]:
        return f"{scheme} for {scope}"
    needed = {"host", "content-type"} | {name.lower() for name in request.headers if name.lower().startswith("x-amz-")}
    if missing := needed - set(signed) - UNSIGNED_HEADERS:
        return f"not signed: {missing}"
    repeated = [name for name in signed if len(request.headers.get_all(name, [])) != 1]
    if repeated:
        return f"signed and not sent once: {repeated}"
    copy = AWSRequest(request.command, f"https://{request.headers['Host']}{request.path}", data=body)
    for name in signed:
        copy.headers[name] = request.headers[name]
    copy.context["timestamp"] = request.headers["X-Amz-Date"]
    signer = SigV4Auth(Credentials(key, secrets.get(key, "unknown")), service, region)
    expected = signer.signature(signer.string_to_sign(copy, signer.canonical_request(copy)), copy)
    return None if expected == parts["Signature"] else OTHER_SIGNATURE


class AWSKMS:
    """Usable with `with`. `operations` counts the requests that were answered; `problems` are signatures that botocore
    would have made otherwise. `answer` may answer a request instead of ministack: it gets operation and fields, and
    returns nothing, or a status and an object. `account` gets the requests that `answer` leaves.
    """

    def __init__(self, directory: Path):
        directory.mkdir()
        self.directory = directory
        self.region = REGION
        self.secrets = dict([ACCESS_KEY])
        self.operations: Counter[str] = Counter()
        self.problems: list[str] = []
        self.answer: Callable[[str, dict], tuple[int, dict] | None] = lambda operation, fields: None
        self.reset_account()
        self._post_quantum = PostQuantumKeys(self._call_emulator)
        # May refuse a request by its access key, before `answer` sees it.
        self.authenticate: Callable[[str], tuple[int, dict] | None] = lambda access_key: None
        self.port = free_port()
        self._back = free_port()
        authority = Authority(directory / "ca")
        self.ca_file = authority.certificate
        key = make_rsa_key(directory / "server.key")
        certificate = authority.issue(public_half(key), "server", "localhost")
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(certificate, key)
        environment = clean_environment(
            BIND_HOST="127.0.0.1", GATEWAY_PORT=str(self._back), SERVICES="kms,iam,sts", HOME=str(directory),
            AUTH="true", MINISTACK_REGION=REGION, **NO_METADATA,
        )  # fmt: skip
        self._service = Service([sys.executable, "-m", "ministack"], environment, directory / "ministack.log")
        self._front: ThreadingHTTPServer | None = None

    @property
    def url(self) -> str:
        return f"https://localhost:{self.port}"

    @property
    def ministack_url(self) -> str:
        """For IAM and STS."""
        return f"http://127.0.0.1:{self._back}"

    @property
    def settings(self) -> dict[str, str]:
        """The slot in the module's configuration file."""
        return {
            "backend": "aws", "region": self.region, "api_endpoint": self.url, "ca_certs_file": str(self.ca_file),
        }  # fmt: skip

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def _is_ready(self) -> bool:
        assert self._service.is_running(), self._service.text()
        return is_listening(self._back)

    def start(self):
        if not self._service.is_running():
            self._service.start()
            atexit.register(self._service.stop)
            wait_until(self._is_ready, "ministack's start")
        front = ThreadingHTTPServer(("127.0.0.1", self.port), self._handler())
        front.daemon_threads = True
        front.socket = self._tls.wrap_socket(front.socket, server_side=True, do_handshake_on_connect=False)
        self._front = front
        threading.Thread(target=front.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        """Connections are refused from now on, and those that there are end. ministack, which keeps its keys in memory,
        goes on until the tests end.
        """
        if self._front:
            front, self._front = self._front, None
            front.shutdown()
            front.server_close()

    # What a test does itself, as the account's owner

    def reset_account(self):
        """Removes the policy, the other keys and the delays."""
        self.account = Account(self.region, self._call)

    def add_user(self, name: str, policy: dict) -> str:
        """Returns the PIN of an access key with its own policy."""
        self.secrets[name] = f"secret-of-{name}"
        self.account.policies[name] = policy
        return f"{name}:{self.secrets[name]}"

    def ask(self, operation: str, **fields) -> dict:
        """An operation of the API, signed by botocore."""
        status, answer = self._call(operation, fields)
        assert status == 200, f"{operation}: {status} {answer!r}"
        return answer

    def _call(self, operation: str, fields: dict) -> tuple[int, dict]:
        return self._post_quantum.respond(operation, fields) or self._call_emulator(operation, fields)

    def _call_emulator(self, operation: str, fields: dict) -> tuple[int, dict]:
        body = json.dumps(fields).encode()
        status, answer = self.forward(body, self.sign(operation, body))
        return status, json.loads(answer or b"{}")

    def sign(self, operation: str, body: bytes) -> dict[str, str]:
        """The headers of the owner's request."""
        request = AWSRequest("POST", f"http://127.0.0.1:{self._back}/", data=body)
        request.headers["Content-Type"] = "application/x-amz-json-1.1"
        request.headers["X-Amz-Target"] = f"TrentService.{operation}"
        SigV4Auth(Credentials(*ACCESS_KEY), "kms", self.region).add_auth(request)
        return dict(request.headers.items())

    def make_key(self, spec: str, *aliases: str, usage: str = "SIGN_VERIFY", **fields) -> str:
        key = self.ask("CreateKey", KeySpec=spec, KeyUsage=usage, **fields)["KeyMetadata"]["KeyId"]
        for alias in aliases:
            self.ask("CreateAlias", AliasName=f"alias/{alias}", TargetKeyId=key)
        return key

    def public_key_file(self, key: str) -> Path:
        der = base64.b64decode(self.ask("GetPublicKey", KeyId=key)["PublicKey"])
        path = self.directory / f"{key}.pub"
        path.write_bytes(load_der_public_key(der).public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))
        return path

    def forward(self, body: bytes, headers: dict[str, str]) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection("127.0.0.1", self._back, timeout=PATIENCE)
        try:
            connection.request("POST", "/", body, headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    # The server

    def _handler(self) -> type[BaseHTTPRequestHandler]:
        kms = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            # Head and body are two writes.
            disable_nagle_algorithm = True

            def log_message(self, format, *arguments):
                pass

            def do_GET(self):
                self.reply(404, b"{}")

            def do_POST(self):
                if kms._front is None:
                    self.close_connection = True
                    return
                body = self.rfile.read(int(self.headers["Content-Length"]))
                operation = self.headers["X-Amz-Target"].partition(".")[2]
                access_key = (self.headers["Authorization"] or "").partition("Credential=")[2].partition("/")[0]
                own = kms.authenticate(access_key) or kms.answer(operation, json.loads(body))
                if problem := signature_problem(self, body, kms.secrets, kms.region):
                    own = refusal("InvalidSignatureException", problem)
                    # A wrong secret differs in the signature alone.
                    if problem != OTHER_SIGNATURE:
                        kms.problems.append(f"{operation}: {problem}")
                own = own or kms.account.respond(operation, json.loads(body), access_key)
                own = own or kms._post_quantum.respond(operation, json.loads(body))
                # ministack knows only one access key.
                headers = dict(self.headers.items()) if access_key == ACCESS_KEY[0] else kms.sign(operation, body)
                status, answer = (own[0], json.dumps(own[1]).encode()) if own else kms.forward(body, headers)
                kms.operations[operation] += 1
                self.reply(status, answer)

            def reply(self, status: int, body: bytes):
                self.send_response(status)
                self.send_header("Content-Type", "application/x-amz-json-1.1")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        return Handler


class Metadata:
    """Gives credentials as an EC2 instance, a container and the Security Token Service do, on 127.0.0.1. `seconds` is
    their life, `renewals` the number of times that they were asked for.
    """

    def __init__(self, seconds: int = 3600, token: str = ""):
        self.seconds = seconds
        self.renewals = 0
        self.requests: list[str] = []
        self.container_token = token
        metadata = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, format, *arguments):
                pass

            def do_PUT(self):
                metadata.requests.append(f"PUT {self.path}")
                assert self.headers["X-aws-ec2-metadata-token-ttl-seconds"]
                self.reply(200, "text/plain", b"session-token")

            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                if b"Action=AssumeRoleWithWebIdentity" in body:
                    return self.assume(body.decode(), "AssumeRoleWithWebIdentity", None)
                problem = signature_problem(self, body, dict([ACCESS_KEY]), REGION, "sts")
                self.assume(body.decode(), "AssumeRole", problem)

            def assume(self, form: str, operation: str, problem: str | None):
                fields = dict(parse_qsl(form))
                proof = fields.get("WebIdentityToken", fields.get("ExternalId", ""))
                metadata.requests.append(f"{operation} {fields['RoleArn']} {fields['RoleSessionName']}")
                if problem or fields["Action"] != operation or proof != metadata.container_token:
                    return self.reply(403, "text/xml", error_xml("AccessDenied", problem or "not trusted").encode())
                metadata.renewals += 1
                end = datetime.fromtimestamp(time.time() + metadata.seconds, UTC)
                key = {
                    "AccessKeyId": ACCESS_KEY[0], "SecretAccessKey": ACCESS_KEY[1],
                    "Expiration": end.strftime("%Y-%m-%dT%H:%M:%S.%fZ"),
                }  # fmt: skip
                return self.reply(200, "text/xml", credentials_xml(operation, key).encode())

            def do_GET(self):
                metadata.requests.append(f"GET {self.path}")
                role = "/latest/meta-data/iam/security-credentials/"
                if self.path.startswith("/latest/") and self.headers["X-aws-ec2-metadata-token"] != "session-token":
                    return self.reply(401, "text/plain", b"")
                if self.path == role:
                    return self.reply(200, "text/plain", b"web-role")
                if self.path == role + "web-role":
                    return self.reply(200, "text/plain", metadata.credentials())
                if self.path == "/container" and (self.headers["Authorization"] or "") == metadata.container_token:
                    return self.reply(200, "application/json", metadata.credentials())
                return self.reply(404, "text/plain", b"")

            def reply(self, status: int, kind: str, body: bytes):
                self.send_response(status)
                self.send_header("Content-Type", kind)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.daemon_threads = True

    def credentials(self) -> bytes:
        self.renewals += 1
        end = datetime.fromtimestamp(time.time() + self.seconds, UTC)
        return json.dumps({
            "Code": "Success", "Type": "AWS-HMAC", "AccessKeyId": ACCESS_KEY[0], "SecretAccessKey": ACCESS_KEY[1],
            "Expiration": end.strftime("%Y-%m-%dT%H:%M:%SZ"),
        }).encode()  # fmt: skip

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self._server.server_port}"

    def __enter__(self):
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self._server.shutdown()
        self._server.server_close()
