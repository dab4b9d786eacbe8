"""Tests that the minutes describe every change in a block."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from coopnode.common.i18n import MessageFormatter
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import minutes
from coopnode.node.governance.labels import PhraseRenderer, get_parameter_label
from coopnode.node.governance.minutes import MinutesCache
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.parameters import PARAMETERS
from tests.support.members import InMemoryCoop
from tests.support.reconvening import MAJORITY_WAIT_S, call_reconvene
from tests.support.voting import advance_time, cast_ballots, open_poll, run_poll

pytestmark = pytest.mark.batch

FOUR = ("anna", "bert", "carl", "dora")
YES = dict.fromkeys(FOUR, "yes")


@pytest.fixture
def four_members(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*FOUR)
    return net


class TimelessFormatter(MessageFormatter):
    """Formats every timestamp as "then"."""

    def format_field(self, value: Any, format_spec: str) -> str:
        return "then" if format_spec == "datetime" else super().format_field(value, format_spec)


def to_plain_data(value: object) -> Any:
    return msgspec.json.decode(msgspec.json.encode(value))


def read_minutes(net: InMemoryCoop, name: str = "anna", cache: MinutesCache | None = None) -> list[dict[str, Any]]:
    """Return the minutes of all blocks as seen by `name`."""
    context = net[name].context
    reader = cache or MinutesCache()

    def read_all(tx: Transaction) -> list[dict[str, Any]]:
        catalog = CatalogReader(tx, context)
        formatter = PhraseRenderer(
            catalog.get_member_name,
            lambda message: message.translate(TimelessFormatter()),
        )
        chain = reader.get_chain(tx, context)
        return [to_plain_data(minutes.serialize_block(block, chain.decisions, formatter)) for block in chain.blocks]

    return context.database.read(read_all)


def get_entry_texts(blocks: list[dict[str, Any]]) -> list[str]:
    return [entry["text"] for block in blocks for entry in block["entries"]]


def test_minutes_record_founding_and_admissions(four_members: InMemoryCoop) -> None:
    blocks = read_minutes(four_members)
    assert [block["block"] for block in blocks] == list(range(7))
    assert get_entry_texts([*blocks[:2], blocks[4]]) == [
        "The co-op is founded by anna.",
        "bert joins, invited by anna.",
        "bert runs a node and can be a teller.",
        "The tellers are now anna, bert.",
    ]
    assert (blocks[0]["leader"], blocks[0]["signed_by"]) == (None, [])
    assert blocks[3]["leader_name"] in blocks[3]["signed_by"]


def test_minutes_record_poll_from_opening_to_effect(four_members: InMemoryCoop) -> None:
    poll = run_poll(
        four_members,
        {"anna": "yes", "bert": "yes", "carl": "no"},
        effect={"kind": "set_parameter", "name": "fee_bp", "value": 80},
    )
    opened, counted = read_minutes(four_members)[-2:]
    assert get_entry_texts([opened, counted]) == [
        "Poll scheduled: 'Open on Mondays?', proposed by anna; if passed, it sets the fee on members' sales to "
        "0.8 %. 4 eligible to vote, from 15 Jan 2027, 08:00 UTC to 15 Jan 2027, 08:00 UTC.",
        "'Open on Mondays?': 2 yes, 1 no. 3 of 4 voted; quorum of 1 reached. Passed.",
        "Took effect: 'Open on Mondays?'.",
        "The fee on members' sales: 0.8 %, previously 0 %.",
    ]
    entry = counted["entries"][0]
    assert (entry["kind"], entry["poll"], entry["title"]) == ("counted", poll, "Open on Mondays?")
    assert (entry["voted"], entry["absent"]) == (["anna", "bert", "carl"], ["dora"])
    assert entry["tally"]["rounds"] == [["votes", [], [], [2, 1]]]


def test_minutes_record_suspension_and_expulsion_by_name(four_members: InMemoryCoop) -> None:
    dora = four_members["dora"].member_id.hex()
    run_poll(four_members, YES, effect={"kind": "suspend", "member": dora, "for_ms": 20_000})
    assert "dora is suspended until then." in get_entry_texts(read_minutes(four_members)[-1:])
    advance_time(four_members, 20)
    run_poll(four_members, YES, effect={"kind": "expel", "member": dora})
    texts = get_entry_texts(read_minutes(four_members))
    assert texts[-4:] == [
        "'Open on Mondays?': 3 yes, 0 no. 3 of 3 voted; quorum of 1 reached. Passed.",
        "Took effect: 'Open on Mondays?'.",
        "dora is expelled.",
        texts[-1],
    ]
    assert texts.index("dora is no longer suspended.") < texts.index("dora is expelled.")


def test_minutes_record_reconvening_once(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    net.stop("cora")
    open_poll(net, window_ms=3_600_000)
    advance_time(net, 20)
    call_reconvene(net, "anna", "bert")
    advance_time(net, MAJORITY_WAIT_S + 2)
    (block,) = [block for block in read_minutes(net) if "went on without" in str(block)]
    first, *others = get_entry_texts([block])
    rest = "went on without the members who were offline."
    assert first in (f"anna, bert {rest}", f"bert, anna {rest}")
    assert "cora is now dormant and no longer counts toward quorums." in others


def test_every_parameter_has_a_label_in_words() -> None:
    assert [name for name in PARAMETERS if " " not in get_parameter_label(name)] == []


def test_minutes_record_missed_quorum(four_members: InMemoryCoop) -> None:
    run_poll(
        four_members, YES, effect={"kind": "set_rule", "decision": "ordinary", "rule": [0, 1_000, [3, 4], [1, 2], 0]}
    )
    poll = open_poll(four_members, window_ms=20_000)
    cast_ballots(four_members, poll, anna="yes")
    advance_time(four_members, 22)
    assert get_entry_texts(read_minutes(four_members)[-1:]) == [
        "'Open on Mondays?': 1 yes, 0 no. 1 of 4 voted; 2 more needed for the quorum of 3. Quorum not reached: "
        "the poll is reopened until then."
    ]
    advance_time(four_members, 22)
    assert "Not passed: the quorum was missed twice." in get_entry_texts(read_minutes(four_members)[-1:])[0]
    assert read_minutes(four_members)[-1]["entries"][0]["poll"] == poll


def test_cached_minutes_are_extended_incrementally(four_members: InMemoryCoop) -> None:
    cache = MinutesCache()
    before = read_minutes(four_members, cache=cache)
    run_poll(four_members, YES)
    after = read_minutes(four_members, cache=cache)
    assert after == read_minutes(four_members)
    assert [block["id"] for block in after] == [block["id"] for block in read_minutes(four_members, "dora")]
    assert after[: len(before)] == before
    assert len(after) == len(before) + 2


def test_long_voter_list_appears_only_in_full_view(four_members: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(minutes, "MAX_LISTED_VOTERS", 3)
    run_poll(four_members, YES)

    def get_tally_entry(tx: Transaction, *, full: bool) -> dict[str, Any]:
        chain = MinutesCache().get_chain(tx, four_members["anna"].context)
        block = minutes.serialize_block(chain.blocks[-1], chain.decisions, PhraseRenderer(bytes.hex), all_voters=full)
        return to_plain_data(block)["entries"][0]  # type: ignore[no-any-return]

    assert "voted" not in four_members["anna"].context.database.read(lambda tx: get_tally_entry(tx, full=False))
    assert len(four_members["anna"].context.database.read(lambda tx: get_tally_entry(tx, full=True))["voted"]) == 4


def test_minutes_record_election_result(four_members: InMemoryCoop) -> None:
    candidates = [four_members[name].member_id.hex() for name in FOUR[:3]]
    poll = open_poll(
        four_members,
        title="Board",
        method="ranked",
        seats=2,
        effect={"kind": "elect", "office": "board", "candidates": candidates, "term_ms": 20_000},
    )
    cast_ballots(four_members, poll, anna=[1, 0], bert=[1, 0], carl=[0, 1], dora="abstain")
    advance_time(four_members)
    texts = get_entry_texts(read_minutes(four_members)[-1:])
    assert texts[0].startswith("'Board': first choices: bert 2, anna 1, 1 abstained; selected: bert, anna; ")
    assert "carl lacks support: 0 for, 0 against. " in texts[0]
    assert {"anna takes office: board, until then.", "bert takes office: board, until then."} <= set(texts)
    advance_time(four_members, 20)
    run_poll(four_members, YES)
    assert "anna leaves office: board." in get_entry_texts(read_minutes(four_members))
