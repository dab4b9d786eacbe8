"""The steps of a deal, from agreeing on the goal to reviewing its results.

They are not stored: each follows from what has happened in the room since its current goal began.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from enum import StrEnum
from functools import cache
from typing import NamedTuple

from coopnode.common.i18n import LANGUAGES, Message, translate_message, use_locale
from coopnode.modules.goal_rooms.room_templates import is_onboarding
from coopnode.protocol.goal_rooms.changes import OFFER, READING, SCENARIO
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem
from coopnode.protocol.orders.transitions import OrderStatus

VOID_STATUSES = frozenset({OrderStatus.REJECTED.value, OrderStatus.CANCELED.value})
"""An offer whose order has one of these statuses can be accepted again."""


class StepKind(StrEnum):
    """A step of a deal."""

    GOAL = "goal"
    SCENARIO = "scenario"
    OFFER = "offer"
    ORDER = "order"
    HANDOVER = "handover"
    RESULTS = "results"


TITLES = {
    StepKind.GOAL: Message("Agree on the goal and success criteria"),
    StepKind.SCENARIO: Message("Compare scenarios with the goal"),
    StepKind.OFFER: Message("Send an offer"),
    StepKind.ORDER: Message("Decide on the offer"),
    StepKind.HANDOVER: Message("Hand over to after-sales"),
    StepKind.RESULTS: Message("Review the first results together"),
}


class DealStep(NamedTuple):
    """A step and, while it is not done, those who can take it now."""

    kind: StepKind
    is_done: bool
    parties: Collection[bytes]


def is_taken(item: RoomItem) -> bool:
    """Return whether the seller has reported a valid order for an offer."""
    return item.get("status", OrderStatus.CANCELED.value) not in VOID_STATUSES


def iter_steps(
    room: GoalRoom, open_offers: Collection[RoomItem], ordered_offers: Collection[RoomItem]
) -> Iterator[DealStep]:
    """Yield the current goal's steps, without the optional ones that the deal has passed by."""
    is_agreed = room.adopted_proposal is not None
    sellers = set(room.signers) - {room.buyer}
    winners = {room.participants[item.author].side for item in ordered_offers}
    bidders = {room.participants[item.author].side for item in open_offers}
    handovers = {room.participants[entry.author].side: entry for entry in room.get_goal_handovers().values()}
    needs_sale = bool(bidders or winners) or not is_onboarding(room)
    # A measurement from before the offer is a starting value, not a result.
    start_ms = min((item.at_ms for item in ordered_offers), default=room.created_at_ms)
    is_under_way = bool(winners) or not needs_sale
    has_readings = is_under_way and any(item.at_ms >= start_ms for item in room.iter_goal_items(READING))
    has_results = has_readings or room.outcome is not None

    yield DealStep(StepKind.GOAL, is_agreed, _list_missing_signers(room))
    scenarios = list(room.iter_goal_items(SCENARIO))
    is_chosen = any(item.get("chosen") for item in scenarios)
    if is_chosen or (scenarios and not winners):
        yield DealStep(StepKind.SCENARIO, is_chosen, [room.buyer])
    elif needs_sale and not (bidders or winners):
        yield DealStep(StepKind.SCENARIO, False, sellers if is_agreed else ())
    if needs_sale:
        is_offered = bool(winners or (bidders and bidders >= sellers))
        yield DealStep(StepKind.OFFER, is_offered, sellers - bidders if is_agreed else ())
        awaits_buyer = _awaits_decision(room, open_offers, ordered_offers)
        yield DealStep(StepKind.ORDER, bool(winners) and not awaits_buyer, [room.buyer] if awaits_buyer else ())
    if handovers or (needs_sale and not has_results):
        remaining = set() if has_results else (winners & sellers) - handovers.keys()
        yield DealStep(StepKind.HANDOVER, bool(handovers) and not remaining, remaining if is_agreed else ())
    contacts = {room.buyer}
    for side in winners or sellers:
        handover = handovers.get(side)
        has_taken_over = handover and handover.acknowledged_ms and room.get_active_participant(handover.recipient)
        contacts.add(handover.recipient if handover and has_taken_over else side)
    yield DealStep(StepKind.RESULTS, has_results, contacts if is_agreed and is_under_way else ())


def _list_missing_signers(room: GoalRoom) -> list[bytes]:
    latest = next(reversed(room.proposals.values()), None)
    signed = {} if latest is None or latest.declined else latest.agreed
    return [party for party in room.signers if party not in signed]


def _awaits_decision(room: GoalRoom, open_offers: Collection[RoomItem], ordered_offers: Collection[RoomItem]) -> bool:
    """Return whether an offer is newer than the last order. By ordering, the buyer has decided on those before it."""
    if not open_offers or not all(map(is_taken, ordered_offers)):
        return False
    open_keys = {item.key for item in open_offers}
    unreported = {item.key for item in ordered_offers}
    is_awaited = False
    for record in room.history:
        change = record.change or {}
        if record.reason is not None or change.get("kind") != OFFER:
            continue
        if change["key"] in open_keys and "quote" in change["set"]:
            is_awaited = True
        elif change["key"] in unreported and "status" in change["set"]:
            unreported.remove(change["key"])
            is_awaited = False
    return is_awaited


def list_stored_steps(room: GoalRoom) -> set[bytes]:
    """Return the keys of the tasks that release 0.3 has made from a template, for which there now are steps."""
    keys_by_entry: dict[bytes, list[bytes]] = {}
    for item in room.items.values():
        if "title" in item.fields:
            keys_by_entry.setdefault(item.written_by["title"], []).append(item.key)
    # People add one task at a time, and may give it any title.
    templated = (key for keys in keys_by_entry.values() if len(keys) > 1 for key in keys)
    return {
        key for key in templated if room.items[key].get("title") in _list_titles() and not room.items[key].get("text")
    }


@cache
def _list_titles() -> frozenset[str]:
    titles = set[str]()
    for language in LANGUAGES:
        with use_locale(language):
            titles.update(map(translate_message, TITLES.values()))
    return frozenset(titles)
