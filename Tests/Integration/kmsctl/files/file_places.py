"""The places that read files of keys and certificates. A place is a row: which clean file it takes, and how its result
is seen.
"""

import base64
import secrets
import signal
import ssl
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from file_forms import PASSPHRASE

from clients.pkcs11_tool import PKCS11Tool
from kms import KMS, RSA_KEY, toml
from processes import clean_environment, output_of, run, wait_until
from services.tls_front import TLSFront


@dataclass
class World:
    """A KMS, a server that wants client certificates, and a KMS whose certificate is changed."""

    kms: KMS
    front: TLSFront
    served: KMS
    key: Path
    certificate: Path
    authority: Path
    folder: Path
    passphrase: Path = field(init=False)

    def __post_init__(self):
        self.passphrase = self.folder / "passphrase"
        self.passphrase.write_text(PASSPHRASE + "\n")
        self.passphrase.chmod(0o600)


@dataclass(frozen=True)
class Place:
    name: str
    clean: Callable[[World], Path]
    # What is made of the file, or nothing; and what was said.
    read: Callable[[World, Path], tuple[object, str]]
    can_ask: bool = False


def imported(command: str, value: str) -> Callable[[World, Path], tuple[object, str]]:
    """By `kmsctl key import` or `cert import`. The object does not stay."""

    def read(world: World, file: Path):
        name = f"file-{secrets.token_hex(6)}"
        options = ("--file", file, "--passphrase-file", world.passphrase, "--group", world.kms.group)
        options += ("--without-key",) * (command == "cert")
        result = world.kms.run_kmsctl(command, "import", name, *options, check=False)
        if result.returncode != 0:
            assert result.returncode == 2, output_of(result)
            return None, output_of(result)
        found = world.kms.json("key", "show", name)[value]
        names = [one["name"] for one in world.kms.json("key", "list") if one["name"].startswith(name)]
        world.kms.run_kmsctl("key", "delete", "--yes", *names)
        return found, output_of(result)

    return read


def trusted_by_kmsctl(world: World, file: Path):
    result = world.kms.run_kmsctl("group", "list", "--ca-file", file, check=False)
    return result.returncode == 0 or None, output_of(result)


def configured(*keys: str) -> Callable[[World, Path], tuple[object, str]]:
    """By the module, with the file as these keys of its configuration."""

    def read(world: World, file: Path):
        values = {
            "api_endpoint": f"https://localhost:{world.front.port}", "ca_certs_file": str(world.authority),
            "cert_file": str(world.certificate), "key_file": str(world.key), "retry_timeout_millis": 20000,
        }  # fmt: skip
        if keys == ("ca_certs",):
            del values["ca_certs_file"]
        path = world.folder / "kms-pkcs11.conf"
        path.write_text(toml(values | {key: file.read_text() if key == "ca_certs" else str(file) for key in keys}))
        path.chmod(0o600)
        tool = PKCS11Tool(world.kms.binaries.module, clean_environment(KMS_PKCS11_CONF=str(path)))
        result = tool("--list-objects", "--login", "--pin", world.kms.api_key, check=False)
        return result.returncode == 0 or None, output_of(result)

    return read


def served(setting: str) -> Callable[[World, Path], tuple[object, str]]:
    """By kmsd, which reads its settings anew."""

    def read(world: World, file: Path):
        values = {"certificate": str(world.certificate), "key": str(world.key)} | {setting: str(file)}
        (world.folder / "kmsd.conf").write_text("[tls]\n" + toml(values))
        begin = world.served.log.stat().st_size
        world.served.send_signal(signal.SIGHUP)

        def said():
            text = world.served.log.read_bytes()[begin:].decode()
            return text if "reloaded the TLS certificate" in text or "keeping the current TLS" in text else None

        text = wait_until(said, "the reload")
        if "keeping the current" in text:
            return None, text
        return ssl.get_server_certificate(("127.0.0.1", world.served.port)), text

    return read


def loaded(world: World, file: Path):
    """By an agent, from an object of type OPAQUE."""
    name = f"chain-{secrets.token_hex(6)}"
    body = {"name": name, "obj_type": "OPAQUE", "value": base64.b64encode(file.read_bytes()).decode(),
            "key_ops": ["EXPORT"], "group_id": world.kms.group_id}  # fmt: skip
    world.kms.ask("PUT", "/crypto/v1/keys", body)
    key = f"{name}-key"
    world.kms.run_kmsctl("key", "import", key, "--file", world.key, "--exportable", "--group", world.kms.group)
    output = world.folder / "agent"
    env = clean_environment(
        KMSCTL_ENDPOINT=world.kms.url, KMSCTL_CA_FILE=str(world.kms.ca_file), HOME=str(world.folder),
        FORTANIX_API_KEY=world.kms.api_key,
    )  # fmt: skip
    options = ("--output", output, "--host", "localhost", "--key", key, "--certificate", name, "--allow-disk")
    result = run(world.kms.binaries.kmsctl, "agent", "keyval", *options, env=env, check=False)
    world.kms.run_kmsctl("key", "delete", "--yes", name, key)
    return result.returncode == 0 or None, output_of(result)


def exported(world: World, file: Path):
    """As the chain file of a key."""
    result = world.kms.run_kmsctl("cert", "export", RSA_KEY, "--chain-file", file, check=False)
    return result.stdout if result.returncode == 0 else None, output_of(result)


KEY_PLACES = [
    Place("key import", lambda world: world.key, imported("key", "pub_key"), can_ask=True),
    Place("key_file", lambda world: world.key, configured("key_file")),
    Place("tls.key", lambda world: world.key, served("key")),
]

# The configuration has the text itself.
INLINE_CA = Place("ca_certs", lambda world: world.authority, configured("ca_certs"))

CERTIFICATE_PLACES = [
    Place("cert import", lambda world: world.certificate, imported("cert", "certificate"), can_ask=True),
    Place("--chain-file", lambda world: world.certificate, exported),
    Place("--ca-file", lambda world: world.kms.ca_file, trusted_by_kmsctl),
    Place("ca_certs_file", lambda world: world.authority, configured("ca_certs_file")),
    Place("cert_file", lambda world: world.certificate, configured("cert_file")),
    Place("tls.certificate", lambda world: world.certificate, served("certificate")),
    Place("an agent's chain", lambda world: world.certificate, loaded),
]
