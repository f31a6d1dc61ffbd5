"""What the module needs and what it shows, as the linker has it."""

import re
from pathlib import Path

import pytest
from processes import run

pytestmark = pytest.mark.slow

INCLUDE = Path(__file__).resolve().parents[4] / "Include"
OWN_TARGETS = "Cryptoki KMSBackend KMSClient KMSTransport KMSSupport KMSModel OpenSSLCrypto PKCS11Module".split()


def lines_of(*command) -> list[str]:
    return run(*command).stdout.decode().splitlines()


@pytest.fixture
def module(binaries) -> Path:
    return binaries.module


def standard_functions() -> set[str]:
    """The functions of 2.40 and 3.0: the entries of CK_FUNCTION_LIST_3_0."""
    header = (INCLUDE / "pkcs11.h").read_text()
    body = re.search(r"struct CK_FUNCTION_LIST_3_0 \{(.*?)\};", header, re.DOTALL)[1]
    return set(re.findall(r"\bCK_(C_\w+) \1;", body))


def test_needs_no_swift_runtime(module, capsys):
    needed = [line.split()[0] for line in lines_of("ldd", module)]
    with capsys.disabled():
        print(f"\n    {module.stat().st_size / 1e6:.1f} MB; needs {' '.join(sorted(needed))} ", end="")
    assert len(needed) > 3
    unwanted = re.compile(r"swift|Foundation|dispatch|BlocksRuntime|not found", re.IGNORECASE)
    assert [line for line in lines_of("ldd", module) if unwanted.search(line)] == []


def test_only_kmsd_carries_icu(binaries):
    """One call of Foundation would make the others three times as large."""
    files = (binaries.module, binaries.kmsctl, binaries.kmsd)
    assert [file for file in files if b"icudt" in file.read_bytes()] == [binaries.kmsd]


@pytest.mark.parametrize("program", ["module", "kmsd", "kmsctl"])
def test_no_type_has_a_racy_metadata_cache(binaries, program):
    """See `strict` in Package.swift. The name of such a cache ends in MD or Md, that of a safe one in ML."""
    symbols = [line for line in lines_of("nm", getattr(binaries, program)) if re.search(r"KMS|Cryptoki|NIOCore", line)]
    assert [line for line in symbols if line.endswith("ML")]
    assert [line for line in symbols if line.endswith(("MD", "Md"))] == []


def test_exports_the_standard_and_nothing_else(module):
    symbols = [line.split() for line in lines_of("nm", "-D", "--defined-only", module)]
    functions = standard_functions()
    assert len(functions) == 92
    assert {symbol[-1] for symbol in symbols} == functions
    assert {symbol[-2] for symbol in symbols} == {"T"}


def test_finds_no_library_beside_itself(module):
    dynamic = "\n".join(lines_of("readelf", "-d", module))
    assert not re.search(r"\((RPATH|RUNPATH)\)", dynamic)


def test_stays_in_memory(module):
    """The Swift runtime cannot be unloaded."""
    assert any("NODELETE" in line for line in lines_of("readelf", "-d", module))


def test_has_no_lazy_global(module):
    """A global that is initialised at its first use can hang in a forked child: swift_once."""
    symbols = lines_of("nm", module)
    own = [line for line in symbols if any(f"{len(name)}{name}" in line for name in OWN_TARGETS)]
    assert len(own) > 100, "the module has been stripped"
    assert [line for line in own if "_WZ" in line] == []


# Of the oldest distributions that the binaries run on: RHEL 9 and Amazon Linux 2023.
NEWEST_VERSIONS = {"GLIBC": (2, 34), "GLIBCXX": (3, 4, 29)}


@pytest.mark.parametrize("name", ["module", "kmsd", "kmsctl"])
def test_needs_no_newer_system(binaries, name):
    needed = "\n".join(lines_of("objdump", "-p", getattr(binaries, name))).partition("Version References:")[2]
    found = re.findall(r" (GLIBC|GLIBCXX)_([0-9.]+)$", needed, re.MULTILINE)
    assert {kind for kind, _ in found} == NEWEST_VERSIONS.keys()
    versions = [(kind, tuple(map(int, version.split(".")))) for kind, version in found]
    assert [one for one in versions if one[1] > NEWEST_VERSIONS[one[0]]] == []


@pytest.mark.parametrize("name", ["module", "kmsctl"])
def test_is_not_linked_to_libcurl(binaries, name):
    """Only Debian's family gives libcurl's symbols a version. It is loaded when the program starts."""
    program = getattr(binaries, name)
    assert [line for line in lines_of("objdump", "-T", program) if re.search(r" curl_|CURL_OPENSSL", line)] == []
    assert [line for line in lines_of("readelf", "-d", program) if "NEEDED" in line and "curl" in line] == []


def test_keeps_an_environment_of_its_own(module):
    assert [line for line in lines_of("nm", "-D", module) if "environ" in line] == []
