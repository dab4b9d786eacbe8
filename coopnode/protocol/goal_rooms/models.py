"""State of a goal room: participants, goal, items (such as tasks), chat and outcome.

`reducer` builds this state from the room's log entries. Fields keep every write, including overwritten and concurrent
ones. A party is a participant's ID. See protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.goal_rooms.changes import DELETED_FIELD, ROW_PREFIX, GoalResult, RoomHistoryAccess, RoomRole
from coopnode.protocol.goal_rooms.entry import RoomEntry

RoomChange = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class RoomParticipant:
    """A current or former participant of a room."""

    party: bytes
    name: str
    role: RoomRole
    history_access: RoomHistoryAccess
    join_entry_id: bytes
    """ID of the entry that added the participant."""
    leave_entry_id: bytes | None = None
    """ID of the entry with which they left or were removed."""
    leave_reason: str = ""

    @property
    def is_active(self) -> bool:
        """Whether they are currently in the room."""
        return self.leave_entry_id is None


@dataclass(frozen=True, slots=True)
class FieldWrite:
    """One write to a field of a room item, such as a task's title."""

    value: Any
    author: bytes
    at_ms: int
    entry_id: bytes


@dataclass(slots=True)
class FieldRegister:
    """A field of a room item, such as a task's title, as a last-writer-wins register."""

    writes: list[FieldWrite]
    """All writes, in the room's total order."""
    conflicts: tuple[FieldWrite, ...] = ()
    """Concurrent writes that the last writer had not seen."""

    @property
    def current(self) -> FieldWrite:
        """The field's current value: the write that wins over all earlier and concurrent ones."""
        return self.writes[-1]


@dataclass(slots=True)
class RoomItem:
    """An item in a room, such as a task, commitment or scenario."""

    kind: str
    key: bytes
    author: bytes
    """The participant who created the item."""
    at_ms: int
    fields: dict[str, FieldRegister] = field(default_factory=dict)
    lists: dict[str, dict[Any, int]] = field(default_factory=dict)
    """List fields by name, as observed-remove sets: each value maps to a bitmask of the log entries that added it.

    Additions that were since removed are cleared from the bitmask.
    """
    is_answered: bool = False
    """For a commitment, whether the assignee has answered its current version."""

    def get(self, name: str, default: Any = None) -> Any:
        """Return the current value of a field."""
        register = self.fields.get(name)
        return default if register is None else register.current.value

    def get_list(self, name: str) -> tuple[Any, ...]:
        """Return the values of the item's list field *name*, such as a task's dependencies, in insertion order."""
        return tuple(self.lists.get(name, ()))

    @property
    def rows(self) -> dict[str, str]:
        """The item's table of user-defined details, as row name to text. Oldest first; empty rows are omitted."""
        values = {
            name.removeprefix(ROW_PREFIX): register.current.value
            for name, register in self.fields.items()
            if name.startswith(ROW_PREFIX)
        }
        return {name: value for name, value in values.items() if value}

    @property
    def is_visible(self) -> bool:
        """Whether the item has not been deleted."""
        return not self.get(DELETED_FIELD, False)

    def copy(self) -> RoomItem:
        """Return an independent copy."""
        fields = {name: FieldRegister([*register.writes], register.conflicts) for name, register in self.fields.items()}
        return replace(self, fields=fields, lists={name: dict(values) for name, values in self.lists.items()})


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

    def copy(self) -> GoalProposal:
        """Return an independent copy."""
        return replace(self, agreed=dict(self.agreed), declined=dict(self.declined))


@dataclass(frozen=True, slots=True)
class GoalOutcome:
    """The outcome that the buyer recorded when closing a goal."""

    result: GoalResult
    reason: str
    at_ms: int
    entry_id: bytes
    title: str
    terms: Mapping[str, Any] | None


@dataclass(frozen=True, slots=True)
class RoomChatMessage:
    """A chat message in a room."""

    text: str
    author: bytes
    at_ms: int
    entry_id: bytes
    item_key: bytes | None
    """Key of the task or other room item that the message refers to."""


@dataclass(frozen=True, slots=True)
class RoomHistoryRecord:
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
    past_outcomes: list[GoalOutcome] = field(default_factory=list)
    """Outcomes of earlier goals in this room."""
    testimonials: dict[bytes, list[bytes]] = field(default_factory=dict)
    """Testimonials from the buyer, by the participant they are about."""
    history: list[RoomHistoryRecord] = field(default_factory=list)
    item_counts: dict[bytes, int] = field(default_factory=dict)
    """Number of tasks and other items that each member has added."""
    dependency_counts: dict[bytes, int] = field(default_factory=dict)
    """Number of task dependencies ever added, by member."""
    departures: dict[bytes, int] = field(default_factory=dict)
    """By participant, a bitmask of the log entries in which they left or were removed, even if those had no effect."""
    key_uses: dict[bytes, dict[int, int]] = field(default_factory=dict)
    """By member and key number, a bitmask of the entries signed with that key. The first key is omitted."""
    key_rotations: dict[bytes, dict[int, int]] = field(default_factory=dict)
    """By member and key number, a bitmask of the entries that announce that key."""

    def get_active_participant(self, party: bytes) -> RoomParticipant | None:
        """Return the participant if they are currently in the room, else None."""
        participant = self.participants.get(party)
        return participant if participant is not None and participant.is_active else None

    def iter_items(self, kind: str) -> Iterator[RoomItem]:
        """Yield the room's items of one kind, such as tasks, in creation order. Deleted ones are skipped."""
        return (item for item in self.items.values() if item.kind == kind and item.is_visible)

    @property
    def signers(self) -> Sequence[bytes]:
        """The participants who must sign a goal: the buyer and all active sellers."""
        return [party for party in self.participants if self.is_signer(party)]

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
            past_outcomes=[*self.past_outcomes],
            testimonials={party: [*testimonials] for party, testimonials in self.testimonials.items()},
            history=[*self.history],
            item_counts=dict(self.item_counts),
            dependency_counts=dict(self.dependency_counts),
            departures=dict(self.departures),
            key_uses={member_id: dict(masks) for member_id, masks in self.key_uses.items()},
            key_rotations={member_id: dict(masks) for member_id, masks in self.key_rotations.items()},
        )
