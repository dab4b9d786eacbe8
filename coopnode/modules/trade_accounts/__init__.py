"""Agree on payment terms, credit limits and contract prices with business customers and suppliers."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Trade accounts"),
    description=Message(
        "Agree on payment terms, credit limits and contract prices with business customers and suppliers."
    ),
    operations={"operations": ["customer", "supplier"], "price_lists.operations": ["price_list"]},
    commands={
        "customer": Command("cli:customer", "Selling", "Manage business customers: terms, credit and balances."),
        "price-list": Command("price_lists.cli:price_list", "Selling", "Manage confidential contract prices."),
        "supplier": Command("cli:supplier", "Buying", "Apply for trade accounts and see what you owe."),
    },
    messages={"price_lists.handlers": ["price_list"], "handlers": ["trade_account"]},
    admin_routes={"admin": ["/admin/customers", "/admin/suppliers"], "price_lists.admin": ["/admin/price-lists"]},
    admin_api=["price_lists.rpc_schemas"],
    menu=[
        MenuEntry("orders", Message("Business customers"), "/admin/customers", "invoices:read"),
        MenuEntry("products", Message("Price lists"), "/admin/price-lists", "customer_prices:read"),
        MenuEntry("purchasing", Message("Suppliers"), "/admin/suppliers", "purchasing:read"),
    ],
    providers={
        "notification": {"trade_seller": "emails:build_notification", "trade_customer": "emails:build_notification"}
    },
    hooks={
        "hooks": ["advance_order", "list_obligations", "list_tasks", "order_changed"],
        "destinations": ["list_destinations"],
        "service": ["open_customer_accounts"],
        "supplier_credit": ["list_ledger_entries"],
        "privacy": ["build_privacy_fact"],
    },
    order_fields=["seller:on_account"],
    entry_panels=["discount_links"],
)
