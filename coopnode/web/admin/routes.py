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
    branding,
    categories,
    dashboard,
    delivery_days,
    discounts,
    governance,
    guests,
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


def create_routes(node: NodeRuntime, cache: CatalogCache) -> Iterator[web.RouteDef]:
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
        integrations,
        jobs,
        profile,
        shipping,
        guests,
        moderation,
        payments,
        taxes,
        categories,
        places,
        discounts,
        invoices,
        amendments,
        treasury,
        treasury_statements,
        governance,
        succession,
        procedure,
        branding,
        keys,
        membership,
        peers,
        delivery_days,
        tenant_export,
        settings,
        invitations,
        joining,
        legal_pages,
        onboarding,
    ):
        yield from module.create_routes(admin)
