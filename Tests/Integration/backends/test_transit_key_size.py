"""A Transit key that reaches Raft's default entry limit. Large certificates take the place of hundreds of versions."""

import json
import re
import shlex
from types import SimpleNamespace

import pytest
from cryptography import x509
from managed import Manager, pem

from pages import code_block
from processes import clean_environment, output_of, run
from services.openbao import PROGRAM
from tls_material import make_ca

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("backend", ["openbao"], indirect=True)]
KEY = "www-example-com"


def test_doctor_warns_early_and_trimming_helps(binaries, backend, tmp_path):
    kmsctl, server, ca = Manager(binaries, backend, tmp_path / "admin"), backend.server, make_ca()
    kmsctl.generate(KEY)

    def rotate() -> bool:
        return server.send("POST", f"transit/keys/{KEY}/rotate")[0] < 300

    def certify(size: int) -> bool:
        public_key = kmsctl.public_key(KEY)
        filler = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.999.1"), bytes(size))
        leaf = ca.issue("www.example.com", SimpleNamespace(public_key=lambda: public_key), extensions=[filler])
        body = {"certificate_chain": pem(leaf).decode()}
        return server.send("POST", f"transit/keys/{KEY}/set-certificate", body)[0] < 300

    def warnings() -> list[dict]:
        steps = json.loads(run(binaries.kmsctl, "doctor", "--json", env=kmsctl.env, check=False).stdout)["steps"]
        assert [step["state"] for step in steps if step["step"] == "signature"][-1] == "ok"
        return [step for step in steps if step["step"] == "list" and step["state"] != "ok"]

    for expected in (0, 1):
        assert all(certify(60_000) and rotate() for _ in range(4))
        assert len(warnings()) == expected
    for size in (60_000, 6_000):
        while certify(size) and rotate():
            pass
    while rotate():
        pass
    (warning,) = warnings()
    assert 90 <= int(re.search(r"(\d+)%", warning["detail"])[1]) <= 110

    failure = kmsctl("key", "rotate", KEY, code=1)
    assert "too large" in failure and "network" not in failure
    commands = re.findall(r"`(bao .*?)`", warning["remedy"])
    assert re.findall(r"`(bao .*?)`", failure.replace("NAME", KEY)) == commands
    assert code_block("openbao.md", "/trim ").replace("=300", "=N").strip().splitlines() == commands

    public_key, newest = kmsctl.public_key(KEY), kmsctl.json("key", "show", KEY)["kid"].split("/")[1]
    env = clean_environment(
        BAO_ADDR=server.url, BAO_TOKEN=server.root, BAO_CACERT=str(server.ca_file), HOME=str(tmp_path)
    )
    for command in commands:
        result = run(PROGRAM, *shlex.split(command.replace("=N", f"={newest}"))[1:], env=env, check=False)
        assert result.returncode == 0, output_of(result)
    assert warnings() == [] and kmsctl.public_key(KEY) == public_key
    kmsctl("key", "rotate", KEY)
    assert certify(60_000)
