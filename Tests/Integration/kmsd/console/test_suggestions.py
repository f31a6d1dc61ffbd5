"""What the console suggests for a web server works, and grants no more than it needs."""

import shutil

import pytest
from playwright.sync_api import expect

from certificates import make_rsa_key, public_half
from clients.browser import Visitor
from clients.tls_client import both_versions, handshakes
from kms import RSA_KEY, running_kms
from pages import page_file
from processes import clean_environment, free_port
from services.custom_nginx import PAGE, CustomNginx, http

pytestmark = pytest.mark.slow


def create_app(visitor, name: str, permissions: str | None = None):
    visitor.go("apps", "Apps")
    page = visitor.page
    page.get_by_role("button", name="New app").first.click()
    page.get_by_label("App name").fill(name)
    page.get_by_label("Group", exact=True).select_option(label="web")
    if permissions:
        page.get_by_label("Permissions").select_option(label=permissions)
    page.get_by_role("button", name="Save", exact=True).click()
    expect(page.get_by_role("button", name="Copy API key")).to_be_visible()


def app_named(kms, name: str) -> dict:
    (app,) = (app for app in kms.ask("GET", "/sys/v1/apps?group_permissions=true") if app["name"] == name)
    return app


def test_an_app_gets_kmsctls_default_unless_another_is_chosen(visitor, kms):
    page = visitor.page
    for name, permissions in (("signer", "Sign only"), ("usual", None), ("manager", "All permissions")):
        create_app(visitor, name, permissions)
        page.get_by_role("button", name="I have saved it").click()
    assert "EXPORT" in app_named(kms, "manager")["groups"][kms.group_id]
    kms.run_kmsctl("group", "create", "blog")
    visitor.go(f"apps/{app_named(kms, 'signer')['app_id']}", "signer")
    page.get_by_role("button", name="Add a group").click()
    page.get_by_label("Group", exact=True).select_option(label="blog")
    page.get_by_role("button", name="Save", exact=True).click()
    expect(page.get_by_role("row", name="blog")).to_contain_text("Use keys")
    kms.run_kmsctl("app", "create", "bare", "--group", kms.group)
    default = sorted(app_named(kms, "bare")["groups"][kms.group_id])
    assert sorted(app_named(kms, "usual")["groups"][kms.group_id]) == default
    assert sorted(map(sorted, app_named(kms, "signer")["groups"].values())) == [default, ["SIGN"]]


def download_reference(visitor) -> tuple[str, bytes]:
    with visitor.page.expect_download() as download:
        visitor.click("Download key reference")
    return download.value.suggested_filename, download.value.path().read_bytes()


def assert_token_names(visitor, shown):
    assert visitor.copy("Copy label") == shown["label"]
    assert visitor.copy("Copy URI") == shown["pkcs11_uri"]
    if "id" in shown:
        assert visitor.copy("Copy CKA_ID") == shown["id"]


def test_other_objects_have_the_names_of_kmsctl(visitor, kms, authority):
    kms.run_kmsctl("key", "generate", "secret", "--type", "aes", "--group", "web")
    kms.run_kmsctl("cert", "import", "root", "--file", authority.certificate, "--group", "web")
    for name in ("secret", "root"):
        shown = kms.json("key", "show", name)
        visitor.go(f"keys/{shown['kid']}", name)
        assert_token_names(visitor, shown)


def test_reference_and_directives_are_those_of_kmsctl(visitor, kms):
    metadata = {
        "plain": {},
        "two words": {},
        '.it\'s "$ü"; ~/{#}': {},
        "é" * 100: {},
        "same label": {"pkcs11-label": "same%20label", "pkcs11-id": "%02"},
        "with-id": {"pkcs11-label": "shared", "pkcs11-id": "%01a%FF"},
        "without-id": {"pkcs11-label": "shared"},
        "not-encoded": {"pkcs11-label": "100%", "pkcs11-id": "%"},
    }
    for name, values in metadata.items():
        key = {"name": name, "obj_type": "EC", "elliptic_curve": "NistP256", "custom_metadata": values}
        kms.ask("POST", "/crypto/v1/keys", key | {"group_id": kms.group_id})
    for padding in ("pss", "pkcs1"):
        kms.run_kmsctl("key", "generate", padding, "--type", "rsa", "--padding", padding, "--group", "web")
    for name in (*metadata, "pss", "pkcs1"):
        shown = kms.json("key", "show", name)
        visitor.go(f"keys/{shown['kid']}", name)
        assert_token_names(visitor, shown)
        file, content = download_reference(visitor)
        assert content == kms.run_kmsctl("key", "reference", name).stdout
        lines = visitor.copy("Copy nginx configuration").splitlines()
        assert lines[1] == shown["nginx_reference"] == f"ssl_certificate_key /etc/nginx/{file};"
        assert " ".join(lines[4:]) == shown.get("nginx_tls", "")
        visitor.page.get_by_role("radio", name="libp11").check()
        assert visitor.copy("Copy nginx configuration").splitlines()[1] == shown["nginx"]


def test_nginx_serves_with_the_files_of_the_console(visitor, kms, binaries, nginx_module, authority, tmp_path):
    page = visitor.page
    page.set_viewport_size({"width": 1280, "height": 1000})
    create_app(visitor, "shop")
    page.get_by_text("Next, on the web server").click()
    visitor.inspect("api-key")
    (tmp_path / "api-key").touch(0o600)
    (tmp_path / "api-key").write_text(page.locator(".secret code").inner_text())
    (tmp_path / "kms.conf").write_text(visitor.copy("Copy").replace("/etc/kms-pkcs11", str(tmp_path)))
    page.get_by_role("radio", name="libp11").check()
    expect(page.get_by_role("dialog")).to_contain_text("engine_id=pkcs11")
    visitor.click("I have saved it")

    visitor.go(f"keys/{kms.json('key', 'show', RSA_KEY)['kid']}", RSA_KEY)
    visitor.inspect("key-reference")
    file, content = download_reference(visitor)
    (tmp_path / file).write_bytes(content)
    lines = visitor.copy("Copy nginx configuration").replace("/etc/nginx", str(tmp_path))
    assert lines.splitlines()[-1] in page_file("manual-setup.md").read_text()

    shutil.copy(kms.ca_file, tmp_path / "ca.pem")
    shutil.copy(kms.certificates[RSA_KEY], (tmp_path / file).with_suffix(".crt"))
    (tmp_path / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
    environment = clean_environment(
        OPENSSL_MODULES=str(tmp_path), KMS_PKCS11_MODULE=str(binaries.module), KMS_PKCS11_CONF=f"{tmp_path}/kms.conf"
    )
    nginx = CustomNginx(tmp_path / "nginx", environment, nginx_module)
    with nginx.configure(http(f'server {{ listen 127.0.0.1:{nginx.port} ssl; {lines} return 200 "{PAGE}"; }}')):
        visits = handshakes(4, nginx.port, both_versions(authority.certificate))
    assert [visit.error for visit in visits if visit.error] == []


@pytest.mark.parametrize("is_allowed", [False, True])
def test_automatic_renewal(visitor, kms, authority, tmp_path, is_allowed):
    """The choice applies to the key, to a certificate in the key's file, and to one that is imported later."""
    page, name = visitor.page, f"renewed-{is_allowed}"
    page.set_viewport_size({"width": 1280, "height": 1200})
    key = make_rsa_key(tmp_path / f"{name}.pem")
    certificate = authority.issue(public_half(key), name)
    key.write_text(key.read_text() + certificate.read_text())
    visitor.go(f"keys/new?group={kms.group_id}", "New security object")
    page.get_by_label("Name", exact=True).fill(name)
    page.get_by_label("File", exact=True).set_input_files(key)
    expect(page.get_by_label("Certificate name")).to_have_value(f"{name}-cert")
    choice = page.get_by_label("Allow automatic renewal")
    expect(choice).not_to_be_checked()
    choice.set_checked(is_allowed)
    visitor.inspect("new-key")
    visitor.click("Import")

    visitor.click("Import certificate")
    page.get_by_label("File", exact=True).set_input_files(certificate)
    expect(choice).to_be_hidden()
    page.get_by_label("Certificate name").fill(f"{name}-other")
    expect(choice).to_be_checked(checked=is_allowed)
    choice.set_checked(not is_allowed)
    visitor.inspect("import-certificate")
    visitor.click("Import")
    expect(page.locator("dialog")).to_have_count(0)
    found = ["APPMANAGEABLE" in kms.json("key", "show", name + end)["key_ops"] for end in ("", "-cert", "-other")]
    assert found == [is_allowed, is_allowed, not is_allowed]


def test_apps_are_not_sent_to_the_address_of_the_console(binaries, browser, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        kms.run_kmsctl("group", "create", "web")
        kms.stop()
        port = free_port()
        kms.arguments = ["--set", f"console.listen=localhost:{port}"]
        kms.start()
        visitor = Visitor(browser, kms)
        visitor.url = f"https://localhost:{port}"
        visitor.sign_in()
        visitor.page.reload()
        create_app(visitor, "www")
        expect(visitor.page.get_by_role("dialog")).to_contain_text(f'api_endpoint = "{kms.url}"')
        visitor.close()
