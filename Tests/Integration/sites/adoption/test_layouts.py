"""Adoption takes two commands and no edit, wherever NGINX has its files and whatever else nginx.conf has."""

import platform
import shutil
import signal
from contextlib import contextmanager
from pathlib import Path

import pytest
from fleet import backends

from certificates import HOST
from processes import Service, is_listening, output_of, run, wait_until
from services.custom_nginx import server
from services.nginx_source import build_nginx

pytestmark = [pytest.mark.slow, backends("fortanix")]

NGINX_ORG = """
user nobody nogroup;
worker_processes auto;

error_log /var/log/nginx/error.log notice;
pid /var/run/nginx.pid;

events { worker_connections 1024; }
http { include /etc/nginx/mime.types; include /etc/nginx/conf.d/*.conf; }
"""
LUA = "".join(f"load_module /usr/lib/nginx/modules/{name}_module.so;" for name in ("ndk_http", "ngx_http_lua"))
SCRIPT = 'location /id { content_by_lua_block { local t = {a = 1} ngx.say("id: ", #t) -- it\'s }\n } }'


class Machine:
    """NGINX and kmsctl in a mount namespace, where they find their files without an option."""

    def __init__(self, web):
        self.web, self.root = web, web.folder / "machine"
        self.site = server(web.port, *web.pair(HOST), f"server_name {HOST}; ssl_protocols TLSv1.2 TLSv1.3;")
        self.folders = ["etc/nginx", "etc/systemd/system", "usr/lib/nginx/modules", "run", "srv", "var/log", "var/lib"]
        for folder in (*self.folders, "var/log/nginx", "var/lib/nginx"):
            (self.root / folder).mkdir(parents=True, exist_ok=True)
        # The mounts would hide a clone in /srv or /var/lib.
        self.program = shutil.copy(web.binaries.kmsctl, self.root)
        web.env["KMS_PKCS11_MODULE"] = shutil.copy(web.binaries.module, self.root)

    def write(self, path: str, content: str | Path):
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, Path):
            shutil.copy(content, file)
        else:
            file.write_text(content)

    @contextmanager
    def running(self, directives: str = ""):
        mounts = "".join(f"mount --bind {self.root}/{folder} /{folder} && " for folder in self.folders)
        command = ["unshare", "--mount", "sh", "-c", f"{mounts} exec nginx -g 'daemon off; {directives}'"]
        self.nginx = Service(command, self.web.env, self.web.folder / "machine.log")
        self.nginx.start()
        try:
            wait_until(lambda: not self.nginx.is_running() or (is_listening(self.web.port) and self.workers()), "NGINX")
            assert self.nginx.is_running(), self.nginx.text()
            yield
        finally:
            self.nginx.stop(signal.SIGTERM)

    def workers(self) -> set[bytes]:
        return set(run("pgrep", "-P", self.nginx.process.pid, "-f", "worker process$", check=False).stdout.split())

    def kmsctl(self, *arguments) -> str:
        enter = ("nsenter", "--mount", "--target", self.nginx.process.pid)
        return output_of(run(*enter, self.program, *arguments, env=self.web.env, timeout=120))

    def check_adoption(self, configuration: str, pid_file: str):
        def snapshot() -> dict:
            return {path: path.is_file() and path.read_bytes() for path in (self.root / configuration).rglob("*")}

        before = snapshot()
        self.kmsctl("nginx", "adopt", self.web.enroll(), "--yes")
        assert self.web.uses_kms() and (self.root / f"{pid_file}.kms").exists()
        workers = self.workers()
        assert self.kmsctl("nginx", "sync") == "" and self.workers() == workers
        # With KMS_PKCS11_CONF, doctor checks NGINX only on request.
        report = self.kmsctl("doctor", "--nginx-conf", f"/{configuration}/nginx.conf")
        assert f"/{configuration}/nginx.conf loads" in report and "not running" not in report
        self.kmsctl("nginx", "adopt", "--undo", "--yes")
        assert snapshot() == before and not self.web.uses_kms()


@pytest.mark.parametrize("vendor", ["debian", "nginx.org"])
def test_a_package(web, nginx_module, vendor):
    """Debian's program also stands in for nginx.org's, which has the same directory for modules."""
    machine = Machine(web)
    machine.write(f"usr/lib/nginx/modules/{nginx_module.name}", nginx_module)
    machine.write("etc/nginx/mime.types", Path("/etc/nginx/mime.types"))
    machine.write("etc/nginx/conf.d/www.conf", machine.site)
    if vendor == "debian":
        machine.write("etc/nginx/nginx.conf", Path("/etc/nginx/nginx.conf"))
        machine.write("etc/nginx/modules-enabled/50-mod-kms-pause.conf", f"load_module modules/{nginx_module.name};")
    else:
        machine.write("etc/nginx/nginx.conf", NGINX_ORG)
    with machine.running():
        machine.check_adoption("etc/nginx", "run/nginx.pid")


@pytest.mark.parametrize(
    ("line", "in_unit", "pid_file"),
    [
        ("#pid logs/nginx.pid;", "", "srv/web/logs/nginx.pid"),
        ("pid logs/nginx.pid;", "", "srv/web/logs/nginx.pid"),
        ("", "pid /run/web.pid;", "run/web.pid"),
    ],
    ids=["default", "relative", "unit"],
)
def test_a_build_from_source(web, nginx_module, line, in_unit, pid_file):
    """It has the installed version, so that the same module fits."""
    program = build_nginx("--prefix=/srv/web", suite=platform.freedesktop_os_release()["VERSION_CODENAME"])
    web.env["PATH"] = f"/srv/web/sbin:{web.env['PATH']}"
    machine = Machine(web)
    machine.write("srv/web/sbin/nginx", program)
    machine.write(f"srv/web/modules/{nginx_module.name}", nginx_module)
    machine.write("srv/web/logs/access.log", "")
    machine.write("srv/web/conf/nginx.conf", f"\n#user nobody;\n{line}\nevents {{}}\nhttp {{ {machine.site} }}\n")
    if in_unit:
        machine.write("etc/systemd/system/nginx.service", f"[Service]\nExecStart=/srv/web/sbin/nginx -g '{in_unit}'\n")
    with machine.running(in_unit):
        machine.check_adoption("srv/web/conf", pid_file)


def test_lua_hides_no_site(web):
    first = web.add_site("first.example", more=SCRIPT)
    second = web.add_site("second.example")
    web.start(main=LUA)
    before = web.snapshot()
    web.adopt(web.enroll())
    assert web.uses_kms("first.example") and web.uses_kms("second.example")
    second.write_text(second.read_text().replace("listen", SCRIPT + "listen"))
    assert web("sync") == "" and "second-example" in web("status")
    web.adopt("--undo")
    assert SCRIPT in first.read_text() and SCRIPT in second.read_text()
    second.write_text(second.read_text().replace(SCRIPT, ""))
    assert web.snapshot() == before


def test_a_duplicate_name(web):
    """NGINX gives www.example.com to the first block."""
    web.add_site("www.example.com")
    second = web.add_site("www.example.com example.com", web.pair("both", "www.example.com example.com"))
    second.rename(second.with_name("z"))
    web.start()
    web.adopt(web.enroll())
    assert web.uses_kms("www.example.com") and web.uses_kms("example.com")
    assert (web("sync"), web("sync"), web.reloads()) == ("", "", 1)
