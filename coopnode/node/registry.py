"""The list of features: every RPC operation and message handler of a node."""

from __future__ import annotations

from functools import lru_cache

from coopnode.common.errors import NotFoundError
from coopnode.common.lazy_imports import lazy_imports
from coopnode.core.rpc import RpcOperation
from coopnode.p2p.messaging.handlers import MESSAGE_HANDLERS, MessageHandler

with lazy_imports():
    from coopnode.accounts import audit as audit_log
    from coopnode.accounts import users
    from coopnode.catalog.categories import operations as category_operations
    from coopnode.catalog.places import gazetteer
    from coopnode.governance import operations as governance_operations
    from coopnode.governance.members import founding, keys
    from coopnode.governance.members import operations as member_operations
    from coopnode.governance.procedure import operations as procedure_operations
    from coopnode.integrations import tokens, webhooks
    from coopnode.inventory import bulk_actions, stock
    from coopnode.inventory import operations as inventory_operations
    from coopnode.inventory.exporters import operations as export_operations
    from coopnode.inventory.importers import operations as import_operations
    from coopnode.moderation import decisions as moderation_decisions
    from coopnode.moderation import reports as listing_reports
    from coopnode.modules.bank import operations as bank_operations
    from coopnode.modules.bank.direct_debits import mandates
    from coopnode.modules.bank.direct_debits import operations as direct_debits
    from coopnode.modules.companies import operations as company_operations
    from coopnode.modules.feeds import operations as feed_operations
    from coopnode.modules.goal_rooms import calendar as room_calendar
    from coopnode.modules.goal_rooms import files as room_files
    from coopnode.modules.goal_rooms import guests as room_guests
    from coopnode.modules.goal_rooms import handlers as room_handlers
    from coopnode.modules.goal_rooms import operations as room_operations
    from coopnode.modules.goal_rooms import service as room_service
    from coopnode.modules.goal_rooms import testimonial_operations
    from coopnode.modules.group_buys import operations as group_buy_operations
    from coopnode.modules.guides import operations as guide_pages
    from coopnode.modules.guides.brands import operations as brands
    from coopnode.modules.pickup_routes import operations as pickup_route_operations
    from coopnode.modules.punchout import notices as punchout_notices
    from coopnode.modules.rfqs import company_requests as company_rfqs
    from coopnode.modules.rfqs import operations as quote_operations
    from coopnode.modules.rfqs import posting as rfq_operations
    from coopnode.modules.rfqs import responses as rfq_responses
    from coopnode.modules.shopping import operations as shopping_operations
    from coopnode.modules.shopping.reorder import operations as reorder
    from coopnode.modules.standing_orders import operations as standing_order_operations
    from coopnode.modules.storefronts import commissions, earnings, licenses, sections
    from coopnode.modules.storefronts import operations as storefront_operations
    from coopnode.modules.trade_accounts import accounts as trade_accounts
    from coopnode.modules.trade_accounts import handlers as customer_handlers
    from coopnode.modules.trade_accounts import operations as customer_operations
    from coopnode.modules.trade_accounts.price_lists import delivery as price_lists
    from coopnode.modules.trade_accounts.price_lists import operations as price_list_operations
    from coopnode.node import job_operations
    from coopnode.node import operations as node_operations
    from coopnode.node.succession import operations as succession_operations
    from coopnode.sales.amendments import operations as amendment_operations
    from coopnode.sales.discounts import operations as discount_operations
    from coopnode.sales.guests import operations as guest_operations
    from coopnode.sales.invoices import operations as invoice_operations
    from coopnode.sales.legal import operations as legal_operations
    from coopnode.sales.orders import csv_export, pick_list, saved_replies
    from coopnode.sales.orders import handlers as order_handlers
    from coopnode.sales.orders import operations as order_operations
    from coopnode.sales.payments import operations as payment_operations
    from coopnode.sales.shipping import delivery_day_operations
    from coopnode.sales.shipping import operations as shipping_operations
    from coopnode.sales.taxes import operations as tax_operations
    from coopnode.treasury import audits
    from coopnode.treasury import operations as treasury_operations

_OPERATION_MODULES = {
    "backup": (node_operations,),
    "bank": (bank_operations,),
    "brand": (brands,),
    "category": (category_operations,),
    "coop": (member_operations, founding, succession_operations, procedure_operations),
    "customer": (customer_operations,),
    "delivery_days": (delivery_day_operations,),
    "discount": (discount_operations,),
    "feed": (feed_operations,),
    "group_buy": (group_buy_operations,),
    "guest": (guest_operations, room_guests, company_operations),
    "guide": (guide_pages,),
    "import": (import_operations,),
    "invoice": (invoice_operations,),
    "job": (job_operations,),
    "key": (keys,),
    "legal": (legal_operations,),
    "minutes": (governance_operations,),
    "moderation": (moderation_decisions, listing_reports),
    "order": (order_operations, amendment_operations, invoice_operations, pick_list, csv_export),
    "outbox": (order_operations,),
    "payment": (payment_operations,),
    "pickup_route": (pickup_route_operations,),
    "place": (gazetteer,),
    "policy": (governance_operations,),
    "price_list": (price_list_operations,),
    "profile": (node_operations,),
    "proxy": (procedure_operations,),
    "publish": (node_operations,),
    "reorder": (reorder,),
    "rfq": (rfq_responses, rfq_operations, quote_operations),
    "room": (room_operations, room_guests, room_calendar, room_files, testimonial_operations),
    "saved_reply": (saved_replies,),
    "shipping": (shipping_operations,),
    "shopping_list": (shopping_operations,),
    "standing_order": (standing_order_operations,),
    "status": (node_operations,),
    "stock": (inventory_operations, export_operations, bulk_actions, stock),
    "storefront": (licenses, storefront_operations, sections, earnings),
    "supplier": (customer_operations,),
    "takeover": (node_operations,),
    "tax": (tax_operations,),
    "testimonial": (testimonial_operations,),
    "token": (tokens,),
    "treasury": (treasury_operations, direct_debits, mandates),
    "user": (users, audit_log),
    "vote": (governance_operations, procedure_operations),
    "webhook": (webhooks,),
}
"""The modules that have `OPERATIONS`, by the part of the operations' names before the first dot."""


@lru_cache(maxsize=1024)
def find_operation(name: str) -> RpcOperation | None:
    """Return the single-transaction operation called `name`, if any. Imports only the modules that may define it."""
    modules = _OPERATION_MODULES.get(name.partition(".")[0], ())
    return next((operation for module in modules for operation in module.OPERATIONS if operation.name == name), None)


def load_operations() -> dict[str, RpcOperation]:
    """Import all features and return their single-transaction operations by name."""
    modules = (module for group in _OPERATION_MODULES.values() for module in group)
    return {operation.name: operation for module in modules for operation in module.OPERATIONS}


def get_operation(name: str) -> RpcOperation:
    """Return the operation called `name`. Raises NotFoundError if there is none."""
    operation = find_operation(name)
    if operation is None:
        raise NotFoundError("Unknown operation '{name}'.", name=name)
    return operation


def register_message_handlers() -> None:
    """Register the features' handlers for direct messages. Call it before a message is sent or received."""
    MESSAGE_HANDLERS.loader = _load_message_handlers


def _load_message_handlers() -> dict[str, MessageHandler]:
    order_handlers.PURCHASE_HOOKS[:] = punchout_notices.queue_notices, company_rfqs.notify_requester
    room_service.NEW_ENTRIES_HOOKS[:] = room_handlers.handle_new_entries, rfq_responses.repost_response
    trade_accounts.ACCOUNT_HOOKS[:] = (price_lists.handle_account_change,)
    features = (order_handlers, commissions, licenses, price_lists, room_handlers, rfq_responses, audits, mandates)
    return {kind: handler for feature in (*features, customer_handlers) for kind, handler in feature.HANDLERS.items()}
