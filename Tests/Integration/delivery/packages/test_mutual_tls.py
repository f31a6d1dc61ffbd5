# SPDX-License-Identifier: Apache-2.0
"""NGINX and PostgreSQL authenticate each other with an own CA, and only the timers renew their certificates."""

import json
import re
import shutil

import pytest

from printed_edits import make_edits
from processes import run, wait_until
from services.data_center import DataCenter

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

# PostgreSQL before 17 takes TLS only after a request in plain text, which NGINX cannot send. So psql is its client.
NGINX = """server {
    listen 443 ssl;
    server_name api.internal;
    ssl_certificate /etc/nginx/kms/api-internal.pem;
    ssl_certificate_key /etc/nginx/kms/api-internal.pem;
    ssl_client_certificate /etc/internal.crt;
    ssl_verify_client on;
    return 200 "$ssl_client_serial\\n";
}
server {
    listen 8080;
    location / {
        proxy_pass https://127.0.0.1;
        proxy_ssl_name api.internal;
        proxy_ssl_server_name on;
        proxy_ssl_session_reuse off;
        proxy_ssl_verify on;
        proxy_ssl_trusted_certificate /etc/internal.crt;
        proxy_ssl_certificate /etc/nginx/kms/app-client.pem;
        proxy_ssl_certificate_key /etc/nginx/kms/app-client.pem;
    }
}
"""
FAST = """[Timer]
OnActiveSec=
OnActiveSec=1s
OnUnitInactiveSec=4s
RandomizedDelaySec=0
AccuracySec=1s
"""
SERIAL = "openssl s_client -connect {} </dev/null 2>/dev/null | openssl x509 -noout -serial"


@pytest.fixture(scope="module", params=["kmsd-bookworm", "openbao-bookworm", "kmsd-trixie"])
def center(request, root, debs, tmp_path_factory):
    kms, suite = request.param.split("-")
    packages = debs(suite)
    run(root / "pkcs11-conf/packaging/index", packages)
    with DataCenter(tmp_path_factory.mktemp("mutual"), packages, suite, kms_suite=suite) as center:
        if kms == "kmsd":
            center.install_kmsd()
        else:
            center.start_cluster()
        center.kms.shell("apt-get install kmsctl; ! command -v lego")
        yield center
    shutil.rmtree(packages)


def add_service(center, machine, command: str) -> dict:
    if center.cluster:
        command += " --credential-file " + center.make_credential(machine, machine.shell(f"! {command}"))
    machine.shell(f"{command} --json >result.json || {{ cat result.json; false; }}")
    return json.loads(machine.machine.read("/root/result.json"))


def test_the_timers_renew_both_sides(center):
    kms, web = center.kms, center.add_server()
    web.shell("apt-get install kms-nginx postgresql curl", DEBIAN_FRONTEND="noninteractive")
    kms.shell("kmsctl server add web1 --group web")
    center.hand_over(web)
    for machine, timer in ((kms, "kms-renewer"), (web, "kms-nginx-sync")):
        machine.machine.write(f"/etc/systemd/system/{timer}.timer.d/fast.conf", FAST)
        machine.shell("systemctl daemon-reload")
    brief = "--issuer internal --lifetime 2m --force"
    key_type = " --key-type ML-DSA-65" * (center.web_suite == "trixie")
    kms.shell(f"""
        kmsctl ca create internal --output internal.crt{key_type}
        kmsctl site add db.internal {brief}
        kmsctl site add app --client {brief}{key_type}
    """)
    kms.shell(f"kmsctl site add api.internal {brief}{key_type}")

    web.machine.write("/etc/internal.crt", kms.machine.read("/root/internal.crt"))
    web.machine.write("/etc/nginx/conf.d/api.conf", NGINX)
    web.shell("kmsctl nginx adopt web1.kms --yes; systemctl start nginx postgresql")
    steps = add_service(center, web, "kmsctl service add postgresql --site db.internal")
    assert make_edits(steps, web.machine.read, web.machine.write, web.shell) == []
    web.shell("""
        runuser -u postgres -- psql -c "CREATE USER app" -c "ALTER SYSTEM SET ssl_ca_file = '/etc/internal.crt'"
        sed -i '1i hostssl all app 127.0.0.1/32 cert' /etc/postgresql/*/main/pg_hba.conf
        systemctl restart postgresql; kmsctl nginx sync
    """)
    second = "kmsctl service add link --site app-client --user postgres --unit postgresql"
    assert "service add postgresql --site app-client" in web.shell(f"! {second}")
    job = add_service(center, web, "kmsctl service add report --site app-client --user www-data")
    files = f"sslcert={job['certificate_file']} sslkey={job['key_file']} sslrootcert=/etc/internal.crt"
    psql = (
        f"runuser -u www-data -- env {' '.join(job['variables'])} psql -At"
        f" 'host=db.internal hostaddr=127.0.0.1 user=app dbname=postgres sslmode=verify-full {files}'"
        " -c 'SELECT client_serial FROM pg_stat_ssl WHERE pid = pg_backend_pid()'"
    )
    requests = [
        "curl -sSf http://127.0.0.1:8080/",
        psql,
        SERIAL.format("127.0.0.1:5432 -starttls postgres"),
        SERIAL.format("127.0.0.1:443 -servername api.internal"),
    ]
    seen = [set() for _ in requests]

    def is_each_renewed_three_times() -> bool:
        for request, serials in zip(requests, seen, strict=True):
            serials.add(re.search(r"(?m)^(?:serial=)?([0-9A-F]{30,})$", web.shell(f"cd /; {request}"))[1])
        return all(len(serials) > 3 for serials in seen)

    wait_until(is_each_renewed_three_times, "three renewals", 420, 0.5)
    assert "PRIVATE KEY" not in web.shell("cat /etc/nginx/kms/*.pem /etc/kms-pkcs11/services/*/*.pem")
