"""The `coopnode customer` and `coopnode supplier` commands: trade accounts."""

from __future__ import annotations

from functools import partial
from typing import Any

import click

from coopnode.modules.trade_accounts import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, F, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.shop.orders.addresses import format_address_line
from coopnode.shop.orders.cli.order import customer_options, parse_customer_options
from coopnode.shop.payments.schemas import MANUAL_METHODS, ManualMethod

_note_option = click.option("--note", default="", help="A message to the customer.")
_date_option = click.option("--date", default="", metavar="YYYY-MM-DD", help="When the money moved. Default: today.")
_method_option = click.option(
    "--method",
    type=click.Choice(MANUAL_METHODS),
    help="How the money moved. Default: transfer, or as in the undone top-up.",
)
_reference_option = click.option("--reference", default="", help="For your books, such as the bank's reference.")


@click.group("customer")
@with_examples("coopnode customer list --status pending", 'coopnode customer approve "Corner Cafe" --credit-limit 2000')
def customer() -> None:
    """Manage business customers: terms, credit and balances.

    CUSTOMER is a name or the start of an ID.
    """


def _terms_options(function: F) -> F:
    options = (
        click.argument("name", metavar="CUSTOMER"),
        click.option("--credit-limit", help="The most that the customer may owe. New accounts: 0, no credit."),
        click.option("--currency", help="The account's currency. New accounts: your shop's."),
        click.option("--days", "payment_days", type=int, help="Days to pay an invoice. New accounts: 30."),
        click.option("--monthly/--no-monthly", "monthly_invoice", default=None, help="Send one invoice a month."),
        click.option(
            "--tax-exempt",
            "exemption_reason",
            metavar="REASON",
            help='Charge no tax at all; "" to charge it again. For one tax, such as PST, use `customer exempt`.',
        ),
        click.option(
            "--vat-id-verified/--no-vat-id-verified",
            default=None,
            help="Accept tax-free orders under this customer's VAT ID automatically.",
        ),
        click.option("--price-list", metavar="NAME", help='The price list that applies; "" for none.'),
        _note_option,
    )
    for option in reversed(options):
        function = option(function)
    return function


@add_command(customer, "add", '--name "Corner Cafe" --phone "0761 12345"')
@customer_options
@click.option("--vat-id", default="", help="The customer's VAT ID.")
@click.option("--replace", default="", metavar="CUSTOMER", help="Replace the details of this company instead.")
def add_customer(state: CliContext, /, vat_id: str, replace: str, **options: str) -> None:
    """Open an account for a business that orders by phone or at the counter."""
    details = parse_customer_options(options)
    details.vat_id = vat_id
    _print_customer(state.execute(schemas.SaveCustomer(details, replace)))


@add_command(customer, "approve", '"Corner Cafe" --credit-limit 2000 --days 14 --monthly')
@_terms_options
def approve_customer(state: CliContext, /, name: str, **terms: Any) -> None:
    """Approve an application, lift a suspension, or open an account for a member."""
    _print_customer(state.execute(schemas.SetCustomerTerms(name, "approved", **terms)))


@add_command(customer, "set", '"Corner Cafe" --price-list Restaurants')
@_terms_options
def set_terms(state: CliContext, /, name: str, **terms: Any) -> None:
    """Change a customer's terms. Orders that are already placed keep theirs."""
    _print_customer(state.execute(schemas.SetCustomerTerms(name, **terms)))


@add_command(customer, "suspend", '"Corner Cafe" --note "Invoice 2027-00012 is overdue."')
@click.argument("name", metavar="CUSTOMER")
@_note_option
def suspend_customer(state: CliContext, name: str, *, note: str) -> None:
    """Stop a customer from ordering on account."""
    _print_customer(state.execute(schemas.SetCustomerTerms(name, "suspended", note=note)))


@add_command(customer, "decline", '"Corner Cafe"')
@click.argument("name", metavar="CUSTOMER")
@_note_option
def decline_customer(state: CliContext, name: str, *, note: str) -> None:
    """Decline an application or close a settled account. Its data is erased after 90 days."""
    _print_customer(state.execute(schemas.SetCustomerTerms(name, "declined", note=note)))


@add_command(customer, "move", '"Corner Cafe" bakery')
@click.argument("name", metavar="CUSTOMER")
@click.argument("site")
@click.option("--refuse", is_flag=True, help="Keep the account where it is.")
def decide_move(state: CliContext, name: str, site: str, *, refuse: bool) -> None:
    """Confirm a requested move to the member's SITE.

    Anyone with an export of the company's account can request one, so first ask a contact whom you know.
    """
    _print_customer(state.execute(schemas.DecideCustomerMove(name, site, not refuse)))


@add_command(customer, "top-up", '"Corner Cafe" 500')
@click.argument("name", metavar="CUSTOMER")
@click.argument("amount")
@_reference_option
@_date_option
@_method_option
@click.option("--undo", is_flag=True, help="It has bounced or was mistyped. Orders that have used it become unpaid.")
def top_up(
    state: CliContext, name: str, amount: str, *, reference: str, date: str, method: ManualMethod | None, undo: bool
) -> None:
    """Record a customer's payment. It pays their open invoices first, then their oldest orders on account."""
    request = schemas.AddPrepaidCredit(
        name, amount, reference=reference, date=date, method=method or "", is_reversal=undo
    )
    _print_customer(state.execute(request))


@add_command(customer, "pay-back", '"Corner Cafe" 120.50')
@click.argument("name", metavar="CUSTOMER")
@click.argument("amount")
@_reference_option
@_date_option
@_method_option
def pay_back(
    state: CliContext, name: str, amount: str, *, reference: str, date: str, method: ManualMethod | None
) -> None:
    """Record that you have paid back unused prepaid credit."""
    request = schemas.AddPrepaidCredit(
        name, amount, is_repayment=True, reference=reference, date=date, method=method or ""
    )
    _print_customer(state.execute(request))


@click.group("supplier")
@with_examples("coopnode supplier apply bakery mill", "coopnode supplier list")
def supplier() -> None:
    """Apply for trade accounts and see what you owe."""


def _print_issued(result: schemas.InvoiceRunResult) -> None:
    output.print_line(f"Issued invoice {', '.join(result.numbers)}.")
    for problem in result.problems:
        output.print_note(str(problem))


def _print_accounts(result: schemas.TradeAccountList, *, is_seller: bool = False) -> None:
    amounts = ("balance", "overdue", "prepaid", "available")
    rows = [
        (
            *((view.customer[:8], view.name) if is_seller else (view.seller[:8], view.seller_name)),
            view.status,
            *(getattr(view.terms, name).text if view.terms else "" for name in amounts),
        )
        for view in result.accounts
    ]
    output.print_table(("ID", "name", "status", *(f">{name}" for name in amounts)), rows, empty="No trade accounts.")


def _describe_exemption(exemption: schemas.ExemptionView) -> str:
    end = exemption.last_day and f"{'expired after' if exemption.is_expired else 'until'} {exemption.last_day}"
    return " ".join(filter(None, (exemption.place, exemption.tax, exemption.certificate, end)))


def _print_customer(view: schemas.CustomerView) -> None:
    output.exit_if_json(view)
    address = view.address
    terms = view.terms
    fields: dict[str, object] = {
        "Customer": f"{view.name} ({view.customer[:8]})",
        "Status": view.status,
        "Home site": view.home_name,
        "Asks to move to": view.candidate_name,
        "Address": address and f"{format_address_line(address)}, {address.country}",
        "Email": view.email,
        "VAT ID": view.vat_id + (" (verified)" if view.vat_id and terms and terms.vat_id_verified else ""),
        "Message": " ".join(view.application_text.split()),
    }
    if terms is not None:
        fields |= {
            "Terms": f"{terms.payment_days} days" + (", monthly invoice" if terms.monthly_invoice else ""),
            "Tax exemption": terms.exemption_reason,
            "Certificates": "; ".join(map(_describe_exemption, view.exemptions)),
            "Price list": terms.price_list,
            "Credit limit": terms.credit_limit.text,
            "Balance": terms.balance.text,
            "Prepaid credit": terms.prepaid.text,
            "Available": terms.available.text,
            "On credit hold": ", ".join(order.id[:8] for order in view.orders if order.is_held),
        }
    output.print_fields({name: value for name, value in fields.items() if value})
    if terms is not None and terms.invoices:
        rows = [
            (
                row.number,
                output.format_time(row.due_ms).split()[0],
                row.amount.text,
                "overdue" if row.is_overdue else "",
            )
            for row in terms.invoices
        ]
        output.print_table(("invoice", "due", ">open", "status"), rows)


add_operation(customer, schemas.ListCustomers, partial(_print_accounts, is_seller=True), "", "--status overdue")
add_operation(customer, schemas.GetCustomer, _print_customer, '"Corner Cafe"')
add_operation(customer, schemas.IssueMonthlyInvoice, _print_issued, '"Corner Cafe"')
add_operation(supplier, schemas.ApplyToSuppliers, _print_accounts, 'bakery mill --text "About 400 EUR a month."')
add_operation(supplier, schemas.ListSuppliers, _print_accounts)
add_operation(customer, schemas.AddTaxExemption, _print_customer, '"Corner Cafe" US-TX 32012345678 --until 2030-03-31')
add_operation(customer, schemas.RemoveTaxExemption, _print_customer, '"Corner Cafe" US-TX')
