"""Monthly billing statements: what each member owes or is owed for its trade with other members.

Every amount is a debit on one statement and a credit on another, so all balances and the co-op's fees sum to exactly
the divided rebates. See protocol/spec/treasury.md.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from msgspec import Struct

from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.parameters import PolicyValue
from coopnode.protocol.orders.bodies import QuoteBody
from coopnode.protocol.treasury import sales_reports
from coopnode.protocol.treasury.journal import FEE_KINDS, PASS_THROUGH_KINDS, JournalEntryKind

CENTRAL_BILLING_PARAMETER = "central_billing"
"""The policy parameter that makes members pay each other through the co-op's monthly billing statements."""
SETTLEMENT_KINDS = FEE_KINDS | PASS_THROUGH_KINDS
"""Kinds of journal entry that pay off a monthly billing statement."""


class StatementLine(Struct, frozen=True):
    """One member's monthly sales to another that the co-op bills, limited to the amount that both report."""

    month: int
    currency: str
    seller: bytes
    buyer: bytes
    billed: sales_reports.BilledAmounts
    collected: sales_reports.BilledAmounts = sales_reports.NOT_BILLED
    """The part of `billed` that is no sale to the buyer, but money that they have collected from guests."""

    @property
    def sold(self) -> sales_reports.BilledAmounts:
        """The rest of `billed`: goods and commissions."""
        return sales_reports.BilledAmounts(
            self.billed.charged_minor - self.collected.charged_minor,
            self.billed.credited_minor - self.collected.credited_minor,
        )


class StatementDiscrepancy(Struct, frozen=True):
    """A seller's and a buyer's differing reports of a month's sales. Only the agreed part is billed."""

    month: int
    currency: str
    seller: bytes
    buyer: bytes
    seller_report: sales_reports.BilledAmounts
    buyer_report: sales_reports.BilledAmounts


@dataclass(slots=True)
class MemberStatement:
    """A member's monthly billing statement in one currency. A positive balance is owed to the member."""

    trade_minor: int = 0
    """What other members owe them through the co-op, less what they owe other members."""
    fee_minor: int = 0
    fee_paid_minor: int = 0
    net_paid_minor: int = 0
    """Payments other than the fee, less payouts received."""

    rebate_minor: int = 0
    """Its part of the suppliers' rebates that were divided in the period."""
    clawback_minor: int = 0
    """The part of `fee_minor` that takes back a patronage refund. It pays for no service, so it is not invoiced."""

    @property
    def balance_minor(self) -> int:
        """The amount owed to the member: sales less purchases and the co-op's fee, after credits. May be negative."""
        return self.trade_minor - self.fee_minor + self.rebate_minor

    @property
    def outstanding_minor(self) -> int:
        """The balance that remains after the payments recorded in the treasury journal."""
        return self.balance_minor + self.fee_paid_minor + self.net_paid_minor

    def get_settlement_entries(self) -> list[tuple[JournalEntryKind, int]]:
        """Return the (kind, amount) treasury journal entries to record when this billing statement is paid.

        They split the payment of `outstanding_minor` into the co-op's fee and money passed on between members.
        """
        fee_minor = self.fee_minor - self.fee_paid_minor
        pass_through_minor = self.outstanding_minor + fee_minor
        entries = [
            (JournalEntryKind.FEE, fee_minor),
            (JournalEntryKind.FEE_REFUND, -fee_minor),
            (JournalEntryKind.PAYOUT, pass_through_minor),
            (JournalEntryKind.PAYMENT, -pass_through_minor),
        ]
        return [(kind, amount_minor) for kind, amount_minor in entries if amount_minor > 0]


@dataclass(frozen=True, slots=True)
class StatementRun:
    """All members' billing statements for a period."""

    statements: Mapping[tuple[bytes, str], MemberStatement]
    """By member and currency."""
    lines: tuple[StatementLine, ...]
    discrepancies: tuple[StatementDiscrepancy, ...]

    def is_reopened(self, member_id: bytes, currency: str) -> bool:
        """Return whether settling a statement could undo a payment, only because one report of a trade is missing."""
        statement = self.statements[member_id, currency]
        return bool(statement.net_paid_minor) and any(
            (row.seller if statement.outstanding_minor < 0 else row.buyer, row.currency) == (member_id, currency)
            for row in self.discrepancies
        )


def is_central_billing_enabled(policy: Mapping[str, PolicyValue]) -> bool:
    """Return whether new orders between members are paid through the co-op's monthly billing statements."""
    return parameters.get_choice_parameter(policy, CENTRAL_BILLING_PARAMETER) == "yes"


def build_quote_fields(policy: Mapping[str, PolicyValue]) -> QuoteBody:
    """Return the fields of a quote to another member that say how the order is billed."""
    if not is_central_billing_enabled(policy):
        return {}
    # Under the first rules the buyer may run release 0.3, which would derive other amounts.
    if parameters.get_int_parameter(policy, parameters.RULES_VERSION) == 1:
        return {"on_statement": True}
    return {"on_statement": True, "binding_receipt": True}


def sum_trade(lines: Iterable[StatementLine]) -> Counter[tuple[bytes, int, str]]:
    """Return what lines add to the members' balances, by member ID, month and currency."""
    amounts = Counter[tuple[bytes, int, str]]()
    for line in lines:
        amounts[line.seller, line.month, line.currency] += line.billed.net_minor
        amounts[line.buyer, line.month, line.currency] -= line.billed.net_minor
    return amounts


def match_reports(
    accounts: Mapping[bytes, Mapping[sales_reports.AccountKey, sales_reports.AccountEntry]], first: int
) -> tuple[list[StatementLine], list[StatementDiscrepancy]]:
    """Return the billed amounts on which each seller and buyer agree, and the discrepancies, from month *first* on.

    Credits first cancel the charges that the buyer has not reported. Otherwise a buyer could omit a charge, report its
    reversal, and be paid by the seller. So *accounts* must cover the months since the earliest discrepancy.

    A buyer is never billed more than their own net report. Otherwise a seller could gain by omitting credits.
    """
    lines = []
    discrepancies = []
    unconfirmed = Counter[tuple[str, bytes, bytes]]()
    for trade, seller_entry, buyer_entry in sales_reports.iter_trades(accounts):
        seller_report = seller_entry.billed_sales
        buyer_report = buyer_entry.billed_purchases
        charged_minor = min(seller_report.charged_minor, buyer_report.charged_minor)
        credited_minor = min(seller_report.credited_minor, buyer_report.credited_minor)
        open_minor = unconfirmed[trade[1:]] + seller_report.charged_minor - charged_minor
        removed_minor = max(0, credited_minor - open_minor)
        excess_minor = max(0, charged_minor - removed_minor - max(0, buyer_report.net_minor))
        unconfirmed[trade[1:]] = max(0, open_minor - credited_minor) + excess_minor
        agreed = sales_reports.BilledAmounts(charged_minor - excess_minor, removed_minor)
        if trade[0] < first or trade[2] == trade[3]:
            continue
        if agreed != sales_reports.NOT_BILLED:
            limits = agreed, seller_entry.collected_sales, buyer_entry.collected_purchases
            collected = sales_reports.BilledAmounts(
                min(limit.charged_minor for limit in limits), min(limit.credited_minor for limit in limits)
            )
            lines.append(StatementLine(*trade, agreed, collected))
        if seller_report != buyer_report:
            discrepancies.append(StatementDiscrepancy(*trade, seller_report, buyer_report))
    return lines, discrepancies
