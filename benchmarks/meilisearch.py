"""Runs Meilisearch as a baseline. Its program is `$MEILISEARCH`, or else `meilisearch` on the PATH.

with run_meilisearch() as server:
    seconds = server.load("products", csv_bytes, "text/csv", {"filterableAttributes": ["brand"]})
"""

from __future__ import annotations

import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any

_POLL_INTERVAL_S = 0.02


@dataclass(frozen=True, slots=True)
class MeilisearchServer:
    """A running Meilisearch without authentication."""

    url: str
    pid: int

    def call(self, method: str, path: str, body: bytes | None = None, content_type: str = "application/json") -> Any:
        """Send a request and return the decoded response. Raises OSError if it fails."""
        request = urllib.request.Request(self.url + path, body, {"Content-Type": content_type}, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return json.load(response)

    def load(
        self, index: str, documents: bytes, content_type: str, settings: Mapping[str, Any], primary_key: str = "sku"
    ) -> float:
        """Create an index from CSV, JSON or NDJSON, and return the seconds from upload until all is searchable."""
        self._wait_for(self.call("PATCH", f"/indexes/{index}/settings", json.dumps(settings).encode()))
        started = time.perf_counter()
        path = f"/indexes/{index}/documents?primaryKey={primary_key}"
        self._wait_for(self.call("POST", path, documents, content_type))
        return time.perf_counter() - started

    def _wait_for(self, summary: Mapping[str, Any]) -> None:
        while (task := self.call("GET", f"/tasks/{summary['taskUid']}"))["status"] in ("enqueued", "processing"):
            time.sleep(_POLL_INTERVAL_S)
        if task["status"] != "succeeded":
            raise RuntimeError(f"Meilisearch task failed: {task['error']}")


@contextmanager
def run_meilisearch() -> Iterator[MeilisearchServer]:
    """Run Meilisearch with default settings on a free local port and a temporary database."""
    program = os.environ.get("MEILISEARCH") or shutil.which("meilisearch")
    if program is None:
        raise FileNotFoundError(
            "Meilisearch was not found. Install it from conda-forge, or set MEILISEARCH to its path."
        )
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    command = [
        program,
        "--http-addr",
        address,
        "--no-analytics",
        "--log-level",
        "ERROR",
        "--http-payload-size-limit=2GB",
    ]
    with (
        tempfile.TemporaryDirectory(prefix="meilisearch-") as directory,
        subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process,
    ):
        try:
            yield _wait_until_healthy(MeilisearchServer(f"http://{address}", process.pid), process)
        finally:
            process.kill()


def _wait_until_healthy(server: MeilisearchServer, process: subprocess.Popen[bytes]) -> MeilisearchServer:
    while process.poll() is None:
        with suppress(OSError):
            server.call("GET", "/health")
            return server
        time.sleep(_POLL_INTERVAL_S)
    raise RuntimeError(f"Meilisearch exited with status {process.returncode}.")
