"""Tests that all nodes prune finalized statements at the same block and archive what stays relevant."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.members.rpc_schemas import GetRoster, LeaveCoop, RotateKey
from coopnode.node.governance.rpc_schemas import (
    CommentOnProposal,
    ConcludeProposal,
    CreateProposal,
    GetProposal,
    SecondProposal,
)
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import COMMENT_WINDOW_MS, EPOCHS_PER_KEY
from tests.support.members import InMemoryCoop, set_initial_policy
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
HOUR_MS = 3_600_000


@pytest.fixture
def five_members(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*FIVE)
    return net


def count_archived(net: InMemoryCoop, name: str, poll: str, kind: str = statements.BALLOT) -> int:
    """Count the statements of a kind in a node's archive."""
    return len(net[name].context.database.read(lambda tx: tx.poll_archive.list_statements(bytes.fromhex(poll), kind)))


def test_node_offline_during_tally_converges(five_members: InMemoryCoop) -> None:
    five_members.offline = {"emil"}
    poll = run_poll(five_members, {"anna": "yes", "bert": "no", "cora": "yes"})
    five_members.run_operation("anna", rpc(CommentOnProposal), proposal=poll, text="Good!")
    five_members.offline = set()
    sync_all(five_members)
    assert get_poll(five_members, poll)["state"] == "enacted"
    assert [count_archived(five_members, name, poll) for name in ("dora", "emil")] == [3, 0]
    assert_quiescent(five_members)
    assert_chain_consistent(five_members)


def test_passed_poll_looks_the_same_without_its_ballots(five_members: InMemoryCoop) -> None:
    rule = {"kind": "set_rule", "decision": "ordinary", "rule": [0, 1_000, [0, 1], [1, 2], HOUR_MS]}
    run_poll(five_members, YES, effect=rule)
    five_members.offline = {"emil"}
    poll = run_poll(five_members, {"anna": "yes", "bert": "no", "cora": "yes"})
    five_members.offline = set()
    sync_all(five_members)
    views = [five_members.run_operation(name, rpc(GetProposal), proposal=poll) for name in ("anna", "emil")]
    assert [(view["state"], view["tally"]["voters"], view["tally"]["turnout"]) for view in views] == [
        ("passed", 3, views[0]["tally"]["turnout"])
    ] * 2
    assert views[0]["tally"] == views[1]["tally"], "both show the count in the block"
    assert views[1]["tally"]["text"]
    assert_quiescent(five_members)


def test_departed_members_ballot_reaches_offline_node(five_members: InMemoryCoop) -> None:
    poll = open_poll(five_members, window_ms=HOUR_MS)
    five_members.offline = {"emil"}
    cast_ballots(five_members, poll, bert="no")
    five_members.run_operation("bert", rpc(LeaveCoop))
    advance_time(five_members, 1)
    five_members.stop("bert")
    five_members.offline = set()
    sync_all(five_members)
    assert len(get_coop_state(five_members, "emil").current) == 4
    assert get_poll(five_members, poll)["tally"]["voters"] == 1
    assert_quiescent(five_members)


def test_comments_are_archived_when_discussion_ends(five_members: InMemoryCoop) -> None:
    poll = run_poll(five_members, YES)
    five_members.run_operation("anna", rpc(CommentOnProposal), proposal=poll, text="Good!")
    five_members.run_operation("anna", rpc(ConcludeProposal), proposal=poll, text="From Monday on.")
    five_members.clock.tick(COMMENT_WINDOW_MS / 60_000)
    run_poll(five_members, YES)
    assert (
        five_members["emil"].context.database.read(lambda tx: tx.gossip_items.list_by_topic(bytes.fromhex(poll))) == []
    )
    view = five_members.run_operation("emil", rpc(GetProposal), proposal=poll)
    assert [comment["text"] for comment in (*view["comments"], view["outcome"])] == ["Good!", "From Monday on."]
    assert len(view["ballots"]) == 5
    assert_quiescent(five_members)


def test_ballot_is_recast_after_key_rotation(five_members: InMemoryCoop) -> None:
    """A thief with the old key could have cast the first ballot, but the member's node knows its own."""
    poll = open_poll(five_members, window_ms=30_000)
    cast_ballots(five_members, poll, bert="no", cora="yes")
    five_members.offline = {"emil"}
    five_members.run_operation("bert", rpc(RotateKey))
    advance_time(five_members, 1)
    five_members.offline = set()
    sync_all(five_members)
    assert {get_coop_state(five_members, name).members[five_members["bert"].member_id].epoch for name in FIVE} == {
        EPOCHS_PER_KEY
    }
    assert get_vote_counts(five_members, poll) == (1, 1, 0)
    assert get_sent_statements(five_members, statements.BALLOT)[-1].epoch == EPOCHS_PER_KEY
    advance_time(five_members, 35)
    assert get_poll(five_members, poll)["tally"]["voters"] == 2
    assert_quiescent(five_members)


def test_listings_are_hidden_during_suspension(five_members: InMemoryCoop) -> None:
    five_members.publish_listings("bert", {"rye": "Rye bread"})
    assert get_visibility(five_members, "bert", "rye") == [True] * 5
    run_poll(
        five_members, YES, effect={"kind": "suspend", "member": five_members["bert"].member_id.hex(), "for_ms": HOUR_MS}
    )
    assert get_visibility(five_members, "bert", "rye") == [False] * 5
    five_members.clock.tick()
    five_members.publish_listings("bert", {"rye": "Better rye bread"})
    assert_quiescent(five_members)
    five_members.clock.tick(60)
    advance_time(five_members, 2)
    assert get_visibility(five_members, "bert", "rye") == [True] * 5
    assert five_members["anna"].get_titles(five_members["bert"]) == {"rye": "Better rye bread"}
    assert_quiescent(five_members)


def get_visibility(net: InMemoryCoop, author: str, sku: str) -> list[bool]:
    """Return whether each node shows a listing to buyers."""

    def is_visible(name: str) -> bool:
        context = net[name].context
        return (
            context.database.read(lambda tx: CatalogReader(tx, context).get_listing(net[author].member_id, sku))
            is not None
        )

    return [is_visible(name) for name in FIVE]


def test_departed_member_keeps_name(five_members: InMemoryCoop) -> None:
    five_members.run_operation("bert", lambda tx, context: context.publish_contact(tx, []))
    departed_id = five_members["bert"].member_id.hex()
    five_members.run_operation("bert", rpc(LeaveCoop))
    advance_time(five_members, 2)
    names = {entry["member"]: entry["name"] for entry in five_members.run_operation("anna", rpc(GetRoster))["members"]}
    assert (names[departed_id], get_coop_state(five_members).members[five_members["bert"].member_id].status) == (
        "bert",
        "left",
    )


def test_expelled_members_ballot_and_comments_remain(five_members: InMemoryCoop) -> None:
    five_members.publish_listings("bert", {"rye": "Rye bread"})
    poll = open_poll(five_members, window_ms=HOUR_MS)
    cast_ballots(five_members, poll, bert="no")
    five_members.run_operation("bert", rpc(CommentOnProposal), proposal=poll, text="No!")
    five_members.offline = {"emil"}
    others = {"anna": "yes", "cora": "yes", "dora": "yes"}
    run_poll(five_members, others, effect={"kind": "expel", "member": five_members["bert"].member_id.hex()})
    five_members.stop("bert")
    five_members.offline = set()
    sync_all(five_members)
    assert get_vote_counts(five_members, poll) == (0, 1, 0)
    assert [
        comment["text"] for comment in five_members.run_operation("anna", rpc(GetProposal), proposal=poll)["comments"]
    ] == ["No!"]
    assert_quiescent(five_members)


def admit_newcomer(net: InMemoryCoop, name: str) -> None:
    """Admit a member who has seen none of the earlier statements."""
    text = net.create_invitation("anna")
    net.create_member(name)
    net.join(name, text)
    sync_all(net)


def test_newcomer_converges_after_polls_ended(five_members: InMemoryCoop) -> None:
    for effect in ({"kind": "resolve"}, {"kind": "expel", "member": five_members["emil"].member_id.hex()}):
        poll = run_poll(five_members, YES, effect=effect)
        five_members.run_operation("cora", rpc(CommentOnProposal), proposal=poll, text="I see.")
    five_members.stop("emil")
    admit_newcomer(five_members, "fred")
    assert [
        comment["text"] for comment in five_members.run_operation("fred", rpc(GetProposal), proposal=poll)["comments"]
    ] == ["I see."]
    assert_quiescent(five_members)


@pytest.mark.parametrize("ending", [RotateKey, LeaveCoop])
def test_seconds_and_comments_are_pruned_with_their_proposal(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, ending: Any
) -> None:
    """Otherwise existing nodes would keep items that a newcomer can never accept, and reconcile forever."""
    set_initial_policy(monkeypatch, {"seconders": 2})
    net.create_coop(*FIVE)
    proposal_id = net.run_operation("bert", rpc(CreateProposal), title="Open on Mondays?")["id"]
    net.run_operation("cora", rpc(SecondProposal), proposal=proposal_id)
    net.run_operation("dora", rpc(CommentOnProposal), proposal=proposal_id, text="Who would open?")
    net.run_operation("bert", rpc(ending))
    advance_time(net, 2)
    if ending is LeaveCoop:
        net.stop("bert")
    admit_newcomer(net, "fred")
    assert_quiescent(net)
