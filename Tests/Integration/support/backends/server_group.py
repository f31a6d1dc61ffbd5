"""The web servers of one KMS. With Pebble, they can have a renewer and a round-robin balancer for HTTP."""

import http.client
import json
import uuid
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace

from web_host import Host

from certificates import HOST
from processes import clean_environment, output_of, run
from services.custom_nginx import CustomNginx
from services.custom_nginx import http as http_block

ADDRESSES = [f"127.0.0.{number}" for number in range(11, 15)]
TOKEN = "a-token_of_at_least_128_bits"


def kmsd_backend(kms, **more) -> SimpleNamespace:
    """A running kmsd as the backend of a `ServerGroup`."""
    return SimpleNamespace(server=kms, environment={}, signatures=kms.signatures, **more)


class ServerGroup(ExitStack):
    """It builds all hosts, and stops them at its end. It has the name of the backend's `group`, if there is one."""

    def __init__(self, binaries, nginx_module, backend, folder: Path, pebble=None):
        super().__init__()
        self.binaries, self.nginx_module, self.backend = binaries, nginx_module, backend
        self.kms, self.folder, self.pebble, self.servers = backend.server, folder, pebble, []
        self.name = getattr(backend, "group", f"group-{uuid.uuid4().hex[:8]}")
        self.state, self.trust = f"--state={folder}/renewer", {}
        if pebble:
            self.directory = f"https://127.0.0.1:{pebble.port}/dir"
            self.trust = {"LEGO_CA_CERTIFICATES": str(pebble.ca_file), "SSL_CERT_FILE": str(pebble.root)}
        # That of the renewer's machine.
        self.env = clean_environment(HOME=str(folder), **self.trust)

    def add_host(self, folder: Path | None = None, kind: type[Host] = Host, **options) -> Host:
        """NGINX is stopped. `kind` is a subclass with the commands of some tests, and gets the options."""
        folder = folder or self.folder / f"web{len(self.servers) + 1}"
        folder.mkdir(exist_ok=True)
        self.servers.append(self.enter_context(kind(self, folder, **options)))
        return self.servers[-1]

    def admin(self, *arguments, code: int = 0) -> str:
        result = self.kms.run_kmsctl(*arguments, check=False, timeout=300, **self.trust)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    def renewer(self, *arguments, code: int = 0) -> str:
        """Runs kmsctl as root on the renewer, without a login."""
        result = run(self.binaries.kmsctl, *arguments, self.state, env=self.env, check=False, timeout=300)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    def set_up_renewer(self, *options) -> str:
        """Returns the thumbprint."""
        account = ("--acme-email=admin@example.com", f"--acme-server={self.directory}")
        place = (f"--group={self.name}", f"--http-port={self.pebble.challenge_port}", self.state, "--no-timer")
        result = self.kms.run_kmsctl("renewer", "setup", "--json", *account, *place, *options, **self.trust)
        return json.loads(result.stdout)["thumbprint"]

    def renew(self, code: int = 0) -> str:
        return self.admin("renewer", "run", self.state, "--site", HOST, "--force", code=code)

    def add_server(self) -> Host:
        """A host that trusts Pebble, and has its own address for HTTP."""
        web = self.add_host()
        web.address = ADDRESSES[len(self.servers) - 1]
        web.options = web.renewal(self.pebble)
        web.redirect = web.root / "sites/redirect"
        web.redirect.write_text(
            f"server {{\n listen {web.address}:{self.pebble.challenge_port};\n return 301 https://$host/;\n}}\n"
        )
        return web

    def add_certbot_server(self) -> Host:
        """It has its own key for HOST. Call this before `balance`, because certbot needs the port."""
        web = self.add_server()
        home = web.folder / "letsencrypt"
        web.certbot = ["certbot", "-n", *(f"--{kind}-dir={home}" for kind in ("config", "work", "logs"))]
        account = ("--agree-tos", "--register-unsafely-without-email", f"--server={self.directory}")
        listener = ("--standalone", "--http-01-address=127.0.0.1", f"--http-01-port={self.pebble.challenge_port}")
        environment = clean_environment(REQUESTS_CA_BUNDLE=str(self.pebble.ca_file))
        run(*web.certbot, "certonly", *account, *listener, "-d", HOST, env=environment)
        web.add_site(HOST, (home / f"live/{HOST}/privkey.pem", home / f"live/{HOST}/fullchain.pem"))
        web.start()
        return web

    def add_empty_server(self, like: Host) -> Host:
        """It has the configuration of another server, and none of its files. NGINX is stopped."""
        web = self.add_server()
        for file in (like.root / "sites").iterdir():
            text = file.read_text().replace(str(like.root), str(web.root)).replace(like.address, web.address)
            (web.root / "sites" / file.name).write_text(text.replace(f":{like.port} ", f":{web.port} "))
        web.nginx.configure("user root;" + http_block("server_names_hash_bucket_size 128; include sites/*;"))
        web.callback(web.nginx.stop)
        web.clients = like.clients
        return web

    def join(self, web: Host, *options, code: int = 0) -> str:
        return web.adopt(web.enroll("--group", self.name), "--no-timer", *options, code=code)

    def balance(self):
        """The CA's requests then reach each running server in turn."""
        port = self.pebble.challenge_port
        balancer = CustomNginx(self.folder / "balancer", clean_environment(), None)
        members = " ".join(f"server {address}:{port} max_fails=0;" for address in ADDRESSES)
        proxy = "location / { proxy_pass http://web; proxy_set_header Host $host; }"
        listeners = f"listen 127.0.0.1:{port}; listen 127.0.0.1:{balancer.port};"
        self.enter_context(
            balancer.configure(http_block(f"upstream web {{ {members} }} server {{ {listeners} {proxy} }}"))
        )

    def ask(self, web: Host, token: str = TOKEN, host: str = HOST) -> tuple[int, str, str]:
        """The status, the content type or the redirect's target, and the body of a challenge."""
        connection = http.client.HTTPConnection(web.address, self.pebble.challenge_port)
        connection.request("GET", f"/.well-known/acme-challenge/{token}", headers={"Host": host})
        response = connection.getresponse()
        result = response.status, response.getheader("Location") or response.getheader("Content-Type"), response.read()
        connection.close()
        return result[0], result[1], result[2].decode()

    def sync(self):
        """Returns the one certificate that all servers then serve."""
        for web in self.servers:
            web("sync")
        (certificate,) = {web.served() for web in self.servers}
        return certificate

    def keys(self) -> list[str]:
        objects = self.kms.json("key", "list", "--group", self.name)
        return [key["name"] for key in objects if key["obj_type"] in ("EC", "RSA")]
