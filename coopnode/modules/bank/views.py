"""Views of imported transactions, with suggestions for those under review."""

from __future__ import annotations

import re
from contextlib import suppress
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.country_defaults import has_eu_rules
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.modules.bank import recovery, service, short_payments
from coopnode.modules.bank.duplicates import is_similar_name, normalize_text
from coopnode.modules.bank.invoice_numbers import InvoiceIndex
from coopnode.modules.bank.purchases import PurchaseMatch
from coopnode.modules.bank.rpc_schemas import AllocationView, BankTransactionView, OrderSuggestion, TransactionStatus
from coopnode.modules.bank.service import ReviewReason
from coopnode.modules.bank.tables import BankAllocationRow, BankTransactionRow
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import COLLECTOR_SIDE, RECEIVABLE_SIDES, OrderFilter, OrderRow, OrderTable
from coopnode.shop.payments import status, write_offs
from coopnode.shop.payments.recording import PaymentOutcome

MAX_SUGGESTIONS = 3
MAX_CANDIDATES = 1_000
"""Only this many unpaid orders are considered for suggestions, since each has to be loaded."""
_REFERENCE_FRAGMENT_CHARS = 6
"""One typo leaves at least this many consecutive characters of a reference intact."""
_WITHHELD_TAX = Message(
    "Exactly the tax is missing, and a discount leaves most of it due. "
    "If the customer is exempt, enter their certificate on the order under Tax exemption."
)
_WITHHELD_VAT = Message(
    "Exactly the tax is missing, and a discount leaves most of it due. "
    "If the customer is exempt, record a return and enter the order again without tax."
)
_EXPLANATIONS: dict[str, Message] = {
    ReviewReason.QUEUED: Message("The import has not finished. If it was interrupted, import the file again."),
    ReviewReason.NO_REFERENCE: Message("Its text has no payment reference that belongs to one of your orders."),
    ReviewReason.POSSIBLE_DUPLICATE: Message(
        "A similar transaction was imported from another file. Ignore this one if it is the same."
    ),
    ReviewReason.RECORDED_BY_HAND: Message(
        "The order has an amount that was entered by hand. Ignore this transaction if it is the same money."
    ),
    ReviewReason.SEVERAL_ORDERS: Message("It names several orders but differs from their total. Assign it in parts."),
    ReviewReason.OTHER_AMOUNT: Message("It differs from the open amount of the invoices that it names."),
    ReviewReason.OTHER_ORDER: Message("It names an invoice, but may be meant for another order."),
    ReviewReason.BATCH: Message("The bank has combined several transfers without their amounts. Assign it in parts."),
    ReviewReason.UNEXPECTED_DEBIT: Message("This debit matches neither an imported payment nor a refund that is due."),
    ReviewReason.POSSIBLE_PURCHASE: Message("It may belong to a purchase from another member."),
    ReviewReason.NOT_RECORDED: Message("The order did not accept it. Assign it to try again and see why."),
    ReviewReason.REMAINDER: Message("Part of it is not assigned yet."),
    ReviewReason.OVERASSIGNED: Message("It was assigned both before and after a restore. Undo it and assign it once."),
    ReviewReason.OTHER_ACCOUNT: Message("It names a fee or commission that is payable to another account."),
    ReviewReason.BEFORE_RESTORE: Message("It would have been recorded, but it may be older than the last restore."),
    ReviewReason.REOPENED: Message("You returned it to review."),
}
_EVIDENCE = {
    "reference": Message("similar reference"),
    "number": Message("order or invoice number"),
    "amount": Message("same amount"),
    "name": Message("similar name"),
    "by_hand": Message("this amount was already entered by hand"),
}
_OUTCOMES: dict[str, Message] = {
    PaymentOutcome.PAID: Message("The order is paid."),
    PaymentOutcome.PARTIAL: Message("Partly paid. The rest is still due."),
    PaymentOutcome.OVERPAID: Message("Overpaid. The excess is due as a refund."),
    PaymentOutcome.ORDER_CLOSED: Message("The order is canceled. The payment is due as a refund."),
    PaymentOutcome.OTHER_CURRENCY: Message("Paid in another currency. It does not count and is due as a refund."),
    PaymentOutcome.DUPLICATE: Message("The order already had this transaction."),
    service.REVERSED: Message("The bank reversed the payment. It was taken off the order."),
    service.PREPAID: Message("Recorded as prepaid credit."),
    service.BILLED: Message("Recorded on a monthly statement or commission."),
    service.PURCHASE: Message("Recorded on a purchase."),
    service.SETTLED: Message("The rest was granted as a discount, which stays if you undo the payment."),
    service.OFFSET: Message("Its refund was offset against this payment."),
    service.REFUNDED: Message("Recorded as a refund."),
}


class _Candidate(Struct, frozen=True):
    row: OrderRow
    customer: str
    balance_minor: int
    amounts_minor: frozenset[int]
    by_hand_minor: frozenset[int]
    """The payments that were entered by hand. Assigning the same money again would count it twice."""
    numbers: re.Pattern[str]
    """Matches the order number and the invoice numbers, with any punctuation."""


class TransactionViewBuilder:
    """Builds views of transactions. Loads the unpaid orders at most once."""

    def __init__(self, mailbox: MessageBox) -> None:
        self._mailbox = mailbox
        self.invoices = InvoiceIndex(mailbox)
        self._catalog = CatalogReader(mailbox.tx, mailbox.context)
        is_in_eu = has_eu_rules(get_shop_country(mailbox.tx, mailbox.context))
        self._withheld_tax = _WITHHELD_VAT if is_in_eu else _WITHHELD_TAX

    def build(self, row: BankTransactionRow) -> BankTransactionView:
        """Return a transaction's view."""
        allocations = service.list_current_allocations(self._mailbox.tx, row.id)
        unallocated_minor = row.amount_minor - sum(allocation.amount_minor for allocation in allocations)
        short = None
        needs_review = row.status == TransactionStatus.REVIEW
        if not allocations or any(item.outcome == PaymentOutcome.PARTIAL for item in allocations):
            with suppress(NodeError):  # an order is still being recovered
                short = short_payments.find_short_payment(self._mailbox.tx, self._mailbox.context, row, self.invoices)
        return BankTransactionView(
            id=row.id,
            booked_on=row.booked_on,
            amount=PriceSchema.from_minor(row.amount_minor, row.currency),
            unallocated=PriceSchema.from_minor(unallocated_minor, row.currency),
            name=row.name,
            iban=row.iban,
            text=row.remittance,
            status=TransactionStatus(row.status),
            review_reason=row.review_reason,
            explanation=_EXPLANATIONS.get(row.review_reason),
            allocations=[build_allocation_view(self._mailbox.tx, item, row.currency) for item in allocations],
            suggestions=self._suggest_orders(row, unallocated_minor) if needs_review else [],
            shortfall=PriceSchema.from_minor(short.shortfall_minor, row.currency)
            if short and short.discounts
            else None,
            restore_warning=recovery.get_restore_warning(self._mailbox.tx, row) if needs_review else None,
            offsets=[self._suggest_offset(*offset) for offset in short.offsets.items()] if short else [],
            shortfall_warning=self._withheld_tax if short and short.discounts and short.is_tax_withheld else None,
        )

    def _suggest_offset(self, thread_id: bytes, amount_minor: int) -> OrderSuggestion:
        sale = self._mailbox.tx.table(OrderTable).get_receivable(thread_id)
        assert sale is not None, "it was found in this table"
        return _build_suggestion(replace(self._load(sale), balance_minor=amount_minor), [])

    def _suggest_orders(self, row: BankTransactionRow, amount_minor: int) -> list[OrderSuggestion]:
        """Return the orders that a transaction names, or else the unpaid ones that fit it best."""
        tx = self._mailbox.tx
        named = [tx.table(OrderTable).get_receivable(thread_id) for thread_id in service.find_sales(tx, row.remittance)]
        if named:
            return [_build_suggestion(self._load(order), [Message("same reference")]) for order in named if order]
        purchases = [_suggest_purchase(match, amount_minor) for match in self.invoices.purchases.search(row)]
        text = normalize_text(row.remittance)
        # Many banks have no field for the payer, and put the name into the text.
        payer_texts = (row.name, row.remittance)
        scored = []
        invoiced = {invoice.thread_id for invoice in self.invoices.search(row.remittance)}
        for candidate in self._unpaid if amount_minor > 0 else ():
            reference = candidate.row.payment_reference[4:]
            size = _REFERENCE_FRAGMENT_CHARS
            clues = (
                (4, "reference", any(reference[i : i + size] in text for i in range(len(reference) - size + 1))),
                (4, "number", candidate.row.thread_id in invoiced or candidate.numbers.search(row.remittance)),
                (2, "amount", candidate.row.currency == row.currency and amount_minor in candidate.amounts_minor),
                (1, "name", any(is_similar_name(candidate.customer, payer) for payer in payer_texts)),
                (0, "by_hand", amount_minor in candidate.by_hand_minor),
            )
            if score := sum(weight for weight, _, is_found in clues if is_found):
                scored.append((score, candidate, [_EVIDENCE[name] for _, name, is_found in clues if is_found]))
        scored.sort(key=lambda item: -item[0])
        sales = [_build_suggestion(candidate, evidence) for _, candidate, evidence in scored[:MAX_SUGGESTIONS]]
        return purchases[:MAX_SUGGESTIONS] + sales

    @cached_property
    def _unpaid(self) -> list[_Candidate]:
        table = self._mailbox.tx.table(OrderTable)
        unpaid = (OrderFilter(side, payment_statuses=write_offs.CLAIMED_STATUSES) for side in RECEIVABLE_SIDES)
        return [self._load(row) for order_filter in unpaid for row in table.search(order_filter, MAX_CANDIDATES)]

    def _load(self, row: OrderRow) -> _Candidate:
        order = reduce_thread(load_thread(self._mailbox.tx, row.thread_id))
        balance_minor = row.total_minor if order is None else order.balance_due_minor
        due_minor = balance_minor if order is None else status.get_amount_due_minor(order)
        payments = order.payments if order else ()
        numbers = [row.number, *(invoice.number for invoice in (order.invoices if order else ()))]
        patterns = [r"\W*".join(parts) for number in numbers if (parts := re.findall(r"[^\W_]+", number))]
        return _Candidate(
            row,
            row.customer or ("" if row.for_guest else self._catalog.get_member_name(row.member_id)),
            balance_minor,
            frozenset({balance_minor, due_minor}),
            frozenset(payment.amount_minor for payment in payments if not payment.payment_id),
            re.compile(rf"(?<![0-9])(?:{'|'.join(patterns) or '(?!)'})(?![0-9])", re.IGNORECASE),
        )


def build_allocation_view(tx: Transaction, allocation: BankAllocationRow, currency: str) -> AllocationView:
    """Return an allocation with what it did to its order at the time."""
    order = tx.table(OrderTable).get_receivable(allocation.thread_id)
    order_id = allocation.thread_id.hex()
    if allocation.outcome == service.BILLED:
        number = allocation.thread_id.decode()
    else:
        number = order.number if order and order.number else order_id[:8]
    return AllocationView(
        "" if allocation.outcome in (service.PREPAID, service.BILLED) else order_id,
        number,
        PriceSchema.from_minor(allocation.amount_minor, currency),
        allocation.outcome,
        _OUTCOMES[allocation.outcome],
        is_joint_payment=order is not None and order.side == COLLECTOR_SIDE,
        is_purchase=allocation.outcome == service.PURCHASE,
    )


def _suggest_purchase(match: PurchaseMatch, amount_minor: int) -> OrderSuggestion:
    clues = (
        (Message("same reference"), match.has_reference),
        (_EVIDENCE["number"], match.has_number),
        (_EVIDENCE["amount"], match.unmatched_minor == abs(amount_minor)),
        (_EVIDENCE["name"], match.has_name),
    )
    order_id = match.row.thread_id.hex()
    unmatched = PriceSchema.from_minor(match.unmatched_minor, match.row.currency)
    evidence = [message for message, is_found in clues if is_found]
    # Its number is the seller's, and may also be that of a sale.
    return OrderSuggestion(order_id, order_id[:8], match.seller, unmatched, evidence, is_purchase=True)


def _build_suggestion(candidate: _Candidate, evidence: list[Message]) -> OrderSuggestion:
    row = candidate.row
    order_id = candidate.row.thread_id.hex()
    balance = PriceSchema.from_minor(candidate.balance_minor, row.currency)
    return OrderSuggestion(
        order_id, row.number or order_id[:8], candidate.customer, balance, evidence, row.side == COLLECTOR_SIDE
    )
