"""After rotations, a key's ID and label select the current version in each program, with kmsd and with DSM's mock."""

from contextlib import nullcontext

import pytest

from clients.pkcs11_tool import PKCS11Tool
from processes import output_of, run
from samples import render_openssl_cnf
from services.dsm_proxy import DSMProxy

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("server", ["kmsd", "dsm"])
def test_each_program_signs_with_the_current_version(binaries, kms, module_env, tmp_path, server):
    name, label, identifier = f"rotated-{server}", f"site-{server}", {"kmsd": "0a", "dsm": "0b"}[server]
    app = f"Basic {kms.api_key}"
    names = {"pkcs11-id": f"%{identifier}", "pkcs11-label": label}
    key = {"name": name, "obj_type": "EC", "elliptic_curve": "NistP256", "custom_metadata": names}
    kms.ask("POST", "/crypto/v1/keys", key, app)
    with DSMProxy(kms) if server == "dsm" else nullcontext() as proxy:
        environment = module_env | {"FORTANIX_API_ENDPOINT": (proxy or kms).url}
        # The keys are listed in the order of their random IDs, so one rotation would often pass by chance.
        for _ in range(5):
            run(binaries.kmsctl, "key", "rotate", name, "--yes", "--api-key-file", kms.api_key_file, env=environment)
        holders = [one for one in kms.ask("GET", "/crypto/v1/keys") if one.get("custom_metadata") == names]
        assert len(holders) == (6 if proxy else 1)

        tool = PKCS11Tool(binaries.module, environment)
        listing = output_of(tool("-O", "--type", "privkey", "--login", "--pin", kms.api_key))
        assert listing.count(f" {label}\n") == 1
        signatures = [tool.sign("ECDSA-SHA256", label, kms.api_key, b"data", tmp_path, "-f", "openssl")]
        libp11 = render_openssl_cnf(tmp_path / "libp11.cnf", binaries.module, kms.api_key)
        (tmp_path / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
        ours = {
            "OPENSSL_ENGINES": str(tmp_path),
            "KMS_PKCS11_MODULE": str(binaries.module),
            "CLOUDHSM_PIN": kms.api_key,
        }
        for engine, variables in (("pkcs11", {"OPENSSL_CONF": str(libp11)}), ("kms", ours)):
            for key_id in (f"id_{identifier}", f"label_{label}"):
                signatures.append(tmp_path / f"{engine}-{key_id}")
                options = ["-engine", engine, "-keyform", "engine", "-sign", key_id, "-out", signatures[-1]]
                run("openssl", "dgst", "-sha256", *options, tmp_path / "data", env=environment | variables)
    for signature in signatures:
        run("openssl", "dgst", "-verify", kms.public_key_file(name), "-signature", signature, tmp_path / "data")
    assert proxy is None or proxy.violations == []
