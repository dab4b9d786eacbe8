"""Permissions and roles. Each operation requires a permission; API token scopes are the same."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum


class Permission(StrEnum):
    """The right to read or change one area of the business. A write permission does not imply the read permission."""

    ADMIN_ACCESS = "admin:access"
    """Every user has this: the dashboard and the user's own account."""
    PRODUCTS_READ = "products:read"
    PRODUCTS_WRITE = "products:write"
    """Listings, prices, images, imports, feeds, discounts and storefronts."""
    MARKETING_READ = "marketing:read"
    """Discounts, and storefronts with their statistics and commissions."""
    CUSTOMER_PRICES_READ = "customer_prices:read"
    CUSTOMER_PRICES_WRITE = "customer_prices:write"
    """What a particular customer pays: contract price lists, quotes, and discounts and fees on an order."""
    STOCK_READ = "stock:read"
    STOCK_WRITE = "stock:write"
    ORDERS_READ = "orders:read"
    ORDERS_WRITE = "orders:write"
    """Accept, reject and cancel orders, change their quantities, and write to buyers."""
    SHIPMENTS_READ = "shipments:read"
    SHIPMENTS_WRITE = "shipments:write"
    PAYMENTS_READ = "payments:read"
    PAYMENTS_CONFIRM = "payments:confirm"
    """Record that a customer has paid for an order, give them its receipt or invoice, and pay out for empties."""
    PAYMENTS_WRITE = "payments:write"
    """Correct and refund payments, and reconcile bank statements."""
    INVOICES_READ = "invoices:read"
    INVOICES_WRITE = "invoices:write"
    PURCHASING_READ = "purchasing:read"
    PURCHASING_WRITE = "purchasing:write"
    """Buy in the business's name: checkout, shopping lists, group buys, RFQs and goal rooms."""
    TREASURY_READ = "treasury:read"
    TREASURY_WRITE = "treasury:write"
    GOVERNANCE_READ = "governance:read"
    GOVERNANCE_VOTE = "governance:vote"
    """Speak for the business in the co-op: vote, propose, second, comment, nominate, invite, give a proxy, resign from
    an office. No role has it; it is granted to each user separately."""
    MODERATION_READ = "moderation:read"
    MODERATION_WRITE = "moderation:write"
    SETTINGS_READ = "settings:read"
    SETTINGS_WRITE = "settings:write"
    BANK_DETAILS_WRITE = "bank_details:write"
    """Decide where money goes: IBANs, payees and payment provider secrets."""
    SECURITY_WRITE = "security:write"
    """Whatever gives control of the node: keys, backups, API tokens, webhooks, and settings such as the public URL or
    the address that security notices go to."""
    USERS_READ = "users:read"
    USERS_WRITE = "users:write"
    AUDIT_READ = "audit:read"


class Role(StrEnum):
    """A user's job, which decides their permissions."""

    OWNER = "owner"
    MANAGER = "manager"
    FULFILLMENT = "fulfillment"
    CASHIER = "cashier"
    CATALOG = "catalog"
    ACCOUNTANT = "accountant"


def _parse_permissions(names: str) -> frozenset[Permission]:
    return frozenset({Permission.ADMIN_ACCESS, *map(Permission, names.split())})


_OWNER_PERMISSIONS = frozenset(Permission) - {Permission.GOVERNANCE_VOTE}
_FULFILLMENT_PERMISSIONS = _parse_permissions(
    "products:read stock:read stock:write orders:read orders:write shipments:read shipments:write"
)
ROLE_PERMISSIONS: Mapping[Role, frozenset[Permission]] = {
    Role.OWNER: _OWNER_PERMISSIONS,
    Role.MANAGER: _OWNER_PERMISSIONS
    - {Permission.BANK_DETAILS_WRITE, Permission.SECURITY_WRITE, Permission.USERS_WRITE, Permission.AUDIT_READ},
    Role.FULFILLMENT: _FULFILLMENT_PERMISSIONS,
    Role.CASHIER: _FULFILLMENT_PERMISSIONS | {Permission.PAYMENTS_CONFIRM},
    Role.CATALOG: _parse_permissions("products:read products:write marketing:read stock:read stock:write"),
    Role.ACCOUNTANT: _parse_permissions(
        "products:read stock:read orders:read shipments:read payments:read payments:confirm payments:write "
        "invoices:read invoices:write purchasing:read treasury:read treasury:write marketing:read customer_prices:read"
    ),
}


def get_permissions(role: Role, *, can_vote: bool) -> frozenset[Permission]:
    """Return the permissions of a user with this role, with or without the right to vote for the business."""
    voting = {Permission.GOVERNANCE_READ, Permission.GOVERNANCE_VOTE} if can_vote else set()
    return ROLE_PERMISSIONS[role] | voting
