"""The quick order page: many products by code, reviewed once and added to the cart. Nothing is stored."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence

from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import mark_no_store
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.cart import estimate, quick_order
from coopnode.shop.cart.models import MAX_CART_ITEMS, ShoppingCart
from coopnode.shop.cart.quick_order import QuickOrderLine, QuickOrderMatcher, QuickOrderMatches
from coopnode.shop.imports import archives
from coopnode.shop.site import csrf
from coopnode.shop.site.rendering import find_customer_id, render_page
from coopnode.shop.site.uploads import read_upload

PATH = "/quick-order"
MAX_UPLOAD_BYTES = 2 * 1024 * 1024
_COMPRESSED_MAGIC = (b"PK", archives.GZIP_MAGIC, b"\xd0\xcf\x11\xe0")


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the quick order routes."""
    node = services.node
    file_slot = asyncio.Semaphore(1)  # a spreadsheet is read by a process of its own

    async def show_form(request: web.Request) -> web.Response:
        """Show the form for pasting or uploading lines."""
        return await render_form(request, "", None)

    async def render_form(request: web.Request, text: str, error: InvalidInputError | None) -> web.Response:
        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            return {
                "form": {"text": text},
                "errors": {} if error is None else {"": error.message},
                "is_customer": catalog.customer_id is not None,
                "max_lines": MAX_CART_ITEMS,
            }

        status = 200 if error is None else 400
        return await render_page(node, request, "shop/quick_order.html", build, status=status)

    async def review_lines(request: web.Request) -> web.Response:
        """Show the products and prices for the lines in `file`, or else in `text`."""
        csrf.check_origin(request, node.context.config.public_url)
        form = await read_posted_form(request, MAX_UPLOAD_BYTES)
        file = form.get_file("file")
        text = form.get_text("text")
        try:
            if file is not None:
                lines = await read_file(request, file)
            else:
                lines = await asyncio.to_thread(quick_order.parse_text, text)

            def build(tx: Transaction, catalog: CatalogReader) -> Json:
                return build_review(tx, node, catalog, lines)

            return mark_no_store(await render_page(node, request, "shop/quick_order_review.html", build))
        except InvalidInputError as error:
            return mark_no_store(await render_form(request, text, error))

    async def read_file(request: web.Request, file: web.FileField) -> list[QuickOrderLine]:
        # A small compressed file can cost much time and disk space, which anonymous visitors must not command.
        if file.file.read(4).startswith(_COMPRESSED_MAGIC) and await find_customer_id(node, request) is None:
            raise InvalidInputError("Only business customers can upload spreadsheets. Sign in, or save it as CSV.")
        async with file_slot:
            return await read_upload(file, quick_order.read_file)

    yield web.get(PATH, show_form)
    yield web.post(PATH, review_lines)


def build_review(tx: Transaction, node: NodeRuntime, catalog: CatalogReader, lines: Sequence[QuickOrderLine]) -> Json:
    """Match and price the lines of a quick order for the review page. Raises InvalidInputError."""
    matches = QuickOrderMatcher(tx, node.context, catalog, SearchService(node.indexer, node.context)).match_lines(lines)
    return price_matches(tx, node, catalog, matches) | {"form": {"text": "\n".join(map(str, lines))}}


def price_matches(tx: Transaction, node: NodeRuntime, catalog: CatalogReader, matches: QuickOrderMatches) -> Json:
    """Return the values of the review page. Raises InvalidInputError."""
    cart = ShoppingCart().add_items(matches.items)
    parts = estimate.estimate_cart(tx, node.context, cart, {}, customer_id=catalog.customer_id)
    seller_carts = [estimate.build_seller_cart(part, catalog) for part in parts]
    return {
        "matches": matches,
        "merged_count": len(matches.items) - len(cart.items),
        "changed_count": sum(bool(line.unavailable_reason) for part in seller_carts for line in part.lines),
        "seller_carts": seller_carts,
        # The last method is pickup, which costs nothing.
        "subtotals": [
            PriceSchema.from_minor(part.compute_total(-1).total_minor, part.currency) if part.can_be_ordered else None
            for part in parts
        ],
        "note": listing_lookup.get_outage_note(node),
    }
