"""The `coopnode order` commands that take the order query: lists, printouts, exports and bulk actions."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import click
from msgspec.structs import replace

from coopnode.common.money import parse_quantity_input
from coopnode.common.unit_names import format_with_unit
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command
from coopnode.node.cli.operations import add_operation
from coopnode.shop.invoices.rpc_schemas import NEXT_SHIPMENT, ExportOrderDocument
from coopnode.shop.orders.addresses import format_locality
from coopnode.shop.orders.batches import rpc_schemas as schemas
from coopnode.shop.orders.cli.order_actions import order as order
from coopnode.shop.orders.cli.order_output import BUYER, SELLER, SHORT_ID_LENGTH
from coopnode.shop.orders.rpc_schemas import ExportOrders, ListOrders, OrderQuery
from coopnode.shop.payments.schemas import MANUAL_METHODS, ManualMethod

PAYMENT_FILTERS = ("unpaid", "partly_paid", "overdue", "paid", "refund_due")
STATUS_FILTERS = (
    *("all", "placed", "open", "closed", "quotes"),
    *("ordered", "accepted", "shipped", "received", "completed", "rejected", "canceled"),
    *PAYMENT_FILTERS,
)
_QUERY_OPTIONS = (
    click.option("--date", metavar="YYYY-MM-DD", help="Only orders for this delivery or pickup day."),
    click.option("--method", help="Only orders with this shipping method, or pick-up."),
    click.option("--place", help="Only orders to this city, or to postal codes that start like this."),
    click.option("--sku", help="Only orders with this product."),
    click.option("--status", type=click.Choice(STATUS_FILTERS), help="Filter by status."),
    click.option("--payment", type=click.Choice(PAYMENT_FILTERS), help="Filter by payment."),
    click.option("--needs-action", is_flag=True, help="Only orders that need your action."),
    click.option("--search", "query", default="", help="Search by order number, name, product, SKU or barcode."),
    click.option("--customer", default="", help="Only the orders of this ID from `coopnode order customers`."),
)
_FILE = click.Path(path_type=Path, dir_okay=False, writable=True)
_yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")


def _query_options(command: Callable[..., None]) -> Callable[..., None]:
    for option in reversed(_QUERY_OPTIONS):
        command = option(command)
    return command


def _parse_query(criteria: dict[str, Any], default_status: str = "placed") -> OrderQuery:
    query = OrderQuery(status=default_status)
    return replace(query, **{name: value for name, value in criteria.items() if value})


@add_command(order, "list", "--needs-action", "--date 2027-03-05 --method van", "--purchases --search mill")
@click.option("--purchases", is_flag=True, help="Show purchases instead of sales.")
@click.option("--limit", type=click.IntRange(1, 1_000), default=50, show_default=True, help="Maximum number of orders.")
@_query_options
def list_orders(state: CliContext, /, *, purchases: bool, limit: int, **criteria: Any) -> None:
    """List orders, starting with those that need your action."""
    # Most quotes of a seller are abandoned carts, whereas a buyer is waiting for each of theirs.
    query = _parse_query(criteria, "all" if purchases or criteria["needs_action"] else "placed")
    side = BUYER if purchases else SELLER
    response = state.execute(query.to_request(ListOrders, side=side, limit=limit, with_requests=not criteria["status"]))
    output.exit_if_json(response)
    if not response.orders:
        hint = "" if purchases else " For what you have bought, add --purchases."
        output.print_line(("No orders need your action." if query.needs_action else "No orders found.") + hint)
        return
    from coopnode.shop.orders import descriptions as order_descriptions

    rows = [
        (
            entry.number or entry.id[:SHORT_ID_LENGTH],
            order_descriptions.get_status_label(entry.display_status, entry.side),
            entry.payment_status.replace("_", " "),
            order_descriptions.get_next_action_label(entry.next_action),
            entry.customer_name
            or (f"guest of {entry.member_name}" if entry.for_guest and not purchases else entry.member_name),
            f"{entry.delivery_date} {entry.shipping_method}".strip(),
            "" if entry.total is None else entry.total.text,
            output.format_time(entry.updated_at_ms)[:16],
        )
        for entry in response.orders
    ]
    output.print_table(
        (
            "order",
            "status",
            "payment",
            "next action",
            "seller" if purchases else "buyer",
            "delivery",
            ">total",
            "updated",
        ),
        rows,
    )
    if response.total > len(rows):
        output.print_note(f"{response.total - len(rows):,} more. Raise --limit to see them.")


@add_command(order, "pick-list", "--date 2027-03-05 --method van")
@_query_options
def show_pick_list(state: CliContext, /, **criteria: Any) -> None:
    """Show what to take from the shelves for the accepted orders."""
    response = state.execute(_parse_query(criteria).to_request(schemas.GetPickList))
    output.exit_if_json(response)

    def describe(demand: schemas.PickListOrder) -> str:
        text = f"{demand.quantity} for {demand.number} {demand.delivery_date}".rstrip()
        if demand.backordered:
            text += f" ({demand.backordered} on back order)"
        return f"{text} (awaiting payment)" if demand.is_awaiting_payment else text

    rows = [
        (format_with_unit(item.quantity, item.unit_label), item.sku, item.title, ", ".join(map(describe, item.orders)))
        for item in response.items
    ]
    output.print_table((">quantity", "sku", "product", "orders"), rows, empty="Nothing to pick.")
    notes = {demand.number: demand.note for item in response.items for demand in item.orders if demand.note}
    for number, note in notes.items():
        output.print_line(f"Note on {number}: {note}")
    _print_omitted(response)


def _print_omitted(response: schemas.PickList | schemas.DeliveryList) -> None:
    if response.waiting:
        count = output.pluralize(len(response.waiting), "waiting order")
        command = f"coopnode order bulk accept {_join_ids(response.waiting)}"
        output.print_note(f"This leaves out {count}. Accept with `{command}`.")
    if response.missed:
        count = output.pluralize(len(response.missed), "order")
        command = f"coopnode order bulk move {_join_ids(response.missed)} --to DAY"
        output.print_note(f"This leaves out {count} whose day has passed. Move with `{command}`.")


def _join_ids(orders: list[str]) -> str:
    return " ".join(order_id[:SHORT_ID_LENGTH] for order_id in orders)


@add_command(order, "delivery-list", "--date 2027-03-05 --method van", "--method parcel --csv carrier.csv")
@click.option("--csv", "file", type=_FILE, help="Write the list to this file, for a carrier or a route planner.")
@click.option("--labels", is_flag=True, help="Print an address label for each order.")
@_query_options
def show_delivery_list(state: CliContext, /, *, file: Path | None, labels: bool, **criteria: Any) -> None:
    """Show the driver's list: addresses, phones, goods, notes and money to collect."""
    response = state.execute(_parse_query(criteria).to_request(schemas.GetDeliveryList))
    if file is not None:
        file.write_bytes(response.csv.encode())
        _print_export(file, len(response.stops))
        _print_omitted(response)
        return
    output.exit_if_json(response)
    for stop in response.stops:
        lines = [" ".join(filter(None, (stop.number, stop.date, stop.method))), stop.name]
        if stop.address:
            lines += [*stop.address.street.splitlines(), *format_locality(stop.address), stop.address.country]
        if not labels:
            lines += [stop.phone, ", ".join(stop.goods), stop.note and f"Note: {stop.note}"]
            lines.append(f"To collect: {stop.to_collect.text}" if stop.to_collect else "")
            lines.append(f"Reported as paid: {stop.reported.text}" if stop.reported else "")
            lines.append(f"To pay back: {stop.to_refund.text}" if stop.to_refund else "")
        for line in (*filter(None, lines), ""):
            output.print_line(line)
    if not response.stops:
        output.print_line("Nothing to deliver.")
    _print_omitted(response)


@add_command(order, "packing-slips", "friday --date 2027-03-05")
@click.argument("directory", type=click.Path(path_type=Path, file_okay=False, writable=True))
@_query_options
def save_packing_slips(state: CliContext, /, *, directory: Path, **criteria: Any) -> None:
    """Save a packing slip in DIRECTORY for each order of the delivery list."""
    with state.open_client() as client:
        delivery_list = client.execute(_parse_query(criteria).to_request(schemas.GetDeliveryList))
        stops = [stop for stop in delivery_list.stops if stop.goods]
        directory.mkdir(parents=True, exist_ok=True)
        for stop in stops:
            slip = client.execute(ExportOrderDocument(stop.id, "packing-slip", NEXT_SHIPMENT, format="pdf"))
            (directory / slip.filename).write_bytes(slip.content)
    _print_export(directory, len(stops))


@add_command(order, "export", "orders.csv --status closed")
@click.argument("file", type=_FILE)
@click.option("--purchases", is_flag=True, help="Export purchases instead of sales.")
@_query_options
def export_orders(state: CliContext, /, *, file: Path, purchases: bool, **criteria: Any) -> None:
    """Export orders to FILE as CSV, one row per order line. For accounting, use `coopnode books export`."""
    export = _parse_query(criteria).to_request(ExportOrders, side=BUYER if purchases else SELLER)
    written = 0
    with state.open_client() as client, file.open("w", encoding="utf-8", newline="") as stream:
        while True:
            batch = client.execute(replace(export, offset=written))
            stream.write(batch.csv)
            written += batch.order_count
            if not batch.order_count:
                break
    _print_export(file, written)


def _print_export(path: Path, count: int) -> None:
    output.exit_if_json({"file": str(path), "orders": count})
    output.print_line(f"Exported {output.pluralize(count, 'order')} to {path}.")


@add_command(
    order,
    "bulk",
    "ship --date 2027-03-05 --method van",
    "move --date 2027-03-05 --to 2027-03-06 --text 'The van has broken down.'",
    "confirm-payment 2027-00012 2027-00013",
)
@click.argument("step", type=click.Choice([step.value for step in schemas.BulkStep]))
@click.argument("orders", nargs=-1)
@click.option("--to", "new_date", default="", metavar="YYYY-MM-DD", help="For move: the new day.")
@click.option("--paid-by", type=click.Choice(MANUAL_METHODS), help="For payments and refunds: the method.")
@click.option("--no-restock", is_flag=True, help="For cancel and not-collected: do not put the goods back on sale.")
@click.option(
    "--close-old-day/--keep-old-day",
    default=None,
    help="For move: take no more orders for the old day. Default: if you move a whole --date.",
)
@click.option("--text", default="", help="For comment, move, cancel and remind: the message to the buyers.")
@_yes_option
@_query_options
def update_orders(
    state: CliContext,
    /,
    *,
    step: str,
    new_date: str,
    close_old_day: bool | None,
    no_restock: bool,
    paid_by: ManualMethod | None,
    text: str,
    yes: bool,
    **criteria: Any,
) -> None:
    """Take a step on ORDERS, or on all matching orders, which by default are the open ones.

    With ship, orders for pickup become ready. Next accepts, ships, delivers or completes, whichever is due. Orders
    that do not allow the step are listed with the reason.
    """
    if bool(new_date) != (step == schemas.BulkStep.MOVE):
        raise click.UsageError("The step move needs --to, and no other takes it.")
    if close_old_day and not new_date:
        raise click.UsageError("Only the step move takes --close-old-day.")
    if no_restock and step not in schemas.STEPS_WITH_RESTOCK:
        raise click.UsageError("Only the steps cancel and not-collected take --no-restock.")
    if paid_by and step not in schemas.STEPS_WITH_MONEY:
        raise click.UsageError("Only the steps confirm-payment, deliver-paid and refund take --paid-by.")
    if text and step not in schemas.STEPS_WITH_TEXT:
        raise click.UsageError(f"The step {step} takes no --text. Send it with comment.")
    query = _parse_query(
        criteria, "all" if criteria["orders"] or criteria["payment"] or criteria["needs_action"] else "open"
    )
    if close_old_day is None:
        close_old_day = query.is_whole_day
    if not yes and not query.orders:
        matches = state.execute(query.to_request(ListOrders, limit=schemas.MAX_BULK_ORDERS + 1))
        if not matches.orders:  # An empty `orders` would select those that come meanwhile.
            _print_result(schemas.BulkResult([], [], []))
            return
        click.confirm(f"Apply '{step}' to {output.pluralize(matches.total, 'order')} (--yes)?", abort=True, err=True)
        query = replace(query, orders=tuple(match.id for match in matches.orders))  # not those that came meanwhile
    update = query.to_request(
        schemas.UpdateOrders,
        action=schemas.BulkStep(step),
        text=text,
        new_date=new_date,
        close_old_day=close_old_day,
        restock=not no_restock,
        paid_by=paid_by or "",
    )
    _print_result(state.execute_and_broadcast(update))


@add_command(order, "shortage", "eggs 12 --date 2027-03-05 --text 'The hens are molting.'")
@click.argument("product", metavar="SKU")
@click.argument("available")
@click.option("--text", default="", help="Message to the buyers.")
@click.option("--substitute", default="", metavar="SKU", help="Offer this instead. Declining cancels what is missing.")
@click.option("--keep-selling", is_flag=True, help="Do not mark the product as sold out.")
@_query_options
def report_shortage(
    state: CliContext,
    /,
    *,
    product: str,
    available: str,
    text: str,
    substitute: str,
    keep_selling: bool,
    **criteria: Any,
) -> None:
    """Give the AVAILABLE quantity of SKU to the earliest orders, cancel the rest and tell those buyers.

    Waiting orders come last. They are accepted with what is left, or rejected. If the rest would still be on hold, you
    decide, and the buyer is told not to pay yet.
    """
    quantity = parse_quantity_input(available)
    shortage = _parse_query(criteria).to_request(
        schemas.ReportShortage,
        sku=product,  # Exact, because "OIL" must not be canceled for a removed "oil".
        available=quantity,
        text=text,
        keep_selling=keep_selling,
        substitute=substitute and state.find_sku(substitute),
    )
    _print_result(state.execute_and_broadcast(shortage))


def _print_result(result: schemas.BulkResult) -> None:
    output.exit_if_json(result)
    output.print_line(f"Updated {output.pluralize(len(result.updated), 'order')}.")
    if result.warning:
        output.print_line(str(result.warning))
    for entry in result.skipped:
        output.print_line(f"Skipped {entry.number or entry.id[:SHORT_ID_LENGTH]}: {entry.reason}")
    for entry in result.untold:
        name = entry.number or entry.id[:SHORT_ID_LENGTH]
        output.print_line(f"Tell {entry.buyer} ({name}) yourself. {entry.reason} {entry.phone}".rstrip())


def _print_days(result: schemas.OrderDayList) -> None:
    rows = ((day.date, day.method, day.order_count) for day in result.days)
    output.print_table(("day", "method", ">orders"), rows, empty="No open orders.")


add_operation(order, schemas.ListOrderDays, _print_days)
