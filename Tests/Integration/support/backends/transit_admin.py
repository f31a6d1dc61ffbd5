"""An administrator of OpenBao or Vault, who has only the usual variables and the manual's policy."""

import json
import uuid
from pathlib import Path

from pages import code_block
from processes import clean_environment, output_of, run


class TransitAdmin:
    """It has the interface of a kmsd and of its backend, as far as `ServerGroup` needs them."""

    environment: dict[str, str] = {}

    def __init__(self, binaries, nodes: list, folder: Path, prefix: str = "BAO"):
        self.binaries, self.nodes, self.node, self.folder, self.server = binaries, nodes, nodes[0], folder, self
        self.prefix, self.group = prefix, f"group-{uuid.uuid4().hex[:8]}"
        self.policy = code_block("openbao.md", "# administrator.hcl").replace("web", self.group)
        self.token = self.node.token_for(self.policy)

    @property
    def variables(self) -> dict[str, str]:
        values = {"ADDR": self.node.url, "CACERT": str(self.node.ca_file), "TOKEN": self.token}
        return {f"{self.prefix}_{name}": value for name, value in values.items()}

    def run_kmsctl(self, *arguments, check: bool = True, timeout: float = 120, **variables):
        env = clean_environment(HOME=str(self.folder), KMSCTL_GROUP=self.group) | self.variables | variables
        return run(self.binaries.kmsctl, *arguments, env=env, check=check, timeout=timeout, cwd=self.folder)

    def __call__(self, *arguments, code: int = 0, **variables) -> str:
        result = self.run_kmsctl(*arguments, check=False, **variables)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    def json(self, *arguments):
        return json.loads(self.run_kmsctl(*arguments, "--json").stdout)

    def signatures(self) -> int:
        return sum(node.requests(f"{self.group}/sign/") for node in self.nodes)
