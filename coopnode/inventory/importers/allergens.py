"""Read lists of allergens as sellers write them. An unknown word is an error, since dropping it could harm someone."""

from __future__ import annotations

import re

from coopnode.common.errors import ParseError
from coopnode.protocol.catalog.records import ALLERGENS

_SYNONYMS = {
    "gluten": "cereals containing gluten, wheat, rye, barley, oats, spelt, glutenhaltiges getreide, weizen, roggen, "
    "gerste, hafer, dinkel, céréales contenant du gluten, blé, seigle, orge, avoine, épeautre",
    "crustaceans": "krebstiere, crustacés",
    "eggs": "egg, ei, eier, oeuf, oeufs",
    "fish": "fisch, fische, poisson, poissons",
    "peanuts": "peanut, erdnuss, erdnüsse, arachide, arachides",
    "soybeans": "soy, soya, soja, sojabohnen",
    "milk": "lactose, milch, laktose, lait",
    "nuts": "tree nuts, almonds, hazelnuts, walnuts, cashews, pecans, brazil nuts, pistachios, macadamias, "
    "schalenfrüchte, nüsse, mandeln, haselnüsse, walnüsse, pistazien, fruits à coque, amandes, noisettes, noix",
    "celery": "sellerie, céleri",
    "mustard": "senf, moutarde",
    "sesame": "sesame seeds, sesam, sesamsamen, sésame, graines de sésame",
    "sulphites": "sulfites, sulphur dioxide, sulfite, schwefeldioxid, anhydride sulfureux",
    "lupin": "lupine, lupinen",
    "molluscs": "mollusks, weichtiere, mollusques",
}
_BY_NAME = {name.casefold(): code for code, names in _SYNONYMS.items() for name in (code, *names.split(", "))}
_NOTHING = frozenset({"", "-", "none", "keine", "aucun"})


def parse_allergens(text: str) -> list[str]:
    """Return the protocol's names of the allergens in an English, German or French list. Raises ParseError."""
    names = {" ".join(name.split()) for name in re.split(r"[,;|/\n()]", text.casefold().replace("œ", "oe"))} - _NOTHING
    if unknown := names - _BY_NAME.keys():
        raise ParseError(
            "'{text}' is not an allergen: use {choices}", text=min(unknown)[:40], choices=", ".join(ALLERGENS)
        )
    return sorted({_BY_NAME[name] for name in names}, key=ALLERGENS.index)
