"""A secret that is given in place of its path appears in no output and no log."""

import base64
import json
import random
import re
import sys
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from clients.authenticator import Authenticator
from interface import settings
from kms import toml
from kmsd_api import basic
from processes import clean_environment, free_port, output_of, run
from tls_material import key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

RANDOM = random.Random(1)
PEM = key_der(make_key("rsa"), Encoding.PEM).decode()


def token(size: int, encode=base64.urlsafe_b64encode) -> str:
    return encode(RANDOM.randbytes(size)).decode()


# These have a recognizable form, so they are also hidden where no secret belongs.
KEYS = {
    "json": json.dumps({"type": "service_account", "private_key": PEM}),
    "pem": PEM,
    "one-line-pem": PEM.replace("\n", "\\n"),
    "base64": token(122, base64.b64encode),
    "base64-with-leading-slash": "/" + token(48, base64.b64encode)[1:],
    "long-base64": base64.b64encode(3 * PEM.encode()).decode(),
    "jwt": ".".join(token(size) for size in (30, 300, 96)),
    "hex": RANDOM.randbytes(32).hex(),
    "ini": f"[zq]\nzq = {token(30)}",
}
PASSWORDS = {"token": "s." + token(18), "word": "xylograph", "phrase": "quixotic zephyrs.jumbled", "code": "9182736450"}
FORMS = KEYS | PASSWORDS

AZURE = {"backend": "azure", "tenant_id": "t", "client_id": "c", "authority_host": "URL", "managed_identity": False}
GOOGLE = {"backend": "google", "key_ring": "projects/p/locations/l/keyRings/r", "metadata_server": False}
OPENBAO = {"backend": "openbao", "auth": "jwt", "auth_role": "r"}
AWS = {"backend": "aws", "region": "eu-central-1", "sts_endpoint": "URL"}

# Each row has a setting or variable of the module, and the others that make the module read it. `@` is the secret.
MODULE = [
    *({name: "@"} for name in "ca_certs_file ca_certs_dir ca_certs certificates SSL_CERT_FILE".split()),
    *({name: "@"} for name in "KMS_PKCS11_CONF FORTANIX_PKCS11_CONFIG_PATH KMS_PKCS11_API_KEY_FILE".split()),
    *({name: f"{prefix}@"} for name in ("api_key", "FORTANIX_API_KEY") for prefix in ("", "file:", "env:")),
    {"key_file": "@", "cert_file": "ca.pem"},
    {"cert_file": "@", "key_file": "key.pem"},
    {"jwt_file": "@"} | OPENBAO,
    {"jwt_file": "@", "backend": "openbao"},
    *({f"{name}_CLIENT_KEY": "@", f"{name}_CLIENT_CERT": "ca.pem", "backend": "openbao"} for name in ("BAO", "VAULT")),
    *({name: "@"} | GOOGLE for name in "credentials_file GOOGLE_APPLICATION_CREDENTIALS CLOUDSDK_CONFIG".split()),
    *({name: "@"} | AZURE for name in "client_certificate AZURE_CLIENT_CERTIFICATE_PATH".split()),
    *({name: "@"} | AZURE for name in "federated_token_file AZURE_FEDERATED_TOKEN_FILE".split()),
    {"AZURE_FEDERATED_TOKEN_FILE": "@", "AZURE_CLIENT_SECRET": "other"} | AZURE,
    *({name: f"{to}:@"} | AZURE for name in ("client_secret", "client_certificate_password") for to in ("file", "env")),
    *({name: "@"} | AWS for name in "AWS_CREDENTIAL_FILE BOTO_CONFIG".split()),
    *({name: "@", "profile": "p"} | AWS for name in "AWS_SHARED_CREDENTIALS_FILE AWS_CONFIG_FILE".split()),
    {"AWS_WEB_IDENTITY_TOKEN_FILE": "@", "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/r"} | AWS,
    {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": "@", "AWS_CONTAINER_CREDENTIALS_FULL_URI": "URL"} | AWS,
]

INIT = "kmsd init --data=new --admin-email=a@example.com"
DATA = "--data=DATA --passphrase-file=password"
COMMANDS = [
    "kmsctl key list --api-key-file=@",
    "kmsctl doctor --api-key-file=@",
    "kmsctl agent deploy www --output=out --api-key-file=@",
    "kmsctl login --user=a@example.com --password-file=@",
    "kmsctl login --user=totp@example.com --password-file=password --code-file=@",
    "kmsctl user create a@example.com --password-file=@",
    "kmsctl password --password-file=password --current-password-file=@",
    "kmsctl key import new --file=@",
    "kmsctl key import new --type=aes --file=@",
    "kmsctl key import new --file=locked.pem --passphrase-file=@",
    "kmsctl cert import new --file=@",
    "kmsctl approval request PUT /crypto/v1/keys --body=@",
    "kmsctl doctor --key-file=@",
    "kmsctl doctor --nginx-conf=@",
    "kmsctl nginx adopt @",
    "kmsctl service add postfix --site=a.example.com --server-file=@",
    "kmsctl nginx sync --nginx-conf=@",
    "kmsctl config check -- @",
    f"{INIT} --admin-password-file=@",
    f"{INIT} --admin-password-file=password --master-key=passphrase --passphrase-file=@",
    f"{INIT} --master-key=@",
    "kmsd verify --data=DATA --passphrase-file=@",
    "kmsd verify --data=DATA --master-key-file=@",
    f"kmsd change-passphrase {DATA} --new-passphrase-file=@",
    f"kmsd reset-password {DATA} --user=a@example.com --password-file=@",
    "kmsd serve --check --tls-certificate=ca.pem --tls-key=@",
    "kmsd serve --check --tls-key=key.pem --tls-certificate=@",
    "kmsd serve --check --set=tls.certificate=ca.pem --set=tls.key=@",
    "KMSD_TLS_KEY=@ kmsd serve --check --set=tls.certificate=ca.pem",
    "kmsd serve --check --config=@",
    "KMSD_CONFIG=@ kmsd serve --check",
]
# The content of these files is never a password, and a word is a valid name for a new file.
KEY_COMMANDS = [
    f"{INIT} --admin-password-file=password --master-key-file=@",
    "kmsd serve --check --config=kmsd.conf",
    "KMSCTL_SESSION=@ kmsctl login --user=a@example.com --password-file=password",
    "kmsctl key list --ca-file=@",
    "KMSCTL_CA_FILE=@ kmsctl key list",
]

# These name no file with a secret to read. BAO_TOKEN_PATH is ignored unless its file exists.
OTHERS = """
    api_endpoint app_id auth auth_mount auth_role authority_host backend ca_certs_system cache_ttl client_id
    deletion_days endpoint_choice endpoints failover_timeout_millis hsm_keys keep_ready_interval
    key_ring keys label managed_identity
    --report batch_signatures key_group key_lifetime_days list_all_key_types object_dir
    max_concurrent_requests_per_slot max_signatures_per_second metadata_server min_tls_version mount namespace no_proxy
    pinned_public_keys profile protection_level proxy read_tags region retry_timeout_millis session_keys sts_endpoint
    tenant_id tls_server_name verify_signatures fallback rsa_padding
    exact_key_ops fake_rsa_x9_31_keygen_support quorum_approval.wait_for_quorum_approval.enabled
    quorum_approval.wait_for_quorum_approval.poll_interval_secs
    quorum_approval.wait_for_quorum_approval.max_wait_for_secs
    log.counters_dir log.counters_interval log.file log.format log.level log.slow_call_millis log.stderr log.system
    log.system_socket
    audit.archive_days audit.archive_megabytes audit.database_megabytes audit.flush audit.keep_days
    audit.forward audit.management_days console.enabled
    console.idle_seconds console.listen data listen metrics.listen metrics.public standby tls.certificate tls.names
    --cert-file --settings
    --chain-file --csr --hosts-file --metrics-file --nginx-ca-file --output MODULE_PATH OPENSSL_CONF KMSCTL_OPTIONS_FILE
    ACME_DNS_STORAGE_PATH EXEC_PATH BAO_TOKEN_PATH LEGO_PATH KMS_PKCS11_CA_CERTS_FILE serial_number
""".split()
# Only a machine with a site reads this one, so sites/test_service_credentials.py tests it.
OTHERS.append("--credential-file")


def forms(names) -> list:
    return [pytest.param(FORMS[name], id=name) for name in names]


def assert_hidden(secret: str, output: str):
    """A part is 8 characters. The field names of JSON and PEM are public."""
    output = re.sub(r"(BEGIN|END)? ?PRIVATE KEY|service_account|private_key|-----", "", output)
    assert [at for at in range(len(secret) - 7) if secret[at : at + 8] in output][:1] == [], output


@pytest.fixture(scope="module")
def files(tmp_path_factory) -> dict[str, bytes]:
    locked = run("openssl", "pkey", "-aes256", "-passout", "pass:other", input=PEM.encode()).stdout
    return {"ca.pem": make_ca().pem, "key.pem": PEM.encode(), "locked.pem": locked, "password": b"another password"}


@pytest.fixture
def folder(files, tmp_path) -> Path:
    for name, content in files.items():
        written(tmp_path / name, content).chmod(0o600)
    return tmp_path


@pytest.fixture(scope="module")
def data(binaries, files, tmp_path_factory) -> Path:
    path, password = tmp_path_factory.mktemp("kmsd") / "data", files["password"].decode()
    env = clean_environment(KMSD_PASSPHRASE=password, KMSD_ADMIN_PASSWORD=password)
    run(binaries.kmsd, "init", "--data", path, "--admin-email=a@example.com", "--master-key=passphrase", env=env)
    return path


def module_output(binaries, folder: Path, row: dict, secret: str) -> str:
    """What the module logs and kmsctl prints. Nothing listens at the URL."""
    url = f"https://127.0.0.1:{free_port()}"
    row = {"api_endpoint": "URL", "retry_timeout_millis": 50} | row
    row = {
        name: value.replace("URL", url).replace("@", secret) if isinstance(value, str) else value
        for name, value in row.items()
    }
    file = written(folder / "kms.conf", toml({name: row[name] for name in row if name.islower()}).encode())
    file.chmod(0o600)
    env = clean_environment(FORTANIX_PKCS11_CONFIG_PATH=str(file), HOME=str(folder), KMS_PKCS11_LOG="debug")
    env |= {"AWS_EC2_METADATA_DISABLED": "true"} | {name: row[name] for name in row if name.isupper()}
    commands = [
        [sys.executable, "-Sc", "import ctypes, sys; ctypes.CDLL(sys.argv[1]).C_Initialize(None)", binaries.module],
        *([binaries.kmsctl, *words.split()] for words in ("config check", "doctor --json", "key list")),
    ]
    outputs = [output_of(run(*command, env=env, cwd=folder, check=False)) for command in commands]
    assert all(outputs)
    return "".join(outputs)


@pytest.mark.parametrize("secret", forms(FORMS))
@pytest.mark.parametrize("row", MODULE, ids=lambda row: "=".join(next(iter(row.items()))))
def test_module_settings(binaries, folder, row, secret):
    assert_hidden(secret, module_output(binaries, folder, row, secret))


@pytest.mark.parametrize("secret", forms(FORMS))
@pytest.mark.parametrize("prefix", ["file:", "env:"])
def test_pins(binaries, module_env, prefix, secret):
    command = ["pkcs11-tool", "--module", binaries.module, "-O", "--login", "--pin", prefix + secret]
    result = run(*command, env=module_env | {"KMS_PKCS11_LOG": "debug"}, check=False)
    assert result.returncode != 0
    assert_hidden(secret, output_of(result))


@pytest.fixture(scope="module")
def totp_user(kms, files):
    """kmsctl reads --code-file only if the KMS asks for a code."""
    email, password = "totp@example.com", files["password"].decode()
    kms.ask("POST", "/sys/v1/users", {"user_email": email, "user_password": password})
    login = basic(f"{email}:{password}")
    enrollment = kms.ask("POST", "/sys/v1/totp/enroll", {}, login)
    proof = {"ticket": enrollment["ticket"], "code": Authenticator(enrollment["secret"]).next()}
    kms.ask("POST", "/sys/v1/session/auth", proof, login)


@pytest.fixture
def check_command(kms, totp_user, binaries, folder, data):
    def check(command: str, secret: str):
        (folder / "kmsd.conf").write_text("[tls]\n" + toml({"certificate": "ca.pem", "key": secret}))
        env = clean_environment(
            KMSCTL_ENDPOINT=kms.url, KMSCTL_CA_FILE=str(kms.ca_file), KMSCTL_SESSION=str(kms.directory / "session.json")
        )
        words = command.replace("DATA", str(data)).split()
        if words[0].endswith("=@"):
            env[words.pop(0).removesuffix("=@")] = secret
        name, *words = words
        start, last = words[:-1], words[-1].removesuffix("@")
        lines = [[*start, last + secret] if words[-1].endswith("@") else words]
        if re.fullmatch(r"--[\w-]+=", last):
            lines.append([*start, last[:-1], secret])
            # Without quotation marks, the shell splits it.
            if secret in KEYS.values() or last.endswith("file="):
                lines.append([*start, last[:-1], *secret.split()])
        if name == "kmsctl" and "--" not in words:
            lines += [[*line, "--json"] for line in lines]
        for index, line in enumerate(dict.fromkeys(map(tuple, lines))):
            result = run(getattr(binaries, name), *line, env=env, cwd=folder, check=False)
            assert_hidden(secret, output_of(result))
            assert result.returncode > 0 and (index > 0 or "hidden" in output_of(result)), output_of(result)
        assert not (folder / "new").exists()

    return check


@pytest.mark.parametrize("secret", forms(FORMS))
@pytest.mark.parametrize("command", COMMANDS)
def test_options(check_command, command, secret):
    check_command(command, secret)


@pytest.mark.parametrize("secret", forms(KEYS))
@pytest.mark.parametrize("command", KEY_COMMANDS)
def test_options_for_keys(check_command, command, secret):
    check_command(command, secret)


def test_the_error_names_the_variable_and_the_remedy(binaries, folder):
    output = module_output(binaries, folder, {"GOOGLE_APPLICATION_CREDENTIALS": "@"} | GOOGLE, KEYS["json"])
    assert len(re.findall("GOOGLE_APPLICATION_CREDENTIALS: .*it must be a path", output)) >= 4, output


@pytest.mark.parametrize("path", ["/etc/kms-pkcs11/typo", "/unmounted/token", "./token", "~/token", "account.json"])
def test_a_missing_path_is_printed(binaries, folder, path):
    assert f"{path}: No such file" in module_output(binaries, folder, {"credentials_file": "@"} | GOOGLE, path)


def test_a_private_key_among_certificates_is_hidden(binaries, folder, files):
    assert_hidden(PEM[200:], module_output(binaries, folder, {"ca_certs": "@"}, files["ca.pem"].decode() + PEM))


def file_options(command: dict):
    for argument in command.get("arguments", []):
        if argument["kind"] == "option" and re.search("file|path", argument["valueName"]):
            yield "--" + argument["preferredName"]["name"]
    for subcommand in command.get("subcommands", []):
        yield from file_options(subcommand)


def test_the_table_is_complete(root, binaries):
    """Other tests keep the samples complete."""
    samples = [root / "pkcs11-conf" / name for name in ("kms-pkcs11.conf", "kmsd.conf")]
    names = {line.split()[1] for sample in samples for line in settings(sample) if " limits." not in line}
    for program in (binaries.kmsctl, binaries.kmsd):
        names.update(file_options(json.loads(run(program, "--experimental-dump-help").stdout)["command"]))
    for file in [*(root / "Sources").rglob("*.swift"), root / "docs/reference/configuration.md"]:
        names.update(re.findall(r'["`]([A-Z0-9_]+_(?:FILE|PATH|CREDENTIALS|CONF|CONFIG))["`]', file.read_text()))
    tested = {next(iter(row)) for row in MODULE} | set(re.findall(r"([\w.-]+)=@", " ".join(COMMANDS + KEY_COMMANDS)))
    assert names - tested == set(OTHERS), "add a row for a secret's file, and any other name to OTHERS"
