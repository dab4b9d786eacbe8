"""The `coopnode search` command."""

from __future__ import annotations

import click

from coopnode.common.money import format_minor
from coopnode.node.catalog.rpc_schemas import SearchListings
from coopnode.node.catalog.schemas import CoverageSchema, ListingSchema, ListingSearchResponse
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, define_command


@define_command("search", "coopnode search rye bread", "coopnode search --limit 5 4006381333931")
@click.argument("terms", nargs=-1)
@click.option(
    "--limit", default=20, show_default=True, type=click.IntRange(1, 1_000), help="Maximum number of results."
)
@click.option(
    "--offset", default=0, show_default=True, type=click.IntRange(0, 10_000), help="Number of results to skip."
)
def search(state: CliContext, terms: tuple[str, ...], limit: int, offset: int) -> None:
    """Search all members' catalogs.

    Omit TERMS to list all products.
    """
    page = state.execute(SearchListings(" ".join(terms), limit, offset))
    output.exit_if_json(page)
    if page.listings:
        print_listings(page.listings)
    output.print_line(
        f"{output.pluralize(page.total, 'listing')} found{_format_range(page)}.{_format_coverage(page.coverage)}"
    )
    if page.coverage.cut_off_since_ms is not None:
        output.print_note(
            f"This node has been cut off since {output.format_time(page.coverage.cut_off_since_ms)}, so other "
            "sellers' prices and stock may be out of date."
        )
    if page.note:
        output.print_note(page.note)


def print_listings(listings: tuple[ListingSchema, ...]) -> None:
    """Print a table of search results."""
    output.print_table(("title", ">price", ">stock", "updated", "seller", "sku"), map(_format_row, listings))


def _format_row(listing: ListingSchema) -> tuple[str, ...]:
    stock = listing.stock[0] if listing.stock else None
    quantity = "" if stock is None else output.format_stock(stock.quantity, is_available=stock.available)
    age = output.format_age(listing.age_s if stock is None else stock.age_s)
    price = "" if listing.price is None else listing.price.text
    if listing.price and listing.deposit_minor:
        price += f" + {format_minor(listing.deposit_minor, listing.price.currency)} deposit"
    return listing.title, price, quantity, age, listing.member_name, listing.sku


def _format_range(page: ListingSearchResponse) -> str:
    count = len(page.listings)
    return f", showing {page.offset + 1} to {page.offset + count}" if 0 < count < page.total else ""


def _format_coverage(coverage: CoverageSchema) -> str:
    if coverage.complete >= coverage.members or coverage.replica != "full":
        return ""
    return f" Only {coverage.complete} of {coverage.members} members' catalogs are fully synced."
