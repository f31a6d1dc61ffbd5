"""Host names: a name server that hangs takes no call's time but its own."""

import time

import pytest

import cryptoki as ck
from module_host import ModuleHost
from processes import as_root, clean_environment, output_of, run

pytestmark = pytest.mark.slow

DEADLINE = 2.0


@pytest.fixture
def silent_names(stand_in) -> dict[str, str]:
    return {"LD_PRELOAD": str(stand_in("silent_names"))}


def seconds_of_login(host, pin) -> float:
    began = time.monotonic()
    with pytest.raises(ck.Refused) as refusal:
        host.login(pin=pin)
    assert refusal.value.value == ck.rv("DEVICE_ERROR")
    return time.monotonic() - began


@pytest.mark.parametrize("is_old", [False, True], ids=["this libcurl", "libcurl 7.76"])
def test_a_name_server_that_hangs(binaries, kms, settings, silent_names, old_libcurl, tmp_path, is_old, bound):
    path = settings("https://kms.silent", retry_timeout_millis=int(DEADLINE * 1000))
    env = clean_environment(KMS_PKCS11_CONF=str(path), **silent_names, **(old_libcurl if is_old else {}))
    with ModuleHost(binaries.module, env, tmp_path / "log") as host:
        # Answers when the process has started.
        host.open()
        for _ in range(2):
            bound(seconds_of_login(host, kms.api_key), DEADLINE * 1.1, "seconds of C_Login")
        assert "the DNS lookup of kms.silent timed out" in host.log()


def test_a_name_server_that_hangs_and_another_endpoint(attempt, kms, silent_names):
    assert attempt(["https://kms.silent", kms.url], silent_names, ca_certs_file=str(kms.ca_file))


def test_a_name_that_does_not_exist(attempt):
    assert attempt("https://kms.invalid").failed("Could not resolve host: kms.invalid", "this machine's DNS")


def test_a_process_that_may_start_no_thread(binaries, kms, settings):
    """As HAProxy's workers. The limit does not hold for root, so another user gets root's right to read files."""
    configuration = settings(f"https://localhost:{kms.port}", ca_certs_file=str(kms.ca_file))
    another_user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups",
                    "--inh-caps=+dac_override", "--ambient-caps=+dac_override"]  # fmt: skip
    tool = ["pkcs11-tool", "--module", binaries.module, "--login", "--pin", kms.api_key, "-O"]
    command = [*as_root(), "env", f"KMS_PKCS11_CONF={configuration}", *another_user, "prlimit", "--nproc=0", *tool]
    assert "Private Key Object" in output_of(run(*command))


def test_the_name_of_a_proxy(attempt):
    assert attempt("https://127.0.0.1:1", proxy="http://proxy.invalid:3128").failed(
        "Could not resolve proxy: proxy.invalid", "the host name of the proxy"
    )
