"""NGINX no longer reads an adopted site's original files, and sync watches them."""

import pytest
from cryptography import x509
from fleet import backends
from managed import pem

from certificates import HOST
from processes import output_of, run
from tls_material import DAY, NOW, make_key, written

pytestmark = [pytest.mark.slow, backends("fortanix")]
HOUR = DAY / 24


@pytest.fixture
def web(web, backend):
    web.key = make_key()
    web.original = web.pair(HOST, key=web.key)[1]
    web.add_site(files=(web.root / f"{HOST}.key", web.original))
    web.start()
    return web


def replace(web, host=HOST, key=None, file=None, **dates) -> x509.Certificate:
    certificate = web.ca.issue(host, key or web.key, **({"begin": NOW - HOUR, "end": NOW + 200 * DAY} | dates))
    written(file or web.original, pem(certificate))
    return certificate


def test_a_new_certificate_is_deployed_and_the_old_one_comes_back(web):
    first, content = web.served(), web.original.read_bytes()
    web.adopt(web.enroll())
    assert web("sync") == "" and web.reloads() == 1
    new = replace(web)
    assert web.status()["next_step"] == "deploy-original"
    with web.traffic():
        assert "certificate deployed" in web("sync")
    assert web.served() == new and web.uses_kms() and web("sync") == ""
    assert f"{new.serial_number:X}" in web.cert("list")
    web.original.write_bytes(content)
    assert "certificate deployed" in web("sync") and web.served() == first
    (web.root / "kms/app-aserracorp-com.pem").unlink()
    web("sync")
    web.nginx.reload()
    assert web.served() == first


def test_no_write_stops_nginx(web):
    first = web.served()
    web.adopt(web.enroll())
    writes = {
        "for another key": lambda: web.pair(HOST),
        "lacks": lambda: replace(web, "other.test"),
        "expired": lambda: replace(web, begin=NOW - 2 * HOUR, end=NOW - HOUR),
        "Repair it": lambda: web.original.write_text("nonsense"),
    }
    for cause, write in writes.items():
        write()
        web.nginx.stop()
        web.nginx.start()
        output = web("sync", code=2)
        assert cause in output and "[original-replaced]" in output and web.served() == first
    assert "[original-replaced]" in output_of(web.doctor())
    web.original.unlink()
    assert web("sync") == ""


def test_a_certificate_for_the_rotated_key(web):
    web.adopt(web.enroll())
    web.kms.run_kmsctl("key", "rotate", web.sites()[0]["key"], "--yes")
    request = x509.load_pem_x509_csr(web.cert("request").encode())
    new = replace(web, key=request)
    assert "certificate deployed" in web("sync") and web.served() == new
    assert "not a certificate for the original key file" in web.adopt("--undo", code=2)
    replace(web, begin=NOW)
    assert "for another key" in web("sync", code=2) and web.served() == new


def test_the_way_to_a_new_pair(web):
    web.adopt(web.enroll())
    replace(web, key=make_key())
    assert "the original key file lacks its key" in web("sync", code=2)
    web.pair(HOST, key=(key := make_key()))
    web(*web.status()["remedy"].split("`")[1].split()[2:], "--yes")
    output = web.adopt(web.enroll())
    assert web.served().public_key() == key.public_key() and web.uses_kms() and web("sync") == ""
    assert "Import the key as" in output and len(web.keys()) == 2


def test_a_renewed_site_takes_it_once(web, pebble):
    web.adopt(web.enroll(), *web.renewal(pebble))
    first, new = web.served(), replace(web)
    assert "certificate deployed" in web("sync") and web.served() == new
    web.cert("rollback")
    assert web("sync") == "" and web.served() == first


def test_certificates_that_share_a_key_line(web):
    """Each gets a copy, and one that must be skipped keeps the others back."""
    key = make_key()
    files = {name: web.pair(name, key=key) for name in ("a.test", "b.test")}
    written(web.root / "shared", f"ssl_certificate_key {files['a.test'][0]};".encode())
    for name, (_, certificate) in files.items():
        block = f"listen 127.0.0.1:{web.port} ssl; server_name {name}; ssl_certificate {certificate}; include shared;"
        written(web.root / "sites" / name, f"server {{ {block} }}".encode())
    replace(web, "b.test", key, files["b.test"][1], end=NOW + 30 * DAY)
    web.nginx.reload()
    assert "a.test, b.test: skipped" in web.adopt(web.enroll(), code=1) and not web.uses_kms("a.test")
    web.adopt(web.enroll(), "--no-renewal")
    new = replace(web, "b.test", key, files["b.test"][1], begin=NOW)
    replace(web, "a.test", make_key(), files["a.test"][1])
    output = web("sync", code=2)
    assert "certificate deployed" in output and "for another key" in output
    run("nginx", "-t", "-c", web.nginx.configuration, env=web.env)
    assert web.served("b.test") == new and web.uses_kms("a.test")
