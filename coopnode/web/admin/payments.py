"""Admin page for payment methods."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import translate_message
from coopnode.protocol.orders.events import PaymentKind
from coopnode.sales.payments.providers import list_payment_kinds
from coopnode.sales.payments.rpc_schemas import (
    AddPaymentMethod,
    ListPaymentMethods,
    PaymentMethodSettings,
    RemovePaymentMethod,
)
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/payments"
TEXT_FIELDS = ("kind", "name", "iban", "bic", "account_holder", "url", "text", "currency")
"""Stripe's secrets are not among them, since they are never sent back to the browser."""


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the payment method routes."""

    async def show_payment_methods(request: web.Request) -> web.StreamResponse:
        """List the payment methods, with a form to add one of the given `kind` or to edit the one given as `name`."""
        return await render(request, None, "")

    async def render(request: web.Request, form: Form | None, error_message: str) -> web.StreamResponse:
        listed = await admin.execute(request, ListPaymentMethods())
        if form is None:
            new = PaymentMethodSettings(request.query.get("kind", PaymentKind.TRANSFER.value))
            selected = next(
                (method for method in listed.payment_methods if method.name == request.query.get("name")), new
            )
            form = {
                name: "" if value is None or value is False else str(value) for name, value in asdict(selected).items()
            }
        values = {
            "listed": listed,
            "kinds": list_payment_kinds(),
            "form": {name: form.get(name, "") for name in PaymentMethodSettings.__struct_fields__},
            "error_message": error_message,
        }
        return await admin.render_page(
            request, "admin/payments.html", lambda *_: values, status=400 if error_message else 200
        )

    async def save_payment_method(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a payment method."""
        try:
            await admin.execute(request, _parse_form(form))
        except NodeError as error:
            return await render(request, form, translate_message(error))
        return see_other(PATH, done="saved")

    async def remove_payment_method(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete a payment method."""
        await admin.execute(request, RemovePaymentMethod(form.get("name", "")))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_payment_methods, ListPaymentMethods)
    yield admin.form_route(PATH, save_payment_method, AddPaymentMethod)
    yield admin.form_route(f"{PATH}/remove", remove_payment_method, RemovePaymentMethod)


def _parse_form(form: Form) -> AddPaymentMethod:
    """Parse the payment method form. Raises InvalidInputError."""
    days = form.get("due_days", "").strip()
    if days and not (days.isascii() and days.isdigit() and len(days) < 4):
        raise InvalidInputError("Enter the number of days as a whole number.")
    method = PaymentMethodSettings(
        **{name: form.get(name, "").strip() for name in TEXT_FIELDS},
        due_days=int(days) if days else None,
        members_only="members_only" in form,
    )
    return AddPaymentMethod(method, form.get("api_key", ""), form.get("webhook_secret", ""))
