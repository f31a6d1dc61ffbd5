"""A missing key costs only its own site. A change that would break working sites is rejected."""

import secrets
import shutil
import socket

import pytest

from clients.reference_pem import reference_uri, write_reference
from kms import P256_KEY
from processes import free_port, output_of, run, wait_until
from services.custom_nginx import http, server
from services.reloading import api_key_file, assert_reload_fails, check, failures, install_new_app, new_key

WARNING, ERROR = "handshakes that need it fail until it is back", "differ from those of the running NGINX"
slow = pytest.mark.slow


@pytest.fixture
def group(kms) -> str:
    name = f"group-{secrets.token_hex(4)}"
    kms.run_kmsctl("group", "create", name)
    return name


@pytest.mark.parametrize("others", [0, pytest.param(1, marks=slow), pytest.param(10, marks=slow)])
def test_a_deleted_key(nginx, kms, others):
    """A listing replaces the searches after eight keys."""
    name, ports = new_key(nginx), [free_port() for _ in range(others)]
    sites = [server(port, *nginx.kms_key(new_key(nginx))) for port in ports]
    nginx.serve(*sites, nginx.site(key=name), nginx.file_site(), engine="")
    assert check(nginx) == ""
    kms.run_kmsctl("key", "delete", name, "--yes")

    def restart():
        nginx.stop()
        assert WARNING in check(nginx)
        nginx.start()

    for step in (nginx.reload, restart):
        (line,) = check(nginx).splitlines()
        assert "[warn]" in line and f'"{name}"' in line and WARNING in line
        step()
        assert len(failures(nginx)) == 2
        assert not any(failures(nginx, port) for port in (nginx.file_port, *ports))
    assert any("[error]" in line and WARNING in line for line in nginx.error_log().splitlines())


@slow
def test_the_site_recovers_without_a_reload(nginx, kms, group):
    app = install_new_app(nginx, group)
    nginx.serve(nginx.site())
    assert WARNING in (nginx.directory / "command.err").read_text() and len(failures(nginx)) == 2
    kms.run_kmsctl("app", "update", app, "--group", f"{kms.group}=SIGN")
    wait_until(lambda: failures(nginx) == [], "the recovery")


@pytest.mark.parametrize("sees_some", [False, pytest.param(True, marks=slow)])
def test_the_wrong_app(nginx, kms, group, sees_some):
    kms.run_kmsctl("app", "update", kms.app, "--group", group)
    other = new_key(nginx, group if sees_some else None)
    app = install_new_app(nginx, kms.group, group)
    nginx.serve(nginx.site(), server(nginx.file_port, *nginx.kms_key(other)))
    install_new_app(nginx, group)
    for _ in range(2):
        assert_reload_fails(nginx, ERROR)
    kms.run_kmsctl("app", "show-key", app, "--output", api_key_file(nginx))
    nginx.reload()
    assert failures(nginx) == []


@slow
def test_a_reload_that_fails_late_keeps_the_state(nginx):
    nginx.serve(nginx.site())
    (state,) = nginx.directory.glob("*.kms")
    before = state.read_bytes()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        nginx.configure(http(server(taken.getsockname()[1], *nginx.kms_key(new_key(nginx)))))
        run("kill", "-HUP", state.with_suffix("").read_text().strip())
        wait_until(lambda: "still could not bind" in nginx.error_log(), "the failure")
    assert state.read_bytes() == before


def test_an_app_that_cannot_sign(nginx, kms):
    install_new_app(nginx)
    nginx.serve(nginx.site())
    before = kms.signatures()
    nginx.reload()
    assert kms.signatures() == before
    kms.run_kmsctl("app", "create", "monitor", "--group", f"{kms.group}=VERIFY")
    kms.run_kmsctl("app", "show-key", "monitor", "--output", api_key_file(nginx))
    for _ in range(2):
        assert_reload_fails(nginx, f'sign with the key "{P256_KEY}"')
    install_new_app(nginx)
    nginx.reload()
    assert failures(nginx) == []


@slow
@pytest.mark.parametrize(("block", "undo"), [(["disable"], "enable"), (["delete", "--after", "7d"], "restore")])
def test_a_key_that_was_disabled_at_the_start_recovers(nginx, kms, block, undo):
    name = new_key(nginx)
    site = nginx.site(key=name)
    kms.run_kmsctl("key", *block, name, "--yes")
    nginx.serve(site)
    assert len(failures(nginx)) == 2
    kms.run_kmsctl("key", undo, name)
    wait_until(lambda: failures(nginx) == [], "the recovery")


@slow
def test_credentials_change_while_a_key_is_missing(nginx, kms):
    app, name = install_new_app(nginx), new_key(nginx)
    nginx.serve(nginx.site(), server(nginx.file_port, *nginx.kms_key(name)), main=nginx.keep_environment())
    kms.run_kmsctl("key", "delete", name, "--yes")
    kms.run_kmsctl("app", "reset-key", app, "--output", api_key_file(nginx))
    nginx.reload()
    install_new_app(nginx)
    nginx.reload()
    nginx.replace_binary()
    assert failures(nginx) == []


@slow
def test_after_a_start_during_an_outage(nginx, kms):
    name = new_key(nginx)
    site = nginx.site(key=name)
    kms.stop()
    try:
        nginx.serve(site)
    finally:
        kms.start()
    kms.run_kmsctl("key", "delete", name, "--yes")
    assert WARNING in check(nginx)


def test_a_new_reference_to_a_missing_key(nginx, kms):
    nginx.serve(nginx.site())
    name = new_key(nginx)
    for new, old in zip(nginx.kms_key(name), nginx.kms_key(), strict=True):
        shutil.copy(new, old)
    kms.run_kmsctl("key", "delete", name, "--yes")
    assert_reload_fails(nginx, ERROR)


def test_other_settings_that_still_find_the_key_or_distrust_the_kms(nginx, authority):
    nginx.serve(nginx.site())
    nginx.configure_kms(keys=[new_key(nginx)])
    assert WARNING not in check(nginx)
    nginx.configure_kms()
    shutil.copy(authority.certificate, nginx.directory / "kms-ca.pem")
    assert "not trusted" in check(nginx, 1)


@slow
def test_a_disabled_app_is_a_rejected_credential(nginx, kms):
    app = install_new_app(nginx)
    nginx.configure(http(nginx.site(), nginx.file_site()))
    kms.run_kmsctl("app", "update", app, "--disable-login")
    assert "does not accept the API key" in check(nginx, 1)


@slow
def test_a_damaged_state_file_accepts_nothing(nginx, kms):
    name, state = new_key(nginx), nginx.directory / "nginx.pid.kms"
    nginx.serve(nginx.site(key=name))
    kms.run_kmsctl("key", "delete", name, "--yes")
    content = state.read_bytes()
    assert state.stat().st_mode & 0o777 == 0o600
    for damaged in (b"", content[:-1], b"\0" + content, bytes(1 << 20)):
        state.write_bytes(damaged)
        assert ERROR in check(nginx, 1)
    state.unlink()
    run("mkfifo", state)
    assert ERROR in check(nginx, 1)


@slow
def test_other_ways_to_load_a_key_fail_early(nginx, group):
    install_new_app(nginx, group)
    (key, _), words = nginx.kms_key(), f'no private key "{P256_KEY}"'
    result = run("openssl", "pkey", "-engine", "kms", "-in", key, "-pubout", env=nginx.environment, check=False)
    assert result.returncode == 1 and words in output_of(result)
    module, nginx.module = nginx.module, None
    assert words in check(nginx.configure(f"ssl_engine kms;{http(nginx.site())}"), 1)
    nginx.module = module
    write_reference(reference_uri(key).partition("?")[0], key)
    assert words in check(nginx.configure(http(nginx.site())), 1)
