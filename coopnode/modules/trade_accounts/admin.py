"""Admin pages for trade accounts: this member's customers, and its own accounts with suppliers."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.money import format_amount
from coopnode.common.schemas import Json
from coopnode.modules.trade_accounts import rpc_schemas as schemas
from coopnode.modules.trade_accounts import views
from coopnode.modules.trade_accounts.operations import DEFAULT_PAYMENT_DAYS
from coopnode.modules.trade_accounts.price_lists.tables import PriceListTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.shop.orders.admin.staff_orders import parse_customer, to_form_values
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors, parse_form, read_integer
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import SAVED, flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/customers"
SUPPLIERS_PATH = "/admin/suppliers"
PAGE_SIZE = 50
_MONTHLY_INVOICE_ISSUED = flash("monthly_invoice_issued", "The monthly invoice has been issued.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for customers and suppliers."""
    node = admin.node

    async def list_customers(request: web.Request) -> web.StreamResponse:
        """List applications and customers. Query parameters: `status`, `q`, `page`."""
        form = {name: request.query.get(name, "") for name in ("status", "q")}
        accounts = (await admin.execute(request, schemas.ListCustomers(form["status"], form["q"]))).accounts
        page = max(1, _parse_number(request.query.get("page", "")) or 1)
        values = {"form": form, "page": page, "page_size": PAGE_SIZE, "total": len(accounts)}
        values["accounts"] = accounts[(page - 1) * PAGE_SIZE : page * PAGE_SIZE]
        return await admin.render_page(request, "admin/customers.html", values)

    async def load(request: web.Request, form: Form) -> PageValues:
        """Show a customer's application, terms, balance and prepaid credit."""
        customer = await admin.execute(request, schemas.GetCustomer(request.match_info["customer"]))
        stored = {} if "payment_days" in form else _to_form_values(customer, node.context.config.currency)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            price_lists = [
                (row.name, row.name) for row in tx.table(PriceListTable).list_by_seller(node.context.member_id)
            ]
            return {"customer": customer, "price_lists": price_lists, "form": {**stored, **form}}

        return build

    async def issue_invoice(request: web.Request, _: Form) -> web.StreamResponse:
        """Issue a customer's monthly invoice now."""
        customer = request.match_info["customer"]
        if problems := (await admin.execute(request, schemas.IssueMonthlyInvoice(customer))).problems:
            raise NodeError(problems[0])
        return see_other(f"{PATH}/{customer}", done=_MONTHLY_INVOICE_ISSUED)

    customer_path = PATH + "/{customer:[0-9a-f]+}"
    yield admin.page_route(PATH, list_customers, schemas.ListCustomers)
    page = AdminPage(admin, customer_path, "admin/customer.html", load, inputs=schemas.SetCustomerTerms)
    yield page.route(schemas.GetCustomer)
    yield page.action("", schemas.SetCustomerTerms, SAVED, _parse_terms)
    yield page.action("/exempt", schemas.AddTaxExemption, SAVED)
    yield page.button("/remove-exemption", schemas.RemoveTaxExemption, SAVED)
    yield page.action("/move", schemas.DecideCustomerMove, SAVED, _parse_move, refill=False)
    yield page.action(
        "/credit", schemas.AddPrepaidCredit, flash("credit_recorded", "Prepaid credit updated."), _parse_credit
    )
    yield page.form("/invoice", issue_invoice, schemas.IssueMonthlyInvoice)
    yield from _create_details_routes(admin, f"{PATH}/new")
    yield from _create_details_routes(admin, f"{customer_path}/details")
    yield from _create_supplier_routes(admin)


def _create_details_routes(admin: AdminAuth, path: str) -> Iterator[web.RouteDef]:
    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the form for the details of a new customer, or of one that the seller has added."""
        if "customer" not in request.match_info:
            return {"customer": None}
        customer = await admin.execute(request, schemas.GetCustomer(request.match_info["customer"]))
        saved = to_form_values(customer.editable_details) if customer.editable_details else {}
        return {"customer": customer, "form": form or saved}

    async def save(request: web.Request, form: Form) -> web.StreamResponse:
        """Save a customer's details, and go on to their terms."""
        details = parse_customer(form, FormErrors())
        details.vat_id = form.get("vat_id", "").strip()
        view = await admin.execute(request, schemas.SaveCustomer(details, request.match_info.get("customer", "")))
        return see_other(f"{PATH}/{view.customer}", done=SAVED)

    page = AdminPage(admin, path, "admin/customer_details.html", load)
    yield page.route(schemas.SaveCustomer)
    yield page.form("", save, schemas.SaveCustomer)


def _create_supplier_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """List this member's trade accounts, with a form to apply for more."""
        accounts = (await admin.execute(request, schemas.ListSuppliers())).accounts

        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            sellers = views.list_other_sellers(node.context, catalog, accounts)
            sellers.pop(node.context.member_id.hex(), None)
            return {"accounts": accounts, "sellers": sellers}

        return build

    page = AdminPage(admin, SUPPLIERS_PATH, "admin/suppliers.html", load)
    yield page.route(schemas.ListSuppliers)
    yield page.action("", schemas.ApplyToSuppliers, flash("application_sent", "Application sent."))


def _parse_move(form: Form) -> schemas.DecideCustomerMove:
    return parse_form(schemas.DecideCustomerMove, form, is_confirmed="refuse" not in form)


def _parse_credit(form: Form) -> schemas.AddPrepaidCredit:
    count = read_integer(form, "count")
    buttons = {"is_repayment": "repayment" in form, "is_reversal": "reversal" in form}
    return parse_form(schemas.AddPrepaidCredit, form, expected_count=count, **buttons)


def _parse_terms(form: Form) -> schemas.SetCustomerTerms:
    customer = form["customer"]
    status = form.get("status") or None
    note = form.get("note", "")
    if status in ("suspended", "declined"):
        return schemas.SetCustomerTerms(customer, status, note=note)
    if _parse_number(form.get("payment_days", "")) is None:
        raise InvalidInputError("Enter the payment terms as 0 to 365 days.").for_field("payment_days")
    checkboxes = {name: name in form for name in ("monthly_invoice", "vat_id_verified")}
    return parse_form(schemas.SetCustomerTerms, form, status=status, **checkboxes)


def _to_form_values(customer: schemas.CustomerView, currency: str) -> Form:
    terms = customer.terms
    if terms is None:
        return {"currency": currency, "payment_days": str(DEFAULT_PAYMENT_DAYS)}
    return {
        "credit_limit": format_amount(terms.credit_limit.minor, terms.credit_limit.currency),
        "currency": terms.credit_limit.currency,
        "payment_days": str(terms.payment_days),
        "monthly_invoice": "1" if terms.monthly_invoice else "",
        "exemption_reason": terms.exemption_reason,
        "vat_id_verified": "1" if terms.vat_id_verified else "",
        "price_list": terms.price_list,
    }


def _parse_number(text: str) -> int | None:
    text = text.strip()
    return int(text) if text.isascii() and text.isdigit() and len(text) < 10 else None
