"""Operations on webhook endpoints and their delivery log."""

from __future__ import annotations

import base64
import fnmatch
from collections.abc import Iterator
from functools import partial
from typing import Literal
from urllib.parse import urlsplit

from msgspec.structs import replace

from coopnode.common.config import NodeConfig
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.node.p2p.address_policy import AddressKind, AddressPolicy, classify_ip, parse_ip
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.vault import encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow, JobStatus
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.orders.integration_events import ORDER_EVENT_TYPES, OTHER_ORDER_EVENT_TYPE
from coopnode.shop.webhooks import rpc_schemas as schemas
from coopnode.shop.webhooks.names import parse_name
from coopnode.shop.webhooks.tables.webhooks import (
    NOTIFICATION_EVENT,
    WEBHOOK_JOB,
    WebhookEndpointRow,
    WebhookEvent,
    WebhookTable,
    decode_event,
)

EVENT_TYPES = (*ORDER_EVENT_TYPES.values(), OTHER_ORDER_EVENT_TYPE, NOTIFICATION_EVENT)
TEST_EVENT = "test"
"""Sent on request, whatever the endpoint's filter."""
SECRET_LABEL = "webhook secret"  # noqa: S105
ROTATION_OVERLAP_MS = DAY_MS
MAX_ENDPOINTS = 20
MAX_URL_CHARS = 2_000
MAX_LOG_ROWS = 1_000
_LOCAL_KINDS = frozenset({AddressKind.LOOPBACK, AddressKind.PRIVATE, AddressKind.UNIQUE_LOCAL, AddressKind.CARRIER_NAT})
"""Where a till or ERP can be. VPNs such as Tailscale use the carrier-grade NAT range."""


def get_address_policy(config: NodeConfig, url: str) -> AddressPolicy:
    """Return the addresses that a webhook URL may resolve to.

    Orders cross the internet only over HTTPS. The local network of a hosted seller is the host's, so it is closed.
    """
    public = {AddressKind.PUBLIC} if urlsplit(url).scheme == "https" else set()
    return AddressPolicy(frozenset(public if config.hosting_url else public | _LOCAL_KINDS), strict=False)


def list_webhooks(tx: Transaction, _: NodeContext, __: schemas.ListWebhooks) -> schemas.WebhookEndpointList:
    """Return all endpoints."""
    endpoints = [
        schemas.WebhookEndpointView(
            row.name,
            row.url,
            row.events.split(),
            bool(row.is_paused),
            *tx.table(WebhookTable).count_undelivered(row.name),
        )
        for row in tx.table(WebhookTable).list_endpoints()
    ]
    return schemas.WebhookEndpointList(endpoints, list(EVENT_TYPES))


def add_webhook(tx: Transaction, context: NodeContext, request: schemas.AddWebhook) -> schemas.IssuedSecret:
    """Add an endpoint and return its signing secret."""
    name = parse_name(request.name)
    if tx.table(WebhookTable).get_endpoint(name) is not None:
        raise InvalidInputError("The name '{name}' is in use. Choose another.", name=name).for_field("name")
    if len(tx.table(WebhookTable).list_endpoints()) >= MAX_ENDPOINTS:
        raise NodeError("You can have at most {limit} webhooks. Remove one first.", limit=MAX_ENDPOINTS)
    url = _parse_url(context.config, request.url)
    events = _parse_events(request.events)
    secret, encrypted = _generate_secret(context)
    tx.table(WebhookTable).save_endpoint(WebhookEndpointRow(name, url, events, 0, encrypted))
    return schemas.IssuedSecret(name, secret)


def set_webhook(tx: Transaction, context: NodeContext, request: schemas.SetWebhook) -> schemas.WebhookEndpointList:
    """Change an endpoint's URL or filter, or pause or resume it."""
    row = _require_endpoint(tx, request.name)
    url = row.url if request.url is None else _parse_url(context.config, request.url)
    events = row.events if request.events is None else _parse_events(request.events)
    is_paused = row.is_paused if request.is_paused is None else int(request.is_paused)
    tx.table(WebhookTable).save_endpoint(replace(row, url=url, events=events, is_paused=is_paused))
    tx.jobs.end_backoff(kind=WEBHOOK_JOB, destination=row.name)
    return list_webhooks(tx, context, schemas.ListWebhooks())


def remove_webhook(
    tx: Transaction, context: NodeContext, request: schemas.RemoveWebhook
) -> schemas.WebhookEndpointList:
    """Delete an endpoint."""
    tx.table(WebhookTable).delete_endpoint(_require_endpoint(tx, request.name).name)
    return list_webhooks(tx, context, schemas.ListWebhooks())


def rotate_secret(tx: Transaction, context: NodeContext, request: schemas.RotateWebhookSecret) -> schemas.IssuedSecret:
    """Replace an endpoint's signing secret and return the new one."""
    row = _require_endpoint(tx, request.name)
    secret, encrypted = _generate_secret(context)
    until_ms = context.env.now_ms() + ROTATION_OVERLAP_MS
    tx.table(WebhookTable).save_endpoint(
        replace(row, secret=encrypted, previous_secret=row.secret, previous_until_ms=until_ms)
    )
    return schemas.IssuedSecret(row.name, secret)


def send_test(tx: Transaction, context: NodeContext, request: schemas.SendTestWebhook) -> schemas.QueuedDeliveries:
    """Queue a test event."""
    event = WebhookEvent(f"msg_{context.env.random_bytes(16).hex()}", TEST_EVENT, context.env.now_ms())
    tx.table(WebhookTable).enqueue(_require_active_endpoint(tx, request.name).name, event)
    return schemas.QueuedDeliveries(1)


def redeliver(tx: Transaction, _: NodeContext, request: schemas.RedeliverWebhooks) -> schemas.QueuedDeliveries:
    """Queue logged events again."""
    count = tx.table(WebhookTable).requeue(_require_active_endpoint(tx, request.name).name, request.event_id)
    if request.event_id and not count:
        raise NotFoundError("The delivery log has no event '{id}'.", id=truncate_input(request.event_id))
    return schemas.QueuedDeliveries(count)


def list_deliveries(
    tx: Transaction, _: NodeContext, request: schemas.ListWebhookDeliveries
) -> schemas.WebhookDeliveryList:
    """Return the latest deliveries."""
    if request.name:
        _require_endpoint(tx, request.name)
    limit = max(0, min(request.limit, MAX_LOG_ROWS))
    filters = {"destination": request.name, "status": JobStatus.FAILED if request.only_failed else ""}
    rows = tx.jobs.list_latest(limit, kind=WEBHOOK_JOB, **{name: value for name, value in filters.items() if value})
    return schemas.WebhookDeliveryList([_build_delivery_view(row) for row in rows])


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the endpoints, which a recovery pauses; see `node.state.destinations`."""
    for row in tx.table(WebhookTable).list_endpoints():
        label = Message("Webhook '{name}'", name=row.name)
        yield Destination(_get_key(row), label, row.url, partial(_delete_endpoint, row.name))


def is_unconfirmed(tx: Transaction, name: str) -> bool:
    """Return whether the endpoint of this name awaits confirmation."""
    row = tx.table(WebhookTable).get_endpoint(name)
    return row is not None and destinations.is_paused(tx, _get_key(row))


def _get_key(row: WebhookEndpointRow) -> DestinationKey:
    return DestinationKey(f"webhook {row.name}", row.url)


def _delete_endpoint(name: str, tx: Transaction, _context: NodeContext) -> None:
    tx.table(WebhookTable).delete_endpoint(name)


def _build_delivery_view(job: JobRow) -> schemas.WebhookDeliveryView:
    event = decode_event(job)
    is_pending = job.status is JobStatus.PENDING
    status: Literal["pending", "delivered", "failed"]
    if is_pending:
        status = "pending"
    elif job.cause:
        status = "failed"
    else:
        status = "delivered"
    return schemas.WebhookDeliveryView(
        endpoint=job.destination,
        id=event.event_id,
        type=event.event_type,
        order=(event.thread_id or b"").hex(),
        status=status,
        created_at_ms=event.created_at_ms,
        attempts=job.attempts,
        last_attempt_ms=job.last_attempt_ms,
        next_attempt_ms=job.due_ms if is_pending and job.due_ms else None,
        response_status=job.response_status,
        error=str(job.cause or ""),
    )


def _require_endpoint(tx: Transaction, name: str) -> WebhookEndpointRow:
    row = tx.table(WebhookTable).get_endpoint(name)
    if row is None:
        raise NotFoundError("There is no webhook named '{name}'.", name=truncate_input(name))
    return row


def _require_active_endpoint(tx: Transaction, name: str) -> WebhookEndpointRow:
    row = _require_endpoint(tx, name)
    if row.is_paused:
        raise NodeError("The webhook '{name}' is paused. Resume it first.", name=name)
    return row


def _generate_secret(context: NodeContext) -> tuple[str, bytes]:
    """Return a new secret in the notation of Standard Webhooks, and encrypted for storage."""
    key = context.env.random_bytes(32)
    encrypted = encrypt_secret(context.keys, key, SECRET_LABEL, context.env.random_bytes)
    return f"whsec_{base64.b64encode(key).decode()}", encrypted


def _parse_url(config: NodeConfig, text: str) -> str:
    """Validate an endpoint's URL. A host name is checked against the address policy at each delivery instead."""
    url = text.strip()
    try:
        parts = urlsplit(url)
        is_valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and "@" not in parts.netloc
    except ValueError:
        is_valid = False
    if not is_valid or len(url) > MAX_URL_CHARS or not url.isprintable() or " " in url:
        raise InvalidInputError(
            "Enter a URL such as https://erp.example/hook, without a user name or password."
        ).for_field("url")
    kinds = get_address_policy(config, url).kinds
    address = parse_ip(parts.hostname or "")
    if not kinds or (address is not None and classify_ip(address) not in kinds):
        raise InvalidInputError(
            "Webhooks cannot be sent to this address. Use https:// with a public address or, if you run your own "
            "node, an address on your local network."
        ).for_field("url")
    return url


def _parse_events(patterns: list[str]) -> str:
    if not patterns:
        raise InvalidInputError("Choose at least one event.").for_field("events")
    for pattern in patterns:
        if pattern.split() != [pattern] or not fnmatch.filter(EVENT_TYPES, pattern):
            raise InvalidInputError(
                "'{name}' is unknown. Choose from: {choices}.",
                name=truncate_input(pattern),
                choices=", ".join(("order.*", *EVENT_TYPES)),
            ).for_field("events")
    return " ".join(dict.fromkeys(patterns))


OPERATIONS = (
    query(schemas.ListWebhooks, list_webhooks),
    mutation(schemas.AddWebhook, add_webhook),
    mutation(schemas.SetWebhook, set_webhook),
    mutation(schemas.RemoveWebhook, remove_webhook),
    mutation(schemas.RotateWebhookSecret, rotate_secret),
    mutation(schemas.SendTestWebhook, send_test),
    mutation(schemas.RedeliverWebhooks, redeliver),
    query(schemas.ListWebhookDeliveries, list_deliveries),
)
