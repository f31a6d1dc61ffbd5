"""Bare Debian machines in one network: kmsd's machine, with a load balancer and Pebble, and web servers."""

import json
import re
import socket
import urllib.request
from contextlib import ExitStack, contextmanager
from pathlib import Path

from clients.tls_client import both_versions, connect
from isolated_host import IsolatedHost
from pages import code_block
from processes import Service, clean_environment, is_listening, run, wait_until
from reader import Operator
from services.bare_server import bare_server, offline, put_packages
from services.custom_nginx import PAGE
from services.openbao import PROGRAM, Cluster
from services.pebble import Pebble

KMS_ADDRESS = "10.73.0.1"
MAX_SERVERS = 5
DEFAULTS = "defaults\n mode tcp\n timeout connect 2s\n timeout client 60s\n timeout server 60s\n"


def network(machine: Operator):
    return IsolatedHost(machine.machine)._network()


class DataCenter(ExitStack):
    """Every name resolves to the balancer, on kmsd's machine. `packages` is a folder with an index."""

    def __init__(self, folder: Path, packages: Path, web_suite: str = "bookworm", kms_suite: str = "bookworm"):
        super().__init__()
        self.web_suite, self.kms_suite = web_suite, kms_suite
        self.folder, self.packages, self.servers = folder, packages, {}
        self.cluster = None

    def __enter__(self):
        try:
            self.kms = self._boot("kms")
            self.kms.shell(
                f"ip link add name lan type bridge; ip address add {KMS_ADDRESS}/24 dev lan; ip link set lan up"
            )
            with network(self.kms):
                self.pebble = self.enter_context(Pebble(self.folder / "pebble", 80))
            self._trust_pebble(self.kms)
            self._proxy(self.kms, self._balancer(), 443)
        except BaseException:
            self.close()
            raise
        self.directory = f"https://127.0.0.1:{self.pebble.port}/dir"
        return self

    def _balancer(self) -> str:
        """It sends each connection to the next server that accepts it."""
        text = f"listen ca\n bind {KMS_ADDRESS}:14000\n server ca 127.0.0.1:{self.pebble.port}\n"
        for port in (80, 443):
            text += f"listen web{port}\n bind 127.0.0.1:{port}\n balance roundrobin\n retries 9\n option redispatch 1\n"
            for number in range(1, MAX_SERVERS + 1):
                text += f" server web{number} 10.73.0.{10 + number}:{port} disabled\n"
        return f"global\n stats socket {self.folder}/balancer level admin\n" + DEFAULTS + text

    def _boot(self, name: str, joins_network: bool = False) -> Operator:
        folder = self.folder / (name + "-new" * joins_network)
        machine = self.enter_context(
            bare_server(self.kms_suite if name == "kms" else self.web_suite, folder, joins_network)
        )
        machine.name = name
        put_packages(machine, self.packages)
        machine.machine.write("/etc/hosts", f"127.0.0.1 localhost {name}\n{KMS_ADDRESS} kms.example.com\n")
        machine.machine.write("/etc/apt/sources.list.d/kms.list", "deb [trusted=yes] file:/srv/kms-packages ./\n")
        machine.shell(f"hostname {name}; install -D -m 0644 -t /srv/kms-packages *.deb Packages Release")
        machine.shell(offline("apt-get update"))
        return machine

    def _trust_pebble(self, machine: Operator):
        machine.machine.write("/etc/pebble.pem", self.pebble.ca_file.read_text())
        machine.machine.write("/usr/local/share/ca-certificates/pebble.crt", self.pebble.root.read_text())
        machine.machine.write("/usr/local/share/ca-certificates/pebble-api.crt", self.pebble.ca_file.read_text())

    def _proxy(self, machine: Operator, configuration: str, port: int):
        file = self.folder / f"{machine.name}.cfg"
        file.write_text(configuration)
        proxy = Service(["haproxy", "-db", "-f", file], clean_environment(), file.with_suffix(".proxy-log"))
        with network(machine):
            proxy.start()
            self.callback(proxy.stop)
            wait_until(lambda: is_listening(port), "HAProxy's start")

    def install_kmsd(self):
        self.kms.shell("apt-get install kmsd\n" + code_block("nginx.md", "kmsd init"))
        self.log_in()

    def log_in(self):
        self.kms.shell(code_block("nginx.md", "kmsctl login"))

    def start_cluster(self):
        """The administrator gets the variables of `bao`, with the manual's policy."""
        cluster = self.cluster = Cluster(self.folder / "openbao", KMS_ADDRESS)
        self.callback(cluster.stop)
        with network(self.kms):
            cluster.start()
            token = cluster.leader().token_for(code_block("openbao.md", "# administrator.hcl"))
            self.kms.variables = {"BAO_ADDR": cluster.follower().url, "BAO_CACERT": "/etc/bao-ca.pem"}
        self.kms.machine.write("/etc/bao-ca.pem", cluster.nodes[0].ca_file.read_text())
        self.kms.machine.write("/root/.vault-token", token, "600")

    def make_credential(self, machine: Operator, advice: str) -> str:
        """Runs the printed commands of `bao`, and returns the name of their file on the machine."""
        variables = {"BAO_ADDR": self.kms.variables["BAO_ADDR"], "BAO_CACERT": str(self.cluster.nodes[0].ca_file)}
        environment = clean_environment(BAO_TOKEN=self.kms.machine.read("/root/.vault-token"), **variables)
        environment["PATH"] = f"{PROGRAM.parent}:{environment['PATH']}"
        with network(self.kms):
            commands = re.findall(r"`([^`]*\bbao [^`]*)`", advice)
            run("bash", "-ec", "\n".join(commands), cwd=self.folder, env=environment)
        file = re.search(r"--credential-file (\S+)", advice)[1]
        machine.machine.write(f"/root/{file}", (self.folder / file).read_text(), "600")
        return file

    def certify(self, web: Operator, name: str, file: str = "site"):
        """Sets up a site with certbot."""
        site = f'server {{\n listen 80;\n server_name {name};\n location / {{ return 200 "{PAGE}"; }}\n}}\n'
        web.machine.write(f"/etc/nginx/conf.d/{file}.conf", site)
        with self.resolving_to(web):
            web.shell(f"systemctl restart nginx; certbot --nginx -d {name} {self.certbot_options}")

    @property
    def certbot_options(self) -> str:
        return f"-n --agree-tos --register-unsafely-without-email --server {self.directory}"

    @staticmethod
    def reboot(machine: Operator):
        """Stops the services, empties their part of /run, and starts those that a boot would."""
        machine.shell("""
            systemctl stop 'kms*.timer' 'kms*.service' 'nginx*'
            systemctl reset-failed
            rm -rf /run/nginx*
            systemctl daemon-reload
            for unit in /etc/systemd/system/{multi-user,timers}.target.wants/{kms,nginx}*; do
                [ ! -e "$unit" ] || systemctl start "${unit##*/}" || :
            done
        """)

    def run_timers(self):
        """Each running timer of kmsctl fires once, the renewer's first."""
        for machine in (self.kms, *self.servers.values()):
            machine.shell("""
                for unit in kms-renewer kms-nginx-sync; do
                    systemctl is-active --quiet $unit.timer || continue
                    while [ "$(systemctl is-active $unit)" = activating ]; do sleep 0.1; done
                    systemctl reset-failed $unit || :
                    systemctl start $unit || :
                done
            """)

    def replace_kms_machine(self):
        """The old one ends with its disk. The new one has its network, where the CA and the balancer stay."""
        old = self.kms.machine
        with network(self.kms):
            self.kms = self._boot("kms", joins_network=True)
        old.power_off()
        self._trust_pebble(self.kms)

    def add_server(self) -> Operator:
        """The balancer does not use it yet."""
        name = f"web{len(self.servers) + 1}"
        web = self.servers[name] = self._boot(name)
        web.address = f"10.73.0.{10 + len(self.servers)}"
        link = ("ip", "link", "add", "name", name, "type", "veth", "peer", "name", "eth0", "netns", web.machine.pid)
        self.kms.machine.run_host_program(*link)
        self.kms.shell(f"ip link set {name} master lan up")
        web.shell(f"ip address add {web.address}/24 dev eth0; ip link set eth0 up")
        self._trust_pebble(web)
        relay = f"listen ca\n bind 127.0.0.1:{self.pebble.port}\n server ca {KMS_ADDRESS}:14000\n"
        self._proxy(web, DEFAULTS + relay, self.pebble.port)
        return web

    def hand_over(self, web: Operator, suffix: str = "kms"):
        """Moves the server's file from the administrator's machine."""
        path = f"/root/{web.name}.{suffix}"
        web.machine.write(path, self.kms.machine.read(path), "600")
        self.kms.shell(f"rm {path}")

    def balance(self, web: Operator, state: str = "ready"):
        """With "maint", the server gets no new connection."""
        commands = "; ".join(f"set server web{port}/{web.name} state {state}" for port in (80, 443))
        with socket.socket(socket.AF_UNIX) as control:
            control.connect(str(self.folder / "balancer"))
            control.sendall(commands.encode() + b"\n")
            assert control.makefile().read().strip() == ""

    @contextmanager
    def resolving_to(self, web: Operator):
        """The CA reaches only this server."""
        self._resolve(web.address)
        try:
            yield
        finally:
            self._resolve("127.0.0.1")

    def _resolve(self, address: str):
        url = f"http://{self.pebble.dns_management}/set-default-ipv4"
        with network(self.kms):
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            opener.open(url, json.dumps({"ip": address}).encode()).close()

    def serial(self, web: Operator, name: str, context=None) -> str:
        with network(web), connect(443, context or both_versions(self.pebble.root)[1], name) as connection:
            return connection.getpeercert()["serialNumber"]

    def is_revoked(self, serial: str) -> bool:
        with network(self.kms):
            return self.pebble.status(int(serial, 16))["Status"] == "Revoked"
