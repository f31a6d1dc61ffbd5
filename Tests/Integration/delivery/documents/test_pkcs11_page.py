"""The page of the module, on its own, and the way over from Fortanix's recipe. Each has a new machine."""

import re
from contextlib import ExitStack

import pytest

from isolated_host import IsolatedHost
from pages import examples, inline_code, page_file
from processes import wait_until
from reader import reader_of_the_pages
from samples import FORTANIX_OPENSSL_CNF
from services.pebble import Pebble
from tutorial import try_the_module

pytestmark = pytest.mark.slow

PAGE = page_file("pkcs11.md")
SERVED = "The private key of this page is in the KMS."
UNIT = "/lib/systemd/system/nginx.service"
BUILD = "/home/user/.build-quick/debug"
OTHER_USERS_COMMANDS = """
openssl req -x509 -newkey rsa:2048 -noenc -keyout /tmp/own.key -subj /CN=own -out /dev/null
openssl pkey -in /tmp/own.key -check -noout
openssl ecparam -genkey -name prime256v1 -out /tmp/own.key
"""


@pytest.fixture
def reader(binaries, tmp_path):
    with reader_of_the_pages(binaries, tmp_path) as reader:
        reader.shell(f"useradd --create-home user; cp {UNIT} /root/packaged-unit")
        reader.install_for_nginx()
        yield reader


@pytest.fixture
def pebble(reader, tmp_path):
    with ExitStack() as stack:
        with IsolatedHost(reader.machine)._network():
            ca = stack.enter_context(Pebble(tmp_path / "pebble", challenge_port=80))
        reader.machine.write("/etc/ssl/certs/ca-certificates.crt", ca.root.read_bytes() + ca.ca_file.read_bytes())
        yield ca


def add_renewal(reader, pebble, key="www"):
    (steps,) = examples(PAGE, "Add renewal")
    script = steps.text.replace("--acme-email", f"--acme-server https://127.0.0.1:{pebble.port}/dir --acme-email")
    output = reader.shell(script.replace("--key www", f"--key {key}"))
    assert "NGINX on this machine serves the certificate" in output
    assert not re.search("waiting (?!for another run)", output)


def assert_renews_and_returns(reader, before):
    reader.shell("kmsctl site renew www.example.com; kmsctl status")
    reader.shell("systemctl stop kmsd; systemctl restart nginx; systemctl start kmsd; systemctl restart nginx")
    assert SERVED in reader.shell("curl https://www.example.com/")
    reader.shell("kmsctl login --user admin@localhost; kmsctl site rotate www.example.com")
    undo = "kmsctl nginx adopt --undo --yes"
    export = re.search("`(kmsctl cert export .*)`", reader.shell(f"! {undo}"))[1]
    output = reader.shell(f"{export}; {undo}")
    assert "no further certificates" in output and "key delete" not in output
    assert reader.machine.read("/etc/nginx/conf.d/www.conf") == before
    assert SERVED in reader.shell("systemctl restart nginx; curl https://www.example.com/")


def as_user(reader, script):
    reader.machine.write("/tmp/script", script, "644")
    return reader.shell("runuser -u user -- env PATH=/usr/bin:/bin bash -ex /tmp/script", "/home/user")


def assert_survives_maintenance(reader, visit):
    """An update of NGINX replaces its unit, and then runs these commands."""
    master = reader.machine.read("/run/nginx.pid")
    reader.shell(f"cp /root/packaged-unit {UNIT}; systemctl daemon-reload; nginx -t; service nginx upgrade")
    assert reader.machine.read("/run/nginx.pid") != master
    assert SERVED in reader.shell(visit)
    assert SERVED in reader.shell(f"systemctl restart nginx; {visit}")
    assert "kms-pkcs11" not in as_user(reader, OTHER_USERS_COMMANDS)
    assert "All steps pass." in reader.shell("kmsctl doctor --full")


def test_from_the_build_folder_to_the_permanent_setup(reader, pebble):
    reader.shell(f"""
        mkdir -p {BUILD}
        cp /usr/local/bin/kmsd /usr/local/bin/kmsctl {BUILD}
        cp /usr/lib/kms-pkcs11/kms_pkcs11.so {BUILD}/libkms_pkcs11.so
        chown -R user: /home/user
        rm /etc/systemd/system/kmsd.service.d/listen.conf
        systemctl daemon-reload
        chmod 700 /usr/lib/kms-pkcs11
    """)
    try_the_module(lambda script: as_user(reader, script))
    reader.shell("chmod 755 /usr/lib/kms-pkcs11")

    assert SERVED in reader.do(examples(PAGE, "Make it permanent"), BUILD)
    visit = "curl --cacert /etc/nginx/www.crt https://localhost/"
    assert_survives_maintenance(reader, visit)

    # An upgrade of Debian can remove the NGINX module.
    assert SERVED in reader.shell(f"""
        sed -i '1i {inline_code("pkcs11.md", "include /usr/lib")}' /etc/nginx/nginx.conf
        mv /etc/nginx/modules-enabled /root; systemctl restart nginx; {visit}
        mv /root/modules-enabled /etc/nginx; systemctl restart nginx
    """)

    site = "/etc/nginx/conf.d/www.conf"
    assert 'no private key "typo"' in reader.shell(f"sed -i s/label_www/label_typo/ {site}; ! kmsctl doctor")
    reader.shell(f"sed -i s/label_typo/label_www/ {site}")
    assert "this --id belongs to www" in reader.shell("! kmsctl key generate twin --type ec --id 01 --group web")

    # After a boot, NGINX can start before the KMS.
    reader.shell("systemctl stop nginx kmsd; ! systemctl start nginx")
    reader.shell("systemctl start kmsd")
    wait_until(lambda: reader.machine(*visit.split(), check=False).returncode == 0, "NGINX's restart", interval=0.5)

    before = reader.machine.read(site)
    reader.shell("kmsctl login --user admin@localhost")
    reader.do(examples(PAGE, "Replace the key"))
    assert SERVED in reader.shell(f"nginx -t; systemctl restart nginx; {visit}")
    assert "NGINX passes its test" in reader.shell("kmsctl status")
    assert "All steps pass." in reader.shell("kmsctl doctor --full")
    add_renewal(reader, pebble)
    # nginx.md logs in with another name of the same KMS.
    login = "kmsctl login --user admin@localhost --endpoint https://$(hostname):8443"
    login += " --ca-file /var/lib/kmsd/data/ca.pem"
    reader.shell(f"echo 127.0.0.1 $(hostname) >>/etc/hosts; {login}")
    assert "renews 1 of 1" in reader.shell("kmsctl server add web1 --group web; kmsctl nginx adopt web1.kms --yes")
    reader.shell(inline_code("pkcs11.md", "kmsctl cert export") + "; kmsctl nginx adopt --undo --dry-run")
    assert_renews_and_returns(reader, before)


def test_from_fortanix(reader, pebble):
    reader.start_kmsd()
    reader.set_up_nginx()
    reader.shell(f"""
        mkdir -p /usr/lib/engines /opt/fortanix/pkcs11 /etc/fortanix
        ln -sf /usr/lib/kms-pkcs11/kms_openssl.so /usr/lib/engines/engine_pkcs11.so
        ln -sf /usr/lib/kms-pkcs11/kms_pkcs11.so /opt/fortanix/pkcs11/fortanix_pkcs11.so
        kmsctl app show-key web1 --output /root/api-key
        echo 'ca_certs_file = "/etc/kms-pkcs11/ca.pem"' >/etc/fortanix/pkcs11.conf
        rm /etc/kms-pkcs11/kms-pkcs11.conf
        sed -i 's|/etc/nginx/www-kms.key|engine:pkcs11:label_www-example-com|' /etc/nginx/conf.d/www.conf
        sed -i '/^.Service/a Environment="FORTANIX_API_ENDPOINT=https://kms.example.com:8443"' {UNIT}
    """)
    api_key = reader.machine.read("/root/api-key").strip()
    reader.machine.write("/etc/ssl/openssl.cnf", FORTANIX_OPENSSL_CNF.replace("<API_KEY>", api_key))
    visit = "curl --cacert /root/nginx/ca.crt https://www.example.com/"
    assert SERVED in reader.shell(f"systemctl daemon-reload; systemctl restart nginx; {visit}")

    text = reader.shell("kmsctl doctor")
    assert "API key from the PIN in /usr/lib/ssl/openssl.cnf" in text
    assert "only nginx.service sets FORTANIX_API_ENDPOINT" in text
    assert "chmod" not in text and api_key not in text

    text = reader.shell("cp /etc/fortanix/pkcs11.conf /etc/kms-pkcs11/kms-pkcs11.conf; ! nginx -t")
    assert "/etc/kms-pkcs11/kms-pkcs11.conf, which is read instead of /etc/fortanix/pkcs11.conf" in text

    assert "All steps pass." in reader.do(examples(page_file("vendor-clients.md"), "Fortanix"))
    assert_survives_maintenance(reader, visit)

    before = reader.machine.read("/etc/nginx/conf.d/www.conf")
    output = reader.shell(
        "kmsctl server add web1 --reuse-app; kmsctl nginx adopt web1.kms --site www.example.com --yes"
    )
    assert "--engine-keys" in output and "repaired" not in output and output.count("unchanged") == 1
    assert reader.machine.read("/etc/nginx/conf.d/www.conf") == before
    # The imported key cannot be rotated by the renewer.
    reader.shell(
        "kmsctl renewer setup --group web --imported-keys keep --acme-email admin@example.com"
        f" --acme-server https://127.0.0.1:{pebble.port}/dir"
    )
    add_renewal(reader, pebble, key="www-example-com")
    assert_renews_and_returns(reader, before)
