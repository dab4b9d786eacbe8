"""The public HTTP endpoints for checking out and following an order."""

from __future__ import annotations

from coopnode.common import schemas
from coopnode.node.server.api.endpoints import XML, ApiEndpoint
from coopnode.shop import schemas as sales_schemas
from coopnode.shop.legal import schemas as legal_schemas

CART_ESTIMATE = ApiEndpoint(
    "cart_estimate",
    "/api/v1/cart/estimate",
    "Estimate the cost of a multi-seller cart, including shipping.",
    sales_schemas.CartEstimateResponse,
    body_type=sales_schemas.CartEstimateRequest,
)
CHECKOUT = ApiEndpoint(
    "checkout",
    "/api/v1/checkout",
    "Check out as a guest, placing one order per seller.",
    sales_schemas.CheckoutResponse,
    body_type=sales_schemas.CheckoutRequest,
    is_mutating=True,
    can_return_404=True,
)
CHECKOUT_ORDERS = ApiEndpoint(
    "checkout_orders",
    "/api/v1/orders/{access_token}",
    "Get the orders of a checkout.",
    sales_schemas.CheckoutResponse,
    can_return_404=True,
)
ORDER_EVENT = ApiEndpoint(
    "order_event",
    "/api/v1/orders/{access_token}",
    "Submit an order event as the buyer.",
    sales_schemas.CheckoutResponse,
    body_type=sales_schemas.OrderEventRequest,
    is_mutating=True,
    can_return_404=True,
)
TRANSFER_FILE: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "transfer_file",
    "/api/v1/orders/{access_token}/transfers",
    "Get an ISO 20022 pain.001 file with all bank transfers that are due for a checkout.",
    media_type=XML,
    body_type=sales_schemas.TransferFileRequest,
    can_return_404=True,
)
LEGAL_TEXTS = ApiEndpoint(
    "legal_texts",
    "/api/v1/members/{member}/legal",
    "Get a member's imprint, terms, privacy notice and withdrawal policy. Show them to the buyer before checkout.",
    legal_schemas.LegalTextsResponse,
    can_return_404=True,
)


ENDPOINTS = (CART_ESTIMATE, CHECKOUT, CHECKOUT_ORDERS, ORDER_EVENT, TRANSFER_FILE, LEGAL_TEXTS)
