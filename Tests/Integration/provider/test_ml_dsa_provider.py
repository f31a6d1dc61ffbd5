"""ML-DSA keys of kmsd through the provider, with the OpenSSL 3.5 of Debian 13 (`make debian13`)."""

from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.provider]

every_set = pytest.mark.parametrize("kind", ["ml-dsa-44", "ml-dsa-65", "ml-dsa-87"])


def public_key(site, name: str):
    return load_pem_public_key(site.kms.public_key_pem(name).encode())


def pkeyutl(site, key, message: Path, *options, check: bool = True):
    return run("openssl", "pkeyutl", "-inkey", key, "-in", message, *options, env=site.provider, check=check)


@every_set
def test_signatures_with_and_without_a_context(site, tmp_path, kind):
    name, message, signature = site.new_key(kind), tmp_path / "message", tmp_path / "signature"
    reference = site.reference(name)
    for key, length, context in ((reference, 1, ""), (f"kms:{name}", 100, "release"), (reference, 1 << 20, "c" * 255)):
        message.write_bytes(b"m" * length)
        options = ["-pkeyopt", f"context-string:{context}"] if context else []
        pkeyutl(site, key, message, "-sign", "-out", signature, *options)
        public_key(site, name).verify(signature.read_bytes(), message.read_bytes(), context.encode())
        verify = ["-verify", "-sigfile", signature]
        pkeyutl(site, key, message, *verify, *options)
        assert pkeyutl(site, key, message, *verify, "-pkeyopt", "context-string:other", check=False).returncode == 1


@every_set
def test_reference_certificate_and_cms(site, tmp_path, kind):
    name, key, certificate = site.new_key(kind), tmp_path / "key", tmp_path / "certificate"
    run("openssl", "pkey", "-in", f"kms:{name}", "-out", key, env=site.provider)
    assert output_of(run("openssl", "pkey", "-in", key, "-pubout", env=site.provider)) == site.kms.public_key_pem(name)
    for environment, way in ((site.provider, []), (site.engine, ["-engine", "cloudhsm"])):
        run("openssl", "req", *way, "-x509", "-key", key, "-subj", "/CN=signer", "-out", certificate, env=environment)
        run("openssl", "verify", "-check_ss_sig", "-CAfile", certificate, certificate)
        sign = ["-sign", "-nodetach", "-md", "sha512", "-signer", certificate, "-inkey", key]
        signed = run("openssl", "cms", *way, *sign, input=b"text", env=environment).stdout
        assert run("openssl", "cms", "-verify", "-CAfile", certificate, input=signed).stdout == b"text"


def test_unsupported_parameters_are_refused(site):
    key = site.reference(site.new_key("ml-dsa-44"))
    for name, default in (("deterministic", 0), ("mu", 0), ("message-encoding", 1)):
        pkeyutl(site, key, key, "-sign", "-pkeyopt", f"{name}:{default}")
        result = pkeyutl(site, key, key, "-sign", "-pkeyopt", f"{name}:{1 - default}", check=False)
        assert result.returncode == 1 and f'the KMS does not support "{name}"' in output_of(result)
    for option in (f"context-string:{'c' * 256}", f"test-entropy:{'e' * 32}", "digest:sha512"):
        result = pkeyutl(site, key, key, "-sign", "-pkeyopt", option, check=False)
        assert (result.returncode, result.stdout) == (1, b""), option


def test_message_functions_in_an_async_job(site, tmp_path):
    program = site.openssl.compile(Path(__file__).with_name("message_signer.c"), tmp_path / "signer")
    name, size = site.new_key("ml-dsa-87"), 4627
    for context, message in (("", ""), ("release", "text")):
        output = run(program, site.reference(name), context, message, env=site.provider).stdout
        assert len(output) == 3 * size
        for start in range(0, len(output), size):
            public_key(site, name).verify(output[start : start + size], message.encode(), context.encode())


@every_set
def test_key_files_keep_working(site, tmp_path, kind):
    key = tmp_path / "key"
    run("openssl", "genpkey", "-algorithm", kind, "-out", key, env=site.provider)
    sign = ["openssl", "pkeyutl", "-sign", "-inkey", key, "-in", key, "-pkeyopt", "deterministic:1"]
    expected = run(*sign).stdout
    assert run(*sign, env=site.provider).stdout == expected
    assert run(*sign, "-engine", "cloudhsm", env=site.engine).stdout == expected
