"""What of a session at the KMS is left when a host ends its own, and whose it is when the host forks."""

import time

import pytest

from clients.pkcs11_tool import PKCS11Tool
from kms import write_configuration
from module_host import PRIVATE
from processes import NEVER, clean_environment, wait_until

LOGIN, REFRESH, END = (f"POST /sys/v1/session/{name}" for name in ("auth", "refresh", "terminate"))
SIGN = "POST /crypto/v1/sign"


@pytest.fixture
def signer(host, site):
    """A host that is logged in, and its key."""
    one = host()
    return one, one.find(label=site.key, kind=PRIVATE)[0]


@pytest.mark.slow
@pytest.mark.parametrize("end", ["finalise", "close_all", "close"])
def test_the_end_of_the_hosts_sessions_is_the_kms_sessions_end(signer, server, site, end):
    one, key = signer
    alive = site.kms.sessions()
    getattr(one, end)()
    wait_until(lambda: site.kms.sessions() == alive - 1, "the session's end")
    # As before: the PIN is known, so the login asks nobody.
    asked = len(server.requests)
    one.initialise() if end == "finalise" else one.open()
    one.login(pin=site.pin)
    assert len(server.requests) == asked
    assert one.sign(key=key)
    assert [request.route for request in server.requests[asked:]] == [LOGIN, SIGN]


@pytest.mark.slow
def test_one_of_two_sessions_ends_nothing(signer, server):
    one, key = signer
    one.open()
    one.close()
    assert server.count(END) == 0


def test_a_parents_end_leaves_the_session_to_its_children(signer, server, site):
    """An NGINX that becomes a daemon: the process that read the configuration ends, and its child goes on."""
    one, key = signer
    children = [one.fork() for _ in range(2)]
    one.finalise()
    asked = len(server.requests)
    for child in children:
        assert one.tell(child=child, name="sign", key=key)
    assert [request.route for request in server.requests[asked:]] == [SIGN, SIGN]
    # The parent begins again with the same one.
    one.initialise()
    one.login(pin=site.pin)
    assert one.sign(key=key)
    for child in children:
        one.dismiss(child=child)
    assert (server.count(LOGIN), server.count(END)) == (1, 0)


@pytest.mark.parametrize("begins_again", [False, True])
def test_a_childs_end_leaves_the_session_to_its_parent(signer, server, site, begins_again):
    """A worker that initialises and logs in again, as libp11 lets it, or goes on as it is."""
    one, key = signer
    child = one.fork()
    if begins_again:
        one.tell(child=child, name="initialise")
        one.tell(child=child, name="login", pin=site.pin)
    assert one.tell(child=child, name="sign", key=key)
    one.tell(child=child, name="finalise")
    one.dismiss(child=child)
    assert one.sign(key=key)
    assert (server.count(LOGIN), server.count(END)) == (1, 0)


@pytest.mark.slow
def test_a_child_that_was_forked_after_the_end(signer, server, site):
    """It logs in without file and variable, as before, and ends what it began itself."""
    one, key = signer
    one.close()
    child = one.fork()
    one.tell(child=child, name="open")
    one.tell(child=child, name="login", pin=site.pin)
    assert one.tell(child=child, name="sign", key=key)
    assert (server.count(LOGIN), server.count(END)) == (2, 1)
    one.tell(child=child, name="close")
    one.dismiss(child=child)
    wait_until(lambda: (server.count(LOGIN), server.count(END)) == (2, 2), "the second session's end")


@pytest.mark.slow
def test_a_silent_kms_does_not_keep_a_host_from_ending(host, server, bound):
    one = host(retry_timeout_millis=NEVER * 1000, **{"log.level": "info"})
    server.spoil(lambda exchange: exchange.wait())
    # On a connection that has just answered, the module does not wait at all.
    time.sleep(1.1)
    began = time.monotonic()
    one.finalise()
    bound(time.monotonic() - began, 2, "seconds of C_Finalize")
    assert "the KMS session was not terminated" in one.log()
    server.heal()


@pytest.mark.slow
def test_a_kms_that_was_away_is_not_asked_again(signer, server):
    one, key = signer
    server.refuse()
    with pytest.raises(Exception, match="CKR_DEVICE_ERROR"):
        one.sign(key=key)
    server.heal()
    one.finalise()
    assert server.count(END) == 0


def list_objects(site, directory, count: int):
    """Runs of `pkcs11-tool --login -O`, each a process of its own."""
    configuration = write_configuration(directory / "tool.conf", site.kms.ca_file, api_endpoint=site.kms.url)
    tool = PKCS11Tool(site.module, clean_environment(KMS_PKCS11_CONF=str(configuration)))
    alive = site.kms.sessions()
    for _ in range(count):
        assert ("Private", site.key) in tool.objects(site.pin)
    # Others may end in the meantime.
    wait_until(lambda: site.kms.sessions() <= alive, "the sessions' end")


def test_pkcs11_tool_leaves_no_session(site, tmp_path):
    list_objects(site, tmp_path, 10)


@pytest.mark.slow
@pytest.mark.soak
def test_a_thousand_runs_leave_no_session(site, tmp_path):
    list_objects(site, tmp_path, 1_000)
