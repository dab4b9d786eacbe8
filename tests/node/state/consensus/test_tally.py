"""Tests that tellers with different ballots agree on one tally that includes all timely ballots."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest

from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.state.consensus import mempool
from coopnode.node.state.ingest.pipeline import IngestStatus
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import ballot_timeliness, statements
from coopnode.protocol.governance.statements import BALLOT, BALLOT_LIST, EXHIBIT
from coopnode.protocol.limits import EPOCHS_PER_KEY
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from tests.support.members import InMemoryCoop, open_member, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    assert_quiescent,
    cast_ballots,
    get_coop_state,
    get_poll,
    get_sent_statements,
    get_vote_counts,
    open_poll,
    run_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

FIVE = ("anna", "bert", "cora", "dora", "emil")
YES = dict.fromkeys(FIVE, "yes")


@pytest.fixture
def five_members(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*FIVE)
    return net


def get_statement_kind(item: GossipItem) -> str:
    return statements.decode_statement(item.data).kind if item.kind is ItemKind.STATEMENT else ""


def restrict_ballots(net: InMemoryCoop, voter: str, *recipients: str) -> None:
    """Deliver a voter's ballots only to `recipients`, regardless of the relaying node."""
    member_id = net[voter].member_id
    net.is_lost = lambda source, target, item: (
        target not in recipients and item.author == member_id and get_statement_kind(item) == BALLOT
    )


def sign_ballot(net: InMemoryCoop, voter: str, poll: str, choice: str, revision: int, earlier: bytes = b"") -> bytes:
    extra: dict[str, Any] = {"earlier": earlier} if earlier else {}
    return sign_statement(net[voter], BALLOT, revision=revision, proposal=bytes.fromhex(poll), choice=choice, **extra)


def get_final_ballots(net: InMemoryCoop, poll: str) -> dict[str, str]:
    """Return voter name to choice from the final tally."""
    return {entry["name"]: entry["choice"] for entry in get_poll(net, poll)["ballots"]}


def count_archived_choices(net: InMemoryCoop, poll: str) -> Counter[str]:
    """Count the archived choices, asserting that all online nodes agree."""

    def count_on_node(name: str) -> Counter[str]:
        rows = net[name].context.database.read(lambda tx: tx.poll_archive.list_statements(bytes.fromhex(poll), BALLOT))
        return Counter(statements.decode_statement(data).fields["choice"] for data in rows)

    counts = [count_on_node(name) for name in net.get_online_names()]
    assert counts == [counts[0]] * len(counts)
    return counts[0]


@pytest.mark.parametrize(("reached", "counts"), [(("dora",), 0), (("cora", "dora"), 1), (("bert", "cora", "dora"), 1)])
def test_ballot_counts_if_an_honest_teller_received_it(
    five_members: InMemoryCoop, reached: tuple[str, ...], counts: int
) -> None:
    """One of five tellers may be Byzantine, so two lists must include a ballot. The voter is also a teller."""
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes")
    restrict_ballots(five_members, "emil", *reached)
    five_members.offline = {"emil"}
    data = sign_ballot(five_members, "emil", poll, "no", 5)
    for name in reached:
        assert five_members[name].ingest(ItemKind.STATEMENT, data)[0].status is IngestStatus.ACCEPTED
    advance_time(five_members)
    five_members.offline = set()
    five_members.is_lost = lambda source, target, item: False
    for name in FIVE:
        five_members.connect(name)
    assert get_poll(five_members, poll)["tally"]["voters"] == 1 + counts
    assert bool(get_sent_statements(five_members, EXHIBIT)) is True
    assert_chain_consistent(five_members)
    assert_quiescent(five_members)


def deliver_ballot(net: InMemoryCoop, data: bytes, *names: str) -> None:
    """Deliver a ballot to some nodes without relaying it."""
    for name in names:
        assert net[name].ingest(ItemKind.STATEMENT, data)[0].status is IngestStatus.ACCEPTED


def test_poorly_propagated_late_change_keeps_earlier_ballot(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes")
    first = sign_ballot(five_members, "emil", poll, "yes", 5)
    five_members.submit_items("anna", None, ItemKind.STATEMENT, first)
    later = sign_ballot(five_members, "emil", poll, "no", 6, earlier=statements.decode_statement(first).statement_id)
    restrict_ballots(five_members, "emil", "dora")
    deliver_ballot(five_members, later, "dora")
    advance_time(five_members)
    assert count_archived_choices(five_members, poll) == {"yes": 2}
    assert_quiescent(five_members)


def test_different_ballot_for_each_teller_is_not_counted(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes")
    restrict_ballots(five_members, "emil")
    for number, name in enumerate(FIVE):
        deliver_ballot(
            five_members,
            sign_ballot(five_members, "emil", poll, ("yes", "no", "abstain")[number % 3], 5 + number),
            name,
        )
    advance_time(five_members)
    assert count_archived_choices(five_members, poll) == {"yes": 1}
    assert_quiescent(five_members)
    assert_chain_consistent(five_members)


def test_conflicting_ballots_with_same_revision_are_not_counted(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes")
    restrict_ballots(five_members, "emil")
    deliver_ballot(five_members, sign_ballot(five_members, "emil", poll, "yes", 5), "anna", "bert")
    deliver_ballot(five_members, sign_ballot(five_members, "emil", poll, "no", 5), "cora", "dora", "emil")
    advance_time(five_members)
    assert count_archived_choices(five_members, poll) == {"yes": 1}
    assert_quiescent(five_members)


def test_ballot_deferred_during_tally_counts_if_poll_reopens(five_members: InMemoryCoop) -> None:
    rule = {"kind": "set_rule", "decision": "ordinary", "rule": [0, 1_000, [3, 5], [1, 2], 0]}
    run_poll(five_members, YES, effect=rule)
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes", bert="yes")
    five_members.clock.tick(3 / 60)
    late = sign_ballot(five_members, "cora", poll, "no", 5)
    outcome = five_members.submit_items("dora", None, ItemKind.STATEMENT, late)[0]
    assert (outcome.status, outcome.reason) == (IngestStatus.DEFERRED, RejectionReason.COUNT_IN_PROGRESS)
    advance_time(five_members, 2)
    assert get_poll(five_members, poll)["state"] == "open", "two of five miss the quorum, so the poll reopens"
    assert get_vote_counts(five_members, poll) == (2, 1, 0)
    advance_time(five_members, 5)
    assert count_archived_choices(five_members, poll) == {"yes": 2, "no": 1}
    assert get_poll(five_members, poll)["state"] == "enacted"
    assert_quiescent(five_members)


def test_poll_ends_after_missing_quorum_twice(five_members: InMemoryCoop) -> None:
    run_poll(
        five_members, YES, effect={"kind": "set_rule", "decision": "ordinary", "rule": [0, 1_000, [3, 5], [1, 2], 0]}
    )
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes")
    advance_time(five_members, 4)
    assert get_poll(five_members, poll)["state"] == "open"
    advance_time(five_members, 4)
    assert get_poll(five_members, poll)["state"] == "no_quorum"
    assert_quiescent(five_members)


def test_late_change_of_result_extends_poll(five_members: InMemoryCoop) -> None:
    run_poll(five_members, YES, effect={"kind": "set_parameter", "name": "poll_extension_ms", "value": 2_000})
    poll = open_poll(five_members, window_ms=6_000)
    cast_ballots(five_members, poll, anna="yes", bert="yes", cora="no")
    advance_time(five_members, 4)
    assert get_coop_state(five_members).polls[bytes.fromhex(poll)].count_index == 1, (
        "preliminary tally two seconds before closing"
    )
    cast_ballots(five_members, poll, bert="no")
    advance_time(five_members, 2)
    assert get_coop_state(five_members).polls[bytes.fromhex(poll)].is_extended
    cast_ballots(five_members, poll, dora="yes", emil="yes")
    advance_time(five_members, 4)
    assert (get_poll(five_members, poll)["state"], count_archived_choices(five_members, poll)) == (
        "enacted",
        {"yes": 3, "no": 2},
    )
    assert_quiescent(five_members)


def test_teller_listing_unavailable_ballot_does_not_stall_tally(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes", bert="no", cora="no")
    five_members.stop("emil")
    five_members.clock.tick(3 / 60)
    emil = open_member(five_members.get_data_dir("emil"), five_members.clock, "a liar")
    [part] = ballot_timeliness.encode_list_parts([bytes(32)], poll=bytes.fromhex(poll), count_index=0)
    false_list = sign_statement(emil, BALLOT_LIST, revision=2**60, **part)
    emil.close()
    five_members.submit_items("anna", None, ItemKind.STATEMENT, false_list)
    advance_time(five_members)
    assert count_archived_choices(five_members, poll) == {"yes": 1, "no": 2}
    assert get_poll(five_members, poll)["state"] == "rejected"
    assert_quiescent(five_members)


def test_key_recorded_during_tally_voids_ballot_without_stalling(
    five_members: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(mempool, "_awaits_count", lambda *_: False)  # as a leader on release 0.3 does
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes", emil="no")
    five_members.is_lost = lambda source, target, item: get_statement_kind(item) == BALLOT_LIST
    advance_time(five_members, 3)
    assert len(get_sent_statements(five_members, BALLOT_LIST)) == 5
    five_members.run_operation("emil", rpc(RotateKey))
    advance_time(five_members, 2)
    assert get_coop_state(five_members).members[five_members["emil"].member_id].epoch == EPOCHS_PER_KEY
    five_members.is_lost = lambda source, target, item: False
    sync_all(five_members)
    advance_time(five_members, 30)
    assert count_archived_choices(five_members, poll) == {"yes": 1}
    assert_quiescent(five_members)
