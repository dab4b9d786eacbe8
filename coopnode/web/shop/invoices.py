"""Order documents as printable pages and UBL downloads.

Documents are generated on request and never cached. Callers check access: the member's session or a guest's private
link. The page shows the same data as the file, in the viewer's language.
"""

from __future__ import annotations

from collections.abc import Callable

from aiohttp import web
from markupsafe import Markup

from coopnode.catalog.queries import CatalogCache
from coopnode.common import i18n
from coopnode.common.schemas import Json
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.sales.invoices import bank_details, xml_export
from coopnode.sales.invoices import operations as invoice_operations
from coopnode.sales.invoices.models import OrderDocument
from coopnode.storage import Transaction
from coopnode.web.rendering.templates import render_page

ThreadFinder = Callable[[Transaction], bytes]
"""Returns the ID of an order that the visitor may see. Raises NotFoundError."""
UBL = "ubl"


async def render_document(
    node: NodeRuntime,
    cache: CatalogCache,
    request: web.Request,
    find_thread_id: ThreadFinder,
    order_path: str,
    *,
    is_seller: bool = False,
) -> web.Response:
    """Render the document named by the URL's `kind` and `number`, or download it with `format=ubl`.

    `order_path` links back to the order. With `is_seller`, the page offers to void an invoice.
    """
    kind, number = request.match_info["kind"], request.match_info.get("number", "")

    def build_document(tx: Transaction) -> OrderDocument:
        return invoice_operations.load_document(MessageBox(tx, node.context), find_thread_id(tx), kind, number)

    if request.query.get("format") == UBL:
        document = await node.read(build_document)
        headers = {
            "Content-Disposition": f'attachment; filename="{xml_export.get_ubl_filename(document)}"',
            "Cache-Control": "no-store",
        }
        return web.Response(
            text=xml_export.render_ubl(document), content_type="application/xml", charset="utf-8", headers=headers
        )
    response = await render_page(
        node,
        cache,
        request,
        "order_document.html",
        lambda tx, _: {**build_document_context(build_document(tx)), "order_path": order_path, "is_seller": is_seller},
    )
    response.headers["Cache-Control"] = "no-store"
    return response


def build_document_context(document: OrderDocument) -> Json:
    """Return the template context for an order document such as an invoice."""
    priced = [row.amounts for row in document.lines if row.amounts is not None]
    return {
        "document": document,
        "dates": {
            name: _format_date(getattr(document, f"{name}_ms"))
            for name in ("issued", "shipped", "due", "credited_invoice")
        },
        # If any price excludes tax, show all prices net so that the amounts add up.
        "is_net": any(not line.tax_included for line in priced),
        "iban": "" if document.account is None else bank_details.format_iban(document.account.iban),
        "payment_qr": Markup(bank_details.render_payment_qr(document)),  # noqa: S704 - (SVG that we generate ourselves)
    }


def _format_date(time_ms: int) -> str:
    """Format a date as it appears in the UBL file, without time zone conversion."""
    return i18n.format_date(time_ms) if time_ms else ""
