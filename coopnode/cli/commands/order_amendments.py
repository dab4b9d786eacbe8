"""The `coopnode order` commands that change an accepted order, or answer such a change."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.commands.order_actions import (
    BUYER,
    SELLER,
    parse_sku_quantity,
    print_action_result,
    print_amendment,
)
from coopnode.cli.context import CliContext, define_command
from coopnode.common.errors import InvalidInputError
from coopnode.common.money import parse_discount_input, parse_price_input
from coopnode.protocol.decimals import Quantity
from coopnode.sales.amendments.rpc_schemas import AmendOrder, OrderChanges, PreviewAmendment
from coopnode.sales.orders.rpc_schemas import GetOrder, SubmitOrderAction
from coopnode.sales.schemas import AmendmentSchema


@define_command(
    "amend",
    "coopnode order amend 2027-00012 --line cheese=0.372",
    "coopnode order amend 2027-00012 --line flour-1kg=0 --line rye-1kg=4 --reason 'Wheat is sold out.'",
    "coopnode order amend 2027-00012 --discount 10% --dry-run",
)
@click.argument("name", metavar="ORDER")
@click.option(
    "--line",
    "lines",
    multiple=True,
    metavar="SKU=QUANTITY",
    help="New quantity or final weight. A new SKU adds the product, and 0 removes one. Repeatable.",
)
@click.option("--keep-prices", is_flag=True, help="Do not evaluate quantity prices and shipping rates again.")
@click.option("--shipping-fee", metavar="AMOUNT", help="New shipping fee.")
@click.option("--discount", default="", metavar="AMOUNT|PERCENT%", help="Take this off the price, including tax.")
@click.option("--discount-on", default="", metavar="SKU", help="Limit the discount to this product.")
@click.option("--remove-discounts", is_flag=True, help="Withdraw earlier discounts.")
@click.option("--reason", default="", help="Reason shown to the buyer, and next to a discount on the invoice.")
@click.option("--dry-run", is_flag=True, help="Show the result without changing the order.")
def amend_order(
    state: CliContext,
    /,
    name: str,
    *,
    lines: tuple[str, ...],
    keep_prices: bool,
    remove_discounts: bool,
    dry_run: bool,
    **options: str,
) -> None:
    """Add, substitute, reweigh or discount items of an accepted order.

    New items, higher prices and quantities beyond the weight tolerance wait for the buyer's consent.
    """
    view, fee = state.execute(GetOrder(name, SELLER)), options["shipping_fee"]
    discount_minor, discount_bp = parse_discount_input(options["discount"], view.currency)
    changes = OrderChanges(
        quantities=[_parse_line(line) for line in lines],
        keep_prices=keep_prices,
        shipping_fee_minor=None if fee is None else parse_price_input(fee, view.currency, is_signed=True),
        discount_minor=discount_minor,
        discount_bp=discount_bp,
        discount_sku=options["discount_on"],
        remove_discounts=remove_discounts,
        reason=options["reason"],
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


@define_command("accept-amendment", "coopnode order accept-amendment 2027-00012")
@click.argument("name", metavar="ORDER")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
def accept_amendment(state: CliContext, name: str, *, yes: bool) -> None:
    """Accept the change that the seller has proposed."""
    amendment = _get_pending(state, name, BUYER)
    if not output.wants_json():
        print_amendment(amendment)
    if not yes:
        click.confirm(f"Accept the new total of {amendment.total.after.text}?", abort=True, err=True)
    view = state.execute_and_broadcast(SubmitOrderAction(name, "accept_amendment", {"amendment": amendment.id}, BUYER))
    print_action_result(view, "accept_amendment")


@define_command("reject-amendment", "coopnode order reject-amendment 2027-00012")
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


COMMANDS = (amend_order, accept_amendment, reject_amendment)
