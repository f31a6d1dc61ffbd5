"""The image with the variables of the released versions."""

import json
import re
import shlex

import pytest

from isolated_host import NO_TIMEOUT, IsolatedHost
from processes import output_of, wait_until

# The first test waits until the images are built.
# All of them take some minutes: `make packaging-tests`.
pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

VARIABLES = ("FORTANIX_API_ENDPOINT", "CLUSTER_CERT", "CLOUDHSM_PIN", "FAKE_PEM", "SERVER_CERT")
RUN = f"podman run --network host {' '.join(f'--env {name}' for name in VARIABLES)}"
FETCH = "curl --silent --show-error --fail --cacert web.crt"
PAGE = "The private key of this page is in the KMS."


@pytest.fixture(scope="module")
def site(host, first_site):
    """`kms` and `web` run, and the variables are set."""
    assert PAGE in host.shell(f"""
        podman rm --force web
        podman exec kms kmsctl key generate www-key --type rsa --group web
        export FORTANIX_API_ENDPOINT=https://localhost:8443 CLUSTER_CERT=$(cat kms/ca.pem)
        export CLOUDHSM_PIN=$(cat kms/api-key) FAKE_PEM=$(podman exec kms kmsctl key reference www-key)
        {RUN} --rm kms-nginx openssl req -engine cloudhsm -key /etc/pki/nginx/private/server.key -x509 \
            -subj /CN=localhost -addext subjectAltName=DNS:localhost >web.crt
        export SERVER_CERT=$(cat web.crt)
        {RUN} --detach --name web kms-nginx
        {FETCH} --retry 9 --retry-connrefused https://localhost/
        env -0 >variables
    """)
    variables = (host.folder / "variables").read_text().split("\0")
    host.environment |= dict(variable.split("=", 1) for variable in variables if variable.startswith(VARIABLES))
    return host


def signatures(site) -> int:
    """How many records the KMS has of the use of the key."""
    return len(site.shell("podman exec kms kmsctl audit --object www-key --limit 1000").splitlines()) - 1


def restart(site, options):
    """Replaces the web server by one with further options of `podman run`."""
    site.shell(f"podman rm --force web; {RUN} --detach --name web {options} kms-nginx")
    wait_until(lambda: site.run("podman healthcheck run web", check=False).returncode == 0, "NGINX's start")


@pytest.mark.parametrize("version", ["--tls-max 1.2", "--tlsv1.3"])
def test_a_handshake_is_one_record(site, version):
    before = signatures(site)
    assert PAGE in site.shell(f"{FETCH} {version} https://localhost/")
    assert signatures(site) == before + 1


def test_the_log_has_requests_and_no_secrets(site):
    log = site.shell("podman logs web")
    assert '"GET / HTTP/2.0" 200' in log
    for name in ("CLOUDHSM_PIN", "FAKE_PEM", "SERVER_CERT", "CLUSTER_CERT"):
        lines = [line for line in site.environment[name].splitlines() if not line.startswith("-")]
        assert lines and not any(line in log for line in lines), name


def test_handshakes_overlap(site):
    (site.folder / "kms-pkcs11.conf").write_text(NO_TIMEOUT)
    settings = "--volume $PWD/kms-pkcs11.conf:/etc/kms-pkcs11/kms-pkcs11.conf"
    host = IsolatedHost(lambda *command: site.run(shlex.join(command)))
    with host.distant_kms() as distant:
        restart(site, f"{settings} --env FORTANIX_API_ENDPOINT={distant.url}")
        host.assert_one_worker_overlaps(distant, site.folder / "web.crt")
    restart(site, "")


def test_the_log_has_the_messages_of_the_module(site):
    restart(site, "--env KMS_PKCS11_LOG=debug")
    site.shell(f"{FETCH} https://localhost/")
    assert re.search(r"C_Sign\b", site.shell("podman logs web"))


def test_health_costs_no_signature(site):
    before = signatures(site)
    site.shell("podman healthcheck run web")
    assert signatures(site) == before and " 400 " not in site.shell("podman logs web")
    site.shell(f"podman rm --force web; {RUN} --detach --name web kms-nginx sleep infinity")
    assert site.run("podman healthcheck run web", check=False).returncode != 0
    restart(site, "")


def test_nginx_in_a_running_container(site):
    site.shell("podman exec web nginx -t; podman exec web nginx -s reload")


def test_stopping_finishes_requests(site):
    """Half of a slow download is there when the container is told to stop."""
    site.shell("head -c 400000 /dev/zero >large; echo 'limit_rate 100k;' >slow.conf")
    mounts = "--volume $PWD/large:/usr/share/nginx/html/large --volume $PWD/slow.conf:/etc/nginx/default.d/slow.conf"
    restart(site, mounts)
    site.shell(f"""
        {FETCH} --output received https://localhost/large & download=$!
        until [ -s received ]; do sleep 0.05; done
        [ "$(stat -c %s received)" -lt 400000 ]
        podman stop web
        wait $download
        cmp large received
    """)
    assert site.shell("podman inspect --format '{{.State.ExitCode}}' web").strip() == "0"


def test_without_rights(site):
    """Read-only, no capabilities, no root."""
    rights = "--read-only --tmpfs /run:mode=1777 --user nginx --cap-drop all --security-opt no-new-privileges"
    restart(site, rights)
    assert PAGE in site.shell(f"{FETCH} https://localhost/")
    assert "Uid:\t0" not in site.shell("podman exec web cat /proc/1/status")


@pytest.mark.parametrize(
    ("change", "sentence"),
    [
        ("SERVER_CERT=", "the default site has no certificate"),
        ("FAKE_PEM=web.key", "FAKE_PEM contains no PEM text"),
        ("CLOUDHSM_PIN=wrong", "API key"),
        ("CLUSTER_CERT=", "CLUSTER_CERT"),
    ],
)
def test_a_wrong_variable_is_named(site, change, sentence):
    site.shell("podman rm --force web")
    result = site.run(f"{change} {RUN} --rm kms-nginx", check=False)
    assert result.returncode != 0 and sentence in output_of(result)


def test_a_key_of_another_type_than_the_certificates(site):
    site.shell("podman rm --force web; podman exec kms kmsctl key generate curve --type ec --group web")
    result = site.run(f'FAKE_PEM="$(podman exec kms kmsctl key reference curve)" {RUN} --rm kms-nginx', check=False)
    assert result.returncode != 0 and "SERVER_CERT does not match the key in FAKE_PEM" in output_of(result)


def test_an_elliptic_key_with_its_own_certificate(site):
    request = "openssl req -engine cloudhsm -key /etc/pki/nginx/private/server.key -x509 -subj /CN=localhost"
    assert "test is successful" in site.shell(f"""
        podman exec kms kmsctl key generate certified --type ec --group web
        FAKE_PEM=$(podman exec kms kmsctl key reference certified)
        SERVER_CERT=$({RUN} --rm kms-nginx {request})
        {RUN} --rm kms-nginx nginx -t
    """)


def test_it_starts_while_the_kms_is_unreachable(site):
    """The last test: a restart of kmsd ends kmsctl's login."""
    site.shell("podman stop kms")
    restart(site, "")
    site.shell("podman start kms")
    wait_until(lambda: PAGE in output_of(site.run(f"{FETCH} https://localhost/", check=False)), "the page")


@pytest.mark.parametrize("image", ["kms-nginx", "kmsd"])
def test_tag_label_and_program_have_the_same_version(host, image):
    version = host.shell(f"podman run --rm --entrypoint kmsctl {image} --version").strip().partition("+")[0]
    (details,) = json.loads(host.shell(f"podman image inspect {image}:{version}"))
    assert details["Labels"]["org.opencontainers.image.version"] == version
