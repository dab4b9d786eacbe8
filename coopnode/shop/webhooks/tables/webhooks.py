"""Outbound webhooks: endpoints, and deliveries, which are jobs.

A delivery names its order instead of copying it, so it never holds a customer's data.
"""

from __future__ import annotations

from fnmatch import fnmatchcase
from functools import partial

import msgspec
from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.tables.jobs import JobRow, JobStatus

WEBHOOK_JOB = "webhook"
NOTIFICATION_EVENT = "notification"
"""The event type of the messages that the operator also gets by email."""


@StoredIn("webhook_endpoints", key="name")
class WebhookEndpointRow(Struct, frozen=True):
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


class WebhookEvent(msgspec.Struct, frozen=True):
    """Something that happened."""

    event_id: str
    """The `webhook-id` header."""
    event_type: str
    created_at_ms: int
    thread_id: bytes | None = None
    """The sale that an order event is about."""
    data: str = "{}"
    """The JSON data of any other event."""


def decode_event(job: JobRow) -> WebhookEvent:
    """Return the event that a job delivers. The job's destination is the name of the endpoint."""
    return msgspec.json.decode(job.payload, type=WebhookEvent)


class WebhookTable(FeatureTable):
    """Access to the `webhook_endpoints` table and its jobs."""

    # Endpoints

    def save_endpoint(self, endpoint: WebhookEndpointRow) -> None:
        """Insert or replace an endpoint."""
        self._save(endpoint)

    def get_endpoint(self, name: str) -> WebhookEndpointRow | None:
        """Return an endpoint, or None."""
        return self._select_one(WebhookEndpointRow, "WHERE name = ?", (name,))

    def list_endpoints(self) -> list[WebhookEndpointRow]:
        """Return all endpoints, sorted by name."""
        return self._select(WebhookEndpointRow, "ORDER BY name", is_cached=True)

    def list_subscribers(self, event_type: str) -> list[str]:
        """Return the names of the endpoints, paused or not, whose filter matches an event type."""
        return [
            endpoint.name
            for endpoint in self.list_endpoints()
            if any(fnmatchcase(event_type, pattern) for pattern in endpoint.events.split())
        ]

    def delete_endpoint(self, name: str) -> None:
        """Delete an endpoint with its deliveries."""
        self._jobs.delete(kind=WEBHOOK_JOB, destination=name)
        self._execute("DELETE FROM webhook_endpoints WHERE name = ?", (name,))

    # Deliveries

    def publish(self, event: WebhookEvent) -> None:
        """Queue an event for all its subscribers."""
        for endpoint in self.list_subscribers(event.event_type):
            self.enqueue(endpoint, event)

    def enqueue(self, endpoint: str, event: WebhookEvent) -> None:
        """Queue an event for one endpoint, unless its ID is already queued or logged there."""
        key = f"{endpoint} {event.event_id}"
        payload = msgspec.json.encode(event)
        at_ms = event.created_at_ms
        subject_id = event.thread_id or b""
        self._jobs.add(JobRow(WEBHOOK_JOB, key, at_ms, payload, endpoint, subject_id=subject_id, origin=endpoint))

    def count_undelivered(self, endpoint: str) -> tuple[int, int]:
        """Return how many of an endpoint's deliveries are pending, and how many have been given up."""
        count = partial(self._jobs.count, kind=WEBHOOK_JOB, destination=endpoint)
        return count(status=JobStatus.PENDING), count(status=JobStatus.FAILED)

    def requeue(self, endpoint: str, event_id: str) -> int:
        """Restart the delivery of an event, or with "" of all undelivered ones. Returns their number."""
        if event_id:
            return self._jobs.restart(kind=WEBHOOK_JOB, destination=endpoint, key=f"{endpoint} {event_id}")
        # Pending ones first, because restarting makes the failed ones pending.
        statuses = (JobStatus.PENDING, JobStatus.FAILED)
        return sum(self._jobs.restart(kind=WEBHOOK_JOB, destination=endpoint, status=status) for status in statuses)
