"""Tests for IBAN and BIC validation and for the SEPA payment QR code."""

from __future__ import annotations

import pytest
import segno
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.shop.invoices import bank_details
from coopnode.shop.invoices.models import BankAccount, DocumentKind, DocumentParty, DocumentTotals, Invoice

pytestmark = pytest.mark.quick


IBAN = "DE89370400440532013000"
ACCOUNT = BankAccount("Mill & Söhne", IBAN, "COBADEFFXXX", "2027-00001")
INVOICE = Invoice(
    kind=DocumentKind.INVOICE,
    number="2027-00001",
    order_id="ab",
    order_number="",
    purchase_order_number="",
    seller=DocumentParty("Mill"),
    buyer=DocumentParty("Ada"),
    currency="EUR",
    totals=DocumentTotals(payable_minor=12_000),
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
        ("DE8937040044053201300", "missing characters"),
        ("DE5137040044053201300", "accounts in DE have another length"),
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
    assert bank_details.render_svg(bank_details.make_payment_qr(INVOICE)) == expected.svg_inline(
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
        replace(INVOICE, totals=DocumentTotals()),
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
def test_no_qr_code_without_a_sepa_transfer(document: Invoice) -> None:
    assert bank_details.make_payment_qr(document) is None
