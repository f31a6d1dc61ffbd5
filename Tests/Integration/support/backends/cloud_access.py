"""Credentials at a cloud's emulator or mock with exactly the permissions that `kmsctl server add --print` shows."""

import json
import sys
from pathlib import Path

from any_backend import environment
from managed import kind

from processes import clean_environment, run
from services import azure_identity, google_identity
from services.google_keys import RING
from tls_material import written

VAULT = "/subscriptions/s/resourceGroups/g/providers/Microsoft.KeyVault/vaults/v"
# It records its arguments in place of `aws`, `az` and `gcloud`. No role exists yet.
RECORDER = f"""#!{sys.executable}
import json, sys
print(json.dumps(sys.argv[1:]), file=open("calls", "a"))
if "describe" in sys.argv:
    sys.exit(1)
print("" if "list" in sys.argv else "{VAULT}" if "keyvault" in sys.argv else "id")
"""


def printed(binaries, backend, folder: Path, group: str = "web") -> dict[str, str]:
    folder.mkdir()
    command = ("server", "add", "web1", "--group", group, "--print", "--json")
    output = run(binaries.kmsctl, *command, env=environment(backend, folder)).stdout
    return {one["name"]: one["content"] for one in json.loads(output)["documents"]}


def recorded_calls(script: str, folder: Path) -> list[list[str]]:
    folder.mkdir()
    for name in ("aws", "az", "gcloud"):
        written(folder / name, RECORDER.encode()).chmod(0o755)
    env = clean_environment(RESOURCE_GROUP="g")
    run("sh", "-c", script, env=env | {"PATH": f"{folder}:{env['PATH']}"}, cwd=folder)
    return [json.loads(line) for line in (folder / "calls").read_text().splitlines()]


def option(call: list[str], name: str) -> str:
    return call[call.index(name) + 1]


def credential(backend, documents: dict[str, str], who: str, folder: Path) -> str:
    """Applies the document of `web-server` or `administrator`, and returns that identity's PIN."""
    server = backend.server
    if kind(backend) == "aws":
        return server.add_user(who.replace("-", ""), json.loads(documents[f"{who}.json"]))
    *earlier, grant = recorded_calls(documents[f"{who}.sh"], folder / who)
    if kind(backend) == "azure":
        role = json.loads(option(earlier[-1], "--role-definition"))
        assert option(grant, "--role") == role["Name"]
        assert [option(grant, "--scope")] == role["AssignableScopes"] == [VAULT]
        return server.issue(azure_identity.Principal(role["DataActions"]), server.resource, 86400)
    (role,) = [call for call in earlier if call[:3] == ["iam", "roles", "create"]]
    project = f"projects/{option(grant, '--project')}"
    assert grant[:3] == ["kms", "keyrings", "add-iam-policy-binding"]
    assert f"{project}/locations/{option(grant, '--location')}/keyRings/{grant[3]}" == RING
    assert option(grant, "--role") == f"{project}/roles/{role[3]}"
    return server.ready_token(google_identity.Principal(set(option(role, "--permissions").split(","))))
