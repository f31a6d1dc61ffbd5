"""A system that cannot build or run the project learns that first. Mocks report the other systems' versions."""

import re

import pytest

from processes import clean_environment, output_of, run


@pytest.fixture
def refusal(root, tmp_path):
    """`refusal(target, program, script)` runs make with a mock of one program, and returns its error."""

    def make(target, program, script):
        (tmp_path / program).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / program).chmod(0o755)
        environment = clean_environment()
        environment["PATH"] = f"{tmp_path}:{environment['PATH']}"
        result = run("make", target, cwd=root, env=environment, check=False)
        assert result.returncode == 2 and result.stdout == b""
        return output_of(result)

    return make


@pytest.mark.parametrize("target", ["demo", "test"])
@pytest.mark.parametrize(
    "program, script, cause",
    [
        ("uname", "echo Darwin", "needs Linux"),
        ("getconf", "exit 1", "another C library"),
        ("getconf", "echo glibc 2.28", "this system has glibc 2.28"),
        ("swift", "echo Swift version 6.0.3", "Swift 6.0.3 is too old"),
        ("swift", "echo libncurses.so.6 is missing; exit 127", "libncurses.so.6"),
    ],
    ids=["Mac", "musl", "old glibc", "old Swift", "broken Swift"],
)
def test_the_cause_and_one_container_command(refusal, target, program, script, cause):
    text = refusal(target, program, script)
    assert cause in text and len(re.findall(r"docker run .*install -y make .* demo CHECK=1", text)) == 1


def test_an_untested_swift_gets_one_line_and_no_format_check(root, tmp_path):
    swift = tmp_path / "swift"
    swift.write_text('#!/bin/sh\n[ "$1" = --version ] && echo "Swift version $VERSION"\n')
    swift.chmod(0o755)

    def make(target, version):
        return run("make", target, f"SWIFT={swift}", cwd=root, env=clean_environment(VERSION=version), check=False)

    assert output_of(make("swift", "6.3.2")) == "" and make("lint-swift", "6.3.2").returncode == 2
    assert output_of(make("swift", "6.4")) == "Swift 6.4 is untested. If the build fails, use Swift 6.3.\n"
    lint = make("lint-swift", "6.4")
    assert lint.returncode == 0 and "is not checked" in output_of(lint)


def test_an_unknown_build_system(root):
    result = run("make", "demo", "BUILD_SYSTEM=swift-build", cwd=root, env=clean_environment(), check=False)
    assert result.returncode == 2 and "native or swiftbuild" in output_of(result)


def test_old_python(refusal):
    assert "this is Python 3.10" in refusal("test", "python3", '[ "$1" = --version ] && echo Python 3.10')


def test_old_sqlite_is_not_reported_as_damage(binaries, tmp_path):
    mock = tmp_path / "sqlite.so"
    run("cc", "-shared", "-o", mock, "-xc", "-", input=b"int sqlite3_libversion_number(void) { return 3034001; }")
    environment = clean_environment(LD_PRELOAD=str(mock))
    result = run(binaries.kmsd, "init", "--data", tmp_path / "data", env=environment, check=False)
    assert result.returncode == 78 and "kmsd needs 3.37" in output_of(result)
    assert not (tmp_path / "data").exists()
