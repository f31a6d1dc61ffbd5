"""Provider, engine and NGINX module refuse another major version of OpenSSL than they are built for."""

from pathlib import Path

import pytest

from clients.openssl_program import make_key, public_key
from kms import P256_KEY
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow


def assert_refused(site, words: str, *command, env):
    result = run(*command, "-in", site.reference(P256_KEY), "-pubout", env=env, check=False)
    assert result.returncode == 1 and words in output_of(result), output_of(result)
    assert "make provider OPENSSL_PREFIX=" in output_of(result) and not result.stdout


def test_provider_for_version_3_in_openssl4(site, openssl4):
    words = "is built for OpenSSL 3, but this program uses OpenSSL 4"
    assert_refused(site, words, openssl4.prefix / "bin/openssl", "pkey", env=site.provider)


def test_provider_and_engine_for_openssl4_in_version_3(site, openssl4):
    site.use(openssl4.provider)
    words = "is built for OpenSSL 4, but this program uses OpenSSL 3"
    assert_refused(site, words, "openssl", "pkey", env=site.provider)
    words = "is built for OpenSSL 4 without engines"
    assert_refused(site, words, "openssl", "pkey", "-engine", "cloudhsm", env=site.engine)


@pytest.mark.parametrize("openssl", ["openssl4"], indirect=True)
def test_the_modules_own_openssl_is_no_mismatch(site):
    """The module brings OpenSSL 3 into the process, which reads the same openssl.cnf."""
    environment = site.provider
    path = Path(environment["OPENSSL_CONF"])
    path.write_text(f"config_diagnostics = 1\n{path.read_text()}")
    result = run("openssl", "pkey", "-in", f"kms:{P256_KEY}", "-pubout", env=environment)
    assert output_of(result) == site.kms.public_key_pem(P256_KEY)


def test_engine_in_version_1(site, tmp_path):
    host = tmp_path / "host"
    run("cc", "-Wall", "-Wextra", "-Werror", "-rdynamic", "-o", host, Path(__file__).with_name("old_engine_host.c"))
    result = run(host, site.library, check=False)
    assert result.returncode == 1 and "built for OpenSSL 3, but this program uses OpenSSL 1" in output_of(result)


def test_nginx_module_for_openssl4(root, openssl4, tmp_path):
    prefix = openssl4.prefix
    environment = clean_environment(CFLAGS=f"-I{prefix}/include", LDFLAGS=f"-L{prefix}/lib -Wl,-rpath,{prefix}/lib")
    # The headers that `make nginx-module` has unpacked, unless nginx-dev is installed.
    (tmp_path / "nginx-dev").symlink_to(root / ".build/nginx/nginx-dev")
    module = run(root / "Sources/NginxModule/build", tmp_path, env=environment, timeout=300).stdout.decode().strip()
    (tmp_path / "nginx.conf").write_text(f"load_module {module};\npid {tmp_path}/pid;\nevents {{}}\n")
    result = run("nginx", "-t", "-e", "stderr", "-c", tmp_path / "nginx.conf", check=False)
    assert result.returncode == 1, output_of(result)
    assert "the module is built for OpenSSL 4, but NGINX uses OpenSSL 3" in output_of(result)


def test_build_without_openssl(root, tmp_path):
    result = run("make", "-C", root, "provider", f"OPENSSL_PREFIX={tmp_path}", check=False)
    assert result.returncode != 0 and "must have include/openssl/core.h" in output_of(result)


@pytest.mark.parametrize("openssl", ["openssl4"], indirect=True)
@pytest.mark.parametrize("kind", ["ed25519", "ed448"])
def test_eddsa_in_cms_without_attributes(site, authority, tmp_path, kind):
    """OpenSSL 3 cannot do this with any key. EdDSA is deterministic, so a key file gives the same message."""
    private, name = make_key(tmp_path / "private.pem", "-algorithm", kind), site.directory.name
    site.kms.run_kmsctl("key", "import", name, "--file", private, "--group", site.kms.group)
    environment = site.provider
    path = Path(environment["OPENSSL_CONF"])
    preference = "[openssl_init]\nalg_section = algorithms\n[algorithms]\ndefault_properties = ?provider=kms\n"
    path.write_text(path.read_text() + preference)
    certificate = authority.issue(public_key(private), name)
    command = ["openssl", "cms", "-sign", "-noattr", "-outform", "DER", "-in", path, "-signer", certificate, "-inkey"]
    assert run(*command, site.reference(name), env=environment).stdout == run(*command, private).stdout
