"""Discounts that a seller grants to other members."""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["discount", "discount_code"]},
    commands={"discount": Command("cli:discount", "Selling", "Manage discount codes and member discounts.")},
    admin_routes={"admin": ["/admin/discounts"]},
    admin_api=["rpc_schemas"],
    hooks={"destinations": ["list_destinations"]},
    slots={
        "discount_code_links": "The discount codes, for staff with `customer_prices:read`.",
        "discount_links": "The member discounts, for staff with `marketing:read`.",
    },
    menu=[
        MenuEntry("products", Message("Discount codes"), "/admin/discounts/codes", "customer_prices:read", position=40),
        MenuEntry("products", Message("Member discounts"), "/admin/discounts", "marketing:read", position=50),
    ],
)
