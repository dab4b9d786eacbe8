"""A company's requests for quotation: ask several sellers, compare their prices and order."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.modules.companies import service as purchases
from coopnode.modules.companies.account_pages.frame import CompanyPage
from coopnode.modules.companies.tables import CompanyTable
from coopnode.modules.companies.users import CompanyAccess
from coopnode.modules.rfqs import company_requests, forms
from coopnode.modules.rfqs.company_requests import RFQS_PATH
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.cart.pages.cart import load_cart
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import CART_PATH


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes of the list of requests and of each request's comparison."""
    auth = BuyerAuth(services.node)
    node = auth.node
    context = auth.node.context

    def build_list(tx: Transaction, catalog: CatalogReader, access: CompanyAccess, _request: web.Request) -> Json:
        sites = saved_details.list_addresses(tx, access.company.account_id)
        return {
            "rfqs": company_requests.list_rfqs(tx, context, access),
            "sellers": forms.list_sellers(catalog),
            "sites": [(str(key), f"{site.name}, {site.street}, {site.city}") for key, site in sites.items()],
        }

    def build_comparison(tx: Transaction, _catalog: CatalogReader, access: CompanyAccess, request: web.Request) -> Json:
        rfq = company_requests.load_rfq(tx, context, access, request.match_info["id"])
        return {
            "rfq": company_requests.mark_ordered(tx, rfq),
            "purchases": {
                answer.order: company_requests.find_purchase(tx, bytes.fromhex(answer.order)) for answer in rfq.answers
            },
            "conversations": {
                answer.order: company_requests.list_messages(tx, bytes.fromhex(answer.order)) for answer in rfq.answers
            },
            "cost_centers": [
                (name, name) for name in tx.table(CompanyTable).list_cost_centers(access.company.account_id)
            ],
        }

    async def start_from_cart(request: web.Request, session: BuyerSession) -> web.Response:
        """Show the form with the cart's items and sellers."""
        cart = await load_cart(node, request)
        form = await node.read(lambda tx: forms.build_cart_form(CatalogReader(tx, context), cart))
        return await overview.show(request, session, form)

    async def send(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Send a request to the chosen sellers."""
        rfq = forms.parse_request(form)
        site_id = forms.parse_count(form.get("site", ""))
        sellers = await node.read(lambda tx: [resolve_current_member(tx, context, name) for name in rfq.members])
        user_id = session.user.user_id
        rfq_id = await node.run_action(
            lambda tx: company_requests.send_rfq(tx, context, user_id, rfq, sellers, site_id)
        )
        return see_other(f"{RFQS_PATH}/{rfq_id.hex()}")

    async def accept(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Order a quote, or ask for its approval."""
        fields = [form.get(name, "").strip() for name in ("quote", "cost_center", "purchase_order_number")]
        fields.append(form.get(f"payment_{form.get('quote')}", ""))
        user_id = session.user.user_id
        reference = request.match_info["id"]
        purchase = await node.run_action(
            lambda tx: company_requests.accept_quote(tx, context, user_id, reference, *fields)
        )
        return see_other(f"{purchases.ORDERS_PATH}/{purchase.number}")

    async def send_message(request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Write to one of the sellers."""
        reference = request.match_info["id"]
        fields = [form.get(name, "") for name in ("order", "text")]
        await node.run_action(
            lambda tx: company_requests.send_message(tx, context, session.user.user_id, reference, *fields)
        )
        return see_other(f"{RFQS_PATH}/{bytes.fromhex(reference).hex()}#messages")

    async def close(request: web.Request, session: BuyerSession, _form: Form) -> web.Response:
        """Close a request."""
        await node.run_action(
            lambda tx: company_requests.close_rfq(tx, context, session.user.user_id, request.match_info["id"])
        )
        return see_other(RFQS_PATH)

    overview = CompanyPage(auth, RFQS_PATH, "rfqs", build_list)
    comparison = CompanyPage(auth, f"{RFQS_PATH}/{{id}}", "rfq", build_comparison)
    yield from (overview.route, overview.form_route("", send), auth.page_route(f"{CART_PATH}/rfq", start_from_cart))
    yield from (comparison.route, comparison.form_route("", accept), comparison.form_route("/close", close))
    yield comparison.form_route("/messages", send_message)
