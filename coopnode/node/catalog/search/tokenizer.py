"""Text normalization and tokenization, applied identically to listings and queries.

Letters lose case and diacritics (Müller = MULLER), product codes lose separators (978-3-16 = 978316), and numbers are
joined with their units (0,5 l = 500ml; see `measures`).
"""

from __future__ import annotations

import re

from coopnode.common.patterns import compile_lazily
from coopnode.common.unicode import normalize_unicode
from coopnode.node.catalog.search.measures import SIZES_PATTERN, read_sizes

# Accents, Hebrew and Arabic vowel marks, the Arabic elongation and soft hyphens. In other scripts, marks are letters.
_DIACRITICS = re.compile("[\u00ad\u0300-\u036f\u0591-\u05bd\u05c1\u05c2\u0640\u064b-\u065f\u0670]+")
_SIGNS = re.compile("[¼-¾⅐-⅞™℠]")
"""Signs whose decomposition would otherwise join the preceding word or number, as in "1½"."""
_TRANSLITERATIONS = str.maketrans(
    {"æ": "ae", "ð": "d", "đ": "d", "ħ": "h", "ı": "i", "ł": "l", "ŋ": "n", "ø": "o", "œ": "oe", "ŧ": "t", "þ": "th"}
    | {"ة": "ه", "ى": "ي", "ی": "ي", "ک": "ك", "⁄": "/", "×": "x", "′": "'", "’": "'", "”": '"', "“": '"', "„": '"'}
    | {chr(zero + digit): str(digit) for zero in (0x660, 0x6F0) for digit in range(10)}
)  # Characters that have no Unicode decomposition but a customary plain spelling.
_ARABIC_ARTICLE = re.compile(r"\b(?:[وبكف]?ال|لل)(?=\w{3})")
_UNIT_SYMBOLS = {
    name: symbol
    for symbol, names in {
        "kg": "公斤 千克 كغ كجم كيلو",
        "g": "克 غ جم غرام جرام",
        "l": "升 لتر",
        "ml": "毫升 مل",
    }.items()
    for name in names.split()
}
_NON_LATIN_UNIT = compile_lazily(rf"(?<=\d) ?({'|'.join(_UNIT_SYMBOLS)})\b")
_IDEOGRAPHS = compile_lazily("([\u3041-\u30ff\u3400-\u9fff\uac00-\ud7a3\uf900-\ufaff])")
_LETTER = r"[\w\u0900-\u0e7f]"  # Includes the vowel signs of Indic scripts and Thai.
_TOKEN_PATTERN = compile_lazily(
    rf"(?: (?=\w))?(?:({SIZES_PATTERN.pattern})|(m\d\d?(?=x\d)|{_LETTER}+(?:\++(?!{_LETTER}))?)(?:'s\b|x)?|[,(|;:]| - )"
)
_NON_ALPHANUMERIC = bytes(byte for byte in range(128) if not chr(byte).isalnum())
_WORD_PATTERN = re.compile(r"[^\W_]+")


def fold_text(text: str) -> str:
    """Remove case, diacritics and compatibility forms from *text*.

    Han, kana and Hangul are written with few or no spaces, so each character becomes a separate word. Arabic words lose
    their article. Chinese and Arabic units become their symbols.
    """
    if text.isascii():
        return text.lower()
    plain = _DIACRITICS.sub("", normalize_unicode("NFKD", _SIGNS.sub(r" \g<0>", text)).casefold())
    if plain.isascii():
        return plain
    plain = _ARABIC_ARTICLE.sub("", normalize_unicode("NFC", plain.translate(_TRANSLITERATIONS)))
    plain = _NON_LATIN_UNIT.sub(lambda match: f" {_UNIT_SYMBOLS[match[1]]}", plain)
    return " ".join(_IDEOGRAPHS.split(plain))


def tokenize(text: str) -> list[str]:
    """Return the normalized words, model numbers and measures of any text, in order. Stop words are kept.

    'Valve S24+ for 1/2" pipe, 0,5 l' gives `valve`, `s24+`, `for`, `12.7mm`, `pipe` and `500ml`. Use
    `measures.parse_measure` to recognize a measure.
    """
    tokens: list[str] = []
    for sizes, word in scan_text(fold_text(text)):
        if sizes:
            tokens += [token for token, _ in read_sizes(sizes)]
        elif word:
            tokens.append(word)
    return tokens


def scan_text(folded: str) -> list[tuple[str, str]]:
    """Split normalized text into (sizes, word) pairs, of which one is empty. Both are for a comma or similar break.

    Pass *sizes* to `measures.read_sizes`.
    """
    return _TOKEN_PATTERN.findall(folded.replace("_", " "))


def split_words(text: str) -> list[str]:
    """Split normalized text into words. Matches the index's tokenizer, except for some Unicode combining marks."""
    return _WORD_PATTERN.findall(text)


def is_alphabetic(title: str) -> bool:
    """Return whether a title has only letters and spaces. This is a fast check that it contains no sizes."""
    return title.replace(" ", "").isalpha()


def normalize_code(text: str) -> str:
    """Reduce a product code to lowercase letters and digits. The result may be empty."""
    if text.isascii():
        # bytes.translate deletes characters faster than str.translate.
        return text.lower().encode().translate(None, _NON_ALPHANUMERIC).decode()
    return "".join(filter(str.isalnum, fold_text(text)))


def normalize_sku_key(key: bytes) -> str:
    """Return a UTF-8 encoded SKU as a normalized product code. Raises UnicodeDecodeError if it is not UTF-8."""
    return key.lower().translate(None, _NON_ALPHANUMERIC).decode() if key.isascii() else normalize_code(key.decode())
