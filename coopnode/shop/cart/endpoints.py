"""The public HTTP endpoints for checking out and following an order."""

from __future__ import annotations

import json

from coopnode.common import schemas
from coopnode.node.server.api.endpoints import PDF, XML, ApiEndpoint
from coopnode.shop.cart.schemas import CartEstimateRequest, CartEstimateResponse, CheckoutRequest, CheckoutResponse
from coopnode.shop.orders import schemas as order_schemas
from coopnode.shop.payments.schemas import TransferFileRequest

RANDOM_UUID_PATTERN = '^"?[0-9a-fA-F]{8}-?[0-9a-fA-F]{4}-?4[0-9a-fA-F]{3}-?[89abAB][0-9a-fA-F]{3}-?[0-9a-fA-F]{12}"?$'
"""A checkout's `Idempotency-Key`. The IETF draft puts it in quotes, and most clients do not."""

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
    description=(
        "**Check each order's `status`: 200 does not mean that it is `accepted`.** It can be `rejected` (see "
        "`history`), or `quoted` if `max_total` is missing or the terms differ, which needs your `place_order` event. "
        "While it is `requested` or `ordered`, the seller has yet to answer: poll `/api/v1/orders/{access_token}`.\n\n"
        "To retry safely, send the same request to the same site with the same `Idempotency-Key` or `access_token`. "
        "Without either, a retry orders again. Reusing one for another request within 7 days gives 422 "
        "(`idempotency_key_reused`).\n\n"
        "`Accept-Language` chooses the language of emails and documents. Default: the shop's."
    ),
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
ORDER_INVOICE: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "order_invoice",
    "/api/v1/orders/{access_token}/{order}/invoices/{number:.+}",
    "Download an invoice or credit note of a checkout's order.",
    query_type=order_schemas.InvoiceFileRequest,
    media_type=PDF,
    other_media_types=(XML,),
    is_private=True,
    can_return_404=True,
)
ORDER_EVENT = ApiEndpoint(
    "order_event",
    "/api/v1/orders/{access_token}",
    "Submit an order event as the buyer.",
    CheckoutResponse,
    body_type=order_schemas.OrderEventRequest,
    description=(
        "To retry safely, send an `Idempotency-Key`. Without one, a retry cancels, returns or comments again.\n\n"
        "A refused event gives 400. Its problem type is `version_conflict` if `expected_version` differs, "
        "`total_mismatch` if `total_minor` does, `quote_mismatch` if the quote or amendment has been replaced, "
        "`invalid_transition` if the status forbids the event, and "
        "`limit_exceeded` if too little is left to cancel, receive or return.\n\n"
        "Examples of `data`:\n\n"
        + "\n".join(f"- {action}: `{json.dumps(data)}`" for action, data in order_schemas.EVENT_DATA_EXAMPLES.items())
    ),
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


ENDPOINTS = (CART_ESTIMATE, CHECKOUT, CHECKOUT_ORDERS, ORDER_INVOICE, ORDER_EVENT, TRANSFER_FILE)
