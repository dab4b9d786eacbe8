"""French and German column names of PrestaShop's back office.

To add a language, append its translation to each column's line. Price columns are listed separately, because their
names also state whether tax is included.
"""

from __future__ import annotations

_TABLE = """
    product id = id produit, produkt-id, artikel-id
    active = actif, aktiv
    status = état, etat, statut
    name = nom
    reference = référence, référence n°, referenz, artikelnummer, artikel-nr.
    category = catégorie, kategorie
    categories = catégories, kategorien
    quantity = quantité, menge, anzahl
    minimal quantity = quantité minimale, mindestmenge, mindestbestellmenge
    manufacturer = fabricant, hersteller
    brand = marque, marke
    weight = poids, gewicht
    image urls = url des images, urls des images, bild-urls, bild-url
    short description = résumé, récapitulatif, description courte, kurzbeschreibung
    description = beschreibung
    tags = mots-clés, mots clés, étiquettes, schlagwörter, tags
    feature = caractéristique, eigenschaft
    condition = condition, zustand
    visibility = visibilité, sichtbarkeit
    available for order = disponible à la vente, disponible pour commande, bestellbar
    discount amount = montant de la remise, montant de la réduction, rabattbetrag
    discount percent = pourcentage de réduction, pourcentage de la remise, rabatt in prozent
    discount from = réduction de, remise du, rabatt von
    discount to = réduction à, remise au, rabatt bis
"""
ENGLISH_NAMES = {
    word.strip(): name.strip()
    for name, _, words in (line.partition("=") for line in _TABLE.strip().splitlines())
    for word in words.split(",")
}
"""Lowercase column name -> English name."""
PRICE_COLUMNS: dict[str, bool | None] = {
    "prix (ttc)": True,
    "prix ttc": True,
    "preis (inkl. mwst.)": True,
    "preis (bruttopreis)": True,
    "prix (ht)": False,
    "prix ht": False,
    "preis (ohne mwst.)": False,
    "preis (zzgl. mwst.)": False,
    "preis (nettopreis)": False,
    "prix ht ou prix ttc": None,
    "prix ht ou ttc": None,
}
"""Price column -> whether it includes tax, or None if that depends on the shop's settings."""
