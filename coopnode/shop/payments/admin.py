"""Admin page for payment methods."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.protocol.orders.events import PaymentKind
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.settings import load_account_scheme
from coopnode.shop.payments import rpc_schemas
from coopnode.shop.payments.providers import list_payment_kinds
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED, SAVED

PATH = "/admin/payments"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the payment method routes."""

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the payment methods, with a form to add one of the given `kind` or to edit the one given as `name`."""
        listed = await admin.execute(request, rpc_schemas.ListPaymentMethods())
        if not form:
            new = rpc_schemas.PaymentMethodSettings(request.query.get("kind", PaymentKind.TRANSFER.value))
            selected = next(
                (method for method in listed.payment_methods if method.name == request.query.get("name")), new
            )
            form = {
                name: "" if value is None or value is False else str(value) for name, value in asdict(selected).items()
            } | {"shipping_methods": "\n".join(selected.shipping_methods)}
        context = admin.node.context
        return {
            "deliveries": await admin.node.read(
                lambda tx: SellerTerms(tx, context, context.member_id).list_shipping_methods()
            ),
            "listed": listed,
            "account_scheme": await admin.node.read(load_account_scheme, admin.node.context),
            "kinds": list_payment_kinds(),
            # Without a provider's secrets, which are never sent back to the browser.
            "form": {name: form.get(name, "") for name in rpc_schemas.PaymentMethodSettings.__struct_fields__},
        }

    page = AdminPage(admin, PATH, "admin/payments.html", load, inputs=rpc_schemas.PaymentMethodSettings)
    yield page.route(rpc_schemas.ListPaymentMethods)
    yield page.action("", rpc_schemas.AddPaymentMethod, SAVED, _parse_form)
    yield page.button("/remove", rpc_schemas.RemovePaymentMethod, REMOVED)


def _parse_form(form: Form) -> rpc_schemas.AddPaymentMethod:
    """Parse the payment method form. Raises InvalidInputError."""
    method = parse_form(rpc_schemas.PaymentMethodSettings, form)
    return rpc_schemas.AddPaymentMethod(method, form.get("api_key", ""), form.get("webhook_secret", ""))
