"""The Ansible playbook, and nginx.md's section for a team's own templates, from packages.

The tests with the fixture `fleet` build on each other. No timer fires on its machines, so a wait for one is a failure.
"""

import json
import os
import re
import shutil
import ssl
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from certificates import HOST
from clients.tls_client import Traffic, both_versions, connect, get
from pages import ROOT, code_block, inline_code
from processes import clean_environment, output_of, run, wait_until
from reader import PASSWORD
from services.custom_nginx import PAGE
from services.data_center import DataCenter, network
from services.pebble import Pebble

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

PLAYBOOK = ROOT / "pkcs11-conf/ansible"
FIVE = [f"{name}.example.com" for name in ("a", "b", "c", "d", "e")]
HOOKED, WWW = "hooked.example.com", "www.example.com"
TIMERS = ("kms-nginx-sync", "kms-renewer")
# In place of SSH, this enters the machine whose process ID is the host's address.
SSH = """#!/bin/bash
[ -e "/proc/${@: -2:1}" ] || exit 255
HOME=/root exec nsenter --all --root --wdns=/root --target "${@: -2:1}" sh -c "${@: -1}"
"""
# What the first release of the playbook wrote for a site.
RELEASED_BLOCKS = """server {
    include /etc/nginx/kms/acme-challenge.inc;
    listen 80;
    server_name NAME;
    return 301 https://$host$request_uri;
}

server {
    include /etc/nginx/kms/acme-challenge.inc;
    listen 443 ssl;
    server_name NAME;
    ssl_certificate     /etc/nginx/kms/KEY.pem;
    ssl_certificate_key /etc/nginx/kms/KEY.pem;
    ssl_ciphers         HIGH:!aNULL:!kRSA;
    root /var/www/html;
}
"""


def released_blocks(name: str) -> str:
    return "# Written by the playbook of kms-pkcs11\n" + RELEASED_BLOCKS.replace("NAME", name).replace(
        "KEY", name.replace(".", "-")
    )


class Fleet(DataCenter):
    """The machines, and a control machine's copy of the playbook."""

    def prepare(self, install_kms):
        self.kms.shell("apt-get install kmsctl lego ca-certificates python3")
        self.hold_timers(self.kms)
        install_kms()
        self.copy = shutil.copytree(PLAYBOOK, self.folder / "ansible")
        (self.folder / "ssh").write_text(SSH)
        (self.folder / "ssh").chmod(0o755)
        # These are all the variables of the first release.
        self.variables = {
            "kms_group": "web",
            "acme_email": "admin@example.com",
            "acme_server": self.directory,
            "sites": [],
            "kms_environment": self.kms.variables,
        }

    @staticmethod
    def hold_timers(machine):
        for timer in TIMERS:
            machine.machine.write(
                f"/etc/systemd/system/{timer}.timer.d/test.conf", "[Timer]\nOnActiveSec=\nOnActiveSec=1y\n"
            )

    def add_server(self):
        web = super().add_server()
        web.shell("apt-get install python3-apt ca-certificates")
        self.hold_timers(web)
        return web

    def play(self, *options: str, fails: bool = False, **variables) -> str:
        """Runs the manual's command. `variables` apply only to this run."""
        hosts = "".join(f"{name} ansible_host={web.machine.pid}\n" for name, web in self.servers.items())
        (self.copy / "hosts").write_text(
            f"[renewer]\nkms ansible_host={self.kms.machine.pid}\n[web]\n{hosts}"
            "[all:vars]\nansible_become=false\nansible_python_interpreter=/usr/bin/python3\n"
        )
        (self.copy / "group_vars/all.yml").write_text(json.dumps(self.variables | variables))
        environment = clean_environment(
            HOME=str(self.folder),
            LC_ALL="C.UTF-8",
            PATH=os.environ["PATH"],
            ANSIBLE_SSH_EXECUTABLE=str(self.folder / "ssh"),
            ANSIBLE_SSH_TRANSFER_METHOD="piped",
            ANSIBLE_PIPELINING="true",
            ANSIBLE_DISPLAY_SKIPPED_HOSTS="false",
        )
        command = code_block("nginx.md", "ansible-playbook").split()
        result = run(*command, *options, cwd=self.copy, env=environment, timeout=900, input=b"", check=False)
        output = output_of(result)
        print(output)
        assert (result.returncode != 0) == fails and "PLAY RECAP" in output
        return output

    def state(self, *servers) -> list:
        """The servers' files, NGINX's workers, and the number of orders."""
        script = (
            "set +x; find /etc/nginx /etc/kms-pkcs11 -type f -exec sha256sum {} + | sort; pgrep -f 'worker process$'"
        )
        return [self.pebble.issued(), *(web.shell(script) for web in servers or self.servers.values())]

    def certificate(self, name: str, context=None) -> str:
        """The serial number of the certificate that all servers have for this name, which a client verifies."""
        (serial,) = {self.serial(web, name, context) for web in self.servers.values()}
        return serial

    def page(self, web, name: str) -> str:
        with network(web), connect(443, both_versions(self.pebble.root)[1], name) as connection:
            return get(connection)

    def secrets(self) -> list[str]:
        script = "set +x; cat /etc/kms-pkcs11/api-key"
        return [PASSWORD, *(web.shell(script).splitlines()[-1] for web in self.servers.values())]


def changes(output: str) -> dict[str, int]:
    return {host: int(count) for host, count in re.findall(r"(?m)^(\S+) +: ok=\d+ +changed=(\d+)", output)}


@pytest.fixture(scope="module")
def packages(root, debs):
    run(root / "pkcs11-conf/packaging/index", folder := debs("bookworm"))
    return folder


@pytest.fixture(scope="module")
def live_fleet(packages, tmp_path_factory):
    """Two servers with a certbot site in sites-enabled, which has clients from the first test to the last."""
    with Fleet(tmp_path_factory.mktemp("playbook"), packages) as fleet, ExitStack() as stack:
        fleet.prepare(fleet.install_kmsd)
        for _ in range(2):
            web = fleet.add_server()
            web.shell("apt-get install nginx python3-certbot-nginx")
            fleet.certify(web, HOST)
            web.shell("mv /etc/nginx/conf.d/site.conf /etc/nginx/sites-enabled/www; systemctl reload nginx")
            fleet.balance(web)
        with network(fleet.kms):
            fleet.other_ca = stack.enter_context(Pebble(fleet.folder / "other-ca", 80))
            roots = fleet.folder / "roots.pem"
            roots.write_text(fleet.pebble.root.read_text() + fleet.other_ca.root.read_text())
            fleet.traffic = stack.enter_context(Traffic(443, both_versions(roots), threads=1, pause=0.1))
        yield fleet


@pytest.fixture
def fleet(live_fleet):
    """The existing site gives the same response throughout a test."""
    visits = live_fleet.traffic.visits
    start = len(visits)
    yield live_fleet
    end = len(visits)
    wait_until(lambda: len(visits) > end + 4, "requests to each server")
    assert [visit for visit in visits[start:] if visit.error] == []


@contextmanager
def out_of_service(fleet, web):
    with fleet.traffic.held():
        fleet.balance(web, "maint")
    yield
    fleet.balance(web)


def test_check_before_the_first_run(fleet):
    fleet.variables["sites"] = [HOST, *FIVE]
    output = fleet.play("--check")
    assert all(changes(output).values()) and all(f"{name} would get a certificate" in output for name in FIVE)
    fleet.kms.shell("test ! -e /var/lib/kms-renewer/group-web*")
    for web in fleet.servers.values():
        web.shell("test ! -e /usr/bin/kmsctl")


def test_five_sites_on_two_live_servers(fleet):
    issued = fleet.pebble.issued()
    output = fleet.play("-vvv")
    assert len({fleet.certificate(name) for name in (HOST, *FIVE)}) == 6 and fleet.pebble.issued() == issued + 5
    assert f"{HOST}: adopted" in output and f"{HOST} is served by /etc/nginx/sites-enabled/www" in output
    assert "Take over from certbot" in output and "setup_api_key" not in output
    anyone = ssl.create_default_context(cafile=fleet.pebble.root)
    anyone.check_hostname = False
    # A client that sends no name still gets the existing site.
    assert fleet.certificate(None, anyone) == fleet.certificate(HOST)
    for machine in (fleet.kms, *fleet.servers.values()):
        assert {machine.machine.property(f"{timer}.service", "ExecMainStartTimestamp") for timer in TIMERS} == {""}
        journal = output_of(machine.machine("journalctl", "--all"))
        assert "kmsctl" in journal and not any(secret in output + journal for secret in fleet.secrets())


def test_a_repeat_changes_nothing_and_needs_no_login(fleet):
    with fleet.traffic.held():
        fleet.kms.shell("systemctl restart kmsd; kmsctl group list || test $? = 4")
    before = fleet.state()
    assert changes(fleet.play()) == changes(fleet.play("--check")) == {"kms": 0, "web1": 0, "web2": 0}
    assert changes(fleet.play("--limit", "web1")) == {"web1": 0}
    assert fleet.state() == before


def test_several_names(fleet):
    names = ["shop.example.com", "www.shop.example.com"]
    fleet.variables["sites"] = [HOST, [FIVE[0], "A2.example.com"], *FIVE[1:], names]
    before = fleet.state()
    output = fleet.play("--check", "--diff")
    assert re.findall(r"(\S+) would get a certificate", output) == [f'"{FIVE[0]}', f'"{names[0]}']
    assert f"+    server_name {' '.join(names)};" in output and fleet.state() == before
    fleet.play()
    assert fleet.certificate(names[0]) == fleet.certificate(names[1])
    assert fleet.certificate(FIVE[0]) == fleet.certificate("a2.example.com")


def test_a_dead_server_and_an_international_name(fleet):
    dead = fleet.copy / "dead"
    dead.write_text("[web]\nweb0 ansible_host=0\n")
    output = fleet.play("-i", dead, "-e", "ansible_become=false", sites=["faß.example.com"], fails=True)
    assert re.search(r"web0 .* unreachable=1", output) and fleet.certificate("xn--fa-hia.example.com")


def test_a_name_stays_text(fleet):
    before = fleet.state()
    for options, name in ((["--limit", "web1"], "x.example.com; root /"), ([], "--force")):
        assert f"Invalid: ['{name}']" in fleet.play(*options, sites=[name], fails=True)
    assert fleet.state() == before


def test_a_block_of_the_first_release(fleet):
    """It hid the existing site on one server, and serves a site of its own on the other."""
    first, second = fleet.servers.values()
    second.shell(f"rm /etc/nginx/sites-enabled/zz-kms-{FIVE[1]}.conf")
    second.machine.write(f"/etc/nginx/conf.d/{FIVE[1]}.conf", released_blocks(FIVE[1]))
    with out_of_service(fleet, first):
        first.machine.write(f"/etc/nginx/conf.d/{HOST}.conf", released_blocks(HOST))
        first.shell("systemctl restart nginx")
        with pytest.raises(AssertionError, match="403"):
            fleet.page(first, HOST)
        fleet.play()
        assert PAGE in fleet.page(first, HOST)
    assert fleet.certificate(FIVE[1])
    second.shell(f"test ! -e /etc/nginx/sites-enabled/zz-kms-{FIVE[1]}.conf")


def test_a_faulty_template_is_undone(fleet):
    web, template = fleet.servers["web1"], fleet.copy / "site.conf.j2"
    before, text = fleet.state(web), template.read_text()
    template.write_text(text + "no_such_directive;\n")
    try:
        output = fleet.play("--limit", "web1", sites=[FIVE[1], "new.example.com"], fails=True)
    finally:
        template.write_text(text)
    assert "no_such_directive" in output and fleet.state(web) == before


def test_a_template_has_removed_the_module(fleet):
    web, other = fleet.servers.values()
    before = fleet.state(other)
    with out_of_service(fleet, web):
        web.shell("sed -i /modules-enabled/d /etc/nginx/nginx.conf; if systemctl restart nginx; then false; fi")
        assert "load_module" in fleet.play("--limit", "web1")
        assert PAGE in fleet.page(web, HOST)
    assert fleet.state(other) == before


def test_a_removed_server_after_a_restart_of_kmsd(fleet):
    web = fleet.servers["web2"]
    with out_of_service(fleet, web):
        fleet.log_in()
        with fleet.traffic.held():
            fleet.kms.shell("kmsctl server remove web2 --yes; systemctl restart kmsd; rm -r .config/kmsctl")
        with pytest.raises(OSError):
            fleet.serial(web, HOST)
        fleet.variables |= {
            "kms_user": "admin@localhost",
            "kms_endpoint": "https://kms.example.com:8443",
            "kms_ca_file": "/var/lib/kmsd/data/ca.pem",
        }
        assert "-e kms_reconnect=web2" in fleet.play("--limit", "web2", kms_password=PASSWORD, fails=True)
        with pytest.raises(OSError):
            fleet.serial(web, HOST)
        reconnect = ("-vvv", "--limit", "web2", "-e", "kms_reconnect=web2")
        output = fleet.play(*reconnect, kms_password="not the $HOME password", fails=True)
        assert "Show why the login has failed" in output and "not the " not in output
        fleet.variables["kms_password"] = PASSWORD
        output = fleet.play(*reconnect)
        assert PAGE in fleet.page(web, HOST)
    journal = output_of(fleet.kms.machine("journalctl", "--all"))
    assert not any(secret in output + journal for secret in fleet.secrets())


def test_a_server_without_a_route_to_the_kms(fleet):
    web = fleet.servers["web2"]
    with out_of_service(fleet, web):
        web.shell("ip link set eth0 down")
        try:
            output = fleet.play("--limit", "web2", fails=True)
        finally:
            web.shell("ip link set eth0 up")
        wait_until(lambda: web.machine("kmsctl", "nginx", "check", check=False).returncode == 0, "handshakes")
    assert "kms.example.com:8443" in output and "check that the KMS is running" in output
    assert "was removed" not in output


def test_a_skipped_site(fleet):
    web = fleet.servers["web1"]
    with out_of_service(fleet, web):
        fleet.certify(web, HOOKED, "hooked")
    renewal = f"/etc/letsencrypt/renewal/{HOOKED}.conf"
    web.shell(f"echo 'renew_hook = cp -r $RENEWED_LINEAGE /srv' >>{renewal}")
    issued = fleet.pebble.issued()
    output = fleet.play("--limit", "kms,web1", sites=[HOOKED], fails=True)
    assert f"Adopt has skipped {HOOKED}" in output and fleet.pebble.issued() == issued
    assert "--accept-loss" in output and changes(output) == {"kms": 0, "web1": 0}
    output = fleet.play("--limit", "web1", sites=[HOOKED], kms_adopt_options=["--accept-loss"])
    assert f"{HOOKED}: adopted" in output and "ignored=0" in output and PAGE in fleet.page(web, HOOKED)


def test_a_new_key_file(fleet):
    """The server's own credential cannot import it."""
    name, web = "bought.example.com", fleet.servers["web2"]
    lines = f"listen 443 ssl; server_name {name}; ssl_certificate /etc/b.crt; ssl_certificate_key /etc/b.key;"
    web.machine.write("/etc/nginx/sites-enabled/x-bought", f"server {{ {lines} }}\n")
    web.shell(
        f"openssl req -x509 -newkey rsa:2048 -noenc -days 400 -subj /CN={name} -addext subjectAltName=DNS:{name}"
        " -keyout /etc/b.key -out /etc/b.crt; systemctl reload nginx"
    )
    assert f"{name}: adopted" in fleet.play("--limit", "web2")
    assert "/etc/b.key" not in web.machine.read("/etc/nginx/sites-enabled/x-bought")


def test_a_changed_ca(fleet):
    """The servers follow once the new CA is trusted. A bought certificate stays with its CA."""
    new, machines = fleet.other_ca, (fleet.kms, *fleet.servers.values())
    variables = {"acme_server": f"https://127.0.0.1:{new.port}/dir", "sites": [HOST, FIVE[1], FIVE[2]]}
    # Only the renewer's first run after an adoption records the CA of the adopted certificate.
    fleet.kms.shell(f"kmsctl renewer run --site {HOST}")
    old = {name: fleet.certificate(name) for name in variables["sites"]}
    fleet.kms.shell(f"kmsctl site add {FIVE[2]} --csr bought.csr")
    fleet.kms.machine.write("/usr/local/share/ca-certificates/other-api.crt", new.ca_file.read_text())
    fleet.kms.shell("update-ca-certificates")
    assert "the site keeps its CA" in fleet.play(**variables | {"sites": [FIVE[3]]}, fails=True)
    assert fleet.certificate(FIVE[3])
    for machine in machines:
        machine.machine.write("/usr/local/share/ca-certificates/other.crt", new.root.read_text())
        machine.shell("update-ca-certificates")
    fleet.play(**variables)
    for name in (HOST, FIVE[1]):
        assert fleet.certificate(name, both_versions(new.root)[1]) != old[name]
    assert fleet.certificate(FIVE[2]) == old[FIVE[2]]


def test_new_servers_of_a_cluster(packages, tmp_path):
    """Nothing listens on port 80 of the first server. The second has no NGINX, and gets the site later."""
    with Fleet(tmp_path, packages) as fleet:
        fleet.prepare(fleet.start_cluster)
        first = fleet.add_server()
        first.shell("apt-get install nginx; rm /etc/nginx/sites-enabled/default; systemctl restart nginx")
        fleet.balance(first)
        fleet.variables["sites"] = [HOST]
        fleet.play()
        fleet.add_server()
        assert changes(fleet.play())["web1"] == 0
        assert fleet.certificate(HOST) and fleet.pebble.issued() == 1
        assert set(changes(fleet.play()).values()) == {0}


def test_the_section_for_own_templates(packages, tmp_path):
    name, site = "app.example.com", code_block("nginx.md", "server_name app.example.com")
    loaders = (code_block("nginx.md", "modules-enabled").strip(), inline_code("nginx.md", "load_module"))

    def write_templates(machine, loader: str):
        machine.machine.write(
            "/etc/nginx/nginx.conf",
            f"pid /run/nginx.pid;\n{loader}\nevents {{}}\nhttp {{\nssl_protocols TLSv1.3;\n{site}}}\n",
        )

    with DataCenter(tmp_path, packages) as center:
        center.kms.shell("apt-get install kmsctl lego ca-certificates")
        center.install_kmsd()
        center.kms.shell(code_block("nginx.md", "renewer setup").strip() + f" --acme-server {center.directory}")
        # The first server gets a new site, and the second is built for the existing one.
        for loader, join in zip(loaders, ("adopt --yes web3.kms", "install -m 0600 web3.conf"), strict=True):
            web = center.add_server()
            web.machine.write("/etc/systemd/system/kms-nginx-sync.timer.d/test.conf", "[Timer]\nOnUnitInactiveSec=2s\n")
            web.shell("apt-get install nginx kms-nginx ca-certificates")
            center.balance(web)
            is_adopted = "adopt" in join
            center.kms.shell(
                f"kmsctl server add {web.name} --group web" + f" --settings {web.name}.conf" * (not is_adopted)
            )
            center.hand_over(web, "kms" if is_adopted else "conf")
            web.shell(code_block("nginx.md", join).replace("web3", web.name))
            center.kms.shell(code_block("nginx.md", f"site add {name}"))
            write_templates(web, loader)
            written = web.machine.read("/etc/nginx/nginx.conf")
            web.shell(code_block("nginx.md", "sync\nsystemctl reload nginx"))
            assert center.serial(web, name)
            web.shell("systemctl restart nginx; kmsctl nginx sync; kmsctl nginx check; kmsctl status")
            assert web.machine.read("/etc/nginx/nginx.conf") == written
        with center.resolving_to(web):
            center.kms.shell(f"kmsctl site renew {name} --dry-run")

        ci = center.add_server()
        ci.shell("apt-get install nginx kms-nginx openssl")
        write_templates(ci, loaders[0])
        for file in ("acme-challenge.inc", "app-example-com.pem"):
            ci.machine.write(f"/etc/nginx/kms/{file}", web.machine.read(f"/etc/nginx/kms/{file}"))
        assert ci.machine("nginx", "-t", check=False).returncode != 0
        ci.shell("rm -r /etc/nginx/kms")
        assert "test is successful" in ci.shell(code_block("nginx.md", "/CN=ci"))


def planned(binaries, folder: Path, files: dict[str, str], has_certificate: bool = True) -> list[dict]:
    """What server_blocks.py plans for the site www.example.com, with these files beside Debian's layout."""
    files = {"nginx.conf": "events {} http { include conf.d/*.conf; include sites-enabled/*; }"} | files
    for name in ("conf.d", "sites-enabled"):
        (folder / name).mkdir()
    for name, text in files.items():
        (folder / name).write_text(text)
    rows = [{"key": "www-example-com", "names": [WWW], "serial": "01"}] * has_certificate
    site = json.dumps({"names": [WWW], "rows": rows})
    env = {"PATH": f"{binaries.kmsctl.parent}:/usr/sbin:/usr/bin"}
    output = run(sys.executable, PLAYBOOK / "server_blocks.py", folder / "nginx.conf", site, env=env).stdout
    return json.loads(output)["files"]


@pytest.mark.parametrize(
    "block",
    [
        "server_name a.example.com\n 'WWW.example.com';",
        "server_name *.example.com;",
        "server_name .www.example.com;",
        "server_name www.example.*;",
        r'server_name "~^(?<site>w{3})\.example\.com$";',
        "include names;",
        "listen 443 ssl; server_name _; ssl_certificate /etc/nginx/kms/www-example-com.pem;",
        "set_by_lua_block $a { -- it's }\n return [[}]] .. '}' } server_name www.example.com;",
    ],
)
def test_a_name_that_another_block_serves(binaries, tmp_path, block):
    files = {f"conf.d/{WWW}.conf": f"server {{ {block} }}", "names": f"server_name {WWW};"}
    assert planned(binaries, tmp_path, files) == []


@pytest.mark.parametrize(
    "block",
    [
        "listen 80 default_server; server_name _;",
        "server_name example.com *.www.example.com; # server_name www.example.com;\n",
        r"server_name ~^shop\.;",
        'return 200 "; server_name www.example.com; ${host}";',
    ],
)
def test_a_name_that_no_other_block_serves(binaries, tmp_path, block):
    (file,) = planned(binaries, tmp_path, {f"conf.d/{WWW}.conf": f"server {{ {block} }}"})
    assert file["path"] == f"{tmp_path}/sites-enabled/zz-kms-{WWW}.conf"
    assert file["http_names"] == file["https_names"] == [WWW]


def test_a_block_in_use_gives_way_only_on_the_same_port(binaries, tmp_path):
    others = f"server {{ server_name {WWW}; }} server {{ listen 443 ssl; server_name *.example.com; }}"
    (file,) = planned(binaries, tmp_path, {f"conf.d/{WWW}.conf": released_blocks(WWW), "sites-enabled/own": others})
    assert (file["path"], file["http_names"], file["https_names"]) == (f"{tmp_path}/conf.d/{WWW}.conf", [], [WWW])


def test_a_site_that_the_kms_has_lost_keeps_its_blocks(binaries, tmp_path):
    assert (
        planned(binaries, tmp_path, {f"sites-enabled/zz-kms-{WWW}.conf": released_blocks(WWW)}, has_certificate=False)
        == []
    )
