"""Signature checks that use neither the signing tool nor the product."""

import base64
import hashlib
import io
import re
import struct
import zipfile
from pathlib import Path

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ec import ECDSA
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import load_ssh_public_key

from processes import run

MODULE_MAGIC = b"~Module signature appended~\n"
# The size of the kernel's `struct module_signature`, which ends with the signature's length.
MODULE_TRAILER_SIZE = 12
# The offset of the pointer to the PE header, and of the certificate table's entry in a PE32+ header.
PE_HEADER_POINTER = 0x3C
CERTIFICATE_TABLE_ENTRY = 168


class Verifier:
    """Each public method returns whether a signature is valid."""

    def __init__(self, directory: Path, ca: Path, certificate: Path):
        self.directory = directory
        self.ca = ca
        self.certificate = certificate

    def _succeeds(self, *command) -> bool:
        """Passes each `bytes` argument as a file."""
        arguments = list(command)
        for index, argument in enumerate(command):
            if isinstance(argument, bytes):
                arguments[index] = self.directory / f"argument-{index}"
                arguments[index].write_bytes(argument)
        result = run(*arguments, check=False)
        print(result.stderr.decode(errors="replace"))
        assert result.returncode >= 0, f"{command[0]} crashed"
        return result.returncode == 0

    def sbverify(self, image: bytes) -> bool:
        return self._succeeds("sbverify", "--cert", self.ca, image)

    def osslsigncode(self, image: bytes) -> bool:
        return self._succeeds("osslsigncode", "verify", "-CAfile", self.ca, "-in", with_padded_length(image))

    def cms(self, signature: bytes, data: bytes) -> bool:
        trust = ("-CAfile", self.ca, "-nointern", "-certfile", self.certificate, "-purpose", "any")
        files = ("-binary", "-inform", "DER", "-in", signature, "-content", data)
        return self._succeeds("openssl", "cms", "-verify", *trust, *files)

    def kernel_module(self, module: bytes) -> bool:
        assert module.endswith(MODULE_MAGIC)
        module = module.removesuffix(MODULE_MAGIC)
        end = len(module) - MODULE_TRAILER_SIZE
        start = end - int.from_bytes(module[-4:], "big")
        return self.cms(module[start:end], module[:start])

    def jar_entry(self, jar: bytes, name: str, content: bytes) -> bool:
        """Follows the hashes from the signature to the signature file, the manifest and the entry's content."""
        with zipfile.ZipFile(io.BytesIO(jar)) as archive:
            parts = {Path(part).suffix: archive.read(part) for part in archive.namelist()}
        return (
            self.cms(parts[".RSA"], parts[".SF"])
            and f"SHA-256-Digest-Manifest: {jar_digest(parts['.MF'])}".encode() in parts[".SF"]
            and f"Name: {name}\r\nSHA-256-Digest: {jar_digest(content)}".encode() in parts[".MF"]
        )

    def openpgp(self, public_key: bytes, signature: bytes, data: bytes) -> bool:
        return self._succeeds("sqv", "--keyring", public_key, signature, data)

    def ssh(self, public_key: bytes, namespace: bytes, signature: bytes, data: bytes) -> bool:
        """Checks a P-256 signature in OpenSSH's SSHSIG format."""
        blob = base64.b64decode(b"".join(signature.splitlines()[1:-1]))
        _, _, reserved, hash_name, value = ssh_strings(blob.removeprefix(b"SSHSIG\0\0\0\1"))
        r, s = (int.from_bytes(number, "big") for number in ssh_strings(ssh_strings(value)[1]))
        fields = (namespace, reserved, hash_name, hashlib.new(hash_name.decode(), data).digest())
        signed = b"SSHSIG" + b"".join(len(field).to_bytes(4, "big") + field for field in fields)
        try:
            load_ssh_public_key(public_key).verify(encode_dss_signature(r, s), signed, ECDSA(SHA256()))
        except InvalidSignature:
            return False
        return True


def with_padded_length(image: bytes) -> bytes:
    """Includes the padding in the signature's length field, as osslsigncode 2.5 requires. The field is not signed."""
    (header,) = struct.unpack_from("<I", image, PE_HEADER_POINTER)
    table, size = struct.unpack_from("<II", image, header + CERTIFICATE_TABLE_ENTRY)
    return image[:table] + struct.pack("<I", size) + image[table + 4 :]


def jar_digest(data: bytes) -> str:
    return base64.b64encode(hashlib.sha256(data).digest()).decode()


def ssh_strings(data: bytes) -> list[bytes]:
    stream, strings = io.BytesIO(data), []
    while length := stream.read(4):
        strings.append(stream.read(int.from_bytes(length, "big")))
    return strings


def split_git_object(raw: bytes) -> tuple[bytes, bytes]:
    """Returns the signature and the signed data. A commit has its signature in a header, a tag at the end."""
    found = re.search(rb"(?ms)^(?:gpgsig )?(-----BEGIN .*?-----END \w+ SIGNATURE-----\n)", raw)
    assert found, raw
    return found[1].replace(b"\n ", b"\n"), raw.replace(found[0], b"")
