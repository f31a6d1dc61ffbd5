"""The examples of code-signing.md create signatures that another program accepts, unless the data was changed."""

import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest
from build_machine import PAGE, PROJECT, commands, with_backend, with_kmsd
from cryptography import x509
from signature_verifiers import MODULE_MAGIC, Verifier, split_git_object

from pages import blocks, examples
from processes import run, wait_until

pytestmark = pytest.mark.slow

# The other backends, each with the `make_key` kind of an RSA key that signs with PKCS#1 v1.5 and SHA-256.
BACKENDS = {"aws": "rsa", "azure": "rsa", "google": "rsa-pkcs1", "openbao": "rsa"}
OPENPGP_SHA256 = b"8"
ENROLLMENT = """
    umask 077; echo 'chosen by an administrator' > first; echo 'chosen by its own user' > own
    kmsctl user create {email} --password-file first
    export KMSCTL_SESSION={session}
    kmsctl login --user {email} --password-file first \\
        --endpoint https://kms.example.com:8443 --ca-file /etc/kms-pkcs11/ca.pem
    kmsctl password --current-password-file first --password-file own
"""


@pytest.fixture(scope="module", params=["kmsd", *BACKENDS])
def build(request, binaries, tmp_path_factory):
    name = request.param
    set_up = with_kmsd if name == "kmsd" else partial(with_backend, name, BACKENDS[name])
    with set_up(binaries, tmp_path_factory.mktemp(name)) as machine:
        yield machine


@pytest.fixture(scope="module")
def openpgp_key(build) -> bytes:
    build.run_section("GnuPG")
    return build.read("release.asc")


@pytest.fixture
def verifier(build, tmp_path) -> Verifier:
    return Verifier(tmp_path, build.ca.certificate, build.certificate)


def assert_signed(is_valid, data: bytes, word: bytes = b"ORIGINAL"):
    """The signature is valid for the data, and invalid once `word` is changed in it."""
    assert is_valid(data)
    assert word in data
    assert not is_valid(data.replace(word, word.swapcase(), 1))


def assert_tag_and_commit_signed(build, is_valid, tag: str):
    for name in (tag, f"{tag}^{{commit}}"):
        signature, data = split_git_object(build.git_object(name))
        assert_signed(partial(is_valid, signature), data, b"Release 1")


def test_the_key_file_is_a_reference(build):
    assert build.read("release.key").startswith(b"-----BEGIN PKCS#11 PROVIDER URI-----")


def test_authenticode(build, verifier):
    build.run_section("Windows programs")
    assert_signed(verifier.sbverify, build.read("app-signed.exe"))


def test_uefi(build, verifier):
    build.run_section("UEFI Secure Boot")
    assert_signed(verifier.osslsigncode, build.read("boot-signed.efi"), b"systemd-boot")


def test_kernel_module(build, verifier):
    assert re.search(r"signer: +Test CA", build.run_section("Linux kernel modules"))
    assert_signed(verifier.kernel_module, build.read("driver.ko"))
    build.shell("strip --strip-debug -o stripped.ko driver.ko")
    assert MODULE_MAGIC not in build.read("stripped.ko")


def test_jar(build, verifier):
    build.run_section("JAR files")
    assert_signed(partial(verifier.jar_entry, build.read("app.jar"), "app.c"), build.read("app.c"))
    # Java does not trust the test CA.
    build.shell("jarsigner -verify app.jar; ! jarsigner -verify -strict app.jar")
    tamper = "cp app.jar /tmp; cd /tmp; echo changed > app.c; jar --update --file app.jar app.c"
    assert "digest error for app.c" in build.shell(f"{tamper}; ! jarsigner -verify app.jar")


def test_gnupg(build, verifier, openpgp_key):
    assert_signed(partial(verifier.openpgp, openpgp_key, build.read("app.tar.asc")), build.read("app.tar"))


def test_gnupg_uses_the_kms_key_and_only_sha256(build, openpgp_key, tmp_path):
    dump = ("gpg", "--homedir", tmp_path, "--no-autostart", "--verbose", "--list-packets")
    packets = b"".join(run(*dump, input=data).stdout for data in (openpgp_key, build.read("app.tar.asc")))
    modulus = x509.load_pem_x509_certificate(build.certificate.read_bytes()).public_key().public_numbers().n
    assert b"%X" % modulus in packets
    assert re.findall(rb"digest algo (\d+)", packets) == [OPENPGP_SHA256] * 2


def test_gnupg_on_another_build_machine(build, verifier, openpgp_key):
    configure, _, sign = (block.text for block in examples(PAGE, "GnuPG"))
    copy = "mkdir ~; cp app.tar release.asc ~; cd"
    build.shell(f"{copy}\n{configure}\ngpg --import release.asc\n{sign}", HOME="/root/second")
    assert verifier.openpgp(openpgp_key, build.read("/root/second/app.tar.asc"), build.read("app.tar"))


def test_git_with_gnupg(build, verifier, openpgp_key):
    build.run_section("git with GnuPG")
    assert_tag_and_commit_signed(build, partial(verifier.openpgp, openpgp_key), "v1.0")


def test_git_with_ssh(build, verifier):
    build.run_section("git with SSH")
    is_valid = partial(verifier.ssh, build.read("/root/commits.pub"))
    assert_tag_and_commit_signed(build, partial(is_valid, b"git"), "v1.1")
    assert_signed(partial(is_valid, b"file", build.read("app.tar.sig")), build.read("app.tar"))


def test_ssh_agent_rejects_an_empty_pin(build):
    start, add, *_ = commands("git with SSH").splitlines()
    assert "agent refused operation" in build.shell(f"{start}\n! {add}", SSH_ASKPASS="true")


def test_two_people_approve_a_release(binaries, tmp_path):
    policy, settings, vote = (block.text for block in examples(PAGE, "Require two approvals"))
    with with_kmsd(binaries, tmp_path) as build, ThreadPoolExecutor(1) as pool:
        administrator = partial(build.reader.shell, folder=PROJECT)
        sessions = {f"{name}@example.com": f"/root/{name}.json" for name in ("alice", "bob")}
        for email, session in sessions.items():
            administrator(ENROLLMENT.format(email=email, session=session))
        administrator(policy + settings)
        signing = pool.submit(build.run_section, "Windows programs")
        pending = partial(administrator, "kmsctl approval list --status pending", KMSCTL_SESSION=session)
        (request,) = wait_until(lambda: set(re.findall(r"\w{8}-[\w-]{27}", pending())), "the request", interval=0.5)
        for session in sessions.values():
            assert not signing.done()
            shown = administrator(vote.replace("ID", request), KMSCTL_SESSION=session)
        digest = re.search(r"Digest:? +(SHA256 \w{64})", shown)[1]
        assert digest in signing.result() and '"release"' in shown and re.search(r"Asked by:? +build", shown)
        assert_signed(
            Verifier(tmp_path, build.ca.certificate, build.certificate).sbverify, build.read("app-signed.exe")
        )


def test_every_block_is_run():
    sources = "".join(file.read_text() for file in Path(__file__).parent.glob("*.py"))
    assert blocks(PAGE) == examples(PAGE)
    sections = set(re.findall(r'(?:commands\(|run_section\(|examples\(PAGE, )"([^"]+)"\)', sources))
    assert sections == {block.section for block in blocks(PAGE)}
