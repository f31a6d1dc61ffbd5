"""The thread that does many calls at once (Sources/System/CTaskScheduler/task_thread.c), under the sanitizers."""

from pathlib import Path

import pytest

from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow

SOURCES = [Path(__file__).resolve().parents[4] / "Sources/System" / name for name in ("CTaskScheduler", "CForkSupport")]


# The thread sanitizer cannot follow a child of a process that changes stacks.
@pytest.mark.parametrize(
    "options", [["address,undefined"], ["address,undefined", "--early"], ["thread", "--alone"]], ids="".join
)
def test_tasks_and_forks(tmp_path, options):
    sanitizers, *words = options
    program = tmp_path / "tasks"
    files = [Path(__file__).with_name("tasks.c"), *(file for folder in SOURCES for file in folder.glob("*.c"))]
    flags = ["-std=gnu17", "-Wall", "-Wextra", "-Werror", "-g", "-O1", f"-fsanitize={sanitizers}"]
    run("cc", *flags, *(f"-I{folder}/include" for folder in SOURCES), "-o", program, *files, "-lpthread")
    # A child that may start no thread cannot look for leaks.
    environment = clean_environment(ASAN_OPTIONS="detect_leaks=0")
    result = run(program, *words, env=environment, check=False)
    assert (result.returncode, result.stdout) == (0, b"ok\n"), output_of(result)[-5000:]
