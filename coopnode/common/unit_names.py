"""What people see instead of unit codes such as C62. Forms read the names back, so each stands for one unit."""

from __future__ import annotations

from coopnode.common.i18n import get_locale
from coopnode.common.money import format_number
from coopnode.common.units import get_unit_symbol
from coopnode.protocol.decimals import Quantity

_PIECE_CODES = ("H87", "EA", "NAR", "NMP")
_NAMES = {
    "C62": {"en": "piece", "de": "Stück", "fr": "pièce"},
    "PR": {"en": "pair", "de": "Paar", "fr": "paire"},
    "DZN": {"en": "dozen", "de": "Dutzend", "fr": "douzaine"},
    "CEN": {"en": "hundred", "de": "Hundert", "fr": "centaine"},
    "MIL": {"en": "thousand", "de": "Tausend", "fr": "millier"},
    "SET": {"en": "set", "de": "Satz", "fr": "jeu"},
    "HUR": {"en": "hour", "de": "Stunde", "fr": "heure"},
    "RM": {"en": "ream", "de": "Ries", "fr": "ramette"},
    "XPK": {"en": "pack", "de": "Packung", "fr": "paquet"},
    "XBX": {"en": "box", "de": "Schachtel", "fr": "boîte"},
    "XCT": {"en": "carton", "de": "Karton", "fr": "carton"},
    "XBG": {"en": "bag", "de": "Beutel", "fr": "sachet"},
    "XPO": {"en": "pouch", "de": "Standbeutel", "fr": "pochette"},
    "XSA": {"en": "sack", "de": "Sack", "fr": "sac"},
    "XBO": {"en": "bottle", "de": "Flasche", "fr": "bouteille"},
    "XCA": {"en": "can", "de": "Dose", "fr": "conserve"},
    "XJR": {"en": "jar", "de": "Glas", "fr": "bocal"},
    "XPT": {"en": "pot", "de": "Topf", "fr": "pot"},
    "XCU": {"en": "beaker", "de": "Becher", "fr": "gobelet"},
    "XTB": {"en": "tub", "de": "Wanne", "fr": "bac"},
    "XTD": {"en": "tube", "de": "Tube", "fr": "tube"},
    "XCQ": {"en": "cartridge", "de": "Kartusche", "fr": "cartouche"},
    "XRO": {"en": "roll", "de": "Rolle", "fr": "rouleau"},
    "XCR": {"en": "crate", "de": "Kiste", "fr": "caisse"},
    "XCS": {"en": "case", "de": "Gebinde", "fr": "colis"},
    "XPU": {"en": "tray", "de": "Schale", "fr": "barquette"},
    "XPJ": {"en": "punnet", "de": "Körbchen", "fr": "panier"},
    "XBJ": {"en": "bucket", "de": "Eimer", "fr": "seau"},
    "XJY": {"en": "canister", "de": "Kanister", "fr": "bidon"},
    "XNT": {"en": "net", "de": "Netz", "fr": "filet"},
    "XBH": {"en": "bunch", "de": "Bund", "fr": "botte"},
    "XBE": {"en": "bundle", "de": "Bündel", "fr": "fagot"},
    "XBL": {"en": "bale", "de": "Ballen", "fr": "balle"},
    "XST": {"en": "sheet", "de": "Blatt", "fr": "feuille"},
    "XBR": {"en": "bar", "de": "Tafel", "fr": "tablette"},
    "XPX": {"en": "pallet", "de": "Palette", "fr": "palette"},
    "GLI": {"en": "imp gal"},
    "QTI": {"en": "imp qt"},
    "PTI": {"en": "imp pt"},
    "OZA": {"en": "US fl oz"},
    "GLL": {"en": "US gal"},
    "QTL": {"en": "US qt"},
    "PTL": {"en": "US pt"},
}
"""By code and language, for the units that have no symbol, or one whose meaning depends on the country."""


def get_unit_name(code: str) -> str:
    """Return a unit's name or symbol in the current language, such as "bottle" or "kg". An unknown code is kept."""
    if names := _NAMES.get("C62" if code in _PIECE_CODES else code):
        return names.get(get_locale()[:2], names["en"])
    return get_unit_symbol(code) or code


def get_unit_label(code: str) -> str:
    """Return what follows a quantity, such as "kg" or "dozen": nothing for pieces or an unknown code."""
    return get_unit_symbol(code) or (get_unit_name(code) if code in _NAMES and code != "C62" else "")


def is_piece_unit(code: str) -> bool:
    """Return whether a unit code, which may be empty, counts plain pieces."""
    return code in ("", "C62") or code in _PIECE_CODES


def format_with_unit(quantity: Quantity | str, unit_label: str) -> str:
    """Format a quantity with what it counts: "1.5 kg", "2 × 100 g", "2". Before a title, pass `unit_label or "×"`."""
    return f"{format_number(quantity)} {unit_label}".rstrip()


def find_unit_code(name: str) -> str | None:
    """Reverse `get_unit_name` for a name in any language. Symbols are left to `units.find_unit`."""
    return next((code for code, names in _NAMES.items() if name in names.values()), None)
