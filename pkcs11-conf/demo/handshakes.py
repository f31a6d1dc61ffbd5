#!/usr/bin/env python3
"""handshakes.py PORT HOST CA_FILE CLIENTS COUNT: prints the rate of COUNT full TLS handshakes with 127.0.0.1:PORT.

curl needs several times the server's CPU time for each new connection, so it would measure itself.
"""

import socket
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor


def handshakes_per_second(port: int, host: str, ca_file: str, clients: int, count: int) -> float:
    context = ssl.create_default_context(cafile=ca_file)

    def connect(_: int) -> None:
        with socket.create_connection(("127.0.0.1", port), timeout=60) as connection:
            context.wrap_socket(connection, server_hostname=host).close()

    begin = time.monotonic()
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(connect, range(count)))
    return count / (time.monotonic() - begin)


if __name__ == "__main__":
    port, host, ca_file, clients, count = sys.argv[1:]
    try:
        print(round(handshakes_per_second(int(port), host, ca_file, int(clients), int(count))))
    except OSError as error:
        sys.exit(f"handshakes: {error}")
