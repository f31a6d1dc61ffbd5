"""Shows by order, not by time, that signatures overlap: the KMS responds only after it has received all requests.

A server that blocks sends one request for each worker, so the wait fails.
"""

import ssl
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial

from clients.tls_client import begin_handshake, visit
from processes import wait_until
from services.distant_kms import DistantKMS


def one_by_one(starts: Sequence[Callable], *relays: DistantKMS) -> list:
    """Starts each client when the KMS holds the request of the one before. Otherwise they could share a request."""

    def held() -> int:
        return sum(len(relay.held) for relay in relays)

    clients = []
    for start in starts:
        before = held()
        clients.append(start())
        wait_until(lambda: held() > before, f"concurrent signature {len(clients)}", interval=0.002)
    return clients


@contextmanager
def paused(distant: DistantKMS, clients: Sequence[Callable]) -> Iterator[list[Future]]:
    """Runs each client in a thread. Inside the block, the KMS holds a request of each; after it, all have finished.

    The server must have signed before: all other signatures wait for the login of the first one.
    """
    wait_until(lambda: not distant.held, "the release of earlier requests")
    distant.hang()
    with ThreadPoolExecutor(len(clients)) as pool:
        try:
            yield one_by_one([partial(pool.submit, client) for client in clients], distant)
        finally:
            distant.go_on()


def overlapping(distant: DistantKMS, clients: Sequence[Callable]) -> list:
    """The results of the clients, whose signatures were all in progress at the same time."""
    with paused(distant, clients) as futures:
        pass
    return [future.result() for future in futures]


def assert_handshakes_overlap(distant: DistantKMS, port: int, contexts: Sequence[ssl.SSLContext], count: int = 8):
    """One handshake logs the worker in. Then `count` handshakes, with the contexts in turn, overlap and succeed."""
    first = visit(port, contexts[0])
    assert first.error is None, first.error
    visits = overlapping(distant, [partial(visit, port, contexts[number % len(contexts)]) for number in range(count)])
    assert [one.error for one in visits if one.error] == []


def pause_handshakes(
    distant: DistantKMS, port: int, contexts: Sequence[ssl.SSLContext], count: int
) -> list[ssl.SSLSocket]:
    """Clients whose signatures the KMS holds until `distant.go_on()`. The server must have signed before."""
    distant.hang()
    return one_by_one([partial(begin_handshake, port, contexts[n % len(contexts)]) for n in range(count)], distant)
