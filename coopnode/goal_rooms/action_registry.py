"""The table of goal room actions that web forms, the CLI and the API can request by name."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from coopnode.common.errors import NotFoundError, truncate_input
from coopnode.goal_rooms import actions, orders, parsing
from coopnode.goal_rooms.actions import ChangeDict, RoomActor
from coopnode.goal_rooms.parsing import ActionInput


class RoomAction(NamedTuple):
    """A goal room action's handler and the input fields that it accepts."""

    handler: Callable[[RoomActor, ActionInput], list[ChangeDict]]
    fields: tuple[str, ...]


ROOM_ACTIONS: Mapping[str, RoomAction] = {
    "comment": RoomAction(actions.post_message, ("text", "item")),
    "remove_participant": RoomAction(actions.remove_participant, ("participant", "reason")),
    "leave": RoomAction(actions.leave_room, ("reason",)),
    "propose": RoomAction(actions.propose_goal, ("goal", "problem", "constraints", "budget", "metrics", "reason")),
    "agree": RoomAction(actions.sign_proposal, ("proposal",)),
    "decline": RoomAction(actions.decline_proposal, ("reason", "proposal")),
    "save_scenario": RoomAction(actions.save_scenario, ("name", "text", "table", "rows", "key")),
    "choose_scenario": RoomAction(actions.choose_scenario, ("key", "reason")),
    "save_task": RoomAction(
        actions.save_task,
        ("title", "text", "assignee", "due", "status", "milestone", "supplies", "depends_on", "evidence", "key"),
    ),
    "save_commitment": RoomAction(actions.save_commitment, ("text", "assignee", "due", "key")),
    "answer_commitment": RoomAction(actions.answer_commitment, ("key", "response", "reason")),
    "add_reading": RoomAction(actions.add_reading, ("metric", "value", "date", "text")),
    "save_issue": RoomAction(actions.save_issue, ("text", "assignee", "due", "resolution", "status", "key")),
    "log_hours": RoomAction(actions.log_hours, ("hours", "assignee", "date", "text")),
    "add_offer": RoomAction(actions.add_offer, ("text", "price", "expires", "skus")),
    "resolve_conflict": RoomAction(actions.resolve_conflict, ("key", "field", "author")),
    "remove_item": RoomAction(actions.remove_item, ("key",)),
    "close": RoomAction(actions.close_goal, ("result", "reason")),
    "next_goal": RoomAction(actions.start_next_goal, ("title",)),
    "save_renewal": RoomAction(actions.save_renewal, ("title", "expires", "notice_days", "assignee", "text", "key")),
    "decide_renewal": RoomAction(actions.decide_renewal, ("key", "decision", "expires", "reason")),
    "link_order": RoomAction(orders.link_orders, ("order", "task")),
}


def run_action(actor: RoomActor, name: str, form: object) -> list[ChangeDict]:
    """Run the named action on raw form input and return its room changes. Raises InvalidInputError or NotFoundError."""
    action = ROOM_ACTIONS.get(name)
    if action is None:
        raise NotFoundError(
            "Unknown room action '{name}'. Available actions: {actions}.",
            name=truncate_input(name),
            actions=", ".join(ROOM_ACTIONS),
        )
    return action.handler(actor, parsing.normalize_input(name, action.fields, form))
