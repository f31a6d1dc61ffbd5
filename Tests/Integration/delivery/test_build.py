"""The manifest is true by itself, and only a safe build is installed."""

import json
import os
import re

import pytest

from processes import clean_environment, output_of, run

PRODUCTS = ("libkms_pkcs11.so", "libkms_openssl.so", "kmsctl", "kmsd")
TOOLCHAIN = {"Dispatch", "Foundation", "FoundationEssentials", "Glibc", "Synchronization", "Testing"}


def swift(*arguments, cwd):
    return run("swift", *arguments, cwd=cwd, env=dict(os.environ), timeout=3600).stdout


def install(root, built, tree, target="install"):
    return run("make", target, f"BUILT={built}", f"DESTDIR={tree}", cwd=root, env=clean_environment(), check=False)


@pytest.fixture
def built(binaries, tmp_path):
    for name in (*PRODUCTS, "about"):
        (tmp_path / name).symlink_to(binaries.kmsd.with_name(name))
    return tmp_path


@pytest.fixture
def clone(root, tmp_path):
    run("git", "clone", "--quiet", root, tmp_path / "kms-pkcs11")
    return tmp_path / "kms-pkcs11"


def test_the_manifest_names_every_import(root):
    files = [*root.glob("Sources/**/*.swift"), *root.glob("Tests/*Tests/**/*.swift")]
    imports = {name for file in files for name in re.findall(r"^(?:\w+ )?import (\w+)$", file.read_text(), re.M)}
    assert imports - set(re.findall(r'"(\w+)"', (root / "Package.swift").read_text())) == TOOLCHAIN


@pytest.mark.slow
@pytest.mark.parametrize("name", PRODUCTS)
def test_nothing_is_installed_if_a_product_is_no_release_build(root, binaries, built, name):
    (built / name).unlink()
    (built / name).write_bytes(binaries.kmsd.with_name(name).read_bytes().replace(b"kms_release_build", bytes(17)))
    result = install(root, built, built / "tree")
    assert result.returncode != 0 and f"{name} is not a release build" in output_of(result)
    assert not (built / "tree").exists()


@pytest.mark.parametrize("part", ["kms-pkcs11", "kmsctl", "kmsd", "kms-openssl-cloudhsm"])
def test_only_an_optimized_build_is_installed(root, binaries, tmp_path, part):
    """`make test` runs this with the quick build, and the shard with the release build."""
    build = binaries.kmsd.parent
    is_optimized = build.name == "release"
    result = install(root, build, tmp_path, f"install-{part}")
    assert (result.returncode == 0) == any(tmp_path.iterdir()) == is_optimized
    assert ("is not a release build" in output_of(result)) != is_optimized


@pytest.mark.slow
def test_without_apt_the_build_names_what_is_missing(root, tmp_path):
    for name in "bash dirname gcc g++ git ld.bfd readelf strip openssl pkg-config python3".split():
        (tmp_path / name).symlink_to(f"/usr/bin/{name}")
    env = {"PATH": str(tmp_path), "CPATH": str(tmp_path)}
    assert output_of(run(root / ".ci/packages", env=env)) == ""
    (tmp_path / "sqlite3.h").write_text("#error missing\n")
    run(root / ".ci/packages", "client", env=env)
    (tmp_path / "g++").unlink()
    result = run(root / ".ci/packages", env=env, check=False)
    assert result.returncode == 1 and re.findall(r"  the \w+ (\S+)", output_of(result)) == ["g++", "sqlite3.h"]


@pytest.mark.slow
def test_the_client_is_installed_without_kmsd(root, built):
    (built / "kmsd").unlink()
    assert "make install-client" in output_of(install(root, built, built / "tree"))
    assert not (built / "tree").exists()
    assert install(root, built, built / "tree", "install-client").returncode == 0
    assert {"kms_pkcs11.so", "kms_openssl.so", "kmsctl"} <= {file.name for file in (built / "tree").rglob("*")}


def test_the_manifest_fixes_the_version_of_every_package(root):
    manifest = (root / "Package.swift").read_text().lower()
    pins = json.loads((root / "Package.resolved").read_text())["pins"]
    loose = [
        pin["identity"]
        for pin in pins
        if not re.search(rf'[/"]{re.escape(pin["identity"])}", (exact: )?"{pin["state"]["version"]}"', manifest)
    ]
    assert len(pins) > 20 and loose == []


@pytest.mark.slow
def test_programs_and_sboms_have_the_same_version(root, binaries):
    version = output_of(run(root / ".ci/version")).strip()
    sboms = [json.loads(file.read_text()) for file in binaries.kmsd.with_name("about").glob("*/sbom.cdx.json")]
    found = [output_of(run(program, "--version")).split()[-1] for program in (binaries.kmsd, binaries.kmsctl)]
    found += [sbom["metadata"]["component"]["version"] for sbom in sboms]
    assert [text.partition("+")[0] for text in found] == [version] * 6


@pytest.mark.slow
@pytest.mark.parametrize("target", ["demo", "test", "deb", "client"])
def test_without_swift_make_names_both_ways(root, target):
    result = run("make", target, "SWIFT=no-swift", cwd=root, env=clean_environment(), check=False)
    assert result.returncode != 0 and "swift.org" in output_of(result) and "make container-release" in output_of(result)


@pytest.mark.slow
@pytest.mark.soak
@pytest.mark.timeout(0)
@pytest.mark.parametrize("system", ["native", "swiftbuild"])
def test_swift_build_and_swift_test(clone, tmp_path, system):
    choice = ("--build-system", system)
    swift("build", *choice, cwd=clone)
    products = swift("build", *choice, "--show-bin-path", cwd=clone).decode().strip()
    assert "is not a release build" in output_of(install(clone, products, tmp_path / "tree"))
    assert re.search(rb"Test run with \d{3,} tests.* passed", swift("test", *choice, cwd=clone))


@pytest.mark.slow
@pytest.mark.soak
@pytest.mark.timeout(0)
@pytest.mark.parametrize("product", ["kms_pkcs11", "Cryptoki"])
def test_another_package_depends_on_a_version(clone, tmp_path, product):
    run("git", "tag", "--force", "99.0.0", cwd=clone)
    package = tmp_path / "other"
    (package / "Sources/other").mkdir(parents=True)
    (package / "Sources/other/main.swift").write_text("import CPKCS11\nprint(C_Initialize(nil), C_Finalize(nil))")
    (package / "Package.swift").write_text(f"""// swift-tools-version: 6.3
import PackageDescription
let module = Target.Dependency.product(name: "{product}", package: "kms-pkcs11")
let package = Package(
    name: "other", dependencies: [.package(url: "file://{clone}", from: "99.0.0")],
    targets: [.executableTarget(name: "other", dependencies: [module])])
""")
    assert swift("run", cwd=package) == b"0 0\n"
