"""What only AWS KMS has: its credentials, signatures, refusals and aliases."""

import json
import re

import pytest

import cryptoki as ck
from clients.pkcs11_tool import PKCS11Tool
from debian_roots import program_of
from kms import toml
from module_host import PRIVATE, ModuleHost
from pages import blocks, page_file
from platforms.libraries import OLD_LIBCURLS, with_libcurl
from processes import PATIENCE, clean_environment, output_of, run, wait_until
from services.aws_kms import ACCESS_KEY, AWSKMS, NO_METADATA, Metadata, refusal
from services.tls_front import ConnectProxy

KEYS = {"AWS_ACCESS_KEY_ID": ACCESS_KEY[0], "AWS_SECRET_ACCESS_KEY": ACCESS_KEY[1]}
PIN = ":".join(ACCESS_KEY)


@pytest.fixture(scope="module")
def aws(tmp_path_factory):
    with AWSKMS(tmp_path_factory.mktemp("aws") / "kms") as server:
        server.make_key("ECC_NIST_P256", "www-key", "old-name")
        yield server
        assert server.problems == []


@pytest.fixture
def program(aws, binaries, tmp_path):
    """Starts programs with the module: `program(settings, **environment)`."""
    running = []

    def start(settings: dict | None = None, **environment: str) -> ModuleHost:
        file = tmp_path / "kms-pkcs11.conf"
        file.write_text(toml({"label": "AWS"} | aws.settings | (settings or {})))
        file.chmod(0o600)
        variables = NO_METADATA | {"HOME": str(tmp_path), "KMS_PKCS11_CONF": str(file)} | environment
        running.append(ModuleHost(binaries.module, clean_environment(**variables), tmp_path / "log"))
        return running[-1]

    yield start
    aws.answer = lambda operation, fields: None
    for one in running:
        one.__exit__()


def signs(host: ModuleHost) -> bool:
    (key,) = host.find(label="www-key", kind=PRIVATE)
    return len(bytes.fromhex(host.sign(key=key))) == 64


@pytest.mark.slow
def test_variables(program):
    host = program(**KEYS)
    host.login()
    assert signs(host)


@pytest.mark.slow
@pytest.mark.parametrize("system", ["debian13", "debian-testing"])
def test_a_newer_libcurl_signs_the_requests(aws, binaries, tmp_path, system):
    """These systems lack the emulator, so their own shards cannot test AWS."""
    file = tmp_path / "kms-pkcs11.conf"
    file.write_text(toml(aws.settings))
    environment = clean_environment(KMS_PKCS11_CONF=str(file), HOME=str(tmp_path), **NO_METADATA)
    tool = [*program_of(system, "/usr/bin/pkcs11-tool"), "--module", binaries.module]
    assert b"www-key" in run(*tool, "--pin", PIN, "--list-objects", env=environment).stdout


@pytest.mark.slow
@pytest.mark.parametrize("version", OLD_LIBCURLS)
def test_an_old_libcurl_signs_exactly_the_body(aws, program, tmp_path, monkeypatch, version):
    """These versions cannot sign X-Amz-Target. Whether AWS KMS insists on that is unknown, so both cases are tested."""
    with pytest.raises(ck.Refused):
        program(**KEYS, **with_libcurl(version)).login()
    assert "x-amz-target" in aws.problems.pop() and "install libcurl 7.86" in (tmp_path / "log").read_text()

    monkeypatch.setattr("services.aws_kms.UNSIGNED_HEADERS", {"x-amz-target"})
    # With these settings, no zero byte follows an allocation by chance.
    dirty_memory = {"GLIBC_TUNABLES": "glibc.malloc.perturb=85:glibc.malloc.tcache_count=0"}
    # These versions sign the host without its port, so the URL needs the default port, as at AWS.
    with ConnectProxy(address=("127.0.0.1", aws.port)) as proxy:
        settings = {"api_endpoint": "https://localhost", "proxy": proxy.url}
        host = program(settings, **KEYS, **with_libcurl(version), **dirty_memory, LD_DEBUG="libs")
        host.login()
        assert all(signs(host) for _ in range(20))
    assert re.search(rf"calling init: .*libcurl-{version}", (tmp_path / "log").read_text())


@pytest.mark.slow
def test_a_profile(program, tmp_path):
    (tmp_path / ".aws").mkdir()
    file = tmp_path / ".aws/credentials"
    file.write_text(f"[web]\naws_access_key_id = {ACCESS_KEY[0]}\naws_secret_access_key = {ACCESS_KEY[1]}\n")
    file.chmod(0o600)
    host = program({"profile": "web"}, AWS_ACCESS_KEY_ID="other", AWS_SECRET_ACCESS_KEY="other")
    host.login()
    assert signs(host)


@pytest.mark.slow
@pytest.mark.parametrize("place", ["instance", "container"])
def test_a_role_is_renewed(program, place):
    """The first credentials live for two seconds, and a child renews them as its parent does."""
    with Metadata(seconds=2, token="proof") as metadata:
        environment = {
            "instance": {"AWS_EC2_METADATA_DISABLED": "false", "AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.url},
            "container": {
                "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{metadata.url}/container",
                "AWS_CONTAINER_AUTHORIZATION_TOKEN": "proof",
            },
        }[place]
        host = program(**environment)
        host.login()
        assert signs(host) and metadata.renewals >= 1
        (key,) = host.find(label="www-key", kind=PRIVATE)
        child = host.fork()
        before = metadata.renewals
        wait_until(lambda: host.sign(key=key) and metadata.renewals > before, "the renewal")
        before = metadata.renewals
        wait_until(
            lambda: host.tell(child=child, name="sign", key=key) and metadata.renewals > before, "a child's renewal"
        )
        host.dismiss(child=child)


ROLE = "arn:aws:iam::111122223333:role/web"


@pytest.mark.slow
def test_a_web_identity(program, tmp_path):
    """As on EKS. The token's file is read again for each renewal."""
    token = tmp_path / "token"
    token.write_text("other")
    with Metadata(seconds=2, token="proof") as sts:
        host = program(
            AWS_ENDPOINT_URL_STS=sts.url, AWS_ROLE_ARN=ROLE, AWS_WEB_IDENTITY_TOKEN_FILE=str(token),
            AWS_ROLE_SESSION_NAME="session",
        )  # fmt: skip
        with pytest.raises(ck.Refused, match="CKR_PIN_INCORRECT"):
            host.login()
        assert re.search("C_Login: .*AccessDenied not trusted; does the role trust", host.log())
        token.write_text("proof")
        host.login()
        assert signs(host) and f"AssumeRoleWithWebIdentity {ROLE} session" in sts.requests
        before = sts.renewals
        wait_until(lambda: signs(host) and sts.renewals > before, "the renewal")


@pytest.mark.slow
@pytest.mark.parametrize("place", ["proxy", "HTTPS_PROXY", "ALL_PROXY", "http_proxy"])
def test_no_proxy_gets_the_web_identity(program, tmp_path, place):
    """A proxy could read the token in a request to an http:// address."""
    token = tmp_path / "token"
    token.write_text("proof")
    with Metadata(token="proof") as sts, ConnectProxy() as proxy:
        settings, variables = ({place: proxy.url}, {}) if place == "proxy" else ({}, {place: proxy.url})
        host = program(
            settings, AWS_ENDPOINT_URL_STS=sts.url, AWS_ROLE_ARN=ROLE, AWS_WEB_IDENTITY_TOKEN_FILE=str(token),
            AWS_ROLE_SESSION_NAME="session", **variables,
        )  # fmt: skip
        # This proxy accepts only tunnels, so a plain request through it would fail the login.
        host.login()
        assert signs(host) and sts.requests == [f"AssumeRoleWithWebIdentity {ROLE} session"]
    assert not any(sts.url.endswith(target) for target in proxy.targets)
    assert bool(proxy.targets) == (place != "http_proxy"), "the KMS is reached through the proxy"


@pytest.mark.slow
def test_a_profile_with_a_role(program, tmp_path):
    (tmp_path / ".aws").mkdir()
    file = tmp_path / ".aws/config"
    file.write_text(
        f"[profile base]\naws_access_key_id = {ACCESS_KEY[0]}\naws_secret_access_key = {ACCESS_KEY[1]}\n"
        f"[profile web]\nrole_arn = {ROLE}\nsource_profile = base\nexternal_id = proof\n"
    )
    file.chmod(0o600)
    with Metadata(token="proof") as sts:
        host = program({"profile": "web"}, AWS_ENDPOINT_URL_STS=sts.url)
        host.login()
        assert signs(host) and sts.requests == [f"AssumeRole {ROLE} kms-pkcs11"]


@pytest.mark.slow
@pytest.mark.parametrize("settings", [{}, {"keys": ["absent"]}])
def test_a_missing_key_names_the_region(aws, program, binaries, tmp_path, settings):
    host = program(settings, **KEYS)
    host.login()
    assert host.find(label="absent", kind=PRIVATE) == []
    assert not settings or f"no such key in region {aws.region}" in (tmp_path / "log").read_text()
    file = str(tmp_path / "kms-pkcs11.conf")
    environment = clean_environment(HOME=str(tmp_path), KMS_PKCS11_CONF=file, **KEYS, **NO_METADATA)
    for command in (("key", "show", "absent"), ("doctor", "--key", "absent")):
        result = run(binaries.kmsctl, *command, env=environment, check=False)
        assert result.returncode == 5 and f"in region {aws.region}" in output_of(result), output_of(result)


@pytest.mark.slow
def test_no_credentials(program):
    host = program()
    with pytest.raises(ck.Refused, match="CKR_ARGUMENTS_BAD"):
        host.login()


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind, message, remedy",
    [
        ("ExpiredTokenException", "The security token included in the request is expired", "get new ones"),
        ("InvalidSignatureException", "Signature expired: 20260101T000000Z is now earlier than", "clock is wrong"),
        (
            "InvalidSignatureException",
            "Credential should be scoped to a valid region, not 'eu-central-1'.",
            "set region",
        ),
        ("UnrecognizedClientException", "The security token included in the request is invalid.", "is active"),
    ],
)
def test_refusals_name_the_remedy(aws, program, kind, message, remedy):
    host = program(**KEYS)
    aws.answer = lambda operation, fields: refusal(kind, message)
    with pytest.raises(ck.Refused, match="CKR_PIN_INCORRECT"):
        host.login()
    assert re.search(f"C_Login: .*{kind}.*{remedy}", host.log())


def test_a_wrong_secret(program):
    host = program()
    with pytest.raises(ck.Refused, match="CKR_PIN_INCORRECT"):
        host.login(pin=f"{ACCESS_KEY[0]}:canary")
    assert "secret access key of the PIN or api_key" in host.log() and "canary" not in host.log()


@pytest.mark.slow
def test_throttling(aws, program):
    host = program(**KEYS)
    host.login()
    (key,) = host.find(label="www-key", kind=PRIVATE)
    refused = []

    def throttle(operation, fields, times):
        if operation == "Sign" and len(refused) < times:
            refused.append(operation)
            return refusal("ThrottlingException", "Rate exceeded")
        return None

    aws.answer = lambda operation, fields: throttle(operation, fields, 2)
    assert signs(host) and len(refused) == 2
    aws.answer = lambda operation, fields: throttle(operation, fields, 10**6)
    with pytest.raises(ck.Refused, match="CKR_DEVICE_ERROR"):
        host.sign(key=key)
    assert len(refused) > 3 and "Service Quotas" in host.log()


@pytest.mark.slow
def test_each_alias_is_a_label(aws, program):
    host = program(**KEYS)
    host.login()
    before = aws.operations.copy()
    (key,) = host.find(label="www-key", kind=PRIVATE)
    assert set(aws.operations - before) == {"DescribeKey", "GetPublicKey", "ListResourceTags", "ListAliases"}
    (other,) = host.find(label="old-name", kind=PRIVATE)
    assert other != key and host.attributes(key=other)[1:] == host.attributes(key=key)[1:]
    assert {key, other} <= set(host.find(kind=PRIVATE))
    assert host.sign(key=other)
    assert len(host.find(id=host.attributes(key=key)[1], kind=PRIVATE)) == 1


@pytest.mark.slow
def test_a_disabled_key(aws, program):
    identifier = aws.make_key("ECC_NIST_P256", "disabled")
    aws.ask("DisableKey", KeyId=identifier)
    host = program(**KEYS)
    host.login()
    (key,) = host.find(label="disabled", kind=PRIVATE)
    with pytest.raises(ck.Refused, match="CKR_KEY_FUNCTION_NOT_PERMITTED"):
        host.sign(key=key)


@pytest.fixture
def tool(aws, binaries, tmp_path) -> PKCS11Tool:
    file = tmp_path / "kms-pkcs11.conf"
    # The stand-in makes an RSA key of 4096 bits for each import, which can take longer than a call may.
    file.write_text(toml({"label": "AWS"} | aws.settings | {"retry_timeout_millis": int(PATIENCE * 1000)}))
    return PKCS11Tool(binaries.module, clean_environment(KMS_PKCS11_CONF=str(file), HOME=str(tmp_path), **NO_METADATA))


def test_a_key_is_made_used_and_deleted(aws, tool, tmp_path):
    login = ("--login", "--pin", PIN)
    tool(*login, "--keypairgen", "--key-type", "EC:prime256v1", "--label", "made", "--id", "0a0b")
    key = aws.ask("DescribeKey", KeyId="alias/made")["KeyMetadata"]["KeyId"]
    signature = tool.sign("ECDSA-SHA512", "made", PIN, b"data", tmp_path, "--signature-format", "openssl")
    run("openssl", "dgst", "-sha512", "-verify", aws.public_key_file(key), "-signature", signature, tmp_path / "data")
    assert tool.objects(PIN)[("Private", "made")] == "0a0b"
    tool(*login, "--delete-object", "--type", "privkey", "--label", "made")
    assert aws.ask("DescribeKey", KeyId=key)["KeyMetadata"]["KeyState"] == "PendingDeletion"
    # The label is free again.
    tool(*login, "--keypairgen", "--key-type", "EC:prime256v1", "--label", "made")
    assert aws.ask("DescribeKey", KeyId="alias/made")["KeyMetadata"]["KeyId"] != key


@pytest.mark.slow
@pytest.mark.parametrize("is_enabled", [True, False], ids=["enabled", "disabled"])
def test_a_key_keeps_its_alias(aws, tool, program, is_enabled):
    """Neither a new key nor a renamed one takes it."""
    label = f"taken-{is_enabled}"
    owner = aws.make_key("ECC_NIST_P256", label)
    aws.make_key("ECC_NIST_P256", f"{label}-other")
    if not is_enabled:
        aws.ask("DisableKey", KeyId=owner)
    tool("--login", "--pin", PIN, "--keypairgen", "--key-type", "EC:prime256v1", "--label", label, check=False)
    host = program(**KEYS)
    host.login()
    (other,) = host.find(label=f"{label}-other", kind=PRIVATE)
    with pytest.raises(ck.Refused, match="CKR_ATTRIBUTE_VALUE_INVALID"):
        host.relabel(key=other, label=label)
    assert aws.ask("DescribeKey", KeyId=f"alias/{label}")["KeyMetadata"]["KeyId"] == owner


@pytest.mark.slow
@pytest.mark.parametrize("algorithm", ["RSA", "EC"])
def test_a_key_is_imported(aws, tool, tmp_path, algorithm):
    options = {"RSA": "rsa_keygen_bits:2048", "EC": "ec_paramgen_curve:P-384"}[algorithm]
    private, label = tmp_path / "key.der", f"imported-{algorithm}"
    run("openssl", "genpkey", "-algorithm", algorithm, "-pkeyopt", options, "-outform", "DER", "-out", private)
    tool("--login", "--pin", PIN, "--write-object", private, "--type", "privkey", "--label", label, "--usage-sign")
    public = run("openssl", "pkey", "-in", private, "-pubout").stdout
    key = aws.ask("DescribeKey", KeyId=f"alias/{label}")["KeyMetadata"]
    assert key["Origin"] == "EXTERNAL" and aws.public_key_file(key["KeyId"]).read_bytes() == public


@pytest.mark.slow
def test_the_documented_policy(aws):
    """What a server asks for is what the page allows."""
    policies = [json.loads(block.text) for block in blocks(page_file("aws-kms.md")) if "Statement" in block.text]
    allowed = {action for policy in policies for statement in policy["Statement"] for action in statement["Action"]}
    text = page_file("aws-kms.md").read_text()
    more = set(re.findall(r"`(kms:\w+)`", text))
    used = {f"kms:{operation}" for operation in aws.operations}
    assert used <= allowed | more
    assert {"kms:ListKeys", "kms:Sign"} <= allowed


@pytest.mark.slow
def test_config_check_shows_the_address(aws, binaries, tmp_path):
    file = tmp_path / "kms-pkcs11.conf"
    file.write_text('backend = "aws"\n')
    environment = clean_environment(
        KMS_PKCS11_CONF=str(file), AWS_REGION="eu-west-3", HOME=str(tmp_path), **NO_METADATA
    )
    text = output_of(run(binaries.kmsctl, "config", "check", env=environment))
    assert re.search(r'region +"eu-west-3" +AWS_REGION', text), text
