"""Input files for importer tests: bundled examples, temporary files and external samples."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from coopnode.inventory.importers.reader import ImportedListing, RowResult, read_listings

ROOT = Path(__file__).parents[4]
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


def listings_by_sku(outcomes: list[RowResult]) -> dict[str, dict[str, Any]]:
    """Return the imported listings, keyed by SKU."""
    return {outcome.sku: outcome.listing for outcome in outcomes if isinstance(outcome, ImportedListing)}
