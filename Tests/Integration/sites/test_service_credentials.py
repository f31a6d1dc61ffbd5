# SPDX-License-Identifier: Apache-2.0
"""A service signs only with its own sites' keys, and has moved only when the KMS has signed at each port."""

import json
import re
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from haproxy_service import HAProxy, kmsctl, state
from own_backend import backend  # noqa: F401

from certificates import HOST
from printed_edits import make_edits
from processes import clean_environment, free_port, output_of, run, wait_until
from services.openbao import PROGRAM
from tls_material import written

OTHER = "other.example.com"
KEY = HOST.replace(".", "-")


@pytest.fixture
def haproxy(web, request):
    """It serves both sites of an adopted NGINX from key files, and the first one at a second port too."""
    pairs = {name: web.pair(name) for name in (HOST, OTHER)}
    for name, pair in pairs.items():
        web.add_site(name, pair)
    web.start()
    web.adopt(web.enroll("--group", web.kms.group))
    files = [written(web.folder / f"{name}.both", b"".join(map(Path.read_bytes, pairs[name]))) for name in pairs]
    haproxy = HAProxy(web)
    request.addfinalizer(haproxy.stop)
    haproxy.second, haproxy.reload = free_port(), f"kill -USR2 $(cat {haproxy.pid})"
    haproxy.start(files[0], more=f" crt {files[1]}\n    bind 127.0.0.1:{haproxy.second} ssl crt {files[0]}")
    return haproxy


def add(haproxy, site: str, *options, code: int = 0):
    program = ("haproxy", "--no-timer", f"--address={haproxy.port}", "--reload-command", haproxy.reload)
    output = kmsctl(haproxy.web, "service", "add", *program, "--site", site, *options, code=code)
    return json.loads(output) if "--json" in options else output


def edit(steps: dict):
    rest = make_edits(steps, lambda file: Path(file).read_text(), lambda file, text: Path(file).write_text(text), None)
    assert all(one["lines"] == steps["variables"] for one in rest)


def restart(haproxy, steps: dict):
    haproxy.stop()
    haproxy.run(steps["variables"])


def usable_keys(web, steps: dict) -> set[str]:
    """The sites' keys with which the service's settings sign."""
    environment = web.env | dict(variable.split("=", 1) for variable in steps["variables"])
    sign = ("openssl", "dgst", "-sha256", "-sign")
    files = (web.root / "kms").glob("*.pem")
    return {
        file.stem for file in files if run(*sign, file, input=b"text", env=environment, check=False).returncode == 0
    }


@pytest.mark.parametrize("backend", ["kmsd"], indirect=True)
def test_each_port_needs_a_proof(web, haproxy):
    steps = add(haproxy, HOST, "--json")
    assert steps["addresses"] == [f"127.0.0.1:{port}" for port in (haproxy.port, haproxy.second)]
    edit(steps | {"configuration": steps["configuration"][:1]})
    restart(haproxy, steps)
    assert "now serves" not in web("sync") and state(web) == "service-pending"
    deletion = ("delete-key-files", "--yes", "--allow-no-backup", "--site", HOST)
    assert f"has not moved to the KMS at 127.0.0.1:{haproxy.second}." in web(*deletion, code=1)
    edit(add(haproxy, HOST, "--json"))
    restart(haproxy, steps)
    assert "haproxy now serves" in web("sync") and state(web) == "ok"
    web(*deletion)


@pytest.mark.parametrize("backend", ["kmsd"], indirect=True)
def test_kmsd_derives_and_ends_the_credential(web, haproxy):
    steps = add(haproxy, HOST, "--json")
    assert usable_keys(web, steps) == {KEY}
    edit(steps)
    restart(haproxy, steps)
    web("sync")
    assert "another user or unit" in add(haproxy, OTHER, "--user", "nobody", code=2)
    edit(add(haproxy, OTHER, "--json"))
    run("sh", "-c", haproxy.reload)
    wait_until(lambda: "now serves" in web("sync"), "the second site's move")
    assert usable_keys(web, steps) == {KEY, "other-example-com"}
    for name in (HOST, OTHER):
        key = load_pem_private_key((web.root / f"{name}.key").read_bytes(), None)
        web.kms.run_kmsctl("cert", "import", "--site", name, "--file", web.pair("next", name, key)[1], "--replace")
    assert len(re.findall("haproxy@.*: certificate deployed", web("sync"))) == 2
    assert "(service haproxy)" in output_of(web.kms.run_kmsctl("audit", "--object", "other-example-com"))
    (credential,) = Path(steps["certificate_file"]).parent.glob("api-key-*")

    def is_accepted(key: bytes) -> bool:
        file = written(web.folder / "kept", key)
        file.chmod(0o600)
        return run(web.binaries.kmsctl, "key", "list", "--api-key-file", file, env=web.env, check=False).returncode == 0

    haproxy.stop()
    own = steps["certificate_file"]
    haproxy.start(own, steps["variables"], f"\n    bind 127.0.0.1:{haproxy.second} ssl crt {own}")
    for site in (OTHER, HOST):
        kept = credential.read_bytes()
        assert is_accepted(kept)
        kmsctl(web, "service", "remove", "haproxy", "--site", site, "--force")
        assert not is_accepted(kept)
        assert site == HOST or (state(web) == "ok" and usable_keys(web, steps) == {KEY})


@pytest.mark.parametrize("backend", ["kmsd"], indirect=True)
def test_a_removal_during_an_outage_is_remembered(web, haproxy):
    add(haproxy, HOST)
    settings = web.settings.read_text()
    web.settings.write_text(re.sub(r"(https://[^:/]+):\d+", rf"\1:{free_port()}", settings))
    assert "could not be ended" in kmsctl(web, "service", "remove", "haproxy", "--force")
    web.settings.write_text(settings)
    assert "its credential still signs" in kmsctl(web, "service", "list", code=2)
    kmsctl(web, "service", "remove", "haproxy")
    assert "haproxy" not in kmsctl(web, "service", "list")


@pytest.mark.parametrize("backend", ["openbao"], indirect=True)
def test_another_kms_needs_the_printed_credential(web, haproxy):
    before = web.snapshot()
    refusal = add(haproxy, HOST, code=1)
    assert "also signs with" in add(haproxy, HOST, "--credential-file", web.settings.with_name("api-key"), code=1)
    for secret in ("xylograph", "role:s.quixotic9182736450"):
        output = add(haproxy, HOST, "--credential-file", secret, code=2)
        assert "hidden" in output and secret not in output
    assert web.snapshot() == before
    environment = clean_environment(**web.kms.variables)
    environment["PATH"] = f"{PROGRAM.parent}:{environment['PATH']}"
    run("bash", "-ec", "\n".join(re.findall(r"`([^`]*\bbao [^`]*)`", refusal)), cwd=web.folder, env=environment)
    steps = add(haproxy, HOST, "--credential-file", web.folder / "haproxy.credential", "--json")
    assert usable_keys(web, steps) == {KEY}
    edit(steps)
    restart(haproxy, steps)
    assert "haproxy now serves" in web("sync") and state(web) == "ok"
    assert "does not suit" in add(haproxy, OTHER, code=1)
