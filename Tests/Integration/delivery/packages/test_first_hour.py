"""One reader follows the five pages in order, on a bare Debian. The README's commands are lines of those pages.

The machine gets only what lies outside it: DNS names, a CA, and two disks that stand for other storage.
"""

import re

import pytest

from guides import ASKS
from pages import examples, inline_code, page_file, shown_output, shows
from processes import wait_until
from services.bare_server import bare_server, put_packages
from services.data_center import DataCenter, network
from services.pebble import Pebble
from tutorial import try_the_module

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]
# test_guides.py and test_units.py have the certbot site, the other CA and the losses that these sections need.
OTHER_SETUPS = ("Undo the adoption", "Use a bought certificate", "After a restore", "Fetch one erased key")


@pytest.fixture
def reader(debs, tmp_path):
    with bare_server("bookworm", tmp_path / "machine") as reader:
        put_packages(reader, debs("bookworm"))
        reader.shell("hostname first; echo 127.0.0.1 localhost first >/etc/hosts")
        reader.mount_backup_disks()
        with network(reader):
            reader.pebble = Pebble(tmp_path / "pebble", 80).__enter__()
        for name, file in (("root", reader.pebble.root), ("api", reader.pebble.ca_file)):
            reader.machine.write(f"/usr/local/share/ca-certificates/{name}.crt", file.read_text())
        yield reader
        reader.pebble.__exit__(None, None, None)


def follow(reader, page: str, section: str | None = None, without=(), folder="/root", **changes: str):
    """`without` has headings or words of the steps that the page tells this reader to skip."""
    changes |= {
        "--acme-email": f"--acme-server https://127.0.0.1:{reader.pebble.port}/dir --acme-email",
        "kms.example.com": "first",
        "/etc/letsencrypt/…privkey.pem": "/etc/nginx/www.key",
    }
    for step in examples(page_file(page), section):
        if any(words == step.section or words in step.text for words in (*without, *OTHER_SETUPS)):
            continue
        script, shown = re.sub(ASKS, r"\g<0> --yes", step.script.replace(" --yes", "")), shown_output(step)
        for old, new in changes.items():
            script, shown = script.replace(old, new), shown.replace(old, new)
        output = reader.shell(f"set +x; exec 2>&1\n{script}", folder)
        print(step.place, script, output, sep="\n")
        assert shows(output, shown), f"{step.place} printed:\n{output}"


def test_the_five_pages_and_a_reboot(reader):
    follow(reader, "install.md", "Install on Debian and Ubuntu")
    assert "Conflicting distribution" not in reader.shell("apt-get update 2>&1")
    reader.shell(inline_code("pkcs11.md", "apt-get install"))
    links = "; ".join(inline_code("pkcs11.md", f"ln -s /usr/{folder}") for folder in ("bin", "lib"))
    try_the_module(lambda script: reader.shell(script.replace("cd .build-quick/debug", f"mkdir try; cd try; {links}")))
    follow(reader, "pkcs11.md", "Make it permanent", folder="/root/try")
    follow(reader, "tutorial.md", without=["kmsd init"], **{"--group web": "--group web --reuse-app"})
    follow(reader, "nginx.md", "Start the KMS", without=["kmsd init"])
    follow(reader, "nginx.md", "Setup", without=["nginx adopt"])
    assert "as root" in reader.shell("runuser -u nobody -- kmsctl nginx adopt /root/web1.kms 2>&1 || :")
    reader.shell("kmsctl nginx adopt web1.kms --yes; " + inline_code("nginx.md", "kmsctl site add www"))
    follow(reader, "backup.md", "Back up")
    follow(reader, "nginx.md", without=["Start the KMS", "Setup", "Replace an API key"])
    reset = inline_code("nginx.md", "kmsctl app reset-key").replace("FILE", "/etc/kms-pkcs11/kms-pkcs11.conf")
    reader.shell(f"{reset}; systemctl restart nginx")
    follow(reader, "backup.md")
    # The rotation names the data that the restore has replaced.
    reader.shell("rm -r /var/lib/kmsd/data-before")
    DataCenter.reboot(reader)
    wait_until(lambda: "data-before" not in reader.shell("kmsctl status"), "kmsd's look at its folders", interval=2)
    status = reader.shell("curl --resolve www.example.com:443:127.0.0.1 https://www.example.com/; kmsctl status")
    assert not re.search(r"(?m)^\S+ +failure", status) and "serving   ok" in status and "backup    ok" in status, status
