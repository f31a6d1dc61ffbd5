"""The files of pkcs11-conf that the documentation tells people to use, with the test's own places put in."""

import json
import os
import re
from pathlib import Path

from processes import run

SAMPLES = Path(__file__).resolve().parents[3] / "pkcs11-conf"


def for_this_user(configuration: str, directory: Path) -> str:
    """Without root, NGINX can neither change its workers' user nor write to /var/lib/nginx."""
    if os.geteuid() == 0:
        return configuration
    kinds = ("client_body", "fastcgi", "proxy", "scgi", "uwsgi")
    paths = "".join(f' {kind}_temp_path "{directory}";' for kind in kinds if f"{kind}_temp_path" not in configuration)
    return re.sub(r"\buser [\w -]+;", "", configuration).replace("http {", "http {" + paths)


def render(sample: str, target: Path, replacements: dict[str, str], mode: int = 0o600) -> Path:
    """Writes `target` from a sample. What is to be replaced must be there: a sample that changes fails loudly."""
    text = (SAMPLES / sample).read_text()
    for old, new in replacements.items():
        assert old in text, f"pkcs11-conf/{sample} has no {old!r}"
        text = text.replace(old, new)
    target.write_text(for_this_user(text, target.parent) if sample.startswith("nginx/") else text)
    target.chmod(mode)
    return target


def engines_directory() -> str:
    return re.search(r'"(.+)"', run("openssl", "version", "-e").stdout.decode())[1]


def render_openssl_cnf(target: Path, module: Path, pin: str) -> Path:
    return render(
        "openssl.cnf",
        target,
        {
            "/etc/ssl/openssl.cnf": os.environ.get("SYSTEM_OPENSSL_CONF", "/etc/ssl/openssl.cnf"),
            "/usr/lib/x86_64-linux-gnu/engines-3": engines_directory(),
            "/usr/lib/kms-pkcs11/kms_pkcs11.so": str(module),
            "PIN=file:/etc/kms-pkcs11/api-key": f"PIN={pin}",
        },
    )


def render_provider_cnf(target: Path, module: Path, pin: str | None) -> Path:
    """For OpenSSL's provider; without a PIN the line is left out."""
    folder = re.search(r'"(.+)"', run("openssl", "version", "-m").stdout.decode())[1]
    line = "pkcs11-module-token-pin="
    return render(
        "openssl-provider.cnf",
        target,
        {
            "/usr/lib/x86_64-linux-gnu/ossl-modules": folder,
            "/usr/lib/kms-pkcs11/kms_pkcs11.so": str(module),
            f"{line}file:/etc/kms-pkcs11/pin\n": f"{line}{pin}\n" if pin else "",
        },
    )


def unit_environment(endpoint: str, openssl_cnf: Path) -> dict[str, str]:
    """The environment of the published recipe: what the systemd drop-in gives to NGINX, and the address of the KMS."""
    text = (SAMPLES / "systemd/nginx.service.d/kms-pkcs11.conf").read_text()
    values = dict(re.findall(r'^Environment="(\w+)=(.*)"$', text, re.MULTILINE))
    assert values.keys() == {"OPENSSL_CONF"}
    return {"FORTANIX_API_ENDPOINT": endpoint, "OPENSSL_CONF": str(openssl_cnf)}


def render_configuration(target: Path, ca_file: Path, **values) -> Path:
    """The sample configuration, trusting `ca_file`; values (numbers or strings) replace its commented defaults."""
    sample = (SAMPLES / "kms-pkcs11.conf").read_text()
    replacements = {}
    for key, value in {"ca_certs_file": str(ca_file), **values}.items():
        line = re.search(rf"^#{key} = .*$", sample, re.MULTILINE)
        assert line, f"pkcs11-conf/kms-pkcs11.conf has no #{key}"
        replacements[line[0]] = f"{key} = {json.dumps(value)}"
    return render("kms-pkcs11.conf", target, replacements)


def make_engine_the_default(openssl_cnf: Path):
    """For every algorithm, as some guides advise."""
    text = openssl_cnf.read_text()
    assert text.count("\ninit=1\n") == 1
    openssl_cnf.write_text(text.replace("\ninit=1\n", "\ndefault_algorithms=ALL\ninit=1\n"))


# The openssl.cnf of Fortanix's published recipe.
FORTANIX_OPENSSL_CNF = """# PKCS11 engine config
openssl_conf=openssl_def
[openssl_def]
engines=engine_section
[req]
distinguished_name=req_distinguished_name
[req_distinguished_name]
# empty
[engine_section]
pkcs11=pkcs11_section
[pkcs11_section]
engine_id=pkcs11
dynamic_path=/usr/lib/engines/engine_pkcs11.so
MODULE_PATH=/opt/fortanix/pkcs11/fortanix_pkcs11.so
PIN=<API_KEY>
init=1
"""
