"""iCalendar (RFC 5545) export of due dates in goal rooms.

Calendar clients cannot log in, so each member has one secret URL covering its polls and rooms. Guests use their room
link.
"""

from __future__ import annotations

import hmac
from collections.abc import Iterator
from datetime import timedelta
from typing import TYPE_CHECKING

from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message, to_datetime
from coopnode.common.ical import build_event, render_calendar
from coopnode.modules.goal_rooms import open_items, seats, service
from coopnode.modules.goal_rooms.parsing import get_item_label
from coopnode.modules.goal_rooms.rpc_schemas import CalendarUrl, GetCalendarUrl
from coopnode.modules.goal_rooms.service import MEMBER_SEAT
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.governance import calendar
from coopnode.node.governance.views import GovernanceView
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.state.rpc import mutation
from coopnode.node.storage import Transaction
from coopnode.protocol.goal_rooms.models import GoalRoom
from coopnode.protocol.messaging import messages
from coopnode.shop.imports.exporters.operations import get_seller_info

if TYPE_CHECKING:
    from icalendar import Event

MEDIA_TYPE = calendar.MEDIA_TYPE
CALENDAR_TOKEN_KEY = "calendar_token"  # noqa: S105 (the name of a key, not a secret)
"""Key in the `meta` table for the encrypted token of the calendar URL."""
_ENCRYPTION_CONTEXT = "link of the member's calendar"


def render_room_calendar(tx: Transaction, context: NodeContext, room: str, seat: int = MEMBER_SEAT) -> str:
    """Return a goal room's due dates as iCalendar text, with alarms for those assigned to the participant."""
    loaded = service.resolve_room(tx, context, room, seat)
    events = _iter_events(loaded.room, messages.make_party_id(context.member_id, seat), context.env.now_ms())
    return render_calendar("room", events, loaded.room.title)


def get_calendar_url(tx: Transaction, context: NodeContext, request: GetCalendarUrl) -> CalendarUrl:
    """Return the member's secret calendar URL, creating or replacing it if necessary."""
    if request.reset or not get_calendar_path(tx, context):
        tx.meta.set(CALENDAR_TOKEN_KEY, seats.create_token(context, _ENCRYPTION_CONTEXT)[1])
    path = get_calendar_path(tx, context)
    return CalendarUrl(path, get_seller_info(tx, context).url.rstrip("/") + path)


def get_calendar_path(tx: Transaction, context: NodeContext) -> str:
    """Return the path of the member's calendar, or "" if none has been created."""
    token = seats.decrypt_token(context, tx.meta.get(CALENDAR_TOKEN_KEY), _ENCRYPTION_CONTEXT)
    return f"/calendar/{token}.ics" if token else ""


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> list[Destination]:
    """Return the calendar's secret URL, which a recovery pauses; see `node.state.destinations`."""
    label = Message("Calendar subscription link")
    return [Destination(_get_key(tx), label, "", lambda tx, _context: tx.meta.set(CALENDAR_TOKEN_KEY, None))]


def _get_key(tx: Transaction) -> DestinationKey:
    return DestinationKey("calendar", (tx.meta.get(CALENDAR_TOKEN_KEY) or b"").hex())


def render_member_calendar(tx: Transaction, context: NodeContext, token: str) -> str:
    """Return the calendar of polls and room due dates for a token. Raises NotFoundError."""
    expected = seats.decrypt_token(context, tx.meta.get(CALENDAR_TOKEN_KEY), _ENCRYPTION_CONTEXT)
    if not expected or not hmac.compare_digest(expected.encode(), token.encode(errors="replace")):
        raise NotFoundError("Calendar not found. Run `coopnode room calendar` to get your calendar URL.")
    destinations.require_confirmed(tx, _get_key(tx))
    governance = GovernanceView(tx, context)
    now_ms = context.env.now_ms()
    unvoted = {poll.id for poll in governance.list_awaiting_ballot()}
    events = list(calendar.iter_events(governance.list_polls(), now_ms, unvoted))
    for summary in tx.table(GoalRoomTable).list_summaries():
        if summary.status != "left":
            room = service.require_room(tx, context, summary.room_id).room
            events += _iter_events(room, messages.make_party_id(context.member_id), now_ms)
    return render_calendar("dates", events, context.require_state().name)


def _iter_events(room: GoalRoom, party: bytes, now_ms: int) -> Iterator[Event]:
    """Yield the due dates of an open goal room, as one participant sees them."""

    def build(uid: str, day_ms: int, title: str, assignee: bytes | None) -> Iterator[Event]:
        """Yield an all-day event. Its UID never changes, so that rescheduling updates the same event."""
        if (start := to_datetime(day_ms)) is not None:
            reminder = timedelta(days=1) if assignee == party else None
            event = build_event(uid, start.date(), title, room.title, now_ms, reminder=reminder)
            event.add("transp", "TRANSPARENT")
            yield event

    if room.get_active_participant(party) is None or room.outcome is not None:
        return
    for item in open_items.iter_unfinished(room):
        if (due_ms := item.get("due_ms")) is not None:
            title = get_item_label(item).partition("\n")[0]
            yield from build(f"{item.kind}-{item.key.hex()}", due_ms, title, item.get("assignee"))
    for number, metric in enumerate([] if room.adopted_proposal is None else room.adopted_proposal.terms["metrics"]):
        if "due_ms" in metric:
            title = f"{metric['name']}: {metric['target']} {metric.get('unit', '')}".strip()
            yield from build(f"metric{number}-{room.room_id.hex()}", metric["due_ms"], title, room.buyer)


OPERATIONS = (mutation(GetCalendarUrl, get_calendar_url),)
