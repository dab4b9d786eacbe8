"""VAT IDs, Peppol IDs and the tax categories of EN 16931 (UNCL 5305, VATEX).

IDs are checked for format only, not against a registry.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.protocol.fields import is_valid_gtin
from coopnode.protocol.orders.models import EXPORT as EXPORT


@dataclass(frozen=True, slots=True)
class ExemptionReason:
    """A VATEX code with its standard wording."""

    code: str
    text: str


STANDARD, EXEMPT, ZERO_RATED, OUT_OF_SCOPE, REVERSE_CHARGE, INTRA_COMMUNITY = "S", "E", "Z", "O", "AE", "K"
"""UNCL 5305 tax categories. `EXPORT` covers goods that leave the EU."""
EXEMPTION_REASONS = {
    OUT_OF_SCOPE: ExemptionReason("VATEX-EU-O", "Not subject to VAT"),
    REVERSE_CHARGE: ExemptionReason("VATEX-EU-AE", "Reverse charge"),
    INTRA_COMMUNITY: ExemptionReason("VATEX-EU-IC", "Intra-Community supply"),
    EXPORT: ExemptionReason("VATEX-EU-G", "Export outside the EU"),
}

# Format after the two-letter prefix, by EU country (from VIES).
_VAT_ID_FORMATS = {
    "AT": r"U\d{8}",
    "BE": r"[01]\d{9}",
    "BG": r"\d{9,10}",
    "CY": r"\d{8}[A-Z]",
    "CZ": r"\d{8,10}",
    "DE": r"\d{9}",
    "DK": r"\d{8}",
    "EE": r"\d{9}",
    "EL": r"\d{9}",
    "ES": r"[A-Z0-9]\d{7}[A-Z0-9]",
    "FI": r"\d{8}",
    "FR": r"[A-Z0-9]{2}\d{9}",
    "HR": r"\d{11}",
    "HU": r"\d{8}",
    "IE": r"\d[A-Z0-9+*]\d{5}[A-Z]{1,2}",
    "IT": r"\d{11}",
    "LT": r"\d{9}|\d{12}",
    "LU": r"\d{8}",
    "LV": r"\d{11}",
    "MT": r"\d{8}",
    "NL": r"[A-Z0-9+*]{12}",
    "PL": r"\d{10}",
    "PT": r"\d{9}",
    "RO": r"\d{2,10}",
    "SE": r"\d{12}",
    "SI": r"\d{8}",
    "SK": r"\d{10}",
}
_VAT_PREFIX_COUNTRIES = {"EL": "GR"}
"""Greek VAT IDs do not start with the ISO country code."""
EU_COUNTRIES = frozenset(_VAT_PREFIX_COUNTRIES.get(prefix, prefix) for prefix in _VAT_ID_FORMATS)
"""ISO codes of the EU member states."""
_ANY_VAT_ID = re.compile(r"[A-Z]{2}[A-Z0-9+*]{2,18}")
# Electronic address schemes (EAS) that identify a business. The alphabetic ones, for email and the like, are omitted.
_EAS_CODES = (
    "0002 0007 0009 0037 0060 0088 0096 0097 0106 0130 0135 0142 0147 0151 0154 0158 0170 0177 0183 0184 0188 0190"
    " 0191 0192 0193 0194 0195 0196 0198 0199 0200 0201 0202 0203 0204 0205 0208 0209 0210 0211 0212 0213 0215 0216"
    " 0217 0218 0219 0220 0221 0225 0230 0235 0240 0242 0244 0245 0246 0248 9910 9913 9914 9915 9918 9919 9920 9922"
    " 9923 9924 9925 9926 9927 9928 9929 9930 9931 9932 9933 9934 9935 9936 9937 9938 9939 9940 9941 9942 9943 9944"
    " 9945 9946 9947 9948 9949 9950 9951 9952 9953 9957 9959"
)
_PEPPOL_SCHEMES = frozenset(_EAS_CODES.split())
_GLN, _GLN_DIGITS = "0088", 13
_PEPPOL = re.compile(r"(?:iso6523-actorid-upis::)?([0-9]{4}):([A-Za-z0-9][A-Za-z0-9.:_~-]{0,49})")
# Exemptions that can cover all of a seller's sales, as opposed to single transactions.
_EXEMPTION_CODE = re.compile(r"VATEX-(?:EU-(?:132|135|143|148|151|309)(?:-[0-9A-Z]+)?|(?!EU)[A-Z]{2}-[0-9A-Z/-]{2,20})")


def parse_vat_id(text: str) -> str:
    """Normalize and validate a VAT ID. Raises InvalidInputError."""
    vat_id = re.sub(r"[\s.-]", "", text).upper()
    if not _ANY_VAT_ID.fullmatch(vat_id):
        raise InvalidInputError(
            "'{text}' is not a valid VAT ID: it must start with a two-letter country code.", text=truncate_input(text)
        )
    pattern = _VAT_ID_FORMATS.get(vat_id[:2])
    if pattern is not None and not re.fullmatch(pattern, vat_id[2:], re.ASCII):
        raise InvalidInputError(
            "'{text}' is not a valid VAT ID for {vat_id}: check for missing or extra characters.",
            text=truncate_input(text),
            vat_id=vat_id[:2],
        )
    return vat_id


def get_vat_country(vat_id: str) -> str:
    """Return the EU country of a VAT ID, or ""."""
    prefix = vat_id[:2]
    return _VAT_PREFIX_COUNTRIES.get(prefix, prefix) if prefix in _VAT_ID_FORMATS else ""


def parse_peppol_id(text: str) -> str:
    """Normalize and validate a Peppol ID, such as 0088:7300010000001. Raises InvalidInputError."""
    match, text = _PEPPOL.fullmatch("".join(text.split())), truncate_input(text)
    if match is None or match[1] not in _PEPPOL_SCHEMES:
        raise InvalidInputError(
            "'{text}' is not a valid Peppol ID: expected a four-digit scheme, a colon and an ID, such as 9930:DE1….",
            text=text,
        )
    if match[1] == _GLN and not (len(match[2]) == _GLN_DIGITS and is_valid_gtin(match[2])):
        raise InvalidInputError(
            "'{text}' is not a valid Peppol ID: scheme {gln} requires a valid 13-digit GLN.", text=text, gln=_GLN
        )
    return f"{match[1]}:{match[2]}"


def parse_exemption_code(text: str) -> str:
    """Normalize and validate a VATEX code. Raises InvalidInputError."""
    code = "".join(text.split()).upper()
    if not _EXEMPTION_CODE.fullmatch(code):
        raise InvalidInputError(
            "'{text}' is not a valid exemption code: expected a VATEX code, such as VATEX-FR-FRANCHISE.",
            text=truncate_input(text),
        )
    return code
