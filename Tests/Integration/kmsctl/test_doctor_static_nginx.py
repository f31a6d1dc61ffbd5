"""Doctor with an NGINX that has the NGINX module built in, and no engines."""

import pytest

from kms import P256_KEY
from processes import output_of, run
from services.custom_nginx import http
from services.nginx_source import build_nginx
from services.pausing_nginx import PausingNginx

pytestmark = pytest.mark.slow


def test_static_module_without_engines(root, binaries, kms, authority, tmp_path):
    program = build_nginx("--with-cc-opt=-DOPENSSL_NO_ENGINE", static_module=root / "Sources/NginxModule")
    nginx = PausingNginx(tmp_path / "nginx", binaries, None, kms, kms.url, authority)
    nginx.environment["PATH"] = f"{program.parent}:{nginx.environment['PATH']}"
    doctor = (binaries.kmsctl, "doctor", "--key", P256_KEY, "--nginx-conf", nginx.configuration)

    nginx.configure(http(nginx.site()))
    text = output_of(run(*doctor, env=nginx.environment))
    assert f"{program} is built with ngx_kms_pause_module" in text and "do not block NGINX, and NGINX starts" in text

    nginx.configure(f"ssl_engine kms;{http(nginx.site())}")
    result = run(*doctor, env=nginx.environment, check=False)
    assert result.returncode == 2 and "rejects ssl_engine" in output_of(result)
    assert "is not supported" in output_of(nginx.command("-t", check=False))
