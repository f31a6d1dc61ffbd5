"""After rotations, a label selects the current version in each program, and an ID its own key."""

from contextlib import nullcontext

import pytest
from any_backend import PARAMS
from cryptography.hazmat.primitives.asymmetric.ec import ECDSA
from cryptography.hazmat.primitives.hashes import SHA256
from managed import Manager, full_access, kind

from clients.pkcs11_tool import PKCS11Tool
from module_host import PRIVATE, SECRET, ModuleHost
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
def test_an_id_stays_with_its_key(binaries, kms, module_env, tmp_path, server):
    """DSM is a mock."""
    name, key_id = f"stays-{server}", {"kmsd": "01", "dsm": "02"}[server]
    secret_id = key_id + "ae"
    with DSMProxy(kms) if server == "dsm" else nullcontext() as proxy:
        environment = module_env | {"FORTANIX_API_ENDPOINT": (proxy or kms).url}
        with ModuleHost(binaries.module, environment, tmp_path / "log") as host:
            host.login(pin=kms.api_key)
            cbc = {"mechanism": "CKM_AES_CBC", "iv": "00" * 16}
            sealed = host.cipher(
                verb="encrypt", key=host.generate(label=f"{name}-aes", id=secret_id), data="ab" * 16, **cbc
            )
            public_key = host.read(key=host.generate_pair(label=name, id=key_id)[1], names=["CKA_PUBLIC_KEY_INFO"])
        for key in (name, f"{name}-aes") * 2:
            run(binaries.kmsctl, "key", "rotate", key, "--yes", "--api-key-file", kms.api_key_file, env=environment)
        with ModuleHost(binaries.module, environment, tmp_path / "log") as host:
            host.login(pin=kms.api_key)
            (secret,), (private,) = host.find(id=secret_id, kind=SECRET), host.find(id=key_id, kind=PRIVATE)
            assert host.cipher(verb="decrypt", key=secret, data=sealed, **cbc) == "ab" * 16
            assert host.read(key=private, names=["CKA_PUBLIC_KEY_INFO"]) == public_key
            assert host.find(label=name, id=key_id, kind=PRIVATE) == [private] != host.find(label=name, kind=PRIVATE)
            assert host.find(label=f"{name}-aes", id=secret_id) == [secret]
    assert proxy is None or proxy.violations == []


def test_an_id_that_dsm_leaves_on_several_keys_selects_the_current_one(binaries, kms, module_env, tmp_path):
    names, app = {"pkcs11-id": "%0b", "pkcs11-label": "site"}, f"Basic {kms.api_key}"
    key = {"name": "rotated", "obj_type": "EC", "elliptic_curve": "NistP256", "custom_metadata": names}
    kms.ask("POST", "/crypto/v1/keys", key, app)
    # As DSM's own rotation does it. The keys are listed in the order of their random IDs.
    for _ in range(5):
        new = kms.ask("POST", "/crypto/v1/keys/rekey", {"name": "rotated", "custom_metadata": names}, app)
        kms.ask("PATCH", f"/crypto/v1/keys/{new['links']['replaced']}", {"custom_metadata": names})
    holders = [one for one in kms.ask("GET", "/crypto/v1/keys") if one.get("custom_metadata") == names]
    assert len(holders) == 6
    assert [kms.json("key", "show", one["kid"])["id"] for one in holders].count("0b") == 1
    for signature in sign_with_each_program(binaries, module_env, kms.api_key, "site", tmp_path, "id_0b"):
        run("openssl", "dgst", "-verify", kms.public_key_file("rotated"), "-signature", signature, tmp_path / "data")


@pytest.mark.parametrize("server", ["kmsd", "dsm"])
def test_a_renewed_certificate_keeps_its_keys_id(kms, authority, server):
    name, key_id = f"certified-{server}", {"kmsd": "03", "dsm": "04"}[server]
    kms.run_kmsctl("key", "generate", name, "--type", "ec", "--id", key_id, "--group", kms.group)

    def certify(environment) -> str:
        file = authority.issue(kms.public_key_file(name), name)
        options = ("--replace", "--manageable", "--api-key-file", kms.api_key_file)
        kms.run_kmsctl("cert", "import", name, "--file", file, *options, **environment)
        return kms.json("key", "show", f"{name}-cert")["id"]

    with DSMProxy(kms) if server == "dsm" else nullcontext() as proxy:
        environment = {"KMSCTL_ENDPOINT": (proxy or kms).url}
        assert [certify(environment), certify(environment)] == [key_id, key_id]
        kms.run_kmsctl("key", "rotate", name, "--yes")
        assert certify(environment) == kms.json("key", "show", name)["id"] != key_id


# AWS cannot rotate a key pair.
@pytest.mark.parametrize("backend", [one for one in PARAMS if one.values[0] != "aws"], indirect=True)
def test_the_name_selects_the_current_version_with_each_backend(binaries, backend, tmp_path):
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    kmsctl.generate("site")
    for _ in range(3):
        output = kmsctl("key", "rotate", "site")
        assert "libp11's engine" in output and "stays with the old version" not in output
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
