#!/usr/bin/env python3
"""relay.py PORT MILLISECONDS: a TCP relay to 127.0.0.1:PORT that delays requests, as a distant network does.

It prints the port that it listens on. For each request, it then prints the number of requests that are in transit.
"""

import asyncio
import sys
from asyncio import StreamReader, StreamWriter
from contextlib import closing, suppress

CHUNK_BYTES = 65536


class Relay:
    def __init__(self, port: int, delay: float):
        self._port, self._delay = port, delay
        self._in_transit = 0

    async def serve(self) -> None:
        server = await asyncio.start_server(self._connect, "127.0.0.1", 0)
        print(f"listening on {server.sockets[0].getsockname()[1]}", flush=True)
        await server.serve_forever()

    async def _connect(self, from_client: StreamReader, to_client: StreamWriter) -> None:
        from_server, to_server = await asyncio.open_connection("127.0.0.1", self._port)
        await asyncio.gather(self._copy(from_client, to_server, delayed=True), self._copy(from_server, to_client))

    async def _copy(self, reader: StreamReader, writer: StreamWriter, delayed: bool = False) -> None:
        with closing(writer), suppress(ConnectionError):
            while data := await reader.read(CHUNK_BYTES):
                if delayed:
                    await self._wait()
                writer.write(data)
                await writer.drain()

    async def _wait(self) -> None:
        """A connection has one chunk in transit at a time, so the count is also the number of busy connections."""
        self._in_transit += 1
        print(self._in_transit, flush=True)
        await asyncio.sleep(self._delay)
        self._in_transit -= 1


if __name__ == "__main__":
    asyncio.run(Relay(int(sys.argv[1]), int(sys.argv[2]) / 1000).serve())
