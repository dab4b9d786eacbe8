"""The list of all admin API endpoints, shared by the server and the OpenAPI document."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache
from typing import Any

import msgspec

from coopnode.common.features import list_manifests
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest, get_operation_name, get_result_type
from coopnode.common.schemas import ApiRequest, ApiResponse, EmptyRequest
from coopnode.modules.admin_api import schemas
from coopnode.modules.admin_api.schemas import AdminProduct
from coopnode.node.server.api.endpoints import JSON, XML, ApiEndpoint, ResponseT
from coopnode.shop.payments.schemas import OrderPaymentSchema
from coopnode.shop.webhooks.schemas import AdminOrder

PDF = "application/pdf"
_READ_SCOPES: dict[object, Permission] = {AdminOrder: Permission.ORDERS_READ, AdminProduct: Permission.PRODUCTS_READ}
"""Changing an order or a product returns it, so the token must be allowed to read it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AdminEndpoint(ApiEndpoint[ResponseT]):
    """An endpoint that needs a token."""

    verb: str
    scopes: tuple[Permission, ...]
    """The token needs all of them."""
    request_type: type[RpcRequest[Any]] | None = None
    """The operation that it is derived from. Other endpoints have a handler."""

    @property
    def method(self) -> str:
        """The HTTP method."""
        return self.verb

    @property
    def media_types(self) -> tuple[str, ...]:
        """The media types that a successful response can have."""
        return (PDF, XML) if self.response_type is None else (JSON,)


def _declare(
    name: str,
    route: str,
    scope: str,
    summary: str,
    response_type: type[ResponseT] | None,
    input_type: type[ApiRequest] | None = None,
) -> AdminEndpoint[ResponseT]:
    """Declare an endpoint. *input_type* describes the query string of a GET request, and the body of any other."""
    verb, path = route.split()
    is_mutating = verb != "GET"
    scopes = [Permission(name) for name in scope.split()]
    if is_mutating and response_type in _READ_SCOPES:
        scopes.append(_READ_SCOPES[response_type])
    return AdminEndpoint(
        f"admin_{name}",
        f"/api/v1/admin{path}",
        summary,
        response_type,
        query_type=EmptyRequest if is_mutating or input_type is None else input_type,
        body_type=input_type if is_mutating else None,
        is_mutating=is_mutating,
        can_return_404=is_mutating or "{" in path,
        verb=verb,
        scopes=tuple(scopes),
    )


@cache
def derive_endpoint(request_type: type[RpcRequest[Any]]) -> AdminEndpoint[Any]:
    """Return the endpoint that a request declares as `http`. Its fields outside the path are the query or the body."""
    if request_type.sensitive_action is not None:
        raise TypeError(f"{request_type.__name__} needs fresh authentication, which an API token cannot give.")
    fields = [
        (field.name, field.type, msgspec.field(default=field.default, default_factory=field.default_factory))  # type: ignore[call-overload]
        for field in msgspec.structs.fields(request_type)
        if f"{{{field.name}}}" not in request_type.http
    ]
    base = ApiRequest if request_type.http.startswith("GET ") else schemas.AdminInput
    input_type: Any = msgspec.defstruct(request_type.__name__, fields, bases=(base,), kw_only=True) if fields else None
    name = get_operation_name(request_type).replace(".", "_")
    summary = str(request_type.__doc__).partition("\n")[0]
    endpoint = _declare(
        name, request_type.http, request_type.permission, summary, get_result_type(request_type), input_type
    )
    return replace(endpoint, request_type=request_type)


def _iter_derived_endpoints() -> Iterator[AdminEndpoint[Any]]:
    for file in (manifest.import_file(name) for manifest in list_manifests() for name in manifest.admin_api):
        for value in vars(file).values():
            if isinstance(value, type) and issubclass(value, RpcRequest) and value.http:
                yield derive_endpoint(value)


# fmt: off
LIST_PRODUCTS = _declare(
    "list_products", "GET /products", "products:read",
    "List your products.", schemas.AdminProductPage, schemas.AdminProductListRequest,
)
GET_PRODUCT = _declare(
    "get_product", "GET /products/{sku:.+}", "products:read",
    "Get a product.", AdminProduct,
)
PUT_PRODUCT = _declare(
    "put_product", "PUT /products/{sku:.+}", "products:write",
    "Create a product, or replace all its fields.", AdminProduct, schemas.ListingFields,
)
UPDATE_PRODUCT = _declare(
    "update_product", "PATCH /products/{sku:.+}", "products:write",
    "Change the given fields of a product.", AdminProduct, schemas.ListingFields,
)
DELETE_PRODUCT = _declare(
    "delete_product", "DELETE /products/{sku:.+}", "products:write",
    "Delete a product and its stock.", schemas.DeletedProduct,
)
ADD_IMAGE = _declare(
    "add_image", "POST /product-images", "products:write",
    "Add a photo to a product.", AdminProduct, schemas.ImageInput,
)
LIST_STOCK = _declare(
    "list_stock", "GET /stock", "stock:read",
    "List stock levels.", schemas.StockLevelPage, schemas.AdminProductListRequest,
)
GET_STOCK = _declare(
    "get_stock", "GET /stock/{sku:.+}", "stock:read",
    "Get a product's stock.", schemas.StockLevel,
)
SET_STOCK = _declare(
    "set_stock", "PUT /stock/{sku:.+}", "stock:write",
    "Set a product's stock.", schemas.StockLevel, schemas.StockInput,
)
CHANGE_STOCK = _declare(
    "change_stock", "POST /stock", "stock:write",
    "Adjust or set the stock of one or more products atomically.", schemas.StockBatchResult, schemas.StockBatchInput,
)
IMPORT_PRODUCTS = _declare(
    "import_products", "POST /imports", "products:write stock:write",
    "Import a product file, all of it or nothing.", schemas.ImportResult, schemas.ImportInput,
)
UNDO_IMPORT = _declare(
    "undo_import", "POST /imports/undo", "products:write stock:write",
    "Undo the last import. Later sales and edits are kept.", schemas.UndoneImport,
)
LIST_ORDERS = _declare(
    "list_orders", "GET /orders", "orders:read",
    "List your sales.", schemas.AdminOrderPage, schemas.AdminOrderListRequest,
)
GET_ORDER = _declare(
    "get_order", "GET /orders/{order}", "orders:read",
    "Get an order.", AdminOrder,
)
CREATE_ORDER = _declare(
    "create_order", "POST /orders", "orders:write",
    "Enter and accept a phone or counter order.", AdminOrder, schemas.NewOrderInput,
)
CORRECT_CUSTOMER = _declare(
    "correct_customer", "PATCH /orders/{order}/customer", "orders:write",
    "Correct the customer's name, email, phone or addresses.", AdminOrder, schemas.CustomerCorrectionInput,
)
ACCEPT_ORDER = _declare(
    "accept_order", "POST /orders/{order}/accept", "orders:write",
    "Accept an order, which numbers it and deducts the stock.", AdminOrder, schemas.AcceptOrderInput,
)
REJECT_ORDER = _declare(
    "reject_order", "POST /orders/{order}/reject", "orders:write",
    "Decline an order that you have not accepted.", AdminOrder, schemas.RejectOrderInput,
)
CANCEL_ORDER = _declare(
    "cancel_order", "POST /orders/{order}/cancel", "orders:write",
    "Cancel items that are not shipped yet.", AdminOrder, schemas.CancelOrderInput,
)
LIST_SHIPMENTS = _declare(
    "list_shipments", "GET /orders/{order}/shipments", "shipments:read",
    "List an order's shipments.", schemas.ShipmentList,
)
CREATE_SHIPMENT = _declare(
    "create_shipment", "POST /orders/{order}/shipments", "shipments:write",
    "Ship items, or report them ready for pickup.", AdminOrder, schemas.ShipmentInput,
)
UPDATE_SHIPMENT = _declare(
    "update_shipment", "PATCH /orders/{order}/shipments/{shipment}", "shipments:write",
    "Change a shipment's status or details.", AdminOrder, schemas.ShipmentUpdateInput,
)
RECEIVE_RETURN = _declare(
    "receive_return", "POST /orders/{order}/returns", "shipments:write",
    "Record that goods have come back.", AdminOrder, schemas.ReturnInput,
)
GET_PAYMENTS = _declare(
    "get_payments", "GET /orders/{order}/payments", "payments:read",
    "Get an order's payment status, payments and refunds.", OrderPaymentSchema,
)
RECORD_PAYMENT = _declare(
    "record_payment", "POST /orders/{order}/payments", "payments:write",
    "Record a payment that you have received.", AdminOrder, schemas.PaymentInput,
)
RECORD_REFUND = _declare(
    "record_refund", "POST /orders/{order}/refunds", "payments:write",
    "Record a refund that you have paid. This moves no money.", AdminOrder, schemas.RefundInput,
)
REFUND_CARD = _declare(
    "refund_card", "POST /orders/{order}/card-refunds", "payments:write",
    "Have Stripe pay money back. The order shows the refund once Stripe confirms it.", AdminOrder, schemas.AmountInput,
)
LIST_INVOICES = _declare(
    "list_invoices", "GET /invoices", "invoices:read",
    "List the invoices and credit notes that you have issued.", schemas.AdminInvoicePage, schemas.InvoiceListRequest,
)
ISSUE_INVOICE = _declare(
    "issue_invoice", "POST /orders/{order}/invoices", "invoices:write",
    "Issue an invoice.", AdminOrder, schemas.InvoiceInput,
)
DOWNLOAD_INVOICE: AdminEndpoint[ApiResponse] = _declare(
    "download_invoice", "GET /orders/{order}/invoices/{number:.+}", "invoices:read",
    "Download an invoice or credit note, exactly as it was issued.", None, schemas.InvoiceFileRequest,
)
# fmt: on

ADMIN_ENDPOINTS: tuple[AdminEndpoint[Any], ...] = (
    *(endpoint for endpoint in list(globals().values()) if isinstance(endpoint, AdminEndpoint)),
    *_iter_derived_endpoints(),
)
