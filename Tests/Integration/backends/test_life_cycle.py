"""NGINX keeps serving while keys and credentials change, as far as each KMS allows it."""

import re
import signal
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import pytest
from any_backend import NAMES
from life_cycle import AWS, KINDS, Throttle

from clients.tls_client import both_versions, handshakes
from kms import toml
from module_host import PRIVATE, ModuleHost
from processes import clean_environment, output_of, run, wait_until
from samples import render_openssl_cnf
from services.custom_nginx import CustomNginx, http, server

pytestmark = pytest.mark.slow

VISITS = 12
WORKERS = 2
# How nginx.conf names the key, and whether the slot has the setting `keys`.
SETUPS = [("libp11-label", True), ("libp11-id", False), ("reference", False)]
ALL_SETUPS = [(way, is_named) for way, _ in SETUPS for is_named in (False, True)]


class Site:
    """NGINX with two workers. The module caches nothing, as if each worker's first visitor came after `cache_ttl`."""

    def __init__(self, binaries, nginx_module, authority, kms, folder: Path, way: str, is_named: bool):
        self.binaries, self.kms = binaries, kms
        self.reference = None
        self.clients = both_versions(authority.certificate)
        configuration = folder / "kms-pkcs11.conf"
        configuration.write_text(toml(kms.settings | {"cache_ttl": 0} | ({"keys": [kms.key]} if is_named else {})))
        self.environment = clean_environment(KMS_PKCS11_CONF=str(configuration), **kms.environment)
        if way == "reference":
            key = self.reference = folder / "www.key"
            command = ["key", "reference", kms.key, "--slot", "Fortanix Token", "--output", key]
            run(binaries.kmsctl, *command, env=self.environment)
            (folder / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
            variables = {"OPENSSL_MODULES": str(folder), "KMS_PKCS11_MODULE": str(binaries.module)}
        else:
            key = f"engine:pkcs11:label_{kms.key}" if way == "libp11-label" else f"engine:pkcs11:id_{self._id(folder)}"
            openssl_cnf = render_openssl_cnf(folder / "openssl.cnf", binaries.module, pin="none")
            openssl_cnf.write_text(openssl_cnf.read_text().replace("PIN=none\n", ""))
            variables = {"OPENSSL_CONF": str(openssl_cnf)}
        module = nginx_module if way == "reference" else None
        self.nginx = CustomNginx(folder / "nginx", self.environment | variables, module)
        site = server(self.nginx.port, key, authority.issue(kms.public_key, kms.key))
        self.nginx.configure(f"user nobody nogroup;\n{http(site)}", WORKERS, "accept_mutex off;")

    def _id(self, folder: Path) -> str:
        with ModuleHost(self.binaries.module, self.environment, folder / "host.log") as host:
            host.login()
            (key,) = host.find(label=self.kms.key, kind=PRIVATE)
            return host.attributes(key=key)[1]

    def failures(self) -> list[str]:
        return [visit.error for visit in handshakes(VISITS, self.nginx.port, self.clients) if visit.error]

    def check(self):
        assert self.failures() == [], self.nginx.error_log()[-3000:]

    def check_with_reload(self):
        self.check()
        self.nginx.reload()
        self.check()

    def attempt_reload(self):
        """Returns when the master has replaced its workers or refused the configuration."""
        workers, refusals = set(self.nginx.workers()), self.nginx.error_log().count("[emerg]")
        self.nginx.send_signal(signal.SIGHUP)

        def is_done():
            now = set(self.nginx.workers())
            return (len(now) == WORKERS and not now & workers) or self.nginx.error_log().count("[emerg]") > refusals

        wait_until(is_done, "the reload")

    def module_errors(self) -> str:
        return "\n".join(re.findall(r"kms-pkcs11\[\d+\] error: (.*)", self.nginx.error_log()))

    def doctor(self) -> tuple[int, str]:
        """Doctor finds the key of a reference by itself."""
        options = ["--nginx-conf", self.nginx.configuration] if self.reference else ["--key", self.kms.old_key]
        result = run(self.binaries.kmsctl, "doctor", *options, env=self.environment, check=False)
        return result.returncode, output_of(result)


@pytest.fixture(scope="module", params=NAMES)
def kms(request, binaries, tmp_path_factory):
    kms = KINDS[request.param](request.param, binaries, tmp_path_factory.mktemp(request.param))
    kms.backend.start()
    yield kms
    kms.backend.stop()


@pytest.fixture
def serve(binaries, nginx_module, authority, kms):
    """Starts a site with a new key and a new credential."""
    with ExitStack() as cleanup:

        def start(way: str, is_named: bool, lifetime: int = 3600) -> Site:
            folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="life-", dir="/tmp")))
            folder.chmod(0o755)
            kms.begin(lifetime, cleanup)
            site = Site(binaries, nginx_module, authority, kms, folder, way, is_named)
            cleanup.enter_context(site.nginx)
            return site

        yield start


@pytest.mark.parametrize("way, is_named", ALL_SETUPS)
def test_the_name_leaves_the_key(serve, kms, way, is_named):
    """Transit cannot rename a key, so it rotates twice."""
    for change in (kms.rotate, getattr(kms, "rename", kms.rotate)):
        site = serve(way, is_named)
        change()
        site.check()
        # A label means the new key. An entry of `keys` also covers rotated keys, except at AWS.
        has_versions = not isinstance(kms, AWS) and change == kms.rotate
        if way != "libp11-label" and (not is_named or has_versions):
            site.nginx.reload()
            assert not site.reference or site.doctor()[0] == 0
        elif site.reference:
            # Only the master process still knows the key's ID.
            assert "does not show the key" in output_of(site.nginx.test())
            code, report = site.doctor()
            assert code == 5 and ("is now a different key" in report) == (change == kms.rotate), report
            for _ in range(2):
                site.nginx.reload()
        else:
            assert site.nginx.command("-t", check=False).returncode == 1
            site.attempt_reload()
        site.check()


@pytest.mark.parametrize("kms", ["azure", "google"], indirect=True)
@pytest.mark.parametrize("way, is_named", ALL_SETUPS)
def test_workers_only_sign(serve, kms, way, is_named):
    site = serve(way, is_named)
    signatures, searches = kms.backend.signatures(), kms.backend.searches()
    site.check()
    assert (kms.backend.signatures(), kms.backend.searches()) == (signatures + VISITS, searches)


@pytest.mark.parametrize("way, is_named", SETUPS)
def test_revoked_sessions_are_replaced(serve, kms, way, is_named):
    site = serve(way, is_named)
    site.check()
    kms.revoke_sessions()
    site.check()
    kms.revoke_sessions()
    site.nginx.reload(by_signal=True)
    site.check()


@pytest.mark.parametrize("way, is_named", SETUPS)
@pytest.mark.soak
def test_a_site_is_idle_until_its_sessions_expire(serve, kms, way, is_named):
    site = serve(way, is_named, lifetime=3)
    site.check()
    kms.wait_for_expiry()
    site.check_with_reload()


@pytest.mark.parametrize("way, is_named", SETUPS)
def test_a_second_of_throttling_fails_nothing(serve, kms, way, is_named):
    site = serve(way, is_named)
    site.check()
    for step in (site.check, site.nginx.test, lambda: site.nginx.reload(by_signal=True)):
        kms.throttle = Throttle()
        step()
        site.check()
        assert kms.throttle.refusals > 1


@pytest.mark.parametrize("way, is_named", SETUPS)
def test_a_revoked_credential_is_named_and_its_successor_works(serve, kms, way, is_named):
    site = serve(way, is_named)
    site.check()
    assert site.doctor()[0] == 0
    kms.revoke_credential()
    assert len(site.failures()) == VISITS
    assert kms.CAUSES["credential"] in site.module_errors(), site.nginx.error_log()[-3000:]
    code, report = site.doctor()
    assert code != 0 and kms.CAUSES["credential"] in report, report
    kms.restore_credential()
    # kmsd delays the logins of an app after failed ones.
    wait_until(lambda: "the KMS accepts" in site.doctor()[1], "doctor's login")
    site.nginx.reload()
    site.check()
    assert site.doctor()[0] == 0


@pytest.mark.parametrize("way, is_named", SETUPS)
@pytest.mark.parametrize("has_signed", [False, True])
def test_a_key_that_may_not_sign_is_named(serve, kms, way, is_named, has_signed):
    site = serve(way, is_named)
    if has_signed:
        site.check()
    kms.disable_key()
    assert len(site.failures()) == VISITS
    lines = [line for line in site.module_errors().splitlines() if kms.CAUSES["key"] in line and kms.key in line]
    assert len(lines) >= VISITS, site.nginx.error_log()[-3000:]
    code, report = site.doctor()
    assert code != 0 and kms.CAUSES["key"] in report, report


@pytest.mark.soak
def test_a_year(serve, kms):
    """The clock stands still, and each month moves the service's dates 30 days closer."""
    site = serve("reference", False)
    for month in range(1, 13):
        assert "expires at" not in site.nginx.error_log()
        expires = kms.show_date(month, int(time.time()) + (365 - 30 * month) * 86400)
        kms.throttle = Throttle() if month == 4 else None
        site.check()
        assert month != 4 or kms.throttle.refusals
        kms.throttle = None
        if month == 7:
            kms.revoke_credential()
            assert kms.CAUSES["credential"] in site.doctor()[1]
            kms.restore_credential()
        site.nginx.reload()
        site.check()
    code, text = site.doctor()
    assert code == 0, text
    assert bool(re.search(r"expiry .* expires at", text)) == ("expires at" in site.nginx.error_log()) == expires
