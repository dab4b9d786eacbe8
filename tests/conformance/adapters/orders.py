"""Vector adapters for direct messages, envelopes and orders."""

from __future__ import annotations

from decimal import Decimal

from coopnode.protocol import allocation
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging import envelopes, messages
from coopnode.protocol.orders import commissions, price_lists, trade_accounts
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.group_buys import GroupBuyProduct, ProductCost, add_final_weight, divide_product
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import OrderTotal, compute_total, list_quoted_lines
from coopnode.protocol.treasury.sales import derive_order_sales
from tests.conformance.adapters.base import VectorInput, VectorOutput, format_diagnostic, identity_from_input, unhex

LINE_COUNTERS = ("ordered", "accepted", "canceled", "fulfilled", "received", "returning", "returned", "invoiced")


def op_direct_message_decode(inputs: VectorInput) -> VectorOutput:
    message = messages.decode_direct_message(unhex(inputs["data"]))
    return {"id": message.message_id.hex(), "kind": message.kind, "starts_thread": message.starts_thread}


def op_direct_message_verify(inputs: VectorInput) -> VectorOutput:
    messages.verify_direct_message(
        messages.decode_direct_message(unhex(inputs["data"])), unhex(inputs["coop"]), identity_from_input(inputs)
    )
    return {}


def op_direct_message_thread(inputs: VectorInput) -> VectorOutput:
    messages.check_thread_id(messages.decode_direct_message(unhex(inputs["data"])))
    return {}


def op_commission_dispute(inputs: VectorInput) -> VectorOutput:
    commissions.check_dispute(messages.decode_direct_message(unhex(inputs["data"])))
    return {}


def op_direct_message_plaintext(inputs: VectorInput) -> VectorOutput:
    return message_to_json(*messages.decode_plaintext(unhex(inputs["data"])))


def message_to_json(message: messages.DirectMessage, private: bytes | None) -> VectorOutput:
    private_fields = None if private is None else format_diagnostic(messages.decode_private_part(message, private))
    return {"message_id": message.message_id.hex(), "private": private_fields}


def op_direct_message_order(inputs: VectorInput) -> VectorOutput:
    leading, other = (
        [messages.decode_direct_message(unhex(item)) for item in inputs[side]] for side in ("leading", "other")
    )
    return {"message_ids": [item.message_id.hex() for item in messages.merge_messages(leading, other)]}


def op_packet_decode(inputs: VectorInput) -> VectorOutput:
    envelope = envelopes.decode_packet(unhex(inputs["data"]))
    return {"id": envelope.packet_id.hex(), "kind": envelope.kind}


def op_packet_verify(inputs: VectorInput) -> VectorOutput:
    envelopes.verify_packet(
        envelopes.decode_packet(unhex(inputs["data"])), unhex(inputs["coop"]), identity_from_input(inputs)
    )
    return {}


def op_envelope_decrypt(inputs: VectorInput) -> VectorOutput:
    return message_to_json(
        *envelopes.decrypt_envelope(
            envelopes.decode_packet(unhex(inputs["data"])), unhex(inputs["coop"]), unhex(inputs["secret"])
        )
    )


def op_packet_batch(inputs: VectorInput) -> VectorOutput:
    return {"packets": len(envelopes.decode_packet_batch(unhex(inputs["data"])))}


def op_delivery_results(inputs: VectorInput) -> VectorOutput:
    return {"statuses": [verdict for verdict, _ in envelopes.decode_delivery_results(unhex(inputs["data"]))]}


def op_order(inputs: VectorInput) -> VectorOutput:
    order = order_reducer.reduce_order([messages.decode_direct_message(unhex(item)) for item in inputs["letters"]])
    last = order.history[-1]
    if last.reason is not None:
        raise ProtocolError(last.reason, last.detail)
    return {**order_to_json(order), "history": [entry.reason and entry.reason.value for entry in order.history]}


def op_order_billing(inputs: VectorInput) -> VectorOutput:
    thread = [messages.decode_direct_message(unhex(item)) for item in inputs["letters"]]
    sales = derive_order_sales(thread[0].thread_id, order_reducer.reduce_order(thread), lambda _: 0, now_ms=0)
    return {"billed": sum(sale.statement_minor for sale in sales)}


def op_share_fee(inputs: VectorInput) -> VectorOutput:
    thread = [messages.decode_direct_message(unhex(item)) for item in inputs["letters"]]
    (sale,) = derive_order_sales(thread[0].thread_id, order_reducer.reduce_order(thread), lambda _: 0, now_ms=0)
    return {"fee": sale.fee_minor, "shares_sold": sale.share_fee_minor}


def op_billing_time(inputs: VectorInput) -> VectorOutput:
    thread = [messages.decode_direct_message(unhex(item)) for item in inputs["letters"]]
    arrivals = {message.message_id: at_ms for message, at_ms in zip(thread, inputs["arrivals"], strict=True)}
    sales = derive_order_sales(thread[0].thread_id, order_reducer.reduce_order(thread), lambda _: 0, 2**53, arrivals)
    return {"at_ms": next(sale.at_ms for sale in sales if sale.statement_minor)}


def order_to_json(order: OrderState) -> VectorOutput:
    return {
        "status": order.status.value,
        "quantities": [[encode_decimal(getattr(item, name)) for name in LINE_COUNTERS] for item in order.lines],
        "shipments": [[item.status.value, item.received] for item in order.shipments],
        "invoices": [
            [item.number, item.total.total_minor]
            for item in sorted(
                (*order.invoices, *order.credit_notes), key=lambda item: history_index(order, item.message_id)
            )
        ],
        "totals": totals_to_json(order.total),
        "is_amendment_pending": order.pending_amendment is not None,
        "balance_due": order.balance_due_minor,
    }


def history_index(order: OrderState, message_id: bytes) -> int:
    return [entry.message.message_id for entry in order.history].index(message_id)


def totals_to_json(order_totals: OrderTotal) -> list[list[int | str]]:
    return [
        [rate.tax.category.value, encode_decimal(rate.tax.rate_bp), rate.net_minor, rate.tax_minor]
        for rate in order_totals.subtotals
    ]


def op_price_list(inputs: VectorInput) -> VectorOutput:
    message = messages.decode_direct_message(unhex(inputs["data"]))
    price_lists.check_price_list(message)
    return {"revision": message.body["revision"]}


def op_order_split(inputs: VectorInput) -> VectorOutput:
    return {"parts": allocation.allocate_by_weight(inputs["total"], inputs["weights"])}


def op_group_buy_split(inputs: VectorInput) -> VectorOutput:
    parts = divide_product(ProductCost(*inputs["cost"]), inputs["requested"], inputs["handed_out"])
    return {"parts": [[part.pieces, part.goods_minor, part.shipping_minor] for part in parts]}


def op_order_total(inputs: VectorInput) -> VectorOutput:
    order_totals = compute_total(list_quoted_lines(inputs["lines"]), inputs["shipping_method"])
    return {"rates": totals_to_json(order_totals), "total": order_totals.total_minor}


def op_trade_message(inputs: VectorInput) -> VectorOutput:
    message = messages.decode_direct_message(unhex(inputs["data"]))
    trade_accounts.check_trade_message(message)
    trade_accounts.verify_company_signature(message, unhex(inputs["coop"]))
    seller, home = trade_accounts.get_seller_and_home(message)
    return {"type": message.body["type"], "seller": seller.hex(), "home": home.hex()}


def op_group_buy_weights(inputs: VectorInput) -> VectorOutput:
    delivered, *requested = (
        Decimal(milli) / 1_000 for milli in (inputs["delivered_milli"], *inputs["requested_milli"])
    )
    product = GroupBuyProduct(
        "a",
        "A",
        1,
        claimed_pieces=inputs["ordered"],
        bought_pieces=delivered,
        listing={"weight_tolerance_bp": inputs["tolerance_bp"]},
    )
    return {"raised_milli": [int(pieces * 1_000) for pieces in add_final_weight(product, requested)]}
