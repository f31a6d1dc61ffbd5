"""kmsd asked directly over its REST API, as any client would, with nothing but Python's own HTTPS."""

from contextlib import ExitStack, contextmanager

import pytest
from kmsd_api import REST, Server
from processes import run
from clients.sdkms_client import PROPERTY, Client


@contextmanager
def owned_server(binaries, directory, log_level: str | None = None, initialize: bool = True):
    """A kmsd that is not started yet, and is stopped at the end."""
    directory.mkdir(exist_ok=True)
    kms = Server(binaries.kmsd, directory, log_level)
    if initialize:
        kms.initialize()
    try:
        yield kms
    finally:
        kms.stop()


@pytest.fixture(scope="module")
def server(binaries, tmp_path_factory):
    """A kmsd of this module's own, logging all it has to say."""
    with owned_server(binaries, tmp_path_factory.mktemp("kmsd"), log_level="trace") as kms:
        kms.start()
        yield kms


@pytest.fixture(scope="module")
def quiet_server(binaries, tmp_path_factory):
    """One with the default log level. With more, each request goes the way on which it is logged."""
    with owned_server(binaries, tmp_path_factory.mktemp("quiet")) as kms:
        kms.start()
        yield kms


@pytest.fixture(scope="module")
def app(server) -> REST:
    """A connection of an app with full rights in its group, with the API key on every request."""
    rest = REST(server, f"Basic {server.make_app('app')}")
    yield rest
    rest.close()


@pytest.fixture(scope="module")
def cli(server, tmp_path_factory) -> Client:
    """Fortanix's own client, for this module's server."""
    return Client(server.url, server.ca_file, tmp_path_factory.mktemp("sdkms-cli"))


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem):
    """For `@pytest.mark.command(NAME, PROOF)`: the test must run that command, and its report says so."""
    marks = [mark.args for mark in pyfuncitem.iter_markers("command")]
    used = pyfuncitem.funcargs["cli"].used if marks else []
    used.clear()
    pyfuncitem.user_properties.extend((PROPERTY, mark) for mark in marks)
    result = yield
    missing = {command for command, _ in marks} - set(used)
    assert not missing, f"the test claims to run {missing} and does not"
    return result


@pytest.fixture
def connect(server):
    """Further connections to the same kmsd."""
    opened = []

    def open_one(authorization: str | None = None) -> REST:
        opened.append(REST(server, authorization))
        return opened[-1]

    yield open_one
    for rest in opened:
        rest.close()


@pytest.fixture
def new_kms(binaries, tmp_path):
    """Makes data directories that no other test sees; what is still running at the end is stopped."""
    with ExitStack() as stack:

        def make(name: str = "kmsd", initialize: bool = True) -> Server:
            return stack.enter_context(owned_server(binaries, tmp_path / name, initialize=initialize))

        yield make


@pytest.fixture(scope="module")
def new_module_kms(binaries, tmp_path_factory):
    """As `new_kms`, for a module."""
    with ExitStack() as stack:
        yield lambda name="kmsd": stack.enter_context(owned_server(binaries, tmp_path_factory.mktemp(name)))


@pytest.fixture(scope="session")
def openssl_der():
    """Runs openssl and answers its output, which is DER."""

    def make(*arguments, input: bytes = b"") -> bytes:
        return run("openssl", *arguments, input=input).stdout

    return make


@pytest.fixture
def rest_client():
    """The class itself, for tests that stop and start their server."""
    return REST
