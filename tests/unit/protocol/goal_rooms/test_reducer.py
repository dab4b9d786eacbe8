"""Tests for reducing entries to a room: all participants converge, including after concurrent edits."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.goal_rooms import causal_order, entry
from coopnode.protocol.goal_rooms import reducer as room_reducer
from coopnode.protocol.goal_rooms.changes import ISSUE, PROMISE, RENEWAL, SCENARIO, TASK
from coopnode.protocol.goal_rooms.models import GoalRoom
from coopnode.protocol.limits import MAX_DEPENDENCIES_PER_MEMBER
from coopnode.protocol.messaging.messages import make_party_id
from tests.unit.protocol.builders import FAST_SETTINGS, derive_bytes
from tests.unit.protocol.room_harness import (
    BUYER,
    EXPERT,
    OTHER,
    SELLER,
    RoomReplica,
    copy_replica,
    item_key,
    make_room,
    sync_replicas,
)

PARTICIPANTS = (BUYER, SELLER, EXPERT, OTHER)
HALF_TERMS: dict[str, Any] = {"goal": "Half the bill", "measures": []}
THIRD_TERMS: dict[str, Any] = {"goal": "A third of it", "measures": []}


def make_full_room() -> RoomReplica:
    """Return a room with a buyer, a seller and an expert."""
    return make_room((SELLER, "seller"), (EXPERT, "expert"))


def make_guest(number: int) -> bytes:
    return make_party_id(derive_bytes(f"guest {number}")[:20])


# Convergence


def get_proposal_ids(replica: RoomReplica) -> list[bytes]:
    return sorted(replica.room.proposals) or [bytes(32)]


CHANGE_FACTORIES: tuple[Callable[[RoomReplica, int, int], dict[str, Any]], ...] = (
    lambda replica, a, b: {"do": "put", "what": TASK, "key": item_key(a), "set": {"title": f"Task {b}"}},
    lambda replica, a, b: {
        "do": "put",
        "what": TASK,
        "key": item_key(a),
        "set": {"title": "First"},
        "add": {"after": [item_key(b)]},
    },
    lambda replica, a, b: {"do": "put", "what": TASK, "key": item_key(a), "drop": {"after": [item_key(b)]}},
    lambda replica, a, b: {
        "do": "put",
        "what": PROMISE,
        "key": item_key(a + 4),
        "set": {"text": f"Pump {b}", "who": PARTICIPANTS[b]},
    },
    lambda replica, a, b: {
        "do": "put",
        "what": PROMISE,
        "key": item_key(a + 4),
        "set": {"taken": ("yes", "no")[b % 2]},
    },
    lambda replica, a, b: {"do": "invite", "who": PARTICIPANTS[a], "name": "Someone", "role": "seller", "past": "all"},
    lambda replica, a, b: {"do": "remove", "who": PARTICIPANTS[a], "why": ""},
    lambda replica, a, b: {"do": "leave", "why": ""},
    lambda replica, a, b: {"do": "propose", "terms": (HALF_TERMS, THIRD_TERMS)[b % 2]},
    lambda replica, a, b: {"do": "agree", "proposal": get_proposal_ids(replica)[a % len(get_proposal_ids(replica))]},
    lambda replica, a, b: {
        "do": "decline",
        "proposal": get_proposal_ids(replica)[a % len(get_proposal_ids(replica))],
        "why": "No",
    },
    lambda replica, a, b: {"do": "close", "result": "reached", "why": "Done"},
    lambda replica, a, b: {"do": "go_on", "title": f"Goal {b}"},
    lambda replica, a, b: {"do": "say", "text": "Hello"},
)
SMALL_INTS = st.integers(0, 3)
STEPS = st.lists(
    st.tuples(SMALL_INTS, st.integers(0, len(CHANGE_FACTORIES) - 1), SMALL_INTS, SMALL_INTS, st.booleans()), max_size=16
)


@FAST_SETTINGS
@given(STEPS, st.randoms(use_true_random=False))
def test_replicas_converge_after_exchanging_entries(steps: list[Any], rng: Any) -> None:
    nodes = [copy_replica(make_full_room()) for _ in PARTICIPANTS]
    for node_index, change_index, a, b, is_delivered in steps:
        nodes[node_index].write_entry(PARTICIPANTS[node_index], CHANGE_FACTORIES[change_index](nodes[node_index], a, b))
        if is_delivered:
            nodes[a].merge(nodes[node_index])
    sync_replicas(*nodes)
    rooms = [node.room for node in nodes]
    assert rooms == [rooms[0]] * len(nodes)
    entries = list(nodes[0].entries.values())
    rng.shuffle(entries)
    assert room_reducer.reduce_room(causal_order.build_causal_order(entries), nodes[1].payloads) == rooms[0]
    assert_no_task_cycle(rooms[0])
    assert rooms[0].get_active_participant(BUYER)


def assert_no_task_cycle(room: GoalRoom) -> None:
    """Assert that no task depends on itself."""
    for item in room.items.values():
        pending, seen = list(item.get_list("after")), set()
        while pending:
            other = pending.pop()
            assert other != item.key
            if other not in seen and other in room.items:
                seen.add(other)
                pending += room.items[other].get_list("after")


def test_equivocation_shows_up_as_conflicting_edit() -> None:
    replica = make_full_room()
    replica.put_item(BUYER, PROMISE, text="Ten pumps", who=SELLER)
    to_buyer, to_expert = copy_replica(replica), copy_replica(replica)
    to_buyer.put_item(SELLER, PROMISE, taken="yes")
    to_expert.put_item(SELLER, PROMISE, taken="no")
    sync_replicas(to_buyer, to_expert)
    assert to_buyer.room == to_expert.room
    taken = to_buyer.get_item().fields["taken"]
    assert {taken.current.value, *(edit.value for edit in taken.conflicts)} == {"yes", "no"}
    assert [edit.author for edit in taken.writes] == [SELLER] * 2
    assert len(to_buyer.causal_order.tips) == 2


def test_room_does_not_exist_without_first_entry() -> None:
    replica = make_full_room()
    first = replica.causal_order.order[0]
    assert room_reducer.reduce_room(causal_order.build_causal_order([]), {}) is None
    assert (
        room_reducer.reduce_room(
            causal_order.build_causal_order(written for written in replica.entries.values() if written != first),
            replica.payloads,
        )
        is None
    )


# Invalid payloads


def test_withheld_comment_affects_nothing_else() -> None:
    replica = make_full_room()
    comment_entry = replica.write_entry(SELLER, {"do": "say", "text": "Psst"})
    replica.put_item(SELLER, TASK, title="Measure")
    complete = replica.room
    del replica.payloads[comment_entry.entry_id]
    room = replica.room
    assert ([comment.text for comment in complete.chat], room.chat) == (["Psst"], [])
    assert (room.items, room.participants) == (complete.items, complete.participants)
    assert [(line.change, line.reason) for line in room.history if line.entry == comment_entry] == [(None, None)]


def test_change_flagged_as_comment_is_rejected() -> None:
    """Otherwise participants who cannot read comments would see a different room."""
    replica = make_full_room()
    mislabeled = replica.write_entry(
        SELLER, {"do": "put", "what": TASK, "key": item_key(0), "set": {"title": "Psst"}}, is_talk=True
    )
    assert replica.get_rejections(mislabeled) == [RejectionReason.WRONG_SHAPE]
    assert not replica.room.items


def test_payload_not_matching_signed_hash_is_rejected() -> None:
    replica = make_full_room()
    written = replica.write_entry(SELLER, {"do": "say", "text": "Yes"})
    replica.payloads[written.entry_id] = entry.encode_payload([{"do": "say", "text": "No"}], bytes(16))
    assert replica.get_rejections(written) == [RejectionReason.PROOF_MISMATCH]
    assert not replica.room.chat


def test_changes_in_an_entry_are_applied_independently() -> None:
    replica = make_full_room()
    comment = {"do": "say", "text": "Hello"}
    written = replica.write_entry(
        SELLER, comment, {"do": "dance"}, {"do": "say"}, {"do": "close", "result": "x", "why": "y"}, comment
    )
    assert replica.get_rejections(written) == [
        None,
        RejectionReason.UNKNOWN_STEP,
        RejectionReason.WRONG_SHAPE,
        RejectionReason.OUT_OF_RANGE,
        None,
    ]
    assert len(replica.room.chat) == 2


def test_room_without_initial_begin_change_has_no_participants() -> None:
    replica = RoomReplica()
    assert replica.apply_change(BUYER, "say", text="Hello") is None
    assert replica.apply_change(BUYER, "begin", title="Late", name="Anna") is RejectionReason.NOT_A_PARTY
    assert not replica.room.participants


def test_room_can_begin_only_once() -> None:
    replica = make_full_room()
    assert replica.apply_change(BUYER, "begin", title="Again", name="Anna") is RejectionReason.WRONG_TURN
    assert replica.room.title == "Halve the energy bill"
    twice = RoomReplica()
    written = twice.write_entry(BUYER, *[{"do": "begin", "title": title, "name": "Anna"} for title in ("One", "Two")])
    assert (twice.get_rejections(written), twice.room.title) == ([None, RejectionReason.WRONG_TURN], "One")


# Permissions


def test_non_participant_changes_are_rejected() -> None:
    replica = make_full_room()
    assert replica.apply_change(OTHER, "say", text="Buy mine") is RejectionReason.NOT_A_PARTY
    assert not replica.room.chat


def test_entry_concurrent_with_own_invitation_is_rejected() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    early = offline.write_entry(OTHER, {"do": "say", "text": "Hello"})
    replica.apply_change(BUYER, "invite", who=OTHER, name="Other", role="expert", past="all")
    replica.merge(offline)
    assert replica.get_rejections(early) == [RejectionReason.NOT_A_PARTY]
    assert replica.apply_change(OTHER, "say", text="Hello") is None


@pytest.mark.parametrize("is_removed", [True, False])
def test_departed_participant_cannot_write_on_older_parents(is_removed: bool) -> None:
    replica = make_full_room()
    assert replica.apply_change(SELLER, "say", text="Before") is None
    offline = copy_replica(replica)
    if is_removed:
        assert replica.apply_change(BUYER, "remove", who=SELLER, why="No answer") is None
    else:
        assert replica.apply_change(SELLER, "leave", why="No time") is None
    late = [offline.write_entry(SELLER, {"do": "say", "text": "And I say"}) for _ in range(5)]
    replica.merge(offline)
    assert [replica.get_rejections(item) for item in late] == [[RejectionReason.NOT_A_PARTY]] * 5
    assert replica.apply_change(SELLER, "say", text="Once more") is RejectionReason.NOT_A_PARTY
    assert [item.text for item in replica.room.chat] == ["Before"]

    # After a new invitation, new entries count but those written in between do not.
    assert replica.apply_change(BUYER, "invite", who=SELLER, name="Seller", role="seller", past="all") is None
    assert replica.apply_change(SELLER, "say", text="After") is None
    late.append(offline.write_entry(SELLER, {"do": "say", "text": "And I say"}))
    replica.merge(offline)
    assert replica.get_rejections(late[-1]) == [RejectionReason.NOT_A_PARTY]
    assert [item.text for item in replica.room.chat] == ["Before", "After"]


def test_participant_can_return_after_concurrent_leave_and_removal() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    offline.apply_change(SELLER, "leave", why="")
    replica.apply_change(BUYER, "remove", who=SELLER, why="")
    replica.apply_change(BUYER, "invite", who=SELLER, name="Seller", role="seller", past="all")
    sync_replicas(replica, offline)
    assert replica.apply_change(SELLER, "say", text="Here again") is None


def test_invalid_removal_excludes_nobody() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    assert replica.apply_change(BUYER, "remove", who=SELLER) is RejectionReason.WRONG_SHAPE
    assert replica.apply_change(EXPERT, "remove", who=SELLER, why="Too loud") is RejectionReason.NOT_ENTITLED
    late = offline.write_entry(SELLER, {"do": "say", "text": "Hello"})
    replica.merge(offline)
    assert replica.get_rejections(late) == [None]


def test_buyer_cannot_leave_or_be_removed() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    assert replica.apply_change(BUYER, "leave", why="") is RejectionReason.WRONG_TURN
    assert replica.apply_change(BUYER, "remove", who=BUYER, why="") is RejectionReason.WRONG_TURN
    late = offline.write_entry(BUYER, {"do": "say", "text": "From my other machine"})
    replica.merge(offline)
    assert replica.get_rejections(late) == [None]
    assert replica.apply_change(BUYER, "say", text="Still here") is None


def test_cannot_invite_participant_or_remove_non_participant() -> None:
    replica = make_full_room()
    again = {"name": "Again", "role": "expert", "past": "all"}
    assert replica.apply_change(BUYER, "invite", who=SELLER, **again) is RejectionReason.WRONG_TURN
    assert replica.apply_change(BUYER, "invite", who=BUYER, **again) is RejectionReason.WRONG_TURN
    assert replica.apply_change(BUYER, "remove", who=OTHER, why="") is RejectionReason.WRONG_TURN


INVITE_FIELDS = {"who": OTHER, "name": "Other", "role": "expert", "past": "all"}


@pytest.mark.parametrize(
    ("do", "fields"),
    [
        ("invite", INVITE_FIELDS),
        ("remove", {"who": EXPERT, "why": ""}),
        ("close", {"result": "reached", "why": "Done"}),
        ("go_on", {"title": "Next"}),
        ("vouch", {"who": SELLER, "reference": bytes(65)}),
        ("put", {"what": SCENARIO, "key": item_key(1), "set": {"name": "Pump", "chosen": True}}),
    ],
)
def test_buyer_only_changes_are_rejected_for_others(do: str, fields: dict[str, Any]) -> None:
    replica = make_full_room()
    before = replica.room
    assert replica.apply_change(SELLER, do, **fields) is RejectionReason.NOT_ENTITLED
    after = replica.room
    assert (after.participants, after.items, after.outcome, after.testimonials) == (before.participants, {}, None, {})
    if do == "go_on":
        replica.apply_change(BUYER, "close", result="reached", why="Done")
    assert replica.apply_change(BUYER, do, **fields) is None


def test_testimonial_must_be_for_current_or_former_participant() -> None:
    replica = make_full_room()
    replica.apply_change(SELLER, "leave", why="")
    assert replica.apply_change(BUYER, "vouch", who=OTHER, reference=bytes(65)) is RejectionReason.NOT_A_PARTY
    for number in (65, 66):
        assert replica.apply_change(BUYER, "vouch", who=SELLER, reference=bytes(number)) is None
    assert replica.room.testimonials == {SELLER: [bytes(65), bytes(66)]}


# Goal and metrics


def propose_terms(replica: RoomReplica, author: bytes, terms: dict[str, Any] = HALF_TERMS) -> bytes:
    written = replica.write_entry(author, {"do": "propose", "terms": terms, "why": "So"})
    assert replica.get_rejections(written) == [None]
    return written.entry_id


def get_adopted_terms(replica: RoomReplica) -> Any:
    return replica.room.adopted_proposal and replica.room.adopted_proposal.terms


def test_terms_are_adopted_when_buyer_and_all_sellers_agree() -> None:
    replica = make_room((SELLER, "seller"), (OTHER, "seller"), (EXPERT, "expert"))
    proposal = propose_terms(replica, EXPERT)
    for signer in (BUYER, SELLER, OTHER):
        assert get_adopted_terms(replica) is None
        assert replica.apply_change(signer, "agree", proposal=proposal) is None
    assert get_adopted_terms(replica) == HALF_TERMS
    assert list(replica.room.proposals[proposal].agreed) == [BUYER, SELLER, OTHER]
    assert replica.apply_change(EXPERT, "agree", proposal=proposal) is RejectionReason.NOT_ENTITLED
    assert replica.apply_change(SELLER, "decline", proposal=proposal, why="After all") is RejectionReason.WRONG_TURN


def test_participant_agrees_to_one_proposal_at_a_time() -> None:
    replica = make_full_room()
    first = propose_terms(replica, BUYER)
    second = propose_terms(replica, SELLER, THIRD_TERMS)
    assert replica.apply_change(SELLER, "agree", proposal=first) is None
    assert get_adopted_terms(replica) == HALF_TERMS
    assert not replica.room.proposals[second].agreed
    assert replica.apply_change(BUYER, "agree", proposal=second) is None
    assert get_adopted_terms(replica) == HALF_TERMS
    assert replica.apply_change(SELLER, "agree", proposal=second) is None
    assert get_adopted_terms(replica) == THIRD_TERMS


def test_declining_withdraws_agreement_and_can_be_reversed() -> None:
    replica = make_full_room()
    proposal = propose_terms(replica, SELLER)
    assert replica.apply_change(SELLER, "decline", proposal=proposal, why="I was wrong") is None
    assert replica.apply_change(BUYER, "agree", proposal=proposal) is None
    assert get_adopted_terms(replica) is None
    assert replica.room.proposals[proposal].declined == {SELLER: "I was wrong"}
    assert replica.apply_change(SELLER, "agree", proposal=proposal) is None
    assert (get_adopted_terms(replica), replica.room.proposals[proposal].declined) == (HALF_TERMS, {})


def test_unseen_proposal_cannot_be_agreed_or_declined() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    proposal = propose_terms(replica, BUYER)
    concurrent = [
        offline.write_entry(SELLER, {"do": "agree", "proposal": proposal}),
        offline.write_entry(SELLER, {"do": "decline", "proposal": proposal, "why": "No"}),
    ]
    replica.merge(offline)
    assert [replica.get_rejections(written) for written in concurrent] == [[RejectionReason.WRONG_QUOTE]] * 2
    for do, why in (("agree", {}), ("decline", {"why": "No"})):
        assert replica.apply_change(SELLER, do, proposal=derive_bytes("nothing"), **why) is RejectionReason.WRONG_QUOTE


def test_entry_contains_at_most_one_proposal() -> None:
    replica = make_full_room()
    written = replica.write_entry(
        BUYER, {"do": "propose", "terms": HALF_TERMS}, {"do": "propose", "terms": THIRD_TERMS}
    )
    assert replica.get_rejections(written) == [None, RejectionReason.TOO_MUCH]
    assert replica.room.proposals[written.entry_id].terms == HALF_TERMS


def test_terms_are_adopted_when_last_missing_signer_leaves() -> None:
    replica = make_room((SELLER, "seller"), (OTHER, "seller"))
    replica.apply_change(SELLER, "agree", proposal=propose_terms(replica, BUYER))
    assert get_adopted_terms(replica) is None
    replica.apply_change(OTHER, "leave", why="")
    assert get_adopted_terms(replica) == HALF_TERMS
    replica.apply_change(BUYER, "invite", who=OTHER, name="Other", role="seller", past="all")
    assert get_adopted_terms(replica) == HALF_TERMS


def test_proposal_for_earlier_goal_is_not_adopted_for_next_goal() -> None:
    replica = make_room((SELLER, "seller"), (OTHER, "seller"))
    signed = propose_terms(replica, BUYER)
    for seller in (SELLER, OTHER):
        replica.apply_change(seller, "agree", proposal=signed)
    replica.apply_change(SELLER, "agree", proposal=propose_terms(replica, BUYER, THIRD_TERMS))
    replica.apply_change(BUYER, "close", result="reached", why="Done")
    replica.apply_change(BUYER, "go_on", title="The other half")
    replica.apply_change(BUYER, "remove", who=OTHER, why="")
    assert get_adopted_terms(replica) is None
    assert replica.room.proposals[signed].agreed.keys() == {BUYER, SELLER, OTHER}


# Closing


def test_closed_room_rejects_changes_from_those_who_saw_it_close() -> None:
    replica = make_full_room()
    proposal = propose_terms(replica, SELLER)
    replica.put_item(SELLER, TASK, title="Measure")
    offline = copy_replica(replica)
    assert replica.apply_change(BUYER, "close", result="partly", why="A cold winter") is None
    assert replica.put_item(SELLER, TASK, title="Measure again") is RejectionReason.WRONG_TURN
    assert replica.apply_change(SELLER, "propose", terms=THIRD_TERMS) is RejectionReason.WRONG_TURN
    assert replica.apply_change(BUYER, "agree", proposal=proposal) is RejectionReason.WRONG_TURN
    assert replica.apply_change(BUYER, "close", result="reached", why="Or so") is RejectionReason.WRONG_TURN
    assert replica.apply_change(SELLER, "say", text="Good luck") is None
    assert replica.apply_change(BUYER, "invite", **INVITE_FIELDS) is None

    # A change concurrent with the closing still applies.
    assert offline.put_item(SELLER, TASK, title="Measured") is None
    sync_replicas(replica, offline)
    assert replica.get_item().get("title") == "Measured"
    assert replica.put_item(SELLER, TASK, title="Measure again") is RejectionReason.WRONG_TURN


def test_next_goal_keeps_participants_items_and_previous_result() -> None:
    replica = make_full_room()
    assert replica.apply_change(BUYER, "go_on", title="Too early") is RejectionReason.WRONG_TURN
    replica.apply_change(SELLER, "agree", proposal=propose_terms(replica, BUYER))
    replica.put_item(SELLER, TASK, title="Measure")
    replica.apply_change(BUYER, "close", result="reached", why="Done")
    closing = replica.room.outcome
    assert closing is not None
    assert (closing.result, closing.title, closing.terms) == ("reached", "Halve the energy bill", HALF_TERMS)
    assert replica.apply_change(BUYER, "go_on", title="The other half") is None
    room = replica.room
    assert (room.title, room.outcome, room.adopted_proposal, room.past_outcomes) == (
        "The other half",
        None,
        None,
        [closing],
    )
    assert replica.put_item(SELLER, TASK, state="done") is None
    assert replica.apply_change(BUYER, "close", result="not_reached", why="No money") is None
    assert replica.room.outcome is not None
    assert replica.room.outcome.terms is None


# Items


def test_last_concurrent_edit_wins_and_conflict_shows_until_overwritten() -> None:
    replica = make_full_room()
    replica.put_item(BUYER, TASK, title="Measure", state="open")
    offline = copy_replica(replica)
    replica.put_item(BUYER, TASK, title="Measure the flat")
    offline.put_item(SELLER, TASK, title="Measure the house", state="doing")
    sync_replicas(replica, offline)
    title, state = (replica.get_item().fields[name] for name in ("title", "state"))
    last = replica.causal_order.order[-1]
    assert title.current.entry_id == last.entry_id
    assert {title.current.value, title.conflicts[0].value} == {"Measure the flat", "Measure the house"}
    assert (state.current.value, state.conflicts) == ("doing", ())
    replica.put_item(EXPERT, TASK, title="Measure both")
    title = replica.get_item().fields["title"]
    assert (title.current.value, title.conflicts) == ("Measure both", ())
    assert [edit.value for edit in title.writes[:1]] == ["Measure"]


def test_identical_concurrent_edits_do_not_conflict() -> None:
    replica = make_full_room()
    replica.put_item(BUYER, TASK, title="Measure")
    offline = copy_replica(replica)
    for node, author in ((replica, BUYER), (offline, SELLER)):
        node.put_item(author, TASK, state="done")
    sync_replicas(replica, offline)
    assert (len(replica.get_item().fields["state"].writes), replica.get_item().fields["state"].conflicts) == (2, ())


def test_conflict_remains_until_an_edit_has_seen_it() -> None:
    replica = make_full_room()
    replica.put_item(BUYER, TASK, title="0")
    offline = copy_replica(replica)
    replica.put_item(BUYER, TASK, title="1")
    for number in range(2, 5):
        offline.put_item(SELLER, TASK, title=str(number))
    replica.merge(offline)
    title = replica.get_item().fields["title"]
    assert (title.current.value, [edit.value for edit in title.conflicts]) == ("4", ["1"])


def test_only_latest_conflicting_edits_are_kept() -> None:
    replica = make_room(*[(make_guest(number), "expert") for number in range(12)])
    replica.put_item(BUYER, TASK, title="Measure")
    nodes = [copy_replica(replica) for _ in range(12)]
    for number, node in enumerate(nodes):
        node.put_item(make_guest(number), TASK, title=f"Measure {number}")
        replica.merge(node)
    title = replica.get_item().fields["title"]
    assert list(title.conflicts) == title.writes[-1 - room_reducer.MAX_CONFLICTS : -1]


@pytest.mark.parametrize("lines", [0, 1])
def test_add_wins_over_concurrent_drop(lines: int) -> None:
    """The result is the same whichever edit is ordered first."""
    replica = make_full_room()
    link = {"evidence": ["https://meter.example"]}
    replica.put_item(BUYER, TASK, title="Measure", add=link)
    offline = copy_replica(replica)
    for node in (replica, offline)[lines:][:1]:
        node.apply_change(BUYER if node is replica else SELLER, "say", text="This comes first")
    replica.put_item(BUYER, TASK, drop=link)
    assert replica.get_item().get_list("evidence") == ()
    offline.put_item(SELLER, TASK, add=link)
    sync_replicas(replica, offline)
    assert replica.get_item().get_list("evidence") == ("https://meter.example",)
    assert replica.put_item(BUYER, TASK, drop=link) is None
    assert replica.put_item(BUYER, TASK, drop=link) is None
    assert replica.get_item().get_list("evidence") == ()


def test_add_wins_over_drop_in_same_change() -> None:
    replica = make_full_room()
    link = {"evidence": ["https://meter.example"]}
    replica.put_item(BUYER, TASK, title="Measure", add=link, drop=link)
    replica.put_item(BUYER, TASK, add=link, drop=link)
    assert replica.get_item().get_list("evidence") == ("https://meter.example",)


def test_new_item_needs_a_title_and_cannot_change_kind() -> None:
    replica = make_full_room()
    assert replica.put_item(BUYER, TASK, state="done") is RejectionReason.WRONG_SHAPE
    assert replica.put_item(BUYER, TASK, title="Measure") is None
    assert replica.put_item(BUYER, ISSUE, text="It leaks") is RejectionReason.WRONG_SHAPE
    assert [item.kind for item in replica.room.items.values()] == [TASK]


@pytest.mark.parametrize("changed", [{"text": "Twelve pumps"}, {"due_ms": 2}, {"who": OTHER}])
def test_changed_promise_needs_new_answer_from_assignee(changed: dict[str, Any]) -> None:
    replica = make_room((SELLER, "seller"), (OTHER, "seller"))
    replica.put_item(BUYER, PROMISE, text="Ten pumps", who=SELLER, due_ms=1)
    assert not replica.get_item().is_answered
    for other in (BUYER, OTHER):
        assert replica.put_item(other, PROMISE, taken="yes") is RejectionReason.NOT_ENTITLED
    assert replica.put_item(SELLER, PROMISE, taken="yes") is None
    assert replica.get_item().is_answered
    replica.put_item(SELLER, PROMISE, why="In stock")
    assert replica.get_item().is_answered
    offline = copy_replica(replica)
    replica.put_item(BUYER, PROMISE, **changed)
    assert not replica.get_item().is_answered
    offline.put_item(SELLER, PROMISE, taken="no")
    replica.merge(offline)
    assert not replica.get_item().is_answered
    assert replica.put_item(changed.get("who", SELLER), PROMISE, taken="yes") is None
    assert replica.get_item().is_answered


def test_self_assigned_promise_must_be_assigned_before_accepting() -> None:
    replica = make_full_room()
    base_change = {"do": "put", "what": PROMISE, "key": item_key(0)}
    assert replica.put_item(SELLER, PROMISE, text="Ten pumps", who=SELLER, taken="yes") is RejectionReason.NOT_ENTITLED
    written = replica.write_entry(
        SELLER, {**base_change, "set": {"text": "Ten pumps", "who": SELLER}}, {**base_change, "set": {"taken": "yes"}}
    )
    assert replica.get_rejections(written) == [None, None]
    assert replica.get_item().is_answered


# Dependency cycles


def depends_on(*numbers: int) -> dict[str, Any]:
    return {"after": [item_key(number) for number in numbers]}


def test_circular_task_dependency_is_rejected() -> None:
    replica = make_full_room()
    assert replica.put_item(BUYER, TASK, 0, title="0", add=depends_on(0)) is RejectionReason.CIRCULAR
    assert replica.put_item(BUYER, TASK, 0, title="0", add=depends_on(1)) is None
    assert replica.put_item(BUYER, TASK, 2, title="2", add=depends_on(0)) is None
    assert replica.put_item(BUYER, TASK, 1, title="1", add=depends_on(3, 2)) is RejectionReason.CIRCULAR
    assert item_key(1) not in replica.room.items, "a rejected change must not be partly applied"
    assert replica.put_item(BUYER, TASK, 1, title="1", add=depends_on(3)) is None
    assert replica.put_item(BUYER, TASK, 0, gone=True) is None
    assert replica.put_item(BUYER, TASK, 1, add=depends_on(2)) is RejectionReason.CIRCULAR
    assert replica.put_item(BUYER, TASK, 0, drop=depends_on(1)) is None
    assert replica.put_item(BUYER, TASK, 1, add=depends_on(2, 0)) is None


def test_later_half_of_concurrent_cycle_is_rejected() -> None:
    replica = make_full_room()
    for number in range(2):
        replica.put_item(BUYER, TASK, number, title=str(number))
    offline = copy_replica(replica)
    assert replica.put_item(BUYER, TASK, 0, add=depends_on(1), state="doing") is None
    assert offline.put_item(SELLER, TASK, 1, add=depends_on(0), state="doing") is None
    sync_replicas(replica, offline)
    assert replica.room == offline.room
    assert [line.reason for line in replica.room.history[-2:]] == [None, RejectionReason.CIRCULAR]
    assert sorted(len(replica.get_item(number).get_list("after")) for number in range(2)) == [0, 1]
    assert [replica.get_item(number).get("state") for number in range(2)].count("doing") == 1


def test_renewal_is_editable_after_closing_and_decided_by_buyer() -> None:
    replica = make_full_room()
    replica.apply_change(BUYER, "close", result="reached", why="Done")
    assert replica.put_item(SELLER, RENEWAL, title="Care of the pump", ends_ms=9) is None
    for fields in ({"answer": "end"}, {"for_ms": 9}):
        assert replica.put_item(SELLER, RENEWAL, **fields) is RejectionReason.NOT_ENTITLED
    assert replica.put_item(BUYER, RENEWAL, answer="end", for_ms=9) is None
    assert replica.put_item(BUYER, TASK, 1, title="Measure") is RejectionReason.WRONG_TURN
    assert replica.get_item().get("answer") == "end"


def test_cycle_check_handles_many_paths_to_one_task() -> None:
    replica = make_full_room()
    for number in range(40):
        before = depends_on(*{max(number - 1, 0), max(number - 2, 0)}) if number else depends_on(99)
        assert replica.put_item(BUYER, TASK, number, title=str(number), add=before) is None
    assert replica.put_item(BUYER, TASK, 0, add=depends_on(39)) is RejectionReason.CIRCULAR


def test_dependency_links_are_limited_per_member() -> None:
    replica = make_full_room()
    links = [(task, before) for task in range(1, 150) for before in range(max(0, task - 30), task)][
        :MAX_DEPENDENCIES_PER_MEMBER
    ]
    assert len(links) == MAX_DEPENDENCIES_PER_MEMBER
    changes = [
        {"do": "put", "what": TASK, "key": item_key(task), "set": {"title": "Measure"}, "add": depends_on(*before)}
        for task in range(1, 150)
        if (before := [earlier for dependent, earlier in links if dependent == task])
    ]
    for first in range(0, len(changes), 50):
        assert set(replica.get_rejections(replica.write_entry(SELLER, *changes[first : first + 50]))) == {None}
    assert replica.put_item(SELLER, TASK, 1, add=depends_on(200)) is RejectionReason.TOO_MUCH
    assert replica.put_item(SELLER, TASK, 1, add=depends_on(0)) is None, "an existing link does not count again"
    assert replica.put_item(SELLER, TASK, 1, drop=depends_on(0)) is None
    assert replica.put_item(SELLER, TASK, 1, add=depends_on(0)) is RejectionReason.TOO_MUCH, (
        "dropping a link does not restore the allowance"
    )
    assert replica.put_item(BUYER, TASK, 1, add=depends_on(200)) is None, "the limit is per member"


# Limits


def test_room_holds_at_most_64_participants() -> None:
    replica = make_room()
    guests = [{**INVITE_FIELDS, "do": "invite", "who": make_guest(number)} for number in range(64)]
    assert replica.get_rejections(replica.write_entry(BUYER, *guests)) == [None] * 63 + [RejectionReason.TOO_MUCH]
    replica.apply_change(BUYER, "remove", who=make_guest(0), why="")
    assert replica.apply_change(BUYER, "invite", **INVITE_FIELDS) is None


def test_room_admits_at_most_500_participants_in_total() -> None:
    replica = make_room()
    for first in range(1, 500, 25):
        participants = [make_guest(number) for number in range(first, min(first + 25, 500))]
        invitations = [{**INVITE_FIELDS, "do": "invite", "who": participant} for participant in participants]
        assert set(replica.get_rejections(replica.write_entry(BUYER, *invitations))) == {None}
        replica.write_entry(BUYER, *[{"do": "remove", "who": participant, "why": ""} for participant in participants])
    assert (
        replica.apply_change(BUYER, "invite", **{**INVITE_FIELDS, "who": make_guest(500)}) is RejectionReason.TOO_MUCH
    )
    assert replica.apply_change(BUYER, "invite", **{**INVITE_FIELDS, "who": make_guest(7)}) is None, (
        "a former participant can return"
    )


def test_items_are_limited_to_2000_per_member() -> None:
    replica = make_room((SELLER, "seller"))
    for first in range(0, 2_000, 50):
        replica.write_entry(
            SELLER,
            *[
                {"do": "put", "what": TASK, "key": item_key(number), "set": {"title": "Measure"}}
                for number in range(first, first + 50)
            ],
        )
    assert replica.put_item(SELLER, TASK, 2_000, title="One more") is RejectionReason.TOO_MUCH
    assert replica.put_item(SELLER, TASK, 1_999, state="done") is None
    assert len(replica.room.items) == 2_000
    assert replica.put_item(BUYER, TASK, 2_000, title="Go on") is None


def test_item_has_at_most_64_fields_and_list_at_most_64_values() -> None:
    replica = make_room()
    assert replica.put_item(BUYER, SCENARIO, 0, name="Pump", **{f"= {row}": "1" for row in range(63)}) is None
    assert replica.put_item(BUYER, SCENARIO, 0, **{"= 63": "1"}) is RejectionReason.TOO_MUCH
    assert replica.put_item(BUYER, SCENARIO, 0, **{"= 62": "2"}) is None
    links = [str(number) for number in range(65)]
    assert replica.put_item(BUYER, TASK, 1, title="Measure", add={"evidence": links[:64]}) is None
    assert replica.put_item(BUYER, TASK, 1, add={"evidence": links[64:]}) is RejectionReason.TOO_MUCH
    assert replica.put_item(BUYER, TASK, 1, add={"evidence": links[:1]}) is None
