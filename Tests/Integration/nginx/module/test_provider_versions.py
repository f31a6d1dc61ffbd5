"""The NGINX module and the provider are built apart, so their versions can differ."""

import pytest

from processes import output_of, run

pytestmark = pytest.mark.slow


def build(root, library, source: bytes, *flags: str):
    sources = root / "Sources/Provider/OpenSSLProvider"
    library.unlink()
    command = ["cc", "-fPIC", "-shared", "-Wl,-z,nodelete,-Bsymbolic", f"-I{sources}/include", *flags, "-o", library]
    run(*command, *sources.rglob("*.c"), "-x", "c", "-", "-lcrypto", input=source, timeout=300)


def test_a_provider_without_the_interfaces_of_0_5_0_is_refused(nginx, root):
    no_interface = b"int __wrap_OSSL_PARAM_set_octet_ptr(void) { return 1; }"
    build(root, nginx.provider, no_interface, "-Wl,--wrap=OSSL_PARAM_set_octet_ptr")
    result = nginx.configure("").command("-t", check=False)
    assert result.returncode == 1 and "older than version 0.5.0" in output_of(result)
