"""Units of measure: codes, dimensions and their names in several languages.

Codes follow UN/ECE Recommendation 20, and Recommendation 21 with an X prefix for packages. A package such as a bottle
is a unit without a fixed size. A name may denote a multiple of a unit: a German "Pfund" is 500 grams.
"""

from __future__ import annotations

import unicodedata
from enum import StrEnum
from typing import TypeAlias

from msgspec import Struct

from coopnode.common.i18n import get_country
from coopnode.common.unicode import normalize_unicode


class BaseUnit(StrEnum):
    """A unit that prices are compared in, as in "price per kilogram"."""

    KILOGRAM = "kg"
    LITER = "l"
    METER = "m"
    SQUARE_METER = "m2"
    PIECE = "piece"


BaseAmount: TypeAlias = tuple[BaseUnit, int]
"""A base unit and a quantity in millionths of it."""


class MeasurementUnit(Struct, frozen=True):
    """A unit of measure."""

    code: str
    base_unit: BaseUnit | None
    """The unit that prices are compared in, such as kg. None for packages, sheets, sets and hours."""
    micro: int
    """Size in millionths of the base unit; 0 if there is none."""

    @property
    def is_package(self) -> bool:
        """Whether the unit is a kind of package, such as a bottle, set or ream. Sheets and hours are not."""
        return self.base_unit is None and self.code not in ("XST", "HUR")

    def to_base_amount(self, quantity_milli: int) -> BaseAmount | None:
        """Convert thousandths of this unit to its base unit, or return None if it has none."""
        return None if self.base_unit is None else (self.base_unit, self.micro * quantity_milli // 1_000)


class UnitAlias(Struct, frozen=True):
    """The meaning of a unit name as a unit and a multiplier: "tablespoon" is 15 milliliters."""

    unit: MeasurementUnit
    multiplier: int = 1
    """Number of units the name stands for: a tablespoon is 15 milliliters."""


_KG, _L, _M, _M2, _PIECE = BaseUnit
# Lookup ignores case and accents, so each name is listed once.
_UNIT_TABLE: tuple[tuple[str, BaseUnit | None, int, str], ...] = (
    ("KGM", _KG, 1_000_000, "kg kgs kilo kilos kilogram kilograms kilogramm kilogramme kilogrammes кг كغ كجم"),
    ("GRM", _KG, 1_000, "g gr gram grams gramm gramme grammes г гр"),
    ("TNE", _KG, 1_000_000_000, "t tonne tonnes tonnen"),
    ("DTN", _KG, 100_000_000, "dt doppelzentner quintal quintaux"),
    ("LBR", _KG, 453_592, "lb lbs pound pounds"),
    ("ONZ", _KG, 28_350, "oz ounce ounces unze unzen once onces"),
    ("LTR", _L, 1_000_000, "l ltr litre litres liter liters litern л لتر"),
    ("DLT", _L, 100_000, "dl decilitre decilitres deciliter deziliter"),
    ("CLT", _L, 10_000, "cl centilitre centilitres centiliter zentiliter"),
    ("MLT", _L, 1_000, "ml millilitre millilitres milliliter milliliters мл مل"),
    ("HLT", _L, 100_000_000, "hl hectolitre hectolitres hektoliter"),
    ("MTQ", _L, 1_000_000_000, "m³ cbm kubikmeter"),
    ("PTI", _L, 568_261, "pt pint pints"),
    ("QTI", _L, 1_136_523, "qt quart quarts"),
    ("GLI", _L, 4_546_090, "gal gallon gallons"),
    ("OZA", _L, 29_574, "fl_oz floz fluid_ounce fluid_ounces"),
    ("PTL", _L, 473_176, "US_pt US_pint US_pints"),
    ("QTL", _L, 946_353, "US_qt US_quart US_quarts"),
    ("GLL", _L, 3_785_412, "US_gal US_gallon US_gallons"),
    ("OZI", _L, 28_413, "imp_fl_oz"),
    ("MTR", _M, 1_000_000, "m metre metres meter meters metern"),
    ("CMT", _M, 10_000, "cm centimetre centimetres centimeter zentimeter"),
    ("MMT", _M, 1_000, "mm millimetre millimetres millimeter"),
    ("FOT", _M, 304_800, "ft foot feet"),
    ("YRD", _M, 914_400, "yd yard yards"),
    ("MTK", _M2, 1_000_000, "m² qm sqm quadratmeter"),
    ("C62", _PIECE, 1_000_000, "piece pieces pc pcs ct count each ea unit units stück stücke stueck stk stck st c62"),
    ("H87", _PIECE, 1_000_000, ""),
    ("EA", _PIECE, 1_000_000, ""),
    ("NAR", _PIECE, 1_000_000, ""),
    ("NMP", _PIECE, 1_000_000, ""),
    ("PR", _PIECE, 2_000_000, "pair pairs paar paare paire paires"),
    ("DZN", _PIECE, 12_000_000, "dozen dozens dutzend douzaine douzaines"),
    ("CEN", _PIECE, 100_000_000, ""),
    ("MIL", _PIECE, 1_000_000_000, ""),
    ("SET", None, 0, "set sets satz sätze kit kits garnitur jeu jeux"),
    ("HUR", None, 0, "hour hours stunde stunden heure heures h"),
    ("RM", None, 0, "ream reams ries ramette ramettes rame rames"),
    ("XPK", None, 0, "pack packs package packages packet packets packung packungen päckchen pckg pck pkg pkt pk paket"
     " pakete paquet paquets lot lots plaquette plaquettes"),
    ("XBX", None, 0, "box boxes bx bxs schachtel schachteln boîte boîtes"),
    ("XCT", None, 0, "carton cartons karton kartons"),
    ("XBG", None, 0, "bag bags beutel btl tüte tüten sachet sachets"),
    ("XPO", None, 0, "pouch pouches"),
    ("XSA", None, 0, "sack sacks säcke sac sacs"),
    ("XBO", None, 0, "bottle bottles flasche flaschen fl bouteille bouteilles"),
    ("XCA", None, 0, "can cans tin tins dose dosen büchse büchsen canette canettes conserve conserves"),
    ("XJR", None, 0, "jar jars glas gläser bocal bocaux"),
    ("XPT", None, 0, "pot pots topf töpfe"),
    ("XCU", None, 0, "becher"),
    ("XTB", None, 0, "tub tubs"),
    ("XTD", None, 0, "tube tubes tuben"),
    ("XCQ", None, 0, "cartridge cartridges kartusche kartuschen cartouche cartouches"),
    ("XRO", None, 0, "roll rolls rolle rollen rouleau rouleaux"),
    ("XCR", None, 0, "crate crates kasten kiste kisten caisse caisses cageot cageots steige steigen"),
    ("XCS", None, 0, "case cases"),
    ("XPU", None, 0, "tray trays schale schalen barquette barquettes plateau plateaux"),
    ("XPJ", None, 0, "punnet punnets schälchen körbchen casseau casseaux"),
    ("XBJ", None, 0, "bucket buckets eimer seau seaux"),
    ("XJY", None, 0, "jerrican jerricans canister canisters kanister bidon bidons"),
    ("XNT", None, 0, "net nets netz netze filet filets"),
    ("XBH", None, 0, "bunch bunches bund bd botte bottes bouquet bouquets"),
    ("XBE", None, 0, "bundle bundles bündel fagot fagots"),
    ("XBL", None, 0, "bale bales ballen balle balles"),
    ("XST", None, 0, "sheet sheets blatt bögen platte platten feuille feuilles"),
    ("XBR", None, 0, "bar bars tafel tafeln riegel tablette tablettes"),
    ("XPX", None, 0, "pallet pallets palette paletten palettes"),
)  # fmt: skip
UNIT_CODES = frozenset(row[0] for row in _UNIT_TABLE)
"""The known codes of UN/ECE Recommendation 20 and 21."""
_SYMBOLS = {
    code: names.split()[0].replace("_", " ") for code, base, _, names in _UNIT_TABLE if base not in (None, _PIECE)
}
"""Unit code -> symbol, such as "kg", which is the first of the unit's names."""
US_UNITS = {"GLI": "GLL", "QTI": "QTL", "PTI": "PTL", "OZI": "OZA"}
"""Imperial liquid measure -> the US measure of the same name."""
IMPERIAL_UNITS = {us: imperial for imperial, us in US_UNITS.items()}
_US_SYMBOLS = _SYMBOLS | {"GLL": "gal", "QTL": "qt", "PTL": "pt", "GLI": "imp gal", "QTI": "imp qt", "PTI": "imp pt"}
_MULTIPLES: tuple[tuple[str, int, str], ...] = (
    ("C62", 6, "sixpack sixpacks six-pack six-packs sechserpack"),
    ("GRM", 500, "pfund pfd livre livres"),
    ("KGM", 50, "zentner ztr"),
    ("MLT", 250, "cup cups tasse tassen tasses"),
    ("MLT", 15, "tbsp tbsps tbs tbl tablespoon tablespoons el esslöffel cs càs c_à_s c_à_soupe"),
    ("MLT", 15, "cuillère_à_soupe cuillères_à_soupe cuil_à_soupe"),
    (
        "MLT",
        5,
        "tsp tsps teaspoon teaspoons tl teelöffel cuillère_à_café cuillères_à_café c_à_café c_à_c càc cc cuil_à_café",
    ),
)
"""Names for multiples of another unit."""

UNITS_BY_CODE: dict[str, MeasurementUnit] = {
    code: MeasurementUnit(code, base_unit, micro) for code, base_unit, micro, _ in _UNIT_TABLE
}


def get_unit_symbol(code: str) -> str:
    """Return a unit's language-independent symbol, such as "kg"; empty for pieces and packages."""
    return (_US_SYMBOLS if get_country() == "US" else _SYMBOLS).get(code, "")


def normalize_word(word: str) -> str:
    """Remove case and accents, so that "Stück", "STÜCK" and "Stuck" are equal."""
    if word.isascii():
        return word.lower()
    return "".join(char for char in normalize_unicode("NFKD", word.casefold()) if not unicodedata.combining(char))


_ALIASES = {
    normalize_word(word).replace("_", " "): UnitAlias(UNITS_BY_CODE[code], times)
    for code, times, words in (*((code, 1, words) for code, _, _, words in _UNIT_TABLE), *_MULTIPLES)
    for word in words.split()
}
MULTIWORD_PREFIXES = frozenset(word.split()[0] for word in _ALIASES if " " in word)
"""Normalized first words of multi-word unit names, such as "cuillère à soupe"."""


def find_unit(word: str) -> UnitAlias | None:
    """Return the unit denoted by a name such as "kg" or "Flaschen", or None."""
    return _ALIASES.get(normalize_word(word))
