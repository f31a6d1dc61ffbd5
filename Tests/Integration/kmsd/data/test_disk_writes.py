# SPDX-License-Identifier: Apache-2.0
"""At a low rate, kmsd flushes its journal for each signature, and commits many together."""

import re

import pytest

from kmsd_checks.audit_archives import make_signer, sign
from processes import Service, clean_environment, wait_until

pytestmark = pytest.mark.slow


def test_the_journal_is_flushed_before_the_commit(new_kms, tmp_path):
    kms, trace = new_kms(), tmp_path / "trace"
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('app')}")
    kid = make_signer(app)
    kms.settle()
    tracer = Service(["strace", "-f", "-y", "-e", "trace=fdatasync", "-p", kms.pid], clean_environment(), trace)
    tracer.start()
    try:
        wait_until(lambda: "attached" in trace.read_text(), "the tracer's start")

        def flushes(file: str) -> int:
            return len(re.findall(rf"fdatasync\(\d+<[^>]*{file}", trace.read_text()))

        def total() -> int:
            return flushes(r"audit\.journal") + flushes("sqlite-wal")

        for _ in range(20):
            before = total()
            sign(app, kid, 1)
            wait_until(lambda: total() > before, "the flush")  # noqa: B023
        assert flushes(r"audit\.journal") > flushes("sqlite-wal")
    finally:
        tracer.stop()
    assert kms.sql("SELECT count(*) FROM audit WHERE record LIKE '% signed with %'") == (20,)
