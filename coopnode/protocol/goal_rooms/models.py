"""State of a goal room: participants, goal, items (such as tasks), chat and outcome.

`reducer` builds this state from the room's log entries. A party is a participant's ID. See
protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from msgspec import Struct

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.goal_rooms.changes import DELETED_FIELD, ROW_PREFIX, GoalResult, RoomRole
from coopnode.protocol.goal_rooms.entry import RoomEntry
from coopnode.protocol.messaging.messages import get_party_seat

RoomChange = Mapping[str, Any]
FIRST_STAFF_SEAT = 128
"""Seats from here on are a member's staff. Those between the member's own (0) and this one are guests."""


def is_visitor_party(party: bytes) -> bool:
    """Return whether a participant is neither a member nor one of its staff."""
    return 0 < get_party_seat(party) < FIRST_STAFF_SEAT


@dataclass(frozen=True, slots=True)
class RoomParticipant:
    """A current or former participant of a room."""

    party: bytes
    name: str
    role: RoomRole
    chat_start_id: bytes | None
    """ID of the invitation that a chat entry's author must have seen for them to read it. None if they read all."""
    join_entry_id: bytes
    """ID of the entry that added the participant."""
    side: bytes
    """The buyer or seller who invited them; for the buyer and the sellers, themselves."""
    leave_entry_id: bytes | None = None
    """ID of the entry with which they left or were removed."""
    leave_reason: str = ""

    @property
    def is_active(self) -> bool:
        """Whether they are currently in the room."""
        return self.leave_entry_id is None


@dataclass(slots=True)
class RoomItem:
    """An item in a room, such as a task, commitment or scenario. The last write to a field wins."""

    kind: str
    key: bytes
    author: bytes
    """The participant who created the item."""
    at_ms: int
    fields: dict[str, Any] = field(default_factory=dict)
    written_by: dict[str, bytes] = field(default_factory=dict)
    """For each field, the ID of the entry that wrote its value."""
    is_answered: bool = False
    """For a commitment, whether the assignee has answered its current version."""
    goal_number: int = 0
    """The room's `goal_number` when the item was created."""
    edited_fields: frozenset[str] = frozenset()
    """The fields that were written after the item was created."""

    def get(self, name: str, default: Any = None) -> Any:
        """Return the current value of a field."""
        return self.fields.get(name, default)

    @property
    def rows(self) -> dict[str, str]:
        """The item's table, as row name to text. Oldest first; empty rows are omitted."""
        return {
            name.removeprefix(ROW_PREFIX): value
            for name, value in self.fields.items()
            if name.startswith(ROW_PREFIX) and value
        }

    @property
    def is_visible(self) -> bool:
        """Whether the item has not been deleted."""
        return not self.get(DELETED_FIELD, False)

    def copy(self) -> RoomItem:
        """Return an independent copy."""
        return replace(self, fields=dict(self.fields), written_by=dict(self.written_by))


@dataclass(frozen=True, slots=True)
class RoomHandover:
    """A hand-over within a seller's side, with the goal and the promises as they stood then."""

    author: bytes
    recipient: bytes
    at_ms: int
    terms: Mapping[str, Any]
    promises: Sequence[tuple[str, int | None]]
    """Text and due date."""
    text: str
    acknowledged_ms: int | None = None
    goal_number: int = 0


@dataclass(slots=True)
class GoalProposal:
    """A proposed or adopted goal with its metrics."""

    proposal_id: bytes
    """ID of the entry that contains the proposal."""
    author: bytes
    at_ms: int
    terms: Mapping[str, Any]
    reason: str
    agreed: dict[bytes, int] = field(default_factory=dict)
    """When each participant signed, by participant ID."""
    declined: dict[bytes, str] = field(default_factory=dict)
    """Why each participant declined, by participant ID."""
    is_adopted: bool = False
    """Whether all required signers have signed it at some point."""
    follows: bytes | None = None
    """For a next goal, the ID of the entry that closed the previous one."""

    def copy(self) -> GoalProposal:
        """Return an independent copy."""
        return replace(self, agreed=dict(self.agreed), declined=dict(self.declined))


class GoalOutcome(Struct, frozen=True):
    """The outcome that the buyer recorded when closing a goal."""

    result: GoalResult
    reason: str
    at_ms: int
    entry_id: bytes
    terms: Mapping[str, Any] | None


class RoomChatMessage(Struct, frozen=True):
    """A chat message in a room."""

    text: str
    author: bytes
    at_ms: int
    entry_id: bytes


class RoomHistoryRecord(Struct, frozen=True):
    """One change in the room's history. If *reason* is set, the change was rejected."""

    entry: RoomEntry
    change: RoomChange | None
    """None if the payload is withheld or the whole entry was rejected."""
    reason: RejectionReason | None = None
    detail: str = ""


@dataclass(slots=True)
class GoalRoom:
    """The state of a goal room after applying its log entries."""

    room_id: bytes
    buyer: bytes
    title: str
    created_at_ms: int
    rfq_key: str = ""
    """Key of the buyer's request for quotation that the room is about."""
    participants: dict[bytes, RoomParticipant] = field(default_factory=dict)
    items: dict[bytes, RoomItem] = field(default_factory=dict)
    proposals: dict[bytes, GoalProposal] = field(default_factory=dict)
    adopted_proposal: GoalProposal | None = None
    """The latest proposal signed by all required signers."""
    last_signed: dict[bytes, bytes] = field(default_factory=dict)
    """The proposal that each participant signed last. A participant can back only one pending proposal at a time."""
    chat: list[RoomChatMessage] = field(default_factory=list)
    outcome: GoalOutcome | None = None
    earlier_outcomes: tuple[GoalOutcome, ...] = ()
    handovers: dict[bytes, RoomHandover] = field(default_factory=dict)
    """By the ID of the entry that contains each."""
    testimonials: dict[bytes, list[bytes]] = field(default_factory=dict)
    """Testimonials from the buyer, by the participant they are about."""
    history: list[RoomHistoryRecord] = field(default_factory=list)
    item_counts: dict[bytes, int] = field(default_factory=dict)
    """Number of tasks and other items that each member has added."""
    departures: dict[tuple[bytes, bytes], int] = field(default_factory=dict)
    """By participant and author, a bitmask of the entries that end the participation, even if they had no effect."""
    key_uses: dict[bytes, dict[int, int]] = field(default_factory=dict)
    """By member and key number, a bitmask of the entries signed with that key. The first key is omitted."""
    key_rotations: dict[bytes, dict[int, int]] = field(default_factory=dict)
    """By member and key number, a bitmask of the entries that announce that key."""

    def get_active_participant(self, party: bytes) -> RoomParticipant | None:
        """Return the participant if they are currently in the room, else None."""
        participant = self.participants.get(party)
        return participant if participant is not None and participant.is_active else None

    def list_staff(self, lead: bytes) -> list[RoomParticipant]:
        """Return the current participants whom a member has brought in as its own staff."""
        return [
            other
            for party, other in self.participants.items()
            if get_party_seat(party) >= FIRST_STAFF_SEAT
            and other.is_active
            and other.side == lead == party[:-1] + b"\0"
        ]

    def iter_items(self, kind: str) -> Iterator[RoomItem]:
        """Yield the room's items of one kind, such as tasks, in creation order. Deleted ones are skipped."""
        return (item for item in self.items.values() if item.kind == kind and item.is_visible)

    @property
    def goal_number(self) -> int:
        """How many goals came before the current one."""
        return len(self.earlier_outcomes)

    def iter_goal_items(self, kind: str) -> Iterator[RoomItem]:
        """Like `iter_items`, for those that belong to the current goal."""
        return (item for item in self.iter_items(kind) if item.goal_number == self.goal_number)

    def get_goal_handovers(self) -> dict[bytes, RoomHandover]:
        """Return those of `handovers` that belong to the current goal."""
        return {key: handover for key, handover in self.handovers.items() if handover.goal_number == self.goal_number}

    @property
    def signers(self) -> Sequence[bytes]:
        """The participants who must sign a goal: the buyer and all active sellers."""
        return [party for party in self.participants if self.is_signer(party)]

    def is_next_goal(self, proposal: GoalProposal) -> bool:
        """Return whether the room is closed and the proposal was made since."""
        return self.outcome is not None and proposal.follows == self.outcome.entry_id

    def is_signer(self, party: bytes) -> bool:
        """Return whether a participant must sign the goal."""
        participant = self.get_active_participant(party)
        return participant is not None and participant.role in (RoomRole.BUYER, RoomRole.SELLER)

    def copy(self, keys: Collection[bytes]) -> GoalRoom:
        """Return a copy to apply more entries to. Only the room items in *keys* are copied; the rest are shared."""
        proposals = {proposal_id: proposal.copy() for proposal_id, proposal in self.proposals.items()}
        return replace(
            self,
            participants=dict(self.participants),
            items={key: item.copy() if key in keys else item for key, item in self.items.items()},
            proposals=proposals,
            adopted_proposal=None if self.adopted_proposal is None else proposals[self.adopted_proposal.proposal_id],
            last_signed=dict(self.last_signed),
            chat=[*self.chat],
            handovers=dict(self.handovers),
            testimonials={party: [*testimonials] for party, testimonials in self.testimonials.items()},
            history=[*self.history],
            item_counts=dict(self.item_counts),
            departures=dict(self.departures),
            key_uses={member_id: dict(masks) for member_id, masks in self.key_uses.items()},
            key_rotations={member_id: dict(masks) for member_id, masks in self.key_rotations.items()},
        )
