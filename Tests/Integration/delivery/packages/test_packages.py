"""What the checkers of Debian and rpm say about the packages, and that they can be made again."""

import hashlib

import pytest

from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.soak]


def field(package, name: str) -> str:
    return run("dpkg-deb", "--field", package, name).stdout.decode().strip()


def test_lintian(debs, module_package):
    packages = (*debs("bookworm").iterdir(), module_package("trixie"))
    result = run("lintian", "--fail-on", "error", *packages, check=False, timeout=300)
    assert result.returncode == 0, output_of(result)


def test_the_nginx_module_of_debian_13_upgrades_that_of_12(module_package):
    """Even if it is of an older commit."""
    old, new = module_package("bookworm", later=60), module_package("trixie")
    assert "nginx-abi-1.22.1-" in field(old, "Depends") and "nginx-abi-1.26.3-" in field(new, "Depends")
    assert "_1.22.1." in old.name and "_1.26.3." in new.name
    run("dpkg", "--compare-versions", field(old, "Version"), "lt", field(new, "Version"))


def test_the_nginx_module_needs_the_provider_and_no_other_package_needs_nginx(debs):
    folder = debs("bookworm")
    (module,) = folder.glob("libnginx-mod-kms-pause_*.deb")
    assert "kms-openssl-cloudhsm" in field(module, "Depends").split(", ")
    others = list(folder.glob("kms*.deb"))
    assert len(others) == 4
    for package in others:
        assert "nginx" not in field(package, "Depends") + field(package, "Recommends"), package.name
        assert b"ngx_kms_pause_module.so" not in run("dpkg-deb", "--contents", package).stdout


@pytest.mark.parametrize(
    ("kind", "lister", "count"),
    [("deb", "dpkg-deb -c", 4), ("nginx-deb", "dpkg-deb -c", 1), ("rpm", "rpm -qlp", 4), ("tarball", "tar -tf", 4)],
)
def test_notices_sbom_and_checksums(pack, root, kind, lister, count):
    folder = pack(kind)
    files = list(folder.iterdir())
    listing = "".join(output_of(run(*lister.split(), file)) for file in files)
    assert listing.count("/libraries.txt") == listing.count("/sbom.cdx.json\n") == count
    run(root / "pkcs11-conf/packaging/checksums", folder)
    assert output_of(run("sha256sum", "--check", "SHA256SUMS", cwd=folder)).count(": OK") == len(files)


def test_rpmlint(pack, root):
    rules = root / "pkcs11-conf/packaging/rpm/rpmlint.toml"
    result = run("rpmlint", "--config", rules, *pack("rpm").glob("*.rpm"), check=False, timeout=300)
    assert "0 errors" in output_of(result), output_of(result)


@pytest.mark.parametrize("kind", ["deb", "nginx-deb", "rpm", "tarball"])
def test_the_same_programs_give_the_same_packages(pack, kind):
    first, second = (
        {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in pack(kind).iterdir()} for _ in range(2)
    )
    assert first and first == second
