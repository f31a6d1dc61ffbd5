"""What kmsctl says about mistakes in the setting `keys` and in key references, with each kind of KMS."""

import pytest
from any_backend import environment

from processes import output_of, run

pytestmark = pytest.mark.slow


@pytest.fixture
def kmsctl(binaries, backend, public_keys, tmp_path):
    def call(*words, **settings) -> tuple[int, str]:
        env = environment(backend, tmp_path, api_key=backend.pin, **settings)
        result = run(binaries.kmsctl, *words, "--slot", "Backend", env=env, check=False)
        return result.returncode, output_of(result)

    return call


def test_a_mistyped_entry_is_named(kmsctl, backend):
    code, report = kmsctl("doctor", keys=["p256", "p265"])
    assert code == 5 and '"p265"' in report and "the name in the keys setting" in report, report
    assert "p256: ECDSA, verified" in report and "kmsctl key list" not in report
    if backend.settings["backend"] != "fortanix":
        assert 'the keys setting lists "p265"' in kmsctl("key", "list", keys=["p265"])[1]


def test_a_disabled_entry_fails_doctor(kmsctl, backend):
    backend.make_key("p256", "disabled")
    match backend.settings["backend"]:
        case "aws":
            key = backend.server.ask("DescribeKey", KeyId="alias/disabled")["KeyMetadata"]["KeyId"]
            backend.server.ask("DisableKey", KeyId=key)
        case "azure" | "google":
            backend.server.disable("disabled")
        case "fortanix":
            key = backend.server.ask("POST", "/crypto/v1/keys/info", {"name": "disabled"})["kid"]
            backend.server.ask("PATCH", f"/crypto/v1/keys/{key}", {"enabled": False})
        case _:
            # Transit has no such state. Its entry for one version hides the others.
            backend.server.ask("POST", "transit/keys/disabled/rotate")
            listed = kmsctl("key", "list", keys=["disabled/1"])[1]
            assert "disabled/1" in listed and "disabled/2" not in listed
            return
    assert kmsctl("doctor")[0] == 0
    code, report = kmsctl("doctor", keys=["p256", "disabled"])
    assert code != 0 and "is disabled" in report, report


@pytest.mark.parametrize("options", [[], ["--key", "rsa"]])
def test_doctor_checks_a_key_reference(kmsctl, tmp_path, options):
    file = tmp_path / "p256.key"
    assert kmsctl("key", "reference", "p256", "--output", file)[0] == 0
    doctor = ["doctor", "--key-file", file, *options]
    assert kmsctl(*doctor)[0] == 0
    code, report = kmsctl(*doctor, keys=["rsa"])
    assert code == 0, report
    good = file.read_bytes()
    forms = [b"  " + good.replace(b"\n", b"\n  "), good.replace(b"\n", b"\r"), good.replace(b"\n", b" ")]
    for form in forms:
        file.write_bytes(form)
        code, report = kmsctl(*doctor)
        assert code == 2 and "OpenSSL cannot read it" in report, report
    file.write_bytes(b"\xef\xbb\xbf" + good.replace(b"\n", b"\r\n"))
    assert kmsctl(*doctor)[0] == 0
