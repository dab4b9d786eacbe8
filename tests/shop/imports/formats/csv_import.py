"""Import text in the native CSV format."""

from __future__ import annotations

from pathlib import Path

from coopnode.shop.imports.models import RowResult
from tests.support.import_files import read_listings


def import_csv(directory: Path, content: str, currency: str = "EUR") -> list[RowResult]:
    path = directory / "stock.csv"
    path.write_text(content, encoding="utf-8")
    return list(read_listings(path, currency=currency))
