"""The `coopnode invoice settings` commands."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

import click
from msgspec.structs import asdict

from coopnode.common.country_defaults import has_eu_rules
from coopnode.common.rpc import parse_request
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import COUNTRY
from coopnode.shop.invoices import rpc_schemas
from coopnode.shop.invoices.bank_accounts import AccountNumbers

_FIELD_LABELS = {
    "vat_id": "VAT ID",
    "tax_number": "tax number",
    "peppol": "Peppol address",
    "exemption_reason": "tax exemption reason",
    "exemption_code": "tax exemption code",
    "tax_free_eu_sales": "tax-free for EU businesses",
    "reverse_charge_tag": "domestic reverse charge tag",
    "tax_free_exports": "exports outside the EU",
    "account_holder": "account holder",
}
_ACCOUNT_OPTIONS = {
    "--routing-number": "ABA routing number (United States).",
    "--sort-code": "Sort code (United Kingdom).",
    "--transit-number": "Transit number (Canada).",
    "--institution-number": "Institution number (Canada).",
    "--bsb": "BSB (Australia).",
    "--bank-code": "The bank's code in any other country.",
    "--account-number": "Account number at that bank.",
    "--bic": "BIC (SWIFT code), for payments from abroad.",
}
_CommandT = TypeVar("_CommandT", bound=Callable[..., None])


def add_account_options(*, default: str | None) -> Callable[[_CommandT], _CommandT]:
    """Return a decorator that gives a command an option for each field of a bank account but the IBAN."""

    def decorate(command: _CommandT) -> _CommandT:
        for name, text in reversed(_ACCOUNT_OPTIONS.items()):
            command = click.option(name, default=default, help=text)(command)
        return command

    return decorate


@click.group("invoice")
@with_examples("coopnode invoice settings show")
def invoice() -> None:
    """Manage your invoice settings and payment details."""


@invoice.group("settings")
@with_examples(
    "coopnode invoice settings set --vat-id DE136695976 --iban 'DE89 3704 0044 0532 0130 00'",
    "coopnode invoice settings show",
)
def invoice_settings() -> None:
    """Manage your invoice settings and payment details."""


@add_command(
    invoice_settings,
    "set",
    "coopnode invoice settings set --payment-days 30 --automatic",
    "coopnode invoice settings set --bic ''",
)
@click.option("--name", help="Legal business name.")
@click.option("--address", help="Street and number.")
@click.option("--postcode", help="Postcode.")
@click.option("--city", help="City.")
@click.option("--region", help="State or province, such as TX. Default: that of the postal code.")
@click.option("--country", type=COUNTRY, help="Country: its name or two-letter code.")
@click.option("--email", help="Contact email address.")
@click.option("--phone", help="Contact phone number.")
@click.option("--vat-id", help="VAT ID, such as DE136695976.")
@click.option("--tax-number", help="Tax number, such as an EIN or a GST/HST number.")
@click.option("--registration", help="Company registration number.")
@click.option("--exemption-reason", help="Legally required exemption note, if you do not charge tax.")
@click.option(
    "--tax-status-since",
    default="",
    metavar="DATE",
    help="The day on which your exemption began or ended. Default: the day on which you change its note.",
)
@click.option("--exemption-code", help="Exemption code, such as VATEX-FR-FRANCHISE.")
@click.option("--peppol", help="Your Peppol address, such as 9930:DE136695976.")
@click.option(
    "--tax-free-eu-sales",
    type=click.Choice(["goods", "services", ""]),
    help="What you sell tax-free to businesses in other EU countries; '' for nothing.",
)
@click.option(
    "--reverse-charge-tag", metavar="TAG", help="Apply domestic reverse charge to products with this tag; '' for none."
)
@click.option(
    "--tax-free-exports/--no-tax-free-exports",
    default=None,
    help="For shops in the EU: charge no tax on goods that leave it.",
)
@click.option("--default-tax-rate", metavar="PERCENT", help="For products without a tax rate of their own.")
@click.option(
    "--advance-tax",
    type=click.Choice(["payment", "delivery", ""]),
    help="When the tax on an advance payment is due; '' for your country's rule.",
)
@click.option("--iban", help="IBAN for payments.")
@add_account_options(default=None)
@click.option("--account-holder", help="Account holder, if different from the business name.")
@click.option("--payment-days", type=click.IntRange(0, 365), help="Payment terms in days; 0 means due immediately.")
@click.option("--note", help="Note printed on every invoice.")
@click.option("--prefix", help="Invoice number prefix, such as C-.")
@click.option("--automatic/--manual", default=None, help="Issue invoices automatically on shipment.")
@click.option("--retention-years", type=int, help="Years for which invoices survive `order erase`. Default: 10.")
def set_invoice_settings(state: CliContext, /, **options: str | int | None) -> None:
    """Update the settings for future invoices.

    Omitted options stay unchanged; '' clears a value.
    """
    _print_settings(state.execute(parse_request(rpc_schemas.SetInvoiceSettings, options)))


def _print_settings(settings: rpc_schemas.InvoiceSettingsView) -> None:
    from coopnode.shop.invoices import tax_ids

    output.exit_if_json(settings)
    fields = asdict(settings.issuer) | {
        "default_tax_rate": settings.default_tax_rate,
        "tax_free_eu_sales": settings.tax_free_eu_sales,
        "reverse_charge_tag": settings.reverse_charge_tag,
        "account_holder": settings.account_holder,
        **{name.replace("_", " "): value for name, value in AccountNumbers.of(settings).fields.items()},
        "note": settings.note,
        "prefix": settings.prefix,
        "tax_free_exports": "tax exempt" if settings.tax_free_exports else "",
        "payment terms": f"within {output.pluralize(settings.payment_days, 'day')}"
        if settings.payment_days
        else "due immediately",
        "advances taxed on": settings.advance_tax,
        "kept for": output.pluralize(settings.retention_years, "year"),
        "issued": "automatically on shipment" if settings.automatic else "manually",
    }
    labels = dict(_FIELD_LABELS)
    if not has_eu_rules(country := settings.issuer.country):
        labels |= {"vat_id": tax_ids.get_vat_id_label(country), "tax_number": tax_ids.get_tax_number_label(country)}
    rows = [(labels.get(name, name), ", ".join(value.splitlines())) for name, value in fields.items() if value]
    output.print_table(("invoice settings", ""), rows)
    if settings.missing_fields:
        missing = ", ".join(_FIELD_LABELS.get(name, name) for name in settings.missing_fields)
        output.print_note(f"Before you can issue invoices, also set: {missing}.")


add_operation(invoice_settings, rpc_schemas.GetInvoiceSettings, _print_settings, "coopnode invoice settings show")
