"""The `coopnode price-list` commands: confidential contract prices."""

from __future__ import annotations

from pathlib import Path

import click

from coopnode.common.errors import InvalidInputError
from coopnode.modules.trade_accounts.price_lists import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import CURRENCY

PROBLEM_LABELS = {
    "unknown_sku": "not in your catalog",
    "no_price": "without a regular price",
    "other_currency": "priced in another currency",
    "above_regular": "with a contract price above the regular price",
}
customer_option = click.option(
    "--customer", "customers", multiple=True, help="Name or ID of a member or company that gets the list. Repeatable."
)


@click.group("price-list")
@with_examples("coopnode price-list import canteens.csv --name Canteens --net", "coopnode price-list list")
def price_list() -> None:
    """Manage confidential contract prices.

    A list applies to the customers that it names, and to every trade account that has it as its price list. The
    member who hosts a company's account can read that company's prices.
    """


@add_command(price_list, "import", "contract.xlsx --name 'Contract 2027' --customer 'Harbor Canteen' --net")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.option("--name", default="", help="Name of the list, which customers see. Default: the file's name.")
@customer_option
@click.option(
    "--gross/--net", "tax_included", default=None, help="Whether prices include tax. Default: like each product."
)
@click.option("--currency", default="", type=CURRENCY, help="Currency, unless the file names one.")
def import_price_list(
    state: CliContext, file: Path, *, name: str, customers: tuple[str, ...], tax_included: bool | None, currency: str
) -> None:
    """Create or replace a price list from a CSV file or spreadsheet.

    Columns: sku, price or discount_percent, and optionally min_quantity, valid_from, valid_until and part_number.
    Nothing changes if any row is invalid. An existing list keeps its customers, currency and tax basis by default.
    """
    from coopnode.modules.trade_accounts.price_lists import files
    from coopnode.shop.imports.code_tables import InvalidRowsError

    name = " ".join((name or file.stem).split())
    overview = state.execute(schemas.ListPriceLists())
    previous = next((row for row in overview.price_lists if row.name == name), None)
    try:
        parsed = files.read_price_list(file, currency.upper() or (previous or overview).currency)
    except InvalidRowsError as error:
        for row in error.rows:
            output.print_note(str(row))
        raise
    if (tax_included := parsed.resolve_tax_basis(tax_included)) is None and previous is not None:
        tax_included = previous.tax_included
    view = state.execute(
        schemas.ImportPriceList(name, parsed.lines, parsed.currency, tax_included, list(customers) or None)
    )
    if parsed.ignored_columns:
        output.print_note(f"Columns that were not used: {', '.join(parsed.ignored_columns)}.")
    _print_problems(state.execute(schemas.CheckPriceList(name)))
    _print_saved(view)


@add_command(price_list, "set", "Neighbors --customer 'Corner Bakery'")
@click.argument("name")
@customer_option
def set_customers(state: CliContext, name: str, *, customers: tuple[str, ...]) -> None:
    """Replace the customers of a list, or create an empty list."""
    _print_saved(state.execute(schemas.SetPriceListCustomers(name, list(customers))))


@add_command(price_list, "add", "Neighbors --sku '*' --percent 10")
@click.argument("name")
@click.option("--sku", default="", help="The product, or '*' for all products.")
@click.option("--price", default="", help="Fixed unit price.")
@click.option("--percent", "discount_percent", default="", help="Percentage off, instead of a price.")
@click.option("--min-quantity", default="", help="Minimum quantity.")
@click.option("--from", "valid_from", default="", help="First valid day, such as 2027-01-01.")
@click.option("--until", "valid_until", default="", help="Last valid day.")
@click.option("--part-number", default="", help="The customer's own number for the product.")
@click.option("--category", default="", help="All products in this category, instead of a SKU.")
@click.option("--tag", default="", help="All products with this tag, instead of a SKU.")
@click.option("--apply-to-tiers", "applies_to_tiers", is_flag=True, help="Also apply the percentage to price tiers.")
def add_line(state: CliContext, /, name: str, *, applies_to_tiers: bool, **cells: str) -> None:
    """Add a line to a price list, or replace one with the same conditions."""
    cells["sku"] = state.find_sku(cells["sku"])
    cells["applies_to_tiers"] = "yes" if applies_to_tiers else ""
    _print_saved(state.execute(schemas.AddPriceListLine(name, cells)))


@add_command(price_list, "check", "Canteens")
@click.argument("name")
def check_price_list(state: CliContext, name: str) -> None:
    """Find contract prices that have no effect on your current catalog."""
    check = state.execute(schemas.CheckPriceList(name))
    output.exit_if_json(check)
    if check.problems:
        _print_problems(check)
    else:
        output.print_line("All lines fit your catalog.")


@add_command(price_list, "export", "Canteens canteens.csv")
@click.argument("name")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.option("--seller", default="", help="Name or ID of the seller, for a list that you have received.")
def export_price_list(state: CliContext, name: str, file: Path, *, seller: str) -> None:
    """Write a price list to a CSV file, which `import` reads back."""
    exported = state.execute(schemas.ExportPriceList(name, seller))
    try:
        file.write_bytes(exported.csv.encode())
    except OSError as error:
        raise InvalidInputError("Cannot write {path}: {reason}.", path=file, reason=error.strerror) from error
    output.exit_if_json({"path": str(file), "line_count": exported.line_count})
    output.print_line(f"{output.pluralize(exported.line_count, 'line')} written to {file}.")


@add_command(price_list, "remove", "Canteens")
@click.argument("name")
@click.option("--line", type=int, help="Remove only this line, as numbered by `show`.")
def remove_price_list(state: CliContext, name: str, *, line: int | None) -> None:
    """Remove a price list, and withdraw it from its customers."""
    overview = state.execute(schemas.RemovePriceList(name, line))
    output.exit_if_json(overview)
    output.print_line(f"Removed '{name}'." if line is None else f"Removed line {line} of '{name}'.")


def _print_price_lists(overview: schemas.PriceListOverview) -> None:
    rows = ((row.name, row.line_count, _format_customers(row)) for row in overview.price_lists)
    output.print_table(
        ("price list", ">lines", "for"), rows, empty="No price lists yet. Add one with `coopnode price-list import`."
    )
    if overview.received:
        output.print_line()
        received = ((row.seller.member_name, row.name, row.line_count, row.seller.member) for row in overview.received)
        output.print_table(("received from", "price list", ">lines", "seller ID"), received)


def _print_price_list(page: schemas.PriceListPage) -> None:
    output.print_line(_describe(page.price_list))
    if page.lines:
        columns = [column for column in page.lines[0][1] if any(cells[column] for _, cells in page.lines)]
        rows = ((number, *(cells[column] for column in columns)) for number, cells in page.lines)
        output.print_table((">line", *columns), rows)


def _print_saved(view: schemas.PriceListView) -> None:
    output.exit_if_json(view)
    output.print_line(f"Saved {_describe(view)}")


def _describe(view: schemas.PriceListView) -> str:
    basis = {None: "", True: " including tax", False: " excluding tax"}[view.tax_included]
    lines = output.pluralize(view.line_count, "line")
    return f"'{view.name}': {lines} in {view.currency}{basis}, for {_format_customers(view)}."


def _format_customers(view: schemas.PriceListView) -> str:
    group = [output.pluralize(view.group_size, "trade account")] if view.group_size else []
    return ", ".join([*(customer.name for customer in view.customers), *group]) or "nobody yet"


def _print_problems(check: schemas.PriceListCheck) -> None:
    for problem in check.problems:
        products = output.pluralize(problem.count, "product")
        examples = ", ".join(problem.examples)
        output.print_note(f"No effect for {products} {PROBLEM_LABELS[problem.reason]}, such as {examples}.")


add_operation(price_list, schemas.ListPriceLists, _print_price_lists)
add_operation(price_list, schemas.GetPriceList, _print_price_list, "Canteens --code flour-25")
