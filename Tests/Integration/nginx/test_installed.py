"""A machine that was set up as the pages say: systemd, kmsd, NGINX with the module, an agent, and other users."""

import itertools
import time
import tomllib

import pytest

from pages import procedure
from processes import clean_environment, output_of, wait_until
from reader import reader_of_the_pages

pytestmark = pytest.mark.slow

# What the documentation promises after a start.
SECONDS = 15
UNITS = ("kmsd", "nginx", "kms-agent-files")
# One site's key is in the KMS only, the other one's is loaded by the agent.
SITES = ("https://www.example.com:4443/", "https://www.example.com/")

HOSTS = """[[host]]
name = "www.example.com"
key = "www-tls-key"
certificate = "www-tls-cert"
"""

AGENT = r"""
kmsctl key import www-tls-key --file www.key --group web --exportable
kmsctl cert import www-tls-cert --file www.crt --group web
kmsctl app create tls-agent --group web=EXPORT --settings /etc/kms-pkcs11/agent.conf
useradd --system --shell /usr/sbin/nologin kms-agent
cp /usr/local/share/kms-pkcs11/systemd/kms-agent-files.service /etc/systemd/system/
sed -i 's/listen 443/listen 4443/' /etc/nginx/conf.d/www.conf
sed 's|^http {|&\n    include /etc/nginx/conf.d/*.conf;|' \
    /usr/local/share/kms-pkcs11/nginx/variable-certificates.conf >/etc/nginx/nginx.conf
systemctl daemon-reload
"""

MODULE = "/usr/lib/kms-pkcs11/kms_pkcs11.so"


@pytest.fixture(scope="module")
def reader(binaries, tmp_path_factory):
    with reader_of_the_pages(binaries, tmp_path_factory.mktemp("installed")) as reader:
        reader.start_kmsd()
        reader.install_for_nginx()
        reader.set_up_nginx()
        reader.do(procedure("vendor-clients.md", "apt-get install libengine-pkcs11-openssl"), "/root/nginx")
        reader.machine.write("/etc/kms-pkcs11/agent-hosts.toml", HOSTS)
        reader.shell(AGENT, "/root/nginx")
        yield reader


def has_tried(machine, unit: str, before: str) -> bool:
    """Whether a new invocation of the unit runs, or has failed and waits for its restart."""
    is_new = machine.property(unit, "InvocationID") != before
    return is_new and machine.property(unit, "SubState") in ("running", "auto-restart", "failed")


@pytest.mark.parametrize("order", itertools.permutations(UNITS), ids=" ".join)
def test_start_in_any_order(reader, order, bound):
    """As after a reboot: nothing is left in /run, and who comes first meets nobody."""
    machine = reader.machine
    machine("systemctl", "stop", *UNITS)
    machine("rm", "-rf", "/run/kms-tls")
    for unit in order:
        before = machine.property(unit, "InvocationID")
        machine("systemctl", "start", "--no-block", unit)
        wait_until(lambda: has_tried(machine, unit, before), f"the first attempt of {unit}", interval=0.1)
    began = time.monotonic()
    for site in SITES:
        asked = ("curl", "--silent", "--max-time", "5", "--cacert", "/root/nginx/ca.crt", site)
        try:
            wait_until(lambda asked=asked: machine(*asked, check=False).returncode == 0, site, interval=0.2)
        except AssertionError as error:
            status = machine("systemctl", "status", "--no-pager", "--full", *UNITS, check=False)
            raise AssertionError(f"{error}\n{output_of(status)}") from None
    bound(time.monotonic() - began, SECONDS, "seconds until both sites are served")


def test_commands_of_scripts(reader):
    """What cron, configuration management and the hooks of certbot run, with the PATH of Debian's cron."""
    machine = reader.machine
    machine("systemctl", "start", *UNITS)
    path = "PATH=/usr/local/sbin:/usr/local/bin:/sbin:/bin:/usr/sbin:/usr/bin"
    for command in (
        "nginx -t",
        "nginx -s reload",
        "kmsctl doctor",
        "kmsctl doctor --api-key-file /etc/kms-pkcs11/kms-pkcs11.conf",
    ):
        result = machine("env", "-i", path, "HOME=/root", "sh", "-c", command, check=False)
        assert result.returncode == 0, output_of(result)


def as_nobody(reader, *command, **environment: str) -> str:
    result = reader.machine(
        "runuser", "-u", "nobody", "--", *command, env=clean_environment(**environment), check=False
    )
    assert result.returncode == 0, output_of(result)
    return output_of(result)


def test_another_user_needs_the_variables_only(reader):
    machine = reader.machine
    machine("systemctl", "start", "kmsd")
    variables = {
        "FORTANIX_API_ENDPOINT": "https://kms.example.com:8443",
        "FORTANIX_API_KEY": tomllib.loads(machine.read("/etc/kms-pkcs11/kms-pkcs11.conf"))["api_key"],
        "SSL_CERT_FILE": "/etc/kms-pkcs11/ca.pem",
    }
    machine("chmod", "600", "/etc/kms-pkcs11/kms-pkcs11.conf")
    try:
        text = as_nobody(reader, "ssh-keygen", "-D", MODULE, **variables)
        assert "ssh-rsa " in text and "kms-pkcs11.conf is ignored: Permission denied" in text
    finally:
        machine("chmod", "644", "/etc/kms-pkcs11/kms-pkcs11.conf")


@pytest.mark.parametrize("left", ["", '# An older `make install` left a sample.\n#api_endpoint = "…"\n'])
def test_the_vendors_configuration_is_not_hidden(reader, left):
    machine = reader.machine
    machine("systemctl", "start", "kmsd")
    ours, vendors = "/etc/kms-pkcs11/kms-pkcs11.conf", "/etc/fortanix/pkcs11.conf"
    # Only root can read the file that `api_key` names.
    machine.write(vendors, machine.read(ours).replace("api_key =", "#api_key ="))
    machine("mv", ours, "/root/ours")
    try:
        if left:
            machine.write(ours, left)
        assert f"Read from {vendors}." in reader.shell("kmsctl config check")
        pin = tomllib.loads(machine.read("/root/ours"))["api_key"]
        assert "www-example-com" in as_nobody(reader, "pkcs11-tool", "--module", MODULE, "--login", "--pin", pin, "-O")
    finally:
        machine("mv", "/root/ours", ours)
        machine("rm", vendors)
