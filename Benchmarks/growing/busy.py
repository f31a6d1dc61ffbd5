"""Health while many read the audit log."""

import subprocess

from growing.measure import Measure, Ratio, Stage, elapsed

READERS = 32


def health(stage: Stage) -> float:
    """The slowest of 300 health checks ÷ the time of a page, while the readers fetch page after page.

    A health check that queued behind the readers would take as long as a page.
    """
    kms = stage.kms
    pages = f"https://127.0.0.1:{kms.port}/sys/v1/logs?size=1000&from=[0-99999:7]"
    header = f"Authorization: {stage.admin.headers['Authorization']}"
    command = ["curl", "--silent", "--cacert", str(kms.ca_file), "--header", header, "--output", "/dev/null", pages]
    readers = [subprocess.Popen(command) for _ in range(READERS)]
    try:
        stage.admin.send("GET", "/sys/v1/health")
        slowest = max(elapsed(lambda: stage.admin.send("GET", "/sys/v1/health")) for _ in range(300))
        page = stage.answer("/sys/v1/logs?size=1000") / 1000
        if any(reader.poll() is not None for reader in readers):
            raise RuntimeError("a reader of the log has ended")
        return slowest / page
    finally:
        for reader in readers:
            reader.kill()
            reader.wait()


MEASURES = [
    Measure(
        f"Health, {READERS} connections reading the log: slowest response ÷ a page", "records", health, "×", Ratio(0.5)
    )
]
