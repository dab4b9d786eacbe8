"""Compare quotes with what was requested, whatever the size of each seller's packs, and with each other."""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

from coopnode.common.units import BaseUnit
from coopnode.modules.rfqs.item_text import ItemParts, split_item
from coopnode.modules.rfqs.rpc_schemas import RfqAnswer
from coopnode.modules.shopping.pack_counts import count_pieces, get_required_amount
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.node.catalog.unit_prices import get_listing_amount, get_measure_unit, get_pack_amount, parse_title_amount
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.limits import MAX_TITLE_BYTES
from coopnode.protocol.orders.bodies import QuoteLine, RequestBody

_SMALLEST_QUANTITY = Fraction(1, 1_000)
_MICRO = 1_000_000


class RequestedItem(NamedTuple):
    """One line of a request, with the number that it starts with."""

    description: str
    quantity: Quantity

    @property
    def parts(self) -> ItemParts:
        """The line that offers the item as it is described."""
        parts = split_item(self.description)
        if parts.quantity != self.quantity:  # The buyer's node has read it differently.
            parts = ItemParts(self.quantity, self.description)
        return parts._replace(title=truncate_title(parts.title))

    def is_offered_as_described(self, line: QuoteLine) -> bool:
        """Return whether a line has the item's own words and unit, rather than a product of the seller."""
        if not line["sku"].startswith("#") or "pack_milli" in line:
            return False
        parts = self.parts
        whole = (truncate_title(self.description), "")  # as release 0.3 offers it
        return (line["title"], line.get("unit", "")) in ((parts.title, parts.unit), whole)


class NeededQuantity(NamedTuple):
    """How many of a product's units of sale make up a requested item."""

    quantity: Fraction
    is_certain: bool = True
    """False if a measure was requested and the product does not state its size, or pieces and it is sold by measure."""


def truncate_title(text: str) -> str:
    """Return as much of a text as fits in the title of a quote's line."""
    return text.encode()[:MAX_TITLE_BYTES].decode(errors="ignore").strip()


def list_requested_items(request: RequestBody) -> list[RequestedItem]:
    """Return the items of a request for quotation."""
    pairs = zip(request["rfq"]["descriptions"], request["items"], strict=False)
    return [RequestedItem(description, decode_decimal(quantity)) for description, (_sku, quantity) in pairs]


def compute_needed_quantity(item: RequestedItem, line: QuoteLine) -> NeededQuantity:
    """Return the quantity that a line needs to cover an item: 8 for "200 kg rye" in sacks of 25 kg."""
    count = Fraction(item.quantity)
    is_as_described = item.is_offered_as_described(line)
    parsed = parse_line(item.description)
    if is_as_described or item.description.endswith(f"[{line['sku']}]") or not (parsed and parsed.quantity):
        return NeededQuantity(count)
    wanted = get_pack_amount(parsed.quantity.unit, parsed.quantity.milli)
    if wanted is None:  # Boxes or hours.
        return NeededQuantity(Fraction(parsed.quantity.milli, 1_000))
    unit, wanted_micro = wanted
    for size in (get_listing_amount(line), parse_title_amount(line["title"].casefold())):
        if size is not None and size[0] is unit and size[1]:
            return NeededQuantity(max(round(Fraction(wanted_micro, size[1]), 3), _SMALLEST_QUANTITY))
    if unit is BaseUnit.PIECE:
        pieces = count_pieces(line, get_required_amount(parsed))
        has_unread_number = pieces == 1 and any(map(str.isdigit, line["title"]))
        is_certain = not (get_measure_unit(line) or has_unread_number)
        return NeededQuantity(Fraction(wanted_micro, _MICRO * pieces), is_certain=is_certain)
    return NeededQuantity(max(count, Fraction(wanted_micro, _MICRO)), is_certain=False)


def mark_lowest(answers: Sequence[RfqAnswer]) -> None:
    """Mark the cheapest of several open quotes that cover the whole request.

    Quotes compete only in one currency, and pickup not with delivery. Of such groups, the largest with delivery counts,
    or else the largest, so that a single unlike quote changes nothing.
    """
    groups: dict[tuple[bool, str], list[tuple[RfqAnswer, int]]] = {}
    for answer in answers:
        if answer.status == "quoted" and (quote := answer.quote) and quote.is_complete:
            is_shipped = quote.net_shipping is not None
            groups.setdefault((is_shipped, quote.total.currency), []).append((answer, quote.total.minor))
    contested = [key for key, group in groups.items() if len(group) > 1]
    if contested:
        alike = groups[max(contested, key=lambda key: (key[0], len(groups[key])))]
        lowest_minor = min(total_minor for _answer, total_minor in alike)
        for answer, total_minor in alike:
            answer.is_lowest = total_minor == lowest_minor
