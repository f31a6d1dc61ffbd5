"""Web servers and renewers report to a real kmsd, which says who serves what."""

import json
from contextlib import closing
from datetime import datetime

import pytest

from backends.reported_fleet import DAY, REPORT, SERVINGS, TABLE, ReportedFleet, expiry, serial
from kmsd_api import sum_metric
from kmsd_checks.fake_clock import Clock
from processes import clean_environment, run, wait_until

MINUTE = 60
PASSWORD = "correct horse battery staple"


@pytest.fixture
def fleet(quiet_server, request):
    """A group of its own in a shared kmsd. Names of keys and apps must differ among the tests."""
    with closing(ReportedFleet(quiet_server, request.node.name)) as made:
        yield made


@pytest.fixture
def clock(tmp_path):
    return Clock(tmp_path / "clock")


@pytest.fixture
def timed(new_kms, clock):
    """The only group of a kmsd whose clock the test sets."""
    kms = new_kms()
    kms.environment = kms.environment | clock.environment
    kms.start()
    with closing(ReportedFleet(kms, now=clock.now)) as made:
        yield made


def counts(**given) -> dict:
    return {"current": 0, "stale": 0, "failing": 0, "silent": 0} | given


def alerts(fleet) -> dict:
    return {row.get("host", row["name"]): row.get("alert") for row in fleet.table()["servers"]}


def metric(fleet, name: str) -> int:
    return sum_metric(fleet.admin("GET", "/metrics"), name)


def wait_for_states(fleet, family: str, **expected):
    def found():
        lines = [
            line for line in fleet.admin("GET", "/metrics").splitlines() if line.startswith(f"kmsd_fleet_{family}")
        ]
        return {line.split('"')[1]: int(line.split()[1]) for line in lines if not line.endswith(" 0")}

    wait_until(lambda: found() == expected, f"{family} are {expected}")


def saved(fleet) -> tuple:
    """The number of saved records, and the highest ID."""
    return fleet.kms.sql("SELECT count(*), max(substr(name, 7) + 0) FROM setting WHERE name GLOB 'fleet:*'")


def ending_soon(fleet) -> list[str]:
    """The query of the console's overview."""
    now = int(fleet.now())
    condition = json.dumps({"ends": {"$gt": now + 60, "$lt": now + 30 * DAY}}, separators=(",", ":"))
    return sorted(found["name"] for found in fleet.admin("GET", f"/crypto/v1/keys?filter={condition}"))


@pytest.mark.slow
def test_table_compares_reports_with_stored_chains(fleet):
    shop, blog = fleet.add_site("shop.example.com", "www.example.com"), fleet.add_site("blog.example.com")
    unstored, idle = fleet.add_site("own.example.com", chain=None), fleet.add_site("idle.example.com", chain=None)
    web1, web2, web3 = (fleet.add_server(f"web{number}") for number in (1, 2, 3))
    renewer, old, own = fleet.add_renewer(), fleet.renew(shop), fleet.issue(unstored)
    renewer.report([shop.entry(), blog.entry()])
    web1.report([shop.entry(), blog.entry(), unstored.entry(own), idle.entry(state="unused", failure=True)])
    web2.report([shop.entry(), shop.entry(old), blog.entry(state="not-served", failure=True, cause="no reload")])

    sites = {row["key"]: row for row in fleet.table()["sites"]}
    assert list(sites) == [blog.key, unstored.key, shop.key]
    assert sites[shop.key] == {
        "key": shop.key, "group_id": fleet.group_id, "group": fleet.group, "names": shop.names, "renewal": "renewer",
        "serial": serial(shop.certificate), "not_after": expiry(shop.certificate), "served_not_after": expiry(old),
        "effective_not_after": expiry(shop.certificate), "servers": counts(current=1, stale=1), "behind": ["web2"],
        "troubles": ["stale"],
    }  # fmt: skip
    assert sites[blog.key]["servers"] == counts(current=1, failing=1)
    assert "serial" not in sites[unstored.key] and sites[unstored.key]["effective_not_after"] == expiry(own)
    assert alerts(fleet) == {"web1": "failing", "web2": "failing", "web3": None, renewer.name: None}
    assert "last_report" not in fleet.server_rows(web3)[0]
    by_key = fleet.admin("GET", f"{SERVINGS}?key={blog.key}")
    assert [(row["server"], row["standing"], row["site"].get("cause")) for row in by_key] == [
        ("web1", "current", None),
        ("web2", "failing", "no reload"),
    ]
    by_app = fleet.admin("GET", f"{SERVINGS}?app_id={web1.app_id}")
    assert [row["site"] for row in by_app] == [shop.entry(), blog.entry(), unstored.entry(own)]
    for query in (f"key={idle.key}", "key=unknown", "app_id=unknown", f"app_id={web1.app_id}&host=other"):
        assert fleet.admin("GET", f"{SERVINGS}?{query}") == []
    unknown = fleet.admin("GET", f"{TABLE}?group_id=unknown")
    assert unknown["sites"] == unknown["servers"] == []


@pytest.mark.slow
def test_report_describes_only_its_sender(fleet, quiet_server):
    site, victim, renewer = fleet.add_site("victim.example.com"), fleet.add_server("victim"), fleet.add_renewer()
    victim.report()
    before = fleet.table()
    with closing(ReportedFleet(quiet_server, "elsewhere")) as other:
        stranger = other.add_server("stranger")
        forged = [site.entry(serial="01", failure=True)]
        stranger.report(forged, host="victim", name="victim", app_id=victim.app_id)
        other.add_renewer().report(forged)
        assert other.table()["sites"] == []
        assert other.server_rows(stranger)[0]["sites"] == counts(failing=1)
    importer = fleet.add_app("victim-setup", ["CREATE_SOBJECTS"], "kms-server-setup")
    for sender in (victim, importer):
        assert sender.ask("PUT", REPORT, renewer.body()).status == 403
    # A manager's own run does not stand for the renewer's timer.
    fleet.add_app("manager", ["MANAGE"], role="renewer").report(forged)
    assert fleet.table() == before
    assert [row["server"] for row in fleet.admin("GET", f"{SERVINGS}?key={site.key}")] == ["victim"]


def test_readers_see_only_their_groups(fleet, quiet_server):
    site, web, renewer = fleet.add_site("seen.example.com"), fleet.add_server("both"), fleet.add_renewer()
    with closing(ReportedFleet(quiet_server, "hidden")) as other:
        hidden = other.add_site("hidden.example.com")
        other.add_server("hidden").report()
        fleet.admin("PATCH", f"/sys/v1/apps/{web.app_id}", {"add_groups": {other.group_id: ["SIGN"]}})
    web.report([site.entry(), hidden.entry()])
    auditor = {"user_email": "auditor@localhost", "user_password": PASSWORD, "account_role": ["ACCOUNTMEMBER"]}
    fleet.admin("POST", "/sys/v1/users", auditor | {"add_groups": {fleet.group_id: ["GROUPAUDITOR"]}})
    with closing(quiet_server.user_session("auditor@localhost", PASSWORD)) as user:
        for reader in (user, renewer):
            assert reader.ask("GET", TABLE).json() == fleet.table()
            foreign = reader.ask("GET", f"{TABLE}?group_id={other.group_id}").json()
            assert foreign["sites"] == foreign["servers"] == []
            assert reader.ask("GET", f"{SERVINGS}?key={hidden.key}").json() == []
            assert [row["site"] for row in reader.ask("GET", f"{SERVINGS}?app_id={web.app_id}").json()] == [
                site.entry()
            ]
            assert reader.ask("GET", SERVINGS).status == 400
        assert user.ask("PUT", REPORT, web.body()).status == 403
    for path in (TABLE, f"{SERVINGS}?key={site.key}", f"{SERVINGS}?app_id={web.app_id}"):
        assert web.ask("GET", path).status == 403


@pytest.mark.slow
def test_report_is_bounded_text_and_no_audit_record(fleet):
    site, web = fleet.add_site("bounded.example.com"), fleet.add_server("bounded")
    web.report([site.entry(cause="a\n\x1b[2J\u202eb")], host="<b>\r")
    records = metric(fleet, "kmsd_audit_records")
    refused = {
        "sites.0.cause": web.body([site.entry(cause="é" * 129)]),
        "sites.0": web.body([site.entry(not_after=2**63 - 1)]),
        "sites": web.body([site.entry()] * 5_001),
        "host": web.body(host=""),
        "version": web.body(version="v" * 257),
        "role": web.body(role="administrator"),
        "challenges.new_names": web.body(challenges={"thumbprint": "", "new_names": ["a"] * 10_001}),
    }
    for field, body in refused.items():
        answer = web.ask("PUT", REPORT, body)
        assert (answer.status, answer.text.split('"')[1]) == (400, field)
    assert web.ask("PUT", REPORT, web.body(padding="x" * 2**23)).status == 413
    assert web.ask("POST", "/crypto/v1/sign", {"padding": "x" * 2**20}).status == 413
    (serving,) = fleet.admin("GET", f"{SERVINGS}?app_id={web.app_id}")
    assert (serving["host"], serving["site"]["cause"]) == ("<b> ", "a  [2J b")
    web.report()
    assert metric(fleet, "kmsd_audit_records") == records


@pytest.mark.slow
def test_one_app_cannot_use_up_the_memory(timed, clock):
    site, greedy, pods = timed.add_site("shop.example.com"), timed.add_server("greedy"), timed.add_server("pods")

    def largest(host: int) -> dict:
        texts = ("key", "name", "serial", "public_key", "state", "cause")
        entries = [site.entry(**dict.fromkeys(texts, f"{host} {number}".ljust(256, "x"))) for number in range(4_900)]
        return greedy.body(entries, host=f"host{host}")

    answers = [greedy.ask("PUT", REPORT, largest(host)) for host in range(3)]
    assert [answer.status for answer in answers] == [204, 204, 409] and "32 MiB" in answers[2].text
    assert len(timed.server_rows(greedy)) == 2
    with closing(timed.kms.connect(f"Basic {pods.api_key}")) as rest:
        statuses = [rest.ask("PUT", REPORT, pods.body(host=f"pod{number}")).status for number in range(501)]
    assert statuses == [204] * 500 + [409]
    clock.advance(11 * MINUTE)
    pods.report(host="new")
    assert len(timed.server_rows(pods)) == 500

    for app in (greedy, pods):
        timed.admin("DELETE", f"/sys/v1/apps/{app.app_id}")
    assert timed.table()["servers"] == []
    wait_until(lambda: saved(timed)[0] == 0 == metric(timed, "kmsd_fleet_report_bytes"), "the reports are gone")


@pytest.mark.slow
def test_site_problems(fleet):
    def problem(site) -> str:
        return fleet.site_row(site).get("problem", "")

    fine, new = fleet.add_site("fine.example.com"), fleet.add_site("new.example.com", chain="placeholder")
    late = fleet.add_site("late.example.com", age_days=75)
    short = fleet.add_site("short.example.com", age_days=3.5, days=6)
    bought = fleet.add_site("bought.example.com", renewal="manual", age_days=360, days=365)
    expired = fleet.add_site("expired.example.com", renewal=None, age_days=91)
    single = fleet.add_site("single.example.com", renewal="server", adopted_by="first")
    assert problem(fine) == "its group has no renewer"
    renewer, first, second = fleet.add_renewer(), fleet.add_server("first"), fleet.add_server("second")
    first.report([new.entry(), single.entry(own_certificate=True)])
    renewer.report([fine.entry()])
    assert [problem(site) for site in (fine, short, single)] == ["", "", ""]
    assert problem(new) == "it is waiting for its first certificate"
    assert not {"serial", "not_after", "served_not_after", "effective_not_after"} & set(fleet.site_row(new))
    assert problem(late).startswith("the certificate is overdue for renewal")
    assert problem(bought).startswith("the certificate expires on")
    assert problem(expired).startswith("the certificate expired on")
    assert fleet.server_rows(renewer)[0]["problem"] == "1 certificate is overdue for renewal"
    assert alerts(fleet)[renewer.name] == "failing"
    fleet.renew(late)
    assert alerts(fleet)[renewer.name] is None
    renewer.report([fine.entry(state="failed", failure=True, cause="rate limit")])
    assert problem(fine) == "the renewal failed: rate limit" and alerts(fleet)[renewer.name] == "failing"
    second.report([single.entry()])
    assert problem(single) == "first renews it only for itself, but other servers serve it too"


@pytest.mark.slow
def test_stale_and_silent_servers_raise_alerts(timed, clock):
    site = timed.add_site("shop.example.com")
    wait_for_states(timed, "renewers", missing=1)
    good, stuck, dead, _ = (timed.add_server(name) for name in ("good", "stuck", "dead", "released"))
    renewer = timed.add_renewer()
    dead.report()
    old = timed.renew(site)

    def sync_after(minutes: int):
        clock.advance(minutes * MINUTE)
        good.report()
        stuck.report([site.entry(old)])

    sync_after(14)
    assert timed.site_row(site)["servers"] == counts(current=1, stale=2)
    assert set(alerts(timed).values()) == {None}
    wait_for_states(timed, "servers", ok=3, unreported=1)
    wait_for_states(timed, "renewers", unreported=1)
    sync_after(2)
    assert alerts(timed) == {"good": None, "stuck": "stale", "dead": None, "released": None, renewer.name: None}
    sync_after(5)
    assert timed.site_row(site)["servers"] == counts(current=1, stale=1, silent=1)
    assert timed.site_row(site)["problem"] == "the renewer has stopped reporting"
    wait_for_states(timed, "servers", ok=1, stale=1, silent=1, unreported=1)
    wait_for_states(timed, "renewers", silent=1)
    renewer.report(problem="lego is missing")
    good.report(problem="nginx -t fails")
    wait_for_states(timed, "renewers", failing=1)
    wait_for_states(timed, "servers", failing=1, stale=1, silent=1, unreported=1)


@pytest.mark.slow
def test_hosts_that_have_gone_disappear(timed, clock):
    site, pods, only = timed.add_site("shop.example.com"), timed.add_server("pods"), timed.add_server("only")

    def report_after(minutes: int, *hosts: str):
        clock.advance(minutes * MINUTE)
        for host in hosts:
            pods.report(host=host)

    only.report()
    report_after(0, "a", "b", "c")
    report_after(5, "a", "b", "c")
    # One new pod replaces one of the two that stop.
    report_after(1, "c", "d")
    report_after(21, "c", "d")
    assert timed.site_row(site)["behind"] == ["only"]
    assert alerts(timed) == {"only": "silent", "c": None, "d": None}
    report_after(30 * 24 * 60)
    assert alerts(timed) == {"only": "silent", "c": "silent", "d": "silent"}


@pytest.mark.parametrize("end", ["stop", "kill9"])
@pytest.mark.slow
def test_restart_raises_no_alert_and_hides_none(timed, clock, end):
    kms, site = timed.kms, timed.add_site("shop.example.com")
    live, dying, dead = (timed.add_server(name) for name in ("live", "dying", "dead"))
    renewer = timed.add_renewer()
    for reporter in (live, dying, dead, renewer):
        reporter.report()
    # Four reports, their one entry, and the times.
    wait_until(lambda: saved(timed)[0] == 6, "the reports are saved")
    records = saved(timed)

    def restart_after(minutes: int):
        times = "SELECT json_extract(CAST(value AS TEXT), '$.times.savedAt') FROM setting WHERE name = 'fleet:0'"
        wait_until(lambda: kms.sql(times)[0] > clock.now() - 5 * MINUTE, "the times are saved")
        getattr(kms, end)()
        clock.advance(minutes * MINUTE)
        kms.start()

    clock.advance(18 * MINUTE)
    for reporter in (live, dying, renewer):
        reporter.report()
    clock.advance(6 * MINUTE)
    timed.renew(site)
    before = timed.table()
    restart_after(600)
    assert timed.table() == before
    assert alerts(timed) == {"live": None, "dying": None, "dead": "silent", renewer.name: None}
    assert saved(timed) == records, "an unchanged report is not written again"
    # Restarts do not reset the time for which a server has not reported.
    for _ in range(2):
        clock.advance(8 * MINUTE)
        live.report(), renewer.report()
        restart_after(1)
    assert alerts(timed) == {"live": None, "dying": "silent", "dead": "silent", renewer.name: None}


@pytest.mark.slow
def test_backup_has_the_reports(timed, new_kms, tmp_path):
    kms, backup, restored = timed.kms, tmp_path / "backup", new_kms("restored", initialize=False)
    timed.add_site("shop.example.com")
    timed.add_server("web1").report()
    wait_until(lambda: saved(timed)[0] == 3, "the report is saved")
    kms.verify()
    run(kms.program, "backup", "--data", kms.data, backup)
    run(kms.program, "restore", "--data", restored.data, "--master-key-file", kms.master_key_file, backup)
    restored.verify()
    restored.start()
    with closing(restored.user_session(kms.admin, kms.password)) as admin:
        table = admin.expect(200, "GET", TABLE).json()
    (server,) = [row for row in table["servers"] if row["name"] == "web1"]
    assert server["predates_restore"]
    assert table["sites"] == timed.table()["sites"]


@pytest.mark.slow
def test_key_list_shows_the_served_expiry(fleet, quiet_server, binaries, tmp_path):
    single = fleet.add_site("self.example.com", renewal="server", adopted_by="self", age_days=88)
    central, new = fleet.add_site("central.example.com"), fleet.add_site("waiting.example.com", chain="placeholder")
    renewed = fleet.issue(single, age_days=1)
    fleet.add_server("self").report([single.entry(renewed, own_certificate=True), central.entry(), new.entry()])
    environment = clean_environment(
        KMSCTL_ENDPOINT=quiet_server.url, KMSCTL_CA_FILE=str(quiet_server.ca_file),
        KMSCTL_SESSION=str(tmp_path / "session.json"), KMSCTL_PASSWORD=quiet_server.password,
    )  # fmt: skip
    run(binaries.kmsctl, "login", "--user", quiet_server.admin, env=environment)
    listed = run(binaries.kmsctl, "key", "list", "--group", fleet.group, "--json", env=environment).stdout
    shown = {
        row["name"]: row["certificate_not_after"] for row in json.loads(listed) if row.get("certificate_not_after")
    }
    assert {name: datetime.fromisoformat(time).timestamp() for name, time in shown.items()} == {
        single.key: expiry(renewed),
        central.key: expiry(central.certificate),
    }


@pytest.mark.slow
def test_outdated_chain_raises_no_false_expiry_alert(timed, clock):
    def wait_for_expiry(time: int, is_expiring: int):
        names = ("kmsd_stored_certificate_expiry_timestamp_seconds", "kmsd_stored_certificate_expiring")
        wait_until(lambda: [metric(timed, name) for name in names] == [time, is_expiring], "the expiry is exported")

    timed.add_site("new.example.com", chain="placeholder")
    clock.advance(360 * DAY)
    single = timed.add_site("single.example.com", renewal="server", adopted_by="web1", age_days=88)
    bought = timed.add_site("bought.example.com", renewal="manual", age_days=85)
    web1, web2 = timed.add_server("web1"), timed.add_server("web2")
    wait_for_expiry(expiry(single.certificate), 1)
    renewed, newer = timed.issue(single, age_days=1, days=40), timed.issue(bought, age_days=1)
    own = bought.entry(newer, own_certificate=True)
    web1.report([single.entry(renewed, own_certificate=True), own])
    web2.report([bought.entry()])
    wait_for_expiry(expiry(bought.certificate), 1)
    assert ending_soon(timed) == [f"{bought.key}-cert"]

    web2.report([own])
    wait_for_expiry(expiry(renewed), 0)
    assert ending_soon(timed) == []
    for site in (single, bought):
        assert "problem" not in timed.site_row(site) and timed.site_row(site)["behind"] == []
    # The threshold is a share of the served certificate's lifetime.
    short = timed.issue(single, age_days=1, days=6)
    web1.report([single.entry(short, own_certificate=True), own])
    wait_for_expiry(expiry(short), 0)
    clock.advance(4.5 * DAY)
    wait_for_expiry(expiry(short), 1)
    assert ending_soon(timed) == [f"{single.key}-cert"]
    assert "overdue" in timed.site_row(single)["problem"]
    # A server with its own certificate is stale once the stored one is newer.
    timed.renew(bought)
    web2.report([own])
    assert timed.site_row(bought)["servers"]["stale"] == 1
