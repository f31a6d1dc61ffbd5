# SPDX-License-Identifier: Apache-2.0
"""osslsigncode and jarsigner sign after two approvals. The shard `dsm` repeats this with DSM's API."""

import shutil
from pathlib import Path

import pytest

from clients.client_token import ClientToken, make_token
from clients.java_token import JavaToken
from clients.quorum import SETTINGS, Quorum
from clients.token_tool import TokenTool
from processes import output_of, run

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def release(request, kms, authority, tmp_path_factory) -> tuple[ClientToken, Quorum, Path]:
    directory = tmp_path_factory.mktemp("release")
    token = make_token(request, directory)
    tool = TokenTool(token, directory)
    certificate = tool.certify(tool.generate_pair("rsa:2048", "release", "01"), authority)
    people = Quorum(kms)
    people.guard(token.pin)
    with Path(token.env["KMS_PKCS11_CONF"]).open("a") as settings:
        settings.write(SETTINGS.format(300))
    return token, people, certificate


def test_osslsigncode(release, tmp_path):
    token, people, certificate = release
    program = shutil.copy(next(Path("/usr/lib/systemd/boot/efi").glob("systemd-boot*64.efi")), tmp_path)
    signed = tmp_path / "signed.efi"
    key = ("-pkcs11module", token.module, "-key", "pkcs11:object=release;type=private", "-pass", token.pin)
    files = ("-certs", certificate, "-in", program, "-out", signed)
    people.approved(lambda: run("osslsigncode", "sign", "-h", "sha256", *key, *files, env=token.env))
    assert "verification OK" in output_of(run("sbverify", "--cert", certificate, signed))


def test_jarsigner(release, tmp_path):
    token, people, _ = release
    java = JavaToken(token, tmp_path)
    jar = java.jar(b"release")
    people.approved(lambda: java.jarsigner(jar, "release"))
    assert "jar verified" in output_of(run("jarsigner", "-verify", jar))
