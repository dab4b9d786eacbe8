"""Admin pages for trade accounts: this member's customers, and its own accounts with suppliers."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError
from coopnode.common.money import format_amount
from coopnode.common.schemas import Json
from coopnode.modules.trade_accounts import views
from coopnode.modules.trade_accounts.operations import DEFAULT_PAYMENT_DAYS
from coopnode.modules.trade_accounts.price_lists.tables import PriceListTable
from coopnode.modules.trade_accounts.rpc_schemas import (
    AddPrepaidCredit,
    ApplyToSuppliers,
    CustomerView,
    DecideCustomerMove,
    GetCustomer,
    IssueMonthlyInvoice,
    ListCustomers,
    ListSuppliers,
    SetCustomerTerms,
)
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import FormErrors
from coopnode.web.middleware.redirects import see_other

PATH, SUPPLIERS_PATH = "/admin/customers", "/admin/suppliers"
PAGE_SIZE = 50


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for customers and suppliers."""
    yield from _create_customer_routes(admin)
    yield from _create_supplier_routes(admin)


def _create_customer_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    node = admin.node

    async def list_customers(request: web.Request) -> web.StreamResponse:
        """List applications and customers. Query parameters: `status`, `q`, `page`."""
        form = {name: request.query.get(name, "") for name in ("status", "q")}
        accounts = (await admin.execute(request, ListCustomers(form["status"], form["q"]))).accounts
        page = max(1, _parse_number(request.query.get("page", "")) or 1)
        values = {"form": form, "page": page, "page_size": PAGE_SIZE, "total": len(accounts)}
        values["accounts"] = accounts[(page - 1) * PAGE_SIZE : page * PAGE_SIZE]
        return await admin.render_page(request, "admin/customers.html", lambda *_: values)

    async def show_customer(request: web.Request) -> web.StreamResponse:
        """Show a customer's application, terms, balance and prepaid credit."""
        return await render(request, {}, FormErrors())

    async def render(request: web.Request, form: Form, errors: FormErrors) -> web.StreamResponse:
        customer = await admin.execute(request, GetCustomer(request.match_info["customer"]))
        stored = {} if "payment_days" in form else _to_form_values(customer, node.context.config.currency)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            price_lists = [
                (row.name, row.name) for row in tx.table(PriceListTable).list_by_seller(node.context.member_id)
            ]
            return {"customer": customer, "price_lists": price_lists, "form": {**stored, **form}, "errors": errors}

        return await admin.render_page(request, "admin/customer.html", build, status=400 if errors else 200)

    async def save_terms(request: web.Request, form: Form) -> web.StreamResponse:
        """Approve, change, suspend or decline a trade account."""
        errors = FormErrors()
        with errors.catch():
            await admin.execute(request, _parse_terms(request.match_info["customer"], form))
        return await respond(request, form, errors, "terms_saved")

    async def decide_move(request: web.Request, form: Form) -> web.StreamResponse:
        """Confirm the customer's move to `site`, or with `refuse` refuse it."""
        errors = FormErrors()
        with errors.catch():
            await admin.execute(
                request, DecideCustomerMove(request.match_info["customer"], form.get("site", ""), "refuse" not in form)
            )
        return await respond(request, {}, errors, "saved")

    async def add_credit(request: web.Request, form: Form) -> web.StreamResponse:
        """Record a top-up or repayment of prepaid credit."""
        errors = FormErrors()
        with errors.catch():
            entry = AddPrepaidCredit(
                request.match_info["customer"],
                form.get("amount", ""),
                is_repayment="repayment" in form,
                reference=form.get("reference", ""),
                expected_count=_parse_number(form.get("count", "")),
            )
            await admin.execute(request, entry)
        return await respond(request, form, errors, "credit_recorded")

    async def issue_invoice(request: web.Request, _: Form) -> web.StreamResponse:
        """Issue a customer's monthly invoice now."""
        errors = FormErrors()
        with errors.catch():
            for problem in (await admin.execute(request, IssueMonthlyInvoice(request.match_info["customer"]))).problems:
                errors.setdefault("", problem)
        return await respond(request, {}, errors, "monthly_invoice_issued")

    async def respond(request: web.Request, form: Form, errors: FormErrors, done: str) -> web.StreamResponse:
        if errors:
            return await render(request, form, errors)
        return see_other(f"{PATH}/{request.match_info['customer']}", done=done)

    customer_path = PATH + "/{customer:[0-9a-f]+}"
    yield admin.page_route(PATH, list_customers, ListCustomers)
    yield admin.page_route(customer_path, show_customer, GetCustomer)
    yield admin.form_route(customer_path, save_terms, SetCustomerTerms)
    yield admin.form_route(f"{customer_path}/move", decide_move, DecideCustomerMove)
    yield admin.form_route(f"{customer_path}/credit", add_credit, AddPrepaidCredit)
    yield admin.form_route(f"{customer_path}/invoice", issue_invoice, IssueMonthlyInvoice)


def _create_supplier_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    node = admin.node

    async def list_suppliers(request: web.Request) -> web.StreamResponse:
        """List this member's trade accounts, with a form to apply for more."""
        return await render(request, {}, FormErrors())

    async def render(request: web.Request, form: Form, errors: FormErrors) -> web.StreamResponse:
        accounts = (await admin.execute(request, ListSuppliers())).accounts

        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            sellers = views.list_other_sellers(node.context, catalog, accounts)
            sellers.pop(node.context.member_id.hex(), None)
            return {"accounts": accounts, "sellers": sellers, "form": form, "errors": errors}

        return await admin.render_page(request, "admin/suppliers.html", build, status=400 if errors else 200)

    async def apply(request: web.Request, form: Form) -> web.StreamResponse:
        """Apply to the selected sellers."""
        errors = FormErrors()
        with errors.catch():
            await admin.execute(request, ApplyToSuppliers(tuple(form.get("sellers", "").split()), form.get("text", "")))
        return await render(request, form, errors) if errors else see_other(SUPPLIERS_PATH, done="application_sent")

    yield admin.page_route(SUPPLIERS_PATH, list_suppliers, ListSuppliers)
    yield admin.form_route(SUPPLIERS_PATH, apply, ApplyToSuppliers)


def _parse_terms(customer: str, form: Form) -> SetCustomerTerms:
    status, note = form.get("status") or None, form.get("note", "")
    if status in ("suspended", "declined"):
        return SetCustomerTerms(customer, status, note=note)
    payment_days = _parse_number(form.get("payment_days", ""))
    if payment_days is None:
        raise InvalidInputError("Enter the payment terms as 0 to 365 days.").for_field("payment_days")
    return SetCustomerTerms(
        customer,
        status,
        credit_limit=form.get("credit_limit", ""),
        currency=form.get("currency", ""),
        payment_days=payment_days,
        monthly_invoice="monthly_invoice" in form,
        exemption_reason=form.get("exemption_reason", ""),
        vat_id_verified="vat_id_verified" in form,
        price_list=form.get("price_list", ""),
        note=note,
    )


def _to_form_values(customer: CustomerView, currency: str) -> Form:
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
