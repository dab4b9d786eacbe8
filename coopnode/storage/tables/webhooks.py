"""Outbound webhooks: endpoints, and deliveries, which are both the queue and the log.

A delivery names its order instead of copying it, so this table never holds a customer's data.
"""

from __future__ import annotations

import sqlite3
from dataclasses import astuple, dataclass
from fnmatch import fnmatchcase

NOTIFICATION_EVENT = "notification"
"""The event type of the messages that the operator also gets by email."""


@dataclass(frozen=True, slots=True)
class WebhookEndpointRow:
    """A URL that events are posted to."""

    name: str
    url: str
    events: str
    """Event types or patterns such as `order.*`, separated by spaces."""
    is_paused: int
    secret: bytes
    """Encrypted, like `previous_secret`."""
    previous_secret: bytes | None = None
    previous_until_ms: int = 0
    """Until when deliveries are also signed with the previous secret."""


@dataclass(frozen=True, slots=True)
class WebhookEvent:
    """Something that happened."""

    event_id: str
    """The `webhook-id` header."""
    event_type: str
    created_at_ms: int
    thread_id: bytes | None = None
    """The sale that an order event is about."""
    data: str = "{}"
    """The JSON data of any other event."""


@dataclass(frozen=True, slots=True)
class DeliveryState:
    """The outcome of the attempts to deliver an event."""

    next_attempt_ms: int | None
    """None once the event is delivered or given up."""
    attempts: int = 0
    last_attempt_ms: int | None = None
    response_status: int | None = None
    error: str = ""
    """Why the last attempt failed; "" if it did not."""


@dataclass(frozen=True, slots=True)
class WebhookDeliveryRow:
    """An event on its way to one endpoint."""

    endpoint: str
    event: WebhookEvent
    state: DeliveryState


_COLUMNS = (
    "endpoint, event_id, event_type, created_at_ms, thread, data,"
    " next_attempt_ms, attempts, last_attempt_ms, response_status, error"
)
_IS_FAILED = "next_attempt_ms IS NULL AND error <> ''"


class WebhookTable:
    """Access to the `webhook_endpoints` and `webhook_deliveries` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection

    # Endpoints

    def save_endpoint(self, endpoint: WebhookEndpointRow) -> None:
        """Insert or replace an endpoint."""
        self._db.execute("INSERT OR REPLACE INTO webhook_endpoints VALUES (?, ?, ?, ?, ?, ?, ?)", astuple(endpoint))

    def get_endpoint(self, name: str) -> WebhookEndpointRow | None:
        """Return an endpoint, or None."""
        row = self._db.execute("SELECT * FROM webhook_endpoints WHERE name = ?", (name,)).fetchone()
        return None if row is None else WebhookEndpointRow(*row)

    def list_endpoints(self) -> list[WebhookEndpointRow]:
        """Return all endpoints, sorted by name."""
        return [WebhookEndpointRow(*row) for row in self._db.execute("SELECT * FROM webhook_endpoints ORDER BY name")]

    def list_subscribers(self, event_type: str) -> list[str]:
        """Return the names of the endpoints, paused or not, whose filter matches an event type."""
        return [
            endpoint.name
            for endpoint in self.list_endpoints()
            if any(fnmatchcase(event_type, pattern) for pattern in endpoint.events.split())
        ]

    def delete_endpoint(self, name: str) -> None:
        """Delete an endpoint with its deliveries."""
        self._db.execute("DELETE FROM webhook_deliveries WHERE endpoint = ?", (name,))
        self._db.execute("DELETE FROM webhook_endpoints WHERE name = ?", (name,))

    # Deliveries

    def publish(self, event: WebhookEvent) -> bool:
        """Queue an event for all its subscribers, and return whether it has any."""
        subscribers = self.list_subscribers(event.event_type)
        for endpoint in subscribers:
            self.enqueue(endpoint, event)
        return bool(subscribers)

    def enqueue(self, endpoint: str, event: WebhookEvent) -> None:
        """Queue an event for one endpoint, unless its ID is already queued or logged there."""
        self._db.execute(
            f"INSERT OR IGNORE INTO webhook_deliveries ({_COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, 0, 0, NULL, NULL, '')",
            (endpoint, *astuple(event)),
        )

    def get_next_due(self, endpoint: str, now_ms: int) -> WebhookDeliveryRow | None:
        """Return an endpoint's next due delivery. First attempts come in the order of the events, before retries."""
        rows = self._select(
            "endpoint = ? AND next_attempt_ms <= ? ORDER BY next_attempt_ms, rowid LIMIT 1", (endpoint, now_ms)
        )
        return rows[0] if rows else None

    def list_deliveries(self, endpoint: str, limit: int, *, only_failed: bool) -> list[WebhookDeliveryRow]:
        """Return the latest deliveries to an endpoint, or with "" to any, newest first."""
        condition = f"? IN ('', endpoint) AND {_IS_FAILED}" if only_failed else "? IN ('', endpoint)"
        return self._select(f"{condition} ORDER BY rowid DESC LIMIT ?", (endpoint, limit))

    def count_undelivered(self, endpoint: str) -> tuple[int, int]:
        """Return how many of an endpoint's deliveries are pending, and how many have been given up."""
        pending, failed = self._db.execute(
            f"SELECT count(next_attempt_ms), count(CASE WHEN {_IS_FAILED} THEN 1 END)"
            " FROM webhook_deliveries WHERE endpoint = ?",
            (endpoint,),
        ).fetchone()
        return int(pending), int(failed)

    def set_state(self, endpoint: str, event_id: str, state: DeliveryState) -> None:
        """Record the outcome of an attempt."""
        self._db.execute(
            "UPDATE webhook_deliveries SET next_attempt_ms = ?, attempts = ?, last_attempt_ms = ?,"
            " response_status = ?, error = ? WHERE endpoint = ? AND event_id = ?",
            (*astuple(state), endpoint, event_id),
        )

    def requeue(self, endpoint: str, event_id: str) -> int:
        """Restart the delivery of an event, or with "" of all that were given up. Returns their number."""
        condition, values = ("event_id = ?", (endpoint, event_id)) if event_id else (_IS_FAILED, (endpoint,))
        return self._db.execute(
            f"UPDATE webhook_deliveries SET next_attempt_ms = 0, attempts = 0 WHERE endpoint = ? AND {condition}",
            values,
        ).rowcount

    def delete_before(self, at_ms: int) -> None:
        """Delete the deliveries of events older than *at_ms*, delivered or not."""
        self._db.execute("DELETE FROM webhook_deliveries WHERE created_at_ms < ?", (at_ms,))

    def _select(self, condition: str, values: tuple[object, ...]) -> list[WebhookDeliveryRow]:
        rows = self._db.execute(f"SELECT {_COLUMNS} FROM webhook_deliveries WHERE {condition}", values)
        return [WebhookDeliveryRow(row[0], WebhookEvent(*row[1:6]), DeliveryState(*row[6:])) for row in rows]
