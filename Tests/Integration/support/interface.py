"""The names that scripts and configurations rely on: commands, options, routes and settings, a line for each."""

import json
import re
from pathlib import Path

import yaml

from kms import Binaries
from processes import run


def interface(clone: Path, binaries: Binaries) -> set[str]:
    """Other tests compare the API's description and the samples with the programs."""
    # The first two releases have their manual in pkcs11-conf.
    manual = clone / "docs" if (clone / "docs").is_dir() else clone / "pkcs11-conf/doc"
    lines = set(routes(manual / "kmsd-openapi.yaml"))
    for program in (binaries.kmsd, binaries.kmsctl):
        lines.update(commands(json.loads(run(program, "--experimental-dump-help").stdout)["command"]))
    for sample in ("kmsd.conf", "kms-pkcs11.conf"):
        lines.update(settings(clone / "pkcs11-conf" / sample))
    return lines


def commands(command: dict):
    name = " ".join([*command.get("superCommands", []), command["commandName"]])
    yield name
    arguments = command.get("arguments", [])
    for place, _ in enumerate((one for one in arguments if one["kind"] == "positional"), start=1):
        yield f"{name} ARGUMENT{place}"
    for argument in arguments:
        for spelling in argument.get("names", []):
            dashes = "--" if spelling["kind"] == "long" else "-"
            yield f"{name} {dashes}{spelling['name']}{' VALUE' if argument['kind'] == 'option' else ''}"
    for below in command.get("subcommands", []):
        yield from commands(below)


def routes(description: Path):
    for path, methods in yaml.safe_load(description.read_text())["paths"].items():
        yield from (f"{method.upper()} {path}" for method in methods if method != "parameters")


def settings(sample: Path):
    table = ""
    for heading, key in re.findall(r"(?m)^#?(?:\[+(\w+)\]+$|([\w.]+) =)", sample.read_text()):
        if heading:
            # A slot has the keys of the file's beginning.
            table = "" if heading == "slot" else f"{heading}."
        if key:
            yield f"{sample.name}: {table}{key}"
