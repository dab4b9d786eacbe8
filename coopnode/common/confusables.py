"""Detection of visually confusable names, based on the skeletons of Unicode Technical Standard #39, section 4.

Results depend on the installed Unicode data, so they must never decide whether a block is valid.
"""

from __future__ import annotations

import re
import unicodedata
from functools import cache, lru_cache
from importlib import resources

import msgspec

from coopnode.common.unicode import normalize_unicode

_LEFT_TO_RIGHT_MARK = "\u200e"
_JOINERS = "\u200c\u200d"
"""Invisible, but part of the spelling in Persian and Indic scripts, and of emoji sequences."""
_BLANK_LETTERS = frozenset("\u115f\u1160\u3164\uffa0")
"""Hangul fillers, which are letters that render as nothing."""
_SPELLING_MARKS = range(0x0900, 0x1AB0), range(0x3099, 0x309B)
"""Vowel signs of South and Southeast Asian scripts, and kana voicing marks. Other marks are accents or decoration."""
_INVISIBLE_MARKS = frozenset("\u17b4\u17b5\u180b\u180c\u180d\u180f")
_COMMON_TEXT = re.compile("[\0-\x7f\u0300-\u0308]*")
_COMMON_PROTOTYPES = str.maketrans(
    {'"': "''", "%": "\xba/\u2080", "0": "O", "1": "l", "I": "l", "`": "'", "m": "rn", "|": "l", "\u0305": "\u0304"}
)
"""The part of the table for ASCII and the usual accents. Most co-ops never need the rest, which takes 2 MB."""


class _Homoglyph(msgspec.Struct, gc=False):
    """The one field of the package's entries that is needed. Decoding them as dictionaries takes 5 MB more."""

    c: str


@lru_cache(maxsize=32_768)
def get_skeletons(name: str) -> frozenset[str]:
    """Return the comparison keys of a name. Two names are confusable if they share a key.

    Keys ignore homoglyphs, case, width, accents, spacing, punctuation, symbols and invisible characters. One key is not
    enough because the steps do not commute: a Greek capital eta resembles H, but its lowercase form is unlike h.
    """
    compatible = normalize_unicode("NFKD", name)
    variants = (name, compatible, compatible.casefold(), _keep_letters(compatible))
    skeletons = frozenset(filter(None, map(_compute_skeleton, variants)))
    return skeletons or frozenset("".join(clean_name(name).split()).split())  # A name may consist of symbols.


def clean_name(name: str) -> str:
    """Return a name without the invisible characters that could reorder it, and with single spaces."""
    visible = (char for char in name if unicodedata.category(char) != "Cf" or char in _JOINERS)
    return " ".join("".join(visible).split())


def _compute_skeleton(text: str) -> str:
    text = _to_prototypes(normalize_unicode("NFD", text))
    text = _to_prototypes(normalize_unicode("NFKD", text).casefold()).casefold()
    # The prototype of I is l, so i must equal l once case is ignored.
    return _keep_letters(normalize_unicode("NFKD", text)).replace("i", "l")


def _to_prototypes(text: str) -> str:
    return text.translate(_COMMON_PROTOTYPES if _COMMON_TEXT.fullmatch(text) else _load_prototypes())


def _keep_letters(text: str) -> str:
    return "".join(filter(_is_significant, text))


def _is_significant(char: str) -> bool:
    if unicodedata.category(char).startswith("M"):
        return char not in _INVISIBLE_MARKS and any(ord(char) in block for block in _SPELLING_MARKS)
    return char.isalnum() and char not in _BLANK_LETTERS


@cache
def _load_prototypes() -> dict[int, str]:
    """Return Unicode's confusables.txt as a table for `str.translate`.

    The package lists every mapping in both directions, so a prototype is recognized by having several entries. Of two
    strings that map only to each other, the longer or else the lower one serves as the prototype.
    """
    file = resources.files("confusable_homoglyphs").joinpath("confusables.json")
    data = msgspec.json.decode(file.read_bytes(), type=dict[str, tuple[_Homoglyph, ...]])
    prototypes = {}
    for source, entries in data.items():
        target = entries[0].c
        if len(entries) == 1:
            has_other_sources = len(data[target]) > 1
            source = source.strip(_LEFT_TO_RIGHT_MARK)
            target = target.strip(_LEFT_TO_RIGHT_MARK)
            if len(source) == 1 and (has_other_sources or len(target) > 1 or target < source):
                prototypes[ord(source)] = target
    return prototypes
