"""`kmsctl nginx adopt` without renewal."""

import itertools
import json
import os
import re
import shlex
import socket
import tomllib

import pytest
from any_backend import NAMES, environment
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from fleet import backends
from managed import full_access

from certificates import HOST
from clients.tls_client import connect, get
from processes import free_port, output_of, run
from tls_material import make_key, written

kmsd = backends("fortanix")


@kmsd
def test_two_commands_and_the_way_back(web):
    site = web.add_site()
    web.start()
    before, text = web.snapshot(), site.read_text()
    assert "no KMS is configured" in web.adopt(code=2)
    assert "Import the key" in web("adopt", web.enroll(), "--dry-run")
    assert "Use --yes" in web("adopt", web.file, code=64)
    assert (web.snapshot(), web.keys()) == (before, [])
    assert "has no site with a key in the KMS" in web("check", code=2)
    with web.traffic():
        output = web.adopt(web.file)
    assert ": signed" in web("check")
    assert "still on disk" in output and "kmsctl key rotate" in output and web.uses_kms()
    assert site.read_text() == re.sub(f"{HOST}.(key|crt)", "kms/app-aserracorp-com.pem", text)
    used = web.file.read_text()
    assert "credentials have been removed" in output and web.settings.with_name("api-key").read_text() not in used
    assert not {"api_key", "setup_api_key"} & tomllib.loads(used).keys()
    assert "unchanged" in web.adopt(web.file)
    assert (len(web.keys()), web.reloads()) == (1, 1)
    with web.traffic():
        web.adopt("--undo")
    assert web.snapshot() == before and not web.uses_kms()
    assert f"`kmsctl server add {web.name}`" in web.adopt(web.file, code=2)
    web.adopt(web.enroll())
    assert len(web.keys()) == 1 and web.uses_kms()
    web.add_site("b.test")
    assert "the server file can no longer import keys" in web.adopt(web.file, code=4)


@pytest.mark.slow
@kmsd
def test_check_sees_another_sites_certificate(web):
    site = web.add_site()
    web.start()
    assert "web2.kms" in web("adopt", "web2.kms", "--yes", code=2)
    web.adopt(web.enroll())
    site.write_text(site.read_text().replace(f"server_name {HOST}", "server_name shop.example.com"))
    assert "is not a certificate for shop.example.com" in web("check", code=2)


@pytest.mark.slow
@backends(*NAMES)
def test_a_configured_slot(web, backend):
    environment(backend, web.settings.parent, **full_access(backend))
    web.add_site()
    web.add_site("odd.example", web.pair("odd.example", key=ec.generate_private_key(ec.BrainpoolP256R1())))
    web.add_site("ed25519.example", web.pair("ed25519.example", key=ed25519.Ed25519PrivateKey.generate()))
    web.start()
    before = web.snapshot()
    assert "odd.example: skipped" in web.adopt(code=1)
    assert web.uses_kms() and web.served("ed25519.example")
    web.adopt("--allow-skipped")
    web.adopt("--undo")
    assert web.snapshot() == before
    assert "Import" not in web.adopt("--site", HOST)


@kmsd
@pytest.mark.slow
def test_configurations_as_people_have_them(web):
    root, shared, ports = web.root, make_key(), [free_port() for _ in range(3)]
    for name in ("inherited", "with space", "both", "locked", "stream", "mail", "starttls", "variable.test", "ec"):
        web.pair(name, name.split()[0].removesuffix(".test") + ".test")
    web.pair("rsa", "ec.test", make_key("rsa"))
    for name in ("one", "two"):
        web.pair(name, f"{name}.test", shared)
    written(root / "both.pem", (root / "both.key").read_bytes() + (root / "both.crt").read_bytes())
    run("openssl", "pkey", "-in", root / "locked.key", "-aes256", "-passout", "pass:a b c", "-out", root / "locked.enc")
    written(root / "passwords", b"wrong\r\na b c\r\n")
    written(root / "snippet", b"ssl_certificate_key ./one.key;")
    directives = {
        "inherited": "",
        "with": "ssl_certificate 'with space.crt'; ssl_certificate_key # why; not\r\n\t\"with space.key\" ;",
        "both": "ssl_certificate both.pem;ssl_certificate_key both.pem;",
        "locked": "ssl_password_file passwords; ssl_certificate locked.crt; ssl_certificate_key locked.enc;",
        "one": "ssl_certificate one.crt; include snippet;",
        "two": "ssl_certificate two.crt; include snip*;",
        "ec": "ssl_certificate rsa.crt; ssl_certificate ec.crt;"
        "ssl_certificate_key rsa.key; ssl_certificate_key ec.key;",
        "variable": "ssl_certificate $ssl_server_name.crt; ssl_certificate_key $ssl_server_name.key;",
    }
    text = "# caf\xe9 ssl_certificate_key old.key;\r\n" + "".join(
        f"server{{listen 127.0.0.1:{web.port} ssl; server_name {name}.test;\r\n{lines}}}\r\n"
        for name, lines in directives.items()
    )
    os.chown(written(root / "available", text.encode("latin-1")), 1, 1)
    (root / "sites/linked").symlink_to("../available")
    web.add_site()

    def block(name, port, listen="ssl;"):
        return (
            f"server {{ listen 127.0.0.1:{port} {listen} ssl_certificate {name}.crt; ssl_certificate_key {name}.key; }}"
        )

    web.start(
        "ssl_certificate inherited.crt; ssl_certificate_key inherited.key;",
        f"""load_module /usr/lib/nginx/modules/ngx_stream_module.so;
        load_module /usr/lib/nginx/modules/ngx_mail_module.so;
        stream {{ ssl_protocols TLSv1.3; {block("stream", ports[0], "ssl; return hello;")} }}
        mail {{ ssl_protocols TLSv1.3; auth_http 127.0.0.1:1; {block("mail", ports[1], "ssl; protocol imap;")}
            {block("starttls", ports[2], "; protocol imap; starttls on;")} }}""",
    )
    before = web.snapshot()
    web.adopt(web.enroll(), "--site", HOST.upper())
    assert web.uses_kms() and not web.uses_kms("one.test")
    assert "variable" in web.adopt(web.enroll(), "--site", "variable.test", code=2)
    output = web.adopt(web.file, "--allow-skipped")
    assert "variable.test: skipped" in output and f"{HOST}: unchanged" in output
    assert output.count("no local handshake") == 1
    assert [name for name in directives if not web.uses_kms(f"{name}.test")] == ["variable"]
    assert web.uses_kms("stream.test", ports[0]) and web.uses_kms("mail.test", ports[1])
    assert len(web.keys()) == 11
    assert not any(b"PRIVATE" in file.read_bytes() for file in (root / "kms").iterdir())
    web.adopt("--undo", "--site", "both.test")
    assert not web.uses_kms("both.test") and web.uses_kms("with.test")
    web.adopt("--undo")
    assert web.snapshot() == before


@pytest.mark.slow
@kmsd
@pytest.mark.parametrize(
    ("ciphers", "has_module", "warns"), [("HIGH", False, True), ("HIGH", True, False), ("HIGH:!kRSA", False, False)]
)
def test_the_plan_names_a_site_that_accepts_rsa_key_exchange(web, ciphers, has_module, warns):
    web.nginx.module = web.nginx.module if has_module else None
    web.add_site(files=web.pair(HOST, key=make_key("rsa")), more=f"ssl_ciphers {ciphers};")
    web.start()
    assert (f"Add :!kRSA to the ssl_ciphers of {HOST}" in web("adopt", web.enroll(), "--dry-run")) == warns


@pytest.mark.slow
@kmsd
def test_undo_keeps_later_edits_and_restores_a_disabled_site(web):
    first, second = web.add_site(), web.add_site("b.test").rename(web.root / "available")
    (link := web.root / "sites/b").symlink_to(second)
    web.start()
    texts = [first.read_text(), second.read_text()]
    web.adopt(web.enroll())
    link.unlink()
    first.write_text("# A later edit.\n" + first.read_text())
    web.kms.run_kmsctl("server", "remove", web.name, "--yes")
    web.adopt("--undo")
    assert [first.read_text(), second.read_text()] == ["# A later edit.\n" + texts[0], texts[1]] and web.served()


@kmsd
@pytest.mark.parametrize("cause", ["kRSA", "cannot load", pytest.param("did not reload", marks=pytest.mark.slow)])
def test_a_failure_restores_everything(web, cause):
    ciphers = "ssl_ciphers AES128-GCM-SHA256;" * (cause == "kRSA")
    web.add_site(files=web.pair(HOST, key=make_key("rsa")), more=ciphers)
    web.start()
    if cause == "cannot load":
        web.env["KMS_PKCS11_MODULE"] = "/nonexistent"
    if cause == "did not reload":
        busy = web.enter_context(socket.create_server(("127.0.0.1", 0)))
        (web.root / "sites/busy").write_text(f"server {{ listen 127.0.0.1:{busy.getsockname()[1]}; }}")
    before = web.snapshot()
    output = web.adopt(web.enroll(), code=2 if cause == "cannot load" else 3)
    assert cause in output and "are as before" in output
    assert web.snapshot() == before and not web.uses_kms()


@pytest.mark.slow
@kmsd
def test_key_files_are_deleted_only_if_nothing_is_lost(web):
    web.add_site()
    web.add_site("changed.test")
    web.add_site("used.test", more="proxy_ssl_certificate used.test.crt; proxy_ssl_certificate_key used.test.key;")
    web.start()
    assert "upstream" in web.adopt(web.enroll())
    web.pair("new")[0].rename(web.root / "changed.test.key")
    key = web.sites()[0]["key"]
    web.kms.run_kmsctl("key", "disable", key, "--yes")
    assert "disabled" in web("delete-key-files", "--yes", "--allow-no-backup", code=1)
    web.kms.run_kmsctl("key", "enable", key)
    web("delete-key-files", "--yes", "--allow-no-backup", code=1)
    assert {file.stem for file in web.root.glob("*.key")} == {"changed.test", "used.test"}
    refusal = web.adopt("--undo", code=2)
    assert "is gone" in refusal and "--site" in refusal
    web.nginx.reload()
    assert web.uses_kms()


@kmsd
@pytest.mark.slow
@pytest.mark.parametrize("call", ["rename", "sendto"])
def test_killed_at_any_step(web, pebble, call, size):
    """strace kills it before each new file or packet."""
    web.add_site()
    web.add_site("b.test")
    web.start(f"server {{ listen {pebble.challenge_port}; return 403; }}")
    options, trace = web.renewal(pebble) * (call == "rename"), web.folder / "trace"

    def is_killed(step, *arguments) -> bool:
        strace = ("strace", "-o", trace, "-e", f"trace={call}", "-e", f"inject={call}:signal=KILL:when={step}")
        code = run(*strace, *web.command("adopt", "--yes", *arguments), env=web.env, check=False).returncode
        assert code in (0, -9)
        web.nginx.stop()
        web.nginx.start()
        assert web.served() and web.served("b.test")
        return code != 0

    before = web.snapshot()
    for step in itertools.count(1, size(short=7, whole=1)):
        was_killed = is_killed(step, web.enroll(), *options)
        web.adopt(web.file, *options)
        assert len(web.keys()) == 2 and web.uses_kms() and web.uses_kms("b.test")
        assert web("sync") == ""
        is_killed(step, "--undo")
        web.adopt("--undo")
        assert web.snapshot() == before, step
        web.kms.run_kmsctl("key", "delete", "--yes", "--force", *web.keys())
        if not was_killed:
            break
    assert step > 10


@kmsd
@pytest.mark.slow
@pytest.mark.parametrize(
    "directives", ["ssl_session_tickets off;", "ssl_conf_command Options -SessionTicket; ssl_session_cache builtin;"]
)
def test_a_site_that_cannot_resume_sessions(web, directives):
    warning = "cannot resume TLS sessions"
    site = web.add_site(more=directives)
    other = web.add_site("other.test", more=directives)
    web.start(workers=2)
    assert web("adopt", web.enroll(), "--dry-run").count(warning) == 1
    resuming = web.add_site("resuming.test")
    web.nginx.reload()
    own, shared = web("adopt", web.file, "--dry-run").split(f"For {', '.join(sorted([HOST, other.name]))}:\n")
    assert own.count("Import the key") == 3 and warning not in own and shared.count(warning) == 1
    resuming.unlink()
    other.unlink()
    web.nginx.reload()
    web.adopt(web.file)
    report = output_of(web.doctor())
    assert warning in report
    advice = re.search("`(ssl_session_cache [^`]*)`", " ".join(report.split()))[1]
    site.write_text(site.read_text().replace(directives, f"{directives} {advice}"))
    web.nginx.reload()
    assert warning not in output_of(web.doctor())
    for client in web.clients:
        with connect(web.port, client) as first:
            get(first)
            with connect(web.port, client, session=first.session) as second:
                assert second.session_reused


@kmsd
@pytest.mark.slow
def test_a_deleted_key_has_left_its_chain_in_another_group(web):
    files = web.pair("left.example.com")
    web.add_site("left.example.com", files)
    web.start()
    web.kms.run_kmsctl("group", "create", f"{web.name}-other")
    web.kms.run_kmsctl(
        "cert", "import", "left-example-com-cert", "--without-key", "--file", files[1], "--group", f"{web.name}-other"
    )
    advice = re.search(r"run: kmsctl (key delete \S+)", web.adopt(web.enroll()))[1]
    web.kms.run_kmsctl(*advice.split(), "--yes")
    web.adopt(web.enroll())
    assert "left-example-com-cert" in [one["name"] for one in web.kms.json("key", "list", "--group", web.name)]


@kmsd
def test_status_names_who_can_export_or_delete_a_sites_key(web):
    def findings() -> dict:
        answers = json.loads(web.kms.run_kmsctl("status", "--json", "--state=none", check=False).stdout)["answers"]
        found = [one for answer in answers if answer["question"] == "access" for one in answer["findings"]]
        return {one["kind"]: one for one in found if {key, app} & set(one["subjects"])}

    web.add_site(f"{web.name}.test")
    web.start()
    web.adopt(web.enroll())
    (key,), app = web.keys(), f"{web.name} tool"
    web.kms.run_kmsctl("app", "create", app, "--group", web.name)
    assert findings() == {}
    run(web.binaries.kmsd, "allow-export", "--data", web.kms.data, "--key", key)
    assert findings().keys() == {"key-exportable"}
    web.kms.run_kmsctl("app", "update", app, "--group", f"{web.name}=ALL")
    found = findings()
    assert {kind: one["subjects"] for kind, one in found.items()} == {"app-can-delete": [app], "key-exportable": [key]}
    for one in found.values():
        words = shlex.split(re.search("`kmsctl (.*)`", one["remedy"])[1].replace("KEY", key))
        # At a terminal, the removal of EXPORT asks first.
        web.kms.run_kmsctl(*words, *["--yes"] * ("--no-export" in words))
    assert findings() == {} and web.uses_kms(f"{web.name}.test")
