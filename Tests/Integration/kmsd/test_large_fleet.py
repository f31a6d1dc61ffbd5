# SPDX-License-Identifier: Apache-2.0
"""Many workers with one API key."""

import resource
from contextlib import ExitStack
from http.client import HTTPSConnection
from ssl import create_default_context

import pytest

pytestmark = pytest.mark.slow

AUTH = "/sys/v1/session/auth"


def test_workers_that_log_in_concurrently_are_all_served_and_keep_their_sessions(new_kms):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    kms = new_kms()
    kms.start()
    headers, trust = {"Authorization": f"Basic {kms.make_app('fleet')}"}, create_default_context(cafile=kms.ca_file)
    with ExitStack() as stack:
        workers = [HTTPSConnection("127.0.0.1", kms.port, context=trust, timeout=60) for _ in range(1600)]
        for worker in workers:
            stack.callback(worker.close)
            worker.request("GET", "/sys/v1/health")
            worker.getresponse().read()
        kms.suspend()
        for worker in workers:
            worker.request("POST", AUTH, headers=headers)
        kms.resume()
        assert {worker.getresponse().status for worker in workers} == {200}
    admin = kms.admin_session()
    assert admin.metric("kmsd_sessions ") > 1600 and admin.metric("kmsd_sessions_evicted_total") == 0


def test_evictions_are_counted_and_logged_once(new_kms):
    kms = new_kms()
    kms.arguments = ["--set", "limits.connections=1100"]
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('fleet')}")
    (app_id,) = {app.expect(200, "POST", AUTH).json()["entity_id"] for _ in range(1107)}
    assert kms.admin_session().metric("kmsd_sessions_evicted_total") == 7
    (line,) = [line for line in kms.log.read_text().splitlines() if "ended a session" in line]
    assert "raise limits.connections" in line and app_id in line
