"""Where handshakes cannot pause, NGINX logs a warning and still serves."""

import pytest

from clients.tls_client import handshakes
from processes import run

pytestmark = pytest.mark.slow

WARNING = "kms_pause: signatures block the worker"


def test_openssl_without_async_jobs(nginx, contexts):
    """`use poll;` has the same effect, but Debian builds NGINX with epoll only."""
    library = nginx.directory / "no_jobs.so"
    run("cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-", input=b"int ASYNC_is_capable(void) { return 0; }")
    nginx.environment["LD_PRELOAD"] = str(library)
    nginx.serve(nginx.site())
    assert [one.error for one in handshakes(8, nginx.port, contexts)] == [None] * 8
    (line,) = (line for line in nginx.error_log().splitlines() if WARNING in line)
    assert "[warn]" in line
