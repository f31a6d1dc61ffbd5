"""The log's time needs no lock of the host."""

import os
import re
import sys
from pathlib import Path

from kms import toml
from processes import clean_environment, run


def test_a_forked_child_logs_to_a_file(root, binaries, tmp_path):
    os.mkfifo(tmp_path / "zone")
    settings, log = tmp_path / "conf", tmp_path / "log"
    settings.write_text(toml({"api_endpoint": "https://localhost:1"}) + "[log]\n" + toml({"file": str(log)}))
    env = clean_environment(KMS_PKCS11_CONF=str(settings), PYTHONPATH=str(root / "Tests/Integration/support"))
    run(sys.executable, Path(__file__).with_name("time_zone_fork.py"), binaries.module, tmp_path / "zone", env=env)
    assert re.search(r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z .*/missing", log.read_text(), re.MULTILINE)
