"""The `coopnode feed` commands: inventory feeds from external systems."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import click

from coopnode.common.errors import NodeError
from coopnode.modules.feeds import rpc_schemas
from coopnode.modules.feeds.run_log import FeedRunResult, FeedRunStatus
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import CURRENCY
from coopnode.shop.imports.cli import print_differences

CREDENTIALS_ENV_VAR = "COOPNODE_FEED_CREDENTIALS"
_SHOP_KINDS = ("woocommerce", "shopify", "odoo")
_RUN_STATUS_LABELS = {
    FeedRunStatus.PUBLISHED: "published",
    FeedRunStatus.UNCHANGED: "no changes",
    FeedRunStatus.NEEDS_CONFIRMATION: "needs confirmation",
    FeedRunStatus.FAILED: "failed",
    FeedRunStatus.DRY_RUN: "dry run",
}
_SALE_STATUS_LABELS = {"reported": "delivered", "pending": "pending", "abandoned": "not delivered"}


@click.group()
@with_examples("coopnode feed add till /srv/till/stock.csv", "coopnode feed list", "coopnode feed log till")
def feed() -> None:
    """Sync your products from a file, URL or web shop."""


@add_command(feed, "add", "till /srv/till/stock.csv --missing sold-out", "shop https://shop.example --kind woocommerce")
@click.argument("name")
@click.argument("source")
@click.option(
    "--kind", default="", help="file, directory, url, woocommerce, shopify or odoo. Default: inferred from the source."
)
@click.option(
    "--interval", "interval_s", type=int, help="Polling interval in seconds. Default: 5 for files, otherwise 900."
)
@click.option(
    "--missing",
    "missing_policy",
    default="remove",
    show_default=True,
    help="How to handle products missing from the source: remove, sold-out or keep.",
)
@click.option(
    "--sales",
    "sales_policy",
    default="auto",
    show_default=True,
    help="Whether a file's quantities allow for sales made here: auto (maybe), subtract (never) or included (always).",
)
@click.option("--format", "format_name", default="auto", show_default=True, help="File format, as in `stock import`.")
@click.option(
    "--currency", default="", type=CURRENCY, help="Currency for prices without one. Default: the configured currency."
)
@click.option("--database", default="", help="Database name, if the Odoo server has several.")
@click.option(
    "--credentials", "prompt_credentials", is_flag=True, help="Prompt for credentials. Always on for web shops."
)
@click.option("--replace", is_flag=True, help="Replace an existing feed.")
def add_feed(state: CliContext, name: str, source: str, *, kind: str, prompt_credentials: bool, **fields: Any) -> None:
    """Add the feed NAME, which reads from SOURCE.

    SOURCE is a file, directory, URL or web shop. Credentials are prompted for or read from COOPNODE_FEED_CREDENTIALS,
    and are stored encrypted.
    """
    if not source.startswith(("http://", "https://")):
        source = str(Path(source).absolute())
    secret = _read_credentials(prompt=prompt_credentials or kind in _SHOP_KINDS)
    result = state.execute(rpc_schemas.AddFeed(name, source, kind=kind, secret=secret, **fields))
    output.exit_if_json(result)
    output.print_line(f"Added feed {name} for {result.source}. Preview it with `coopnode feed run {name} --dry-run`.")


def _read_credentials(*, prompt: bool) -> str:
    credentials = os.environ.get(CREDENTIALS_ENV_VAR, "")
    if credentials or not prompt:
        return credentials
    if not (sys.stdin and sys.stdin.isatty()):
        raise NodeError(
            "This feed needs credentials. Run the command in a terminal, or set {variable}.",
            variable=CREDENTIALS_ENV_VAR,
        )
    return str(click.prompt("Credentials (key:secret, or a token)", hide_input=True, err=True))


@add_command(feed, "show", "till")
@click.argument("name")
def show_feed(state: CliContext, name: str) -> None:
    """Show a feed's settings and status, without credentials."""
    result = state.execute(rpc_schemas.GetFeedLog(name, limit=1))
    output.exit_if_json(result)
    output.print_line(f"{name}: {result.kind}, {result.source}")
    output.print_line(f"Polled every {result.interval_s} s; missing products: {result.missing_policy}")
    output.print_line(f"Sales made here: {result.get_sales_policy()}")
    output.print_line(f"Credentials: {'encrypted' if result.has_credentials else 'none'}")
    output.print_line(
        f"Imported: {output.pluralize(result.listing_count, 'product')}; status: {_format_status(result)}"
    )


@add_command(feed, "run", "till --dry-run", "till")
@click.argument("name")
@click.option("--dry-run", is_flag=True, help="Show what would change for each product, without changing it.")
def run_feed(state: CliContext, name: str, *, dry_run: bool) -> None:
    """Run a feed now and publish the changes."""
    with output.show_progress("reading", None):
        result = state.execute(rpc_schemas.RunFeed(name, dry_run=dry_run))
    _print_run(name, result)


@add_command(feed, "accept", "till")
@click.argument("name")
def accept_feed_changes(state: CliContext, name: str) -> None:
    """Confirm the changes that stopped a feed, and resume it."""
    with output.show_progress("reading", None):
        result = state.execute(rpc_schemas.AcceptFeedChanges(name))
    _print_run(name, result)


@add_command(feed, "pause", "till", "till --resume")
@click.argument("name")
@click.option("--resume", is_flag=True, help="Resume the feed.")
def pause_feed(state: CliContext, name: str, *, resume: bool) -> None:
    """Pause a feed. `feed run` still works."""
    result = state.execute(rpc_schemas.PauseFeed(name, paused=not resume))
    output.exit_if_json(result)
    output.print_line(f"{'Resumed' if resume else 'Paused'} the feed {name}.")


def _print_removed_feed(result: rpc_schemas.FeedView) -> None:
    output.print_line(
        f"Removed feed {result.name}. Its {output.pluralize(result.listing_count, 'product')} remain in your inventory."
    )


def _print_log(result: rpc_schemas.FeedLog) -> None:
    rows = [
        (
            output.format_time(run.started_at_ms),
            _format_run_scope(run),
            _RUN_STATUS_LABELS[run.status],
            run.new,
            run.changed,
            run.removed + run.paused,
            run.invalid,
        )
        for run in result.runs
    ]
    if rows:
        output.print_table(("time", "read", "result", ">new", ">changed", ">removed", ">invalid rows"), rows)
        _print_problems(result.name, result.runs[0])
    sale_rows = [
        (
            output.format_time(sale.sold_at_ms),
            sale.sku,
            f"{sale.quantity_change:+}",
            _SALE_STATUS_LABELS[sale.status],
            sale.remaining_stock,
            sale.error_message,
        )
        for sale in result.sales
    ]
    if sale_rows:
        output.print_table(("sold", "sku", ">quantity", "shop status", ">left", "note"), sale_rows)
    output.print_line(f"{output.pluralize(len(rows), 'run')}.")


@add_command(feed, "report-sale", "shop RYE-1KG 2", "shop RYE-1KG 2 --reference receipt-4711")
@click.argument("name")
@click.argument("sku")
@click.argument("quantity", type=click.IntRange(1, 1_000_000))
@click.option("--location", default="", help="Stock location. Default: the main location.")
@click.option(
    "--reference", default="", help="Unique reference, such as a receipt number, so that the sale counts only once."
)
def report_sale(state: CliContext, name: str, sku: str, quantity: int, *, location: str, reference: str) -> None:
    """Deduct QUANTITY of SKU, sold elsewhere, from your web shop.

    If the shop is unreachable, the node retries later.
    """
    sale = state.execute(rpc_schemas.ReportFeedSale(name, sku, quantity, location, reference))
    output.exit_if_json(sale)
    if sale.status == "abandoned":
        raise NodeError("{reason}", reason=sale.error_message)
    if sale.status == "pending":
        output.print_line(f"{name} has not been updated yet. The node keeps retrying; see `coopnode feed log {name}`.")
    elif sale.remaining_stock is None:
        output.print_line(f"{name} does not track stock for {sku}; nothing was changed.")
    else:
        output.print_line(f"{sku}: {sale.remaining_stock} left.")
    if sale.error_message:
        output.print_note(str(sale.error_message))


def _print_feeds(result: rpc_schemas.FeedList) -> None:
    rows = [(view.name, view.kind, f"{view.listing_count:,}", _format_status(view)) for view in result.feeds]
    if rows:
        output.print_table(("feed", "kind", ">products", "status"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'feed')}.")


def _print_webhook(result: rpc_schemas.FeedWebhook) -> None:
    output.print_line(f"URL: {result.url}")
    if result.secret is not None:
        output.print_line(f"Secret: {result.secret}")
    output.print_note("Anyone with this URL can trigger a run of the feed, but nothing else.")


def _print_run(name: str, run: FeedRunResult) -> None:
    if output.wants_json():
        output.print_json(run)
    else:
        print_differences(run.differences)
        output.print_line(
            f"{_RUN_STATUS_LABELS[run.status].capitalize()}: {run.new} new, {run.changed} changed, "
            f"{run.removed + run.paused} removed, of {output.pluralize(run.read, 'product')} read."
        )
        _print_problems(name, run)
    if run.status is FeedRunStatus.FAILED:
        raise NodeError("{reason}", reason=run.error_message)


def _print_problems(name: str, run: FeedRunResult) -> None:
    for message in run.bad_rows:
        output.print_note(str(message))
    if run.foreign_records:
        output.print_note(f"{output.pluralize(run.foreign_records, 'record')} skipped: owned by another feed.")
    if run.status is FeedRunStatus.NEEDS_CONFIRMATION:
        output.print_note(f"{run.error_message} Nothing was changed. To confirm, run: coopnode feed accept {name}")
    elif run.error_message and run.status is not FeedRunStatus.FAILED:
        output.print_note(str(run.error_message))


def _format_run_scope(run: FeedRunResult) -> str:
    if run.status is FeedRunStatus.FAILED:
        return ""
    return "changes" if run.is_incremental else "everything"


def _format_status(view: rpc_schemas.FeedView) -> str:
    if view.paused:
        return "paused"
    if view.needs_confirmation:
        return f"needs confirmation: {view.error_message}"
    if view.failures:
        return f"failing: {view.error_message}"
    if view.is_degraded:
        return f"degraded: {view.error_message} See `coopnode feed log {view.name}`."
    return "up to date" if view.last_run else "not run yet"


add_operation(feed, rpc_schemas.ListFeeds, _print_feeds)
add_operation(feed, rpc_schemas.GetFeedWebhook, _print_webhook, "shop")
add_operation(feed, rpc_schemas.GetFeedLog, _print_log, "till")
add_operation(feed, rpc_schemas.RemoveFeed, _print_removed_feed, "till")
