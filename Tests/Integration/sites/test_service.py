# SPDX-License-Identifier: Apache-2.0
"""HAProxy as a service beside an adopted NGINX. delivery/packages/test_services.py has the other programs."""

import getpass
import json
import re
import shutil
import threading
import tomllib
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key
from haproxy_service import HAProxy, kmsctl, state

from certificates import HOST
from processes import Service, clean_environment, free_port, is_listening, output_of, run, wait_until
from tls_material import make_key, written


def import_certificate(web, key):
    _, file = web.pair("next", HOST, key)
    (site,) = web.sites()
    web.kms.run_kmsctl("cert", "import", f"{site['key']}-cert", "--file", file, "--replace")


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_a_service_follows_its_site(web, request):
    key = make_key()
    key_file, certificate = web.pair(HOST, key=key)
    web.add_site(HOST, (key_file, certificate))
    web.start()
    web.adopt(web.enroll())
    haproxy = HAProxy(web)
    request.addfinalizer(haproxy.stop)
    haproxy.start(written(web.folder / "bundle.pem", certificate.read_bytes() + key_file.read_bytes()))
    broken = web.folder / "broken"
    reload = f"[ ! -e {broken} ] && kill -USR2 $(cat {haproxy.pid})"
    add = ("service", "add", "haproxy", "--no-timer", f"--address={haproxy.port}", "--reload-command", reload)
    before = web.snapshot()
    assert "sees no site" in kmsctl(web, *add, "--site", "other.example.com", code=5) and web.snapshot() == before
    steps = json.loads(kmsctl(web, *add, "--site", HOST, "--json"))
    web("sync")
    # Its key file has the same certificate.
    assert state(web) == "service-pending" and not web.uses_kms(port=haproxy.port)
    assert "haproxy has not moved" in web("delete-key-files", "--yes", "--allow-no-backup", code=1)

    haproxy.stop()
    haproxy.start(steps["certificate_file"], steps["variables"])
    import_certificate(web, key)
    assert "haproxy now serves" in web("sync") and state(web) == "ok" and web.uses_kms(port=haproxy.port)
    first = web.served(port=haproxy.port)
    assert first == web.served() and web("sync") == ""

    import_certificate(web, key)
    broken.touch()
    assert "rolled back" in web("sync", code=3) and web.served() != first
    assert first.public_bytes(Encoding.PEM) in Path(steps["certificate_file"]).read_bytes()
    broken.unlink()
    assert "certificate deployed" in web("sync") and web.served(port=haproxy.port) == web.served()

    for damage in (lambda: Path(steps["key_file"]).unlink(), lambda: Path(steps["certificate_file"]).chmod(0o600)):
        damage()
        assert state(web, code=2) == "file-missing" and web("sync") == "" and state(web) == "ok"
    record = Path(steps["certificate_file"]).with_suffix(".json")
    record.rename(web.folder / "record")
    assert "is not kept current" in web("sync", code=2)
    (web.folder / "record").rename(record)
    other = ("service", "add", "other", *add[3:], "--site", HOST)
    assert "address of the service haproxy" in kmsctl(web, *other, code=2)

    haproxy.stop()
    assert "[service-stopped]" in web("sync", code=3)
    assert "haproxy accepts no connection" in output_of(web.kms.run_kmsctl("status", check=False))
    assert "haproxy follows" in web.adopt("--undo", code=1)
    kmsctl(web, "service", "remove", "haproxy")
    assert not list(web.settings.parent.glob("service*")) and web("sync") == ""


SECOND_NAME = "shop.example.com"


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_a_program_without_openssl_is_refused(web, request):
    key_file, certificate = web.pair(HOST)
    web.add_site(HOST, (key_file, certificate))
    web.start()
    web.adopt(web.enroll())
    port = free_port()
    command = ["gnutls-serv", f"--port={port}", f"--x509keyfile={key_file}", f"--x509certfile={certificate}"]
    server = Service(command, web.env, web.folder / "gnutls.log")
    server.start()
    request.addfinalizer(server.stop)
    wait_until(lambda: is_listening(port), "the server's start")
    before = web.snapshot()
    options = ("--no-timer", f"--address={port}", "--reload-command=true", f"--user={getpass.getuser()}")
    assert "uses GnuTLS" in kmsctl(web, "service", "add", "mail", "--site", HOST, *options, code=1)
    assert web.snapshot() == before


@pytest.fixture
def moved(web, request):
    """HAProxy serves a site with two names at two addresses, with the key in the KMS."""
    key_file, certificate = web.pair(HOST, f"{HOST} {SECOND_NAME}")
    web.add_site(HOST, (key_file, certificate))
    web.start()
    web.adopt(web.enroll())
    haproxy = HAProxy(web)
    request.addfinalizer(haproxy.stop)
    reload = f"kill -USR2 $(cat {haproxy.pid})"
    options = ("--no-timer", "--new-listener", f"--address={haproxy.port}", "--reload-command", reload)
    steps = json.loads(kmsctl(web, "service", "add", "haproxy", *options, "--site", HOST, "--json"))
    haproxy.file = steps["certificate_file"]

    def restart(first="", second=haproxy.file):
        haproxy.stop()
        haproxy.start(haproxy.file, steps["variables"], f"{first}\n    bind 127.0.0.2:{haproxy.port} ssl crt {second}")

    haproxy.restart = restart
    restart()
    assert "haproxy now serves" in web("sync") and web("sync") == ""
    return haproxy


def kms_status(web) -> str:
    """The administrator's lines about this server."""
    lines = output_of(web.kms.run_kmsctl("status", check=False)).splitlines()
    return "\n".join(line for line in lines if web.name in line)


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_each_name_port_and_version_of_a_service(web, moved):
    other = written(web.folder / "other.pem", b"".join(file.read_bytes() for file in web.pair("other.test")))
    names = written(web.folder / "crt-list", f"{other} {SECOND_NAME}\n".encode())
    listed = written(web.folder / "own-list", f"{moved.file} {HOST}\n{names.read_text()}".encode())
    outages = {
        "with TLS 1.2 failed": {"first": " ciphers ECDHE-RSA-AES128-GCM-SHA256"},
        f"127.0.0.2:{moved.port} for {SECOND_NAME}": {"second": f"{other} crt-list {listed}"},
        f"127.0.0.2:{moved.port} for": {"second": other},
    }
    for place, change in outages.items():
        moved.restart(**change)
        assert place in web("sync", code=3) and place in kms_status(web) and state(web, code=3) == "not-served"
    advice = re.search(r"run `kmsctl (service add .*?) --nginx-conf \S+ (.*?)`", web("sync", code=3))
    kmsctl(web, *advice[1].split(), *advice[2].split(), "--no-timer")
    assert web("sync") == ""
    for harmless in (" ssl-min-ver TLSv1.3", f" ca-file {web.folder / 'ca.pem'} verify required"):
        moved.restart(harmless, other)
        assert web("sync") == "" and state(web) == "ok"
    moved.stop()
    starter = threading.Timer(2, moved.restart)
    starter.start()
    assert web("sync") == "" and "accepts no connection" not in kms_status(web)
    starter.join()


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_a_broken_nginx_hides_no_service_and_a_lost_service_is_named(web, moved):
    key = web.sites()[0]["key"]
    broken = written(web.root / "sites/broken", b"server {")
    assert state(web) == "ok" and "sites/broken" in web("sync", code=2)
    _, certificate = web.pair(
        "next", f"{HOST} {SECOND_NAME}", load_pem_private_key((web.root / f"{HOST}.key").read_bytes(), None)
    )
    web.kms.run_kmsctl("cert", "import", "--site", key, "--file", certificate, "--replace")
    web("sync", code=2)
    assert web.served(port=moved.port).public_bytes(Encoding.PEM) == certificate.read_bytes()
    Path(moved.file).with_name("openssl.cnf").write_text("")
    assert state(web, code=2) == "file-missing"
    moved.stop()
    for text in (web("sync", code=3), kmsctl(web, "status", code=2), kms_status(web)):
        assert "sites/broken" in text and "haproxy accepts no connection" in text
    folder = Path(moved.file).parent
    shutil.move(folder, web.folder / "lost")
    assert "is not kept current" in kmsctl(web, "service", "list", code=2)
    written(web.settings.with_name("haproxy.cfg"), f"crt {moved.file}".encode())
    assert "appears to use" in kmsctl(web, "service", "remove", "haproxy", code=1)
    shutil.move(web.folder / "lost", folder)
    Path(moved.file).with_suffix(".json").write_text("damaged")
    kmsctl(web, "service", "remove", "haproxy", "--force")
    assert not folder.exists()
    broken.unlink()
    assert "certificate deployed" in web("sync") and "haproxy" not in kms_status(web)


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_a_new_key_in_the_settings_needs_a_restart(web):
    """The site is set up by hand, as in pkcs11.md."""
    key_file, certificate = web.pair(HOST)
    web.kms.run_kmsctl("group", "create", web.name)
    web.kms.run_kmsctl("key", "import", web.name, "--file", key_file, "--group", web.name)
    web.kms.run_kmsctl("key", "reference", web.name, "--output", web.root / "reference.pem")
    web.kms.run_kmsctl("app", "create", web.name, "--group", f"{web.name}=SIGN", "--settings", web.settings)
    web.add_site(HOST, (web.root / "reference.pem", certificate))
    web.start()

    def failures() -> dict[str, str]:
        command = (web.binaries.kmsctl, "status", "--json", "--nginx-conf", web.nginx.configuration)
        answers = json.loads(run(*command, env=web.env, check=False).stdout)["answers"]
        found = [one for answer in answers if answer["question"] != "backup" for one in answer["findings"]]
        return {one["kind"]: one.get("remedy", "") for one in found if one["level"] == "failure"}

    assert failures() == {}
    old = web.settings.read_text()
    web.kms.run_kmsctl("app", "reset-key", web.name, "--keep-old", "1h", "--settings", web.settings)
    assert "Restart NGINX" in failures()["credential-not-loaded"]
    new = web.settings.read_text()
    web.settings.write_text(old)
    assert "restart NGINX" in failures()["credential-expiring"]
    web.settings.write_text(new)
    web.nginx.stop()
    web.nginx.start()
    assert failures() == {} and web.uses_kms()

    # No file that NGINX has read shows this change.
    web.kms.run_kmsctl("app", "create", f"{web.name}-2", "--group", f"{web.name}=SIGN")
    web.kms.run_kmsctl("app", "show-key", f"{web.name}-2", "--output", web.folder / "key")
    web.settings.write_text(re.sub(r"(?m)^api_key = .*", 'api_key = "env:OWN_KEY"', new))
    web.env["OWN_KEY"] = (web.folder / "key").read_text().strip()
    web.nginx.stop()
    web.nginx.start()
    web.kms.run_kmsctl("app", "reset-key", f"{web.name}-2", "--keep-old", "1h", "--output", web.folder / "next")
    web.env["OWN_KEY"] = (web.folder / "next").read_text().strip()
    assert "Restart NGINX" in failures()["credential-not-loaded"]
    web.nginx.stop()
    web.nginx.start()
    assert failures() == {}


def test_one_file_connects_a_program(kms, binaries, tmp_path):
    file, name = written(tmp_path / "app.conf", b"# Only a comment.\n"), f"app-{tmp_path.name}"

    def signs() -> bool:
        environment = clean_environment(KMS_PKCS11_CONF=str(file))
        tool = ("pkcs11-tool", "--module", binaries.module, "--login", "--pin", "configured", "--list-objects")
        return b"Private Key" in run(*tool, env=environment, check=False).stdout

    kms.run_kmsctl("app", "create", name, "--group", f"{kms.group}=SIGN", "--settings", file)
    assert signs() and file.stat().st_mode & 0o777 == 0o600
    old = file.read_text() + 'label = "Own"\n'
    file.write_text(old)
    refusal = kms.run_kmsctl("app", "create", name + "2", "--group", kms.group, "--settings", file, check=False)
    assert "nothing was changed" in output_of(refusal) and file.read_text() == old
    assert name + "2" not in output_of(kms.run_kmsctl("app", "list"))
    kms.run_kmsctl("app", "reset-key", name, "--settings", file)
    new = tomllib.loads(file.read_text())
    assert signs() and new["label"] == "Own" and new["api_key"] != tomllib.loads(old)["api_key"]
