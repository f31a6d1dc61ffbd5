"""`kmsctl nginx sync` and `kmsctl nginx remove`."""

import time

import pytest
from any_backend import environment
from fleet import backends
from managed import Manager, full_access, pem

from certificates import HOST
from processes import run
from tls_material import DAY, NOW, make_key, written

pytestmark = pytest.mark.slow

kmsd = backends("fortanix")


def add_due_site(web, name=HOST):
    key = make_key()
    files = web.pair(name, key=key)
    written(files[1], pem(web.ca.issue(name, key, begin=NOW - 80 * DAY, end=NOW + DAY)))
    return web.add_site(name, files)


@kmsd
def test_the_life_of_two_sites(web, pebble):
    names, metrics = (HOST, "shop.example.com"), web.folder / "sites.prom"
    files = [add_due_site(web, name) for name in names]
    listen = f"listen {pebble.challenge_port};"
    redirect = f"server {{\r\n\t{listen} server_name .example.com; return 301 https://$host$request_uri; }}"
    web.start(f"server {{ {listen} deny all; }} {redirect}")
    configuration = web.nginx.configuration.read_bytes()

    def port_80() -> list[bytes]:
        urls = [f"http://127.0.0.1:{pebble.challenge_port}/{path}" for path in ("page", ".well-known/acme-challenge/x")]
        return [run("curl", "-s", "-H", f"Host: {name}", "-w", "%{redirect_url}", *urls).stdout for name in names]

    responses, first = port_80(), [web.served(name) for name in names]
    with web.traffic():
        web.adopt(web.enroll(), *web.renewal(pebble))
        del web.env["LEGO_CA_CERTIFICATES"]
        assert web("sync", "--metrics-file", metrics).count("certificate deployed") == 2
        assert web.reloads() == 2 and port_80() == responses
        assert all(web.served(name) not in first for name in names)
        keys = [site["key"] for site in web.sites()]
        web.kms.run_kmsctl("key", "rotate", keys[0], "--yes")
        web.kms.run_kmsctl("key", "disable", keys[1], "--yes")
        assert "disabled" in web("sync", code=1)
        assert web.served().public_key() != first[0].public_key()
        assert 'kms_renewal_success{key="shop-example-com"} 0' in metrics.read_text()
        assert "still uses" in web("remove", names[1], "--yes", code=1)
        files[1].unlink()
        assert keys[1] in web("remove", names[1], "--yes")
        assert "shop" not in metrics.read_text() and not list(web.folder.rglob("shop-*"))
    # The first run after a change also tests whether NGINX would start.
    web("sync")
    before = web.requests()
    assert web("sync") == ""
    # The login, the listing, the group, the version, a signature for each TLS version, the report and the logout.
    assert web.requests() == before + 8
    files[0].unlink()
    web("remove", HOST, "--yes")
    assert not metrics.exists() and not (web.root / "kms").exists()
    assert web.nginx.configuration.read_bytes() == configuration


@backends("fortanix", "openbao", "aws", in_soak=("vault", "azure", "google"))
def test_renewal_is_added_later(web, backend, pebble):
    environment(backend, web.settings.parent, **full_access(backend))
    add_due_site(web)
    web.start()
    before, first = web.snapshot(), web.served()
    assert "--acme-server" in web.adopt(*web.renewal(pebble)[:-1], "--no-renewal")
    web.adopt(*web.renewal(pebble))
    assert "deployed" in web("sync") and web("sync") == ""
    assert web.served() != first and web.uses_kms()
    assert "lacks" in web("sync", "--site", HOST, "--domain", "new.example.com", code=6)
    web.adopt("--undo")
    assert web.snapshot() == before


@backends("fortanix", "openbao")
def test_chains_from_a_renewal_machine(web, backend, binaries):
    environment(backend, web.settings.parent, **full_access(backend))
    admin, keys = Manager(binaries, backend, web.folder / "admin"), ["a", "b", "c"]
    for key in keys:
        admin.generate(key)
        admin.store(key, admin.issue(key, web.ca, f"{key}.test"))
        file = web.root / f"kms-{key}.pem"
        admin("agent", "deploy", key, "--output", file, "--test-command=true", "--reload-command=true")
        web.add_site(f"{key}.test", (file, file))
    web.start()
    assert web("sync").count("Update any template") == 2 * len(keys)
    reloads = web.reloads()
    first = [web.served(f"{key}.test") for key in keys]
    for key in keys[:2]:
        admin.store(key, admin.issue(key, web.ca, f"{key}.test"))
    broken = written(web.root / "sites/broken", b"nonsense;")
    assert web("sync", code=2).count("rolled back") == 2
    broken.unlink()
    assert web("sync").count("deployed") == 2 and web.reloads() == reloads + 1
    assert [web.served(f"{key}.test") in first for key in keys] == [False, False, True]


@kmsd
@pytest.mark.parametrize("count", [40, *(pytest.param(count, marks=pytest.mark.soak) for count in (250, 1000))])
def test_many_sites(web, pebble, count):
    for number in range(count):
        web.add_site(f"s{number}.example.com")
    web.start(f"server {{ listen {pebble.challenge_port}; }}")
    before, began = web.snapshot(), time.monotonic()
    output = web.adopt(web.enroll(), *web.renewal(pebble))
    print(f"{count} sites: {time.monotonic() - began:.1f} s")
    assert output.count("The KMS signed a handshake") == count and web.reloads() == 1
    # Only a long step shows its progress.
    assert count == 40 or f" of {count}\n" in output
    requests, logins = web.requests(), web.requests("/sys/v1/session/auth")
    assert web("sync") == ""
    assert web.requests("/sys/v1/session/auth") == logins + 1 and web.requests() - requests < 16 * 6
    web.adopt("--undo")
    assert web.snapshot() == before


@kmsd
def test_changes_by_hand(web, pebble):
    site, options = web.add_site(), web.renewal(pebble)
    original = site.read_text()
    web.start()
    web.adopt(web.enroll())
    web.adopt(*options)
    assert len(web.sites()) == 1
    site.write_text(original)
    assert "original certificate file" in web("sync", code=2)
    web.pair(HOST, key=(key := make_key()))
    web.adopt(web.enroll(), *options)
    assert web.served().public_key() == key.public_key() and web.uses_kms() and web("sync") == ""

    file = web.root / f"kms/{web.sites()[-1]['name']}.pem"
    content = file.read_bytes()
    file.write_bytes(b"".join(path.read_bytes() for path in web.pair("emergency", HOST)))
    assert "private key" in web("sync", code=2) and "Move it out" in web.adopt(code=2)
    file.write_bytes(content)
    assert web("sync") == ""

    web.kms.run_kmsctl("key", "rotate", web.sites()[-1]["key"], "--yes")
    web("sync")
    assert "deleted" in web("delete-key-files", "--yes", "--allow-no-backup")
    (web.root / "kms/sites.json").unlink()
    assert "lacks it" in web("sync", code=2)
    web.adopt(*options)
    assert "deployed" in web("sync", "--site", HOST, "--force")
