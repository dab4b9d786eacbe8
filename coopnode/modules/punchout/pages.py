"""PunchOut endpoints for procurement systems, and the page from which a visitor hands their cart back.

A visitor's session uses the buyer's cookie, so a browser is either signed in or in a PunchOut session, never both.
"""

from __future__ import annotations

import asyncio
import binascii
import dataclasses
from collections.abc import Iterator
from decimal import Decimal
from functools import partial
from urllib.parse import urlsplit

from aiohttp import hdrs, web

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import format_currency
from coopnode.common.schemas import Json
from coopnode.modules.companies.tables import CompanyRow, CompanyTable
from coopnode.modules.punchout import carts, cxml_reader, cxml_writer, notices, oci, purchase_orders, service
from coopnode.modules.punchout.models import PunchOutError, PunchOutSession, PurchaseOrder
from coopnode.modules.punchout.service import TRANSFER_PATH
from coopnode.node.catalog.listing_links import get_listing_path
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import DEFAULT_CSP, mark_no_store
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.node.server.request_bodies import MultipartBody, read_body, read_posted_form
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import StorageError, Transaction
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.cart.checkout_service import build_destination
from coopnode.shop.cart.estimate import estimate_cart
from coopnode.shop.cart.models import ShoppingCart
from coopnode.shop.cart.pages.cart import load_cart, save_cart
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.products.locations import look_up_location
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import CART_PATH, render_page

CXML_PATH, OCI_PATH, START_PATH, END_PATH = (f"/punchout/{name}" for name in ("cxml", "oci", "start", "end"))


def get_site_url(node: NodeRuntime, request: web.Request) -> str:
    """Return the address under which other systems reach this site."""
    return node.context.config.public_url.rstrip("/") or f"{request.scheme}://{request.host}"


class _PunchOutPages:
    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self._auth = BuyerAuth(node)
        # The credentials are inside the document, so anyone can have one parsed.
        self._parser_slot = asyncio.Semaphore(1)

    async def handle_cxml(self, request: web.Request) -> web.Response:
        """Answer a cXML request. As cXML specifies, the result is in the document and the HTTP status is 200."""
        code = 200
        detail = ""
        content = ""
        try:
            detail, content = await self._dispatch(request)
        except PunchOutError as error:
            code = error.code
            detail = str(error)
        except NodeError as error:
            code = 560 if error.status >= 500 else 400
            detail = str(error)
        except StorageError:
            code = 560
            detail = "The request could not be saved. Send it again later."
        text = cxml_writer.write_response(notices.create_stamp(self._node.context), code, detail, content)
        return mark_no_store(web.Response(body=text.encode(), headers={hdrs.CONTENT_TYPE: cxml_writer.CONTENT_TYPE}))

    async def _dispatch(self, request: web.Request) -> tuple[str, str]:
        node = self._node
        site = get_site_url(self._node, request)
        data, has_files = await _read_document(request)
        async with self._parser_slot:
            envelope, secret, element = await asyncio.to_thread(
                lambda: cxml_reader.read_request(cxml_reader.parse_document(data))
            )
        connection = await node.read(service.authenticate, node.context, envelope.buyer.identity, secret)
        match element.tag:
            case "ProfileRequest":
                return "", cxml_writer.write_profile(notices.create_stamp(node.context), site + CXML_PATH)
            case "PunchOutSetupRequest":
                session = await asyncio.to_thread(cxml_reader.read_setup, element, envelope, connection.account_id)
                if session.operation != "create":  # fail now, while the other system can still show why
                    await node.read(self._build_cart, session)
                token = await node.write(service.create_start_token, node.context, connection, session)
                return "", cxml_writer.write_start_page(f"{site}{START_PATH}/{token}")
            case "OrderRequest":
                if has_files:
                    raise PunchOutError(450, cxml_reader.FILES_REFUSED)
                order = await asyncio.to_thread(cxml_reader.read_order, element, envelope)
                return await self._order(request, connection.account_id, order), ""
        raise PunchOutError(450, "Only ProfileRequest, PunchOutSetupRequest and OrderRequest are supported.")

    async def _order(self, request: web.Request, account_id: int, order: PurchaseOrder) -> str:
        node = self._node
        default_site = await node.read(_get_default_site, account_id)
        place = await self._locate(request, (order.ship_to or default_site).city)
        return await node.run_action(
            lambda tx: purchase_orders.receive_order(tx, node.context, _require_company(tx, account_id), order, place)
        )

    async def _locate(self, request: web.Request, town: str) -> Json:
        lookup = await look_up_location(self._node, town, get_client_key(request))
        return build_destination("", lookup.to_location())

    async def handle_oci(self, request: web.Request) -> web.Response:
        """Start a session for an OCI call with USERNAME, PASSWORD and HOOK_URL."""
        node = self._node
        pairs = (*request.query.items(), *(await read_posted_form(request)).to_dict().items())
        parameters = {name.upper(): value for name, value in pairs}
        credentials = parameters.get("USERNAME", ""), parameters.get("PASSWORD", "")
        try:
            connection = await node.read(service.authenticate, node.context, *credentials)
            session = oci.read_setup(parameters, connection.account_id)
            token = await node.write(service.create_start_token, node.context, connection, session)
        except PunchOutError as error:
            status = 403 if error.code in (401, 403) else 400
            raise NodeError("PunchOut could not start: {detail}", detail=str(error), status=status) from error
        return mark_no_store(see_other(f"{START_PATH}/{token}"))

    async def start(self, request: web.Request) -> web.Response:
        """Open a session in this browser, with the cart that is to be edited or inspected."""
        node = self._node
        token, session = await node.write(service.start_session, node.context, request.match_info["token"])
        try:
            cart = await node.read(self._build_cart, session)
        except PunchOutError as error:
            raise NodeError("PunchOut could not start: {detail}", detail=str(error), status=400) from error
        path = CART_PATH if session.operation == "edit" else TRANSFER_PATH
        if session.operation == "create":
            path = await node.read(self._find_page, session)
        response = await save_cart(node, request, cart, see_other(path), keep_empty=True)
        self._auth.save_session_token(request, response, token)
        return response

    def _build_cart(self, tx: Transaction, session: PunchOutSession) -> ShoppingCart:
        items = () if session.operation == "create" else carts.resolve_sellers(tx, self._node.context, session.items)
        return carts.build_cart(items, session.ship_to or _get_default_site(tx, session.account_id))

    def _find_page(self, tx: Transaction, session: PunchOutSession) -> str:
        """Return the page of the product that the user has selected in their own catalog, or else the home page."""
        try:
            item, *_others = carts.resolve_sellers(tx, self._node.context, session.items)
        except (PunchOutError, ValueError):
            return "/"
        return get_listing_path({"member": item.seller, "sku": item.part_id})

    async def show_transfer(self, request: web.Request) -> web.Response:
        """Show the cart at net prices, with the forms that post it, or nothing, to the procurement system."""
        node = self._node
        context = self._node.context
        session = await node.read(service.find_session, context, self._auth.get_session_token(request))
        if session is None:
            raise NotFoundError("This PunchOut session has ended. Start again in your procurement system.")
        cart = await load_cart(node, request)
        destination = {"country": cart.country, "region": cart.region.upper(), "postcode": cart.destination_postcode}
        destination |= await self._locate(request, cart.near)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            company = _require_company(tx, session.account_id)
            estimates = estimate_cart(
                tx, context, dataclasses.replace(cart, discount_keys={}), destination, customer_id=company.customer_id
            )
            lines = [line for estimate in estimates for line in carts.list_cart_lines(estimate, catalog)]
            currencies = list(dict.fromkeys(line.item.currency for line in lines)) or [company.currency]
            if session.envelope is None:
                cart_fields = oci.write_cart(session, lines)
                cancel_fields = session.oci_fields
            else:
                stamp = partial(notices.create_stamp, context)
                cart_fields = {"cxml-urlencoded": cxml_writer.write_cart(stamp(), session, lines, currencies[0])}
                cancel_fields = {"cxml-urlencoded": cxml_writer.write_cart(stamp(), session, None, currencies[0])}
            return {
                "session": session,
                "format_currency": lambda amount, currency: format_currency(Decimal(amount), currency),
                "host": urlsplit(session.return_url).hostname,
                "lines": lines,
                "currencies": currencies,
                "is_incomplete": any(line.unavailable_reason for estimate in estimates for line in estimate.lines),
                "cart_fields": cart_fields,
                "cancel_fields": cancel_fields,
            }

        page = await render_page(node, request, "shop/punchout_transfer.html", build)
        # Browsers also apply form-action to redirects, and many systems redirect to another of their hosts.
        page.headers["Content-Security-Policy"] = DEFAULT_CSP.replace("form-action 'self'", "form-action *")
        return mark_no_store(page)

    async def end(self, request: web.Request) -> web.Response:
        """End the session and empty its cart."""
        await self._auth.read_form(request)
        token = self._auth.get_session_token(request)
        response = see_other("/")
        if token.startswith(service.SESSION_PREFIX):
            await self._node.write(service.end_session, self._node.context, token)
            await save_cart(self._node, request, ShoppingCart(), response)
            self._auth.save_session_token(request, response, "")
        return response


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the PunchOut routes."""
    pages = _PunchOutPages(services.node)
    yield web.post(CXML_PATH, pages.handle_cxml)
    yield web.get(OCI_PATH, pages.handle_oci, allow_head=False)
    yield web.post(OCI_PATH, pages.handle_oci)
    yield web.get(f"{START_PATH}/{{token}}", pages.start, allow_head=False)
    yield web.post(END_PATH, pages.end)
    yield web.get(TRANSFER_PATH, pages.show_transfer)


async def _read_document(request: web.Request) -> tuple[bytes, bool]:
    """Return the cXML document in a request, which is the first MIME part if any, and whether more parts follow."""
    try:
        if request.content_type != "multipart/related":
            return await read_body(request, cxml_reader.MAX_DOCUMENT_BYTES), False
        body = MultipartBody(request, cxml_reader.MAX_DOCUMENT_BYTES)
        part = await body.next_part()
        data = await body.read_part(cxml_reader.MAX_DOCUMENT_BYTES)
        encoding = "" if part is None else part.headers.get(hdrs.CONTENT_TRANSFER_ENCODING, "").lower()
        if encoding in ("base64", "quoted-printable"):
            data = binascii.a2b_base64(data) if encoding == "base64" else binascii.a2b_qp(data)
        return data, await body.next_part() is not None
    except (NodeError, binascii.Error) as error:
        raise PunchOutError(406, str(error)) from error


def _require_company(tx: Transaction, account_id: int) -> CompanyRow:
    company = tx.table(CompanyTable).get(account_id)
    if company is None:
        raise NotFoundError("This PunchOut session has ended. Start again in your procurement system.")
    return company


def _get_default_site(tx: Transaction, account_id: int) -> PostalAddress:
    return next(iter(saved_details.list_addresses(tx, account_id).values()), PostalAddress())
