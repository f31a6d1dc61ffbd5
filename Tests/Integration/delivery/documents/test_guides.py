"""A reader follows the guides and the emergency steps, and gets their output. The tests build on each other."""

import re

import pytest
from cryptography import x509
from managed import pem

from clients.tls_client import both_versions
from guides import Machines
from pages import SHELL, blocks, code_block, page_file
from services.data_center import KMS_ADDRESS, network
from services.openbao import Cluster
from tls_material import DAY, NOW, make_ca

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

TUTORIAL, SITES, CLUSTER, EMERGENCIES = "tutorial.md", "nginx.md", "migration.md", "emergencies.md"
SELF = "self-renewal.md"
WWW, SHOP = "www.example.com", "shop.example.com"
DATA, MASTER_KEY = "/var/lib/kmsd/data", "/var/lib/kmsd-key/master.key"


@pytest.fixture(scope="module")
def center(binaries, tmp_path_factory):
    with Machines(tmp_path_factory.mktemp("guides"), binaries) as center:
        yield center


def start_kmsd(center):
    center.follow(center.kms, SITES, "kmsd init")
    center.follow(center.kms, SITES, "kmsctl login")


def add_site_with_certbot(center, web, name: str):
    center.certify(web, name, name.partition(".")[0])


def add_server_with_certbot(center):
    web = center.add_server()
    add_site_with_certbot(center, web, WWW)
    center.balance(web)
    return web


def with_pebble(center) -> dict[str, str]:
    return {"--acme-email": f"--acme-server {center.directory} --acme-email"}


def served(center, name: str = WWW) -> str:
    """The serial number that all servers agree on."""
    (serial,) = {center.serial(web, name) for web in center.servers.values()}
    return serial


def sync(center):
    for web in center.servers.values():
        web.shell("kmsctl nginx sync")


def back_up(center):
    center.kms.mount_backup_disks()
    center.kms.shell(f"install -m 0600 {MASTER_KEY} /safe/master.key; kmsd backup --force /backup/kmsd-monday")


def restore(center):
    center.kms.shell(code_block("backup.md", "kmsd restore").replace(" /backup", " /backup/kmsd-monday"))
    center.follow(center.kms, "backup.md", "Restore: kmsctl login")


def restore_on_a_new_machine(center):
    """The record of the later revocations is lost too."""
    center.kms.shell("systemctl stop kmsd; rm -rf /var/lib/kmsd/data* /var/lib/kmsd-backup/* /backup/revocations-*")
    restore(center)


def remove_from_one_server(center, name: str):
    printed = center.follow(center.servers["web1"], SELF, "site remove", shop=name)
    center.kms.shell(re.search("kmsctl key delete.*", printed)[0] + " --yes")
    assert name not in center.kms.shell("kmsctl key list")


def test_the_tutorial(center):
    """kmsd has a machine of its own here. test_install.py follows the page on one machine."""
    web = center.add_server()
    web.machine.write("/etc/nginx/conf.d/first.conf", code_block(TUTORIAL, "listen 443").replace("www", "first"))
    center.follow(web, TUTORIAL, "openssl req", www="first")
    start_kmsd(center)
    center.follow(center.kms, TUTORIAL, "server add")
    center.hand_over(web)
    for machine, words in (
        (web, "nginx adopt"),
        (web, "Check the result: curl"),
        (center.kms, "kmsctl audit"),
        (web, "kmsctl status"),
    ):
        center.follow(machine, TUTORIAL, words, www="first")


def test_one_server(center):
    web = center.servers["web1"]
    add_site_with_certbot(center, web, WWW)
    center.balance(web)
    first = served(center)
    center.follow(center.kms, SITES, "kmsctl login")
    center.follow(center.kms, SITES, "server add")
    center.hand_over(web)
    center.follow(web, SELF, "adopt web1.kms")
    remove_from_one_server(center, "first")
    assert "a failure would reach nobody" in center.follow(web, SITES, "kmsctl status")
    center.follow(web, SITES, "--undo")
    assert "/etc/nginx/kms" not in web.machine.read("/etc/nginx/conf.d/www.conf")
    center.kms.shell("kmsctl server add web1 --group web")
    center.hand_over(web)
    center.follow(web, SELF, "adopt web1.kms")
    center.stop_timers()
    assert served(center) == first


def test_a_second_site_of_one_server(center):
    web = center.servers["web1"]
    add_site_with_certbot(center, web, SHOP)
    center.kms.shell("kmsctl server add web1 --group web")
    center.hand_over(web)
    web.shell("kmsctl nginx adopt web1.kms --acme-email admin@example.com --yes")
    center.stop_timers()
    center.follow(web, SELF, "site add shop")
    assert f"www.{SHOP}" in web.shell(f"kmsctl cert list {SHOP}")
    center.follow(web, SITES, "--drop")
    assert not re.search(f"current .*www.{SHOP}", web.shell(f"kmsctl cert list {SHOP}"))
    remove_from_one_server(center, "shop")


def delete_key_files(center, web):
    center.kms.prove_backup()
    center.stop_timers()
    center.follow(center.kms, SITES, "kmsd backup")
    output = center.follow(web, SITES, "delete-key-files")
    assert "privkey.pem: deleted" in output and "Next, run `kmsctl status`" in output


def test_replacing_the_imported_key(center):
    web, old = center.servers["web1"], served(center)
    assert "needs an administrator" in web.shell(f"! kmsctl site rotate {WWW}")
    ca = center.kms.machine.read(f"{DATA}/ca.pem")
    web.machine.write("/root/ca.pem", ca)
    web.shell("kmsctl login --endpoint https://kms.example.com:8443 --ca-file ca.pem --user admin@localhost")
    assert "ssl_certificate_key /etc/nginx/kms/blog-example-com.pem" in center.follow(web, SELF, "site rotate")
    block = code_block(SITES, "ssl_certificate_key").replace("shop", "blog")
    web.machine.write("/etc/nginx/conf.d/blog.conf", block)
    assert "blog.example.com: signed" in web.shell("kmsctl nginx sync; kmsctl nginx check")
    web.shell("rm /etc/nginx/conf.d/blog.conf; kmsctl site remove blog.example.com --yes; kmsctl logout")
    assert "blog" not in web.shell("ls /etc/nginx/kms") + center.kms.shell("kmsctl key list")
    delete_key_files(center, web)
    new = served(center)
    assert new != old
    rollback = f"kmsctl cert rollback --site {WWW}"
    undo = re.search(r"returns to an imported key.* (--serial \w+)", web.shell(rollback))[1]
    web.shell(f"{rollback} {undo}")
    assert served(center) == new


def test_a_wrong_certificate_on_one_server(center):
    web, good = center.servers["web1"], served(center)
    center.follow(web, SITES, f"site renew {SHOP}\n", shop="www")
    wrong = served(center)
    assert wrong in center.follow(web, EMERGENCIES, "cert list")
    center.follow(web, EMERGENCIES, "cert rollback")
    assert served(center) == good != wrong
    center.follow(web, EMERGENCIES, "--serial HEX", HEX=wrong)
    assert center.is_revoked(wrong)


def test_a_stolen_key_on_one_server(center):
    web, old = center.servers["web1"], served(center)
    web.shell("kmsctl login --endpoint https://kms.example.com:8443 --ca-file ca.pem --user admin@localhost")
    center.follow(web, EMERGENCIES, "A stolen key: site rotate")
    web.shell("kmsctl logout")
    assert "Compromised" in center.kms.shell("kmsctl key list --all")
    assert center.is_revoked(old) and not center.is_revoked(served(center))


def test_a_bought_certificate_on_one_server(center):
    web, name, ca = center.servers["web1"], "bank.example.com", make_ca(end=NOW + 400 * DAY)
    (center.folder / "bank-ca.pem").write_bytes(ca.pem)
    web.shell(f"openssl req -newkey rsa:2048 -nodes -subj /CN={name} -keyout /etc/nginx/bank.key -out bank.csr")

    def buy(owner, path: str, days: int) -> int:
        request = x509.load_pem_x509_csr(owner.machine.read("/root/bank.csr").encode())
        chain = pem(ca.issue(name, request, NOW - DAY, NOW + days * DAY))
        owner.machine.write(path, chain)
        owner.shell("rm bank.csr")
        return x509.load_pem_x509_certificate(owner.machine.read(path).encode()).serial_number

    buy(web, "/etc/nginx/bank.crt", 100)
    web.machine.write("/etc/nginx/conf.d/bank.conf", code_block("tutorial.md", "listen 443").replace("www", "bank"))
    center.kms.shell("kmsctl server add web1 --group web")
    center.hand_over(web)
    web.shell(f"systemctl restart nginx; kmsctl nginx adopt web1.kms --site {name} --yes")
    center.stop_timers()
    # This machine does not trust the bank's CA.
    refusal = center.kms.shell(f"! kmsctl cert request --site {name} --output bank.csr")
    center.kms.shell(re.search("name it: `(.*?)`", refusal)[1] + " --output bank.csr")
    serial = buy(center.kms, "/root/bank.crt", 200)
    center.follow(center.kms, SITES, "cert import", shop="bank")
    sync(center)
    assert int(center.serial(web, name, both_versions(center.folder / "bank-ca.pem")[1]), 16) == serial
    remove_from_one_server(center, "bank")


def test_an_api_key(center):
    web = center.servers["web1"]
    center.follow(center.kms, SITES, "reset-key")
    center.hand_over(web, "api-key")
    center.follow(web, SITES, "cp web1.api-key")


def test_the_kms_is_down(center):
    web = center.servers["web1"]
    center.kms.shell("systemctl stop kmsd")
    assert "first failed step, tcp" in center.follow(web, EMERGENCIES, "kmsctl doctor", fails=True)
    center.follow(center.kms, EMERGENCIES, "The KMS is down: systemctl start")
    center.follow(web, EMERGENCIES, "The KMS is down: nginx check")


def test_from_one_server_to_many(center):
    first = served(center)
    add_server_with_certbot(center)
    center.follow(center.kms, SITES, "kmsctl login")
    assert "kmsctl server add web1" in center.follow(center.kms, SITES, "renewer setup", **with_pebble(center))
    for web in center.servers.values():
        center.follow(center.kms, SITES, "server add", web1=web.name)
        center.hand_over(web)
        center.follow(web, SITES, "adopt web1.kms", web1=web.name)
    center.stop_timers()
    sync(center)
    assert served(center) == first
    center.follow(center.kms, SITES, "site rotate")
    sync(center)
    assert served(center) != first
    assert "2 current" in center.follow(center.kms, SITES, "site list")
    delete_key_files(center, center.servers["web2"])


def test_an_adopted_site_ends_with_one_command(center):
    web, name = center.servers["web1"], "old.example.com"
    add_site_with_certbot(center, web, name)
    center.kms.shell("kmsctl server add web1 --group web")
    center.hand_over(web)
    web.shell("kmsctl nginx adopt web1.kms --yes")
    center.stop_timers()
    sync(center)
    center.follow(web, SITES, "Remove a site: nginx sync", shop="old")
    center.follow(center.kms, SITES, "site remove", shop="old")
    sync(center)
    assert "old" not in web.shell("ls /etc/nginx/kms; cat /etc/nginx/kms/acme*") + center.kms.shell("kmsctl site list")


def test_a_new_site(center):
    back_up(center)
    with center.syncing():
        center.follow(center.kms, SITES, "Add a site: site add")
    for web in center.servers.values():
        web.machine.write("/etc/nginx/conf.d/shop.conf", code_block(SITES, "ssl_certificate_key"))
        center.follow(web, SITES, "Add a site: nginx sync")
    first = served(center, SHOP)
    center.kms.shell(f"kmsctl site renew {SHOP} --dry-run")
    sync(center)
    assert served(center, SHOP) == first
    center.follow(center.kms, SITES, f"site renew {SHOP}\n")
    sync(center)
    assert served(center, SHOP) != first


def test_a_block_with_another_sites_file(center):
    web, file = center.servers["web1"], "/etc/nginx/conf.d/shop.conf"
    block = web.machine.read(file)
    web.machine.write(file, block.replace("shop-example", "www-example"))
    try:
        assert "does not suit a server block" in web.shell("! kmsctl nginx sync")
        served(center, SHOP)
        assert f"is not a certificate for {SHOP}" in web.shell("systemctl restart nginx; ! kmsctl nginx check")
    finally:
        web.machine.write(file, block)
    assert "warning" not in web.shell("kmsctl nginx sync; kmsctl nginx check")
    served(center, SHOP)


def test_a_stolen_key_on_many_servers(center):
    """Only the renewer has ordered this site's certificates."""
    old = served(center, SHOP)
    with center.syncing():
        center.follow(center.kms, EMERGENCIES, "A stolen key: site rotate", **{WWW: SHOP})
    assert center.is_revoked(old) and not center.is_revoked(served(center, SHOP))


def test_a_restore(center):
    """The backup lacks the current key of one site, and all of the other."""
    old = served(center)
    center.kms.shell(f"kmsctl site rotate {WWW}")
    sync(center)
    assert served(center) != old
    center.kms.shell(f"systemctl stop kmsd; rm -r {DATA}")
    restore(center)
    for web in center.servers.values():
        assert "[key-missing]" in web.shell("! kmsctl nginx sync")
    assert served(center) == old
    with center.syncing():
        center.follow(center.kms, SITES, "Add a site: site add")
    for web in center.servers.values():
        assert "[former-key]" in center.follow(web, "backup.md", "nginx sync", fails=True)
    served(center, SHOP)
    remedy = f"kmsctl site rotate {WWW.replace('.', '-')}"
    assert remedy in center.servers["web1"].shell("! kmsctl status")
    center.kms.shell(remedy)
    sync(center)


def test_a_restore_loses_a_name_and_brings_back_a_stolen_key(center):
    stolen = served(center, SHOP)
    back_up(center)
    with center.syncing():
        center.follow(center.kms, SITES, f"site add {SHOP} www.{SHOP}")
        center.kms.shell(f"kmsctl site rotate {SHOP} --compromised --yes")
    restore_on_a_new_machine(center)
    for web in center.servers.values():
        output = center.follow(web, "backup.md", "nginx sync", fails=True)
        assert code_block("backup.md", "site add").strip() in output
    assert served(center, SHOP) == stolen
    assert "a stolen key can still sign" in center.kms.shell("! kmsctl status")
    with center.syncing():
        center.kms.shell("kmsctl renewer run")
        assert SHOP in center.kms.shell(f"kmsctl cert list --site {SHOP} | grep current | grep -vi {stolen}")
        center.follow(center.kms, "backup.md", "site rotate")
        center.follow(center.kms, "backup.md", "site add")
    sync(center)
    assert not center.is_revoked(served(center, SHOP))
    center.kms.shell("kmsctl renewer run; kmsctl site list")


def test_a_name_is_dropped(center):
    assert f"www.{SHOP}" in center.kms.shell("kmsctl site list --json")
    center.follow(center.kms, SITES, "--drop")
    sync(center)
    assert f"www.{SHOP}" not in center.kms.shell("kmsctl site list --json")


def test_a_bought_certificate_and_the_end_of_a_site(center):
    ca = make_ca(end=NOW + 400 * DAY)
    for machine in (center.kms, *center.servers.values()):
        machine.machine.write("/usr/local/share/ca-certificates/bought.crt", ca.pem)
        machine.shell("update-ca-certificates")
    center.follow(center.kms, SITES, "cert request")
    request = x509.load_pem_x509_csr(center.kms.machine.read("/root/shop.csr").encode())
    center.kms.machine.write("/root/shop.crt", pem(ca.issue(f"{SHOP} www.{SHOP}", request, NOW - DAY, NOW + 200 * DAY)))
    center.follow(center.kms, SITES, "cert import")
    for web in center.servers.values():
        center.follow(web, SITES, "Remove a site: nginx sync")
    center.follow(center.kms, SITES, "site remove")
    sync(center)
    assert SHOP not in center.kms.shell("kmsctl site list")


def test_a_site_from_a_pfx_file(center):
    kms, name, ca = center.kms, "outlet.example.com", make_ca()
    (center.folder / "outlet-ca.pem").write_bytes(ca.pem)
    kms.shell(f"openssl req -newkey rsa:2048 -nodes -subj /CN={name} -keyout outlet.key -out outlet.csr")
    certificate = ca.issue(name, x509.load_pem_x509_csr(kms.machine.read("/root/outlet.csr").encode()))
    kms.machine.write("/root/outlet.crt", pem(certificate))
    kms.machine.write("/root/pfx-password", "the outlet's passphrase", "600")
    kms.shell("openssl pkcs12 -export -inkey outlet.key -in outlet.crt -passout file:pfx-password -out site.pfx")
    center.follow(kms, "keys.md", "site.pfx", shop="outlet")
    block = code_block(SITES, "ssl_certificate_key").replace("shop", "outlet")
    client = both_versions(center.folder / "outlet-ca.pem")[1]
    for web in center.servers.values():
        web.machine.write("/etc/nginx/conf.d/outlet.conf", block)
        center.follow(web, SITES, "Add a site: nginx sync", shop="outlet")
        assert int(center.serial(web, name, client), 16) == certificate.serial_number
        center.follow(web, SITES, "Remove a site: nginx sync", shop="outlet")
    center.follow(kms, SITES, "site remove", shop="outlet")
    sync(center)


def test_the_units_write_metrics(center):
    folder, options = "/var/lib/prometheus/node-exporter", code_block("monitoring.md", "KMSCTL_OPTIONS")
    for machine, unit, job in ((center.kms, "renewer", "renewal"), (center.servers["web1"], "nginx-sync", "deploy")):
        machine.machine.write(f"/etc/kms-pkcs11/{unit}.conf", options)
        machine.shell(f"install -d -o nobody {folder}; systemctl start kms-{unit}; rm /etc/kms-pkcs11/{unit}.conf")
        assert f'kms_{job}_success{{key="www-example-com"}} 1' in machine.shell(f"cat {folder}/*.prom")


def test_a_wrong_certificate_on_many_servers(center):
    good = served(center)
    center.kms.shell(f"kmsctl renewer run --site {WWW} --force")
    sync(center)
    wrong = served(center)
    assert wrong in center.follow(center.kms, EMERGENCIES, "cert list")
    center.follow(center.kms, EMERGENCIES, "cert rollback")
    for web in center.servers.values():
        center.follow(web, EMERGENCIES, "A wrong certificate: nginx sync")
    assert served(center) == good != wrong
    center.follow(center.kms, EMERGENCIES, "--serial HEX", HEX=wrong)
    assert center.is_revoked(wrong)


def test_a_break_in_on_a_web_server(center):
    web = center.servers["web1"]
    back_up(center)
    web.shell("cp /etc/kms-pkcs11/api-key stolen")
    center.follow(center.kms, EMERGENCIES, "server remove")
    with pytest.raises(OSError):
        center.serial(web, WWW)
    assert "kmsctl server add" in web.shell("! kmsctl doctor")
    center.follow(center.kms, EMERGENCIES, "--summary")
    assert "www-example-com" in center.kms.machine.read("/root/web1-audit.jsonl")
    stolen = center.serial(center.servers["web2"], WWW)
    with center.syncing():
        center.follow(center.kms, EMERGENCIES, "A break-in on a web server: site rotate")
    assert center.is_revoked(stolen)
    web.shell("systemctl stop nginx; rm -r /etc/nginx/kms /etc/kms-pkcs11/{api-key,ca.pem,kms-pkcs11.conf}")
    center.follow(center.kms, EMERGENCIES, "A break-in on a web server: server add")
    center.hand_over(web)
    web.shell("mv /etc/letsencrypt certbot")
    assert "remove its include from /etc/nginx/conf.d/www.conf" in web.shell("! kmsctl nginx adopt web1.kms --yes")
    web.shell("install -D -t /etc/letsencrypt certbot/{options-ssl-nginx.conf,ssl-dhparams.pem}")
    center.follow(web, EMERGENCIES, "A break-in on a web server: nginx adopt")
    center.stop_timers()
    assert "2 current" in center.follow(center.kms, EMERGENCIES, "site list")
    served(center)


def test_a_restore_after_that_break_in(center):
    """The backup has web1's stolen credential, and lacks its new one, the current key and a whole site."""
    web, other = center.servers.values()
    attack = "kmsctl key list --api-key-file stolen"
    with center.syncing():
        center.kms.shell(f"kmsctl site rotate {WWW}; kmsctl site add blog.example.com")
    block = code_block(SITES, "ssl_certificate_key").replace("shop", "blog")
    for server in (web, other):
        server.machine.write("/etc/nginx/conf.d/blog.conf", block)
    sync(center)
    restore_on_a_new_machine(center)
    remedy = web.shell(f"{attack}; ! kmsctl nginx sync")
    assert remedy.index("kmsctl server remove") < remedy.index("kmsctl server add")
    assert "repeat `kmsctl site add`" in other.shell("! kmsctl nginx sync")
    center.follow(center.kms, "backup.md", "server remove")
    web.shell(f"! {attack}")
    center.balance(web, "maint")
    with center.syncing():
        center.follow(center.kms, "backup.md", "site rotate", shop="www")
        center.follow(center.kms, "backup.md", "site add", shop="blog")
    center.follow(center.kms, "backup.md", "server add")
    center.hand_over(web)
    center.follow(web, "backup.md", "nginx adopt")
    center.balance(web)
    center.stop_timers()
    sync(center)
    assert served(center) != served(center, "blog.example.com")
    for server in (web, other):
        center.follow(server, SITES, "Remove a site: nginx sync", shop="blog")
    center.follow(center.kms, SITES, "site remove", shop="blog")
    sync(center)


def test_a_break_in_on_the_renewer(center):
    old = served(center)
    center.follow(center.kms, EMERGENCIES, "app update web-renewer")
    center.kms.shell("! kmsctl renewer run; rm -r /var/lib/kms-renewer/*")
    center.follow(center.kms, EMERGENCIES, "--new-account", **with_pebble(center))
    for web in center.servers.values():
        center.follow(web, EMERGENCIES, "A break-in on the renewer: nginx sync")
    with center.syncing():
        center.follow(center.kms, EMERGENCIES, "--again")
    assert served(center) != old and center.is_revoked(old)


def test_a_break_in_on_the_kms(center):
    old = served(center)
    center.kms.shell(f"systemctl disable --now kmsd; rm -r {DATA} /var/lib/kms-renewer/* /root/.config/kmsctl")
    # The new machine has new storage too.
    center.kms.shell("rm -rf /var/lib/kmsd/data-* /var/lib/kmsd-{key,backup}/*; umount /safe /backup")
    start_kmsd(center)
    center.follow(center.kms, EMERGENCIES, "--csr", **with_pebble(center))
    center.kms.shell("kmsctl server add web2 --group web")
    early = center.kms.shell(
        f"! kmsctl site add {WWW} --challenge http --wait 1s; kmsctl site add {WWW} --csr early.csr"
    )
    assert "waiting for `kmsctl nginx adopt` on web1" in early
    for web in center.servers.values():
        center.hand_over(web)
        center.follow(web, EMERGENCIES, "old-sites", web1=web.name)
    with center.syncing():
        center.follow(center.kms, EMERGENCIES, "--challenge http")
    sync(center)
    assert served(center) != old


def test_a_stolen_password(center):
    kms = center.kms
    kms.shell('echo "$KMSCTL_PASSWORD" | kmsctl user create alice@example.com --role administrator --password-file -')
    kms.shell(
        code_block(SITES, "kmsctl login").replace("admin@localhost", "alice@example.com"), KMSCTL_SESSION="/root/alice"
    )
    center.follow(kms, EMERGENCIES, "user update")
    kms.shell("! kmsctl user list", KMSCTL_SESSION="/root/alice")
    password = re.search(r"password: +(\S+)", center.follow(kms, EMERGENCIES, "reset-password"))[1]
    kms.variables = {"KMSCTL_PASSWORD": password}
    center.follow(kms, EMERGENCIES, "user list")
    assert "alice@example.com" in kms.machine.read("/root/users.json")


def test_a_stolen_backup(center):
    kms, password = center.kms, "a password that is in no backup"
    kms.prove_backup()
    center.stop_timers()
    kms.shell("cp $(ls /backup/kmsd-*Z | tail -n 1) stolen-backup; cp /safe/master.key old-master.key")
    kms.machine.write("/root/old", kms.variables["KMSCTL_PASSWORD"], "600")
    kms.machine.write("/root/new", password, "600")
    typed = "password --current-password-file old --password-file new"
    center.follow(kms, EMERGENCIES, "kmsctl password", password=typed)
    kms.variables = {"KMSCTL_PASSWORD": password}
    center.follow(kms, "backup.md", "rotate-master-key")
    center.follow(kms, SITES, "kmsctl login")
    assert re.search(r"(?m)^backup +ok", kms.shell("kmsctl status || :"))
    for backup in kms.machine("sh", "-c", "ls /backup/kmsd-* /var/lib/kmsd-backup/kmsd-*").stdout.decode().split():
        assert "master key" in kms.shell(f"! kmsd restore --data old-data --master-key-file old-master.key {backup}")
    center.follow(kms, EMERGENCIES, "master.key.old")
    assert "master key" in kms.shell("! kmsd restore --data old-data --master-key-file /safe/master.key stolen-backup")
    kms.shell("kmsd backup --copy-to /backup; kmsd test-backup --master-key-file /safe/master.key /backup")
    center.follow(kms, SITES, "kmsctl login")
    served(center)


def test_the_move_to_a_cluster(center):
    """test_cluster_page.py starts the nodes as the page does."""
    kms, first = center.kms, served(center)
    cluster = Cluster(center.folder / "openbao", KMS_ADDRESS)
    center.callback(cluster.stop)
    with network(kms):
        cluster.start()
        token = cluster.leader().token_for(code_block("openbao.md", "# administrator.hcl"))
        kms.variables = kms.variables | {
            "BAO_ADDR": cluster.leader().url,
            "BAO_CACERT": "/etc/bao-ca.pem",
            "BAO_TOKEN": token,
        }
    kms.machine.write("/etc/bao-ca.pem", cluster.nodes[0].ca_file.read_text())
    for words in ("export --group web", "kmsctl key copy", "--undo --all", "renewer setup"):
        center.follow(kms, CLUSTER, words)
    kms.shell("kmsctl server add web2 --group web --slot openbao")
    for web in center.servers.values():
        center.hand_over(web)
        center.follow(web, CLUSTER, "--move", web1=web.name)
    center.follow(kms, CLUSTER, "kmsctl logout")
    assert served(center) == first
    kms.shell(f"kmsctl renewer run --site {WWW} --force")
    sync(center)
    assert served(center) != first


def test_every_command_has_run(center):
    steps = [
        block for page in (SITES, SELF, EMERGENCIES) for block in blocks(page_file(page)) if block.language == SHELL
    ]
    # sites/fleet/test_one_machine.py has the mail server.
    assert {block.place for block in steps} - center.followed == set()
