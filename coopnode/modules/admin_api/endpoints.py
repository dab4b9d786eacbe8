"""The list of all admin API endpoints, shared by the server and the OpenAPI document."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import Any

import msgspec

from coopnode.common.features import list_manifests
from coopnode.common.permissions import Permission
from coopnode.common.rpc import (
    DeclaredOperation,
    RpcRequest,
    get_operation_name,
    get_result_type,
    list_request_types,
    list_required_permissions,
)
from coopnode.common.schemas import ApiRequest, ApiResponse, EmptyRequest
from coopnode.modules.admin_api import schemas, web_operations
from coopnode.modules.admin_api.rpc_schemas import get_scope
from coopnode.modules.admin_api.schemas import AdminProduct
from coopnode.node.inventory.rpc_schemas import (
    AddListing,
    ChangeStock,
    GetInventoryItem,
    ListInventory,
    RemoveListing,
    SetStock,
)
from coopnode.node.server.api.endpoints import JSON, PDF, XML, ApiEndpoint, ResponseT
from coopnode.shop.imports.rpc_schemas import CommitImport, UndoImport
from coopnode.shop.invoices.rpc_schemas import ExportOrderDocument, IssueInvoice
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges
from coopnode.shop.orders.batches import rpc_schemas as batches
from coopnode.shop.orders.rpc_schemas import CorrectCustomer, CreateOrder, GetOrder, ListOrders, SubmitOrderAction
from coopnode.shop.orders.schemas import InvoiceFileRequest
from coopnode.shop.payments.rpc_schemas import RefundCardPayment
from coopnode.shop.payments.schemas import OrderPaymentSchema
from coopnode.shop.webhooks.schemas import AdminOrder

_READ_OPERATIONS: dict[object, DeclaredOperation] = {AdminOrder: GetOrder, AdminProduct: GetInventoryItem}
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


def _declare(
    name: str,
    route: str,
    operations: Sequence[DeclaredOperation],
    summary: str,
    response_type: type[ResponseT] | None,
    input_type: type[ApiRequest] | None = None,
) -> AdminEndpoint[ResponseT]:
    """Declare an endpoint for the tokens that may run all *operations*.

    *input_type* describes the query string of a GET request, and the body of any other.
    """
    verb, path = route.split()
    is_mutating = verb != "GET"
    if is_mutating and response_type in _READ_OPERATIONS:
        operations = [*operations, _READ_OPERATIONS[response_type]]
    inputs = msgspec.structs.fields(input_type or EmptyRequest)
    names_resource = "{" in path or any(field.required for field in inputs)
    return AdminEndpoint(
        f"admin_{name}",
        f"/api/v1/admin{path}",
        summary,
        response_type,
        query_type=EmptyRequest if is_mutating or input_type is None else input_type,
        media_type=JSON if response_type else PDF,
        other_media_types=() if response_type else (XML,),
        body_type=input_type if is_mutating else None,
        is_mutating=is_mutating,
        can_return_404=is_mutating or names_resource,
        verb=verb,
        scopes=tuple(get_scope(needed) for operation in operations for needed in list_required_permissions(operation)),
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
    endpoint = _declare(name, request_type.http, [request_type], summary, get_result_type(request_type), input_type)
    return replace(endpoint, request_type=request_type)


def _iter_derived_endpoints() -> Iterator[AdminEndpoint[Any]]:
    for file in (manifest.import_file(name) for manifest in list_manifests() for name in manifest.admin_api):
        for request_type in list_request_types(file):
            if request_type.http:
                yield derive_endpoint(request_type)


# fmt: off
LIST_PRODUCTS = _declare(
    "list_products", "GET /products", [ListInventory],
    "List your products.", schemas.AdminProductPage, schemas.AdminProductListRequest,
)
GET_PRODUCT = _declare(
    "get_product", "GET /products/{sku:.+}", [GetInventoryItem],
    "Get a product.", AdminProduct,
)
PUT_PRODUCT = _declare(
    "put_product", "PUT /products/{sku:.+}", [AddListing],
    "Create a product, or replace all its fields.", AdminProduct, schemas.ListingFields,
)
UPDATE_PRODUCT = _declare(
    "update_product", "PATCH /products/{sku:.+}", [AddListing],
    "Change the given fields of a product.", AdminProduct, schemas.ListingFields,
)
DELETE_PRODUCT = _declare(
    "delete_product", "DELETE /products/{sku:.+}", [RemoveListing],
    "Delete a product with its stock and photos.", schemas.DeletedProduct,
)
ADD_IMAGE = _declare(
    "add_image", "POST /product-images", [AddListing],
    "Add a photo to a product.", AdminProduct, schemas.ImageInput,
)
SET_IMAGES = _declare(
    "set_images", "PUT /product-images", [AddListing],
    "Reorder a product's photos, and remove those that are not named.", AdminProduct, schemas.ImageOrderInput,
)
LIST_STOCK = _declare(
    "list_stock", "GET /stock", [web_operations.ListStockLevels],
    "List stock levels.", schemas.StockLevelPage, schemas.AdminProductListRequest,
)
GET_STOCK = _declare(
    "get_stock", "GET /stock/{sku:.+}", [web_operations.ListStockLevels],
    "Get a product's stock.", schemas.StockLevel,
)
SET_STOCK = _declare(
    "set_stock", "PUT /stock/{sku:.+}", [SetStock],
    "Set or adjust a product's stock.", schemas.StockChangeResult, schemas.StockInput,
)
CHANGE_STOCK = _declare(
    "change_stock", "POST /stock", [ChangeStock],
    "Adjust or set the stock of one or more products atomically.", schemas.StockBatchResult, schemas.StockBatchInput,
)
IMPORT_PRODUCTS = _declare(
    "import_products", "POST /imports", [CommitImport, SetStock],
    "Import a product file, all of it or nothing.", schemas.ImportResult, schemas.ImportInput,
)
UNDO_IMPORT = _declare(
    "undo_import", "POST /imports/undo", [UndoImport, SetStock],
    "Undo the last import. Later sales and edits are kept.", schemas.UndoneImport,
)
LIST_ORDERS = _declare(
    "list_orders", "GET /orders", [ListOrders],
    "List your sales.", schemas.AdminOrderPage, schemas.AdminOrderListRequest,
)
LIST_ORDER_DAYS = _declare(
    "list_order_days", "GET /order-days", [batches.ListOrderDays],
    "Count your open orders by day and shipping method.", batches.OrderDayList,
)
GET_PICK_LIST = _declare(
    "get_pick_list", "GET /pick-list", [batches.GetPickList],
    "Sum the goods that accepted orders still need.", batches.PickList, schemas.OrderCriteria,
)
GET_DELIVERY_LIST = _declare(
    "get_delivery_list", "GET /delivery-list", [batches.GetDeliveryList],
    "Get the driver's list.", batches.DeliveryList, schemas.OrderCriteria,
)
UPDATE_ORDERS = _declare(
    "update_orders", "POST /order-actions", [ListOrders],
    "Take a step on many orders. It needs the same scope as on one.", schemas.BulkActionResult, schemas.BulkActionInput,
)
REPORT_SHORTAGE = _declare(
    "report_shortage", "POST /shortages", [batches.ReportShortage(available=0), ListOrders],
    "Serve the earliest orders, cancel the rest and tell the buyers.", schemas.BulkActionResult, schemas.ShortageInput,
)
GET_ORDER = _declare(
    "get_order", "GET /orders/{order}", [GetOrder],
    "Get an order.", AdminOrder,
)
CREATE_ORDER = _declare(
    "create_order", "POST /orders", [CreateOrder],
    "Enter and accept a phone or counter order.", AdminOrder, schemas.NewOrderInput,
)
CORRECT_CUSTOMER = _declare(
    "correct_customer", "PATCH /orders/{order}/customer", [CorrectCustomer],
    "Correct the customer's name, email, phone or addresses.", AdminOrder, schemas.CustomerCorrectionInput,
)
ACCEPT_ORDER = _declare(
    "accept_order", "POST /orders/{order}/accept", [SubmitOrderAction.for_seller("accept")],
    "Accept an order, which numbers it and deducts the stock.", AdminOrder, schemas.AcceptOrderInput,
)
REJECT_ORDER = _declare(
    "reject_order", "POST /orders/{order}/reject", [SubmitOrderAction.for_seller("reject")],
    "Decline an order that you have not accepted.", AdminOrder, schemas.RejectOrderInput,
)
CANCEL_ORDER = _declare(
    "cancel_order", "POST /orders/{order}/cancel", [SubmitOrderAction.for_seller("cancel")],
    "Cancel items that are not shipped yet.", AdminOrder, schemas.CancelOrderInput,
)
AMEND_ORDER = _declare(
    "amend_order", "POST /orders/{order}/amendments", [AmendOrder("", OrderChanges())],
    "Enter final weights, substitutes or a discount. What needs the buyer's consent becomes `pending_amendment`.",
    AdminOrder, schemas.AmendmentInput,
)
WITHDRAW_AMENDMENT = _declare(
    "withdraw_amendment", "POST /orders/{order}/reject-amendment", [SubmitOrderAction.for_seller("reject_amendment")],
    "Withdraw a change that waits for the buyer.", AdminOrder, schemas.AmendmentAnswerInput,
)
RECORD_CONSENT = _declare(
    "record_consent", "POST /orders/{order}/accept-amendment", [SubmitOrderAction.for_seller("accept_amendment")],
    "Record that a guest of your own site has agreed to a change by phone or in person.",
    AdminOrder, schemas.AmendmentAnswerInput,
)
LIST_SHIPMENTS = _declare(
    "list_shipments", "GET /orders/{order}/shipments", [web_operations.ListShipments],
    "List an order's shipments.", schemas.ShipmentList,
)
CREATE_SHIPMENT = _declare(
    "create_shipment", "POST /orders/{order}/shipments", [SubmitOrderAction.for_seller("shipment")],
    "Ship items, or report them ready for pickup.", AdminOrder, schemas.ShipmentInput,
)
UPDATE_SHIPMENT = _declare(
    "update_shipment", "PATCH /orders/{order}/shipments/{shipment}", [SubmitOrderAction.for_seller("shipment")],
    "Change a shipment's status or details.", AdminOrder, schemas.ShipmentUpdateInput,
)
RECEIVE_RETURN = _declare(
    "receive_return", "POST /orders/{order}/returns", [SubmitOrderAction.for_seller("receive_return")],
    "Record that goods have come back.", AdminOrder, schemas.ReturnInput,
)
GET_PAYMENTS = _declare(
    "get_payments", "GET /orders/{order}/payments", [web_operations.ListOrderPayments],
    "Get an order's payment status, payments and refunds.", OrderPaymentSchema,
)
RECORD_PAYMENT = _declare(
    "record_payment", "POST /orders/{order}/payments", [SubmitOrderAction.for_seller("confirm_payment")],
    "Record a payment that you have received.", AdminOrder, schemas.PaymentInput,
)
RECORD_REFUND = _declare(
    "record_refund", "POST /orders/{order}/refunds", [SubmitOrderAction.for_seller("refund")],
    "Record a refund that you have paid. This moves no money.", AdminOrder, schemas.RefundInput,
)
REFUND_CARD = _declare(
    "refund_card", "POST /orders/{order}/card-refunds", [RefundCardPayment],
    "Have Stripe pay money back. The order shows the refund once Stripe confirms it.", AdminOrder, schemas.AmountInput,
)
LIST_INVOICES = _declare(
    "list_invoices", "GET /invoices", [web_operations.ListIssuedInvoices],
    "List the invoices and credit notes that you have issued.", schemas.AdminInvoicePage, schemas.InvoiceListRequest,
)
ISSUE_INVOICE = _declare(
    "issue_invoice", "POST /orders/{order}/invoices", [IssueInvoice],
    "Issue an invoice.", AdminOrder, schemas.InvoiceInput,
)
DOWNLOAD_INVOICE: AdminEndpoint[ApiResponse] = _declare(
    "download_invoice", "GET /orders/{order}/invoices/{number:.+}", [ExportOrderDocument],
    "Download an invoice or credit note, exactly as it was issued.", None, InvoiceFileRequest,
)
# fmt: on

ADMIN_ENDPOINTS: tuple[AdminEndpoint[Any], ...] = (
    *(endpoint for endpoint in list(globals().values()) if isinstance(endpoint, AdminEndpoint)),
    *_iter_derived_endpoints(),
)
