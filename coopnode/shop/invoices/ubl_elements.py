"""Helpers to write UBL 2.1 (Universal Business Language) XML, as used for invoices and catalogs.

Empty elements are omitted because the schema rejects them. Callers must emit elements in schema order.
"""

from __future__ import annotations

from decimal import Decimal

from coopnode.common.money import currency_exponent
from coopnode.common.xml import escape_attribute, escape_text

URN = "urn:oasis:names:specification:ubl:schema:xsd:"


def open_document(name: str) -> str:
    """Return the XML declaration and the opening tag of the document type `name`."""
    return (
        '<?xml version="1.0" encoding="UTF-8"?>\n'
        f'<{name} xmlns="{URN}{name}-2" xmlns:cac="{URN}CommonAggregateComponents-2" '
        f'xmlns:cbc="{URN}CommonBasicComponents-2">\n'
    )


def close_document(name: str) -> str:
    """Return the document's closing tag."""
    return f"</{name}>\n"


def basic_element(name: str, text: str, **attributes: str) -> str:
    """Return a UBL leaf element (`cbc:` namespace) with text, or "" if the text is empty."""
    if not text:
        return ""
    attribute_text = "".join(f' {key}="{escape_attribute(value)}"' for key, value in attributes.items())
    return f"<cbc:{name}{attribute_text}>{escape_text(text)}</cbc:{name}>"


def aggregate_element(name: str, children: str) -> str:
    """Return a UBL container element (`cac:` namespace) around `children`, or "" if there are none."""
    return f"<cac:{name}>{children}</cac:{name}>" if children else ""


def amount_element(name: str, minor: int | Decimal, currency: str) -> str:
    """Return a UBL element for an amount of money. Unit prices may include fractions of a minor unit (cent)."""
    return basic_element(name, f"{Decimal(minor).scaleb(-currency_exponent(currency)):f}", currencyID=currency)
