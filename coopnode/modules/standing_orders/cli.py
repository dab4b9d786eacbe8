"""The `coopnode standing-order` commands: purchases that repeat."""

from __future__ import annotations

import click

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.unit_names import format_with_unit
from coopnode.modules.standing_orders import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.shop.orders.cli.order_actions import parse_sku_quantity


@click.group("standing-order")
@with_examples("coopnode standing-order create 2027-00012 --weeks 2", "coopnode standing-order list")
def standing_order() -> None:
    """Repeat a purchase every few weeks."""


@add_command(standing_order, "edit", "7c1f flour=8 salt=0 --weeks 4")
@click.argument("prefix", metavar="ID")
@click.argument("items", nargs=-1)
@click.option("--weeks", type=int, help="Weeks between orders.")
@click.option("--next", "next_date", default="", help="Date of the next order, as YYYY-MM-DD.")
@click.option("--seller", default="", help="Name of the seller of ITEMS, if there are several.")
def edit(
    state: CliContext, prefix: str, items: tuple[str, ...], *, weeks: int | None, next_date: str, seller: str
) -> None:
    """Change the dates, or the quantities of ITEMS (SKU=QUANTITY; 0 removes)."""
    parts = _find(state, prefix).parts
    sellers = {part.member for part in parts if not part.is_route and seller.casefold() in part.member_name.casefold()}
    if items and len(sellers) != 1:
        raise InvalidInputError("Name one of the standing order's sellers with --seller.")
    quantities = [
        (min(sellers), sku, 1 if quantity is None else quantity) for sku, quantity in map(parse_sku_quantity, items)
    ]
    _print(state.execute(schemas.EditStandingOrder(prefix, weeks, next_date, quantities)))


def _add_action(name: str, summary: str) -> None:
    def change(state: CliContext, prefix: str) -> None:
        seen = _find(state, prefix).prices if name == "accept-prices" else ""
        _print(state.execute(schemas.ChangeStandingOrder(prefix, name.replace("-", "_"), seen)))

    change.__doc__ = summary
    add_command(standing_order, name, "7c1f")(click.argument("prefix", metavar="ID")(change))


_add_action("skip", "Skip the next order.")
_add_action("pause", "Order nothing until you resume.")
_add_action("resume", "Continue with the next date that has not passed.")
_add_action("accept-prices", "Agree to the current totals.")
_add_action("end", "End a standing order. Orders already placed remain.")


def _find(state: CliContext, prefix: str) -> schemas.StandingOrderView:
    for view in state.execute(schemas.ListStandingOrders()).standing_orders:
        if view.id.startswith(prefix):
            return view
    raise NotFoundError("There is no standing order '{id}'. It may have ended.", id=truncate_input(prefix))


def _print(result: schemas.StandingOrderList | schemas.StandingOrderView) -> None:
    output.exit_if_json(result)
    views = result.standing_orders if isinstance(result, schemas.StandingOrderList) else [result]
    for view in views:
        status = f"paused. {view.problem or ''}" if view.is_paused else f"next on {view.next_date}"
        output.print_line(f"{view.id[:8]}  weeks between orders: {view.interval_weeks}, {status}".rstrip())
        for part in view.parts:
            items = _format_items(part)
            total = part.current_total.text if part.current_total and part.is_complete else "not available as ordered"
            consent = " (higher than agreed: see `coopnode standing-order accept-prices`)" if part.needs_consent else ""
            output.print_line(f"   {part.member_name}: {items}; {total}{consent} {part.delivery_date}".rstrip())
            if part.is_awaiting_approval:
                output.print_line("   Its last order is not placed yet: see `coopnode order list --purchases`.")
    if not views:
        output.print_line("No standing orders. Start one with `coopnode standing-order create`.")


def _print_subscribers(result: schemas.SubscriberList) -> None:
    rows = [
        (
            row.name,
            row.phone or row.email,
            row.next_date,
            _format_items(row.part),
            "yes" if row.needs_attention else "",
        )
        for row in result.subscribers
    ]
    output.print_table(("name", "contact", "next order", "items", "needs attention"), rows)


def _format_items(part: schemas.StandingPartView) -> str:
    return ", ".join(f"{format_with_unit(item.quantity, item.unit_label or 'x')} {item.title}" for item in part.items)


add_operation(standing_order, schemas.CreateStandingOrder, _print, "2027-00012 --weeks 2 --next 2027-03-08")
add_operation(standing_order, schemas.ListStandingOrders, _print)
add_operation(standing_order, schemas.ListSubscribers, _print_subscribers, name="subscribers")
