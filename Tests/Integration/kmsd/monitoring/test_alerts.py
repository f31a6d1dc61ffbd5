"""promtool runs the alert rules against series on both sides of each threshold."""

import json
import re

import pytest

from pages import ROOT, page_file, rows
from processes import run

pytestmark = pytest.mark.slow

RULES = ROOT / "pkcs11-conf/prometheus/kms-alerts.yml"
PAGE = page_file("monitoring.md")
# Each series has one sample per minute, and the alerts are checked after an hour.
NOW, DAY = 3600, 86_400
READY, CHECKS = 'kms_pkcs11_ready{pid="1"}', 'kms_pkcs11_readiness_checks_total{pid="1"}'
RECENT, OLD = "0x55 5x4", "0x30 5x29"


def constant(value: int) -> str:
    return f"{value}+0x60"


def case(alert: str, series: str, firing: str, quiet: str, others: dict[str, str] | None = None):
    return alert, {series: firing, **(others or {})}, {series: quiet, **(others or {})}


def expiry(alert: str, series: str, days: int):
    return case(alert, series, constant(NOW + days * DAY - 1), constant(NOW + days * DAY + 1))


def share(alert: str, series: str, percent: int):
    """Short lifetimes, and a long one for which the days decide."""
    start = re.sub("_(expiry|end)_", "_start_", series)
    for lifetime in (12 * 3600, 160 * 3600, 47 * DAY, 90 * DAY):
        end = NOW + min(lifetime * percent // 100, (10 if percent == 15 else 5) * DAY)
        yield case(alert, series, constant(end - 2), constant(end + 2), {start: constant(end - lifetime)})


def age(alert: str, series: str, seconds: int):
    return case(alert, series, constant(NOW - seconds - 1), constant(NOW - seconds + 1))


def per_process(alert: str, name: str):
    """An old process, one that failed before its first scrape, and one that has exited."""
    histories = [(RECENT, OLD), ("_x55 5x5", "_x55 0x5"), ("_x55 5x5", "_x30 5x30"), ("0x55 5 stale", "5x55 stale")]
    return [case(alert, name + '{pid="1"}', *history, {name + '{pid="2"}': constant(7)}) for history in histories]


def bucket(bound: str) -> str:
    return f'kms_pkcs11_request_seconds_bucket{{pid="1",le="{bound}"}}'


def fleet(alert: str, name: str, first: str, *others: str):
    """Each state for over 10 minutes, and a change of state, which does not restart that time."""
    harmless = {f'{name}{{state="{state}"}}': constant(3) for state in ("ok", "unreported")}
    for state in (first, *others):
        yield case(alert, f'{name}{{state="{state}"}}', "0x48 1x11", "0x51 1x8", harmless)
    earlier = {f'{name}{{state="{others[0]}"}}': "0x48 1x5 0x5"}
    yield case(alert, f'{name}{{state="{first}"}}', "0x54 1x5", constant(0), earlier)


CASES = [
    *fleet("KmsdWebServerUnhealthy", "kmsd_fleet_servers", "stale", "failing", "silent"),
    *fleet("KmsdRenewerUnhealthy", "kmsd_fleet_renewers", "failing", "silent", "missing"),
    *share("KMSRenewalOverdue", "kms_renewal_certificate_expiry_timestamp_seconds", 15),
    *share("KMSDeployedCertificateExpiring", "kms_deploy_certificate_expiry_timestamp_seconds", 10),
    *share("KmsdServerCertificateExpiring", "kmsd_tls_certificate_end_timestamp_seconds", 15),
    case(
        "KmsdStoredCertificateExpiring",
        "kmsd_stored_certificate_expiring",
        constant(1),
        constant(0),
        {"kmsd_stored_certificate_expiry_timestamp_seconds": constant(NOW + DAY)},
    ),
    *per_process("KMSSignaturesFailing", "kms_pkcs11_sign_errors_total"),
    *per_process("KMSRequestsFailing", "kms_pkcs11_failures_total"),
    *per_process("KMSFallbackInUse", "kms_pkcs11_fallback_signatures_total"),
    *per_process("KMSLoginRejected", "kms_pkcs11_refused_logins_total"),
    case("KMSSlotNotReady", READY, "1x48 0x11", "1x51 0x8", {CHECKS: "0+2x60"}),
    case("KMSSlotNotReady", CHECKS, "0+2x60", constant(5), {READY: constant(0)}),
    case("KMSRequestsSlow", bucket("1"), "0+985x60", "0+995x60", {bucket(le): "0+1000x60" for le in ("2.5", "+Inf")}),
    case("KmsdDown", 'up{job="kmsd"}', "1x55 0x4", "1x59 0", {'up{job="other"}': constant(0)}),
    case("KmsdDown", "kmsd_ready", "1x55 0x4", "1x59 0"),
    case("KmsdOverloaded", "kmsd_requests_refused_total", RECENT, OLD),
    case("KmsdOverloaded", "kmsd_connections_refused_total", RECENT, OLD),
    case("KmsdDiskLow", "kmsd_disk_free_bytes", constant(9), constant(11), {"kmsd_disk_bytes": constant(100)}),
    case("KmsdAuditNotForwarded", "kmsd_audit_forward_stalled", "0x40 1x19", "1x59 0"),
    case("KmsdAuditGap", "kmsd_audit_forward_lost_records_total", "0x59 1", "0x60"),
    case("KmsdBackupFailed", "kmsd_backup_failed", "0x59 1", "1x59 0"),
    age("KmsdBackupMissing", "kmsd_backup_last_copy_timestamp_seconds", 36 * 3600),
    expiry("KmsdServerCertificateExpiring", "kmsd_tls_certificate_end_timestamp_seconds", 10),
    case("KmsdServerCertificateExpiring", "kmsd_tls_certificate_end_timestamp_seconds", constant(1), constant(0)),
    expiry("KmsdStoredCertificateExpiring", "kmsd_stored_certificate_expiry_timestamp_seconds", 10),
    case("KMSRenewalFailed", "kms_renewal_success", "1x59 0", "0x59 1"),
    age("KMSRenewalNotRunning", "kms_renewal_last_run_timestamp_seconds", 36 * 3600),
    expiry("KMSRenewalOverdue", "kms_renewal_certificate_expiry_timestamp_seconds", 10),
    case("KMSDeployFailed", "kms_deploy_success", "1x40 0x19", "1x50 0x9"),
    age("KMSDeployNotRunning", "kms_deploy_last_run_timestamp_seconds", 1800),
    expiry("KMSDeployedCertificateExpiring", "kms_deploy_certificate_expiry_timestamp_seconds", 5),
]


def unit_test(series: dict[str, str], alerts: list[str]) -> dict:
    severities = {name: severity for name, severity, _ in rows(PAGE, "alert")}
    expected = [{"labels": f'{{alertname="{name}",severity="{severities[name]}"}}', "value": 1} for name in alerts]
    firing = 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
    return {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [{"expr": firing, "eval_time": f"{NOW}s", "exp_samples": expected}],
    }


@pytest.mark.parametrize(("alert", "firing", "quiet"), CASES, ids=[alert for alert, *_ in CASES])
def test_alert(alert, firing, quiet, tmp_path):
    tests = tmp_path / "tests.yml"
    tests.write_text(
        json.dumps({"rule_files": [str(RULES)], "tests": [unit_test(firing, [alert]), unit_test(quiet, [])]})
    )
    run("promtool", "test", "rules", tests)


def test_rules_are_valid_documented_and_tested():
    run("promtool", "check", "rules", RULES)
    alerts = set(re.findall(r"alert: (\w+)", RULES.read_text()))
    assert alerts == {row[0] for row in rows(PAGE, "alert")} == {alert for alert, *_ in CASES}
    used = {name.removesuffix("_bucket") for name in re.findall(r"\bkmsd?_\w+", RULES.read_text())}
    assert used <= {name for row in rows(PAGE, "metric") for name in row[0].split(", ")}
