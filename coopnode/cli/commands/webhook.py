"""The `coopnode webhook` commands."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.integrations.rpc_schemas import (
    AddWebhook,
    IssuedSecret,
    ListWebhookDeliveries,
    ListWebhooks,
    QueuedDeliveries,
    RedeliverWebhooks,
    RemoveWebhook,
    RotateWebhookSecret,
    SendTestWebhook,
    SetWebhook,
    WebhookDeliveryView,
    WebhookEndpointList,
)

_EVENT_HELP = "Repeatable. An event type such as order.placed or notification, or 'order.*'."


@click.group("webhook")
@with_examples("coopnode webhook add erp https://erp.example/hook", "coopnode webhook log --failed")
def webhook() -> None:
    """Send orders and notifications to other systems."""


@webhook.command("add")
@click.argument("name")
@click.argument("url")
@click.option("--event", "events", multiple=True, default=("order.*",), show_default=True, help=_EVENT_HELP)
@json_option
@with_examples(
    "coopnode webhook add erp https://erp.example/hook",
    "coopnode webhook add chat https://chat.example/hooks/1 --event notification",
)
@pass_state
def add_webhook(state: CliContext, name: str, url: str, events: tuple[str, ...], *, as_json: bool) -> None:
    """Add an endpoint and print its signing secret. It is shown only once."""
    _print_secret(state.execute(AddWebhook(name, url, list(events))), as_json=as_json)


@webhook.command("list")
@json_option
@with_examples("coopnode webhook list")
@pass_state
def list_webhooks(state: CliContext, *, as_json: bool) -> None:
    """List the endpoints."""
    _print_endpoints(state.execute(ListWebhooks()), as_json=as_json)


@webhook.command("set")
@click.argument("name")
@click.option("--url", help="The new URL.")
@click.option("--event", "events", multiple=True, help=f"{_EVENT_HELP} Replaces the current ones.")
@click.option("--pause/--resume", "is_paused", default=None, help="While paused, events are queued.")
@json_option
@with_examples("coopnode webhook set erp --pause", "coopnode webhook set erp --event order.placed")
@pass_state
def set_webhook(
    state: CliContext, name: str, url: str | None, events: tuple[str, ...], *, is_paused: bool | None, as_json: bool
) -> None:
    """Change, pause or resume an endpoint."""
    _print_endpoints(state.execute(SetWebhook(name, url, list(events) or None, is_paused)), as_json=as_json)


@webhook.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode webhook remove erp")
@pass_state
def remove_webhook(state: CliContext, name: str, *, as_json: bool) -> None:
    """Delete an endpoint with its queued and logged deliveries."""
    _print_endpoints(state.execute(RemoveWebhook(name)), as_json=as_json)


@webhook.command("rotate")
@click.argument("name")
@json_option
@with_examples("coopnode webhook rotate erp")
@pass_state
def rotate_secret(state: CliContext, name: str, *, as_json: bool) -> None:
    """Replace an endpoint's signing secret. For 24 hours, deliveries are signed with both."""
    _print_secret(state.execute(RotateWebhookSecret(name)), as_json=as_json)


@webhook.command("test")
@click.argument("name")
@json_option
@with_examples("coopnode webhook test erp")
@pass_state
def send_test(state: CliContext, name: str, *, as_json: bool) -> None:
    """Send a test event."""
    _print_queued(state.execute(SendTestWebhook(name)), as_json=as_json)


@webhook.command("redeliver")
@click.argument("name")
@click.argument("event_id", default="")
@json_option
@with_examples("coopnode webhook redeliver erp")
@pass_state
def redeliver(state: CliContext, name: str, event_id: str, *, as_json: bool) -> None:
    """Send a logged event again or, without EVENT_ID, all that have failed."""
    _print_queued(state.execute(RedeliverWebhooks(name, event_id)), as_json=as_json)


@webhook.command("log")
@click.argument("name", default="")
@click.option("--failed", "only_failed", is_flag=True, help="Only deliveries that have been given up.")
@click.option("--limit", type=click.IntRange(1, 1_000), default=50, show_default=True, help="Maximum number of rows.")
@json_option
@with_examples("coopnode webhook log erp")
@pass_state
def show_log(state: CliContext, name: str, limit: int, *, only_failed: bool, as_json: bool) -> None:
    """Show the deliveries of the last 30 days, newest first."""
    log = state.execute(ListWebhookDeliveries(name, only_failed, limit))
    if as_json:
        output.print_json(log)
    elif log.deliveries:
        columns = ("Time", "Webhook", "Event", "ID", "Status", ">Attempts", "Result")
        output.print_table(columns, map(_format_delivery, log.deliveries))
    else:
        output.print_line("No deliveries.")


def _format_delivery(view: WebhookDeliveryView) -> tuple[object, ...]:
    result = view.error or str(view.response_status or "")
    if view.next_attempt_ms:
        result += f" Next attempt: {output.format_time(view.next_attempt_ms)}"
    return output.format_time(view.created_at_ms), view.endpoint, view.type, view.id, view.status, view.attempts, result


def _print_endpoints(listed: WebhookEndpointList, *, as_json: bool) -> None:
    if as_json:
        output.print_json(listed)
    elif listed.endpoints:
        rows = [
            (
                *(row.name, row.url, " ".join(row.events), "paused" if row.is_paused else "active"),
                *(row.pending_count, row.failed_count),
            )
            for row in listed.endpoints
        ]
        output.print_table(("Name", "URL", "Events", "Status", ">Pending", ">Failed"), rows)
    else:
        output.print_line("No webhooks. Add one with `coopnode webhook add NAME URL`.")


def _print_secret(issued: IssuedSecret, *, as_json: bool) -> None:
    if as_json:
        output.print_json(issued)
    else:
        output.print_note("Copy this signing secret now. It will not be shown again.")
        output.print_line(issued.secret)


def _print_queued(queued: QueuedDeliveries, *, as_json: bool) -> None:
    if as_json:
        output.print_json(queued)
    else:
        count = output.pluralize(queued.count, "event")
        output.print_line(f"Queued {count} for the running node to send. See the result with `coopnode webhook log`.")
