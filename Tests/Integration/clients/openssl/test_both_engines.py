"""One table of key IDs and of openssl.cnf settings, for libp11's engine and for ours."""

import re

import pytest

from kms import toml
from processes import clean_environment, output_of, run
from samples import engines_directory
from services.custom_nginx import CustomNginx, http, server

CNF = "openssl_conf=a\n[a]\nengines=b\n[b]\npkcs11=c\n[c]\nengine_id=pkcs11\ndynamic_path={}\nMODULE_PATH={}\n{}\n"

# The key that both engines load, or None if both refuse. Both slots have a key with the label `www`.
KEY_IDS = {
    "pkcs11:token=Test;object=www": "test",
    "pkcs11:token=Production;object=www": "production",
    "PKCS11:token=Production;object=www": "production",
    "pkcs11:object=www?token=Production": "production",
    "pkcs11:serial=2222;object=www": "production",
    "pkcs11:serial=2222;token=Production;id=%02;object=www;type=private": "production",
    "pkcs11:model={model};manufacturer={manufacturer};serial=2222;object=www": "production",
    "pkcs11:token=%50roduction;object=%77ww;object-type=private": "production",
    "pkcs11:token=Production;object=www;type=cert": "production",
    "pkcs11:token=Production;object=www;type=public": "production",
    "pkcs11:token=Production": "production",
    "pkcs11:token=Test;id=%03": "second",
    "label_www": "test",
    "label_second": "second",
    "id_03": "second",
    "id_3": "second",
    "03": "second",
    "slot_2-label_www": "production",
    "slot_2-id_02": "production",
    "2:02": "production",
    "slot_2": "production",
    "pkcs11:tokn=Production;object=www": None,
    "pkcs11:serial=3333;object=www": None,
    "pkcs11:serial=1111;token=Production;object=www": None,
    "pkcs11:model=other;object=www": None,
    "pkcs11:manufacturer=other;object=www": None,
    "pkcs11:token=Production;object=second": None,
    "pkcs11:token=Test;object=www;type=secret-key": None,
    "slot_3-label_www": None,
}
# libp11 0.4.12 refuses these, or picks one of several keys. Our engine follows RFC 7512, and does not guess.
OWN_KEY_IDS = {
    "pkcs11:object=second": "second",
    "pkcs11:slot-id=2;object=www": "production",
    "pkcs11:slot-id=1;token=Production;object=www": None,
    "pkcs11:library-version=99;object=www": None,
    "pkcs11:slot-description=other;object=www": None,
    "pkcs11:token=Production;serial=9999;object=www": "production",
    "pkcs11:token=Test": None,
    "pkcs11:object=www?module-path=/usr/lib/other.so": None,
}
SETTINGS = ["init=1", "init=0", "", "FORCE_LOGIN=EMPTY\ninit=1"]
# Only some versions of libp11 accept these.
OWN_SETTINGS = ["VERBOSE=EMPTY\nQUIET=EMPTY", "DEBUG_LEVEL=3\nINIT_ARGS=x\nRE_ENUMERATE=EMPTY"]


class Slots:
    def __init__(self, binaries, kms, folder):
        self.binaries, self.folder, self.keys = binaries, folder, {}
        text = toml({"api_endpoint": kms.url, "ca_certs_file": str(kms.ca_file)})
        for label, serial in (("Test", "1111"), ("Production", "2222")):
            kms.run_kmsctl("group", "create", label)
            kms.run_kmsctl("app", "create", label, "--group", f"{label}=ALL")
            api_key = kms.json("app", "show-key", label)["api_key"]
            text += "[[slot]]\n" + toml({"label": label, "serial_number": serial, "api_key": api_key})
        groups = {one["name"]: one["group_id"] for one in kms.json("group", "list")}
        rows = [("test", "Test", "www"), ("production", "Production", "www"), ("second", "Test", "second")]
        for number, (name, group, label) in enumerate(rows, 1):
            names = {"pkcs11-id": f"%0{number}", "pkcs11-label": label}
            key = {"name": name, "obj_type": "EC", "elliptic_curve": "NistP256", "custom_metadata": names}
            kms.ask("POST", "/crypto/v1/keys", key | {"group_id": groups[group]})
            self.keys[kms.public_key_pem(name)] = name
        (folder / "conf").write_text(text)
        (folder / "conf").chmod(0o600)
        listing = output_of(run("pkcs11-tool", "--module", binaries.module, "-T", env=self.environment("ours", "")))
        self.traits = {name: re.search(rf"token {name} *: (.*)", listing)[1] for name in ("model", "manufacturer")}

    def environment(self, engine: str, lines: str) -> dict[str, str]:
        ours = self.binaries.module.with_name("libkms_openssl.so")
        library = ours if engine == "ours" else f"{engines_directory()}/pkcs11.so"
        (self.folder / "cnf").write_text(CNF.format(library, self.binaries.module, f"PIN=configured\n{lines}"))
        return clean_environment(KMS_PKCS11_CONF=str(self.folder / "conf"), OPENSSL_CONF=str(self.folder / "cnf"))

    def load(self, engine: str, key_id: str, lines: str = "init=1") -> str | None:
        command = ("openssl", "pkey", "-engine", "pkcs11", "-inform", "engine", "-pubout")
        result = run(*command, "-in", key_id.format(**self.traits), env=self.environment(engine, lines), check=False)
        assert result.returncode in (0, 1), output_of(result)
        return self.keys.get(result.stdout.decode())


@pytest.fixture(scope="module")
def slots(binaries, kms, tmp_path_factory):
    return Slots(binaries, kms, tmp_path_factory.mktemp("slots"))


@pytest.mark.parametrize("engine", ["libp11", "ours"])
def test_key_ids(slots, engine):
    table = KEY_IDS | (OWN_KEY_IDS if engine == "ours" else {})
    assert {key_id: slots.load(engine, key_id) for key_id in table} == table


@pytest.mark.parametrize("engine", ["libp11", "ours"])
def test_settings(slots, kms, authority, tmp_path, engine):
    certificate = authority.issue(kms.public_key_file("second"), "second")
    for number, lines in enumerate(SETTINGS + OWN_SETTINGS * (engine == "ours")):
        assert slots.load(engine, "label_second", lines) == "second", lines
        if (engine, lines) == ("libp11", "init=0"):
            # In NGINX, this works with libp11 0.4.12, but not with 0.4.13.
            continue
        nginx = CustomNginx(tmp_path / str(number), slots.environment(engine, lines), None)
        site = server(nginx.port, "engine:pkcs11:label_second", certificate)
        nginx.configure(f"ssl_engine pkcs11; {http(site)}").test()
