"""The Kubernetes recipe of container.md with a real API server, OpenBao and Pebble. The tests build on each other."""

import re
import shlex
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from isolated_host import IsolatedHost
from pages import code_block, inline_code
from processes import output_of, wait_until
from services.kubernetes import Kubernetes
from services.openbao import PROGRAM, OpenBao
from services.pebble import Pebble

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

WEB = ("--detach", "--env=KMS_NGINX_POLL_SECONDS=2")


@pytest.fixture(scope="module")
def api(host):
    network = IsolatedHost(lambda *command: host.run(shlex.join(command)))._network()
    with network, Kubernetes(host.directory / "kubernetes") as api:
        yield api


@pytest.fixture(scope="module")
def pebble(host, api):
    with Pebble(host.directory / "pebble", challenge_port=8080) as pebble:
        yield pebble


@pytest.fixture(scope="module")
def bao(host, api, binaries):
    bao = OpenBao(host.directory / "bao")
    try:
        bao.start()
        bao.ask("POST", "sys/auth/kubernetes", {"type": "kubernetes"})
        cluster = {"kubernetes_host": api.url, "kubernetes_ca_cert": api.ca_file.read_text()}
        bao.ask("POST", "auth/kubernetes/config", cluster | {"token_reviewer_jwt": api.token})
        bao.login = f"""export BAO_ADDR={bao.url} BAO_CACERT={bao.ca_file} BAO_TOKEN={bao.root}
            PATH={PROGRAM.parent}:{binaries.kmsctl.parent}:$PATH
            """
        host.shell(bao.login + code_block("container.md", "bao write"))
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


def run_job(host, api, pebble, setup_options: str = "") -> str:
    """One run of the CronJob. The kubelet applies fsGroup at each mount."""
    trust = (f"--volume={pebble.ca_file}:/acme.pem:ro", "--env=LEGO_CA_CERTIFICATES=/acme.pem")
    job = api.podman_run("renewal", "--rm", *trust).replace("--sync-wait 2m", f"--sync-wait 5s {setup_options}")
    return host.shell(f"chmod -R g+rwX {api.folder}/renewal/state; {job}")


def test_the_restricted_level_accepts_the_manifests(api, bao, pebble, root, tmp_path):
    folder = shutil.copytree(root / "pkcs11-conf/kubernetes", tmp_path / "copy")
    shutil.copy(bao.ca_file, folder / "ca.pem")
    file = folder / "kustomization.yaml"
    text = file.read_text().replace("https://bao.example.com:8200", bao.url)
    text = text.replace("literals:", f"literals:\n      - {inline_code('container.md', 'KMS_PKCS11_MOUNT')}")
    file.write_text(re.sub("ACME_SERVER=.*", f"ACME_SERVER=https://127.0.0.1:{pebble.port}/dir", text))
    api("apply", "--kustomize", folder)
    assert api("get", "secrets", "--output=name").stdout == b""
    api.create_pod("renewal", api.get("cronjob", "renewal")["spec"]["jobTemplate"]["spec"]["template"])
    template = api.get("deployment", "www")["spec"]["template"]
    api.create_pod("web", template)
    del template["spec"]["securityContext"]
    assert 'violates PodSecurity "restricted' in output_of(api.create_pod("root", template, check=False))


def test_the_first_site_gets_its_certificate(host, api, bao, pebble):
    host.shell(api.podman_run("web", *WEB))
    host.wait_for(probe(api, "liveness"))
    assert "This machine renews" in run_job(host, api, pebble)
    host.shell(f"! {probe(api, 'startup')}")
    with ThreadPoolExecutor() as pool:
        addition = pool.submit(host.run, bao.login + code_block("container.md", "site add"), timeout=300)
        # The Service sends the CA's requests only to a pod that has passed this probe.
        host.wait_for(probe(api, "startup"))
        wait_until(lambda: "renewed" in run_job(host, api, pebble), "the order")
        assert "has a certificate" in output_of(addition.result())
    host.wait_for_page("www", 8443, ca=pebble.root)
    assert run_job(host, api, pebble).strip().endswith("nothing was changed.") and pebble.issued() == 1


def test_the_pods_report(host, bao):
    host.wait_for(bao.login + "kmsctl site list --group web | grep '1 current'")


def test_a_new_pod_waits_for_the_kms_and_serves(host, api, bao, pebble):
    host.shell(f"podman rm --force --time 0 web; rm -r {api.folder}/web/run")
    bao.stop()
    host.shell(api.podman_run("web", *WEB))
    host.wait_for("podman logs web 2>&1 | grep 'waiting for the KMS'")
    host.shell(f"! {probe(api, 'startup')}")
    bao.start()
    host.wait_for_page("www", 8443, ca=pebble.root)
    # Sync deploys the certificate first, and then answers the challenges.
    host.wait_for("podman exec web kmsctl nginx status")
    assert "All steps pass" in host.shell(f"{probe(api, 'startup')}; podman exec web kmsctl doctor")
    assert bao.requests("auth/kubernetes/login") and bao.requests("web/sign/www-example-com")


def test_an_outage_fails_no_probe_that_restarts(host, api, bao, pebble):
    bao.stop()
    host.shell(f"(! {probe(api, 'startup')}); {probe(api, 'liveness')}; {probe(api, 'readiness')}; podman restart web")
    host.wait_for(probe(api, "liveness"))
    bao.start()
    host.wait_for_page("www", 8443, ca=pebble.root)


def test_the_workers_use_a_rotated_token(host, api, bao, pebble):
    """A new pod object of the same name invalidates the old token."""
    api("delete", "pod", "web")
    api.create_pod("web", api.get("deployment", "www")["spec"]["template"])
    # The API server caches its verdict on the old token, so a login can still succeed for some seconds.
    host.wait_for("podman logs web 2>&1 | grep 'login: 403'")
    bao.ask("PUT", "sys/leases/revoke-prefix/auth/kubernetes/login")
    host.wait_for(f"! {probe(api, 'startup')}")
    api.write_volumes("web")
    host.wait_for_page("www", 8443, ca=pebble.root)


def test_the_pods_follow_a_renewal_with_a_new_key(host, api, bao, pebble):
    file = api.folder / "web/run/tls/kms-www-example-com.pem"
    old = file.read_text()
    bao.ask("POST", "web/keys/www-example-com/rotate")
    assert "renewed" in run_job(host, api, pebble)
    wait_until(lambda: file.read_text() != old, "the pod's sync")
    host.wait_for("podman exec web kmsctl nginx status")
    bao.ask("POST", "web/keys/www-example-com/config", {"min_encryption_version": 2})
    host.wait_for_page("www", 8443, ca=pebble.root)
    assert pebble.issued() == 2


def test_the_job_recovers_from_a_lost_volume(host, api, bao, pebble):
    host.shell(f"rm -r {api.folder}/renewal/state/renewer")
    with pytest.raises(AssertionError, match="--replace"):
        run_job(host, api, pebble)
    assert "This machine renews" in run_job(host, api, pebble, inline_code("container.md", "--replace"))
    bao.ask("POST", "web/keys/www-example-com/rotate")
    wait_until(lambda: "renewed" in run_job(host, api, pebble), "the order")
    assert pebble.issued() == 3


def test_the_images_own_configuration_answers_challenges(host, api, bao, pebble):
    host.shell(f"podman rm --force --time 0 web; rm -r {api.folder}/web/run")
    host.shell(re.sub(r"--volume=\S+/nginx.conf:ro", "", api.podman_run("web", *WEB)))
    token = "t" * 43
    host.wait_for(f"curl -fH Host:www.example.com 127.0.0.1/.well-known/acme-challenge/{token} | grep -F {token}.")
    host.wait_for_page("www", ca=pebble.root)
