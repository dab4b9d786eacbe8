"""The text form of a listing's pricing and safety details, shared by the product form, `stock add` and CSV files."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from decimal import Decimal
from typing import Any

from msgspec import Struct

from coopnode.common import money
from coopnode.common.errors import ParseError
from coopnode.common.measures import WEIGHT
from coopnode.node.inventory.fields import parse_integer
from coopnode.protocol.catalog.records import ALLERGENS, FULFILLMENT_KINDS
from coopnode.protocol.decimals import encode_decimal

_TAX_CATEGORIES = {"exempt": "E", "out-of-scope": "O"}
_ALLERGEN_SYNONYMS = {
    "gluten": "cereals containing gluten, wheat, rye, barley, oats, spelt, glutenhaltiges getreide, weizen, roggen, "
    "gerste, hafer, dinkel, céréales contenant du gluten, blé, seigle, orge, avoine, épeautre",
    "crustaceans": "krebstiere, crustacés",
    "eggs": "egg, ei, eier, oeuf, oeufs",
    "fish": "fisch, fische, poisson, poissons",
    "peanuts": "peanut, erdnuss, erdnüsse, arachide, arachides",
    "soybeans": "soy, soya, soja, sojabohnen",
    "milk": "lactose, milch, laktose, lait",
    "nuts": "tree nuts, almonds, hazelnuts, walnuts, cashews, pecans, brazil nuts, pistachios, macadamias, "
    "schalenfrüchte, nüsse, mandeln, haselnüsse, walnüsse, pistazien, fruits à coque, amandes, noisettes, noix",
    "celery": "sellerie, céleri",
    "mustard": "senf, moutarde",
    "sesame": "sesame seeds, sesam, sesamsamen, sésame, graines de sésame",
    "sulphites": "sulfites, sulphur dioxide, sulfite, schwefeldioxid, anhydride sulfureux",
    "lupin": "lupine, lupinen",
    "molluscs": "mollusks, weichtiere, mollusques",
}
ALLERGENS_BY_NAME = {
    name.casefold(): code for code, names in _ALLERGEN_SYNONYMS.items() for name in (code, *names.split(", "))
}
_NO_ALLERGENS = frozenset({"", "-", "none", "keine", "aucun"})


def parse_allergens(text: str) -> list[str]:
    """Return the protocol's names of the allergens in an English, German or French list. Raises ParseError.

    An unknown word is an error, since dropping it could harm someone.
    """
    names = {
        " ".join(name.split()) for name in re.split(r"[,;|/\n()]", text.casefold().replace("œ", "oe"))
    } - _NO_ALLERGENS
    if unknown := names - ALLERGENS_BY_NAME.keys():
        raise ParseError(
            "'{text}' is not an allergen: use {choices}", text=min(unknown)[:40], choices=", ".join(ALLERGENS)
        )
    return sorted({ALLERGENS_BY_NAME[name] for name in names}, key=ALLERGENS.index)


class DetailField(Struct, frozen=True):
    """How one field of the listing record is read from text and written back."""

    key: str
    """The field of the listing record."""
    parse: Callable[[str, str, str | None], Any]
    """Takes the text, the currency and the decimal separator if known. Returns None for no value. Raises ParseError."""
    format: Callable[[Any, str], str] = lambda value, _currency: str(value)

    def format_listing(self, listing: Mapping[str, Any]) -> str:
        """Return the listing's value as text, or "" if it has none."""
        return self.format(listing[self.key], listing.get("currency", "")) if self.key in listing else ""


def _parse_label(text: str, _currency: str, _decimal: str | None) -> str:
    return " ".join(text.split())


def _parse_lines(text: str, _currency: str, _decimal: str | None) -> str:
    return "\n".join(line.strip() for line in text.strip().splitlines())


def _parse_allergens(text: str, _currency: str, _decimal: str | None) -> list[str] | None:
    return parse_allergens(text) or None


def _format_list(names: list[str], _currency: str) -> str:
    return ", ".join(names)


def _parse_count(text: str, _currency: str, decimal: str | None) -> int:
    return parse_integer(text, decimal=decimal)


def _parse_weight(text: str, _currency: str, decimal: str | None) -> int:
    if text[-1:].isalpha():
        return int(WEIGHT.parse(text, "g", decimal=decimal))
    return parse_integer(text, decimal=decimal)


def _parse_step(text: str, _currency: str, decimal: str | None) -> int | str:
    return encode_decimal(Decimal(money.parse_quantity(text, decimal=decimal)) / 1_000)


def _format_step(step: int | str, _currency: str) -> str:
    text = str(step)
    return f"{text}0" if len(text.partition(".")[2]) == 3 else text  # "1.234" could be read as 1234


def parse_tolerance(text: str, _currency: str = "", decimal: str | None = None) -> int:
    """Parse a final weight tolerance in percent into basis points. Raises ParseError."""
    share_bp = money.parse_number(text.replace("%", ""), decimal=decimal).scaleb(2)
    if share_bp != int(share_bp) or share_bp > 10_000:
        raise ParseError("'{text}' is not a valid tolerance: expected 0 to 100 percent", text=text[:40])
    return int(share_bp)


def _parse_tax_category(text: str, _currency: str, _decimal: str | None) -> str:
    code = _TAX_CATEGORIES.get(text.casefold(), text.upper())
    if code not in _TAX_CATEGORIES.values():
        raise ParseError("'{text}' is not a tax category: use exempt or out-of-scope", text=text[:40])
    return code


def _parse_fulfillment(text: str, _currency: str, _decimal: str | None) -> str | None:
    kind = text.strip().casefold()
    if kind not in ("physical", *FULFILLMENT_KINDS):
        raise ParseError("'{text}' is not a product type: use physical, digital or service", text=text[:40])
    return None if kind == "physical" else kind


def _format_tax_category(code: str, _currency: str) -> str:
    return next(name for name, candidate in _TAX_CATEGORIES.items() if candidate == code)


DETAIL_FIELDS = {
    "base_quantity": DetailField("base_quantity", _parse_count),
    "quantity_step": DetailField("quantity_step", _parse_step, _format_step),
    "weight_tolerance_percent": DetailField(
        "weight_tolerance_bp", parse_tolerance, lambda share_bp, _currency: money.format_tax_rate(share_bp)
    ),
    "deposit": DetailField(
        "deposit_minor",
        lambda text, currency, decimal: money.parse_price(text, currency, decimal=decimal),
        money.format_amount,
    ),
    "fulfillment": DetailField("fulfillment", _parse_fulfillment),
    "weight_g": DetailField("weight_g", _parse_weight),
    "tax_class": DetailField("tax_class", _parse_label),
    "tax_category": DetailField("tax_category", _parse_tax_category, _format_tax_category),
    "exemption_reason": DetailField("exemption_reason", _parse_label),
    "manufacturer_contact": DetailField("manufacturer", _parse_lines),  # a "manufacturer" column holds the brand
    "responsible_person": DetailField("responsible_person", _parse_lines),
    "safety_information": DetailField("safety_information", _parse_lines),
    "ingredients": DetailField("ingredients", _parse_lines),
    "allergens": DetailField("allergens", _parse_allergens, _format_list),
    "allergen_traces": DetailField("allergen_traces", _parse_allergens, _format_list),
}
"""By the name of the CSV column and of the form field."""


def parse_detail_fields(values: Mapping[str, Any], currency: str) -> dict[str, Any]:
    """Return the listing fields for those of *values* that are details and not empty. Raises ParseError."""
    parsed = {
        field.key: field.parse(values[name], currency, None)
        for name, field in DETAIL_FIELDS.items()
        if values.get(name)
    }
    return {key: value for key, value in parsed.items() if value is not None}
