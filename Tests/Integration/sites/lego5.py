"""A strict mock of the command line and the files of lego 5, which Debian lacks. A real lego 4 talks to the CA.

The rules follow lego's migration guide and its source in cmd/. Usage: lego5.py LEGO4 VERSION ARGUMENT...
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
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


def migrate(path: Path):
    for key in list(path.glob("accounts/**/keys/*.key")):
        key.rename(key.parent.parent / key.name)
        key.parent.rmdir()


def change_account(given: dict, path: Path) -> int:
    """The CA learns of the account only with its final key, which lego 4 registers before an order that fails."""
    if given["action"] == "register":
        assert given["accept_tos"]
        return (path / "accounts").mkdir(parents=True)
    assert (path / "accounts").is_dir() and input("Do you want to proceed? Y/n") == "y"
    keys = path / "accounts" / given["server"].split("/")[2].replace(":", "_") / given["email"] / "keys"
    keys.mkdir(parents=True)
    shutil.copy(given["private_key"], keys / f"{given['email']}.key")
    words = [
        "--server",
        given["server"],
        "--email",
        given["email"],
        "--accept-tos",
        "--http",
        "--csr",
        "missing",
        "run",
    ]
    subprocess.run([LEGO4, "--path", path, *words], capture_output=True)
    return 0 if (keys.parent / "account.json").exists() else 1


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
        return migrate(path)
    if given["command"] == "accounts":
        return change_account(given, path)
    for key in path.glob("accounts/*/*/*.key"):
        assert key.with_name("account.json").exists(), "lego 5 would replace a key without an account file"
    assert not list(path.glob("accounts/*/*/keys")), "lego 5 would replace this account's key"
    if given["command"] == "run":
        assert not list(path.glob("certificates/*.json")), "lego 5 would take its renewal path"
        # Without a name, it takes the certificate's name from the CSR, before it has an account.
        if not given["cert.name"] and not Path(given["csr"]).exists():
            return f"could not read CSR file {given['csr']}"
        assert given["accept_tos"]
        words = ["--accept-tos", "--csr", given["csr"], *challenge(given), "run"]
        words.append(f"--always-deactivate-authorizations={given['always_deactivate_authorizations'] or 'false'}")
    elif Path(os.environ.get("LEGO_CONFIG", ".lego.yml")).exists():
        # It revokes only certificates of its configuration file, and succeeds if that has none.
        return 0
    else:
        words = ["--domains", given["cert.name"], "revoke", "--keep", "--reason", given["reason"]]
    with tempfile.TemporaryDirectory() as folder:
        # Copying kmsctl's log back would erase what lego has printed meanwhile.
        shutil.copytree(path, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("lego.log"))
        for key in list(Path(folder).glob("accounts/*/*/*.key")):
            (key.parent / "keys").mkdir()
            key.rename(key.parent / "keys" / key.name)
        code = subprocess.call(
            [LEGO4, "--path", folder, "--server", given["server"], "--email", given["email"], "--eab=false", *words]
        )
        migrate(Path(folder))
        save_unregistered_accounts(Path(folder))
        shutil.copytree(folder, path, dirs_exist_ok=True)
    return code


sys.exit(main())
