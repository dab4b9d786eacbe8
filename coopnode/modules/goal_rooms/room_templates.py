"""Templates for new goal rooms. A template adds the tasks that `steps` cannot derive from the room's state."""

from __future__ import annotations

import hashlib
from typing import NamedTuple

from coopnode.common.i18n import Message
from coopnode.protocol.goal_rooms.changes import ITEM_KEY_BYTES
from coopnode.protocol.goal_rooms.models import GoalRoom


class TemplateTask(NamedTuple):
    """A task that a template adds to the plan, due some days after the room is opened."""

    title: Message
    is_for_buyer: bool
    days: int


ONBOARDING = "onboarding"
TEMPLATES: dict[str, tuple[TemplateTask, ...]] = {
    "sales": (),
    "purchase": (),
    ONBOARDING: (
        TemplateTask(Message("Hold the kickoff meeting"), False, 7),
        TemplateTask(Message("Measure the starting values"), True, 14),
        TemplateTask(Message("Set up and train the team"), False, 30),
    ),
}


def derive_kickoff_key(room: GoalRoom) -> bytes:
    """Return the key of the onboarding template's first task, by which every participant's node recognizes it."""
    return hashlib.sha256(b"kickoff" + room.room_id).digest()[:ITEM_KEY_BYTES]


def is_onboarding(room: GoalRoom) -> bool:
    """Return whether the current goal began after the sale, and so needs no offer."""
    return not room.earlier_outcomes and derive_kickoff_key(room) in room.items
