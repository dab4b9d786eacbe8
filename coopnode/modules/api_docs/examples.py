"""The example request of each operation in the OpenAPI document. The tests send every one of them to a node."""

from __future__ import annotations

from coopnode.common.schemas import Json

MEMBER = "6f5988cc6f373b4a94b9558acd9921ad62eb895d"
SKU = "rye-flour"
PRODUCT_ID = "8127364519283746"
ORDER_ID = "3f9a1c5e7b2d4f608a1c3e5b7d9f0246"
AMENDMENT_ID = "7c1e9b3a5d2f48608e4a6c0b2d9f1357a1c3e5b7d9f02468ace13579bdf02468"
IMAGE_HASH = "b41d8e2f6a0c47935d1f8b3e7a2c6094f5e1d7b3a9c0862e4f6a8c0d2b4e7193"
ROOM_TOKEN = "token-from-the-link-of-a-room"  # noqa: S105
_PRICE_LIST = "Bakeries"

REQUIRED_PARAMETERS: Json = {
    "member": MEMBER,
    "sku": SKU,
    "product_id": PRODUCT_ID,
    "order": ORDER_ID,
    "access_token": "token-from-the-checkout",
    "id": "9f0c2a41d7be5836c1a4f09e7d2b6c583a1e4f7b90d2c6a85e3b1f4d7c0a9e62",
    "key": "5d41402abc4b2a76",
    "block": "0",
    "kind": "charter",
    "name": "fee_bp",
    "storefront": "corner",
    "shipment": "1",
    "number": "INV-27-00001",
    "code": "SPRING",
}
"""By the name of the parameter, for all operations."""

PARAMETERS: dict[str, Json] = {
    "listings": {"q": "flour", "in_stock": 1, "sort": "price"},
    "products": {"q": "flour", "price_to": 500, "limit": 5},
    "product": {"sort": "price"},
    "suggestions": {"q": "flo"},
    "proved_listings": {"q": "flour"},
    "proof": {"name": "ordinary"},
    "room": {"access_token": ROOM_TOKEN},
    "room_action": {"access_token": ROOM_TOKEN},
    "admin_list_products": {"q": "flour"},
    "admin_price_list_check": {"name": _PRICE_LIST},
    "admin_list_orders": {"status": "open"},
    "admin_download_invoice": {"format": "ubl"},
}
"""Further or different parameters, by operation."""

_ITEM = {"sku": SKU, "quantity": 2}
_CUSTOMER = {"name": "Ada Baker", "email": "ada@example.org"}
_ONE_OF_FIRST_LINE = [{"line": 0, "quantity": 1}]
_PIXEL_GIF = "R0lGODlhAQABAIAAAP///wAAACwAAAAAAQABAAACAkQBADs="

BODIES: dict[str, Json] = {
    # Buyers
    "cart_estimate": {"items": [{"member": MEMBER, **_ITEM}]},
    "checkout": {
        "orders": [
            {
                "member": MEMBER,
                "items": [_ITEM],
                "shipping_method": "pick-up",
                "max_total": {"minor": 500, "currency": "EUR"},
            }
        ],
        "customer": _CUSTOMER,
    },
    "order_event": {"order": ORDER_ID, "action": "comment", "data": {"text": "I will come at five."}},
    "transfer_file": {"account_holder": "Ada Baker", "iban": "DE02120300000000202051"},
    "room_open": {"name": "Ada Baker", "title": "Bread for the school", "invite": [MEMBER]},
    "room_action": {"action": "comment", "data": {"text": "We need 200 rolls a day."}},
    "list_match": {"text": "2 kg rye flour\nsalt"},
    "list_plan": {"text": "2 kg rye flour\nsalt", "near": "52.52,13.405", "vehicle": "bike"},
    # Products and stock
    "admin_put_product": {"title": "Rye flour 1 kg", "price_minor": 250, "currency": "EUR", "tax_bp": 700},
    "admin_update_product": {"price_minor": 270},
    "admin_add_image": {"sku": SKU, "content": _PIXEL_GIF},
    "admin_set_images": {"sku": SKU, "images": [IMAGE_HASH]},
    "admin_set_stock": {"quantity": 80, "reason": "count"},
    "admin_change_stock": {"changes": [{"sku": SKU, "delta": -2, "reason": "sale"}]},
    "admin_import_products": {"content": "sku,title,price,currency\noats,Oat flakes,1.80,EUR\n"},
    "admin_stock_sale": {"sku": SKU, "price": "1.99"},
    "admin_stock_duplicate": {"sku": SKU, "new_sku": "spelt-flour", "title": "Spelt flour 1 kg"},
    "admin_discount_code_set": {"code": "SPRING", "percent": "10", "max_uses": 100},
    "admin_price_list_upload": {"name": _PRICE_LIST, "content": f"sku,price\n{SKU},2.10\n"},
    # Orders
    "admin_create_order": {"items": [_ITEM], "customer": _CUSTOMER, "shipping_method": "pick-up"},
    "admin_update_orders": {"action": "accept", "status": "ordered"},
    "admin_report_shortage": {"sku": SKU, "available": 40, "status": "accepted"},
    "admin_correct_customer": {"customer": {"email": "ada@example.org"}},
    "admin_accept_order": {"text": "Ready on Friday."},
    "admin_reject_order": {"reason": "We are closed this week."},
    "admin_cancel_order": {"lines": _ONE_OF_FIRST_LINE, "reason": "One bag was torn."},
    "admin_amend_order": {"items": [{"sku": SKU, "quantity": 1}], "reason": "As you asked on the phone."},
    "admin_withdraw_amendment": {"amendment": AMENDMENT_ID},
    "admin_record_consent": {"amendment": AMENDMENT_ID},
    "admin_create_shipment": {"carrier": "DHL", "tracking_number": "00340434161094042557"},
    "admin_update_shipment": {"status": "delivered"},
    "admin_receive_return": {"lines": _ONE_OF_FIRST_LINE, "restock": True},
    "admin_record_payment": {"amount_minor": 500, "currency": "EUR"},
    "admin_record_refund": {"amount_minor": 250, "currency": "EUR"},
    "admin_refund_card": {"amount_minor": 250},
    "admin_issue_invoice": {"text": "Thank you for your order."},
}
"""By operation."""

RESPONSE_EXCERPTS: dict[str, Json] = {
    "checkout": {
        "access_token": REQUIRED_PARAMETERS["access_token"],
        "orders": [
            {"id": ORDER_ID, "status": "accepted", "total": {"minor": 500, "currency": "EUR", "text": "5.00 EUR"}}
        ],
    }
}
"""The fields to read first, by operation."""

PLACEHOLDERS = {
    MEMBER: "a member's ID from /api/v1/members",
    SKU: "a SKU from /api/v1/listings",
    PRODUCT_ID: "a product's ID from /api/v1/products",
    ORDER_ID: "an order's ID",
    AMENDMENT_ID: "the ID of the order's pending_amendment",
    IMAGE_HASH: "a hash from the product's images",
    ROOM_TOKEN: "the access_token from POST /api/v1/rooms",
    REQUIRED_PARAMETERS["access_token"]: "the access_token from POST /api/v1/checkout",
    REQUIRED_PARAMETERS["id"]: "a proposal's ID from /api/v1/proposals",
    REQUIRED_PARAMETERS["key"]: "a testimonial's key",
    REQUIRED_PARAMETERS["storefront"]: "the key of one of that member's storefronts",
    REQUIRED_PARAMETERS["number"]: "an invoice's number",
}
"""What a reader must put in the place of each made-up value."""


def add_examples(operation: Json) -> None:
    """Add the examples to the parameters and the body of an OpenAPI operation."""
    name = operation["operationId"]
    own_values = PARAMETERS.get(name, {})
    for parameter in operation["parameters"]:
        values = REQUIRED_PARAMETERS | own_values if parameter.get("required") else own_values
        if parameter.get("name") in values:
            parameter["example"] = values[parameter["name"]]
    if name in BODIES:
        operation["requestBody"]["content"]["application/json"]["example"] = BODIES[name]
