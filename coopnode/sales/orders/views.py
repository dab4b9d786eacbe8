"""JSON views of orders for the web pages, API and CLI.

Customer data is shown only to the order's two parties, and only until it is erased.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from coopnode.catalog.queries import CatalogReader
from coopnode.common.money import format_minor
from coopnode.common.schemas import Json
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders import commissions, transitions
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import is_group_buy_share
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderLine, OrderState, compute_quote_total
from coopnode.protocol.orders.totals import OrderTotal, compute_total
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.treasury import sales
from coopnode.sales.invoices import builder
from coopnode.sales.orders import handlers, labels, loading
from coopnode.storage.tables.messages import OutboxEntry
from coopnode.storage.tables.orders import OrderRow


def serialize_order_row(row: OrderRow, catalog: CatalogReader, unread: Sequence[str] = ()) -> Json:
    """Serialize an order for a list. *unread* holds the counterparty's unseen events."""
    return {
        "thread": row.thread_id.hex(),
        "side": row.side,
        "status": row.status,
        "number": row.number,
        "title": row.title,
        "member": row.member_id.hex(),
        "member_name": catalog.get_member_name(row.member_id),
        "total": serialize_money(row.total_minor, row.currency),
        "person": row.customer,
        "for_guest": row.for_guest,
        "waits_for": row.next_action,
        "news": list(unread),
        "began_ms": row.created_at_ms,
        "changed_ms": row.updated_at_ms,
    }


def serialize_order(
    mailbox: MessageBox, thread_id: bytes, order: OrderState, side: OrderSide, catalog: CatalogReader
) -> Json:
    """Return one side's full view of an order."""
    counterparty = get_party_member_id(order.seller if side is OrderSide.BUYER else order.buyer)
    return {
        "thread": thread_id.hex(),
        "side": side.value,
        "status": order.status.value,
        "number": order.number,
        "reference": order.reference,
        "member": counterparty.hex(),
        "member_name": catalog.get_member_name(counterparty),
        "for_guest": bool((order.request or {}).get("guest")),
        "waits_for": handlers.get_next_action(order, side),
        "may": sorted(event_kind.value for event_kind in transitions.get_allowed_events(side, order.status)),
        "currency": order.currency,
        "requested": [
            _serialize_requested_item(get_party_member_id(order.seller), sku, quantity, catalog)
            for sku, quantity in (order.request or {})["items"]
        ],
        "lines": [_serialize_line(number, order_line, order) for number, order_line in enumerate(order.lines)],
        "shipping_method": order.shipping_method,
        **_serialize_pickup(order, catalog),
        **_serialize_commission(order, catalog),
        "quote": _serialize_quote(order, mailbox.context.env.now_ms()),
        "tax_exemption": order.exemption_category,
        "vat_id": loading.get_buyer_vat_id(mailbox, order),
        "sum": serialize_total(order.total, order.currency),
        "coop_fee": _serialize_coop_fee(order, catalog) if side is OrderSide.SELLER else None,
        "said_paid": serialize_money(order.reported_paid_minor, order.currency),
        "paid": serialize_money(order.paid_minor, order.currency),
        "refunded": serialize_money(order.refunded_minor, order.currency),
        "owed": serialize_money(order.balance_due_minor, order.currency),
        "on_statement": order.is_centrally_billed,
        "bill_month": _get_statement_month(thread_id, order),
        "parcels": [
            {
                "number": shipment.number,
                "status": shipment.status.value,
                "received": shipment.received,
                "lines": [list(line) for line in shipment.lines],
                **{
                    name: shipment.details[name]
                    for name in ("carrier", "tracking_number", "eta_ms", "location", "text")
                    if name in shipment.details
                },
            }
            for shipment in order.shipments
        ],
        "bills": [_serialize_invoice(invoice, order.currency) for invoice in order.invoices],
        "credits": [_serialize_invoice(credit_note, order.currency) for credit_note in order.credit_notes],
        # Served at /admin/orders/ORDER/PAPER, followed by /NUMBER if there is one.
        "documents": [{"paper": kind.value, "number": number} for kind, number in builder.list_documents(order)],
        "dispute": order.dispute,
        "person": handlers.load_customer(mailbox, order),
        "history": [_serialize_event(event, order) for event in order.history],
        "stands": get_order_version(order),
        "outgoing": [
            serialize_pending_message(delivery, catalog)
            for delivery in mailbox.tx.messages.list_unacknowledged(thread_id)
        ],
    }


def get_order_version(order: OrderState) -> int:
    """Return the number of state-changing events, for optimistic concurrency checks."""
    return sum(event.reason is None and event.kind is not OrderEventKind.COMMENT for event in order.history)


def serialize_pending_message(delivery: OutboxEntry, catalog: CatalogReader) -> Json:
    """Serialize an unacknowledged message with its delivery status."""
    name = catalog.get_member_name(delivery.member_id)
    return {
        "letter": delivery.message_id.hex(),
        "member": delivery.member_id.hex(),
        "member_name": name,
        "said": labels.describe_pending_delivery(delivery, name),
        "since_ms": delivery.since_ms,
        "next_ms": delivery.next_attempt_ms,
        "tries": delivery.attempts,
        "relayed": delivery.relay_count,
        "error_message": delivery.last_error,
    }


def serialize_money(amount_minor: int, currency: str) -> Json | None:
    """Serialize an amount; None if there is no currency yet."""
    return (
        {"minor": amount_minor, "currency": currency, "text": format_minor(amount_minor, currency)}
        if currency
        else None
    )


def serialize_total(total: OrderTotal, currency: str) -> Json:
    """Serialize a total with its tax breakdown."""
    return {
        "total": serialize_money(total.total_minor, currency),
        "net": serialize_money(total.net_minor, currency),
        "rates": [
            {
                "tax_bp": rate.tax_bp,
                "net": serialize_money(rate.net_minor, currency),
                "tax": serialize_money(rate.tax_minor, currency),
            }
            for rate in total.rates
        ],
    }


def _serialize_requested_item(seller: bytes, sku: str, quantity: int, catalog: CatalogReader) -> Json:
    listing = catalog.get_listing(seller, sku)
    return {"sku": sku, "title": sku if listing is None else listing["title"], "quantity": quantity}


def _serialize_line(number: int, line: OrderLine, order: OrderState) -> Json:
    quoted, quantity = line.quoted, order.get_billable_quantity(line)
    quantity_fields = (
        "ordered",
        "accepted",
        "canceled",
        "fulfilled",
        "received",
        "returning",
        "returned",
        "invoiced",
        "uninvoiced",
    )
    return {
        "line": number,
        "sku": quoted["sku"],
        "title": quoted["title"],
        "quantity": quantity,
        "each": serialize_money(quoted["unit_price_minor"], order.currency),
        "amount": serialize_money(quoted["unit_price_minor"] * quantity, order.currency),
        "discounts": list(quoted.get("discounts", ())),
        "tier_quantity": quoted.get("tier_quantity"),
        "tax_bp": quoted.get("tax_bp"),
        **{name: getattr(line, name) for name in quantity_fields},
        "open": line.unfulfilled,
        "uninvoiced": line.uninvoiced,
        "underway": line.in_transit,
        "returnable": line.fulfilled - line.returned - line.returning,
        "unreturned": line.fulfilled - line.returned,
    }


def _serialize_pickup(order: OrderState, catalog: CatalogReader) -> Json:
    """Return who collects the goods for the buyer and, for a route order, its stops."""
    placement = order.placement or {}
    collector_id = placement.get("collector")
    return {
        "collector": None if collector_id is None else collector_id.hex(),
        "collector_name": None if collector_id is None else catalog.get_member_name(collector_id),
        "pickups": [
            {"member": member_id.hex(), "member_name": catalog.get_member_name(member_id), "number": number}
            for member_id, number in placement.get("pickups", ())
        ],
    }


def _serialize_commission(order: OrderState, catalog: CatalogReader) -> Json:
    """Return the storefront and its commission, or {} if there is none."""
    recipient = (order.quote or {}).get("commission")
    if recipient is None:
        return {}
    storefront = {
        "member": recipient["member"].hex(),
        "member_name": catalog.get_member_name(recipient["member"]),
        "storefront": recipient["storefront"],
    }
    return {
        "commission": {
            **storefront,
            "amount": serialize_money(commissions.calculate_commission_minor(order), order.currency),
        }
    }


def _serialize_coop_fee(order: OrderState, catalog: CatalogReader) -> Json | None:
    """Return the co-op's current fee on an order, or None if no fee was quoted.

    `by_name` names who owes it if not the seller: the supplier, for a group buy share.
    """
    quote = order.quote or {}
    fee_bp = quote.get("fee_bp", 0)
    if not fee_bp:
        return None
    net_minor = compute_total((line.quoted, order.get_billable_quantity(line)) for line in order.lines).net_minor
    by_name = catalog.get_member_name(quote["fee_payer"]) if is_group_buy_share(order) and "fee_payer" in quote else ""
    return {
        "fee_bp": fee_bp,
        "by_name": by_name,
        **(serialize_money(sales.compute_fee(net_minor, fee_bp), order.currency) or {}),
    }


def _get_statement_month(thread_id: bytes, order: OrderState) -> int:
    """Return the month (YYYYMM) of the statement that includes the order, or 0."""
    if not order.is_centrally_billed:
        return 0
    order_sales = sales.derive_order_sales(thread_id, [event.message for event in order.history], lambda _: 0)
    return sales.to_month(order_sales[0].at_ms) if order_sales else 0


def _serialize_quote(order: OrderState, now_ms: int) -> Json | None:
    if order.quote is None:
        return None
    reserved_until_ms = order.quote.get("reserved_until_ms", 0)
    assert order.quote_id is not None, "a quote always has a message ID"
    return {
        "id": order.quote_id.hex(),
        "until_ms": order.quote["until_ms"],
        "reserved_until_ms": reserved_until_ms if reserved_until_ms > now_ms else None,
        "unavailable": [list(item) for item in order.quote.get("unavailable", ())],
        "shipping_methods": [
            {
                **method,
                "fee": serialize_money(method["fee_minor"], order.currency),
                "total": _serialize_quote_total(order, number),
            }
            for number, method in enumerate(order.quote["shipping_methods"])
        ],
    }


def _serialize_quote_total(order: OrderState, method_index: int) -> Json | None:
    assert order.quote is not None, "called only for quoted orders"
    return serialize_money(compute_quote_total(order.quote, method_index).total_minor, order.currency)


def _serialize_invoice(invoice: OrderInvoice, currency: str) -> Json:
    return {
        "number": invoice.number,
        "issued_ms": invoice.issued_ms,
        "due_ms": invoice.body.get("due_ms"),
        "sum": serialize_total(invoice.total, currency),
        "account": invoice.body.get("account"),
    }


def _serialize_event(event: OrderEvent, order: OrderState) -> Json:
    return {
        "letter": event.message.message_id.hex(),
        "side": event.side.value,
        "action": None if event.kind is None else event.kind.value,
        "sent_ms": event.message.sent_at_ms,
        "said": labels.describe_event(order, event),
        "text": labels.get_event_text(event),
        "reason": None if event.reason is None else event.reason.value,
        "detail": event.detail,
        "ignored": labels.describe_rejection(event.reason),
    }


def serialize_order_rows(
    rows: Iterable[OrderRow], catalog: CatalogReader, unread: Mapping[bytes, Sequence[str]]
) -> list[Json]:
    """Serialize orders for a list."""
    return [serialize_order_row(row, catalog, unread.get(row.thread_id, ())) for row in rows]
