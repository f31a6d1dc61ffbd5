"""A file cannot demand unlimited work."""

import pytest

from kms import toml
from processes import clean_environment, output_of, run

TOO_MANY = ("-iter", 5_000_001)


def list_slots(binaries, folder, text: str) -> str:
    (folder / "conf").write_text(text)
    environment = clean_environment(KMS_PKCS11_CONF=str(folder / "conf"))
    return output_of(run("pkcs11-tool", "--module", binaries.module, "-L", env=environment, check=False))


def test_slots(binaries, tmp_path):
    def slots(count: int) -> str:
        return "".join(f'[[slot]]\nlabel = "{number}"\n' for number in range(count))

    assert "(0x100)" in list_slots(binaries, tmp_path, slots(256))
    assert "more than 256 slots" in list_slots(binaries, tmp_path, slots(257))


def test_iterations_of_a_ca_file(binaries, authority, tmp_path):
    file = tmp_path / "ca.p12"
    options = ("-nokeys", "-in", authority.certificate, "-certpbe", "NONE", "-passout", "pass:")
    run("openssl", "pkcs12", "-export", *options, *TOO_MANY, "-out", file)
    assert "5,000,000 iterations" in list_slots(binaries, tmp_path, toml({"ca_certs_file": str(file)}))


@pytest.mark.parametrize("form", [("pkcs8", "-topk8", "-in"), ("pkcs12", "-export", "-nocerts", "-nomac", "-inkey")])
def test_iterations_of_a_key_file(kms, tmp_path, form):
    file, passphrase = tmp_path / "key", tmp_path / "passphrase"
    passphrase.write_text("a passphrase")
    run("openssl", *form, kms.rsa_private_key, "-passout", f"file:{passphrase}", "-out", file, *TOO_MANY)
    result = kms.run_kmsctl("key", "import", "slow", "--file", file, "--passphrase-file", passphrase, check=False)
    assert result.returncode == 2 and "5,000,000 iterations" in output_of(result)
