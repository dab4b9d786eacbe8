"""Export an order record as a file, and verify such a file on any member's node.

A guest's order may be stored on only one node. The file gives the guest an independent copy of what both parties
signed.
"""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.node.state.consensus import state_proofs
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.state_proofs import MEMBER_PREFIX
from coopnode.protocol.messaging import messages as messages_module
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders import order_proof
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import descriptions, views
from coopnode.shop.orders.amendments.views import list_discounts
from coopnode.shop.payments import views as payment_views


def export_order_record(tx: Transaction, coop: LocalCoopView, thread_id: bytes) -> bytes:
    """Export an order's signed messages as a verifiable file, without the buyer's name and address."""
    messages = [messages_module.decode_direct_message(data) for data in tx.messages.list_thread(thread_id)]
    members = sorted({get_party_member_id(party) for message in messages for party in message.parties})
    receipts = [
        receipt
        for sent in messages
        for member_id in members
        if member_id != sent.member_id and (receipt := tx.messages.get_receipt(sent.message_id, member_id)) is not None
    ]
    # The other party may not have followed this member into a successor co-op.
    left_behind = [member_id for member_id in members if member_id not in coop.state.members]
    state_proof = next(
        filter(None, map(tx.predecessors.get_state_proof, left_behind)), None
    ) or state_proofs.build_state_proof(tx, coop, [MEMBER_PREFIX + party_id for party_id in members])
    return order_proof.encode_order_proof([sent.signed.to_bytes() for sent in messages], receipts, state_proof)


def verify_order_record(coop: LocalCoopView, catalog: CatalogReader, data: bytes) -> Json:
    """Verify an exported order file and return its contents for display. Raises InvalidInputError."""
    try:
        proof = order_proof.verify_order_proof(data, None)
        if proof.state_proof.coop_id not in (coop.coop_id, *coop.genesis.predecessors):
            raise ProtocolError(RejectionReason.WRONG_COOP, "the genesis does not match the co-op ID")
    except ProtocolError as error:
        raise InvalidInputError(
            "This file is not a valid order record from this co-op: {detail}.", detail=error.detail
        ) from error
    order = proof.order
    seller = get_party_member_id(order.seller)
    buyer = get_party_member_id(order.buyer)
    return {
        "id": proof.thread_id.hex(),
        "status": order.status.value,
        "number": order.number,
        "seller": {"member": seller.hex(), "member_name": catalog.get_member_name(seller)},
        "buyer": {
            "member": buyer.hex(),
            "member_name": catalog.get_member_name(buyer),
            "is_guest": is_guest_party(order.buyer),
        },
        "lines": [
            {
                "title": line.quoted["title"],
                "quantity": line.quantity,
                "unit_label": describe_sale_unit(line.quoted),
                "amount": views.build_optional_price(line.amount_minor, order.currency),
            }
            for line in order.total.lines
        ],
        "discounts": list_discounts(order),
        "shipping_method": {
            "name": method["name"],
            "fee": views.build_optional_price(method["fee_minor"], order.currency),
        }
        if (method := order.shipping_method) is not None and order.has_shipping_fee and method["fee_minor"]
        else None,
        "total": views.build_optional_price(order.total.total_minor, order.currency),
        "paid": views.build_optional_price(order.paid_minor, order.currency),
        "collecting": payment_views.describe_collecting(order, *map(catalog.get_member_name, (seller, buyer))),
        "payment": payment_views.build_payment_view(order, 0),
        "accounts": payment_views.list_signed_accounts(order),
        "check_instructions": payment_views.get_check_instructions(payment_views.build_payment_view(order, 0)),
        "payment_urls": payment_views.list_signed_urls(order),
        "history": [
            {
                "is_seller": event.side is OrderSide.SELLER,
                "description": descriptions.describe_event(order, event),
                "text": descriptions.get_event_text(event),
                "sent_at_ms": event.message.sent_at_ms,
                "received_at_ms": proof.received_ms.get(event.message.message_id),
            }
            for event in order.history
        ],
    }
