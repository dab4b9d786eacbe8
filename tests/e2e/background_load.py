"""Background HTTP load that records failed requests."""

from __future__ import annotations

import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from urllib.parse import urlsplit

from tests.e2e.shop_process import wait_until

PATHS = ("/", "/api/v1/listings?q=oak", "/api/v1/members")
TIMEOUT_SECONDS = 60


@dataclass
class LoadStats:
    """Request results so far."""

    successes: int = 0
    failures: list[str] = field(default_factory=list)


@contextmanager
def background_load(url: str, tls: ssl.SSLContext | None = None) -> Iterator[LoadStats]:
    """Send requests from three threads until the block exits. Only one of them uses keep-alive."""
    stats = LoadStats()
    stop = threading.Event()
    lock = threading.Lock()
    url_parts = urlsplit(url)

    def send_requests(*, keep: bool) -> None:
        if tls is None:
            connection = HTTPConnection(url_parts.netloc, timeout=TIMEOUT_SECONDS)
        else:
            connection = HTTPSConnection(url_parts.netloc, timeout=TIMEOUT_SECONDS, context=tls)
        number = 0
        while not stop.is_set():
            path = PATHS[number % len(PATHS)]
            number = number + 1
            try:
                connection.request("GET", path)
                response = connection.getresponse()
                response.read()
                failure = "" if response.status == 200 else f"{path}: {response.status}"
            except (OSError, HTTPException) as error:
                failure = f"{path}: {error!r}"
                connection.close()
            if not keep:
                connection.close()
            with lock:
                stats.successes += not failure
                stats.failures += [failure] if failure else []
        connection.close()

    threads = [threading.Thread(target=send_requests, kwargs={"keep": keep}) for keep in (False, False, True)]
    for thread in threads:
        thread.start()
    try:
        yield stats
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def wait_for_responses(stats: LoadStats, number: int = 30) -> None:
    """Wait for `number` more successful responses, or for a failure."""
    wait_until(lambda before=stats.successes: stats.failures or stats.successes >= before + number, "more responses")  # type: ignore[misc]
