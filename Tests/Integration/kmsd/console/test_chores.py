"""An operator's routine tasks. Each takes at most three clicks from the overview, apart from a form or a warning."""

import time
from contextlib import contextmanager
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor
from kms import P256_KEY, RSA_KEY
from processes import run

pytestmark = pytest.mark.slow


@contextmanager
def three_clicks(visitor):
    visitor.go("overview", "Overview")
    visitor.page.evaluate("() => { window.clicks = 0; window.onpointerdown = () => { window.clicks++; }; }")
    yield visitor.page
    assert 1 <= visitor.page.evaluate("window.clicks") <= 3


def sign(kms, name, count=1) -> set[int]:
    body = {"key": {"name": name}, "hash_alg": "SHA256", "data": "AAAA"}
    results = kms.ask("POST", "/crypto/v1/keys/batch/sign", [body] * count, f"Basic {kms.api_key}")
    return {result["status"] for result in results}


def generate(kms, name, *options) -> str:
    return kms.json("key", "generate", name, "--type", "ec", "--group", kms.group, *options)["kid"]


def test_app_key_api_key_and_user(visitor, kms):
    with three_clicks(visitor) as page:
        visitor.turn_to("Apps")
        visitor.click("New app")
        page.get_by_label("App name").fill("www")
        visitor.click("Save")
    visitor.click("I have saved it")
    with three_clicks(visitor):
        visitor.turn_to("Security Objects")
        page.locator("main header").get_by_role("link", name="New security object").click()
        page.get_by_label("File", exact=True).set_input_files(kms.rsa_private_key)
        expect(page.get_by_label("Name", exact=True)).to_have_value("rsa")
        visitor.click("Import")
        expect(page.locator("main h1")).to_have_text("rsa")
    with three_clicks(visitor):
        visitor.turn_to("Apps")
        visitor.click("New API key: www")
        visitor.click("Generate key")
    visitor.click("I have saved it")
    with three_clicks(visitor):
        visitor.turn_to("Users")
        visitor.click("New user")
        page.get_by_label("Email", exact=True).fill("new@example.com")
        visitor.click("Save")
    visitor.click("I have sent them")
    with three_clicks(visitor):
        page.get_by_role("link", name="expire within 30 days").click()
        expect(page.get_by_role("rowheader", name="p256-cert")).to_be_visible()


@pytest.mark.parametrize("kind", ["keys", "apps"])
def test_unused(visitor, kms, kind):
    idle = f"idle-{kind}"
    generate(kms, idle)
    kms.run_kmsctl("app", "create", idle, "--group", kms.group)
    sign(kms, P256_KEY)
    kms.settle()
    with three_clicks(visitor) as page:
        page.get_by_role("link", name=f"Unused {kind}").click()
        expect(page.get_by_role("rowheader", name=idle)).to_be_visible()
    expect(page.get_by_role("rowheader", name="p256" if kind == "keys" else kms.app)).to_have_count(0)
    page.get_by_label("Any last use").select_option("")
    rows = page.locator("tbody tr")
    expect(rows.last).not_to_contain_text("never")
    page.get_by_role("button", name="Last used").click()
    expect(rows.first).not_to_contain_text("never")
    visitor.inspect(kind)


def test_disable_delete_and_restore(visitor, kms):
    kid = generate(kms, "busy")
    sign(kms, "busy")
    with three_clicks(visitor) as page:
        visitor.turn_to("Security Objects")
        visitor.act("busy", "Disable")
        expect(page.get_by_role("dialog")).to_contain_text(f"Last used just now by {kms.app}")
        visitor.inspect("disable")
        assert sign(kms, "busy") == {200}
    visitor.click("Disable")
    expect(page.get_by_text("“busy” is disabled.")).to_be_visible()
    assert sign(kms, "busy") == {403}
    visitor.act("busy", "Enable")
    expect(page.get_by_text("“busy” is enabled.")).to_be_visible()
    with three_clicks(visitor):
        visitor.turn_to("Security Objects")
        visitor.act("busy", "Delete")
        expect(page.get_by_role("dialog")).to_contain_text(f"by {kms.app}")
        visitor.inspect("delete")
    visitor.click("Delete")
    expect(page.get_by_text("“busy” was deleted. You can restore it until")).to_be_visible()
    (deleted,) = [key for key in kms.json("key", "list", "--deleted") if key["name"] == "busy"]
    due = datetime.fromisoformat(deleted["deletion_date"]).timestamp()
    assert due == pytest.approx(time.time() + 7 * 86_400, abs=120) and sign(kms, "busy") == {404}
    with three_clicks(visitor):
        visitor.inspect("overview")
        page.get_by_role("link", name="Review deletions").click()
        visitor.act("busy", "Restore")
    expect(page.get_by_text("No results.")).to_be_visible()
    assert sign(kms, "busy") == {200}

    visitor.go(f"keys/{kid}", "busy")
    visitor.act("busy", "Delete…")
    visitor.click("Delete")
    expect(page.get_by_text("will be erased permanently on")).to_be_visible()
    visitor.inspect("pending-deletion")
    visitor.act("busy", "Delete now…")
    page.get_by_label("Type the name to confirm").fill("busy")
    visitor.click("Delete")
    expect(page.locator("main h1")).to_have_text("Security Objects")
    assert kms.send("GET", f"/crypto/v1/keys/{kid}?show_deleted=true")[0] == 404


def test_who_signed(browser, kms):
    zone = "Asia/Kolkata"
    generate(kms, "night")
    sign(kms, "night", 230)
    for name in ("p384-key", "p521-key") * 3:
        sign(kms, name)
    visitor = Visitor(browser, kms, timezone_id=zone)
    visitor.sign_in()
    with three_clicks(visitor) as page:
        page.get_by_role("link", name="Totals by key and app").click()
        top = page.get_by_role("region", name="Totals").locator("tbody tr").first.get_by_role("cell")
        expect(top).to_have_text(["night", kms.app, "230", "0"])
    rows = page.locator(".log tbody tr:not(.day)")
    expect(rows).to_contain_text(["3+ times", "3+ times", "94+ times"])
    expect(rows).to_have_count(3)
    visitor.click("Show older records")
    expect(rows.nth(2)).to_contain_text("230 times")

    def choose(label, offset):
        page.get_by_label(label, exact=True).fill(
            f"{datetime.fromtimestamp(time.time() + offset, ZoneInfo(zone)):%FT%R}"
        )

    page.get_by_label("Any time").select_option("Custom range")
    # The shared kmsd has records from the start of the test run.
    choose("To", -23 * 3600)
    expect(page.get_by_text("No key operations match.")).to_be_visible()
    expect(rows).to_have_count(0)
    choose("From", -1800)
    expect(page.get_by_text("The range ends before it starts.")).to_be_visible()
    choose("To", 0)
    page.reload()
    expect(top).to_have_text(["night", kms.app, "230", "0"])
    visitor.inspect("totals")
    page.get_by_label("Fold repeats").uncheck()
    expect(rows).to_have_count(100)
    visitor.close()


def test_what_an_update_changed(visitor, kms):
    app = kms.json("app", "create", 'x": a from b to c', "--group", f"{kms.group}=ALL")["app_id"]
    change = {"enabled": False, "description": "<b>sobject; a from 1 to 2", "mod_groups": {kms.group_id: ["SIGN"]}}
    kms.ask("PATCH", f"/sys/v1/apps/{app}", change)
    visitor.go(f"audit?object={app}", "Audit Log")
    expect(visitor.page.locator(".change")).to_have_text(
        ["Description: none → '<b>sobject; a from 1 to 2'", "Enabled: true → false", "Permissions in web: 'all' → SIGN"]
    )
    visitor.inspect("changes")


def test_rotation_leads_to_the_new_certificate(visitor, kms, tmp_path):
    def openssl(arguments):
        return run("openssl", *arguments.split(), cwd=tmp_path).stdout.decode()

    for name, issuer in (("root", ""), ("ca", "-CA root.pem -CAkey root.key")):
        openssl(f"req -x509 -newkey rsa:2048 -noenc -subj /CN={name} -keyout {name}.key -out {name}.pem {issuer}")
    page = visitor.page
    dialog = page.get_by_role("dialog")

    def certify():
        dialog.get_by_role("button", name="Create CSR").click()
        with page.expect_download() as download:
            visitor.click("Download")
        download.value.save_as(tmp_path / "csr")
        visitor.inspect("csr")
        chain = openssl("x509 -req -in csr -CA ca.pem -CAkey ca.key -copy_extensions copy") + openssl("x509 -in ca.pem")
        (tmp_path / "chain.pem").write_text(chain)
        dialog.get_by_role("button", name="Import certificate").click()
        for file, result in (("csr", "not a certificate"), ("ca.pem", "another key"), ("chain.pem", "was imported")):
            page.get_by_label("File", exact=True).set_input_files(tmp_path / file)
            expect(page.locator(".drop strong")).to_have_text(file)
            if file == "chain.pem":
                visitor.inspect("import-certificate")
            visitor.click("Import")
            expect(page.get_by_text(result).last).to_be_visible()
        expect(page.get_by_role("definition").get_by_role("link", name="shop-cert", exact=True)).to_be_visible()
        # A web server gets the whole chain.
        kms.run_kmsctl(
            "agent", "deploy", "shop", "--output", tmp_path / "site.pem", "--test-command", "true",
            "--reload-command", "true", "--api-key-file", kms.api_key_file,
        )  # fmt: skip
        assert chain in (tmp_path / "site.pem").read_text()

    visitor.go(f"keys/{generate(kms, 'shop')}", "shop")
    visitor.click("Create CSR")
    page.get_by_label("DNS names").fill("Shop.example, *.bücher.example\n192.0.2.1")
    certify()
    visitor.click("Rotate")
    expect(dialog).to_contain_text("Last used")
    visitor.inspect("rotate")
    dialog.get_by_role("button", name="Rotate").click()
    expect(page.get_by_label("DNS names")).to_have_value("shop.example\n*.xn--bcher-kva.example\n192.0.2.1")
    visitor.inspect("csr-names")
    expect(page.get_by_text("no certificate yet")).to_be_visible()
    certify()
    expect(page.get_by_text("no certificate yet")).to_be_hidden()


def test_the_ca_plugin(visitor, kms, tmp_path):
    run("openssl", "req", "-x509", "-key", kms.rsa_private_key, "-subj", "/CN=CA", "-out", tmp_path / "ca.pem")
    kms.run_kmsctl("cert", "import", "ca", "--file", tmp_path / "ca.pem", "--group", kms.group)
    with three_clicks(visitor) as page:
        visitor.turn_to("Plugins")
        visitor.click("Install CA plugin")
        page.get_by_label("Group of the CA key").select_option(kms.group)
        page.get_by_label("Group of the keys").select_option(kms.group)
        visitor.inspect("install-plugin")
        visitor.click("Install")
    plugin = page.locator("tbody th small").inner_text()
    body = {"subject_dn": {"CN": "a"}, "subject_key": P256_KEY, "issuer_key": RSA_KEY, "issuer_cert": "ca"}
    assert "BEGIN CERTIFICATE" in kms.ask("POST", f"/sys/v1/plugins/{plugin}", body | {"cert_lifetime": 60})
    visitor.go("plugins", "Plugins")
    expect(page.locator("tbody")).to_contain_text("just now")
    visitor.inspect("plugins")
    visitor.act("x509-ca", "Delete…")
    page.get_by_label("Type the name to confirm").fill("x509-ca")
    visitor.click("Delete")
    expect(page.get_by_text("No plugins yet")).to_be_visible()
