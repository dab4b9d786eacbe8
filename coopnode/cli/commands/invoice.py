"""The `coopnode invoice settings` commands: invoice settings."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples

_SELLER_FIELDS = (
    *("name", "address", "postcode", "city", "country", "email", "phone"),
    *("vat_id", "tax_number", "registration", "peppol", "exempt", "exempt_code"),
)
_FIELD_LABELS = {
    "vat_id": "VAT ID",
    "tax_number": "tax number",
    "peppol": "Peppol address",
    "exempt": "tax exemption reason",
    "exempt_code": "tax exemption code",
    "abroad": "tax-free for EU businesses",
    "reverse": "domestic reverse charge tag",
    "exports": "exports outside the EU",
    "holder": "account holder",
}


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


@invoice_settings.command("set")
@click.option("--name", help="Legal business name. Default: the name in your profile.")
@click.option("--address", help="Street and number.")
@click.option("--postcode", help="Postcode.")
@click.option("--city", help="City.")
@click.option("--country", help="Two-letter country code (ISO 3166-1).")
@click.option("--email", help="Contact email address.")
@click.option("--phone", help="Contact phone number.")
@click.option("--vat-id", help="VAT ID, such as DE136695976.")
@click.option("--tax-number", help="Tax number.")
@click.option("--registration", help="Company registration number.")
@click.option("--exempt", help="Legally required exemption note, if you do not charge tax.")
@click.option("--exempt-code", help="Exemption code, such as VATEX-FR-FRANCHISE.")
@click.option("--peppol", help="Your Peppol address, such as 9930:DE136695976.")
@click.option(
    "--abroad",
    type=click.Choice(["goods", "services", ""]),
    help="What you sell tax-free to businesses in other EU countries; '' for nothing.",
)
@click.option("--reverse", metavar="TAG", help="Apply domestic reverse charge to products with this tag; '' for none.")
@click.option("--exports/--no-exports", default=None, help="Charge no tax on exports outside the European Union.")
@click.option("--iban", help="IBAN for payments.")
@click.option("--bic", help="BIC; only needed for banks outside the euro area.")
@click.option("--holder", help="Account holder, if different from the business name.")
@click.option("--days", type=click.IntRange(0, 365), help="Payment terms in days; 0 means due immediately.")
@click.option("--note", help="Note printed on every invoice.")
@click.option("--prefix", help="Invoice number prefix, such as C-.")
@click.option("--automatic/--manual", default=None, help="Issue invoices automatically on shipment.")
@json_option
@with_examples("coopnode invoice settings set --days 30 --automatic", "coopnode invoice settings set --bic ''")
@pass_state
def set_invoice_settings(state: CliContext, /, *, as_json: bool, **options: Any) -> None:
    """Update the settings for future invoices.

    Omitted options stay unchanged; '' clears a value.
    """
    _print_settings(
        state.call("invoice_settings.set", data={name: value for name, value in options.items() if value is not None}),
        as_json,
    )


@invoice_settings.command("show")
@json_option
@with_examples("coopnode invoice settings show")
@pass_state
def show_invoice_settings(state: CliContext, *, as_json: bool) -> None:
    """Show your invoice settings."""
    _print_settings(state.call("invoice_settings.show"), as_json)


def _print_settings(response: dict[str, Any], as_json: bool) -> None:
    if as_json:
        output.print_json(response)
        return
    general = {name: response[name] for name in ("abroad", "reverse", "holder", "iban", "bic", "note", "prefix")}
    fields = {name: response["seller"].get(name, "") for name in _SELLER_FIELDS} | general
    rows = [
        (_FIELD_LABELS.get(name, name), ", ".join(str(value).splitlines())) for name, value in fields.items() if value
    ]
    if response["exports"]:
        rows.append((_FIELD_LABELS["exports"], "tax exempt"))
    rows.append(
        (
            "payment terms",
            f"within {output.pluralize(response['days'], 'day')}" if response["days"] else "due immediately",
        )
    )
    rows.append(("written", "automatically on shipment" if response["automatic"] else "manually"))
    output.print_table(("invoice settings", ""), rows)
    if response["lacks"]:
        missing = ", ".join(_FIELD_LABELS.get(name, name) for name in response["lacks"])
        output.print_note(f"Most countries also require the following on invoices: {missing}.")
