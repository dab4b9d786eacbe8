"""Client for the admin API. Its request and response types are in `coopnode.modules.admin_api.schemas`.

client = AdminClient("http://127.0.0.1:8420", token)
client.adjust_stock({"flour": -2}, idempotency_key="receipt-1042")
for order in client.list_orders(status="open"):
    client.create_shipment(order.id, ShipmentInput(carrier="DHL"))
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Literal, TypeVar

import msgspec

from coopnode.client.transport import HttpTransport
from coopnode.common.rpc import ResultT, RpcRequest
from coopnode.common.schemas import ApiRequest
from coopnode.modules.admin_api import endpoints, schemas
from coopnode.modules.admin_api.endpoints import AdminEndpoint
from coopnode.modules.admin_api.schemas import AdminProduct, StockLevel
from coopnode.node.server.api.endpoints import ResponseT
from coopnode.protocol.decimals import Quantity
from coopnode.shop.webhooks.schemas import AdminOrder

PageT = TypeVar("PageT", bound=schemas.CursorPage)


class AdminClient:
    """Client for the shop at *url*. All methods raise NodeError on failure.

    *order* is an order ID or number. With an *idempotency_key*, a call can safely be repeated after a lost response.
    For an endpoint without a method here, pass its definition to `call`.
    """

    def __init__(self, url: str, token: str, *, timeout_s: float = 60.0) -> None:
        self._transport = HttpTransport(url, timeout_s)
        self._headers = {"Authorization": f"Bearer {token}"}

    def execute(self, request: RpcRequest[ResultT], idempotency_key: str = "") -> ResultT:
        """Run an operation that declares an `http` route."""
        endpoint = endpoints.derive_endpoint(type(request))
        fields = msgspec.structs.asdict(request)
        path = {name: fields.pop(name) for name in endpoint.path_params}
        params = (endpoint.body_type or endpoint.query_type)(**fields)
        result: ResultT = self.call(endpoint, params if fields else None, idempotency_key, **path)
        return result

    def call(
        self,
        endpoint: AdminEndpoint[ResponseT],
        params: ApiRequest | None = None,
        idempotency_key: str = "",
        **path_params: str,
    ) -> ResponseT:
        """Call an endpoint. *params* is its query string or its body."""
        assert endpoint.response_type is not None, f"{endpoint.name} has no JSON response type"
        query, body = (None, params) if endpoint.is_mutating else (params, None)
        if body is None and endpoint.body_type is not None:
            body = endpoint.body_type()
        headers = self._headers | ({"Idempotency-Key": idempotency_key} if idempotency_key else {})
        url = self._transport.build_url(endpoint, query, **path_params)
        return msgspec.json.decode(
            self._transport.send(endpoint.method, url, headers, body), type=endpoint.response_type
        )

    def iter_pages(self, endpoint: AdminEndpoint[PageT], params: schemas.CursorRequest) -> Iterator[PageT]:
        """Yield every page of a list."""
        cursor: str | None = params.cursor
        while cursor is not None:
            page = self.call(endpoint, msgspec.structs.replace(params, cursor=cursor))
            yield page
            cursor = page.next_cursor

    # Products and stock

    def list_products(self, q: str = "") -> Iterator[AdminProduct]:
        """Yield your products in SKU order."""
        pages = self.iter_pages(endpoints.LIST_PRODUCTS, schemas.AdminProductListRequest(q=q))
        return (product for page in pages for product in page.products)

    def get_product(self, sku: str) -> AdminProduct:
        """Return a product with its stock."""
        return self.call(endpoints.GET_PRODUCT, sku=sku)

    def put_product(self, sku: str, listing: schemas.ListingFields) -> AdminProduct:
        """Create a product, or replace all its fields."""
        return self.call(endpoints.PUT_PRODUCT, listing, sku=sku)

    def update_product(self, sku: str, changes: schemas.ListingFields) -> AdminProduct:
        """Change the given fields of a product. None removes a field."""
        return self.call(endpoints.UPDATE_PRODUCT, changes, sku=sku)

    def delete_product(self, sku: str) -> None:
        """Delete a product and its stock."""
        self.call(endpoints.DELETE_PRODUCT, sku=sku)

    def set_stock(self, sku: str, quantity: Quantity) -> StockLevel:
        """Set a product's quantity."""
        return self.call(endpoints.SET_STOCK, schemas.StockInput(quantity=quantity), sku=sku)

    def adjust_stock(
        self, deltas: Mapping[str, Quantity], *, stop_at_zero: bool = False, idempotency_key: str = ""
    ) -> list[StockLevel]:
        """Add to the quantities of products, by SKU: all of them, or none."""
        changes = [schemas.StockChangeInput(sku=sku, delta=delta) for sku, delta in deltas.items()]
        batch = schemas.StockBatchInput(changes=changes, stop_at_zero=stop_at_zero)
        return self.call(endpoints.CHANGE_STOCK, batch, idempotency_key).levels

    def import_products(self, content: str, **options: Any) -> schemas.ImportResult:
        """Import the text of a product file. *options* are the other fields of `ImportInput`."""
        return self.call(endpoints.IMPORT_PRODUCTS, schemas.ImportInput(content=content, **options))

    def undo_import(self) -> schemas.UndoneImport:
        """Undo the last import."""
        return self.call(endpoints.UNDO_IMPORT)

    # Orders

    def list_orders(self, **filters: Any) -> Iterator[AdminOrder]:
        """Yield your sales, least recently changed first. *filters* are the fields of `AdminOrderListRequest`."""
        pages = self.iter_pages(endpoints.LIST_ORDERS, schemas.AdminOrderListRequest(**filters))
        return (order for page in pages for order in page.orders)

    def get_order(self, order: str) -> AdminOrder:
        """Return an order."""
        return self.call(endpoints.GET_ORDER, order=order)

    def accept_order(self, order: str, *, idempotency_key: str = "") -> AdminOrder:
        """Accept a whole order."""
        return self.call(endpoints.ACCEPT_ORDER, None, idempotency_key, order=order)

    def reject_order(self, order: str, reason: str, *, idempotency_key: str = "") -> AdminOrder:
        """Decline an order that you have not accepted."""
        return self.call(endpoints.REJECT_ORDER, schemas.RejectOrderInput(reason=reason), idempotency_key, order=order)

    def cancel_order(
        self, order: str, details: schemas.CancelOrderInput | None = None, *, idempotency_key: str = ""
    ) -> AdminOrder:
        """Cancel items that are not shipped yet; by default all."""
        return self.call(endpoints.CANCEL_ORDER, details, idempotency_key, order=order)

    def create_shipment(
        self, order: str, details: schemas.ShipmentInput | None = None, *, idempotency_key: str = ""
    ) -> AdminOrder:
        """Ship items; by default all that remain."""
        return self.call(endpoints.CREATE_SHIPMENT, details, idempotency_key, order=order)

    def record_payment(
        self, order: str, details: schemas.PaymentInput | None = None, *, idempotency_key: str = ""
    ) -> AdminOrder:
        """Record a payment that you have received; by default what is outstanding."""
        return self.call(endpoints.RECORD_PAYMENT, details, idempotency_key, order=order)

    def record_refund(
        self, order: str, details: schemas.RefundInput | None = None, *, idempotency_key: str = ""
    ) -> AdminOrder:
        """Record a refund that you have paid; by default what is due."""
        return self.call(endpoints.RECORD_REFUND, details, idempotency_key, order=order)

    # Invoices

    def list_invoices(self, issued_since_ms: int = 0) -> Iterator[schemas.AdminInvoice]:
        """Yield your invoices and credit notes, oldest first."""
        pages = self.iter_pages(endpoints.LIST_INVOICES, schemas.InvoiceListRequest(issued_since_ms=issued_since_ms))
        return (invoice for page in pages for invoice in page.invoices)

    def issue_invoice(
        self, order: str, details: schemas.InvoiceInput | None = None, *, idempotency_key: str = ""
    ) -> AdminOrder:
        """Issue an invoice; by default for all that is not invoiced yet."""
        return self.call(endpoints.ISSUE_INVOICE, details, idempotency_key, order=order)

    def download_invoice(
        self, invoice: schemas.AdminInvoice, file_format: Literal["pdf", "ubl", "cii", "peppol"] = "pdf"
    ) -> bytes:
        """Return the file of an invoice or credit note from `list_invoices`."""
        query = schemas.InvoiceFileRequest(kind=invoice.kind, format=file_format)
        url = self._transport.build_url(endpoints.DOWNLOAD_INVOICE, query, order=invoice.order, number=invoice.number)
        return self._transport.send("GET", url, self._headers)
