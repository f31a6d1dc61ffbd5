"""Status is ok exactly if the next restart and renewal succeed, and its remedy repairs the damage.

The tests of one setup build on each other.
"""

import json
import os
import re

import pytest

import damages
from pages import code_block
from processes import output_of, run, wait_until
from reader import ENVIRONMENT
from services.data_center import DataCenter, network

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(3600)]

HOST, KEY, EMAIL = "www.example.com", "www-example-com", "admin@example.com"
SITE = "/etc/nginx/conf.d/site.conf"
# Without these, nothing is left that could name a remedy.
PROGRAMS = ("package kmsctl", "package kmsd")


@pytest.fixture(scope="module", params=["single", "fleet", "cluster"])
def center(request, root, debs, tmp_path_factory):
    run(root / "pkcs11-conf/packaging/index", packages := debs("bookworm"))
    with DataCenter(tmp_path_factory.mktemp("damage"), packages) as center:
        center.is_fleet = request.param != "single"
        machines = kms, web = center.kms, center.add_server()
        web.shell("apt-get install nginx python3-certbot-nginx")
        center.certify(web, HOST)
        center.balance(web)
        installed = [damages.packages(machine) for machine in machines]
        kms.shell("apt-get install kmsctl lego ca-certificates" + " kmsd" * (request.param != "cluster"))
        web.shell("apt-get install kms-nginx")
        # The administrator's own files, for alarms and for the cluster, are no part of our setup.
        for machine in machines if center.is_fleet else [web]:
            machine.set_alarm()
        if request.param == "cluster":
            center.start_cluster()
        written = [damages.files(machine) for machine in machines]
        if not center.cluster:
            center.install_kmsd()
        set_up(center, web)
        if not center.cluster:
            kms.prove_backup()
            kms.shell("systemctl start kmsd-backup@backup")
        web.shell("kmsctl nginx delete-key-files --yes" + " --allow-no-backup" * bool(center.cluster))
        center.damages = list(damages.of_the_kms(kms))
        for machine, files, names in zip(machines, written, installed, strict=True):
            center.damages += [*damages.of_files(machine, files), *damages.of_packages(machine, names)]
        yield center


def join(center, web, options: str = ""):
    center.kms.shell(f"kmsctl server add {web.name} --group web")
    center.hand_over(web)
    web.shell(f"kmsctl nginx adopt {web.name}.kms --yes {options}")


def set_up(center, web):
    if not center.is_fleet:
        center.kms.shell("cp /var/lib/kmsd/data/ca.pem .")
        return join(center, web, f"--acme-email {EMAIL}")
    center.kms.shell(f"kmsctl renewer setup --group web --acme-email {EMAIL} --acme-server {center.directory}")
    join(center, web)
    second = center.add_server()
    second.shell("apt-get install python3-certbot-nginx kms-nginx; systemctl stop nginx")
    second.machine.write(SITE, re.sub(r"(?m)^.*/etc/letsencrypt/.*\n", "", web.machine.read(SITE)))
    second.set_alarm()
    join(center, second)
    second.shell("systemctl start nginx")
    center.balance(second)
    center.run_timers()


def findings(center, *levels: str) -> list:
    """Without a login, except on a machine that has only kmsd."""
    found = []
    for machine in (*center.servers.values(), center.kms):
        has_login = machine is center.kms and not center.is_fleet
        session = {"KMSCTL_CA_FILE": "/root/ca.pem"} if has_login else {"KMSCTL_SESSION": "/root/none"}
        result = machine.machine("env", "kmsctl", "status", "--json", env=ENVIRONMENT | session, check=False)
        if b'"answers"' not in result.stdout:
            found.append((machine, {"remedy": output_of(result)}))
            continue
        own = [one for answer in json.loads(result.stdout)["answers"] for one in answer["findings"]]
        assert (result.returncode != 0) == any(one["level"] == "failure" for one in own)
        found += [(machine, one) for one in own if one["level"] in levels]
    return found


def serials(center) -> set[str]:
    return {center.serial(web, HOST) for web in center.servers.values()}


def restarts_and_renews(center) -> bool:
    """A new version of the key makes the certificate due."""
    for machine in (center.kms, *center.servers.values()):
        center.reboot(machine)
    try:
        if not center.cluster:
            center.log_in()
        old = serials(center)
        center.kms.shell(f"kmsctl key rotate {KEY} --yes")
        # The first round can repair what the order needs.
        return any(center.run_timers() or serials(center).isdisjoint(old) for _ in range(2))
    except (OSError, AssertionError):
        return False


def follow(center, machine, remedy: str):
    """Runs the remedy's first command, with this setup's values."""
    print(f"  {machine.name}: {remedy}")
    # No damage disables a login.
    remedy = remedy.rpartition("if its login is disabled. ")[2]
    command = re.search("`([^`]+)`", remedy)[1]
    for word, value in {"GROUP": "web", "ADDRESS": EMAIL, "COPY": "/root/lost", "URL": center.directory}.items():
        command = command.replace(word, value)
    if command == "kmsctl server remove NAME":
        center.kms.shell(f"kmsctl server remove {machine.name} --if-exists --yes")
        return follow(center, machine, remedy.partition("Then ")[2])
    if command.startswith("kmsctl server add"):
        return join(center, machine)
    if remedy.startswith(("As the administrator", "On kmsd's machine", "On the renewer", "On kms,")):
        machine = center.kms
    machine.shell(command + " --yes" * command.startswith("kmsctl nginx adopt"))


def end_backoff(center):
    """The renewal with the damage may have failed at the CA. The renewer would wait before the next order."""
    for machine, finding in findings(center, "failure"):
        if "the CA reports" in finding.get("detail", ""):
            for web in center.servers.values():
                web.shell("systemctl start nginx kms-nginx-sync")
            follow(center, machine, finding["remedy"])


def check(center, damage):
    damage.machine.shell(damage.script)
    center.run_timers()
    # A failed backup stops neither.
    failures = [found for found in findings(center, "failure") if found[1].get("kind") != "backup-failed"]
    works = restarts_and_renews(center)
    assert works == (not failures), f"status said {[one for _, one in failures] or 'ok'}"
    if works:
        return
    if damage.name in PROGRAMS:
        damage.machine.shell(damage.undo)
    else:
        machine, finding = failures[0]
        try:
            follow(center, machine, finding["remedy"])
        except AssertionError as error:
            # The failed restart has left it stopped, so adopt cannot see its result.
            assert "NGINX is not running" in str(error), error
    end_backoff(center)
    assert restarts_and_renews(center), f"the remedy has left {[one for _, one in findings(center, 'failure')]}"
    center.run_timers()
    assert findings(center, "failure") == []


def test_a_healthy_setup_has_no_warning(center):
    def is_quiet() -> bool:
        center.kms.shell(":" if center.cluster else "systemctl reset-failed; systemctl start kmsd-backup@backup")
        center.run_timers()
        print(found := findings(center, "failure", "warning"))
        return not found

    wait_until(is_quiet, "a status without a warning")
    for machine in center.servers.values():
        machine.shell("systemctl is-active kms-status.timer; systemctl start kms-status")
    assert damages.output(center.kms, "kmsctl status --quiet --alarm") == ""
    assert restarts_and_renews(center)


def test_each_damage(center):
    """DAMAGE selects some by a regular expression."""
    wrong = []
    assert {damage.name.split()[0] for damage in center.damages} == {
        "key",
        "credential",
        "file",
        "unit",
        "line",
        "package",
    }
    if center.cluster:
        with network(center.kms):
            center.cluster.replace_leader()
    for damage in center.damages:
        title = f"{damage.machine.name}: {damage.name}"
        if not re.search(os.environ.get("DAMAGE", ""), title):
            continue
        print(title, flush=True)
        try:
            check(center, damage)
        except (AssertionError, TypeError, KeyError) as error:
            print("  WRONG:", str(error)[:900], flush=True)
            wrong.append(title)
        damage.machine.shell(damage.undo)
        assert title not in wrong or restarts_and_renews(center), findings(center, "failure")
    assert wrong == []


def test_leaving(center):
    """web1 has a rotated key and no key file, and web2 has joined without one."""
    for web in center.servers.values():
        advice = web.shell("! kmsctl nginx adopt --undo --yes")
        assert "--cert-name" in advice
        steps = code_block("install.md", "--cert-name").replace("certbot", f"certbot {center.certbot_options}")
        with center.resolving_to(web):
            web.shell(re.sub(r"(?m)^kmsctl.*", r"\g<0> --yes", steps))
            web.shell(code_block("install.md", "apt-get remove"))
            center.reboot(web)
            old = center.serial(web, HOST)
            web.shell("certbot renew -n --force-renewal --no-random-sleep-on-renew")
        wait_until(lambda web=web, old=old: center.serial(web, HOST) != old, "certbot's new certificate")
