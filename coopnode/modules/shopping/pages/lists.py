"""Shopping list pages for guests and members: enter a list, check the proposal and confirm it.

Lists are not stored. All state is encoded in a form field and round-trips through the browser, so no login is needed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError, ParseError
from coopnode.common.i18n import translate_message
from coopnode.common.money import parse_quantity
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.modules.shopping import models, operations
from coopnode.modules.shopping.cart_pricing import ListPricer
from coopnode.modules.shopping.match_models import SKIP_LINE, LinePreference
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.service import ShoppingService
from coopnode.node.catalog.models import SearchQuery
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.middleware import fair_queue
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.cart.pages.cart import get_campaign_id, load_cart, parse_cart_item, save_cart
from coopnode.shop.site import csrf
from coopnode.shop.site.admin.auth import AdminAuth
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.frames import get_referral
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import CART_PATH, find_customer_id, render_page

PATH = "/list"
MultiForm = Mapping[str, Sequence[str]]
"""Form values by field name. An uploaded file is represented by its text."""


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the shopping list page routes."""
    node = services.node
    auth = AdminAuth(node)

    async def show_list_form(request: web.Request) -> web.Response:
        """Show the shopping list form. A script prefills it when a shared link is opened."""
        return await render_list_form(services, request, PATH)

    async def show_matches(request: web.Request, form: MultiForm | None = None) -> web.Response:
        """Show the proposal for a shopping list.

        The form supplies the list as `text`, as a `file`, or as an encoded `list` that includes the buyer's product
        choices. *form* is a confirmation that has to be shown again.
        """
        is_repriced = form is not None
        try:
            form = form or await read_multi_form(request)
            shopping_list = await read_list(services, request, form)
            buyer_id = await auth.get_buyer_id(request)
            matches = await node.services.get(ShoppingService).match_list(
                shopping_list, SearchQuery(excluded_seller=buyer_id), customer_id=await find_customer_id(node, request)
            )
        except NodeError as error:
            return await render_list_form(services, request, PATH, form, error)

        asks_partners = "partners" in form and "preview" not in form
        if asks_partners:
            fair_queue.release_slot(request)  # the buyer's other pages must not wait for a partner
            matches = await node.services.get(ShoppingService).ask_partners(matches)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            pricer = ListPricer(tx, node.context, catalog, campaign_id=get_campaign_id(node, request))
            return {
                "shopping_list": shopping_list,
                "encoded_list": models.encode_list_link(shopping_list),
                "matches": matches,
                "found": sum(bool(match.acceptable_products) for match in matches),
                "estimate": pricer.price_proposal(matches),
                "is_repriced": is_repriced,
                "asks_partners": asks_partners,
                "coverage": catalog.get_coverage(),
                "note": listing_lookup.get_outage_note(node),
            }

        return await render_page(node, request, "shop/list_matches.html", build)

    async def confirm_list(request: web.Request) -> web.Response:
        """Add the selected offers to the cart. The list is not matched again, so they are the ones that were shown."""
        csrf.check_origin(request, node.context.config.public_url)
        form = await read_multi_form(request)
        if _has_unpriced_quantity(form):
            return await show_matches(request, form)
        await read_list(services, request, form)  # remembers the choices
        picks = (_get_text(form, f"pick{index}").partition(":")[2] for index in range(models.MAX_LIST_ITEMS))
        items = [parse_cart_item(text) for text in picks if text]
        cart = (await load_cart(node, request)).add_items(items, referrer=get_referral(request, node.context))
        return await save_cart(
            node, request, cart, see_other(CART_PATH, done="added") if items else see_other(CART_PATH)
        )

    # The cart's cookie is sent only to paths below the cart's.
    return [web.get(PATH, show_list_form), web.post(PATH, show_matches), web.post(f"{CART_PATH}/list", confirm_list)]


async def read_list(services: WebServices, request: web.Request, form: MultiForm) -> ShoppingList:
    """Parse a posted list. For a signed-in member or buyer, save its choices and add those saved earlier."""
    node = services.node
    country = await node.read(get_shop_country, node.context)
    shopping_list = await asyncio.to_thread(parse_list_form, form, country)
    if await AdminAuth(node).is_authorized_form(request, _get_text(form, csrf.CSRF_FIELD), Permission.PURCHASING_WRITE):
        account_id = operations.MEMBER_ACCOUNT
    elif session := await BuyerAuth(node).find_session(request):
        csrf.check_origin(request, node.context.config.public_url)
        account_id = session.user.account_id
    else:
        return shopping_list
    keys = [models.get_line_key(line) for line in await asyncio.to_thread(shopping_list.parse_lines)]
    # Choices that only came with someone else's link are not the buyer's own. A skip is for one list only.
    changed = [
        key
        for index, key in enumerate(keys)
        if _read_choice(form, index) and shopping_list.preferences[key] != SKIP_LINE
    ]
    if changed and "preview" not in form:
        await node.write(operations.save_preferences, shopping_list, changed, account_id)
    saved = await node.read(operations.load_preferences, account_id)
    preferences = {key: saved[key] for key in keys if key in saved} | dict(shopping_list.preferences)
    return replace(shopping_list, preferences=preferences)


async def render_list_form(
    services: WebServices,
    request: web.Request,
    action: str,
    form: MultiForm | None = None,
    error: NodeError | None = None,
) -> web.Response:
    """Show the shopping list form, with the text of a rejected *form*. A shared link is posted to the path *action*."""
    form = form or {}
    text = _get_text(form, "text")
    if "text" not in form and (link := _get_text(form, "list")):
        with suppress(InvalidInputError):
            text = models.decode_list_link(link).text
    values: Json = {"text": text, "shared_link_action": action}
    if error is not None:
        values["errors"] = FormErrors.of(translate_message(error))
    template = "shop/shopping_list.html"
    status = 200 if error is None else 400
    return await render_page(services.node, request, template, values, status=status)


async def read_multi_form(request: web.Request) -> MultiForm:
    """Read the posted form. Raises InvalidInputError if an uploaded file is not text."""
    form = await read_posted_form(request)
    return form.texts | {name: [models.decode_text_file(files[-1].file.read())] for name, files in form.files.items()}


def parse_list_form(form: MultiForm, country: str = "") -> ShoppingList:
    """Parse a shopping list and the product choices made on the previous page. Raises InvalidInputError."""
    link = _get_text(form, "list")
    text = _get_text(form, "text")
    shopping_list = models.decode_list_link(link) if link else ShoppingList()
    if "text" in form:
        shopping_list = replace(shopping_list, text=text)
    if "file" in form:
        shopping_list = replace(shopping_list, text=_get_text(form, "file"))
    if not shopping_list.text.strip():
        raise InvalidInputError("Enter the items you need, one per line.")
    for index, line in enumerate(shopping_list.parse_lines(country)):
        if (preference := _read_choice(form, index)) is not None:
            shopping_list = shopping_list.with_preference(line, preference)
        if milli := _read_quantity(form, index, models.get_line_quantity(line).milli):
            shopping_list = replace(shopping_list, quantities_milli={**shopping_list.quantities_milli, line.raw: milli})
    return shopping_list


def _read_quantity(form: MultiForm, index: int, current_milli: int) -> int | None:
    """Return a line's new quantity in thousandths, or None if it is unchanged. Raises InvalidInputError."""
    if f"quantity{index}" not in form:
        return None
    with suppress(ParseError):
        milli = parse_quantity(_get_text(form, f"quantity{index}"), decimal=".")
        if milli == current_milli:
            return None
        if 0 < milli <= models.MAX_LINE_MILLI:
            return milli
    raise InvalidInputError("Enter the quantity as a number, such as 3 or 0.35.")


def _has_unpriced_quantity(form: MultiForm) -> bool:
    """Return whether a quantity has changed since the form's packs were counted."""
    indexes = (index for index in range(models.MAX_LIST_ITEMS) if f"quantity{index}" in form)
    return any(_get_text(form, f"quantity{index}") != _get_text(form, f"priced{index}") for index in indexes)


def _read_choice(form: MultiForm, index: int) -> LinePreference | None:
    """Return what the buyer has chosen for a line, or None if they changed nothing.

    A pick is "product:member:quantity:sku", or 0 for `SKIP_LINE`.
    """
    number = _get_text(form, f"pick{index}").partition(":")[0]
    is_valid = number.isascii() and number.isdigit() and len(number) <= 20 and int(number) < 2**64
    if not is_valid or number == _get_text(form, f"proposed{index}"):
        return None
    return LinePreference(only=frozenset({int(number)}))


def _get_text(form: MultiForm, name: str) -> str:
    return form[name][0] if name in form else ""
