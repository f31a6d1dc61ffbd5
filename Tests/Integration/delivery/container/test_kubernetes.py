"""kubernetes.md with a real API server, OpenBao and Pebble. The tests build on each other."""

import shlex
import shutil

import pytest

from isolated_host import IsolatedHost
from pages import code_block
from processes import output_of
from services.kubernetes import Kubernetes
from services.openbao import PROGRAM, OpenBao
from services.pebble import Pebble

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

# The cluster's DNS would resolve the Service.
WEB = ("--detach", "--add-host=renewal:127.0.0.1", "--env=KMS_NGINX_POLL_SECONDS=2")


@pytest.fixture(scope="module")
def api(host):
    network = IsolatedHost(lambda *command: host.run(shlex.join(command)))._network()
    with network, Kubernetes(host.directory / "kubernetes") as api:
        yield api


@pytest.fixture(scope="module")
def bao(host, api, binaries):
    bao = OpenBao(host.directory / "bao")
    try:
        bao.start()
        bao.ask("POST", "sys/auth/kubernetes", {"type": "kubernetes"})
        cluster = {"kubernetes_host": api.url, "kubernetes_ca_cert": api.ca_file.read_text()}
        bao.ask("POST", "auth/kubernetes/config", cluster | {"token_reviewer_jwt": api.token})
        for name, page in (("kms-pkcs11", "openbao.md"), ("renewal", "renewal.md")):
            bao.ask("PUT", f"sys/policies/acl/{name}", {"policy": code_block(page, 'path "transit/sign')})
        host.self_signed("www")
        host.shell(f"""export BAO_ADDR={bao.url} BAO_CACERT={bao.ca_file} BAO_TOKEN={bao.root}
            PATH={PROGRAM.parent}:{binaries.kmsctl.parent}:$PATH
            {code_block("kubernetes.md", "kmsctl key import")}""")
        yield bao
    finally:
        bao.stop()


def probe(api, kind: str) -> str:
    (container,) = api.get("pod", "web")["spec"]["containers"]
    settings = container[f"{kind}Probe"]
    if "exec" in settings:
        return shlex.join(["podman", "exec", "web", *settings["exec"]["command"]])
    port = next(one["containerPort"] for one in container["ports"] if one["name"] == settings["httpGet"]["port"])
    return f"curl -fsS --max-time {settings['timeoutSeconds']} http://127.0.0.1:{port}{settings['httpGet']['path']}"


def test_the_restricted_level_accepts_the_manifests(api, bao, root, tmp_path):
    folder = shutil.copytree(root / "pkcs11-conf/kubernetes", tmp_path / "copy")
    shutil.copy(bao.ca_file, folder / "ca.pem")
    file = folder / "kustomization.yaml"
    file.write_text(file.read_text().replace("https://bao.example.com:8200", bao.url))
    api("apply", "--kustomize", folder)
    assert api("get", "secrets", "--output=name").stdout == b""
    api.create_pod("renewal", api.get("cronjob", "renewal")["spec"]["jobTemplate"]["spec"]["template"])
    template = api.get("deployment", "www")["spec"]["template"]
    api.create_pod("web", template)
    del template["spec"]["securityContext"]
    assert 'violates PodSecurity "restricted' in output_of(api.create_pod("root", template, check=False))


def test_a_new_pod_waits_for_the_kms_and_serves(host, api, bao):
    bao.stop()
    host.shell(api.podman_run("web", *WEB))
    host.wait_for("podman logs web 2>&1 | grep 'waiting for the KMS'")
    host.shell(f"! {probe(api, 'startup')}")
    bao.start()
    host.wait_for_page("www", 8443)
    assert "All steps pass" in host.shell(f"{probe(api, 'startup')}; podman exec web kmsctl doctor")
    assert bao.requests("auth/kubernetes/login") and bao.requests("transit/sign/www-example-com")


def test_an_outage_fails_no_probe_that_restarts(host, api, bao):
    bao.stop()
    host.shell(f"(! {probe(api, 'startup')}); {probe(api, 'liveness')}; {probe(api, 'readiness')}; podman restart web")
    host.wait_for(probe(api, "liveness"))
    bao.start()
    host.wait_for_page("www", 8443)


def test_the_workers_use_a_rotated_token(host, api, bao):
    """A new pod object of the same name invalidates the old token."""
    api("delete", "pod", "web")
    api.create_pod("web", api.get("deployment", "www")["spec"]["template"])
    bao.ask("PUT", "sys/leases/revoke-prefix/auth/kubernetes/login")
    host.wait_for(f"! {probe(api, 'startup')}")
    api.write_volumes("web")
    host.wait_for_page("www", 8443)


def test_the_pods_follow_a_renewal_with_a_new_key(host, api, bao, tmp_path):
    with Pebble(tmp_path / "pebble", challenge_port=8080) as pebble:
        trust = (f"--volume={pebble.ca_file}:/acme.pem:ro", "--env=LEGO_CA_CERTIFICATES=/acme.pem")
        steps = code_block("kubernetes.md", "create job").replace("kubectl", shlex.join(api.kubectl))
        server = f" --server=https://127.0.0.1:{pebble.port}/dir"
        host.shell(steps.replace("option=--dry-run", "option=--force"))
        api("delete", "pod", "renewal")
        api.create_pod("renewal", api.get("job", "test--force")["spec"]["template"])
        job = api.podman_run("renewal", "--rm", *trust) + server
        host.shell(job)
        host.wait_for_page("www", 8443, ca=pebble.root)
        # The kubelet applies fsGroup at each mount.
        host.shell(f"chmod -R g+rwX {api.folder}/renewal/state; {job.replace(' --force', '')}")
        assert pebble.issued() == 1 and bao.ask("GET", "transit/keys/www-example-com")["data"]["latest_version"] == 2
