"""PrestaShop import tables and back-office product lists, in English, German and French.

Variants ("combinations") are either rows of the product table or a separate table without names and prices; in that
case both tables are read from one ZIP.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from decimal import Decimal

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.common.text import slugify
from coopnode.node.inventory.cell_escaping import join_list
from coopnode.shop.imports.archives import ArchiveSource
from coopnode.shop.imports.models import BadRow, ImportFormat, ReadContext, RowResult
from coopnode.shop.imports.product_rows import HIDDEN, RowRules, name_variant
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat
from coopnode.shop.imports.table_sources import TableRow, TableSource, UnreadableFileError

_HINT = r"(?:[ *#:]|\([^)]*\)|\[[^\]]*\])*"
"""What follows a column's name: "Name *", "Categories (x,y,z...)", "Reference #"."""
_HINTED_COLUMNS: dict[str, tuple[str, ...]] = {
    "id": ("Product ID|ID|ID produit|Produkt-ID|Artikel-ID",),
    "published": ("Active|Status|Enabled|actif|aktiv|état|etat|statut",),
    "title": ("Name|nom",),
    "sku": (r"Reference|référence|référence n°|referenz|artikelnummer|artikel-nr\.",),
    "product_sku": ("Product reference",),
    "variant_sku": ("Combination reference",),
    "category": ("Categories|Category|catégories?|kategorien?",),
    "quantity": ("Quantity|quantité|menge|anzahl",),
    "min_quantity": ("Minimal quantity|quantité minimale|mindestmenge|mindestbestellmenge",),
    "brand": ("Manufacturer|fabricant|hersteller", "Brand|marque|marke"),
    "mpn": ("MPN",),
    "gtin": ("EAN-?13|EAN", "UPC"),
    "weight_kg": ("Weight|poids|gewicht",),
    "image_urls": ("Image URLs?|Images URL|Image|urls? des images|bild-urls?",),
    "text": (
        "Description|beschreibung",
        "Short description|Summary|résumé|récapitulatif|description courte|kurzbeschreibung",
    ),
    "tags": ("Tags|mots.clés|étiquettes|schlagwörter",),
    "url": ("Link to product|Link to product page",),
    "features": ("Feature|caractéristique|eigenschaft",),
    "condition": ("Condition|zustand",),
    "visibility": ("Visibility|visibilité|sichtbarkeit",),
    "available": ("Available for order|disponible à la vente|disponible pour commande|bestellbar",),
    "backorder": ("Out of stock|Out of stock action|Action when out of stock",),
    "show_price": ("Show price",),
    "discount_amount": ("Discount amount|montant de la remise|montant de la réduction|rabattbetrag",),
    "discount_percent": ("Discount percent|pourcentage de réduction|pourcentage de la remise|rabatt in prozent",),
    "sale_from": ("Discount from|réduction de|remise du|rabatt von",),
    "sale_until": ("Discount to|réduction à|remise au|rabatt bis",),
    "option_names": ("Attribute",),
    "option_values": ("Value",),
    "price_impact": ("Impact on price",),
    "weight_impact": ("Impact on weight",),
}
_PRICE_COLUMNS = {
    "gross_price": r"Price tax included|Price \(?tax incl\.\)?|prix \(?ttc\)?|preis \((?:inkl\. mwst\.|bruttopreis)\)",
    "net_price": r"Price tax excluded|Price \(?tax excl\.\)?|prix \(?ht\)?"
    r"|preis \((?:(?:ohne|zzgl\.) mwst\.|nettopreis)\)",
    "price": "Price tax excluded or Price tax included|prix ht ou prix ttc|prix ht ou ttc",
}
_VARIANT_FIELDS = ("quantity", "gtin", "mpn", "image_urls", "min_quantity")
_OPTION_NAME = re.compile(r"([^:,;|]{1,200}+):(?:select|radio|color)(?::\d+)?", re.IGNORECASE)
_POSITION_SUFFIX = re.compile(r":\d+$")


def _prepare_rows(table: FieldTable) -> Iterator[PreparedRow]:
    return (row if isinstance(row, BadRow) else _prepare_row(row, row, table) for row in table)


def _prepare_row(row: TableRow, product: TableRow, table: FieldTable) -> PreparedRow:
    """Return a complete row for a product, or for one of its variants."""
    parent_sku = product.get("sku") or (f"ps-{product.get('id')}" if product.get("id") else "")
    cells = product.cells | {name: row.get(name) for name in _VARIANT_FIELDS if row.get(name)} | {"sku": parent_sku}
    listed = replace(row, cells=cells)
    try:
        cells |= _get_options(row)
        if "option_value:1" in cells:
            name_variant(listed)
            own_sku = row.get("variant_sku" if row is product else "sku")
            own_sku = "" if own_sku == parent_sku else own_sku  # PrestaShop can copy it to every combination.
            cells |= {"sku": own_sku or slugify(parent_sku, cells["variant_name"]), "variant_of": parent_sku}
            cells |= {name: row.get(name) for name in ("quantity", "gtin")}  # A barcode names one variant.
        _set_price(listed, _parse_signed(row.get("price_impact")), table)
        weight_kg = _parse_signed(product.get("weight_kg")) + _parse_signed(row.get("weight_impact"))
    except ParseError as error:
        return row.to_bad_row(error.message)
    features = [feature.split(":") for feature in re.split("[,;]", product.get("features"))]
    features.append(["Condition", product.get("condition").casefold()])
    cells["attributes"] = "\n".join(
        f"{join_list(name.split(), ' ', ':')}: {' '.join(values[0].split())}"
        for name, *values in features
        if name.strip() and values and values[0].strip()
    )
    cells["weight:kg"] = f"{weight_kg:f}" if weight_kg > 0 else ""
    categories = (name.strip() for name in re.split("[,;]", product.get("category")))
    cells["category"] = next((name for name in categories if name and not name.isdigit()), "").replace("/", ">")
    return listed


def _get_options(row: TableRow) -> dict[str, str]:
    """Return the option cells for "Size:select:0,Color:color:1" and "M:1,Blue:3". Shops choose the separator."""
    names = _OPTION_NAME.findall(row.get("option_names"))
    text = row.get("option_values")
    if not names or not text:
        return {}
    candidates = ([text], *map(text.split, ";|,"))
    values = next((candidate for candidate in candidates if len(candidate) == len(names)), None)
    if values is None:
        raise ParseError("the number of values in '{text}' does not match the number of attributes", text=text[:60])
    cells = {}
    for number, (name, value) in enumerate(zip(names, values, strict=True), 1):
        cells[f"option_name:{number}"] = name.strip()
        cells[f"option_value:{number}"] = _POSITION_SUFFIX.sub("", value.strip())
    return cells


def _set_price(row: TableRow, net_impact: Decimal, table: FieldTable) -> None:
    """Choose the gross price if there is one, and add a variant's surcharge, which excludes tax."""
    cells = row.cells
    gross = row.get("gross_price")
    net = row.get("net_price")
    price = "" if row.get("show_price") == "0" else gross or net or row.get("price")
    if gross:
        tax_included = "yes"
    elif net:
        tax_included = "no"
    else:
        tax_included = ""
    cells |= {"price": price, "tax_included": tax_included}
    if net and not gross and _parse_signed(row.get("discount_amount")):
        cells["discount_amount"] = cells["discount_percent"] = ""
        table.context.report_doubt(
            "discount",
            Message(
                "The discount of '{sku}' includes tax, but its price does not, so the discount is left out. Export "
                "prices including tax to keep it.",
                sku=row.get("sku")[:64],
            ),
        )
    if price and net_impact:
        amount, net_amount = (_parse_signed(re.sub(r"[^\d.,-]", "", text)) for text in (price, net))
        if gross and net_amount:
            net_impact *= amount / net_amount
        elif gross or not net:
            raise ParseError("has a variant-specific price: also export the product prices excluding tax")
        cells["price"] = f"{amount + net_impact:.6f}"


def _parse_signed(text: str) -> Decimal:
    number = parse_number(text.removeprefix("-") or "0", decimal=".,")
    return -number if text.startswith("-") else number


def _is_variant_table(columns: frozenset[str]) -> bool:
    return replace(FORMAT, required=("option_names", "option_values")).matches(columns)


def _read_with_variants(archive: ArchiveSource, context: ReadContext) -> Iterator[RowResult]:
    """Read an archive with one product table and one variant table. Raises UnreadableFileError."""
    products = [FORMAT.open(table, context) for table in archive.tables if FORMAT.matches(table.names)]
    variants = [FORMAT.open(table, context) for table in archive.tables if not FORMAT.matches(table.names)]
    if len(products) != 1 or len(variants) != 1:
        raise UnreadableFileError(
            "{name} must contain one product table and one variant table. Remove the other files, or extract "
            "it and import the table you need.",
            name=archive.path.name,
        )
    return products[0].parse(_join_variants(products[0], variants[0]))


def _join_variants(products: FieldTable, variants: FieldTable) -> Iterator[PreparedRow]:
    by_product: dict[str, list[TableRow]] = {}
    for row in variants:
        if isinstance(row, BadRow):
            yield row
        else:
            by_product.setdefault(row.get("id") or row.get("product_sku"), []).append(row)
    for product in products:
        if isinstance(product, BadRow):
            yield product
        else:
            rows = by_product.pop(product.get("id"), None) or by_product.pop(product.get("sku"), [product])
            yield from (_prepare_row(row, product, products) for row in rows)
    for rows in by_product.values():
        yield from (row.to_bad_row(Message("this variant's product is missing from the product table")) for row in rows)


def reject_variants_only(table: TableSource) -> None:
    """Raise UnreadableFileError if the table has variants without their products."""
    if _is_variant_table(table.names) and not FORMAT.matches(table.names):
        raise UnreadableFileError(
            "{name} lists PrestaShop variants without names and prices. Put it in a ZIP file together with the "
            "product table and import that.",
            name=table.path.name,
        )


FORMAT = TableFormat(
    "prestashop",
    Message("PrestaShop product table"),
    {
        **_PRICE_COLUMNS,
        **{name: tuple(f"(?:{names}){_HINT}" for names in choices) for name, choices in _HINTED_COLUMNS.items()},
    },
    required=("published", "title", "sku", "net_price gross_price price"),
    # "On sale" shows a badge, and "Unit price" is the reference price per kilogram.
    harmless=r"(on sale|unit price|unity|impact on unit price|wholesale|available|product available|combination avail"
    r"|text when|label when|delivery time|delete existing|advanced stock|depends on stock|send me|receive a low).*",
    values={
        "backorder": {"1": "yes", ".*": "no"},
        "min_quantity": {"[01]": ""},
        "condition": {"new": ""},
        "available": {"1": ""},
    },
    rules=RowRules(withdrawals=(("visibility", "none", HIDDEN),), list_separators=",;"),
    prepare=_prepare_rows,
)
VARIANTS_FORMAT = ImportFormat(
    "prestashop-variants",
    Message("ZIP of PrestaShop product and variant (combination) tables"),
    ("Product ID", "Attribute (Name:Type:Position)", "Value (Value:Position)"),
    ArchiveSource,
    lambda columns: FORMAT.matches(columns) and _is_variant_table(columns),
    _read_with_variants,
    reject_variants_only,
)
