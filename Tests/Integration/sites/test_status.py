"""`kmsctl status` fails for what would stop the next restart, renewal, failover or restore."""

import json
import shutil

import pytest
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key
from fleet import backends
from managed import pem

from certificates import HOST
from processes import free_port, output_of, run
from tls_material import DAY, NOW, make_key

pytestmark = [pytest.mark.slow, backends("fortanix")]


@pytest.fixture
def web(web, backend):
    web.nginx.module = shutil.copy(web.nginx.module, web.folder)
    web.env["SSL_CERT_FILE"] = str(web.folder / "ca.pem")
    return web


def adopt(web, files=None, code=0):
    web.add_site(files=files)
    web.start()
    web.adopt(web.enroll(), "--no-timer", "--no-renewal")
    web("sync", code=code)


def status(web, *options):
    command = (web.binaries.kmsctl, "status", "--nginx-conf", web.nginx.configuration, *options)
    return run(*command, env=web.env, check=False)


def levels(web) -> dict:
    result = status(web, "--json")
    found = {answer["question"]: answer["level"] for answer in json.loads(result.stdout)["answers"]}
    assert result.returncode == (2 if "failure" in found.values() else 0)
    return found


def back_up(web, file):
    run(web.binaries.kmsd, "backup", "--data", web.kms.data, "--force", file, check=False)
    return levels(web)["backup"]


def test_a_bought_certificate_and_its_backup(web):
    adopt(web)
    expected = dict(serving="ok", restart="ok", renewal="unknown", failover="ok", backup="warning", access="warning")
    assert levels(web) == expected
    assert output_of(status(web, "--quiet")) == ""
    assert back_up(web, web.folder / "backup") == "warning"
    copy = shutil.copy(web.kms.master_key_file, web.folder)
    test = (web.binaries.kmsd, "test-backup", "--data", web.kms.data, "--master-key-file", copy)
    run(*test, web.folder / "backup")
    assert "would survive kmsd's disk" in output_of(status(web))
    web.kms.prove_copy(web.folder / "backup")
    assert levels(web)["backup"] == "ok"
    run(web.binaries.kmsd, "backup", "--data", web.kms.data)
    assert back_up(web, web.folder / "missing/backup") == "ok"
    web.kms.fail_a_backup()
    assert levels(web)["backup"] == "failure"
    assert "the last backup has failed" in output_of(status(web, "--quiet"))
    assert back_up(web, web.folder / "backup") == "ok"
    assert run(web.binaries.kmsd, "backup", "--data", web.kms.data, web.folder / "backup", check=False).returncode
    web("delete-key-files", "--yes")
    assert len(output_of(status(web)).splitlines()) == 7
    del web.env["SSL_CERT_FILE"]
    assert levels(web)["serving"] == "unknown"


def test_a_block_that_no_handshake_selects(web):
    web.add_site("a-default.test")
    adopt(web)
    block = web.root / "sites" / HOST
    named = block.read_text()
    block.write_text(named.replace(f"server_name {HOST};", ""))
    web.nginx.reload()
    assert "Check `listen` and `server_name` in its block" in output_of(status(web))
    block.write_text(named)
    web.nginx.reload()
    assert levels(web)["serving"] == "ok"


def test_two_of_ninety_days(web):
    key = make_key()
    files = web.pair(HOST, key=key)
    files[1].write_bytes(pem(web.ca.issue(HOST, key, begin=NOW - 88 * DAY, end=NOW + 2 * DAY)))
    adopt(web, files, code=2)
    assert (web.status()["state"], levels(web)["renewal"]) == ("overdue", "failure")
    web.kms.run_kmsctl("key", "rotate", web.sites()[0]["key"], "--yes")
    assert (web.status()["state"], web.doctor().returncode) == ("overdue", 2)


@pytest.mark.parametrize("name", ["ngx_kms_pause_module.so", "kms.so"])
def test_a_lost_library(web, name):
    adopt(web)
    library = web.folder / name
    away = library.rename(web.folder / "away")
    assert web.uses_kms() and levels(web)["restart"] == "failure"
    assert "would not start again" in web("sync", code=2)
    doctor = run(web.binaries.kmsctl, "doctor", "--nginx-conf", web.nginx.configuration, env=web.env, check=False)
    assert doctor.returncode != 0
    assert f"restart   failure   {web.name}" in output_of(web.kms.run_kmsctl("status", check=False))
    away.rename(library)
    assert web("sync") == "" and levels(web)["restart"] == "ok"


def set_endpoints(web, nodes):
    lines = [
        line for line in web.settings.read_text().splitlines() if not line.startswith(("api_endpoint", "endpoints"))
    ]
    web.settings.write_text("\n".join([f"endpoints = {json.dumps(nodes)}", *lines]))


def test_a_first_endpoint_that_is_down(web):
    adopt(web)
    set_endpoints(web, [f"https://127.0.0.1:{free_port()}", web.kms.url])
    found = levels(web)
    assert (found["serving"], found["failover"]) == ("ok", "failure")


def test_a_second_kms_that_is_down(web):
    adopt(web)
    nodes = [web.kms.url, f"https://127.0.0.1:{free_port()}"]
    set_endpoints(web, nodes)
    (answer,) = (row for row in json.loads(status(web, "--json").stdout)["answers"] if row["question"] == "failover")
    assert [(row["level"], row["subjects"]) for row in answer["findings"]] == [
        ("failure", nodes[1:]),
        ("ok", nodes[:1]),
    ]
    assert nodes[1] in web("sync")
    for command in (["status"], ["site", "list"]):
        result = web.kms.run_kmsctl(*command, check=False)
        assert result.returncode == 2 and nodes[1] in output_of(result)


def test_tls_12_needs_ciphers_for_only_one_of_two_certificates(web):
    (ec_key, ec), (rsa_key, rsa) = web.pair("ec", HOST), web.pair("rsa", HOST, generate_private_key(65537, 2048))
    more = f"ssl_certificate {rsa}; ssl_certificate_key {rsa_key}; ssl_ciphers ECDHE-RSA-AES128-GCM-SHA256;"
    web.add_site(HOST, (ec_key, ec), more)
    web.start()
    web.adopt(web.enroll())
    assert web("sync") == ""
