"""Adoption of an NGINX that lacks the NGINX module. The shard `platforms` has other systems, and updates."""

import re

import pytest
from fleet import backends

pytestmark = backends("fortanix")
# A binary upgrade keeps only the variables that nginx.conf names.
VARIABLES = "env KMS_PKCS11_CONF; env KMS_PKCS11_MODULE;"


@pytest.fixture
def web(web, backend):
    web.nginx.module = None
    web.add_site()
    return web


@pytest.mark.parametrize(
    "main", ["", pytest.param("include modules-enabled/*.conf;", marks=pytest.mark.slow)], ids=["line", "file"]
)
def test_adoption_and_undo(web, main):
    (web.root / "modules-enabled").mkdir()
    web.start(main=main)
    before = web.snapshot()
    assert "each signature blocks a worker" in web("adopt", web.enroll(), "--dry-run")
    with web.traffic():
        milliseconds, rate = re.search(r"takes (\d+) ms now, .* at most (\d+) full", web.adopt(web.file)).groups()
    assert int(rate) == max(1, 1000 // int(milliseconds)) and web.uses_kms()
    assert ("load_module" in web.nginx.configuration.read_text()) == (main == "")
    assert web("sync") == "" and "unchanged" in web.adopt(web.file) and web.doctor().returncode == 0
    with web.traffic():
        web.adopt("--undo")
    assert web.snapshot() == before


def test_a_missing_provider_is_refused_before_any_change(web):
    web.start()
    (web.folder / "kms.so").write_text("")
    before = web.snapshot()
    assert "cannot load the provider" in web.adopt(web.enroll(), code=2)
    assert web.snapshot() == before and web.keys() == []


@pytest.mark.slow
def test_a_second_adoption_restarts_nginx_for_its_settings(web):
    web.start(main=VARIABLES)
    web.adopt(web.enroll())
    web.adopt("--undo")
    master = web.nginx.master()
    with web.traffic():
        web.adopt(web.enroll())
    assert web.nginx.master() != master and web.uses_kms()


def test_a_new_master_that_cannot_sign_leaves_the_old_one(web):
    """Without `env` lines, the new master process finds neither the provider nor the settings."""
    web.start()
    web.adopt(web.enroll())
    web.adopt("--undo")
    file, before, master = web.enroll(), web.snapshot(), web.nginx.master()
    with web.traffic():
        assert "as before" in web.adopt(file, code=2)
    assert (web.snapshot(), web.nginx.master()) == (before, master)


@pytest.mark.slow
def test_a_template_removes_the_line(web):
    web.start(main=VARIABLES)
    template = web.nginx.configuration.read_text()
    web.adopt(web.enroll())
    web.nginx.configuration.write_text(template)
    assert "lacks the line `load_module" in web("sync", code=2)
    web.adopt()
    web.nginx.replace_binary()
    assert web("sync") == "" and web.uses_kms()


@pytest.mark.slow
def test_a_block_in_modules_enabled(web):
    """NGINX would reject a `load_module` line in a later file."""
    (web.root / "modules-enabled").mkdir()
    (web.root / "modules-enabled/60-tcp.conf").write_text("load_module modules/ngx_stream_module.so; stream {}")
    web.start(main="include modules-enabled/*.conf;")
    assert "nginx.conf gets the line" in web.adopt(web.enroll()) and web.uses_kms()


@pytest.mark.slow
def test_undo_after_nginx_conf_was_replaced_twice(web):
    include = "include modules-enabled/*.conf;"
    (web.root / "modules-enabled").mkdir()
    web.start(main=include)
    before = web.snapshot()
    packaged = web.nginx.configuration.read_text()
    web.adopt(web.enroll())
    web.nginx.configuration.write_text(packaged.replace(include, ""))
    web.nginx.stop()
    assert "the repair is saved" in web.adopt(code=3)
    web.nginx.start()
    web.nginx.configuration.write_text(packaged)
    web.adopt("--undo")
    assert web.snapshot() == before
