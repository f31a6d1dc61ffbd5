"""An engine URI has the reload checks of a key reference."""

from kms import P256_KEY, wrong_secret
from services.custom_nginx import server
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
