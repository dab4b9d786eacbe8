"""The `coopnode payment refund` command."""

from __future__ import annotations

import click

from coopnode.common.money import parse_price_input
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, define_command
from coopnode.shop.orders.rpc_schemas import GetOrder
from coopnode.shop.payments.rpc_schemas import RefundCardPayment


@define_command("refund", "coopnode payment refund 2027-00012", "coopnode payment refund 2027-00012 --amount 2.50")
@click.argument("name", metavar="ORDER")
@click.option("--amount", help="Amount. Default: what the buyer has overpaid.")
def refund_card_payment(state: CliContext, name: str, *, amount: str | None) -> None:
    """Pay a card payment back through Stripe."""
    order = state.execute(GetOrder(name, "seller"))
    amount_minor = None if amount is None else parse_price_input(amount, order.currency, is_signed=True)
    refund = state.execute(RefundCardPayment(order.id, amount_minor, order.version))
    output.exit_if_json(refund)
    output.print_line(f"Refund of {refund.text} queued. The running node sends it to Stripe and records it.")
