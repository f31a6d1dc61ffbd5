"""The three nodes of cluster.md on one machine, each with its own address, unit and data."""

import re

from pages import code_block, inline_code
from processes import wait_until
from services import openbao, vault

PAGE = "cluster.md"
NODES = ("bao1", "bao2", "bao3")


class PageCluster:
    """It provides what the product's package and the reader's CA do. `addresses` are those of the nodes."""

    def __init__(self, reader, addresses: list[str], program: str = "bao"):
        self.reader = reader
        self.program = program
        self.hosts = "".join(f"{address} {node}.example.com\n" for address, node in zip(addresses, NODES, strict=True))
        source = vault.PROGRAM if program == "vault" else openbao.PROGRAM
        reader.machine.write(f"/usr/local/bin/{program}", source.read_bytes(), "755")
        reader.variables = reader.variables | vault.OFFLINE
        offline = " ".join(f"{name}={value}" for name, value in vault.OFFLINE.items())
        reader.shell(f"""
            systemctl set-environment {offline}
            echo '{self.hosts}' >>/etc/hosts
            mkdir -p /etc/openbao /etc/kms-pkcs11 && cd /etc/openbao
            openssl req -x509 -days 365 -newkey rsa:2048 -noenc -subj /CN=bao \
                -addext 'subjectAltName=DNS:*.example.com' -keyout tls.key -out tls.crt
            cp tls.crt ca.pem && cp ca.pem /etc/kms-pkcs11/bao-ca.pem
            {inline_code(PAGE, "openssl rand")} | {inline_code(PAGE, "tr -d")}
        """)

    def text(self, words: str) -> str:
        """A block of the page, with the changes of "With Vault"."""
        text = code_block(PAGE, words)
        if self.program == "bao":
            return text
        text = re.sub(r'seal "static" \{[^}]*\}', "disable_mlock = true", text)
        return re.sub(r"\bbao(?=\s)", "vault", text).replace("BAO_", "VAULT_")

    def for_node(self, node: str, words: str) -> str:
        return self.text(words).replace("NODE", node).replace("/data", f"/{node}").replace(" openbao", f" {node}")

    def start_nodes(self):
        for node in NODES:
            command = f"/usr/local/bin/{self.program} server -config=/etc/openbao/{node}.hcl"
            unit = f"[Service]\nType=notify\nUser=root\nExecStart={command}\n"
            self.reader.machine.write(f"/etc/systemd/system/{node}.service", unit)
            self.reader.machine.write(f"/etc/openbao/{node}.hcl", self.for_node(node, "retry_join"))
            self.reader.shell(f"mkdir -p /opt/openbao/{node}\n" + self.for_node(node, "--now openbao"))

    def administer(self, words: str, snapshot: str = "") -> str:
        """Runs a block in the administrator's shell, which keeps its variables."""
        output = self.reader.shell(self.text(words).replace("SNAPSHOT", snapshot) + "env")
        self.reader.variables = self.reader.variables | dict(re.findall(r"(?m)^((?:BAO|VAULT)_\w+)=(.*)", output))
        return output

    def unseal(self, node: str, keys: str = "bao-init.txt"):
        if self.program == "vault":
            self.reader.shell(self.for_node(node, "sys/unseal").replace("bao-init.txt", keys))

    def start(self):
        self.start_nodes()
        self.administer(">>bao-init.txt")
        for node in NODES:
            self.unseal(node)
        self.administer("grep -c true")

    def restore(self, snapshot: str):
        for node in NODES:
            self.reader.shell(self.for_node(node, "data-before"))
        self.reader.shell("systemctl start bao1")
        self.administer(">temporary-init.txt")
        self.unseal("bao1", "temporary-init.txt")
        self.administer("snapshot restore", snapshot)
        for node in NODES:
            self.reader.shell(self.for_node(node, "systemctl restart"))
            self.unseal(node)
        self.administer("grep -c true")

    def _status(self, node: str) -> str:
        """200 for the leader, and 429 for a standby."""
        request = f"curl -s --cacert /etc/openbao/ca.pem https://{node}.example.com:8200/v1/sys/health"
        return self.reader.machine(*request.split(), "-o/dev/null", "-w%{http_code}", check=False).stdout.decode()

    def leader(self) -> str:
        return wait_until(lambda: next((n for n in NODES if self._status(n) == "200"), ""), "an election", interval=0.5)

    def replace_leader(self):
        former = self.leader()
        self.reader.shell(f"systemctl kill --signal=KILL {former}")
        assert self.leader() != former
        self.reader.shell(f"systemctl start {former}")
        self.unseal(former)
        state = f"{self.program} operator raft autopilot state"
        self.reader.shell(f"until {state} | grep -E '^Failure Tolerance: +1'; do sleep 1; done")
