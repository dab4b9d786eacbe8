"""Tests for IBAN and BIC validation and for the SEPA payment QR code."""

from __future__ import annotations

from dataclasses import replace

import pytest
import segno

from coopnode.common.errors import InvalidInputError
from coopnode.protocol.orders.totals import compute_total
from coopnode.sales.invoices import bank_details
from coopnode.sales.invoices.models import BankAccount, DocumentKind, DocumentParty, OrderDocument

IBAN = "DE89370400440532013000"
ACCOUNT = BankAccount("Mill & Söhne", IBAN, "COBADEFFXXX", "2027-00001")
INVOICE = OrderDocument(
    *(DocumentKind.INVOICE, "2027-00001", 0, "ab", "", "", DocumentParty("Mill"), DocumentParty("Ada"), "EUR", ()),
    totals=compute_total([({"unit_price_minor": 12_300}, 1)]),
    prepaid_minor=300,
    account=ACCOUNT,
)


@pytest.mark.parametrize(
    "text", ["de89 3704 0044 0532 0130 00", "GB29 NWBK 6016 1331 9268 19", "CH9300762011623852957"]
)
def test_iban_is_normalized(text: str) -> None:
    assert bank_details.parse_iban(text) == "".join(text.split()).upper()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("DE89370400440532013001", "the check digits do not match"),
        ("DE89370400440532010300", "the check digits do not match"),
        ("DE8937040044053201300", "expected 22 characters for DE, got 21"),
        ("3704 0044", "must start with two letters"),
        ("", "must start with two letters"),
    ],
)
def test_invalid_iban_is_rejected(text: str, message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        bank_details.parse_iban(text)


def test_bic_has_8_or_11_characters() -> None:
    assert bank_details.parse_bic("cobadeff xxx") == "COBADEFFXXX"
    with pytest.raises(InvalidInputError, match="8 or 11"):
        bank_details.parse_bic("COBADEF")


def test_qr_code_encodes_payee_amount_and_reference() -> None:
    # Payload as specified in EPC069-12.
    payload = f"BCD\n002\n1\nSCT\nCOBADEFFXXX\nMill & Söhne\n{IBAN}\nEUR120\n\n\n2027-00001".encode()
    expected = segno.make_qr(payload, error="m", boost_error=False)
    assert bank_details.render_payment_qr(INVOICE) == expected.svg_inline(
        scale=3, border=4, omitsize=True, light="#fff"
    )


@pytest.mark.parametrize(
    "document",
    [
        replace(INVOICE, currency="CHF"),
        replace(INVOICE, kind=DocumentKind.CREDIT_NOTE),
        replace(INVOICE, account=None),
        replace(INVOICE, account=replace(ACCOUNT, iban="DE00370400440532013000")),
        replace(INVOICE, account=replace(ACCOUNT, bic="COBADEFFX")),
        replace(INVOICE, account=replace(ACCOUNT, name=" ")),
        replace(INVOICE, account=replace(ACCOUNT, iban="TR330006100519786457841326")),
        replace(INVOICE, prepaid_minor=12_300),
    ],
    ids=[
        "non-euro currency",
        "credit note",
        "no account",
        "invalid IBAN",
        "invalid BIC",
        "no name",
        "outside SEPA",
        "confirm_payment",
    ],
)
def test_no_qr_code_without_a_sepa_transfer(document: OrderDocument) -> None:
    assert bank_details.render_payment_qr(document) == ""
