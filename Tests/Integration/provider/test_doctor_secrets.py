"""`kmsctl doctor` reports real private keys, and credentials that every user can read."""

import json
from pathlib import Path

import pytest

from clients.reference_pem import write_reference
from kms import P256_KEY, RSA_KEY
from processes import output_of, run

pytestmark = pytest.mark.slow

# Not in the format of an API key, so only the name of its setting reveals it.
PIN = "hvs.CanaryOfThisTest"


def doctor(site, *options, wrapper=(), code=0, **environment) -> list[dict]:
    command = (site.kms.binaries.kmsctl, "doctor", "--json", "--key", P256_KEY, *options)
    result = run(*wrapper, *command, env=site.engine | environment, check=False)
    assert result.returncode == code, output_of(result)
    assert site.kms.api_key[:40] not in output_of(result) and PIN not in output_of(result)
    return json.loads(result.stdout)["steps"]


def write(path: Path, text: str, mode: int = 0o644) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)
    return path


def convert(source: Path, name: str, *options) -> Path:
    run("openssl", "pkey", "-in", source, *options, "-out", source.with_name(name))
    return source.with_name(name)


def real_key(site, algorithm: str = "EC -pkeyopt group:P-256") -> Path:
    path = site.directory / f"real-{algorithm.split()[0]}.key"
    run("openssl", "genpkey", "-algorithm", *algorithm.split(), "-out", path)
    return path


def exposed(steps) -> list[str]:
    """The places of the warnings."""
    found = [step for step in steps if "every user of this machine can read" in step["detail"]]
    assert all(step["state"] == "warning" and step["remedy"] for step in found)
    return sorted(step["detail"].partition(": ")[0] for step in found)


def test_key_files(site):
    real, reference = real_key(site), site.reference(P256_KEY)
    both = write(site.directory / "both", reference.read_text() + real.read_text())
    locked = convert(real, "locked", "-aes256", "-passout", "pass:a")
    expected = {reference: ("ok", "is a key reference,"), locked: ("warning", "is encrypted")}
    for key in (RSA_KEY, P256_KEY):
        file = site.hardware_reference(key)
        expected |= dict.fromkeys((file, convert(file, f"{key}.p8")), ("ok", "is an HSM key reference"))
    others = (real_key(site, "RSA"), real_key(site, "ed25519"), convert(real, "der", "-outform", "DER"))
    expected |= dict.fromkeys((real, both, *others), ("warning", "is a real private key"))
    steps = {step.get("subject"): step for step in doctor(site, *(f"--key-file={path}" for path in expected))}
    for path, (state, words) in expected.items():
        assert steps[str(path)]["state"] == state and words in steps[str(path)]["detail"], steps[str(path)]


def test_files_without_a_key(site):
    cut = write(site.directory / "cut", real_key(site).read_text()[:100])
    expected = {
        site.directory / "missing": "No such file",
        site.directory: "is a directory",
        site.certificate(P256_KEY): "neither a private key nor",
        cut: "is damaged",
    }
    steps = {step.get("subject"): step for step in doctor(site, *(f"--key-file={path}" for path in expected), code=2)}
    for path, words in expected.items():
        assert steps[str(path)]["state"] == "failed" and words in steps[str(path)]["detail"], steps[str(path)]


def test_keys_of_nginx(site):
    real, hsm = real_key(site), convert(site.hardware_reference(RSA_KEY), "hsm.key")
    keys = "".join(f'ssl_certificate_key "{key}";\n' for key in (real, hsm, f"data:{real.read_text()}"))

    def details(engine: str) -> str:
        steps = doctor(site, "--nginx-conf", write(site.directory / "nginx.conf", engine + keys))
        assert real.read_text().splitlines()[1] not in str(steps)
        return "\n".join(f"{step['state']}: {step['detail']}" for step in steps if step["step"] == "nginx")

    found = details("ssl_engine cloudhsm;")
    assert f"warning: these are real private keys, not key references: {real}, data:<redacted>" in found
    assert "ok: these HSM key references" in found and str(hsm) in found
    assert "warning: the kms-pkcs11 provider is not loaded" in details("")


def test_credentials_in_openssl_and_nginx(site):
    folder, key = site.directory, site.kms.api_key
    secret = {name: write(folder / name, f"{PIN}\n") for name in ("by-pin", "by-source", "by-file")}
    hop = write(folder / "hop", f"file:{secret['by-file']}\n")
    included = write(folder / "included.cnf", f"[b]\npkcs11-module-token-pin = {PIN}\n")
    lines = [f'PIN = "{PIN}"', f"# PIN={key}", f"PIN=file:{secret['by-pin']}", f"pkcs11-module-token-pin=file:{hop}"]
    harmless = ["PIN=env:NAME", "# PIN=your key", "PIN=", "SPIN=1", "PIN=${ENV::CLOUDHSM_PIN}", f".include {included}"]
    cnf = write(folder / "openssl.cnf", "\r\n".join(lines + harmless))
    reference = write_reference(f"pkcs11:object={P256_KEY}?pin-value={PIN}", folder / "reference")
    reference.chmod(0o644)
    sites = write(
        folder / "site.conf",
        f'ssl_certificate_key "engine:pkcs11:pkcs11:pin-value={PIN};object=a";\n'
        f'ssl_certificate_key "engine:pkcs11:pkcs11:object=a?pin-source={secret["by-source"]}";\n'
        f"ssl_certificate_key {reference};\n",
    )
    nginx = write(folder / "nginx.conf", f"env CLOUDHSM_PIN; include site.conf;\nenv CLOUDHSM_PIN={PIN};\n")

    def places() -> list[str]:
        return exposed(doctor(site, "--nginx-conf", nginx, OPENSSL_CONF=str(cnf)))

    others = [f"{included}:2", f"{sites}:1", f"{nginx}:2", str(reference), *(f"{path}:1" for path in secret.values())]
    assert places() == sorted([f"{cnf}:1", f"{cnf}:2", *others])
    cnf.chmod(0o640)
    assert places() == sorted(others)
    folder.chmod(0o750)
    assert places() == []


def test_credentials_in_units_and_environment_files(site):
    """In a mount namespace, with files of this test on top of /etc."""
    etc, key = site.directory / "etc", site.kms.api_key
    unit = "systemd/system/nginx.service.d/kms.conf"
    files = {
        unit: f'[Service]\nEnvironment="A=1" "CLOUDHSM_PIN={PIN}"\nEnvironmentFile=-/etc/web.env\n'
        "Environment=OPENSSL_CONF=/etc/web.cnf KMS_PKCS11_CONF=/etc/web.toml\nEnvironment=BAO_TOKEN= A=1\n",
        "systemd/system/agent.service": f"ExecStart=sdkms_agent.sh zone url {key} host\n"
        "ExecStart=kmsctl --api-key-file /etc/agent-key\n",
        "agent-key": PIN,
        "web.env": f"WEB_KEY={key}\n",
        "web.cnf": f"PIN={PIN}\n",
        "web.toml": f'label = "a"\napi_key = "{PIN}"\n',
        "default/nginx": f"export FORTANIX_API_KEY='{PIN}'\n",
        "kms-pkcs11/api-key": key,
        "kms-pkcs11/nginx-sync.conf": f"DO_AUTH_TOKEN={PIN}\nDO_TTL=30\nHETZNER_API_KEY_FILE=/etc/none\n",
        "kms-pkcs11/nginx-sync.d/www.conf": f"RFC2136_TSIG_SECRET={PIN}\n",
        "kms-pkcs11/kms-pkcs11.conf": f'api_key = "{PIN}"\n',
    }
    for name, text in files.items():
        write(etc / name, text, 0o600 if name == unit else 0o644)
    for folder in (etc, *filter(Path.is_dir, etc.rglob("*"))):
        folder.chmod(0o755)
    script = f'mount -t overlay overlay -o lowerdir={etc}:/etc /etc && exec "$@"'
    steps = doctor(site, wrapper=("unshare", "--mount", "sh", "-c", script, "sh"))
    assert exposed(steps) == sorted(f"/etc/{name}:{2 if name in (unit, 'web.toml') else 1}" for name in files)
    assert sum("systemctl show" in step["detail"] for step in steps) == 1
