"""What is no file, wherever a file is named: each program ends soon and says what it is. A new place is a row."""

import os
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from clients.pkcs11_tool import PKCS11Tool
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow


@pytest.fixture
def things(tmp_path):
    """What somebody may name by mistake, and the words for it."""
    folder, pipe, bound, large = (tmp_path / name for name in ("folder", "pipe", "socket", "large"))
    folder.mkdir()
    os.mkfifo(pipe, 0o600)
    with open(large, "wb", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
        file.truncate(1 << 30)
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(bound))
        yield {
            folder: "is a directory",
            pipe: "is a pipe",
            bound: "is a socket",
            large: "is larger than ",
            "/dev/zero": "is a device",
            tmp_path / "missing": "No such file",
        }


def kmsctl(*arguments, **environment):
    def place(kms, binaries, path):
        values = {name: value.format(path) for name, value in environment.items()}
        return kms.run_kmsctl(*(path if word is None else word for word in arguments), check=False, **values)

    return place


def kmsd(*arguments):
    return lambda kms, binaries, path: run(binaries.kmsd, *arguments, path, check=False)


def module(**variables):
    def place(kms, binaries, path):
        environment = clean_environment(FORTANIX_API_ENDPOINT=kms.url, **variables)
        environment = {name: value.format(path) for name, value in environment.items()}
        return PKCS11Tool(binaries.module, environment)("-L", check=False)

    return place


def pin(kms, binaries, path):
    environment = clean_environment(FORTANIX_API_ENDPOINT=kms.url)
    return PKCS11Tool(binaries.module, environment)("-O", "--login", "--pin", f"file:{path}", check=False)


IMPORT = ("key", "import", "x", "--file")
PLACES = {
    "module: configuration": module(KMS_PKCS11_CONF="{}"),
    "module: API key": module(FORTANIX_API_KEY="file:{}"),
    "module: PIN": pin,
    "kmsd: configuration": kmsd("serve", "--check", "--config"),
    "kmsd: password": kmsd("init", "--data", "/nonexistent/data", "--admin-password-file"),
    "kmsctl: API key": kmsctl("key", "list", "--api-key-file", None),
    "kmsctl: API key in a variable": kmsctl("key", "list", FORTANIX_API_KEY="file:{}"),
    "kmsctl: password": kmsctl("login", "--user", "a@example.org", "--password-file", None),
    "kmsctl: key": kmsctl(*IMPORT, None),
    "kmsctl: secret key": kmsctl(*IMPORT, None, "--type", "secret"),
    "kmsctl: authority": kmsctl("key", "list", "--ca-file", None),
    "kmsctl: hosts": kmsctl("agent", "keyval", "zone", "--hosts-file", None),
    "kmsctl: JSON": kmsctl("approval", "request", "POST", "/crypto/v1/keys", "--body", None),
}


@pytest.mark.parametrize("place", PLACES)
def test_what_is_no_file(kms, binaries, things, place):
    """All at the same time: a program waits some seconds for somebody to write to the pipe."""
    with ThreadPoolExecutor(len(things)) as pool:
        results = {thing: pool.submit(PLACES[place], kms, binaries, thing) for thing in things}
    for thing, words in things.items():
        result = results[thing].result()
        assert result.returncode != 0 and words in output_of(result), f"{thing}: {output_of(result)}"


def test_authorities_of_the_system(kms, binaries, things, module_env):
    """Without them the KMS is not trusted, and the module's host goes on."""
    environment = clean_environment(FORTANIX_API_ENDPOINT=kms.url, FORTANIX_API_KEY=kms.api_key)
    with ThreadPoolExecutor(len(things)) as pool:
        tools = [PKCS11Tool(binaries.module, environment | {"SSL_CERT_FILE": str(thing)}) for thing in things]
        results = [pool.submit(tool, "-O", check=False) for tool in tools]
    assert all(result.result().returncode != 0 for result in results)
    assert "Private Key" in output_of(PKCS11Tool(binaries.module, module_env)("-O", "--login", "--pin", kms.api_key))


@pytest.mark.parametrize("command", ['"$0" "$@" <(cat "$FILE")', '"$0" "$@" - < "$FILE"', 'cat "$FILE" | "$0" "$@" -'])
def test_pipes_of_a_shell_are_files(kms, binaries, command):
    environment = clean_environment(
        KMSCTL_ENDPOINT=kms.url, KMSCTL_CA_FILE=str(kms.ca_file), FILE=str(kms.api_key_file)
    )
    run("bash", "-c", command, binaries.kmsctl, "key", "list", "--api-key-file", env=environment)
