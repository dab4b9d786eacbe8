"""Choose a product type of the Data Food Consortium's taxonomy, which food hubs use as the category."""

from __future__ import annotations

import re

from coopnode.common.units import normalize_word
from coopnode.protocol.catalog.listings import ListingRecord

_WORDS_BY_TYPE = {
    "fruit-juice": "juice saft safte jus",
    "beer": "bier biere",
    "wine": "wein vin",
    "cider": "cidre",
    "alcoholic-beverage": "spirits spirituosen spiritueux",
    "drink": "beverage getrank boisson coffee kaffee cafe tea tee",
    "bread": "loaf brot brotchen pain baguette",
    "bakery": "cake pastry pastries backwaren kuchen boulangerie patisserie",
    "egg": "eier oeuf œuf",
    "butter": "beurre",
    "milk": "milch lait",
    "dairy-product": "dairy cheese yogurt yoghurt milchprodukt molkereiprodukt kase joghurt"
    " laitier cremerie fromage yaourt",
    "poultry": "chicken geflugel volaille",
    "meat-product": "meat beef pork lamb sausage fleisch wurst viande boucherie charcuterie",
    "fishery-product": "fish seafood fisch poisson",
    "honey": "honig miel",
    "jam": "marmalade marmelade konfiture confiture",
    "confectionery": "sweets chocolate susswaren schokolade confiserie chocolat",
    "flour": "mehl farine",
    "pasta": "nudeln pates",
    "rice": "reis riz",
    "grain": "cereal oat getreide cereale",
    "pulse": "lentil hulsenfrucht legumineuse",
    "oil": "ol huile",
    "salt": "salz sel",
    "nut": "nuss noix",
    "aromatic": "herb krauter",
    "mushroom": "pilz champignon",
    "potato": "kartoffel",
    "vegetable": "veg gemuse legume",
    "fruit": "obst frucht apple apfel pomme",
    "frozen": "tiefkuhlkost surgele",
    "cosmetic": "soap kosmetik seife cosmetique savon",
    "plant": "pflanze plante",
    "flower": "blume fleur",
    "local-grocery-store": "food grocery groceries lebensmittel epicerie alimentation",
}
"""Type -> its English, German and French names. Processed goods come first: apple juice is no fruit."""
_PATTERNS = [
    (product_type, re.compile(rf"\b(?:{product_type}|{words.replace(' ', '|')})(?:e?s|e?n|e|x)?\b"))
    for product_type, words in _WORDS_BY_TYPE.items()
]


def find_product_type(listing: ListingRecord) -> str:
    """Return the type that the narrowest category names, or the title if there is no category, or ""."""
    for name in map(normalize_word, reversed(listing.get("category") or [listing["title"]])):
        for product_type, pattern in _PATTERNS:
            if pattern.search(name):
                return product_type
    return ""
