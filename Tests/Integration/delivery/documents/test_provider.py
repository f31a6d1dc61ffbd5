"""The page of OpenSSL's provider, and those that it builds on, followed on Debian 13 (`make debian13`)."""

import pytest

from processes import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.provider]
PAGE = "The private key of this page is in the KMS."
HAPROXY = f"""
global
    user haproxy
    group haproxy
    ssl-default-bind-ciphers HIGH:!aNULL:!kRSA
defaults
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s
frontend www
    bind :443 ssl crt /etc/haproxy/www.pem
    http-request return status 200 content-type text/plain string "{PAGE}"
"""


def haproxy_workers(reader) -> set[bytes]:
    master = reader.machine("systemctl", "show", "--property=MainPID", "--value", "haproxy").stdout.decode().strip()
    return set(reader.machine("pgrep", "--parent", master, check=False).stdout.split())


def test_provider(reader):
    reader.start_kmsd()
    reader.install_for_nginx()
    assert PAGE in reader.set_up_nginx()
    text = reader.follow("provider", without=("Squid", "libp11's provider"))
    assert "the provider pkcs11 loads /usr/lib/kms-pkcs11/kms_pkcs11.so" in text and "every user" not in text
    # HAProxy's unit needs the log, which no other test does.
    reader.shell("systemctl stop nginx; systemctl start systemd-journald-dev-log.socket")
    reader.machine.write("/etc/haproxy/haproxy.cfg", HAPROXY)
    reader.shell(
        "cp www.crt /etc/haproxy/www.pem; cp /etc/nginx/www-kms.key /etc/haproxy/www.pem.key", "/root/provider"
    )
    for sample in ("cloudhsm", "provider"):
        unit = f"[Service]\nEnvironment=OPENSSL_CONF=/usr/share/kms-pkcs11/openssl-{sample}.cnf\n"
        reader.machine.write("/etc/systemd/system/haproxy.service.d/kms-pkcs11.conf", unit)
        reader.shell("systemctl daemon-reload; systemctl restart haproxy")
        assert PAGE in reader.shell("curl --cacert ca.crt https://www.example.com/", "/root/provider")
    old = haproxy_workers(reader)
    assert old
    reader.shell("systemctl reload haproxy")
    # Only a new worker shows that the reload has found the key.
    wait_until(lambda: not old & haproxy_workers(reader), "the old workers' end")
    assert PAGE in reader.shell("curl --cacert ca.crt https://www.example.com/", "/root/provider")
