"""Requests and results of the RPC operations on bank statements and transfer files."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.modules.bank.models import BankStatement
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.shop.payments.rpc_schemas import TransferFile

PAGE_SIZE = 50
UNBALANCED_STATEMENT = "unbalanced_statement"
"""The error code of an import that `ignore_balances` would allow."""


class TransactionStatus(StrEnum):
    """What has become of an imported transaction."""

    REVIEW = "review"
    """All or part of it awaits a person's decision."""
    MATCHED = "matched"
    IGNORED = "ignored"
    """A person has decided that the rest of it does not belong to an order."""


class AllocationView(Struct):
    """A part of a transaction that is recorded on an order."""

    order: str
    """The order's ID; empty for prepaid credit."""
    number: str
    amount: PriceSchema
    outcome: str
    """A `PaymentOutcome`, "reversed", "refunded", "offset", "prepaid", "purchase" or "settled"."""
    description: Message
    is_joint_payment: bool = False
    is_purchase: bool = False


class OrderSuggestion(Struct):
    """An order that a transaction may belong to."""

    order: str
    number: str
    customer: str
    balance_due: PriceSchema
    evidence: list[Message]
    is_joint_payment: bool = False
    is_purchase: bool = False


class BankTransactionView(Struct):
    """An imported transaction."""

    id: str
    booked_on: str
    amount: PriceSchema
    """Negative for a debit."""
    unallocated: PriceSchema
    name: str
    iban: str
    text: str
    status: TransactionStatus
    review_reason: str
    explanation: Message | None
    """Why it needs review."""
    allocations: list[AllocationView]
    suggestions: list[OrderSuggestion]
    shortfall: PriceSchema | None
    """The discount that `SettleBankTransaction` would grant."""
    restore_warning: Message | None = None
    """If set, recording it requires `not_assigned_before`."""
    offsets: list[OrderSuggestion] = []
    """The refunds that `OffsetBankTransaction` would count as paid, with the part to offset as `balance_due`."""
    shortfall_warning: Message | None = None
    """Why that discount may be the wrong remedy."""


class StatementSummary(Struct):
    """A statement in an imported file."""

    format: str
    account: str
    entry_count: int
    balance_check: Message


class RecordingResult(Struct):
    """What became of transactions that name an order."""

    matched_count: int
    review_count: int
    exceptions: list[AllocationView]
    """What was recorded but did not simply pay an order in full."""
    has_queued: bool
    """Whether `RecordBankTransactions` has more to do."""
    short_payments: list[BankTransactionView]


class BankImportReport(RecordingResult):
    """The result of an import. Once nothing is queued, the counts cover each entry of the file."""

    statements: list[StatementSummary]
    duplicate_count: int
    """Imported before."""
    unrelated_count: int
    """Debits that concern no order, and entries of zero. They are not stored."""
    pending_count: int
    """Not booked yet. A later statement has them."""

    def add(self, result: RecordingResult) -> None:
        """Include the result of a later `RecordBankTransactions`."""
        self.matched_count += result.matched_count
        self.review_count += result.review_count
        self.exceptions += result.exceptions
        self.short_payments += result.short_payments
        self.has_queued = result.has_queued


class RecordBankTransactions(RpcRequest[RecordingResult], tag="bank.record"):
    """Record the next batch of imported transactions on the orders that they name."""

    permission = Permission.PAYMENTS_WRITE


class ImportBankStatements(RpcRequest[BankImportReport], tag="bank.import"):
    """Store and match all entries of one file, or none. Then call `RecordBankTransactions` while any are queued."""

    permission = Permission.PAYMENTS_WRITE
    is_long_running = True
    statements: list[BankStatement]
    ignore_balances: bool = False
    """Import even if the entries do not add up to a statement's closing balance."""


class BankTransactionList(Struct):
    """Up to PAGE_SIZE transactions, newest first."""

    transactions: list[BankTransactionView]
    counts: dict[str, int]
    """The number of all transactions with each status."""
    customers: list[str]
    """The names of those who can hold prepaid credit."""


class ListBankTransactions(RpcRequest[BankTransactionList], tag="bank.list"):
    """List imported transactions."""

    permission = Permission.PAYMENTS_READ
    status: TransactionStatus = TransactionStatus.REVIEW
    offset: int = 0


NotAssignedBefore = Annotated[bool, Option("Confirm that you had not assigned this money before restoring a backup.")]


class AssignBankTransaction(RpcRequest[BankTransactionView], tag="bank.assign"):
    """Record a transaction on orders or invoices, separated by commas."""

    permission = Permission.PAYMENTS_WRITE
    transaction: str
    order: str
    amount: Annotated[str, Option("The part that belongs to this order. Default: all that is left.")] = ""
    """The part to record, without a sign. By default, all that is left."""
    expected_minor: int | None = None
    """The unallocated amount shown to the user. If it has changed since, nothing is recorded."""
    not_assigned_before: NotAssignedBefore = False
    separate_payment: Annotated[bool, Option("Confirm that this is not a payment that was entered by hand.")] = False


class SettleBankTransaction(RpcRequest[BankTransactionView], tag="bank.settle"):
    """Accept a short payment, and grant the rest as a discount."""

    permission = Permission.CUSTOMER_PRICES_WRITE
    transaction: str
    expected_minor: int | None = None
    """The shortfall shown to the user. If it has changed since, nothing is recorded."""
    not_assigned_before: NotAssignedBefore = False

    def list_permissions(self) -> list[Permission]:
        """It also records a payment and issues credit notes."""
        return [self.permission, Permission.PAYMENTS_WRITE, Permission.INVOICES_WRITE]


class OffsetBankTransaction(RpcRequest[BankTransactionView], tag="bank.offset"):
    """Accept that a customer has deducted refunds that were due from their payment."""

    permission = Permission.PAYMENTS_WRITE
    transaction: str
    expected_minor: int | None = None
    """The sum of the offsets shown to the user. If it has changed since, nothing is recorded."""
    not_assigned_before: NotAssignedBefore = False


class CreditBankTransaction(RpcRequest[BankTransactionView], tag="bank.credit"):
    """Record a transaction as a business customer's prepaid credit."""

    permission = Permission.PAYMENTS_WRITE
    transaction: str
    customer: str
    expected_minor: int | None = None
    """As in `AssignBankTransaction`."""
    not_assigned_before: NotAssignedBefore = False


class IgnoreBankTransaction(RpcRequest[BankTransactionView], tag="bank.ignore"):
    """Set aside a transaction that belongs to no order."""

    permission = Permission.PAYMENTS_WRITE
    transaction: str


class ReopenBankTransaction(RpcRequest[BankTransactionView], tag="bank.reopen"):
    """Take a transaction off its orders and review it again."""

    permission = Permission.PAYMENTS_WRITE
    transaction: str


class ExportTransfers(RpcRequest[TransferFile], tag="bank.transfers"):
    """Return a pain.001 file for this member's unpaid purchases. The account defaults to the invoice settings."""

    permission = Permission.PAYMENTS_WRITE
    orders: list[str]
    """Order numbers or IDs; empty for all unpaid purchases."""
    whole_cart: bool = False
    """Include the orders that were checked out together with these."""
    account_holder: str = ""
    iban: str = ""
    bic: str = ""
    execution_date: str = ""
    """Such as 2026-12-31. By default, today."""
