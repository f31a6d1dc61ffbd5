"""`make install` puts a working module, programs and samples where install.md says."""

import os
import re
from pathlib import Path

import pytest

from clients.pkcs11_tool import PKCS11Tool
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow


def test_install(root, binaries, module_env, kms, tmp_path):
    assert len({binaries.module.parent, binaries.kmsd.parent, binaries.kmsctl.parent}) == 1
    target = tmp_path / "target"
    place = (f"DESTDIR={target}", "PREFIX=/usr", f"BUILT={binaries.module.parent}")
    run("make", "install", *place, cwd=root, env=clean_environment())

    def installed(path: str) -> Path:
        found = target / path
        assert found.exists(), f"{path} was not installed"
        return found

    tool = PKCS11Tool(installed("usr/lib/kms-pkcs11/kms_pkcs11.so"), module_env)
    assert "Private Key Object" in output_of(tool("-O", "--login", "--pin", kms.api_key))
    for program in ("kmsd", "kmsctl"):
        assert "USAGE" in output_of(run(installed(f"usr/bin/{program}"), "--help"))
    for sample in ("kms-pkcs11.conf", "kmsd.conf", "openssl.cnf", "openssl-provider.cnf", "openssl-cloudhsm.cnf", "nginx/nginx.conf",
                   "nginx/keyval.conf",
                   "nginx/variable-certificates.conf", "nginx/nginx", "agent/agent-hosts.toml", "p11-kit/kms-pkcs11.module",
                   "systemd/nginx.service.d/kms-pkcs11.conf",
                   "doc/kmsd-openapi.yaml"):
        source = root / "docs" / sample[4:] if sample.startswith("doc/") else root / "pkcs11-conf" / sample
        text = source.read_text()
        assert installed(f"usr/share/kms-pkcs11/{sample}").read_text() == text
    # The installed manual has no folders, so only its links differ.
    for page in (root / "docs").rglob("*.md"):
        texts = (installed(f"usr/share/kms-pkcs11/doc/{page.name}").read_text(), page.read_text())
        assert len({re.sub(r"\]\([^)]*\)", "]", text) for text in texts}) == 1, page.name
    source = installed("usr/share/kms-pkcs11/nginx/module")
    run("diff", "--recursive", root / "Sources/NginxModule", source)
    assert os.access(source / "build", os.X_OK)
    assert {library.name for library in target.rglob("*.so")} == {"kms_pkcs11.so", "kms_openssl.so"}
    for agent in ("sdkms_agent.sh", "sdkms_get_ephemeral_tls_cert.py"):
        assert f"USAGE: {agent} [<options>] <key-value_store_name> <KMS_URL> " in output_of(run(installed(f"usr/bin/{agent}"), "--help"))
    assert "ExecStart=/usr/bin/kmsctl agent keyval " in installed("usr/share/kms-pkcs11/systemd/kms-agent-keyval.service").read_text()
    assert "ExecStart=/usr/bin/kmsd serve " in installed("usr/share/kms-pkcs11/systemd/kmsd.service").read_text()
    for page in ("man1/kmsctl.1", "man1/kmsctl-agent.1", "man8/kmsd.8"):
        text = installed(f"usr/share/man/{page}").read_text()
        assert text.startswith(".") and "/usr/share/kms" in text and "/usr/local/share" not in text
    for script in ("bash-completion/completions/kmsctl", "zsh/site-functions/_kmsctl", "fish/vendor_completions.d/kmsctl.fish"):
        assert "generate" in installed(f"usr/share/{script}").read_text()
    # Nothing that programs would read without being told.
    assert [path for path in (target / "etc").rglob("*") if not path.is_dir()] == []

    own = target / "etc/kms-pkcs11/api-key"
    own.write_text("the administrator's own")
    run("make", "uninstall", *place, cwd=root, env=clean_environment())
    assert [path for path in target.rglob("*") if not path.is_dir()] == [own]


def test_systemd_units_are_valid(root, tmp_path):
    """Where systemd is at hand: its own check of the units, with a program that exists."""
    units = []
    for unit in [*(root / "pkcs11-conf/systemd").glob("*.service"), *(root / "pkcs11-conf/systemd").glob("*.timer")]:
        units.append(tmp_path / unit.name)
        text = unit.read_text().replace("/usr/share/kms-pkcs11/cluster", str(root / "pkcs11-conf/cluster"))
        units[-1].write_text(text.replace("/usr/bin/kmsd", "/bin/true").replace("/usr/bin/kmsctl", "/bin/true"))
    assert len(units) >= 6
    if run("sh", "-c", "command -v systemd-analyze", check=False).returncode == 0:
        result = run("systemd-analyze", "verify", "--man=no", *units, check=False)
        assert (result.returncode, output_of(result)) == (0, "")
