"""An NGINX that was configured with `--add-module` pauses handshakes, too."""

from pathlib import Path

import pytest

from services.nginx_source import build_nginx
from services.overlap import assert_handshakes_overlap

pytestmark = pytest.mark.slow


def test_signatures_overlap_before_and_after_a_reload(nginx, distant, contexts, root):
    program = build_nginx(static_module=root / "Sources/NginxModule")
    nginx.environment["PATH"] = f"{program.parent}:{nginx.environment['PATH']}"
    nginx.module = None
    nginx.serve(nginx.site())
    assert Path(f"/proc/{nginx.master()}/exe").samefile(program)
    assert_handshakes_overlap(distant, nginx.port, contexts)
    nginx.reload()
    assert_handshakes_overlap(distant, nginx.port, contexts)
