"""The `coopnode papers` commands: invoice settings."""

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
    "vat_id": "VAT id",
    "tax_number": "tax number",
    "peppol": "Peppol address",
    "exempt": "no tax, because",
    "exempt_code": "no tax, as a code",
    "abroad": "firms abroad, without tax",
    "reverse": "firms at home owe the tax on",
    "exports": "sent out of the European Union",
    "holder": "account of",
}


@click.group("papers")
@with_examples("coopnode papers set --vat-id DE136695976 --iban 'DE89 3704 0044 0532 0130 00'", "coopnode papers show")
def invoice_settings() -> None:
    """Manage your invoice settings and payment details."""


@invoice_settings.command("set")
@click.option("--name", help="Your name by law; without it the one in your profile.")
@click.option("--address", help="Street and number.")
@click.option("--postcode", help="Postcode.")
@click.option("--city", help="Town.")
@click.option("--country", help="Two letters (ISO 3166-1).")
@click.option("--email", help="Where buyers write to.")
@click.option("--phone", help="Where buyers call.")
@click.option("--vat-id", help="Such as DE136695976.")
@click.option("--tax-number", help="By which your tax office knows you.")
@click.option("--registration", help="In the register of companies.")
@click.option("--exempt", help="Why you charge no tax, if you charge none: the sentence that your law wants there.")
@click.option("--exempt-code", help="The same for programs, such as VATEX-FR-FRANCHISE.")
@click.option("--peppol", help="Your address in the Peppol network, such as 9930:DE136695976.")
@click.option(
    "--abroad",
    type=click.Choice(["goods", "services", ""]),
    help="What firms in other countries of the European Union buy without tax; '' for nothing.",
)
@click.option("--reverse", metavar="TAG", help="For articles with this tag firms at home owe the tax; '' for none.")
@click.option("--exports/--no-exports", default=None, help="Charge no tax on what you send out of the European Union.")
@click.option("--iban", help="Where buyers pay to.")
@click.option("--bic", help="Only for banks outside of the euro area.")
@click.option("--holder", help="Of the account, if that is another name.")
@click.option("--days", type=click.IntRange(0, 365), help="So many days buyers have to pay; 0: at once.")
@click.option("--note", help="A word that stands on each invoice.")
@click.option("--prefix", help="Stands before each number, such as C-.")
@click.option("--automatic/--by-hand", default=None, help="Write an invoice by itself when goods leave.")
@json_option
@with_examples("coopnode papers set --days 30 --automatic", "coopnode papers set --bic ''")
@pass_state
def set_invoice_settings(state: CliContext, /, *, as_json: bool, **said: Any) -> None:
    """Update the settings for future invoices.

    Omitted options stay unchanged; '' clears a value.
    """
    _print_settings(
        state.call("papers.set", said={name: value for name, value in said.items() if value is not None}), as_json
    )


@invoice_settings.command("show")
@json_option
@with_examples("coopnode papers show")
@pass_state
def show_invoice_settings(state: CliContext, *, as_json: bool) -> None:
    """Show your invoice settings."""
    _print_settings(state.call("papers.show"), as_json)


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
        rows.append((_FIELD_LABELS["exports"], "without tax"))
    rows.append(("to pay", f"within {output.pluralize(response['days'], 'day')}" if response["days"] else "at once"))
    rows.append(("written", "by itself when goods leave" if response["automatic"] else "by hand"))
    output.print_table(("on your invoices", ""), rows)
    if response["lacks"]:
        missing = ", ".join(_FIELD_LABELS.get(name, name) for name in response["lacks"])
        output.print_note(f"Most countries want this on an invoice too: {missing}.")
