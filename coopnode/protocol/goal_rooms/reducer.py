"""Reducer that builds a goal room's state from its entries.

It is pure, so replicas with the same entries converge. An invalid change does not raise; it stays in the history with
its rejection reason. See protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from msgspec import Struct

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import changes, entry
from coopnode.protocol.goal_rooms.authorization import EntryAuthorizer
from coopnode.protocol.goal_rooms.causal_order import CausalOrder
from coopnode.protocol.goal_rooms.entry import RoomEntry
from coopnode.protocol.goal_rooms.models import (
    GoalOutcome,
    GoalProposal,
    GoalRoom,
    RoomChange,
    RoomChatMessage,
    RoomHandover,
    RoomHistoryRecord,
    RoomItem,
    RoomParticipant,
)
from coopnode.protocol.limits import (
    MAX_ROOM_ITEM_FIELDS,
    MAX_ROOM_ITEMS_PER_MEMBER,
    MAX_ROOM_PARTICIPANTS,
    MAX_ROOM_TOTAL_PARTICIPANTS,
)
from coopnode.protocol.messaging.messages import get_party_member_id, make_party_id


class _ReducerStep(Struct, frozen=True):
    """The context for applying one log entry to a goal room: the entry and the room's state so far."""

    room: GoalRoom
    causal_order: CausalOrder
    entry: RoomEntry

    @property
    def author(self) -> bytes:
        return self.entry.author

    @property
    def member_id(self) -> bytes:
        return get_party_member_id(self.entry.author)

    def has_seen(self, earlier: bytes) -> bool:
        return self.causal_order.has_seen(self.entry.entry_id, earlier)

    def require_buyer(self, action: str) -> None:
        if self.author != self.room.buyer:
            raise ProtocolError(RejectionReason.NOT_ENTITLED, f"only the buyer can {action}")


def reduce_room(causal_order: CausalOrder, payloads: Mapping[bytes, bytes]) -> GoalRoom | None:
    """Build a goal room's state from its log entries. Return None if the first entry is missing.

    *payloads* maps entry IDs to their encoded changes, and omits chat that this node may not read. Invalid changes are
    recorded in the history, not raised.
    """
    if not causal_order.order:
        return None
    first = causal_order.order[0]
    room = GoalRoom(first.room_id, first.author, "", first.at_ms)
    decoded = {
        room_entry.entry_id: _decode_changes(room_entry, payloads.get(room_entry.entry_id))
        for room_entry in causal_order.order
    }
    authorizer = EntryAuthorizer(room, causal_order, causal_order.order)
    authorizer.index_events(decoded)
    _apply_entries(room, causal_order, causal_order.order, decoded, authorizer)
    return room


def reduce_incrementally(
    previous: GoalRoom, causal_order: CausalOrder, payloads: Mapping[bytes, bytes], new: Sequence[RoomEntry]
) -> GoalRoom | None:
    """Apply *new* log entries, which come last in the causal order, to a copy of the previous room state.

    The result equals that of `reduce_room`. Return None if a full rebuild is needed. That happens when a new entry
    records a participant's departure or key change, which could invalidate concurrent entries that were already
    applied.
    """
    decoded = {
        room_entry.entry_id: _decode_changes(room_entry, payloads.get(room_entry.entry_id)) for room_entry in new
    }
    new_changes = [change for payload in decoded.values() if type(payload) is list for change in payload]
    room = previous.copy({change["key"] for change in new_changes if type(change.get("key")) is bytes})
    authorizer = EntryAuthorizer(room, causal_order, new)
    if not authorizer.index_events(decoded):
        return None
    _apply_entries(room, causal_order, new, decoded, authorizer)
    return room


def _apply_entries(
    room: GoalRoom,
    causal_order: CausalOrder,
    entries: Sequence[RoomEntry],
    decoded: Mapping[bytes, Any],
    authorizer: EntryAuthorizer,
) -> None:
    """Apply log entries to a goal room's state, in the given order."""
    for room_entry in entries:
        step = _ReducerStep(room, causal_order, room_entry)
        payload = decoded[room_entry.entry_id]
        try:
            authorizer.check_key(room_entry)
            if isinstance(payload, ProtocolError):
                raise payload
            authorizer.check_author(room_entry)
        except ProtocolError as error:
            room.history.append(RoomHistoryRecord(room_entry, None, error.reason, error.detail))
            continue
        if payload is None:
            room.history.append(RoomHistoryRecord(room_entry, None))
            continue
        for change in payload:
            try:
                kind = changes.validate_change(change)
                _CHANGE_HANDLERS[kind](step, change)
                room.history.append(RoomHistoryRecord(room_entry, change))
            except ProtocolError as error:
                room.history.append(RoomHistoryRecord(room_entry, change, error.reason, error.detail))
                continue
            if kind in _ADOPTION_TRIGGERS:
                _adopt_if_signed(room)


def _decode_changes(room_entry: RoomEntry, payload: bytes | None) -> list[dict[str, Any]] | ProtocolError | None:
    """Decode a room log entry's changes. Return the error if they are invalid, or None if there is no payload."""
    if payload is None:
        return None
    try:
        decoded = entry.decode_payload(room_entry, payload)
    except ProtocolError as error:
        return error
    if room_entry.is_chat and not changes.is_chat_only(decoded):
        return ProtocolError(RejectionReason.WRONG_SHAPE, "the entry is marked as chat but contains other changes")
    return decoded


# Change handlers


def _apply_create(step: _ReducerStep, change: RoomChange) -> None:
    room = step.room
    if step.entry.parents or room.participants:
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, "the room has already been created")
    founders = [(step.author, change["name"], changes.RoomRole.SELLER if "buyer" in change else changes.RoomRole.BUYER)]
    if "buyer" in change:
        buyer, name = change["buyer"]
        member_id = get_party_member_id(buyer)
        if buyer == step.author or (member_id != step.member_id and buyer != make_party_id(member_id)):
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "the buyer must be another member or the author's guest")
        room.buyer = buyer
        founders.append((buyer, name, changes.RoomRole.BUYER))
    room.title = change["title"]
    room.rfq_key = change.get("rfq", "")
    for party, name, role in founders:
        room.participants[party] = RoomParticipant(party, name, role, None, step.entry.entry_id, party)


def _apply_invite(step: _ReducerStep, change: RoomChange) -> None:
    room = step.room
    party = change["party"]
    role = changes.RoomRole(change["role"])
    if role is changes.RoomRole.SELLER:
        step.require_buyer("invite sellers")
    if not room.is_signer(step.author):
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only the buyer and the sellers can invite")
    if room.get_active_participant(party) is not None:
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, "the invitee is already in the room")
    if party not in room.participants and len(room.participants) >= MAX_ROOM_TOTAL_PARTICIPANTS:
        raise ProtocolError(
            RejectionReason.LIMIT_EXCEEDED,
            f"this room has reached its lifetime limit of {MAX_ROOM_TOTAL_PARTICIPANTS} participants; open a new one",
        )
    if sum(participant.is_active for participant in room.participants.values()) >= MAX_ROOM_PARTICIPANTS:
        raise ProtocolError(
            RejectionReason.LIMIT_EXCEEDED, f"a room can have at most {MAX_ROOM_PARTICIPANTS} participants"
        )
    # Nobody can pass on more history than they have.
    hides_chat = change["history_access"] == changes.RoomHistoryAccess.NO_CHAT
    chat_start_id = step.entry.entry_id if hides_chat else room.participants[step.author].chat_start_id
    room.participants[party] = RoomParticipant(
        party,
        change["name"],
        role,
        chat_start_id,
        step.entry.entry_id,
        party if role is changes.RoomRole.SELLER else step.author,
    )


def _apply_remove(step: _ReducerStep, change: RoomChange) -> None:
    participant = step.room.participants.get(change["party"])
    if participant is None or participant.side != step.author:
        step.require_buyer("remove someone whom they did not invite")
    _end_participation(step, change["party"], change["reason"])


def _apply_leave(step: _ReducerStep, change: RoomChange) -> None:
    _end_participation(step, step.author, change["reason"])


def _end_participation(step: _ReducerStep, party: bytes, reason: str) -> None:
    participant = step.room.get_active_participant(party)
    if participant is None or party == step.room.buyer:
        raise ProtocolError(
            RejectionReason.INVALID_TRANSITION, "only current participants other than the buyer can leave"
        )
    for other in list(step.room.participants.values()):
        if other.is_active and party in (other.party, other.side):  # A seller's invitees go with them.
            ended = replace(other, leave_entry_id=step.entry.entry_id, leave_reason=reason)
            step.room.participants[other.party] = ended


def _apply_comment(step: _ReducerStep, change: RoomChange) -> None:
    room_entry = step.entry
    step.room.chat.append(RoomChatMessage(change["text"], room_entry.author, room_entry.at_ms, room_entry.entry_id))


def _apply_propose(step: _ReducerStep, change: RoomChange) -> None:
    room_entry = step.entry
    room = step.room
    if room_entry.entry_id in room.proposals:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "an entry can contain only one proposal")
    room.proposals[room_entry.entry_id] = GoalProposal(
        room_entry.entry_id, room_entry.author, room_entry.at_ms, change["terms"], change.get("reason", "")
    )
    if room.outcome is not None and step.has_seen(room.outcome.entry_id):
        room.proposals[room_entry.entry_id].follows = room.outcome.entry_id
    if room_entry.author in room.signers:  # Experts and partners can propose but do not sign.
        _sign_proposal(step, room.proposals[room_entry.entry_id])


def _apply_agree(step: _ReducerStep, change: RoomChange) -> None:
    proposal = step.room.proposals.get(change["proposal"])
    if proposal is None or not step.room.is_next_goal(proposal):
        _check_open(step)
    if proposal is None or not step.has_seen(change["proposal"]):
        raise ProtocolError(RejectionReason.QUOTE_MISMATCH, "there is no such proposal")
    if step.author not in step.room.signers:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only the buyer and the sellers can sign the goal")
    _sign_proposal(step, proposal)


def _sign_proposal(step: _ReducerStep, proposal: GoalProposal) -> None:
    """Record a participant's signature on a proposed goal.

    Their signature on the proposal that they signed before is withdrawn, unless that one was adopted. The buyer's
    signature on a next goal reopens the room.
    """
    room = step.room
    if room.outcome is not None and step.author == room.buyer and room.is_next_goal(proposal):
        room.proposals = {key: other for key, other in room.proposals.items() if room.is_next_goal(other)}
        room.earlier_outcomes += (room.outcome,)
        room.outcome = room.adopted_proposal = None
    previous = step.room.proposals.get(step.room.last_signed.get(step.author, b""))
    if previous is not None and not previous.is_adopted:
        previous.agreed.pop(step.author, None)
    proposal.declined.pop(step.author, None)
    proposal.agreed.setdefault(step.author, step.entry.at_ms)
    step.room.last_signed[step.author] = proposal.proposal_id


def _apply_decline(step: _ReducerStep, change: RoomChange) -> None:
    proposal = step.room.proposals.get(change["proposal"])
    if proposal is None or not step.has_seen(change["proposal"]):
        raise ProtocolError(RejectionReason.QUOTE_MISMATCH, "there is no such proposal")
    if proposal.is_adopted:
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, "the proposal has already been adopted; make a new one")
    proposal.agreed.pop(step.author, None)
    proposal.declined[step.author] = change["reason"]


def _adopt_if_signed(room: GoalRoom) -> None:
    """Adopt the proposed goal that the buyer signed last, if all active sellers have signed it too."""
    proposal = room.proposals.get(room.last_signed.get(room.buyer, b""))
    if proposal is not None and not proposal.is_adopted and all(party in proposal.agreed for party in room.signers):
        proposal.is_adopted = True
        room.adopted_proposal = proposal


def _apply_close(step: _ReducerStep, change: RoomChange) -> None:
    step.require_buyer("close the goal")
    _check_open(step)
    room = step.room
    room_entry = step.entry
    terms = None if room.adopted_proposal is None else room.adopted_proposal.terms
    room.outcome = GoalOutcome(
        changes.GoalResult(change["result"]), change["reason"], room_entry.at_ms, room_entry.entry_id, terms
    )


def _apply_handover(step: _ReducerStep, change: RoomChange) -> None:
    _check_open(step)
    room = step.room
    side = step.room.participants[step.author].side
    recipient = room.get_active_participant(change["party"])
    proposal = room.proposals.get(change["proposal"])
    if side == room.buyer:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only a seller's side can hand over")
    if recipient is None or recipient.side != side or recipient.party == step.author:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "the recipient must be someone else on the same side")
    if proposal is None or not proposal.is_adopted or not step.has_seen(proposal.proposal_id):
        raise ProtocolError(RejectionReason.QUOTE_MISMATCH, "a hand-over needs an agreed goal")
    if step.entry.entry_id in room.handovers:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, "an entry can contain only one hand-over")
    promises = [(text, due_ms) for text, due_ms in change["promises"]]
    room.handovers[step.entry.entry_id] = RoomHandover(
        step.author,
        recipient.party,
        step.entry.at_ms,
        proposal.terms,
        promises,
        change["text"],
        goal_number=room.goal_number,
    )


def _apply_acknowledge(step: _ReducerStep, change: RoomChange) -> None:
    handover = step.room.handovers.get(change["handover"])
    if handover is None or not step.has_seen(change["handover"]):
        raise ProtocolError(RejectionReason.QUOTE_MISMATCH, "there is no such hand-over")
    if handover.recipient != step.author:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only its recipient can acknowledge a hand-over")
    if handover.acknowledged_ms is not None:
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, "the hand-over has already been acknowledged")
    step.room.handovers[change["handover"]] = replace(handover, acknowledged_ms=step.entry.at_ms)


def _apply_testimonial(step: _ReducerStep, change: RoomChange) -> None:
    step.require_buyer("write testimonials")
    if change["party"] not in step.room.participants:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "this person was never in the room")
    step.room.testimonials.setdefault(change["party"], []).append(change["testimonial"])


def _apply_new_key(_: _ReducerStep, __: RoomChange) -> None:
    """Do nothing for a participant's key change, which `EntryAuthorizer` has already recorded."""


def _check_open(step: _ReducerStep) -> None:
    """Reject changes to a room made after its goal was closed. Changes concurrent with the closing are accepted."""
    outcome = step.room.outcome
    if outcome is not None and step.has_seen(outcome.entry_id):
        raise ProtocolError(RejectionReason.INVALID_TRANSITION, "the buyer has closed this goal")


# Items


def _apply_upsert(step: _ReducerStep, change: RoomChange) -> None:
    _check_open(step)
    room = step.room
    key = change["key"]
    item = room.items.get(key)
    schema = changes.ITEM_SCHEMAS[change["kind"]]
    fields = change["set"]
    if item is None:
        if missing := schema.required.keys() - fields.keys():
            raise ProtocolError(RejectionReason.WRONG_SHAPE, f"a new item must have a '{min(missing)}'")
        if room.item_counts.get(step.member_id, 0) >= MAX_ROOM_ITEMS_PER_MEMBER:
            raise ProtocolError(
                RejectionReason.LIMIT_EXCEEDED, f"a member can add at most {MAX_ROOM_ITEMS_PER_MEMBER} items to a room"
            )
        item = RoomItem(change["kind"], key, step.author, step.entry.at_ms, goal_number=step.room.goal_number)
    if item.kind != change["kind"]:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"this item's kind is '{item.kind}'")
    _check_permissions(step, item, fields)
    if len(item.fields.keys() | fields.keys()) > MAX_ROOM_ITEM_FIELDS:
        raise ProtocolError(RejectionReason.LIMIT_EXCEEDED, f"an item can have at most {MAX_ROOM_ITEM_FIELDS} fields")
    if key not in room.items:
        room.item_counts[step.member_id] = room.item_counts.get(step.member_id, 0) + 1
    else:
        item.edited_fields = item.edited_fields.union(fields)
    room.items[key] = item  # No rejections after this point: a change is atomic.
    item.fields.update(fields)
    item.written_by.update(dict.fromkeys(fields, step.entry.entry_id))
    if item.kind == changes.COMMITMENT:
        item.is_answered = _is_answered(step, item)


def _is_answered(step: _ReducerStep, commitment: RoomItem) -> bool:
    """Return whether the assignee of a commitment has responded since its text, assignee or due date changed."""
    written_by = commitment.written_by
    return "response" in written_by and all(
        step.causal_order.has_seen(written_by["response"], written_by[name])
        for name in ("text", "assignee", "due_ms")
        if name in written_by
    )


def _check_permissions(step: _ReducerStep, item: RoomItem, fields: Mapping[str, Any]) -> None:
    """Reject writes to a room item's fields that only the buyer, its author or its assignee may change."""
    if item.kind == changes.SCENARIO and "chosen" in fields:
        step.require_buyer("choose a scenario")
    is_deletion_by_buyer = step.author == step.room.buyer and fields == {changes.DELETED_FIELD: True}
    if changes.ITEM_SCHEMAS[item.kind].is_author_only and step.author != item.author and not is_deletion_by_buyer:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only its author can change this item")
    if item.kind == changes.COMMITMENT and "response" in fields and item.get("assignee") != step.author:
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only the assignee can accept or decline a commitment")


_CHANGE_HANDLERS: dict[changes.ChangeKind, Callable[[_ReducerStep, RoomChange], None]] = {
    changes.ChangeKind.CREATE: _apply_create,
    changes.ChangeKind.INVITE: _apply_invite,
    changes.ChangeKind.REMOVE: _apply_remove,
    changes.ChangeKind.LEAVE: _apply_leave,
    changes.ChangeKind.COMMENT: _apply_comment,
    changes.ChangeKind.UPSERT: _apply_upsert,
    changes.ChangeKind.PROPOSE: _apply_propose,
    changes.ChangeKind.AGREE: _apply_agree,
    changes.ChangeKind.DECLINE: _apply_decline,
    changes.ChangeKind.CLOSE: _apply_close,
    changes.ChangeKind.HANDOVER: _apply_handover,
    changes.ChangeKind.ACKNOWLEDGE: _apply_acknowledge,
    changes.ChangeKind.TESTIMONIAL: _apply_testimonial,
    changes.ChangeKind.NEW_KEY: _apply_new_key,
}
_ADOPTION_TRIGGERS = frozenset(
    {changes.ChangeKind.PROPOSE, changes.ChangeKind.AGREE, changes.ChangeKind.REMOVE, changes.ChangeKind.LEAVE}
)
"""Kinds of change after which a proposed goal may have all the signatures that it needs."""
