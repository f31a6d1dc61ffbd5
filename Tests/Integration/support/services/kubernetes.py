"""A real kube-apiserver with etcd. No controller and no kubelet runs: podman takes a pod's settings instead."""

import json
import os
import secrets
import shlex
from pathlib import Path

from pages import ROOT
from processes import Service, clean_environment, free_port, run, wait_until

PROGRAMS = ROOT / ".build-conda/kubernetes/bin"


class Kubernetes:
    """Usable with `with`."""

    def __init__(self, folder: Path):
        folder.mkdir()
        self.folder, self.token, port = folder, secrets.token_hex(16), free_port()
        self.url, self.ca_file = f"https://127.0.0.1:{port}", folder / "apiserver.crt"
        (folder / "tokens").write_text(f"{self.token},admin,1,system:masters\n")
        run("openssl", "genrsa", "-out", folder / "issuer.key")
        store = f"http://127.0.0.1:{free_port()}"
        commands = {
            "etcd": f"""--data-dir={folder}/etcd --listen-client-urls={store} --advertise-client-urls={store}
                --listen-peer-urls=http://127.0.0.1:{free_port()}""",
            "kube-apiserver": f"""--etcd-servers={store} --cert-dir={folder} --secure-port={port}
                --bind-address=127.0.0.1 --advertise-address=192.0.2.1 --endpoint-reconciler-type=none
                --token-auth-file={folder}/tokens --authorization-mode=RBAC --service-account-issuer={self.url}
                --service-account-key-file={folder}/issuer.key
                --service-account-signing-key-file={folder}/issuer.key""",
        }
        self._services = [
            Service([PROGRAMS / name, *options.split()], clean_environment(), folder / f"{name}.log")
            for name, options in commands.items()
        ]

    def __enter__(self):
        for service in self._services:
            service.start()
        try:
            wait_until(lambda: self("get", "--raw=/readyz", check=False).returncode == 0, "the API", interval=0.5)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for service in reversed(self._services):
            service.stop()

    @property
    def kubectl(self) -> list[str]:
        access = (f"--server={self.url}", f"--certificate-authority={self.ca_file}", f"--token={self.token}")
        return [str(PROGRAMS / "kubectl"), *access, f"--cache-dir={self.folder}", "-n", "web", "--warnings-as-errors"]

    def __call__(self, *arguments, **options):
        return run(*self.kubectl, *arguments, env=clean_environment(), **options)

    def get(self, kind: str, name: str) -> dict:
        return json.loads(self("get", kind, name, "--output=json").stdout)

    def create_pod(self, name: str, template: dict, check: bool = True):
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": template["spec"]}
        return self("create", "--filename=-", input=json.dumps(pod).encode(), check=check)

    def write_volumes(self, name: str):
        """Each call issues a new token."""
        pod = self.get("pod", name)["spec"]
        for volume in pod["volumes"]:
            folder = self.folder / name / volume["name"]
            folder.mkdir(parents=True, exist_ok=True)
            os.chown(folder, 0, pod["securityContext"]["fsGroup"])
            folder.chmod(0o2777 if "emptyDir" in volume else 0o2775)
            for source in volume.get("projected", {}).get("sources", [volume]):
                if reference := source.get("configMap"):
                    for file, text in self.get("configmap", reference["name"])["data"].items():
                        (folder / file).write_text(text)
                if token := source.get("serviceAccountToken"):
                    binding = (
                        f"--audience={token['audience']}",
                        "--bound-object-kind=Pod",
                        f"--bound-object-name={name}",
                    )
                    (folder / "new").write_bytes(self("create", "token", pod["serviceAccountName"], *binding).stdout)
                    (folder / "new").chmod(0o640)
                    (folder / "new").rename(folder / token["path"])

    def podman_run(self, name: str, *options: str) -> str:
        """The command that runs a pod's container with its user, variables and mounts."""
        self.write_volumes(name)
        pod = self.get("pod", name)["spec"]
        (container,) = pod["containers"]
        assert container["securityContext"]["readOnlyRootFilesystem"]
        variables = self.get("configmap", container["envFrom"][0]["configMapRef"]["name"])["data"]
        variables |= {one["name"]: one.get("value", "") for one in container["env"]}
        words = [f"--name={name}", "--network=host", "--user={runAsUser}:{runAsGroup}".format(**pod["securityContext"])]
        words += ["--read-only", "--read-only-tmpfs=false", "--cap-drop=all", "--security-opt=no-new-privileges"]
        words += ["--passwd=false", *(f"--env={key}={value}" for key, value in variables.items())]
        for mount in container["volumeMounts"]:
            source = self.folder / name / mount["name"] / mount.get("subPath", "")
            words.append(f"--volume={source}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}")
        return shlex.join(["podman", "run", *words, *options, "kms-nginx", *container.get("args", [])])
