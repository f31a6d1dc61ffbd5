"""The AWS stacks hold what the published recipe's hold, and a stand-in for AWS creates them."""

import json
import os
import re
import shutil
from collections import Counter
from pathlib import Path

import pytest

from pages import page_file, rows
from processes import clean_environment, output_of, run

# The first test waits for the app's libraries.
# All of them take some minutes: `make packaging-tests`.
pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

NAME = "cloudhsm-tls-offload"
BUILD, SERVICE, PIPELINE = STACKS = (
    "TlsOffloadContainerBuildStack",
    "TlsOffloadEcsServiceStack",
    "TlsOffloadPipelineStack",
)
# What the stacks of the published recipe make, roles and rules aside.
PUBLISHED = {
    BUILD: {
        "AWS::CodeBuild::Project": 1,
        "AWS::CodeCommit::Repository": 1,
        "AWS::ECR::Repository": 1,
        "AWS::S3::Bucket": 1,
    },
    SERVICE: {
        "AWS::EC2::VPCEndpoint": 5,
        "AWS::ECS::Cluster": 1,
        "AWS::ECS::Service": 1,
        "AWS::ECS::TaskDefinition": 1,
        "AWS::ElasticLoadBalancingV2::Listener": 1,
        "AWS::ElasticLoadBalancingV2::LoadBalancer": 1,
        "AWS::ElasticLoadBalancingV2::TargetGroup": 1,
        "AWS::Logs::LogGroup": 1,
    },
    PIPELINE: {"AWS::CodePipeline::Pipeline": 1},
}
# The settings of a released version, for a KMS with an endpoint, and the resources that they gave.
RELEASED = Path(__file__).parent / "released"
KEY = "arn:aws:kms:us-east-1:123456789012:key/01234567-89ab-cdef-0123-456789abcdef"
RULES = ("AWS::IAM::", "AWS::EC2::SecurityGroup", "AWS::S3::BucketPolicy", "AWS::Events::Rule")


@pytest.fixture(scope="module")
def app(root, binaries):
    """The folder of the app after `make stacks`, which also runs cfn-lint."""
    command = ("make", "stacks", "SWIFT=true", f"BUILT={binaries.kmsd.parent}")
    # pip's settings count, as for everything that `make` installs.
    run(*command, cwd=root, env=dict(os.environ), timeout=1500)
    return root / "pkcs11-conf/aws"


@pytest.fixture
def copy(app, tmp_path):
    """A compiled copy of the app beside the files of the image. Its settings can be changed."""
    shutil.copytree(app / "build", tmp_path / "aws/build")
    (tmp_path / "aws/node_modules").symlink_to((app / "node_modules").resolve())
    (tmp_path / "container").symlink_to(app.parent / "container")
    shutil.copy(app / "web.crt", tmp_path / "aws")
    return tmp_path / "aws"


@pytest.fixture
def released(copy):
    """A copy with the settings of a released version."""
    shutil.copy(RELEASED / "app_config.json", copy / "build")
    return copy


def change(copy, place, value):
    """Changes a setting; None removes it."""
    file = copy / "build/app_config.json"
    settings = json.loads(file.read_text())
    *tables, key = place.split(".")
    table = settings[tables[0]] if tables else settings
    if value is None:
        del table[key]
    else:
        table[key] = value
    file.write_text(json.dumps(settings))


def assert_refused(copy, sentence):
    result = synthesize(copy, check=False)
    assert result.returncode == 1 and sentence in output_of(result), output_of(result)
    assert not (copy / "cdk.out").exists() and "CANARY" not in output_of(result)


def create(root, copy):
    """What the emulator has after it has created the stacks."""
    script = 'ip link set lo up && exec .venv-aws/bin/python Tests/Integration/delivery/stacks/create_stacks.py "$1"'
    return json.loads(run("unshare", "--net", "sh", "-c", script, "sh", copy, cwd=root, timeout=300).stdout)


def synthesize(copy, check=True):
    environment = clean_environment(CDK_OUTDIR="cdk.out")
    return run("node", "build/bin/app.js", cwd=copy, env=environment, check=check, timeout=300)


def all_resources(app, stack):
    return json.loads((app / f"cdk.out/{stack}.template.json").read_text())["Resources"]


def resources(app, stack, kind):
    return [part["Properties"] for part in all_resources(app, stack).values() if part["Type"] == kind]


def test_the_resources_of_the_published_stacks(app):
    manifest = json.loads((app / "cdk.out/manifest.json").read_text())["artifacts"]
    stacks = {name for name, part in manifest.items() if part["type"] == "aws:cloudformation:stack"}
    assert stacks == set(STACKS) == {name for name, _ in rows(page_file("ecs.md"), "stack")}
    for stack, published in PUBLISHED.items():
        template = json.loads((app / f"cdk.out/{stack}.template.json").read_text())
        kinds = Counter(part["Type"] for part in template["Resources"].values())
        assert {kind: count for kind, count in kinds.items() if not kind.startswith(RULES)} == published


def test_the_endpoints(app):
    """The layers of images come from S3. With AWS KMS, the tasks need no Secrets Manager."""
    names = [json.dumps(part["ServiceName"]) for part in resources(app, SERVICE, "AWS::EC2::VPCEndpoint")]
    for service in ("ecr.api", "ecr.dkr", "logs", "kms", "s3"):
        assert any(f".{service}" in name for name in names), service


def test_the_rest_of_the_vpc_reaches_the_endpoints(app):
    groups = resources(app, SERVICE, "AWS::EC2::SecurityGroup")
    (rules,) = [group["SecurityGroupIngress"] for group in groups if "Endpoints" in group["GroupDescription"]]
    assert [(rule["CidrIp"], rule["FromPort"], rule["ToPort"]) for rule in rules] == [("0.0.0.0/0", 443, 443)]


def test_the_pipeline_replaces_the_tasks(app):
    (pipeline,) = resources(app, PIPELINE, "AWS::CodePipeline::Pipeline")
    actions = [stage["Actions"][0] for stage in pipeline["Stages"]]
    assert [action["ActionTypeId"]["Provider"] for action in actions] == ["CodeCommit", "CodeBuild", "ECS"]
    assert actions[0]["Configuration"]["BranchName"] == "mainline" and pipeline["Name"] == NAME
    (project,) = resources(app, BUILD, "AWS::CodeBuild::Project")
    specification = json.dumps(project["Source"]["BuildSpec"])
    # The container of the task definition, or the last stage refuses the file.
    assert re.search(rf"name\W+{NAME}\W+imageUri.*imagedefinitions\.json", specification)


def test_the_source_can_be_committed(app):
    """CodeCommit takes files of up to 6 MB, and an archive of up to 20 MB, from a template."""
    manifest = json.loads((app / f"cdk.out/{BUILD}.assets.json").read_text())
    folders = [part["source"]["path"] for part in manifest["files"].values() if part["source"]["packaging"] == "zip"]
    files = {file.name: file.stat().st_size for folder in folders for file in (app / "cdk.out" / folder).iterdir()}
    assert {"Dockerfile", "nginx.conf", "run.sh", "kms-pkcs11.tar.xz"} <= set(files)
    assert max(files.values()) < 6_000_000
    assert sum(files.values()) < 20_000_000
    # The pipeline compiles the NGINX module from this archive.
    (archive,) = [file for folder in folders for file in (app / "cdk.out" / folder).glob("kms-pkcs11.tar.xz")]
    assert b"/nginx/module/ngx_kms_pause_module.c\n" in run("tar", "--list", "--file", archive).stdout


@pytest.mark.parametrize(("machine", "builder", "cpu"), [("aarch64", "ARM", "ARM64"), ("x86_64", "LINUX", None)])
def test_build_and_tasks_follow_the_binaries(copy, machine, builder, cpu):
    (copy.parent / "container").unlink()
    (copy.parent / "container/nginx").mkdir(parents=True)
    (copy.parent / "container/nginx/architecture").write_text(machine + "\n")
    synthesize(copy)
    assert resources(copy, BUILD, "AWS::CodeBuild::Project")[0]["Environment"]["Type"] == f"{builder}_CONTAINER"
    (task,) = resources(copy, SERVICE, "AWS::ECS::TaskDefinition")
    assert task.get("RuntimePlatform", {}).get("CpuArchitecture") == cpu


def test_the_pull_of_the_base_image_is_retried(app):
    (project,) = resources(app, BUILD, "AWS::CodeBuild::Project")
    loop = re.search(r"for wait in .*?; done", json.dumps(project["Source"]["BuildSpec"]))[0]
    mocks = 'sleep() { :; }; docker() { echo "$1"; [ $((++pulls)) -gt $0 ]; }; '
    assert run("bash", "-c", mocks + loop, "2").stdout.split() == [b"pull"] * 3
    assert run("bash", "-c", mocks + loop, "99", check=False).returncode != 0


def test_with_aws_kms_the_task_role_can_only_sign(root, copy):
    report = create(root, copy)
    actions = ["kms:DescribeKey", "kms:GetPublicKey", "kms:Sign"]
    (task,) = resources(copy, SERVICE, "AWS::ECS::TaskDefinition")
    role = all_resources(copy, SERVICE)[task["TaskRoleArn"]["Fn::GetAtt"][0]]["Properties"]
    assert set(role) == {"AssumeRolePolicyDocument", "Policies"}
    statements = [policy["PolicyDocument"]["Statement"] for policy in role["Policies"]]
    assert statements == [[{"Action": actions, "Effect": "Allow", "Resource": KEY}]]
    assert {variable["name"]: variable["value"] for variable in report["container"]["environment"]} == {
        "AWS_REGION": "us-east-1",
        "KMS_PKCS11_BACKEND": "aws",
        "KMS_PKCS11_KEYS": KEY,
        "SERVER_CERT": run("openssl", "x509", "-in", copy / "web.crt").stdout.decode(),
    }
    template = json.dumps(all_resources(copy, SERVICE))
    assert "secret" not in template.lower() and template.count('"kms:') == len(actions)


def test_a_new_key_gets_a_new_role(app, copy):
    """CloudFormation deletes the old role last, so the old tasks sign until they are replaced."""
    change(copy, "kms.keyArn", "arn:aws:kms:us-east-1:210987654321:key/mrk-" + "0123abcd" * 4)
    pem = run("openssl", "x509", "-in", copy / "web.crt").stdout.decode()
    (copy / "web.crt").write_text(f"\ufeff{pem.strip()}{pem}", newline="\r\n")
    synthesize(copy)
    (old,), (new,) = (resources(folder, SERVICE, "AWS::ECS::TaskDefinition") for folder in (app, copy))
    assert old["TaskRoleArn"]["Fn::GetAtt"][0] not in all_resources(copy, SERVICE)
    assert {"Name": "SERVER_CERT", "Value": pem * 2} in new["ContainerDefinitions"][0]["Environment"]


def test_released_settings_give_the_same_stacks(app, released):
    synthesize(released)
    assert all_resources(released, SERVICE) == json.loads((RELEASED / "service_resources.json").read_text())
    assert all_resources(released, PIPELINE) == all_resources(app, PIPELINE)


def test_a_stand_in_creates_them(root, released):
    report = create(root, released)
    assert "AWS::ECR::Repository" in report["made"][BUILD].values()

    container = report["container"]
    assert report["service"]["desiredCount"] == 2
    assert container["name"] == NAME and container["image"].endswith(f"/{NAME}:latest")
    assert container["environment"] == [{"name": "FORTANIX_API_ENDPOINT", "value": "https://kms.example.com:8443"}]
    assert {secret["name"]: secret["valueFrom"].split(":secret:")[1][:-7] for secret in container["secrets"]} == {
        "CLOUDHSM_PIN": "tls/pin",
        "FAKE_PEM": "tls/fakepem",
        "SERVER_CERT": "tls/servercert",
        "CLUSTER_CERT": "tls/clustercert",
    }
    log = container["logConfiguration"]["options"]
    assert log["awslogs-stream-prefix"] == "nginx-node"
    assert report["made"][SERVICE][log["awslogs-group"]] == "AWS::Logs::LogGroup"

    (rule,) = report["kms"]
    assert (rule["FromPort"], rule["ToPort"]) == (8443, 8443)
    assert report["made"][SERVICE][rule["UserIdGroupPairs"][0]["GroupId"]] == "AWS::EC2::SecurityGroup"


@pytest.mark.parametrize(
    ("place", "value", "sentence"),
    [
        ("applicationAccount", "2945xxxx", 'applicationAccount has the value "2945xxxx", but must be the 12-digit'),
        ("applicationAccount", 123456789012, "in quotation marks"),
        ("networkConfig.privateSubnets", [], "networkConfig.privateSubnets must be a list with at least one entry"),
        ("networkConfig", "vpc", "networkConfig must be an object with the keys vpcId, publicSubnets"),
        ("networkConfig.subnets", [], "networkConfig.subnets is unknown. Valid keys: vpcId"),
        (
            "secrets.fakePem",
            None,
            "secrets.fakePem is missing. Specify the complete ARN of the secret with the key reference",
        ),
        ("kms.endpoint", "http://kms", "kms.endpoint has the value"),
        ("kms.endpoint", "https://kms:84433", "ports range from 1 to 65535"),
        ("kms.endpoint", "https://localhost:8443", "is a loopback address"),
        ("networkConfig.privateSubnets", ["subnet-0123456789abcde01"], "lists subnet-0123456789abcde01 twice"),
        ("secrets.cloudHsmPin", "CANARY", "secrets.cloudHsmPin must be the complete ARN"),
        ("cloudhsm", {"clusterId": "cluster-1"}, "Replace it with kms.keyArn or kms.endpoint"),
        ("kms.endpoint", "https://kms.us-east-1.amazonaws.com", "Replace it with kms.keyArn"),
        ("kms.keyArn", KEY, "secrets cannot be used with kms.keyArn"),
        ("certificateFile", "web.crt", "certificateFile needs kms.keyArn"),
    ],
)
def test_a_wrong_setting_is_named(released, place, value, sentence):
    change(released, place, value)
    assert_refused(released, sentence)


@pytest.mark.parametrize(
    ("place", "value", "sentence"),
    [
        ("kms.keyArn", "arn:aws:kms:us-east-1:123456789012:alias/www", "cannot name a key by its alias"),
        ("kms.keyArn", KEY.partition("key/")[0] + "key/*", "must be the ARN of a key"),
        ("kms.keyArn", KEY.replace("us-east-1", "eu-west-1"), "is in eu-west-1, but applicationRegion is us-east-1"),
        ("kms.keyArn", None, "kms.keyArn is missing"),
        ("kms.endpoint", "https://kms.example.com", "kms.keyArn and kms.endpoint are mutually exclusive"),
        ("certificateFile", None, "certificateFile is missing"),
        ("certificateFile", "none.crt", 'certificateFile "none.crt" cannot be read (ENOENT)'),
    ],
)
def test_a_wrong_setting_of_aws_kms_is_named(copy, place, value, sentence):
    change(copy, place, value)
    assert_refused(copy, sentence)


@pytest.mark.parametrize(
    ("content", "sentence"),
    [
        ("{pem}-----BEGIN PRIVATE KEY-----\nCANARY\n", "contains a private key"),
        ("-----BEGIN CERTIFICATE REQUEST-----\n", "contains no -----BEGIN CERTIFICATE-----"),
        ("{pem}{pem:.300}", "has an invalid certificate at position 2"),
        ("{pem}" * 100, "is too large"),
    ],
    ids=["key", "CSR", "truncated", "bundle"],
)
def test_a_wrong_certificate_file_is_named(copy, content, sentence):
    (copy / "web.crt").write_text(content.format(pem=(copy / "web.crt").read_text()))
    assert_refused(copy, sentence)


def test_the_compiler_leaves_mistakes_to_the_app(app, copy):
    run("cp", "-r", app / "bin", app / "lib", app / "tsconfig.json", copy)
    (copy / "app_config.json").write_text((app / "app_config.json").read_text().replace('"kms"', '"cloudhsm"'))
    run("tsc", cwd=copy, timeout=300)
    assert "Replace it with kms.keyArn or kms.endpoint" in output_of(synthesize(copy, check=False))


def test_a_vpc_that_needs_no_endpoints(copy):
    file = copy / "build/app_config.json"
    file.write_text(file.read_text().replace('"vpcId"', '"endpoints": "none", "vpcId"'))
    synthesize(copy)
    assert resources(copy, SERVICE, "AWS::EC2::VPCEndpoint") == []


def test_what_may_be_left_out(released):
    """With a KMS outside of the VPC, a public authority, and a NAT gateway."""
    for place in ("networkConfig.privateRouteTables", "secrets.clusterCert", "kms.securityGroup"):
        change(released, place, None)
    synthesize(released)
    (task,) = resources(released, SERVICE, "AWS::ECS::TaskDefinition")
    assert len(task["ContainerDefinitions"][0]["Secrets"]) == 3
    assert len(resources(released, SERVICE, "AWS::EC2::VPCEndpoint")) == 4
