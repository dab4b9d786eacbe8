"""Tests for polls among five members: consistent tallies and invalid ballots."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.node.governance.rpc_schemas import CreateProposal, GetProposal
from coopnode.node.governance.schemas import ProposalSchema
from coopnode.node.governance.views import GovernanceView
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.pipeline import IngestStatus
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, get_poll, get_vote_counts, open_poll, run_poll

pytestmark = pytest.mark.quick


FIVE = ("anna", "bert", "cora", "dora", "emil")


@pytest.fixture
def five_members(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*FIVE)
    return net


def sign_ballot(net: InMemoryCoop, name: str, poll: str, choice: str, revision: int, **extra: Any) -> bytes:
    """Sign a ballot that the member's own node would not sign."""
    fields = {"proposal": bytes.fromhex(poll), "choice": choice, **extra}
    return sign_statement(net[name], statements.BALLOT, revision=revision, **fields)


def test_nodes_agree_on_tally_and_block_finalizes_it(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members)
    assert get_vote_counts(five_members, poll) == (0, 0, 0)
    cast_ballots(five_members, poll, anna="yes", bert="no", cora="yes", dora="abstain")
    assert get_vote_counts(five_members, poll) == (2, 1, 1)
    assert not get_poll(five_members, poll)["is_final"], "a tally is provisional until it is in a block"
    advance_time(five_members)
    ended = get_poll(five_members, poll)
    assert (ended["state"], ended["is_final"], ended["tally"]["voters"]) == ("enacted", True, 4)


def test_result_is_not_shown_before_its_block_is_stored(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes", bert="no", cora="yes")
    context = five_members["anna"].context

    def read_during_count(tx: Transaction) -> ProposalSchema:
        tx.blocks.get_genesis()  # The snapshot begins with the first statement.
        with ThreadPoolExecutor(1) as other_thread:
            other_thread.submit(advance_time, five_members).result()
        return GovernanceView(tx, context).list_polls()[0]

    shown = context.database.read(read_during_count)
    assert (shown.state, shown.tally and shown.tally.voters) == ("counting", 3)
    assert get_poll(five_members, poll)["state"] == "enacted"


def test_voter_can_change_ballot(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes", bert="yes")
    cast_ballots(five_members, poll, anna="no", bert="abstain")
    cast_ballots(five_members, poll, anna="yes")
    assert get_vote_counts(five_members, poll) == (1, 0, 1)


def test_identical_proposals_are_separate_polls(five_members: InMemoryCoop) -> None:
    first = open_poll(five_members)
    second = open_poll(five_members)
    cast_ballots(five_members, first, anna="yes")
    assert first != second
    assert (get_vote_counts(five_members, first)[0], get_vote_counts(five_members, second)[0]) == (1, 0)


def test_ballots_in_transit_count_during_grace_period(five_members: InMemoryCoop) -> None:
    """The `fast` charter allows half a second after closing."""
    poll = open_poll(five_members)
    cast_ballots(five_members, poll, anna="yes")
    five_members.clock.tick(2 / 60)
    with pytest.raises(NodeError, match="This poll is closed"):
        cast_ballots(five_members, poll, dora="yes")
    in_transit = sign_ballot(five_members, "bert", poll, "yes", 5)
    assert five_members.submit_items("cora", None, ItemKind.STATEMENT, in_transit)[0].status is IngestStatus.ACCEPTED
    five_members.clock.tick(1 / 60)
    late = sign_ballot(five_members, "emil", poll, "yes", 5)
    outcome = five_members.submit_items("cora", None, ItemKind.STATEMENT, late)[0]
    assert (outcome.status, outcome.reason) == (IngestStatus.DEFERRED, RejectionReason.COUNT_IN_PROGRESS)
    advance_time(five_members)
    assert get_poll(five_members, poll)["tally"]["voters"] == 2


@pytest.mark.parametrize("first", ["yes", "no"])
def test_conflicting_ballots_are_void_until_superseded(five_members: InMemoryCoop, first: str) -> None:
    poll = open_poll(five_members, window_ms=60_000)
    cast_ballots(five_members, poll, anna="yes")
    for choice in (first, "no" if first == "yes" else "yes"):
        data = sign_ballot(five_members, "bert", poll, choice, 2**60, reason=choice)
        assert five_members.submit_items("cora", None, ItemKind.STATEMENT, data)[0].status is IngestStatus.ACCEPTED
    assert (get_vote_counts(five_members, poll), get_poll(five_members, poll)["tally"]["conflicting_ballots"]) == (
        (1, 0, 0),
        1,
    )
    assert len({member.frontier for member in five_members.members.values()}) == 1
    five_members.submit_items(
        "dora", None, ItemKind.STATEMENT, sign_ballot(five_members, "bert", poll, "no", 2**60 + 1)
    )
    assert (get_vote_counts(five_members, poll), get_poll(five_members, poll)["tally"]["conflicting_ballots"]) == (
        (1, 1, 0),
        0,
    )


def test_member_admitted_after_record_date_cannot_vote(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members, window_ms=60_000)
    text = five_members.create_invitation("anna")
    five_members.create_member("fine")
    five_members.join("fine", text)
    five_members.sync_blocks()
    five_members.connect("fine")
    assert five_members["fine"].context.is_member
    with pytest.raises(NodeError, match="You are not eligible for this poll"):
        cast_ballots(five_members, poll, fine="yes")
    outcome = five_members.submit_items(
        "anna", None, ItemKind.STATEMENT, sign_ballot(five_members, "fine", poll, "yes", 1)
    )[0]
    assert (outcome.status, outcome.reason) == (IngestStatus.REJECTED, RejectionReason.NOT_ENTITLED)
    assert get_poll(five_members, poll)["tally"]["eligible"] == 5
    later = open_poll(five_members)
    cast_ballots(five_members, later, fine="yes")
    assert (get_poll(five_members, later)["tally"]["eligible"], get_vote_counts(five_members, later)[0]) == (6, 1)


def test_offline_node_reaches_same_tally_after_sync(five_members: InMemoryCoop) -> None:
    five_members.offline.add("emil")
    poll = open_poll(five_members, window_ms=60_000)
    cast_ballots(five_members, poll, anna="yes", bert="no", cora="no")
    five_members.offline.clear()
    five_members.connect("emil")
    assert get_vote_counts(five_members, poll) == (1, 2, 0)
    cast_ballots(five_members, poll, emil="no")
    assert get_vote_counts(five_members, poll) == (1, 3, 0)


def test_quorum_and_threshold_are_fixed_when_poll_opens(five_members: InMemoryCoop) -> None:
    yes = dict.fromkeys(FIVE, "yes")
    rule = {"kind": "set_rule", "decision": "ordinary"}
    run_poll(five_members, yes, effect={**rule, "rule": [0, 1_000, [3, 5], [2, 3], 0]})
    strict = open_poll(five_members, window_ms=20_000)
    run_poll(five_members, yes, effect={**rule, "rule": [0, 1_000, [0, 1], [1, 2], 0]})
    mild = open_poll(five_members, window_ms=9_000)
    for poll in (strict, mild):
        cast_ballots(five_members, poll, anna="yes", bert="yes", cora="no", dora="no", emil="yes")
    assert [get_poll(five_members, poll)["tally"]["quorum"] for poll in (strict, mild)] == [3, 1]
    advance_time(five_members, 12)
    assert [get_poll(five_members, poll)["state"] for poll in (strict, mild)] == ["rejected", "enacted"]


def test_invalid_proposal_or_ballot_gives_clear_error(five_members: InMemoryCoop) -> None:
    with pytest.raises(
        InvalidInputError, match="one decision can set the fee on members' sales to between 0 % and 1 %"
    ):
        open_poll(five_members, effect={"kind": "set_parameter", "name": "fee_bp", "value": 500})
    with pytest.raises(InvalidInputError, match="needs a title"):
        open_poll(five_members, title="")
    with pytest.raises(InvalidInputError, match="Invalid proposal"):
        open_poll(five_members, title="Long " * 1_000)
    with pytest.raises(NotFoundError, match="No proposal ID starts with 'abc'"):
        cast_ballots(five_members, "abc", anna="yes")
    poll = open_poll(five_members)
    with pytest.raises(InvalidInputError, match="'maybe' is not a valid answer"):
        cast_ballots(five_members, poll, anna="maybe")
    cast_ballots(five_members, poll, anna="yes")
    assert get_vote_counts(five_members, poll) == (1, 0, 0)


def test_unadmitted_applicant_cannot_propose(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    net.create_member("bert")
    bundle = net["anna"].context.database.read(lambda tx: tx.blocks.get_genesis())
    assert bundle is not None
    context = net["bert"].context
    context.write(context.import_genesis, bundle, net["anna"].context.require_coop().coop_id)
    with pytest.raises(NodeError, match="the co-op has not recorded its admission"):
        net.run_operation("bert", rpc(CreateProposal), title="Open on Mondays?")


def test_poll_is_listed_once_when_snapshot_lags_a_block(five_members: InMemoryCoop) -> None:
    """The in-memory state has the poll while the database snapshot still has its pending proposal."""
    poll = open_poll(five_members)

    def show_with_stale_proposal(tx: Transaction, context: NodeContext) -> Any:
        proposal = context.require_state().polls[bytes.fromhex(poll)].proposal
        topic = proposal.kind.encode()
        columns = proposal.slot, proposal.statement_id, proposal.member_id, proposal.signed.to_bytes()
        tx.gossip_items.save(ItemKind.STATEMENT, *columns, context.env.now_ms(), topic)
        return rpc(GetProposal)(tx, context, proposal=poll)

    assert five_members.run_operation("anna", show_with_stale_proposal)["id"] == poll
