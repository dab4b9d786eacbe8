"""The standing orders of a consumer or of a company's user."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.common.schemas import Json
from coopnode.modules.standing_orders import forms, operations
from coopnode.modules.standing_orders.rpc_schemas import CreateStandingOrder, ListStandingOrders
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.pages.session import ACCOUNT_PATH, BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.cart.pages.cart import load_cart
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import ACCOUNT_SAVED
from coopnode.shop.site.redirects import see_other

PATH = f"{ACCOUNT_PATH}/standing-orders"


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes for a buyer's standing orders."""
    auth = BuyerAuth(services.node)
    node = auth.node

    async def show_standing_orders(request: web.Request, session: BuyerSession) -> web.Response:
        """List the standing orders or, with `order`, offer to repeat that order's checkout."""
        return await render(request, session, request.query.get("order", ""), {}, None)

    async def render(
        request: web.Request, session: BuyerSession, order: str, form: Form, error: NodeError | None
    ) -> web.Response:
        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            user_id = session.user.user_id
            context = node.context
            creation = CreateStandingOrder(order)
            return {
                "order": order,
                "submitted": form,
                "preview": order and operations.preview_standing_order(tx, context, creation, user_id),
                "standing_orders": operations.list_standing_orders(
                    tx, context, ListStandingOrders(), user_id
                ).standing_orders,
                "saved_addresses": saved_details.list_addresses(tx, session.buying_account_id),
            }

        return await auth.render(request, session, "standing_orders", build, error=error)

    async def save_standing_order(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Create, edit or change a standing order."""
        cart = await load_cart(node, request)
        user = session.user

        def save(tx: Transaction) -> object:
            if "order" in form:
                return operations.create_standing_order(tx, node.context, forms.parse_creation(form), user.user_id)
            if "action" in form:
                return operations.change_standing_order(tx, node.context, forms.parse_change(form), user.user_id)
            edit = forms.parse_edit(form, cart)
            address_id = forms.parse_number(form.get("address") or "0")
            edit.shipping_address = saved_details.list_addresses(tx, session.buying_account_id).get(address_id)
            return operations.edit_standing_order(tx, node.context, edit, user.user_id)

        try:
            await node.run_action(save)
        except NodeError as error:
            return await render(request, session, form.get("order", ""), form, error)
        return see_other(PATH, done=ACCOUNT_SAVED)

    yield auth.page_route(PATH, show_standing_orders)
    yield auth.form_route(PATH, save_standing_order, page=PATH)
