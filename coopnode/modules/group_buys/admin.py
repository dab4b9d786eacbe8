"""Admin pages for listing, joining and organizing group buys."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import parse_quantity_input
from coopnode.common.rpc import RequestT, parse_request
from coopnode.common.schemas import Json
from coopnode.modules.group_buys import rpc_schemas as schemas
from coopnode.node.catalog.models import SearchQuery
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.server.headers import download_response
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.storage import Transaction
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues, create_handler
from coopnode.shop.site.flash import SAVED, flash
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.uploads import read_upload

PATH = "/admin/group-buys"
SEARCH_RESULTS = 24
MAX_UPLOAD_BYTES = 64 * 1024 * 1024
_GROUP_BUY_JOINED = flash(
    "group_buy_joined", "You joined the group buy. You will be notified when the order is placed."
)
_GROUP_BUY_CLOSED = flash("group_buy_closed", "Group buy closed.")
_GROUP_BUY_CREATED = flash("group_buy_created", "Published to all members.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the group buy routes. Form fields that belong to a product are named "field:SKU"."""
    node = admin.node

    def list_sellers(catalog: CatalogReader) -> dict[str, str]:
        own_member = node.context.member_id.hex()
        return {member: name for member, name in catalog.list_member_names() if member != own_member}

    async def load_list(request: web.Request, _form: Form) -> PageValues:
        """List group buys."""
        group_buys = (await admin.execute(request, schemas.ListGroupBuys())).group_buys
        outside = [(name, name) for name in (await admin.execute(request, schemas.ListOutsideSuppliers())).names]
        values = {"group_buys": group_buys, "outside": outside}
        return lambda _tx, catalog: {**values, "sellers": [*outside, *list_sellers(catalog).items()]}

    async def import_price_list(request: web.Request, form: Form) -> web.StreamResponse:
        """Import an outside supplier's price list, or show what has to be confirmed first."""
        from coopnode.modules.group_buys.files import read_price_list

        if not isinstance(file := (await read_posted_form(request)).get_file("file"), web.FileField):
            raise InvalidInputError("Choose a file first.")
        defaults = await admin.execute(request, schemas.ListOutsideSuppliers())
        day = form.get("day", "")
        listings, questions = await read_upload(
            file, lambda path: read_price_list(node.context.data_dir, path, defaults, day)
        )
        if questions and "confirmed" not in form:
            return await overview.render(request, form, questions=questions)
        imported = await admin.execute(request, parse_form(schemas.ImportSupplierList, form, listings=listings))
        return await overview.render(request, {"member": form.get("supplier", "")}, imported=imported)

    async def load_group_buy(request: web.Request, form: Form) -> PageValues:
        """Show the products and shares of `group_buy`, or download a `document` in a `format`."""
        if "document" in request.query:
            export = parse_request(schemas.ExportGroupBuy, dict(request.query))
            content = (await admin.execute(request, export)).content
            return download_response(content, f"{export.document}.{export.format}", "application/octet-stream")
        shown = parse_form(schemas.GetGroupBuy, form or request.query)
        return {"group_buy": await admin.execute(request, shown), "shown": shown, "page_size": schemas.PAGE_SIZE}

    async def load_new(request: web.Request, form: Form) -> PageValues:
        """Show the form for a group buy from `member`, with the product `sku` selected."""
        form = form or {"member": request.query.get("member", ""), f"selected:{request.query.get('sku', '')}": "1"}
        if form.get("member") in (await admin.execute(request, schemas.ListOutsideSuppliers())).names:
            return {"form": form, "listings": None, "seller_name": form["member"]}

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            values: Json = {"form": form, "listings": []}
            if (name := list_sellers(catalog).get(form.get("member", ""))) is None:
                return values | {"seller_name": ""}
            seller = bytes.fromhex(form["member"])
            query = SearchQuery(form.get("q", ""), seller=seller, limit=SEARCH_RESULTS)
            products = SearchService(node.indexer, node.context).search(tx, query, merge_equivalent=False).products
            found = sorted(product.offer.sku for product in products)
            skus = dict.fromkeys([*_list_skus(form, "selected")[: schemas.MAX_CHOSEN_PRODUCTS], *found])
            catalog.prefetch_listings((seller, sku) for sku in skus)
            listings = [row for sku in skus if (row := catalog.get_listing(seller, sku)) and row["price"]]
            return values | {"seller_name": name, "listings": listings}

        return build

    async def create_group_buy(request: web.Request, form: Form) -> web.StreamResponse:
        """Start a group buy, or search for more products while keeping the selected ones."""
        if "search" in form:
            return await editor.render(request, form)
        created = await admin.execute(request, _parse_form(form))
        return see_other(f"{PATH}/view", group_buy=created.group_buy.key, done=_GROUP_BUY_CREATED)

    def action_route(
        action: str, request_type: type[RequestT], done: str, parse: Callable[[Form], RequestT] | None = None
    ) -> web.RouteDef:
        """Return the POST route for an action on a group buy, which the form names in its `group_buy` field."""
        handler = create_handler(admin, request_type, PATH + "/view?group_buy={result.key}", done, parse)
        return admin.form_route(f"{PATH}/{action}", page.catch(handler), request_type)

    overview = AdminPage(admin, PATH, "admin/group_buys.html", load_list)
    yield overview.route(schemas.ListGroupBuys)
    yield overview.form("/import", import_price_list, schemas.ImportSupplierList, max_bytes=MAX_UPLOAD_BYTES)
    yield overview.action("/remove", schemas.RemoveSupplierList, SAVED)
    page = AdminPage(admin, f"{PATH}/view", "admin/group_buy.html", load_group_buy)
    yield page.route(schemas.GetGroupBuy)
    editor = AdminPage(admin, f"{PATH}/new", "admin/group_buy_new.html", load_new, inputs=schemas.CreateGroupBuy)
    yield editor.route(schemas.ListOutsideSuppliers)
    yield admin.form_route(PATH, editor.catch(create_group_buy), schemas.CreateGroupBuy)
    yield action_route("join", schemas.JoinGroupBuy, _GROUP_BUY_JOINED, _parse_share)
    yield action_route("leave", schemas.LeaveGroupBuy, flash("group_buy_left", "You left the group buy."))
    yield action_route("close", schemas.CloseGroupBuy, _GROUP_BUY_CLOSED)
    yield action_route("send", schemas.SendPurchaseOrder, SAVED)
    yield action_route("receive", schemas.ReceiveDelivery, SAVED, _parse_delivery)
    yield action_route("cancel", schemas.CancelGroupBuy, _GROUP_BUY_CLOSED)


def _list_skus(form: Form, field: str) -> list[str]:
    return [sku for name in form if name.startswith(f"{field}:") and (sku := name.partition(":")[2])]


def _parse_share(form: Form) -> schemas.JoinGroupBuy:
    pieces = {sku: parse_quantity_input(form[f"pieces:{sku}"].strip() or "0") for sku in _list_skus(form, "pieces")}
    prices = {sku: form[f"shown:{sku}"] for sku in _list_skus(form, "shown")}
    return schemas.JoinGroupBuy(form.get("group_buy", ""), pieces, prices)


def _parse_delivery(form: Form) -> schemas.ReceiveDelivery:
    pieces = {sku: parse_quantity_input(form[f"received:{sku}"]) for sku in _list_skus(form, "received")}
    prices = {sku: form[f"price:{sku}"] for sku in _list_skus(form, "price")}
    return parse_form(schemas.ReceiveDelivery, form, pieces=pieces, prices=prices)


def _parse_form(form: Form) -> schemas.CreateGroupBuy:
    """Parse the form for a new group buy. Raises InvalidInputError."""
    products = []
    for sku in _list_skus(form, "selected"):
        fields = {name: form.get(f"{name}:{sku}", "") for name in schemas.GroupBuyProductDraft.__struct_fields__}
        pieces = {
            name: parse_quantity_input(text) for name, text in fields.items() if text and name.endswith("_pieces")
        }
        products.append(parse_form(schemas.GroupBuyProductDraft, fields, sku=sku, **pieces))
    return parse_form(schemas.CreateGroupBuy, form, products=tuple(products))
