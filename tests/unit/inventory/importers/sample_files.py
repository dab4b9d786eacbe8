"""Input files for importer tests: bundled examples, temporary files and external samples."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from coopnode.inventory.importers.reader import BadRow, ImportedListing, RowResult, read_listings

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


def summarize_bad_rows(outcomes: Iterable[object]) -> list[object]:
    """Replace each bad row with the text that the import report shows for it."""
    return [str(outcome) if isinstance(outcome, BadRow) else outcome for outcome in outcomes]


def listings_by_sku(outcomes: list[RowResult]) -> dict[str, dict[str, Any]]:
    """Return the imported listings, keyed by SKU."""
    return {outcome.sku: outcome.listing for outcome in outcomes if isinstance(outcome, ImportedListing)}
