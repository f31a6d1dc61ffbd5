"""Credentials reach neither the terminal nor another program, and a logout ends the session."""

import json
from pathlib import Path

from clients.terminal import Terminal
from processes import clean_environment
from tls_material import written

API_KEY = "MGY4ZmFkNWItZDljYi00NjlmLWExNjUtNzA4Njc3Mjg5NTBlOmNhbmFyeS1zM2NyM3Q="


def test_a_session_is_private_and_ends_at_the_logout(kmsctl, kms):
    environment = clean_environment(KMS_PKCS11_LOG="debug", **kmsctl.environment)
    terminal = Terminal([kmsctl.binary, "login", "--user", kms.admin], environment)
    terminal.until("Password of")
    terminal.type(kms.password)
    output = terminal.finish()
    file = Path(kmsctl.environment["KMSCTL_SESSION"])
    token = json.loads(file.read_text())["access_token"]
    assert kms.password not in output and token not in output
    assert [path.stat().st_mode & 0o777 for path in (file, file.parent)] == [0o600, 0o700]
    assert kms.send("GET", "/sys/v1/groups", None, f"Bearer {token}")[0] == 200
    file.chmod(0o640)
    assert "holds your session token; chmod 600" in kmsctl.done("logout").err
    assert kms.send("GET", "/sys/v1/groups", None, f"Bearer {token}")[0] == 401 and not file.exists()


def test_a_secret_in_the_wrong_place_is_hidden(kmsctl, kms):
    for arguments, variables in (
        (("key", "list", API_KEY), {}),
        (("key", API_KEY), {}),
        (("login", "--user", kms.admin), {"KMSCTL_SESSION": API_KEY}),
    ):
        outcome = kmsctl(*arguments, **variables)
        assert outcome.code != 0 and "hidden" in outcome.err and API_KEY[:16] not in outcome.all, outcome.all


def test_an_open_password_file_is_reported_and_no_name_controls_the_terminal(kmsctl, kms, tmp_path):
    file = written(tmp_path / "a\x1b[2J", b"\n")
    file.chmod(0o644)
    outcome = kmsctl("login", "--user", kms.admin, "--password-file", file)
    assert "a [2J can be read by every user" in outcome.err and "\x1b" not in outcome.all


def test_lego_gets_no_credential_of_the_kms(admin, group, absent_ca, tmp_path):
    """With `env:NAME`, any variable can be the API key."""
    key, record = group.add_key("www"), tmp_path / "environment"
    api_key = group.add_app(group.name, "SIGN", "MANAGE")
    variables = dict.fromkeys(("CF_DNS_API_TOKEN", "VAULT_TOKEN", "AWS_SECRET_ACCESS_KEY", "KMSCTL_PASSWORD"), "value")
    variables |= {"FORTANIX_API_KEY": "env:SITE_KEY", "SITE_KEY": api_key}
    written(tmp_path / "lego", f"#!/bin/sh\nenv >{record}\nexit 1\n".encode()).chmod(0o755)
    path = f"{tmp_path}:{clean_environment()['PATH']}"
    admin("cert", "renew", key, "--domain", "www.test", *absent_ca, "--dns", "cloudflare", PATH=path, **variables)
    inherited = {line.partition("=")[0] for line in record.read_text().splitlines()}
    assert inherited & variables.keys() == {"CF_DNS_API_TOKEN"}


def test_a_servers_commands_get_no_password(admin, group, tmp_path):
    key, record = group.add_site("www"), tmp_path / "environment"
    api_key = group.add_app(group.name, "SIGN")
    commands = ("--test-command", f"env >{record}; false", "--reload-command", "false", "--no-confirm")
    variables = {"FORTANIX_API_KEY": api_key, "KMSCTL_PASSWORD": "value"}
    admin("agent", "deploy", key, "--output", tmp_path / "www.pem", *commands, **variables)
    assert api_key in record.read_text() and "KMSCTL_PASSWORD" not in record.read_text()
