"""Calculation of how many packs (units of sale) of a listing cover a shopping list line, and what they cost.

The line determines the unit (grams, milliliters, pieces or packs), and each listing's pack size is converted to it
using integer arithmetic. Another measure, such as volume instead of weight, is converted only by an estimate.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from fractions import Fraction
from functools import lru_cache, partial
from math import ceil
from typing import Any

from msgspec import Struct, structs

from coopnode.common import units
from coopnode.common.units import UNITS_BY_CODE, BaseAmount, BaseUnit
from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.modules.shopping.parser.quantities import parse_numeral
from coopnode.modules.shopping.planner.problem import SupplyPriceTier
from coopnode.modules.shopping.product_text import analyze_text
from coopnode.node.catalog import unit_prices
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.search import tokenizer
from coopnode.protocol.decimals import Quantity, decode_decimal, round_half_up

_MICRO_PER_MILLI = 1_000
_MICRO_PER_PIECE = 1_000_000
_MULTIPACK = re.compile(
    r"(\d{1,3}) ?x ?(\d+(?:[.,]\d{1,3})?) ?"
    r"(kg|gr?|[cm]?l|lit(?:re|er)s?|(?:fl )?oz|lbs?|pints?|quarts?|gal(?:lons?)?)\b"
)
_MIXED_NUMBER = re.compile(r"(?<![^\s(])([1-9]) ([1-7])/([248])\b")
"""Matches "1 1/2", but not the gauge in "#8 1/2 lb"."""
_POUNDS_AND_OUNCES = re.compile(r"(?<![\w.,/])(\d{1,3}) lbs? (1[0-5]|[1-9]) oz\b")
_SIZE_WORD = r"(?:gal(?:lon)?|quart|pint|pound|lb|kilo|lit(?:er|re))"
_SPELLED_SIZE = re.compile(rf"\b(?P<number>half|quarter|one) (?:a )?(?={_SIZE_WORD}\b)|(?:, |\()(?={_SIZE_WORD}\)?$)")
"""Matches up to the unit in "Milk, half gallon" and "Cream, pint", but not in "Pound cake"."""
_PERCENTAGE = re.compile(r"[\d.,]+ ?%")
_SPELLED_NUMBERS = {"half": "1/2", "quarter": "1/4"}
_TITLE_AMOUNT = re.compile(r"(?<![\w.,/])(\d+(?:[.,/]\d+)?) ?(fl oz|[^\W\d_]+)\b")
_TITLE_UNITS = frozenset({"KGM", "GRM", "LBR", "ONZ", "LTR", "CLT", "MLT", "PTI", "QTI", "GLI", "OZA", "MTR", "FOT"})
_PIECES = re.compile(
    r"\b(?:box|pack|packet|bag|set|carton|case|crate|tray|sleeve|lot|boite|paquet|packung|beutel|dose|net|filet"
    r"|sachet|netz|schachtel) (?:of|de|zu|mit|a|with) (\d{1,5})\b(?! (?:kg|lbs?)\b)"
    r"|\b(\d{1,5}) ?(?:pcs|pc|count|ct|stuck|stk|pack|pk|er pack|er packung|pieces?)\b"
)
"""Matches a piece count in a normalized title: "box of 50", "100 pcs", "10er-Pack", "6-pack"."""
_TRAILING_COUNT = re.compile(r"[^\W\d_]{3},? (?:[x×] ?|X )(\d{1,3})$")
"""Matches the count in "Œufs x6", but not the model number in "Laptop X13"."""
_COUNTED = re.compile(r"\b(\d{1,5}) ?([a-z]{2,})\b")
"""Matches a count with its unit in a normalized title: "9 rolls", "500 sheets", "3 paar"."""
_LAST_REMARK = re.compile(r"\(\d{2,4}\)$|[,(][^,(]*(?<!\d )\b([^\W\d]+)\)?$")
"""Matches a bare number in brackets, or captures the last word of a remark unless it is counted."""
_NUMBER_BOUNDARY = re.compile(r"(?<=\d)(?=[a-z])|(?<=[\d ]x)(?=\d)")
_CONTAINER_UNITS = frozenset({"XBO", "XCA", "XJR", "XPT", "XCU", "XTB", "XBR"})
"""Units whose count and size appear in titles: "6 x 0.5 l" is six bottles."""
_CASES = frozenset({"XCS", "XCR"})
_SACK = "XSA"
_WHOLESALE_PACKAGES = {"XCS": _CASES, "XCR": _CASES, _SACK: frozenset({_SACK}), "XPX": frozenset({"XPX"})}
"""Cases, crates, sacks and pallets, with the packages that may stand in for each. An ordinary pack may not."""
_MIN_SACK_MICRO = 4_500_000
"""A pack of 10 lb or 4.5 liters is a sack, whatever its title calls it."""
_FRENCH_BAG = re.compile(r"\bsacs?\b", re.IGNORECASE)
"""Unlike a sack, it can be of any size."""
_POUND_SIGN = re.compile(r"(?<=\d)#(?!\w)")
_ROUND_FRACTIONS = (1, 2, 4, 10, 8, 100)
"""Into how many parts people divide a unit, the most likely first."""
_DOZEN = "DZN"
_PAIR = "PR"
_SHEET = "XST"
_MULTIPACK_WORDS = frozenset({"pack", "pk"})
"""An "8 pack" is one pack of eight things."""
_MIN_SUFFIX_CHARS = 3
"""Shorter words are not looked for inside compounds."""
_BULK_SHEETS = 50
"""This many sheets are never bought singly."""
_MAX_COUNTED_PACKS = 12
"""A higher count of something that is sold by weight is taken to mean pieces."""
_SET = re.compile(r"\b(?:sets?|kit|satz|garnitur|jeu)\b")
"""A set of six screwdrivers counts as one piece."""


class PackSizeSource(StrEnum):
    """How a pack's size was determined."""

    STATED = "said"
    """From a field or the title of the listing."""
    GROSS_WEIGHT = "weighed"
    """Approximated by the weight with packaging."""
    ESTIMATED = "estimated"
    """Converted from another measure by a typical density or piece weight."""
    UNKNOWN = "not"
    """One pack is assumed to cover the line."""
    UNMEASURED = "unmeasured"
    """The goods are sold by measure and the line states none, so a kilogram, liter or meter stands in for a pack."""
    OTHER_PACKAGE = "other_package"
    """The line counts cases or sacks, and a pack that does not seem to be one stands in for each."""


@dataclass(frozen=True, slots=True)
class RequiredAmount:
    """The amount that a shopping list line asks for."""

    amount: int
    """In thousandths of the measure, in pieces, or in packs if there is no measure. At least 1."""
    measure: BaseUnit | None = None
    """None means packs of any size."""
    unit: str = ""
    """Unit code for things that come several to a pack, such as rolls, sheets, bottles or pairs.

    For pieces, the package word that ends the name, such as bags in "tea bags".
    """
    density_g_per_l: int = 0
    """For converting between weight and volume. 0 if unknown."""
    piece_weight_g: int = 0
    """For converting pieces to weight. 0 if unknown."""
    line_text: str = field(default="", compare=False)
    """For pieces and packs, the line. If it is like "12 x" and a listing's code or whole title, it counts packs."""
    us_amount: int = field(default=0, compare=False)
    """For gallons, quarts and pints, the amount if they are US measures."""
    stated: LineQuantity | None = field(default=None, compare=False)
    """For a measure, the quantity as the line has it."""


class PackOption(Struct, frozen=True):
    """One pack (unit of sale) of a listing, with its size converted to the unit of a shopping list line."""

    size: int
    """In the unit of `RequiredAmount.amount`."""
    size_source: PackSizeSource
    price_tiers: tuple[SupplyPriceTier, ...] = ()
    """By ascending quantity. Empty if the price is on request."""
    min_quantity: int = 1
    """The seller's minimum order quantity."""
    bulk_quantity: Quantity = 0
    """For goods weighed or cut to order, the seller's units in the pack, which is the whole required amount. Else 0."""
    base_quantity: int = 1
    """The number of packs that `price_tiers` are for, as with screws at a price per 100."""

    def get_quantity_needed(self, required: RequiredAmount) -> int:
        """Return the number of packs that covers the required amount, but at least the minimum order quantity."""
        return max(-(-required.amount // self.size), self.min_quantity)

    def get_cost_minor(self, quantity: int) -> int | None:
        """Return the cost of a number of packs, rounded half up, or None if the price is on request."""
        price = next((tier.price_minor for tier in reversed(self.price_tiers) if tier.min_quantity <= quantity), None)
        return None if price is None else (2 * price * quantity + self.base_quantity) // (2 * self.base_quantity)

    def get_packs_in_stock(self, quantity_milli: int) -> int:
        """Convert a stock quantity to a number of packs."""
        if self.bulk_quantity:
            return int(quantity_milli >= self.bulk_quantity * 1_000)
        return quantity_milli // 1_000


def get_required_amount(line: ShoppingListLine) -> RequiredAmount:
    """Return the unit and amount that a shopping list line asks for."""
    if line.quantity is None:
        return RequiredAmount(1)
    parsed = _to_amount(line.quantity)
    if parsed is None or line.quantity.unit == _PAIR:  # Bottles or boxes: one pack each, unless a pack holds several.
        return RequiredAmount(max(-(-line.quantity.milli // 1_000), 1), unit=line.quantity.unit, line_text=line.raw)
    measure, micro = parsed
    if measure is BaseUnit.PIECE:
        return RequiredAmount(
            max(-(-micro // _MICRO_PER_PIECE), 1), measure, _get_package_suffix_unit(line.words), line_text=line.raw
        )
    us_amount = unit_prices.get_pack_amount(units.US_UNITS.get(line.quantity.unit, ""), line.quantity.milli)
    us_milli = us_amount[1] // _MICRO_PER_MILLI if us_amount else 0
    return RequiredAmount(max(micro // _MICRO_PER_MILLI, 1), measure, us_amount=us_milli, stated=line.quantity)


def build_pack_option(listing: ListingView, required: RequiredAmount) -> PackOption | None:
    """Return a listing's pack size and prices in the unit that a shopping list line asks for.

    Return None if the units are incompatible, such as volume and weight.
    """
    if required.us_amount and _has_us_measures(listing):  # a gallon is then the seller's gallon
        pack = _build_pack_option(listing, RequiredAmount(required.us_amount, required.measure))
        return pack and structs.replace(pack, size=ceil(Fraction(pack.size * required.amount, required.us_amount)))
    if required.measure in (None, BaseUnit.PIECE) and is_sold_by_measure(listing):
        return _build_counted_option(listing, required)
    return _build_pack_option(listing, required)


def is_sold_by_measure(listing: ListingView) -> bool:
    """Return whether a listing's quantity is a number of kilograms, liters or meters rather than of packs."""
    if not unit_prices.get_measure_unit(listing):
        return False
    is_divisible = unit_prices.get_quantity_step(listing) % 1 != 0
    return is_divisible or (unit_prices.is_loose(listing) and "pack_milli" not in listing)


def _build_counted_option(listing: ListingView, required: RequiredAmount) -> PackOption | None:
    """Return what to buy of goods that are sold by measure, for a line that counts them or has no amount."""
    if required.measure is BaseUnit.PIECE and required.piece_weight_g:
        contents = unit_prices.get_listing_amount(listing)
        if contents is not None and contents[0] is BaseUnit.KILOGRAM:
            weight = RequiredAmount(required.amount * required.piece_weight_g, BaseUnit.KILOGRAM)
            bulk = _build_bulk_pack(listing, contents[1], weight)
            pieces = max(bulk.size // required.piece_weight_g, required.amount)
            return structs.replace(bulk, size=pieces, size_source=PackSizeSource.ESTIMATED)
    pack = _build_pack_option(listing, required)
    if pack is None or pack.size_source is PackSizeSource.OTHER_PACKAGE:
        return pack
    return structs.replace(pack, size_source=PackSizeSource.UNMEASURED)


def _build_pack_option(listing: ListingView, required: RequiredAmount) -> PackOption | None:
    min_quantity = listing.get("min_quantity", 1)
    tiers = _get_price_tiers(listing)
    if isinstance(step := listing.get("quantity_step"), int):
        min_quantity += -min_quantity % step
    build = partial(
        PackOption, price_tiers=tiers, min_quantity=min_quantity, base_quantity=listing.get("base_quantity", 1)
    )
    if required.measure is None:
        if _is_other_package(listing, required):
            return build(1, PackSizeSource.OTHER_PACKAGE)
        count = _count_units(listing, required) if required.unit else 1
        source = PackSizeSource.STATED if count else PackSizeSource.UNKNOWN
        return build(count or required.amount, source)
    contents = unit_prices.get_listing_amount(listing)
    if required.measure is BaseUnit.PIECE:
        pieces = count_pieces(listing, required)
        weight = get_contents(listing)
        if pieces == 1 and required.piece_weight_g and weight is not None and weight[0] is BaseUnit.KILOGRAM:
            pieces = max(weight[1] // _MICRO_PER_MILLI // required.piece_weight_g, 1)
            return build(pieces, PackSizeSource.ESTIMATED)
        if pieces == 1 and required.amount > 1 and _may_hold_several(listing, required):
            return build(required.amount, PackSizeSource.UNKNOWN)
        return build(pieces, PackSizeSource.STATED)
    if contents is not None and contents[0] is required.measure and "pack_milli" not in listing:
        return _build_bulk_pack(listing, contents[1], required)
    contents = get_contents(listing)
    if contents is not None and contents[0] is not BaseUnit.PIECE:
        size = -(-contents[1] // _MICRO_PER_MILLI)  # Rounded up, so that two packs of 1 lb cover 2 lb.
        if contents[0] is required.measure:
            return build(max(size, 1), PackSizeSource.STATED)
        density = required.density_g_per_l
        if not density or {contents[0], required.measure} != {BaseUnit.KILOGRAM, BaseUnit.LITER}:
            return None
        size = size * density // 1_000 if contents[0] is BaseUnit.LITER else size * 1_000 // density
        return build(max(size, 1), PackSizeSource.ESTIMATED)
    if required.measure is BaseUnit.KILOGRAM and listing.get("weight_g"):
        return build(listing["weight_g"], PackSizeSource.GROSS_WEIGHT)
    return build(required.amount, PackSizeSource.UNKNOWN)


def has_pack_size(listing: ListingView, size: LineQuantity) -> bool:
    """Return whether a listing's pack has exactly the given size."""
    is_us = _has_us_measures(listing)
    expected = unit_prices.get_pack_amount(units.US_UNITS.get(size.unit, size.unit) if is_us else size.unit, size.milli)
    if expected is not None and expected[0] is BaseUnit.PIECE:
        pieces = expected[1] // _MICRO_PER_PIECE
        return pieces == count_pieces(listing, RequiredAmount(pieces, BaseUnit.PIECE))
    return expected is not None and expected == get_contents(listing)


def get_contents(listing: ListingView) -> BaseAmount | None:
    """Return what one pack holds, preferring a measure in the title to a count of pieces."""
    contents = unit_prices.get_listing_amount(listing)
    if contents is None or contents[0] is BaseUnit.PIECE:
        return _parse_title_amount(listing["title"], is_us=_has_us_measures(listing)) or contents
    return contents


def get_measure(listing: ListingView) -> BaseUnit | None:
    """Return the unit in which a listing's contents are stated."""
    return contents[0] if (contents := get_contents(listing)) else None


def _has_us_measures(listing: ListingView) -> bool:
    """Return whether a listing's gallons, quarts and pints are the US ones, going by its unit or else its currency."""
    unit = listing.get("unit")
    if unit in units.US_UNITS or unit in units.IMPERIAL_UNITS:
        return unit in units.IMPERIAL_UNITS
    price = listing.get("price")
    return price is not None and price["currency"] == "USD"


def _to_amount(quantity: LineQuantity) -> BaseAmount | None:
    unit = UNITS_BY_CODE.get(quantity.unit)
    return None if unit is None else unit.to_base_amount(quantity.milli)


def _get_price_tiers(listing: ListingView) -> tuple[SupplyPriceTier, ...]:
    if listing["price"] is None:
        return ()
    tiers = (1, listing["price"]["minor"]), *listing.get("price_tiers", ())
    return tuple(SupplyPriceTier(quantity, minor) for quantity, minor in tiers)


def _build_bulk_pack(listing: ListingView, unit_micro: int, required: RequiredAmount) -> PackOption:
    """For goods weighed or cut to order, return a single pack: the least that covers the line and can be ordered."""
    needed = Fraction(required.amount * _MICRO_PER_MILLI, unit_micro)
    step = unit_prices.get_quantity_step(listing)
    # Amounts are rounded down: 1 lb has become 453 g, and 1/2 lb 226 g.
    rounded = (Fraction(ceil(needed * parts), parts) for parts in _ROUND_FRACTIONS)
    needed = next((row for row in rounded if row * unit_micro // _MICRO_PER_MILLI == required.amount), needed)
    needed = max(needed, Fraction(listing.get("min_quantity", 0)))
    quantity = decode_decimal(ceil(needed / Fraction(step)) * step)
    priced = list[SupplyPriceTier]()
    if price := listing["price"]:
        prices = [price["minor"], *(minor for start, minor in listing.get("price_tiers", ()) if start <= quantity)]
        amount_minor = round_half_up(Fraction(quantity) * prices[-1] / listing.get("base_quantity", 1))
        priced.append(SupplyPriceTier(1, amount_minor))
    size = int(quantity * unit_micro) // _MICRO_PER_MILLI
    return PackOption(size, PackSizeSource.STATED, tuple(priced), bulk_quantity=quantity)


def _is_other_package(listing: ListingView, required: RequiredAmount) -> bool:
    """Return whether a line asks for a wholesale package, such as a case, and nothing says that the listing is one."""
    packages = _WHOLESALE_PACKAGES.get(required.unit)
    if packages is None or _FRENCH_BAG.search(required.line_text):
        return False
    title = _normalize_title(listing["title"])
    if not packages.isdisjoint([listing.get("unit"), *map(_get_package_suffix_unit, title.split())]):
        return False
    if required.unit == _SACK:
        contents = get_contents(listing)
        return contents is None or contents[0] is BaseUnit.PIECE or contents[1] < _MIN_SACK_MICRO
    return not (required.unit in _CASES and _MULTIPACK.search(title))


def _count_units(listing: ListingView, required: RequiredAmount) -> int | None:
    """Return the rolls, sheets, bottles or pairs in a pack. The default is one, and None means unknown."""
    if listing.get("unit") == required.unit and listing.get("pack_milli", 0) >= 1_000:
        return listing["pack_milli"] // 1_000
    title = _normalize_title(listing["title"])
    for number, word in _COUNTED.findall(title):
        if word in _MULTIPACK_WORDS and "packet" not in required.line_text.lower():  # Packets are what it holds.
            continue
        named_unit = units.find_unit(word)
        if named_unit is not None and named_unit.unit.code == required.unit and int(number):
            return int(number) * named_unit.multiplier
    if required.unit in _CONTAINER_UNITS and (multipack := _MULTIPACK.search(title)):
        return max(int(multipack[1]), 1)
    if required.unit in (_PAIR, _SHEET) and (pieces := count_pieces(listing, required)) > 1:
        return pieces // 2 if required.unit == _PAIR else pieces
    is_bulk = required.amount >= _BULK_SHEETS or get_measure(listing) is BaseUnit.KILOGRAM
    return None if required.unit == _SHEET and is_bulk else 1


def _may_hold_several(listing: ListingView, required: RequiredAmount) -> bool:
    """Return whether a pack that states no count may hold many pieces: "Deck screws, 5 lb", but not "Butter, 250 g"."""
    contents = get_contents(listing)
    named = required.line_text.partition(" ")[2]
    if named == f"x {listing['title']}" or (
        not named.isalpha() and named.removeprefix("x ") in (listing.get("gtin"), listing.get("sku"))
    ):
        return False
    if (contents and contents[0] is not BaseUnit.KILOGRAM) or _PIECES.search(_normalize_title(listing["title"])):
        return False
    title = analyze_text(listing["title"], listing.get("language", "")[:2])
    if title.head is None or (contents and required.amount > _MAX_COUNTED_PACKS):
        return True
    noun = title.words[title.head]
    if not noun.is_food:  # Hardware has singular titles: "Roofing nail, 1 kg", "Screw, box", "Cable tie (100)".
        remark = _LAST_REMARK.search(listing["title"])
        is_boxed = remark is not None and (remark[1] is None or _get_package_suffix_unit(remark[1]))
        if noun.text not in tokenizer.tokenize(named) if contents else is_boxed:
            return True
    if noun.phrase.names:  # The thesaurus has the singular of what can be counted.
        return all(noun.text not in name.words for name in noun.phrase.names)
    return noun.text.endswith(("s", "en")) and not noun.text.endswith("ss")


def _get_package_suffix_unit(name: str) -> str:
    """Return the code of the package word that ends a name ("tea bags", "Teebeutel"), or ""."""
    last = _normalize_title(name).rpartition(" ")[2]
    for start in (0, *range(_MIN_SUFFIX_CHARS, len(last) - _MIN_SUFFIX_CHARS + 1)):
        named_unit = units.find_unit(last[start:])
        if named_unit is not None and named_unit.unit.base_unit is None:
            return named_unit.unit.code
    return ""


def count_pieces(listing: Mapping[str, Any], required: RequiredAmount) -> int:
    """Return the number of pieces in a pack. A loaf or a bag of flour is one piece."""
    contents = unit_prices.get_listing_amount(listing)
    if contents is not None and contents[0] is BaseUnit.PIECE and contents[1] != _MICRO_PER_PIECE:
        return max(contents[1] // _MICRO_PER_PIECE, 1)
    title = _normalize_title(listing["title"])
    if _SET.search(title):
        return 1
    if match := _PIECES.search(title):
        return max(int(match[1] or match[2]), 1)
    if match := _TRAILING_COUNT.search(listing["title"].lower() if listing["title"].isupper() else listing["title"]):
        return max(int(match[1]), 1)
    if multipack := _MULTIPACK.search(title):  # "yoghurt, 4 x 125 g"
        return max(int(multipack[1]), 1)
    for number, word in _COUNTED.findall(title):  # "tea, 20 bags"
        named_unit = units.find_unit(word)
        if named_unit is None or named_unit.unit.base_unit is not None or not int(number):
            continue
        # Two notebooks of 80 sheets are two items, as are two boxes of 20 tea bags.
        if named_unit.unit.code == required.unit or (named_unit.unit.is_package and int(number) <= required.amount):
            return int(number)
    return _count_dozens(listing["title"])


def _count_dozens(title: str) -> int:
    """Return the pieces that a title's last remark states in dozens, as in "Eggs, half dozen", or else 1."""
    remark = re.split(r", |\(", title.removesuffix(")"))[-1]
    named_unit = units.find_unit(_normalize_title(remark).rpartition(" ")[2])
    if named_unit is None or named_unit.unit.code != _DOZEN:
        return 1
    line = parse_line(f"{remark} eggs")  # The parser needs a product after the quantity.
    return max(line.quantity.milli // 1_000, 1) if line and line.quantity else 1


@lru_cache(maxsize=4_096)
def _parse_title_amount(title: str, *, is_us: bool) -> BaseAmount | None:
    """Return the total weight or volume in a title ("2,5 kg", "6 x 0.5 l"), or else its only length in meters."""
    plain = _normalize_title(title)
    if not any(char.isdigit() for char in _PERCENTAGE.sub("", plain)):  # With digits, "pint" may count or convert them.
        plain = _SPELLED_SIZE.sub(lambda size: f" {_SPELLED_NUMBERS.get(size['number'], '1')} ", plain)
    count = 1
    if (multipack := _MULTIPACK.search(plain)) and int(multipack[1]):
        count = int(multipack[1])
        plain = f"{multipack[2]} {multipack[3]}"  # Any other amount may be the total.
    # Four decimals, because three could be read as thousands.
    plain = _MIXED_NUMBER.sub(lambda parts: f"{int(parts[1]) + int(parts[2]) / int(parts[3]):.4f}", plain)
    plain = _POUNDS_AND_OUNCES.sub(lambda parts: f"{16 * int(parts[1]) + int(parts[2])} oz", plain)
    local_units = units.US_UNITS if is_us else {}
    amounts = [
        amount
        for number, word in _TITLE_AMOUNT.findall(plain)
        if (named_unit := units.find_unit(word)) is not None
        and named_unit.unit.code in _TITLE_UNITS
        and named_unit.multiplier == 1
        and (numeral := parse_numeral(number)) is not None
        and (unit := UNITS_BY_CODE[local_units.get(named_unit.unit.code, named_unit.unit.code)])
        and (amount := unit.to_base_amount(round(1_000 * numeral[named_unit.unit.micro >= 1_000_000])))
    ]
    contents = [amount for amount in amounts if amount[0] is not BaseUnit.METER]
    if contents:
        amount = contents[-1]
    elif len(amounts) == 1:
        amount = amounts[0]
    else:
        amount = None
    return amount and (amount[0], amount[1] * count)


def _normalize_title(title: str) -> str:
    return _NUMBER_BOUNDARY.sub(" ", tokenizer.fold_text(_POUND_SIGN.sub("lb", title))).replace("-", " ")
