"""kmsd's REST API, used directly with Python's own HTTPS client."""

import base64
import http.client
import json
import re
import sqlite3
import ssl
from dataclasses import dataclass

from kmsd_process import KmsdProcess
from processes import PATIENCE, wait_until_settled


@dataclass(frozen=True)
class Answer:
    status: int
    text: str
    headers: dict[str, str]

    def json(self):
        return json.loads(self.text)


class REST:
    """One kept-alive connection to a kmsd."""

    def __init__(self, kms: "Server", authorization: str | None = None):
        self.kms = kms
        self.authorization = authorization
        self._connection = None

    def ask(self, method: str, path: str, body=None, headers=None) -> Answer:
        """`body` is JSON for dict and list, sent as it is for bytes; http.client sends an iterable in chunks."""
        if isinstance(body, dict | list):
            body = json.dumps(body).encode()
        headers = dict(headers or {})
        if self.authorization:
            headers.setdefault("Authorization", self.authorization)
        if self._connection is None:
            context = ssl.create_default_context(cafile=self.kms.ca_file)
            self._connection = http.client.HTTPSConnection(
                "127.0.0.1", self.kms.port, context=context, timeout=PATIENCE
            )
        try:
            self._connection.request(method, path, body, headers)
            response = self._connection.getresponse()
            return Answer(response.status, response.read().decode(), dict(response.getheaders()))
        except (OSError, http.client.HTTPException):
            self.close()
            raise

    def expect(self, status: int, method: str, path: str, body=None) -> Answer:
        answer = self.ask(method, path, body)
        assert answer.status == status, f"{method} {path}: {answer.status} {answer.text}"
        return answer

    def metric(self, prefix: str) -> int:
        return sum_metric(self.expect(200, "GET", "/metrics").text, prefix)

    def close(self):
        if self._connection is not None:
            self._connection.close()
            self._connection = None


class Server(KmsdProcess):
    """A kmsd that a test fills and queries without any other program of the project."""

    def connect(self, authorization: str | None = None) -> REST:
        return REST(self, authorization)

    def admin_session(self) -> REST:
        return self.user_session(self.admin, self.password)

    def user_session(self, email: str, password: str, account: str | None = None) -> REST:
        """A connection of a user who has selected the account, which may be left out when there is only one."""
        rest = self.connect(basic(f"{email}:{password}"))
        token = rest.expect(200, "POST", "/sys/v1/session/auth").json()["access_token"]
        rest.authorization = f"Bearer {token}"
        if account is None:
            (account,) = rest.expect(200, "GET", "/sys/v1/users/accounts").json()
        rest.expect(200, "POST", "/sys/v1/session/select_account", {"acct_id": account})
        return rest

    def sql(self, query: str, *arguments):
        """The first row of a question to the database itself, which is read and never written; None: no row."""
        # Only these tables wait for the journal, which can take 5 seconds.
        if re.search(r"\baudit\b|audit_head|usage", query):
            self.settle()
        database = sqlite3.connect(f"file:{self.data / 'kmsd.sqlite'}?mode=ro", uri=True, timeout=PATIENCE)
        try:
            return database.execute(query, arguments).fetchone()
        finally:
            database.close()

    def settle(self):
        """Waits until the database has all audit records. That of a killed server gets them at the next start."""
        if self.is_running():
            wait_until_settled(self.data)

    def attribute(self, kid: str, name: str):
        """An attribute of a security object, as it is stored."""
        row = self.sql("SELECT json_extract(attributes, '$.' || ?) FROM sobject WHERE kid = ?", name, kid)
        return row and row[0]

    def make_app(self, name: str, *permissions: str) -> str:
        """A group and an app of that name, by default with all permissions; answers the API key."""
        admin = self.admin_session()
        group = admin.expect(201, "POST", "/sys/v1/groups", {"name": name}).json()["group_id"]
        grant = {group: list(permissions)} if permissions else [group]
        app = admin.expect(
            201, "POST", "/sys/v1/apps", {"name": name, "add_groups": grant, "default_group": group}
        ).json()["app_id"]
        secret = admin.expect(200, "GET", f"/sys/v1/apps/{app}/credential").json()["credential"]["secret"]
        admin.close()
        return base64.b64encode(f"{app}:{secret}".encode()).decode()


def sum_metric(page: str, prefix: str) -> int:
    """The sum of the samples of a /metrics page whose lines begin with `prefix`."""
    return sum(int(float(line.rsplit(" ", 1)[1])) for line in page.splitlines() if line.startswith(prefix))


def basic(text: str) -> str:
    return "Basic " + base64.b64encode(text.encode()).decode()
