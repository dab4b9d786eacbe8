"""The list of features: every RPC operation and message handler of a node."""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.accounts import audit as audit_log
from coopnode.accounts import users
from coopnode.catalog.places import gazetteer
from coopnode.common.errors import NotFoundError
from coopnode.core.rpc import RpcOperation
from coopnode.goal_rooms import calendar as room_calendar
from coopnode.goal_rooms import export as room_export
from coopnode.goal_rooms import guests as room_guests
from coopnode.goal_rooms import handlers as room_handlers
from coopnode.goal_rooms import operations as room_operations
from coopnode.goal_rooms import orders as room_orders
from coopnode.goal_rooms import rfq_responses, testimonial_operations
from coopnode.goal_rooms.service import NEW_ENTRIES_HOOKS
from coopnode.governance import brands, guide_pages
from coopnode.governance import operations as governance_operations
from coopnode.governance.members import founding, keys
from coopnode.governance.members import operations as member_operations
from coopnode.governance.procedure import operations as procedure_operations
from coopnode.integrations import tokens, webhooks
from coopnode.inventory import bulk_actions, reorder, stock
from coopnode.inventory import operations as inventory_operations
from coopnode.inventory.exporters import operations as export_operations
from coopnode.inventory.feeds import operations as feed_operations
from coopnode.inventory.importers import operations as import_operations
from coopnode.inventory.importers import reimport_protection
from coopnode.moderation import decisions as moderation_decisions
from coopnode.moderation import reports as listing_reports
from coopnode.node import operations as node_operations
from coopnode.node.succession import operations as succession_operations
from coopnode.p2p.messaging.handlers import MESSAGE_HANDLERS
from coopnode.sales.amendments import operations as amendment_operations
from coopnode.sales.bank import operations as bank_operations
from coopnode.sales.discounts import operations as discount_operations
from coopnode.sales.discounts import price_lists
from coopnode.sales.group_buys import operations as group_buy_operations
from coopnode.sales.guests import operations as guest_operations
from coopnode.sales.invoices import operations as invoice_operations
from coopnode.sales.legal import operations as legal_operations
from coopnode.sales.orders import (
    commissions,
    csv_export,
    pick_list,
    saved_replies,
)
from coopnode.sales.orders import handlers as order_handlers
from coopnode.sales.orders import operations as order_operations
from coopnode.sales.payments import operations as payment_operations
from coopnode.sales.shipping import operations as shipping_operations
from coopnode.sales.shipping import pickup_route_operations
from coopnode.sales.storefronts import earnings, licenses, sections
from coopnode.sales.storefronts import operations as storefront_operations
from coopnode.sales.taxes import operations as tax_operations
from coopnode.shopping import operations as shopping_operations
from coopnode.shopping import rfq_operations
from coopnode.treasury import audits, direct_debits, mandates
from coopnode.treasury import operations as treasury_operations

OPERATIONS: Mapping[str, RpcOperation] = {
    operation.name: operation
    for operation in (
        *users.OPERATIONS,
        *audit_log.OPERATIONS,
        *gazetteer.OPERATIONS,
        *room_calendar.OPERATIONS,
        *room_export.OPERATIONS,
        *room_guests.OPERATIONS,
        *room_operations.OPERATIONS,
        *room_orders.OPERATIONS,
        *rfq_responses.OPERATIONS,
        *testimonial_operations.OPERATIONS,
        *brands.OPERATIONS,
        *guide_pages.OPERATIONS,
        *founding.OPERATIONS,
        *keys.OPERATIONS,
        *member_operations.OPERATIONS,
        *governance_operations.OPERATIONS,
        *procedure_operations.OPERATIONS,
        *export_operations.OPERATIONS,
        *feed_operations.OPERATIONS,
        *import_operations.OPERATIONS,
        *reimport_protection.OPERATIONS,
        *inventory_operations.OPERATIONS,
        *bulk_actions.OPERATIONS,
        *reorder.OPERATIONS,
        *moderation_decisions.OPERATIONS,
        *listing_reports.OPERATIONS,
        *stock.OPERATIONS,
        *tokens.OPERATIONS,
        *webhooks.OPERATIONS,
        *node_operations.OPERATIONS,
        *succession_operations.OPERATIONS,
        *discount_operations.OPERATIONS,
        *group_buy_operations.OPERATIONS,
        *invoice_operations.OPERATIONS,
        *legal_operations.OPERATIONS,
        *order_operations.OPERATIONS,
        *amendment_operations.OPERATIONS,
        *pick_list.OPERATIONS,
        *csv_export.OPERATIONS,
        *guest_operations.OPERATIONS,
        *saved_replies.OPERATIONS,
        *payment_operations.OPERATIONS,
        *bank_operations.OPERATIONS,
        *shipping_operations.OPERATIONS,
        *tax_operations.OPERATIONS,
        *pickup_route_operations.OPERATIONS,
        *earnings.OPERATIONS,
        *licenses.OPERATIONS,
        *storefront_operations.OPERATIONS,
        *sections.OPERATIONS,
        *shopping_operations.OPERATIONS,
        *rfq_operations.OPERATIONS,
        *treasury_operations.OPERATIONS,
        *mandates.OPERATIONS,
        *direct_debits.OPERATIONS,
    )
}
"""The operations that run in a single transaction, by name."""


def get_operation(name: str) -> RpcOperation:
    """Return the operation called `name`. Raises NotFoundError if there is none."""
    operation = OPERATIONS.get(name)
    if operation is None:
        raise NotFoundError("Unknown operation '{name}'.", name=name)
    return operation


def register_message_handlers() -> None:
    """Register the features' handlers for direct messages. Call it before a message is sent or received."""
    for feature in (order_handlers, commissions, licenses, price_lists, room_handlers, rfq_responses, audits, mandates):
        for kind, handler in feature.HANDLERS.items():
            MESSAGE_HANDLERS.setdefault(kind, handler)
    NEW_ENTRIES_HOOKS[:] = room_handlers.handle_new_entries, rfq_responses.repost_response
