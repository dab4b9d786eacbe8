"""The structure of a product title: what it names, its properties, and what it is for or comes with.

Two titles have the same structure only if they differ in ways that cannot change the meaning: case, plurals, units, and
the position of the brand, sizes, colors and similar properties. The order of the other words counts ("milk chocolate"
is not "chocolate milk"), and so does the clause that a word is in ("battery for drill" is not "drill with battery").
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache
from operator import itemgetter

from coopnode.common.patterns import compile_lazily
from coopnode.node.catalog.search import measures, tokenizer

Term = tuple[str, str, str]
"""(clause, kind, normalized text). The clause is "" for the product itself, or a relation such as "for"."""

# Kinds of terms. That of a measure is its unit, such as "mm".
NAME = "name"
COLOR = "color"
MATERIAL = "material"
QUALITY = "quality"
CODE = "code"
NUMBER = "number"
COUNT = "count"

_RELATION = "relation"
_FILLER = "filler"


def split_word_list(text: str) -> frozenset[str]:
    """Return the words of a list that is separated by white space."""
    return frozenset(text.split())


_TOKEN_PATTERN = compile_lazily(
    r" ?(?:((?=\d)\d+[ -]?(?:pcs?|pieces?|pack|pk|ct|count|stk|stuck|er[ -]?pack)\b"
    r"|(?:pack of|lot de|(?<=, )(?:box|bag|set) of) \d+\b)"
    rf"|(?<![^\W\d]-)({measures.SIZES_PATTERN.pattern})(?!-\d+-|-\d{{4}})"
    r"|(w/o?(?= )|[\w\u0900-\u0e7f]+(?:(?:-|(?<=\d)[./](?=\d))\w+)*(?:\++(?!\w)|#)?"
    r"|[+<>≤≥→*★\u2212]|[,;:(|–]|(?<= )-(?= ))"
    r"(?:'s\b)?)"
)
_FIRST_SIGN = re.compile("[^a-z ]")
_FIRST_SIGN_OR_COUNT = re.compile("[^a-z ]|pack of|lot de")
_BOLT_SIZE = re.compile(r"(m(?<!\wm)\d\d?)x(?=\d)")  # Patterns that start with a literal are searched faster.
_MINUS = re.compile(r"-(?<!\S-)(?=\d)")
_SEPARATORS = frozenset(",;:(|–-")
_RELATIONS = {
    word: relation
    for relation, words in {
        "for": "for fur pour fits compatible passend para",
        "with": "with w/ mit avec incl including inkl + con",
        "without": "without w/o ohne sans sin",
        "to": "to auf zu vers → >",
    }.items()
    for word in words.split()
}
_FILLERS = "an and the of in by from x und der die das im aus von et de du des la le les en size grosse taille"
_COLORS = """black white gray red blue green yellow pink purple brown beige silver gold anthracite navy transparent
    schwarz weiss grau rot blau grun gelb braun silber noir blanc gris rouge bleu vert jaune"""
_MATERIALS = """stainless steel brass aluminum zinc stoneware porcelain ceramic linen cotton nitrile beech oak
    wooden plastic edelstahl stahl messing baumwolle leinen inox acier laiton coton"""
_QUALITIES = """organic bio vegan large small medium fine coarse whole crunchy smooth fresh frozen countersunk cordless
    wireless alkaline rechargeable type typ zart fein grob"""
_KINDS = {
    word: kind
    for kind, words in {
        _FILLER: _FILLERS,
        COLOR: _COLORS,
        MATERIAL: _MATERIALS,
        QUALITY: _QUALITIES,
        CODE: "xs xl xxl xxxl aa aaa ii iii iv \u2212",
    }.items()
    for word in words.split()
}
_SPELLINGS = {"grey": "gray", "colour": "color", "aluminium": "aluminum", "tyre": "tire", "tyres": "tire"}
_NAMED_BY_COLOR = split_word_list(
    """wine wein tea tee pepper chocolate coffee bean rice sugar onion bread board gold"""
)
"""Nouns of whose name a preceding color is part: a red wine glass is not a red glass."""
_CONTEXT_WORDS = frozenset((*_RELATIONS, *_COLORS.split(), *_SPELLINGS))
"""Words that can change the terms of their neighbors, or be changed by them."""
_COMPANY_WORDS = split_word_list(
    """ag co company corp corporation electronics gmbh group inc international kg limited llc ltd manufacturing
    products sa sarl sas software systems tech technologies technology the"""
)
_NO_BRANDS = split_word_list("""generic generique na noname none nobrand ohne other sansmarque unbranded unknown""")
_UMLAUT_SPELLINGS = re.compile("(?<=[aou])e")
_get_group = itemgetter(0, 1)


def parse_title(title: str, brand: str = "", details: Iterable[str] = ()) -> list[Term]:
    """Return the terms of a title in a canonical order. The last NAME of the clause "" is usually the head noun.

    *brand* and *details* (attribute values) are added unless the title has them, because other sellers may put them
    there. What follows a comma describes what precedes it, so "Chocolate, dark" equals "Dark chocolate".
    """
    text = tokenizer.fold_text(title)
    if details:
        words = set(tokenizer.split_words(text))
        folded = map(tokenizer.fold_text, details)
        text = ", ".join([text, *(value for value in folded if not words.issuperset(tokenizer.split_words(value)))])
    terms = _read_terms(text)
    if brand:
        brand_terms = _read_brand_terms(brand)
        for term in brand_terms:
            if term in terms:
                terms.remove(term)
        terms[:0] = brand_terms
    terms.sort(key=_get_group)  # stable, so terms of one kind keep their order: 4 x 40 is not 40 x 4
    return terms


@lru_cache(maxsize=4_096)  # Brands repeat within a catalog.
def normalize_brand(brand: str) -> str:
    """Reduce a brand to what its spellings share: "Kärcher" equals "KAERCHER GmbH". Empty if it names no brand."""
    code = "".join(_split_brand(brand))
    return "" if code in _NO_BRANDS else normalize_umlauts(code)


def normalize_umlauts(word: str) -> str:
    """Return a normalized word with "ae", "oe" and "ue" written as folded umlauts are."""
    return _UMLAUT_SPELLINGS.sub("", word)


def _split_brand(brand: str) -> list[str]:
    words = tokenizer.split_words(tokenizer.fold_text(brand))
    return [word for word in words if word not in _COMPANY_WORDS] or words


@lru_cache(maxsize=4_096)
def _read_brand_terms(brand: str) -> tuple[Term, ...]:
    return tuple(_read_terms(" ".join(_split_brand(brand)))) if normalize_brand(brand) else ()


def _read_terms(text: str) -> list[Term]:
    """Return the terms of normalized text, those of the first comma-separated part last."""
    # Leading plain words need no pattern, and what follows them (", 500 g") repeats within a catalog.
    sign = (_FIRST_SIGN_OR_COUNT if "pack of" in text or "lot de" in text else _FIRST_SIGN).search(text)
    if sign is None:
        end = len(text)
    elif sign[0] == ",":
        end = sign.start()
    else:
        end = text.rfind(" ", 0, sign.start()) + 1
    words = text[:end].split()
    tokens = () if sign is None else _scan(text[end:])
    terms: list[Term] = []
    if _CONTEXT_WORDS.isdisjoint(words):
        terms += filter(None, map(_read_plain_word, words))
    else:
        tokens = (*[("", "", word) for word in words], *tokens)
    sizes: list[Term] = []
    clause = ""
    first_part_end = 0
    for count, size, word in tokens:
        if not word:
            for kind, value in _read_sizes(size) if size else ((COUNT, "".join(filter(str.isdigit, count))),):
                sizes.append((clause if kind == NUMBER else "", kind, value))
        elif word in _SEPARATORS:
            clause = ""
            first_part_end = first_part_end or len(terms)
        else:
            for kind, value in _read_word(word):
                if kind is _RELATION:
                    clause = value
                    continue
                if value in _NAMED_BY_COLOR and terms and terms[-1][1] is COLOR:
                    terms[-1] = (clause, NAME, terms[-1][2])
                terms.append((clause, kind, value))
    if first_part_end:
        first = terms[:first_part_end]
        rest = terms[first_part_end:]
        terms = [term for term in first if term[1] is not NAME] + rest + [term for term in first if term[1] is NAME]
    return terms + sizes


@lru_cache(maxsize=4_096)
def _scan(text: str) -> tuple[tuple[str, str, str], ...]:
    """Split text into tokens of (piece count, sizes, word or sign), of which two are empty."""
    return tuple(_TOKEN_PATTERN.findall(_BOLT_SIZE.sub(r"\1 x ", _MINUS.sub("\u2212", text))))


@lru_cache(maxsize=16_384)
def _read_sizes(text: str) -> tuple[tuple[str, str], ...]:
    """Return the (kind, text) of each number in a match of `measures.SIZES_PATTERN`."""
    tokens = [token for token, _ in measures.read_sizes(text)]
    return tuple((token.lstrip("0123456789.") or NUMBER, token) for token in tokens)


@lru_cache(maxsize=16_384)
def _read_plain_word(word: str) -> Term | None:
    """Return the term of a word of letters in the main clause, or None for a filler."""
    parts = _read_word.__wrapped__(word)
    return ("", *parts[0]) if parts else None


@lru_cache(maxsize=16_384)
def _read_word(word: str) -> tuple[tuple[str, str], ...]:
    """Return the (kind, text) of each term in a word, which may have hyphens."""
    if word in _RELATIONS:
        return ((_RELATION, _RELATIONS[word]),)
    if word[:-1].isdigit() and word[-1].isalpha():  # 2700K, like 2700 K
        return (NUMBER, word[:-1]), (CODE, word[-1])
    if any(map(str.isdigit, word)):
        return ((CODE, re.sub(r"(?<!\d)-|-(?!\d)", "", word)),)
    if "-" in word:
        return tuple(term for part in word.split("-") for term in _read_word(part))
    word = _SPELLINGS.get(word, word)
    kind = _KINDS.get(word)
    if kind is _FILLER:
        return ()
    if kind is None and len(word) == 1 and word.isascii():
        kind = CODE
    if kind is None and len(word) > 4 and word.endswith("ed") and not word.endswith("eed"):
        kind = QUALITY
    return ((kind, word),) if kind else ((NAME, _to_singular(word)),)


def _to_singular(word: str) -> str:
    if len(word) > 3 and word.endswith("s") and not word.endswith("ss"):
        word = word[:-2] if word.endswith(("oes", "shes", "ches", "xes")) else word[:-1]
    if len(word) > 3 and word.endswith(("ie", "y")):
        word = word.rstrip("ey").removesuffix("i") + "i"  # battery, batteries; cookie, cookies
    return word
