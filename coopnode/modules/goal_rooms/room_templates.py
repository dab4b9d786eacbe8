"""Templates for new goal rooms. A template is a plan: tasks for each side, due some days after the room is opened."""

from __future__ import annotations

from typing import NamedTuple

from coopnode.common.i18n import Message


class TemplateTask(NamedTuple):
    """A task that a template adds to the plan."""

    title: Message
    is_for_buyer: bool
    days: int


class RoomTemplate(NamedTuple):
    """A starting point for a goal room."""

    label: Message
    tasks: tuple[TemplateTask, ...]


TEMPLATES = {
    "sales": RoomTemplate(
        Message("Sale: from first meeting to hand-over"),
        (
            TemplateTask(Message("Agree on the goal and success criteria"), True, 7),
            TemplateTask(Message("Compare scenarios with the goal"), False, 14),
            TemplateTask(Message("Send an offer"), False, 21),
            TemplateTask(Message("Decide on the offer"), True, 35),
            TemplateTask(Message("Hand over to after-sales"), False, 42),
            TemplateTask(Message("Review the first results together"), False, 120),
        ),
    ),
    "purchase": RoomTemplate(
        Message("Purchase: compare offers from several sellers"),
        (
            TemplateTask(Message("Agree on the goal and success criteria"), True, 7),
            TemplateTask(Message("Send an offer"), False, 21),
            TemplateTask(Message("Compare scenarios with the goal"), True, 28),
            TemplateTask(Message("Decide on the offer"), True, 35),
        ),
    ),
    "onboarding": RoomTemplate(
        Message("Onboarding: from kickoff to first results"),
        (
            TemplateTask(Message("Hold the kickoff meeting"), False, 7),
            TemplateTask(Message("Measure the starting values"), True, 14),
            TemplateTask(Message("Set up and train the team"), False, 30),
            TemplateTask(Message("Review the first results together"), False, 90),
        ),
    ),
}
