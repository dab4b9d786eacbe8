"""The table of goal room actions that web forms, the CLI and the API can request by name."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.modules.goal_rooms import actions, offers, parsing
from coopnode.modules.goal_rooms.actions import ChangeDict, RoomActor
from coopnode.modules.goal_rooms.parsing import ActionInput
from coopnode.protocol.goal_rooms.changes import OFFER


class RoomAction(NamedTuple):
    """A goal room action's handler and the input fields that it accepts."""

    handler: Callable[[RoomActor, ActionInput], list[ChangeDict]]
    fields: tuple[str, ...]


def _remove_item(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    item = parsing.resolve_item(actor.room, parsing.get_text(form, "key"))
    if item.kind == OFFER and offers.is_taken(item):
        raise InvalidInputError("This offer has already been ordered. Change or cancel the order instead.")
    return [actions.edit_item(item, deleted=True)]


ROOM_ACTIONS: Mapping[str, RoomAction] = {
    "comment": RoomAction(actions.post_message, ("text",)),
    "remove_participant": RoomAction(actions.remove_participant, ("participant", "reason")),
    "leave": RoomAction(actions.leave_room, ("reason",)),
    "propose": RoomAction(actions.propose_goal, ("goal", "problem", "constraints", "budget", "metrics", "reason")),
    "agree": RoomAction(actions.sign_proposal, ("proposal",)),
    "decline": RoomAction(actions.decline_proposal, ("reason", "proposal")),
    "save_scenario": RoomAction(actions.save_scenario, ("name", "text", "table", "rows", "key")),
    "choose_scenario": RoomAction(actions.choose_scenario, ("key", "reason")),
    "save_task": RoomAction(actions.save_task, ("title", "text", "assignee", "due", "status", "key")),
    "save_commitment": RoomAction(actions.save_commitment, ("text", "assignee", "due", "key")),
    "answer_commitment": RoomAction(actions.answer_commitment, ("key", "response", "reason")),
    "add_offer": RoomAction(offers.add_offer, ("text", "lines", "shipping", "expires", "payment", "payment_days")),
    "accept_offer": RoomAction(offers.accept_offer, ("key", "total", "terms", "name", "email", *offers.ADDRESS_FIELDS)),
    "hand_over": RoomAction(actions.hand_over, ("participant", "text")),
    "acknowledge": RoomAction(actions.acknowledge_handover, ()),
    "add_reading": RoomAction(actions.add_reading, ("metric", "value", "date", "text")),
    "remove_item": RoomAction(_remove_item, ("key",)),
    "close": RoomAction(actions.close_goal, ("result", "reason")),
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
