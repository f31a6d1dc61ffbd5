"""The reports that a released web server and renewer wrote to a cluster are still understood."""

import json
import re
from datetime import datetime

from recorded_reports import identities, reporting_group, stored_reports

from certificates import HOST
from releases import NEWEST, each_release

SAMPLE = "cluster-reports.json"


def as_if_sent_now(sample: dict, group) -> dict:
    text = json.dumps(sample["reports"])
    for name, new in identities(group).items():
        text = text.replace(sample["identities"][name], new)
    certificate = group.servers[0].served()
    times = {
        "time": datetime.now(),
        "not_before": certificate.not_valid_before_utc,
        "not_after": certificate.not_valid_after_utc,
    }
    for name, time in times.items():
        text = re.sub(rf'(?<="{name}\\":)\d+', str(int(time.timestamp())), text)
    return json.loads(text)


@each_release(SAMPLE, quick=[NEWEST])
def test_lists_and_guards_read_them(binaries, nginx_module, release, tmp_path):
    with reporting_group(binaries, nginx_module, tmp_path) as group:
        admin = group.kms
        for path in stored_reports(admin.node):
            admin.node.ask("DELETE", path)
        for path, entry in as_if_sent_now(json.loads((release / SAMPLE).read_text()), group).items():
            admin.node.ask("PUT", path, entry)

        hosts = [host for row in admin.json("server", "list") for host in row["hosts"]]
        assert [(host["host"], host["standing"]) for host in hosts] == [("recorded", "current")] * 2
        assert admin.json("site", "list", HOST)[0]["servers"]["current"] == 1
        assert "still use" in admin("site", "remove", HOST, "--yes", code=1)
