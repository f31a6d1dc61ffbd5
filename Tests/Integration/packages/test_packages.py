"""What the checkers of Debian and rpm say about the packages, and that they can be made again."""

import hashlib

import pytest

from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.soak]


def test_lintian(pack):
    result = run("lintian", "--fail-on", "error", *pack("deb").glob("*.deb"), check=False, timeout=300)
    assert result.returncode == 0, output_of(result)


def test_rpmlint(pack, root):
    rules = root / "pkcs11-conf/packaging/rpm/rpmlint.toml"
    result = run("rpmlint", "--config", rules, *pack("rpm").glob("*.rpm"), check=False, timeout=300)
    assert "0 errors" in output_of(result), output_of(result)


@pytest.mark.parametrize("kind", ["deb", "rpm", "tarball"])
def test_the_same_programs_give_the_same_packages(pack, kind):
    first, second = (
        {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in pack(kind).iterdir()} for _ in range(2)
    )
    assert first and first == second
