"""Formats that are recognized but not read, so that the error can name them."""

from __future__ import annotations

import re
from pathlib import Path

from coopnode.shop.imports.table_sources import UnknownColumnsError, UnreadableFileError

_TABLES = {
    "Amazon": ("seller-sku|item_sku", "item-name|item_name|asin"),
    "BigCommerce": ("item type|item", "product code/sku|inventory tracking|track inventory"),
    "Clover": ("clover id",),
    "eBay": (r"custom label \(sku\)|customlabel", r"\*?start ?price|current price"),
    "Ecwid": ("product_internal_id|product_sku", "product_name", "product_is_available"),
    "JTL-Wawi": (r"std\. vk (brutto|netto)|interner schlüssel",),
    "Magento 1": ("_attribute_set", "_type"),
    "OpenCart": ("product_id", "model", "stock_status_id"),
    "Shopware": ("product_number|ordernumber", "price_gross|price_ek|mainnumber"),
    "Squarespace": (r"product id \[non editable\]",),
    "SumUp": (r"item id \(do not change\)",),
    "Wix Catalog V3": ("handle", "fieldtype"),
    "Zettle": ("custom unit", "variant id", "product id"),
}
"""Program -> patterns that must each match one of the columns of its export."""
_DOCUMENTS = {
    "ONIX": rb"<ONIX[mM]essage\b",
    "cXML": rb"<cXML\b",
    "openTRANS": rb"www\.opentrans\.org",
    "xCBL": rb"xcbl\.org",
    "GS1 GDSN": rb"urn:gs1:gdsn:",
    "SAP IDoc": rb"<IDOC\b|^EDI_DC40",
    "Yandex YML": rb"<yml_catalog\b",
    "WordPress WXR": rb"<wp:wxr_version>",
    "ETIM xChange": rb'"EtimClassification"|"TradeItemIdentification"|"ProductIdentification"',
    "ANSI X12": rb"^ISA\W\d\d\W",
    "TRADACOMS": rb"^STX=ANA",
    "Ariba CIF": rb"^CIF_I_V",
}


def reject_unsupported_table(path: Path, columns: frozenset[str]) -> None:
    """Raise UnknownColumnsError for the export of a known program that has no format of its own."""
    for program, patterns in _TABLES.items():
        if all(any(re.fullmatch(pattern, column) for column in columns) for pattern in patterns):
            raise UnknownColumnsError(
                "{name} looks like an export from {program}, which is not supported directly. Map the columns (--map).",
                name=path.name,
                program=program,
            )


def reject_unsupported_document(path: Path, head: bytes) -> None:
    """Raise UnreadableFileError if the file's first bytes are those of a known format that is not a table."""
    is_markup = head.startswith((b"<", b"{", b"["))
    for format_name, pattern in _DOCUMENTS.items():
        if (re.search if is_markup else re.match)(pattern, head[:4_096]):
            raise describe_unsupported(path, format_name)


def describe_unsupported(path: Path, format_name: str) -> UnreadableFileError:
    """Return the error for a file in a format that is recognized but cannot be imported."""
    return UnreadableFileError(
        "{name} is in the {format_name} format, which is not supported. Ask for it as CSV or BMEcat.",
        name=path.name,
        format_name=format_name[:40],
    )
