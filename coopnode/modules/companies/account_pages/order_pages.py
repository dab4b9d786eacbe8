"""A company's purchases, their approval, and the spend overview."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError, truncate_input
from coopnode.common.schemas import Json
from coopnode.modules.companies import service, spend, users
from coopnode.modules.companies.account_pages import settings_pages
from coopnode.modules.companies.account_pages.frame import CompanyPage
from coopnode.modules.companies.service import ORDERS_PATH
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, PurchaseRow, PurchaseStatus
from coopnode.modules.companies.users import COMPANY_PATH, CompanyAccess
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.server.api.catalog import parse_int_param
from coopnode.node.server.headers import download_response
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.cart import estimate
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.cart.schemas import SellerCartSchema
from coopnode.shop.orders.filters import get_cart_fields, get_reorder_cart_fields
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.views import build_order_view
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.redirects import see_other

PAGE_SIZE = 20
MAX_PAGE = 10_000
_DECISIONS = (PurchaseStatus.ORDERED, PurchaseStatus.REJECTED, PurchaseStatus.WITHDRAWN)
_SPEND_ROLES = CompanyRole.ACCOUNTS_PAYABLE | CompanyRole.APPROVER | CompanyRole.ADMINISTRATOR
_YEAR_MS = 365 * 86_400_000


def create_list_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the route of the company's first page."""

    def build(tx: Transaction, catalog: CatalogReader, access: CompanyAccess, request: web.Request) -> Json:
        page = parse_int_param(request, "page", 1, 1, MAX_PAGE)
        purchases = tx.table(CompanyTable).list_purchases(access.company.account_id)
        rows = [row for row in purchases if service.can_view(access, row)]
        rows.sort(key=lambda row: row.status is not PurchaseStatus.PENDING)
        shown = rows[(page - 1) * PAGE_SIZE : page * PAGE_SIZE]
        orders = spend.list_orders(tx, catalog, shown)
        return {
            "purchases": [
                (row, service.load_request(row), [order for purchase, order in orders if purchase is row])
                for row in shown
            ],
            "page": page,
            "page_size": PAGE_SIZE,
            "total": len(rows),
        }

    async def show(request: web.Request, session: BuyerSession) -> web.Response:
        """List the purchases, those that await approval first. A buyer without a company can register one."""
        if session.business is None:
            return await settings_pages.show_registration(auth, request, session)
        return await CompanyPage(auth, COMPANY_PATH, "orders", build).show(request, session)

    yield auth.page_route(COMPANY_PATH, show)


def create_purchase_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of one purchase."""
    node = auth.node
    context = auth.node.context

    def estimate_again(
        tx: Transaction, catalog: CatalogReader, access: CompanyAccess, draft: SellerOrderDraft, destination: Json
    ) -> SellerCartSchema | None:
        """Return what a draft would cost today, unless its price was negotiated or is for a pickup route."""
        if draft.price_limit is None or draft.offer_id or draft.stops:
            return None
        items = tuple(CartItem(draft.seller, sku, quantity) for sku, quantity in draft.items)
        cart = ShoppingCart(
            items, {draft.seller: draft.price_limit.shipping_method}, discount_keys={draft.seller: draft.discount_key}
        )
        parts = estimate.estimate_cart(tx, context, cart, destination, customer_id=access.company.customer_id)
        return estimate.build_seller_cart(parts[0], catalog) if len(parts) == 1 else None

    def build_drafts(
        tx: Transaction, catalog: CatalogReader, access: CompanyAccess, purchase: PurchaseRow
    ) -> Iterator[Json]:
        content = service.load_request(purchase)
        site = content.shipping_address or PostalAddress()
        destination = {name: value for name in ("country", "region", "postcode") if (value := getattr(site, name))}
        if place := content.request_fields.get("place"):  # A delivery within a radius needs it.
            destination["place"] = place
        for draft in content.drafts:
            terms = SellerTerms(tx, context, draft.seller)
            seen_lines = draft.price_limit.seen_lines if draft.price_limit and draft.offer_id else ()
            offered = {line["sku"]: line for line in seen_lines if line.get("title")}
            current = None
            if purchase.status is PurchaseStatus.PENDING:
                current = estimate_again(tx, catalog, access, draft, destination)
            yield {
                "seller_name": catalog.get_member_name(draft.seller),
                "limit": draft.price_limit,
                "delivery_date": draft.delivery_date,
                "note": draft.note,
                "current": current,
                "lines": [
                    spend.CompanyOrderLine(
                        sku, product.get("title", sku), quantity, unit_label=describe_sale_unit(product)
                    )
                    for sku, quantity in draft.items
                    for product in [offered.get(sku) or terms.get_listing(sku) or {}]
                ],
            }

    def build(tx: Transaction, catalog: CatalogReader, access: CompanyAccess, request: web.Request) -> Json:
        purchase = service.require_purchase(tx, access, _get_number(request))
        content = service.load_request(purchase)
        orders = spend.list_orders(tx, catalog, [purchase])
        is_live = bool(orders and purchase.encrypted_token)
        return {
            "purchase": purchase,
            "remaining": parse_int_param(request, "remaining", -1, 0, MAX_PAGE),
            "content": content,
            "drafts": [] if orders else list(build_drafts(tx, catalog, access, purchase)),
            "orders": [spend.add_details(tx, order) for _purchase, order in orders],
            "cart_fields": _build_cart_fields(tx, context, catalog, purchase, [order for _purchase, order in orders]),
            "reasons": service.explain_pending(tx, context, purchase),
            "access_token": service.get_access_token(context, purchase) if is_live else "",
        }

    async def decide(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Approve, reject or withdraw a request."""
        if form.get("decision") not in _DECISIONS:
            raise InvalidInputError("The form was invalid and nothing was changed. Reload the page and try again.")
        user_id = session.user.user_id
        number = _get_number(request)
        status = PurchaseStatus(form["decision"])
        comment = form.get("comment", "").strip()
        await node.run_action(lambda tx: service.decide_purchase(tx, context, user_id, number, status, comment))
        return see_other(f"{ORDERS_PATH}/{number}")

    async def download_invoices(request: web.Request, session: BuyerSession) -> web.Response:
        """Download a purchase's invoices."""

        def build_zip(tx: Transaction) -> bytes:
            access = users.require_access(tx, session.user.user_id)
            purchase = service.require_purchase(tx, access, _get_number(request))
            orders = spend.list_orders(tx, CatalogReader(tx, context), [purchase])
            if not service.CompanyCheckout(purchase).can_view_collective_invoices(tx, access.user.email):
                own = [pair for pair in orders if not spend.has_collective_invoice(tx, purchase.account_id, pair[1])]
                if orders and not own:
                    raise NodeError(
                        "This monthly invoice is for your whole company, so ask accounts payable about it.", status=403
                    )
                orders = own
            return spend.build_invoice_zip(tx, orders)

        return download_response(await node.read(build_zip), "invoices.zip", "application/zip")

    page = CompanyPage(auth, ORDERS_PATH + "/{number:[0-9]{1,9}}", "order", build)
    yield page.route
    yield page.form_route("", decide)
    yield auth.page_route(f"{page.path}/invoices.zip", download_invoices)


def create_spend_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the spend overview and its downloads."""
    node = auth.node
    context = auth.node.context

    def get_period(request: web.Request) -> dict[str, str]:
        """Return the URL's first and last month, where empty means no bound. Raises InvalidInputError."""
        defaults_ms = {"from": context.env.now_ms() - _YEAR_MS, "to": context.env.now_ms()}
        period = {
            name: request.query.get(name, spend.get_month(time_ms, context.config.zone))
            for name, time_ms in defaults_ms.items()
        }
        for month in period.values():
            if not re.fullmatch("([0-9]{4}-(0[1-9]|1[0-2]))?", month):
                raise InvalidInputError("'{text}' is not a month. Write it like 2027-01.", text=truncate_input(month))
        return period

    def list_orders(tx: Transaction, access: CompanyAccess, request: web.Request) -> list[spend.PurchasedOrder]:
        catalog = CatalogReader(tx, context)
        return spend.list_period_orders(
            tx, catalog, access.company.account_id, context.config.zone, *get_period(request).values()
        )

    def build(tx: Transaction, _catalog: CatalogReader, access: CompanyAccess, request: web.Request) -> Json:
        summaries = spend.summarize_spend(list_orders(tx, access, request), context.config.zone)
        return {"summaries": summaries, "form": get_period(request)}

    async def download(request: web.Request, session: BuyerSession) -> web.Response:
        """Download the period's orders as CSV, or their invoices."""
        is_csv = request.path.endswith(".csv")

        def build_file(tx: Transaction) -> bytes:
            orders = list_orders(tx, users.require_access(tx, session.user.user_id, _SPEND_ROLES), request)
            if is_csv:
                return spend.build_csv(tx, orders, context.config.zone).encode()
            return spend.build_invoice_zip(tx, orders)

        name, media_type = ("spend.csv", "text/csv") if is_csv else ("invoices.zip", "application/zip")
        return download_response(await node.read(build_file), name, media_type)

    yield CompanyPage(auth, f"{COMPANY_PATH}/spend", "spend", build, _SPEND_ROLES).route
    yield auth.page_route(f"{COMPANY_PATH}/spend.csv", download)
    yield auth.page_route(f"{COMPANY_PATH}/invoices.zip", download)


def _build_cart_fields(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    purchase: PurchaseRow,
    orders: Sequence[spend.CompanyOrder],
) -> list[tuple[str, str]]:
    """Return the form fields that put a decided purchase into the cart, for the same way of delivery."""
    if purchase.status in (PurchaseStatus.REJECTED, PurchaseStatus.WITHDRAWN):
        drafts = [draft for draft in service.load_request(purchase).drafts if not draft.stops]
        fields = get_cart_fields(
            (draft.seller.hex(), quantity, sku) for draft in drafts for sku, quantity in draft.items
        )
        methods = [
            ("shipping_method", f"{draft.seller.hex()}:{limit.shipping_method}")
            for draft in drafts
            if (limit := draft.price_limit) and limit.shipping_method and not limit.collector_id
        ]
        return fields + methods if fields else []
    mailbox = MessageBox(tx, context)
    views = [
        build_order_view(mailbox, order.thread_id, load_order(tx, order.thread_id), OrderSide.BUYER, catalog)
        for order in orders
        if not order.is_imported
    ]
    imported_items = [
        (order.seller.hex(), line.quantity, line.sku)
        for order in orders
        if order.is_imported
        for line in order.lines
        if not line.is_deposit
    ]
    return get_cart_fields(imported_items) + get_reorder_cart_fields(views)


def _get_number(request: web.Request) -> int:
    return int(request.match_info["number"])
