"""The reports that a release's web server and renewer left in OpenBao."""

from contextlib import ExitStack, contextmanager
from pathlib import Path

from renewer_host import key_digest
from server_group import ServerGroup
from transit_admin import TransitAdmin

from certificates import HOST
from services.openbao import OpenBao
from services.pebble import Pebble


@contextmanager
def reporting_group(binaries, nginx_module: Path, folder: Path):
    """A group with one web server, whose site the renewer has renewed."""
    with ExitStack() as stack:
        node = OpenBao(folder / "openbao")
        node.start()
        stack.callback(node.stop)
        admin = TransitAdmin(binaries, [node], folder)
        pebble = stack.enter_context(Pebble(folder / "cluster-ca"))
        group = stack.enter_context(ServerGroup(binaries, nginx_module, admin, folder, pebble))
        group.thumbprint = group.set_up_renewer()
        web = group.add_server()
        web.add_site()
        web.start()
        group.balance()
        group.join(web, "--site", HOST, f"--acme-server={group.directory}")
        group.renew()
        group.sync()
        group.admin("renewer", "run", group.state)
        yield group


def stored_reports(node, path: str = "kms-reports/") -> dict[str, dict]:
    if not path.endswith("/"):
        return {path: node.ask("GET", path)["data"]}
    found = {}
    for name in node.ask("GET", f"{path}?list=true")["data"]["keys"]:
        found |= stored_reports(node, path + name)
    return found


def identities(group: ServerGroup) -> dict[str, str]:
    """The values in reports that differ for each such group."""
    (web,) = group.servers
    certificate = web.served()
    serial = certificate.serial_number
    return {
        "group": group.name,
        "server": web.name,
        "thumbprint": group.thumbprint,
        "serial": serial.to_bytes((serial.bit_length() + 7) // 8).hex().upper(),
        "public key": key_digest(certificate),
    }


def record_reports(binaries, nginx_module: Path, folder: Path) -> dict:
    with reporting_group(binaries, nginx_module, folder) as group:
        return {"identities": identities(group), "reports": stored_reports(group.kms.node)}
