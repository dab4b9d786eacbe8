"""Routes of the admin pages.

They call the same operations as the CLI. All access control goes through `AdminAuth`.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogCache
from coopnode.node.runtime import NodeRuntime
from coopnode.web.admin import (
    account,
    amendments,
    bank,
    branding,
    brands,
    categories,
    customers,
    dashboard,
    delivery_days,
    direct_debits,
    discounts,
    feeds,
    goal_rooms,
    governance,
    group_buys,
    guests,
    guide_page_editor,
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
    pickup_routes,
    places,
    price_lists,
    procedure,
    product_editor,
    profile,
    reorder,
    rfqs,
    settings,
    shipping,
    standing_orders,
    storefronts,
    succession,
    taxes,
    tenant_export,
    tenants,
    treasury,
    treasury_statements,
    users,
)
from coopnode.web.admin import shopping as shopping_admin
from coopnode.web.admin.auth import AdminAuth
from coopnode.web.services.shopping import ShoppingService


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
