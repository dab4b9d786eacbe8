"""The `coopnode stock` commands for individual products, and the export."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, get_args

import click

from coopnode.common.errors import InvalidInputError, ParseError, parsing_input
from coopnode.node.cli import output
from coopnode.node.cli.command_index import add_subcommands
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import CURRENCY
from coopnode.node.inventory import rpc_schemas


@click.group("stock")
@with_examples("coopnode stock import stock.csv", "coopnode stock set RYE-1KG 12", "coopnode stock list")
def inventory() -> None:
    """Manage your products and stock levels."""


@add_command(inventory, "set", "RYE-1KG 12", "RYE-1KG +5 --reason receipt", "RYE-1KG -2 --reason waste", "REPAIR in")
@click.argument("sku")
@click.argument("quantity")
@click.option(
    "--reason",
    type=click.Choice(get_args(rpc_schemas.StatedReason)),
    help="With count, QUANTITY is what is on the shelf, and goods that are sold but not packed are subtracted.",
)
@click.option("--note", default="", help="Shown in `stock history`.")
def set_stock(state: CliContext, sku: str, quantity: str, reason: rpc_schemas.StatedReason | None, note: str) -> None:
    """Set how much of a product is for sale: a quantity, a change such as +5 or -2, `in` or `out`."""
    from coopnode.node.inventory.stock_input import format_quantity, parse_stock_change

    sku = state.find_sku(sku)
    if quantity in ("in", "out"):
        change = rpc_schemas.StockChange(sku, available=quantity == "in")
    else:
        change = parse_stock_change(sku, quantity)
    request = rpc_schemas.SetStock(sku, change.quantity_milli, change.available, change.delta_milli, reason, note)
    result = state.execute(request)
    level = output.format_stock(format_quantity(result.quantity_milli), is_available=result.available)
    output.print_published(result, f"{sku}: {level} (was {format_quantity(result.previous_milli) or 'not counted'})")


set_stock.ignore_unknown_options = True  # -2 is a quantity


_PRODUCT_OPTIONS = (
    click.option("--price", help="Price, such as 4.20."),
    click.option("--currency", type=CURRENCY, help="Currency of the price. Default: the configured currency."),
    click.option("--tiers", help="Lower unit prices for larger quantities, such as '10: 3.90, 50: 3.50'."),
    click.option("--quantity", help="Stock quantity, such as 12 or 2.5."),
    click.option("--unit", help="Unit of measure: piece, kg, litre, m, ... or a UN/ECE code."),
    click.option("--per", "base_quantity", help="Number of units that the price is for, such as 100."),
    click.option("--step", "quantity_step", help="Sell in multiples of this, such as 0.25, or 1 for whole units only."),
    click.option(
        "--final-weight",
        "weight_tolerance_percent",
        metavar="PERCENT",
        help="Bill by final weight, which may be this much more.",
    ),
    click.option(
        "--fulfillment", type=click.Choice(["physical", "digital", "service"]), help="The last two need no shipping."
    ),
    click.option("--deposit", help="Refundable deposit for each unit, such as 0.25."),
    click.option("--weight", "weight_g", metavar="GRAMS", help="Shipping weight of one unit: 500, 2lb or 8oz."),
    click.option("--tax", metavar="PERCENT", help="Tax rate, such as 19 or 8.875."),
    click.option(
        "--net/--gross",
        "is_net",
        default=None,
        help="The price excludes or includes tax. New products are net in the US and Canada.",
    ),
    click.option("--tax-class", help="Selects the rate for other destinations; see `coopnode tax`."),
    click.option("--tax-category", type=click.Choice(["exempt", "out-of-scope"]), help="Why no tax is charged."),
    click.option("--exemption-reason", help="The same in words, for invoices."),
    click.option("--text", help="Description."),
    click.option("--brand", help="Brand or manufacturer."),
    click.option("--manufacturer", "manufacturer_contact", help="The manufacturer's name, postal address and email."),
    click.option("--responsible-person", help="The same, of the representative of a manufacturer outside the EU."),
    click.option("--safety", "safety_information", help="Warnings and safety information."),
    click.option("--ingredients", help="The list of ingredients."),
    click.option("--allergens", help="Allergens that it contains, such as 'gluten, milk'."),
    click.option("--traces", "allergen_traces", help="Allergens that it may contain."),
    click.option("--gtin", help="EAN, UPC or GTIN."),
    click.option("--category", help="Category path: 'Food > Bread'."),
    click.option("--tag", "tags", multiple=True, help="Search tag. Repeatable."),
    click.option("--image", "images", multiple=True, type=click.File("rb"), help="Add a photo. Repeatable."),
    click.option("--url", help="URL of the product page."),
)


def _product_options(command: Callable[..., None]) -> Callable[..., None]:
    for option in reversed(_PRODUCT_OPTIONS):
        command = option(command)
    return command


@add_command(
    inventory,
    "add",
    "RYE-1KG 'Rye bread, 1 kg' --price 4.20 --quantity 12 --category 'Food > Bread'",
    "MARKER --gtin 4006381333931 --price 1.80",
    "SCREW-4 'Screw 4 x 40' --price 3.80 --per 100 --tax 19 --net",
    "GOUDA Gouda --price 24.90 --unit kg --tax 7 --final-weight 10",
)
@click.argument("sku")
@click.argument("title", default="")
@_product_options
@click.option("--replace", is_flag=True, help="If the product exists, drop the fields that are not given.")
def add_product(
    state: CliContext, /, sku: str, title: str, *, quantity: str | None, replace: bool, **options: Any
) -> None:
    """Add a product.

    Without TITLE, the title, brand, category, size and image are copied from other members' listings with the same
    --gtin.
    """
    if quantity and quantity.lstrip().startswith("+"):
        raise click.UsageError("--quantity is the whole stock here. To add to it, use `coopnode stock set SKU +5`.")
    quantity_milli = None if quantity is None else parse_quantity_option(quantity)
    request = rpc_schemas.AddListing(sku, _build_listing(state, title, options), quantity_milli, replace)
    similar_sku = state.find_sku(sku)
    result = state.execute(request)
    if similar_sku != sku:
        output.print_note(f"{similar_sku} is a separate product. If you meant it, remove {sku} and use `stock edit`.")
    output.print_published(result, f"Saved {sku}.")


@add_command(inventory, "edit", "RYE-1KG --price 4.50", "RYE-1KG --title 'Dark rye bread' --clear brand")
@click.argument("sku")
@click.option("--title", help="The product's name.")
@_product_options
@click.option("--clear", multiple=True, metavar="FIELD", help="Remove a field of `stock show --json`. Repeatable.")
def edit_product(
    state: CliContext, /, sku: str, *, title: str | None, quantity: str | None, clear: tuple[str, ...], **options: Any
) -> None:
    """Change some fields of a product, and keep the others."""
    from coopnode.node.inventory.stock_input import parse_stock_change

    sku = state.find_sku(sku)
    item = next(item for item in state.execute(rpc_schemas.GetProductVariants(sku)).variants if item.sku == sku)
    saved = item.listing
    if options["currency"] and options["price"] is None:
        raise click.UsageError("--currency needs --price.")
    options["currency"] = options["currency"] or saved.get("currency")
    listing = {name: value for name, value in saved.items() if name not in clear}
    if options["currency"] != saved.get("currency") and listing.keys() & {"price_tiers", "deposit_minor"}:
        raise click.UsageError("Another currency would change the value of price_tiers and deposit_minor. Clear them.")
    if options["tax"] is not None and "tax_category" in listing:
        raise click.UsageError(f"{sku} is sold without tax. Add --clear tax_category to charge it.")
    if unknown := set(clear) - saved.keys():
        raise click.UsageError(f"{sku} has no field {min(unknown)}. It has: {', '.join(saved)}.")
    listing = _build_listing(state, title or saved["title"], options, listing)
    if "pack_milli" in listing and listing.get("unit") != saved.get("unit"):  # 500 g must not become 500 kg
        raise click.UsageError("Another unit would change the size of the pack. Add --clear pack_milli.")
    change = rpc_schemas.StockChange(sku) if quantity is None else parse_stock_change(sku, quantity)
    variant = rpc_schemas.VariantInput(
        sku, listing, change.quantity_milli, sale=item.sale, delta_milli=change.delta_milli
    )
    result = state.execute(rpc_schemas.SaveProduct([variant]))
    message = f"Saved {sku}."
    if quantity is not None:
        stock = state.execute(rpc_schemas.GetInventoryItem(sku)).quantity
        message += f" Stock: {stock} (was {item.quantity or 'not counted'})"
    output.print_published(result, message)


@add_command(inventory, "list", "", "--limit 100 --offset 1000 --json")
@click.option(
    "--limit", default=1_000, show_default=True, type=click.IntRange(1, 10_000), help="Maximum number of products."
)
@click.option("--offset", default=0, show_default=True, type=click.IntRange(0), help="Number of products to skip.")
def list_stock(state: CliContext, limit: int, offset: int) -> None:
    """List your products. Unpublished changes are marked with +."""
    result = state.execute(rpc_schemas.ListInventory(limit, offset))
    output.exit_if_json(result)
    products = result.listings
    if products:
        output.print_table((" ", "sku", "title", ">price", ">stock"), [_format_row(product) for product in products])
    range_note = f", showing {offset + 1} to {offset + len(products)}" if 0 < len(products) < result.total else ""
    output.print_line(f"{output.pluralize(result.total, 'product')}{range_note}.")
    output.print_publication_status(result.publication)


def _print_history(history: rpc_schemas.StockHistory) -> None:
    rows = [
        (
            output.format_time(movement.at_ms) if movement.at_ms else "",
            movement.reason,
            movement.change,
            movement.quantity or "",
            movement.author,
            f"order {movement.order[:8]}" if movement.order else movement.note,
        )
        for movement in history.movements
    ]
    if rows:
        output.print_table(("time", "reason", ">change", ">stock", "by", "note"), rows)
    output.print_line(f"{history.title}: {output.pluralize(history.total, 'movement')}.")


def _print_product(item: rpc_schemas.InventoryItemDetails) -> None:
    from coopnode.common.money import format_milli, format_minor, format_tax_rate
    from coopnode.common.unit_names import get_unit_label, get_unit_name
    from coopnode.node.inventory.detail_fields import DETAIL_FIELDS

    listing = item.listing
    currency = listing.get("currency", "")
    unit = listing.get("unit")
    is_gross = listing.get("tax_included", True)
    regular_minor = listing.get("regular_price_minor")
    tax = "" if is_gross else "added"
    if "tax_bp" in listing:
        tax = f"{format_tax_rate(listing['tax_bp'])} % {tax or 'included'}"
    output.print_fields(
        {
            "SKU": item.sku,
            "Title": item.title,
            "Status": None if item.is_published else "not for sale",
            "Price": item.price.text if item.price else "",
            "Regular price": None if regular_minor is None else format_minor(regular_minor, currency),
            "Tax": tax,
            "Unit": unit
            and f"{format_milli(listing.get('pack_milli', 1_000))} {get_unit_label(unit) or get_unit_name(unit)}",
            "Price tiers": ", ".join(
                f"{format_minor(minor, currency, listing.get('base_quantity', 1))} from {quantity}"
                for quantity, minor in listing.get("price_tiers", ())
            ),
            **{
                name.replace("_", " ").capitalize(): field.format_listing(listing)
                for name, field in DETAIL_FIELDS.items()
            },
            "Stock": output.format_stock(item.quantity, is_available=item.available),
            "Brand": listing.get("brand"),
            "GTIN": listing.get("gtin"),
            "Category": " > ".join(listing.get("category", ())),
            "Tags": ", ".join(listing.get("tags", ())),
            "URL": listing.get("url"),
            "Description": listing.get("text"),
        }
    )
    if item.is_pending:
        output.print_note("This product has changes that are still to be published.")


def _print_price(item: rpc_schemas.InventoryItem) -> None:
    output.print_line(f"Saved {item.sku}. Its price right now: {item.price.text if item.price else 'on request'}.")


def _format_row(item: rpc_schemas.InventoryItem) -> tuple[str, str, str, str, str]:
    stock = output.format_stock(item.quantity, is_available=item.available)
    if not item.is_published:
        stock = f"{stock} (not for sale)".lstrip()
    return "+" if item.is_pending else "", item.sku, item.title, item.price.text if item.price else "", stock


def parse_quantity_option(text: str) -> int:
    """Parse a quantity into thousandths. Raises InvalidInputError."""
    from coopnode.common.money import parse_typed_quantity

    try:
        return parse_typed_quantity(text)
    except ParseError as error:
        raise InvalidInputError("{reason}. Enter a number such as 12 or 2.5.", reason=error) from error


def _build_listing(
    state: CliContext, title: str, options: dict[str, Any], saved: dict[str, Any] | None = None
) -> dict[str, Any]:
    """Apply the product options to a new or *saved* listing, using the importers' parsers."""
    from coopnode.common import money
    from coopnode.node.inventory import detail_fields, fields

    listing = dict(saved or {}) if title else _fetch_product_data(state, options["gtin"])
    for name, field in detail_fields.DETAIL_FIELDS.items():
        if options.get(name) is not None:  # a default, such as "physical", is stored by leaving the field out
            listing.pop(field.key, None)
    title = title or listing.get("title", "")
    listing |= {name: options[name] for name in ("text", "brand", "url") if options[name] is not None}
    with parsing_input():
        listing["title"] = fields.parse_title(title)
        if options["price"] is not None:
            currency = options["currency"] or state.load_config().currency
            listing.update(price_minor=money.parse_price(options["price"], currency), currency=currency)
        if options["tiers"] is not None:
            fields.set_price_tiers(listing, options["tiers"])
        listing |= detail_fields.parse_detail_fields(options, listing.get("currency", ""))
        if options["tax"] is not None:
            listing["tax_bp"] = fields.parse_tax_bp(options["tax"])
        if options["gtin"] is not None:
            listing["gtin"] = fields.parse_gtin(options["gtin"])
        if options["unit"] is not None:
            is_us = state.execute(rpc_schemas.GetShopDefaults()).has_us_gallons
            listing["unit"] = fields.parse_unit_name(options["unit"], is_us=is_us)
    if options["category"] is not None:
        listing["category"] = fields.parse_category_path(options["category"])
    if options["is_net"] is not None:
        listing["tax_included"] = not options["is_net"]
    if options["tags"]:
        listing["tags"] = list(options["tags"])
    if options["images"]:
        from coopnode.common.image_processing import add_uploaded_image, read_photo
        from coopnode.node.storage.image_store import MB, ImageStore

        store = ImageStore(state.data_dir.images, max_own_bytes=state.load_config().max_own_images_mb * MB)
        for file in options["images"]:
            listing = add_uploaded_image(listing, store.add_own_image(read_photo(file)))
    return listing


def _fetch_product_data(state: CliContext, gtin: str | None) -> dict[str, Any]:
    """Return the product data that other members list for a GTIN, and print which sellers it came from."""
    if gtin is None:
        raise InvalidInputError("Enter a title, or the --gtin of a product that other members sell.")
    result = state.execute(rpc_schemas.LookUpBarcode(gtin))
    if not result.listing:
        raise InvalidInputError("No member sells {gtin} yet. Enter a title.", gtin=gtin)
    output.print_note(
        f"Product data copied from {', '.join(result.sellers[:3])}. Review it with `coopnode stock list`."
    )
    return result.listing


add_subcommands(inventory)


# Needs the exact SKU, or removing "oil" twice would also remove "OIL".
add_operation(inventory, rpc_schemas.RemoveListing, "Removed {sku}.", "RYE-1KG")
add_operation(inventory, rpc_schemas.GetInventoryItem, _print_product, "RYE-1KG", sku_field="sku")
add_operation(inventory, rpc_schemas.GetStockHistory, _print_history, "RYE-1KG", sku_field="sku")
add_operation(
    inventory, rpc_schemas.SetSalePrice, _print_price, "RYE-1KG 3.50 --until 2027-03-31", "RYE-1KG", sku_field="sku"
)
add_operation(
    inventory,
    rpc_schemas.DuplicateProduct,
    "Saved {new_sku}. Set its stock to sell it.",
    "RYE-1KG SPELT-1KG --title 'Spelt bread'",
    sku_field="sku",
)
