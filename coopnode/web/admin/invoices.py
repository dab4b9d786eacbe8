"""Admin pages for invoice settings and order documents."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.errors import NodeError
from coopnode.common.i18n import _, translate_message
from coopnode.common.money import parse_tax_rate_input
from coopnode.common.permissions import Permission
from coopnode.common.regions import list_countries
from coopnode.common.rpc import parse_request
from coopnode.common.schemas import Json
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales import addresses
from coopnode.sales.invoices.rpc_schemas import (
    CheckInvoice,
    GetInvoiceSettings,
    InvoiceIssuer,
    IssueInvoice,
    SetInvoiceSettings,
    VoidInvoice,
)
from coopnode.sales.orders import operations as order_operations
from coopnode.sales.schemas import PostalAddress
from coopnode.storage import Transaction
from coopnode.web.admin import order_forms
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other
from coopnode.web.shop import invoices

PATH = "/admin/invoice-settings"
TEXT_FIELDS = (
    *InvoiceIssuer.__struct_fields__,
    *("tax_free_eu_sales", "reverse_charge_tag", "account_holder", "iban", "bic", "note", "prefix"),
)
BANK_FIELDS = ("account_holder", "iban", "bic")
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
        settings = await admin.execute(request, GetInvoiceSettings())
        fields = (
            asdict(settings)
            if form is None
            else {
                name: form.get(name, "") for name in (*TEXT_FIELDS, "payment_days", "retention_years", *CHECKBOX_FIELDS)
            }
        )
        values = {"settings": fields, "missing_fields": settings.missing_fields, "error_message": error_message}
        return await admin.render_page(request, "admin/invoice_settings.html", lambda *_: values, status=status)

    async def save_settings(request: web.Request, form: Form) -> web.StreamResponse:
        """Save the invoice settings."""
        stored = await admin.execute(request, GetInvoiceSettings())
        days = form.get("payment_days", "").strip() or "0"
        if not (days.isascii() and days.isdigit() and len(days) <= MAX_DAYS_DIGITS):
            return await render(request, form, _("Enter the number of days as a whole number."), 400)
        settings: Json = {name: form.get(name, "").replace("\r\n", "\n") for name in TEXT_FIELDS}
        settings |= {"payment_days": int(days)} | {name: name in form for name in CHECKBOX_FIELDS}
        settings |= {name: None for name in BANK_FIELDS if settings[name].strip() == getattr(stored, name)}
        if years := form.get("retention_years", "").strip():
            settings["retention_years"] = int(years) if years.isdecimal() and len(years) <= MAX_DAYS_DIGITS else 0
        try:
            await admin.execute(request, parse_request(SetInvoiceSettings, settings))
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="saved")

    async def show_document(request: web.Request) -> web.StreamResponse:
        """Show an order document such as an invoice, or download it in a `format`. `side` is buyer or seller."""
        order, side = request.match_info["order"], request.query.get("side", "")
        if request.match_info["kind"] in ("invoice", "credit-note"):
            admin.require(request, Permission.INVOICES_READ)
        order_path = f"/admin/orders/{order}" + (f"?side={side}" if side in set(OrderSide) else "")

        def find_thread_id(tx: Transaction) -> bytes:
            row = order_operations.find_order(tx, order, side)
            order_forms.require_read_access(admin, request, row.side)
            return row.thread_id

        return await invoices.render_document(
            admin.node, admin.cache, request, find_thread_id, order_path, is_seller=side != OrderSide.BUYER
        )

    async def void_invoice(request: web.Request, _: Form) -> web.StreamResponse:
        """Void an invoice so that it can be reissued."""
        order = request.match_info["order"]
        await admin.execute(request, VoidInvoice(order, request.match_info["number"]))
        return see_other(f"/admin/orders/{order}", side=OrderSide.SELLER.value, done="order_updated")

    yield from _create_invoice_form_routes(admin)
    yield admin.page_route(PATH, show_settings, GetInvoiceSettings)
    yield admin.form_route(PATH, save_settings, SetInvoiceSettings)
    yield admin.form_route("/admin/orders/{order}/invoice/{number}/void", void_invoice, VoidInvoice)
    yield admin.page_route("/admin/orders/{order}/{kind:order|confirmation}", show_document, Permission.ORDERS_READ)
    yield admin.page_route(
        "/admin/orders/{order}/{kind:packing-slip|invoice|credit-note}/{number}", show_document, Permission.ORDERS_READ
    )


def _create_invoice_form_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def show_form(request: web.Request) -> web.StreamResponse:
        """Ask for what an order's next invoice lacks."""
        return await render(request, {}, "")

    async def render(request: web.Request, form: Form, error_message: str) -> web.StreamResponse:
        order = request.match_info["order"]
        check = await admin.execute(request, CheckInvoice(order))
        known = {f"billing_{name}": value for name, value in asdict(check.billing.address).items()}
        values = {
            "check": check,
            "entered": form or known | {"vat_id": check.billing.vat_id},
            "countries": list_countries(addresses.list_country_codes()),
            "order_path": f"/admin/orders/{order}?side={OrderSide.SELLER}",
            "error_message": error_message,
        }
        status = 400 if error_message else 200
        return await admin.render_page(request, "admin/invoice_form.html", lambda *_: values, status=status)

    async def issue_invoice(request: web.Request, form: Form) -> web.StreamResponse:
        """Issue an invoice with the entered billing details and taxes."""
        order = request.match_info["order"]
        address = {
            name: form.get(f"billing_{name}", "").replace("\r\n", "\n") for name in PostalAddress.__struct_fields__
        }
        try:
            billing = {"address": address, "vat_id": form.get("vat_id", "")}
            await admin.execute(
                request, parse_request(IssueInvoice, {"order": order, "billing": billing, "taxes": _parse_taxes(form)})
            )
        except NodeError as error:
            return await render(request, form, translate_message(error))
        return see_other(f"/admin/orders/{order}", side=OrderSide.SELLER.value, done="order_updated")

    yield admin.page_route("/admin/orders/{order}/new-invoice", show_form, CheckInvoice)
    yield admin.form_route("/admin/orders/{order}/new-invoice", issue_invoice, IssueInvoice)


def _parse_taxes(form: Form) -> list[Json]:
    """Parse the fields `sku1`, `rate1`, `reason1` and so on. Raises InvalidInputError."""
    taxes = []
    for suffix in (name.removeprefix("sku") for name in form if name.startswith("sku")):
        rate, reason = (form.get(name + suffix, "").strip() for name in ("rate", "reason"))
        tax_bp = parse_tax_rate_input(rate) if rate else None
        taxes.append({"sku": form[f"sku{suffix}"], "tax_bp": tax_bp, "exemption_reason": reason})
    return taxes
