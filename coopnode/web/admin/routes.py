"""Routes of the admin pages.

They call the same operations as the CLI. All access control goes through `AdminAuth`.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogCache
from coopnode.modules.bank import admin as bank
from coopnode.modules.bank.direct_debits import admin as direct_debits
from coopnode.modules.feeds import admin as feeds
from coopnode.modules.goal_rooms import admin as goal_rooms
from coopnode.modules.group_buys import admin as group_buys
from coopnode.modules.guides import admin as guide_page_editor
from coopnode.modules.guides.brands import admin as brands
from coopnode.modules.hosting import admin as tenants
from coopnode.modules.pickup_routes import admin as pickup_routes
from coopnode.modules.rfqs import admin as rfqs
from coopnode.modules.shopping import admin as shopping_admin
from coopnode.modules.shopping.reorder import admin as reorder
from coopnode.modules.shopping.service import ShoppingService
from coopnode.modules.standing_orders import admin as standing_orders
from coopnode.modules.storefronts import admin as storefronts
from coopnode.modules.trade_accounts import admin as customers
from coopnode.modules.trade_accounts.price_lists import admin as price_lists
from coopnode.node.runtime import NodeRuntime
from coopnode.web.admin import (
    account,
    amendments,
    branding,
    categories,
    dashboard,
    delivery_days,
    discounts,
    governance,
    guests,
    images,
    integrations,
    inventory,
    inventory_export,
    inventory_import,
    invitations,
    invoices,
    jobs,
    joining,
    keys,
    legal_pages,
    login,
    membership,
    moderation,
    onboarding,
    order_bulk_actions,
    orders,
    payments,
    peers,
    places,
    procedure,
    product_editor,
    profile,
    settings,
    shipping,
    succession,
    taxes,
    tenant_export,
    treasury,
    treasury_statements,
    users,
)
from coopnode.web.admin.auth import AdminAuth


def create_routes(node: NodeRuntime, cache: CatalogCache, shopping: ShoppingService) -> Iterator[web.RouteDef]:
    """Return all admin routes."""
    admin = AdminAuth(node, cache)
    for module in (
        login,
        account,
        users,
        dashboard,
        order_bulk_actions,
        orders,
        inventory,
        product_editor,
        inventory_import,
        inventory_export,
        feeds,
        images,
        integrations,
        jobs,
        profile,
        storefronts,
        shipping,
        guests,
        moderation,
        payments,
        bank,
        customers,
        taxes,
        categories,
        places,
        discounts,
        price_lists,
        invoices,
        amendments,
        treasury,
        treasury_statements,
        direct_debits,
        guide_page_editor,
        shopping_admin,
        group_buys,
        goal_rooms,
        rfqs,
        governance,
        succession,
        procedure,
        branding,
        brands,
        keys,
        membership,
        peers,
        delivery_days,
        pickup_routes,
        standing_orders,
        tenant_export,
        tenants,
        settings,
        invitations,
        joining,
        legal_pages,
        onboarding,
    ):
        yield from module.create_routes(admin)
    yield from reorder.create_routes(admin, shopping)
