"""The images, built from their Dockerfiles as they are, on a host where the page of the containers is followed."""

import re
from pathlib import Path

import pytest

from container_host import ContainerHost
from pages import code_block
from processes import clean_environment, run


@pytest.fixture(scope="session")
def host(root, binaries, tmp_path_factory):
    base = run(Path(__file__).parent / "make-base", env=clean_environment(HOME="/root"), timeout=900).stdout
    with ContainerHost(tmp_path_factory.mktemp("containers"), Path(base.decode().strip())) as host:
        build = f"make image SWIFT=true BUILT={binaries.kmsd.parent}"
        run("sh", "-c", build, env=host.environment, cwd=root, timeout=900)
        yield host


@pytest.fixture(scope="module", autouse=True)
def no_containers_left(host):
    environment = dict(host.environment)
    yield
    host.environment = environment
    host.shell("podman rm --all --force --time 0; podman volume rm --all; rm -rf kms")


@pytest.fixture(scope="module")
def first_site(host, binaries):
    """A reader has followed container.md, with a site from `site add`. `www.crt` is that site's CA certificate.

    The folder `kms` also gets the API key and kmsd's CA, for containers that take their settings from variables.
    """
    started = host.shell(code_block("container.md", "kmsd init"))
    host.environment["KMSCTL_PASSWORD"] = re.search(r"(?m)^password: +(\S+)$", started)[1]
    host.wait_for("podman healthcheck run kms")
    host.shell(f"""PATH={binaries.kmsctl.parent}:$PATH; export KMSCTL_SESSION=$PWD/session.json
        podman exec --env KMSCTL_PASSWORD kms kmsctl login --user admin@localhost
        kmsctl login --user admin@localhost --endpoint https://localhost:8443 --ca-file ca.pem
        kmsctl group create web
        kmsctl site add www.example.com --csr www.csr
        openssl req -x509 -newkey rsa:2048 -noenc -days 365 -subj /CN=CA -keyout www.key -out www.crt
        openssl x509 -req -in www.csr -copy_extensions copy -days 90 -CA www.crt -CAkey www.key -out issued.crt
        kmsctl cert import --site www.example.com --file issued.crt
        {code_block("container.md", "kmsctl server add")}
        kmsctl app show-key web3 >kms/api-key; cp ca.pem kms; rm session.json www.csr
        {code_block("container.md", "--name web")}""")
    host.wait_for_page("www")
