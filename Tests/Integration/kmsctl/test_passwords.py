"""`kmsctl password`: for oneself, and for a user who has lost theirs."""

import pytest

pytestmark = pytest.mark.slow

OLD, NEW, NEXT = "the first password\n", "a second password\n", "one password more\n"


@pytest.fixture
def files(tmp_path):
    paths = [tmp_path / name for name in ("old", "new", "next")]
    for path, text in zip(paths, (OLD, NEW, NEXT), strict=True):
        path.write_text(text)
        path.chmod(0o600)
    return paths


@pytest.fixture
def member(admin, name, files):
    """The email of a user of this test's own."""
    email = f"{name.lower()}@example.org"
    admin.done("user", "create", email, "--password-file", files[0])
    yield email
    admin("user", "delete", email, "--yes")


def login(kmsctl, email, file, session):
    return kmsctl("login", "--user", email, "--password-file", file, KMSCTL_SESSION=session).code


def test_own_password(admin, member, files, tmp_path):
    old, new, _ = files
    mine, other = tmp_path / "mine", tmp_path / "other"
    assert login(admin, member, old, mine) == login(admin, member, old, other) == 0
    change = ("password", "--current-password-file")
    wrong = admin(*change, new, "--password-file", new, KMSCTL_SESSION=mine)
    assert wrong.code == 4 and "does not accept the current password" in wrong.err
    done = admin.done(*change, old, "--password-file", "-", input=NEW.encode(), KMSCTL_SESSION=mine)
    assert done.out == f"The password of {member} was changed.\n"
    # This session goes on, the other one has ended.
    assert admin("user", "list", KMSCTL_SESSION=mine).code == 0
    assert admin("user", "list", KMSCTL_SESSION=other).code == 4
    assert (login(admin, member, old, other), login(admin, member, new, other)) == (4, 0)


def test_reset_by_an_administrator(admin, member, files, tmp_path):
    old, new, _ = files
    session = tmp_path / "theirs"
    assert login(admin, member, old, session) == 0
    result = admin.done("password", "--user", member.upper(), "--password-file", new, "--json").json
    assert result == {"user": member, "changed": True}
    assert admin("user", "list", KMSCTL_SESSION=session).code == 4
    assert (login(admin, member, old, session), login(admin, member, new, session)) == (4, 0)
    refused = admin("password", "--user", "admin@localhost", "--password-file", new, KMSCTL_SESSION=session)
    assert refused.code in (1, 5), refused.all


def test_mistakes(admin, kmsctl, files, tmp_path):
    old, new, _ = files
    assert kmsctl("password", "--user", "a@example.org", "--current-password-file", old).code == 64
    assert kmsctl("password", "--password-file", "-", "--current-password-file", "-").code == 64
    nobody = kmsctl("password", "--password-file", new, KMSCTL_SESSION=tmp_path / "none")
    assert nobody.code == 4 and "kmsctl login" in nobody.err
    assert admin("password", "--user", "no-such@example.org", "--password-file", new).code == 5
    short = tmp_path / "short"
    short.write_text("short")
    short.chmod(0o600)
    assert admin("password", "--password-file", short, KMSCTL_PASSWORD=OLD.strip()).code == 1
