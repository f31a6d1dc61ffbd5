"""A server that renews for itself: its last result, and the loss of its folder."""

import shlex
import shutil

import pytest
from fleet import backends

from advice import quoted_advice
from certificates import HOST
from processes import output_of, run

pytestmark = [pytest.mark.slow, backends("fortanix")]
OTHER = "gone.example.com"


@pytest.fixture
def web(web, backend, pebble):
    web.add_site(HOST, web.pair(HOST, f"{HOST} {OTHER}"))
    web.start(f"server {{ listen 127.0.0.1:{pebble.challenge_port}; }}")
    web.options = web.renewal(pebble)
    web.adopt(web.enroll(), *web.options)
    web.key = web.sites()[0]["key"]
    yield web
    pebble.resolve(OTHER, None)
    # The next test gets the same names.
    for key in web.kms.json("key", "list", "--group", web.name):
        web.kms.run_kmsctl("key", "delete", key["kid"], "--yes", "--force")


def kmsctl(web, *arguments, code=0, **variables):
    place = ("--nginx-conf", web.nginx.configuration) if arguments[0] in ("site", "status") else ()
    result = run(web.binaries.kmsctl, *arguments, *place, env=web.env | variables, check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def as_administrator(web, *arguments):
    return kmsctl(web, *arguments, KMSCTL_SESSION=str(web.kms.directory / "session.json"))


def advice(output, words):
    return shlex.split(quoted_advice(output, f"kmsctl [^`]*{words}").replace("ADDRESS", "admin@example.com"))[1:]


def resume_renewal(web, output):
    """The test's port, state and lack of a timer are "the site's other renewal options"."""
    kmsctl(web, *advice(output, "nginx adopt"), *web.options[1:], "--yes")
    before = web.served()
    kmsctl(web, "site", "renew", HOST)
    assert web.served() != before and web("sync") == ""


@pytest.mark.parametrize("options", [(), ("--dry-run",)], ids=["order", "test"])
def test_a_failed_command_fails_status_until_the_cure(web, pebble, options):
    if options:
        # The CA now has validations that it could reuse.
        kmsctl(web, "site", "renew", HOST)
    pebble.resolve(OTHER, "127.0.0.9")
    kmsctl(web, "site", "renew", HOST, *options, code=6)
    web("sync", "--site", HOST)
    output = kmsctl(web, "status", code=2)
    assert f"connection for {OTHER}:" in output and "above" not in output
    block = web.root / "sites" / HOST
    block.write_text(block.read_text().replace(OTHER, ""))
    web.nginx.reload()
    kmsctl(web, *advice(output, "--drop"))
    kmsctl(web, "status")


def test_a_name_that_is_added_to_the_block(web):
    assert "the last proven order was on" in kmsctl(web, "status", "--json")
    block = web.root / "sites" / HOST
    block.write_text(block.read_text().replace("server_name", "server_name new.example.com"))
    kmsctl(web, *advice(kmsctl(web, "status", code=2), "site add"))
    kmsctl(web, "status")
    web.served("new.example.com")


def test_a_name_waits_for_the_block_of_each_certificate(web):
    as_administrator(web, "site", "add", HOST, "--key-type=RSA-2048", "--key=second")
    before = web.served()
    assert "server block" in kmsctl(web, "site", "add", HOST, "new.example.com", code=2) and web.served() == before


def test_a_rollback_to_the_previous_key_is_not_stale(web):
    kmsctl(web, "site", "renew", HOST)
    as_administrator(web, "site", "rotate", HOST)
    web.cert("rollback")
    assert "stale" not in output_of(web.kms.run_kmsctl("site", "list", "--group", web.name))


def test_a_mistyped_name_leaves_no_failure(web, pebble):
    pebble.resolve("typo.example.com", "127.0.0.9")
    names = [f"--domain={name}" for name in (HOST, OTHER, "typo.example.com")]
    assert "--drop" not in web("sync", "--site", HOST, *names, code=6)
    kmsctl(web, "status")


@pytest.mark.parametrize("event", ["renewal", "rotation", "move", "no stored chain"])
def test_a_lost_folder_costs_no_certificate(web, event):
    if event == "rotation":
        web.kms.run_kmsctl("key", "rotate", web.key, "--yes")
    if event == "move":
        web.kms.run_kmsctl("key", "generate", web.name, "--type=ec", "--group", web.name)
    if event == "no stored chain":
        web.kms.run_kmsctl("key", "delete", f"{web.key}-cert", "--yes", "--force")
    web("sync", "--site", HOST, f"--key={web.name}" if event == "move" else "--force")
    current = web.served()
    shutil.rmtree(web.root / "kms")
    for _ in range(2):
        output = web("sync", code=2)
        assert web.served() == current
    web.nginx.stop()
    web.nginx.start()
    assert web.served() == current
    resume_renewal(web, output)


def test_a_lost_folder_of_a_stopped_nginx(web):
    web("sync", "--site", HOST, "--force")
    web.nginx.stop()
    shutil.rmtree(web.root / "kms")
    run(*web.command("sync", "--before-start"), env=web.env, check=False)
    web.nginx.start()
    resume_renewal(web, web("sync", code=2))


def test_a_lost_folder_after_a_theft(web):
    web("sync", "--site", HOST, "--force")
    stolen = web.served()
    rotate = ("site", "rotate", HOST, "--compromised", "--yes", "--force", "--nginx-conf", web.nginx.configuration)
    result = web.kms.run_kmsctl(*rotate, check=False, **web.env)
    # Pebble has not issued the adopted certificate.
    assert result.returncode == 6 and "the old key is revoked, but the certificate" in output_of(result)
    current = web.served()
    assert current.public_key() != stolen.public_key()
    web.nginx.stop()
    shutil.rmtree(web.root / "kms")
    run(*web.command("sync", "--before-start"), env=web.env, check=False)
    web.nginx.start()
    assert web.served() == current
    resume_renewal(web, web("sync", code=2))


@pytest.mark.parametrize("is_advised", [True, False])
def test_a_site_that_is_newer_than_the_restored_kms(web, is_advised):
    name = "blog.example.com"
    web.back_up_kms()
    as_administrator(web, "site", "add", name)
    web.add_site(name, [web.root / "kms/blog-example-com.pem"] * 2)
    web("sync")
    lost = web.served(name)
    web.restore_kms()
    command = advice(web("sync", code=5), "--key") if is_advised else ["site", "rotate", name]
    assert "needs an administrator" in kmsctl(web, *command, code=1)
    as_administrator(web, *command)
    assert web.served(name).public_key() != lost.public_key() and web("sync") == ""
    assert is_advised or web.kms.json("key", "show", "blog-example-com-cert")


def test_nothing_has_a_chain_anymore(web, pebble):
    """AWS, Azure and Google never store one."""
    web.kms.run_kmsctl("key", "delete", f"{web.key}-cert", "--yes", "--force")
    web.nginx.stop()
    shutil.rmtree(web.root / "kms")
    command = advice(web("sync", code=5), "cert renew")
    command[3:3] = ["--state", web.folder / "acme"]
    kmsctl(web, *command, f"--http.port=:{pebble.challenge_port}", f"--server=https://127.0.0.1:{pebble.port}/dir")
    output = web("sync", code=2)
    web.nginx.start()
    resume_renewal(web, output)


def test_an_undo_ends_the_renewal(web):
    assert "gets no further certificates" in web.adopt("--undo")
    web.nginx.stop()
    web.nginx.start()
    web.adopt(web.enroll())
    web("sync")
    assert web.status()["state"] == "ok"
