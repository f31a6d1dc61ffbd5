"""Users of a kmsd, each with a session of their own for the REST API."""

import base64
import secrets

from kms import KMS

PASSWORD = "correct horse battery staple"


class Person:
    """Somebody who can sign in with `PASSWORD`."""

    def __init__(
        self,
        kms: KMS,
        role: str,
        groups: dict[str, list[str]] | None = None,
        email: str | None = None,
        keeps_password: bool = False,
    ):
        """With `keeps_password`, the password is still the one that the administrator chose."""
        first = PASSWORD if keeps_password else secrets.token_hex(8)
        self.kms = kms
        self.email = email or f"person-{secrets.token_hex(4)}@example.com"
        body = {"user_email": self.email, "user_password": first, "account_role": [role], "add_groups": groups or {}}
        self.id = kms.ask("POST", "/sys/v1/users", body)["user_id"]
        self.authorization = sign_in(kms, self.email, first)
        if not keeps_password:
            self.ask("POST", "/sys/v1/users/change_password", {"current_password": first, "new_password": PASSWORD})

    def ask(self, method: str, path: str, body=None):
        return self.kms.ask(method, path, body, self.authorization)

    def is_refused(self, method: str, path: str, body=None) -> bool:
        return self.kms.send(method, path, body, self.authorization)[0] == 403

    def look(self) -> dict:
        """The user as an administrator sees it."""
        return self.kms.ask("GET", f"/sys/v1/users/{self.id}")


def sign_in(kms: KMS, email: str, password: str = PASSWORD, account: str | None = None) -> str:
    """The header of a new session, in the given account or the only one."""
    basic = base64.b64encode(f"{email}:{password}".encode()).decode()
    bearer = "Bearer " + kms.ask("POST", "/sys/v1/session/auth", authorization=f"Basic {basic}")["access_token"]
    account = account or next(iter(kms.ask("GET", "/sys/v1/users/accounts", authorization=bearer)))
    kms.ask("POST", "/sys/v1/session/select_account", {"acct_id": account}, bearer)
    return bearer
