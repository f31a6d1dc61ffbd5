"""`make demo CHECK=1`, but for the build: the script that it runs."""

import os
import re
import signal
import socket
import subprocess

import pytest
from pages import README, blocks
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


STORY = [
    "kmsctl key generate www",
    r"pkcs11-tool .* --list-objects.*\n +Private Key Object; EC",
    "pkcs11-tool .* --sign",
    "Verified OK",
    "engine:pkcs11:label_www;|ssl_engine kms;",
    "Hello from www.example.com",
    r"kmsctl server add.*\n.*kmsctl nginx adopt.*\n.*: adopted",
    'App "web1" signed with',
    r"kmsctl server remove.*\n.*curl.*\n.*alert internal error",
    r"Hello from www.example.com.*\n\nAll checks passed",
]


def checked_run(root, environment) -> tuple[str, str]:
    """Returns the screen and the log of a run that told the whole story, and left nothing running."""
    text = output_of(run(root / DEMO, env=environment, cwd=root, timeout=300))
    assert re.search("(?s:.*)".join(f"(?:{step})" for step in STORY), text), text
    assert len(text.splitlines()) <= 50 + ("module was not built" in text) + 2 * ("libp11 cannot sign" in text)
    directory = root / DIRECTORY
    log = (directory / "log").read_text()
    assert "is not a setting" not in log and log.count("The audit log has one new signature") == 7
    for part in log.split("Two commands"):
        for version in ("TLSv1.2", "TLSv1.3"):
            assert f"Hello from www.example.com over {version}." in part
    served = (directory / "site/nginx.conf").read_text()
    assert ("ssl_engine kms;" in served) != ("\nload_module" in served)
    assert served.count("/site/kms/") == 2 * log.count("The KMS signed a handshake") == 4

    assert not list(directory.glob("site/key*")) and not (directory / "rsa.key").exists()
    assert directory.stat().st_mode & 0o077 == 0
    for secret in ("api-key", "admin-password"):
        assert (directory / secret).read_text().strip() not in text + log
    assert not is_listening(int(environment["PORT"])), "NGINX was left running"
    assert run("pgrep", "-f", f"{directory}/kms", check=False).returncode == 1, "kmsd was left running"
    return text, log


def test_the_story(root, environment):
    """The relay's count of concurrent requests proves the NGINX module's gain. The rates depend on the machine."""
    text, log = checked_run(root, environment)
    assert ("through libp11's engine" in text) != ("This libp11 cannot sign" in text)
    [excerpt] = [block.text for block in blocks(README) if "$ curl" in block.text]
    parts = re.split(r"\n|…|8443", excerpt)
    assert re.search(".*?".join(map(re.escape, parts)), text, re.DOTALL), "the README shows other output"
    overlap = dict(re.findall(r"(\w+) the NGINX module: \d+ handshakes per second \(.*KMS: (\d+)\)", log))
    assert int(overlap["Without"]) == 1 and int(overlap["With"]) > 1, log
    assert "\nload_module" in (root / DIRECTORY / "site/nginx.conf").read_text()
    relay = re.search(r"\$ (relay.py \d+ 50)\n", log)[1]
    assert run("pgrep", "-f", relay, check=False).returncode == 1, "the relay was left running"


@pytest.mark.slow
def test_twice_in_a_row_without_the_nginx_module(root, environment, tmp_path):
    for _ in range(2):
        text, log = checked_run(root, environment | {"KMS_PKCS11_NGINX_BUILDS": str(tmp_path)})
        assert "The NGINX module was not built" in text and "handshakes per second" not in log
        assert "\nload_module" not in (root / DIRECTORY / "site/nginx.conf").read_text()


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
        assert f"https://www.example.com:{port}/" in log.read_text()
        console = re.search(r"https://localhost:\d+/console/", log.read_text())[0]
        assert b"<title>kmsd</title>" in run("curl", "--silent", "--cacert", root / DIRECTORY / "kms/ca.pem", console).stdout
        session = run(
            "curl", "--silent", "--fail", "--cacert", root / DIRECTORY / "kms/ca.pem", "--request", "POST", "--user",
            f"admin@localhost:{(root / DIRECTORY / 'admin-password').read_text().strip()}", f"{console}session",
        )  # fmt: skip
        assert b"access_token" in session.stdout
        advice = re.search(r"begin with: (.*)", log.read_text())[1]
        # The handshake after the revocation must fail.
        steps = re.sub(r"\$ (curl .*)\n.*alert", r"$ ! \1 || exit 1\n", log.read_text().partition("\n2. ")[2])
        script = "\n".join([advice, *re.findall(r"\$ (.*)", steps)])
        with_proxy = clean_environment(https_proxy=f"http://127.0.0.1:{free_port()}")
        assert run("bash", "-ec", script, cwd=root, env=with_proxy).stdout.count(b"Hello from www.example.com") == 3
        assert "Another demo is running" in output_of(run(root / DEMO, env=environment, check=False))
        assert demo.poll() is None
        os.killpg(demo.pid, signal.SIGINT)
        assert demo.wait(timeout=PATIENCE) == 0, log.read_text()
        assert not is_listening(int(port))
    finally:
        if demo.poll() is None:
            os.killpg(demo.pid, signal.SIGTERM)
            demo.wait(timeout=PATIENCE)


@pytest.mark.slow
def test_a_killed_demo_leaves_no_server(root, environment):
    with subprocess.Popen([root / DEMO], env=environment, stdout=subprocess.DEVNULL) as demo:
        wait_until(lambda: is_listening(int(environment["PORT"])), "NGINX's start")
        demo.kill()
    wait_until(lambda: run("pgrep", "-f", root / DIRECTORY, check=False).returncode == 1, "the servers' exit")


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
    assert f"{tmp_path}/kmsd is missing: run `make demo`" in result.stderr.decode()


def test_a_missing_tool_is_named(root, environment, tmp_path):
    """A PATH that holds what the script itself needs, but no curl."""
    for name in ("bash", "dirname", "realpath", "env", "id", "sed", "openssl", "flock"):
        (tmp_path / name).symlink_to(run("sh", "-c", f"command -v {name}").stdout.decode().strip())
    result = run(tmp_path / "bash", root / DEMO, env=environment | {"PATH": str(tmp_path)}, cwd=root, check=False)
    assert result.returncode != 0
    assert "curl is missing. Install it" in result.stderr.decode()


def test_a_foreign_folder_is_kept(root, environment, tmp_path):
    (tmp_path / "notes").touch()
    result = run(root / DEMO, env=environment | {"KMS_PKCS11_DEMO": str(tmp_path)}, check=False)
    assert result.returncode == 1 and "was not created by the demo" in output_of(result)
    assert (tmp_path / "notes").exists()
