"""The C of provider and engine under the address and undefined behaviour sanitizers.

FUZZ_SECONDS: how long the fuzzer runs. FUZZ_REFERENCES: a directory to begin with and to keep inputs in.
"""

import os
import shutil
from pathlib import Path

import pytest

from kms import P256_KEY, RSA_KEY, wrong_secret
from kmsd_checks.verification import verify_message
from processes import output_of, run

pytestmark = pytest.mark.slow

SOURCES = Path(__file__).resolve().parents[3] / "Sources/Provider/OpenSSLProvider/References"
SECONDS = int(os.environ.get("FUZZ_SECONDS", "5"))


@pytest.mark.timeout(SECONDS + 300)
def test_reader_of_references(site, tmp_path):
    """libFuzzer gives it key files, made from real ones."""
    program = tmp_path / "fuzz"
    reader = [SOURCES / name for name in ("reference.c", "hardware_reference.c", "key_name.c")]
    files = [Path(__file__).with_name("fuzz_reference.c"), *reader]
    sanitizers = ["-fsanitize=address,undefined,fuzzer", "-fno-sanitize-recover=undefined"]
    # Swift's toolchain has libFuzzer.
    compiler = Path(shutil.which("swiftc")).resolve().with_name("clang")
    run(compiler, "-g", "-O1", *sanitizers, f"-I{SOURCES}", "-o", program, *files, "-lcrypto", timeout=200)
    corpus = Path(os.environ.get("FUZZ_REFERENCES", tmp_path / "corpus"))
    corpus.mkdir(exist_ok=True)
    for key in (RSA_KEY, P256_KEY):
        for file in (site.reference(key), site.hardware_reference(key)):
            shutil.copy(file, corpus / file.name)
            if (der := file.with_suffix(".der")).exists():
                shutil.copy(der, corpus / der.name)
                run("openssl", "pkey", "-in", file, "-out", corpus / f"{key}-pkcs8.pem")
    result = run(
        program, "-seed=1", f"-max_total_time={SECONDS}", "-max_len=4096", f"-artifact_prefix={tmp_path}/", corpus,
        check=False, timeout=SECONDS + 60,
    )  # fmt: skip
    assert result.returncode == 0, output_of(result)[-5000:]


def test_signatures_and_refusals(site, sanitized, tmp_path):
    message, signature = tmp_path / "message", tmp_path / "signature"
    message.write_text("what is signed")
    for way, words in ((site.provider, []), (site.engine, ["-engine", "cloudhsm"])):
        environment = way | sanitized
        for key in (RSA_KEY, P256_KEY):
            for file in (site.reference(key), site.hardware_reference(key)):
                run("openssl", "dgst", "-sha256", *words, "-sign", file, "-out", signature, message, env=environment)
                verify_message(site.kms.public_key_file(key), "sha256", message, signature)
                request = ["-new", "-x509", "-key", file, "-subj", "/CN=web", "-out", tmp_path / "certificate"]
                run("openssl", "req", *words, *request, env=environment)
    pss = [
        "-sigopt",
        "rsa_padding_mode:pss",
        "-key",
        f"kms:{RSA_KEY}",
        "-subj",
        "/CN=web",
        "-out",
        tmp_path / "request",
    ]
    run("openssl", "req", "-new", *pss, env=site.provider | sanitized)
    for change in ({"CLOUDHSM_PIN": wrong_secret(site.kms.api_key)}, {"CLOUDHSM_PIN": "user:password"}):
        result = run("openssl", "req", "-new", *pss, env=site.provider | sanitized | change, check=False)
        assert result.returncode != 0 and "Sanitizer" not in output_of(result), output_of(result)
