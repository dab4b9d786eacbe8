"""Form handling and template context shared by the member and guest goal room pages.

Callers authenticate the user first, by session or private link.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from typing import Any
from urllib.parse import quote

import msgspec
from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms import (
    files,
    offers,
    operations,
    parsing,
    participant_names,
    seats,
    service,
    testimonial_operations,
    unanswered_rooms,
    views,
)
from coopnode.modules.goal_rooms import rpc_schemas as schemas
from coopnode.modules.goal_rooms.operations import ROOM_ACTIONS
from coopnode.modules.goal_rooms.schemas import FormFields, RoomActionResponse
from coopnode.modules.goal_rooms.service import MEMBER_SEAT
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.headers import download_response
from coopnode.node.server.request_bodies import MultipartBody, PostedForm, check_resubmission
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import KIB, MAX_FILE_BYTES, MIB
from coopnode.protocol.messaging import messages
from coopnode.shop.payments.methods import list_offer_methods
from coopnode.shop.site import csrf
from coopnode.shop.site.redirects import see_other

Form = Mapping[str, str]
TABS = ("overview", "scenarios", "plan", "offers", "messages", "people")
MAX_INITIAL_INVITEES = 8
"""Members that can be invited when a room is created."""
MAX_ITEMS_SHOWN = 100
"""Items shown per kind. A room can hold thousands, and a participant could flood it."""
MAX_TITLE_CHARS = 80
ORIGINAL_PREFIX = "original-"
"""Prefix of hidden inputs that hold a field's value at render time."""
GUEST_SEATS = frozenset(map(str, seats.GUEST_SEATS))
_CELL = re.compile(r"(metrics|lines)\.(\d+)\.(\w+)")
"""The name of an input in a row of a list field."""


def parse_action_fields(form: Form) -> FormFields:
    """Return the fields of a goal room action from a form, omitting those the user did not change.

    The omission avoids overwriting edits that others made after the page was rendered.
    """
    fields: FormFields = {}
    lists: dict[str, dict[str, dict[str, str]]] = {}
    for name, text in form.items():
        original = form.get(ORIGINAL_PREFIX + name)
        is_unchanged = original is not None and original.strip().splitlines() == text.strip().splitlines()
        if cell := _CELL.fullmatch(name):
            lists.setdefault(cell[1], {}).setdefault(cell[2], {})[cell[3]] = text
        elif name not in ("action", csrf.CSRF_FIELD) and not name.startswith(ORIGINAL_PREFIX) and not is_unchanged:
            fields[name] = text
    if "table" in fields and ORIGINAL_PREFIX + "table" in form:  # Send only the rows that were changed.
        old, new = (parsing.parse_scenario_table(form[prefix + "table"]) for prefix in (ORIGINAL_PREFIX, ""))
        fields["rows"] = tuple(f"{name} = {new.get(name, '')}" for name in old | new if old.get(name) != new.get(name))
        del fields["table"]
    return fields | {name: tuple(rows.values()) for name, rows in lists.items()}


def parse_new_room(form: Form) -> tuple[str, FormFields | None]:
    """Parse the form for a new goal room into its title and goal fields (None if they are all empty)."""
    text = " ".join((form.get("goal", "").strip() or form.get("problem", "")).split())
    short = text if len(text) <= MAX_TITLE_CHARS else re.sub(r" \S{0,20}$", " ", text[: MAX_TITLE_CHARS - 1]) + "…"
    title = form.get("title", "").strip() or short
    terms = {name: value for name, value in parse_action_fields(form).items() if name in ROOM_ACTIONS["propose"].fields}
    is_filled = any(value.strip() for name, value in form.items() if name.partition(".")[0] in terms)
    return title, terms if is_filled else None


def parse_invitees(form: Form) -> list[str]:
    """Parse the members to invite to a goal room, given one per line, and drop duplicates."""
    return list(dict.fromkeys(line.strip() for line in form.get("invite", "").split("\n") if line.strip()))


def list_member_choices(catalog: CatalogReader, *excluded: str) -> Sequence[tuple[str, str]]:
    """Return (ID, name) pairs of the members that this site shows, sorted by name."""
    choices = [(member_id.hex(), catalog.get_member_name(member_id)) for member_id in catalog.list_member_ids()]
    return sorted((choice for choice in choices if choice[0] not in excluded), key=lambda choice: choice[1].casefold())


def parse_action(room: str, form: Form, seat: int = MEMBER_SEAT, user: str = "") -> RpcRequest[Any]:
    """Return the operation for the `action` of a form that the member or a guest has submitted."""
    action = form.get("action", "")
    key = form.get("key", "")
    if action == "invite":
        email = form.get("email", "") if seat == MEMBER_SEAT else ""  # Guests must not make this node send email.
        member, guest, role = (form.get(name, "") for name in ("member", "guest", "role"))
        return schemas.InviteToRoom(room, member, guest, role, email, "hide_chat_history" in form, seat, user)
    if action == "write_testimonial":
        return schemas.WriteTestimonial(room, key, form.get("text", ""), seat)
    if action == "publish_testimonial" and seat == MEMBER_SEAT:
        return schemas.PublishTestimonial(key)
    return schemas.PerformRoomAction(room, action, parse_action_fields(form), seat, user)


async def read_upload(request: web.Request, session_token: str | None = None) -> tuple[str, bytes]:
    """Return the name and content of an uploaded file, after checking the CSRF token of a session, if any.

    Reading stops once the file is too large, which `files.check_file` then reports.
    """
    form = dict[str, str]()
    content = bytearray()
    with suppress(InvalidInputError):
        body = MultipartBody(request, 2 * MAX_FILE_BYTES)
        while (part := await body.next_part()) is not None:
            if part.name != "file":
                form[part.name or ""] = (await body.read_part(8 * KIB)).decode(errors="replace")
                continue
            if session_token is not None:
                csrf.check_csrf_token(session_token, form)
            while len(content) <= MAX_FILE_BYTES and (chunk := await body.read_chunk()):
                content += chunk
            if len(content) <= MAX_FILE_BYTES:
                await body.next_part()  # Fails if the upload was cut off.
            name = (part.filename or "").encode(errors="replace").decode()
            posted = PostedForm()
            posted.texts = {key: [text] for key, text in form.items()} | {"file": [name, sha256(content).hexdigest()]}
            await check_resubmission(request, posted)
            return name, bytes(content)
    if session_token is not None:
        csrf.check_csrf_token(session_token, form)
    raise InvalidInputError("Choose a file first.")


def get_tab(request: web.Request) -> str:
    """Return the tab of the room that a request is for."""
    return tab if (tab := request.query.get("tab", "")) in TABS else TABS[0]


def build_room_context(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    request: web.Request,
    room: str,
    base_path: str,
    form: Form,
    seat: int = MEMBER_SEAT,
    user: str = "",
) -> Json:
    """Return the context for the templates in `goal_room/`. *form* holds rejected input to show again.

    The query selects the `tab`, the item to `edit`, and the seat of the guest whose private `link` is displayed.
    """
    loaded = service.resolve_room(tx, context, room, seat)
    viewer = messages.make_party_id(context.member_id, seat)
    view = views.serialize_room(tx, context, loaded.room, viewer, user=user)
    link = request.query.get("link", "")
    guest_seat = int(link) if link in GUEST_SEATS else MEMBER_SEAT
    guest_token = seats.get_shareable_token(tx, context, loaded.room, viewer, guest_seat) if guest_seat else ""
    has_testimonials = bool(loaded.room.testimonials.get(viewer))
    testimonials = testimonial_operations.list_received_testimonials(tx, context, catalog) if has_testimonials else []
    active = [participant for participant in view.participants if participant.is_active]
    lists = {name: getattr(view, name) for name in ("scenarios", "tasks", "commitments", "offers", "files")}
    for name, items in lists.items():
        if len(items) > MAX_ITEMS_SHOWN:  # The viewer's own items are kept first, then the newest.
            shown = sorted(items, key=lambda item: item.is_mine)[-MAX_ITEMS_SHOWN:]
            view = msgspec.structs.replace(view, **{name: tuple(shown)})
    lists["revisions"] = view.revisions
    view = msgspec.structs.replace(view, revisions=view.revisions[:MAX_ITEMS_SHOWN])
    can_offer = get_tab(request) == "offers" and seat == MEMBER_SEAT and not view.is_buyer
    return {
        "room": view,
        "omitted_count": sum(max(0, len(items) - MAX_ITEMS_SHOWN) for items in lists.values()),
        "base_path": base_path,
        "tab": get_tab(request),
        "edited_key": form.get("key") or request.query.get("edit", ""),
        "is_guest": seat != MEMBER_SEAT,
        "submitted": form,
        "me": next(participant for participant in view.participants if participant.is_me),
        "active_participants": active,
        "member_choices": list_member_choices(catalog, *(other.member for other in active if not other.is_guest)),
        "viewer": viewer.hex(),
        "staff_choices": [(name, name) for name in seats.list_invitable(tx, loaded.room, viewer)],
        "payment_choices": list_offer_methods(tx) if can_offer else [],
        "offer_values": offers.build_offer_form(tx, context, loaded.room, request.query.get("edit", ""))
        if can_offer
        else {},
        "buyer_name": participant_names.get_full_name(catalog, loaded.room.participants[loaded.room.buyer]),
        "guest_token": guest_token,
        "guest_name": loaded.get_participant_name(messages.make_party_id(context.member_id, guest_seat)),
        "is_public": bool(context.config.public_url),
        "can_attach": seat == MEMBER_SEAT or unanswered_rooms.is_answered(loaded.room),
        "file_types": files.EXTENSIONS,
        "max_file_mb": MAX_FILE_BYTES // MIB,
        "testimonial_candidates": testimonial_operations.list_testimonial_candidates(context, catalog, loaded, viewer),
        "received_testimonials": [testimonial for testimonial in testimonials if testimonial.room == view.room],
    }


def redirect_to_result(base_path: str, tab: str, result: object = None) -> web.Response:
    """After a goal room action, redirect to its tab, showing the private link of a guest who was just added.

    A *result* that is a path leads there instead.
    """
    if isinstance(result, str):
        return see_other(result)
    if isinstance(result, schemas.RoomInvitation) and result.access_token:
        return see_other(base_path, tab=tab, link=str(result.seat))
    if isinstance(result, RoomActionResponse) and result.needs_confirmation:
        return see_other(base_path, tab=tab, emailed="1")
    return see_other(base_path) if tab == TABS[0] else see_other(base_path, tab=tab)


def export_response(tx: Transaction, context: NodeContext, room: str, seat: int = MEMBER_SEAT) -> web.Response:
    """Return a goal room's contents as a JSON download."""
    view = operations.get_room(tx, context, schemas.GetRoom(room, seat, is_complete=True))
    text = msgspec.json.format(msgspec.json.encode(view)).decode()
    return download_response(text, f"goal-{view.room[:8]}.json", "application/json")


def file_response(tx: Transaction, context: NodeContext, request: schemas.GetRoomFile) -> web.Response:
    """Return an attachment as a download that no browser renders, whatever it contains."""
    file = files.get_file(tx, context, request)
    headers = {
        "Content-Type": "application/octet-stream",
        "Content-Disposition": f"attachment; filename*=UTF-8''{quote(file.name, safe='')}",
        "Cache-Control": "no-store",
    }
    return web.Response(body=file.content, headers=headers)
