"""Everything that a binary links has a notice and an SBOM entry."""

import json
import re
import sys

import pytest

from processes import output_of, run

pytestmark = pytest.mark.slow

BINARIES = {
    "kms-pkcs11": "libkms_pkcs11.so",
    "kmsctl": "kmsctl",
    "kmsd": "kmsd",
    "kms-openssl-cloudhsm": "libkms_openssl.so",
}
# Evidence that does not come from the linker's map.
SYMBOLS = {
    "BoringSSL": "CNIOBoringSSL_SSL_new",
    "GRDB.swift": " $s4GRDB",
    "ICU": "_ZN3icu",
    "Swift runtime and Foundation": "swift_retain",
    "llhttp": "llhttp_execute",
    "qrcodegen": "qrcodegen_encode",
    "swift-argument-parser": " $s14ArgumentParser",
    "toml++": "_ZN4toml",
}
# The C targets of dependencies that were checked for other projects' code. See `vendored` in components.py.
REVIEWED = r"CTOML|CSystem|_AtomicsShims|CNIO(Atomics|BoringSSL(Shims)?|Darwin|\w+BSD|LLHTTP|Linux|Posix|WASI|Windows)"


@pytest.fixture(params=BINARIES)
def about(request, binaries):
    return binaries.kmsd.with_name("about") / request.param


def test_nothing_is_missing(about, binaries, root):
    binary = binaries.kmsd.with_name(BINARIES[about.name]).resolve()
    notices = (about / "libraries.txt").read_text()
    entries = {one["name"]: one for one in json.loads((about / "sbom.cdx.json").read_text())["components"]}
    assert "NOASSERTION" not in notices and "libcrypto.so.3" in entries
    assert ("libhogweed.so.6" in entries) == (about.name == "kmsd")
    for name, entry in entries.items():
        if ".so" not in name:
            assert f"{name} {entry['version']}: {entry['licenses'][0]['expression']}\n" in notices
            assert "Copyright" in notices.split(f"==> {name} <==")[1].split("\n==> ")[0]
    symbols = run("nm", "--defined-only", binary).stdout.decode()
    assert {name for name, symbol in SYMBOLS.items() if symbol in symbols} <= entries.keys()
    link_map = (root / f".build/linked/{binary.name}.map").read_text()
    # The native build system has a folder for each target, and Swift Build has one object file.
    targets = set(re.findall(r"\nLOAD .*/(\w+)\.build/.*\.c\w*\.o", link_map))
    merged = [file.stem for file in binary.parent.glob("*.o") if f"LOAD {file}" in link_map]
    targets |= {name for name in merged if not binary.with_name(f"{name}.swiftmodule").exists()}
    own = {folder.name for folder in root.glob("Sources/*/*")} | {"NginxModule"}
    assert targets and all(re.fullmatch(REVIEWED, name) for name in targets - own)


def test_an_unknown_library_is_noticed(root, tmp_path):
    script = """echo 'int main(void) { return 0; }' | cc -xc -c - -o new.o && ar rc libnew.a new.o &&
        cc -o program $PWD/libnew.a -Wl,-Map=map"""
    run("sh", "-c", script, cwd=tmp_path)
    result = run(
        sys.executable, "-B", root / ".ci/sbom/write.py", tmp_path, "1", tmp_path / "program", tmp_path / "map"
    )
    assert "links libnew.a" in output_of(result) and "NOASSERTION" in (tmp_path / "libraries.txt").read_text()


def test_the_cyclonedx_validator_accepts_it(about):
    from cyclonedx.schema import SchemaVersion
    from cyclonedx.validation.json import JsonStrictValidator

    validator, text = JsonStrictValidator(SchemaVersion.V1_5), (about / "sbom.cdx.json").read_text()
    assert validator.validate_str(text) is None
    assert validator.validate_str(text.replace('"library"', '"other"')) is not None
