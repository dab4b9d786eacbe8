"""Text normalization and tokenization, applied identically to listings and queries.

Letters lose case and diacritics (Müller = MULLER), product codes lose separators (978-3-16 = 978316), and numbers are
joined with their units (0,5 l = 500ml; see `measures`).
"""

from __future__ import annotations

import re
import unicodedata

from coopnode.catalog.search.measures import SIZES_PATTERN, read_sizes

MAX_QUERY_CHARS = 500
MAX_QUERY_TOKENS = 16
"""Further query tokens are ignored, which bounds the cost of a search."""
MAX_TITLE_WORDS = 8
"""Title lengths are capped at this many words for scoring."""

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
_IDEOGRAPHS = re.compile("([\u3041-\u30ff\u3400-\u9fff\uac00-\ud7a3\uf900-\ufaff])")
_LETTER = r"(?:[^\W_]|[\u0900-\u0e7f])"  # Includes the vowel signs of Indic scripts and Thai.
_TOKEN_PATTERN = re.compile(rf"({SIZES_PATTERN.pattern})|({_LETTER}+(?:\++(?!{_LETTER}))?)(?:'s\b)?")
_NON_ALPHANUMERIC = bytes(byte for byte in range(128) if not chr(byte).isalnum())
_GTIN_LENGTHS = (8, 12, 13, 14)
_UNIT_PATTERN = re.compile(r"(\d)([a-z])")
_DIMENSION_PATTERN = re.compile(r"\bx(\d)")
_WORD_PATTERN = re.compile(r"[^\W_]+")
_LENGTH_SUFFIXES = [f"#{number}" for number in range(MAX_TITLE_WORDS + 1)]
_DETAILS_PATTERN = re.compile(r"[^\w \-'&.%]|\d| - ")
"""Matches where a title's trailing details, such as sizes or text after a comma, begin."""


def fold_text(text: str) -> str:
    """Remove case, diacritics and compatibility forms from *text*.

    Han, kana and Hangul are written with few or no spaces, so each character becomes a separate word. Arabic words lose
    their article.
    """
    if text.isascii():
        return text.lower()
    plain = _DIACRITICS.sub("", unicodedata.normalize("NFKD", _SIGNS.sub(r" \g<0>", text)).casefold())
    if plain.isascii():
        return plain
    plain = _ARABIC_ARTICLE.sub("", unicodedata.normalize("NFC", plain.translate(_TRANSLITERATIONS)))
    return _IDEOGRAPHS.sub(r" \1 ", plain)


def tokenize(text: str) -> list[str]:
    """Return the normalized words, model numbers and measures of any text, in order. Stop words are kept.

    'Valve S24+ for 1/2" pipe, 0,5 l' gives `valve`, `s24+`, `for`, `12.7mm`, `pipe` and `500ml`. Use
    `measures.parse_measure` to recognize a measure.
    """
    tokens: list[str] = []
    for sizes, word in _TOKEN_PATTERN.findall(fold_text(text)):
        if sizes:
            tokens += [token for token, _ in read_sizes(sizes)]
        else:
            tokens.append(word)
    return tokens


def fold_title(text: str) -> str:
    """Normalize a title with `fold_text` and split numbers from letters: "M6x20 2.5kg" becomes "m6 x 20 2.5 kg"."""
    folded = fold_text(text)
    if is_alphabetic(folded):
        return folded
    separated = _UNIT_PATTERN.sub(r"\1 \2", folded)
    return folded if separated == folded else _DIMENSION_PATTERN.sub(r"x \1", separated)


def split_words(text: str) -> list[str]:
    """Split normalized text into words. Matches the index's tokenizer, except for some Unicode combining marks."""
    return _WORD_PATTERN.findall(text)


def is_alphabetic(title: str) -> bool:
    """Return whether a title has only letters and spaces. This is a fast check that it contains no sizes."""
    return title.replace(" ", "").isalpha()


def count_title_words(title: str) -> int:
    """Return the word count of a normalized title, capped at MAX_TITLE_WORDS."""
    count = title.count(" ") + 1
    return count if count < MAX_TITLE_WORDS else MAX_TITLE_WORDS


def append_title_length(word: str, length: int) -> str:
    """Append a title's word count (*length*) to the title's main noun (*word*), so one index term encodes both."""
    return word + _LENGTH_SUFFIXES[length]


def strip_details(title: str) -> str:
    """Return a normalized title without trailing details, such as sizes or text after a comma."""
    details = None if is_alphabetic(title) else _DETAILS_PATTERN.search(title, 2)
    if details is None:
        return title
    # A digit may end a word ("m8"); the whole word is then a detail.
    before = title[: details.start()].rpartition(" ")[0] if details.group().isdigit() else title[: details.start()]
    return before.strip() or title


def extract_subject(title: str) -> str:
    """Return the main noun of a normalized title: the last word before details such as sizes.

    The rule suits English and German. French titles often start with the noun, so they may score slightly lower.
    """
    parts = strip_details(title).rsplit(None, 1)  # Split on any whitespace, since the result must be a single token.
    return parts[-1].strip(".'&%-") if parts else ""


def normalize_code(text: str) -> str:
    """Reduce a product code to lowercase letters and digits. The result may be empty."""
    if text.isascii():
        return (
            text.lower().encode().translate(None, _NON_ALPHANUMERIC).decode()
        )  # bytes.translate deletes characters faster than str.translate.
    return "".join(filter(str.isalnum, fold_text(text)))


def normalize_sku_key(key: bytes) -> str:
    """Return a UTF-8 encoded SKU as a normalized product code. Raises UnicodeDecodeError if it is not UTF-8."""
    # Fast path: most SKUs are alphanumeric.
    return key.lower().decode() if key.isalnum() else normalize_code(key.decode())


def normalize_gtin(gtin: str) -> str:
    """Strip leading zeros, so that the 12-, 13- and 14-digit forms of a GTIN are equal."""
    return gtin.lstrip("0")


def get_candidate_codes(text: str) -> tuple[str, ...]:
    """Interpret *text* as a product code (SKU, MPN or GTIN) and return the normalized spellings to look up."""
    code = normalize_code(text)
    if len(code) in _GTIN_LENGTHS and code.isascii() and code.isdigit():
        return tuple(dict.fromkeys(filter(None, (code, normalize_gtin(code)))))
    return (code,) if code else ()
