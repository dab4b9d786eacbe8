"""The treasury's sources: the journal, the treasurers' terms, approved spending, node costs and patronage refunds.

Read-only, and computed from replicated records, so every node gets the same result. See protocol/spec/treasury.md.
"""

from __future__ import annotations

import calendar
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from msgspec import Struct

from coopnode.common.money import currency_exponent
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance import countersignatures, offices, parameter_history
from coopnode.node.state.context import NodeContext
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.office_records import OfficeTerm
from coopnode.protocol.durations import to_month
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.treasury import journal, refunds
from coopnode.protocol.treasury.journal import COST_COLLECTION, COST_KEY, MAX_MONTH, TREASURER_OFFICE, JournalEntryKind
from coopnode.shop.ledger.periods import DateRange
from coopnode.shop.treasury.journal_books import JournalBooks, get_payee
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot

_RefundCache = dict[tuple[int, str, int], Counter[bytes]]
"""Refunds by (year, currency, last month). Each year depends on all earlier ones, so repeating them is exponential."""


class ApprovedSpending(Struct, frozen=True):
    """Spending approved by a vote."""

    poll_id: bytes
    title: str
    amount_minor: int
    currency: str
    payee_id: bytes | None = None
    """The member who is to receive it, if any."""


def load_journal(tx: Transaction, context: NodeContext) -> journal.TreasuryJournal:
    """Return the journal from the records of all current and former treasurers."""
    terms = get_treasurer_terms(tx, context.require_coop())
    office = countersignatures.OfficeRecords(tx, context, TREASURER_OFFICE, terms)
    rows = [(member, key, value) for member in terms for _, key, value in office.get_valid_records(member).values()]
    return journal.build_journal(rows, terms)


def load_payment_account(tx: Transaction, context: NodeContext) -> Mapping[str, Any] | None:
    """Return the record of the account that members are asked to pay into, if there is one.

    Only its author vouches for it. So it lapses with their office, and with their key, which a thief may have had.
    """
    coop = context.require_coop()
    loaded = load_journal(tx, context)
    author_id = loaded.bank_account_author_id
    identity = coop.get_identity(author_id)
    if loaded.bank_account is None or identity is None or not coop.state.can_sell(author_id):
        return None
    is_in_office = offices.is_office_holder(get_treasurer_terms(tx, coop), author_id, context.env.now_ms())
    # Release 0.3 names no key.
    has_same_key = loaded.bank_account.get("key", identity.log[0].key) == identity.current.key
    return loaded.bank_account if is_in_office and has_same_key else None


def is_account_lapsing(tx: Transaction, context: NodeContext) -> bool:
    """Return whether statements omit the co-op's bank account, or will once another member who set it has left."""
    loaded = load_journal(tx, context)
    if loaded.bank_account is None:
        return False
    author_id = loaded.bank_account_author_id
    is_leaving = author_id != context.member_id and author_id in context.require_state().departures
    return is_leaving or load_payment_account(tx, context) is None


def _has_equal_share(state: CoopState, member_id: bytes, period: AccountingPeriod, *, has_traded: bool) -> bool:
    # A reinstatement changes the date of admission.
    was_member = has_traded or to_month(state.members[member_id].since_ms) <= period.last
    return was_member and state.is_vouched_for(member_id)


def _load_refund_policy(tx: Transaction, coop: LocalCoopView, at_ms: int) -> dict[str, parameters.PolicyValue]:
    """Return the policy with the parameters of patronage refunds as they were at a time."""
    policy = dict(coop.state.policy)
    for name in ("refund_basis", "reserve_bp"):
        history = parameter_history.get_parameter_history(tx, coop, name, at_ms)
        if history[-1].since_ms > at_ms >= history[0].since_ms:
            policy[name] = [change.value for change in history if change.since_ms <= at_ms][-1]
    return policy


def compute_refunds(
    tx: Transaction,
    context: NodeContext,
    year: int,
    currency: str,
    last_month: int = MAX_MONTH,
    *,
    paid_ms: int | None = None,
    cache: _RefundCache | None = None,
) -> dict[bytes, int]:
    """Return each member's patronage refund for a year, under the policy in force when its first one was recorded.

    Returns count up to *last_month*, which must not be before the end of the year. With *paid_ms*, a fee payment
    that was reversed after that time still counts until it is replaced.
    """
    coop = context.require_coop()
    loaded = load_journal(tx, context)
    entries = loaded.valid_entries
    period = AccountingPeriod(year * 100 + 1, year * 100 + 12)
    paid = [row for row in entries if row.kind is JournalEntryKind.PATRONAGE_REFUND]
    # The date of a payment is the treasurer's choice, and must not let them pick an earlier policy.
    for_year = (row for row in paid if period.contains(row.accounting_month))
    first = min(for_year, key=lambda row: row.recorded_ms, default=None)
    # Only release 0.3 records no day. A surplus that it has begun to pay out is not divided again under later rules.
    keeps_old_rules = first is not None and "day" not in first.record
    policy = coop.state.policy
    if first:
        # Nor does an advance fix the policy before the year has ended.
        year_end_ms = 0 if keeps_old_rules else calendar.timegm((min(year, 9999), 12, 31, 23, 59, 59)) * 1000
        policy = _load_refund_policy(tx, coop, max(first.recorded_ms, year_end_ms))
    if (basis := parameters.get_choice_parameter(policy, "refund_basis")) == "none":
        return {}
    trades = TradeSnapshot(tx, coop).add_unpublished_sales(context).apply_audits()
    members = set(coop.state.current)
    fees_paid = journal.sum_paid_fees(entries, currency, period.first, period.last)
    if paid_ms is not None:
        made = (row for row in loaded.entries if row.at_ms <= paid_ms)
        then = (row for row in made if row.reversal is None or row.reversal.at_ms > paid_ms)
        fees_paid |= journal.sum_paid_fees(then, currency, period.first, period.last)
    totals_by_member = trades.reconcile(period).totals
    fees = {member_id: totals.fee_minor for (member_id, code), totals in totals_by_member.items() if code == currency}
    unpaid = Counter(fees)
    unpaid.subtract(fees_paid)
    if not keeps_old_rules:
        # Fee entries also pay for earlier years' refunds that were taken back. That part is no fee of this year.
        clawbacks = compute_clawback_fees(tx, context, trades, period, cache)
        unpaid.update({member_id: minor for (member_id, code), minor in clawbacks.items() if code == currency})
    if basis == "equal" and not keeps_old_rules:
        traders = {member_id for member_id, _currency in totals_by_member}
        members = {key for key in members if _has_equal_share(coop.state, key, period, has_traded=key in traders)}
    if first:  # Joining or leaving later must not distribute the same surplus again.
        members -= {key for key in members - fees.keys() if coop.state.members[key].since_ms > first.recorded_ms}
        members |= {row.member_id for row in paid if row.member_id and period.contains(row.accounting_month)}
    books = JournalBooks(loaded, bytes.hex)  # Sums need no names.
    other_minor = books.sum_other_result(DateRange.from_months(period.first, period.last), currency)
    accounts = trades.get_accounts(AccountingPeriod(period.first, last_month))
    net_shares = {} if keeps_old_rules else books.compute_net_shares(year, currency)
    other_minor += sum(
        int(net_shares.get(payer, 1) * fees_paid[payer]) for payer in fees_paid.keys() - accounts.keys() - members
    )
    uncovered = Counter[bytes]()
    if not keeps_old_rules:
        accounts = trades.get_accounts(AccountingPeriod(period.first - 100, last_month))
        uncovered = refunds.sum_uncovered_fees(trades.iter_carried_totals(last_month), year, currency)
    patronage = refunds.compute_patronage(accounts, year, currency, unpaid, net_shares, uncovered=uncovered)
    reserve_bp = parameters.get_int_parameter(policy, "reserve_bp")
    return refunds.allocate_surplus(patronage, other_minor, members, basis, reserve_bp)


def list_paid_refunds(tx: Transaction, context: NodeContext) -> dict[tuple[int, str], list[journal.JournalEntry]]:
    """Return the journal's patronage refunds by the year that they are for, and by currency."""
    paid = defaultdict(list)
    for entry in load_journal(tx, context).valid_entries:
        if entry.kind is JournalEntryKind.PATRONAGE_REFUND:
            paid[entry.accounting_month // 100, entry.currency].append(entry)
    return paid


def compute_clawbacks(
    tx: Transaction,
    context: NodeContext,
    year: int,
    currency: str,
    last_month: int = MAX_MONTH,
    cache: _RefundCache | None = None,
) -> Counter[bytes]:
    """Return how much of a year's paid patronage refunds each member has lost through returns up to *last_month*."""
    entries = list_paid_refunds(tx, context).get((year, currency))
    if not entries or last_month <= (known_month := max(year * 100 + 12, entries[0].payment_month - 1)):
        return Counter()
    paid = Counter[bytes]()
    for entry in entries:
        paid[entry.member_id or b""] += entry.amount_minor
    cache = {} if cache is None else cache
    # A fee that the bank returns is due again on its own statement, and must not change later ones.
    compute = partial(compute_refunds, tx, context, year, currency, paid_ms=entries[-1].at_ms, cache=cache)
    for month in (known_month, last_month):
        if (year, currency, month) not in cache:
            cache[year, currency, month] = Counter(compute(month))
    return (paid & cache[year, currency, known_month]) - cache[year, currency, last_month]


def compute_clawback_fees(
    tx: Transaction,
    context: NodeContext,
    trades: TradeSnapshot,
    period: AccountingPeriod,
    cache: _RefundCache | None = None,
) -> Counter[tuple[bytes, str]]:
    """Return what is added to a period's fees, by member and currency, to take back paid patronage refunds.

    Otherwise a member could pay a fee, collect the patronage refund, return the sale and get the whole fee back.
    """
    cache = {} if cache is None else cache
    fees = Counter[tuple[bytes, str]]()
    years = list_paid_refunds(tx, context)
    sold = (
        (entry.sold for account in trades.get_accounts(period).values() for entry in account.values()) if years else ()
    )
    has_credits = any(total.late_credit_minor or total.fee_minor < 0 for total in sold)
    carried = list(trades.iter_carried_totals(period.last)) if years else []
    for year, currency in years:
        uncovered_before = refunds.sum_uncovered_fees((row for row in carried if row[0] < period.first), year, currency)
        if has_credits or uncovered_before != refunds.sum_uncovered_fees(carried, year, currency):
            added = compute_clawbacks(tx, context, year, currency, period.last, cache)
            added -= compute_clawbacks(tx, context, year, currency, period.first - 1, cache)
            fees.update({(member_id, currency): minor for member_id, minor in added.items()})
    return fees


def get_share_price(state: CoopState) -> Counter[str]:
    """Return the price of a share in minor units, under its currency. Empty if shares are free."""
    match = re.fullmatch(r"([0-9]{1,12})(?:\.([0-9]+))? ([A-Z]{3})", str(state.policy.get(parameters.SHARE_PRICE)))
    if match is None or len(match[2] or "") != currency_exponent(match[3]):
        return Counter()
    return +Counter({match[3]: int(match[1] + (match[2] or ""))})


def get_treasurer_terms(tx: Transaction, coop: LocalCoopView) -> dict[bytes, list[OfficeTerm]]:
    """Return the periods during which each current or former treasurer held that elected office.

    A former treasurer's journal entries remain valid, but only for dates within those periods.
    """
    return offices.get_terms(tx, coop, TREASURER_OFFICE)


def is_treasurer(tx: Transaction, context: NodeContext, at_ms: int | None = None) -> bool:
    """Return whether this member is an elected treasurer at a given time, by default now, and is not suspended."""
    if context.coop is None or not context.coop.state.can_sell(context.member_id):
        return False
    at_ms = context.env.now_ms() if at_ms is None else at_ms
    return offices.is_office_holder(get_treasurer_terms(tx, context.coop), context.member_id, at_ms)


def has_treasurer(context: NodeContext) -> bool:
    """Return whether a treasurer can settle the statements. Otherwise, collectors pay sellers directly."""
    holders = context.require_state().offices.get(TREASURER_OFFICE, ())
    return any(context.env.now_ms() <= until_ms for _holder, until_ms in holders)


def iter_node_costs(tx: Transaction, coop: LocalCoopView) -> Iterator[tuple[bytes, int, str]]:
    """Yield (member ID, amount, currency) for what members report paying per month to run their nodes."""
    states = tx.catalogs.get_streams(coop.state.current, STREAM_MEMBERS)
    for member_id, value in sorted(tx.catalogs.get_from_each(states.values(), COST_COLLECTION, COST_KEY).items()):
        if record := records.try_decode_record(COST_COLLECTION, COST_KEY, value):
            yield member_id, record["monthly_minor"], record["currency"]


def list_approved_spending(tx: Transaction, coop: LocalCoopView) -> tuple[ApprovedSpending, ...]:
    """Return all spending that the members have approved by vote."""
    return tuple(
        ApprovedSpending(
            poll_id=proposal.statement_id,
            title=proposal.fields["title"],
            amount_minor=effect["amount_minor"],
            currency=effect["currency"],
            payee_id=effect.get("payee"),
        )
        for proposal, _ in offices.list_passed_proposals(tx, coop)
        for effect in (proposal.effect,)
        if effect["kind"] == "spend"
    )


# The donors named as sponsors on shop pages, if the members have voted for it.


def list_sponsors(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> list[tuple[str, str]]:
    """Return (name, URL or "") of today's sponsors in alphabetical order, each once however many gifts they made."""
    if parameters.get_choice_parameter(context.require_state().policy, "show_sponsors") != "yes":
        return []
    sponsors = {}
    for entry in catalog.get_or_compute("sponsors", lambda: load_journal(tx, context).valid_entries):
        is_current = entry.at_ms <= context.env.now_ms() <= entry.record.get("until_ms", 0)
        if (
            entry.kind is JournalEntryKind.CONTRIBUTION
            and is_current
            and (name := get_payee(entry, catalog.get_member_name))
        ):
            url = entry.record.get("url", "")  # untrusted: the record may come from other software
            key = "".join(filter(str.isalnum, name.casefold()))
            sponsors[key] = name, url if url.startswith(("https://", "http://")) else ""
    return [sponsors[key] for key in sorted(sponsors)]
