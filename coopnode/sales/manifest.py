"""The operations and messages of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.sales",
    operations={
        "discounts.operations": ["discount", "discount_code"],
        "guests.operations": ["guest"],
        "invoices.operations": ["invoice", "order"],
        "legal.operations": ["legal"],
        "orders.operations": ["order", "outbox"],
        "amendments.operations": ["order"],
        "orders.staff_orders": ["order"],
        "orders.exports": ["order"],
        "payments.operations": ["payment"],
        "orders.saved_replies": ["saved_reply"],
        "shipping.operations": ["shipping", "delivery_days"],
        "taxes.operations": ["tax"],
    },
    admin_api=["discounts.rpc_schemas", "orders.rpc_schemas"],
    providers={
        "destinations": {
            "payments": "payments.destinations:list_destinations",
            "discount_codes": "discounts.destinations:list_destinations",
        }
    },
    messages={"orders.handlers": ["order"]},
    maintained_tables=[
        "messages",
        "orders",
        "deferred_orders",
        "quote_reservations",
        "offers",
        "notifications",
        "treasury_sales",
        "large_carts",
        "buyer_users",
        "buyer_sessions",
        "buyer_sign_in_links",
        "email_reservations",
        "email_blocks",
    ],
    hooks={
        "orders.node_hooks": ["count_sales", "find_order"],
        "orders.merging": ["merge_orders"],
        "orders.repair": ["schedule_reprocessing"],
        "guests.recovery": ["adopt_private_state"],
        "invoices.recovery": ["adopt_private_state"],
        "payments.recovery": ["adopt_private_state", "check_recovery"],
    },
)
