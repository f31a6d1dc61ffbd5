"""An engine URI has the reload checks of a key reference."""

import pytest

from kms import P256_KEY, wrong_secret
from processes import output_of, run
from services.custom_nginx import http, server
from services.reloading import api_key_file, assert_reload_fails, check, failures, install_new_app


def serve(nginx):
    nginx.serve(server(nginx.port, f"engine:pkcs11:label_{P256_KEY}", nginx.kms_key()[1]), engine="")


def test_an_app_that_cannot_sign(nginx, kms):
    install_new_app(nginx)
    serve(nginx)
    before = kms.signatures()
    nginx.reload()
    assert kms.signatures() == before
    kms.run_kmsctl("app", "create", "monitor", "--group", f"{kms.group}=VERIFY")
    kms.run_kmsctl("app", "show-key", "monitor", "--output", api_key_file(nginx))
    assert_reload_fails(nginx, f'sign with the key "{P256_KEY}"')
    install_new_app(nginx)
    nginx.reload()
    assert failures(nginx) == []


def test_changed_settings_need_a_restart(nginx):
    serve(nginx)
    assert check(nginx) == ""
    nginx.configure_kms(keep_ready_interval=1)
    assert "a reload does not apply it" in check(nginx)


def test_a_wrong_api_key_names_its_setting(nginx, kms):
    serve(nginx)
    (nginx.directory / "api-key").write_text(wrong_secret(kms.api_key))
    assert_reload_fails(nginx, "correct api_key in the module's configuration")


@pytest.mark.parametrize("loaded", ["nothing of ours", "the NGINX module", "another key"])
def test_a_key_file_that_still_signs_does_not_count_as_the_kms(nginx, nginx_module, kms, binaries, loaded):
    """The key was imported, so the old workers send the same certificate."""

    def check_sites(code: int) -> str:
        command = (binaries.kmsctl, "nginx", "check", "--nginx-conf", nginx.configuration)
        result = run(*command, env=nginx.environment, check=False)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    name = f"imported-{nginx.port}"
    key, certificate = nginx.file_key()
    kms.run_kmsctl("key", "import", name, "--file", key, "--group", kms.group)
    other = server(nginx.file_port, *nginx.kms_key()) if loaded == "another key" else ""
    if loaded == "nothing of ours":
        nginx.module = None
    nginx.serve(server(nginx.port, key, certificate), other)
    nginx.module = nginx_module
    site = server(nginx.port, f"engine:pkcs11:label_{name}", certificate)
    nginx.configure(f"user nobody nogroup;\n{http(site, other)}")
    output = check_sites(3)
    assert "has not loaded the key" in output and f":{nginx.port}: signed" not in output
    nginx.reload()
    before = kms.signatures()
    assert f":{nginx.port}: signed" in check_sites(0) and kms.signatures() > before
