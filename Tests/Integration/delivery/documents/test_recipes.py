"""The recipes for Postfix, Dovecot, Squid and LUKS, how programs find a key, and what a removal leaves."""

import re

import pytest

from pages import ROOT, code_block, examples, inline_code, page_file
from reader import reader_of_the_pages
from samples import FORTANIX_OPENSSL_CNF

pytestmark = pytest.mark.slow

SETTINGS = "/etc/kms-pkcs11/kms-pkcs11.conf"
MODULE = "/usr/lib/kms-pkcs11/kms_pkcs11.so"
LOGIN = "kmsctl login --user admin@localhost"


@pytest.fixture(scope="module")
def reader(binaries, tmp_path_factory):
    with reader_of_the_pages(binaries, tmp_path_factory.mktemp("recipes")) as reader:
        reader.install_for_nginx()
        reader.start_kmsd()
        reader.set_up_nginx()
        reader.shell("openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=CA -keyout ca.key -out ca.crt")
        yield reader


def issue(name: str, file: str) -> str:
    return f"openssl x509 -req -in {name}.csr -CA ca.crt -CAkey ca.key -copy_extensions copy -out {file}"


def test_squids_unit(reader):
    reader.shell(f"""
        mkdir -p /etc/squid /etc/systemd/system/squid.service.d /var/spool/squid
        kmsctl key generate squid --type ec --group web
        kmsctl key reference squid --output /etc/squid/www-kms.key
        kmsctl cert request squid --domain www.example.com --output squid.csr
        {issue("squid", "/etc/squid/www.crt")}
        chgrp proxy /etc/kms-pkcs11/kms-pkcs11.conf; chmod 0640 /etc/kms-pkcs11/kms-pkcs11.conf
    """)
    quiet = "dns_nameservers 127.0.0.1\naccess_log none\ncache_log /dev/null\nshutdown_lifetime 0 seconds\n"
    reader.machine.write("/etc/squid/squid.conf", code_block("provider.md", "https_port").replace("443", "444") + quiet)
    reader.machine.write("/etc/systemd/system/squid.service.d/override.conf", code_block("provider.md", "BindReadOnly"))
    reader.shell(code_block("provider.md", ">/etc/squid/openssl.cnf"))
    reader.shell("systemctl daemon-reload; systemctl start squid || ! journalctl -u squid")
    assert "Server: squid" in reader.shell("curl --head --cacert ca.crt https://www.example.com:444/")
    reader.shell(
        "systemctl stop squid; chgrp root /etc/kms-pkcs11/kms-pkcs11.conf; chmod 0600 /etc/kms-pkcs11/kms-pkcs11.conf"
    )


@pytest.mark.parametrize("can_decrypt", [True, False])
def test_luks(reader, can_decrypt):
    name = "disk" if can_decrypt else "signer"
    create, enroll, finish = (step.text.replace("disk", name) for step in examples(page_file("programs.md"), "LUKS"))
    if not can_decrypt:
        create = create.replace("--operations ENCRYPT,DECRYPT", "")
    quickly = "--pbkdf pbkdf2 --pbkdf-force-iterations 1000"
    reader.shell(f"truncate -s 20M {name}.img; printf secret | cryptsetup luksFormat {quickly} {name}.img -")
    reader.shell(f"{create}{enroll}{finish}:", PASSWORD="secret")
    with_password = ("cryptsetup", "open", "--test-passphrase", "--key-file=-", f"/root/{name}.img")
    assert (reader.machine(*with_password, input=b"secret", check=False).returncode == 0) != can_decrypt
    if can_decrypt:
        reader.shell("kmsctl key rotate disk --yes; kmsctl app reset-key disk --output /etc/kms-pkcs11/disk.api-key")
        reader.shell(f"systemctl restart kmsd; {LOGIN}")
        moved = {"FORTANIX_API_ENDPOINT": "https://127.0.0.2:8443", "KMS_PKCS11_TLS_SERVER_NAME": "kms.example.com"}
        reader.shell(enroll.splitlines()[0] + "\n" + finish.partition("&&")[0], **moved)
    else:
        reader.shell(inline_code("programs.md", "kmsctl key update disk").replace("disk", name))
        reader.shell(enroll.splitlines()[0] + "\n" + finish.partition("&&")[0])


def test_one_label_finds_key_and_certificate(reader):
    reader.shell("kmsctl key generate both --type ec --group web")
    assert "not a certificate for" in reader.shell("! kmsctl cert import both --file ca.crt")
    for options in ("", "--replace"):
        reader.shell(f"kmsctl cert request both --domain a.example --output both.csr; {issue('both', 'both.crt')}")
        reader.shell(f"""
            kmsctl cert import both --file both.crt {options}
            pkcs11-tool --module {MODULE} --read-object --type cert --label both |
                openssl x509 -inform DER | cmp - both.crt
            openssl dgst -engine kms -keyform engine -sign label_both -out both.sig ca.crt
            openssl dgst -verify <(openssl x509 -in both.crt -pubkey -noout) -signature both.sig ca.crt
        """)
        assert "unchanged" in reader.shell(
            "kmsctl cert import both --file both.crt --replace; kmsctl key rotate both --yes"
        )


def test_a_pinned_serial_number_survives_a_new_address(reader):
    def serial(**variables) -> str:
        return re.search(r"serial num +: (\S+)", reader.shell(f"pkcs11-tool --module {MODULE} -L", **variables))[1]

    first, moved = serial(), {"FORTANIX_API_ENDPOINT": "https://kms2.example.com:8443"}
    assert serial(**moved) != first
    reader.shell(f"echo 'serial_number = \"{first}\"' >>{SETTINGS}")
    assert serial(**moved) == first
    assert "1 to 16" in reader.shell("! kmsctl config check", KMS_PKCS11_SERIAL_NUMBER=first + "0")


def test_a_removal(reader):
    leftovers = "/usr/share/kms-pkcs11/name-leftovers"
    reader.shell(f"sed -i '1i {inline_code('pkcs11.md', 'include /usr/lib')}' /etc/nginx/nginx.conf")
    assert "warning" not in reader.shell(f"{leftovers} provider")
    reader.machine.write(
        "/etc/nginx/engine-site", "ssl_certificate_key engine:pkcs11:pkcs11:object=a?pin-value=SECRET;"
    )
    warning = reader.shell(f"{leftovers} provider; rm /etc/nginx/engine-site")
    assert "/etc/nginx/engine-site:1: engine:pkcs11:" in warning and "SECRET" not in warning
    system = reader.machine.read("/etc/ssl/openssl.cnf")
    reader.shell(
        "mkdir -p /usr/lib/engines; ln -sf /usr/lib/kms-pkcs11/kms_openssl.so /usr/lib/engines/engine_pkcs11.so"
    )
    reader.machine.write("/etc/ssl/openssl.cnf", FORTANIX_OPENSSL_CNF)
    for name in ("Makefile", "pkcs11-conf/packaging/install.mk", "pkcs11-conf/packaging/name-leftovers"):
        reader.machine.write(f"/root/clone/{name}", (ROOT / name).read_text(), "755")
    warning = reader.shell("make -C clone uninstall")
    assert re.search(r"/etc/ssl/openssl.cnf:\d+: /usr/lib/engines/", warning) and "API_KEY" not in warning
    reader.machine.write("/etc/ssl/openssl.cnf", system)
    site = "server { listen 443 ssl; ssl_certificate api.crt; ssl_certificate_key api.key; return 204; }"
    reader.shell(f"rm /etc/nginx/conf.d/*; echo '{site}' >/etc/nginx/conf.d/api.conf; systemctl restart nginx")
    reader.shell("curl --fail --cacert nginx/ca.crt https://api.example.com/; openssl genrsa >/dev/null")
