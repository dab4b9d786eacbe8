"""Admin pages for invoice settings and order documents."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.errors import NodeError
from coopnode.common.i18n import _, translate_message
from coopnode.common.rpc import parse_request
from coopnode.common.schemas import Json
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.invoices.rpc_schemas import (
    GetInvoiceSettings,
    InvoiceIssuer,
    SetInvoiceSettings,
    VoidInvoice,
)
from coopnode.sales.orders import operations as order_operations
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form, see_other
from coopnode.web.shop import invoices

PATH = "/admin/invoice-settings"
TEXT_FIELDS = (
    *InvoiceIssuer.__struct_fields__,
    *("tax_free_eu_sales", "reverse_charge_tag", "account_holder", "iban", "bic", "note", "prefix"),
)
CHECKBOX_FIELDS = ("automatic", "tax_free_exports")
MAX_DAYS_DIGITS = 3


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the invoice settings and document routes."""

    async def show_settings(request: web.Request) -> web.StreamResponse:
        """Show the invoice settings."""
        return await render(request, None, "")

    async def render(
        request: web.Request, form: Form | None, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        settings = await admin.node.execute(GetInvoiceSettings())
        fields = (
            asdict(settings)
            if form is None
            else {name: form.get(name, "") for name in (*TEXT_FIELDS, "payment_days", *CHECKBOX_FIELDS)}
        )
        values = {"settings": fields, "missing_fields": settings.missing_fields, "error_message": error_message}
        return await admin.render_page(request, "admin/invoice_settings.html", lambda *_: values, status=status)

    async def save_settings(request: web.Request, form: Form) -> web.StreamResponse:
        """Save the invoice settings."""
        days = form.get("payment_days", "").strip() or "0"
        if not (days.isascii() and days.isdigit() and len(days) <= MAX_DAYS_DIGITS):
            return await render(request, form, _("Enter the number of days as a whole number."), 400)
        settings: Json = {name: form.get(name, "").replace("\r\n", "\n") for name in TEXT_FIELDS}
        settings |= {"payment_days": int(days)} | {name: name in form for name in CHECKBOX_FIELDS}
        try:
            await admin.node.execute(parse_request(SetInvoiceSettings, settings))
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="saved")

    async def show_document(request: web.Request) -> web.StreamResponse:
        """Show an order document such as an invoice, or download it with `format=ubl`. `side` is buyer or seller."""
        order, side = request.match_info["order"], request.query.get("side", "")
        order_path = f"/admin/orders/{order}" + (f"?side={side}" if side in set(OrderSide) else "")

        def find_thread_id(tx: Transaction) -> bytes:
            return order_operations.find_order(tx, order, side).thread_id

        return await invoices.render_document(
            admin.node, admin.cache, request, find_thread_id, order_path, is_seller=side != OrderSide.BUYER
        )

    async def void_invoice(request: web.Request, _: Form) -> web.StreamResponse:
        """Void an invoice so that it can be reissued."""
        order = request.match_info["order"]
        await admin.node.execute(VoidInvoice(order, request.match_info["number"]))
        return see_other(f"/admin/orders/{order}", side=OrderSide.SELLER.value, done="order_updated")

    yield admin.page_route(PATH, show_settings)
    yield admin.form_route(PATH, save_settings)
    yield admin.form_route("/admin/orders/{order}/invoice/{number}/void", void_invoice)
    yield admin.page_route("/admin/orders/{order}/{kind:order|confirmation}", show_document)
    yield admin.page_route("/admin/orders/{order}/{kind:packing-slip|invoice|credit-note}/{number}", show_document)
