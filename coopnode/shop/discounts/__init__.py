"""Discounts that a seller grants to other members."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["discount", "discount_code"]},
    commands={"discount": Command("cli:discount", "Selling", "Manage discount codes and member discounts.")},
    admin_routes={"admin": ["/admin/discounts"]},
    admin_api=["rpc_schemas"],
    hooks={"destinations": ["list_destinations"]},
)
