"""Admin pages for listing, joining and organizing group buys."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from aiohttp import web

from coopnode.catalog.models import SearchQuery
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.search_service import SearchService
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.common.schemas import Json
from coopnode.modules.group_buys.rpc_schemas import (
    CancelGroupBuy,
    CloseGroupBuy,
    CreateGroupBuy,
    GetGroupBuy,
    GroupBuyProductDraft,
    GroupBuyView,
    JoinGroupBuy,
    LeaveGroupBuy,
    ListGroupBuys,
)
from coopnode.protocol.limits import MAX_GROUP_BUY_PRODUCTS
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/group-buys"
SEARCH_RESULTS = 24
_MAX_DIGITS = 7


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the group buy routes. Form fields that belong to a product are named "field:SKU"."""
    node = admin.node

    def list_sellers(catalog: CatalogReader) -> dict[str, str]:
        own_member = node.context.member_id.hex()
        return {row["member"]: row["name"] for row in catalog.list_members() if row["member"] != own_member}

    async def list_group_buys(request: web.Request) -> web.StreamResponse:
        """List group buys."""
        group_buys = (await admin.execute(request, ListGroupBuys())).group_buys

        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            return {"group_buys": group_buys, "sellers": list(list_sellers(catalog).items())}

        return await admin.render_page(request, "admin/group_buys.html", build)

    async def show_group_buy(request: web.Request) -> web.StreamResponse:
        """Show the products and shares of `group_buy`."""
        return await render_group_buy(request, {"group_buy": request.query.get("group_buy", "")}, "")

    async def render_group_buy(request: web.Request, form: Form, error_message: str) -> web.StreamResponse:
        view = await admin.execute(request, GetGroupBuy(form.get("group_buy", "")))
        values = {"group_buy": view, "form": form, "error_message": error_message}
        return await admin.render_page(
            request, "admin/group_buy.html", lambda *_: values, status=400 if error_message else 200
        )

    async def show_new(request: web.Request) -> web.StreamResponse:
        """Show the form for a group buy from `member`, with the product `sku` selected."""
        form = {"member": request.query.get("member", ""), f"selected:{request.query.get('sku', '')}": "1"}
        return await render_new(request, form, "")

    async def render_new(request: web.Request, form: Form, error_message: str) -> web.StreamResponse:
        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            values = {"form": form, "error_message": error_message, "listings": []}
            if (name := list_sellers(catalog).get(form.get("member", ""))) is None:
                return values | {"seller_name": ""}
            seller = bytes.fromhex(form["member"])
            query = SearchQuery(form.get("q", ""), seller=seller, limit=SEARCH_RESULTS)
            products = SearchService(node.indexer, node.context).search(tx, query, merge_equivalent=False).products
            found = sorted(product.offer.sku for product in products)
            skus = dict.fromkeys([*_list_skus(form, "selected")[:MAX_GROUP_BUY_PRODUCTS], *found])
            catalog.prefetch_listings((seller, sku) for sku in skus)
            listings = [row for sku in skus if (row := catalog.get_listing(seller, sku)) and row["price"]]
            return values | {"seller_name": name, "listings": listings}

        return await admin.render_page(request, "admin/group_buy_new.html", build, status=400 if error_message else 200)

    async def create_group_buy(request: web.Request, form: Form) -> web.StreamResponse:
        """Start a group buy, or search for more products while keeping the selected ones."""
        if "search" in form:
            return await render_new(request, form, "")
        try:
            created = await admin.execute(request, _parse_form(form))
        except NodeError as error:
            return await render_new(request, form, translate_message(error))
        return see_other(f"{PATH}/view", group_buy=created.group_buy.key, done="group_buy_created")

    def action_route(action: str, parse: Callable[[str, Form], RpcRequest[GroupBuyView]], flash: str) -> web.RouteDef:
        """Return the POST route for an action on a group buy, which the form names in its `group_buy` field."""

        async def handle(request: web.Request, form: Form) -> web.StreamResponse:
            try:
                view = await admin.execute(request, parse(form.get("group_buy", ""), form))
            except NodeError as error:
                return await render_group_buy(request, form, translate_message(error))
            return see_other(f"{PATH}/view", group_buy=view.key, done=flash)

        return admin.form_route(f"{PATH}/{action}", handle, Permission.PURCHASING_WRITE)

    yield admin.page_route(PATH, list_group_buys, ListGroupBuys)
    yield admin.page_route(f"{PATH}/view", show_group_buy, GetGroupBuy)
    yield admin.page_route(f"{PATH}/new", show_new, Permission.PURCHASING_READ)
    yield admin.form_route(PATH, create_group_buy, CreateGroupBuy)
    yield action_route("join", _parse_share, "group_buy_joined")
    yield action_route("leave", lambda key, _: LeaveGroupBuy(key), "group_buy_left")
    yield action_route("close", lambda key, _: CloseGroupBuy(key), "group_buy_closed")
    yield action_route("cancel", lambda key, _: CancelGroupBuy(key), "group_buy_closed")


def _list_skus(form: Form, field: str) -> list[str]:
    return [sku for name in form if name.startswith(f"{field}:") and (sku := name.partition(":")[2])]


def _parse_share(key: str, form: Form) -> JoinGroupBuy:
    return JoinGroupBuy(key, {sku: _parse_int(form, f"pieces:{sku}", 0) for sku in _list_skus(form, "pieces")})


def _parse_form(form: Form) -> CreateGroupBuy:
    """Parse the form for a new group buy. Raises InvalidInputError."""
    products = tuple(
        GroupBuyProductDraft(
            sku=sku,
            title=form.get(f"title:{sku}", ""),
            pieces_per_unit=_parse_int(form, f"pieces_per_unit:{sku}", 1),
            min_quantity=_parse_int(form, f"min_quantity:{sku}", 1),
            max_pieces=_parse_int(form, f"max_pieces:{sku}", 0),
            max_extra_pieces=_parse_int(form, f"max_extra_pieces:{sku}", 0),
            max_piece_price=form.get(f"max_piece_price:{sku}", ""),
        )
        for sku in _list_skus(form, "selected")
    )
    return CreateGroupBuy(
        member=form.get("member", ""),
        products=products,
        title=form.get("title", ""),
        text=form.get("text", ""),
        days=_parse_int(form, "days", 14),
        allows_withdrawal="allows_withdrawal" in form,
        pickup_location=form.get("pickup_location", ""),
    )


def _parse_int(form: Form, name: str, default: int) -> int:
    """Parse a whole number. Raises InvalidInputError."""
    digits = form.get(name, "").strip()
    if not digits:
        return default
    if not (digits.isascii() and digits.isdigit() and len(digits) <= _MAX_DIGITS):
        raise InvalidInputError("Enter a whole number, such as 6.")
    return int(digits)
