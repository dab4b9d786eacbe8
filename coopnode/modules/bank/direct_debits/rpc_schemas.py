"""Requests and results of the operations on mandates and direct debits."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.schemas import PriceSchema

MIN_NOTICE_DAYS = 5
"""How long before its due date a debit is announced, as the mandate's text promises."""


class MandateView(Struct):
    """A treasurer's request for a direct debit mandate, with the mandate if this member has given it."""

    treasurer: str
    treasurer_name: str
    creditor_name: str
    creditor_id: str
    terms: Message
    """What the member agrees to."""
    mandate_id: str
    """Empty unless a mandate is in force; likewise the account."""
    account_holder: str
    iban: str
    signed_ms: int | None


class DebitNoticeView(Struct):
    """A direct debit that a treasurer has announced to this member."""

    month: int
    amount: PriceSchema
    due_ms: int
    mandate_id: str


class OwnMandates(Struct):
    """A member's own mandates and debits."""

    mandates: list[MandateView]
    debits: list[DebitNoticeView]
    """Latest first."""


class GetMandate(RpcRequest[OwnMandates], tag="treasury.mandate"):
    """Show your mandate or the request for one, and announced debits."""

    permission = Permission.TREASURY_READ


class GrantMandate(RpcRequest[OwnMandates], tag="treasury.grant_mandate"):
    """Give the treasurer a SEPA direct debit mandate, which replaces any earlier one."""

    permission = Permission.BANK_DETAILS_WRITE
    sensitive_action = Message("Changed bank details or mandates for direct debits")
    creditor_id: str
    """The creditor that the member agrees to, which must be the one in the request."""
    account_holder: str
    iban: str
    bic: str = ""
    treasurer: str = ""
    """A name or ID; needed only if several treasurers have asked."""


class RevokeMandate(RpcRequest[OwnMandates], tag="treasury.revoke_mandate"):
    """Revoke your mandate."""

    permission = Permission.TREASURY_WRITE


class CreditorSettings(Struct, frozen=True):
    """The co-op's SEPA creditor ID and the account that receives direct debits."""

    creditor_id: str
    name: str
    iban: str
    bic: str = ""


class MandateRequestResult(Struct):
    """How many members were sent a request."""

    requested_count: int


class RequestMandates(RpcRequest[MandateRequestResult], tag="treasury.request_mandates"):
    """Save the creditor details and ask the members for mandates. Treasurer only."""

    permission = Permission.BANK_DETAILS_WRITE
    sensitive_action = Message("Changed bank details or mandates for direct debits")
    creditor: CreditorSettings


class CollectionLine(Struct):
    """What a member owes in euros for a month."""

    member: str
    member_name: str
    amount: PriceSchema
    status: str
    """One of ready, no_mandate, revoked, debited, debited_then_revoked and recovering."""
    description: Message


class DebitFileSummary(Struct):
    """A direct debit file that was created."""

    file_id: str
    due_ms: int
    debit_count: int
    total: PriceSchema


class DirectDebitFile(DebitFileSummary):
    """A pain.008 file."""

    xml: str
    omitted_count: int
    """Debits that are left out because their mandate has ended since they were announced."""


class CollectionPlan(Struct):
    """The state of collecting one month's statements."""

    month: int
    has_ended: bool
    creditor: CreditorSettings | None
    lines: list[CollectionLine]
    files: list[DebitFileSummary]


class GetCollectionPlan(RpcRequest[CollectionPlan], tag="treasury.collection_plan"):
    """Return what can be collected for a month, by default the last complete one. Treasurer only."""

    permission = Permission.TREASURY_READ
    period: str = ""


class CollectStatements(RpcRequest[DirectDebitFile], tag="treasury.collect"):
    """Announce direct debits for a month's unpaid statements and return the file. Treasurer only."""

    permission = Permission.TREASURY_WRITE
    period: str = ""
    date: str = ""
    """The collection date, such as 2027-01-10. By default, the earliest possible."""
    again: tuple[str, ...] = ()
    """Members to include although their statement is in an earlier file, for example after a returned debit."""
    expected_file_count: int | None = None
    """The number of the month's files shown to the user. If it has changed since, nothing is collected."""


class GetDirectDebitFile(RpcRequest[DirectDebitFile], tag="treasury.debit_file"):
    """Return an earlier direct debit file again. Treasurer only."""

    permission = Permission.TREASURY_READ
    file_id: str
