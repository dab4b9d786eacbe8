"""Form handling and template context shared by the member and guest goal room pages.

Callers authenticate the user first, by session or private link.
"""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple, TypeVar
from urllib.parse import quote

from aiohttp import web
from msgspec import structs

from coopnode.catalog.queries import CatalogReader
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.goal_rooms import export, guest_links, guests, orders, testimonial_operations
from coopnode.goal_rooms import operations as room_operations
from coopnode.goal_rooms import parsing as room_parsing
from coopnode.goal_rooms import service as room_service
from coopnode.goal_rooms.action_registry import ROOM_ACTIONS
from coopnode.goal_rooms.notifications import FINISHED_STATES
from coopnode.goal_rooms.rpc_schemas import (
    ExportRoom,
    InviteToRoom,
    PerformRoomAction,
    PublishTestimonial,
    RoomInvitation,
    WriteTestimonial,
)
from coopnode.goal_rooms.schemas import FormFields, RoomItemView, RoomResponse, RoomScenarioSchema
from coopnode.goal_rooms.service import MEMBER_SEAT
from coopnode.protocol.limits import MAX_METRICS
from coopnode.protocol.messaging import messages
from coopnode.storage import Transaction
from coopnode.web.middleware import csrf
from coopnode.web.middleware.redirects import see_other

Form = Mapping[str, str]
ItemT = TypeVar("ItemT", bound=RoomItemView)
METRIC_FIELDS = ("name", "unit", "baseline", "target", "due", "method")
"""The fields of one metric row. Input names end with the row number."""
_METRIC_INPUTS = frozenset(f"{part}{row}" for part in METRIC_FIELDS for row in range(MAX_METRICS))
_NON_ACTION_INPUTS = _METRIC_INPUTS | {"action", csrf.CSRF_FIELD}
MAX_INITIAL_INVITEES = 8
"""Members that can be invited when a room is created."""
MAX_ITEMS_SHOWN = 100
"""Items shown per kind (tasks, issues and so on). A room can hold thousands, and a participant could flood it."""
MAX_TITLE_CHARS = 80
ORIGINAL_PREFIX = "original-"
"""Prefix of hidden inputs that hold a field's value at render time."""
GUEST_SEATS = frozenset(map(str, range(MEMBER_SEAT + 1, guest_links.MAX_SEAT + 1)))
SECTION_BY_ACTION = {
    "comment": "messages",
    "remove_participant": "participants",
    "leave": "participants",
    "propose": "goal",
    "agree": "goal",
    "decline": "goal",
    "save_scenario": "scenarios",
    "choose_scenario": "scenarios",
    "save_task": "plan",
    "save_commitment": "commitments",
    "answer_commitment": "commitments",
    "add_reading": "readings",
    "save_issue": "issues",
    "save_renewal": "renewals",
    "decide_renewal": "renewals",
    "log_hours": "hours",
    "add_offer": "orders",
    "link_order": "orders",
    "close": "main",
    "next_goal": "main",
    "set_email": "save-link",
}
"""The page section to scroll to after each action."""


def parse_action_fields(form: Form) -> FormFields:
    """Return the fields of a goal room action from a form, omitting those the user did not change.

    The omission avoids overwriting edits that others made after the page was rendered.
    """
    fields: FormFields = {
        name: text
        for name, text in form.items()
        if name not in _NON_ACTION_INPUTS
        and not name.startswith(ORIGINAL_PREFIX)
        and _normalize_text(text) != _normalize_text(form.get(ORIGINAL_PREFIX + name, f"{text}."))
    }
    if "table" in fields and ORIGINAL_PREFIX + "table" in form:
        del fields["table"]
        fields["rows"] = _diff_scenario_rows(form[ORIGINAL_PREFIX + "table"], form["table"])
    if not _METRIC_INPUTS.isdisjoint(form):
        fields["metrics"] = tuple(
            {part: form.get(f"{part}{row}", "") for part in METRIC_FIELDS} for row in range(MAX_METRICS)
        )
    return fields


def _normalize_text(text: str) -> str:
    return text.replace("\r\n", "\n").strip()


def _diff_scenario_rows(before: str, after: str) -> tuple[str, ...]:
    """Compare two versions of a what-if scenario's table and return the changed rows as "name = value".

    Raises InvalidInputError.
    """
    old, new = room_parsing.parse_scenario_table(before), room_parsing.parse_scenario_table(after)
    return tuple(f"{name} = {new.get(name, '')}" for name in {**old, **new} if old.get(name) != new.get(name))


def parse_new_room(form: Form) -> tuple[str, FormFields | None]:
    """Parse the form for a new goal room into its title and goal fields (None if no goal or problem was entered)."""
    goal_text, problem = form.get("goal", "").strip(), form.get("problem", "").strip()
    title = form.get("title", "").strip() or _shorten_title(goal_text or problem)
    terms = {name: value for name, value in parse_action_fields(form).items() if name in ROOM_ACTIONS["propose"].fields}
    return title, terms if goal_text or problem else None


def _shorten_title(text: str) -> str:
    """Shorten text to the maximum title length, at a word boundary if the text has suitable spaces."""
    short, line = textwrap.shorten(text, MAX_TITLE_CHARS, placeholder=" …"), " ".join(text.split())
    return (
        short
        if len(short) > MAX_TITLE_CHARS // 2 or len(line) <= MAX_TITLE_CHARS
        else f"{line[: MAX_TITLE_CHARS - 1]}…"
    )


def parse_invitees(form: Form) -> list[str]:
    """Parse the members to invite to a goal room, given one per line, and drop duplicates."""
    return list(dict.fromkeys(line.strip() for line in form.get("invite", "").split("\n") if line.strip()))


def list_member_choices(catalog: CatalogReader, *excluded: str) -> Sequence[tuple[str, str]]:
    """Return (name, ID) pairs of the members that this site shows, sorted by name."""
    choices = [(catalog.get_member_name(member_id), member_id.hex()) for member_id in catalog.list_member_ids()]
    return sorted(
        (choice for choice in choices if choice[1] not in excluded),
        key=lambda choice: (choice[0].casefold(), choice[1]),
    )


def perform_form_action(
    tx: Transaction, context: NodeContext, room: str, form: Form, seat: int = MEMBER_SEAT
) -> tuple[object, PostCommit]:
    """Perform the `action` of a submitted goal room form on behalf of the member or a guest."""
    action, key = form.get("action", ""), form.get("key", "")
    if action == "write_testimonial":
        request = WriteTestimonial(room, key, form.get("text", ""), form.get("hours", ""), seat)
        return testimonial_operations.write_testimonial(tx, context, request)
    if action == "publish_testimonial" and seat == MEMBER_SEAT:
        return testimonial_operations.publish_testimonial(tx, context, PublishTestimonial(key))
    if action == "set_email" and seat != MEMBER_SEAT:
        guest = next(row for row in tx.goal_rooms.list_guests(bytes.fromhex(room)) if row.seat == seat)
        guests.set_guest_email(tx, context, guest, form.get("email", ""))
        return None, PostCommit()
    return room_operations.perform_room_action(
        tx, context, PerformRoomAction(room, action, parse_action_fields(form), seat)
    )


def parse_invitation(room: str, form: Form, *, email: str = "", seat: int = MEMBER_SEAT) -> InviteToRoom:
    """Parse a goal room invitation form with the fields `member`, `guest`, `role` and `hide_chat_history`."""
    return InviteToRoom(
        room,
        member=form.get("member", ""),
        guest=form.get("guest", ""),
        role=form.get("role", ""),
        email=email,
        hide_chat_history="hide_chat_history" in form,
        seat=seat,
    )


class AssignedItem(NamedTuple):
    """An unfinished goal room task or issue assigned to the viewer, with the action that completes it."""

    action: str
    key: str
    label: str
    due_ms: int | None


def build_room_context(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    room: str,
    base_path: str,
    form: Form,
    error_message: str,
    *,
    seat: int = MEMBER_SEAT,
    link_seat: str = "",
) -> Json:
    """Return the context for `goal_room.html`.

    Forms post to `base_path`. `form` holds rejected input to show again. If the viewer is a guest, `seat` is their ID.
    `link_seat` is the ID of a guest whose private link should be displayed.
    """
    loaded, viewer = room_service.resolve_room(tx, context, room, seat), messages.make_party_id(context.member_id, seat)
    full_view = room_operations.build_room_response(tx, context, loaded, seat)
    tasks = sorted(full_view.tasks, key=lambda task: (task.status in FINISHED_STATES, task.due_ms or 2**53, task.at_ms))
    view = structs.replace(
        full_view,
        scenarios=_limit_items(full_view.scenarios),
        tasks=_limit_items(tasks),
        commitments=_limit_items(full_view.commitments),
        issues=_limit_items(full_view.issues),
        offers=_limit_items(full_view.offers),
        orders=_limit_items(full_view.orders),
        renewals=_limit_items(full_view.renewals),
    )
    guest_seat = int(link_seat) if link_seat in GUEST_SEATS else MEMBER_SEAT
    guest_party = messages.make_party_id(context.member_id, guest_seat)
    guest_token = guest_links.get_shareable_token(tx, context, loaded.room, viewer, guest_seat) if guest_seat else ""
    has_testimonials = bool(loaded.room.testimonials.get(viewer))
    testimonials = testimonial_operations.list_received_testimonials(tx, context, catalog) if has_testimonials else []
    active = [participant for participant in view.participants if participant.is_active]
    active_members = [participant.member for participant in active if not participant.is_guest]
    return {
        "room": view,
        "base_path": base_path,
        "omitted_count": _count_items(full_view) - _count_items(view),
        "is_guest": seat != MEMBER_SEAT,
        "submitted": form,
        "error_message": error_message,
        "active_participants": active,
        "member_choices": list_member_choices(catalog, *active_members),
        "guest_token": guest_token,
        "guest_name": loaded.get_participant_name(guest_party) if guest_token else "",
        "is_public": bool(context.config.public_url),
        "supplies": "\n".join(orders.iter_needed_lines(loaded.room)),
        "attachable_orders": orders.list_attachable_orders(tx, catalog, loaded.room, viewer),
        "testimonial_candidates": testimonial_operations.list_testimonial_candidates(context, catalog, loaded, viewer),
        "received_testimonials": [testimonial for testimonial in testimonials if testimonial.room == view.room],
        "my_open_items": list(_iter_assigned_items(view)),
    }


def _iter_assigned_items(room: RoomResponse) -> Iterator[AssignedItem]:
    for task in room.tasks:
        if task.is_mine and task.status not in FINISHED_STATES:
            yield AssignedItem("save_task", task.key, task.title, task.due_ms)
    for issue in room.issues:
        if issue.is_mine and issue.status not in FINISHED_STATES:
            yield AssignedItem("save_issue", issue.key, issue.text, issue.due_ms)


def _count_items(room: RoomResponse) -> int:
    lists = (room.scenarios, room.tasks, room.commitments, room.issues, room.offers, room.orders, room.renewals)
    return sum(len(items) for items in lists)


def _limit_items(items: Sequence[ItemT]) -> tuple[ItemT, ...]:
    """Return at most `MAX_ITEMS_SHOWN` goal room items, such as tasks, in their original order.

    The viewer's own items are kept first, then what-if scenarios marked as chosen, then the newest items.
    """

    def rank(item: RoomItemView) -> tuple[bool, bool, int]:
        return not item.is_mine, not (isinstance(item, RoomScenarioSchema) and item.chosen), -item.at_ms

    keys = {item.key for item in sorted(items, key=rank)[:MAX_ITEMS_SHOWN]}
    return tuple(item for item in items if item.key in keys)


def redirect_after_invitation(base_path: str, invitation: RoomInvitation) -> web.Response:
    """After a goal room invitation, redirect to the page with the guest's private link, or to the participant list."""
    if invitation.access_token:
        return redirect_to_private_link(base_path, invitation.seat)
    return see_other(f"{base_path}#participants")


def redirect_to_private_link(base_path: str, seat: int) -> web.Response:
    """Redirect to the page that shows a goal room guest's private link, so a reload does not repeat the invitation."""
    return see_other(f"{base_path}?link={seat}#link")


def download_response(text: str, name: str, media_type: str) -> web.Response:
    """Return text as a file download."""
    headers = {"Content-Type": media_type, "Content-Disposition": f'attachment; filename="{name}"'}
    return web.Response(body=text.encode(), headers=headers | {"Cache-Control": "no-store"})


def export_response(tx: Transaction, context: NodeContext, room: str, seat: int = MEMBER_SEAT) -> web.Response:
    """Return a goal room's entire contents as a Markdown download."""
    result = export.export_room(tx, context, ExportRoom(room, seat=seat))
    return download_response(result.markdown, f"goal-{result.room.room[:8]}.md", "text/markdown; charset=utf-8")


def redirect_to_result(base_path: str, form: Form) -> web.Response:
    """After a goal room action, redirect to the affected item or its section of the page."""
    anchor = form.get("key") or SECTION_BY_ACTION.get(form.get("action", ""), "main")
    return see_other(f"{base_path}#{quote(anchor)}")
