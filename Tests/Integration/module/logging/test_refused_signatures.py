"""A refused signature leaves one line with its cause at the default level."""

import pytest

from kms import P256_KEY, RSA_KEY

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    "mechanism, key, size, cause",
    [
        ("ECDSA", RSA_KEY, 32, f'C_SignInit with key "{RSA_KEY}": the mechanism is for another type of key'),
        ("MD5-RSA-PKCS", RSA_KEY, 32, "does not support the mechanism"),
        ("RSA-PKCS", RSA_KEY, 300, "the data has a length that the mechanism cannot sign"),
        ("ECDSA", P256_KEY, 32, None),
    ],
)
def test_the_cause_is_logged(tool, tmp_path, mechanism, key, size, cause):
    program = tool()
    data = tmp_path / "data"
    data.write_bytes(bytes(size))
    key_id = program.objects(program.pin)[("Private", key)]
    arguments = ["--sign", "--mechanism", mechanism, "--id", key_id, "--input-file", data]
    result = program("--login", "--pin", program.pin, *arguments, "--output-file", tmp_path / "signature", check=False)
    lines = [line for line in result.stderr.decode().splitlines() if line.startswith("kms-pkcs11[")]
    assert (result.returncode != 0) == bool(cause) == bool(lines), result.stderr
    assert all("] error: " in line and cause in line for line in lines), lines
