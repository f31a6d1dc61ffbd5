"""No procedure of nginx.md sends an alarm, with the timers firing after each command. The tests build on each other."""

import re

import pytest
from cryptography import x509
from managed import pem

from guides import ASKS, Machines
from pages import SHELL, blocks, code_block, inline_code, page_file
from tls_material import DAY, NOW, make_ca

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

PAGE, WWW, SHOP = "nginx.md", "www.example.com", "shop.example.com"
SHOP_FILE = "/etc/nginx/conf.d/shop.conf"
ALARM = '#!/bin/sh\n[ "$1" = ok ] && echo ok >>/root/verdicts || { echo "$1"; cat; } >>/root/alarms\n'


@pytest.fixture(scope="module")
def center(binaries, tmp_path_factory):
    with Machines(tmp_path_factory.mktemp("procedures"), binaries) as center:
        watch(center.kms)
        yield center


def watch(machine):
    machine.machine.write("/usr/local/bin/alarm", ALARM, "755")
    machine.machine.write("/etc/kms-pkcs11/status.conf", "KMSCTL_ALARM=/usr/local/bin/alarm\n")
    machine.shell("touch alarms verdicts")


def fire(machine, unit: str):
    """Runs a timer's service, if the setup has enabled the timer."""
    machine.shell(f"""
        systemctl is-enabled --quiet {unit}.timer || exit 0
        systemctl reset-failed {unit} || :
        systemctl start {unit} || :
    """)


def alarms(center) -> str:
    machines = (center.kms, *center.servers.values())
    for machine in machines:
        fire(machine, "kms-status")
    return "".join(machine.machine.read("/root/alarms") for machine in machines)


def check(center, step: str):
    """Status runs before and after the other timers."""
    center.stop_timers()
    assert alarms(center) == "", step
    fire(center.kms, "kms-renewer")
    for web in center.servers.values():
        fire(web, "kms-nginx-sync")
    assert alarms(center) == "", step


def do(center, machine, command: str):
    machine.shell(re.sub(ASKS, r"\g<0> --yes", command))
    check(center, command)


def follow(center, machine, section: str, words: str, **changes: str):
    """Runs a block of the page line by line."""
    (block,) = [one for one in blocks(page_file(PAGE)) if one.section == section and words in one.text]
    center.followed.add(block.place)
    for command in block.text.splitlines():
        for old, new in changes.items():
            command = command.replace(old, new)
        if command.startswith("kmsctl site add"):
            with center.syncing():
                machine.shell(command)
            check(center, command)
        else:
            do(center, machine, command)


def assert_no_failure(center):
    """A failure that is left would send an alarm once it has lasted."""
    for machine in (center.kms, *center.servers.values()):
        machine.shell("systemctl start kms-nginx-sync.timer" if machine is not center.kms else ":")
    center.kms.shell("systemctl start kms-renewer.timer")
    for machine in (center.kms, *center.servers.values()):
        assert machine.shell("kmsctl status").count("The sites are up.\n") == 1
    center.stop_timers()


def edit(center, old: str, new: str):
    for web in center.servers.values():
        do(center, web, f"sed -i 's/{old}/{new}/' {SHOP_FILE}")
        do(center, web, "systemctl reload nginx")


def adopt(center, web):
    follow(center, center.kms, "Setup", "server add")
    center.hand_over(web)
    follow(center, web, "Setup", "nginx adopt")
    assert_no_failure(center)


def test_the_setup(center):
    kms, web = center.kms, center.add_server()
    watch(web)
    center.certify(web, WWW, "www")
    center.balance(web)
    center.follow(kms, PAGE, "kmsd init")
    center.follow(kms, PAGE, "kmsctl login")
    follow(center, kms, "Setup", "renewer setup", **{"--acme-email": f"--acme-server {center.directory} --acme-email"})
    adopt(center, web)
    follow(center, web, "Undo the adoption", "--undo")
    adopt(center, web)
    assert "ok" in kms.machine.read("/root/verdicts") and "ok" in web.machine.read("/root/verdicts")


def test_replacing_the_imported_keys(center):
    section = "Replace the imported keys"
    follow(center, center.kms, section, "site rotate")
    center.kms.prove_backup()
    follow(center, center.kms, section, "kmsd backup")
    follow(center, center.servers["web1"], section, "delete-key-files")
    assert_no_failure(center)


def test_adding_a_server(center):
    first, web = center.servers["web1"], center.add_server()
    watch(web)
    web.shell("systemctl stop nginx")
    for file in (
        "/etc/nginx/conf.d/www.conf",
        "/etc/letsencrypt/options-ssl-nginx.conf",
        "/etc/letsencrypt/ssl-dhparams.pem",
    ):
        web.machine.write(file, first.machine.read(file))
    do(center, center.kms, inline_code(PAGE, "kmsctl server add web2"))
    center.hand_over(web)
    for command in (inline_code(PAGE, "kmsctl nginx adopt web2.kms"), "systemctl start nginx", "kmsctl nginx sync"):
        do(center, web, command)
    center.balance(web)
    assert_no_failure(center)


def test_adding_and_renewing_a_site(center):
    follow(center, center.kms, "Add a site", "site add")
    for web in center.servers.values():
        web.machine.write(SHOP_FILE, code_block(PAGE, "ssl_certificate_key"))
        check(center, "the new block")
        follow(center, web, "Add a site", "nginx sync")
    follow(center, center.kms, "Renew a certificate", "site renew")
    assert_no_failure(center)


def test_adding_and_dropping_a_name(center):
    section, both = "Add or drop a name", f"{SHOP} www.{SHOP};"
    follow(center, center.kms, section, "site add")
    edit(center, f"{SHOP};", both)
    assert_no_failure(center)
    edit(center, both, f"{SHOP};")
    follow(center, center.kms, section, "--drop")
    assert_no_failure(center)


def test_a_bought_certificate(center):
    section, kms, ca = "Use a bought certificate", center.kms, make_ca(end=NOW + 400 * DAY)
    for machine in (kms, *center.servers.values()):
        machine.machine.write("/usr/local/share/ca-certificates/bought.crt", ca.pem)
        machine.shell("update-ca-certificates")
    follow(center, kms, section, "cert request")
    request = x509.load_pem_x509_csr(kms.machine.read("/root/shop.csr").encode())
    kms.machine.write("/root/shop.crt", pem(ca.issue(SHOP, request, NOW - DAY, NOW + 200 * DAY)))
    follow(center, kms, section, "cert import")
    assert_no_failure(center)


def test_replacing_an_api_key(center):
    web = center.servers["web1"]
    follow(center, center.kms, "Replace an API key", "reset-key")
    center.hand_over(web, "api-key")
    follow(center, web, "Replace an API key", "cp web1.api-key")
    web.shell("chown -R root /etc/kms-pkcs11")
    assert_no_failure(center)


def test_removing_a_site_and_a_server(center):
    for web in center.servers.values():
        follow(center, web, "Remove a site", "nginx sync")
    follow(center, center.kms, "Remove a site", "site remove")
    assert_no_failure(center)
    retired = center.servers.pop("web2")
    center.balance(retired, "maint")
    do(center, center.kms, inline_code(PAGE, "kmsctl server remove web2"))
    assert_no_failure(center)


def test_removing_an_adopted_site(center):
    kms, web = center.kms, center.servers["web1"]
    center.certify(web, "old.example.com", "old")
    kms.shell("kmsctl server add web1 --group web")
    center.hand_over(web)
    do(center, web, "kmsctl nginx adopt web1.kms")
    follow(center, web, "Remove a site", "nginx sync", shop="old")
    follow(center, kms, "Remove a site", "site remove", shop="old")
    assert_no_failure(center)


def test_every_procedure_has_run(center):
    """The other sections change nothing that status sees."""
    others = ("Check the sites",)
    steps = {one.place for one in blocks(page_file(PAGE)) if one.language == SHELL and one.section not in others}
    assert steps - center.followed == set()


def test_an_outage_is_announced_at_the_next_check(center):
    center.kms.shell("systemctl stop kmsd")
    assert alarms(center).count("failure\nSites are probably down: ") == 2
