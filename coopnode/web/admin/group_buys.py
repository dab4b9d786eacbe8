"""Admin pages for listing, joining and organizing group buys."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.schemas import Json
from coopnode.node.registry import require_operation
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form, see_other

PATH = "/admin/group-buys"
TEXT_FIELDS = ("member", "sku", "title", "price_each", "text")
NUMBER_DEFAULTS = {"pieces": 1, "least": 1, "days": 14, "own": 0, "spare": 0}
"""Numeric fields and their values when left empty."""
_MAX_DIGITS = 7


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the group buy routes."""

    async def list_group_buys(request: web.Request) -> web.StreamResponse:
        """List group buys. `pool` expands the participants of an own one; `member` and `sku` prefill the form."""
        return await render(request, request.query, "")

    async def render(request: web.Request, form: Form, error_message: str, status: int = 200) -> web.StreamResponse:
        context, fields = admin.node.context, {name: form.get(name, "") for name in (*TEXT_FIELDS, *NUMBER_DEFAULTS)}

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            membership = context.membership
            others = [
                member_id
                for member_id in (membership.roster.current if membership else ())
                if member_id != context.member_id
            ]
            group_buys = require_operation("group_buy.list").run_legacy(tx, context)[0]["pools"]
            for group_buy in group_buys:
                if group_buy["is_mine"] and group_buy["pool"] == request.query.get("pool"):
                    group_buy |= require_operation("group_buy.show").run_legacy(tx, context, pool=group_buy["pool"])[0]
            return {
                "pools": group_buys,
                "others": sorted(
                    ((catalog.get_member_name(member_id), member_id.hex()) for member_id in others),
                    key=lambda choice: choice[0].casefold(),
                ),
                "one": fields | {"may_leave": "may_leave" in form},
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/group_buys.html", build, status=status)

    async def create_group_buy(request: web.Request, form: Form) -> web.StreamResponse:
        """Open a group buy."""
        try:
            texts = {name: form.get(name, "") for name in TEXT_FIELDS}
            numbers = {name: _parse_int(form.get(name, ""), default) for name, default in NUMBER_DEFAULTS.items()}
            await admin.run_operation("group_buy.open", **texts, **numbers, may_leave="may_leave" in form)
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="told")

    async def join_group_buy(request: web.Request, form: Form) -> web.StreamResponse:
        """Join a group buy."""
        try:
            await admin.run_operation(
                "group_buy.join", pool=form.get("pool", ""), pieces=_parse_int(form.get("pieces", ""), 0)
            )
        except NodeError as error:
            return await render(request, {}, translate_message(error), 400)
        return see_other(PATH, done="joined")

    async def leave_group_buy(request: web.Request, form: Form) -> web.StreamResponse:
        """Leave a group buy."""
        try:
            await admin.run_operation("group_buy.leave", pool=form.get("pool", ""))
        except NodeError as error:
            return await render(request, {}, translate_message(error), 400)
        return see_other(PATH, done="left")

    async def close_group_buy(request: web.Request, form: Form) -> web.StreamResponse:
        """Close or cancel one of the member's group buys."""
        try:
            await admin.run_operation("group_buy.close", pool=form.get("pool", ""), off="off" in form)
        except NodeError as error:
            return await render(request, {}, translate_message(error), 400)
        return see_other(PATH, done="closed")

    yield admin.page_route(PATH, list_group_buys)
    yield admin.form_route(PATH, create_group_buy)
    yield admin.form_route(f"{PATH}/join", join_group_buy)
    yield admin.form_route(f"{PATH}/leave", leave_group_buy)
    yield admin.form_route(f"{PATH}/close", close_group_buy)


def _parse_int(text: str, default: int) -> int:
    """Parse a whole number. Raises InvalidInputError."""
    digits = text.strip()
    if not digits:
        return default
    if not (digits.isascii() and digits.isdigit() and len(digits) <= _MAX_DIGITS):
        raise InvalidInputError("Enter a whole number, such as 6.")
    return int(digits)
