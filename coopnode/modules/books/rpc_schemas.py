"""Requests and results of the operations on the books."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct, field

from coopnode.common.i18n import Message
from coopnode.common.inputs import Argument, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.schemas import PriceSchema

EXPORT_FORMATS = ("journal", "datev", "zip", "sales", "purchases", "hledger", "quickbooks", "xero")
_CoopFlag = Annotated[bool, Option("The co-op's books instead of your shop's.")]


def _get_read_permission(is_coop: bool) -> Permission:
    """Return what a ledger shows besides invoices."""
    return Permission.TREASURY_READ if is_coop else Permission.PURCHASING_READ


class ReportRow(Struct):
    """The sums of the entries that have the same labels and currency."""

    labels: list[str]
    amounts: list[PriceSchema]
    texts: list[str]
    """The labels for people, with names in place of codes."""


class ReportTable(Struct):
    """A part of the report. Its columns name the labels, and then the amounts."""

    title: Message
    columns: list[Message]
    rows: list[ReportRow]


class BookReport(Struct):
    """The figures of a period."""

    first_day: str
    last_day: str
    closed_until: str
    undocumented: list[str]
    """Numbers of the orders that needed a document by the last day and have none."""
    warnings: list[Message]
    tables: dict[str, ReportTable]
    can_close: bool
    """False for the co-op's books, unless this member is the treasurer."""


class BookFile(Struct):
    """An export, and why it may be incomplete."""

    filename: str
    content: bytes
    warnings: list[Message]


class GetBookReport(RpcRequest[BookReport], tag="books.show"):
    """Show the sales, tax, payments and balances of a period, by default last month."""

    permission = Permission.INVOICES_READ
    period: Annotated[str, Argument()] = ""
    coop: _CoopFlag = False

    def list_permissions(self) -> list[Permission]:
        """A ledger needs a further permission."""
        return [self.permission, _get_read_permission(self.coop)]


class ExportBooks(RpcRequest[BookFile], tag="books.export"):
    """Export a period in one of `EXPORT_FORMATS`."""

    permission = Permission.INVOICES_READ
    period: str = ""
    format: str = "journal"
    currency: str = ""
    """Empty for all."""
    consultant: int = 0
    """This, `client` and `chart` are for DATEV."""
    client: int = 0
    chart: str = "03"
    accounts: list[str] = field(default_factory=list)
    """Numbers for this export alone. Each is an account's code, "=" and its number."""
    coop: _CoopFlag = False

    def list_permissions(self) -> list[Permission]:
        """A ledger needs a further permission."""
        if self.format == "sales" and not self.coop:
            return [self.permission]
        return [self.permission, _get_read_permission(self.coop)]


class IssuedDocuments(Struct):
    """The numbers of new documents."""

    numbers: list[str]


class IssueMissingDocuments(RpcRequest[IssuedDocuments], tag="books.complete"):
    """Issue the documents that an order needed by the end of a period."""

    permission = Permission.INVOICES_WRITE
    order: str
    period: str = ""


class CloseBooks(RpcRequest[BookReport], tag="books.close"):
    """Close a period and all before it, for good. Later corrections are booked after it."""

    permission = Permission.INVOICES_WRITE
    period: str
    coop: _CoopFlag = False
    incomplete: bool = False
    """Whether to close the co-op's books although something is missing."""

    def list_permissions(self) -> list[Permission]:
        """The result is the report, and the co-op's closing is part of the treasury."""
        return [self.permission, Permission.TREASURY_WRITE if self.coop else Permission.PURCHASING_READ]


class AccountView(Struct):
    """An account, with the name and number that are mapped to it, or ""."""

    code: str
    title: str
    name: str
    number: str
    skr03: str
    """This and `skr04` are its standard numbers in DATEV, or ""."""
    skr04: str


class AccountList(Struct):
    """Accounts in the order of a trial balance."""

    accounts: list[AccountView]


class ListAccounts(RpcRequest[AccountList], tag="books.accounts"):
    """List the accounts in use, with your bookkeeper's names and numbers."""

    permission = Permission.INVOICES_READ
    coop: _CoopFlag = False


class MapAccount(RpcRequest[AccountView], tag="books.map"):
    """Set your bookkeeper's name or number for an account, in all exports.

    ACCOUNT is a code from `coopnode books accounts`. Its subaccounts follow it, unless they have their own,
    or a standard number in DATEV.
    """

    permission = Permission.INVOICES_WRITE
    account: str
    name: Annotated[str | None, Option("For QuickBooks and hledger; '' to remove it.")] = None
    number: Annotated[str | None, Option("For DATEV and Xero; '' to remove it.")] = None
    coop: _CoopFlag = False
