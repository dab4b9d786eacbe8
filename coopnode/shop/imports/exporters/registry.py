"""Registry of inventory export formats.

Each format is a generator from listings to text chunks, with no I/O and constant memory use. `csv` and `ndjson` are
lossless. The others write only what their consumers support and omit listings that they cannot represent.
"""

from __future__ import annotations

from pathlib import PurePath

from coopnode.common.errors import InvalidInputError
from coopnode.shop.imports.exporters import native_csv, ndjson
from coopnode.shop.imports.exporters.models import ExportFormat
from coopnode.shop.imports.formats.exporters.registry import FORMATS as VENDOR_FORMATS

FORMATS: dict[str, ExportFormat] = {
    export_format.name: export_format
    for export_format in (
        ExportFormat(
            "csv", "a table for spreadsheet programs", ".csv", "text/csv", native_csv.write_catalog, is_lossless=True
        ),
        ExportFormat(
            "ndjson",
            "one JSON object per line, for programs",
            ".ndjson",
            "application/x-ndjson",
            ndjson.write_catalog,
            is_lossless=True,
        ),
        *VENDOR_FORMATS,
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
