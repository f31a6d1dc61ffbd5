"""What a release's renewer and alarm stored about a failed renewal. Recording needs root."""

import hashlib
import json
import shutil
from pathlib import Path

from web_host import Host

from processes import clean_environment, output_of, run

# The alarm has fixed paths, so it gets its own /etc, /run and /var/lib.
WITH_OWN_FILES = 'cd "$1"; shift; mount --bind etc /etc; mount --bind run /run; mount --bind lib /var/lib; exec "$@"'


def renewer_environment(web: Host) -> dict:
    return clean_environment(SSL_CERT_FILE=web.env["SSL_CERT_FILE"])


def renewal_result(web: Host) -> Path:
    (file,) = web.folder.glob("renewer/**/kmsctl-renew/*.json")
    return file


def with_todays_paths(result: str, web: Host, lego_user: str = "") -> str:
    """A result applies only to the settings that it names by a digest, and those include this test's paths.

    They also include lego's user, if the renewer runs as root.
    """
    (file,) = web.folder.glob("renewer/*/renewer.json")
    saved = json.loads(file.read_text())
    proof = json.loads(result)["proof"]
    options = ["--server", saved["acmeServer"], "--email", saved["email"], "--accept-tos"]
    challenge = ["--http", "--http.webroot", str(file.with_name("webroot"))]
    variables = [f"{name}={value}" for name, value in sorted(saved["variables"].items())]
    account = [saved["account"], "", lego_user, str(saved["httpPort"])]
    words = [*options, *challenge, *variables, *account, *proof["names"], saved["importedKeys"]["general"]]
    return result.replace(proof["settings"], hashlib.sha256("\0".join(words).encode()).hexdigest())


def status_command(web: Host) -> list:
    return [web.binaries.kmsctl, "status", "--nginx-conf", web.nginx.configuration, f"--state={web.folder}/renewer"]


def record_failure(web: Host, site: str, folder: Path) -> dict:
    """A test order fails while NGINX is stopped. The alarm announces both failures, and then NGINX starts again."""
    shutil.copytree("/etc", folder / "etc", symlinks=True)
    for name in ("run", "lib/nginx", "etc/kms-pkcs11"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    (folder / "etc/kms-pkcs11/status.conf").write_text("KMSCTL_ALARM=/bin/true\n")

    def check() -> dict:
        command = [*status_command(web), "--alarm", "--json"]
        result = run(
            "unshare", "--mount", "sh", "-ec", WITH_OWN_FILES, "sh", folder, *command, env=web.env, check=False
        )
        answers = json.loads(result.stdout)["answers"]
        return {
            "failures": [one for answer in answers for one in answer["findings"] if one["level"] == "failure"],
            "state": (folder / "lib/kms-status/alarm.json").read_text(),
        }

    web.nginx.stop()
    test = ["site", "renew", site, "--dry-run", f"--state={web.folder}/renewer"]
    output = output_of(run(web.binaries.kmsctl, *test, env=renewer_environment(web), check=False))
    result = renewal_result(web).read_text()
    assert "failure" in json.loads(result)["proof"], output
    assert with_todays_paths(result, web, "kms-renewer false") == result
    checks = [check()]
    web.nginx.start()
    checks.append(check())
    return {"result": result, "checks": checks}
