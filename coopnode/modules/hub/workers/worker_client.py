"""A minimal HTTP client for a node's own worker, which always answers with a complete body of known length.

aiohttp's client would cost the main process a quarter of the search that it hands over.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from pathlib import Path

from aiohttp import hdrs, web

MAX_IDLE_CONNECTIONS = 16


class WorkerClient:
    """Keeps connections to a worker's Unix socket open, each for one request at a time."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._idle: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []

    async def get(self, target: str, headers: Iterable[tuple[str, str]]) -> web.Response:
        """Send a GET request for a percent-encoded *target*. Raises OSError, EOFError or ValueError."""
        lines = [f"GET {target} HTTP/1.1", "Host: worker", *map(": ".join, headers), "", ""]
        if any(map("".join(lines).__contains__, "\r\n")):  # It would smuggle in a second request.
            raise ValueError("the request has a line break")
        while self._idle and self._idle[-1][0].at_eof():
            self._idle.pop()[1].close()
        reader, writer = self._idle.pop() if self._idle else await asyncio.open_unix_connection(self._path)
        is_reusable = False
        try:
            writer.write("\r\n".join(lines).encode(errors="surrogateescape"))
            status_line, *fields = (await reader.readuntil(b"\r\n\r\n"))[:-4].decode().split("\r\n")
            response = web.Response(
                status=int(status_line[9:12]), headers=[field.partition(": ")[::2] for field in fields]
            )
            response.body = await reader.readexactly(
                0 if response.status == 304 else int(response.headers.pop(hdrs.CONTENT_LENGTH, ""))
            )
            is_reusable = len(self._idle) < MAX_IDLE_CONNECTIONS
        except asyncio.LimitOverrunError as error:
            raise ValueError("the response's headers are too long") from error
        finally:
            if is_reusable:
                self._idle.append((reader, writer))
            else:
                writer.close()
        return response

    def close(self) -> None:
        """Close the idle connections."""
        while self._idle:
            self._idle.pop()[1].close()
