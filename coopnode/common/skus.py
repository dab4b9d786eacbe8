"""Match a SKU that a person has typed."""

from __future__ import annotations

from collections.abc import Iterable


def match_sku(text: str, skus: Iterable[str]) -> str:
    """Return the only one of *skus* that equals *text* in any letter case, or else *text*.

    SKUs are case-sensitive, so "oil" and "OIL" can both exist. Each then needs its exact spelling.
    """
    matches = {sku for sku in skus if sku.casefold() == text.casefold()}
    return matches.pop() if len(matches) == 1 else text
