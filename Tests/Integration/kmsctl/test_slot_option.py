"""--slot names the second of two KMSs, in a shell whose variables describe the first."""

import pytest

from kms import P256_KEY, running_kms, toml
from processes import output_of

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def second(binaries, authority, tmp_path_factory):
    with running_kms(binaries, tmp_path_factory.mktemp("second")) as server:
        server.populate(authority)
        yield server


@pytest.fixture
def in_second_slot(kms, second, tmp_path):
    def command(*words, session=kms, **settings: str | None):
        slot = {"label": "Second", "api_endpoint": second.url, "ca_certs_file": str(second.ca_file)} | settings
        file = tmp_path / "slots.conf"
        file.write_text('[[slot]]\nlabel = "First"\n[[slot]]\n' + toml({k: v for k, v in slot.items() if v}))
        return kms.run_kmsctl(
            *words, "--slot", "Second", check=False, KMS_PKCS11_CONF=str(file), FORTANIX_API_ENDPOINT=kms.url,
            FORTANIX_API_KEY=kms.api_key, KMSCTL_SESSION=str(session.directory / "session.json"),
        )  # fmt: skip

    return command


def test_the_first_slots_key_stays_here(in_second_slot, second):
    result = in_second_slot("key", "list", "--ca-file", second.ca_file)
    assert result.returncode != 0 and f"not for {second.url}" in output_of(result)


def test_the_slots_own_key_and_authority(in_second_slot, second):
    result = in_second_slot("key", "show", P256_KEY, api_key=f"file:{second.api_key_file}")
    assert second.json("key", "show", P256_KEY)["kid"] in output_of(result)


def test_the_slots_key_goes_to_no_other_endpoint(in_second_slot, kms, second):
    other = ["--endpoint", kms.url, "--ca-file", kms.ca_file]
    result = in_second_slot("key", "list", *other, session=second, api_key=f"file:{second.api_key_file}")
    assert f"not for {kms.url}" in output_of(result)


def test_a_login_counts_before_the_slots_key(in_second_slot, second):
    result = in_second_slot("group", "create", "new", session=second, api_key=f"file:{second.api_key_file}")
    assert result.returncode == 0, output_of(result)


def test_a_slot_without_an_endpoint_is_not_the_last_logins_kms(in_second_slot):
    assert 'slot "Second" has no endpoint' in output_of(in_second_slot("key", "list", api_endpoint=None))


def test_doctors_options_are_for_the_named_slot(in_second_slot, second):
    given = ["--endpoint", second.url, "--ca-file", second.ca_file, "--api-key-file", second.api_key_file]
    result = in_second_slot("doctor", *given, api_endpoint=None, ca_certs_file=None)
    assert result.returncode == 0, output_of(result)
