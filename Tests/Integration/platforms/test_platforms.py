"""The first hour and the first update on other systems. These are simulations: none of the systems runs."""

import re
from pathlib import Path

import pytest

from certificates import HOST
from packages import build_packages
from pages import code_block, examples, inline_code, page_file
from platforms.layouts import NGINX_ORG, RED_HAT, UBUNTU
from platforms.simulation import Simulation, System
from processes import run
from services.custom_nginx import PAGE
from tls_material import written

# A system's own NGINX is one of the two versions, or between them. Ubuntu 24.04 has libcurl 8.5, whose only build at
# conda-forge needs a newer OpenSSL.
SYSTEMS = [
    # name, IDs, layout, OpenSSL, libcurl, NGINX, and NGINX after the update
    System("Ubuntu 22.04", "ubuntu debian", UBUNTU, "3.0.2", "7.81.0", "1.18", "1.22"),
    System("Ubuntu 24.04", "ubuntu debian", UBUNTU, "3.0.13", "8.4.0", "1.22", "1.26"),
    System("RHEL 9", "rhel fedora", RED_HAT, "3.5.9", "7.76.1", "1.18", "1.22"),
    System("RHEL 10", "rhel centos fedora", RED_HAT, "3.5.9", "8.12.1", "1.22", "1.26", has_engines=False),
    System("Amazon Linux 2023", "amzn fedora", RED_HAT, "3.2.1", "8.12.1", "1.26", "1.29.2"),
    System("nginx.org", "debian", NGINX_ORG, "3.5.9", "8.12.1", "1.29.2", "1.30.0"),
]
MODULE_PAGE = page_file("pkcs11.md")
LOGIN = "kmsctl login --user admin@localhost --endpoint https://localhost:8443 --ca-file"
SITE = f"""server {{
    listen 80;
    listen 443 ssl default_server;
    server_name {HOST};
    ssl_certificate /etc/nginx/{HOST}.crt;
    ssl_certificate_key /etc/nginx/{HOST}.key;
    location / {{ return 200 "{PAGE}"; }}
}}
"""
MARKERS = "/var/lib/kms-challenges-nginx"
FILES = "find /etc/nginx /etc/ssl/*.cnf /etc/pki /var/lib/kms-challenges* -type f | sort | xargs md5sum || :"

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]


@pytest.fixture(params=SYSTEMS, ids=lambda system: system.name)
def web(request, root, binaries, once_per_run, tmp_path):
    kind = request.param.layout.packages

    def pack(folder: Path) -> Path:
        if kind == "rpm":
            return build_packages(binaries, kind, folder)
        build_packages(binaries, kind, folder / "common")
        run(root / "pkcs11-conf/packaging/index", folder, "common")
        return folder

    with Simulation(request.param, once_per_run(kind, pack), tmp_path) as web:
        yield web


def files(web) -> bytes:
    return web.machine("bash", "-c", FILES).stdout


def add_site_with_key_file(web):
    web(f"lego -a -m admin@example.com -s {web.directory} -k rsa2048 -d {HOST} --http run")
    web.machine.write("/etc/nginx/conf.d/site.conf", SITE)
    web(f"cp .lego/certificates/{HOST}.{{crt,key}} /etc/nginx; rm -r .lego; systemctl restart nginx")


def start_kmsd(web):
    web(f"kmsd init --data /var/lib/kmsd/data; systemctl enable --now kmsd; {LOGIN} /var/lib/kmsd/data/ca.pem")


def signed_serial(web, name: str = HOST, ca: Path | None = None) -> str:
    """The served certificate, after kmsd has logged a signature for each handshake."""

    def signatures() -> int:
        lines = web("kmsctl audit --json --action CRYPTOOPERATION").splitlines()
        return sum("sign" in line.lower() for line in lines)

    before = signatures()
    serial = web.serial(name, ca)
    assert signatures() >= before + 2
    return serial


def test_the_permanent_setup(web, tmp_path):
    # What the page's first part leaves behind. Its tools are the system's, so they are not tested here.
    web(f"""
        {inline_code(MODULE_PAGE.name, "ln -s /usr/bin")}
        {inline_code(MODULE_PAGE.name, "ln -s /usr/lib")}
        ./kmsd init --data kms
        kmsd serve --data kms 2>kmsd.log &
        timeout 60 sh -c 'until grep -q started kmsd.log; do sleep 0.1; done'
        {LOGIN} kms/ca.pem
        {code_block(MODULE_PAGE.name, "key generate")}
        openssl req -x509 -provider default -provider kms -key kms:www -subj /CN=localhost -out www.crt
        kill $!; wait
    """)
    steps = examples(MODULE_PAGE, "Make it permanent")
    if not web.system.has_engines:
        steps[-2:-2] = examples(MODULE_PAGE, "Without engines")
    web(f"sed -i '1i {inline_code(MODULE_PAGE.name, 'include /usr/lib')}' /etc/nginx/nginx.conf")
    web.server.do(steps)
    doctor = web("kmsctl doctor")
    assert "Build from source" in doctor and "apt " not in doctor
    own_ca = written(tmp_path / "www.crt", web.machine.read("/etc/nginx/www.crt").encode())
    serial = signed_serial(web, "localhost", own_ca)

    # The same server then adopts a site that renews by itself.
    add_site_with_key_file(web)
    web("sed -i '/listen/a server_name localhost;' /etc/nginx/conf.d/www.conf")
    web("kmsctl server add web1 --group web --reuse-app")
    web(f"kmsctl nginx adopt web1.kms --yes --site {HOST} --acme-email admin@example.com --acme-server {web.directory}")
    adopted = signed_serial(web)
    web.update_nginx()
    web(f"kmsctl site renew {HOST}; systemctl restart nginx")
    assert signed_serial(web) != adopted and signed_serial(web, "localhost", own_ca) == serial


def test_adoption_renewal_update_restart_and_undo(web):
    add_site_with_key_file(web)
    start_kmsd(web)
    ca = f"--acme-server {web.directory}"
    web(f"kmsctl renewer setup --group web --acme-email admin@example.com {ca}; kmsctl server add web1 --group web")
    before = files(web)
    original = web.serial(HOST)
    renew = f"kmsctl renewer run --site {HOST} --force; kmsctl nginx sync"

    with web.traffic():
        output = web(f"kmsctl nginx adopt web1.kms --yes --site {HOST} {ca}")
        assert re.search(r"takes \d+ ms now, .* at most \d+ full handshakes", output)
        assert "Build from source" in output and "apt " not in output
        assert "unchanged" in web("kmsctl nginx adopt web1.kms --yes")
        web(renew)
        web.update_nginx()
    renewed = signed_serial(web)
    assert renewed != original
    assert "NGINX module" not in web("kmsd backup; kmsctl status")

    # Since 1.27.4, NGINX keeps the keys of unchanged files through a reload.
    web("kmsctl app reset-key web1 --output /etc/kms-pkcs11/api-key; systemctl reload nginx")
    web("timeout 60 sh -c 'until kmsctl nginx check; do sleep 0.2; done'")

    # Version 0.3.0 kept the challenges' markers beside the PID file. They work there until a sync moves them.
    old = re.search(r"pid (\S+);", web.machine.read("/etc/nginx/nginx.conf"))[1] + ".kms-names"
    web(f"""
        systemctl stop 'kms-nginx-sync.*'
        mv {MARKERS} {old}; sed -i 's|{MARKERS}|{old}|' /etc/nginx/kms/acme-challenge.inc; systemctl restart nginx
    """)
    assert "challenges" not in web("kmsctl nginx status || :")
    web(f"kmsctl nginx sync; kmsctl nginx sync; grep -q {MARKERS} /etc/nginx/kms/acme-challenge.inc")

    web.reboot()
    web(f"{LOGIN} /var/lib/kmsd/data/ca.pem")
    assert signed_serial(web) == renewed
    with web.traffic():
        web(renew)
        assert web.serial(HOST) != renewed
        # The renewal has replaced the imported key.
        web("kmsctl nginx adopt --undo --yes --accept-loss")
    web("systemctl stop kmsd; systemctl restart nginx")
    assert web.serial(HOST) == original and files(web) == before


@pytest.mark.parametrize("web", [SYSTEMS[2]], indirect=True, ids=["RHEL 9"])
def test_selinux_is_checked_before_any_change(web):
    """The status files are a mock, and nothing enforces them."""
    add_site_with_key_file(web)
    start_kmsd(web)
    setting = "/sys/fs/selinux/booleans/httpd_can_network_connect"
    web.machine.write("/usr/sbin/setsebool", "#!/bin/sh\nprintf '1 1' >/sys/fs/selinux/booleans/$2\n", "755")
    web(f"""
        kmsctl server add web1 --group web
        mkdir -p /run/fs/{{cgroup,selinux/booleans}}
        mount --rbind /sys/fs/cgroup /run/fs/cgroup; mount --rbind /run/fs /sys/fs
        printf 1 >/sys/fs/selinux/enforce; printf '0 0' >{setting}
    """)
    before = files(web)
    adopt = "kmsctl nginx adopt web1.kms --no-renewal"
    web(f"{adopt} --dry-run --no-selinux-check")
    for option in ("--dry-run", "--yes"):
        remedy = re.search("`(setsebool.*?)`", web(f"! {adopt} {option}"))[1]
    assert files(web) == before and "aserracorp" not in web("test ! -e /etc/kms-pkcs11/api-key; kmsctl key list")
    assert "The KMS signed a handshake" in web(f"{remedy}; {adopt} --yes")

    # An NGINX that signs has a rule of its own, so a repair needs no option.
    assert "is enabled" in web(f"printf '0 0' >{setting}; systemctl disable --now kms-nginx-sync.timer; {adopt} --yes")
    assert f"`{web.system.layout.upgrade}`" in web("rpm --reinstall --nodeps kms-pkcs11-*.rpm; kmsctl doctor")
    assert "dnf install" in web("rpm --erase kms-openssl-cloudhsm; ! kmsctl status")
