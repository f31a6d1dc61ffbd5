"""The image with the neutral variables, mounted files, any user and the user's own nginx.conf."""

import json

import pytest

from debian_roots import root_folder
from pages import code_block
from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

RUN = """podman run --detach --name web --network host \
    --volume $PWD/kms/api-key:/api-key:ro --env KMS_PKCS11_API_KEY_FILE=/api-key \
    --volume $PWD/kms/ca.pem:/ca.pem:ro --env KMS_PKCS11_CA_CERTS_FILE=/ca.pem \
    --env KMS_PKCS11_API_ENDPOINT=https://localhost:8443 --env KMS_NGINX_SITES=www-example-com"""
RESTRICTED = "--read-only --tmpfs /run:mode=1777 --user 54321 --cap-drop all"
OWN = "--volume $PWD/own:/own:ro --volume $PWD/own/nginx.conf:/etc/nginx/nginx.conf:ro"
SITES = "--env KMS_NGINX_SITES='www-example-com, shop=/own/shop.crt' --env KMS_NGINX_POLL_SECONDS=1"
SERVER = """server {{ listen 9443 ssl; server_name {0}.example.com; ssl_certificate {1}; ssl_certificate_key {2};
    return 200 KMS; }}"""


@pytest.fixture(scope="module")
def start(host, first_site):
    host.shell("mkdir own")
    for name in ("shop", "blog"):
        host.self_signed(name)
        host.shell(f"""podman exec -i kms kmsctl key import {name} --file - --group web <{name}.key
            podman exec kms kmsctl key reference {name} >own/{name}.ref; cp {name}.crt own""")
    servers = [
        SERVER.format(name, *[f"/run/tls/kms-{key}.pem"] * 2)
        for name, key in (("www", "www-example-com"), ("shop", "shop"))
    ]
    servers.append(SERVER.format("blog", "/own/blog.crt", "/own/blog.ref"))
    text = f"load_module modules/ngx_kms_pause_module.so;\nevents {{}}\nhttp {{ {' '.join(servers)} }}"
    (host.folder / "own/nginx.conf").write_text(text)

    def start(options: str, image: str = "kms-nginx"):
        host.shell(f"podman rm --force --time 0 web; {RUN} {options} {image}")

    return start


def test_doctor_and_sbom(host, first_site):
    assert "no backup has been tested" in host.shell("podman exec web kmsctl doctor")
    steps = code_block("container.md", "test-backup").replace(" /safe", " safe")
    assert "is the current master key" in host.shell("mkdir safe\n" + steps + steps)
    assert "survive kmsd's disk" in host.shell("podman exec web kmsctl doctor")
    # This host has no second disk, so a pipe stands for another machine.
    latest = "podman exec kms sh -c 'cat $(ls /var/lib/kmsd-backup/kmsd-*Z | tail -n 1)'"
    host.shell(f"{latest} >latest; cat latest | {steps.splitlines()[-1].replace('exec', 'exec --interactive')} -")
    assert "All steps pass." in host.shell("podman exec web kmsctl doctor")
    for container, names in {
        "web": ("kms-pkcs11", "kms-openssl-cloudhsm", "kmsctl"),
        "kms": ("kmsd", "kmsctl"),
    }.items():
        for name in names:
            sbom = json.loads(host.shell(f"podman exec {container} cat /usr/local/share/doc/{name}/sbom.cdx.json"))
            assert sbom["metadata"]["component"]["name"] == name


@pytest.mark.parametrize("user", ["--user 54321", RESTRICTED])
def test_the_default_site_from_files(host, start, user):
    files = "--env KMS_NGINX_CERTIFICATE_FILE=/own/blog.crt --env KMS_NGINX_KEY_REFERENCE_FILE=/own/blog.ref"
    ca = "--env KMS_PKCS11_CA_CERTS_FILE= --env CLUSTER_CERT=file:/ca.pem"
    start(f"{user} --volume $PWD/own:/own:ro --env KMS_NGINX_SITES= {files} {ca}")
    host.wait_for_page("blog")
    host.shell("podman exec web healthy sign")


def test_a_second_site_leaves_the_default_site(host, start):
    block = SERVER.format("shop", *["/run/tls/kms-shop.pem"] * 2).replace("9443", "443")
    (host.folder / "shop.conf").write_text(block)
    start(f"{SITES} --volume $PWD/own:/own:ro --volume $PWD/shop.conf:/etc/nginx/conf.d/shop.conf")
    for name in ("shop", "www"):
        host.wait_for_page(name)


def test_three_sites_a_new_chain_and_a_disabled_key(host, start):
    start(f"{RESTRICTED} {OWN} {SITES} --env KMS_NGINX_HEALTH=sign")
    for name in ("www", "shop", "blog"):
        host.wait_for_page(name, 9443)
    host.shell("cp blog.crt own/shop.crt")
    host.wait_for("podman logs web 2>&1 | grep 'shop. has no version for serial'")
    host.wait_for_page("shop", 9443)
    host.shell(
        "openssl x509 -in shop.crt -key shop.key -days 60 -out new.crt; cp new.crt shop.crt; mv new.crt own/shop.crt"
    )
    host.wait_for_page("shop", 9443)
    host.shell("podman healthcheck run web; podman exec kms kmsctl key disable blog --yes")
    assert "blog.example.com failed" in host.shell("podman exec web healthy")
    host.shell("for key in shop www-example-com; do podman exec kms kmsctl key disable $key --yes; done")
    assert "www.example.com failed" in host.shell("! podman exec web healthy")
    host.shell("podman exec web healthy nginx")
    host.shell("for key in blog shop www-example-com; do podman exec kms kmsctl key enable $key; done")
    host.wait_for("podman healthcheck run web")


@pytest.mark.parametrize("lack", ["expired", "chain", "key"])
def test_a_broken_site_stops_nothing_and_recovers(host, start, lack):
    """With its key, the site passes the health check even alone, so that its challenges arrive."""
    key = f"lacks-{lack}"
    host.self_signed(key)
    kmsctl = "podman exec -i kms kmsctl"
    import_key = f"{kmsctl} key import {key} --file - --group web <{key}.key"
    import_chain = f"{kmsctl} cert import {key}-cert --file - --group web --replace"
    if lack != "key":
        host.shell(import_key)
    if lack == "expired":
        host.shell(f"openssl x509 -in {key}.crt -key {key}.key -days 0 | {import_chain}; sleep 1")
    sites = key + ",www-example-com" * (lack == "key")
    block = SERVER.format("www", *["/run/tls/kms-www-example-com.pem"] * 2)
    (host.folder / "www.conf").write_text(block * (lack == "key"))
    options = "--env KMS_NGINX_POLL_SECONDS=1 --volume $PWD/www.conf:/etc/nginx/conf.d/www.conf"
    start(f"--env KMS_NGINX_SITES={sites} {options}", """kms-nginx sh -c 'exec /usr/sbin/nginx -g "daemon off;"'""")
    host.wait_for("podman exec web healthy sign")
    host.shell("curl --fail http://127.0.0.1/")
    state = {"expired": "expired", "chain": "chain-unusable", "key": "key-missing"}[lack]
    assert f"[{state}]" in host.shell("! podman exec web kmsctl nginx status")
    host.wait_for(f"podman logs web 2>&1 | grep -F '[{state}]'")
    if lack == "key":
        host.wait_for_page("www", 9443)
        host.shell(import_key)
    host.shell(f"{import_chain} <{key}.crt")
    host.wait_for_page(key)


@pytest.mark.parametrize(
    ("variable", "sentence"),
    [
        ("KMS_NGINX_SITES=www-example-com,www-example-com", "two entries"),
        ("KMS_NGINX_HEALTH=signing", "must be nginx or sign"),
        ("KMS_NGINX_KEY_REFERENCE_FILE=/key --volume $PWD/www.key:/key", "is a private key"),
        ("KMS_NGINX_POLL_SECONDS=5m", "must be a number"),
        ("KMS_NGINX_CERTIFICATE_FILE=/missing", "cannot read the file in KMS_NGINX_CERTIFICATE_FILE"),
        ("KMS_PKCS11_API_KEY_FILE=/etc/nginx/nginx.conf", "KMS_PKCS11_API_KEY_FILE"),
    ],
)
def test_a_mistake_stops_the_start(host, start, variable, sentence):
    start(f"--env {variable}")
    assert host.shell("podman wait web").strip() == "1" and sentence in host.shell("podman logs web")


def test_the_recipe_for_the_official_image(host, start, root):
    """The base is a mock: Debian 13's NGINX, with the variable, paths and entry point of the official image."""
    system = root_folder("debian13")
    version = output_of(run("chroot", system, "nginx", "-v")).split("/")[1].strip()
    mirror = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").stdout.split()[0].decode()
    (host.folder / "mock").mkdir()
    (host.folder / "mock/Dockerfile").write_text(rf"""FROM debian13
        ENV NGINX_VERSION={version} PATH=/usr/local/bin:/usr/sbin:/usr/bin
        RUN printf '#!/bin/sh\necho entry point\nexec "$@"' >/docker-entrypoint.sh && chmod +x /docker-entrypoint.sh \
         && rm -r /var/lib/nginx /etc/nginx/*-enabled/* && mkdir /var/cache/nginx && ln -s /var/cache/nginx /var/lib \
         && ln -sf /dev/stdout /var/log/nginx/access.log && ln -sf /dev/stderr /var/log/nginx/error.log""")
    build = code_block("container.md", "Dockerfile.official").splitlines()[1]
    script = f"""tar -C {system} --exclude=./usr/local/lib --exclude='libLLVM*' -c . | podman import - debian13
        podman build --tag mock {host.folder}/mock
        {build.replace("podman build", "podman build $*")}"""
    source = f"--build-arg=NGINX_SOURCE={mirror}pool/main/n/nginx/nginx_{version}.orig.tar.gz"
    run("bash", "-ec", script, "bash", "--build-arg=BASE=mock", source, env=host.environment, cwd=root, timeout=900)
    start(f"{RESTRICTED} {OWN} {SITES}", "my-nginx")
    host.wait_for_page("www", 9443)
    assert "entry point" in host.shell("podman exec web healthy sign; podman logs web")
