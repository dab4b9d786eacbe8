"""The text of a storefront section: the markup of the co-op's guides, in which a product's link becomes its card."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import groupby
from urllib.parse import unquote

from msgspec import Struct

from coopnode.common.schemas import Json
from coopnode.modules.storefronts.rpc_schemas import StorefrontItemView, StorefrontSectionView

_PRODUCT_LINE = re.compile(r"(?:https?://\S+?)?/listing/([0-9a-f]{40})/([^\s?#]+)\S*")
"""The address of a listing's page on any member's site."""
_PRODUCT_LINK = re.compile(r"(?<=\]\()https?://[^\s()]+?(/listing/[0-9a-f]{40}/[^\s?#()]+)[^\s()]*")
"""That address as the target of a link. Its path alone keeps the reader in the storefront, and so the commission."""


class SectionGuide(Struct, frozen=True):
    """A section as it is shown."""

    parts: Sequence[str | StorefrontItemView[Json]]
    other_items: Sequence[StorefrontItemView[Json]]
    """The section's products that its text does not show."""


def list_inline_products(text: str) -> list[tuple[str, str]]:
    """Return the (member ID in hex, SKU) of each product whose link stands on a line of its own."""
    return list(dict.fromkeys(filter(None, map(_parse_product_line, text.splitlines()))))


def build_guide(section: StorefrontSectionView[Json]) -> SectionGuide:
    """Parse a section's text. A product that the storefront may not show is left out."""
    items = {(item.listing["member"], item.listing["sku"]): item for item in section.items}
    parts: list[str | StorefrontItemView[Json]] = []
    for product, lines in groupby(section.text.splitlines(), key=_parse_product_line):
        if product is None:
            parts.append(_PRODUCT_LINK.sub(r"\1", "\n".join(lines)))
        elif product in items:
            parts.append(items[product])
    inline = list_inline_products(section.text)
    return SectionGuide(parts, [item for key, item in items.items() if key not in inline])


def _parse_product_line(line: str) -> tuple[str, str] | None:
    match = _PRODUCT_LINE.fullmatch(line.strip())
    return None if match is None else (match[1], unquote(match[2]))
