"""Passwords that are lost, and password files as editors write them: nobody is locked out."""

import base64
import codecs
import json
import re

import pytest

from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow

USAGE, DATA, NO_INPUT, UNAVAILABLE = 64, 65, 66, 69
WORD = "Grüße aus Köln"
OLD = "correct horse battery staple"


def secret_file(path, content: bytes):
    path.write_bytes(content)
    path.chmod(0o600)
    return path


def login(kms, rest_client, password: str, email: str = "admin@localhost") -> int:
    """The status that somebody gets who types this."""
    rest = rest_client(kms, "Basic " + base64.b64encode(f"{email}:{password}".encode()).decode())
    status = rest.ask("POST", "/sys/v1/session/auth").status
    rest.close()
    return status


def kmsctl_login(binaries, kms, directory, file):
    """As `kmsctl login --password-file` does it."""
    environment = clean_environment(
        KMSCTL_ENDPOINT=kms.url, KMSCTL_CA_FILE=str(kms.ca_file), KMSCTL_SESSION=str(directory / "session.json")
    )
    return run(
        binaries.kmsctl, "login", "--user", kms.admin, "--password-file", file, env=environment, check=False
    )  # fmt: skip


FORMS = {
    "plain": WORD.encode() + b"\n\n",
    "mark": codecs.BOM_UTF8 + WORD.encode() + b"\r\n",
    "utf-16": codecs.BOM_UTF16_LE + (WORD + "\r\n").encode("utf-16-le"),
}


@pytest.mark.parametrize("form", FORMS)
def test_a_password_file_means_what_is_typed(binaries, new_kms, rest_client, tmp_path, form):
    file = secret_file(tmp_path / "password", FORMS[form])
    kms = new_kms(initialize=False)
    run(binaries.kmsd, "init", "--data", kms.data, "--admin-password-file", file)
    kms.start()
    assert login(kms, rest_client, WORD) == 200
    assert kmsctl_login(binaries, kms, tmp_path, file).returncode == 0


def test_the_password_can_come_from_standard_input(binaries, new_kms, rest_client):
    kms = new_kms(initialize=False)
    run(binaries.kmsd, "init", "--data", kms.data, "--admin-password-file", "-", input=f"{WORD}\n".encode())
    kms.start()
    assert login(kms, rest_client, WORD) == 200


def test_a_password_that_nobody_could_type_is_refused(binaries, tmp_path):
    init = (binaries.kmsd, "init", "--data", tmp_path / "data")
    for content, part in [(b"one line\nanother\n", "more than one line"), (b"not\x00text\x01\x02", "not UTF-8 text")]:
        file = secret_file(tmp_path / "password", content)
        result = run(*init, "--admin-password-file", file, check=False)
        assert result.returncode == DATA and part in output_of(result), output_of(result)
    result = run(
        "sh", "-c", "KMSD_ADMIN_PASSWORD=$(printf 'Gr\\374\\337e an alle') exec \"$@\"", "sh", *init, check=False
    )
    assert result.returncode == USAGE and "not UTF-8" in output_of(result)
    assert not (tmp_path / "data").exists()


def test_what_the_first_version_took_a_file_for_stays_valid(binaries, new_kms, tmp_path):
    """It took the byte order mark for a part of the passphrase, and kmsctl for one of the password."""
    file = secret_file(tmp_path / "secret", codecs.BOM_UTF8 + b"a rather long passphrase\n")
    former = secret_file(tmp_path / "former", codecs.BOM_UTF8 * 2 + b"a rather long passphrase\n")
    kms = new_kms(initialize=False)
    # With the mark twice, one of them is kept today.
    passphrase = ("--master-key", "passphrase", "--passphrase-file", former)
    run(binaries.kmsd, "init", "--data", kms.data, *passphrase, "--admin-password-file", former)
    assert "all is well" in output_of(run(binaries.kmsd, "verify", "--data", kms.data, "--passphrase-file", file))
    kms.arguments = ["--passphrase-file", file]
    kms.start()
    result = kmsctl_login(binaries, kms, tmp_path, file)
    assert result.returncode == 0, output_of(result)


def test_an_administrator_resets_the_password_of_another_user(server, rest_client):
    admin = server.admin_session()
    body = {"user_email": "lost@x", "user_password": OLD, "account_role": ["ACCOUNTMEMBER"]}
    path = "/sys/v1/users/" + admin.expect(201, "POST", "/sys/v1/users", body).json()["user_id"]
    session = server.user_session("lost@x", OLD)
    for password in ("short", "x" * 1025):
        admin.expect(400, "PATCH", path, {"user_password": password})
    session.expect(403, "PATCH", path, {"user_password": "of my own making"})
    assert admin.expect(200, "PATCH", path, {"user_password": WORD}).json()["user_email"] == "lost@x"
    session.expect(401, "GET", "/sys/v1/users")
    assert (login(server, rest_client, OLD, "lost@x"), login(server, rest_client, WORD, "lost@x")) == (401, 200)
    messages = [hit["_source"]["message"] for hit in admin.expect(200, "GET", "/sys/v1/logs?size=20").json()["hits"]]
    assert any('"lost@x"' in message and "new password" in message for message in messages)
    session.close()
    admin.close()


# kmsd reset-password


def test_reset_with_the_server_stopped(binaries, new_kms, rest_client, tmp_path):
    kms = new_kms()
    reset = (binaries.kmsd, "reset-password", "--data", kms.data)
    kms.start()
    refused = run(*reset, check=False)
    assert refused.returncode == UNAVAILABLE and "stop it first" in output_of(refused)
    kms.stop()
    (made,) = re.findall(r"^password:\s+(\S+)$", run(*reset).stdout.decode(), re.MULTILINE)
    kms.start()
    assert (login(kms, rest_client, kms.password), login(kms, rest_client, made)) == (401, 200)

    # Of another one, from a file. With two administrators it must be said who.
    kms.password = made
    admin = kms.admin_session()
    second = {"user_email": "second@x", "user_password": OLD, "account_role": ["ACCOUNTADMINISTRATOR"]}
    admin.expect(201, "POST", "/sys/v1/users", second)
    kms.stop()
    refused = run(*reset, check=False)
    assert refused.returncode == USAGE and "admin@localhost, second@x" in output_of(refused)
    refused = run(*reset, "--user", "nobody@x", check=False)
    assert refused.returncode == NO_INPUT and "second@x" in output_of(refused)
    file = secret_file(tmp_path / "password", WORD.encode())
    result = run(*reset, "--user", "Second@x", "--password-file", file)
    assert b"password:" not in result.stdout
    run(*reset, "--user", kms.admin, env=clean_environment(KMSD_NEW_PASSWORD=kms.password))
    kms.start()
    assert login(kms, rest_client, WORD, "second@x") == 200

    # The audit log tells, in the account of the user, and its chain is whole.
    hits = kms.admin_session().expect(200, "GET", "/sys/v1/logs?size=50").json()["hits"]
    records = [hit["_source"] for hit in hits if "was reset" in hit["_source"]["message"]]
    assert [record["message"] for record in records] == [
        f'The password of user "{email}" was reset' for email in (kms.admin, "second@x", kms.admin)
    ]
    assert all(record["actor_type"] == "System" and record["acct_id"] and record["object_id"] for record in records)
    assert WORD not in json.dumps(hits) and made not in json.dumps(hits)
    assert "all is well" in kms.verify()
    admin.close()
