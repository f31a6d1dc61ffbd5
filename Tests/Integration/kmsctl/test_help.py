"""The help leads to the everyday commands, and a wrong guess leads to the right one."""

import json
import re
import shlex

import pytest

from processes import output_of, run

GUESSES = {
    "adopt web1.kms": "kmsctl nginx adopt",
    "add site shop.example.com": "kmsctl site add",
    "certificates": "kmsctl site list",
    "certonly -d shop.example.com": "kmsctl site add",
    "certs": "kmsctl cert list",
    "check": "kmsctl status",
    "help renew": "kmsctl site renew",
    "import": "kmsctl key import",
    "key create www": "kmsctl key generate",
    "list keys": "kmsctl key list",
    "logs": "kmsctl audit",
    "nginx reload": "kmsctl nginx sync",
    "nginx undo": "kmsctl nginx adopt --undo",
    "renew --dry-run": "kmsctl site renew",
    "renew --help": "kmsctl site renew",
    "rollback": "kmsctl cert rollback",
    "setup": "kmsctl server add",
    "site delete shop.example.com": "kmsctl site remove",
    "site status": "kmsctl status",
    "sites": "kmsctl site list",
    "stauts": "kmsctl status",
    "validate": "kmsctl doctor",
    "--nginx -d shop.example.com": "kmsctl help nginx adopt",
    "site add shop.example.com --staging": "kmsctl site renew NAME --dry-run",
    "site renew --force-renewal": "kmsctl site renew NAME",
    "frobnicate": "kmsctl help all",
    "key frobnicate": "kmsctl help key",
}


@pytest.fixture
def ask(binaries):
    def ask(words: str, code: int = 0) -> str:
        result = run(binaries.kmsctl, *shlex.split(words), check=False)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    return ask


def commands_of(program) -> list[dict]:
    found = json.loads(run(program, "--experimental-dump-help").stdout)["command"]["subcommands"]
    return [command for command in found if command["commandName"] != "help"]


def test_each_everyday_command_has_a_valid_example_and_its_own_options_first(ask):
    screen = ask("--help")
    assert screen == ask("") == ask("help") == ask("-h")
    commands = re.findall(r"(?m)^  (\w+(?: \w+)?)  ", screen)
    assert 10 <= len(commands) <= 14 and "nginx adopt" in commands
    for command in commands:
        page = ask(f"help {command}")
        options = re.findall(r"(?m)^  (?:-\w, )?(--[\w-]+)", page.partition("\nOPTIONS:")[2])
        assert options[-8:-6] == ["--endpoint", "--ca-file"], command
        example = re.search(rf"(?m)^  kmsctl {command}\b(.*\\\n)*.*", page)[0]
        assert set(re.findall(r"--[\w-]+", example)) <= set(options), command


@pytest.mark.slow
def test_the_rest_is_one_step_away(ask, binaries):
    listed = ask("help all")
    for group in commands_of(binaries.kmsctl):
        for command in group.get("subcommands") or [{"commandName": ""}]:
            assert f"{group['commandName']} {command['commandName']} " in listed
    assert "KMSCTL_ENDPOINT" in ask("help environment")
    assert ask("version") == ask("--version")
    assert "rotate" in ask("site")


@pytest.mark.slow
@pytest.mark.parametrize("guess", GUESSES)
def test_a_guess(ask, guess):
    suggestions = re.findall("`(.+?)`", ask(guess, code=64))
    assert suggestions[0] == GUESSES[guess]
    for command in suggestions:
        if command.startswith("kmsctl ") and "help" not in command:
            ask(command.removeprefix("kmsctl") + " --help")


def test_the_commands_of_kmsd(ask, binaries):
    for command in commands_of(binaries.kmsd):
        assert f"`kmsd {command['commandName']}`" in ask(command["commandName"], code=64)


def test_an_unknown_command_shows_its_group(ask, binaries):
    assert "Its commands: add, list, remove." in ask("server revoke web1", code=64)
    result = run(binaries.kmsd, "start", check=False)
    assert result.returncode == 64 and "init, serve, backup" in output_of(result)


def test_doctor_names_the_first_step(ask):
    assert "`kmsctl nginx adopt`" in ask("doctor", code=2)


def test_an_unknown_command_in_json(ask):
    assert json.loads(ask("renew --json", code=64))["error"]["exit_code"] == 64
