"""The forms in which people save keys and certificates. A form is a row: how it is made of a clean PEM file, and what
must be said where it cannot be taken.
"""

import base64
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from processes import run

PASSPHRASE = "correct horse"
SECRET = f"pass:{PASSPHRASE}"
OLD_CIPHERS = ("-provider", "legacy", "-provider", "default")
KEYLESS_PFX = ("pkcs12", "-export", "-nokeys", "-passout", "pass:")


@dataclass(frozen=True)
class Source:
    """Clean PEM files, and a folder for what is made of them."""

    clean: Path
    # The key of the certificate, the certificate of the key, and who issued it.
    key: Path
    certificate: Path
    authority: Path
    folder: Path

    def openssl(self, *arguments) -> bytes:
        return run("openssl", *arguments, "-in", self.clean).stdout


@dataclass(frozen=True)
class Form:
    name: str
    make: Callable[[Source], bytes]
    # What every place says, or only those that cannot ask for a passphrase.
    refusal: tuple[str, ...] = ()
    without_passphrase: tuple[str, ...] = ()


def text(name: str, change: Callable[[str], str], encoding: str = "utf-8") -> Form:
    return Form(name, lambda source: change(source.clean.read_text()).encode(encoding))


# KeyFileFormTests.swift has the table of text forms. These show that a place uses that reader: OpenSSL refuses them.
TEXTS = [
    text("one line", lambda pem: " ".join(pem.split("\n"))),
    text("UTF-16 with a mark", lambda pem: "\ufeff" + pem, "utf-16-le"),
    text("escaped line ends", lambda pem: pem.replace("\n", "\\n")),
    Form("base64 of PEM", lambda source: base64.b64encode(source.clean.read_bytes())),
]


def pfx(source: Source, *options, passphrase: str = SECRET) -> bytes:
    pair = ("-inkey", source.key, "-in", source.certificate, "-certfile", source.authority)
    return run("openssl", "pkcs12", "-export", *pair, "-passout", passphrase, *options).stdout


def java_key_store(source: Source) -> bytes:
    bundle, store = source.folder / "for-java.p12", source.folder / "store.jks"
    bundle.write_bytes(pfx(source, passphrase="pass:changeit"))
    store.unlink(missing_ok=True)
    run(
        "keytool", "-importkeystore", "-srckeystore", bundle, "-srcstoretype", "PKCS12", "-srcstorepass", "changeit",
        "-destkeystore", store, "-deststoretype", "JKS", "-deststorepass", "changeit",
    )  # fmt: skip
    return store.read_bytes()


PFX = [
    Form("PFX", pfx, without_passphrase=("PKCS #12", "openssl pkcs12 -in")),
    Form("PFX with an empty passphrase", lambda source: pfx(source, passphrase="pass:")),
    Form(
        "PFX of an old program",
        lambda source: pfx(source, "-legacy"),
        without_passphrase=("PKCS #12", "openssl pkcs12 -in"),
    ),
    Form("PFX of an old program, with an empty passphrase", lambda source: pfx(source, "-legacy", passphrase="pass:")),
    Form(
        "base64 of PFX",
        lambda source: base64.encodebytes(pfx(source)),
        without_passphrase=("PKCS #12", "base64 -di"),
    ),
    Form("Java key store", java_key_store, refusal=("Java key store", "keytool -importkeystore")),
]


def openssh(source: Source, passphrase: str = "") -> bytes:
    copy = source.folder / "openssh"
    copy.write_bytes(source.clean.read_bytes())
    copy.chmod(0o600)
    run("ssh-keygen", "-p", "-N", passphrase, "-f", copy)
    return copy.read_bytes()


def encrypted(name: str, *arguments) -> Form:
    return Form(
        name,
        lambda source: source.openssl(*arguments, "-passout", SECRET),
        without_passphrase=("needs a passphrase", "openssl pkey -provider default -provider legacy -in"),
    )


KEYS = [
    *TEXTS,
    *PFX,
    Form("DER", lambda source: source.openssl("pkey", "-outform", "DER")),
    Form("PKCS #1", lambda source: source.openssl("rsa", "-traditional")),
    encrypted("encrypted PKCS #8", "pkcs8", "-topk8", "-v2", "aes-256-cbc"),
    encrypted("encrypted PKCS #8 in DER", "pkcs8", "-topk8", "-outform", "DER"),
    encrypted("encrypted PKCS #1", "rsa", "-traditional", "-aes128"),
    encrypted("PBE-MD5-DES", "pkcs8", "-topk8", "-v1", "PBE-MD5-DES", *OLD_CIPHERS),
    encrypted("PBE-SHA1-RC2-40", "pkcs8", "-topk8", "-v1", "PBE-SHA1-RC2-40", *OLD_CIPHERS),
    Form("OpenSSH", openssh),
    Form(
        "OpenSSH with a passphrase",
        lambda source: openssh(source, PASSPHRASE),
        refusal=("OpenSSH private key", "ssh-keygen -p"),
    ),
    Form(
        "PuTTY",
        lambda source: b"PuTTY-User-Key-File-3: ssh-rsa\r\nEncryption: none\r\n",
        refusal=("PuTTY private key", "puttygen"),
    ),
    Form("with its certificate", lambda source: source.certificate.read_bytes() + source.clean.read_bytes()),
    Form(
        "joined to its certificate", lambda source: source.certificate.read_bytes().strip() + source.clean.read_bytes()
    ),
]


def signed_data(source: Source, form: str) -> bytes:
    """What Windows exports as .p7b, the authority first."""
    certificates = ("-certfile", source.authority, "-certfile", source.clean)
    return run("openssl", "crl2pkcs7", "-nocrl", *certificates, "-outform", form).stdout


CERTIFICATES = [
    *TEXTS,
    Form("DER", lambda source: source.openssl("x509", "-outform", "DER")),
    Form("TRUSTED CERTIFICATE", lambda source: source.openssl("x509", "-trustout", "-addtrust", "serverAuth")),
    Form("with its description", lambda source: source.openssl("x509", "-text")),
    Form("PKCS #7", lambda source: signed_data(source, "DER")),
    Form("PKCS #7 in PEM", lambda source: signed_data(source, "PEM")),
    Form("PFX without a key", lambda source: source.openssl(*KEYLESS_PFX)),
    Form("PFX of an old program, without a key", lambda source: source.openssl(*KEYLESS_PFX, "-legacy")),
    Form("authority first", lambda source: source.authority.read_bytes() + source.clean.read_bytes()),
    Form("joined to the CA's", lambda source: source.clean.read_bytes().strip() + source.authority.read_bytes()),
    Form("with its key", lambda source: source.key.read_bytes() + source.clean.read_bytes()),
    Form(
        "request",
        lambda source: run("openssl", "req", "-new", "-key", source.key, "-subj", "/CN=wanted").stdout,
        refusal=("certificate request", "Have a CA issue"),
    ),
]
