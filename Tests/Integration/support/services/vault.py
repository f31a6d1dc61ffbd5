"""HashiCorp Vault with the Transit secrets engine: one server on 127.0.0.1, for slow tests."""

import secrets
from pathlib import Path

from processes import Service, clean_environment, wait_until
from services.openbao import Transit

PROGRAM = Path(__file__).parents[4] / ".build-conda/vault/bin/vault"

CONFIGURATION = """
api_addr = "https://127.0.0.1:{port}"
disable_clustering = true
disable_mlock = true
listener "tcp" {{
  address = "127.0.0.1:{port}"
  tls_cert_file = "{folder}/ca.pem"
  tls_key_file = "{folder}/server.key"
}}
storage "file" {{
  path = "data"
}}
"""

# Libraries in Vault's plugins may probe cloud metadata services or start a D-Bus daemon when the program starts.
OFFLINE = {
    "AWS_EC2_METADATA_DISABLED": "true",
    "SNOWFLAKE_DISABLE_PLATFORM_DETECTION": "true",
    "CHECKPOINT_DISABLE": "1",
    "DBUS_SESSION_BUS_ADDRESS": "disabled:",
}


class Vault(Transit):
    """The first start initializes the server, and every start unseals it."""

    def __init__(self, folder: Path):
        super().__init__(folder)
        self.root = secrets.token_hex(16)
        self._unseal_key = ""
        configuration = self.home / "node.hcl"
        configuration.write_text(CONFIGURATION.format(folder=folder, port=self.port))
        self._service = self.program(self.home, "server", f"-config={configuration}")

    @staticmethod
    def program(home: Path, *words: str) -> Service:
        """`vault` with these arguments, not started. Its log is in `home`."""
        assert PROGRAM.exists(), "Vault is not installed: run `make conda-programs`."
        command = ["env", "-C", home, PROGRAM, *words]
        return Service(command, clean_environment(HOME=str(home), **OFFLINE), home / f"{words[0]}.log")

    def start(self) -> None:
        self._service.start()
        wait_until(self._responds, "Vault's start")
        first_token = None if self._unseal_key else self._initialize()
        self.ask("POST", "sys/unseal", {"key": self._unseal_key})
        wait_until(self._is_ready, "Vault's unsealing")
        if first_token:
            self.ask("POST", "auth/token/create", {"id": self.root, "no_parent": True}, first_token)
            self.ask("POST", "sys/mounts/transit", {"type": "transit"})
            self.ask("POST", "sys/audit/file", {"type": "file", "options": {"file_path": str(self.home / "audit.log")}})

    def _responds(self) -> bool:
        assert self._service.is_running(), f"Vault exited:\n{self._service.text()[-3000:]}"
        try:
            return self.send("GET", "sys/seal-status")[0] == 200
        except OSError:
            return False

    def _initialize(self) -> str:
        """Returns the initial root token."""
        created = self.ask("POST", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
        self._unseal_key = created["keys"][0]
        return created["root_token"]
