"""kmsd without a free file descriptor refuses work, and recovers."""

import re
import resource
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from kmsd_checks.audit_archives import KEYS, make_signer, sign
from processes import wait_until


def test_a_busy_server_survives_and_misjudges_no_file(new_kms):
    kms = new_kms()
    file = kms.directory / "audit.jsonl"
    kms.arguments = ["--set", f"audit.forward={file}", "--metrics-listen", "127.0.0.1:0"]
    kms.start()
    (metrics_port,) = re.findall(r"http://127.0.0.1:(\d+)/metrics", kms.log.read_text())
    authorization = f"Basic {kms.make_app('web')}"
    app, *clients = (kms.connect(authorization) for _ in range(13))
    kid = make_signer(app)
    for client in clients:
        client.expect(200, "GET", KEYS)
    limit = resource.prlimit(kms.pid, resource.RLIMIT_NOFILE)
    is_over = threading.Event()

    def list_keys(client) -> set[int]:
        statuses = set()
        while not is_over.is_set():
            statuses.add(client.ask("GET", KEYS).status)
        return statuses

    with ThreadPoolExecutor(len(clients)) as pool, ExitStack() as stack:
        results = [pool.submit(list_keys, client) for client in clients]
        stack.callback(is_over.set)
        resource.prlimit(kms.pid, resource.RLIMIT_NOFILE, (3, limit[1]))
        file.unlink()
        for port in [kms.port, int(metrics_port)] * 25:
            stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        # libdispatch inspects its busy threads once a second.
        time.sleep(4)
        is_over.set()
        assert kms.is_running()
        assert set().union(*(result.result() for result in results)) <= {200, 503}
        sign(app, kid, 1)
        assert "out of file descriptors" in app.expect(503, "GET", "/sys/v1/backup").text
        before = kms.cpu_seconds()
        time.sleep(2)
        assert kms.cpu_seconds() - before < 0.5, "kmsd spins"
        resource.prlimit(kms.pid, resource.RLIMIT_NOFILE, limit)
    fresh = kms.connect(authorization)
    wait_until(lambda: fresh.ask("GET", "/sys/v1/health/ready").status < 300, "readiness")
    sign(fresh, kid, 1)
    assert not {"lost_files", "invalid_settings"} & fresh.expect(200, "GET", "/sys/v1/backup").json().keys()
    assert kms.stop() == 0 and "cannot accept connections" in kms.log.read_text()
    assert file.read_text().count("signed with") == 2 and kms.verify().endswith("all is well")
