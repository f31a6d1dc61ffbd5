"""The servers under test, each on a directory of its own that is gone afterwards."""

import base64
import http.client
import json
import os
import re
import socket
import ssl
import subprocess
import time
import uuid
from hashlib import sha256
from pathlib import Path

from kmsd_process import KmsdProcess

PASSWORD = KmsdProcess.password


class Failure(Exception):
    """A sentence for the person who runs the benchmark."""


def run(command: list, environment: dict[str, str] | None = None) -> str:
    result = subprocess.run(
        [str(part) for part in command], capture_output=True, text=True, timeout=600, env=environment
    )
    if result.returncode != 0:
        raise Failure(f"{' '.join(str(part) for part in command)} failed:\n{result.stderr}")
    return result.stdout


class HTTPS:
    """One kept-alive connection, opened anew after a pause: a server closes one that is idle (kmsd after 5 minutes)."""

    PAUSE_SECONDS = 30

    def __init__(self, port: int, ca_file: Path, headers: dict[str, str]):
        self.headers = headers
        self._used_at = time.monotonic()
        context = ssl.create_default_context(cafile=ca_file)
        self._connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=60)

    def send(self, method: str, path: str, body=None) -> bytes:
        text = None if body is None else json.dumps(body)
        if time.monotonic() - self._used_at > self.PAUSE_SECONDS:
            # The next request opens it.
            self._connection.close()
        self._connection.request(method, path, text, self.headers)
        response = self._connection.getresponse()
        answer = response.read()
        self._used_at = time.monotonic()
        if response.status not in (200, 201, 204):
            raise Failure(f"{method} {path}: {response.status} {answer[:300].decode(errors='replace')}")
        return answer

    def json(self, method: str, path: str, body=None):
        return json.loads(self.send(method, path, body))


class Program:
    """A server process with its output in a file."""

    def __init__(self, command: list, log: Path, environment: dict[str, str] | None = None):
        self.log = log
        with log.open("wb") as output:
            self._process = subprocess.Popen(
                [str(part) for part in command],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                env=os.environ | (environment or {}),
            )
        self.pid = self._process.pid

    def wait_for(self, pattern: str) -> re.Match:
        """The first match in what the program has said."""
        end = time.monotonic() + 60
        while time.monotonic() < end:
            text = self.log.read_text(errors="replace")
            if match := re.search(pattern, text, re.MULTILINE):
                return match
            if self._process.poll() is not None:
                raise Failure(f"{self._process.args[0]} ended at once:\n{text}")
            time.sleep(0.05)
        raise Failure(f"{self._process.args[0]} has not started within a minute:\n{text}")

    def stop(self) -> None:
        if self._process.poll() is None:
            self._process.terminate()
            try:
                self._process.wait(20)
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.wait()


class Kmsd(KmsdProcess):
    """kmsd with its defaults; an app that authenticates with a session token, as clients do."""

    def __init__(self, program: Path, directory: Path, environment: dict[str, str] | None = None):
        super().__init__(program, directory / "kmsd", "warning")
        self.environment = environment or dict(os.environ)
        self.initialize()
        # Growth is measured with more records than the default limit keeps in the database.
        (self.data / "retention.conf").unlink(missing_ok=True)
        self.start()
        app, secret, _ = self.make_app(self.administrator(), "bench")
        self.api_key = base64.b64encode(f"{app}:{secret}".encode()).decode()
        self.app = self.session(f"{app}:{secret}")

    def connect(self, authorization: str) -> HTTPS:
        return HTTPS(self.port, self.ca_file, {"Authorization": authorization, "Content-Type": "application/json"})

    def session(self, user: str) -> HTTPS:
        """`user` is `name:password` or `app:secret`."""
        basic = "Basic " + base64.b64encode(user.encode()).decode()
        return self.connect("Bearer " + self.connect(basic).json("POST", "/sys/v1/session/auth")["access_token"])

    def administrator(self) -> HTTPS:
        admin = self.session(f"{self.admin}:{PASSWORD}")
        (account,) = admin.json("GET", "/sys/v1/users/accounts")
        admin.send("POST", "/sys/v1/session/select_account", {"acct_id": account})
        return admin

    def make_app(self, admin: HTTPS, name: str) -> tuple[str, str, str]:
        """A group and an app in it: the app's id and secret, and the group's id."""
        group = admin.json("POST", "/sys/v1/groups", {"name": name})["group_id"]
        app = admin.json("POST", "/sys/v1/apps", {"name": name, "add_groups": [group], "default_group": group})["app_id"]
        secret = admin.json("GET", f"/sys/v1/apps/{app}/credential")["credential"]["secret"]
        return app, secret, group

    def make_key(self, name: str, **fields) -> str:
        """Answers the key's id."""
        return self.app.json("POST", "/crypto/v1/keys", {"name": name, **fields})["kid"]

    def service(self, keys: list[str]) -> HTTPS:
        """The session of a credential that is derived from the app's."""
        scope = {"id": str(uuid.uuid4()), "service": "bench", "keys": keys}
        key = self.app.json("POST", "/sys/v1/service_credentials", scope)["api_key"]
        return self.session(base64.b64decode(key).decode())

    def sign_request(self, kid: str, message: bytes, caller: HTTPS | None = None) -> bytes:
        return http_request(self.port, "/crypto/v1/sign", (caller or self.app).headers, sign_body(kid, message))

    def module_request(self, kid: str) -> bytes:
        """What the module sends for a signature with an RSA key, to the byte."""
        headers = {"User-Agent": "kms-pkcs11", "Accept": "application/json", **self.app.headers}
        return http_request(self.port, "/crypto/v1/sign", headers, module_body(kid))

    def check_signature(self, kid: str, message: bytes, directory: Path) -> None:
        """openssl must accept what the measured request is answered with."""
        key = self.app.json("GET", f"/crypto/v1/keys/{kid}")["pub_key"]
        answer = self.app.json("POST", "/crypto/v1/sign", sign_body(kid, message))
        for name, content in [("key.der", base64.b64decode(key)), ("signature", base64.b64decode(answer["signature"])),
                              ("message", message)]:  # fmt: skip
            (directory / name).write_bytes(content)
        subprocess.run(
            ["openssl", "dgst", "-sha256", "-keyform", "DER", "-verify", "key.der", "-signature", "signature", "message"],
            check=True, capture_output=True, cwd=directory,
        )  # fmt: skip

    def api_requests(self) -> int:
        """The requests so far, without those for metrics."""
        lines = self.app.send("GET", "/metrics").decode().splitlines()
        counters = [line for line in lines if line.startswith("kmsd_requests_total{") and '"/metrics"' not in line]
        return sum(int(line.split()[-1]) for line in counters)

    def stored_bytes(self) -> int:
        return sum(file.stat().st_size for file in self.data.glob("*.sqlite*"))


class OpenBao(Program):
    """OpenBao's development server over TLS: everything in memory and no audit device, which is its fastest way."""

    def __init__(self, program: Path, directory: Path):
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        super().__init__(
            [program, "server", "-dev", "-dev-tls", f"-dev-tls-cert-dir={directory}", "-dev-root-token-id=bench",
             "-dev-no-store-token", f"-dev-listen-address=127.0.0.1:{self.port}", "-log-level=warn"],
            directory / "openbao.log",
            {"HOME": str(directory)},
        )  # fmt: skip
        self.wait_for(r"Root Token: bench")
        (self.ca_file,) = directory.glob("*-ca.pem")
        self._headers = {"X-Vault-Token": "bench"}
        self._admin = HTTPS(self.port, self.ca_file, self._headers)
        self._admin.send("POST", "/v1/sys/mounts/transit", {"type": "transit"})

    def make_key(self, name: str, kind: str) -> None:
        self._admin.send("POST", f"/v1/transit/keys/{name}", {"type": kind})

    def public_key(self, name: str) -> str:
        """In PEM."""
        return self._admin.json("GET", f"/v1/transit/keys/{name}")["data"]["keys"]["1"]["public_key"]

    def sign_request(self, name: str, message: bytes) -> bytes:
        body = {"input": base64.b64encode(sha256(message).digest()).decode(), "prehashed": True}
        return http_request(self.port, f"/v1/transit/sign/{name}/sha2-256", self._headers, body)


def module_body(kid: str) -> dict:
    digest = base64.b64encode(sha256(b"what is signed").digest()).decode()
    return {"hash": digest, "hash_alg": "SHA256", "key": {"kid": kid}, "mode": {"PKCS1_V15": {}}}


def sign_body(kid: str, message: bytes) -> dict:
    digest = base64.b64encode(sha256(message).digest()).decode()
    return {"key": {"kid": kid}, "hash_alg": "SHA256", "hash": digest}


def http_request(port: int, path: str, headers: dict[str, str], body) -> bytes:
    text = json.dumps(body, separators=(",", ":"))
    lines = [f"POST {path} HTTP/1.1", f"Host: 127.0.0.1:{port}", f"Content-Length: {len(text)}"]
    lines += [f"{name}: {value}" for name, value in headers.items()]
    return ("\r\n".join(lines) + "\r\n\r\n" + text).encode()
