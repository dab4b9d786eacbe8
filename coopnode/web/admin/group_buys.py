"""Admin pages for listing, joining and organizing group buys."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from aiohttp import web

from coopnode.accounts.permissions import Permission
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json
from coopnode.sales.group_buys.rpc_schemas import (
    CancelGroupBuy,
    CloseGroupBuy,
    CreateGroupBuy,
    GetGroupBuy,
    GroupBuyView,
    JoinGroupBuy,
    LeaveGroupBuy,
    ListGroupBuys,
)
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/group-buys"
FIELDS = (
    *("member", "sku", "title", "text", "days", "min_quantity", "pieces_per_unit"),
    *("organizer_pieces", "max_extra_pieces", "max_piece_price", "allows_withdrawal"),
)
_MAX_DIGITS = 7


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the group buy routes."""
    node = admin.node

    async def list_group_buys(request: web.Request) -> web.StreamResponse:
        """List group buys.

        The `group_buy` parameter shows the participants of a group buy that this member organizes. `member` and `sku`
        prefill the form for a new one.
        """
        return await render(request, request.query, "")

    async def render(request: web.Request, form: Form, error_message: str, status: int = 200) -> web.StreamResponse:
        expanded = request.query.get("group_buy")
        group_buys = [
            await node.execute(GetGroupBuy(view.key)) if view.is_organizer and view.key == expanded else view
            for view in (await node.execute(ListGroupBuys())).group_buys
        ]

        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            own_member = node.context.member_id.hex()
            return {
                "group_buys": group_buys,
                "sellers": [member for member in catalog.list_members() if member["member"] != own_member],
                "form": {name: form.get(name, "") for name in FIELDS},
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/group_buys.html", build, status=status)

    async def create_group_buy(request: web.Request, form: Form) -> web.StreamResponse:
        """Start a group buy."""
        try:
            await node.execute(_parse_form(form))
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="group_buy_created")

    def action_route(action: str, parse: Callable[[str, Form], RpcRequest[GroupBuyView]], flash: str) -> web.RouteDef:
        """Return the POST route for an action on a group buy, which the form names in its `group_buy` field."""

        async def handle(request: web.Request, form: Form) -> web.StreamResponse:
            try:
                await node.execute(parse(form.get("group_buy", ""), form))
            except NodeError as error:
                return await render(request, {}, translate_message(error), 400)
            return see_other(PATH, done=flash)

        return admin.form_route(f"{PATH}/{action}", handle, Permission.PURCHASING_WRITE)

    yield admin.page_route(PATH, list_group_buys, Permission.PURCHASING_READ)
    yield admin.form_route(PATH, create_group_buy, Permission.PURCHASING_WRITE)
    yield action_route("join", lambda key, form: JoinGroupBuy(key, _parse_int(form, "pieces", 0)), "group_buy_joined")
    yield action_route("leave", lambda key, _: LeaveGroupBuy(key), "group_buy_left")
    yield action_route("close", lambda key, _: CloseGroupBuy(key), "group_buy_closed")
    yield action_route("cancel", lambda key, _: CancelGroupBuy(key), "group_buy_closed")


def _parse_form(form: Form) -> CreateGroupBuy:
    """Parse the form for a new group buy. Raises InvalidInputError."""
    return CreateGroupBuy(
        member=form.get("member", ""),
        sku=form.get("sku", ""),
        title=form.get("title", ""),
        text=form.get("text", ""),
        days=_parse_int(form, "days", 14),
        min_quantity=_parse_int(form, "min_quantity", 1),
        pieces_per_unit=_parse_int(form, "pieces_per_unit", 1),
        organizer_pieces=_parse_int(form, "organizer_pieces", 0),
        max_extra_pieces=_parse_int(form, "max_extra_pieces", 0),
        max_piece_price=form.get("max_piece_price", ""),
        allows_withdrawal="allows_withdrawal" in form,
    )


def _parse_int(form: Form, name: str, default: int) -> int:
    """Parse a whole number. Raises InvalidInputError."""
    digits = form.get(name, "").strip()
    if not digits:
        return default
    if not (digits.isascii() and digits.isdigit() and len(digits) <= _MAX_DIGITS):
        raise InvalidInputError("Enter a whole number, such as 6.")
    return int(digits)
