"""The `coopnode search` command."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.command()
@click.argument("words", nargs=-1)
@click.option(
    "--limit", default=20, show_default=True, type=click.IntRange(1, 1_000), help="Maximum number of results."
)
@click.option(
    "--offset", default=0, show_default=True, type=click.IntRange(0, 10_000), help="Number of results to skip."
)
@json_option
@with_examples("coopnode search rye bread", "coopnode search --limit 5 4006381333931")
@pass_state
def search(state: CliContext, words: tuple[str, ...], limit: int, offset: int, *, as_json: bool) -> None:
    """Search all members' catalogs.

    Omit WORDS to list all products.
    """
    response = state.call("search", text=" ".join(words), limit=limit, offset=offset)
    if as_json:
        output.print_json(response)
        return
    if response["listings"]:
        output.print_table(
            ("title", ">price", ">stock", "updated", "seller", "sku"),
            [format_listing_row(listing) for listing in response["listings"]],
        )
    output.print_line(
        f"{output.pluralize(response['total'], 'listing')} "
        f"found{_format_range(response)}.{_format_coverage(response['coverage'])}"
    )
    if response.get("note"):
        output.print_note(response["note"])


def format_listing_row(listing: dict[str, Any]) -> tuple[str, str, str, str, str, str]:
    """Return the table row for a listing."""
    stock = listing["stock"][0] if listing["stock"] else None
    age = output.format_age(listing["age_s"] if stock is None else stock["age_s"])
    price = "" if listing["price"] is None else listing["price"]["text"]
    return listing["title"], price, output.format_stock(stock), age, listing["member_name"], listing["sku"]


def _format_range(response: dict[str, Any]) -> str:
    last = response["offset"] + len(response["listings"])
    return f", showing {response['offset'] + 1} to {last}" if 0 < len(response["listings"]) < response["total"] else ""


def _format_coverage(coverage: dict[str, Any]) -> str:
    if coverage["complete"] >= coverage["members"] or coverage["replica"] != "full":
        return ""
    return f" Only {coverage['complete']} of {coverage['members']} members' catalogs are fully synced."
