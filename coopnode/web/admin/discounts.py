"""Admin pages for member discounts, both offered and received."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NodeError
from coopnode.common.i18n import translate_message
from coopnode.common.schemas import Json
from coopnode.protocol.catalog.discounts import CRITERION, MEMBERS
from coopnode.protocol.governance import parameters
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth, Form, see_other

PATH = "/admin/discounts"
TEXT_FIELDS = ("percent", "price", "currency", "category", "tag", "min_quantity", "until")
_CRITERION_PREFIX = f"{CRITERION}:"


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the discount routes."""
    node = admin.node

    async def show_discounts(request: web.Request) -> web.StreamResponse:
        """List the discounts with a form to add one or edit `name`."""
        return await render(request, None, "")

    async def render(
        request: web.Request, form: Form | None, error_message: str, status: int = 200
    ) -> web.StreamResponse:
        result = await admin.run_operation("discount.list")
        selected = next(
            (discount for discount in result["discounts"] if discount["name"] == request.query.get("name")), None
        )
        values = dict(form) if form is not None else _to_form_values(selected, node.context.config.currency)

        def build(_tables: Transaction, catalog: CatalogReader) -> Json:
            me = node.context.member_id.hex()
            return {
                **result,
                "one": {
                    name: values.get(name, "")
                    for name in ("name", "audience", "members", "skus", "applies_to_tiers", *TEXT_FIELDS)
                },
                "others": [member for member in catalog.list_members() if member["member"] != me],
                "criteria": parameters.get_criteria(node.context.require_membership().roster.policy),
                "error_message": error_message,
            }

        return await admin.render_page(request, "admin/discounts.html", build, status=status)

    async def save_discount(request: web.Request, form: Form) -> web.StreamResponse:
        """Create or update a discount."""
        audience, _, criterion = form.get("audience", MEMBERS).partition(":")
        try:
            await admin.run_operation(
                "discount.set",
                name=form.get("name", ""),
                audience=audience,
                criterion=criterion,
                members=form.get("members", "").split(),
                skus=[sku.strip() for sku in form.get("skus", "").split(",") if sku.strip()],
                applies_to_tiers="applies_to_tiers" in form,
                **{name: form.get(name, "") for name in TEXT_FIELDS},
            )
        except NodeError as error:
            return await render(request, form, translate_message(error), 400)
        return see_other(PATH, done="discount")

    async def remove_discount(_: web.Request, form: Form) -> web.StreamResponse:
        """Delete a discount."""
        await admin.run_operation("discount.remove", name=form.get("name", ""))
        return see_other(PATH, done="gone")

    yield admin.page_route(PATH, show_discounts)
    yield admin.form_route(PATH, save_discount)
    yield admin.form_route(f"{PATH}/remove", remove_discount)


def _to_form_values(discount: Json | None, currency: str) -> Json:
    """Return the form values for a discount."""
    if discount is None:
        return {"currency": currency, "audience": MEMBERS}
    amount, _, price_currency = (discount["price"] or {"text": ""})["text"].partition(" ")
    until_ms = discount["until_ms"]
    return {
        "name": discount["name"],
        "audience": f"{_CRITERION_PREFIX}{discount['criterion']}"
        if discount["audience"] == CRITERION
        else discount["audience"],
        "members": "\n".join(member["member"] for member in discount["members"]),
        "percent": "" if discount["discount_bp"] is None else f"{discount['discount_bp'] / 100:g}",
        "price": amount,
        "currency": price_currency or currency,
        "category": " > ".join(discount["category"] or ()),
        "tag": discount["tag"] or "",
        "skus": ", ".join(discount["skus"] or ()),
        "min_quantity": str(discount["min_quantity"] or ""),
        "applies_to_tiers": "1" if discount["applies_to_tiers"] else "",
        "until": "" if until_ms is None else datetime.fromtimestamp(until_ms / 1_000, UTC).strftime("%Y-%m-%d"),
    }
