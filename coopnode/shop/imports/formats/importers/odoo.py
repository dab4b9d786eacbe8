"""Odoo's product export, with field labels in English, German, French or Italian, or with technical field names."""

from __future__ import annotations

import re
from collections.abc import Iterator

from coopnode.common.i18n import Message
from coopnode.common.text import slugify
from coopnode.shop.imports.column_names import describe_price_column
from coopnode.shop.imports.models import BadRow
from coopnode.shop.imports.product_rows import NOT_PUBLISHED, RowRules
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat
from coopnode.shop.imports.table_sources import TableRow

_TAX_RATE = re.compile(r"(\d{1,2}(?:[.,]\d{1,4})?) ?%")
_NO = "false|0|falsch|faux|falso"


def _prepare_rows(table: FieldTable) -> Iterator[PreparedRow]:
    for row in table:
        if isinstance(row, BadRow):
            yield row
        elif not any(map(row.get, ("sku", "id", "title", "price"))):
            yield row.to_skipped_row(Message("further values of the preceding product"))
        else:
            yield _complete_product(row, table)


def _complete_product(row: TableRow, table: FieldTable) -> TableRow:
    cells = row.cells
    cells["sku"] = row.get("sku") or slugify(row.get("id") or row.get("title"))
    cells["category"] = row.get("category").replace(" / ", ">")
    cells["tracked"] = row.get("tracked") or ("no" if row.get("type") == "untracked" else "")
    rates = _TAX_RATE.findall(row.get("taxes"))
    if len(rates) == 1:
        is_included = describe_price_column(row.get("taxes")).tax_included or " INC" in row.get("taxes")
        cells.update(tax_percent=rates[0], tax_included="yes" if is_included else "no")
    elif row.get("taxes"):
        table.context.report_doubt(
            "tax",
            Message(
                "The tax '{tax}' does not name one rate. Check whether the prices of such products include tax.",
                tax=row.get("taxes")[:60],
            ),
        )
    return row


FORMAT = TableFormat(
    "odoo",
    Message("Odoo product export"),
    {
        "id": "ID|External ID|Externe ID|ID externe",
        "sku": "Internal Reference|default_code|Interne Referenz|Référence interne|Riferimento interno",
        "title": "Name|Nom|Nome",
        "variant_name": "Variant Values|Variantenwerte|Valeurs de la variante",
        "text": "Sales Description|description_sale|Verkaufsbeschreibung|Description de vente",
        "price": (
            "lst_price",
            "Sales Price|Sale Price|Public Price|list_price|Verkaufspreis|Prix de vente|Prezzo di vendita",
        ),
        "currency": "Currency|currency_id|Währung|Devise|Valuta",
        "taxes": "(?:Customer|Sales) Taxes|taxes_id|taxes_id/id|Steuern \\(Verkauf\\)|Verkaufssteuern"
        "|Taxes à la vente|Taxes de vente",
        "quantity": (
            "Free To Use Quantity|free_qty",
            "Quantity On Hand|On Hand|qty_available|Bestandsmenge|Vorrätige Menge|Quantité en stock|Quantité disponible"
            "|Quantità in possesso|Quantità a disposizione",
        ),
        "type": "Product Type|type|detailed_type|Produktart|Produkttyp|Type d'article|Type de produit|Tipo prodotto",
        "tracked": "Track Inventory|is_storable|Bestand verfolgen|Suivre l'inventaire",
        "unit": "Unit of Measure|Unit|uom_id|uom_id/id|Mengeneinheit|Maßeinheit|Einheit"
        "|Unité de mesure|Unité|Unità di misura",
        "gtin": "Barcode|Strichcode|Code.barres?|Codice a barre",
        "category": "Product Category(?:/Complete Name)?|categ_id|Produktkategorie|Catégorie d(?:e produits?|'article)",
        "active": "Active|Aktiv|Actif|Attivo",
        "for_sale": "Can be Sold|Sales|sale_ok|Kann verkauft werden|Peut être vendu|Può essere venduto",
        "published": "Is Published|is_published|website_published|Ist veröffentlicht|Est publié",
    },
    required=("sku", "title", "price"),
    harmless="Forecast.*|virtual_available|Geplant.*|Prognos.*|Quantité prévue|Quantità prevista|Activity.*|.*/id",
    values={
        "price": {r"0(?:[.,]0*)?": ""},  # Odoo has no empty number
        "type": {"servi.*|Dienstleistung|consu(?:mable|mabile)?|consommable|Verbrauchs.*": "untracked"},
        "unit": {
            r"\w+\.product_uom_kgm": "kg",
            r"\w+\.product_uom_(\w+)": r"\1",
            r"Unit\(s\)|Unité\(s\)|Unità": "unit",
        },
    },
    rules=RowRules(withdrawals=(("active", _NO, NOT_PUBLISHED), ("for_sale", _NO, NOT_PUBLISHED))),
    prepare=_prepare_rows,
)
