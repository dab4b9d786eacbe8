"""Bulk actions and shortages. An order that cannot be changed is left as it was, and does not stop the others."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, NodeError, truncate_input
from coopnode.common.inputs import parse_date
from coopnode.common.money import parse_quantity_input
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.unit_prices import get_measure_unit, get_quantity_step
from coopnode.node.inventory.operations import change_stock
from coopnode.node.inventory.rpc_schemas import ChangeStock, StockChange
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.issuing import explain_skipped_invoice
from coopnode.shop.invoices.settings import load_invoice_settings
from coopnode.shop.orders import loading, reservations, sending, uncollected
from coopnode.shop.orders.amendments.weights import find_ready_notice
from coopnode.shop.orders.batches import rpc_schemas as schemas
from coopnode.shop.orders.batches.lists import iter_demand, iter_orders
from coopnode.shop.orders.batches.rpc_schemas import MAX_BULK_ORDERS, BulkOrder, BulkResult, BulkStep
from coopnode.shop.orders.batches.steps import (
    MAX_REASON_BYTES,
    STEPS,
    BulkSale,
    announce_shortage,
    remove_missing,
    stays_on_hold,
    substitute_missing,
)
from coopnode.shop.orders.email_status import get_email_status
from coopnode.shop.orders.operations import STATUS_FILTERS, find_order, load_order, select_sales
from coopnode.shop.orders.rpc_schemas import OrderQuery
from coopnode.shop.orders.tables.orders import OrderRow
from coopnode.shop.shipping import delivery_days

MAX_MESSAGE_BYTES = 4_000
_MAX_WARNINGS = 5


def update_orders(tx: Transaction, context: NodeContext, request: schemas.UpdateOrders) -> BulkResult:
    """Take one step on each matching sale. Raises InvalidInputError if the request fits none of them."""
    step = request.action
    text = _parse_text(request.text, is_reason=step is BulkStep.CANCEL)
    if not text and step in (BulkStep.COMMENT, BulkStep.CANCEL):
        raise InvalidInputError("Enter a message.").for_field("text")
    new_date = _parse_new_date(context, request.new_date) if step is BulkStep.MOVE else ""
    result = BulkResult([], [], [])
    known = []
    for name in request.orders:
        try:
            known.append(find_order(tx, name, OrderSide.SELLER).thread_id.hex())
        except NodeError as error:
            result.skipped.append(BulkOrder("", truncate_input(name), "", reason=error.message))
    if request.orders and not known:
        return result
    statuses = tuple(OrderStatus) if known else STATUS_FILTERS["placed"]
    bookings = {}
    for row in select_sales(tx, context, request.to_request(OrderQuery, orders=known), statuses, MAX_BULK_ORDERS):
        order = load_order(tx, row.thread_id)
        sale = BulkSale(
            tx, context, row.thread_id, order, text, new_date, request.restock, request.paid_by, request.expected_minor
        )
        bookings[row.thread_id.hex()] = delivery_days.get_booking(sale.order)
        _try_step(STEPS[step], sale, row, result, must_tell=step in schemas.STEPS_WITH_TEXT)
    if step not in schemas.STEPS_WITH_TEXT:
        result.warning = _explain_skipped_invoices(tx, context, result.updated)
    if new_date and result.updated:
        holidays = SellerTerms(tx, context, context.member_id).remaining_holidays
        if any(holiday.includes_day(new_date) for holiday in holidays):
            result.warning = i18n.Message("The new day is in your holiday. If that is a mistake, move them again.")
    if request.closes_old_day:
        delivery_days.close_days(tx, context, {booking for moved in result.updated if (booking := bookings[moved.id])})
    return result


def _explain_skipped_invoices(tx: Transaction, context: NodeContext, sales: list[BulkOrder]) -> i18n.Message | None:
    if not load_invoice_settings(tx).automatic:
        return None
    warnings = []
    for sale in sales:
        thread_id = bytes.fromhex(sale.id)
        if reason := explain_skipped_invoice(tx, context, thread_id, load_order(tx, thread_id)):
            warnings.append(i18n.Message("Order {number}: {reason}", number=sale.number, reason=reason))
    return i18n.join_sentences(warnings[:_MAX_WARNINGS]) if warnings else None


def report_shortage(tx: Transaction, context: NodeContext, request: schemas.ReportShortage) -> BulkResult:
    """Cancel or substitute what cannot be supplied of a product. Idempotent. Raises InvalidInputError."""
    text = _parse_text(request.text, is_reason=True)
    available = parse_quantity_input(str(request.available))
    rows = select_sales(tx, context, request, [OrderStatus.ORDERED, OrderStatus.ACCEPTED], MAX_BULK_ORDERS)
    orders = list(iter_orders(tx, sorted(rows, key=lambda row: not row.number)))  # Promises come first.
    packed = _list_packed(tx, context, request)
    if not packed and not any(line.quoted["sku"] == request.sku for _row, order in orders for line in order.lines):
        raise InvalidInputError("No open order needs '{sku}'. Check the pick list.", sku=truncate_input(request.sku))
    terms = SellerTerms(tx, context, context.member_id)
    listing = terms.get_listing(request.sku)
    if request.substitute:
        _check_substitute(terms, request)
    quantity_step = get_quantity_step(listing or {})
    left = available
    cuts = []
    for row, order in orders:
        missing = {}
        for number, quantity in iter_demand(order):
            if order.lines[number].quoted["sku"] == request.sku:
                share = quantity if quantity <= left else left // quantity_step * quantity_step
                left -= share
                if share < quantity:
                    # This includes goods for which a substitute is still on offer, since the cut ends that offer.
                    missing[number] = (order.lines[number].unfulfilled or quantity) - share
        cuts.append((BulkSale(tx, context, row.thread_id, order, text), row, missing))
    result = BulkResult([], [], [])
    if _cut_orders(cuts, request, result) and listing is not None and not request.keep_selling:
        change = StockChange(request.sku, available=False)
        if "quantity_milli" in terms.get_stock(request.sku):
            # The shares of held orders stay in stock. What skipped and other orders need becomes a deficit.
            sold_milli = reservations.sum_unpacked_milli(tx, [request.sku])[request.sku]
            change = StockChange(request.sku, int((available - left) * 1_000), sold_milli=sold_milli)
        change_stock(tx, context, ChangeStock([change]))
    if packed:
        notice = i18n.Message(
            "These orders are ready for pickup and keep the product: {numbers}. Open one to take it out.",
            numbers=", ".join(packed),
        )
        result.warning = i18n.join_sentences(filter(None, (result.warning, notice)))
    return result


def _list_packed(tx: Transaction, context: NodeContext, request: schemas.ReportShortage) -> list[str]:
    """Return the numbers of the orders whose share of a product is set aside for pickup."""
    rows = select_sales(
        tx, context, request, [OrderStatus.ACCEPTED, OrderStatus.SHIPPED], MAX_BULK_ORDERS, truncate=True
    )
    numbers = []
    for row, order in iter_orders(tx, rows):
        is_unweighed = find_ready_notice(order) is not None
        for line, quantity in zip(order.lines, uncollected.list_quantities(order), strict=True):
            if line.quoted["sku"] == request.sku and (quantity or (is_unweighed and line.unfulfilled)):
                numbers.append(row.number)
                break
    return numbers


def _check_substitute(terms: SellerTerms, request: schemas.ReportShortage) -> None:
    substitute = terms.get_listing(request.substitute)
    if substitute is None:
        error = InvalidInputError("You have no product with the SKU '{sku}'.", sku=truncate_input(request.substitute))
        raise error.for_field("substitute")
    unit = get_measure_unit(terms.get_listing(request.sku) or substitute)
    if request.substitute == request.sku or get_measure_unit(substitute) != unit:
        raise InvalidInputError("Choose another product that is sold in the same unit.").for_field("substitute")


def _cut_orders(
    cuts: Sequence[tuple[BulkSale, OrderRow, Mapping[int, Quantity]]],
    request: schemas.ReportShortage,
    result: BulkResult,
) -> bool:
    """Take what is missing, by line, out of each order. Return whether any buyer now knows of a shortage."""
    if not any(missing for _sale, _row, missing in cuts):
        return False
    is_short = False
    refusals: list[BulkOrder] = []
    offers = BulkResult(result.updated, refusals, result.untold)
    for sale, row, missing in cuts:
        offer = partial(substitute_missing, missing, request.substitute, keep_selling=request.keep_selling)
        if not missing:
            if not sale.order.number and not stays_on_hold(sale, missing):
                _try_step(STEPS[BulkStep.ACCEPT], sale, row, result, must_tell=False)
        elif (request.substitute and _try_step(offer, sale, row, offers, must_tell=True)) or _try_step(
            partial(remove_missing, missing), sale, row, result, must_tell=True
        ):
            is_short = True
        elif not sale.order.number:  # It is listed as skipped, but its buyer must know.
            announced = BulkResult([], [], [])
            is_short |= _try_step(announce_shortage, sale, row, announced, must_tell=True)
            result.untold.extend(announced.untold)
    if refusals:
        result.warning = i18n.join_sentences(
            [
                i18n.Message("No substitute was offered to {name}: {reason}", name=sale.buyer, reason=sale.reason)
                for sale in refusals
            ]
        )
    return is_short


def _try_step(
    step: Callable[[BulkSale], None], sale: BulkSale, row: OrderRow, result: BulkResult, *, must_tell: bool
) -> bool:
    """Take a step completely or not at all, add the order to *result*, and return whether it was taken."""
    with sale.context.isolate(sale.tx) as outcome:
        step(sale)
    customer = loading.load_customer_details(sale.tx, sale.order)
    buyer = customer.name or CatalogReader(sale.tx, sale.context).get_member_name(row.member_id)
    number = row.number or load_order(sale.tx, row.thread_id).number  # Accepting has just drawn it.
    entry = BulkOrder(row.thread_id.hex(), number, buyer, customer.phone)
    if outcome.error is None:
        result.updated.append(entry)
        email = get_email_status(sale.tx, sale.context, sale.order, customer.email) if must_tell else None
        if email is not None and not email.is_told:
            entry.reason = email.description
            result.untold.append(entry)
    elif isinstance(outcome.error, NodeError):
        entry.reason = outcome.error.message
        result.skipped.append(entry)
    else:
        raise outcome.error
    return outcome.error is None


def _parse_text(text: str, *, is_reason: bool) -> str:
    text = " ".join(text.split()) if is_reason else text.replace("\r\n", "\n").strip()
    with sending.checking_input():
        validation.text(0, MAX_REASON_BYTES if is_reason else MAX_MESSAGE_BYTES, multiline=True)(text, "text")
    return text


def _parse_new_date(context: NodeContext, text: str) -> str:
    day = parse_date(text, "new_date")
    if not 0 <= (day - i18n.to_date(context.env.now_ms(), context.config.zone)).days <= 366:
        raise InvalidInputError("Choose a day from today to a year ahead.").for_field("new_date")
    return str(day)


OPERATIONS = (mutation(schemas.UpdateOrders, update_orders), mutation(schemas.ReportShortage, report_shortage))
