"""The `coopnode webhook` commands."""

from __future__ import annotations

import click

from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.shop.webhooks import rpc_schemas

_EVENT_HELP = "Repeatable. An event type such as order.placed or notification, or 'order.*'."


@click.group("webhook")
@with_examples("coopnode webhook add erp https://erp.example/hook", "coopnode webhook log --failed")
def webhook() -> None:
    """Send orders and notifications to other systems."""


@add_command(webhook, "add", "erp https://erp.example/hook", "chat https://chat.example/hooks/1 --event notification")
@click.argument("name")
@click.argument("url")
@click.option("--event", "events", multiple=True, default=("order.*",), show_default=True, help=_EVENT_HELP)
def add_webhook(state: CliContext, name: str, url: str, events: tuple[str, ...]) -> None:
    """Add an endpoint and print its signing secret. It is shown only once."""
    _print_secret(state.execute(rpc_schemas.AddWebhook(name, url, list(events))))


def _print_log(log: rpc_schemas.WebhookDeliveryList) -> None:
    columns = ("Time", "Webhook", "Event", "ID", "Status", ">Attempts", "Result")
    output.print_table(columns, map(_format_delivery, log.deliveries), empty="No deliveries.")


def _format_delivery(view: rpc_schemas.WebhookDeliveryView) -> tuple[object, ...]:
    result = view.error or str(view.response_status or "")
    if view.next_attempt_ms:
        result += f" Next attempt: {output.format_time(view.next_attempt_ms)}"
    return output.format_time(view.created_at_ms), view.endpoint, view.type, view.id, view.status, view.attempts, result


def _print_endpoints(listed: rpc_schemas.WebhookEndpointList) -> None:
    rows = [
        (
            *(row.name, row.url, " ".join(row.events), "paused" if row.is_paused else "active"),
            *(row.pending_count, row.failed_count),
        )
        for row in listed.endpoints
    ]
    output.print_table(
        ("Name", "URL", "Events", "Status", ">Pending", ">Failed"),
        rows,
        empty="No webhooks. Add one with `coopnode webhook add NAME URL`.",
    )


def _print_secret(issued: rpc_schemas.IssuedSecret) -> None:
    output.exit_if_json(issued)
    output.print_note("Copy this signing secret now. It will not be shown again.")
    output.print_line(issued.secret)


def _print_queued(queued: rpc_schemas.QueuedDeliveries) -> None:
    count = output.pluralize(queued.count, "event")
    output.print_line(f"Queued {count} for the running node to send. See the result with `coopnode webhook log`.")


add_operation(webhook, rpc_schemas.ListWebhooks, _print_endpoints)
add_operation(webhook, rpc_schemas.SetWebhook, _print_endpoints, "erp --pause", "erp --event order.placed")
add_operation(webhook, rpc_schemas.RemoveWebhook, _print_endpoints, "erp")
add_operation(webhook, rpc_schemas.RotateWebhookSecret, _print_secret, "erp")
add_operation(webhook, rpc_schemas.SendTestWebhook, _print_queued, "erp")
add_operation(webhook, rpc_schemas.RedeliverWebhooks, _print_queued, "erp")
add_operation(webhook, rpc_schemas.ListWebhookDeliveries, _print_log, "erp")
