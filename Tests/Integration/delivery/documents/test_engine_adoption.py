"""From the engine setups of vendor-clients.md to an adopted site, and back. test_pkcs11_page.py adds the renewal."""

import pytest

from clients.reference_pem import write_hardware_reference
from pages import procedure
from reader import reader_of_the_pages

pytestmark = pytest.mark.slow
SITE = "/etc/nginx/conf.d/www.conf"
VISIT = "systemctl restart nginx; curl --fail --cacert /root/nginx/ca.crt https://www.example.com/"


@pytest.fixture
def reader(binaries, tmp_path):
    with reader_of_the_pages(binaries, tmp_path) as reader:
        reader.install_for_nginx()
        reader.start_kmsd()
        reader.set_up_nginx()
        yield reader


def adopt_and_undo(reader):
    """Returns all output."""
    before = reader.machine.read(SITE)
    adopt = "kmsctl server add web1 --group web --reuse-app; kmsctl nginx adopt web1.kms --no-renewal --yes"
    output = reader.shell(f"{VISIT}; {adopt}")
    assert "--engine-keys" in output and reader.machine.read(SITE) == before
    output += reader.shell(f"{adopt} --engine-keys; kmsctl nginx sync; kmsctl nginx status --json; kmsctl doctor")
    assert "/etc/nginx/kms/www-example-com.pem" in reader.machine.read(SITE)
    reader.shell(f"systemctl stop kmsd; systemctl restart nginx; systemctl start kmsd; {VISIT}")
    output += reader.shell(
        f"kmsctl nginx delete-key-files --yes --allow-no-backup; kmsctl nginx adopt --undo --yes; {VISIT}"
    )
    assert reader.machine.read(SITE) == before
    return output


def test_libp11_with_a_pin_in_the_uri(reader):
    reader.do(procedure("vendor-clients.md", "apt-get install libengine-pkcs11-openssl"), "/root/nginx")
    # An API key is too long for the PIN in libp11's URI.
    pin = "file:/root/hidden-pin"
    reader.shell("kmsctl app show-key web1 --output /root/hidden-pin")
    uri = f'"engine:pkcs11:pkcs11:object=www-example-com;type=private;pin-value={pin}"'
    reader.machine.write(SITE, reader.machine.read(SITE).replace("engine:pkcs11:label_www-example-com", uri), "600")
    assert pin not in adopt_and_undo(reader)
    reader.shell("kmsctl login --user admin@localhost")
    reader.shell("kmsctl server add web1 --group web; kmsctl nginx adopt web1.kms --engine-keys --no-renewal --yes")
    search = ("find", "/etc/nginx", "-type", "f", "-perm", "/044", "-exec", "grep", "-lF", pin, "{}", "+")
    assert reader.machine(*search, check=False).stdout == b""


def test_a_fake_pem_file_of_cloudhsm(reader, tmp_path):
    public_key = reader.machine("openssl", "x509", "-pubkey", "-noout", "-in", "/root/nginx/www.crt").stdout.decode()
    reader.machine.write("/etc/nginx/www-kms.key", write_hardware_reference(public_key, tmp_path / "fake").read_bytes())
    reader.shell("ln -sf /usr/lib/kms-pkcs11/kms_openssl.so $(openssl info -enginesdir)/cloudhsm.so")
    reader.do(procedure("vendor-clients.md", "90-cloudhsm.conf"), "/root/nginx")
    adopt_and_undo(reader)
