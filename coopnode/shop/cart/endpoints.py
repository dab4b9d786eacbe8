"""The public HTTP endpoints for checking out and following an order."""

from __future__ import annotations

from coopnode.common import schemas
from coopnode.node.server.api.endpoints import XML, ApiEndpoint
from coopnode.shop.cart.schemas import CartEstimateRequest, CartEstimateResponse, CheckoutRequest, CheckoutResponse
from coopnode.shop.orders import schemas as order_schemas
from coopnode.shop.payments.schemas import TransferFileRequest

CART_ESTIMATE = ApiEndpoint(
    "cart_estimate",
    "/api/v1/cart/estimate",
    "Estimate the cost of a multi-seller cart, including shipping.",
    CartEstimateResponse,
    body_type=CartEstimateRequest,
)
CHECKOUT = ApiEndpoint(
    "checkout",
    "/api/v1/checkout",
    "Check out as a guest, placing one order per seller.",
    CheckoutResponse,
    body_type=CheckoutRequest,
    is_mutating=True,
    can_return_404=True,
)
CHECKOUT_ORDERS = ApiEndpoint(
    "checkout_orders",
    "/api/v1/orders/{access_token}",
    "Get the orders of a checkout.",
    CheckoutResponse,
    can_return_404=True,
)
ORDER_EVENT = ApiEndpoint(
    "order_event",
    "/api/v1/orders/{access_token}",
    "Submit an order event as the buyer.",
    CheckoutResponse,
    body_type=order_schemas.OrderEventRequest,
    is_mutating=True,
    can_return_404=True,
)
TRANSFER_FILE: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "transfer_file",
    "/api/v1/orders/{access_token}/transfers",
    "Get an ISO 20022 pain.001 file with all bank transfers that are due for a checkout.",
    media_type=XML,
    body_type=TransferFileRequest,
    can_return_404=True,
)


ENDPOINTS = (CART_ESTIMATE, CHECKOUT, CHECKOUT_ORDERS, ORDER_EVENT, TRANSFER_FILE)
