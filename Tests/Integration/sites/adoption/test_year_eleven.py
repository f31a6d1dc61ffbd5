# SPDX-License-Identifier: Apache-2.0
"""An adopted server and a renewer outlive kmsd's first CA certificate, without an operator and without a restart."""

import ssl

import pytest
from any_backend import make_backend
from cryptography import x509
from managed import pem
from server_group import ServerGroup

from certificates import HOST
from kmsd_checks.fake_clock import Clock
from kmsd_process import KmsdProcess
from processes import output_of, run, wait_until
from tls_material import DAY, NOW, make_key, written

pytestmark = pytest.mark.slow

YEAR = 365.25 * 86_400


def with_clock(kms, folder) -> Clock:
    clock = Clock(folder / "clock")
    kms.stop()
    kms.environment = clock.environment
    kms.start()
    return clock


def go_to_year(year: float, clock: Clock, kms):
    """Waits until kmsd has noticed."""
    clock.set(NOW.timestamp() + year * YEAR)

    def is_valid() -> bool:
        served = x509.load_pem_x509_certificate(ssl.get_server_certificate(("127.0.0.1", kms.port)).encode())
        authority = x509.load_pem_x509_certificate(kms.ca_file.read_bytes())
        is_renewed = authority.not_valid_after_utc.timestamp() > clock.now() + 3 * YEAR
        sent = run("openssl", "s_client", "-connect", f"127.0.0.1:{kms.port}", "-showcerts", input=b"").stdout
        is_sent = year < 7 or kms.ca_file.read_bytes() in sent
        return is_renewed and is_sent and served.not_valid_after_utc.timestamp() > clock.now() + 60 * 86_400

    wait_until(is_valid, "a new server certificate")


@pytest.fixture
def aging(binaries, nginx_module, tmp_path):
    """An adopted server whose certificate lasts."""
    backend = make_backend("fortanix", binaries, tmp_path / "kms")
    with ServerGroup(binaries, nginx_module, backend, tmp_path) as group:
        group.callback(backend.stop)
        backend.start()
        web = group.add_host(tmp_path)
        web.clock = with_clock(web.kms, tmp_path)
        web.env |= web.clock.environment
        key = make_key()
        files = web.pair(HOST, key=key)
        written(files[1], pem(web.ca.issue(HOST, key, end=NOW + 5000 * DAY)))
        web.add_site(files=files)
        web.start(main="env FAKE_CLOCK;")
        web.adopt(web.enroll())
        yield web


@pytest.mark.parametrize("years", [(6, 7.5, 9, 10.5), (10.5,)], ids=["year by year", "after its expiry"])
def test_an_adopted_server(aging, years):
    web, ca_file = aging, aging.settings.with_name("ca.pem")
    original, reloads = ca_file.read_bytes(), web.reloads()
    for year in years:
        go_to_year(year, web.clock, web.kms)
        is_outdated = ca_file.read_bytes() != web.kms.ca_file.read_bytes()
        assert is_outdated == (year > 7 and ca_file.read_bytes() == original)
        if is_outdated:
            assert year > 10 or "kmsd has renewed its CA certificate" in output_of(web.doctor())
            plan = output_of(run(*web.command("sync", "--dry-run"), env=web.env, check=False))
            assert "would install" in plan and ("without --dry-run" in plan) == (year > 10)
            assert ca_file.read_bytes() == original
        assert ("installed kmsd's renewed CA certificate" in web("sync")) == is_outdated
        assert ca_file.read_bytes() == web.kms.ca_file.read_bytes()
        # The worker needs a new connection.
        web.kms.stop()
        KmsdProcess.start(web.kms)
        web.served()
    assert web.reloads() == reloads
    # A deployment tool may repeat the first command for ever.
    web.adopt(web.file)
    assert ca_file.read_bytes() != original
    web.served()


def test_a_file_from_windows_with_the_ca_of_a_second_kmsd(aging, binaries, tmp_path):
    web, ca_file = aging, aging.settings.with_name("ca.pem")
    web.clock.advance(YEAR)
    run(binaries.kmsd, "init", "--data", tmp_path / "second", env=web.env)
    second = (tmp_path / "second/ca.pem").read_bytes().replace(b"\n", b"\r\n")
    ca_file.write_bytes(second + ca_file.read_bytes().replace(b"\n", b"\r\n"))
    go_to_year(10.5, web.clock, web.kms)
    assert "Run `kmsctl nginx sync`" in output_of(web.doctor())
    web("sync")
    assert ca_file.read_bytes() == second + web.kms.ca_file.read_bytes().rstrip() + b"\r\n"
    web.served()


def test_an_expired_ca_file_does_not_fall_back_to_the_configured_one(aging, binaries, tmp_path):
    web = aging
    expired = written(tmp_path / "expired.pem", web.kms.ca_file.read_bytes())
    go_to_year(10.5, web.clock, web.kms)
    web("sync")
    command = (binaries.kmsctl, "key", "list", "--api-key-file", web.settings.with_name("api-key"))
    run(*command, env=web.env)
    result = run(*command, "--ca-file", expired, env=web.env, check=False)
    assert result.returncode != 0 and "expired" in output_of(result)


def test_another_kms_cannot_replace_the_ca(aging, binaries, tmp_path):
    web, ca_file = aging, aging.settings.with_name("ca.pem")
    original = ca_file.read_bytes()
    web.kms.stop()
    web.kms.data.rename(tmp_path / "real")
    run(binaries.kmsd, "init", "--data", web.kms.data)
    KmsdProcess.start(web.kms)
    go_to_year(8, web.clock, web.kms)
    result = run(*web.command("sync"), env=web.env, check=False)
    assert result.returncode != 0 and "renewed CA" not in output_of(result) and ca_file.read_bytes() == original


def test_a_renewer(host, tmp_path):
    host.setup()
    clock = with_clock(host.kms, tmp_path)
    host.timer_env |= clock.environment
    go_to_year(10.5, clock, host.kms)
    assert "installed kmsd's renewed CA certificate" in host.renew()
    assert host.renew() == ""
