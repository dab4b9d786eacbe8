"""Admin pages for member discounts, both offered and received."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime

from aiohttp import web
from msgspec.structs import asdict

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.money import format_amount
from coopnode.common.schemas import Json
from coopnode.protocol.catalog.discounts import CRITERION, MEMBERS
from coopnode.protocol.governance import parameters
from coopnode.sales.discounts.rpc_schemas import DiscountView, ListDiscounts, RemoveDiscount, SetDiscount
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form
from coopnode.web.middleware.redirects import see_other

PATH = "/admin/discounts"
FIELDS = (
    *("name", "audience", "percent", "price", "currency"),
    *("category", "tag", "skus", "min_quantity", "until", "applies_to_tiers"),
)


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the discount routes."""
    node = admin.node

    async def show_discounts(request: web.Request) -> web.StreamResponse:
        """List the discounts, with a form to add one or to edit the one given as `name`."""
        return await render(request, None, "")

    async def render(
        request: web.Request, form: Form | None, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        result = await admin.execute(request, ListDiscounts())
        selected = next((discount for discount in result.discounts if discount.name == request.query.get("name")), None)
        values = form if form is not None else _to_form_values(selected, node.context.config.currency)

        def build(_tx: Transaction, _catalog: CatalogReader) -> Json:
            return {
                **asdict(result),
                "form": {name: values.get(name, "") for name in FIELDS},
                "criteria": parameters.get_criteria(node.context.require_membership().roster.policy),
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/discounts.html", build, status=status)

    async def save_discount(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a discount."""
        try:
            await admin.execute(request, _parse_form(form))
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="discount_saved")

    async def remove_discount(request: web.Request, form: Form) -> web.StreamResponse:
        """Delete a discount."""
        await admin.execute(request, RemoveDiscount(form.get("name", "")))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_discounts, ListDiscounts)
    yield admin.form_route(PATH, save_discount, SetDiscount)
    yield admin.form_route(f"{PATH}/remove", remove_discount, RemoveDiscount)


def _parse_form(form: Form) -> SetDiscount:
    audience, _, criterion = form.get("audience", MEMBERS).partition(":")
    return SetDiscount(
        name=form.get("name", ""),
        audience=audience,
        criterion=criterion,
        percent=form.get("percent", ""),
        price=form.get("price", ""),
        currency=form.get("currency", ""),
        category=form.get("category", ""),
        tag=form.get("tag", ""),
        skus=tuple(sku.strip() for sku in form.get("skus", "").split(",") if sku.strip()),
        min_quantity=form.get("min_quantity", ""),
        applies_to_tiers="applies_to_tiers" in form,
        until=form.get("until", ""),
    )


def _to_form_values(discount: DiscountView | None, currency: str) -> Form:
    """Return the form values for a discount."""
    if discount is None:
        return {"currency": currency, "audience": MEMBERS}
    price, until_ms = discount.unit_price, discount.until_ms
    return {
        "name": discount.name,
        "audience": f"{CRITERION}:{discount.criterion}" if discount.audience == CRITERION else discount.audience,
        "percent": "" if discount.discount_bp is None else f"{discount.discount_bp / 100:g}",
        "price": "" if price is None else format_amount(price.minor, price.currency),
        "currency": currency if price is None else price.currency,
        "category": " > ".join(discount.category),
        "tag": discount.tag,
        "skus": ", ".join(discount.skus),
        "min_quantity": str(discount.min_quantity or ""),
        "applies_to_tiers": "1" if discount.applies_to_tiers else "",
        "until": "" if until_ms is None else datetime.fromtimestamp(until_ms / 1_000, UTC).strftime("%Y-%m-%d"),
    }
