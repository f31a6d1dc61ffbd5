"""CRuntimeReset keeps a forked child from hanging at the first use of a type or global variable."""

from pathlib import Path

import pytest

from processes import output_of, run

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("skipped_handler", "result"), [(None, "released"), ("forget_thread_id", "deadlock")])
def test_threads_of_a_child_compete_for_a_lock_of_the_runtime(binaries, tmp_path, skipped_handler, result):
    program = tmp_path / "runtime_lock"
    run("cc", "-Wall", "-Werror", "-rdynamic", "-o", program, Path(__file__).with_name("runtime_lock.c"))
    offsets = {line.split()[-1]: line.split()[0] for line in output_of(run("nm", binaries.module)).splitlines()}
    skipped = offsets[skipped_handler] if skipped_handler else "0"
    assert output_of(run(program, binaries.module, offsets["swift_once"], skipped)).strip() == result
