"""The commands that kmsctl suggests work."""

import shlex

import pytest

from processes import output_of, run


@pytest.mark.parametrize("name", ["hinted-key", "-it's $HOME; ../ü"])
def test_a_new_key_comes_with_the_command_for_its_reference(kms, tmp_path, name):
    text = kms.run_kmsctl("key", "generate", "--type", "ec", "--group", "web", "--", name).stdout.decode()
    text = text.replace("/etc/nginx", str(tmp_path))
    kms.run_kmsctl(*shlex.split(text.partition(" kmsctl ")[2].splitlines()[0]))
    (file,) = tmp_path.iterdir()
    assert "PKCS#11 PROVIDER URI" in file.read_text()
    assert text.index(f"ssl_certificate_key {file};") < text.index("engine:pkcs11")


@pytest.mark.parametrize(("curve", "is_supported"), [("P-256", True), ("sect283k1", False)])
def test_cert_import_suggests_key_import_only_for_a_supported_key(kms, tmp_path, curve, is_supported):
    key = tmp_path / "key.pem"
    run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-out", key)
    arguments = ("import", curve, "--file", key, "--group", "web")
    assert ("kmsctl key import" in output_of(kms.run_kmsctl("cert", *arguments, check=False))) == is_supported
    assert (kms.run_kmsctl("key", *arguments, check=False).returncode == 0) == is_supported
