"""The NGINX module loads the provider into an NGINX that has no `ssl_engine`."""

import shutil

import pytest

from clients.tls_client import both_versions
from processes import clean_environment, run
from services.custom_nginx import http
from services.distant_kms import DistantKMS
from services.nginx_source import build_nginx, nginx_source
from services.overlap import assert_handshakes_overlap
from services.pausing_nginx import PausingNginx
from services.reloading import api_key_file, check, failures, install_new_app

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


def test_nginx_with_openssl4(root, binaries, kms, authority, site, openssl4, tmp_path):
    prefix = openssl4.prefix
    compiler, linker = f"-I{prefix}/include", f"-L{prefix}/lib -Wl,-rpath,{prefix}/lib"
    program = build_nginx(f"--with-cc-opt={compiler}", f"--with-ld-opt={linker}")
    environment = clean_environment(CFLAGS=compiler, LDFLAGS=linker, NGINX_SRC=str(nginx_source()))
    module = run(root / "Sources/NginxModule/build", tmp_path, env=environment, timeout=300).stdout.decode().strip()
    with DistantKMS(kms.port) as distant:
        nginx = PausingNginx(site.directory / "nginx", binaries, module, kms, distant.url, authority)
        nginx.environment["PATH"] = f"{program.parent}:{nginx.environment['PATH']}"
        app = install_new_app(nginx)
        assert "is not supported" in check(nginx.configure("ssl_engine kms;"), 1)
        assert "is built for OpenSSL 3" in check(nginx.configure(http(nginx.file_site())))
        assert "key references cannot be read" in check(nginx.configure(http(nginx.site())), 1)

        shutil.copy(openssl4.provider, nginx.provider)
        with nginx.configure(f"user nobody nogroup;{http(nginx.site(), nginx.file_site())}"):
            assert_handshakes_overlap(distant, nginx.port, both_versions(authority.certificate))
            kms.run_kmsctl("app", "reset-key", app, "--output", api_key_file(nginx))
            nginx.reload()
            assert failures(nginx) == failures(nginx, nginx.file_port) == []
        assert nginx.crashes() == []
