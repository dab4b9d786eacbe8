"""IBAN and BIC validation, and payment QR codes.

Only the format is checked; a valid number may still belong to someone else.
"""

from __future__ import annotations

import re
from decimal import Decimal

import segno.helpers

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.sales.invoices.models import DocumentKind, OrderDocument

# Country and length from the SWIFT IBAN registry. For other countries only the check digits are verified.
_IBAN_REGISTRY = (
    "AD24 AE23 AL28 AT20 AZ28 BA20 BE16 BG22 BH22 BI27 BR29 BY28 CH21 CR22 CY28 CZ24 DE22 DJ27 DK18 DO28 EE20 EG29"
    " ES24 FI18 FK18 FO18 FR27 GB22 GE22 GI23 GL18 GR27 GT28 HN28 HR21 HU28 IE22 IL23 IQ23 IS26 IT27 JO30 KW30 KZ20"
    " LB28 LC32 LI21 LT20 LU20 LV21 LY25 MC27 MD24 ME22 MK19 MN20 MR27 MT31 MU30 NI28 NL18 NO15 OM23 PK24 PL28 PS29"
    " PT25 QA29 RO24 RS22 RU33 SA24 SC31 SD18 SE24 SI19 SK24 SM27 SO23 ST25 SV28 TL23 TN24 TR26 UA29 VA22 VG24 XK20"
    " YE30"
)
_IBAN_LENGTHS = {entry[:2]: int(entry[2:]) for entry in _IBAN_REGISTRY.split()}
_SEPA_CODES = (
    "AD AL AT BE BG CH CY CZ DE DK EE ES FI FR GB GI GR HR HU IE IS IT LI LT LU LV MC MD ME MK MT NL NO PL PT RO RS SE"
    " SI SK SM VA"
)
_SEPA_COUNTRIES = frozenset(_SEPA_CODES.split())
_IBAN = re.compile(r"[A-Z]{2}[0-9]{2}[A-Z0-9]{11,30}")
_BIC = re.compile(r"[A-Z]{4}[A-Z]{2}[A-Z0-9]{2}(?:[A-Z0-9]{3})?")
_MAX_EPC_AMOUNT_MINOR = 99_999_999_999
_MAX_NAME_CHARS, _MAX_REFERENCE_CHARS = 70, 140


def parse_iban(text: str) -> str:
    """Normalize and validate an IBAN (ISO 13616). Raises InvalidInputError."""
    iban = "".join(text.split()).upper()
    if not _IBAN.fullmatch(iban):
        raise InvalidInputError(
            "'{text}' is not a valid IBAN: it must start with two letters and two digits, such as DE89.",
            text=truncate_input(text),
        )
    length = _IBAN_LENGTHS.get(iban[:2], len(iban))
    if len(iban) != length:
        raise InvalidInputError(
            "'{text}' is not a valid IBAN: expected {length} characters for {iban}, got {count}.",
            text=truncate_input(text),
            length=length,
            iban=iban[:2],
            count=len(iban),
        )
    if compute_mod97(iban) != 1:
        raise InvalidInputError(
            "'{text}' is not a valid IBAN: the check digits do not match. Check for typos.", text=truncate_input(text)
        )
    return iban


def parse_bic(text: str) -> str:
    """Normalize and validate a BIC. Raises InvalidInputError."""
    bic = "".join(text.split()).upper()
    if not _BIC.fullmatch(bic):
        raise InvalidInputError(
            "'{text}' is not a valid BIC: expected 8 or 11 characters, such as COBADEFF.", text=truncate_input(text)
        )
    return bic


def format_iban(iban: str) -> str:
    """Format an IBAN in groups of four."""
    return " ".join(iban[start : start + 4] for start in range(0, len(iban), 4))


def is_sepa(iban: str, currency: str) -> bool:
    """Return whether a transfer in this currency to this account is a SEPA transfer."""
    return currency == "EUR" and iban[:2] in _SEPA_COUNTRIES


def is_creditor_reference(text: str) -> bool:
    """Return whether *text* is a valid ISO 11649 creditor reference in electronic format."""
    return re.fullmatch("RF[0-9]{2}[A-Z0-9]{1,21}", text) is not None and compute_mod97(text) == 1


def compute_mod97(text: str) -> int:
    """Return the ISO 7064 MOD 97-10 remainder of an IBAN or creditor reference, which is 1 if it is valid."""
    return int("".join(str(int(char, 36)) for char in text[4:] + text[:4])) % 97


def render_payment_qr(document: OrderDocument) -> str:
    """Return an invoice's payment QR code as SVG, or "" if it has none."""
    account = document.account
    if document.kind is not DocumentKind.INVOICE or account is None:
        return ""
    return render_transfer_qr(
        account.name, account.iban, account.bic, account.reference, document.payable_minor, document.currency
    )


def render_transfer_qr(name: str, iban: str, bic: str, reference: str, amount_minor: int, currency: str) -> str:
    """Return the EPC069-12 QR code of a bank transfer as SVG.

    Returns "" if nothing is due, the transfer is not SEPA, or the account is invalid (it may come from another node).
    """
    if not is_sepa(iban, currency) or not 0 < amount_minor <= _MAX_EPC_AMOUNT_MINOR:
        return ""
    is_structured = is_creditor_reference(reference)
    try:
        qr = segno.helpers.make_epc_qr(
            name=name[:_MAX_NAME_CHARS],
            iban=parse_iban(iban),
            amount=Decimal(amount_minor).scaleb(-2),
            text=None if is_structured else reference[:_MAX_REFERENCE_CHARS],
            reference=reference if is_structured else None,
            bic=parse_bic(bic) if bic else None,
            encoding="utf-8",
        )
    except (InvalidInputError, ValueError):
        return ""
    return str(qr.svg_inline(scale=3, border=4, omitsize=True, light="#fff"))
