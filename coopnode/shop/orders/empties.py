"""Take back a customer's empty containers without knowing which orders sold them. See also `walk_in_empties`.

Each affected sale gets an ordinary return of its deposit line, so tax, documents and books need nothing of their own.
The latest sales come first: they have the current deposit and tax rate, and are the most likely to be still unpaid.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from msgspec import Struct, json
from msgspec.structs import replace

from coopnode.common.authors import is_permitted
from coopnode.common.errors import InvalidInputError, NodeError, truncate_input
from coopnode.common.permissions import Permission
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import is_guest_party
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.invoices import list_invoices_to_credit
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.invoices.issuing import encode_lines
from coopnode.shop.orders import debt_controls
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.operations import MAX_ORDER_ROWS, send_order_event
from coopnode.shop.orders.rpc_schemas import EmptiesReceipt, EmptiesReturn, ReceiveEmpties
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.orders.walk_in_empties import pay_out_deposits
from coopnode.shop.payments import status as payment_status
from coopnode.shop.payments.recording import load_sale
from coopnode.shop.webhooks import idempotency

MAX_QUANTITY = 9_999
MAX_SALES = 50
"""Per request. Each may get a credit note, and the shop takes no orders while those are rendered."""


class _SaleShare(Struct, frozen=True):
    """The empties that go to one sale, by line number."""

    thread_id: bytes
    currency: str
    quantities: dict[int, int]


def receive_empties(tx: Transaction, context: NodeContext, request: ReceiveEmpties) -> EmptiesReceipt:
    """Take back all the empties, once for each idempotency key. Raises NodeError, and then takes back none."""
    is_walk_in = not (request.account or request.customer)
    if not (1 <= request.quantity <= MAX_QUANTITY or (is_walk_in and -MAX_QUANTITY <= request.quantity < 0)):
        raise InvalidInputError("Enter a quantity from 1 to {limit}.", limit=MAX_QUANTITY).for_field("quantity")
    if is_walk_in and not request.refund_by:
        raise InvalidInputError("Choose how a walk-in is paid out, or name the customer.").for_field("refund_by")
    now_ms = context.env.now_ms()
    key = request.idempotency_key or context.env.random_bytes(16).hex()
    fingerprint = idempotency.compute_fingerprint(derive_secret(context.keys, "empties"), key, json.encode(request))
    try:
        previous = idempotency.find_previous(tx, fingerprint, now_ms)
    except NodeError as error:  # as after the browser's back button
        raise InvalidInputError("This form has already recorded other empties. To add these, send it again.") from error
    if previous and previous.response:
        return replace(json.decode(previous.response, type=EmptiesReceipt), is_repeated=True)

    if is_walk_in:
        refund = pay_out_deposits(tx, context, request.sku, request.quantity, request.refund_by)
        receipt = EmptiesReceipt([], PriceSchema.from_minor(0, refund.currency), refund, request.refund_by)
    else:
        receipt = _credit_sales(tx, context, request)
    idempotency.save_key(tx, fingerprint, now_ms, json.encode(receipt))
    return receipt


def _credit_sales(tx: Transaction, context: NodeContext, request: ReceiveEmpties) -> EmptiesReceipt:
    shares = _allocate_empties(tx, context, request)
    mailbox = MessageBox(tx, context)
    returns = [_return_share(mailbox, share, request.refund_by) for share in shares]
    return EmptiesReceipt(
        returns=returns,
        credited=PriceSchema.from_minor(sum(row.credited_minor for row in returns), shares[0].currency),
        refund=PriceSchema.from_minor(sum(row.refund_minor for row in returns), shares[0].currency),
        refund_by=request.refund_by,
    )


def _allocate_empties(tx: Transaction, context: NodeContext, request: ReceiveEmpties) -> list[_SaleShare]:
    """Spread the empties over sales in one currency. Raises InvalidInputError unless all of them fit."""
    shares: list[_SaleShare] = []
    remaining = request.quantity
    unverified = []
    for thread_id in _list_sales(tx, context, request):
        order = load_sale(tx, context, thread_id)
        if request.customer and _may_credit_a_stranger(order):
            if any(available > 0 for _number, available in _iter_open_deposits(order, request.sku)):
                unverified.append(order.number)
            continue
        if shares and order.currency != shares[0].currency:
            continue
        quantities = {}
        for number, available in _iter_open_deposits(order, request.sku):
            if (quantity := min(available, remaining)) > 0:
                quantities[number] = quantity
                remaining -= quantity
        if quantities:
            shares.append(_SaleShare(thread_id, order.currency, quantities))
        if not remaining:
            return shares
        if len(shares) == MAX_SALES:
            raise InvalidInputError(
                "These empties belong to too many orders. Enter {number} first, and then the rest.",
                number=request.quantity - remaining,
            ).for_field("quantity")
    if unverified:
        raise InvalidInputError(
            "At most {number} can be taken back here. If guest order {order} is this customer's, record the rest "
            "there as a return of its deposit.",
            number=request.quantity - remaining,
            order=unverified[0],
        ).for_field("quantity")
    raise InvalidInputError(
        "You cannot take back more empties of '{sku}' than were sold and not yet returned: {number}. "
        "Check the product and the customer, or take back the rest as a walk-in's.",
        sku=truncate_input(request.sku),
        number=request.quantity - remaining,
    ).for_field("quantity")


def _may_credit_a_stranger(order: OrderState) -> bool:
    """Return whether a sale's deposit would go to whoever placed it as a guest, and not over the counter.

    Anyone can enter a customer's email or phone at checkout.
    """
    is_guest_order = is_guest_party(order.buyer) and not payment_status.is_entered_by_seller(order)
    return is_guest_order and (order.balance_due_minor > 0 or order.collected_minor > 0)


def _list_sales(tx: Transaction, context: NodeContext, request: ReceiveEmpties) -> list[bytes]:
    table = tx.table(OrderTable)
    if request.account and request.customer:
        raise InvalidInputError("Enter a trade account or a customer, not both.").for_field("customer")
    if request.account:
        company = get_accounts(tx).find_company(context, request.account)
        return table.list_deposit_sales(request.sku, ordered_by=company.customer_id.hex())
    return table.list_deposit_sales(request.sku, contact=_find_contact(tx, context, request.customer))


def _find_contact(tx: Transaction, context: NodeContext, text: str) -> str:
    """Return the `CustomerRow.contact` of the one customer with this name or contact. Raises InvalidInputError."""
    table = tx.table(OrderTable)
    catalog = CatalogReader(tx, context)
    query = text.strip().casefold()
    rows, _total = table.list_customers(query, MAX_ORDER_ROWS, 0)
    names = {row.contact: row.name for row in rows}
    for member_id in table.list_counterparties(OrderSide.SELLER):
        names[member_id.hex()] = catalog.get_member_name(member_id)
    matches = [contact for contact, name in names.items() if query in (contact.casefold(), name.casefold())]
    if len(matches) > 1 and text in matches:  # Without email or phone, the name is all that can identify them.
        return text
    if len(matches) != 1:
        raise InvalidInputError(
            "'{name}' does not match exactly one customer. Enter their email, phone or full name as in your "
            "customer list.",
            name=truncate_input(text),
        ).for_field("customer")
    return matches[0]


def _iter_open_deposits(order: OrderState, sku: str) -> Iterator[tuple[int, int]]:
    """Yield the numbers of a product's deposit lines, each with how many containers can come back empty."""
    uncollected = [
        dict(shipment.lines)
        for shipment in order.shipments
        if shipment.status is ShipmentStatus.READY
        and not shipment.received
        and order.status is not OrderStatus.COMPLETED
    ]
    for number, line in enumerate(order.lines):
        if is_deposit(line.quoted) and line.quoted["sku"] == sku:
            in_shop = sum(contents.get(number, 0) for contents in uncollected)
            coming_back_full = order.lines[number - 1].returning
            yield number, int(line.fulfilled - line.returned - in_shop - coming_back_full)


def _return_share(mailbox: MessageBox, share: _SaleShare, refund_by: str) -> EmptiesReturn:
    """Record one sale's return, its credit notes if the user may issue them and, given a method, its refund."""

    def load() -> OrderState:
        return load_sale(mailbox.tx, mailbox.context, share.thread_id)

    def send(kind: OrderEventKind, **fields: object) -> None:
        send_order_event(mailbox, share.thread_id, OrderSide.SELLER, kind, fields)

    before = load()
    with debt_controls.checking_debt(mailbox.tx, mailbox.context, share.thread_id):
        send(OrderEventKind.RECEIVE_RETURN, lines=encode_lines(share.quantities))
    order = load()
    if is_permitted(Permission.INVOICES_WRITE):
        with suppress(InvalidInputError):  # The result reports it, and the order keeps it as a task.
            for _invoice in list_invoices_to_credit(order):
                send(OrderEventKind.CREDIT_NOTE)
    deposit_minor = before.total.total_minor - order.total.total_minor
    # A refund that was due before is for something else.
    refund_minor = min(deposit_minor, _get_payable_minor(order))
    if refund_minor and refund_by:
        send(OrderEventKind.REFUND, amount_minor=refund_minor, method=refund_by)
    return EmptiesReturn(
        order=share.thread_id.hex(),
        number=order.number,
        quantity=sum(share.quantities.values()),
        credited_minor=deposit_minor - refund_minor,
        refund_minor=refund_minor,
        needs_credit_note=bool(list_invoices_to_credit(load())),
    )


def _get_payable_minor(order: OrderState) -> int:
    """Return the refund that is due on a sale, unless an account, the co-op's statement or a collector settles it."""
    if payment_status.is_on_account(order) or order.is_centrally_billed or order.collected_minor:
        return 0
    return max(0, -payment_status.get_balance_minor(order))


OPERATIONS = (mutation(ReceiveEmpties, receive_empties),)
