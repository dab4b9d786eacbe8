"""Generate the history of a room, and reduce it step by step."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hypothesis import strategies as st

from coopnode.protocol.goal_rooms import causal_order
from coopnode.protocol.goal_rooms import reducer as room_reducer
from coopnode.protocol.goal_rooms.causal_order import CausalOrder
from coopnode.protocol.goal_rooms.changes import COMMITMENT, TASK
from coopnode.protocol.goal_rooms.models import GoalRoom
from tests.protocol.room_harness import BUYER, EXPERT, OTHER, SELLER, RoomReplica, item_key, make_room

PARTICIPANTS = (BUYER, SELLER, EXPERT, OTHER)
HALF_TERMS: dict[str, Any] = {"goal": "Half the bill", "metrics": []}
THIRD_TERMS: dict[str, Any] = {"goal": "A third of it", "metrics": []}


def make_full_room() -> RoomReplica:
    """Return a room with a buyer, a seller and an expert."""
    return make_room((SELLER, "seller"), (EXPERT, "expert"))


def get_proposal_ids(replica: RoomReplica) -> list[bytes]:
    return sorted(replica.room.proposals) or [bytes(32)]


CHANGE_FACTORIES: tuple[Callable[[RoomReplica, int, int], dict[str, Any]], ...] = (
    lambda replica, a, b: {"type": "upsert", "kind": TASK, "key": item_key(a), "set": {"title": f"Task {b}"}},
    lambda replica, a, b: {
        "type": "upsert",
        "kind": COMMITMENT,
        "key": item_key(a + 4),
        "set": {"text": f"Pump {b}", "assignee": PARTICIPANTS[b]},
    },
    lambda replica, a, b: {
        "type": "upsert",
        "kind": COMMITMENT,
        "key": item_key(a + 4),
        "set": {"response": ("accepted", "declined")[b % 2]},
    },
    lambda replica, a, b: {
        "type": "invite",
        "party": PARTICIPANTS[a],
        "name": "Someone",
        "role": ("seller", "colleague")[b % 2],
        "history_access": "all",
    },
    lambda replica, a, b: {"type": "remove", "party": PARTICIPANTS[a], "reason": ""},
    lambda replica, a, b: {"type": "leave", "reason": ""},
    lambda replica, a, b: {"type": "propose", "terms": (HALF_TERMS, THIRD_TERMS)[b % 2]},
    lambda replica, a, b: {"type": "agree", "proposal": get_proposal_ids(replica)[a % len(get_proposal_ids(replica))]},
    lambda replica, a, b: {
        "type": "decline",
        "proposal": get_proposal_ids(replica)[a % len(get_proposal_ids(replica))],
        "reason": "No",
    },
    lambda replica, a, b: {"type": "close", "result": "reached", "reason": "Done"},
    lambda replica, a, b: {"type": "comment", "text": "Hello"},
)
SMALL_INTS = st.integers(0, 3)
STEPS = st.lists(
    st.tuples(SMALL_INTS, st.integers(0, len(CHANGE_FACTORIES) - 1), SMALL_INTS, SMALL_INTS, st.booleans()), max_size=16
)


def reduce_incrementally(before: RoomReplica, after: RoomReplica) -> tuple[CausalOrder, GoalRoom] | None:
    """Apply the new entries incrementally and check the result against a full reduce. Return None if not possible."""
    previous_order = before.causal_order
    new = [entry for entry_id, entry in after.entries.items() if entry_id not in before.entries]
    causal = causal_order.extend_causal_order(previous_order, new)
    if causal is None:
        return None
    assert causal == after.causal_order
    previous_room = before.room
    room = room_reducer.reduce_incrementally(
        previous_room, causal, after.payloads, causal.order[len(previous_order.order) :]
    )
    assert previous_room == before.room, "the previous room may still be in use"
    if room is None:
        return None
    assert room == after.room
    return causal, room
