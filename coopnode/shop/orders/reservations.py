"""Stock reservations for orders.

Stock is reserved while a quote is valid, deducted on sale and returned on cancellation. Reservations are derived from
the order's state, so updates are idempotent. The single writer thread prevents overselling.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from decimal import Decimal
from itertools import takewhile
from types import MappingProxyType

from msgspec.structs import replace

from coopnode.common.schemas import Json
from coopnode.node.inventory.hooks import find_stock_source, stock_changed_here
from coopnode.node.p2p.messaging.send_receive import MessageThread, load_thread
from coopnode.node.state import catalog_merge, fork_report, stock_ledger
from coopnode.node.state.catalog_history import StockMovement
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.state.stock_ledger import StockCause, StockEdit, StockReason
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.decimals import Quantity, decode_decimal, encode_decimal
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders.amendments import preview_amendment
from coopnode.protocol.orders.bodies import QuoteLine
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import is_group_buy_share
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.reducer import apply_message
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests import limits as guest_limits
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts import codes
from coopnode.shop.orders.amendments.weights import find_ready_notice
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import OrderTable, ReservationRow
from coopnode.shop.payments.status import have_goods_left, is_entered_by_seller, iter_events
from coopnode.shop.shipping import delivery_days

RESERVATION_TTL_MS = 20 * 60 * 1000
"""How long a quote reserves its stock."""
LATE_ANSWER_MS = 10 * 60 * 1000
"""A first quote that takes longer shows that this node was off. Twice as long as clocks may differ."""
RESERVATION_COOLDOWN_MS = 24 * 3600 * 1000
"""After a reservation expires, the same buyer must wait this long to reserve the SKU again."""
GUEST_REQUESTER = b"guests"
"""Guests cannot be told apart, so they count as one requester."""
MAX_TIME_MS = 2**53
MAX_TRACED_MOVEMENTS = 50
"""How far to look back for a back order that has taken reserved goods."""
DEFAULT_LOCATION = ""
"""The stock location that fulfills orders."""


def get_available_quantity(
    tx: Transaction, context: NodeContext, terms: SellerTerms, sku: str, thread_id: bytes
) -> Quantity | None:
    """Return the stock of a SKU that is available to an order, or None if its stock is not tracked."""
    stock = terms.get_stock(sku)
    if "quantity_milli" not in stock:
        return None if stock.get("available", True) else 0
    reserved_milli = (
        tx.table(OrderTable).get_reserved_milli(
            sku, DEFAULT_LOCATION, context.env.now_ms(), exclude_thread_id=thread_id
        )
        if terms.is_own
        else 0
    )
    available_milli = max(0, stock["quantity_milli"] - reserved_milli)
    own_milli = _get_own_reservation_milli(tx, context, thread_id, sku) if terms.is_own and thread_id else 0
    if available_milli < own_milli:  # A back order has no claim to goods that were reserved before it.
        unreserved_milli = _undo_staff_sales(tx, sku, stock["quantity_milli"]) - reserved_milli
        available_milli = max(available_milli, min(own_milli, unreserved_milli))
    return decode_decimal(Decimal(available_milli) / 1_000)


def get_held_milli(tx: Transaction, sku: str) -> int:
    """Return what placed orders hold of a SKU until the seller responds, which leaves out quotes."""
    return tx.table(OrderTable).get_reserved_milli(sku, DEFAULT_LOCATION, MAX_TIME_MS - 1, exclude_thread_id=b"")


def _get_own_reservation_milli(tx: Transaction, context: NodeContext, thread_id: bytes, sku: str) -> int:
    rows = tx.table(OrderTable).list_reservations(thread_id)
    return sum(row.quantity_milli for row in rows if row.sku == sku and row.expires_at_ms > context.env.now_ms())


def _undo_staff_sales(tx: Transaction, sku: str, quantity_milli: int) -> int:
    """Return a product's stock without the unshipped orders that staff have entered since its last count or loss."""
    free_milli = quantity_milli - stock_ledger.load_deficit(tx, sku, quantity_milli)
    for row in tx.stock_movements.list_latest(sku, MAX_TRACED_MOVEMENTS):
        if row.reference and (order := reduce_thread(load_thread(tx, row.reference))):
            if is_entered_by_seller(order) and not have_goods_left(order):
                free_milli -= row.delta_milli
        elif row.reason in stock_ledger.ABSOLUTE_REASONS or row.delta_milli < 0:
            break
    return free_milli


def reserve_for_quote(
    tx: Transaction, terms: SellerTerms, thread_id: bytes, order: OrderState, lines: Iterable[QuoteLine]
) -> int | None:
    """Reserve stock for a quote and return when the reservation expires, or None if nothing is reserved.

    To prevent hoarding, all quotes together can reserve at most half of a SKU's stock (or one unit), and a requester
    who does not order can reserve a SKU only once per RESERVATION_COOLDOWN_MS. Quotes also count toward the share
    that unpaid orders may hold.
    """
    requester = _get_requester(order)
    now_ms = terms.now_ms
    expires_at_ms = now_ms + RESERVATION_TTL_MS
    requested = _sum_quantities_milli(lines)
    for sku, quantity_milli in requested.items():
        stock = terms.get_stock(sku)
        if "quantity_milli" not in stock:
            continue
        quoted_milli = tx.table(OrderTable).get_reserved_milli(
            sku, DEFAULT_LOCATION, now_ms, exclude_thread_id=thread_id, before_ms=MAX_TIME_MS
        )
        reserved_milli = tx.table(OrderTable).get_reserved_milli(
            sku, DEFAULT_LOCATION, now_ms, exclude_thread_id=thread_id
        )
        stock_milli = stock["quantity_milli"] - reserved_milli + quoted_milli
        if quoted_milli + quantity_milli > max(stock_milli // 2, 1_000):
            return None
        if (previous_ms := tx.table(OrderTable).get_quote_reservation_expiry_ms(requester, sku)) is None:
            continue
        if previous_ms > now_ms:  # asking again does not extend the reservation
            expires_at_ms = min(expires_at_ms, previous_ms)
        elif now_ms < previous_ms + RESERVATION_COOLDOWN_MS:
            return None
    if not guest_limits.is_within_limit(tx, terms, thread_id, requested):
        return None
    for sku in requested:
        tx.table(OrderTable).set_quote_reservation_expiry(requester, sku, expires_at_ms)
    return expires_at_ms


def can_hold(
    tx: Transaction,
    context: NodeContext,
    terms: SellerTerms,
    thread_id: bytes,
    order: OrderState,
    lines: Sequence[QuoteLine] = (),
) -> bool:
    """Return whether a placed order may hold its goods, day and discount code, and be accepted without review.

    With *lines*, only these of its goods count.
    """
    return (
        not guest_limits.is_unsecured(tx, thread_id, order)
        or is_holding(tx, thread_id)
        or (
            guest_limits.is_within_limit(
                tx, terms, thread_id, _sum_quantities_milli(lines) or _get_quoted_quantities(order)
            )
            and delivery_days.is_within_limit(tx, context, thread_id, order)
            and codes.is_within_limit(tx, thread_id, order)
        )
    )


def is_holding(tx: Transaction, thread_id: bytes) -> bool:
    """Return whether a placed order holds its goods until the seller responds."""
    return any(row.expires_at_ms == MAX_TIME_MS for row in tx.table(OrderTable).list_reservations(thread_id))


def has_quote_reservations(tx: Transaction, context: NodeContext, skus: Iterable[str]) -> bool:
    """Return whether quotes are temporarily reserving any of these SKUs."""
    now_ms = context.env.now_ms()
    return any(
        tx.table(OrderTable).get_reserved_milli(
            sku, DEFAULT_LOCATION, now_ms, exclude_thread_id=b"", before_ms=MAX_TIME_MS
        )
        for sku in skus
    )


def clear_cooldown(tx: Transaction, order: OrderState) -> None:
    """Lift the anti-hoarding cooldown once a buyer orders, so that they can reserve the same SKUs again."""
    for sku in _get_quoted_quantities(order):
        tx.table(OrderTable).set_quote_reservation_expiry(_get_requester(order), sku, None)


def purge_cooldowns(tx: Transaction, context: NodeContext) -> None:
    """Delete expired cooldowns, which stop a buyer from repeatedly reserving a SKU without ordering."""
    tx.table(OrderTable).prune_quote_reservations(context.env.now_ms() - RESERVATION_COOLDOWN_MS)


def _get_requester(order: OrderState) -> bytes:
    return GUEST_REQUESTER if is_guest_party(order.buyer) else order.buyer


def reconcile_recovered_order(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, first_seq: int
) -> None:
    """Account for the goods of an order whose messages a lost copy or a thief handled, and peers have sent back.

    *first_seq* is the local sequence number of the first of them. The stock reflects those that precede the last
    merged head of that copy. The rest are applied now, because its later heads may be lost or shut out.
    """
    thread = load_thread(tx, thread_id)
    restored_ms = tx.meta.get_int(RESTORED_AT_KEY)
    merged_ms = catalog_merge.get_stock_merged_until_ms(tx)
    times_ms = tx.messages.get_times_ms(thread_id)
    recovered = tx.messages.get_times_ms(thread_id, first_seq)
    recovered |= _date_answered_messages(thread, order, times_ms, recovered)
    newer = {message_id for message_id, at_ms in (times_ms | recovered).items() if at_ms >= restored_ms}
    # An old disk image works on until it notices the rollback. The lost copy has not seen that work either.
    forked_ms = min(recovered.values(), default=restored_ms)
    own_ids = {message.message_id for message in thread.by_author.get(order.seller, ())} - recovered.keys()
    newer |= {message_id for message_id in own_ids if times_ms[message_id] > forked_ms}

    def replay_until(until_ms: int) -> OrderState | None:
        later = {message_id for message_id, at_ms in recovered.items() if at_ms > until_ms}
        return reduce_thread(thread.without(newer | later))

    record_as_deducted(tx, thread_id, replay_until(-1), replay_until(restored_ms))
    terms = SellerTerms(tx, context, context.member_id)
    unmerged: defaultdict[str, list[StockMovement]] = defaultdict(list)
    for at_ms in sorted({at_ms for at_ms in recovered.values() if merged_ms < at_ms < restored_ms}):
        state = replay_until(at_ms)
        for sku, sold_milli in _compare_sold(replay_until(at_ms - 1), state).items():
            change_milli = -sold_milli
            if state is not None and sku not in unmerged:
                change_milli -= _write_off_missing(tx, context, terms, state, sku, change_milli)
            if change_milli:
                key = records.make_stock_key(sku)
                unmerged[sku].append(StockMovement(key, change_milli, thread_id, repeats_ms=at_ms))
    if unmerged:
        sync_order_stock(tx, context, thread_id, order, unmerged)


def _date_answered_messages(
    thread: MessageThread, order: OrderState, times_ms: Mapping[bytes, int], recovered: Mapping[bytes, int]
) -> dict[bytes, int]:
    """Return the time of our first answer to each of the buyer's messages that seems to have arrived after it.

    A message whose receipt was lost comes again as if it were new. Only a recovered answer shows that it is not.
    """
    received = thread.by_author.get(order.buyer, ())
    first_answers = {
        message.message_id: answer.message_id
        for answer in reversed(thread.by_author.get(order.seller, ()))
        if order.buyer in answer.recipients
        for message in received[: answer.get_read_count(order.buyer)]
    }
    return {
        message_id: times_ms[answer_id]
        for message_id, answer_id in first_answers.items()
        if answer_id in recovered and times_ms[message_id] > times_ms[answer_id]
    }


def record_as_deducted(tx: Transaction, thread_id: bytes, before: OrderState | None, after: OrderState | None) -> None:
    """Record that another copy has deducted what an order sold between two of its states. Changes no stock level."""
    deducted = Counter(_load_deducted(tx, thread_id))
    deducted.update(_compare_sold(before, after))
    tx.table(OrderTable).set_reservations(thread_id, _build_rows(deducted, 0))


def reset_deducted(tx: Transaction, thread_id: bytes, order: OrderState | None) -> None:
    """Record that exactly what *order* has sold is deducted, or nothing for None. Changes no stock level."""
    sold = {} if order is None or is_group_buy_share(order) else _get_sold_quantities(order)
    if sold != _load_deducted(tx, thread_id):  # Otherwise an open order would lose its reservation.
        tx.table(OrderTable).set_reservations(thread_id, _build_rows(sold, 0))


def _compare_sold(before: OrderState | None, after: OrderState | None) -> dict[str, int]:
    """Return how much more an order has sold in a later state, for each SKU that differs, in thousandths."""
    change = Counter({} if after is None else _get_sold_quantities(after))
    change.subtract({} if before is None else _get_sold_quantities(before))
    return {sku: milli for sku, milli in change.items() if milli}


def sync_order_stock(
    tx: Transaction,
    context: NodeContext,
    thread_id: bytes,
    order: OrderState,
    unmerged: Mapping[str, Sequence[StockMovement]] = MappingProxyType({}),
) -> None:
    """Bring reservations and published stock in line with the order's state. Seller side only.

    *unmerged* lists, by SKU, another copy's changes that our stock lacks. That copy has told the source system.
    """
    if is_group_buy_share(order):  # its SKUs and its goods are the supplier's
        return
    terms = SellerTerms(tx, context, context.member_id)
    sold = _get_sold_quantities(order)
    expires_at_ms = _get_reservation_expiry(tx, context, terms, thread_id, order)
    deducted = _load_deducted(tx, thread_id)
    edits = []
    for sku in sorted({*sold, *deducted, *unmerged}):
        key = records.make_stock_key(sku)
        sku_movements = list(unmerged.get(sku, ()))
        taken_milli = deducted.get(sku, 0)
        taken_milli -= _write_off_missing(tx, context, terms, order, sku, taken_milli - sold.get(sku, 0))
        if change_milli := taken_milli - sold.get(sku, 0):
            sku_movements.append(StockMovement(key, change_milli, thread_id))
        if not sku_movements:
            continue
        stock = terms.get_stock(sku)
        now_ms = context.env.now_ms()
        if "quantity_milli" in stock:
            stock_changed_here.run(tx, key, stock["quantity_milli"])
            left_milli = stock["quantity_milli"] + sum(movement.change_milli for movement in sku_movements)
            if left_milli < 0 and sku in unmerged:
                fork_report.add_oversold(tx, sku, -left_milli, thread_id.hex())
            reason = StockReason.SALE if left_milli < stock["quantity_milli"] else StockReason.RETURN
            cause = StockCause(reason, reference=thread_id)
            deficit_milli = stock_ledger.load_deficit(tx, sku, stock["quantity_milli"])
            free_milli = left_milli - deficit_milli
            edit = StockEdit(sku, stock["quantity_milli"], max(0, free_milli), cause, sku_movements)
            # What is missing on acceptance is owed. A higher weight later on is not: those goods are on the scales.
            is_promised = "offer" in (order.quote or {}) or not (deducted or unmerged)
            is_backorder = free_milli < 0 and is_promised
            edits.append(replace(edit, deficit_milli=max(0, -free_milli)) if deficit_milli or is_backorder else edit)
        # Queued for the source system. The event count in the key makes a replay idempotent.
        sale_key = f"order {thread_id.hex()} {len(order.history)} {sku}"
        whole_units = taken_milli // 1_000 - sold.get(sku, 0) // 1_000  # shop systems count no fractions
        if whole_units and (report_sale := find_stock_source.run_until_result(tx, sku)):
            report_sale(sale_key, sku, DEFAULT_LOCATION, whole_units, now_ms)
    if edits:
        if _may_repeat_lost_change(tx, order):
            catalog_merge.report_names(tx, {edit.sku for edit in edits})
        stock_ledger.queue_edits(tx, context, edits)
        context.publish(tx)
    milli_by_sku = _get_reservable_quantities(tx, context, terms, thread_id, order) if expires_at_ms else sold
    reservations = _build_rows(milli_by_sku, expires_at_ms)
    if reservations or deducted or order.status not in (OrderStatus.NEW, OrderStatus.REQUESTED):
        is_unsecured = expires_at_ms not in (0, MAX_TIME_MS) or guest_limits.is_unsecured(tx, thread_id, order)
        tx.table(OrderTable).set_reservations(thread_id, reservations, is_unsecured=is_unsecured)


def _may_repeat_lost_change(tx: Transaction, order: OrderState) -> bool:
    """Return whether the merged stock of a lost copy may already reflect what the buyer has just asked for.

    If that copy's receipt and answer were lost with it, nothing shows whether it ever got the message.
    """
    if get_party_member_id(order.buyer) == get_party_member_id(order.seller):  # Nobody resends our guests' messages.
        return False
    if not (merged_ms := catalog_merge.get_stock_merged_until_ms(tx)):
        return False
    restored_ms = tx.meta.get_int(RESTORED_AT_KEY)
    times_ms = tx.messages.get_times_ms(order.history[0].message.thread_id)
    *earlier, latest = order.history  # The latest event may be our acceptance.
    unanswered = (latest, *takewhile(lambda event: event.side is OrderSide.BUYER, reversed(earlier)))
    return any(
        message.sent_at_ms < restored_ms <= times_ms.get(message.message_id, 0)
        and message.sent_at_ms <= merged_ms + MAX_CLOCK_SKEW_MS
        for message in (event.message for event in unanswered if event.side is OrderSide.BUYER)
    )


def is_guest_gone(order: OrderState, quoted_at_ms: int) -> bool:
    """Return whether a guest checked out long before the first quote, and may see no question before their day."""
    return is_guest_party(order.buyer) and quoted_at_ms - order.history[0].message.sent_at_ms > LATE_ANSWER_MS


def has_guest_waited(order: OrderState, now_ms: int) -> bool:
    """Return whether a guest's placed order was not accepted at once, so that they may see no further question."""
    if order.status is not OrderStatus.ORDERED or not is_guest_party(order.buyer) or is_entered_by_seller(order):
        return False
    latest = order.history[-1]
    return latest.kind is not OrderEventKind.PLACE_ORDER or now_ms - latest.message.sent_at_ms > LATE_ANSWER_MS


def _get_reservable_quantities(
    tx: Transaction, context: NodeContext, terms: SellerTerms, thread_id: bytes, order: OrderState
) -> Mapping[str, int]:
    """Return what an order may reserve per SKU, in thousandths.

    A guest's order that is answered late, or has waited, stands even if goods have run short. It must not claim those
    that other orders hold. What a person has promised is reserved in full, and no reservation shrinks.
    """
    quantities = dict(_get_quoted_quantities(order))
    quoted_at_ms = next(iter_events(order, OrderEventKind.QUOTE)).message.sent_at_ms
    may_be_short = is_guest_gone(order, quoted_at_ms) or has_guest_waited(order, context.env.now_ms())
    if not may_be_short or "offer" in (order.quote or {}) or is_entered_by_seller(order):
        return quantities
    for sku, quoted_milli in quantities.items():
        available = get_available_quantity(tx, context, terms, sku, thread_id)
        if available is not None and available * 1_000 < quoted_milli:
            own_milli = _get_own_reservation_milli(tx, context, thread_id, sku)
            quantities[sku] = min(quoted_milli, max(own_milli, int(available * 1_000)))
    return quantities


def _write_off_missing(
    tx: Transaction, context: NodeContext, terms: SellerTerms, order: OrderState, sku: str, freed_milli: int
) -> int:
    """Return how much of what an order has just freed stays off sale, and record that it is no longer owed.

    An edit puts no sold-out product back on sale unless the seller says so, because the goods are usually missing.
    This is decided when the edit takes effect: the seller may correct the stock while it waits for consent.
    """
    thread_id = order.history[0].message.thread_id
    if freed_milli <= 0:
        return 0
    is_sold_out = get_available_quantity(tx, context, terms, sku, thread_id) == 0
    if missing_milli := min(freed_milli, _get_edited_out_milli(order, sku, is_sold_out=is_sold_out)):
        stock_ledger.reduce_deficit(tx, context, sku, missing_milli, thread_id)
    return missing_milli


def _get_edited_out_milli(order: OrderState, sku: str, *, is_sold_out: bool) -> int:
    """Return what the latest event that freed a SKU took out of the order, if it is an edit that does not restock."""
    if not any(iter_events(order, OrderEventKind.AMEND)):
        return 0
    removed_milli = 0
    after = OrderState(order.buyer, order.seller)
    for event in order.history:
        before = after
        after = apply_message(before, event.message)
        if _compare_sold(before, after).get(sku, 0) >= 0:
            continue
        removed_milli = 0
        edit = event.body
        if event.kind is OrderEventKind.ACCEPT_AMENDMENT and before.pending_amendment is not None:
            edit = before.pending_amendment.body
        if edit["event"] == OrderEventKind.AMEND and not edit.get("restock", not is_sold_out):
            removed_milli = (_sum_supplied_milli(before) - _sum_supplied_milli(after))[sku]
    return removed_milli


def reduce_deficits(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, body: Json) -> None:
    """If the seller's event cancels goods without restocking them, record that they are no longer owed."""
    if body["event"] != OrderEventKind.CANCEL or body.get("restock", True) or is_group_buy_share(order):
        return
    lines = (order.lines[number].quoted | {"quantity": quantity} for number, quantity in body.get("lines", ()))
    for sku, milli in _sum_quantities_milli(lines).items():
        stock_ledger.reduce_deficit(tx, context, sku, milli, thread_id)


def sum_unpacked_milli(tx: Transaction, skus: Sequence[str], at_ms: int | None = None) -> Counter[str]:
    """Return, at least for these SKUs, what orders have taken from the stock but not yet from the shelf.

    With *at_ms*, return what that was at this time.
    """
    thread_ids = set(tx.table(OrderTable).list_unfulfilled(skus))
    if at_ms is not None:
        thread_ids.update(tx.table(OrderTable).list_sales_updated_since(at_ms))
    unpacked = Counter[str]()
    for thread_id in thread_ids:
        thread = load_thread(tx, thread_id)
        if at_ms is not None:
            times_ms = tx.messages.get_times_ms(thread_id)
            thread = thread.without({message_id for message_id, time_ms in times_ms.items() if time_ms > at_ms})
        unpacked += get_unpacked_milli(reduce_thread(thread))
    return unpacked


def get_unpacked_milli(order: OrderState | None) -> Counter[str]:
    """Return, by SKU, what a sale has taken from the stock but not yet from the shelf."""
    if order is None or order.status is not OrderStatus.ACCEPTED or is_group_buy_share(order):
        return Counter()
    if find_ready_notice(order):  # Its goods are set aside.
        return Counter()
    packed = (line.quoted | {"quantity": encode_decimal(line.fulfilled)} for line in order.lines)
    return _get_committed_quantities(order) - Counter(_sum_quantities_milli(packed))


def _load_deducted(tx: Transaction, thread_id: bytes) -> dict[str, int]:
    return {
        row.sku: row.quantity_milli
        for row in tx.table(OrderTable).list_reservations(thread_id)
        if not row.expires_at_ms
    }


def _build_rows(milli_by_sku: Mapping[str, int], expires_at_ms: int) -> list[ReservationRow]:
    return [ReservationRow(sku, DEFAULT_LOCATION, milli, expires_at_ms) for sku, milli in milli_by_sku.items() if milli]


def _get_quoted_quantities(order: OrderState) -> Mapping[str, int]:
    return _sum_quantities_milli(line.quoted for line in order.lines)


def _sum_quantities_milli(lines: Iterable[QuoteLine]) -> Mapping[str, int]:
    quantities: defaultdict[str, int] = defaultdict(int)
    for line in lines:
        if not is_deposit(line):
            quantities[line["sku"]] += int(decode_decimal(line["quantity"]) * 1_000)
    return quantities


def get_committed_quantity(order: OrderState, sku: str) -> Quantity:
    """Return how much of a SKU an order has shipped, will ship, or holds for a pending amendment."""
    return decode_decimal(Decimal(_get_committed_quantities(order).get(sku, 0)) / 1_000)


def _sum_supplied_milli(order: OrderState) -> Counter[str]:
    return Counter(
        _sum_quantities_milli({**line.quoted, "quantity": encode_decimal(line.supplied)} for line in order.lines)
    )


def _get_committed_quantities(order: OrderState) -> Counter[str]:
    supplied = _sum_supplied_milli(order)
    pending = order.pending_amendment
    return supplied if pending is None else supplied | _sum_supplied_milli(preview_amendment(order, pending.body))


def _get_sold_quantities(order: OrderState) -> Mapping[str, int]:
    """Return what an order has taken from stock per SKU, in thousandths, including what was not restocked."""
    restocked = (
        order.lines[number].quoted | {"quantity": quantity}
        for event in iter_events(order, OrderEventKind.RECEIVE_RETURN)
        if event.body.get("restock", True)
        for number, quantity in event.body["lines"]
    )
    missing = (
        order.lines[number].quoted | {"quantity": quantity}
        for event in iter_events(order, OrderEventKind.CANCEL)
        if event.side is OrderSide.SELLER and not event.body.get("restock", True)
        for number, quantity in event.body.get("lines", ())
    )
    taken = _get_committed_quantities(order) + Counter(_sum_quantities_milli(missing))
    return taken - Counter(_sum_quantities_milli(restocked))


def _get_reservation_expiry(
    tx: Transaction, context: NodeContext, terms: SellerTerms, thread_id: bytes, order: OrderState
) -> int:
    """Return the expiry time of an order's stock reservation; 0 if there is none or the goods are sold."""
    if order.status is OrderStatus.ORDERED and can_hold(tx, context, terms, thread_id, order):
        return MAX_TIME_MS  # until the seller responds
    if order.status not in (OrderStatus.QUOTED, OrderStatus.ORDERED) or order.quote is None:
        return 0
    return int(order.quote.get("reserved_until_ms", 0))
