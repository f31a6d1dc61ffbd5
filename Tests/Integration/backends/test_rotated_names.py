"""After rotations, a key's ID and label select the current version in each program."""

import json
from contextlib import nullcontext

import pytest
from any_backend import PARAMS
from cryptography.hazmat.primitives.asymmetric.ec import ECDSA
from cryptography.hazmat.primitives.hashes import SHA256
from managed import Manager, full_access, kind

from clients.pkcs11_tool import PKCS11Tool
from processes import output_of, run
from samples import render_openssl_cnf
from services.dsm_proxy import DSMProxy

pytestmark = pytest.mark.slow


def sign_with_each_program(binaries, environment, pin, label, folder, *key_ids):
    """The files with signatures of b"data", by pkcs11-tool, libp11's engine and ours."""
    tool = PKCS11Tool(binaries.module, environment)
    assert output_of(tool("-O", "--type", "privkey", "--login", "--pin", pin)).count(f" {label}\n") == 1
    signatures = [tool.sign("ECDSA-SHA256", label, pin, b"data", folder, "-f", "openssl")]
    libp11 = render_openssl_cnf(folder / "libp11.cnf", binaries.module, pin)
    (folder / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
    ours = {"OPENSSL_ENGINES": str(folder), "KMS_PKCS11_MODULE": str(binaries.module), "CLOUDHSM_PIN": pin}
    for engine, variables in (("pkcs11", {"OPENSSL_CONF": str(libp11)}), ("kms", ours)):
        for key_id in (*key_ids, f"label_{label}", f"pkcs11:object={label};type=private"):
            signatures.append(folder / f"signature-{len(signatures)}")
            options = ["-engine", engine, "-keyform", "engine", "-sign", key_id, "-out", signatures[-1]]
            run("openssl", "dgst", "-sha256", *options, folder / "data", env=environment | variables)
    return signatures


@pytest.mark.parametrize("server", ["kmsd", "dsm"])
def test_each_program_signs_with_the_current_version(binaries, kms, module_env, tmp_path, server):
    name, label, identifier = f"rotated-{server}", f"site-{server}", {"kmsd": "0a", "dsm": "0b"}[server]
    app = f"Basic {kms.api_key}"
    names = {"pkcs11-id": f"%{identifier}", "pkcs11-label": label}
    key = {"name": name, "obj_type": "EC", "elliptic_curve": "NistP256", "custom_metadata": names}
    kms.ask("POST", "/crypto/v1/keys", key, app)
    with DSMProxy(kms) if server == "dsm" else nullcontext() as proxy:
        environment = module_env | {"FORTANIX_API_ENDPOINT": (proxy or kms).url}

        def kmsctl(*words):
            return run(binaries.kmsctl, "key", *words, "--api-key-file", kms.api_key_file, env=environment)

        # The keys are listed in the order of their random IDs, so one rotation would often pass by chance.
        for _ in range(5):
            kmsctl("rotate", name, "--yes")
        holders = [one for one in kms.ask("GET", "/crypto/v1/keys") if one.get("custom_metadata") == names]
        assert len(holders) == (6 if proxy else 1)

        shown = [json.loads(kmsctl("show", one["kid"], "--json").stdout)["id"] for one in holders]
        assert shown.count(identifier) == 1
        signatures = sign_with_each_program(binaries, environment, kms.api_key, label, tmp_path, f"id_{identifier}")
    for signature in signatures:
        run("openssl", "dgst", "-verify", kms.public_key_file(name), "-signature", signature, tmp_path / "data")
    assert proxy is None or proxy.violations == []


# AWS cannot rotate a key pair.
@pytest.mark.parametrize("backend", [one for one in PARAMS if one.values[0] != "aws"], indirect=True)
def test_the_name_selects_the_current_version_with_each_backend(binaries, backend, tmp_path):
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    kmsctl.generate("site")
    for _ in range(3):
        output = kmsctl("key", "rotate", "site")
        assert "`engine:pkcs11:`" in output and "stays with the old version" not in output
    for signature in sign_with_each_program(binaries, kmsctl.env, "configured", "site", tmp_path):
        kmsctl.public_key("site").verify(signature.read_bytes(), b"data", ECDSA(SHA256()))


@pytest.mark.parametrize("backend", ["openbao", "azure", "google"], indirect=True)
def test_rotate_says_that_a_programs_own_id_stays(binaries, backend, tmp_path):
    (tmp_path / "objects").mkdir(0o700)
    settings = {} if kind(backend) == "azure" else {"object_dir": str(tmp_path / "objects")}
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl", **settings, **full_access(backend))
    key = ("--keypairgen", "--key-type", "EC:prime256v1", "--usage-sign", "--label", "own", "--id", "0c")
    PKCS11Tool(binaries.module, kmsctl.env)("--login", "--pin", "configured", *key)
    assert 'select the new version by the label "own"' in kmsctl("key", "rotate", "own")
    for signature in sign_with_each_program(binaries, kmsctl.env, "configured", "own", tmp_path):
        kmsctl.public_key("own").verify(signature.read_bytes(), b"data", ECDSA(SHA256()))


@pytest.mark.parametrize("backend", ["openbao", "google"], indirect=True)
def test_a_label_that_is_not_the_keys_name_follows_the_rotations(binaries, backend, tmp_path):
    (tmp_path / "objects").mkdir(0o700)
    settings = {"object_dir": str(tmp_path / "objects")} | full_access(backend)
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl", **settings)
    key = ("--keypairgen", "--key-type", "EC:prime256v1", "--usage-sign", "--label", "zone+key", "--id", "0d")
    PKCS11Tool(binaries.module, kmsctl.env)("--login", "--pin", "configured", *key)
    (name,) = [one["name"] for one in kmsctl.json("key", "list") if one["name"].startswith("pkcs11-")]
    for _ in range(2):
        assert 'by the label "zone+key"' in kmsctl("key", "rotate", name)
    for signature in sign_with_each_program(binaries, kmsctl.env, "configured", "zone+key", tmp_path):
        kmsctl.public_key(name).verify(signature.read_bytes(), b"data", ECDSA(SHA256()))
