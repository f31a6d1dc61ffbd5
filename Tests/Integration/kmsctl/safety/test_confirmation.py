"""A command that deletes, revokes or interrupts something first needs a yes."""

import pytest

from clients.terminal import Terminal
from processes import clean_environment

pytestmark = pytest.mark.kmsd_only("its users have passwords")

# `group delete` and `plugin delete` have the code of `app delete`.
COMMANDS = [
    "key delete {key}",
    "key revoke {key}",
    "key disable {key}",
    "key rotate {key}",
    "site remove {key}",
    "site rotate {key} --compromised --csr {folder}/csr --state {folder}",
    "app delete {group}",
    "user delete {group}@localhost",
    "server remove {group}",
    "renewer remove --group {group} --state {folder}",
]


@pytest.fixture
def answer(admin):
    """Types a line at the question, and returns the output after it."""

    def answer(line: str, *arguments, code: int) -> str:
        terminal = Terminal([admin.binary, *arguments], clean_environment(**admin.environment))
        terminal.until("? [y/N] ")
        terminal.type(line)
        return terminal.finish(code)

    return answer


@pytest.fixture(params=COMMANDS)
def command(request, kms, group, tmp_path) -> list[str]:
    """The arguments of a command whose object exists."""
    noun = request.param.split()[0]
    if noun in ("key", "site"):
        group.add_site("www", renewal="manual")
    elif noun in ("app", "server"):
        group.add_app(group.name, "SIGN", app_type="kms-server")
    elif noun == "user":
        kms.ask("POST", "/sys/v1/users", {"user_email": f"{group.name}@localhost", "user_password": kms.password})
    else:
        group.add_renewer()
    return request.param.format(key=group.own("www"), group=group.name, folder=tmp_path).split()


def test_enter_changes_nothing(answer, last_change, command):
    before = last_change()
    assert "nothing was" in answer("", *command, code=1)
    assert last_change() == before


@pytest.mark.slow
def test_y_makes_the_change(answer, last_change, command):
    before = last_change()
    # The rotation waits for its certificate.
    answer("y", *command, code=3 if "--compromised" in command else 0)
    assert last_change() != before


def test_only_a_yes_on_a_terminal_agrees(answer, refused, group, last_change):
    command, before, end_of_file = ("group", "delete", group.name), last_change(), "\x04"
    assert refused("Use --yes", *command, input=b"y\n").code == 64
    for line in ("yesterday", end_of_file):
        assert "nothing was deleted" in answer(line, *command, code=1)
    assert "Deleted group" in answer("y", *command, code=0)
    assert last_change() != before


def test_a_revocation_takes_no_yes_from_a_pipe(refused, group):
    refused("Use --yes", "key", "revoke", group.add_key("www"), input=b"y\n")


def test_enter_revokes_no_certificate(group, answer, absent_ca):
    assert "nothing was revoked" in answer("", "cert", "revoke", group.add_site("www"), *absent_ca, code=1)


def test_enter_does_not_change_nginx(answer, adopted_nginx):
    """`nginx adopt` and `nginx delete-key-files` ask with the same code."""
    file = adopted_nginx.parent / "kms/www.pem"
    file.write_text("")
    assert "nothing was changed" in answer("", "nginx", "remove", "www.test", "--nginx-conf", adopted_nginx, code=1)
    assert file.exists()
