"""The admin page for taking back empty containers."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.rpc_schemas import ReceiveEmpties
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes. They must come before those that take any segment for an order's ID."""
    context = admin.node.context

    async def load_form(_request: web.Request, _form: Form) -> PageValues:
        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            companies = get_accounts(tx).list_companies(context)
            return {
                "idempotency_key": context.env.random_bytes(16).hex(),
                "accounts": [(company.customer_id.hex(), company.details.name) for company in companies],
            }

        return build

    async def receive_empties(request: web.Request, form: Form) -> web.StreamResponse:
        """Show what to pay out above a new form. Reloading the page records nothing twice."""
        receipt = await admin.execute(request, parse_form(ReceiveEmpties, form))
        return await page.render(request, receipt=receipt)

    page = AdminPage(admin, "/admin/orders/empties", "admin/empties.html", load_form)
    yield page.route(ReceiveEmpties)
    yield page.form("", receive_empties, ReceiveEmpties)
