"""The files that a release's kmsctl left on a web server whose HAProxy is a service."""

import json
import os
import pwd
import signal
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path

from recorded_fleet import as_renewer, follower
from recorded_host import restored_host
from web_host import Host

from processes import Service, free_port, is_listening, output_of, run, wait_until

GROUP = "services"
SITE = "proxy.example.com"
CONFIGURATION = """global
    ssl-mode-async
defaults
    mode http
    timeout client 30s
frontend www
    bind 127.0.0.1:{port} ssl crt {file}
    http-request return status 204
"""


def service_command(web: Host, *arguments) -> str:
    return output_of(
        run(web.binaries.kmsctl, "service", *arguments, "--nginx-conf", web.nginx.configuration, env=web.env)
    )


def service_states(web: Host) -> list[str]:
    return [row["state"] for row in json.loads(service_command(web, "list", "--json"))]


@contextmanager
def running_haproxy(web: Host, port: int):
    """HAProxy with the configuration and the variables in the server's folder."""
    variables = dict(line.split("=", 1) for line in (web.folder / "haproxy.env").read_text().splitlines())
    command = ["haproxy", "-W", "-db", "-p", web.folder / "haproxy.pid", "-f", web.folder / "haproxy.cfg"]
    process = Service(command, web.env | variables, web.folder / "haproxy.log")
    process.start()
    try:
        wait_until(lambda: is_listening(port), "HAProxy's start")
        yield
    finally:
        process.stop(signal.SIGTERM)


def record_service(kms, nginx_module: Path, folder: Path) -> dict:
    """HAProxy moves from the site's key file to the KMS. A renewal confirms that."""
    with follower(kms, nginx_module, folder, "proxy", GROUP, SITE) as (web, sample):
        port, bundle = free_port(), web.folder / "bundle.pem"

        def configure(file, variables):
            (web.folder / "haproxy.cfg").write_text(CONFIGURATION.format(port=port, file=file))
            (web.folder / "haproxy.env").write_text("".join(f"{variable}\n" for variable in variables))

        bundle.write_text("".join((web.root / f"{SITE}.{kind}").read_text() for kind in ("crt", "key")))
        configure(bundle, [])
        with running_haproxy(web, port):
            program = (f"--address={port}", f"--reload-command=kill -USR2 $(cat {web.folder}/haproxy.pid)")
            command = (web.binaries.kmsctl, "service", "add", "haproxy", "--site", SITE, *program, "--no-timer")
            steps = json.loads(run(*command, "--json", "--nginx-conf", web.nginx.configuration, env=web.env).stdout)
        bundle.unlink()
        configure(steps["certificate_file"], steps["variables"])
        with running_haproxy(web, port):
            as_renewer(web, "renewer", "run", "--site", SITE, "--force")
            assert "haproxy now serves" in web("sync")
            assert service_states(web) == ["ok"]
            files = sample()
        files["places"] |= _places(kms, port)
        return files | {"served": f"{web.served(SITE).serial_number:X}"}


@contextmanager
def restored_service(sample: dict, kms, nginx_module: Path, pebble, folder: Path):
    """The recorded server, with NGINX running. Yields it with HAProxy's port."""
    port = free_port()
    with restored_host(sample, kms, nginx_module, pebble, folder, _places(kms, port)) as web:
        (record,) = web.folder.glob("etc/services/haproxy/*.json")
        record.write_text(record.read_text().replace('"root"', json.dumps(pwd.getpwuid(os.geteuid()).pw_name)))
        yield web, port


def _places(kms, port: int) -> dict[str, str]:
    """The copy of the API key has a digest of the endpoint in its name."""
    return {"service port": str(port), "API key copy": f"api-key-0-{sha256(kms.url.encode()).hexdigest()[:8]}"}
