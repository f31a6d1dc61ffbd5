"""The sites that a released kmsctl adopted can be synced, renewed and undone, with the data of that release's kmsd."""

import json
import re
import shlex

import pytest
from cryptography import x509
from recorded_host import BOUGHT, RENEWED, renewal_record, restored_host
from recorded_kmsd import assert_kept

from processes import output_of, run
from releases import NEWEST, OLDEST, each_release, releases_with
from services.pebble import Pebble

SAMPLE = "web-server.json"
FIRST = releases_with(SAMPLE)[OLDEST]


@pytest.fixture
def pebble(tmp_path):
    with Pebble(tmp_path / "pebble") as ca:
        yield ca


@pytest.fixture
def web(release, upgraded, nginx_module, pebble, tmp_path):
    sample = json.loads((release / SAMPLE).read_text())
    with restored_host(sample, upgraded, nginx_module, pebble, tmp_path / "web") as web:
        yield web


@each_release(SAMPLE, quick=[OLDEST, NEWEST])
def test_sync_upgrades_the_sites_once(web, pebble):
    served = [web.served(name) for name in (RENEWED, BOUGHT)]
    with web.traffic():
        assert "warning" not in web("sync")
    assert json.loads((web.root / "kms/sites.json").read_text())["format"] == 2
    before, reloads = web.snapshot(), web.reloads()
    assert web("sync") == ""
    assert web("check").count(": signed") == 2
    assert web.adopt(web.file).count("unchanged") == 2
    assert web.snapshot() == before
    assert (web.reloads(), pebble.issued()) == (reloads, 0)
    assert [web.served(name) for name in (RENEWED, BOUGHT)] == served
    assert web.uses_kms(RENEWED) and web.uses_kms(BOUGHT)
    assert 'kms_renewal_success{key="app-aserracorp-com"} 1' in (web.folder / "sites.prom").read_text()


@pytest.mark.parametrize("release", ["format-7-8ca51352"], indirect=True)
def test_format_2_keeps_all_its_fields(web):
    file = web.root / "kms/sites.json"
    recorded = json.loads(file.read_text())
    assert recorded["format"] == 2
    assert web("sync") == "" and web.reloads() == 0
    assert_kept(recorded, json.loads(file.read_text()), file.name)


@each_release(SAMPLE, quick=[NEWEST])
def test_renewal_keeps_key_account_and_history(web):
    (account_key,) = web.folder.glob("acme/accounts/*/*/keys/*.key")
    account = account_key.read_bytes()
    # Pebble forgets its accounts when it exits, so lego must register the recorded key again.
    (account_key.parents[1] / "account.json").unlink()
    record = renewal_record(web).read_text()
    old = web.served(RENEWED)
    with web.traffic():
        assert "certificate deployed" in web("sync", "--site", RENEWED, "--force")
    new = web.served(RENEWED)
    assert new != old and new.public_key() == old.public_key() and web.uses_kms(RENEWED)
    assert [key.read_bytes() for key in web.folder.glob("acme/**/*.key")] == [account]
    assert renewal_record(web).read_text() != record

    chain = ("--slot", "Fortanix Token", "--chain-file", web.root / "kms/app-aserracorp-com.crt")
    history = output_of(run(web.binaries.kmsctl, "cert", "list", "app-aserracorp-com", *chain, env=web.env))
    assert all(f"{certificate.serial_number:X}" in history for certificate in (old, new))


@each_release(SAMPLE, quick=[OLDEST])
def test_undo_restores_the_original_files(web):
    assert renewal_record(web).exists()
    with web.traffic():
        web.adopt("--undo")
    assert {path: path.read_text() for path in web.originals} == web.originals
    for name in (RENEWED, BOUGHT):
        assert web.served(name) == x509.load_pem_x509_certificate(web.originals[web.root / f"{name}.crt"].encode())
        assert not web.uses_kms(name)
    own_files = (web.root / "kms", web.folder / "etc/api-key", web.folder / "sites.prom", renewal_record(web))
    assert [path for path in own_files if path.exists()] == []


@pytest.mark.slow
@pytest.mark.parametrize("release", [FIRST], indirect=True)
def test_the_upgrade_takes_both_certificate_lines(web):
    """That release adopted only the key's line of a bought certificate."""
    assert "Update any template" in web("sync")
    web.pair(BOUGHT)
    web.nginx.reload()
    assert web.uses_kms(BOUGHT) and "[original-replaced]" in web("sync", code=2)


@each_release(SAMPLE, quick=[])
def test_the_sites_are_handed_to_a_renewer(web, release, pebble, tmp_path):
    def admin(*arguments):
        web.kms.run_kmsctl(*arguments, LEGO_CA_CERTIFICATES=str(pebble.ca_file), SSL_CERT_FILE=web.env["SSL_CERT_FILE"])

    state, old = f"--state={tmp_path}/renewer", web.served(RENEWED)
    account = ("--acme-email=admin@example.com", f"--acme-server=https://127.0.0.1:{pebble.port}/dir")
    admin("renewer", "setup", "--group=web1", *account, f"--http-port={pebble.challenge_port}", state, "--no-timer")
    advice = web.adopt(web.file, "--no-timer")
    if release.name == FIRST:
        assert "new file from `kmsctl server add`" in advice
        admin("server", "add", "web1", "--output", web.file)
    else:
        # The site got its renewal after the adoption, so the KMS still calls it manual.
        admin(*shlex.split(re.search("`kmsctl (site add .*?)`", advice)[1]), "--group=web1")
    with web.traffic():
        web.adopt(web.file, "--no-timer")
        assert web.served(RENEWED) == old and web("sync") == "" and not renewal_record(web).exists()
        if release.name == FIRST:
            # This release imported keys that no app can replace.
            with pytest.raises(AssertionError, match="kmsctl site rotate app-aserracorp-com"):
                admin("renewer", "run", state, "--site", RENEWED, "--force")
            admin("renewer", "setup", "--group=web1", "--site", RENEWED, "--imported-keys=keep", state, "--no-timer")
        admin("renewer", "run", state, "--site", RENEWED, "--force")
        assert "certificate deployed" in web("sync")
    assert web.served(RENEWED) != old and web.uses_kms(BOUGHT) and pebble.issued() == 1
    assert {"app-aserracorp-com-cert", "shop-example-com-cert"} <= {key["name"] for key in web.kms.json("key", "list")}
