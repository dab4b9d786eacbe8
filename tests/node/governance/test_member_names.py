"""Tests for resolving member names and for keeping members from posing as each other."""

from __future__ import annotations

from dataclasses import replace

import pytest
from msgspec import structs

from coopnode.common import confusables
from coopnode.common.confusables import get_skeletons
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.node.catalog.member_names import resolve_member
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.governance.proposal_warnings import iter_name_warnings
from coopnode.node.state.trading_names import TradingNames
from coopnode.protocol.p2p.items import ItemKind
from tests.protocol.builders import make_coop
from tests.support.member_names import rename
from tests.support.members import InMemoryCoop, force_rename, sign_contact

pytestmark = pytest.mark.batch

ANNA = bytes([0xAB] * 20)
ANNE = bytes([0xAB, 0xCD] * 10)
BERT = bytes([0x12] * 20)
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


def test_name_cannot_capture_another_members_short_id() -> None:
    with pytest.raises(InvalidInputError, match="matches Bert"):
        resolve_member("121212121212", [*MEMBERS, (bytes(20), "121212121212")], "the list")


def test_imitated_name_is_replaced_and_its_holder_warned(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    force_rename(net, "bert", "\u0410NNA.")
    assert get_names(net) == ["anna", "bert", "cora"]
    (warning,) = get_warnings(net, "anna")
    assert net["bert"].member_id.hex()[:12] in warning
    assert get_warnings(net, "cora") == []

    rename(net, "anna", "Anna")  # A new spelling keeps the precedence of the old one.
    assert get_names(net) == ["Anna", "bert", "cora"]
    force_rename(net, "bert", "Bert's Bakery")
    assert (get_names(net), get_warnings(net, "anna")) == (["Anna", "Bert's Bakery", "cora"], [])


def test_contact_statement_does_not_change_the_name(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    net.submit_items("cora", None, ItemKind.STATEMENT, sign_contact(net["bert"], "anna", revision=2**50))
    assert get_names(net) == ["anna", "bert", "cora"]


def get_names(net: InMemoryCoop) -> list[str]:
    context = net["cora"].context
    ids = [net[name].member_id for name in ("anna", "bert", "cora")]
    return context.database.read(lambda tx: list(map(CatalogReader(tx, context).get_member_name, ids)))


def get_warnings(net: InMemoryCoop, member: str) -> list[str]:
    return [alert.text for alert in net[member].context.database.read(get_alerts, net[member].context)]


def make_names(*records: tuple[int, int, str], now_ms: int = 0) -> tuple[TradingNames, list[bytes]]:
    """Return the names of three members after blocks at time 0 that record (slot, member index, name)."""
    state = make_coop(3).state
    for slot, index, name in records:
        state = replace(state, slot=slot, time_ms=0).with_name(state.current[index], name)
    return TradingNames(replace(state, time_ms=now_ms), {}, 0), list(state.current)


def test_names_recorded_in_one_block_are_both_replaced() -> None:
    names, ids = make_names((1, 0, "Mill"), (2, 0, "Dairy"), (2, 1, "Dairy"))
    assert list(map(names.get_name, ids[:2])) == ["Mill", ids[1].hex()[:12]]


@pytest.mark.parametrize(("days", "is_reserved"), [(364, True), (365, False)])
def test_old_name_is_reserved_for_a_year(days: int, *, is_reserved: bool) -> None:
    names, ids = make_names((1, 0, "Mill"), (2, 0, "Dairy"), now_ms=days * 86_400_000)
    assert (names.find_holder("Mill", ids[1]) == ids[0]) == is_reserved


def test_name_from_predecessor_takes_precedence() -> None:
    state = make_coop(2).state
    late_id, early_id = state.current
    state = replace(state.with_name(early_id, "Mill"), slot=9).with_name(late_id, "Mill")
    assert TradingNames(state, {late_id: "Mill"}, state.time_ms).get_name(late_id) == "Mill"


@pytest.mark.parametrize(
    "pattern",
    ["{} GmbH", "{} G.m.b.H. & Co. KG", "{}, Inc.", "{} (e.K.)", "{}Ltd", "{} \u0410G", "SARL {}", "The {} eG", "L'{}"],
)
def test_legal_form_or_article_does_not_distinguish_names(pattern: str) -> None:
    plain = "Mill Street Bakery"
    decorated = pattern.format("Mill Street Bakery")
    for first, second in ((plain, decorated), (decorated, plain), (f"Die {plain} Ltd", decorated)):
        names, ids = make_names((1, 0, first), (2, 1, second))
        assert list(map(names.get_name, ids[:2])) == [first, ids[1].hex()[:12]]


@pytest.mark.parametrize(
    ("first", "second"), [("Mont", "Montag"), ("Theo", "O"), ("AG", "SA"), ("Mill GmbH", "Mill Bern GmbH")]
)
def test_only_whole_affixes_are_ignored(first: str, second: str) -> None:
    names, ids = make_names((1, 0, first), (2, 1, second))
    assert names.get_name(ids[1]) == second


def test_bidi_override_cannot_spell_a_name_backwards() -> None:
    names, ids = make_names((1, 0, "Mill"), (2, 1, "\u202elliM"))
    assert names.get_name(ids[1]) == "lliM"


@pytest.mark.parametrize(("name", "count"), [("Valley Shop Ltd", 1), ("Volley Shop", 1), ("Hill Farm", 0)])
def test_voters_are_warned_of_a_similar_name(name: str, count: int) -> None:
    names, ids = make_names((1, 0, "Valley Shop"))
    harness = make_coop(4)
    applicant = next(member for member in harness.members if member.member_id != ids[0])
    application = harness.sign_statement(applicant, "application", invitation=bytes(32), name=name, log=[bytes(65)])
    proposal = structs.replace(
        application, fields={"effect": {"kind": "admit", "application": application.signed.to_bytes()}}
    )
    assert list(iter_name_warnings(proposal, names)) == count * [
        "The applicant's name resembles that of the member 'Valley Shop'."
    ]


CONFUSABLE_NAMES = [
    ("Valley Shop", "Valley\u200e Shop"),
    ("Valley Shop", "\u202dValley Shop\u202c"),
    ("Valley Shop", "Val\u200bley\u3164Shop\ufe0f"),
    ("Valley Shop", "V\u0430ll\u0435y Sh\u043ep"),
    ("Valley Shop", "\uff36alley\u00a0Shop"),
    ("Valley Shop", "Va1Iey Sh0p"),
    ("Valley Shop", "VALL\u00c9Y-SHOP \u2713"),
    ("Valley Shop", "Valley|Shop"),
    ("Valley Shop", "Va||ey Shop"),
    ("Valley Shop", "\u13d9alley \u13daho\U0001d429"),
    ("Anna's Farm", "Anna\u02bcs Farrn"),
    ("Anna's Farm", "ANNAS FARM"),
    ("Hof", "\u0397of"),
    ("\u03b7\u03bb\u03b9\u03bf\u03c2", "\u0397\u039b\u0399\u039f\u03a3"),
    ("Stra\u00dfe", "STRASSE"),
    # The examples of UTS #39, section 4.
    ("paypal", "p\u0430yp\u0430l"),
    ("scope", "\u0455\u0441\u043e\u0440\u0435"),
    ("\u01c9eto", "ljeto"),
    # Katakana and the ideographs that look like them.
    ("\u30ab\u30d5\u30a7", "\u529b\u30d5\u30a7"),
]


@pytest.mark.parametrize(("name", "imitation"), CONFUSABLE_NAMES)
def test_confusable_names_share_a_skeleton(name: str, imitation: str) -> None:
    assert get_skeletons(name) & get_skeletons(imitation)


def test_distinct_names_stay_distinct() -> None:
    names = ("Valley Shop", "Volley Shop", "Shop 1", "Shop 2", "Лавка", "店", "バン", "ハン", "काम", "कम", "🍎", "🍐")
    skeletons = [skeleton for name in names for skeleton in get_skeletons(name)]
    assert len(skeletons) == len(set(skeletons))


def test_common_prototypes_equal_the_full_table() -> None:
    table = confusables._load_prototypes()
    assert [confusables._to_prototypes(chr(code)) for code in range(0x400)] == [
        table.get(code, chr(code)) for code in range(0x400)
    ]
