"""`make demo CHECK=1`, but for the build: the script that it runs."""

import os
import re
import signal
import socket
import subprocess

import pytest
from processes import PATIENCE, clean_environment, free_port, is_listening, output_of, run, wait_until

DEMO = "pkcs11-conf/demo/demo"
DIRECTORY = ".build/demo-of-the-tests"


@pytest.fixture
def environment(binaries) -> dict[str, str]:
    """As `make demo CHECK=1` sets it, in a directory of its own and on a free port."""
    assert binaries.kmsd.parent == binaries.kmsctl.parent, "the demo takes kmsd and kmsctl from one directory"
    return clean_environment(
        CHECK="1",
        HOME=os.environ.get("HOME", "/nonexistent"),
        KMS_PKCS11_BUILD=str(binaries.kmsd.parent),
        KMS_PKCS11_DEMO=DIRECTORY,
        KMS_PKCS11_MODULE=str(binaries.module),
        PORT=str(free_port()),
    )


def checked_run(root, environment) -> str:
    """Returns the output of a run that served the page with libp11 and with key references, and left nothing running."""
    text = output_of(run(root / DEMO, env=environment, cwd=root, timeout=300))
    assert "All checks passed." in text and "is not a setting" not in text
    for part in text.split("NGINX with libp11's engine")[1].split("with two commands"):
        for version in ("TLSv1.2", "TLSv1.3"):
            assert f"Hello from app.aserracorp.com over {version}." in part
    served = (root / DIRECTORY / "nginx/nginx.conf").read_text()
    assert ("ssl_engine kms;" in served) != ("\nload_module" in served)
    assert served.count("/nginx/kms/") == 2 * text.count("The KMS signed a handshake") == 4
    assert not list((root / DIRECTORY / "site").glob("key*"))
    assert not is_listening(int(environment["PORT"])), "NGINX was left running"
    assert run("pgrep", "-f", f"{DIRECTORY}/kms", check=False).returncode == 1, "kmsd was left running"
    return text


def test_twice_in_a_row_with_and_without_the_nginx_module(root, environment, tmp_path):
    """The relay's count of concurrent requests proves the gain. The rates depend on the machine."""
    served = root / DIRECTORY / "nginx/nginx.conf"
    text = checked_run(root, environment)
    overlap = dict(re.findall(r"(\w+) the NGINX module: +\d+ handshakes per second \(.*KMS: (\d+)\)", text))
    assert int(overlap["Without"]) == 1 and int(overlap["With"]) > 1, text
    assert "\nload_module" in served.read_text()
    relay = re.search(r"\$ (\S+/relay.py \d+ 50)\n", text)[1]
    assert run("pgrep", "-f", relay, check=False).returncode == 1, "the relay was left running"

    text = checked_run(root, environment | {"KMS_PKCS11_NGINX_BUILDS": str(tmp_path)})
    assert "The NGINX module was not built" in text and "handshakes per second" not in text
    assert "\nload_module" not in served.read_text()


@pytest.mark.slow
def test_leaves_no_private_key_and_no_readable_secret(root, environment):
    run(root / DEMO, env=environment, cwd=root, timeout=300)
    directory = root / DIRECTORY
    assert directory.stat().st_mode & 0o077 == 0
    assert not (directory / "rsa.key").exists()


@pytest.mark.slow
def test_stays_until_interrupted(root, environment, tmp_path):
    """Ctrl-C goes to every process of the terminal, as here to every process of the session."""
    del environment["CHECK"]
    log = tmp_path / "output"
    with open(log, "wb") as output:
        demo = subprocess.Popen(
            # Tests that run in the background of a shell have SIGINT ignored, and so would the demo.
            ["env", "--default-signal=INT", root / DEMO], env=environment, cwd=root, stdin=subprocess.DEVNULL,
            stdout=output, stderr=subprocess.STDOUT, start_new_session=True,
        )  # fmt: skip
    try:
        wait_until(
            lambda: demo.poll() is not None or "Ctrl-C ends the demo." in log.read_text(), "the demo's last line", 300
        )
        port = environment["PORT"]
        assert f"https://app.aserracorp.com:{port}/" in log.read_text()
        console = re.search(r"https://localhost:\d+/console/", log.read_text())[0]
        assert b"<title>kmsd</title>" in run("curl", "--silent", "--cacert", root / DIRECTORY / "kms/ca.pem", console).stdout
        session = run(
            "curl", "--silent", "--fail", "--cacert", root / DIRECTORY / "kms/ca.pem", "--request", "POST", "--user",
            f"admin@localhost:{(root / DIRECTORY / 'admin-password').read_text().strip()}", f"{console}session",
        )  # fmt: skip
        assert b"access_token" in session.stdout
        page = run(
            "curl", "--silent", "--cacert", root / DIRECTORY / "ca/ca.pem",
            "--resolve", f"app.aserracorp.com:{port}:127.0.0.1", f"https://app.aserracorp.com:{port}/",
        )  # fmt: skip
        assert page.stdout.startswith(b"Hello from app.aserracorp.com")
        assert demo.poll() is None
        os.killpg(demo.pid, signal.SIGINT)
        assert demo.wait(timeout=PATIENCE) == 0, log.read_text()
        assert not is_listening(int(port))
    finally:
        if demo.poll() is None:
            os.killpg(demo.pid, signal.SIGTERM)
            demo.wait(timeout=PATIENCE)


def test_a_busy_port_is_named(root, environment):
    with socket.create_server(("127.0.0.1", 0)) as busy:
        port = busy.getsockname()[1]
        result = run(root / DEMO, env=environment | {"PORT": str(port)}, cwd=root, check=False)
    assert result.returncode != 0
    assert f"Port {port} is in use" in result.stderr.decode()
    assert "make demo PORT=" in result.stderr.decode()


def test_a_missing_build_is_named(root, environment, tmp_path):
    result = run(root / DEMO, env=environment | {"KMS_PKCS11_BUILD": str(tmp_path)}, cwd=root, check=False)
    assert result.returncode != 0
    assert f"{tmp_path}/kmsd is missing: build it with `make products`." in result.stderr.decode()


def test_a_missing_tool_is_named(root, environment, tmp_path):
    """A PATH that holds what the script itself needs, but no curl."""
    for name in ("bash", "dirname", "realpath", "env", "id", "sed", "openssl", "rm"):
        (tmp_path / name).symlink_to(run("sh", "-c", f"command -v {name}").stdout.decode().strip())
    result = run(tmp_path / "bash", root / DEMO, env=environment | {"PATH": str(tmp_path)}, cwd=root, check=False)
    assert result.returncode != 0
    assert "curl is missing: install it with `make packages`." in result.stderr.decode()
