"""Admin pages for discount codes, and for member discounts both offered and received."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from msgspec.structs import asdict

from coopnode.common.money import format_amount
from coopnode.protocol.catalog.discounts import CRITERION, MEMBERS
from coopnode.protocol.governance import parameters
from coopnode.shop.discounts import rpc_schemas
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.forms import parse_form, require_free_name
from coopnode.shop.site.admin.pages import AdminPage, PageValues
from coopnode.shop.site.flash import REMOVED, flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/discounts"
_DISCOUNT_SAVED = flash("discount_saved", "Saved. The discount is visible to members only.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the discount routes."""
    node = admin.node

    async def load(request: web.Request, form: Form) -> PageValues:
        """List the discounts, with a form to add one or to edit the one given as `name`."""
        result = await admin.execute(request, rpc_schemas.ListDiscounts())
        selected = next((discount for discount in result.discounts if discount.name == request.query.get("name")), None)
        values = form or _to_form_values(selected, node.context.config.currency)
        criteria = parameters.get_criteria(node.context.coop.state.policy) if node.context.coop else {}
        return {**asdict(result), "form": values, "criteria": criteria}

    async def load_codes(request: web.Request, form: Form) -> PageValues:
        """List the discount codes, with a form to add one or to edit the one given as `code`."""
        codes = (await admin.execute(request, rpc_schemas.ListDiscountCodes())).codes
        selected = (to_code_form(view) for view in codes if view.code == request.query.get("code"))
        return {"codes": codes, "form": form or next(selected, {})}

    async def save(request: web.Request, form: Form) -> web.StreamResponse:
        """Create a discount, or replace the one that is being edited."""
        saved = (await admin.execute(request, rpc_schemas.ListDiscounts())).discounts
        require_free_name(form, (discount.name for discount in saved))
        await admin.execute(request, _parse_form(form))
        return see_other(PATH, done=_DISCOUNT_SAVED)

    code_page = AdminPage(
        admin, f"{PATH}/codes", "admin/discount_codes.html", load_codes, inputs=rpc_schemas.SetDiscountCode
    )
    yield code_page.route(rpc_schemas.ListDiscountCodes)
    yield code_page.action("", rpc_schemas.SetDiscountCode, flash("code_saved", "Saved."))
    yield code_page.button("/remove", rpc_schemas.RemoveDiscountCode, REMOVED)
    page = AdminPage(admin, PATH, "admin/discounts.html", load, inputs=rpc_schemas.SetDiscount)
    yield page.route(rpc_schemas.ListDiscounts)
    yield page.form("", save, rpc_schemas.SetDiscount)
    yield page.button("/remove", rpc_schemas.RemoveDiscount, REMOVED)


def _parse_form(form: Form) -> rpc_schemas.SetDiscount:
    audience, _, criterion = form.get("audience", MEMBERS).partition(":")
    return parse_form(rpc_schemas.SetDiscount, form, audience=audience, criterion=criterion, allow_unknown_skus=False)


def _to_form_values(discount: rpc_schemas.DiscountView | None, currency: str) -> Form:
    """Return the form values for a discount."""
    if discount is None:
        return {"currency": currency, "audience": MEMBERS}
    price = discount.unit_price
    return {
        "name": discount.name,
        "saved_name": discount.name,
        "audience": f"{CRITERION}:{discount.criterion}" if discount.audience == CRITERION else discount.audience,
        "percent": "" if discount.discount_bp is None else f"{discount.discount_bp / 100:g}",
        "price": "" if price is None else format_amount(price.minor, price.currency),
        "currency": currency if price is None else price.currency,
        "category": " > ".join(discount.category),
        "tag": discount.tag,
        "skus": "\n".join(discount.skus),
        "min_quantity": str(discount.min_quantity or ""),
        "applies_to_tiers": "1" if discount.applies_to_tiers else "",
        "until": discount.until,
    }


def to_code_form(view: rpc_schemas.DiscountCodeView) -> Form:
    """Return the form values for editing a discount code."""
    prices = {"amount": view.amount, "minimum": view.minimum}
    return {
        **{name: str(getattr(view, name) or "") for name in ("code", "first_day", "last_day", "max_uses")},
        **{name: format_amount(price.minor, price.currency) for name, price in prices.items() if price},
        "percent": f"{view.discount_bp / 100:g}" if view.discount_bp else "",
        "skus": "\n".join(view.skus),
        "replace": "1",
    }
