"""A strict mock of the command line and the files of lego 5, which Debian lacks. A real lego 4 talks to the CA.

The rules were compared with lego 5.3.1 and 5.10.3. Only the announcement of a wait has lego 5's wording.
Usage: lego5.py LEGO4 VERSION ARGUMENT...
"""

import argparse
import json
import os
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from pathlib import Path

LEGO4, VERSION, *ARGUMENTS = sys.argv[1:]
ACCOUNT = ["--path", "--server", "--email", "--key-type", "--eab.kid", "--eab.hmac"]
ORDER = [
    "--http.address",
    "--http.webroot",
    "--cert.timeout",
    "--preferred-chain",
    "--always-deactivate-authorizations",
]
# The responses after which lego 5 sleeps, in the words of lego 4.
REFUSAL = re.compile(r"(?:acme: error: )?(?P<status>429|503) :: ?(?P<method>[A-Z]+) :: (?P<url>\S+) :: .*")


def parse() -> dict:
    def command(parent, name, values, switches):
        parser = parent.add_parser(name, allow_abbrev=False, help=name)
        for option in values + switches:
            parser.add_argument(option, action="store_true" if option in switches else "store")

    root = argparse.ArgumentParser(allow_abbrev=False)
    root.add_argument("--version", action="version", version=f"lego version {VERSION} linux/amd64")
    commands = root.add_subparsers(dest="command", required=True)
    command(commands, "run", [*ACCOUNT, "--csr", "--cert.name", "--dns", *ORDER], ["--accept-tos", "--http", "--eab"])
    command(commands, "migrate", ["--path"], ["--account-only"])
    accounts = commands.add_parser("accounts").add_subparsers(dest="action", required=True)
    command(accounts, "register", ACCOUNT, ["--accept-tos", "--eab"])
    command(accounts, "keyrollover", [*ACCOUNT, "--private-key"], ["--eab"])
    certificates = commands.add_parser("certificates").add_subparsers(required=True)
    command(certificates, "revoke", [*ACCOUNT, "--cert.name", "--reason"], ["--keep", "--eab"])
    return vars(root.parse_args([word for word in ARGUMENTS if word != "--eab=false"]))


def confirm(question: str) -> bool:
    print(f"{question} Y/n", flush=True)
    answer = sys.stdin.readline() or sys.exit("Could not read from the console")
    return answer.strip().upper() in ("", "Y")


def migrate(path: Path):
    for key in list(path.glob("accounts/**/keys/*.key")):
        key.rename(key.parent.parent / key.name)
        key.parent.rmdir()
    for file in path.glob("accounts/**/account.json"):
        account = json.loads(file.read_text())
        if "uri" in (old := account.get("registration") or {}):
            file.write_text(json.dumps(account | {"registration": old["body"] | {"accountURL": old["uri"]}}))


def undo_migration(path: Path):
    for key in list(path.glob("accounts/*/*/*.key")):
        (key.parent / "keys").mkdir()
        key.rename(key.parent / "keys" / key.name)
        file = key.with_name("account.json")
        account = json.loads(file.read_text())
        if "accountURL" in (new := account.get("registration") or {}):
            file.write_text(json.dumps(account | {"registration": {"body": new, "uri": new["accountURL"]}}))


def passed_on(given: dict, names: dict[str, str]) -> list[str]:
    return [f"--{old}={given[name]}" for name, old in names.items() if given.get(name)]


def call_lego4(given: dict, path: Path, words: list[str]) -> tuple[int, re.Match | None]:
    """Returns the exit code, and a refusal instead of printing it."""
    account = passed_on(given, {"server": "server", "email": "email", "eab.kid": "kid", "eab.hmac": "hmac"})
    account += [f"--eab={given['eab']}", f"--key-type={(given['key_type'] or 'ec256').lower()}"]
    refusal = None
    with subprocess.Popen([LEGO4, "--path", path, *account, *words], stderr=subprocess.PIPE, text=True) as lego:
        for line in lego.stderr:
            if found := REFUSAL.search(line):
                refusal = found
            else:
                print(line, end="", file=sys.stderr)
    return lego.returncode, refusal


def retry_after(refusal: re.Match) -> float:
    """lego 4.9 does not show the header, so this asks again. A test's CA must also refuse that unsigned request."""
    context = ssl.create_default_context()
    for file in os.environ["LEGO_CA_CERTIFICATES"].split(":"):
        context.load_verify_locations(file)
    try:
        response = urllib.request.urlopen(
            urllib.request.Request(refusal["url"], method=refusal["method"]), context=context
        )
    except urllib.error.HTTPError as error:
        response = error
    value = response.headers.get("Retry-After", "0")
    return int(value) if value.isdigit() else max(parsedate_to_datetime(value).timestamp() - time.time(), 0)


def duration(seconds: float) -> str:
    """lego's own format, which has days and omits each part that is zero."""
    rest, text = round(seconds * 1e9), ""
    for unit, size in {"d": 86_400e9, "h": 3_600e9, "m": 60e9, "s": 1e9, "ms": 1e6, "ns": 1}.items():
        count, rest = divmod(rest, int(size))
        text += f"{count}{unit}" if count else ""
    return text


def go_duration(seconds: float) -> str:
    minutes, rest = divmod(seconds, 60)
    hours, minutes = divmod(int(minutes), 60)
    return (f"{hours}h" if hours else "") + (f"{minutes}m" if hours or minutes else "") + f"{rest:g}s"


def log(level: str, text: str):
    if level != "DEBUG" or os.environ.get("LEGO_LOG_LEVEL") == "debug":
        print(f"time={datetime.now(UTC).isoformat(timespec='milliseconds')[:-6]}Z level={level} {text}", flush=True)


def wait(refusal: re.Match) -> int:
    """Sleeps as long as the CA asks. The real one would then try again."""
    seconds, error = retry_after(refusal), json.dumps(refusal[0])
    # Since 5.10.1, lego repeats a POST itself, and leaves only other requests to its HTTP library.
    if refusal["method"] == "POST" and [int(part) for part in re.findall(r"\d+", VERSION)] >= [5, 10, 1]:
        seconds = seconds or 0.25
        log("DEBUG", f"msg=Retry. error={error} duration={duration(seconds)}")
    else:
        seconds = seconds or 1
        if refusal["status"] == "429" and refusal["method"] == "POST":
            log("WARN", f"msg={json.dumps('retry: ' + refusal[0])}")
        if "LEGO_DEBUG_ACME_HTTP_CLIENT" in os.environ:
            request = "{method} {url} (status: {status})".format_map(refusal)
            log("DEBUG", f'msg="retrying request" request="{request}" timeout={go_duration(seconds)} remaining=5')
    time.sleep(seconds)
    log("ERROR", f"msg=Error error={error}")
    return 1


def change_account(given: dict, path: Path) -> int:
    """lego 4 registers before an order that fails. It has no key rollover, so the new key gets its own account."""
    folder = path / "accounts" / given["server"].split("/")[2].replace(":", "_") / given["email"]
    if given["action"] == "register":
        assert given["accept_tos"]
    elif confirm("Do you want to proceed?"):
        (folder / "account.json").unlink()
        shutil.copy(given["private_key"], folder / f"keys/{given['email']}.key")
    else:
        return 0
    _, refusal = call_lego4(given, path, ["--accept-tos", "--http", "--csr", "missing", "run"])
    if refusal:
        return wait(refusal)
    return 0 if (folder / "account.json").exists() else 1


def challenge(given: dict) -> list[str]:
    if given["dns"]:
        return ["--dns", given["dns"]]
    assert given["http"]
    webroot = ["--http.webroot", given["http.webroot"]] if given["http.webroot"] else []
    return ["--http", "--http.port", given["http.address"] or ":80", *webroot]


def save_unregistered_accounts(path: Path):
    """lego 5 saves an account before it registers it. Later runs only look its key up, as lego 4 does."""
    for key in path.glob("accounts/*/*/*.key"):
        if not key.with_name("account.json").exists():
            key.with_name("account.json").write_text(json.dumps({"email": key.stem}))


def main():
    given = parse()
    path = Path(given["path"])
    if given["command"] == "migrate":
        return migrate(path) if confirm("Continue?") else 0
    if given["command"] == "accounts":
        return change_account(given, path)
    for key in path.glob("accounts/*/*/*.key"):
        assert key.with_name("account.json").exists(), "lego 5 would replace a key without an account file"
    assert not list(path.glob("accounts/*/*/keys")), "lego 5 would replace this account's key"
    if given["command"] == "run":
        if "LEGO_CONFIG" in os.environ:
            return "the flag '--config' cannot be used with the 'run' command"
        assert not list(path.glob("certificates/*.json")), "lego 5 would take its renewal path"
        # Without a name, it takes the certificate's name from the CSR, before it registers.
        if not given["cert.name"] and not Path(given["csr"]).exists():
            return f"could not read CSR file {given['csr']}"
        assert given["accept_tos"]
        words = ["--accept-tos", "--csr", given["csr"], *challenge(given)]
        words += [*passed_on(given, {"cert.timeout": "cert.timeout"}), "run"]
        words += passed_on(given, {"preferred_chain": "preferred-chain"})
        words.append(f"--always-deactivate-authorizations={given['always_deactivate_authorizations'] or 'false'}")
    elif Path(os.environ.get("LEGO_CONFIG", ".lego.yml")).exists():
        # It revokes only certificates of its configuration file, and succeeds if that has none.
        return 0
    elif os.environ.get("LEGO_CONFIG"):
        return "could not open the configuration file"
    else:
        words = ["--domains", given["cert.name"], "revoke", "--keep", "--reason", given["reason"]]
    with tempfile.TemporaryDirectory() as folder:
        # Copying kmsctl's log back would erase what lego has printed meanwhile.
        shutil.copytree(path, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("lego.log"))
        undo_migration(Path(folder))
        code, refusal = call_lego4(given, Path(folder), words)
        migrate(Path(folder))
        save_unregistered_accounts(Path(folder))
        shutil.copytree(folder, path, dirs_exist_ok=True)
    return wait(refusal) if refusal else code


sys.exit(main())
