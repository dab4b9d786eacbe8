"""Admin pages to enter a phone or counter order, correct a customer's details, and list customers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import count, takewhile

import msgspec
from aiohttp import web

from coopnode.common.email_addresses import parse_email
from coopnode.common.i18n import _
from coopnode.common.inputs import parse_past_time_ms
from coopnode.common.money import format_milli, parse_quantity_input
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity
from coopnode.shop.cart.pages.checkout_form import parse_address
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.loading import get_customer_id
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME
from coopnode.shop.orders.rpc_schemas import (
    REMOVABLE_DETAILS,
    CloseOrder,
    CorrectCustomer,
    CreateOrder,
    CustomerDetails,
    GetOrder,
    HonorPrice,
    ListCustomers,
    OrderView,
    PreviewOrder,
    SubmitOrderAction,
    WriteOffOrder,
)
from coopnode.shop.orders.schemas import OrderItemInput, PostalAddress
from coopnode.shop.payments.methods import list_staff_methods
from coopnode.shop.shipping.delivery_days import load_schedules
from coopnode.shop.site.admin import lists
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import FormErrors, InvalidFormError, parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues, operation_route
from coopnode.shop.site.flash import ORDER_UPDATED, flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/orders"
MAX_ROWS = 99
ROWS_PER_STEP = 3
_ORDER_CREATED = flash("order_created", "Order created.")
_ADDRESS_KINDS = ("shipping", "billing")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes. They must come before those that take any segment for an order's ID."""
    context = admin.node.context

    async def load_new_order(request: web.Request, form: Form) -> PageValues:
        """Show the form for a new order. The query parameter `copy` names a sale from which to fill it in."""
        original = None
        if not form and (original_id := request.query.get("copy")):
            original = await admin.execute(request, GetOrder(original_id, "seller"))

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            terms = SellerTerms(tx, context, context.member_id)
            defaults = {f"{kind}_country": terms.get_profile().get("country", "") for kind in _ADDRESS_KINDS}
            if original:
                account_id = get_customer_id(context, load_order(tx, bytes.fromhex(original.id)))
                defaults |= _to_copy_form(original, account_id)
            values = form or defaults | {"idempotency_key": context.env.random_bytes(16).hex()}
            added_rows = ROWS_PER_STEP if "more" in form or not form else 0
            return {
                "form": values,
                "row_count": min(len(_list_rows(values)) + added_rows, MAX_ROWS),
                "first_added_row": len(_list_rows(form)) if "more" in form else None,
                "shipping_methods": [method.name for method in terms.list_shipping_methods()],
                "pickup_places": [place.name for place in terms.offered_places],
                "payment_methods": list_staff_methods(tx),
                "accounts": [
                    (company.customer_id.hex(), company.details.name)
                    for company in get_accounts(tx).list_companies(context)
                ],
                "has_days": bool(load_schedules(terms)),
                "has_codes": terms.has_discount_codes,
            }

        return build

    async def create_order(request: web.Request, form: Form) -> web.StreamResponse:
        """Create the order. With `more`, only add rows to the form, and with `preview`, show the total."""
        if "more" in form:
            return await new_page.render(request, form)
        errors = FormErrors()
        items = []
        for row in _list_rows(form):
            with errors.catch(f"quantity{row}"):
                if sku := form[f"sku{row}"].strip():
                    items.append(OrderItemInput(sku=sku, quantity=parse_quantity_input(form.get(f"quantity{row}", ""))))
        occurred_at_ms = None
        with errors.catch("occurred_at"):
            occurred_at_ms = parse_past_time_ms(form.get("occurred_at", ""), context.config.zone, context.env.now_ms())
        places = await admin.node.read(lambda tx: SellerTerms(tx, context, context.member_id).offered_places)
        is_delivery = form.get("shipping_method", "") not in ("", *(place.name for place in places))
        customer = parse_customer(form, errors, needs_shipping_address=is_delivery and not form.get("account"))
        draft = parse_form(CreateOrder, form, items=items, customer=customer, occurred_at_ms=occurred_at_ms)
        if "preview" in form:
            total = await admin.execute(request, PreviewOrder(draft))
            return await new_page.render(request, form, total=total)
        order = await admin.execute(request, draft)
        return see_other(f"{PATH}/{order.id}", side="seller", done=_ORDER_CREATED)

    async def separate_additions(request: web.Request, form: Form) -> web.StreamResponse:
        """Withdraw a pending change, and show its additional goods in the form for a new order.

        Only a customer's own site can sign their consent, so this is how staff take it by phone.
        """
        order = await admin.execute(request, GetOrder(request.match_info["order"], "seller"))
        answer = {"amendment": form.get("amendment", "")}
        await admin.execute(request, SubmitOrderAction(order.id, "reject_amendment", answer, side="seller"))
        values = {**_to_addition_form(order), "idempotency_key": context.env.random_bytes(16).hex()}
        return await new_page.render(request, values)

    async def load_customer(request: web.Request, form: Form) -> PageValues:
        """Show the form for correcting an order's customer details."""
        order = await admin.execute(request, GetOrder(request.match_info["order"], "seller"))
        return {"order": order, "form": form or to_form_values(order.customer)}

    async def load_customers(request: web.Request, _form: Form) -> PageValues:
        """List the customers. Query parameters: `q` and `page`."""
        page = lists.parse_page(request)
        text = request.query.get("q", "")
        result = await admin.execute(request, ListCustomers(text, lists.PAGE_SIZE, (page - 1) * lists.PAGE_SIZE))
        return {"result": result, "form": {"q": text}, "page": page, "page_size": lists.PAGE_SIZE}

    new_page = AdminPage(admin, f"{PATH}/new", "admin/new_order.html", load_new_order)
    yield new_page.route(CreateOrder)
    yield new_page.form("", create_order, CreateOrder)
    yield admin.form_route(
        PATH + "/{order}/separate", separate_additions, SubmitOrderAction.for_seller("reject_amendment")
    )
    yield AdminPage(admin, f"{PATH}/customers", "admin/customer_list.html", load_customers).route(ListCustomers)
    page = AdminPage(admin, PATH + "/{order}/customer", "admin/order_customer.html", load_customer)
    yield operation_route(admin, PATH + "/{order}/honor", HonorPrice, PATH + "/{order}?side=seller", ORDER_UPDATED)
    yield operation_route(admin, PATH + "/{order}/close", CloseOrder, PATH + "/{order}?side=seller", ORDER_UPDATED)
    yield operation_route(
        admin, PATH + "/{order}/write-off", WriteOffOrder, PATH + "/{order}?side=seller", ORDER_UPDATED
    )
    yield page.route(CorrectCustomer)
    yield page.action("", CorrectCustomer, ORDER_UPDATED, _parse_correction, to=PATH + "/{order}?side=seller")


def _list_rows(form: Form) -> list[int]:
    return list(takewhile(lambda row: f"sku{row}" in form, count()))


def _to_addition_form(order: OrderView) -> Form:
    """Return a new order's fields for the goods that a pending amendment adds, with the same customer and delivery."""
    lines = order.pending_amendment.lines if order.pending_amendment else ()
    additions: dict[str, Quantity] = {}
    for line in lines:
        additions.setdefault(line.sku, line.quantity - line.previous_quantity)  # A deposit line repeats its SKU.
    return {
        **_to_order_form(order, additions.items()),
        "delivery_date": order.delivery_date,
        "addition_to": order.id,
        "note": _("Belongs with order {number}.", number=order.number),
    }


def _to_copy_form(order: OrderView, account_id: bytes | None) -> Form:
    """Return a new order's fields that repeat *order*, without its day, prices, payments and handover."""
    return {
        **_to_order_form(order, order.wanted_items),
        "account": account_id.hex() if account_id else "",
        "email": "" if account_id else order.customer.email,  # An account's address may have changed.
        "payment_method": order.payment.method.name if order.payment.method else "",
        "note": order.note,
    }


def _to_order_form(order: OrderView, items: Iterable[tuple[str, Quantity]]) -> Form:
    """Return a new order's fields for *items*, with the customer and shipping method of *order*."""
    method = order.shipping_method
    values = {
        **to_form_values(order.customer),
        "shipping_method": method.name if method and method.name != PICKUP_METHOD_NAME else "",
    }
    for row, (sku, quantity) in enumerate(items):
        values[f"sku{row}"] = sku
        values[f"quantity{row}"] = format_milli(int(quantity * 1_000))
    return values


def _parse_correction(form: Form) -> CorrectCustomer:
    customer = parse_customer(form, FormErrors())
    shown = (name for name in REMOVABLE_DETAILS if name.replace("_address", "_street") in form)
    return CorrectCustomer(form["order"], customer, tuple(name for name in shown if not getattr(customer, name)))


def to_form_values(customer: CustomerDetails) -> Form:
    """Return the values of the fields that `parse_customer` reads."""
    values: Json = msgspec.to_builtins(customer)
    for kind in _ADDRESS_KINDS:
        values |= {f"{kind}_{name}": text for name, text in values.pop(f"{kind}_address", {}).items()}
    return values


def parse_customer(form: Form, errors: FormErrors, *, needs_shipping_address: bool = False) -> CustomerDetails:
    """Return the customer's details. Raises InvalidFormError with their errors and those already in *errors*."""
    form = {name: text.strip() for name, text in form.items()}
    customer = CustomerDetails(form.get("name", ""), form.get("email", ""), form.get("phone", ""))
    with errors.catch("email"):
        parse_email(customer.email)
    for kind in _ADDRESS_KINDS:
        is_needed = needs_shipping_address and kind == "shipping"
        if is_needed or any(form.get(f"{kind}_{name}") for name in ("name", "street", "postcode", "city")):
            setattr(customer, f"{kind}_address", PostalAddress(**parse_address(form, kind, errors)))
    if errors:
        raise InvalidFormError(errors)
    return customer
