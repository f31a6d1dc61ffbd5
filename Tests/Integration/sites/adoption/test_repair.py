"""`kmsctl nginx adopt` for sites that are adopted already: status 0 means that this KMS signs their handshakes."""

import pytest
from fleet import backends

from certificates import HOST
from kms import running_kms

pytestmark = [pytest.mark.slow, backends("fortanix")]


@pytest.fixture
def web(web, backend):
    web.add_site()
    web.start()
    web.before = web.snapshot()
    web.adopt(web.enroll())
    return web


def restart(web):
    web.nginx.stop()
    web.nginx.start()


def test_a_rebuilt_server(web):
    web.nginx.stop()
    for file in web.settings.parent.iterdir():
        file.unlink()
    web.add_site("new.test")
    web.kms.run_kmsctl("server", "add", f"{web.name}-2", "--output", web.folder / "other")
    assert "does not see" in web.adopt(web.folder / "other", code=5)
    (web.root / f"{HOST}.key").unlink()
    assert "sees none of the keys" in web.adopt(web.folder / "other", code=5) and not web.settings.exists()
    assert "NGINX is not running" in web.adopt(web.enroll(), code=3)
    web.nginx.start()
    assert web.uses_kms()
    assert "new.test: adopted" in web.adopt(web.file)


@pytest.mark.parametrize("lost", ["etc/api-key", "etc/ca.pem", "nginx/kms/app-aserracorp-com.pem"])
def test_a_lost_file(web, lost):
    before = web.snapshot()
    (web.folder / lost).unlink()
    assert f"{HOST}: repaired" in web.adopt(web.enroll())
    assert web.snapshot() == before and web.uses_kms()


def test_a_new_api_key(web):
    web.kms.run_kmsctl("app", "reset-key", web.name, "--output", web.folder / "unused")
    assert "repaired" in web.adopt(web.enroll()) and web.uses_kms()


def test_a_new_address(web):
    endpoint = f"https://localhost:{web.kms.port}"
    for _ in range(2):
        assert "Restart NGINX" in web.adopt(web.enroll("--server-endpoint", endpoint), code=2)
    assert endpoint in web.settings.read_text() and web.kms.url not in web.settings.read_text()
    restart(web)
    assert "unchanged" in web.adopt(web.file)
    web.adopt("--undo")
    assert web.snapshot() == web.before
    assert "Restart NGINX" in web.adopt(web.enroll(), code=2) and web.snapshot() == web.before


def test_settings_of_the_operator_are_not_replaced(web):
    web.settings.write_text("# Mine.\n" + web.settings.read_text())
    before = web.snapshot()
    file = web.enroll("--server-endpoint", f"https://localhost:{web.kms.port}")
    assert "lacks the endpoint" in web.adopt(file, code=2) and web.snapshot() == before


def test_from_a_trial_to_production(web, binaries):
    web.kms.run_kmsctl("server", "remove", web.name, "--yes")
    with running_kms(binaries, web.folder / "production") as web.kms:
        web.file.unlink()
        assert "Restart NGINX" in web.adopt(web.enroll(), code=2)
        restart(web)
        web.adopt(web.file)
        before = web.kms.signatures()
        assert web.served() and web.kms.signatures() > before


def test_a_key_that_the_kms_has_lost(web):
    web.kms.run_kmsctl("key", "delete", "--yes", "--force", *web.keys())
    assert "[key-missing]" in web("sync", code=5)
    assert "kmsctl server add" in web.adopt(web.file, code=4)
    assert "repaired" in web.adopt(web.enroll())
    assert web.uses_kms() and web("sync") == ""
    web("delete-key-files", "--yes", "--allow-no-backup")
    web.kms.run_kmsctl("key", "delete", "--yes", "--force", *web.keys())
    assert f"{HOST}: failed" in web.adopt(web.enroll(), code=5)


def test_a_lost_list(web):
    (web.root / "kms/sites.json").unlink()
    assert web("sync") == "" and "unchanged" in web.adopt()
    web.kms.run_kmsctl("key", "delete", "--yes", "--force", f"{web.keys()[0]}-cert")
    assert "[unrecorded]" in web("sync", code=2)
    assert "repaired" in web.adopt() and web("sync") == ""
    assert "delete it yourself" in web("delete-key-files", "--yes", "--allow-no-backup")


def test_an_option_without_effect(web, pebble):
    options = web.renewal(pebble)
    assert "needs --acme-email" in web.adopt(options[1], code=64)
    assert "has no effect" in web.adopt(*options[:-1], code=2)
    for _ in range(2):
        web.adopt(*options)
    assert "name it with --site" in web.adopt(*options, "--acme-email=other@example.com", code=2)


def test_the_advice_deletes_the_chain_too(web):
    advice = web.adopt("--undo").partition("kmsctl key delete ")[2].splitlines()[0]
    web.kms.run_kmsctl("key", "delete", "--yes", *advice.split())
    assert web.kms.json("key", "list", "--group", web.name) == []


def test_a_new_key_gets_no_chain_of_a_deleted_one(web):
    web.add_site(name := f"{web.name}.test")
    web.nginx.reload()
    web.adopt(web.enroll())
    web.adopt("--undo", "--site", name)
    web.kms.run_kmsctl("key", "delete", "--yes", "--force", old := name.replace(".", "-"))
    web.pair(name)
    web.nginx.reload()
    web.adopt(web.enroll())
    assert old not in web.keys() and web.uses_kms(name) and web("sync") == ""
