"""The images, built from their Dockerfiles as they are, on a host where the page of the containers is followed."""

from pathlib import Path

import pytest

from container_host import ContainerHost
from processes import clean_environment, run


@pytest.fixture(scope="session")
def host(root, binaries, tmp_path_factory):
    base = run(Path(__file__).parent / "make-base", env=clean_environment(HOME="/root"), timeout=900).stdout
    with ContainerHost(tmp_path_factory.mktemp("containers"), Path(base.decode().strip())) as host:
        build = f"make image SWIFT=true BUILT={binaries.kmsd.parent}"
        run("sh", "-c", build, env=host.environment, cwd=root, timeout=900)
        yield host
