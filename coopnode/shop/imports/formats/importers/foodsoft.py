"""A supplier's article list from Foodsoft, in the layouts of versions 4 and 5. Prices and deposits exclude tax."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.shop.imports.product_rows import RowRules
from coopnode.shop.imports.table_formats import TableFormat

FORMAT = TableFormat(
    "foodsoft",
    Message("Foodsoft article list"),
    {
        "available": r"avail\.|Status|verf\.|disp\.|besch\.",
        "sku": r"Order number|Bestellnummer|Numéro|art\. nummer|Artikelnummer",
        "title": "Name|Nom|Naam|productnaam",
        "text": "Note|Notiz|notitie",
        "brand": "Manufacturer|Produzent|Hersteller|Product-rice-eur|producent",
        "attribute": "(Origin|Herkunft|Lieu de production|herkomst)",
        # The price is for the first of these that is set.
        "unit": (
            r"Price unit|per \(price unit\)|pro \(Preiseinheit\)",
            "Unit|Custom unit|Einheit|Benutzerdefinierte Einheit|Unité|eenheid",
            r"Supplier order unit|orderable from supplier per \(unit\)|von Lieferantin bestellbar in \(Einheit\)",
        ),
        "price": r"Price \(net\)|Nettopreis|Prix HT|prijs ex btw|Prijs \(netto\)",
        "tax_percent": r"VAT|MwSt|TVA|btw(?: \(%\))?",
        "deposit": "Deposit|Pfand|Consigne|statiegeld",
        "category": "Category|Kategorie|Catégorie|categorie(?:naam)?",
    },
    required=("available", "sku", "title", "attribute", "price", "deposit"),
    # These describe how the co-op orders from its supplier.
    harmless=r"Unit quantity|Unités par lot|Gebindegröße|(Group order|Billing|billed|members can|für Mitglieder) .*",
    values={"available": {"x": "no", "|ja": "yes", "nee": "no"}, "deposit": {r"0(?:[.,]0*)?": ""}},
    rules=RowRules(sku_parts=("title", "unit"), decimal=".,", tax_included=False),
)
