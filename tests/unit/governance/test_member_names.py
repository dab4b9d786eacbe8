"""Tests for resolving member names and disambiguating identical ones."""

from __future__ import annotations

import pytest

from coopnode.catalog.member_names import MemberNames, get_name_skeleton, resolve_member
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, sign_contact

ANNA, ANNE, BERT = bytes([0xAB] * 20), bytes([0xAB, 0xCD] * 10), bytes([0x12] * 20)
MEMBERS = [(ANNA, "Anna"), (ANNE, "Anna's Bread"), (BERT, "Bert")]


EXPECTED_MATCHES = {
    "anna": ANNA,
    " BERT ": BERT,
    "b": BERT,
    "anna's": ANNE,
    "abcd": ANNE,
    ANNA.hex(): ANNA,
    "1212": BERT,
}


@pytest.mark.parametrize("text", EXPECTED_MATCHES)
def test_name_or_id_prefix_resolves_to_member(text: str) -> None:
    assert resolve_member(text, MEMBERS, "the list") == EXPECTED_MATCHES[text]


def test_ambiguous_or_unknown_name_is_rejected() -> None:
    with pytest.raises(InvalidInputError, match=r"matches Anna \(abababababab\), Anna's Bread \(abcdabcdabcd\)"):
        resolve_member("ann", MEMBERS, "the list")
    for text in ("", "abc", "Zorro", "ff" * 20):
        with pytest.raises(NotFoundError, match="Run `the list` to list names and IDs"):
            resolve_member(text, MEMBERS, "the list")
    with pytest.raises(InvalidInputError, match="and 3 more"):
        resolve_member("x", [(bytes([index]) * 20, f"x{index}") for index in range(8)], "the list")


def test_identical_names_are_shown_with_id_prefix(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    for name in ("anna", "bert"):
        net.submit_items("anna", None, ItemKind.STATEMENT, sign_contact(net[name], "Valley Shop", revision=2**50))
    context = net["anna"].context
    ids = [net[name].member_id for name in ("anna", "bert")]

    def get_display_names() -> list[str]:
        return context.database.read(
            lambda tx: [
                MemberNames(CatalogReader(tx, context), context.require_membership().roster).get_name(member_id)
                for member_id in ids
            ]
        )

    assert get_display_names() == [f"Valley Shop ({member_id.hex()[:12]})" for member_id in ids]
    net.submit_items("anna", None, ItemKind.STATEMENT, sign_contact(net["bert"], "Hill Shop", revision=2**50 + 1))
    assert get_display_names() == ["Valley Shop", "Hill Shop"]


CONFUSABLE_NAMES = {
    "left-to-right mark": "Valley\u200e Shop",
    "bidi override": "\u202dValley Shop\u202c",
    "zero-width space": "Val\u200bley Shop",
    "Cyrillic homoglyphs": "V\u0430ll\u0435y Sh\u043ep",
    "full width": "\uff36alley Shop",
    "no-break space": "Valley\u00a0Shop",
    "figures": "Va11ey Sh0p",
    "accent": "Vall\u00e9y Shop",
}


@pytest.mark.parametrize("what", CONFUSABLE_NAMES)
def test_confusable_names_compare_equal(what: str) -> None:
    assert get_name_skeleton(CONFUSABLE_NAMES[what]) == get_name_skeleton("Valley Shop")
    assert CONFUSABLE_NAMES[what].casefold() != "valley shop"  # case folding alone would miss it


def test_distinct_names_stay_distinct() -> None:
    assert len({get_name_skeleton(name) for name in ("Valley Shop", "Volley Shop", "Magasin", "Лавка", "店")}) == 5
