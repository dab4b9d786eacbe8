"""Admin pages for the member's goal rooms.

The room page and its forms are shared with guests.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms import calendar, forms, operations, rpc_schemas
from coopnode.modules.goal_rooms import guests as room_guests
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.headers import download_response
from coopnode.node.storage import Transaction
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import REMOVED, SAVED, flash

PATH = "/admin/rooms"
_GUEST_ERASED = flash("guest_erased", "The guest's data has been deleted.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the goal room routes."""
    node = admin.node

    async def load_list(request: web.Request, form: Form) -> PageValues:
        """List goal rooms with their pending actions and updates. `invite` preselects an invitee for a new room."""
        form = form or request.query
        room, _, seat = request.query.get("link", "").partition("-")
        shown_guest = await _show_link(admin, request, room, seat)
        can_subscribe = admin.can(request, Permission.PURCHASING_WRITE)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            guests = room_guests.list_guests(tx, node.context, rpc_schemas.ListRoomGuests()).guests
            return {
                "rooms": operations.list_rooms(tx, node.context, rpc_schemas.ListRooms()).rooms,
                "submitted": form,
                "selected_ids": forms.parse_invitees(form),
                "member_choices": forms.list_member_choices(catalog, node.context.member_id.hex()),
                "calendar_path": calendar.get_calendar_path(tx, node.context) if can_subscribe else "",
                "can_send_email": bool(node.context.config.smtp_server),
                "guests": guests,
                "shown_guest": shown_guest,
            }

        return build

    async def create_room(request: web.Request, form: Form) -> web.StreamResponse:
        """Open a goal room from a `template`: as the buyer with `invite`, or for a `prospect` or member `buyer`."""
        title, goal = forms.parse_new_room(form)
        fields: Json = {name: form.get(name, "") for name in ("template", "buyer", "prospect", "email")}
        fields["user"] = admin.get_user(request).username
        if form.get("side") == "seller" and not fields["buyer"] and not fields["prospect"].strip():
            raise InvalidInputError("Specify either a member or a guest.")
        result = await admin.execute(request, rpc_schemas.CreateRoom(title, forms.parse_invitees(form), goal, **fields))
        return forms.redirect_to_result(f"{PATH}/{result.room}", "overview", result)

    async def show_room(request: web.Request) -> web.StreamResponse:
        """Show a goal room and mark it as read."""
        response = await page.render(request)
        await admin.execute(request, rpc_schemas.MarkRoomSeen(request.match_info["room"]))
        return response

    async def load_room(request: web.Request, form: Form) -> PageValues:
        room = request.match_info["room"]
        user = admin.get_user(request).username
        link = await _show_link(admin, request, room, request.query.get("link", ""))

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            path = f"{PATH}/{room}"
            values = forms.build_room_context(tx, node.context, catalog, request, room, path, form, user=user)
            return values | {"guest_token": link.access_token if link else ""}

        return build

    async def post_action(request: web.Request, form: Form) -> web.StreamResponse:
        """Perform the goal room action named by the form field `action`."""
        room = request.match_info["room"]
        result = await admin.execute(request, forms.parse_action(room, form, user=admin.get_user(request).username))
        return forms.redirect_to_result(f"{PATH}/{room}", forms.get_tab(request), result)

    async def attach_file(request: web.Request) -> web.StreamResponse:
        """Attach the uploaded file to a goal room."""
        room = request.match_info["room"]
        try:
            name, content = await forms.read_upload(request, admin.get_session_token(request))
            await admin.execute(
                request, rpc_schemas.AttachRoomFile(room, name, content, user=admin.get_user(request).username)
            )
        except InvalidInputError as error:
            return await page.render(request, errors=FormErrors.of(error))
        return forms.redirect_to_result(f"{PATH}/{room}", "messages")

    async def download_file(request: web.Request) -> web.StreamResponse:
        """Download a file that is attached to a goal room."""
        file = rpc_schemas.GetRoomFile(request.match_info["room"], request.match_info["file"])
        return await node.read(forms.file_response, node.context, file)

    async def export_room(request: web.Request) -> web.StreamResponse:
        """Download a goal room's contents as JSON."""
        return await node.read(forms.export_response, node.context, request.match_info["room"])

    async def download_calendar(request: web.Request) -> web.StreamResponse:
        """Download a goal room's due dates as iCalendar."""
        text = await node.read(calendar.render_room_calendar, node.context, request.match_info["room"])
        return download_response(text, "plan.ics", "text/calendar")

    yield operation_route(admin, "/admin/testimonials", rpc_schemas.PublishTestimonial, "/admin/profile", SAVED)
    yield operation_route(admin, "/admin/testimonials/hide", rpc_schemas.HideTestimonial, "/admin/profile", REMOVED)
    overview = AdminPage(admin, PATH, "admin/goal_rooms.html", load_list)
    yield overview.route(rpc_schemas.ListRooms)
    yield overview.form("", create_room, rpc_schemas.CreateRoom)
    link_url = PATH + "?link={result.room}-{result.seat}#link"
    yield overview.action("/{room}/link", rpc_schemas.ResetGuestLink, to=link_url, refill=False)
    yield overview.action("/{room}/erase-guest", rpc_schemas.EraseRoomGuest, _GUEST_ERASED, refill=False)
    reset = rpc_schemas.GetCalendarUrl(reset=True)
    yield operation_route(admin, "/admin/calendar", type(reset), f"{PATH}#calendar", parse=lambda _form: reset)
    yield admin.page_route(f"{PATH}/{{room}}", show_room, rpc_schemas.GetRoom)
    yield admin.page_route(f"{PATH}/{{room}}/export", export_room, rpc_schemas.GetRoom)
    yield admin.page_route(f"{PATH}/{{room}}/plan.ics", download_calendar, rpc_schemas.GetRoom)
    page = AdminPage(admin, PATH + "/{room}", "goal_room/layout.html", load_room)
    yield page.form("", post_action, rpc_schemas.PerformRoomAction)
    yield page.action("/remove", rpc_schemas.RemoveRoom, REMOVED, to=PATH, refill=False)
    yield admin.upload_route(f"{PATH}/{{room}}/files", attach_file, rpc_schemas.AttachRoomFile)
    yield admin.page_route(f"{PATH}/{{room}}/files/{{file}}", download_file, rpc_schemas.GetRoomFile)


async def _show_link(admin: AdminAuth, request: web.Request, room: str, seat: str) -> rpc_schemas.GuestLink | None:
    """Return the private link of the guest in a *seat*, or None if there is no such guest."""
    if seat in forms.GUEST_SEATS:
        with suppress(NotFoundError):
            return await admin.execute(
                request, rpc_schemas.ShowGuestLink(room, int(seat), admin.get_user(request).username)
            )
    return None
