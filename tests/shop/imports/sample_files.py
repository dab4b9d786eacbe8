"""Input files for importer tests: bundled examples, temporary files and external samples."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from coopnode.shop.imports.models import BadRow, ImportedListing, RowResult, WithdrawnRow
from tests.support.import_files import read_listings

ROOT = Path(__file__).parents[3]
EXAMPLES = ROOT / "examples" / "formats"
SHARED = Path(os.environ.get("SHARED_DATA", ROOT.parent / "shared" / "data"))
"""Real exports from other programs, kept outside the repository."""


def read_example(name: str) -> list[RowResult]:
    """Import a bundled example file."""
    return list(read_listings(EXAMPLES / name))


def write_file(directory: Path, name: str, content: str) -> Path:
    """Write a UTF-8 text file and return its path."""
    path = directory / name
    path.write_text(content, "utf-8")
    return path


def summarize_bad_rows(outcomes: Iterable[object]) -> list[object]:
    """Replace each bad row with the text that the import report shows for it."""
    return [str(outcome) if isinstance(outcome, BadRow) else outcome for outcome in outcomes]


def listings_by_sku(outcomes: list[RowResult]) -> dict[str, dict[str, Any]]:
    """Return the imported listings, keyed by SKU."""
    return {outcome.sku: dict(outcome.listing) for outcome in outcomes if isinstance(outcome, ImportedListing)}


def summarize_offers(outcomes: Iterable[RowResult]) -> dict[str, str]:
    """Describe what buyers are offered under each SKU, as in "895 EUR/100 net 1900bp, 500 GRM, stock 3"."""
    offers = {}
    for outcome in outcomes:
        assert not isinstance(outcome, BadRow), outcome
        if isinstance(outcome, WithdrawnRow):
            offers[outcome.sku] = "withdrawn"
        elif isinstance(outcome, ImportedListing):
            offers[outcome.sku] = ", ".join(filter(None, _describe_offer(outcome)))
    return offers


def _describe_offer(row: ImportedListing) -> Iterator[str]:
    listing = row.listing
    basis = {True: " gross", False: " net", None: ""}[listing.get("tax_included")]
    per = f"/{listing['base_quantity']}" if "base_quantity" in listing else ""
    rate = f" {listing['tax_bp']}bp" if "tax_bp" in listing else ""
    yield (
        f"{listing['price_minor']} {listing['currency']}{per}{basis}{rate}" if "price_minor" in listing else "no price"
    )
    yield from (f"{price} from {quantity}" for quantity, price in listing.get("price_tiers", ()))
    yield from (f"{price.price_minor} {price.valid_from}..{price.valid_until}" for price in row.dated_prices or ())
    yield f"{listing['deposit_minor']} deposit" if "deposit_minor" in listing else ""
    yield f"{listing.get('pack_milli', 1_000) / 1_000:g} {listing['unit']}" if "unit" in listing else ""
    for level in row.stock:
        amount = level.available if level.quantity_milli is None else f"{level.quantity_milli / 1_000:g}"
        yield f"{level.location or 'stock'} {amount}"
