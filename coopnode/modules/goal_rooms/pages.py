"""Goal room pages for guests: start from a goal, then use the room through a private link.

The link is a bearer token, so the pages are never cached or indexed. This node signs on behalf of its guests, which the
pages disclose.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import nullcontext

from aiohttp import web
from markupsafe import Markup

from coopnode.common import qr
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import get_locale_tag, translate_message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import get_operation_name
from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms import account_orders, confirmations, forms, guests, operations, seats
from coopnode.modules.goal_rooms.guest_limits import GuestRoomLimits
from coopnode.modules.goal_rooms.rpc_schemas import AttachRoomFile, GetRoomFile, MarkRoomSeen
from coopnode.modules.goal_rooms.schemas import OpenRoomRequest
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.registry import get_operation
from coopnode.node.server.api.catalog import get_site_url
from coopnode.node.server.headers import mark_no_store
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests import retention
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.site import csrf, hooks
from coopnode.shop.site.admin.auth import AdminAuth, Form, read_form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import render_page

PATH = "/room"
NEW_GOAL_PATH = "/goal"


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the guest goal room routes."""
    node = services.node
    limits = services.get(GuestRoomLimits)
    auth = AdminAuth(node)
    buyer_auth = BuyerAuth(node)

    # New room

    async def show_goal_form(request: web.Request) -> web.Response:
        """Show a guest the form for a new goal room. `invite` preselects a member to invite.

        Logged-in members are redirected to the admin page.
        """
        if await auth.is_allowed(request, Permission.PURCHASING_WRITE):
            return mark_no_store(
                see_other("/admin/rooms", **({"invite": request.query["invite"]} if "invite" in request.query else {}))
            )
        session = await buyer_auth.find_session(request)
        contact = {"name": session.user.name, "email": session.user.email} if session else {}
        return await render_goal_form(request, {**contact, **request.query}, "")

    async def render_goal_form(request: web.Request, form: Form, error_message: str, status: int = 200) -> web.Response:
        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            return {
                "submitted": form,
                "selected_ids": forms.parse_invitees(form),
                "member_choices": forms.list_member_choices(catalog),
                "is_open": node.context.config.guest_checkouts_per_hour > 0,
                "can_send_email": bool(node.context.config.smtp_server),
                "errors": FormErrors.of(error_message),
            }

        return mark_no_store(await render_page(node, request, "shop/new_goal_room.html", build, status=status))

    async def create_room(request: web.Request) -> web.Response:
        """Create a goal room for a guest and redirect to it. Fields: `problem`, `goal`, `name`, `email`, `invite`."""
        csrf.check_origin(request, node.context.config.public_url)
        form = await read_form(request)
        session = await buyer_auth.find_session(request)
        verified_email = session.user.email if session else ""
        language = get_locale_tag()
        try:
            title, goal = forms.parse_new_room(form)
            invitees = forms.parse_invitees(form)
            if not 0 < len(invitees) <= forms.MAX_INITIAL_INVITEES:
                raise InvalidInputError("Select between 1 and 8 members.")
            fields = {name: form.get(name, "") for name in ("name", "email", "template")}
            new_room = OpenRoomRequest(title=title, invite=tuple(invitees), goal=goal, **fields)
            async with limits.invitations.acquire(request):
                result = await node.run_action(
                    lambda tx: operations.create_guest_room(
                        tx, node.context, new_room, verified_email=verified_email, language=language
                    )
                )
        except NodeError as error:
            return await render_goal_form(request, form, translate_message(error), error.status)
        return mark_no_store(see_other(f"{PATH}/{result.access_token}"))

    # Existing room

    async def show_room(request: web.Request) -> web.Response:
        """Show a goal room to a guest and mark it as read."""
        guest = await require_guest(request)
        response = await render_room(request, guest, {}, "")
        await node.execute(MarkRoomSeen(guest.room_id.hex(), guest.seat))
        return response

    async def render_room(
        request: web.Request, guest: RoomGuestRow, form: Form, error_message: str, status: int = 200
    ) -> web.Response:
        room_path = _get_room_path(request)
        room = guest.room_id.hex()
        subscription_id = seats.get_subscription_id(guest.room_id, guest.seat)
        code = form.get("confirmation") or request.query.get("confirmation", "")
        shows_offers = forms.get_tab(request) == "offers"
        session = await buyer_auth.find_session(request) if shows_offers else None

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            values = forms.build_room_context(tx, node.context, catalog, request, room, room_path, form, guest.seat)
            qr_code = Markup(qr.render_qr_svg(f"{get_site_url(node)}{room_path}"))  # noqa: S704 - (a QR code that we generate ourselves)
            return {
                **values,
                "done": "",
                "errors": FormErrors.of(error_message),
                "qr_code": qr_code,
                "email": guest.email,
                "account_form": account_orders.build_form(tx, session) if session else None,
                "unapproved": account_orders.list_unapproved_offers(tx, node.context, guest) if shows_offers else {},
                "is_emailed": "emailed" in request.query,
                "confirmation": code,
                "pending_order": confirmations.read_code(node.context, guest, code) if code else None,
                "email_consent": tx.table(EmailSubscriptionTable).get_consent(subscription_id).name,
                "retention_days": node.context.config.guest_retention_days,
                "inactive_days": max(node.context.config.guest_retention_days, retention.INACTIVE_DAYS),
                "can_send_email": bool(node.context.config.smtp_server),
            }

        response = mark_no_store(await render_page(node, request, "goal_room/layout.html", build, status=status))
        response.headers["X-Robots-Tag"] = "noindex"
        return response

    async def post_action(request: web.Request) -> web.Response:
        """Perform the goal room action named by the form field `action`."""
        csrf.check_origin(request, node.context.config.public_url)
        guest = await require_guest(request)
        form = await read_form(request)
        session = await buyer_auth.find_session(request)
        language = get_locale_tag()

        def perform(tx: Transaction) -> object:
            seats.require_guest_by_token(tx, request.match_info["token"])  # may have been erased meanwhile
            tx.table(GoalRoomTable).set_guest_language(guest.room_id, guest.seat, language)
            if account_orders.is_account_order(form, session):
                return account_orders.accept_offer(tx, node.context, guest, session, form)
            if form.get("action") == "set_email":
                current = seats.require_guest_by_token(tx, request.match_info["token"])
                verified_email = session.user.email if session else ""
                guests.set_guest_email(tx, node.context, current, form.get("email", ""), verified_email)
                return None
            action = forms.parse_action(guest.room_id.hex(), form, guest.seat)
            return get_operation(get_operation_name(type(action))).run(tx, node.context, action)

        try:
            limits.check_action_limit(guest)
            is_invitation = form.get("member", "").strip()  # Inviting a member creates work for their node.
            async with limits.invitations.acquire(request) if is_invitation else nullcontext():
                result = await node.run_action(perform)
        except NodeError as error:
            return await render_room(request, guest, form, translate_message(error), error.status)
        tab = forms.get_tab(request)
        return mark_no_store(forms.redirect_to_result(_get_room_path(request), tab, result))

    async def attach_file(request: web.Request) -> web.Response:
        """Attach the uploaded file to a goal room."""
        csrf.check_origin(request, node.context.config.public_url)
        guest = await require_guest(request)
        try:
            limits.check_action_limit(guest)
            name, content = await forms.read_upload(request)
            await node.execute(AttachRoomFile(guest.room_id.hex(), name, content, guest.seat))
        except NodeError as error:
            return await render_room(request, guest, {}, translate_message(error), error.status)
        return mark_no_store(forms.redirect_to_result(_get_room_path(request), "messages"))

    async def download_file(request: web.Request) -> web.Response:
        """Download a file that is attached to a goal room."""
        guest = await require_guest(request)
        file = GetRoomFile(guest.room_id.hex(), request.match_info["file"], guest.seat)
        return await node.read(forms.file_response, node.context, file)

    async def export_room(request: web.Request) -> web.Response:
        """Download a goal room's contents as JSON."""
        guest = await require_guest(request)
        return await node.read(forms.export_response, node.context, guest.room_id.hex(), guest.seat)

    async def erase_guest(request: web.Request) -> web.Response:
        """Erase the guest's data."""
        csrf.check_origin(request, node.context.config.public_url)
        await node.run_action(lambda tx: guests.erase_by_token(tx, node.context, request.match_info["token"]))
        return mark_no_store(see_other("/cart/erased"))

    async def require_guest(request: web.Request) -> RoomGuestRow:
        """Return the goal room guest that the private link belongs to. Raises NotFoundError."""
        return await node.read(seats.require_guest_by_token, request.match_info["token"])

    yield web.get(NEW_GOAL_PATH, show_goal_form)
    yield web.post(NEW_GOAL_PATH, create_room)
    yield web.get(f"{PATH}/{{token}}", show_room)
    yield web.post(f"{PATH}/{{token}}", post_action)
    yield web.post(f"{PATH}/{{token}}/files", attach_file)
    yield web.get(f"{PATH}/{{token}}/files/{{file}}", download_file)
    yield web.post(f"{PATH}/{{token}}/erase", erase_guest)
    yield web.get(f"{PATH}/{{token}}/export", export_room)


def _get_room_path(request: web.Request) -> str:
    return f"{PATH}/{request.match_info['token']}"


@hooks.find_subscription_page.implement
def find_subscription_page(tx: Transaction, context: NodeContext, subscription_id: bytes, tag: str) -> str | None:
    """Return the room of the guest with this email subscription; see `seats.get_subscription_id`."""
    room_id = subscription_id[:-1]
    seat = subscription_id[-1]
    guest = tx.table(GoalRoomTable).get_guest_by_seat(room_id, seat)
    if guest is None or not seats.is_current_invitation(guest, tag):
        return None
    token = seats.load_guest_token(tx, context, room_id, seat)
    return f"{PATH}/{token}" if token else None
