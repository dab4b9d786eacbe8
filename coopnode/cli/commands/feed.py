"""The `coopnode feed` commands: inventory feeds from external systems."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.commands.inventory_import import print_differences
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import NodeError

CREDENTIALS_ENV_VAR = "COOPNODE_FEED_CREDENTIALS"
_SHOP_KINDS = ("woocommerce", "shopify", "odoo")
_OUTCOME_LABELS = {
    "done": "published",
    "same": "no changes",
    "asks": "needs confirmation",
    "failed": "failed",
    "tried": "dry run",
}


_SALE_STATUS_LABELS = {"reported": "delivered", "pending": "pending", "abandoned": "not delivered"}


@click.group()
@with_examples("coopnode feed add till /srv/till/stock.csv", "coopnode feed list", "coopnode feed log till")
def feed() -> None:
    """Sync your products from a file, URL or web shop."""


@feed.command("add")
@click.argument("name")
@click.argument("address")
@click.option(
    "--kind", default="", help="file, folder, url, woocommerce, shopify or odoo. Default: inferred from the address."
)
@click.option("--every", type=int, help="Polling interval in seconds. Default: 5 for files, otherwise 900.")
@click.option(
    "--missing",
    default="remove",
    show_default=True,
    help="How to handle products missing from the source: remove, sold-out or keep.",
)
@click.option("--format", "form", default="auto", show_default=True, help="File format, as in `stock import`.")
@click.option("--currency", default="", help="Currency for prices without one. Default: the configured currency.")
@click.option("--database", default="", help="Database name, if the Odoo server has several.")
@click.option("--credentials", "asks", is_flag=True, help="Prompt for credentials. Always on for web shops.")
@click.option("--replace", "replaces", is_flag=True, help="Replace an existing feed.")
@json_option
@with_examples(
    "coopnode feed add till /srv/till/stock.csv --missing sold-out",
    "coopnode feed add shop https://shop.example --kind woocommerce",
)
@pass_state
def add_feed(
    state: CliContext,
    /,
    name: str,
    address: str,
    *,
    every: int | None,
    asks: bool,
    as_json: bool,
    **fields: Any,
) -> None:
    """Add the feed NAME, which reads from ADDRESS.

    ADDRESS is a file, directory, URL or web shop. Credentials are prompted for or read from COOPNODE_FEED_CREDENTIALS,
    and are stored encrypted.
    """
    location = address if address.startswith(("http://", "https://")) else str(Path(address).absolute())
    secret = _read_credentials(prompt=asks or fields["kind"] in _SHOP_KINDS)
    response = state.call("feed.add", name=name, address=location, every_s=every, secret=secret, **fields)
    if as_json:
        output.print_json(response)
        return
    output.print_line(
        f"Added feed {name} for {response['address']}. Preview it with `coopnode feed run {name} --dry-run`."
    )


def _read_credentials(*, prompt: bool) -> str:
    credentials = os.environ.get(CREDENTIALS_ENV_VAR, "")
    if credentials or not prompt:
        return credentials
    if not (sys.stdin and sys.stdin.isatty()):
        raise NodeError(
            "This feed needs credentials. Run the command in a terminal, or set {credentials_env_var}.",
            credentials_env_var=CREDENTIALS_ENV_VAR,
        )
    return str(click.prompt("Credentials (key:secret, or a token)", hide_input=True, err=True))


@feed.command("list")
@json_option
@with_examples("coopnode feed list")
@pass_state
def list_feeds(state: CliContext, *, as_json: bool) -> None:
    """List your feeds and their status."""
    response = state.call("feed.list")
    if as_json:
        output.print_json(response)
        return
    rows = [
        (entry["name"], entry["kind"], f"{entry['articles']:,}", _format_status(entry)) for entry in response["feeds"]
    ]
    if rows:
        output.print_table(("feed", "kind", ">products", "status"), rows)
    output.print_line(f"{output.pluralize(len(rows), 'feed')}.")


@feed.command("show")
@click.argument("name")
@json_option
@with_examples("coopnode feed show till")
@pass_state
def show_feed(state: CliContext, name: str, *, as_json: bool) -> None:
    """Show a feed's settings and status, without credentials."""
    response = state.call("feed.log", name=name, limit=1)
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"{name}: {response['kind']}, {response['address']}")
    output.print_line(f"Polled every {response['every_s']} s; missing products: {response['missing']}")
    output.print_line(f"Credentials: {'encrypted' if response['has_credentials'] else 'none'}")
    output.print_line(
        f"Imported: {output.pluralize(response['articles'], 'product')}; status: {_format_status(response)}"
    )


@feed.command("run")
@click.argument("name")
@click.option("--dry-run", is_flag=True, help="Show what would change for each product, without changing it.")
@json_option
@with_examples("coopnode feed run till --dry-run", "coopnode feed run till")
@pass_state
def run_feed(state: CliContext, name: str, *, dry_run: bool, as_json: bool) -> None:
    """Run a feed now and publish the changes."""
    with output.show_progress("reading", None):
        response = state.call("feed.run", name=name, dry=dry_run)
    _print_run(name, response, as_json=as_json)


@feed.command("accept")
@click.argument("name")
@json_option
@with_examples("coopnode feed accept till")
@pass_state
def accept_feed_changes(state: CliContext, name: str, *, as_json: bool) -> None:
    """Confirm the changes that stopped a feed, and resume it."""
    with output.show_progress("reading", None):
        response = state.call("feed.accept", name=name)
    _print_run(name, response, as_json=as_json)


@feed.command("pause")
@click.argument("name")
@click.option("--resume", "end", is_flag=True, help="Resume the feed.")
@json_option
@with_examples("coopnode feed pause till", "coopnode feed pause till --resume")
@pass_state
def pause_feed(state: CliContext, name: str, *, end: bool, as_json: bool) -> None:
    """Pause a feed. `feed run` still works."""
    response = state.call("feed.pause", name=name, paused=not end)
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"{'Resumed' if end else 'Paused'} the feed {name}.")


@feed.command("remove")
@click.argument("name")
@json_option
@with_examples("coopnode feed remove till")
@pass_state
def remove_feed(state: CliContext, name: str, *, as_json: bool) -> None:
    """Remove a feed and its credentials, keeping its products."""
    response = state.call("feed.remove", name=name)
    if as_json:
        output.print_json(response)
        return
    output.print_line(
        f"Removed feed {name}. Its {output.pluralize(response['articles'], 'product')} remain in your inventory."
    )


@feed.command("log")
@click.argument("name")
@click.option("--limit", default=20, show_default=True, type=click.IntRange(1, 200), help="Number of runs to show.")
@json_option
@with_examples("coopnode feed log till")
@pass_state
def show_feed_log(state: CliContext, name: str, *, limit: int, as_json: bool) -> None:
    """Show recent runs, errors and sales reported to the shop."""
    response = state.call("feed.log", name=name, limit=limit)
    if as_json:
        output.print_json(response)
        return
    rows = [
        (
            *(output.format_time(entry["began_ms"]), _format_run_scope(entry)),
            *(_OUTCOME_LABELS[entry["outcome"]], entry["new"], entry["changed"], entry["gone"], entry["bad"]),
        )
        for entry in response["runs"]
    ]
    if rows:
        output.print_table(("time", "read", "result", ">new", ">changed", ">removed", ">invalid rows"), rows)
    for entry in response["runs"][:1]:
        _print_problems(name, entry)
    sale_rows = [
        (
            output.format_time(entry["updated_at_ms"]),
            entry["sku"],
            f"{entry['change']:+}",
            _SALE_STATUS_LABELS[entry["stands"]],
            entry["left"],
            entry["error_message"],
        )
        for entry in response["sales"]
    ]
    if sale_rows:
        output.print_table(("sold", "sku", ">quantity", "shop status", ">left", "note"), sale_rows)
    output.print_line(f"{output.pluralize(len(rows), 'run')}.")


@feed.command("webhook")
@click.argument("name")
@json_option
@with_examples("coopnode feed webhook shop")
@pass_state
def show_webhook(state: CliContext, name: str, *, as_json: bool) -> None:
    """Show the webhook URL that triggers an immediate run."""
    response = state.call("feed.push", name=name)
    if as_json:
        output.print_json(response)
        return
    output.print_line(f"URL: {response['address']}")
    if response["secret"] is not None:
        output.print_line(f"Secret: {response['secret']}")
    output.print_note("Anyone with this URL can trigger a run of the feed, but nothing else.")


@feed.command("sold")
@click.argument("name")
@click.argument("sku")
@click.argument("pieces", metavar="QUANTITY", type=click.IntRange(1, 1_000_000))
@click.option("--location", default="", help="Stock location. Default: the main location.")
@click.option(
    "--sale", default="", help="Unique reference, such as a receipt number, so that the sale counts only once."
)
@json_option
@with_examples("coopnode feed sold shop RYE-1KG 2", "coopnode feed sold shop RYE-1KG 2 --sale receipt-4711")
@pass_state
def report_sale(
    state: CliContext, name: str, sku: str, pieces: int, *, location: str, sale: str, as_json: bool
) -> None:
    """Deduct QUANTITY of SKU, sold elsewhere, from your web shop.

    If the shop is unreachable, the node retries later.
    """
    response = state.call("feed.sold", name=name, sku=sku, pieces=pieces, location=location, sale=sale)
    if as_json:
        output.print_json(response)
        return
    if response["stands"] == "abandoned":
        raise NodeError(response["error_message"])
    if response["stands"] == "pending":
        output.print_line(f"{name} has not been updated yet. The node keeps retrying; see `coopnode feed log {name}`.")
    elif response["left"] is None:
        output.print_line(f"{name} does not track stock for {sku}; nothing was changed.")
    else:
        output.print_line(f"{sku}: {response['left']} left.")
    if response["error_message"]:
        output.print_note(response["error_message"])


def _print_run(name: str, result: dict[str, Any], *, as_json: bool) -> None:
    if as_json:
        output.print_json(result)
    else:
        print_differences(result["differences"])
        output.print_line(
            f"{_OUTCOME_LABELS[result['outcome']].capitalize()}: {result['new']} new, {result['changed']} changed, "
            f"{result['gone']} removed, of {output.pluralize(result['read'], 'product')} read."
        )
        _print_problems(name, result)
    if result["outcome"] == "failed":
        raise NodeError(result["error_message"])


def _print_problems(name: str, result: dict[str, Any]) -> None:
    for text in result["bad_rows"]:
        output.print_note(text)
    if result["others"]:
        output.print_note(f"{output.pluralize(result['others'], 'record')} skipped: owned by another feed.")
    if result["outcome"] == "asks":
        output.print_note(
            f"{result['error_message']} Nothing was changed. To confirm, run: coopnode feed accept {name}"
        )
    elif result["error_message"] and result["outcome"] != "failed":
        output.print_note(result["error_message"])


def _format_run_scope(result: dict[str, Any]) -> str:
    if result["outcome"] == "failed":
        return ""
    return "changes" if result.get("is_part") else "everything"


def _format_status(entry: dict[str, Any]) -> str:
    if entry["paused"]:
        return "paused"
    if entry["asks"]:
        return f"needs confirmation: {entry['error_message']}"
    if entry["failures"]:
        return f"failing: {entry['error_message']}"
    return "up to date" if entry["last"] else "not run yet"
