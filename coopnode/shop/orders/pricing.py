"""Price goods for the buyer of one order, with their discounts, tax exemption and destination."""

from __future__ import annotations

from dataclasses import replace

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.discounts import DiscountBuyer
from coopnode.protocol.catalog.records import DIGITAL
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders.events import KINDS_WITHOUT_ADDRESS
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import addresses, loading, offers, tax_exemptions
from coopnode.shop.orders.customer_accounts import find_order_terms
from coopnode.shop.orders.quotes import AvailabilityLookup, QuoteDraft, compute_quote
from coopnode.shop.payments.status import is_entered_by_seller


def price_request(
    tx: Transaction, context: NodeContext, terms: SellerTerms, order: OrderState, get_available: AvailabilityLookup
) -> QuoteDraft:
    """Return the quote for an order's request under the seller's current terms."""
    assert order.request is not None, "an order always starts with a request"
    account = find_order_terms(tx, context, order)
    terms.buyer_site = account.home if account else get_party_member_id(order.buyer)
    terms.is_for_staff = is_entered_by_seller(order)
    draft = compute_quote(terms, order.request, get_available, _get_discount_buyer(tx, context, terms, order))
    if (offer := offers.find_offer(tx, order)) is not None:
        draft = offers.apply_offer(terms, order, offer, draft)
    request = order.request | {"vat_id": loading.get_buyer_vat_id(tx, order)}
    return tax_exemptions.apply_tax_to_quote(terms, request, draft, account)


def contradicts_billing_address(tx: Transaction, context: NodeContext, terms: SellerTerms, order: OrderState) -> bool:
    """Return whether a placed order's digital goods were quoted for a place with another tax than the buyer's."""
    has_digital = any(line.quoted.get("fulfillment") == DIGITAL for line in order.lines)
    if not has_digital or (order.shipping_method or {})["kind"] not in KINDS_WITHOUT_ADDRESS:
        return False
    address = loading.load_customer_details(tx, order, is_corrected=False).billing_address
    if address is None or not address.country:
        return False
    region = address.region.upper() or addresses.find_region(address.country, address.postcode)
    stated = (order.request or {}) | {"requires_shipping": False}
    billed = stated | {"country": address.country, "region": region, "postcode": address.postcode}
    quoted, due = (
        price_request(tx, context, terms, replace(order, request=request), lambda _: None)
        for request in (stated, billed)
    )
    return terms.tax_table.is_complete(billed) and quoted.lines != due.lines


def _get_discount_buyer(
    tx: Transaction, context: NodeContext, terms: SellerTerms, order: OrderState
) -> DiscountBuyer | None:
    """Return the buyer whose discounts and contract prices apply: a member, or a company at its current home node."""
    if not is_guest_party(order.buyer):
        return terms.get_discount_buyer(get_party_member_id(order.buyer))
    customer_id = loading.get_customer_id(context, order) if find_order_terms(tx, context, order) else None
    return None if customer_id is None else terms.get_discount_buyer(customer_id)
