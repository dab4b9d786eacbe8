"""The sans-I/O protocol between feed connectors and the HTTP client.

A connector is a generator. It yields a `FeedRequest` and receives the `FeedResponse`, yields a `FeedDelay` to wait, and
yields a `ProductBatch` with results. It returns its cursor. `with_retries` adds retry handling, and `FeedHttpClient`
performs the I/O.
"""

from __future__ import annotations

import logging
from collections.abc import Generator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from pathlib import Path
from typing import Any, TypeAlias, TypeVar

from msgspec import Struct

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.text import load_json
from coopnode.shop.imports.models import RowResult

log = logging.getLogger(__name__)
MAX_ATTEMPTS = 6
INITIAL_BACKOFF_S = 2.0
MAX_BACKOFF_S = 300.0
"""The longest wait before a retry. If a shop asks for more, the request is left to the feed's next run."""
NO_RESPONSE = 0
"""The pseudo-status for a connection failure or timeout."""
_RETRYABLE_STATUSES = frozenset({NO_RESPONSE, 408, 425, 429, 500, 502, 503, 504})

_STATUS_MESSAGES = {
    NO_RESPONSE: Message("The source is not responding. Check that it is online and that the URL is correct."),
    401: Message("The source rejected the credentials. Enter them again."),
    403: Message("The credentials lack permission. Grant them read access to products and stock."),
    404: Message("Nothing was found at this URL. Check that it is correct."),
    429: Message("The source is rate limiting requests. Increase the feed's interval."),
}
_UNEXPECTED_RESPONSE = Message("The source sent an unexpected response. It may have been changed or upgraded.")


class FeedSourceError(NodeError):
    """A request to the source failed. The message tells the seller what to do."""


class SourceUnavailableError(FeedSourceError):
    """The source is temporarily unreachable or overloaded."""


class FullSyncRequiredError(Exception):
    """Raised by a connector when an incremental sync is not sufficient."""


@dataclass(frozen=True, slots=True)
class FeedRequest:
    """An HTTP request. `secrets` holds headers that are dropped on a redirect to another origin.

    With `download_path`, the response body is streamed to that file.
    """

    url: str
    method: str = "GET"
    headers: Mapping[str, str] = field(default_factory=dict)
    secrets: Mapping[str, str] = field(default_factory=dict, repr=False)
    secret_query: str = field(default="", repr=False)
    """Query parameters sent only to the original origin."""
    signs_with: str = field(default="", repr=False)
    """OAuth 1.0a "key:secret" used to sign the request. The secret is never sent."""
    body: bytes | None = field(default=None, repr=False)
    download_path: Path | None = None
    may_fail: bool = False
    """Pass error responses to the connector instead of raising."""
    no_retry: bool = False
    """Never retry, because the request may have taken effect without a response."""


@dataclass(frozen=True, slots=True)
class FeedResponse:
    """An HTTP response. Header names are lowercase."""

    status: int
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""

    def json(self) -> Any:
        """Decode the body. Raises FeedSourceError if it is not JSON, for example a login page."""
        try:
            return load_json(self.body)
        except (ValueError, RecursionError) as error:
            raise FeedSourceError("The shop did not return the expected data. Check its URL.") from error


class FeedDelay(Struct, frozen=True):
    """Yielded by a connector to make the HTTP client wait before the next request."""

    seconds: float


@dataclass(frozen=True, slots=True)
class ProductBatch:
    """A batch of products that a connector has fetched from a shop, yielded before it fetches more."""

    results: Mapping[str, RowResult] = field(default_factory=dict)
    """Parsed products by their ID in the shop. A variant's ID starts with its product's: "12/34"."""
    is_complete: bool = True
    """False if concurrent changes in the shop may have caused products to be missed."""
    note: Message | None = None
    """A note for the seller's log."""


ConnectorStep: TypeAlias = FeedRequest | FeedDelay | ProductBatch
T = TypeVar("T")
Steps: TypeAlias = Generator[ConnectorStep, FeedResponse | None, T]
"""A part of a connector, whose result `yield from` returns."""
ConnectorSteps: TypeAlias = Steps[str]


def with_retries(steps: ConnectorSteps, now_ms: int = 0) -> ConnectorSteps:
    """Wrap a connector to retry transient failures with backoff. Raises FeedSourceError."""
    response: FeedResponse | None = None
    while True:
        try:
            step = steps.send(response)
        except StopIteration as stop:
            return str(stop.value or "")
        except (LookupError, TypeError, ValueError, AttributeError, ArithmeticError) as error:
            # Connectors assume the documented response shape; anything else ends up here.
            log.debug("Cannot parse a shop's response", exc_info=True)
            raise FeedSourceError(_UNEXPECTED_RESPONSE) from error
        response = yield step
        if not isinstance(step, FeedRequest):
            continue
        for attempt in range(1, MAX_ATTEMPTS):
            assert response is not None
            if response.status not in _RETRYABLE_STATUSES or step.no_retry:
                break
            wait_s = _parse_retry_after_s(response, now_ms)
            if wait_s > MAX_BACKOFF_S:
                break
            yield FeedDelay(max(wait_s, min(INITIAL_BACKOFF_S * 2 ** (attempt - 1), MAX_BACKOFF_S)))
            response = yield step
        assert response is not None
        if not step.may_fail or response.status == NO_RESPONSE:
            raise_for_status(response)


def raise_for_status(response: FeedResponse) -> None:
    """Raise FeedSourceError with advice for the seller if the response is an error."""
    if response.status < HTTPStatus.BAD_REQUEST and response.status != NO_RESPONSE:
        return
    error_class = SourceUnavailableError if response.status in _RETRYABLE_STATUSES else FeedSourceError
    if response.status in _STATUS_MESSAGES:
        raise error_class(_STATUS_MESSAGES[response.status])
    raise error_class(
        Message("The source returned HTTP status {status}. Check its log, or try again later.", status=response.status)
    )


def _parse_retry_after_s(response: FeedResponse, now_ms: int) -> float:
    """Parse Retry-After as seconds or a date (RFC 9110, 10.2.3)."""
    value = response.headers.get("retry-after", "").strip()
    with suppress(ValueError):
        return max(0.0, float(value))
    try:
        return max(0.0, parsedate_to_datetime(value).timestamp() - now_ms / 1000) if now_ms else 0
    except ValueError:
        return 0
