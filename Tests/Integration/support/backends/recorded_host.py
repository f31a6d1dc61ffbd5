"""The files that a release's kmsctl left on a web server: how they are recorded, and how a test gets them back."""

import hashlib
import re
from contextlib import contextmanager
from pathlib import Path

from managed import pem
from server_group import ServerGroup, kmsd_backend
from web_host import Host

from certificates import HOST
from clients.tls_client import both_versions
from samples import for_this_user
from services.pebble import Pebble
from tls_material import DAY, NOW, make_ca, make_key, written

RENEWED = HOST
BOUGHT = "shop.example.com"
# No recorded certificate is due before kmsd's own CA expires.
LIFETIME = 20 * 365 * DAY
NOT_RECORDED = re.compile(r".*\.(so|log|out|err|pid|pid\.kms)")


@contextmanager
def make_host(kms, nginx_module: Path, folder: Path):
    """NGINX loads its module by a link in the folder, so that the samples name no other path."""
    module = folder / nginx_module.name
    with ServerGroup(kms.binaries, module, kmsd_backend(kms), folder) as group:
        web = group.add_host(folder)
        module.symlink_to(nginx_module.resolve())
        yield web


def record_host(kms, nginx_module: Path, folder: Path) -> dict:
    """Adopts a site with renewal and one without, and renews the first."""
    with (
        Pebble(folder / "pebble", lifetime=int(LIFETIME.total_seconds())) as pebble,
        make_host(kms, nginx_module, folder / "web") as web,
    ):
        web.name = "web1"
        ca = make_ca(end=NOW + LIFETIME)
        for name in (RENEWED, BOUGHT):
            key = make_key()
            key_file, certificate = web.pair(name, key=key)
            written(certificate, pem(ca.issue(name, key, end=NOW + LIFETIME)))
            web.add_site(name, (key_file, certificate))
        written(web.folder / "ca.pem", ca.pem + pebble.root.read_bytes())
        web.start(f"server {{ listen {pebble.challenge_port}; }}")
        originals = text_of_configuration(web)
        web.adopt(web.enroll())
        web.adopt("--site", RENEWED, *web.renewal(pebble))
        web("sync", "--site", RENEWED, "--force", "--metrics-file", web.folder / "sites.prom")
        return sample_of(web, pebble, originals)


def text_of_configuration(web: Host) -> dict:
    return {name: file["text"] for name, file in _files(web).items() if name.startswith(("nginx/", "etc/"))}


def sample_of(web: Host, pebble: Pebble, originals: dict) -> dict:
    return {"places": _places(web, pebble), "originals": originals, "files": _files(web)}


@contextmanager
def restored_host(sample: dict, kms, nginx_module: Path, pebble: Pebble, folder: Path, more_places: dict | None = None):
    """The recorded server, with NGINX running. It also trusts the new Pebble."""
    with make_host(kms, nginx_module, folder) as web:
        web.originals = restore_host(sample, web, _places(web, pebble) | (more_places or {}))
        trusted = written(folder / "ca.pem", (folder / "ca.pem").read_bytes() + pebble.root.read_bytes())
        web.env["SSL_CERT_FILE"] = str(trusted)
        web.clients = both_versions(trusted)
        web.nginx.worker_count = 1
        web.enter_context(web.nginx)
        yield web


def restore_host(sample: dict, web: Host, todays_places: dict[str, str]) -> dict[Path, str]:
    """Writes the sample with this test's paths and ports. Returns the files as they were before the adoption."""
    moves = {sample["places"][name]: new for name, new in todays_places.items()}
    # Some JSON files escape their slashes.
    moves |= {old.replace("/", r"\/"): new.replace("/", r"\/") for old, new in moves.items()}
    # A port's digits can also occur in base64.
    places = re.compile("|".join(rf"(?<=[:_ ]){old}\b" if old.isdigit() else re.escape(old) for old in moves))

    def moved(text: str) -> str:
        return for_this_user(places.sub(lambda found: moves[found[0]], text), web.root)

    for name, file in sample["files"].items():
        path = web.folder / moved(name)
        if "link" in file:
            path.symlink_to(moved(file["link"]))
            continue
        if file["text"] is None:
            path.mkdir(exist_ok=True)
        else:
            path.write_text(moved(file["text"]))
        path.chmod(int(file["mode"], 8))
    return {web.folder / name: moved(text) for name, text in sample["originals"].items() if text is not None}


def renewal_record(web: Host) -> Path:
    """Its name depends on the key, the slot and the path of the chain file."""
    key = RENEWED.replace(".", "-")
    digest = hashlib.sha256(f"{key}\0Fortanix Token\0{web.root}/kms/{key}.crt".encode()).hexdigest()
    return web.folder / f"acme/kmsctl-renew/{key}-{digest[:12]}.json"


def _places(web: Host, pebble: Pebble) -> dict[str, str]:
    return {
        "folder": str(web.folder),
        "renewal record": renewal_record(web).name,
        "ACME CA file": str(pebble.ca_file),
        "ACME port": str(pebble.port),
        "HTTP port": str(pebble.challenge_port),
        "HTTPS port": str(web.port),
        "KMS port": str(web.kms.port),
    }


def _file(path: Path) -> dict:
    """A directory and a link have no text."""
    if path.is_symlink():
        return {"link": str(path.readlink()), "text": None}
    return {"mode": f"{path.stat().st_mode & 0o777:o}", "text": path.read_text() if path.is_file() else None}


def _files(web: Host) -> dict[str, dict]:
    return {
        str(path.relative_to(web.folder)): _file(path)
        for path in sorted(web.folder.rglob("*"))
        if not NOT_RECORDED.fullmatch(path.name)
    }
