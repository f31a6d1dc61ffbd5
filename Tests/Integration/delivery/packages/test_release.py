# SPDX-License-Identifier: Apache-2.0
"""`make release` and `make container-release`, and a bare server that installs from the signed repository."""

import os
import shutil
from pathlib import Path

import pytest

from container_host import ContainerHost
from pages import ROOT, code_block
from processes import output_of, run
from services.bare_server import RELEASE_KEY, add_release, bare_server, offline

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(3600)]

PARTS = ("kms-pkcs11", "kmsctl", "kmsd", "kms-openssl-cloudhsm")
VERSION = output_of(run(ROOT / ".ci/version")).strip()


def assert_complete_and_signed(folder: Path, gnupg):
    run("gpg", "--verify", "SHA256SUMS.asc", "SHA256SUMS", cwd=folder, env=gnupg)
    checked = [
        line.removesuffix(": OK") for line in output_of(run("sha256sum", "-c", "SHA256SUMS", cwd=folder)).splitlines()
    ]
    assert all(VERSION in name for name in checked)
    expected = [f"{part}-{VERSION}.cdx.json" for part in PARTS] + ["kms-pkcs11-*.tar.gz", "*/meta-kms-nginx_*.deb"]
    expected += [f"common/{part}_*.deb" for part in PARTS] + [f"{part}-{VERSION}*.rpm" for part in PARTS]
    expected += [f"{suite}/libnginx-mod-kms-pause_*.deb" for suite in ("bookworm", "trixie")]
    for pattern in expected:
        (file,) = folder.glob(pattern)
        assert str(file.relative_to(folder)) in checked


def test_it_has_every_file(release, gnupg):
    assert_complete_and_signed(release, gnupg)


def test_a_wrong_key_and_a_changed_tree_are_refused_before_the_build(gnupg, tmp_path):
    run("git", "clone", "--quiet", ROOT, tmp_path)
    for target in ("release", "container-release"):
        result = run("make", target, "GPG_KEY=nobody@example.com", cwd=tmp_path, env=gnupg, check=False)
        assert result.returncode != 0 and "gpg --list-secret-keys" in output_of(result)
    (tmp_path / "README.md").write_text("")
    assert "Commit or stash" in output_of(run("make", "release", cwd=tmp_path, env=gnupg, check=False))
    assert not (tmp_path / ".build").exists()


@pytest.mark.parametrize("suite", ["bookworm", "trixie"])
def test_a_bare_server_installs_it_and_refuses_changes(release, suite, tmp_path):
    update, install = offline(code_block("install.md", "signed-by")).strip().splitlines()[-2:]
    with bare_server(suite, tmp_path / "machine") as server:

        def refusal(command: str) -> str:
            return server.shell(f"if {command} 2>&1; then exit 1; fi")

        add_release(server, release)

        index = f"/srv/kms-packages/{suite}/InRelease"
        server.shell(f"cp {index} index; sed -i 's/^Date: .../Date: Day/' {index}")
        assert "is not signed" in refusal(update)
        assert "Conflicting distribution" not in server.shell(f"cp index {index}; {update} 2>&1")

        package = "/srv/kms-packages/common/kmsctl_*.deb"
        server.shell(f"cp {package} package; printf changed | dd of=$(ls {package}) bs=1 seek=99999 conv=notrunc")
        assert "Hash Sum mismatch" in refusal(install)
        server.shell(f"cp package {package}; {install}; apt-get install kmsd; nginx -t")
        assert server.shell("kmsctl --version").startswith(VERSION)
        assert "ngx_kms_pause_module" in server.shell("nginx -T")


def test_a_container_builds_it_without_swift_on_the_host(gnupg, tmp_path):
    """The base images are substitutes, which are made from this machine's toolchain and Debian's packages."""
    store = run(Path(__file__).with_name("make-build-images"), env=dict(os.environ), timeout=1800).stdout
    # The build needs this machine's network, so the host's namespaces are not entered.
    host = ContainerHost(tmp_path / "containers", Path(store.decode().strip()))
    run("git", "clone", "--quiet", ROOT, tmp_path / "clone")
    environment = host.environment | {"GNUPGHOME": gnupg["GNUPGHOME"], "PATH": "/usr/sbin:/usr/bin"}
    assert not shutil.which("swift", path=environment["PATH"])
    try:
        run(
            "make", "container-release", f"GPG_KEY={RELEASE_KEY}", cwd=tmp_path / "clone", env=environment, timeout=3300
        )
    finally:
        shutil.rmtree(tmp_path / "containers/storage", ignore_errors=True)
    assert_complete_and_signed(tmp_path / "clone/.build/dist", gnupg)
