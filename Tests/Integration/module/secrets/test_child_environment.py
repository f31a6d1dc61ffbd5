"""The variables that kmsctl passes to other programs. Scripts take their place, and record them."""

import pytest

from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow

CLOUDS = {"AWS_SECRET_ACCESS_KEY", "AZURE_CLIENT_SECRET", "GOOGLE_APPLICATION_CREDENTIALS"}
ADMINISTRATOR = {"KMSCTL_PASSWORD", "KMSCTL_CODE", "KMSD_MASTER_KEY", "KMSD_PASSPHRASE"}
COMMON = {"LEGO_CA_CERTIFICATES", "no_proxy"}
ALL = CLOUDS | ADMINISTRATOR | COMMON | {"CF_DNS_API_TOKEN", "VAULT_TOKEN", "FORTANIX_API_KEY", "SITE_KEY"}


@pytest.fixture
def inherited(kms, tmp_path):
    def inherited(program: str, *arguments) -> set[str]:
        script, record = tmp_path / program, tmp_path / "environment"
        script.write_text(f"#!/bin/sh\nenv >{record}\nexit 1\n")
        script.chmod(0o755)
        env = dict.fromkeys(ALL, "value") | {"FORTANIX_API_KEY": "env:SITE_KEY", "SITE_KEY": kms.api_key}
        env |= {"PATH": f"{tmp_path}:{clean_environment()['PATH']}", "KMSCTL_SESSION": str(tmp_path / "none.json")}
        result = kms.run_kmsctl(*arguments, check=False, **env)
        assert record.exists(), output_of(result)
        return {line.partition("=")[0] for line in record.read_text().splitlines()} & ALL

    return inherited


@pytest.mark.parametrize(
    "options, needed",
    [
        ("--http", set()),
        ("--dns cloudflare", {"CF_DNS_API_TOKEN"}),
        ("--dns=route53", {"CF_DNS_API_TOKEN", "AWS_SECRET_ACCESS_KEY"}),
        ("--dns azure", {"CF_DNS_API_TOKEN", "AZURE_CLIENT_SECRET"}),
        ("--dns gcloud", {"CF_DNS_API_TOKEN", "GOOGLE_APPLICATION_CREDENTIALS"}),
        ("--dns exec", {"CF_DNS_API_TOKEN", "VAULT_TOKEN"} | CLOUDS),
    ],
)
def test_lego(kms, inherited, tmp_path, options, needed):
    kms.run_kmsctl("key", "generate", tmp_path.name, "--type", "ec", "--group", kms.group)
    renew = ["cert", "renew", tmp_path.name, "--domain", "www.example.com", "--state", tmp_path / "state"]
    assert inherited("lego", *renew, "--", "--server", "https://127.0.0.1:1/dir", *options.split()) == COMMON | needed


def test_the_configuration_test_keeps_what_the_module_can_read(kms, inherited, tmp_path):
    key, certificate = tmp_path / "key.pem", tmp_path / "certificate.pem"
    run("openssl", "req", "-x509", "-noenc", "-subj", "/CN=www.example.com", "-keyout", key, "-out", certificate)
    kms.run_kmsctl("key", "import", "www", "--file", key, "--group", kms.group)
    deploy = ["agent", "deploy", "www", "--chain-file", certificate]
    assert inherited("nginx", *deploy, "--output", tmp_path / "site.pem") == ALL - ADMINISTRATOR


def test_doctor_asks_for_the_version_without_credentials(inherited, tmp_path):
    (tmp_path / "nginx.conf").write_text("ssl_engine kms;")
    assert inherited("nginx", "doctor", "--nginx-conf", tmp_path / "nginx.conf") == {"no_proxy"}
