"""Tests for matching lines by synonym or in another language."""

from __future__ import annotations

import pytest

from coopnode.modules.shopping.match_models import LineMatch
from tests.modules.shopping.builders import ShoppingScenario
from tests.modules.shopping.corpus import SynonymCase, load_synonym_cases

KNOWN_FAILURES = {
    "synonyms_1.tsv": set[str](),
    "synonyms_2.tsv": set[str](),
    "synonyms_3.tsv": set[str](),
}
"""Lines that match incorrectly. Each corpus was written before its lines were first tried."""
ASKED = {"Apfelsaft", "3 Stangen Lauch", "black bin liners", "chèvre", "dried pasta", "raisins"}
"""Lines whose product comes first, but need not be preselected."""


@pytest.mark.parametrize("table", KNOWN_FAILURES)
def test_product_is_found_by_any_synonym(multilingual_shops: ShoppingScenario, table: str) -> None:
    failures = {
        case.text: _best_title(multilingual_shops.match_text(case.text))
        for case in load_synonym_cases(table)
        if not _is_correct(case, multilingual_shops)
    }
    assert failures.keys() == KNOWN_FAILURES[table], failures


def _is_correct(case: SynonymCase, shops: ShoppingScenario) -> bool:
    first = _best_title(shops.match_text(case.text))
    return first.startswith(case.titles) if case.is_available else not first


def _best_title(match: LineMatch) -> str:
    products = match.products if match.line.raw in ASKED else match.acceptable_products
    return products[0].best_offer.listing["title"] if products else ""
