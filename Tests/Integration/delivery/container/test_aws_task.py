"""The image serves with the variables and the role that the AWS stacks give a task: no PIN, and no key file."""

import sys
from pathlib import Path

import pytest

from processes import output_of, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

HERE = Path(__file__).parent
RUN = "podman run --network host --read-only --tmpfs /run:mode=1777 $OPTIONS"


@pytest.fixture(scope="module")
def services(host):
    """They end with the host's namespaces."""
    host.shell(f"PYTHONPATH={HERE.parents[1]}/support {sys.executable} -B {HERE}/aws_services.py >aws.log 2>&1 &")
    wait_until((host.folder / "task.env").exists, f"the emulator's start (see {host.folder}/aws.log)")


@pytest.fixture
def task(host, services):
    """Runs a script with the variables of a task."""
    yield lambda script, check=True: host.run(f". ./task.env; {script}", check=check)
    host.shell("podman rm --force --ignore task; rm -f deny-*")


def test_it_serves_and_restarts(host, task):
    fetch = "curl --silent --show-error --fail --cacert site-ca/ca.pem https://localhost/"
    for start in (f"{RUN} --detach --name task kms-nginx", "podman restart task"):
        task(start)
        wait_until(lambda: task("podman healthcheck run task", check=False).returncode == 0, "NGINX's start")
        assert "The private key of this page is in the KMS." in output_of(task(fetch))
    assert set((host.folder / "operations").read_text().split()) == {"DescribeKey", "GetPublicKey", "Sign"}


@pytest.mark.parametrize(
    ("change", "sentences"),
    [
        ("KMS_PKCS11_KEYS=$OTHER_KEY", ["SERVER_CERT does not match the key in KMS_PKCS11_KEYS"]),
        ("touch deny-Sign", ["kms:Sign", "signing with the key failed"]),
        ("touch deny-DescribeKey", ["the key cannot be used", "the policies of the role and the key"]),
        ("AWS_ENDPOINT_URL=https://127.0.0.1:1", ["the key cannot be used", "127.0.0.1"]),
    ],
)
def test_a_task_that_cannot_sign_does_not_start(task, change, sentences):
    result = task(f"{change}; {RUN} --name task kms-nginx nginx -t", check=False)
    assert result.returncode != 0 and all(sentence in output_of(result) for sentence in sentences), output_of(result)
