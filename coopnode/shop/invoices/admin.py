"""Admin pages for invoice settings and order documents."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.money import parse_tax_rate_input
from coopnode.common.permissions import Permission
from coopnode.common.regions import list_countries
from coopnode.common.rpc import parse_request
from coopnode.common.schemas import Json
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices.bank_accounts import ACCOUNT_FIELDS, AccountNumbers
from coopnode.shop.invoices.pages import render_document
from coopnode.shop.invoices.rpc_schemas import (
    CheckInvoice,
    ExemptOrder,
    ExportOrderDocument,
    GetInvoiceSettings,
    IssueInvoice,
    SetInvoiceSettings,
    VoidInvoice,
)
from coopnode.shop.invoices.settings import load_account_scheme, suggest_settings
from coopnode.shop.orders import addresses
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.admin import orders
from coopnode.shop.orders.rpc_schemas import GetOrder
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.payments.methods import load_payment_methods
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormValues, parse_form, read_integer
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import ORDER_UPDATED, SAVED
from coopnode.shop.site.redirects import see_other

PATH = "/admin/invoice-settings"
SALE_URL = "/admin/orders/{order}?side=seller"
BANK_FIELDS = ("account_holder", *ACCOUNT_FIELDS)
CHECKBOX_FIELDS = ("automatic", "tax_free_exports")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the invoice settings and document routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the invoice settings."""
        settings = await admin.execute(request, GetInvoiceSettings())
        values = asdict(settings)
        if not settings.name:  # The first visit: offer what the seller has entered elsewhere.
            suggested = await admin.node.read(suggest_settings, admin.node.context)
            methods = (
                await admin.node.read(load_payment_methods) if admin.can(request, Permission.BANK_DETAILS_WRITE) else ()
            )
            account = next(filter(AccountNumbers.of, methods), None)
            if account and not AccountNumbers.of(settings):
                suggested |= {name: getattr(account, name) for name in BANK_FIELDS}
            values |= {name: text for name, text in suggested.items() if not values[name]}
        return {
            "settings": FormValues(form or values),
            "account_scheme": await admin.node.read(load_account_scheme, admin.node.context),
            "missing_fields": [name for name in settings.missing_fields if not values.get(name)],
        }

    async def save_settings(request: web.Request, form: Form) -> web.StreamResponse:
        """Save the invoice settings."""
        stored = await admin.execute(request, GetInvoiceSettings())
        given: Json = {name: name in form for name in CHECKBOX_FIELDS}
        given |= {name: None for name in BANK_FIELDS if form.get(name, "").strip() == getattr(stored, name)}
        payment_days = read_integer(form, "payment_days") or 0
        await admin.execute(request, parse_form(SetInvoiceSettings, form, payment_days=payment_days, **given))
        return see_other(PATH, done=SAVED)

    async def show_document(request: web.Request) -> web.StreamResponse:
        """Show an order document such as an invoice, or download it in a `format`. `side` is buyer or seller."""
        order = request.match_info["order"]
        side = request.query.get("side", "")
        is_invoice = request.match_info["kind"] in ("invoice", "credit-note")
        if is_invoice and not admin.can(request, Permission.PAYMENTS_CONFIRM):
            admin.require_operation(request, ExportOrderDocument)
        order_path = f"/admin/orders/{order}" + (f"?side={side}" if side in set(OrderSide) else "")

        def find_thread_id(tx: Transaction) -> bytes:
            row = order_operations.find_order(tx, order, side)
            orders.require_read_access(admin, request, row.side)
            return row.thread_id

        return await render_document(admin.node, request, find_thread_id, order_path, is_seller=side != OrderSide.BUYER)

    yield from _create_invoice_form_routes(admin)
    yield from _create_exemption_routes(admin)
    page = AdminPage(admin, PATH, "admin/invoice_settings.html", load, inputs=SetInvoiceSettings)
    yield page.route(GetInvoiceSettings)
    yield page.form("", save_settings, SetInvoiceSettings)
    void_path = "/admin/orders/{order}/invoice/{invoice}/void"
    yield operation_route(admin, void_path, VoidInvoice, SALE_URL, ORDER_UPDATED)
    yield admin.page_route("/admin/orders/{order}/{kind:order|confirmation}", show_document, GetOrder)
    yield admin.page_route(
        "/admin/orders/{order}/{kind:packing-slip|invoice|credit-note}/{number}", show_document, GetOrder
    )


def _create_invoice_form_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:

    async def load(request: web.Request, form: Form) -> PageValues:
        """Ask for what an order's next invoice lacks."""
        order = request.match_info["order"]
        check = await admin.execute(request, CheckInvoice(order))
        known = {f"billing_{name}": value for name, value in asdict(check.billing.address).items()}
        return {
            "check": check,
            "entered": form or known | {"vat_id": check.billing.vat_id},
            "countries": list_countries(addresses.list_country_codes()),
            "order_path": f"/admin/orders/{order}?side={OrderSide.SELLER}",
        }

    page = AdminPage(admin, "/admin/orders/{order}/new-invoice", "admin/invoice_form.html", load)
    yield page.route(CheckInvoice)
    yield page.action("", IssueInvoice, ORDER_UPDATED, _parse_invoice, to=SALE_URL)


def _create_exemption_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:

    async def load(request: web.Request, _form: Form) -> PageValues:
        """Ask for a late exemption certificate, and for the products that it covers."""
        order = await admin.execute(request, GetOrder(request.match_info["order"], OrderSide.SELLER))
        titles = {line.sku: line.title for line in order.lines if line.tax_bp and line.supplied and not line.is_deposit}
        return {"order": order, "titles": titles}

    def parse(form: Form) -> ExemptOrder:
        skus = form.get("skus", "").splitlines()
        return ExemptOrder(form["order"], form.get("certificate", ""), form.get("exempt_tax", ""), skus)

    page = AdminPage(admin, "/admin/orders/{order}/exemption", "admin/order_exemption.html", load)
    yield page.route(ExemptOrder)
    yield page.action("", ExemptOrder, ORDER_UPDATED, parse, to=SALE_URL)


def _parse_invoice(form: Form) -> IssueInvoice:
    address = {name: form.get(f"billing_{name}", "").replace("\r\n", "\n") for name in PostalAddress.__struct_fields__}
    billing = {"address": address, "vat_id": form.get("vat_id", "")}
    return parse_request(IssueInvoice, {"order": form["order"], "billing": billing, "taxes": _parse_taxes(form)})


def _parse_taxes(form: Form) -> list[Json]:
    """Parse the fields `sku1`, `rate1`, `reason1` and so on. Raises InvalidInputError."""
    taxes = []
    for suffix in (name.removeprefix("sku") for name in form if name.startswith("sku")):
        rate, reason = (form.get(name + suffix, "").strip() for name in ("rate", "reason"))
        tax_bp = parse_tax_rate_input(rate, f"rate{suffix}") if rate else None
        taxes.append({"sku": form[f"sku{suffix}"], "tax_bp": tax_bp, "exemption_reason": reason})
    return taxes
