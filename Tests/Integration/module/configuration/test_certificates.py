"""Certificates on this machine, shown beside the keys of a KMS that keeps none."""

import re
import shutil

import pytest

from certificates import make_rsa_key, public_half
from processes import output_of

pytestmark = pytest.mark.slow


@pytest.fixture
def folder(tmp_path, kms, authority):
    """A certificate for a key of the KMS that has none there, and one for a key that is not there."""
    folder = tmp_path / "certificates"
    folder.mkdir()
    key = make_rsa_key(tmp_path / "lonely.pem")
    kms.run_kmsctl("key", "import", "lonely", "--file", key, "--group", kms.group)
    shutil.copy(authority.issue(public_half(key), "lonely.example.com"), folder / "site.crt")
    stranger = public_half(make_rsa_key(tmp_path / "stranger.pem"))
    shutil.copy(authority.issue(stranger, "stranger.example.com"), folder / "stranger.pem")
    (folder / "README").write_text("no certificate")
    yield folder
    kms.run_kmsctl("key", "delete", "lonely", "--yes")


def write(configuration, kms, certificates, **more):
    lines = {"api_endpoint": kms.url, "ca_certs_file": kms.ca_file, "certificates": certificates} | more
    configuration.write_text("".join(f'{key} = "{value}"\n' for key, value in lines.items()))


def test_a_certificate_has_label_and_id_of_its_key(folder, configuration, kms, tool):
    write(configuration, kms, folder)
    objects = tool.objects(kms.api_key)
    assert objects["Certificate", "lonely"] == objects["Private", "lonely"]
    assert ("Certificate", "stranger") in objects
    assert ("Certificate", "site") not in objects


def test_certificates_are_found_before_login_and_stay(folder, configuration, kms, tool):
    write(configuration, kms, folder / "site.crt")
    assert re.search(r"label: +site$", output_of(tool("--list-objects", "--type", "cert")), re.MULTILINE)
    refusal = tool("--delete-object", "--type", "cert", "--label", "site", "--login", "--pin", kms.api_key, check=False)
    assert refusal.returncode != 0


def test_what_is_no_certificate_is_named(tmp_path, configuration, kms, check):
    write(configuration, kms, tmp_path / "nothing")
    code, _, err = check(configuration)
    assert code == 66 and "certificates: cannot read" in err and "correct the path" in err
    (tmp_path / "empty").mkdir()
    write(configuration, kms, tmp_path / "empty")
    code, _, err = check(configuration)
    assert code == 78 and "has no readable certificate" in err
