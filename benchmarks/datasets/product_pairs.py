"""Listing pairs labeled as the same or different products. `pairs.txt` describes the format."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from coopnode.node.catalog.product_matching import build_profile, match_products
from coopnode.protocol.catalog.listings import ListingRecord

_PATH = Path(__file__).with_name("pairs.txt")
_FIELDS = frozenset({"gtin", "mpn", "brand", "unit"})


@dataclass(frozen=True, slots=True)
class JudgedPair:
    """Two listings and whether they are the same product."""

    is_same: bool
    first: ListingRecord
    second: ListingRecord

    @property
    def is_merged(self) -> bool:
        """Whether product grouping treats them as one product."""
        return match_products(build_profile(self.first), build_profile(self.second)) is not None


def load_pairs() -> Iterator[JudgedPair]:
    """Read the judged pairs."""
    for line in _PATH.read_text("utf-8").splitlines():
        if line and not line.startswith("#"):
            verdict, first, second = line.split(" | ")
            yield JudgedPair({"same": True, "other": False}[verdict], _parse_listing(first), _parse_listing(second))


def _parse_listing(text: str) -> ListingRecord:
    title, *fields = text.split("; ")
    listing: ListingRecord = {"title": title}
    for field in fields:
        name, value = field.split("=")
        if name == "pack":
            listing["pack_milli"] = round(float(value) * 1_000)
        elif name in _FIELDS:
            listing[name] = value  # type: ignore[literal-required]
        else:
            listing.setdefault("attributes", {})[name] = value
    return listing
