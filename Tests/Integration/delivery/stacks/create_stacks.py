"""Creates the build stack and the service stack in a stand-in for AWS, and prints what is there then, as JSON.

    create_stacks.py APP      APP: a compiled copy of the CDK app, whose app_config.json is changed

It runs in a network namespace with nothing but a loopback device, so no request can reach AWS.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import boto3
from moto.server import ThreadedMotoServer

REGION = "us-east-1"
# moto does not create these from a template, or not as they are: it takes a network load balancer for another kind.
LEFT_OUT = {
    "AWS::CodeBuild::Project",
    "AWS::CodeCommit::Repository",
    "AWS::ElasticLoadBalancingV2::Listener",
    "AWS::S3::BucketPolicy",
}
SECRETS = {
    "cloudHsmPin": "tls/pin",
    "fakePem": "tls/fakepem",
    "serverCert": "tls/servercert",
    "clusterCert": "tls/clustercert",
}


def client(service):
    return boto3.client(service, region_name=REGION)


def prepare(app: Path):
    """Makes what a site has already, and names it in app_config.json."""
    ec2, store = client("ec2"), client("secretsmanager")
    vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    subnets = [
        ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.0.{number}.0/24", AvailabilityZone=REGION + "ab"[number % 2])
        for number in range(4)
    ]
    subnets = [subnet["Subnet"]["SubnetId"] for subnet in subnets]
    group = ec2.create_security_group(GroupName="kms", Description="The KMS", VpcId=vpc)["GroupId"]
    client("ssm").put_parameter(Name="/cdk-bootstrap/hnb659fds/version", Value="30", Type="String")

    file = app / "build/app_config.json"
    settings = json.loads(file.read_text())
    settings["networkConfig"] = {
        "vpcId": vpc,
        "publicSubnets": subnets[:2],
        "privateSubnets": subnets[2:],
        "privateRouteTables": [ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"]],
    }
    if "secrets" in settings:
        settings["secrets"] = {
            key: store.create_secret(Name=name, SecretString="-")["ARN"] for key, name in SECRETS.items()
        }
        settings["kms"]["securityGroup"] = group
    file.write_text(json.dumps(settings))
    return group


def references(part) -> set[str]:
    """The resources that a part of a template refers to."""
    if isinstance(part, list):
        return set().union(*map(references, part))
    if not isinstance(part, dict):
        return set()
    found = references(list(part.values()))
    if "Ref" in part:
        found.add(part["Ref"])
    if "Fn::GetAtt" in part:
        found.add(part["Fn::GetAtt"][0])
    return found


def supported(template: dict) -> dict:
    """The template without what the stand-in cannot create, and without what refers to that."""
    resources = template["Resources"]
    gone = {name for name, resource in resources.items() if resource["Type"] in LEFT_OUT}
    while more := {name for name in resources.keys() - gone if references(resources[name]["Properties"]) & gone}:
        gone |= more
    for name in gone:
        del resources[name]
    for resource in resources.values():
        resource["DependsOn"] = [name for name in resource.get("DependsOn", []) if name in resources]
    outputs = template.get("Outputs", {})
    template["Outputs"] = {name: output for name, output in outputs.items() if not references(output) & gone}
    return template


def create(app: Path, name: str) -> dict[str, str]:
    """Creates a stack; returns the type of each of its resources by the id that it got."""
    template = supported(json.loads((app / f"cdk.out/{name}.template.json").read_text()))
    formation = client("cloudformation")
    formation.create_stack(StackName=name, TemplateBody=json.dumps(template), Capabilities=["CAPABILITY_IAM"])
    status = formation.describe_stacks(StackName=name)["Stacks"][0]["StackStatus"]
    assert status == "CREATE_COMPLETE", f"{name}: {status}"
    made = formation.list_stack_resources(StackName=name)["StackResourceSummaries"]
    assert len(made) == len(template["Resources"]), f"{name}: {made}"
    return {resource["PhysicalResourceId"]: resource["ResourceType"] for resource in made}


def main():
    app = Path(sys.argv[1])
    server = ThreadedMotoServer("127.0.0.1", 5000, verbose=False)
    server.start()
    os.environ |= {
        "AWS_ACCESS_KEY_ID": "test",
        "AWS_SECRET_ACCESS_KEY": "test",
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_ENDPOINT_URL": "http://127.0.0.1:5000",
    }
    group = prepare(app)
    subprocess.run(["node", "build/bin/app.js"], cwd=app, env=os.environ | {"CDK_OUTDIR": "cdk.out"}, check=True)
    made = {name: create(app, name) for name in ("TlsOffloadContainerBuildStack", "TlsOffloadEcsServiceStack")}

    ecs, ec2 = client("ecs"), client("ec2")
    service = ecs.describe_services(cluster="cloudhsm-tls-offload", services=["cloudhsm-tls-offload"])["services"][0]
    task = ecs.describe_task_definition(taskDefinition=service["taskDefinition"])["taskDefinition"]
    report = {
        "made": made,
        "service": service,
        "container": task["containerDefinitions"][0],
        "kms": ec2.describe_security_groups(GroupIds=[group])["SecurityGroups"][0]["IpPermissions"],
        "endpoints": ec2.describe_vpc_endpoints()["VpcEndpoints"],
    }
    print(json.dumps(report, default=str))
    server.stop()


main()
