"""Form handling and template context shared by the member and guest goal room pages.

Callers authenticate the user first, by session or private link.
"""

from __future__ import annotations

import textwrap
from collections.abc import Mapping, Sequence
from urllib.parse import quote

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.goal_rooms import actions, export, guest_links, guests, orders, testimonial_operations
from coopnode.goal_rooms import operations as room_operations
from coopnode.goal_rooms import parsing as room_parsing
from coopnode.goal_rooms import service as room_service
from coopnode.goal_rooms.notifications import FINISHED_STATES
from coopnode.goal_rooms.service import MEMBER_SEAT
from coopnode.protocol.limits import MAX_METRICS
from coopnode.protocol.messaging import messages
from coopnode.storage import Transaction
from coopnode.web.middleware import csrf

Form = Mapping[str, str]
METRIC_FIELDS = ("name", "unit", "baseline", "target", "due", "method")
"""The fields of one measure row. Input names end with the row number."""
_METRIC_INPUTS = frozenset(f"{part}{row}" for part in METRIC_FIELDS for row in range(MAX_METRICS))
_NON_ACTION_INPUTS = _METRIC_INPUTS | {"action", csrf.CSRF_FIELD}
MAX_INITIAL_INVITEES = 8
"""Members that can be invited when a room is created."""
MAX_ITEMS_SHOWN = 100
"""Limit per kind of item. A room can hold thousands, and a participant could flood it."""
ITEM_KINDS = ("scenarios", "tasks", "commitments", "issues", "offers", "orders", "renewals")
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


def parse_action_fields(form: Form) -> Json:
    """Return an action's fields from a form, omitting those the user did not change.

    This avoids overwriting edits that others made after the page was rendered.
    """
    fields: Json = {
        name: text
        for name, text in form.items()
        if name not in _NON_ACTION_INPUTS
        and not name.startswith(ORIGINAL_PREFIX)
        and _normalize_text(text) != _normalize_text(form.get(ORIGINAL_PREFIX + name, f"{text}."))
    }
    if "table" in fields and ORIGINAL_PREFIX + "table" in form:
        fields["rows"] = _diff_scenario_rows(form[ORIGINAL_PREFIX + "table"], fields.pop("table"))
    if not _METRIC_INPUTS.isdisjoint(form):
        fields["metrics"] = [
            {part: form.get(f"{part}{row}", "") for part in METRIC_FIELDS} for row in range(MAX_METRICS)
        ]
    return fields


def _normalize_text(text: str) -> str:
    return text.replace("\r\n", "\n").strip()


def _diff_scenario_rows(before: str, after: str) -> list[str]:
    """Return the changed table rows in the format of the `scenario` action. Raises InvalidInputError."""
    old, new = room_parsing.parse_scenario_table(before), room_parsing.parse_scenario_table(after)
    return [f"{name} = {new.get(name, '')}" for name in {**old, **new} if old.get(name) != new.get(name)]


def parse_new_room(form: Form) -> tuple[str, Json | None]:
    """Return a new room's title and goal. The goal is None if neither a goal nor a problem was entered."""
    goal_text, problem = form.get("goal", "").strip(), form.get("problem", "").strip()
    title = form.get("title", "").strip() or _shorten_title(goal_text or problem)
    terms = {
        name: value for name, value in parse_action_fields(form).items() if name in actions.ACTION_FIELDS["propose"]
    }
    return title, terms if goal_text or problem else None


def _shorten_title(text: str) -> str:
    """Truncate text to a title, including in languages without spaces between words."""
    short, line = textwrap.shorten(text, MAX_TITLE_CHARS, placeholder=" …"), " ".join(text.split())
    return (
        short
        if len(short) > MAX_TITLE_CHARS // 2 or len(line) <= MAX_TITLE_CHARS
        else f"{line[: MAX_TITLE_CHARS - 1]}…"
    )


def parse_invitees(form: Form) -> list[str]:
    """Return the members to invite, one per line, without duplicates."""
    return list(dict.fromkeys(line.strip() for line in form.get("invite", "").split("\n") if line.strip()))


def list_member_choices(catalog: CatalogReader, context: NodeContext, *excluded: str) -> Sequence[tuple[str, str]]:
    """Return (name, ID) pairs of the co-op's members, sorted by name."""
    membership = context.membership
    choices = [
        (catalog.get_member_name(member_id), member_id.hex())
        for member_id in (membership.roster.current if membership else ())
    ]
    return sorted(
        (choice for choice in choices if choice[1] not in excluded),
        key=lambda choice: (choice[0].casefold(), choice[1]),
    )


def perform_form_action(
    tx: Transaction, context: NodeContext, room: str, form: Form, seat: int = MEMBER_SEAT
) -> tuple[Json, PostCommit]:
    """Perform the form's action: a room action, writing or publishing a testimonial, or setting an email address."""
    action, key = form.get("action", ""), form.get("key", "")
    if action == "write_testimonial":
        fields = {"text": form.get("text", ""), "hours": form.get("hours", "")}
        return testimonial_operations.write_testimonial(tx, context, room=room, participant=key, **fields, seat=seat)
    if action == "publish_testimonial" and seat == MEMBER_SEAT:
        return testimonial_operations.publish_testimonial(tx, context, key=key)
    if action == "set_email" and seat != MEMBER_SEAT:
        guest = next(
            candidate for candidate in tx.goal_rooms.list_guests(bytes.fromhex(room)) if candidate.seat == seat
        )
        return guests.set_guest_email(tx, guest, form.get("email", ""))
    return room_operations.perform_room_action(
        tx, context, room=room, action=action, data=parse_action_fields(form), seat=seat
    )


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

    Forms post to `base_path`. `form` holds rejected input to show again. `link_seat` is the seat of a guest whose
    private link should be displayed.
    """
    stored, me = room_service.resolve_room(tx, context, room, seat), messages.make_party_id(context.member_id, seat)
    view = room_operations.build_room_response(tx, context, stored, seat)
    guest_seat = int(link_seat) if link_seat in GUEST_SEATS else MEMBER_SEAT
    private_link = guest_links.get_shareable_token(tx, context, stored.room, me, guest_seat) if guest_seat else ""
    testimonials = (
        testimonial_operations.serialize_received_testimonials(tx, context, catalog)["references"]
        if stored.room.testimonials.get(me)
        else []
    )
    view["tasks"].sort(key=lambda item: (item["status"] in FINISHED_STATES, item["due_ms"] or 2**53, item["at_ms"]))
    present_members = [item["member"] for item in view["participants"] if item["is_active"] and not item["is_guest"]]
    item_count = sum(len(view[kind]) for kind in ITEM_KINDS)
    view |= {kind: _limit_items(view[kind]) for kind in ITEM_KINDS}
    return {
        "room": view,
        "base_path": base_path,
        "omitted_count": item_count - sum(len(view[kind]) for kind in ITEM_KINDS),
        "is_guest": seat != MEMBER_SEAT,
        "submitted": form,
        "error_message": error_message,
        "active_participants": [item for item in view["participants"] if item["is_active"]],
        "member_choices": list_member_choices(catalog, context, *present_members),
        "guest_token": private_link,
        "guest_name": stored.room.participants[messages.make_party_id(context.member_id, guest_seat)].name
        if private_link
        else "",
        "is_public": bool(context.config.public_url),
        "supplies": "\n".join(orders.iter_needed_lines(stored.room)),
        "attachable_orders": orders.list_attachable_orders(tx, context, catalog, stored.room, me),
        "testimonial_candidates": testimonial_operations.list_testimonial_candidates(context, catalog, stored, me),
        "received_testimonials": [item for item in testimonials if item["room"] == view["room"]],
        "my_open_items": [
            item | {"action": action, "label": item.get("title") or item["text"]}
            for action, items in (("save_task", view["tasks"]), ("save_issue", view["issues"]))
            for item in items
            if item["is_mine"] and item["status"] not in FINISHED_STATES
        ],
    }


def _limit_items(items: Sequence[Json]) -> Sequence[Json]:
    """Keep the user's own and the newest items up to the limit, in their original order."""
    ranked = sorted(items, key=lambda item: (not item["is_mine"], not item.get("chosen"), -item["at_ms"]))
    keys = {item["key"] for item in ranked[:MAX_ITEMS_SHOWN]}
    return [item for item in items if item["key"] in keys]


def redirect_to_private_link(base_path: str, seat: int) -> web.Response:
    """Redirect to the page that shows a guest's private link, so reloading does not invite again."""
    return web.Response(status=303, headers={"Location": f"{base_path}?link={seat}#link"})


def download_response(text: str, name: str, media_type: str) -> web.Response:
    """Return text as a file download."""
    headers = {"Content-Type": media_type, "Content-Disposition": f'attachment; filename="{name}"'}
    return web.Response(body=text.encode(), headers=headers | {"Cache-Control": "no-store"})


def export_response(tx: Transaction, context: NodeContext, room: str, seat: int = MEMBER_SEAT) -> web.Response:
    """Return the whole room as a Markdown download."""
    result, _unused = export.export_room(tx, context, room=room, seat=seat)
    return download_response(result["text"], f"goal-{result['room'][:8]}.md", "text/markdown; charset=utf-8")


def redirect_to_result(base_path: str, form: Form) -> web.Response:
    """Redirect to the affected item or its section of the page."""
    anchor = form.get("key") or SECTION_BY_ACTION.get(form.get("action", ""), "main")
    return web.Response(status=303, headers={"Location": f"{base_path}#{quote(anchor)}"})
