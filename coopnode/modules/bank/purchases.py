"""Find the purchases from other members that a transaction pays or refunds, and record it on them."""

from __future__ import annotations

import re
from functools import cache, cached_property
from typing import NamedTuple

from coopnode.common.errors import InvalidInputError
from coopnode.modules.bank.duplicates import is_similar_name, normalize_text
from coopnode.modules.bank.tables import BankTransactionRow
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.operations import load_order, send_order_event
from coopnode.shop.orders.tables.orders import OrderFilter, OrderRow, OrderTable
from coopnode.shop.payments import purchases, status
from coopnode.shop.payments.references import find_payment_references
from coopnode.shop.payments.views import get_payment_reference

MAX_PURCHASES = 2_000
"""Only the latest are searched. An earlier one can be assigned by its ID."""


class PurchaseMatch(NamedTuple):
    """A purchase that a transaction may belong to, and why."""

    row: OrderRow
    seller: str
    unmatched_minor: int
    """What is left to match in the transaction's direction, without a sign."""
    has_reference: bool
    has_number: bool
    has_name: bool


class PurchaseIndex:
    """The member's purchases. Loads only those that a transaction can mean."""

    def __init__(self, mailbox: MessageBox) -> None:
        self._tx = mailbox.tx
        self._get_name = cache(CatalogReader(mailbox.tx, mailbox.context).get_member_name)
        self._load = cache(lambda thread_id: reduce_thread(load_thread(mailbox.tx, thread_id)))

    @cached_property
    def _rows(self) -> list[OrderRow]:
        return self._tx.table(OrderTable).search(OrderFilter(OrderSide.BUYER.value), MAX_PURCHASES, sort="-date")

    def clear_cache(self) -> None:
        """Load the purchases again, after something was recorded on them."""
        self._load.cache_clear()

    def search(self, transaction: BankTransactionRow) -> list[PurchaseMatch]:
        """Return the purchases with a transaction's reference, or else those that fit in two ways. Oldest first."""
        text = transaction.remittance
        references = set(find_payment_references(text))
        amount_minor = abs(transaction.amount_minor)
        is_payee = cache(lambda seller: is_similar_name(seller, transaction.name) or is_similar_name(seller, text))
        matches = []
        for row in reversed(self._rows):
            seller = self._get_name(row.member_id)
            # A monthly invoice has a reference that the row lacks.
            is_possible = references or is_payee(seller) or row.total_minor == amount_minor
            order = self._load(row.thread_id) if is_possible and row.currency == transaction.currency else None
            if order is None or order.placement is None or order.is_centrally_billed:
                continue
            numbers = (order.number, *(issued.number for issued in (*order.invoices, *order.credit_notes)))
            matches.append(
                PurchaseMatch(
                    row,
                    seller,
                    _get_unmatched_minor(order, transaction),
                    has_reference=not references.isdisjoint((row.payment_reference, get_payment_reference(order))),
                    has_number=any(_has_number(text, number) for number in numbers),
                    has_name=is_payee(seller),
                )
            )
        return (
            [match for match in matches if match.has_reference]
            or [match for match in matches if match.has_number and match.has_name]
            or [
                match
                for match in matches
                if match.unmatched_minor == amount_minor and (match.has_number or match.has_name)
            ]
        )

    def plan(self, transaction: BankTransactionRow) -> dict[bytes, int]:
        """Return each purchase's share of a transaction that needs no review, or else {}.

        Every supplier uses the same numbers, so these count only for a debit that also names the seller.
        """
        matches = self.search(transaction)
        is_debit = transaction.amount_minor < 0
        is_named = all(match.has_reference or (is_debit and match.has_number and match.has_name) for match in matches)
        if not is_named or transaction.is_reversal:
            return {}
        sign = -1 if is_debit else 1
        shares = {match.row.thread_id: sign * match.unmatched_minor for match in matches if match.unmatched_minor}
        total_minor = sum(shares.values())
        if is_debit and len(matches) == 1 and matches[0].has_reference and total_minor < transaction.amount_minor:
            return dict.fromkeys(shares, transaction.amount_minor)  # a part payment
        return shares if total_minor == transaction.amount_minor else {}

    def resolve(self, transaction: BankTransactionRow, text: str) -> dict[bytes, int]:
        """Return what is unmatched by purchase for an ID, or for a number of the transaction's likely purchases."""
        table = self._tx.table(OrderTable)
        rows = [row for row in table.find_by_reference(text) if row.side == OrderSide.BUYER and row.number != text]
        for match in self.search(transaction):
            order = load_order(self._tx, match.row.thread_id)
            numbers = (order.number, *(invoice.number for invoice in order.invoices))
            if normalize_text(text) in map(normalize_text, numbers):
                rows.append(match.row)
        return {row.thread_id: _get_unmatched_minor(load_order(self._tx, row.thread_id), transaction) for row in rows}


def _has_number(text: str, number: str) -> bool:
    pattern = r"\W*".join(re.findall(r"[^\W_]+", number))
    return bool(pattern and re.search(rf"(?<![0-9]){pattern}(?![0-9])", text, re.IGNORECASE))


def _is_refund(transaction: BankTransactionRow) -> bool:
    """Return whether a transaction is a refund or its reversal, and not a payment or its reversal."""
    return (transaction.amount_minor > 0) != bool(transaction.is_reversal)


def _get_unmatched_minor(order: OrderState, transaction: BankTransactionRow) -> int:
    if _is_refund(transaction):
        return purchases.get_unmatched_refunds_minor(order)
    return purchases.get_unmatched_payments_minor(order)


def list_reports(order: OrderState, payment_id: str) -> list[OrderEvent]:
    """Return the events that record a transaction on a purchase, including corrections."""
    reports = status.iter_events(order, OrderEventKind.REPORT_PAYMENT)
    return [event for event in reports if purchases.get_transaction_id(event) == payment_id]


def send_report(
    mailbox: MessageBox, order: OrderState, transaction: BankTransactionRow, share_minor: int, **fields: object
) -> None:
    """Record a share of a transaction on a purchase. The opposite sign undoes all of its shares. Raises NodeError."""
    if transaction.currency != order.currency:
        raise InvalidInputError("Enter the amount in {currency}.", currency=order.currency)
    if _is_refund(transaction):
        fields |= {"amount_minor": 0, "credited_minor": share_minor}
    elif share_minor * transaction.amount_minor < 0:
        reported_minor = sum(event.body["amount_minor"] for event in list_reports(order, str(fields["payment_id"])))
        fields |= {"amount_minor": -min(reported_minor, order.reported_paid_minor), "debited_minor": -share_minor}
    else:
        increase_minor = purchases.get_reported_increase_minor(order, -share_minor)
        fields |= {"amount_minor": increase_minor, "debited_minor": -share_minor}
    fields["method"] = PaymentKind.TRANSFER.value
    thread_id = order.history[0].message.thread_id
    send_order_event(mailbox, thread_id, OrderSide.BUYER, OrderEventKind.REPORT_PAYMENT, fields)
