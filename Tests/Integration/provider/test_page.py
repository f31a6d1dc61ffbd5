"""The CloudHSM recipe, our provider and HAProxy as the pages set them up, then the published configuration as it is."""

from pathlib import Path

import pytest

from pages import examples, page_file, procedure
from processes import run, wait_until
from reader import reader_of_the_pages
from samples import engines_directory

pytestmark = pytest.mark.slow

PAGE = "The private key of this page is in the KMS."
SETTINGS = "/etc/kms-pkcs11/kms-pkcs11.conf"
PUBLISHED = Path(__file__).with_name("published.conf")


@pytest.fixture(scope="module")
def reader(binaries, tmp_path_factory):
    with reader_of_the_pages(binaries, tmp_path_factory.mktemp("pages")) as reader:
        yield reader


def workers(reader) -> set[bytes]:
    return set(reader.machine("pgrep", "--full", "^nginx: worker process", check=False).stdout.split())


def reload(reader):
    """Returns when the old workers have ended: one that stops drops an HTTP/2 connection that has no request yet."""
    old = workers(reader)
    assert old
    reader.shell("systemctl reload nginx")
    wait_until(lambda: not old & workers(reader), "the old workers' end")


def test_cloudhsm(reader):
    """The engine works without the NGINX module."""
    reader.start_kmsd()
    reader.install_for_nginx()
    reader.adopt_site()
    reader.shell("systemctl stop nginx; rm /etc/nginx/modules-enabled/50-mod-kms-pause.conf")
    # The packages install these links.
    for folder in ("enginesdir", "modulesdir"):
        reader.shell(f"ln -sf /usr/lib/kms-pkcs11/kms_openssl.so $(openssl info -{folder})/cloudhsm.so")
    text = reader.do(procedure("vendor-clients.md", "90-cloudhsm.conf"), "/root/nginx")
    reader.shell("service nginx upgrade; rm /etc/nginx/modules-enabled/90-cloudhsm.conf")
    assert PAGE in text
    assert f"engine cloudhsm ({engines_directory()}/cloudhsm.so)" in text


def test_our_provider(reader):
    """Debian 12 has no pkcs11-provider."""
    steps = examples(page_file("provider.md"), "Setup")
    text = reader.do(steps, "/root/nginx")
    assert "Certificate request self-signature ok" in text


def test_haproxy_in_front_of_nginx(reader):
    """With the samples. HAProxy's unit needs the system log, which the machine lacks."""
    backend = "pid /run/nginx.pid; events {} http { include /usr/share/kms-pkcs11/haproxy/nginx.conf; }"
    reader.machine.write("/etc/nginx/nginx.conf", backend)
    reader.shell("""
        touch /dev/log; systemctl restart nginx
        kmsctl service add haproxy --site www.example.com --new-listener
        cp /usr/share/kms-pkcs11/haproxy/haproxy.cfg /etc/haproxy; systemctl restart haproxy
    """)
    for protocol in ("--http1.1", "--http2"):
        text = reader.shell(f"curl {protocol} --cacert ca.crt https://www.example.com/", "/root/nginx")
        assert f"{PAGE} You are 127.0.0.1." in text
    reader.shell("systemctl stop haproxy; kmsctl service remove haproxy --force")


def test_published_configuration_word_for_word(reader):
    """On port 443, with its own user, and its files in their places."""
    reader.shell("install -D /etc/nginx/www.crt /etc/pki/nginx/server.crt")
    reader.shell("install -D /etc/nginx/www-kms.key /etc/pki/nginx/private/server.key")
    reader.shell(f"sed -i /^api_key/d {SETTINGS}")
    parameters = run("openssl", "genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt", "group:ffdhe2048").stdout
    reader.machine.write("/etc/pki/nginx/dhparam.pem", parameters)
    reader.machine.write("/etc/nginx/nginx.conf", PUBLISHED.read_text())
    reader.machine.write(
        "/etc/sysconfig/nginx", "CLOUDHSM_PIN=" + reader.machine.read("/etc/kms-pkcs11/api-key"), "600"
    )
    unit = "[Service]\nEnvironmentFile=/etc/sysconfig/ngin*\n"
    drop_ins = "/etc/systemd/system/nginx.service.d"
    reader.machine.write(f"{drop_ins}/cloudhsm.conf", unit)
    reader.shell("rm -r /etc/nginx/kms; useradd --system nginx; systemctl daemon-reload; systemctl restart nginx")
    assert "CLOUDHSM_PIN from nginx.service" in reader.shell("kmsctl doctor")
    reader.machine.write(f"{drop_ins}/unset.conf", "[Service]\nUnsetEnvironment=CLOUDHSM_PIN\n")
    assert "CLOUDHSM_PIN from nginx.service" not in reader.shell("systemctl daemon-reload; ! kmsctl doctor")
    reader.shell(f"rm {drop_ins}/unset.conf; systemctl daemon-reload")
    # The unit's credential is not for the KMS that a shell names.
    text = reader.shell("! kmsctl doctor", FORTANIX_API_ENDPOINT="https://kms.example.com:8443")
    assert "no API key is configured" in text and "CLOUDHSM_PIN" in text
    for version in ("1.2", "1.3"):
        for _ in range(2):
            ask = f"curl --http2 --tlsv{version} --tls-max {version} --cacert ca.crt https://www.example.com/"
            assert PAGE in reader.shell(ask, "/root/nginx")
            reload(reader)
    assert "nginx" in reader.shell("ps -C nginx -o user=")
    reader.shell("test $(kmsctl audit --object www-example-com --json | wc -l) -ge 4")
