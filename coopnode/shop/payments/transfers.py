"""Build one pain.001 file that pays several orders, from the accounts that their sellers have signed."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from datetime import datetime

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_date
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.invoices.bank_details import parse_bic, parse_iban
from coopnode.shop.orders.operations import load_order
from coopnode.shop.payments import pain
from coopnode.shop.payments.joint import get_postponed_minor
from coopnode.shop.payments.pain import PaymentInstruction, PaymentParty
from coopnode.shop.payments.rpc_schemas import TransferFile, TransferView
from coopnode.shop.payments.views import build_payment_view


def parse_party(name: str, iban: str, bic: str) -> PaymentParty:
    """Normalize and validate a bank account. Raises InvalidInputError."""
    if not name.strip() or not iban.strip():
        raise InvalidInputError("Enter the account holder and the IBAN.")
    return PaymentParty(" ".join(name.split())[:70], parse_iban(iban), parse_bic(bic) if bic.strip() else "")


def build_transfer_file(
    tx: Transaction, context: NodeContext, thread_ids: Iterable[bytes], debtor: PaymentParty, execution_date: str = ""
) -> TransferFile:
    """Return a file with a transfer for each purchase that has an amount due and an IBAN to pay it into.

    What the buyer has already reported as paid is left out. Nothing is recorded: only the bank knows whether the file
    is executed. Raises InvalidInputError if there is nothing to transfer or a seller's account is invalid.
    """
    now_ms = context.env.now_ms()
    today = datetime.fromtimestamp(now_ms // 1_000, context.config.zone).date()
    day = parse_date(execution_date) if execution_date else today
    if day < today:
        raise InvalidInputError("The date cannot be in the past.")
    transfers = []
    views = []
    digest = hashlib.sha256(debtor.iban.encode())
    for thread_id in dict.fromkeys(thread_ids):
        order = load_order(tx, thread_id)
        payment = build_payment_view(order, now_ms, get_postponed_minor(tx, order))
        number = order.number or thread_id.hex()[:8]
        if payment.account is None or not payment.account.iban or payment.amount_due is None:
            continue
        amount_minor = payment.amount_due.minor - max(0, order.reported_paid_minor - order.paid_minor)
        if amount_minor <= 0:
            continue
        try:
            creditor = parse_party(payment.account.name, payment.account.iban, payment.account.bic)
        except InvalidInputError as error:
            raise InvalidInputError(
                "The seller of order {number} has given an invalid account. {reason}", number=number, reason=error
            ) from error
        transfers.append(
            PaymentInstruction(thread_id.hex(), creditor, amount_minor, order.currency, payment.reference or number)
        )
        views.append(
            TransferView(number, creditor.name, creditor.iban, PriceSchema.from_minor(amount_minor, order.currency))
        )
        digest.update(thread_id + f"{amount_minor} {len(order.payments)} {order.reported_paid_minor};".encode())
    if not transfers:
        raise InvalidInputError("There is nothing to pay by bank transfer to an IBAN.")
    # The same debts give the same message ID, so that the bank can refuse a file that is downloaded and sent twice.
    return TransferFile(pain.write_credit_transfers(digest.hexdigest()[:30], now_ms, debtor, day, transfers), views)
