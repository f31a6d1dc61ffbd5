"""Packs the programs under test."""

from pathlib import Path

from pages import ROOT
from processes import clean_environment, run

# When the commit was made, in seconds since 1970.
COMMIT = 1_750_000_000


def build_packages(binaries, kind: str, folder: Path, later: int = 0) -> Path:
    """Packs as if the commit had been made so many seconds later."""
    settings = {"PACKAGES": folder, "BUILT": binaries.kmsd.parent, "SOURCE_DATE_EPOCH": COMMIT + later}
    settings["COMPRESSION"] = "-Zgzip -z1"
    environment = clean_environment(**{name: str(value) for name, value in settings.items()})
    run(ROOT / "pkcs11-conf/packaging/build", kind, env=environment, timeout=600)
    return folder
