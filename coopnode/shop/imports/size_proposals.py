"""Propose what a table leaves open about a new product: what a pack contains, and whether "100 g" is a pack at all.

A proposal never changes what the row's price, stock and quantities count. The seller can switch it for a file or a row.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from decimal import Decimal

from coopnode.common import units
from coopnode.common.i18n import Message
from coopnode.common.money import format_milli
from coopnode.common.schemas import Json
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.decimals import encode_decimal
from coopnode.shop.imports.models import ImportedListing, SizeProposal

TITLE_SIZE = re.compile(r"(?P<amount>\d[\d.,]{0,8}) ?(?P<unit>g|(?i:kg|gr|gramm?|[cdm]?l|lit(?:er|re)s?|lbs?|oz))\b")
_PLAIN_AMOUNT = re.compile(r"0[.,]\d{1,3}|\d{1,5}(?:[.,]\d\d?)?")
"""Not "1.000", which has two readings."""
_COUNT_BEFORE = re.compile(r"(?<![\w.,])(\d{1,3}) ?[x×*] ?$", re.IGNORECASE)
_COUNT_AFTER = re.compile(r" ?[x×*] ?(\d{1,3})(?![\w.,])", re.IGNORECASE)
_QUALIFIER = re.compile(
    r"(?:\d ?[-\u2013/+]|[<>~]|\b(?:ca|circa|approx|about|env|bis|ab|max|min|to|pro|per|je|fur|for|pour|a)\.?) ?$"
)
_OTHER_COUNT = re.compile(
    r"\d ?[x×*](?![a-z])|\b[x×] ?\d|\der\b|\d[ -]?(?:st|pc|pk|pack|ct|piece|fl|dos|bott|bout|can|beut|rol)"
    r"|\b(?:of|de) \d|(?:six|multi|doppel|twin)[ -]?pack"
)
_RATED_GOODS = re.compile(
    r"(?:eimer|hantel|mullbeutel|mullsack|kanne|kanister|topf|tonne|rucksack|hammer|waage|bucket|dumbbell|kettlebell"
    r"|bin bag|trash bag|backpack|seau|haltere|poubelle|marteau|arrosoir)[ens]?\W*$"
)
"""Common goods whose size is a capacity or a weight class. The seller switches off any others."""
_OUTER_PACKAGES = frozenset({"XCR", "XCS", "XCT", "XPX", "SET"})
_OUTER_PACKAGE_NAME = re.compile(r"\b(?:kiste|kasten|karton|crate|case|caisse)\b", re.IGNORECASE)
_SINGLE_PIECES = frozenset({"C62", "H87", "EA", "NAR", "NMP"})
_SMALLER_UNITS = {"KGM": ("GRM", 1_000), "LTR": ("MLT", 1_000), "DLT": ("MLT", 100), "LBR": ("ONZ", 16)}
_PACK_SIGNS = frozenset({"gtin", "deposit_minor", "quantity_step"})
_COUNTER_MILLI = 100_000


def propose_size(row: ImportedListing, choices: Mapping[str, str], *, may_assume: bool) -> SizeProposal | None:
    """Return the proposal for a row, if it leaves anything open.

    *choices* are the recipe's settings. Without one, a proposal is accepted only if the import *may_assume*.
    """
    listing = row.listing
    title = listing.get("title", "")
    has_size = TITLE_SIZE.search(title) is not None
    if has_size and _is_counted(listing):
        kind = "content"
        fields = find_title_content(title, is_outer_package=_is_outer_package(listing))
        is_likely = not _RATED_GOODS.search(units.normalize_word(TITLE_SIZE.split(title)[0]))
    elif title and not has_size and listing.get("unit") == "GRM" and _PACK_SIGNS.isdisjoint(listing):
        pack_milli = listing.get("pack_milli", 1_000)
        if pack_milli not in (50_000, _COUNTER_MILLI, 250_000, 500_000):
            return None
        kind = "loose"
        fields = {"quantity_step": encode_decimal(Decimal(1_000) / pack_milli)}  # one gram
        is_likely = pack_milli == _COUNTER_MILLI
    else:
        return None
    setting = f"{kind}:{row.sku}"
    choice = choices.get(setting) or (choices.get(kind) if is_likely else "no")
    is_accepted = bool(fields) and (choice == "yes" if choice else may_assume)
    return SizeProposal(kind, setting, fields, is_likely=is_likely, is_accepted=is_accepted, is_chosen=bool(choice))


def find_title_content(title: str, *, is_outer_package: bool = False) -> Json:
    """Return `unit` and `pack_milli` for a title such as "Beer 20 x 0.5 l", or nothing if it is not clear.

    The title of an outer package, such as a crate, must say how many it holds.
    """
    matches = list(TITLE_SIZE.finditer(title))
    if len(matches) != 1 or not _PLAIN_AMOUNT.fullmatch(matches[0]["amount"]):
        return {}
    size = matches[0]
    before = title[: size.start()]
    after = title[size.end() :]
    if multiplier := _COUNT_BEFORE.search(before):
        before = before[: multiplier.start()]
    elif multiplier := _COUNT_AFTER.match(after):
        after = after[multiplier.end() :]
    elif is_outer_package or _OUTER_PACKAGE_NAME.search(title):
        return {}
    is_part = before[-1:].isalnum() or before.endswith(".") or after.startswith("/")  # "A4L", ".5 l", "80 g/m²"
    rest = units.normalize_word(f"{before}|{after}")
    alias = units.find_unit(size["unit"])
    if is_part or alias is None or _QUALIFIER.search(units.normalize_word(before)) or _OTHER_COUNT.search(rest):
        return {}
    unit = alias.unit.code
    pack_milli = int(Decimal(size["amount"].replace(",", ".")) * 1_000) * int(multiplier[1] if multiplier else 1)
    if pack_milli == 1_000:  # As one kilogram, it would be ordered and invoiced by weight instead of by the piece.
        unit, factor = _SMALLER_UNITS.get(unit, (unit, 0))
        pack_milli *= factor
    return {"unit": unit, "pack_milli": pack_milli} if pack_milli else {}


def describe_proposal(proposal: SizeProposal) -> Message:
    """Say what becomes of a new product."""
    if proposal.kind == "loose":
        if proposal.is_accepted:
            return Message("if new: loose goods, billed by weight")
        return Message("if new: sold in whole packs")
    if not proposal.is_accepted:
        return Message("if new: no unit price without a pack size")
    size = f"{format_milli(proposal.fields['pack_milli'])} {units.get_unit_symbol(proposal.fields['unit'])}"
    return Message("if new: contains {size}, for the unit price", size=size)


def describe_switch(proposal: SizeProposal) -> Message:
    """Label the button that reverses a proposal."""
    if proposal.kind == "loose":
        return Message("Sell as a pack") if proposal.is_accepted else Message("Sell by weight")
    return Message("That is not the content") if proposal.is_accepted else Message("Use the size in the name")


def _is_counted(listing: ListingRecord) -> bool:
    """Return whether physical goods are sold by the piece or package, with nothing said about the content."""
    code = listing.get("unit", "C62")
    unit = units.UNITS_BY_CODE.get(code)
    is_single = code in _SINGLE_PIECES or (unit is not None and unit.is_package)
    return is_single and "pack_milli" not in listing and "fulfillment" not in listing


def _is_outer_package(listing: ListingRecord) -> bool:
    return listing.get("unit") in _OUTER_PACKAGES or "Sold by" in listing.get("attributes", ())
