"""Orders on the seller's and the buyer's side: quotes, stock reservations and fulfillment."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    __name__,
    operations={
        "operations": ["order", "outbox"],
        "amendments.operations": ["order"],
        "staff_orders": ["order"],
        "exports": ["order"],
        "saved_replies": ["saved_reply"],
    },
    commands={
        "order": Command("cli.order:order", "Selling", "Manage your sales and purchases."),
        "outbox": Command("cli.order:show_outbox", "Network", "Show undelivered messages, which are being retried."),
    },
    routes={"pages": ["/cart", "/order"]},
    admin_routes={"admin.order_bulk_actions": ["/admin/orders"], "admin.orders": ["/admin/orders"]},
    admin_api=["rpc_schemas"],
    messages={"handlers": ["order"]},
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
        "node_hooks": ["count_sales", "find_order"],
        "merging": ["merge_orders"],
        "repair": ["schedule_reprocessing"],
    },
    # Its paths are tried first, because other features add pages below them.
    priority=-1,
)
