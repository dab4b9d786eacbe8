"""What is still open in a goal room: proposals to answer, hand-overs to acknowledge and work to finish."""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum

from coopnode.modules.goal_rooms.steps import list_stored_steps
from coopnode.protocol.goal_rooms.changes import COMMITMENT, TASK
from coopnode.protocol.goal_rooms.models import GoalProposal, GoalRoom, RoomItem


class PendingRoomAction(StrEnum):
    """An action that a room needs from a participant."""

    SIGN = "sign"
    COMMITMENT = "commitment"
    HANDOVER = "handover"


def get_pending_actions(room: GoalRoom, party: bytes) -> list[PendingRoomAction]:
    """Return what a room needs from a participant or their staff. A closed one can only need a signature."""
    parties = [party, *(other.party for other in room.list_staff(party))]
    is_needed = {
        PendingRoomAction.SIGN: room.is_signer(party)
        and any(is_unanswered_by(proposal, party) for proposal in get_pending_proposals(room)),
        PendingRoomAction.COMMITMENT: any(
            item.get("assignee") in parties and not item.is_answered for item in room.iter_goal_items(COMMITMENT)
        ),
        PendingRoomAction.HANDOVER: any(get_pending_handovers(room, other) for other in parties),
    }
    return [action for action in PendingRoomAction if is_needed[action] and (room.outcome is None or action == "sign")]


def get_pending_handovers(room: GoalRoom, party: bytes) -> list[bytes]:
    """Return the IDs of the hand-overs that await a participant. A side's later hand-over replaces its earlier ones."""
    latest = {
        room.participants[handover.author].side: entry_id for entry_id, handover in room.get_goal_handovers().items()
    }
    return [
        entry_id
        for entry_id in latest.values()
        if room.handovers[entry_id].recipient == party and room.handovers[entry_id].acknowledged_ms is None
    ]


def is_finished(item: RoomItem) -> bool:
    """Return whether a task is done or canceled, or a commitment was declined."""
    return item.get("status") in ("done", "canceled") or (item.is_answered and item.get("response") == "declined")


def get_pending_proposals(room: GoalRoom) -> list[GoalProposal]:
    """Return the goal proposals that are newer than the adopted one and could still be adopted."""
    proposals = list(room.proposals.values())
    if room.outcome is not None:
        proposals = list(filter(room.is_next_goal, proposals))
    elif room.adopted_proposal is not None:
        proposals = proposals[list(room.proposals).index(room.adopted_proposal.proposal_id) :]
    return [proposal for proposal in proposals if not proposal.is_adopted and not is_declined(room, proposal)]


def is_declined(room: GoalRoom, proposal: GoalProposal) -> bool:
    """Return whether a proposed goal was declined by a participant whose signature it needs."""
    return any(map(room.is_signer, proposal.declined))


def is_unanswered_by(proposal: GoalProposal, party: bytes) -> bool:
    """Return whether a participant has neither signed nor declined a proposed goal."""
    return party not in proposal.agreed and party not in proposal.declined


def iter_due_times(room: GoalRoom, party: bytes) -> Iterator[int]:
    """Yield the due times of a participant's unfinished tasks and commitments."""
    return (
        item.get("due_ms") for item in iter_unfinished(room) if item.get("assignee") == party and item.get("due_ms")
    )


def iter_unfinished(room: GoalRoom) -> Iterator[RoomItem]:
    """Yield a room's unfinished tasks and commitments."""
    return (item for item in (*list_tasks(room), *room.iter_goal_items(COMMITMENT)) if not is_finished(item))


def list_tasks(room: GoalRoom) -> list[RoomItem]:
    """Return the current goal's tasks, apart from the steps that follow from the room's state."""
    stored_steps = list_stored_steps(room)
    return [item for item in room.iter_goal_items(TASK) if item.key not in stored_steps]
