"""Admin pages for requests for quotation and their responses.

A request is either posted for all members, or sent to chosen sellers who answer with prices. Responses are visible only
to the requester and the responder.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms.rpc_schemas import CreateRoom
from coopnode.modules.rfqs import forms, operations, service
from coopnode.modules.rfqs import rpc_schemas as schemas
from coopnode.modules.rfqs.service import MEMBER_ACCOUNT
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage import Transaction
from coopnode.shop.invoices.settings import get_issuer, load_invoice_settings
from coopnode.shop.orders import loading
from coopnode.shop.orders.addresses import format_locality
from coopnode.shop.payments.methods import list_offer_methods
from coopnode.shop.site.admin.auth import AdminAuth, Form
from coopnode.shop.site.admin.pages import AdminPage, PageValues, create_handler, operation_route
from coopnode.shop.site.flash import REMOVED, flash
from coopnode.shop.site.redirects import see_other

PATH = "/admin/rfqs"
QUOTES_PATH = f"{PATH}/quotes"
ANSWER_PATH = "/admin/orders/{order}/quote"
ROOMS_PATH = "/admin/rooms"
_RESPONSE_SENT = flash("response_sent", "Your response has been sent.")


def create_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    """Return the routes for requests for quotation."""

    async def request_help(request: web.Request, form: Form) -> web.StreamResponse:
        """Open a goal room with a member who has offered help."""
        goal = {"goal": form["goal"]} if form.get("goal", "").strip() else None
        room = await admin.execute(request, CreateRoom(form.get("title", ""), [form.get("member", "")], goal))
        return see_other(f"{ROOMS_PATH}/{room.room}")

    yield AdminPage(admin, PATH, "admin/rfq_responses.html", schemas.ListRfqResponses).route(schemas.ListRfqResponses)
    yield operation_route(admin, PATH, schemas.AddRfq, "/rfqs", flash("rfq_published", "Published to all members."))
    yield operation_route(admin, f"{PATH}/remove", schemas.RemoveRfq, "/rfqs", REMOVED)
    yield operation_route(admin, f"{PATH}/respond", schemas.RespondToRfq, "/rfqs", _RESPONSE_SENT)
    yield operation_route(admin, f"{PATH}/accept", schemas.AcceptRfqResponses, ROOMS_PATH + "/{result.room}")
    yield admin.form_route(f"{PATH}/help", request_help, CreateRoom)
    yield from _create_buyer_routes(admin)
    yield from _create_seller_routes(admin)


def _create_buyer_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def load(request: web.Request, form: Form) -> PageValues:
        """Compare the quotes for one request, or list the requests with a form for a new one."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            if "id" in request.match_info:
                return {"rfq": service.load_rfq(tx, admin.node.context, MEMBER_ACCOUNT, request.match_info["id"])}
            listed = {
                "rfqs": service.list_rfqs(tx, admin.node.context, MEMBER_ACCOUNT),
                "sellers": forms.list_sellers(catalog),
                "own_address": get_issuer(tx, admin.node.context, load_invoice_settings(tx)).address,
            }
            return {"rfq": None, **listed}

        return build

    page = AdminPage(admin, QUOTES_PATH, "admin/rfq_quotes.html", load)
    yield page.route(schemas.ListRfqQuotes)
    yield admin.page_route(f"{QUOTES_PATH}/{{id}}", page.render, schemas.ListRfqQuotes)
    send_rfq = create_handler(admin, schemas.SendRfq, QUOTES_PATH + "/{result.id}", parse=forms.parse_request)
    yield admin.form_route(f"{PATH}/send", page.catch(send_rfq), schemas.SendRfq)
    yield operation_route(admin, f"{PATH}/close", schemas.CloseRfq, QUOTES_PATH)


def _create_seller_routes(admin: AdminAuth) -> Iterator[web.RouteDef]:
    async def load(request: web.Request, form: Form) -> PageValues:
        """Show the form with which a seller quotes a request."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            context = admin.node.context
            row, order = operations.find_received(tx, request.match_info["order"])
            address = loading.load_customer_details(tx, order).shipping_address
            return {
                "rfq": service.build_view(tx, context, row.thread_id, [row]),
                "customer": row.customer or catalog.get_member_name(row.member_id),
                "destination": address and ", ".join([*format_locality(address), address.country]),
                "form": form or forms.build_answer_form(tx, context, order),
                "payment_choices": list_offer_methods(tx),
            }

        return build

    page = AdminPage(admin, ANSWER_PATH, "admin/rfq_answer.html", load)
    yield page.route(schemas.QuoteRfq)
    yield page.action("", schemas.QuoteRfq, parse=forms.parse_answer, to="/admin/orders/{result.id}?side=seller")
