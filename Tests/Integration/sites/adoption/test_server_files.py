"""`kmsctl server`, and what its file allows."""

import re
import tomllib

import pytest
from fleet import backends

from certificates import HOST
from kmsd_checks.fake_clock import own_clock
from processes import output_of, run
from services.dsm_proxy import DSMProxy
from tls_material import written

pytestmark = [pytest.mark.slow, backends("fortanix")]


def credentials(web) -> list[str]:
    values = tomllib.loads(web.file.read_text())
    return [values["api_key"], values["setup_api_key"]]


def status(web, key: str, method="POST", path="/crypto/v1/keys") -> int:
    return web.kms.send(method, path, {"name": web.name, "obj_type": "AES", "key_size": 128}, f"Basic {key}")[0]


def row(web) -> dict:
    return {row["name"]: row for row in web.kms.json("server", "list")}.get(web.name, {})


def test_after_the_setup_a_copy_of_the_file_only_signs(web):
    web.add_site()
    web.start()
    assert web.enroll().stat().st_mode & 0o777 == 0o600 and "import_until" in row(web)
    signing, setup = credentials(web)
    (app,) = (app["app_id"] for app in web.kms.json("app", "list") if app["name"] == web.name)
    assert [status(web, key, "DELETE", f"/sys/v1/apps/{app}") for key in (signing, setup)] == [403, 404]
    web.adopt(web.file)
    assert (status(web, signing), status(web, setup)) == (403, 401) and "import_until" not in row(web)
    web.add_site("b.test")
    assert f"kmsctl server add {web.name}" in web.adopt(web.file, code=4)
    assert "kmsctl server add" in web.adopt(code=1)
    web.enroll()
    assert credentials(web)[0] == signing
    web.adopt(web.file)
    assert web.uses_kms("b.test")
    assert len(web.kms.json("server", "remove", web.name, "--yes")["remaining_keys"]) == 2
    assert status(web, signing) == 401 and not row(web)


def test_an_unused_file_expires_and_an_unused_server_leaves_nothing(web):
    before = web.kms.json("group", "list")
    with own_clock(web.kms, web.folder) as clock:
        web.enroll("--valid-for", "1m")
        clock.advance(62)
        assert status(web, credentials(web)[1], "GET") == 401
    web.kms.run_kmsctl("server", "remove", web.name, "--yes")
    assert web.kms.json("group", "list") == before


def test_mistakes(web):
    site = web.add_site()
    web.start()
    assert "no KMS is configured" in web.adopt(code=2)
    for name, file, cause in (
        ("www", web.file, "other permissions"),
        ("web", web.file, "--group"),
        ("x", site, "exists"),
    ):
        assert cause in output_of(web.kms.run_kmsctl("server", "add", name, "--output", file, check=False))
    cut = written(web.folder / "cut", web.enroll().read_bytes()[:-20])
    for wrong in (site, web.root / f"{HOST}.key", web.settings, cut):
        assert "not a complete server file" in web.adopt(wrong, code=2)
    assert HOST in web.adopt(web.file, "--site", "other.test", code=5)
    web.adopt(web.file)
    web.kms.run_kmsctl("server", "add", f"{web.name}-2", "--output", web.folder / "other")
    assert "another KMS or API key" in web.adopt(web.folder / "other", code=2)


def test_only_the_published_api_of_dsm_is_used(web, pebble):
    web.add_site()
    web.start()
    with DSMProxy(web.kms) as dsm:
        web.adopt(web.enroll("--server-endpoint", dsm.url), *web.renewal(pebble))
        assert web("sync") == "" and web.uses_kms()
    assert dsm.violations == []


def test_no_secret_is_in_an_argument_a_log_or_a_temporary_file(web, pebble):
    web.add_site()
    web.start()
    trace = web.folder / "trace"
    strace = ("strace", "-fyv", "-s", "100000", "-o", trace, "-e", "trace=execve,write,writev,pwrite64")
    command = web.command("adopt", web.enroll(), "--yes", *web.renewal(pebble))
    secrets = [*credentials(web), (web.root / f"{HOST}.key").read_text().splitlines()[1]]
    run(*strace, *command, env=web.env | {"KMS_PKCS11_LOG": "debug"})
    (line,) = (line for line in trace.read_text().splitlines() if any(secret in line for secret in secrets))
    assert re.search(r"write\(\d+<.*/etc/api-key>", line)


def test_only_a_successful_run_with_a_writable_file_removes_the_credentials(web):
    web.add_site()
    web.start()
    content = web.enroll().read_bytes()
    web("adopt", web.file, "--dry-run")
    web.adopt(web.file, "--site", "other.test", code=5)
    web.file.chmod(0o400)
    assert f"{web.file} is read-only" in web.adopt(web.file)
    for name in ("-", "/dev/stdin"):
        assert "delete every copy" in output_of(run(*web.command("adopt", "--yes", name), env=web.env, input=content))
    assert web.file.read_bytes() == content
    web.file.chmod(0o600)
    signing, link = credentials(web)[0], web.folder / "link"
    link.symlink_to(web.file)
    web.adopt(link)
    assert signing not in web.file.read_text() and web.file.stat().st_mode & 0o777 == 0o600


def test_the_file_stays_usable_while_a_site_is_skipped(web):
    web.add_site()
    web.add_site("other.test")
    web.start()
    file = web.enroll()
    # kmsctl cannot edit a file with a second name.
    link = web.folder / "second-name"
    link.hardlink_to(web.root / "sites/other.test")
    assert "can still import the skipped keys" in web.adopt(file, code=1)
    link.unlink()
    assert "can no longer import keys" in web.adopt(file) and web.uses_kms("other.test")
