"""The export formats."""

from __future__ import annotations

from coopnode.shop.imports.exporters.models import ExportFormat
from coopnode.shop.imports.formats.exporters import dfc, google_merchant, ubl

FORMATS = (
    ExportFormat(
        "google",
        "Google Merchant feed (RSS)",
        ".xml",
        "application/xml",
        google_merchant.write_xml,
        needs_unit_prices=True,
    ),
    ExportFormat(
        "google-tsv",
        "Google Merchant feed (tab-separated)",
        ".tsv",
        "text/tab-separated-values",
        google_merchant.write_tsv,
        needs_unit_prices=True,
    ),
    ExportFormat(
        "dfc",
        "food hubs (Data Food Consortium)",
        ".jsonld",
        "application/ld+json",
        dfc.write_catalog,
        needs_unit_prices=True,
    ),
    ExportFormat("ubl", "purchasing systems (UBL 2.1 Catalogue)", ".ubl.xml", "application/xml", ubl.write_catalog),
)
