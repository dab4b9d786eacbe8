"""Registry of inventory export formats.

Each format is a generator from listings to text chunks, with no I/O and constant memory use. `csv` and `ndjson` are
lossless. The others write only what their consumers support and omit listings that they cannot represent.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import PurePath

from coopnode.common.errors import InvalidInputError
from coopnode.inventory.exporters import native_csv, ndjson
from coopnode.inventory.exporters.models import ExportSeller
from coopnode.inventory.importers.models import ImportedListing
from coopnode.modules.formats.exporters import dfc, google_merchant, ubl

__all__ = ["FORMATS", "ExportFormat", "ExportSeller", "select_export_format"]


@dataclass(frozen=True, slots=True)
class ExportFormat:
    """An export format with its file extension, media type and writer."""

    name: str
    description: str
    extension: str
    media_type: str
    write: Callable[[Iterable[ImportedListing], ExportSeller], Iterator[str]]


FORMATS: dict[str, ExportFormat] = {
    export_format.name: export_format
    for export_format in (
        ExportFormat("csv", "a table for spreadsheet programs", ".csv", "text/csv", native_csv.write_catalog),
        ExportFormat(
            "ndjson", "one JSON object per line, for programs", ".ndjson", "application/x-ndjson", ndjson.write_catalog
        ),
        ExportFormat("google", "Google Merchant feed (RSS)", ".xml", "application/xml", google_merchant.write_xml),
        ExportFormat(
            "google-tsv",
            "Google Merchant feed (tab-separated)",
            ".tsv",
            "text/tab-separated-values",
            google_merchant.write_tsv,
        ),
        ExportFormat("dfc", "food hubs (Data Food Consortium)", ".jsonld", "application/ld+json", dfc.write_catalog),
        ExportFormat("ubl", "purchasing systems (UBL 2.1 Catalogue)", ".ubl.xml", "application/xml", ubl.write_catalog),
    )
}


def select_export_format(name: str, file: PurePath) -> ExportFormat:
    """Return the format `name`, or for "auto" the one matching the file extension. Raises InvalidInputError."""
    if name == "auto":
        # The longest extension wins: ".ubl.xml" also ends in ".xml".
        matching = (candidate for candidate in FORMATS.values() if file.name.lower().endswith(candidate.extension))
        export_format = max(matching, key=lambda candidate: len(candidate.extension), default=None)
    else:
        export_format = FORMATS.get(name)
    if export_format is None:
        choices = ", ".join(f"{candidate.name} ({candidate.extension})" for candidate in FORMATS.values())
        raise InvalidInputError(
            "Cannot determine the export format for {name}. Specify a format or use its file extension: {choices}.",
            name=file.name,
            choices=choices,
        )
    return export_format
