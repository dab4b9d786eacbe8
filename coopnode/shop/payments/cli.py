"""The `coopnode payment` commands for payment methods. Payment providers add their own."""

from __future__ import annotations

import os
from typing import Any

import click

from coopnode.node.cli import output
from coopnode.node.cli.command_index import add_subcommands
from coopnode.node.cli.context import CliContext, add_command, is_interactive, with_examples
from coopnode.node.cli.operations import add_operation, refuse_dropped_settings, replace_option
from coopnode.node.cli.option_types import CURRENCY
from coopnode.shop.invoices.bank_accounts import identify_account
from coopnode.shop.invoices.cli import add_account_options
from coopnode.shop.payments import rpc_schemas

KINDS = ("pickup", "door", "invoice", "transfer", "link", "check", "stripe")
API_KEY_VARIABLE = "COOPNODE_STRIPE_API_KEY"
WEBHOOK_SECRET_VARIABLE = "COOPNODE_STRIPE_WEBHOOK_SECRET"  # noqa: S105


@click.group("payment")
@with_examples("coopnode payment add transfer --iban DE89370400440532013000 --days 7", "coopnode payment list")
def payment() -> None:
    """Manage payment methods and refund card payments."""


@add_command(
    payment,
    "add",
    "pickup --text 'Cash or card'",
    "door --shipping van",
    "transfer --routing-number 111000025 --account-number 123456789",
    "invoice --days 30 --members-only",
    "link --name PayPal --url https://paypal.me/example",
    "stripe",
)
@click.argument("kind", type=click.Choice(KINDS))
@click.option("--name", default="", help="Name shown to buyers. An existing name is replaced. Default: the kind.")
@click.option("--days", "due_days", type=click.IntRange(0, 365), help="Days to pay before the order is overdue.")
@click.option("--iban", default="", help="For transfer and invoice. Default: the account in your invoice settings.")
@add_account_options(default="")
@click.option("--account-holder", default="", help="Holder of that account. Default: your business name.")
@click.option("--url", default="", help="For link: the address of your payment page.")
@click.option("--shipping", "shipping_methods", multiple=True, help="For door: only with this method. Repeatable.")
@click.option("--text", default="", help="Instructions for the buyer.")
@click.option("--currency", default="", type=CURRENCY, help="Offer the method only for orders in this currency.")
@click.option("--members-only", is_flag=True, help="Do not offer the method to guests.")
@replace_option
def add_payment_method(state: CliContext, /, *, replace: bool, **settings: Any) -> None:
    """Offer a payment method to buyers.

    For stripe, the API key and the webhook's signing secret are asked for, or read from COOPNODE_STRIPE_API_KEY and
    COOPNODE_STRIPE_WEBHOOK_SECRET. An empty answer keeps the stored value.
    """
    request = rpc_schemas.AddPaymentMethod(rpc_schemas.PaymentMethodSettings(**settings))
    name = request.method.name or request.method.kind
    if not replace and not (saved := state.execute(rpc_schemas.ListPaymentMethods())).is_default:
        refuse_dropped_settings(rpc_schemas.PaymentMethodSettings(**settings | {"name": name}), saved.payment_methods)
    if request.method.kind == "stripe":
        request = rpc_schemas.AddPaymentMethod(
            request.method,
            _read_secret(API_KEY_VARIABLE, "Stripe API key"),
            _read_secret(WEBHOOK_SECRET_VARIABLE, "Webhook signing secret (optional)"),
        )
    output.print_published(state.execute(request), f"Saved payment method '{name}'.")
    _print_test_methods(state.execute(rpc_schemas.ListPaymentMethods()))


def _print_test_methods(result: rpc_schemas.PaymentMethodList) -> None:
    for name in result.test_methods:
        output.print_note(f"'{name}' is in test mode: it takes no real money, so its orders stay unpaid.")


def _print_payment_methods(result: rpc_schemas.PaymentMethodList) -> None:
    output.print_table(("method", "kind", ">days", "paid into", "only for"), map(_format_row, result.payment_methods))
    if result.is_default:
        output.print_note("These are the defaults. The first `coopnode payment add` replaces them.")
    _print_test_methods(result)
    if result.webhook_url:
        output.print_line(f"Stripe webhook URL: {result.webhook_url}")
    for problem in result.problems:
        output.print_line(f"Order {problem.order}: {problem.message}")
    output.print_publication_status(result.publication)


def _read_secret(variable: str, prompt: str) -> str:
    """Read a secret from the environment or the terminal. An option would expose it to other users and the history."""
    if variable in os.environ or not is_interactive():
        return os.environ.get(variable, "")
    return str(click.prompt(prompt, default="", show_default=False, hide_input=True, err=True))


def _format_row(method: rpc_schemas.PaymentMethodSettings) -> tuple[object, ...]:
    audience = ", ".join(filter(None, (method.currency, "members" if method.members_only else "")))
    return method.name, method.kind, method.due_days, identify_account(method) or method.url, audience


add_operation(payment, rpc_schemas.ListPaymentMethods, _print_payment_methods)
add_operation(payment, rpc_schemas.RemovePaymentMethod, "Removed '{name}'.", "PayPal")
add_subcommands(payment)
