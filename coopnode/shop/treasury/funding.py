"""Limit what the treasury pays on a statement to the money that it has received for that member. Pure.

Statements rest on the members' own reports, so two members could otherwise invent a trade and have the common fund
pay for it. See protocol/spec/treasury.md, section 6.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from itertools import pairwise
from typing import NamedTuple

from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.protocol.treasury.statements import MemberStatement, StatementLine, StatementRun

StatementKey = tuple[bytes, str]
"""A member ID and a currency."""
_Debts = dict[StatementKey, dict[StatementKey, int]]
"""Amounts by debtor and creditor."""
_Claims = Mapping[tuple[StatementKey, StatementKey], int]
"""Amounts by creditor and debtor."""


class FundedStatement(NamedTuple):
    """A statement with the money that the treasury holds for it."""

    statement: MemberStatement
    max_payout_minor: int
    max_fee_refund_minor: int
    debtor_ids: set[bytes]
    """The members whose payments are missing, if `is_waiting` or `uncovered_minor`."""
    uncovered_minor: int
    """What this member's creditors lack although no payment is due, because it was set off against unpaid claims."""
    unpaid_claims: Mapping[bytes, int]
    """What each debtor has yet to pay in for this member, whether or not it is set off."""
    deferred_minor: int
    """Debts that are not due yet, because their creditors have not paid this member for earlier months."""
    deferred_claims_minor: int
    """The other members' debts to this one that wait for the same reason."""

    @property
    def transfer_minor(self) -> int:
        """What the co-op can pay now or, if negative, what the member has to pay."""
        due_minor = self.statement.outstanding_minor + self.deferred_minor
        if due_minor < 0:
            return due_minor
        payout_minor = min(due_minor + self._open_fee_minor, self.max_payout_minor)
        fee_minor = max(self._open_fee_minor, -self.max_fee_refund_minor)
        return min(due_minor, max(0, payout_minor - fee_minor))

    @property
    def withheld_minor(self) -> int:
        """The part of the outstanding balance that has to wait."""
        return self.statement.outstanding_minor - self.transfer_minor

    @property
    def is_waiting(self) -> bool:
        """Whether a part can be neither paid out nor set off yet."""
        return self.list_entries() != self.statement.get_settlement_entries()

    @property
    def can_settle(self) -> bool:
        """Whether there is a transfer or a final set-off to record."""
        return bool(self.transfer_minor or (self.list_entries() and not self.is_waiting))

    def withhold_arrears(self, member_id: bytes, arrears_minor: int) -> FundedStatement:
        """Withhold from the payout what its member owes for earlier months, unless their creditors already do."""
        arrears_minor = max(0, arrears_minor - self.deferred_claims_minor)
        payout_minor = self.max_payout_minor - min(arrears_minor, self.transfer_minor, self.max_payout_minor)
        return self._replace(max_payout_minor=payout_minor, debtor_ids=self.debtor_ids | {member_id})

    def format_debtors(self, get_member_name: Callable[[bytes], str]) -> str:
        """Return the names of `debtor_ids` as one text."""
        return ", ".join(sorted(map(get_member_name, self.debtor_ids)))

    def limit_fee(self, fee_minor: int, received_minor: int) -> int:
        """Return how much of a fee, or of a negative fee, is settled if the member transfers *received_minor*.

        A fee that was set off against an unpaid sale would count as paid, and could be drawn as a refund.
        """
        return max(-self.max_fee_refund_minor, min(fee_minor, received_minor + self.max_payout_minor))

    def list_entries(self) -> list[tuple[JournalEntryKind, int]]:
        """Return the kinds and amounts of the journal entries that record `transfer_minor`."""
        fee_minor = self.limit_fee(self._open_fee_minor, -self.transfer_minor)
        part = MemberStatement(fee_minor=fee_minor, net_paid_minor=self.transfer_minor + fee_minor)
        return part.get_settlement_entries()

    @property
    def _open_fee_minor(self) -> int:
        return self.statement.fee_minor - self.statement.fee_paid_minor


def fund_statements(
    run: StatementRun, fee_refunds: Mapping[StatementKey, int], earlier_claims: _Claims | None = None
) -> dict[StatementKey, FundedStatement]:
    """Pass what each member has paid in on to their creditors, in proportion if it is not enough.

    *fee_refunds* are the fee credits that may be paid back. A debt waits as far as its debtor has *earlier_claims*
    on its creditor, so that nobody has to pay back money that never reached them.
    """
    debts = _sum_debts(run.lines)
    deferred = _defer_debts(debts, earlier_claims or {})
    funds = {key: row.net_paid_minor + row.rebate_minor for key, row in run.statements.items()}
    unpassed = Counter[StatementKey]()
    unpaid_claims = defaultdict[StatementKey, Counter[bytes]](Counter)
    awaited: dict[StatementKey, set[bytes]] = {}
    deferred_claims = Counter[StatementKey]()
    for debtor, amounts in deferred.items():
        for creditor, debt_minor in amounts.items():
            unpaid_claims[creditor][debtor[0]] = debt_minor
            deferred_claims[creditor] += debt_minor
            awaited.setdefault(debtor, set()).add(creditor[0])
            awaited.setdefault(creditor, set()).add(creditor[0])
    overdrawn = Counter[str]()
    overdrawn_by: dict[str, set[bytes]] = {}
    for key in _cancel_cycles(debts, run.statements):
        member_id, currency = key
        statement = run.statements[key]
        debtor_ids = awaited.get(key, set())
        deferred_minor = sum(deferred[key].values())
        is_payment_due = statement.outstanding_minor + deferred_minor < 0
        if is_payment_due or not debtor_ids:
            debtor_ids = debtor_ids | {member_id}
        if (excess_minor := min(-funds[key], -statement.net_paid_minor)) > 0:
            overdrawn[currency] += excess_minor
            overdrawn_by.setdefault(currency, set()).update(debtor_ids)
        owed_minor = sum(debts[key].values())
        passed_minor = max(0, min(funds[key], owed_minor))
        funds[key] -= passed_minor
        unpassed[key] = owed_minor - passed_minor
        for creditor, debt_minor in debts[key].items():
            share_minor = debt_minor * passed_minor // owed_minor
            funds[creditor] += share_minor
            unpaid_claims[creditor][member_id] += debt_minor - share_minor
            if passed_minor < owed_minor:
                awaited.setdefault(creditor, set()).update(debtor_ids)
    funded = {}
    for key, statement in run.statements.items():
        member_id, currency = key
        # Members can rewrite their reports after a payout, so any other claim could be for that same money again.
        payout_minor = max(0, funds[key] - overdrawn[currency])
        debtor_ids = awaited.get(key) or overdrawn_by.get(currency, {member_id})
        deferred_minor = sum(deferred[key].values())
        uncovered_minor = unpassed[key] if key in awaited and statement.outstanding_minor + deferred_minor >= 0 else 0
        funded[key] = FundedStatement(
            statement,
            payout_minor,
            fee_refunds.get(key, 0),
            debtor_ids,
            uncovered_minor,
            unpaid_claims[key],
            deferred_minor,
            deferred_claims[key],
        )
    return funded


def sum_unpaid_claims(runs: Iterable[StatementRun]) -> _Claims:
    """Return what members have, on balance, yet to pay in for each other on monthly *runs*, oldest first."""
    claims = Counter[tuple[StatementKey, StatementKey]]()
    for run in runs:
        for creditor, funded in fund_statements(run, {}, +claims).items():
            for member_id, claim_minor in funded.unpaid_claims.items():
                debtor = member_id, creditor[1]
                claims[creditor, debtor] += claim_minor
                claims[debtor, creditor] -= claim_minor
    return +claims


def _defer_debts(debts: _Debts, claims: _Claims) -> _Debts:
    """Remove from *debts*, and return, what each debtor's own claim on that creditor covers."""
    deferred: _Debts = defaultdict(dict)
    for (debtor, creditor), claim_minor in claims.items():
        if debt_minor := debts[debtor].pop(creditor, 0):
            deferred[debtor][creditor] = min(debt_minor, claim_minor)
            if debt_minor > claim_minor:
                debts[debtor][creditor] = debt_minor - claim_minor
    return deferred


def _sum_debts(lines: Iterable[StatementLine]) -> _Debts:
    balances = Counter[tuple[bytes, bytes, str]]()
    for line in lines:
        balances[line.buyer, line.seller, line.currency] += line.billed.net_minor
        balances[line.seller, line.buyer, line.currency] -= line.billed.net_minor
    debts: _Debts = defaultdict(dict)
    for (debtor, creditor, currency), debt_minor in sorted((+balances).items()):
        debts[debtor, currency][creditor, currency] = debt_minor
    return debts


def _cancel_cycles(debts: _Debts, keys: Iterable[StatementKey]) -> list[StatementKey]:
    """Remove circular debts, which need no money, and return the keys with each debtor before their creditors."""
    finished: dict[StatementKey, None] = {}
    for start in keys:
        path = [start]
        while path:  # depth-first search
            creditor = next((key for key in debts[path[-1]] if key not in finished), None)
            if creditor is None:
                finished[path.pop()] = None
            elif creditor in path:
                index = path.index(creditor)
                _cancel_cycle(debts, [*path[index:], creditor])
                del path[index + 1 :]
            else:
                path.append(creditor)
    return list(reversed(finished))


def _cancel_cycle(debts: _Debts, cycle: list[StatementKey]) -> None:
    least_minor = min(debts[debtor][creditor] for debtor, creditor in pairwise(cycle))
    for debtor, creditor in pairwise(cycle):
        debts[debtor][creditor] -= least_minor
        if not debts[debtor][creditor]:
            del debts[debtor][creditor]
