"""Requests and results of the RPC operations on webhooks."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Argument, Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class IssuedSecret(Struct):
    """A new token or signing secret. No operation returns it again."""

    name: str
    secret: str


class WebhookEndpointView(Struct):
    """A URL that events are posted to."""

    name: str
    url: str
    events: list[str]
    is_paused: bool
    pending_count: int
    failed_count: int


class WebhookEndpointList(Struct):
    """All webhook endpoints, and the event types that they can subscribe to."""

    endpoints: list[WebhookEndpointView]
    event_types: list[str]


class WebhookDeliveryView(Struct):
    """An entry of the delivery log."""

    endpoint: str
    id: str
    type: str
    order: str
    """The order's ID; empty for other events."""
    status: Literal["pending", "delivered", "failed"]
    created_at_ms: int
    attempts: int
    last_attempt_ms: int | None
    next_attempt_ms: int | None
    response_status: int | None
    error: str
    """Why the last attempt failed, in English."""


class WebhookDeliveryList(Struct):
    """The latest deliveries, newest first."""

    deliveries: list[WebhookDeliveryView]


class QueuedDeliveries(Struct):
    """How many deliveries were queued."""

    count: int


class ListWebhooks(RpcRequest[WebhookEndpointList], tag="webhook.list"):
    """List the endpoints."""

    permission = Permission.SECURITY_WRITE


class AddWebhook(RpcRequest[IssuedSecret], tag="webhook.add"):
    """Add an endpoint, which receives the events from now on."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Added a webhook")
    name: Annotated[str, Input("Name", max_length=60)]
    url: Annotated[str, Input("URL", "url")]
    events: list[str]
    """Event types, or patterns such as `order.*`."""


class SetWebhook(RpcRequest[WebhookEndpointList], tag="webhook.set"):
    """Change, pause or resume an endpoint."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Changed a webhook")
    # None leaves a field unchanged.
    name: str
    url: Annotated[str | None, Option("The new URL.")] = None
    events: Annotated[
        list[str] | None,
        Option(
            "Repeatable. An event type such as order.placed or notification, or 'order.*'. Replaces the current ones.",
            "--event",
        ),
    ] = None
    is_paused: Annotated[bool | None, Option("While paused, events are queued.", "--pause/--resume")] = None
    """The events of a paused endpoint are queued until it is resumed."""


class RemoveWebhook(RpcRequest[WebhookEndpointList], tag="webhook.remove"):
    """Delete an endpoint with its queued and logged deliveries."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Removed a webhook")
    name: str


class RotateWebhookSecret(RpcRequest[IssuedSecret], tag="webhook.rotate"):
    """Replace an endpoint's signing secret. For 24 hours, deliveries are signed with both."""

    permission = Permission.SECURITY_WRITE
    sensitive_action = Message("Changed a webhook")
    name: str


class SendTestWebhook(RpcRequest[QueuedDeliveries], tag="webhook.test"):
    """Send a test event."""

    permission = Permission.SECURITY_WRITE
    name: str


class RedeliverWebhooks(RpcRequest[QueuedDeliveries], tag="webhook.redeliver"):
    """Send a logged event again or, without EVENT_ID, all that have failed."""

    permission = Permission.SECURITY_WRITE
    name: str
    event_id: Annotated[str, Argument()] = ""
    """Empty for all events whose delivery has failed."""


class ListWebhookDeliveries(RpcRequest[WebhookDeliveryList], tag="webhook.log"):
    """Show the deliveries of the last 30 days, newest first."""

    permission = Permission.SECURITY_WRITE
    name: Annotated[str, Argument()] = ""
    """Empty for all endpoints."""
    only_failed: Annotated[bool, Option("Only deliveries that have been given up.", "--failed")] = False
    limit: Annotated[int, Option("Maximum number of rows.", limits=(1, 1_000), show_default=True)] = 50
