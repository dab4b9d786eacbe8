"""Splitting of lines with several items: "milk, eggs and bread", "Dairy: butter, cheese".

A comma can also introduce a description or quantity, as in "shirt, blue, size L", which stays with its item. Ambiguous
lines are not split.
"""

from __future__ import annotations

import re

from coopnode.modules.shopping.parser.dual_measures import split_dual_measures
from coopnode.modules.shopping.parser.lexicon import (
    CONJUNCTIONS,
    DESCRIPTORS,
    OR,
    PREPARATION_ADVERBS,
    PREPARATION_WORDS,
    REMARK_OPENERS,
    SEASONING,
)
from coopnode.modules.shopping.parser.line_scanner import LineScanner, scan_line
from coopnode.modules.shopping.parser.remarks import is_modifier, is_preparation_note
from coopnode.modules.shopping.parser.tokens import join_tokens

_BRACKETS = re.compile(r"\([^()]*\)")
_UNSPLITTABLE = re.compile(rf"{_BRACKETS.pattern}|\b(?:juice|zest) and (?:\w+ )?(?:juice|zest)", re.IGNORECASE)
"""Brackets and "juice and zest", whose separators do not end an item."""
_COMMA = re.compile(r",\s+|,(?![0-9])|;\s*|\s+/\s+")
_AND = re.compile(r"\s+(?:and|und|et|&)\s+", re.IGNORECASE)
_AMOUNT = re.compile(r"\.?[0-9¼-¾⅐-⅞]")
_DESCRIPTION_STARTS = OR | {"about", "approximately", "with", "without", "no", "mit", "ohne", "avec", "sans"}
_MAX_SHORT_ITEM_WORDS = 3
"""Maximum number of words for a comma-separated segment without a quantity to count as an item of its own."""
_MAX_ANALYZED_SEGMENTS = 200
"""A line with more segments is rejected anyway, so they are not analyzed."""


def split_items(text: str) -> list[str]:
    """Split "milk, eggs and bread" into items. An ambiguous line such as "shirt, blue" stays whole."""
    reduced, restated_amounts = split_dual_measures(text)
    if restated_amounts and len(_split_segments(reduced)) == 1:
        return [text]  # The slash in "1 cup / 125 g flour" does not separate items.
    label, _, rest = text.partition(":")
    if rest and not any(map(str.isdigit, label)):  # "Dairy: milk, eggs"
        items = _split_segments(rest.strip())
        if len(items) > 1:
            return items
    return _split_segments(text)


def _split_segments(text: str) -> list[str]:
    spans = _find_segment_spans(text)
    if len(spans) < 2:
        return [text]
    if len(spans) > _MAX_ANALYZED_SEGMENTS:
        return [text[start:end] for start, end in spans]
    parts: list[tuple[int, int]] = []
    scanners: list[LineScanner] = []
    in_note = False
    for start, end in spans:
        # The note of a recipe line runs on until the next amount: "1 cup herbs, such as mint, dill and parsley".
        if parts and (_is_description(text[start:end]) or (in_note and not _AMOUNT.match(text, start))):
            parts[-1] = (parts[-1][0], end)
            in_note = in_note or (
                bool(scanners[-1].factors) and is_preparation_note(text[start:end].casefold().split())
            )
            continue
        in_note = False
        scanner = scan_line(_BRACKETS.sub(" ", text[start:end]))
        if parts and scanners[-1].factors and all(is_modifier(word.key) for word in scanners[-1].words):
            # "2 boneless, skinless chicken breasts"
            parts[-1] = (parts[-1][0], end)
            scanners[-1] = scanner
        elif parts and not (scanner.words or scanner.code):
            parts[-1] = (parts[-1][0], end)  # "bolts M8x40, zinc-plated, 50 pieces"
        else:
            parts.append((start, end))
            scanners.append(scanner)
            if len(spans) > 2 and _is_bare(scanner) and _is_fragment(join_tokens(scanner.words)):
                return [text]
    items = [text[start:end] for start, end in parts]
    if len(items) < 2 or not (scanners[0].words or scanners[0].code):
        return [text]
    if items[0].casefold() in SEASONING and len(items) == 2 and len(items[1].split()) <= _MAX_SHORT_ITEM_WORDS:
        return items
    # "and some milk" counts like "and 1 l milk".
    bare = [join_tokens(scanner.words) for scanner in scanners if _is_bare(scanner)]
    if any(map(_is_fragment, bare)):
        return [text]
    all_single_words = _COMMA.search(text) is not None and all(len(item.split()) == 1 for item in items)
    return items if len(items) - len(bare) > 1 or len(items) > 2 or all_single_words else [text]


def _find_segment_spans(text: str) -> list[tuple[int, int]]:
    """Return (start, end) of each comma-separated part of *text*. A final "and" also separates parts."""
    text = _UNSPLITTABLE.sub(lambda match: "x" * len(match[0]), text)
    separators = list(_COMMA.finditer(text))
    last = _AND.search(text, separators[-1].end() if separators else 0)
    separators += [last] if last else []
    starts = [0, *(separator.end() for separator in separators)]
    ends = [*(separator.start() for separator in separators), len(text)]
    return [(start, end) for start, end in zip(starts, ends, strict=True) if text[start:end].strip()]


def _is_description(part: str) -> bool:
    """Return whether a segment describes the preceding item: "blue, size L", "peeled and diced"."""
    words = _BRACKETS.sub(" ", part).casefold().split() or [""]
    if _AMOUNT.match(part):
        return False
    words = words[1:] if words[0] in CONJUNCTIONS - OR and len(words) > 1 else words
    return (
        is_preparation_note(words)
        or (words[0] in PREPARATION_WORDS and len(words) == 1)
        or words[0] in _DESCRIPTION_STARTS
        or words[0] in PREPARATION_ADVERBS
        or words[0] in REMARK_OPENERS
        or all(word.strip(".") in DESCRIPTORS or word.isdigit() for word in words)
    )


def _is_bare(scanner: LineScanner) -> bool:
    return not scanner.factors and scanner.words[:1] == scanner.tokens[:1]


def _is_fragment(item: str) -> bool:
    """Return whether a comma-separated segment looks like part of a longer product name rather than an item."""
    return len(item.split()) > _MAX_SHORT_ITEM_WORDS or any(map(str.isdigit, item)) or _is_title_case(item)


def _is_title_case(item: str) -> bool:
    """Return whether a comma-separated part of a line has several words, all capitalized, like a product title."""
    words = item.split()
    return len(words) > 1 and all(word[0].isupper() for word in words)
