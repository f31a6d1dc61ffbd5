"""Runs the emulator of AWS KMS and a mock of the container credential service in the containers' network namespace.

It writes the variables of a task to the file `task.env` in the working directory, and each operation that it gets to
`operations`. Like the task role of the AWS stacks, it allows three operations, unless a file `deny-OPERATION` exists.
"""

import shlex
import signal
from pathlib import Path

from certificates import Authority
from services.aws_kms import AWSKMS, NO_METADATA, REGION, Metadata, refusal


def apply_policy(operation: str, fields: dict) -> tuple[int, dict] | None:
    with Path("operations").open("a") as log:
        print(operation, file=log)
    if operation in ("DescribeKey", "GetPublicKey", "Sign") and not Path(f"deny-{operation}").exists():
        return None
    return refusal("AccessDeniedException", f"not authorized to perform kms:{operation}")


def main() -> None:
    with AWSKMS(Path("aws").absolute()) as kms, Metadata() as metadata:
        key, other = (kms.make_key("ECC_NIST_P256") for _ in range(2))
        arn, other_arn = (kms.ask("DescribeKey", KeyId=one)["KeyMetadata"]["Arn"] for one in (key, other))
        certificate = Authority(Path("site-ca").absolute()).issue(kms.public_key_file(key), "site", "localhost")
        kms.answer = apply_policy
        variables = NO_METADATA | {
            # The stacks set these.
            "AWS_REGION": REGION,
            "KMS_PKCS11_BACKEND": "aws",
            "KMS_PKCS11_KEYS": arn,
            "SERVER_CERT": certificate.read_text(),
            # These lead to the mocks instead of ECS and AWS KMS.
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{metadata.url}/container",
            "AWS_ENDPOINT_URL": kms.url,
            "CLUSTER_CERT": kms.ca_file.read_text(),
        }
        options = " ".join(f"--env {name}" for name in variables)
        variables |= {"OPTIONS": options, "OTHER_KEY": other_arn}
        Path("task.new").write_text("".join(f"export {name}={shlex.quote(text)}\n" for name, text in variables.items()))
        Path("task.new").rename("task.env")
        signal.pause()


main()
