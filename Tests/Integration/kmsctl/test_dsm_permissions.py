"""The documented paths at DSM's mock, each with the page's permissions."""

import json
import re
import shlex

import pytest

from pages import code_block
from processes import clean_environment, output_of, run
from services.dsm_proxy import DSMProxy

pytestmark = pytest.mark.slow


@pytest.fixture
def dsm(kms):
    with DSMProxy(kms) as proxy:
        yield proxy
    assert proxy.violations == []


@pytest.fixture
def shell(binaries, kms, dsm, tmp_path):
    """An administrator's shell after `kmsctl login`. The system trusts DSM's certificate."""
    (tmp_path / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
    env = clean_environment(
        PATH=f"{binaries.kmsctl.parent}:/usr/bin:/bin",
        HOME=str(tmp_path),
        SSL_CERT_FILE=str(kms.ca_file),
        OPENSSL_MODULES=str(tmp_path),
        KMS_PKCS11_MODULE=str(binaries.module),
    )

    def shell(script: str, fails: bool = False) -> str:
        script = script.replace("https://dsm.example.com", dsm.url)
        result = run("sh", "-ec", script, env=env, cwd=tmp_path, check=False)
        assert bool(result.returncode) == fails, output_of(result)
        return output_of(result)

    shell(f"kmsctl login --user {kms.admin} --password-file {kms.password_file} --endpoint {dsm.url}")
    return shell


def test_the_proof(shell, tmp_path):
    assert "--endpoint URL --api-key-file" in shell("kmsctl doctor --full", fails=True)
    shell("kmsctl group create probe; kmsctl app create probe --group probe=ALL")
    shell("kmsctl app show-key probe --output probe.key; kmsctl logout")
    steps = json.loads(shell(code_block("dsm.md", "doctor").strip() + " --json 2>/dev/null"))["steps"]
    passed = [step["step"] for step in steps if step["state"] == "ok"]
    assert (passed.count("scratch"), passed.count("handshake")) == (10, 2)
    assert json.loads((tmp_path / "dsm-report.json").read_text())["exchanges"]


def test_a_command_that_signs_asks_for_an_app_first(shell, kms, dsm, tmp_path):
    app = kms.ask("POST", "/sys/v1/apps", {"name": "boss", "role": "admin"})
    dsm.administrative_apps.add(app["app_id"])
    signer = code_block("dsm.md", "app create signer")
    shell("kmsctl app show-key boss --output boss.key\n" + signer)
    commands = (
        "site add shop.example.com --group web --csr shop.csr",
        "cert request --site shop.example.com --output shop.csr",
        "site rotate shop.example.com --csr shop.csr",
        f"doctor --full --scratch trial --group web --key p256-key --endpoint {dsm.url}",
    )
    shell("openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=CA -keyout ca.key -out ca.crt -days 400")
    for number, command in enumerate(commands):
        before = {key["kid"] for key in kms.json("key", "list")}
        key_file = "probe.key" if "--scratch" in command else "signer.key"
        for administrator in ("", "--api-key-file boss.key"):
            refusal = shell(f"kmsctl {command} {administrator}", fails=True)
            assert f"--api-key-file {key_file}" in refusal
        assert {key["kid"] for key in kms.json("key", "list")} == before
        # Another test has an app named probe.
        advice = re.findall("`(kmsctl app .*?)`", refusal.replace("GROUP", "web").replace("probe", "tester"))
        if "--scratch" in command:
            shell("\n".join(advice))
        else:
            assert advice == signer.strip().splitlines()
        shell(f"kmsctl {command} --api-key-file {advice[-1].split()[-1]}")
        shell(f"""
            openssl x509 -req -in shop.csr -CA ca.crt -CAkey ca.key -copy_extensions copy -days 10{number} -out shop.crt
            {code_block("nginx.md", "cert import")}
        """)
    setup = "kmsctl renewer setup --group web --acme-email a@example.com --state state --no-timer"
    assert "without two-factor" in shell(f"{setup} --api-key-file boss.key", fails=True)


def test_the_mock_lets_no_user_sign(shell, dsm):
    dsm.reveals_kmsd = True
    assert "403" in shell("kmsctl cert request p256-key --domain a.example", fails=True)


def test_an_own_ca(shell):
    shell("""
        kmsctl ca create own --output own.crt; kmsctl ca renew own --output renewed.crt
        kmsctl ca import own --file own.crt; kmsctl ca export own | cmp - own.crt
        openssl verify -check_ss_sig -CAfile renewed.crt renewed.crt
    """)
    assert "CN = own" in shell("kmsctl ca list")


def test_short_lived_keys(shell, kms, tmp_path):
    shell(code_block("agents.md", "ca create example-ca").splitlines()[0])
    recipe = code_block("agents.md", "agent ephemeral").replace("/etc/kms-pkcs11/", "").replace("/run/", f"{tmp_path}/")
    before, plugin, after = re.split("kmsctl (plugin install.*)", recipe.replace("--group www-data", "--allow-disk"))
    shell(before)
    # DSM's owner takes the plugin from DSM's library.
    kms.run_kmsctl(*shlex.split(plugin))
    shell(after)
    assert list((tmp_path / "kms-tls").iterdir()) and kms.json("key", "list", "--group", "short-lived") == []
