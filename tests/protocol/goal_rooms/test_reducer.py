"""Tests for reducing entries to a room: all participants converge, including after concurrent edits."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.goal_rooms import causal_order, entry
from coopnode.protocol.goal_rooms import reducer as room_reducer
from coopnode.protocol.goal_rooms.changes import COMMITMENT, SCENARIO, TASK
from coopnode.protocol.messaging.messages import make_party_id
from tests.protocol.builders import FAST_SETTINGS, derive_bytes
from tests.protocol.goal_rooms.histories import (
    CHANGE_FACTORIES,
    HALF_TERMS,
    PARTICIPANTS,
    STEPS,
    THIRD_TERMS,
    make_full_room,
)
from tests.protocol.room_harness import (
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


def make_guest(number: int) -> bytes:
    return make_party_id(derive_bytes(f"guest {number}")[:20])


# Convergence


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
    assert rooms[0].get_active_participant(BUYER)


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
    comment_entry = replica.write_entry(SELLER, {"type": "comment", "text": "Psst"})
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
        SELLER, {"type": "upsert", "kind": TASK, "key": item_key(0), "set": {"title": "Psst"}}, is_chat=True
    )
    assert replica.get_rejections(mislabeled) == [RejectionReason.WRONG_SHAPE]
    assert not replica.room.items


def test_payload_not_matching_signed_hash_is_rejected() -> None:
    replica = make_full_room()
    written = replica.write_entry(SELLER, {"type": "comment", "text": "Yes"})
    replica.payloads[written.entry_id] = entry.encode_payload([{"type": "comment", "text": "No"}], bytes(16))
    assert replica.get_rejections(written) == [RejectionReason.PROOF_MISMATCH]
    assert not replica.room.chat


def test_changes_in_an_entry_are_applied_independently() -> None:
    replica = make_full_room()
    comment = {"type": "comment", "text": "Hello"}
    written = replica.write_entry(
        SELLER,
        comment,
        {"type": "dance"},
        {"type": "comment"},
        {"type": "close", "result": "x", "reason": "y"},
        comment,
    )
    assert replica.get_rejections(written) == [
        None,
        RejectionReason.UNKNOWN_EVENT,
        RejectionReason.WRONG_SHAPE,
        RejectionReason.OUT_OF_RANGE,
        None,
    ]
    assert len(replica.room.chat) == 2


def test_room_without_initial_begin_change_has_no_participants() -> None:
    replica = RoomReplica()
    assert replica.apply_change(BUYER, "comment", text="Hello") is None
    assert replica.apply_change(BUYER, "create", title="Late", name="Anna") is RejectionReason.NOT_A_PARTY
    assert not replica.room.participants


def test_room_can_begin_only_once() -> None:
    replica = make_full_room()
    assert replica.apply_change(BUYER, "create", title="Again", name="Anna") is RejectionReason.INVALID_TRANSITION
    assert replica.room.title == "Halve the energy bill"
    twice = RoomReplica()
    written = twice.write_entry(
        BUYER, *[{"type": "create", "title": title, "name": "Anna"} for title in ("One", "Two")]
    )
    assert (twice.get_rejections(written), twice.room.title) == ([None, RejectionReason.INVALID_TRANSITION], "One")


# Permissions


def test_non_participant_changes_are_rejected() -> None:
    replica = make_full_room()
    assert replica.apply_change(OTHER, "comment", text="Buy mine") is RejectionReason.NOT_A_PARTY
    assert not replica.room.chat


def test_entry_concurrent_with_own_invitation_is_rejected() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    early = offline.write_entry(OTHER, {"type": "comment", "text": "Hello"})
    replica.apply_change(BUYER, "invite", party=OTHER, name="Other", role="expert", history_access="all")
    replica.merge(offline)
    assert replica.get_rejections(early) == [RejectionReason.NOT_A_PARTY]
    assert replica.apply_change(OTHER, "comment", text="Hello") is None


@pytest.mark.parametrize("is_removed", [True, False])
def test_departed_participant_cannot_write_on_older_parents(is_removed: bool) -> None:
    replica = make_full_room()
    assert replica.apply_change(SELLER, "comment", text="Before") is None
    offline = copy_replica(replica)
    if is_removed:
        assert replica.apply_change(BUYER, "remove", party=SELLER, reason="No answer") is None
    else:
        assert replica.apply_change(SELLER, "leave", reason="No time") is None
    late = [offline.write_entry(SELLER, {"type": "comment", "text": "And I say"}) for _ in range(5)]
    replica.merge(offline)
    assert [replica.get_rejections(item) for item in late] == [[RejectionReason.NOT_A_PARTY]] * 5
    assert replica.apply_change(SELLER, "comment", text="Once more") is RejectionReason.NOT_A_PARTY
    assert [item.text for item in replica.room.chat] == ["Before"]

    # After a new invitation, new entries count but those written in between do not.
    assert (
        replica.apply_change(BUYER, "invite", party=SELLER, name="Seller", role="seller", history_access="all") is None
    )
    assert replica.apply_change(SELLER, "comment", text="After") is None
    late.append(offline.write_entry(SELLER, {"type": "comment", "text": "And I say"}))
    replica.merge(offline)
    assert replica.get_rejections(late[-1]) == [RejectionReason.NOT_A_PARTY]
    assert [item.text for item in replica.room.chat] == ["Before", "After"]


def test_participant_can_return_after_concurrent_leave_and_removal() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    offline.apply_change(SELLER, "leave", reason="")
    replica.apply_change(BUYER, "remove", party=SELLER, reason="")
    replica.apply_change(BUYER, "invite", party=SELLER, name="Seller", role="seller", history_access="all")
    sync_replicas(replica, offline)
    assert replica.apply_change(SELLER, "comment", text="Here again") is None


def test_invalid_removal_excludes_nobody() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    assert replica.apply_change(BUYER, "remove", party=SELLER) is RejectionReason.WRONG_SHAPE
    assert replica.apply_change(EXPERT, "remove", party=SELLER, reason="Too loud") is RejectionReason.NOT_ENTITLED
    late = offline.write_entry(SELLER, {"type": "comment", "text": "Hello"})
    replica.merge(offline)
    assert replica.get_rejections(late) == [None]


def test_buyer_cannot_leave_or_be_removed() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    assert replica.apply_change(BUYER, "leave", reason="") is RejectionReason.INVALID_TRANSITION
    assert replica.apply_change(BUYER, "remove", party=BUYER, reason="") is RejectionReason.INVALID_TRANSITION
    late = offline.write_entry(BUYER, {"type": "comment", "text": "From my other machine"})
    replica.merge(offline)
    assert replica.get_rejections(late) == [None]
    assert replica.apply_change(BUYER, "comment", text="Still here") is None


def test_cannot_invite_participant_or_remove_non_participant() -> None:
    replica = make_full_room()
    again = {"name": "Again", "role": "expert", "history_access": "all"}
    assert replica.apply_change(BUYER, "invite", party=SELLER, **again) is RejectionReason.INVALID_TRANSITION
    assert replica.apply_change(BUYER, "invite", party=BUYER, **again) is RejectionReason.INVALID_TRANSITION
    assert replica.apply_change(BUYER, "remove", party=OTHER, reason="") is RejectionReason.INVALID_TRANSITION


INVITE_FIELDS = {"party": OTHER, "name": "Other", "role": "seller", "history_access": "all"}


@pytest.mark.parametrize(
    ("change_type", "fields"),
    [
        ("invite", INVITE_FIELDS),
        ("remove", {"party": EXPERT, "reason": ""}),
        ("close", {"result": "reached", "reason": "Done"}),
        ("testimonial", {"party": SELLER, "testimonial": bytes(65)}),
        ("upsert", {"kind": SCENARIO, "key": item_key(1), "set": {"name": "Pump", "chosen": True}}),
    ],
)
def test_buyer_only_changes_are_rejected_for_others(change_type: str, fields: dict[str, Any]) -> None:
    replica = make_full_room()
    before = replica.room
    assert replica.apply_change(SELLER, change_type, **fields) is RejectionReason.NOT_ENTITLED
    after = replica.room
    assert (after.participants, after.items, after.outcome, after.testimonials) == (before.participants, {}, None, {})
    assert replica.apply_change(BUYER, change_type, **fields) is None


def test_testimonial_must_be_for_current_or_former_participant() -> None:
    replica = make_full_room()
    replica.apply_change(SELLER, "leave", reason="")
    assert replica.apply_change(BUYER, "testimonial", party=OTHER, testimonial=bytes(65)) is RejectionReason.NOT_A_PARTY
    for number in (65, 66):
        assert replica.apply_change(BUYER, "testimonial", party=SELLER, testimonial=bytes(number)) is None
    assert replica.room.testimonials == {SELLER: [bytes(65), bytes(66)]}


# Goal and metrics


def propose_terms(replica: RoomReplica, author: bytes, terms: dict[str, Any] = HALF_TERMS) -> bytes:
    written = replica.write_entry(author, {"type": "propose", "terms": terms, "reason": "So"})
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
    assert (
        replica.apply_change(SELLER, "decline", proposal=proposal, reason="After all")
        is RejectionReason.INVALID_TRANSITION
    )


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
    assert replica.apply_change(SELLER, "decline", proposal=proposal, reason="I was wrong") is None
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
        offline.write_entry(SELLER, {"type": "agree", "proposal": proposal}),
        offline.write_entry(SELLER, {"type": "decline", "proposal": proposal, "reason": "No"}),
    ]
    replica.merge(offline)
    assert [replica.get_rejections(written) for written in concurrent] == [[RejectionReason.QUOTE_MISMATCH]] * 2
    for change_type, reason in (("agree", {}), ("decline", {"reason": "No"})):
        assert (
            replica.apply_change(SELLER, change_type, proposal=derive_bytes("nothing"), **reason)
            is RejectionReason.QUOTE_MISMATCH
        )


def test_entry_contains_at_most_one_proposal() -> None:
    replica = make_full_room()
    written = replica.write_entry(
        BUYER, {"type": "propose", "terms": HALF_TERMS}, {"type": "propose", "terms": THIRD_TERMS}
    )
    assert replica.get_rejections(written) == [None, RejectionReason.LIMIT_EXCEEDED]
    assert replica.room.proposals[written.entry_id].terms == HALF_TERMS


def test_terms_are_adopted_when_last_missing_signer_leaves() -> None:
    replica = make_room((SELLER, "seller"), (OTHER, "seller"))
    replica.apply_change(SELLER, "agree", proposal=propose_terms(replica, BUYER))
    assert get_adopted_terms(replica) is None
    replica.apply_change(OTHER, "leave", reason="")
    assert get_adopted_terms(replica) == HALF_TERMS
    replica.apply_change(BUYER, "invite", party=OTHER, name="Other", role="seller", history_access="all")
    assert get_adopted_terms(replica) == HALF_TERMS


# Closing


def test_closed_room_rejects_changes_from_those_who_saw_it_close() -> None:
    replica = make_full_room()
    proposal = propose_terms(replica, SELLER)
    replica.put_item(SELLER, TASK, title="Measure")
    offline = copy_replica(replica)
    assert replica.apply_change(BUYER, "close", result="partly", reason="A cold winter") is None
    assert replica.put_item(SELLER, TASK, title="Measure again") is RejectionReason.INVALID_TRANSITION
    assert replica.apply_change(SELLER, "propose", terms=THIRD_TERMS) is None, "a next goal, which reopens nothing"
    assert replica.apply_change(BUYER, "agree", proposal=proposal) is RejectionReason.INVALID_TRANSITION
    assert replica.apply_change(BUYER, "close", result="reached", reason="Or so") is RejectionReason.INVALID_TRANSITION
    assert replica.apply_change(SELLER, "comment", text="Good luck") is None
    assert replica.apply_change(BUYER, "invite", **INVITE_FIELDS) is None

    # A change concurrent with the closing still applies.
    assert offline.put_item(SELLER, TASK, title="Measured") is None
    sync_replicas(replica, offline)
    assert replica.get_item().get("title") == "Measured"
    assert replica.put_item(SELLER, TASK, title="Measure again") is RejectionReason.INVALID_TRANSITION


# Items


def test_last_concurrent_edit_of_a_field_wins_and_other_fields_are_kept() -> None:
    replica = make_full_room()
    replica.put_item(BUYER, TASK, title="Measure")
    offline = copy_replica(replica)
    replica.put_item(BUYER, TASK, title="Measure the flat", status="in_progress")
    offline.apply_change(SELLER, "comment", text="One level deeper")
    offline.put_item(SELLER, TASK, title="Measure the house")
    sync_replicas(replica, offline)
    assert replica.get_item().fields == {"title": "Measure the house", "status": "in_progress"}


def test_new_item_needs_a_title_and_cannot_change_kind() -> None:
    replica = make_full_room()
    assert replica.put_item(BUYER, TASK, status="done") is RejectionReason.WRONG_SHAPE
    assert replica.put_item(BUYER, TASK, title="Measure") is None
    assert replica.put_item(BUYER, COMMITMENT, text="It leaks") is RejectionReason.WRONG_SHAPE
    assert [item.kind for item in replica.room.items.values()] == [TASK]


@pytest.mark.parametrize("changed", [{"text": "Twelve pumps"}, {"due_ms": 2}, {"assignee": OTHER}])
def test_changed_commitment_needs_new_answer_from_assignee(changed: dict[str, Any]) -> None:
    replica = make_room((SELLER, "seller"), (OTHER, "seller"))
    replica.put_item(BUYER, COMMITMENT, text="Ten pumps", assignee=SELLER, due_ms=1)
    assert not replica.get_item().is_answered
    for other in (BUYER, OTHER):
        assert replica.put_item(other, COMMITMENT, response="accepted") is RejectionReason.NOT_ENTITLED
    assert replica.put_item(SELLER, COMMITMENT, response="accepted") is None
    assert replica.get_item().is_answered
    replica.put_item(SELLER, COMMITMENT, reason="In stock")
    assert replica.get_item().is_answered
    offline = copy_replica(replica)
    replica.put_item(BUYER, COMMITMENT, **changed)
    assert not replica.get_item().is_answered
    offline.put_item(SELLER, COMMITMENT, response="declined")
    replica.merge(offline)
    assert not replica.get_item().is_answered
    assert replica.put_item(changed.get("assignee", SELLER), COMMITMENT, response="accepted") is None
    assert replica.get_item().is_answered


def test_self_assigned_promise_must_be_assigned_before_accepting() -> None:
    replica = make_full_room()
    base_change = {"type": "upsert", "kind": COMMITMENT, "key": item_key(0)}
    assert (
        replica.put_item(SELLER, COMMITMENT, text="Ten pumps", assignee=SELLER, response="accepted")
        is RejectionReason.NOT_ENTITLED
    )
    written = replica.write_entry(
        SELLER,
        {**base_change, "set": {"text": "Ten pumps", "assignee": SELLER}},
        {**base_change, "set": {"response": "accepted"}},
    )
    assert replica.get_rejections(written) == [None, None]
    assert replica.get_item().is_answered


# Dependency cycles


# Limits


def test_room_holds_at_most_64_participants() -> None:
    replica = make_room()
    guests = [{**INVITE_FIELDS, "type": "invite", "party": make_guest(number)} for number in range(64)]
    assert replica.get_rejections(replica.write_entry(BUYER, *guests)) == [None] * 63 + [RejectionReason.LIMIT_EXCEEDED]
    replica.apply_change(BUYER, "remove", party=make_guest(0), reason="")
    assert replica.apply_change(BUYER, "invite", **INVITE_FIELDS) is None


def test_room_admits_at_most_500_participants_in_total() -> None:
    replica = make_room()
    for first in range(1, 500, 25):
        participants = [make_guest(number) for number in range(first, min(first + 25, 500))]
        invitations = [{**INVITE_FIELDS, "type": "invite", "party": participant} for participant in participants]
        assert set(replica.get_rejections(replica.write_entry(BUYER, *invitations))) == {None}
        replica.write_entry(
            BUYER, *[{"type": "remove", "party": participant, "reason": ""} for participant in participants]
        )
    assert (
        replica.apply_change(BUYER, "invite", **{**INVITE_FIELDS, "party": make_guest(500)})
        is RejectionReason.LIMIT_EXCEEDED
    )
    assert replica.apply_change(BUYER, "invite", **{**INVITE_FIELDS, "party": make_guest(7)}) is None, (
        "a former participant can return"
    )


def test_items_are_limited_to_2000_per_member() -> None:
    replica = make_room((SELLER, "seller"))
    for first in range(0, 2_000, 50):
        replica.write_entry(
            SELLER,
            *[
                {"type": "upsert", "kind": TASK, "key": item_key(number), "set": {"title": "Measure"}}
                for number in range(first, first + 50)
            ],
        )
    assert replica.put_item(SELLER, TASK, 2_000, title="One more") is RejectionReason.LIMIT_EXCEEDED
    assert replica.put_item(SELLER, TASK, 1_999, status="done") is None
    assert len(replica.room.items) == 2_000
    assert replica.put_item(BUYER, TASK, 2_000, title="Go on") is None


def test_item_has_at_most_64_fields() -> None:
    replica = make_room()
    assert replica.put_item(BUYER, SCENARIO, 0, name="Pump", **{f"= {row}": "1" for row in range(63)}) is None
    assert replica.put_item(BUYER, SCENARIO, 0, **{"= 63": "1"}) is RejectionReason.LIMIT_EXCEEDED
    assert replica.put_item(BUYER, SCENARIO, 0, **{"= 62": "2"}) is None


# Sides and hand-over


def invite(replica: RoomReplica, author: bytes, party: bytes, role: str = "colleague") -> RejectionReason | None:
    return replica.apply_change(author, "invite", party=party, name=role, role=role, history_access="all")


def test_seller_opens_a_room_for_a_member_or_their_own_guest() -> None:
    for buyer, reason in (
        (BUYER, None),
        (SELLER[:-1] + b"\x01", None),
        (BUYER[:-1] + b"\x01", RejectionReason.NOT_A_PARTY),
        (SELLER, RejectionReason.NOT_A_PARTY),
    ):
        replica = RoomReplica()
        assert replica.apply_change(SELLER, "create", title="Growth", name="Bert", buyer=[buyer, "Anna"]) is reason
        if reason is None:
            assert (replica.room.buyer, replica.room.signers) == (buyer, [SELLER, buyer])
            assert replica.apply_change(SELLER, "close", result="reached", reason="!") is RejectionReason.NOT_ENTITLED
            assert replica.apply_change(buyer, "close", result="reached", reason="!") is None


def test_each_side_invites_and_removes_its_own_people() -> None:
    replica = make_room((SELLER, "seller"), (EXPERT, "expert"))
    assert invite(replica, SELLER, OTHER, "seller") is RejectionReason.NOT_ENTITLED
    assert invite(replica, EXPERT, OTHER) is RejectionReason.NOT_ENTITLED
    assert invite(replica, SELLER, OTHER) is None
    offline = copy_replica(replica)
    assert replica.apply_change(SELLER, "remove", party=EXPERT, reason="") is RejectionReason.NOT_ENTITLED
    assert replica.apply_change(SELLER, "remove", party=OTHER, reason="") is None
    offline.apply_change(EXPERT, "comment", text="Still here")
    offline.apply_change(OTHER, "comment", text="Backdated")
    sync_replicas(replica, offline)
    assert [message.text for message in replica.room.chat] == ["Still here"]


def test_sellers_people_leave_with_them() -> None:
    replica = make_room((SELLER, "seller"), (EXPERT, "expert"))
    invite(replica, SELLER, OTHER)
    offline = copy_replica(replica)
    replica.apply_change(BUYER, "remove", party=SELLER, reason="")
    offline.apply_change(OTHER, "comment", text="Backdated")
    sync_replicas(replica, offline)
    assert [other.party for other in replica.room.participants.values() if other.is_active] == [BUYER, EXPERT]
    assert not replica.room.chat


def test_handover_carries_the_agreed_goal_and_is_acknowledged_once_by_its_recipient() -> None:
    replica = make_room((SELLER, "seller"))
    invite(replica, SELLER, OTHER)
    fields = {"party": OTHER, "proposal": propose_terms(replica, BUYER), "promises": [["Ten pumps", 5]], "text": ""}
    assert replica.apply_change(SELLER, "handover", **fields) is RejectionReason.QUOTE_MISMATCH
    replica.apply_change(SELLER, "agree", proposal=fields["proposal"])
    assert replica.apply_change(BUYER, "handover", **fields) is RejectionReason.NOT_ENTITLED
    assert replica.apply_change(SELLER, "handover", **fields | {"party": BUYER}) is RejectionReason.NOT_A_PARTY
    written = replica.write_entry(SELLER, *[{"type": "handover", **fields}] * 2)
    assert replica.get_rejections(written) == [None, RejectionReason.LIMIT_EXCEEDED]
    assert replica.apply_change(OTHER, "acknowledge", handover=bytes(32)) is RejectionReason.QUOTE_MISMATCH
    assert [
        replica.apply_change(party, "acknowledge", handover=written.entry_id) for party in (SELLER, OTHER, OTHER)
    ] == [
        RejectionReason.NOT_ENTITLED,
        None,
        RejectionReason.INVALID_TRANSITION,
    ]
    handover = replica.room.get_goal_handovers()[written.entry_id]
    assert (handover.terms, handover.promises, bool(handover.acknowledged_ms)) == (HALF_TERMS, [("Ten pumps", 5)], True)


def test_only_its_author_changes_an_offer_but_the_buyer_can_delete_it() -> None:
    replica = make_room((SELLER, "seller"), (EXPERT, "expert"))
    assert replica.put_item(SELLER, "offer", quote=b"1") is None
    assert replica.put_item(BUYER, "offer", quote=b"2") is RejectionReason.NOT_ENTITLED
    assert replica.put_item(EXPERT, "offer", deleted=True) is RejectionReason.NOT_ENTITLED
    assert replica.put_item(BUYER, "offer", deleted=True) is None


def test_items_belong_to_the_goal_under_which_they_were_created() -> None:
    replica = make_room((SELLER, "seller"))
    replica.write_entry(BUYER, {"type": "upsert", "kind": "task", "key": bytes(8), "set": {"title": "Dig"}})
    replica.apply_change(BUYER, "close", result="reached", reason="Done")
    assert len(list(replica.room.iter_goal_items("task"))) == 1
    propose_terms(replica, BUYER)
    assert (replica.room.goal_number, list(replica.room.iter_goal_items("task"))) == (1, [])
