"""kmsd behind more slow signatures than it can make."""

import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from signatures import MESSAGE, checked_key, load_command
from sites import RSA3072, RSA4096
from testbed import Testbed
from tls_servers import KeyInKMS
from turns import LoadGenerator

SIGNERS: int = 128
WAIT_SECONDS: float = 4.5
# Of the load generator.
MOST_CLIENTS: int = 1024


def health_check(bed: Testbed) -> list[float]:
    """The mean time of a health check, divided by a signature's wait."""
    kmsd = bed.kmsd.server
    request = kmsd.sign_request(checked_key(bed, RSA3072), MESSAGE)
    signers = LoadGenerator(load_command(bed, "load", kmsd, request, SIGNERS), bed, kmsd.pid)

    def ratio() -> float:
        with ThreadPoolExecutor(1) as pool:
            load, times = pool.submit(signers, 2), []
            while not load.done():
                began = time.perf_counter()
                kmsd.app.send("GET", "/sys/v1/health")
                times.append(time.perf_counter() - began)
                time.sleep(0.05)
        return statistics.fmean(times) * load.result().rate / SIGNERS

    return [ratio() for _ in range(3)]


def endured_wait(bed: Testbed) -> list[float]:
    """The mean wait of clients that outnumber kmsd's signatures. One failed handshake ends the benchmark."""
    wanted = round(WAIT_SECONDS * bed.turn(KeyInKMS(RSA4096))(3).rate)
    # A faster machine needs several load generators.
    count = wanted // MOST_CLIENTS + 1
    clients = wanted // count
    server = bed.own(KeyInKMS(RSA4096, workers=6 * count).serve(bed, bed.new_directory()))
    command = [bed.build.programs / "handshakes", server.port, clients]
    generators = [LoadGenerator(command, bed, server.pid) for _ in range(count)]
    with ThreadPoolExecutor(count) as pool:
        return [count * clients / sum(pool.map(lambda generator: generator(20).rate, generators))]
