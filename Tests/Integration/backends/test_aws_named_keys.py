"""The policies of aws-kms.md, in an account with 2,000 other keys."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from clients.pkcs11_tool import PKCS11Tool
from clients.reference_pem import reference_uri, write_reference
from clients.tls_client import both_versions, visit
from kms import toml
from module_host import PRIVATE, ModuleHost
from pages import code_block
from processes import PATIENCE, clean_environment, output_of, run
from samples import render_openssl_cnf
from services.aws_account import OTHER_ACCOUNT, OWN_ACCOUNT, refusal
from services.aws_kms import ACCESS_KEY, AWSKMS, NO_METADATA, REGION
from services.custom_nginx import CustomNginx, http, server

pytestmark = pytest.mark.slow

PIN = ":".join(ACCESS_KEY)
# Each policy is the page's first one with this action.
ONE_KEY = "kms:Sign"
LISTING = "kms:ListKeys"
MANAGING = "kms:CreateKey"


def policy(action: str, *keys: str, account: str = OWN_ACCOUNT) -> dict:
    """A policy of the page, with its statements once for each key."""
    text = code_block("aws-kms.md", action)
    text = text.replace("REGION", REGION).replace("ACCOUNT", account)
    return {"Statement": [one for key in keys or [""] for one in json.loads(text.replace("KEY-ID", key))["Statement"]]}


@pytest.fixture(scope="module")
def emulator(tmp_path_factory) -> Iterator[AWSKMS]:
    with AWSKMS(tmp_path_factory.mktemp("aws") / "kms") as running:
        yield running
        assert running.problems == []


@pytest.fixture
def aws(emulator) -> AWSKMS:
    emulator.reset_account()
    emulator.answer = lambda operation, fields: None
    emulator.account.other_keys = 2000
    return emulator


@pytest.fixture(scope="module")
def site(emulator) -> dict[str, str]:
    """The key ID of each alias. The EC key has a CKA_ID in a tag."""
    tags = [{"TagKey": "pkcs11-id", "TagValue": "=0A=0B"}]
    return {
        "www-rsa": emulator.make_key("RSA_2048", "www-rsa"),
        "www": emulator.make_key("ECC_NIST_P256", "www", Tags=tags),
    }


@pytest.fixture
def configure(aws, tmp_path):
    """Writes the slot's settings and returns the environment of a program."""

    def write(**settings) -> dict[str, str]:
        file = tmp_path / "kms-pkcs11.conf"
        file.write_text(toml(aws.settings | {"retry_timeout_millis": int(PATIENCE * 1000)} | settings))
        file.chmod(0o600)
        return clean_environment(
            KMS_PKCS11_CONF=str(file), HOME=str(tmp_path), AWS_ACCESS_KEY_ID=ACCESS_KEY[0],
            AWS_SECRET_ACCESS_KEY=ACCESS_KEY[1], **NO_METADATA,
        )  # fmt: skip

    return write


@pytest.fixture
def engine(binaries, tmp_path) -> dict[str, str]:
    """The variables with which `ssl_engine kms` finds the engine."""
    (tmp_path / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
    return {"OPENSSL_ENGINES": str(tmp_path)}


def reference(binaries, env: dict[str, str], name: str, file: Path) -> Path:
    run(binaries.kmsctl, "key", "reference", name, "--output", file, env=env)
    return file


def public_key(binaries, env: dict[str, str], label: str, check: bool = True):
    provider = binaries.module.with_name("libkms_openssl.so")
    options = ("-provider-path", provider.parent, "-provider", provider.stem, "-provider", "default")
    return run("openssl", "pkey", *options, "-in", f"kms:{label}", "-pubout", env=env, check=check)


def requests_of_a_check(aws, authority, env: dict[str, str], directory: Path, head: str, keys: dict) -> int:
    """Counts the requests of `nginx -t` for a site with these keys, by key ID. Then the site must serve."""
    nginx = CustomNginx(directory / "nginx", env, None)
    first, *others = [(name, authority.issue(aws.public_key_file(key), key)) for key, name in keys.items()]
    more = "".join(f"ssl_certificate {certificate}; ssl_certificate_key {name};" for name, certificate in others)
    nginx.configure(f"user root; {head}\n{http(server(nginx.port, *first, more))}")
    before = aws.operations.total()
    nginx.test()
    count = aws.operations.total() - before
    with nginx:
        for _ in range(2):
            assert [visit(nginx.port, one).error for one in both_versions(authority.certificate)] == [None, None]
            nginx.reload()
    return count


@pytest.mark.parametrize("credentials, requests", [("environment", 5), ("pin", 5), ("both", 10)])
def test_nginx_with_keys_and_libp11(aws, site, configure, binaries, authority, tmp_path, credentials, requests):
    """libp11 searches before it logs in. A PIN then replaces the identity, so the keys are read again."""
    aws.account.policy = policy(ONE_KEY, *site.values())
    openssl_cnf = render_openssl_cnf(
        tmp_path / "openssl.cnf", binaries.module, "" if credentials == "environment" else PIN
    )
    env = configure(keys=list(site)) | {"OPENSSL_CONF": str(openssl_cnf)}
    if credentials == "pin":
        del env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"]
    keys = {key: f"engine:pkcs11:label_{alias}" for alias, key in site.items()}
    assert requests_of_a_check(aws, authority, env, tmp_path, "", keys) == requests
    assert not aws.account.denied


def test_nginx_with_keys_and_references(aws, site, configure, engine, binaries, authority, tmp_path):
    aws.account.policy = policy(ONE_KEY, *site.values())
    env = configure(keys=list(site))
    keys = {key: reference(binaries, env, alias, tmp_path / f"{alias}.key") for alias, key in site.items()}
    assert requests_of_a_check(aws, authority, env | engine, tmp_path, "ssl_engine kms;", keys) == 5
    assert "All steps pass" in output_of(run(binaries.kmsctl, "doctor", env=env))
    assert public_key(binaries, env, "www").stdout == aws.public_key_file(site["www"]).read_bytes()
    assert not aws.account.denied


def test_an_older_reference_with_keys(aws, site, configure, engine, binaries, authority, tmp_path):
    """0.6.0 wrote the reference without `keys`, so it has the CKA_ID of the tag."""
    file = reference(binaries, configure(), "www", tmp_path / "www.key")
    write_reference(reference_uri(file).replace("object=www;", "object=www;id=%0A%0B;"), file)
    aws.account.policy = policy(ONE_KEY, site["www"])
    env = configure(keys=["www"]) | engine
    assert requests_of_a_check(aws, authority, env, tmp_path, "ssl_engine kms;", {site["www"]: file}) <= 10
    assert not aws.account.denied


@pytest.mark.parametrize("action", [LISTING, ONE_KEY])
def test_nginx_with_references_alone(aws, site, configure, engine, binaries, authority, tmp_path, action):
    aws.account.policy = policy(action, *site.values())
    env = configure()
    keys = {key: reference(binaries, env, alias, tmp_path / f"{alias}.key") for alias, key in site.items()}
    assert requests_of_a_check(aws, authority, env | engine, tmp_path, "ssl_engine kms;", keys) <= 10
    assert public_key(binaries, env, "www").stdout == aws.public_key_file(site["www"]).read_bytes()
    assert set(aws.account.denied) == (set() if action == LISTING else {"ListAliases", "ListResourceTags"})


@pytest.mark.parametrize("has_keys", [False, True], ids=["alone", "with_keys"])
@pytest.mark.parametrize("kind", ["key", "alias"])
def test_a_key_of_another_account(aws, configure, engine, binaries, authority, tmp_path, kind, has_keys):
    alias = f"shared-{kind}-{has_keys}"
    key = aws.make_key("ECC_NIST_P256", alias)
    arn = aws.account.move_to_other_account(key) + (f"key/{key}" if kind == "key" else f"alias/{alias}")
    aws.account.policy = policy(ONE_KEY, key, account=OTHER_ACCOUNT)
    env = configure(keys=[arn]) if has_keys else configure()
    assert json.loads(run(binaries.kmsctl, "key", "show", arn, "--json", env=env).stdout)["name"] == arn
    assert public_key(binaries, env, arn).stdout == aws.public_key_file(key).read_bytes()
    keys = {key: reference(binaries, env, arn, tmp_path / "www.key")}
    assert requests_of_a_check(aws, authority, env | engine, tmp_path, "ssl_engine kms;", keys) == 3
    assert not aws.account.denied


@pytest.mark.parametrize("read_tags", [False, True])
def test_tags_with_keys(aws, site, configure, binaries, tmp_path, read_tags):
    env = configure(keys=["www"], read_tags=True) if read_tags else configure(keys=["www"])
    with ModuleHost(binaries.module, env, tmp_path / "log") as host:
        host.login()
        assert len(host.find(id="0a0b", kind=PRIVATE)) == read_tags
        assert len(host.find(label="www", kind=PRIVATE)) == 1


def test_a_listing_warns_once_and_outlasts_throttling(aws, site, configure, binaries, tmp_path):
    aws.account.other_keys = 150
    aws.account.policy = policy(LISTING, site["www"])
    aws.account.throttle(3)
    with ModuleHost(binaries.module, configure(cache_ttl=0), tmp_path / "log") as host:
        host.login()
        assert len(host.find(kind=PRIVATE)) == len(host.find(kind=PRIVATE)) == 1
        assert host.log().count("to the `keys` setting") == 1
    assert aws.account.delayed and aws.account.denied["DescribeKey"] >= 300


@pytest.mark.parametrize("state", ["pending deletion", "disabled", "in region us-east-1"])
def test_the_cause_is_named(aws, configure, binaries, state):
    name = state.replace(" ", "-")
    key = aws.make_key("ECC_NIST_P256", name)
    if state == "pending deletion":
        aws.ask("ScheduleKeyDeletion", KeyId=key)
    elif state == "disabled":
        aws.ask("DisableKey", KeyId=key)
        aws.answer = lambda operation, fields: refusal("DisabledException", "") if operation == "GetPublicKey" else None
    else:
        name = f"arn:aws:kms:us-east-1:{OWN_ACCOUNT}:key/{key}"
    aws.account.policy = policy(ONE_KEY, key)
    env = configure()
    for result in (
        run(binaries.kmsctl, "key", "reference", name, env=env, check=False),
        public_key(binaries, env, name, check=False),
        run(binaries.kmsctl, "key", "show", name, env=env, check=False),
        run(binaries.kmsctl, "doctor", "--key", name, env=env, check=False),
    ):
        assert result.returncode != 0 and f"is {state}" in output_of(result), result.args


def test_the_old_key_signs_after_update_alias(aws, configure, binaries, tmp_path):
    old, new = aws.make_key("ECC_NIST_P256", "rotated"), aws.make_key("ECC_NIST_P256")
    aws.account.policy = policy(ONE_KEY, old, new)
    signers = []
    aws.answer = lambda operation, fields: signers.append(fields["KeyId"]) if operation == "Sign" else None
    with ModuleHost(binaries.module, configure(cache_ttl=0), tmp_path / "log") as host:
        host.login()
        (before,) = host.find(label="rotated", kind=PRIVATE)
        aws.ask("UpdateAlias", AliasName="alias/rotated", TargetKeyId=new)
        (after,) = host.find(label="rotated", kind=PRIVATE)
        assert host.sign(key=before) and host.sign(key=after) and signers == [old, new]


@pytest.mark.parametrize("origin", ["generated", "imported"])
def test_a_new_key_that_lags(aws, configure, binaries, tmp_path, origin):
    aws.account.policy = policy(MANAGING)
    aws.account.lag = 2
    env = configure()
    how = ("--keypairgen", "--key-type", "EC:prime256v1")
    if origin == "imported":
        file = tmp_path / "key.der"
        run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "group:P-256", "-outform", "DER", "-out", file)
        how = ("--write-object", file, "--type", "privkey", "--usage-sign")
    PKCS11Tool(binaries.module, env)("--login", "--pin", PIN, *how, "--label", origin, "--id", "01")
    assert aws.account.delayed >= 6
    aws.account.lag = 0
    with ModuleHost(binaries.module, env, tmp_path / "log") as host:
        host.login()
        (key,) = host.find(label=origin, id="01", kind=PRIVATE)
        assert host.sign(key=key)
        host.relabel(key=key, label=f"{origin}-renamed")
        host.destroy(key=key)
    assert aws.ask("DescribeKey", KeyId=f"alias/{origin}-renamed")["KeyMetadata"]["KeyState"] == "PendingDeletion"
    assert not aws.account.denied


def test_a_failed_generation_leaves_nothing(aws, configure, binaries):
    aws.account.policy = policy(MANAGING)
    aws.account.policy["Statement"].append({"Effect": "Deny", "Action": "kms:GetPublicKey", "Resource": "*"})
    before = aws.ask("ListKeys")["Keys"]
    how = ("--keypairgen", "--key-type", "EC:prime256v1", "--label", "failed")
    PKCS11Tool(binaries.module, configure())("--login", "--pin", PIN, *how, check=False)
    (key,) = [one["KeyId"] for one in aws.ask("ListKeys")["Keys"] if one not in before]
    assert aws.ask("DescribeKey", KeyId=key)["KeyMetadata"]["KeyState"] == "PendingDeletion"
    assert aws.ask("ListAliases", KeyId=key)["Aliases"] == []


def test_a_listing_does_not_hide_a_key_of_another_account(aws, configure, binaries, tmp_path):
    aws.account.other_keys = 0
    key = aws.make_key("ECC_NIST_P256")
    arn = aws.account.move_to_other_account(key) + f"key/{key}"
    with ModuleHost(binaries.module, configure(), tmp_path / "log") as host:
        host.login()
        listed = host.find(kind=PRIVATE)
        (handle,) = host.find(label=arn, kind=PRIVATE)
        host.logout()
        host.login()
        assert handle not in listed and host.find(kind=PRIVATE) == listed
        assert host.sign(key=handle)
