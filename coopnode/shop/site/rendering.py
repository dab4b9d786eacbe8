"""Template rendering: one database snapshot per page, in the visitor's language.

Pages load no third-party resources and work without JavaScript. All user-supplied text is sanitized and autoescaped.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping, MutableMapping, Sequence
from functools import cache, lru_cache, partial
from importlib import resources
from typing import Any
from urllib.parse import quote, urlsplit

import jinja2
from aiohttp import web
from markupsafe import Markup
from msgspec import Struct

import coopnode
from coopnode.common import i18n, regions
from coopnode.common.branding import BRANDING_PARAMETER, CoopBranding, read_branding
from coopnode.common.country_defaults import has_eu_rules, has_net_prices, has_withdrawal_right
from coopnode.common.features import Module, get_modules, list_shop_features
from coopnode.common.i18n import get_weekday_names
from coopnode.common.money import format_money
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.common.session_cookies import get_buyer_cookie_name, get_session_cookie_name
from coopnode.node.catalog.holidays import ShopHoliday
from coopnode.node.catalog.listing_links import get_image_path
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.governance.schemas import TECHNICAL_ENTRY_KINDS
from coopnode.node.runtime import audit
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import json_ld
from coopnode.node.server.headers import CACHEABLE_KEY, mark_no_store, mark_private
from coopnode.node.server.middleware.resubmission import mark_forms
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers import sign_in
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts.pricing import open_catalog
from coopnode.shop.invoices.tax_ids import get_tax_number_label, get_vat_id_label
from coopnode.shop.legal import texts as legal_texts
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.products import placeholders, result_lists
from coopnode.shop.shipping.delivery_days import load_published_schedules
from coopnode.shop.shipping.rpc_schemas import PickupPlace
from coopnode.shop.shipping.schedules import DeliverySchedule
from coopnode.shop.site import audit_descriptions, colors, filters
from coopnode.shop.site.flash import get_flash_message
from coopnode.shop.site.frames import get_referral
from coopnode.shop.site.hooks import page_frame
from coopnode.shop.site.identity import get_identity
from coopnode.shop.site.menu import list_menu_links
from coopnode.shop.site.panels import PanelPage, render_panels
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.template_cache import TemplateCache
from coopnode.shop.site.template_whitespace import WhitespaceExtension
from coopnode.shop.treasury import reports
from coopnode.shop.users import admin_sessions, users

SESSION_TOKEN_KEY = web.RequestKey("session_token", str)
"""Request key for a session token that has replaced the one in the cookie."""
MAX_DASHBOARD_CHANGES = 5
ACCOUNT_TEMPLATES = frozenset(
    f"admin/{name}.html"
    for name in ("login", "confirm", "account", "totp", "recovery_codes", "users", "user_invitation", "audit_log")
)
"""Pages that work before the node has a co-op."""
CART_PATH = "/cart"
ContextBuilder = Callable[[Transaction, CatalogReader], Json]


class PageVisitor(Struct, frozen=True):
    """The parts of a request that affect how a page is rendered."""

    path: str = "/"
    """The current URL, used as a return address."""
    session_token: str = ""
    """The session cookie's value, not yet validated."""
    buyer_token: str = ""
    """Likewise for a buyer's account."""


def get_cart_cookie_name(member_id: bytes) -> str:
    """Return the name of the cart cookie, which is scoped to `CART_PATH`."""
    return f"cart_{member_id.hex()[:12]}"


def get_orders_cookie_name(member_id: bytes) -> str:
    """Return the name of the cookie with a guest's order history, which is scoped to the cart and the account."""
    return f"orders_{member_id.hex()[:12]}"


def get_return_cookie_name(member_id: bytes) -> str:
    """Return the name of the session cookie that holds the access token while the buyer is at a payment provider."""
    return f"pay_{member_id.hex()[:12]}"


def get_visitor(request: web.Request, node: NodeRuntime) -> PageVisitor:
    """Return the request's URL and session token, which pages need for rendering."""
    path = request.rel_url.raw_path_qs if request.method in ("GET", "HEAD") else "/"
    cookie = request.cookies.get(get_session_cookie_name(node.context.member_id), "")
    buyer_token = request.cookies.get(get_buyer_cookie_name(node.context.member_id), "")
    return PageVisitor(path, request.get(SESSION_TOKEN_KEY, cookie), buyer_token)


def has_permission(tx: Transaction, node: NodeRuntime, visitor: PageVisitor, permission: Permission) -> bool:
    """Return whether the visitor is logged in and has a permission."""
    current = admin_sessions.find_session(tx, visitor.session_token, node.context.env.now_ms())
    return current is not None and current.can(permission)


def load_customer_id(tx: Transaction, node: NodeRuntime, visitor: PageVisitor) -> bytes | None:
    """Return the ID of the member or company that the visitor buys for, or None for a consumer."""
    business = sign_in.find_business(tx, node.context, visitor.buyer_token)
    if not (business and business.transfer_path) and has_permission(tx, node, visitor, Permission.PURCHASING_WRITE):
        return node.context.member_id
    return None if business is None else business.customer_id


class _TemplateEnvironment(jinja2.Environment):
    def make_globals(self, d: MutableMapping[str, Any] | None) -> MutableMapping[str, Any]:
        """Return a plain dict. Jinja's ChainMap is slow to iterate, which happens on every import and include."""
        return {**self.globals, **(d or {})}


class _ModuleLoader(jinja2.FileSystemLoader):
    """Loads a module's templates, and with them the `FILTERS` in its `filters.py`."""

    def __init__(self, module: Module) -> None:
        super().__init__(module.directory / "templates")
        self._module = module
        self._entry_panels = {f"panels/{module.name}/{slot}.html" for slot in module.entry_panels}

    def get_source(self, environment: jinja2.Environment, template: str) -> tuple[str, str, Callable[[], bool]]:
        source = super().get_source(environment, template)
        if template not in self._entry_panels and self._module.has_file("filters"):
            environment.filters.update(self._module.load("filters:FILTERS"))
        return source


def _create_jinja_environment() -> jinja2.Environment:
    shop_loader = jinja2.FileSystemLoader([feature.directory / "templates" for feature in list_shop_features()])
    jinja_env = _TemplateEnvironment(
        loader=jinja2.ChoiceLoader([shop_loader, *map(_ModuleLoader, get_modules().values())]),
        autoescape=True,
        auto_reload=False,
        undefined=jinja2.StrictUndefined,
        finalize=filters.sanitize_output,
        trim_blocks=True,
        lstrip_blocks=True,
        extensions=[WhitespaceExtension],
    )
    for feature in list_shop_features():
        if feature.has_file("filters"):
            jinja_env.filters.update(feature.load("filters:FILTERS"))
    jinja_env.tests["quota"] = lambda name: name.startswith("quota_")
    jinja_env.tests["has_image"] = get_image_path
    jinja_env.tests["technical_entry"] = TECHNICAL_ENTRY_KINDS.__contains__
    jinja_env.tests["installed"] = lambda name: name in get_modules()
    jinja_env.tests["web"] = lambda text: text.startswith(("https://", "http://"))
    jinja_env.globals.update(
        version=coopnode.__version__,
        languages=i18n.LANGUAGES,
        static=get_static_url,
        panels=render_panels,
        product_data=render_product_json_ld,
        member_data=render_member_json_ld,
        _=filters.translate_html,
        ngettext=filters.translate_html_plural,
        gettext=i18n._,
        link=filters.render_link,
        money=format_money,
        product_grid=result_lists.render_product_grid,
        product_card=result_lists.render_product_card,
        product_image=result_lists.render_product_image,
        category_image=placeholders.render_category_placeholder,
        filter_links=result_lists.render_filter_links,
        read_branding=read_branding,
        theme_url=colors.get_theme_url,
        describe_action=audit_descriptions.describe_action,
        shop_country=i18n.get_country,
        has_eu_rules=has_eu_rules,
        has_withdrawal_right=has_withdrawal_right,
        has_net_prices=has_net_prices,
        order_button_label=legal_texts.get_order_button_label,
        vat_id_label=get_vat_id_label,
        tax_number_label=get_tax_number_label,
        list_countries=regions.list_countries,
        list_weekdays=get_weekday_names,
        list_time_zones=regions.list_time_zones,
        list_currencies=regions.list_currencies,
        list_languages=regions.list_languages,
    )
    return jinja_env


def render_product_json_ld(listings: Sequence[ListingView], site_url: str) -> Markup:
    """Render the JSON-LD for a product and its offers."""
    return _render_json_ld(json_ld.build_product(listings, site_url))


def render_member_json_ld(member: Json, coop: str, site_url: str) -> Markup:
    """Render the JSON-LD for a member."""
    return _render_json_ld(json_ld.build_organization(member, site_url, coop=coop))


def _render_json_ld(value: Json) -> Markup:
    # Use JSON escapes for characters that could garble the surrounding HTML source.
    return Markup(filters.escape_unsafe_json(json_ld.render_script_tag(value)))  # noqa: S704


@cache
def get_static_url(name: str) -> str:
    """Return a static file's URL. It includes a content hash, so browsers can cache it indefinitely."""
    return f"/static/{name}?v={hashlib.sha256(read_static_file(name)).hexdigest()[:12]}"


def read_static_file(name: str) -> bytes:
    """Return the contents of a static file."""
    return (resources.files(__package__) / "static" / name).read_bytes()


_TEMPLATES = _create_jinja_environment()


async def render_page(
    node: NodeRuntime,
    request: web.Request,
    template: str,
    build: ContextBuilder | Json,
    *,
    status: int = 200,
    cacheable: bool = False,
    is_anonymous: bool = False,
) -> web.Response:
    """Render a template from one database snapshot, or a placeholder if there is no co-op yet.

    Set `cacheable` if the page depends only on the database, and `is_anonymous` to show what a guest would see.
    *build* is the template's values, or a function that reads them. A `referral` names the storefront around the page.
    """
    if _TEMPLATES.bytecode_cache is None:
        _TEMPLATES.bytecode_cache = TemplateCache(node.context.data_dir.templates)
    visitor = PageVisitor() if is_anonymous else get_visitor(request, node)
    coop = node.context.coop
    current_coop = None if node.context.has_left else coop
    needs_coop = coop is None and template not in ACCOUNT_TEMPLATES
    if needs_coop and request.path.startswith("/admin"):
        return see_other("/admin/coop")
    if needs_coop:
        return _render_html(visitor, 200, "no_coop.html", node=node.context.config.name)

    def render_in_country(tx: Transaction) -> web.Response:
        with i18n.use_country(get_shop_country(tx, node.context)):
            return render(tx)

    def render(tx: Transaction) -> web.Response:
        current = admin_sessions.find_session(tx, visitor.session_token, node.context.env.now_ms())
        is_logged_in = current is not None

        def can(name: str) -> bool:
            return current is not None and current.can(Permission(name))

        catalog = open_catalog(tx, node.context, node.catalog_cache, load_customer_id(tx, node, visitor))
        panel_page = PanelPage(tx, node, catalog, request)
        common: dict[str, object] = {
            "coop": node.context.config.name if current_coop is None else current_coop.state.name,
            "former_coop": coop.state.name if coop is not None and current_coop is None else None,
            "branding": read_branding(current_coop and current_coop.state.policy.get(BRANDING_PARAMETER)),
            "identity": get_identity(tx, catalog, node.context.member_id),
            "node": node.context.config.name,
            "site": node.context.config.public_url.rstrip("/") or node.url,
            "done": get_flash_message(request.query.get("done", "")) if is_logged_in else "",
            "request_path": request.path,
            "request_query": request.rel_url.raw_query_string,
            "own_member_id": node.context.member_id.hex(),
            "now_ms": node.context.env.now_ms(),
            "alerts": get_alerts(tx, node.context, is_public=not can(Permission.ADMIN_ACCESS)),
            "unranked_count": catalog.unranked_count,
            "cut_off_since_ms": catalog.version.cut_off_since_ms,
            "forwards_searches": node.context.config.replica != ReplicaMode.FULL,
            "images": node.context.config.images,
            "geocoder_host": urlsplit(node.context.config.geocoder_url).hostname,
            "map_credit": node.context.config.map_attribution if node.context.config.map_tile_url else None,
            "sponsors": current_coop and reports.list_sponsors(tx, node.context, catalog),
            "is_logged_in": is_logged_in,
            "business": sign_in.find_business(tx, node.context, visitor.buyer_token),
            "can": can,
            "shows_eu_features": node.context.config.eu_features or has_eu_rules(i18n.get_country()),
            "follows_eu_law": partial(_follows_eu_law, tx, node, catalog),
            "offers_withdrawal": partial(_offers_withdrawal, tx, node, catalog),
            "find_schedules": partial(_find_schedules, tx, node, catalog),
            "find_pickup_places": partial(_find_pickup_places, tx, node, catalog),
            "find_holiday": partial(_find_holiday, tx, node, catalog),
            "panel_page": panel_page,
            "menu_links": partial(list_menu_links, tx),
            "current_user": None if current is None else users.build_user_view(tx, current.user),
            "list_security_changes": lambda: audit.list_recent_changes(
                tx, node.context.env.now_ms(), MAX_DASHBOARD_CHANGES
            ),
            "orders_waiting": tx.table(OrderTable).count(OrderFilter(OrderSide.SELLER, needs_action=True))
            if can(Permission.ORDERS_READ)
            else 0,
            "form_token": admin_sessions.get_csrf_token(visitor.session_token) if is_logged_in else "",
        }
        values = build(tx, catalog) if callable(build) else build
        referral = values.get("referral") or get_referral(request, node.context)
        frame = referral and page_frame.run_until_result(tx, panel_page, referral)
        if frame and not template.startswith("admin/"):
            common |= {"frame": frame, "site_name": frame.name}
        page = _render_html(visitor, status, template, **{"site_name": common["node"], **common, **values})
        if is_logged_in or not cacheable:
            mark_forms(page, node.context.env.random_bytes(16).hex())
        if is_logged_in or catalog.customer_id:  # any page can then show confidential data
            mark_private(page)
        return page

    with i18n.use_zone(node.context.config.zone):
        response = await node.read(render_in_country)
    if cacheable:
        response[CACHEABLE_KEY] = True
    return response


def _follows_eu_law(tx: Transaction, node: NodeRuntime, catalog: CatalogReader, member: str = "") -> bool:
    """Like `legal_texts.follows_eu_law` for a member in hex, by default the site's operator."""
    member_id = bytes.fromhex(member) or node.context.member_id
    if member_id == node.context.member_id and (node.context.config.eu_features or has_eu_rules(i18n.get_country())):
        return True
    compute = partial(legal_texts.follows_eu_law, tx, node.context, member_id)
    return catalog.get_or_compute(f"follows_eu_law {member_id.hex()}", compute)


def _offers_withdrawal(tx: Transaction, node: NodeRuntime, catalog: CatalogReader, member: str = "") -> bool:
    """Like `legal_texts.offers_withdrawal` for a member in hex, by default the site's operator."""
    member_id = bytes.fromhex(member) or node.context.member_id
    if member_id == node.context.member_id:
        return has_withdrawal_right(i18n.get_country()) or _follows_eu_law(tx, node, catalog)
    compute = partial(legal_texts.offers_withdrawal, tx, node.context, member_id)
    return catalog.get_or_compute(f"offers_withdrawal {member_id.hex()}", compute)


def _find_schedules(
    tx: Transaction, node: NodeRuntime, catalog: CatalogReader, member: str
) -> dict[str, DeliverySchedule]:
    """Return the fixed days of a member in hex, by shipping method."""
    terms = SellerTerms(tx, node.context, bytes.fromhex(member))
    return catalog.get_or_compute(f"schedules {member}", lambda: load_published_schedules(terms))


def _find_pickup_places(tx: Transaction, node: NodeRuntime, catalog: CatalogReader, member: str) -> list[PickupPlace]:
    """Return the pickup places that a member in hex offers besides their shop."""
    terms = SellerTerms(tx, node.context, bytes.fromhex(member))
    return catalog.get_or_compute(f"pickup_places {member}", lambda: terms.offered_places)


def _find_holiday(tx: Transaction, node: NodeRuntime, catalog: CatalogReader, member: str) -> ShopHoliday | None:
    """Return the current or imminent holiday of a member in hex."""
    terms = SellerTerms(tx, node.context, bytes.fromhex(member))
    holidays = catalog.get_or_compute(f"holidays {member}", lambda: terms.holidays)
    return next((holiday for holiday in holidays if holiday.is_announced(terms.now_ms)), None)


def render_standalone_page(
    request: web.Request, template: str, values: Mapping[str, object], *, status: int = 200
) -> web.Response:
    """Render a setup page, which needs neither the database nor a co-op."""
    response = _render_html(PageVisitor(request.path), status, template, **values)
    return mark_no_store(response)


def render_error_page(status: int, message: i18n.Message | str) -> web.Response:
    """Render an error page. Needs neither the database nor a co-op."""
    page = _render_error_page(status, i18n.translate_message(message), i18n.get_locale())
    return web.Response(body=page.body, status=status, headers=page.headers.copy())


@lru_cache(maxsize=32)
def _render_error_page(status: int, sentence: str, _language: str) -> web.Response:
    """Render each error once per language. A flood gets thousands of the same one, on the event loop."""
    return _render_html(PageVisitor(), status, "error.html", code=status, sentence=sentence)


def _render_html(visitor: PageVisitor, status: int, template: str, **values: Any) -> web.Response:
    common: Json = {
        "branding": CoopBranding(),
        "identity": None,
        "frame": None,
        "nav_section": "",
        "panel_page": None,
        "menu_links": lambda _section: [],
        "errors": {},
        "is_logged_in": False,
        "can": lambda _name: False,
        "follows_eu_law": lambda: False,
        "offers_withdrawal": lambda: False,
        "language": i18n.get_locale(),
        "return_path": quote(visitor.path, safe=""),
    }
    text = _TEMPLATES.get_template(template).render({**common, **values})
    if frame := values.get("frame"):
        text = frame.rewrite_links(text)
    # Pages vary by visitor, so shared caches must not store them.
    headers = {
        "Cache-Control": "private, no-cache",
        "Vary": "Accept-Language, Cookie",
        # Not no-referrer: browsers would then hide the origin of our own form posts.
        "Referrer-Policy": "same-origin",
    }
    return web.Response(text=text, status=status, content_type="text/html", headers=headers)


async def find_customer_id(node: NodeRuntime, request: web.Request) -> bytes | None:
    """Return the ID of the member or company that the visitor buys for, or None for a consumer."""
    return await node.read(load_customer_id, node, get_visitor(request, node))
