"""Admin page for payment methods."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.protocol.orders.events import PaymentKind
from coopnode.sales.payments.providers import list_payment_kinds
from coopnode.sales.payments.rpc_schemas import (
    AddPaymentMethod,
    ListPaymentMethods,
    PaymentMethodSettings,
    RemovePaymentMethod,
)
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.admin.forms import parse_form
from coopnode.web.admin.pages import AdminPage, PageValues
from coopnode.web.rendering.flash import REMOVED, SAVED

PATH = "/admin/payments"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the payment method routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the payment methods, with a form to add one of the given `kind` or to edit the one given as `name`."""
        listed = await admin.execute(request, ListPaymentMethods())
        if not form:
            new = PaymentMethodSettings(request.query.get("kind", PaymentKind.TRANSFER.value))
            selected = next(
                (method for method in listed.payment_methods if method.name == request.query.get("name")), new
            )
            form = {
                name: "" if value is None or value is False else str(value) for name, value in asdict(selected).items()
            }
        return {
            "listed": listed,
            "kinds": list_payment_kinds(),
            # Without a provider's secrets, which are never sent back to the browser.
            "form": {name: form.get(name, "") for name in PaymentMethodSettings.__struct_fields__},
        }

    page = AdminPage(admin, PATH, "admin/payments.html", load, inputs=PaymentMethodSettings)
    yield page.route(ListPaymentMethods)
    yield page.action("", AddPaymentMethod, SAVED, _parse_form)
    yield page.button("/remove", RemovePaymentMethod, REMOVED)


def _parse_form(form: Form) -> AddPaymentMethod:
    """Parse the payment method form. Raises InvalidInputError."""
    method = parse_form(PaymentMethodSettings, form)
    return AddPaymentMethod(method, form.get("api_key", ""), form.get("webhook_secret", ""))
