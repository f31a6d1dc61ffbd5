"""With the same files and variables, the module chooses the identity and the endpoints that botocore chooses."""

import json
import os
import random
import re
from contextlib import suppress
from unittest import mock
from urllib.parse import urlsplit

import botocore.loaders
import botocore.session
import pytest
from botocore.exceptions import BotoCoreError, ClientError, EndpointVariantError
from botocore.httpsession import URLLib3Session

import cryptoki as ck
from kms import toml
from module_host import ModuleHost
from processes import clean_environment, output_of, run, wait_until
from services.aws_identities import CONTAINER_ROLE, Identities, secret_of
from services.aws_kms import ACCESS_KEY, AWSKMS, NO_METADATA, REGION
from services.aws_sts import error_xml

pytestmark = pytest.mark.slow

ARN = "arn:aws:iam::111122223333:role/"
LOADER = botocore.loaders.create_loader()
REFUSED = "refused"


def keys(key_id, separator=" = ", indent=""):
    return (
        f"{indent}aws_access_key_id{separator}{key_id}\n{indent}aws_secret_access_key{separator}{secret_of(key_id)}\n"
    )


def role(name, source):
    return f"role_arn = {ARN}{name}\n{source}\n"


KEYS = {"AWS_ACCESS_KEY_ID": "VARIABLE", "AWS_SECRET_ACCESS_KEY": secret_of("VARIABLE")}
POD = {"AWS_ROLE_ARN": f"{ARN}pod", "AWS_WEB_IDENTITY_TOKEN_FILE": "HOME/pod-token"}
WEB = {"AWS_PROFILE": "web"}
NO_CONTAINER = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": None}
TOKEN_FILE = "web_identity_token_file = HOME/own-token"
PROCESS_OUTPUT = json.dumps({"Version": 1, "AccessKeyId": "PROCESS", "SecretAccessKey": secret_of("PROCESS")})
PROCESS = f"credential_process = echo '{PROCESS_OUTPUT}'\n"
SSO = "sso_account_id = 111122223333\nsso_role_name = web\n"


class Machine:
    """A container on an EC2 instance, where both have a role. `HOME/` in a file or variable is its home directory."""

    def __init__(self, aws, kmsctl, home):
        self.aws, self.kmsctl, self.home = aws, kmsctl, home
        (home / ".aws").mkdir()
        for name in ("pod", "own"):
            (home / f"{name}-token").write_text(f"{name}-jwt")

    def set_up(self, credentials="", config="", boto="", slot=None, **variables):
        """`slot` has settings of the module. A variable with the value None is not set."""
        for name, content in ((".aws/credentials", credentials), (".aws/config", config), (".boto", boto)):
            if isinstance(content, str):
                content = content.replace("HOME/", f"{self.home}/").encode()
            (self.home / name).write_bytes(content)
            (self.home / name).chmod(0o600)
        self.slot = slot or {}
        file = self.home / "kms-pkcs11.conf"
        file.write_text(toml({"backend": "aws", "ca_certs_file": str(self.aws.ca_file)} | self.slot))
        variables = {
            "HOME": str(self.home), "KMS_PKCS11_CONF": str(file), "BOTO_CONFIG": "HOME/.boto",
            "AWS_DEFAULT_REGION": REGION,
            "AWS_ENDPOINT_URL_KMS": self.aws.kms_url, "AWS_ENDPOINT_URL_STS": self.aws.url,
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{self.aws.url}/container",
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.aws.url,
        } | variables  # fmt: skip
        self.environment = clean_environment(
            **{name: re.sub("^HOME/", f"{self.home}/", value) for name, value in variables.items() if value is not None}
        )

    def session(self):
        session = botocore.session.Session(profile=self.slot.get("profile"))
        session.register_component("data_loader", LOADER)
        return session

    def identity_of_botocore(self):
        self.aws.callers.clear()
        with mock.patch.dict(os.environ, self.environment, clear=True):
            try:
                self.session().create_client("kms", verify=str(self.aws.ca_file)).list_keys()
            except BotoCoreError:
                return REFUSED
            except ClientError:
                pass
        (caller,) = self.aws.callers
        return caller

    def doctor(self):
        """Doctor's steps, up to the login and its warnings."""
        self.aws.callers.clear()
        steps = json.loads(run(self.kmsctl, "doctor", "--json", env=self.environment, check=False).stdout)["steps"]
        return [step for step in steps if step["step"] in ("configuration", "authentication")]

    def patient_doctor(self):
        """On a loaded machine, a mock can miss the module's short timeout for credentials."""

        def steps_without_timeout():
            steps = self.doctor()
            return not re.search("cannot be (fetched|assumed)", str(steps)) and steps

        return wait_until(steps_without_timeout, "a login without a timeout")

    def identity_of_module(self):
        """The identity, and doctor's text."""
        steps = self.patient_doctor()
        text = "\n".join(f"{step['detail']}\n{step.get('remedy', '')}" for step in steps)
        assert "secret/" not in text
        if any(step["state"] == "failed" for step in steps):
            assert self.aws.callers == []
            return REFUSED, text
        (caller,) = set(self.aws.callers)
        return caller, text

    def endpoints_of_botocore(self):
        with mock.patch.dict(os.environ, self.environment, clear=True):
            session = self.session()
            return {service: endpoint_of(session.create_client(service)) for service in ("kms", "sts")}

    def endpoints_of_module(self):
        values = json.loads(run(self.kmsctl, "config", "check", "--json", env=self.environment).stdout)["values"]
        values = {value["key"]: value["value"].strip('"') for value in values}
        return {"kms": values["api_endpoint"], "sts": values["sts_endpoint"]}


class NotSentError(Exception):
    pass


def endpoint_of(client):
    """Where botocore would send a request."""

    def stop(params, **_):
        raise NotSentError(params["url"].rstrip("/"))

    client.meta.events.register("before-call", stop)
    with pytest.raises(NotSentError) as stopped:
        client.list_keys() if hasattr(client, "list_keys") else client.get_caller_identity()
    return str(stopped.value)


@pytest.fixture(scope="module")
def aws(tmp_path_factory):
    with Identities(tmp_path_factory.mktemp("identities")) as identities:
        yield identities


@pytest.fixture
def machine(aws, binaries, tmp_path, monkeypatch):
    send = URLLib3Session.send

    def send_to_a_mock(session, request):
        assert urlsplit(request.url).hostname in ("127.0.0.1", "localhost"), request.url
        return send(session, request)

    monkeypatch.setattr(URLLib3Session, "send", send_to_a_mock)
    yield Machine(aws, binaries.kmsctl, tmp_path)
    aws.failures.clear()
    aws.page = None
    aws.is_responding.set()


# Identities

BASE = "[base]\n" + keys("BASE")
WEB_ROLE = "[profile web]\n" + role("web", "source_profile = base")
SAME = {
    "nothing": ("container", {}),
    "no container": ("instance", NO_CONTAINER),
    "variables before a profile": ("VARIABLE", {"credentials": "[web]\n" + keys("FILE")} | WEB | KEYS),
    "the slot's profile before variables": (
        "FILE", {"credentials": "[web]\n" + keys("FILE"), "slot": {"profile": "web"}} | KEYS | POD,
    ),
    "the older name of the token": ("VARIABLE with token old", KEYS | {"AWS_SECURITY_TOKEN": "old"}),
    "a profile's role before the pod's": ("role/web by BASE", {"credentials": BASE, "config": WEB_ROLE} | WEB | POD),
    "the pod's role before keys": ("role/pod by token pod-jwt", {"credentials": "[default]\n" + keys("A")} | POD),
    "the pod's role as a source": (
        "role/web by role/pod by token own-jwt",
        {"config": WEB_ROLE + "[profile base]\n" + role("pod", TOKEN_FILE)} | WEB | POD,
    ),
    "a source's keys before its role": (
        "role/web by BASE",
        {"credentials": BASE, "config": WEB_ROLE + "[profile base]\n" + role("x", "credential_source = EcsContainer")}
        | WEB,
    ),
    "profile default": ("CONFIG", {"config": "[profile default]\n" + keys("CONFIG")}),
    "AWS_DEFAULT_PROFILE": ("FILE", {"credentials": "[web]\n" + keys("FILE"), "AWS_DEFAULT_PROFILE": "web"}),
    "indented keys": ("FILE", {"credentials": "[default]\n" + keys("FILE", indent="  ")}),
    "colons": ("FILE", {"credentials": "[default]\n" + keys("FILE", separator=": ")}),
    "DEFAULT": ("ALL", {"credentials": "[DEFAULT]\n" + keys("ALL") + "[default]\n"}),
    "a token of the other file": (
        "FILE", {"credentials": "[default]\n" + keys("FILE"), "config": "[default]\naws_session_token = other\n"},
    ),
    "/dev/null and a missing file": (
        "container",
        {"config": "[default]\n" + keys("A"), "AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "HOME/no"},
    ),
    "no section": (REFUSED, {"credentials": keys("FILE")}),
    "an empty role": (REFUSED, {"config": "[default]\nrole_arn =\n"}),
}  # fmt: skip


@pytest.mark.parametrize("case", SAME)
def test_the_same_identity(machine, case):
    expected, setup = SAME[case]
    machine.set_up(**setup)
    identity, text = machine.identity_of_module()
    assert (identity, machine.identity_of_botocore()) == (expected, expected), text


# botocore's identity, and the module's error.
DIFFERENT = {
    "credential_process": ("PROCESS", "cannot use credential_process", {"config": f"[default]\n{PROCESS}{keys('A')}"}),
    "two profiles": (
        "BASE", 'AWS_PROFILE: it is "web", but AWS_DEFAULT_PROFILE is "base"',
        {"credentials": BASE + "[web]\n" + keys("WEB"), "AWS_DEFAULT_PROFILE": "base"} | WEB,
    ),
    "boto 2": ("BOTO", "move them to a profile", {"boto": "[Credentials]\n" + keys("BOTO")}),
    "a variable in a path": (
        "CONFIG", "cannot expand ${HOME}",
        {"config": "[default]\n" + keys("CONFIG"), "AWS_CONFIG_FILE": "${HOME}/.aws/config"},
    ),
    "spaces in a header": ("container", "write [default]", {"credentials": "[ default ]\n" + keys("FILE")}),
    "keys that continue a value": (
        "container", "config:3: this line is indented",
        {"config": "[default]\noutput = json\n" + keys("A", indent=" ")},
    ),
}  # fmt: skip


@pytest.mark.parametrize("case", DIFFERENT)
def test_a_difference_is_an_error(machine, case):
    expected, error, setup = DIFFERENT[case]
    machine.set_up(**setup)
    identity, text = machine.identity_of_module()
    assert (identity, machine.identity_of_botocore()) == (REFUSED, expected) and error in text, text


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_from_windows(machine, encoding):
    machine.set_up(credentials=("[default]\n" + keys("FILE")).replace("\n", "\r\n").encode(encoding))
    assert (machine.identity_of_module()[0], machine.identity_of_botocore()) == ("FILE", REFUSED)


PROFILES = ["default", "web", "base"]


def generated_section(chance, header, name):
    """A profile with up to two ways to get credentials, in one of the styles that people write."""
    ways = [
        keys(name), keys(name), keys(name) + f"aws_session_token = {name}\n", f"aws_access_key_id = {name}\n",
        role(name, f"source_profile = {chance.choice(PROFILES)}"),
        role(name, f"source_profile = base\nexternal_id = id-{name}\nrole_session_name = session-{name}"),
        role(name, "credential_source = " + chance.choice(["Environment", "EcsContainer", "Ec2InstanceMetadata"])),
        role(name, TOKEN_FILE), chance.choice([PROCESS, SSO, f"role_arn = {ARN}{name}\n", TOKEN_FILE + "\n"]),
        "output = json\n",
    ]  # fmt: skip
    lines = "".join(chance.sample(ways, chance.choice([0, 1, 1, 1, 2]))).splitlines()
    settings = dict(line.split(" = ", 1) for line in lines)
    indent, separator = chance.choice(["", "", "  ", "\t"]), chance.choice([" = ", "=", ": ", " : ", "\t=  "])
    case = chance.choice([str, str, str.upper])
    lines = [f"{indent}{case(key)}{separator}{value}{chance.choice(['', ' '])}" for key, value in settings.items()]
    extras = ["", "# a = b", "  ; [base]", f"{indent}s3 =\n{indent}  aws_access_key_id = NESTED"]
    lines += chance.sample(extras, 2) + (["not a setting"] if chance.random() < 0.01 else [])
    chance.shuffle(lines)
    return "\n".join([f"[{header}]" + chance.choice(["", "", " # a comment"]), *lines, ""])


def generated_setup(seed):
    chance = random.Random(seed)
    headers = {
        "credentials": [*PROFILES, "profile web"],
        "config": [
            "default",
            "profile default",
            chance.choice(["profile web", 'profile  "web"']),
            "profile base",
            "web",
        ],
    }
    setup = {}
    for file, choices in headers.items():
        chosen = chance.sample(choices, chance.randint(1, len(choices)))
        text = "".join(generated_section(chance, header, f"{file}{index}") for index, header in enumerate(chosen))
        setup[file] = text.replace("\n", chance.choice(["\n", "\r\n"]))
    options = [
        (0.15, KEYS), (0.3, POD), (0.2, {"AWS_ROLE_SESSION_NAME": "variable"}), (0.3, NO_CONTAINER), (0.2, NO_METADATA),
        (0.6, chance.choice([WEB, {"AWS_DEFAULT_PROFILE": "web"}])), (0.2, {"slot": {"profile": "base"}}),
        (0.05, {"AWS_CONFIG_FILE": "/dev/null"}), (0.05, {"AWS_SHARED_CREDENTIALS_FILE": "~/missing"}),
    ]  # fmt: skip
    for probability, option in options:
        setup |= option if chance.random() < probability else {}
    return setup


MORE_SEEDS = [range(first, first + 60) for first in range(8, 308, 60)]


@pytest.mark.parametrize("seeds", [range(8), *MORE_SEEDS], ids=str)
def test_generated_files(machine, seeds, size):
    identities = set()
    for seed in seeds[: size(short=15, whole=None)]:
        setup = generated_setup(seed)
        machine.set_up(**setup)
        expected = machine.identity_of_botocore()
        identity, text = machine.identity_of_module()
        if "PROCESS" in expected:
            assert identity == REFUSED and "cannot use credential_process" in text, (seed, setup, text)
        else:
            assert identity == expected, (seed, setup, text)
        identities.add(identity)
    assert len(identities) > 2


# Endpoints. Neither program connects to them.

FIPS, DUAL_STACK = {"AWS_USE_FIPS_ENDPOINT": "true"}, {"AWS_USE_DUALSTACK_ENDPOINT": "True"}
OWN = "[default]\nendpoint_url = https://127.0.0.1:1\n"
SERVICES = OWN + "services = own\n[services own]\nsts =\n  endpoint_url = https://127.0.0.1:2\n"


def assert_the_same_endpoints(machine, **setup):
    machine.set_up(**{"AWS_ENDPOINT_URL_KMS": None, "AWS_ENDPOINT_URL_STS": None} | KEYS | setup)
    assert machine.endpoints_of_module() == machine.endpoints_of_botocore(), setup


ENDPOINTS = {
    "FIPS by variable": FIPS,
    "both by profile": {"config": "[default]\nuse_fips_endpoint = true\nuse_dualstack_endpoint = true\n"},
    "a variable first": {"config": "[default]\nuse_fips_endpoint = true\n", "AWS_USE_FIPS_ENDPOINT": "false"},
    "the profile's region": {"config": "[profile default]\nregion: us-gov-west-1\n", "AWS_DEFAULT_REGION": None} | FIPS,
    "services before endpoint_url before FIPS": {"config": SERVICES} | FIPS,
    "variables before services": {
        "config": SERVICES, "AWS_ENDPOINT_URL": "https://127.0.0.1:3", "AWS_ENDPOINT_URL_KMS": "https://127.0.0.1:4",
    },
    "ignored": {"config": OWN + "ignore_configured_endpoint_urls = true\n"} | DUAL_STACK,
}  # fmt: skip


@pytest.mark.parametrize("case", ENDPOINTS)
def test_the_same_endpoints(machine, case):
    assert_the_same_endpoints(machine, **ENDPOINTS[case])


def test_the_endpoints_of_all_partitions(machine):
    compared = 0
    for partition in LOADER.load_data("partitions")["partitions"]:
        region = partition["outputs"]["implicitGlobalRegion"]
        for options in ({}, FIPS, DUAL_STACK, FIPS | DUAL_STACK):
            # botocore refuses dual-stack in some isolated regions.
            with suppress(EndpointVariantError):
                assert_the_same_endpoints(machine, AWS_DEFAULT_REGION=region, **options)
                compared += 1
    assert compared >= 24


def test_an_ignored_variable_is_an_error(machine):
    machine.set_up(AWS_IGNORE_CONFIGURED_ENDPOINT_URLS="true")
    result = run(machine.kmsctl, "config", "check", env=machine.environment, check=False)
    assert result.returncode != 0 and "AWS_ENDPOINT_URL_KMS: ignore_configured_endpoint_urls" in output_of(result)


# STS

SIGNED = {"credentials": BASE, "config": WEB_ROLE} | WEB


def test_the_sts_of_ministack(machine, tmp_path):
    with AWSKMS(tmp_path / "ministack") as stack:
        credentials = "[base]\naws_access_key_id = {}\naws_secret_access_key = {}\n".format(*ACCESS_KEY)
        arn = "arn:aws:iam::000000000000:role/web"
        setups = [
            {"credentials": credentials, "config": f"[default]\nrole_arn = {arn}\nsource_profile = base\n"},
            POD | {"AWS_ROLE_ARN": arn},
        ]

        def log_in(setup):
            machine.set_up(AWS_ENDPOINT_URL_STS=stack.ministack_url, **setup)
            return machine.identity_of_module()

        identity, text = log_in(setups[0])
        assert identity == REFUSED and "AccessDenied" in text and "does the role trust" in text, text
        with mock.patch.dict(os.environ, machine.environment, clear=True):
            iam = machine.session().create_client(
                "iam", endpoint_url=stack.ministack_url, aws_access_key_id=ACCESS_KEY[0],
                aws_secret_access_key=ACCESS_KEY[1],
            )  # fmt: skip
            trust = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "sts:*"}]}
            iam.create_role(RoleName="web", AssumeRolePolicyDocument=json.dumps(trust))
        for setup in setups:
            identity, text = log_in(setup)
            assert re.match(r"ASIA\w+ with token \S{20}", identity) and f"of the role {arn}" in text, text


@pytest.mark.parametrize(
    "page",
    [(200, "<html>canary</html>"), (404, "canary"), (200, '{"SecretAccessKey": "canary"}'), (200, "canary" * 20_000)],
    ids=["html", "404", "json", "long"],
)
def test_an_answer_that_is_not_of_sts(machine, page):
    machine.set_up(**POD)
    machine.aws.page = page
    identity, text = machine.identity_of_module()
    assert identity == REFUSED and f"{machine.aws.url} does not respond like STS" in text and "sts_endpoint" in text, (
        text
    )
    assert "KMS" not in text and "canary" not in text


@pytest.mark.parametrize("setup, secret", [(POD, "pod-jwt"), (SIGNED, secret_of("BASE"))])
def test_an_error_of_sts_shows_no_secret(machine, setup, secret):
    machine.set_up(**setup)
    machine.aws.page = 403, error_xml("AccessDenied", f"<{secret}> is wrong")
    text = machine.identity_of_module()[1]
    assert "AccessDenied (not shown" in text and secret not in text, text


@pytest.mark.parametrize(
    "setup, origin",
    [
        ({"credentials": BASE, "config": "[default]\nrole_arn = web\nsource_profile = base\n"}, "config:2"),
        (POD | {"AWS_ROLE_ARN": "web"}, "AWS_ROLE_ARN"),
    ],
)
def test_a_role_that_is_not_an_arn(machine, setup, origin):
    machine.set_up(**setup)
    assert f'{origin}: the role "web" is not an ARN' in machine.identity_of_module()[1]


# Mistakes in profiles

EXPORTS = f"export AWS_ACCESS_KEY_ID=A\nexport AWS_SECRET_ACCESS_KEY={secret_of('A')}\n"
IN_CONFIG = "config:1: [web] is ignored; in the config file, write [profile web]"
IN_CREDENTIALS = "credentials:1: [profile web] is ignored; in the credentials file, write [web]"
ERRORS = {
    "[web] in config": (IN_CONFIG, {"config": "[web]\n" + keys("A")} | WEB),
    "[profile web] in credentials": (IN_CREDENTIALS, {"credentials": "[profile web]\n" + keys("A")} | WEB),
    "capitals": ("[Web] is ignored", {"credentials": "[Web]\n" + keys("A")} | WEB),
    "a region in [web]": (
        IN_CONFIG,
        {"config": "[web]\nregion = eu-west-1\n", "credentials": "[web]\n" + keys("A"), "AWS_DEFAULT_REGION": None}
        | WEB,
    ),
    "export without a section": ("credentials:1: this line is a shell command", {"credentials": EXPORTS}),
    "export in a source": (
        "credentials:2: this line is a shell command", {"credentials": "[base]\n" + EXPORTS, "config": WEB_ROLE} | WEB,
    ),
}  # fmt: skip


@pytest.mark.parametrize("case", ERRORS)
def test_an_error_names_the_near_miss(machine, case):
    expected, setup = ERRORS[case]
    machine.set_up(**setup)
    identity, text = machine.identity_of_module()
    assert identity == REFUSED and expected in text, text


MISSING = {
    "[profile web] in credentials": (
        IN_CREDENTIALS, {"credentials": "[profile web]\n" + keys("A"), "config": "[profile web]\n"} | WEB,
    ),
    "export": ("credentials:2: this line is a shell command", {"credentials": "[default]\n" + EXPORTS}),
    "no AWS_PROFILE": ('other profiles have credentials: "web"', {"credentials": "[web]\n" + keys("A")}),
    "no file": ("/none (not found)", {"AWS_CONFIG_FILE": "HOME/none"}),
    "variables that are turned off": (
        "the profile setting takes precedence over AWS_ACCESS_KEY_ID",
        {"config": "[profile web]\n", "slot": {"profile": "web"}} | KEYS,
    ),
}  # fmt: skip


def outputs(machine, binaries):
    """Of doctor, another command of kmsctl, and the module."""
    commands = [("doctor",), ("key", "list")]
    texts = [output_of(run(machine.kmsctl, *command, env=machine.environment, check=False)) for command in commands]
    log = machine.home / "log"
    with ModuleHost(binaries.module, machine.environment, log) as host, suppress(ck.Refused):
        host.login()
    return [" ".join(text.split()) for text in (*texts, log.read_text())]


@pytest.mark.parametrize("case", MISSING)
def test_missing_credentials_have_a_cause(machine, binaries, case):
    expected, setup = MISSING[case]
    machine.set_up(**setup | NO_CONTAINER | NO_METADATA)
    for text in outputs(machine, binaries):
        assert expected in text and re.search(r'profile "\w+", .* in \S+/.aws/credentials and ', text), text
        assert "secret/" not in text and "select a profile" not in text


def test_a_mistake_that_leads_to_the_machines_role_is_a_warning(machine, binaries):
    machine.set_up(credentials="[default]\n" + EXPORTS)
    assert machine.identity_of_module()[0] == machine.identity_of_botocore() == "container"
    for text in outputs(machine, binaries):
        assert "shell command" in text and "so this container's role is used" in text, text


@pytest.mark.parametrize("setup", [POD, SIGNED])
def test_sts_is_asked_only_for_xml(machine, setup):
    machine.set_up(**setup)
    machine.aws.accepted.clear()
    assert machine.identity_of_module()[0] != REFUSED and set(machine.aws.accepted) == {"text/xml"}


# Failures of the credential services, and doctor's report


@pytest.mark.parametrize(
    "setup, failure",
    [(POD, (400, "IDPCommunicationError")), (POD, (400, "Throttling")), ({}, (500, "")), (NO_CONTAINER, (500, ""))],
)
def test_a_transient_failure_is_retried(machine, setup, failure):
    machine.set_up(**setup)

    def logs_in_after_a_failure():
        machine.aws.failures[:] = [failure]
        return machine.doctor()[-1]["state"] == "ok"

    wait_until(logs_in_after_a_failure, "a login within the retry window")
    assert machine.aws.failures == []


@pytest.mark.parametrize(
    "setup, remedy", [(POD, "can reach STS at http://127.0.0.1"), ({}, "service at http://127.0.0.1")]
)
def test_an_outage_names_its_service(machine, setup, remedy):
    machine.set_up(**setup)
    machine.aws.failures[:] = [(500, "InternalFailure")] * 1000
    assert remedy in machine.doctor()[-1]["remedy"]


def test_an_unresponsive_metadata_service(machine):
    machine.set_up(**NO_CONTAINER)
    machine.aws.is_responding.clear()
    login = machine.doctor()[-1]
    assert "hop limit" in login["detail"] and "--http-put-response-hop-limit 2" in login["remedy"]


@pytest.mark.parametrize(
    "setup, owner",
    [
        (KEYS, "VARIABLE of AWS_ACCESS_KEY_ID"),
        ({"credentials": "[default]\n" + keys("FILE")}, 'FILE of profile "default" in .*/.aws/credentials'),
        ({}, f"ASIA.* of this container's role {CONTAINER_ROLE}"),
        (NO_CONTAINER, "ASIA.* of this instance's role web-role"),
        (POD, f"ASIA.* of the role {ARN}pod, assumed with the token in .*/pod-token"),
    ],
)
def test_doctor_names_the_identity(machine, setup, owner):
    machine.set_up(**setup)
    _, login = machine.patient_doctor()
    assert re.fullmatch(f"the KMS accepts the access key {owner}", login["detail"])


@pytest.mark.parametrize(
    "setup, expiry",
    [
        (
            KEYS | {"AWS_SESSION_TOKEN": "t", "AWS_CREDENTIAL_EXPIRATION": "2031-01-02T03:04:05+00:00"},
            "VARIABLE expires at 2031-01-02T03:04:05Z",
        ),
        ({"credentials": BASE + "aws_session_token = t\n", "config": WEB_ROLE} | WEB, "BASE expires"),
    ],
)
def test_doctor_warns_of_exported_credentials(machine, setup, expiry):
    machine.set_up(**setup)
    assert f"{expiry}, and the module cannot renew it" in machine.patient_doctor()[-1]["detail"]


def test_a_service_without_home_warns_of_unread_files(machine, binaries):
    """botocore would read root's files here. A private mount hides the real ones."""
    machine.set_up(credentials="[default]\n" + keys("ROOT"), HOME=None)
    script = 'mount --bind "$0" /root && exec pkcs11-tool --module "./$1" --show-info'
    command = ("unshare", "--mount", "sh", "-c", script, machine.home, binaries.module.name)
    result = run(*command, env=machine.environment, cwd=binaries.module.parent)
    assert "HOME is not set, so /root/.aws/credentials is ignored" in output_of(result)
