"""kmsd opens the data of the other architecture. `make arm64` provides the emulation."""

import os
import shlex
import signal

import pytest

from kms import KMS, Binaries
from processes import run

pytestmark = [pytest.mark.slow, pytest.mark.arm64]


@pytest.fixture
def emulated(root, tmp_path):
    built = root / ".build-arm64/.build/release"
    for name in ("kmsd", "kmsctl"):
        assert b"AArch64" in run("readelf", "-h", built / name).stdout
        command = shlex.join(["env", f"QEMU_LD_PREFIX={os.environ['ARM64_ROOT']}", str(built / name)])
        (tmp_path / name).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        (tmp_path / name).chmod(0o755)
    return Binaries(built / "libkms_pkcs11.so", tmp_path / "kmsd", tmp_path / "kmsctl")


def records_of(kms):
    return kms.run_kmsctl("audit", "--object", "schlüssel", "--json").stdout


@pytest.mark.parametrize("order", [1, -1], ids=["to-arm64", "from-arm64"])
def test_keys_password_and_audit_log_move(binaries, emulated, tmp_path, order):
    writer, reader = (KMS(one, tmp_path / "kms") for one in (binaries, emulated)[::order])
    doctor = ("doctor", "--key", "schlüssel", "--api-key-file", writer.api_key_file)
    writer.initialize()
    try:
        writer.start()
        writer.run_kmsctl("group", "create", "web")
        writer.run_kmsctl("app", "create", "web1", "--group", "web=ALL")
        writer.run_kmsctl("app", "show-key", "web1", "--output", writer.api_key_file)
        writer.run_kmsctl("key", "generate", "schlüssel", "--type", "ec", "--group", "web")
        writer.run_kmsctl(*doctor)
        public_key, records = writer.public_key_pem("schlüssel"), records_of(writer)
    finally:
        # The reader also gets the journals.
        writer.stop(signal.SIGKILL)
    try:
        reader.start()
        assert reader.public_key_pem("schlüssel") == public_key
        assert records and records_of(reader) == records
        reader.run_kmsctl(*doctor)
        assert reader.signatures() > 0
    finally:
        reader.stop()
    for kms in (reader, writer):
        run(kms.binaries.kmsd, "verify", "--data", kms.data)
