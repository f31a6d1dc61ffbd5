"""The files that a release's kmsctl left on a renewer, and on a web server that follows it."""

import socket
from contextlib import contextmanager, suppress
from pathlib import Path

from recorded_failure import record_failure, renewer_environment
from recorded_host import LIFETIME, make_host, sample_of, text_of_configuration
from web_host import Host

from processes import output_of, run, wait_until, without_root
from services.pebble import Pebble
from tls_material import written

GROUP = "fleet"
SITE = "fleet.example.com"
STOLEN_GROUP = "stolen"
STOLEN_SITE = "stolen.example.com"
# The records in the KMS name these ports, so a test cannot choose others. `free_port` never returns them.
ACME_PORT = 19443
HTTP_PORT = 19080


@contextmanager
def recorded_ca(folder: Path):
    """Pebble on the recorded ports. Another run of the tests on this machine waits for them."""
    with socket.socket(socket.AF_UNIX) as claim:

        def is_claimed():
            with suppress(OSError):
                claim.bind(f"\0kms-pkcs11-ports-{ACME_PORT}")
                return True

        wait_until(is_claimed, "the release of the recorded ports", timeout=300)
        with Pebble(folder, HTTP_PORT, int(LIFETIME.total_seconds()), port=ACME_PORT) as pebble:
            yield pebble


def as_renewer(web: Host, *arguments) -> str:
    """Runs kmsctl as the timer does, with only the renewer's folder. That lies within the web server's."""
    environment = renewer_environment(web)
    kmsctl = without_root(web.binaries.kmsctl, web.folder.parent)
    return output_of(run(kmsctl, *arguments, f"--state={web.folder}/renewer", env=environment))


@contextmanager
def follower(kms, nginx_module: Path, folder: Path, name: str, group: str, site: str):
    """A web server that has adopted a site of a new renewer. Yields it with the function that takes its sample."""
    with recorded_ca(folder / f"{group}-ca") as pebble, make_host(kms, nginx_module, folder / name) as web:
        web.name = name
        web.add_site(site)
        web.start(f"server {{ listen {HTTP_PORT}; }}")
        originals = text_of_configuration(web)
        web.renewal(pebble)
        web.env["SSL_CERT_FILE"] = str(written(web.folder / "ca.pem", web.ca.pem + pebble.root.read_bytes()))
        trust = {name: web.env[name] for name in ("LEGO_CA_CERTIFICATES", "SSL_CERT_FILE")}
        ca = f"--acme-server=https://127.0.0.1:{ACME_PORT}/dir"
        place = (f"--group={group}", f"--http-port={HTTP_PORT}", f"--state={web.folder}/renewer", "--no-timer")
        kms.run_kmsctl("renewer", "setup", "--acme-email=admin@example.com", ca, *place, **trust)
        web.adopt(web.enroll("--group", group), "--no-timer", "--site", site, ca)
        web("sync")
        yield web, lambda: sample_of(web, pebble, originals)


def record_theft(kms, nginx_module: Path, folder: Path) -> dict:
    """The replacement of a stolen key gives up before the server has synced. Only the renewer's marks finish it."""
    with follower(kms, nginx_module, folder, "robbed", STOLEN_GROUP, STOLEN_SITE) as (web, sample):
        as_renewer(web, "renewer", "run", "--site", STOLEN_SITE, "--force")
        web("sync")
        rotate = ("site", "rotate", STOLEN_SITE, "--compromised", "--yes", "--wait=1s", f"--state={web.folder}/renewer")
        output = output_of(run(web.binaries.kmsctl, *rotate, env=renewer_environment(web), check=False))
        assert list(web.folder.glob("renewer/**/*.stolen")), output
        return sample()


def record_fleet(kms, nginx_module: Path, folder: Path) -> tuple[dict, dict]:
    """After a failure, the renewer renews an adopted site twice, and revokes the first of these certificates.

    Returns the files at the end, and the sample of the failure.
    """
    with follower(kms, nginx_module, folder, "follower", GROUP, SITE) as (web, sample):
        failure = record_failure(web, SITE, folder / "alarm")
        serials = []
        for _ in range(2):
            as_renewer(web, "renewer", "run", "--site", SITE, "--force")
            web("sync")
            serials.append(f"{web.served(SITE).serial_number:X}")
        as_renewer(web, "cert", "revoke", "--site", SITE, "--serial", serials[0], "--yes")
        return sample() | {"revoked": serials[0], "served": serials[1]}, failure
