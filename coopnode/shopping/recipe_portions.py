"""Mapping of recipe portions to products: garlic for "3 cloves garlic", lemons for "juice of 1 lemon".

The count is dropped for portions that are not sold singly (cloves, slices) and kept for those that are (heads, loaves,
sticks). The mapping affects only the search; the buyer still sees the original line.
"""

from __future__ import annotations

import re
from dataclasses import replace

from coopnode.common.units import normalize_word
from coopnode.shopping.parser.models import ShoppingListLine
from coopnode.shopping.parser.parse import parse_line

_PIECES = "C62"
_OF = r"(?:of |de |du |d'|von |vom )"
_PORTION_PREFIX = re.compile(
    rf"(?:(?:cloves?|slices?|rashers?|sprigs?|stalks?) {_OF}?|(?:leaf|leaves) of |(?:zehen?|scheiben?|zweige?|stangel) "
    rf"|(?:gousses?|tranches?|brins?|branches?|feuilles?) {_OF})(?=\w{{2}})"
)
_WHOLE_UNIT_PREFIX = re.compile(
    rf"(?:(?:heads|loaf|loaves|sticks) {_OF}?|(?:head|stick|bulbs?|cubes?) of "
    rf"|(?:kopfe?|laibe?|stangen?|wurfel|knollen?) |(?:tetes?|miches?|briques?) {_OF})(?=\w{{2}})"
)
_PORTION_SUFFIX = re.compile(r"(garlic|celery) (?:cloves?|stalks?|sticks?)|(\w{4,})(?:zehen?|scheiben?)")
_JUICE_OR_ZEST = re.compile(
    r"(?:the |le |la )?(?:(?:grated )?(?:juice|zest|rind)(?: and (?:juice|zest))? of "
    r"|(?:saft|schale|abrieb)(?: und (?:saft|schale|abrieb))? (?:von )?"
    r"|(?:jus|zestes?)(?: et (?:jus|zestes?))? (?:de |d'))"
)


def to_product_line(line: ShoppingListLine) -> ShoppingListLine:
    """Rewrite a recipe line to name the product as sold, such as garlic for "3 cloves garlic".

    Other lines are returned unchanged.
    """
    if line.code or line.pack_size is not None or (line.quantity is not None and line.quantity.unit != _PIECES):
        return line
    folded = normalize_word(line.words).replace("’", "'")
    if len(folded) != len(line.words):
        return line  # Folding changed the length, so offsets would be wrong.
    if match := _PORTION_PREFIX.match(folded):
        return replace(line, words=line.words[match.end() :], quantity=None)
    if match := _WHOLE_UNIT_PREFIX.match(folded):
        return replace(line, words=line.words[match.end() :])
    if match := _PORTION_SUFFIX.fullmatch(folded):
        return replace(line, words=line.words[: match.end(1 if match[1] else 2)], quantity=None)
    if line.quantity is None and (match := _JUICE_OR_ZEST.match(folded)):
        fruit = parse_line(line.words[match.end() :])
        if fruit is not None and fruit.quantity is not None:  # Without a count, "jus d'orange" is itself a product.
            return replace(line, words=fruit.words, quantity=fruit.quantity)
    return line
