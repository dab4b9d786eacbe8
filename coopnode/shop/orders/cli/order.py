"""The `coopnode order` commands for viewing, placing and amending orders, and `coopnode outbox`.

Other commands that add events to an existing order are in `order_actions`, and those for many orders in
`order_batches`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path

import click

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.money import format_minor, parse_discount_input, parse_price_input
from coopnode.common.skus import match_sku
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, define_command, is_interactive
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import CURRENCY
from coopnode.protocol.decimals import Quantity
from coopnode.shop.invoices.rpc_schemas import ExportOrderDocument
from coopnode.shop.orders import rpc_schemas
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges, PreviewAmendment
from coopnode.shop.orders.cli.order_actions import address_options, parse_address_options, parse_sku_quantity
from coopnode.shop.orders.cli.order_batches import order
from coopnode.shop.orders.cli.order_output import (
    BUYER,
    SELLER,
    SHORT_ID_LENGTH,
    print_action_result,
    print_amendment,
    print_order,
)
from coopnode.shop.orders.rpc_schemas import GetOrder, SubmitOrderAction
from coopnode.shop.orders.schemas import AmendmentSchema, OrderItemInput, PostalAddress
from coopnode.shop.payments.schemas import MANUAL_METHODS, ManualMethod

# Viewing


@add_command(order, "document", "2027-00012 invoice --file invoice.pdf", "2027-00012 packing-slip --number 2")
@click.argument("name", metavar="ORDER")
@click.argument("kind", type=click.Choice(["order", "confirmation", "packing-slip", "invoice", "credit-note"]))
@click.option("--number", default="", help="Number of the shipment, invoice or credit note. Default: the latest.")
@click.option("--file", type=click.Path(path_type=Path, dir_okay=False, writable=True), help="Output file.")
@click.option(
    "--format",
    "file_format",
    type=click.Choice(["pdf", "peppol", "ubl", "cii"]),
    help="Default: pdf for a .pdf file, else peppol.",
)
def save_document(
    state: CliContext, name: str, kind: str, *, number: str, file: Path | None, file_format: str | None
) -> None:
    """Save an order document as PDF or XML.

    The PDF of an invoice or credit note is a Factur-X (ZUGFeRD) e-invoice. The format peppol is UBL that follows
    Peppol BIS Billing 3. Consumers have no Peppol address, so choose pdf, ubl or cii for their invoices.
    """
    suffix = "" if file is None else file.suffix.lower()
    file_format = file_format or ("pdf" if suffix == ".pdf" else "peppol")
    if suffix == (".xml" if file_format == "pdf" else ".pdf"):
        raise InvalidInputError(
            "A {suffix} file cannot hold {name}. Change --file or --format.", suffix=suffix, name=file_format.upper()
        )
    response = state.execute(ExportOrderDocument(name, kind, number, format=file_format))
    path = file or Path(response.filename)
    path.write_bytes(response.content)
    output.exit_if_json({"file": str(path), "number": response.number})
    output.print_line(f"Written to {path}.")


@define_command("outbox", "coopnode outbox")
def show_outbox(state: CliContext) -> None:
    """Show undelivered messages, which are being retried."""
    response = state.execute(rpc_schemas.ListOutbox())
    output.exit_if_json(response)
    for entry in response.messages:
        output.print_line(str(entry.description))
    if response.total > len(response.messages):
        output.print_note(f"And {response.total - len(response.messages):,} more.")
    if not response.messages:
        output.print_line("All messages have been delivered.")
    if response.relays:
        names = ", ".join(entry.member_name for entry in response.relays)
        output.print_note(f"If this node goes offline, incoming messages will wait for it at: {names}.")
    else:
        output.print_note("If this node goes offline, no other member is available to hold its incoming messages.")


# For customers


def customer_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options for a customer's addresses and contact details."""
    command = click.option("--phone", default="", help="Contact phone number.")(command)
    command = click.option("--email", default="", help="Contact email address.")(command)
    return address_options("", "Shipping address")(address_options("billing-", "Billing address")(command))


def parse_customer_options(details: Mapping[str, str]) -> rpc_schemas.CustomerDetails:
    """Return the details that `customer_options` were given."""
    shipping_address = parse_address_options(details, "")
    return rpc_schemas.CustomerDetails(
        details["name"],
        details["email"],
        details["phone"],
        billing_address=parse_address_options(details, "billing_"),
        shipping_address=shipping_address if shipping_address != PostalAddress(name=details["name"]) else None,
    )


@add_command(order, "create", "rye=2 --paid --handed-over", "rye=2 salt --name 'Corner Cafe' --phone '0761 12345'")
@click.argument("items", nargs=-1, required=True)
@customer_options
@click.option("--shipping", default="", help="Shipping method. Default: pickup.")
@click.option("--payment", default="", help="Payment method. Default: in person at pickup, or else your first.")
@click.option("--date", default="", help="Delivery or pickup day as YYYY-MM-DD. Default: the earliest.")
@click.option("--note", default="", help="The customer's wishes, for the packer and the driver.")
@click.option("--code", default="", help="Discount code.")
@click.option("--discount", default="", help="Amount or percentage off this order, such as 3.00 or 10%.")
@click.option("--account", default="", help="A company whose trade account applies.")
@click.option("--purchase-order", default="", help="The customer's order or job number.")
@click.option("--certificate", default="", help="Number of the customer's tax exemption certificate.")
@click.option("--exempt-tax", default="", help="The one tax that it covers, such as PST.")
@click.option("--taxable", is_flag=True, help="Charge tax although the account is exempt.")
@click.option("--paid", is_flag=True, help="The customer has paid.")
@click.option("--paid-by", type=click.Choice(MANUAL_METHODS), help="How they paid, with --paid.")
@click.option("--handed-over", is_flag=True, help="The customer has the goods.")
@click.option("--correct-stock", is_flag=True, help="The goods are here: raise the stock if it is too low.")
@click.option("--back-order", is_flag=True, help="Supply what is missing when it arrives.")
def create_order(
    state: CliContext,
    /,
    items: tuple[str, ...],
    *,
    taxable: bool,
    paid: bool,
    paid_by: ManualMethod | None,
    handed_over: bool,
    correct_stock: bool,
    back_order: bool,
    **details: str,
) -> None:
    """Enter a phone or counter order for ITEMS (SKU or SKU=QUANTITY)."""
    typed = [parse_sku_quantity(item) for item in items]
    skus = state.find_skus(text for text, _ in typed)
    lines = [
        OrderItemInput(sku=sku, quantity=1 if count is None else count)
        for sku, (_, count) in zip(skus, typed, strict=True)
    ]
    choices = details["shipping"], details["payment"], details["date"], details["code"]
    view = state.execute(
        rpc_schemas.CreateOrder(
            lines,
            parse_customer_options(details),
            *choices,
            paid,
            handed_over,
            certificate=details["certificate"],
            exempt_tax=details["exempt_tax"],
            is_taxable=taxable,
            note=details["note"],
            paid_by=paid_by or "",
            account=details["account"],
            discount=details["discount"],
            purchase_order_number=details["purchase_order"],
            correct_stock=correct_stock,
            is_backorder=back_order,
        )
    )
    output.exit_if_json(view)
    print_order(view)


@add_command(order, "correct", "2027-00012 --address 'Lake Street 11'", "2027-00012 --email cafe@example.org")
@click.argument("reference", metavar="ORDER")
@customer_options
@click.option("--remove", type=click.Choice(rpc_schemas.REMOVABLE_DETAILS), multiple=True, help="Delete this detail.")
def correct_customer(
    state: CliContext, /, reference: str, remove: tuple[rpc_schemas.RemovableDetail, ...], **details: str
) -> None:
    """Correct some of a customer's details on an order, and keep the others."""
    view = state.execute_and_broadcast(rpc_schemas.CorrectCustomer(reference, parse_customer_options(details), remove))
    output.exit_if_json(view)
    print_order(view)


def _print_customers(page: rpc_schemas.CustomerPage) -> None:
    rows = (
        (row.name, row.id, row.order_count, row.total.text, output.format_time(row.last_order_ms)[:10])
        for row in page.customers
    )
    output.print_table(("customer", "id", ">orders", ">total", "last order"), rows, empty="No customers found.")


# Buying


@add_command(
    order,
    "buy",
    "'Harbour Mill' flour-1kg=6 salt --max-total 25",
    "coopnode order buy 4fe1a2 flour-1kg=6 --shipping parcel --address 'Lake Street 1' --postcode 6300 "
    "--city Zug --country CH",
)
@click.argument("member")
@click.argument("items", nargs=-1, required=True)
@click.option("--max-total", help="Order immediately if the total, including shipping, is at most this amount.")
@click.option("--currency", type=CURRENCY, help="Currency of --max-total. Default: the configured currency.")
@click.option("--shipping", "shipping_method", default="", help="Shipping method. Default: the cheapest.")
@click.option("--date", default="", help="Delivery or pickup day as YYYY-MM-DD. Default: the earliest.")
@customer_options
@click.option("--payment", "payment_method", default="", help="Payment method. Default: the seller's first.")
@click.option("--note", default="", help="A note for the seller.")
def buy_items(
    state: CliContext,
    /,
    member: str,
    items: tuple[str, ...],
    *,
    max_total: str | None,
    currency: str | None,
    shipping_method: str,
    payment_method: str,
    **details: str,
) -> None:
    """Buy ITEMS (SKU or SKU=QUANTITY) from MEMBER.

    MEMBER is a name or ID prefix. Without --max-total you get a quote first, which you accept with
    `coopnode order place`. Both addresses default to the one in your invoice settings.
    """
    customer = parse_customer_options(details)
    # No quote meets a negative limit, which only keeps the choice of shipping.
    price_limit = rpc_schemas.OrderPriceLimit(-1, "", shipping_method) if shipping_method else None
    if max_total is not None:
        currency = currency or state.load_config().currency
        price_limit = rpc_schemas.OrderPriceLimit(
            parse_price_input(max_total, currency, is_signed=True), currency, shipping_method
        )
    response = state.execute_and_broadcast(
        rpc_schemas.BuyItems(
            member,
            [(sku, 1 if quantity is None else quantity) for sku, quantity in map(parse_sku_quantity, items)],
            {"delivery_date": details["date"]} if details["date"] else {},
            customer,
            price_limit,
            payment_method,
            details["note"],
        )
    )
    output.exit_if_json(response)
    if any(message.is_cut_off for message in response.pending_messages):
        outcome = f"This node is cut off from the co-op, so the request to {response.member_name} is queued."
    else:
        outcome = f"Request sent to {response.member_name}."
    output.print_line(f"{outcome} Follow it with `coopnode order show {response.id[:SHORT_ID_LENGTH]}`.")


@add_command(order, "place", "7c1f --shipping parcel --max-total 200")
@click.argument("name", metavar="ORDER")
@click.option("--shipping", "shipping_method", default="", help="Shipping method. Default: as chosen, or the first.")
@click.option("--payment", "payment_method", default="", help="Payment method. Default: as chosen, or the first.")
@click.option(
    "--date", default="", help="Delivery or pickup day as YYYY-MM-DD. Default: as requested, or the earliest."
)
@click.option("--purchase-order", help="Your own order number, which the invoice will state.")
@click.option("--max-total", help="Order only if the total, including shipping, is at most this amount.")
@click.option("--currency", type=CURRENCY, help="Currency of --max-total. Default: the configured currency.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@address_options("shipping-", "Shipping address, if the request had none")
def place_order(
    state: CliContext,
    name: str,
    *,
    shipping_method: str,
    payment_method: str,
    date: str,
    purchase_order: str | None,
    max_total: str | None,
    currency: str | None,
    yes: bool,
    **details: str,
) -> None:
    """Accept a seller's latest quote and place the order.

    The seller can replace a quote at any time. In a terminal you confirm the total; in a script, set --max-total.
    """
    seen = state.execute(rpc_schemas.GetOrder(name, "buyer"))
    quote = seen.quote
    methods = [] if quote is None else [method.name for method in quote.shipping_methods]
    if shipping_method and shipping_method not in methods:
        raise InvalidInputError(
            "'{name}' is not an available shipping method: {choices}.",
            name=shipping_method,
            choices=", ".join(methods) or Message("there is no quote yet"),
        )
    data: dict[str, object] = {"shipping_method": methods.index(shipping_method)} if shipping_method else {}
    if payment_method:
        names = [] if quote is None else [method.name for method in quote.payment_methods]
        if payment_method not in names:
            raise InvalidInputError(
                "The payment method '{name}' is not available for this order. Choose one of: {choices}.",
                name=payment_method,
                choices=", ".join(names) or "-",
            )
        data["payment_method"] = names.index(payment_method)
    if date:
        data["delivery_date"] = date
    if purchase_order:
        data["purchase_order_number"] = purchase_order
    address = parse_address_options(details, "shipping_")
    version = None
    if max_total is not None or (is_interactive() and not yes and not output.wants_json()):
        version = seen.version
        selected = None if quote is None else quote.selected_method
        index = methods.index(shipping_method) if shipping_method else selected
        if quote is not None and index is not None:  # Otherwise the node refuses this version of the order.
            total = quote.shipping_methods[index].total
            if max_total is None:
                click.confirm(f"Order from {seen.member_name} for {total.text}?", abort=True, err=True)
            else:
                _check_total(total, max_total, currency or state.load_config().currency)
    view = state.execute_and_broadcast(
        rpc_schemas.SubmitOrderAction(name, "place_order", data, "buyer", version, shipping_address=address)
    )
    print_action_result(view, "place_order")


def _check_total(total: PriceSchema, max_total: str, currency: str) -> None:
    max_total_minor = parse_price_input(max_total, currency)
    if total.currency != currency or total.minor > max_total_minor:
        raise InvalidInputError(
            "The total is {total}, but your limit is {limit}. Nothing was ordered.",
            total=total.text,
            limit=format_minor(max_total_minor, currency),
        )


@add_command(
    order,
    "amend",
    "2027-00012 --line cheese=0.372",
    "2027-00012 --line flour-1kg=0 --line rye-1kg=4 --reason 'Wheat is sold out.'",
    "2027-00012 --discount 10% --dry-run",
)
@click.argument("name", metavar="ORDER")
@click.option(
    "--line",
    "lines",
    multiple=True,
    metavar="SKU=QUANTITY",
    help="New quantity or final weight. A new SKU adds the product, and 0 removes one. Repeatable.",
)
@click.option(
    "--price",
    "prices",
    multiple=True,
    metavar="SKU=AMOUNT",
    help="New unit price, net or gross like the current one. It replaces the line's discounts. Repeatable.",
)
@click.option("--keep-prices", is_flag=True, help="Do not evaluate quantity prices and shipping rates again.")
@click.option("--shipping-fee", metavar="AMOUNT", help="New shipping fee.")
@click.option("--discount", default="", metavar="AMOUNT|PERCENT%", help="Take this off the price, including tax.")
@click.option("--discount-on", default="", metavar="SKU", help="Limit the discount to this product.")
@click.option("--remove-discounts", is_flag=True, help="Withdraw earlier discounts.")
@click.option("--restock", is_flag=True, help="Put removed goods back on sale even if they are sold out.")
@click.option("--reason", default="", help="Reason shown to the buyer, and next to a discount on the invoice.")
@click.option("--dry-run", is_flag=True, help="Show the result without changing the order.")
def amend_order(
    state: CliContext,
    /,
    name: str,
    *,
    lines: tuple[str, ...],
    prices: tuple[str, ...],
    keep_prices: bool,
    remove_discounts: bool,
    restock: bool,
    dry_run: bool,
    **options: str,
) -> None:
    """Add, substitute, reweigh, reprice or discount items of an accepted order.

    New items, higher prices and quantities beyond the weight tolerance wait for the buyer's consent.
    """
    view = state.execute(GetOrder(name, SELLER))
    ordered = {line.sku for line in view.lines}

    def find_sku(text: str) -> str:
        return text if text in ordered else state.find_sku(text)  # An ordered product may have left the catalog.

    fee = options["shipping_fee"]
    discount_minor, discount_bp = parse_discount_input(options["discount"], view.currency)
    quantities = [(find_sku(text), quantity) for text, quantity in map(_parse_line, lines)]
    skus = ordered | {sku for sku, _ in quantities}
    unit_prices = [_parse_price(price, view.currency) for price in prices]
    changes = OrderChanges(
        quantities=quantities,
        keep_prices=keep_prices,
        prices={match_sku(text, skus): price_minor for text, price_minor in unit_prices},
        shipping_fee_minor=None if fee is None else parse_price_input(fee, view.currency, is_signed=True),
        discount_minor=discount_minor,
        discount_bp=discount_bp,
        discount_sku=match_sku(options["discount_on"], skus),
        remove_discounts=remove_discounts,
        reason=options["reason"],
        restock=restock,
    )
    preview = state.execute(PreviewAmendment(name, changes))
    if not output.wants_json():
        print_amendment(preview)
        if preview.needs_consent:
            output.print_line("This change takes effect only when the buyer accepts it.")
    if not dry_run:
        view = state.execute_and_broadcast(AmendOrder(name, changes, view.version))
        print_action_result(view, "amend")
    elif output.wants_json():
        output.print_json(preview)


@add_command(order, "accept-amendment", "2027-00012")
@click.argument("name", metavar="ORDER")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@click.option("--agreed", is_flag=True, help="As the seller: a guest of your site has agreed by phone or in person.")
def accept_amendment(state: CliContext, name: str, *, yes: bool, agreed: bool) -> None:
    """Accept the change that the seller has proposed."""
    side = SELLER if agreed else BUYER
    amendment = _get_pending(state, name, side)
    if not output.wants_json():
        print_amendment(amendment)
    if not yes:
        click.confirm(f"Accept the new total of {amendment.total.after.text}?", abort=True, err=True)
    view = state.execute_and_broadcast(SubmitOrderAction(name, "accept_amendment", {"amendment": amendment.id}, side))
    print_action_result(view, "accept_amendment")


@add_command(order, "reject-amendment", "2027-00012")
@click.argument("name", metavar="ORDER")
@click.option("--text", help="Message to the other party.")
def reject_amendment(state: CliContext, name: str, *, text: str | None) -> None:
    """Decline a proposed change, or withdraw your own. The order stays as it is."""
    data = {"amendment": _get_pending(state, name, "").id} | ({"text": text} if text else {})
    view = state.execute_and_broadcast(SubmitOrderAction(name, "reject_amendment", data))
    print_action_result(view, "reject_amendment")


def _get_pending(state: CliContext, name: str, side: str) -> AmendmentSchema:
    amendment = state.execute(GetOrder(name, side)).pending_amendment
    if amendment is None:
        raise InvalidInputError("No change to this order is waiting for an answer.")
    return amendment


def _parse_line(text: str) -> tuple[str, Quantity]:
    sku, quantity = parse_sku_quantity(text)
    if quantity is None:
        raise InvalidInputError("Enter '{text}' with its new quantity, as in cheese=0.372.", text=text)
    return sku, quantity


def _parse_price(text: str, currency: str) -> tuple[str, int]:
    sku, _, amount = text.rpartition("=")
    if not sku:
        raise InvalidInputError("Enter '{text}' as a SKU with its new price, as in cheese=24.90.", text=text)
    return sku, parse_price_input(amount, currency)


def _print_empties(receipt: rpc_schemas.EmptiesReceipt) -> None:
    if receipt.is_repeated:
        output.print_line("This was already recorded. Do not pay twice.")
    for row in receipt.returns:
        note = " It still needs a credit note." if row.needs_credit_note else ""
        output.print_line(f"Took back {row.quantity} on order {row.number}.{note}")
    if receipt.credited.minor:
        output.print_line(f"Credited, not paid out: {receipt.credited.text}.")
    if receipt.refund.minor < 0:
        amount = format_minor(-receipt.refund.minor, receipt.refund.currency)
        output.print_line(f"Put {amount} back ({receipt.refund_by}). The correction is recorded.")
    elif receipt.refund.minor and receipt.refund_by:
        output.print_line(f"Pay out {receipt.refund.text} ({receipt.refund_by}). The refund is recorded.")
    elif receipt.refund.minor:
        output.print_line(f"To be refunded: {receipt.refund.text}. Record it with `coopnode order refund`.")


add_operation(order, rpc_schemas.GetOrder, print_order, "2027-00012")
add_operation(order, rpc_schemas.ListCustomers, _print_customers, "--search cafe")
add_operation(order, rpc_schemas.HonorPrice, print_order, "3f9a1c2e 24.50", broadcast=True)
add_operation(order, rpc_schemas.ReceiveEmpties, _print_empties, "juice 6 --refund-by cash", broadcast=True)
order.commands["receive-empties"].ignore_unknown_options = True  # -2 is a quantity
add_operation(order, rpc_schemas.CloseOrder, print_order, "2027-00012 --not-collected", broadcast=True)
add_operation(order, rpc_schemas.WriteOffOrder, print_order, "2027-00012 --date 2027-12-31", broadcast=True)
