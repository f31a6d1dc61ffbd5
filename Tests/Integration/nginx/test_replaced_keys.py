"""An API key is replaced while clients come in, wherever the key's file is named."""

import os
import time
from pathlib import Path

import pytest

from clients.tls_client import Traffic, both_versions
from kms import P256_KEY
from processes import NEVER, wait_until
from services.web_server import ec_by_label, recipe

pytestmark = pytest.mark.slow

# How long clients go on coming after the old key has ended.
SECONDS = float(os.environ.get("REPLACEMENT_SECONDS", "2"))


class Site:
    """NGINX with visitors, and the API key of an app of its own in a file."""

    def __init__(self, binaries, kms, directory, place: str):
        self.kms = kms
        self.key_file = directory / "api-key"
        self.old_key = directory / "old-key"
        self.app = f"{directory.name}-first"
        self._create(self.app)
        reference = f"file:{self.key_file}"
        settings = {"api_key": reference} if place == "api_key" else {}
        self.server = recipe(binaries, kms, directory, pin=reference, **settings)
        if place != "PIN":
            # Then libp11 logs in without one.
            openssl_cnf = Path(self.server.environment["OPENSSL_CONF"])
            openssl_cnf.write_text(openssl_cnf.read_text().replace(f"PIN={reference}\n", ""))
        if place == "variable":
            self.server.environment["FORTANIX_API_KEY"] = reference
        self.server.configure(ec=ec_by_label(kms))

    def _create(self, app: str):
        self.kms.run_kmsctl("app", "create", app, "--group", f"{self.kms.group}=ALL")
        self.kms.run_kmsctl("app", "show-key", app, "--output", self.key_file)

    def reset(self, traffic: Traffic):
        """As the documentation says it; afterwards the old key has ended."""
        self.old_key.write_bytes(self.key_file.read_bytes())
        self.old_key.chmod(0o600)
        self.kms.run_kmsctl("app", "reset-key", self.app, "--keep-old", "1h", "--output", self.key_file)
        assert self.is_accepted(self.old_key)
        self.server.reload()
        # Instead of the hour: one more reset ends the oldest key, and a restart the sessions that were begun with it.
        (app,) = (one["app_id"] for one in self.kms.json("app", "list") if one["name"] == self.app)
        self.kms.ask("POST", f"/sys/v1/apps/{app}/reset_secret", {"credential_migration_period": NEVER})
        with traffic.held():
            self.kms.stop()
            self.kms.start()

    def change_app(self, traffic: Traffic):
        self.old_key.write_bytes(self.key_file.read_bytes())
        self.old_key.chmod(0o600)
        self._create(f"{self.app}-second")
        self.server.reload()
        self.kms.run_kmsctl("app", "delete", self.app, "--yes")

    def is_accepted(self, key_file) -> bool:
        result = self.kms.run_kmsctl("key", "show", P256_KEY, "--api-key-file", key_file, check=False)
        assert result.returncode in (0, 4), result.stderr
        return result.returncode == 0


@pytest.fixture
def site(request, binaries, kms, tmp_path):
    site = Site(binaries, kms, tmp_path, request.param)
    site.server.start()
    yield site
    site.server.stop()


def goes_on(traffic: Traffic, seconds: float = 0):
    """Until clients have been served again and again for so long."""
    enough, end = len(traffic.successes()) + 50, time.monotonic() + seconds
    wait_until(lambda: time.monotonic() > end and len(traffic.successes()) > enough, "traffic", 60 + seconds)


@pytest.mark.parametrize("site", ["PIN", "api_key", "variable"], indirect=True)
@pytest.mark.parametrize("way", [Site.reset, Site.change_app])
def test_no_handshake_fails(site, authority, way):
    with Traffic(site.server.port, both_versions(authority.certificate)) as traffic:
        goes_on(traffic)
        way(site, traffic)
        assert not site.is_accepted(site.old_key) and site.is_accepted(site.key_file)
        goes_on(traffic, SECONDS)
    assert [one.error for one in traffic.failures()] == [], site.server.error_log()


@pytest.mark.parametrize("site", ["PIN"], indirect=True)
def test_a_key_that_the_kms_refuses_changes_nothing(site, authority):
    """`nginx -s reload` reads it first, says so, and the server goes on."""
    with Traffic(site.server.port, both_versions(authority.certificate)) as traffic:
        goes_on(traffic)
        site.key_file.write_text("bm90IGFuIEFQSSBrZXk=\n")
        result = site.server.command("-s", "reload", check=False)
        assert result.returncode == 1 and b"not an API key" in result.stderr
        goes_on(traffic)
    assert traffic.failures() == []
