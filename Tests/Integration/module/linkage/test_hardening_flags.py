"""Every binary that ships has the hardening of Sources/NginxModule/hardening.flags."""

import re
from pathlib import Path

import pytest

from processes import output_of, run

pytestmark = pytest.mark.slow

# Swift's runtime can bring its own references to the canary, so the test reads functions that this build compiles.
PROTECTED = {
    "module": ["name_lookup"],
    "kmsctl": ["name_lookup"],
    "kmsd": ["CNIOBoringSSL_SSL_do_handshake"],
    "provider": ["token_status_explain"],
    "make-provider": ["token_status_explain"],
    "nginx-module": ["ngx_kms_reload_check"],
}


@pytest.fixture(scope="module", params=PROTECTED)
def name(request) -> str:
    return request.param


@pytest.fixture(scope="module")
def binary(name, root, binaries, nginx_module, tmp_path_factory) -> Path:
    if name == "make-provider":
        path = tmp_path_factory.mktemp("provider") / "kms.so"
        run("make", "-C", root, "provider", f"PROVIDER={path}")
        return path
    others = {"provider": binaries.module.with_name("libkms_openssl.so"), "nginx-module": nginx_module}
    return others.get(name) or getattr(binaries, name)


def readelf(option: str, binary: Path) -> str:
    return output_of(run("readelf", "--wide", option, binary))


def test_full_relro(binary):
    dynamic = readelf("--dynamic", binary)
    assert "BIND_NOW" in dynamic and "TEXTREL" not in dynamic
    segment = re.search(r"GNU_RELRO +\S+ (\S+) \S+ \S+ (\S+)", readelf("--segments", binary))
    assert segment
    start, length = (int(number, 16) for number in segment.groups())
    writable = re.findall(r"\] (\S+) +\w+ +(\w+) \w+ (\w+) \w+ +WA", readelf("--sections", binary))
    constants = [row for row in writable if row[0].startswith((".got", ".rodata", ".data.rel.ro", ".init_array"))]
    assert ".got" in [row[0] for row in constants]
    for section, address, size in constants:
        assert start <= int(address, 16) <= start + length - int(size, 16), section


def test_nothing_is_both_writable_and_executable(binary):
    segments = readelf("--segments", binary)
    assert re.search(r"GNU_STACK .* RW ", segments) and " RWE " not in segments


def test_is_position_independent(binary):
    assert re.search(r"Type: +DYN", readelf("--file-header", binary))


def test_stack_canaries(name, binary):
    for function in PROTECTED[name]:
        assert "__stack_chk_fail" in output_of(run("objdump", f"--disassemble={function}", binary)), function
