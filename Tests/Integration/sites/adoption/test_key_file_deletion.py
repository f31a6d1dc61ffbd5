"""`kmsctl nginx delete-key-files` loses nothing, and an edit keeps a file's attributes."""

import itertools
import os
import shutil
import signal
import struct
import subprocess

import pytest
from any_backend import environment
from fleet import backends
from managed import full_access

from certificates import HOST
from processes import PATIENCE, output_of, run, wait_until
from tls_material import make_key, written

pytestmark = pytest.mark.slow

kmsd = backends("fortanix")


def add_site(web, name: str):
    """Returns the key file, which has a directory of its own."""
    directory, host = web.folder / "keys" / name, f"{name}.test"
    directory.mkdir(parents=True)
    key, certificate = web.pair(host)
    key = key.rename(directory / f"{name}.key")
    web.add_site(host, (key, certificate))
    return key


def adopt(web):
    web.start()
    web.adopt(web.enroll())


@kmsd
def test_each_user_of_a_file_is_named(web):
    key = add_site(web, "mail")
    adopt(web)
    users = [web.settings.with_name(name) for name in ("dovecot.conf", "postfix.cf")]
    clause = f"{users[0]} and {users[1]} appear to use"
    reference = web.root / "kms/mail-test.pem"
    for file in users:
        file.write_text(f"key = {key}\nother_key = {reference}\n")
    assert f"{clause} it" in web("delete-key-files", "--yes", "--allow-no-backup", code=1) and key.exists()
    assert f"{clause} {reference}" in web("adopt", "--undo", "--dry-run")
    web("delete-key-files", "--yes", "--allow-no-backup", "--allow-used")
    assert not key.exists()


@kmsd
def test_the_usual_places_need_no_option(web):
    """The keys are in a separate /etc with only basic files, so installed packages do not matter."""
    etc = web.folder / "copy"
    (etc / "ssl").mkdir(parents=True)
    for name in ("passwd", "group", "hosts", "nsswitch.conf", "ld.so.cache", "ssl/openssl.cnf"):
        shutil.copy(f"/etc/{name}", etc / name)
    places = ["ssl/private/a.key", "nginx/ssl/b.key", "nginx/c.key", "letsencrypt/live/d.test/privkey.pem"]
    for index, place in enumerate(places):
        key, certificate = web.pair(f"{index}.test")
        (etc / place).parent.mkdir(parents=True, exist_ok=True)
        key.rename(etc / place)
        web.add_site(f"{index}.test", (f"/etc/{place}", certificate))
    (etc / "mail.conf").write_text("key = /etc/nginx/ssl/${name}.key")
    own_etc = ("unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', etc)
    web.nginx.wrap(*own_etc)
    web.start()
    run(*own_etc, *web.command("adopt", web.enroll(), "--yes"), env=web.env)
    output = output_of(
        run(*own_etc, *web.command("delete-key-files", "--yes", "--allow-no-backup", "--allow-skipped"), env=web.env)
    )
    assert [place for place in places if (etc / place).exists()] == ["nginx/ssl/b.key"], output
    assert "/etc/mail.conf appears to use it" in output and "could not cover" not in output


@kmsd
def test_a_file_that_changes_during_the_question_is_kept(web):
    changed, other = add_site(web, "changed"), add_site(web, "other")
    adopt(web)
    ours, theirs = os.openpty()
    web.callback(os.close, ours)
    with subprocess.Popen(
        web.command("delete-key-files", "--allow-no-backup"),
        env=web.env,
        stdin=theirs,
        stderr=theirs,
        stdout=subprocess.PIPE,
    ) as process:
        os.close(theirs)
        seen = b""
        while b"Continue?" not in seen:
            seen += os.read(ours, 4096)
        changed.write_bytes(web.pair("new")[0].read_bytes())
        os.write(ours, b"y\n")
        output = process.communicate(timeout=PATIENCE)[0].decode()
    assert process.returncode == 1 and "--allow-changed" in output
    assert changed.exists() and not other.exists()
    assert f"{changed}: this file still has" in output_of(web.doctor())
    web("delete-key-files", "--yes", "--allow-no-backup", "--allow-changed")
    assert not changed.exists() and "this file still has" not in output_of(web.doctor())


@kmsd
def test_ctrl_c_says_what_has_happened(web):
    key = add_site(web, "site")
    adopt(web)
    ours, theirs = os.openpty()
    web.callback(os.close, ours)
    command = web.command("delete-key-files", "--allow-no-backup")
    with subprocess.Popen(command, env=web.env, stdin=theirs, stderr=theirs) as process:
        os.close(theirs)
        for text in (b"Continue?", b"interrupted; nothing was changed"):
            seen = b""
            while text not in seen:
                seen += os.read(ours, 4096)
            process.terminate()
    assert process.returncode == -signal.SIGTERM and key.exists()


@kmsd
def test_a_file_is_kept_until_a_tested_backup_has_its_key(web):
    key = add_site(web, "site")
    adopt(web)
    assert "kmsd test-backup" in web("delete-key-files", "--yes", code=1) and key.exists()
    test = (web.binaries.kmsd, "test-backup", "--data", web.kms.data, "--master-key-file")
    backup, saved_key = web.folder / "near", shutil.copy(web.kms.master_key_file, web.folder)
    run(web.binaries.kmsd, "backup", "--data", web.kms.data, backup)
    run(*test, saved_key, backup)
    assert "no copy of the master key is known to survive" in web("delete-key-files", "--yes", code=1)
    run(*test, "/dev/stdin", backup, input=web.kms.master_key_file.read_bytes())
    assert "kmsd backup --copy-to" in web("delete-key-files", "--yes", code=1) and key.exists()
    web.back_up_kms()
    web("delete-key-files", "--yes")
    assert not key.exists()
    web.restore_kms()
    wait_until(lambda: web.uses_kms("site.test"), "a signature of the restored KMS")


@backends("openbao")
def test_another_kms_reports_no_backup(web, backend):
    environment(backend, web.settings.parent, **full_access(backend))
    key = add_site(web, "site")
    web.start()
    web.adopt()
    assert "cannot see whether the KMS has a backup" in web("delete-key-files", "--yes", code=1) and key.exists()
    assert "Next, replace the imported keys" in web("delete-key-files", "--yes", "--allow-no-backup")
    assert not key.exists()


@kmsd
def test_nothing_is_deleted_if_nginx_needs_one_file(web):
    keys = [add_site(web, name) for name in ("needed", "other")]
    web.add_site(more=f"proxy_ssl_certificate needed.test.crt; proxy_ssl_certificate_key {keys[0]};")
    site = web.root / "sites" / HOST
    site.write_text(
        site.read_text().replace("location /", "location /up { proxy_pass https://127.0.0.1:1; } location /")
    )
    adopt(web)
    assert "`nginx -t` fails without" in web("delete-key-files", "--yes", "--allow-no-backup", "--allow-used", code=2)
    assert [list(key.parent.iterdir()) for key in keys] == [[key] for key in keys]


@kmsd
@pytest.mark.parametrize("call", ["rename", "unlink"])
def test_killed_at_any_step(web, call):
    """The key is behind a link, as certbot's are."""
    link = add_site(web, "live")
    content, file = link.read_bytes(), link.rename(link.parent.parent / "privkey1.pem")
    link.symlink_to("../privkey1.pem")
    adopt(web)

    def files() -> set:
        return {path for path in file.parent.rglob("*") if not path.is_dir()}

    def is_killed(step) -> bool:
        strace = ("strace", "-o", web.folder / "trace", "-e", f"inject={call}:signal=KILL:when={step}")
        return (
            run(
                *strace, *web.command("delete-key-files", "--yes", "--allow-no-backup"), env=web.env, check=False
            ).returncode
            != 0
        )

    leftovers = 0
    for step in itertools.takewhile(is_killed, itertools.count(1)):
        leftovers += not file.exists()
        has_key = any(path.is_file() for path in files())
        assert ("this file still has" in output_of(web.doctor())) == has_key, step
        if has_key:
            user = written(web.settings.parent / "user.conf", f"key {link}".encode())
            web("delete-key-files", "--yes", "--allow-no-backup", code=1)
            assert files() == {file, link} and link.read_bytes() == content
            user.unlink()
            assert is_killed(step)
        web("delete-key-files", "--yes", "--allow-no-backup")
        assert files() == set(), step
        file.write_bytes(content)
        link.symlink_to("../privkey1.pem")
    assert leftovers and files() == set()


def acl(user: int) -> bytes:
    """Linux's encoding of u::rw-,u:USER:rw-,g::r--,m::rw-,o::---."""
    entries = [(1, 6, -1), (2, 6, user), (4, 4, -1), (16, 6, -1), (32, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


@kmsd
def test_an_edit_and_its_rollback_keep_the_attributes(web):
    def attributes() -> list:
        extended = [{name: os.getxattr(site, name) for name in os.listxattr(site)} for site in sites]
        return extended + [(site.stat().st_uid, site.stat().st_gid, site.stat().st_mode) for site in sites]

    # The handshake with this site fails after the edit.
    web.add_site("a.test", web.pair("a.test", key=make_key("rsa")), "ssl_ciphers AES128-GCM-SHA256;")
    sites = [web.add_site(), web.add_site("plain.test")]
    os.chown(sites[0], 1, 2)
    os.setxattr(sites[0], "system.posix_acl_access", acl(3))
    os.setxattr(sites[0], "user.note", b"mine")
    os.setxattr(sites[0].parent, "system.posix_acl_default", acl(4))
    web.start()
    before = attributes()
    assert "are as before" in web.adopt(web.enroll(), code=3) and attributes() == before
    web.adopt(web.enroll(), "--site", HOST, "--site", "plain.test")
    assert all("/kms/" in site.read_text() for site in sites) and attributes() == before
    web.adopt("--undo")
    assert attributes() == before


@kmsd
def test_a_lost_api_key_has_a_remedy(web):
    web.add_site()
    adopt(web)
    (web.settings.parent / "api-key").unlink()
    row = web.status()
    assert row["state"] == "kms-unavailable" and "kmsctl nginx adopt NAME.kms" in row["remedy"]
    web.adopt(web.enroll())
    web("sync")
    assert web.status()["state"] == "ok"
