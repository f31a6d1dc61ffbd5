"""A group in kmsd with stored sites, and simulated web servers and a renewer that report through the API.

fleet = ReportedFleet(kms, "web")        # any running KmsdProcess; `now=kms_clock.now` with a fake clock
shop = fleet.add_site("shop.example.com")
web1, renewer = fleet.add_server("web1"), fleet.add_renewer()
web1.report(), renewer.report()          # all sites, with their stored certificates
old = fleet.renew(shop)
web1.report([shop.entry(old)])           # web1 is stale
web1.report([shop.entry(state="not-served", failure=True, cause="...")], host="pod-2")
"""

import base64
import hashlib
import json
import time
from dataclasses import dataclass
from datetime import UTC, datetime

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from kmsd_api import REST, Answer, basic

DAY = 86_400
TABLE, SERVINGS, REPORT = "/sys/v1/fleet", "/sys/v1/fleet/servings", "/sys/v1/fleet/report"
THUMBPRINT = "t" * 43
ACME_SERVER = "https://ca.example.com/directory"
DER = serialization.Encoding.DER


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def common_name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text[:64])])


def serial(certificate: x509.Certificate) -> str:
    """As kmsctl prints it."""
    digits = f"{certificate.serial_number:X}"
    return digits.zfill(len(digits) + len(digits) % 2)


def expiry(certificate: x509.Certificate) -> int:
    return int(certificate.not_valid_after_utc.timestamp())


@dataclass
class Site:
    key: str
    names: list[str]
    public_key: bytes
    # The site's record, or None.
    record: dict | None
    # The stored one.
    certificate: x509.Certificate | None = None

    def entry(self, certificate: x509.Certificate | None = None, **fields) -> dict:
        """Its entry in the report of a server that serves `certificate`, by default the stored one."""
        entry = {"key": self.key, "name": self.names[0], "state": "ok", "failure": False}
        if served := certificate or self.certificate:
            entry |= {
                "serial": serial(served),
                "not_before": int(served.not_valid_before_utc.timestamp()),
                "not_after": expiry(served),
                "public_key": hashlib.sha256(self.public_key).hexdigest(),
            }
        return entry | fields


@dataclass
class Reporter:
    """A web server or a renewer. It keeps no connection, so kmsd can restart."""

    fleet: "ReportedFleet"
    name: str
    role: str
    app_id: str
    api_key: str

    def ask(self, method: str, path: str, body=None) -> Answer:
        rest = REST(self.fleet.kms, f"Basic {self.api_key}")
        try:
            return rest.ask(method, path, body)
        finally:
            rest.close()

    def body(self, entries: list[dict] | None = None, problem: str | None = None, **fields) -> dict:
        if problem is not None:
            fields["findings"] = [failed_run(problem)]
        sites = [site.entry() for site in self.fleet.sites] if entries is None else entries
        return {"role": self.role, "host": self.name, "version": "1.0.0", "sites": sites} | fields

    def report(self, entries: list[dict] | None = None, **fields):
        """`fields` are those of the report, such as `host` and `challenges`. A `problem` becomes a failed run."""
        answer = self.ask("PUT", REPORT, self.body(entries, **fields))
        assert answer.status == 204, f"{answer.status} {answer.text}"


def failed_run(detail: str) -> dict:
    return {"question": "renewal", "level": "failure", "kind": "run-failed", "subjects": [], "detail": detail}


class ReportedFleet:
    def __init__(self, kms, group: str = "web", now=time.time):
        self.kms, self.group, self.now = kms, group, now
        self.sites: list[Site] = []
        self._admin = REST(kms)
        self._ca_key = ec.generate_private_key(ec.SECP256R1())
        self._ca = self._sign(
            common_name("Fleet CA"), common_name("Fleet root"), self._ca_key.public_key(),
            x509.BasicConstraints(ca=True, path_length=None), age_days=1_000, days=4_000,
            signer=ec.generate_private_key(ec.SECP256R1()),
        )  # fmt: skip
        self._log_in()
        self.group_id = self.admin("POST", "/sys/v1/groups", {"name": group})["group_id"]

    def _log_in(self):
        rest = self._admin
        rest.close()
        rest.authorization = basic(f"{self.kms.admin}:{self.kms.password}")
        rest.authorization = "Bearer " + rest.expect(200, "POST", "/sys/v1/session/auth").json()["access_token"]
        account = next(iter(rest.expect(200, "GET", "/sys/v1/users/accounts").json()))
        rest.expect(200, "POST", "/sys/v1/session/select_account", {"acct_id": account})

    def admin(self, method: str, path: str, body=None):
        """The JSON of an administrator's successful request. It logs in again if the session has ended."""
        try:
            answer = self._admin.ask(method, path, body)
        except OSError:
            answer = None
        if answer is None or answer.status == 401:
            self._log_in()
            answer = self._admin.ask(method, path, body)
        assert answer.status < 300, f"{method} {path}: {answer.status} {answer.text}"
        if not answer.text or not answer.headers.get("Content-Type", "").startswith("application/json"):
            return answer.text
        return answer.json()

    def close(self):
        self._admin.close()

    # Sites

    def add_site(self, *names: str, key: str | None = None, renewal: str | None = "renewer",
                 adopted_by: str | None = None, chain: str | None = "issued", **validity) -> Site:  # fmt: skip
        """A key with a stored chain. `chain` is "issued", "placeholder" or None. `validity` is that of `issue`."""
        key = key or names[0].replace(".", "-")
        request = {"name": key, "group_id": self.group_id, "obj_type": "EC", "elliptic_curve": "NistP256"}
        created = self.admin("POST", "/crypto/v1/keys", request | {"key_ops": ["SIGN", "VERIFY", "APPMANAGEABLE"]})
        record = renewal and {"renewal": renewal}
        if renewal == "renewer":
            record["acmeServer"] = ACME_SERVER
        if adopted_by:
            record["adoptedBy"] = adopted_by
        site = Site(key, list(names), base64.b64decode(created["pub_key"]), record)
        if chain:
            site.certificate = self.issue(site, **validity) if chain == "issued" else self._placeholder(site)
            request = {"group_id": self.group_id, "key_ops": ["VERIFY", "APPMANAGEABLE"]}
            self.admin("PUT", "/crypto/v1/keys", self._chain(site) | request)
        self.sites.append(site)
        return site

    def renew(self, site: Site, **validity) -> x509.Certificate:
        """Stores a new certificate, and returns the one that it replaces."""
        old, site.certificate = site.certificate, self.issue(site, **{"age_days": 0} | validity)
        self.admin("POST", "/crypto/v1/keys/rekey", self._chain(site) | {"deactivate_rotated_key": True})
        return old

    def issue(self, site: Site, age_days: float = 10, days: float = 90) -> x509.Certificate:
        """A certificate that began `age_days` ago and lasts `days` in all. It is not stored."""
        return self._leaf(site, common_name(site.names[0]), self._ca.subject, age_days, days)

    def _placeholder(self, site: Site) -> x509.Certificate:
        name = common_name("kmsctl placeholder")
        return self._leaf(site, name, name, age_days=0, days=365)

    def _leaf(self, site: Site, subject, issuer, age_days, days) -> x509.Certificate:
        names = x509.SubjectAlternativeName([x509.DNSName(name) for name in site.names])
        public_key = serialization.load_der_public_key(site.public_key)
        return self._sign(subject, issuer, public_key, names, age_days, days, self._ca_key)

    def _sign(self, subject, issuer, public_key, extension, age_days, days, signer) -> x509.Certificate:
        start = int(self.now() - age_days * DAY)
        return (
            x509.CertificateBuilder().subject_name(subject).issuer_name(issuer).public_key(public_key)
            .serial_number(x509.random_serial_number()).add_extension(extension, critical=False)
            .not_valid_before(datetime.fromtimestamp(start, UTC))
            .not_valid_after(datetime.fromtimestamp(start + int(days * DAY), UTC))
            .sign(signer, hashes.SHA256())
        )  # fmt: skip

    def _chain(self, site: Site) -> dict:
        leaf = site.certificate.public_bytes(DER)
        issuer = self._ca.public_bytes(DER) if site.certificate.issuer == self._ca.subject else b""
        metadata = {}
        if issuer:
            metadata["issuers-1"] = f"-----BEGIN CERTIFICATE-----{encoded(issuer)}-----END CERTIFICATE-----"
        if site.record:
            notes = {"chain": hashlib.sha256(leaf + issuer).hexdigest(), "site": site.record}
            metadata["chain-notes"] = encoded(json.dumps(notes).encode())
        name = f"{site.key}-cert"
        return {"name": name, "obj_type": "CERTIFICATE", "value": encoded(leaf), "custom_metadata": metadata}

    # Machines

    def add_app(self, name: str, permissions: list[str], app_type: str | None = None, role: str = "server") -> Reporter:
        request = {"name": name, "add_groups": {self.group_id: permissions}, "default_group": self.group_id}
        app = self.admin("POST", "/sys/v1/apps", request | ({"app_type": app_type} if app_type else {}))["app_id"]
        secret = self.admin("GET", f"/sys/v1/apps/{app}/credential")["credential"]["secret"]
        return Reporter(self, name, role, app, encoded(f"{app}:{secret}".encode()))

    def add_server(self, name: str) -> Reporter:
        """It has not reported yet."""
        return self.add_app(name, ["SIGN"], "kms-server")

    def add_renewer(self) -> Reporter:
        """It has not reported yet."""
        name = f"{self.group}-renewer"
        record = {"host": name, "thumbprint": THUMBPRINT, "acmeServer": ACME_SERVER, "usesDNS": False, "httpPort": 80}
        request = {"name": name, "group_id": self.group_id, "obj_type": "OPAQUE", "value": encoded(b"renewer")}
        self.admin("PUT", "/crypto/v1/keys", request | {"custom_metadata": {"kms-renewer": json.dumps(record)}})
        return self.add_app(name, ["SIGN", "MANAGE"], "kmsctl renewer", role="renewer")

    # What kmsd makes of it

    def table(self) -> dict:
        return self.admin("GET", f"{TABLE}?group_id={self.group_id}")

    def site_row(self, site: Site) -> dict:
        (row,) = [row for row in self.table()["sites"] if row["key"] == site.key]
        return row

    def server_rows(self, reporter: Reporter) -> list[dict]:
        """One for each host."""
        return [row for row in self.table()["servers"] if row["app_id"] == reporter.app_id]
