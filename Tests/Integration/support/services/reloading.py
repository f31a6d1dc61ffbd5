"""Steps that the tests of key loading share, for a `PausingNginx`."""

import secrets
import signal
from pathlib import Path

from clients.tls_client import both_versions, handshakes
from processes import output_of, wait_until


def failures(nginx, port: int | None = None) -> list[str]:
    """The errors of two full handshakes."""
    visits = handshakes(2, port or nginx.port, both_versions(nginx.authority.certificate))
    return [visit.error for visit in visits if visit.error]


def check(nginx, code: int = 0) -> str:
    """The output of `nginx -t -q`, as systemd and the agent run it."""
    result = nginx.command("-t", "-q", check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def assert_reload_fails(nginx, words: str):
    """The test, the command and the signal all fail, and the old workers keep serving."""
    workers, offset = nginx.workers(), len(nginx.error_log())
    check(nginx, 1)
    assert nginx.command("-s", "reload", check=False).returncode == 1
    nginx.send_signal(signal.SIGHUP)
    wait_until(lambda: "[emerg]" in nginx.error_log()[offset:], "the rejected reload")
    assert words in nginx.error_log()[offset:]
    assert failures(nginx) == [] and nginx.workers() == workers


def new_key(nginx, group: str | None = None) -> str:
    """Generates a key with a certificate, and returns its name."""
    kms, name = nginx.kms, f"key-{secrets.token_hex(4)}"
    kms.run_kmsctl("key", "generate", name, "--type", "ec", "--group", group or kms.group)
    kms.certificates[name] = nginx.authority.issue(kms.public_key_file(name), name)
    return name


def api_key_file(nginx) -> Path:
    """Only the master can read it."""
    return nginx.directory / "root-api-key"


def install_new_app(nginx, *groups: str) -> str:
    """Creates an app, configures its API key, and returns its name."""
    kms, name = nginx.kms, f"app-{secrets.token_hex(4)}"
    kms.run_kmsctl("app", "create", name, *(f"--group={group}=SIGN" for group in groups or [kms.group]))
    kms.run_kmsctl("app", "show-key", name, "--output", api_key_file(nginx))
    nginx.configure_kms(api_key=f"file:{api_key_file(nginx)}")
    return name
