"""`engine:pkcs11:` without an openssl.cnf, beside libp11 and another token."""

import pytest

from clients.tls_client import visit
from kms import P256_KEY, RSA_KEY
from processes import output_of, run
from services.custom_nginx import http, server
from services.overlap import assert_handshakes_overlap

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("libp11")]

SOFTHSM = "/usr/lib/softhsm/libsofthsm2.so"
CNF = "openssl_conf=a\n[a]\nengines=b\n[b]\npkcs11=c\n[c]\nPIN=1234\ninit=1\n"


def own_site(nginx, key_id=f"label_{P256_KEY}", name=P256_KEY):
    return server(nginx.port, f"engine:pkcs11:{key_id}", nginx.kms_key(name)[1])


@pytest.mark.parametrize(
    ("key_id", "name"), [(f"label_{RSA_KEY}", RSA_KEY), (f"pkcs11:object={P256_KEY}", P256_KEY)], ids=["label", "URI"]
)
def test_signatures_do_not_block(nginx, distant, contexts, key_id, name):
    nginx.serve(own_site(nginx, key_id, name))
    nginx.reload()
    assert_handshakes_overlap(distant, nginx.port, contexts, count=20)


def test_a_mistyped_label(nginx):
    nginx.configure(http(own_site(nginx, "label_typo")))
    assert 'no private key "typo"' in output_of(nginx.command("-t", check=False))


@pytest.mark.parametrize("way", ["openssl.cnf", "ssl_engine", "URI"])
def test_another_token_keeps_working(nginx, contexts, way):
    """The KMS has a key with the same label."""
    folder = nginx.directory / "softhsm"
    (folder / "tokens").mkdir(parents=True)
    (folder / "conf").write_text(f"directories.tokendir = {folder}/tokens\n")
    nginx.environment |= {"SOFTHSM2_CONF": str(folder / "conf"), "PKCS11_MODULE_PATH": SOFTHSM}
    key, certificate = nginx.file_key()
    for command in (
        ("--init-token", "--free", "--label=other", "--so-pin=1234"),
        ("--import", key, "--token=other", f"--label={P256_KEY}", "--id=01"),
    ):
        run("softhsm2-util", *command, "--pin=1234", env=nginx.environment)
    key_id = f"pkcs11:token=other;object={P256_KEY};pin-value=1234"
    main, sites = "user root; env SOFTHSM2_CONF;", ""
    if way == "openssl.cnf":
        (folder / "cnf").write_text(CNF)
        nginx.environment["OPENSSL_CONF"] = str(folder / "cnf")
        key_id = f"label_{P256_KEY}"
    elif way == "ssl_engine":
        main += "ssl_engine pkcs11;"
    else:
        sites = own_site(nginx)
    port = nginx.file_port if sites else nginx.port
    nginx.configure(main + http(server(port, f'"engine:pkcs11:{key_id}"', certificate), sites)).start()
    for _ in range(2):
        assert not [one.error for place in {port, nginx.port} for c in contexts if (one := visit(place, c)).error]
        nginx.reload()
