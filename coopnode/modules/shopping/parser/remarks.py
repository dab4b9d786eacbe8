"""Detection of remarks in a list line: prices, bracketed text and preparation notes.

Remarks become the line's note, so that the search is for "onions" and not "finely chopped".
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import pairwise

from coopnode.common import units
from coopnode.modules.shopping.parser import lexicon, quantities
from coopnode.modules.shopping.parser.tokens import ListToken, is_quantity_word

_REMARK_STARTS = frozenset().union(
    lexicon.PRICE_PREFIXES,
    lexicon.CURRENCIES,
    lexicon.FOR,
    lexicon.OR,
    lexicon.DASHES,
    lexicon.REMARK_OPENERS,
    lexicon.PREPARATION_ADVERBS,
    lexicon.PREPARATION_WORDS,
    (phrase.split()[0] for phrase in lexicon.PURPOSES),
)
_AFTER_PARTICIPLE = lexicon.CONJUNCTIONS.union(
    lexicon.PREPARATION_PREPOSITIONS,
    lexicon.PREPARATION_ADVERBS,
    lexicon.REMARK_OPENERS,
    (
        "with",
        "of",
        "on",
        "until",
        "according",
        "overnight",
        "fine",
        "thin",
        "small",
        "through",
        "then",
        "as",
        "up",
        "out",
    ),
)
_MODIFIERS = lexicon.PREPARATION_PARTICIPLES | lexicon.PREPARATION_ADVERBS | lexicon.DESCRIPTORS - {"orange"}
_CITRUS_PARTS = frozenset({"zest", "juice", "rind", "saft", "abrieb", "schale", "zeste", "jus"})
_CONSTRAINT_STARTS = lexicon.PRICE_PREFIXES - lexicon.FOR - lexicon.APPROXIMATORS | {"without", "no", "ohne", "sans"}
_BRACKETS = re.compile(r"(?<!\w)(?:\(([^()]*)\)|\[([^\[\]]*)\])")


def find_remark_end(tokens: Sequence[ListToken], keys: Sequence[str], pos: int) -> int:
    """Return the token index after a remark (a price or preparation note) at *pos*, or *pos* if there is none."""
    end = _find_price_end(keys, pos)
    if end > pos or pos == 0:
        return end
    if " ".join(keys[pos : pos + 2]) in lexicon.PURPOSES:  # "Fett zum Braten"
        return _find_note_end(tokens, keys, pos + 1)
    if (
        keys[pos] in lexicon.FOR
        and pos + 3 == len(keys)
        and quantities.parse_numeral(keys[pos + 1])
        and units.find_unit(keys[-1])
    ):
        return len(keys)  # "grass seed for 50 m²"
    if keys[pos] in lexicon.OR and pos + 1 < len(keys) and quantities.parse_numeral(keys[pos + 1]):
        return len(keys)  # "3 small eggs or 2 large"
    if keys[pos] in lexicon.PREPARATION_PARTICIPLES and keys[pos].endswith("ed") and keys[0][0].isnumeric():
        is_note = pos + 1 == len(keys) or keys[pos + 1] in _AFTER_PARTICIPLE  # "4 carrots peeled and cut"
        if is_note and _names_product(keys[:pos]):
            return _find_note_end(tokens, keys, pos)
    return _find_comment_end(tokens, keys, pos)


def can_start_remark(key: str) -> bool:
    """Return whether a non-numeric word can start a remark, such as a price limit or "finely chopped"."""
    return key in _REMARK_STARTS


def split_brackets(line: str) -> tuple[str, list[str]]:
    """Separate a line from its bracketed text. A size such as "(M8x40)" stays in the line."""
    inside: list[str] = []

    def extract(match: re.Match[str]) -> str:
        content = (match[1] or match[2] or "").strip()
        if (
            " " not in content
            and any(map(str.isdigit, content))
            and any(map(str.isalpha, content))
            and not is_quantity_word(content)
        ):
            return f" {content} "
        inside.append(content)
        return " "

    return _BRACKETS.sub(extract, line), [content for content in inside if content]


def _find_price_end(keys: Sequence[str], pos: int) -> int:
    """Return the token index after a price such as "max 3,50 € each", or *pos* if there is none."""
    start = pos
    while start < len(keys) and start < pos + 2 and keys[start] in lexicon.PRICE_PREFIXES:
        start += 1
    if start + 1 >= len(keys):
        return pos
    for number, currency in ((start, start + 1), (start + 1, start)):
        if keys[currency] in lexicon.CURRENCIES and quantities.parse_numeral(keys[number]) is not None:
            return _skip_per_unit(keys, start + 2)
    return pos


def _find_comment_end(tokens: Sequence[ListToken], keys: Sequence[str], pos: int) -> int:
    """Return the token index after a comment that follows a comma or dash: "finely chopped", "if there is any"."""
    dash = keys[pos] in lexicon.DASHES
    first = pos + dash
    if first >= len(keys) or not (dash or tokens[pos - 1].text.endswith(",")):
        return pos
    if keys[first] in lexicon.REMARK_OPENERS:
        return len(keys)
    clause = keys[first : _find_clause_end(tokens, first)]
    if not _names_product(keys[:pos]):
        return pos  # "1 cup peeled, diced apples"
    is_comment = (
        clause[0] in lexicon.PREPARATION_WORDS
        or clause[0] in lexicon.PREPARATION_ADVERBS
        or clause[0] in lexicon.OR
        or is_preparation_note(clause)
        or (clause[0] in lexicon.APPROXIMATORS and keys[0][0].isnumeric() and keys[0] != "1")  # "2 onions, about 300 g"
    )
    return _find_note_end(tokens, keys, first) if is_comment else pos


def is_modifier(key: str) -> bool:
    """Return whether a word only describes a product: "large", "peeled", "boneless"."""
    return key in _MODIFIERS or key.endswith("less")


def _names_product(keys: Sequence[str]) -> bool:
    return any(
        key[0].isalpha() and not (is_modifier(key) or key in lexicon.CONJUNCTIONS or units.find_unit(key))
        for key in keys
    )


def is_preparation_note(keys: Sequence[str]) -> bool:
    """Return whether a clause says what to do with the preceding item: "seeds removed", "skin on", "cut in half"."""
    if (
        not lexicon.PREPARATION_MARKERS.isdisjoint(keys)
        or keys[0] in lexicon.PREPARATION_PREPOSITIONS
        or keys[-1] in ("on", "off")
    ):
        return True
    # In French, a participle follows its noun, so "persil haché" is an item.
    if keys[-1] in lexicon.PREPARATION_PARTICIPLES and (len(keys) == 1 or keys[-1].endswith(("ed", "torn", "beaten"))):
        return True
    if len(_CITRUS_PARTS.intersection(keys)) > 1:  # "zest and juice"
        return True
    return any(
        (key in lexicon.PREPARATION_PARTICIPLES or key.endswith("ed") or key in ("cut", "made"))
        and following in _AFTER_PARTICIPLE
        for key, following in pairwise(keys)
    )


def _find_note_end(tokens: Sequence[ListToken], keys: Sequence[str], pos: int) -> int:
    """Return the end of a preparation note: the next clause with an amount or exclusion, or the end of the line."""
    end = _find_clause_end(tokens, pos)
    while end < len(keys) and not (keys[end][0].isnumeric() or keys[end] in _CONSTRAINT_STARTS):
        end = _find_clause_end(tokens, end)
    return end


def _find_clause_end(tokens: Sequence[ListToken], pos: int) -> int:
    """Return the end of the comma-delimited clause containing *pos*."""
    return next((end for end in range(pos + 1, len(tokens)) if tokens[end - 1].text.endswith(",")), len(tokens))


def _skip_per_unit(keys: Sequence[str], pos: int) -> int:
    if pos < len(keys) and (keys[pos] in lexicon.EACH or keys[pos].startswith("/")):
        return pos + 1
    if pos + 1 < len(keys) and keys[pos] in lexicon.PER and units.find_unit(keys[pos + 1]) is not None:
        return pos + 2
    return pos
