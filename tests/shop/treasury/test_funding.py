"""The treasury pays out only what was paid in for a member, whatever the members report."""

from __future__ import annotations

from collections import defaultdict
from random import Random

from coopnode.protocol.treasury.journal import FEE_KINDS, INCOME_KINDS
from coopnode.protocol.treasury.sales_reports import BilledAmounts
from coopnode.protocol.treasury.statements import MemberStatement, StatementLine, StatementRun
from coopnode.shop.treasury.funding import FundedStatement, fund_statements, sum_unpaid_claims


class Month:
    """Members are letters, and the debt `ab` is what a owes b."""

    def __init__(self, *earlier: Month, **debts: int) -> None:
        self.earlier = earlier
        self.debts = debts
        self.rows = defaultdict[str, MemberStatement](MemberStatement)

    def build_run(self, *names: str) -> StatementRun:
        for member in {*names, *self.rows, *"".join(self.debts)}:
            bought_minor = sum(minor for pair, minor in self.debts.items() if pair[0] == member)
            sold_minor = sum(minor for pair, minor in self.debts.items() if pair[1] == member)
            self.rows[member].trade_minor = sold_minor - bought_minor
        lines = tuple(
            StatementLine(202701, "EUR", pair[1].encode(), pair[0].encode(), BilledAmounts(minor))
            for pair, minor in self.debts.items()
        )
        statements = {(member.encode(), "EUR"): row for member, row in sorted(self.rows.items())}
        return StatementRun(statements, lines, ())

    def fund(self, name: str) -> FundedStatement:
        claims = sum_unpaid_claims(map(Month.build_run, self.earlier))
        return fund_statements(self.build_run(name), {}, claims)[name.encode(), "EUR"]

    def settle(self, name: str) -> int:
        funded = self.fund(name)
        transfer_minor = funded.transfer_minor
        for kind, minor in funded.list_entries() if funded.can_settle else ():
            received_minor = minor if kind in INCOME_KINDS else -minor
            if kind in FEE_KINDS:
                funded.statement.fee_paid_minor += received_minor
            else:
                funded.statement.net_paid_minor += received_minor
        return transfer_minor


def test_only_the_late_members_part_waits() -> None:
    month = Month(ac=100, bc=30)
    month.rows["c"].fee_minor = 5
    assert month.fund("c").format_debtors(bytes.decode) == "a, b"
    assert list(map(month.settle, "cac")) == [0, -100, 95]
    assert (month.fund("c").withheld_minor, month.fund("c").debtor_ids) == (30, {b"b"})
    assert list(map(month.settle, "bc")) == [-30, 30]


def test_part_payment_is_shared_also_through_a_member_who_owes_nothing() -> None:
    month = Month(ab=100, ac=300, cd=300)
    month.rows["a"].net_paid_minor = 200
    assert (list(map(month.settle, "bcd")), month.fund("d").debtor_ids) == ([50, 0, 150], {b"a"})


def test_member_stays_liable_for_a_debt_that_an_unpaid_claim_offsets() -> None:
    month = Month(ba=100, ac=100)
    assert [month.fund(name).uncovered_minor for name in "abc"] == [100, 0, 0]
    month.rows["a"].net_paid_minor = 100
    assert list(map(month.settle, "caba")) == [100, 0, -100, 100]


def test_unpaid_sale_pays_no_fee() -> None:
    month = Month(ab=100)
    month.rows["b"].fee_minor = 101
    assert (month.settle("b"), month.rows["b"].fee_paid_minor) == (-1, 1)
    assert (list(map(month.settle, "ab")), month.rows["b"].fee_paid_minor) == ([-100, 0], 101)


def test_debt_to_a_member_in_arrears_waits_and_does_not_reach_their_accomplice() -> None:
    january = Month(ba=100)
    february = Month(january, ab=70, ad=30, bc=70)
    march = Month(january, february, ab=50)
    assert list(map(february.settle, "abcd")) == [-30, 0, 0, 30]
    assert march.fund("a").transfer_minor == -20
    january.settle("b")
    assert list(map(february.settle, "ac")) == [-70, 70]


def test_debt_that_waits_holds_up_no_other_payout() -> None:
    for sold_minor in (50, 100, 150):
        january = Month(ba=100)
        february = Month(january, ab=100, ca=sold_minor)
        assert list(map(february.settle, "acaab")) == [0, -sold_minor, sold_minor, 0, 0]
        january.settle("b")
        assert list(map(february.settle, "bab")) == [0, -100, 100]


def draw_debts(rng: Random, names: str) -> dict[str, int]:
    return {"".join(rng.sample(names, 2)): rng.choice((1, 70, 100, 10**15)) for _ in range(rng.randint(0, 12))}


def test_honest_members_settle_in_full_in_any_order() -> None:
    for rng in map(Random, range(100)):
        earlier = Month(**draw_debts(rng, "abcde"))
        month = Month(earlier, **draw_debts(rng, "abcde"))
        for name in "abcde":
            month.rows[name].fee_minor = rng.randint(0, 120)
        for name in rng.sample("abcde", 5):
            month.settle(rng.choice("abcde"))
            earlier.settle(name)
        for name in 2 * rng.sample("abcde", 5):
            month.settle(name)
        assert not any(row.get_settlement_entries() for row in month.rows.values())


def test_colluders_who_rewrite_their_reports_never_get_more_than_they_paid() -> None:
    for rng in map(Random, range(100)):
        month = Month(xy=1_000)
        month.settle("x")
        for _ in range(20):
            if rng.random() < 0.3:
                month.debts = draw_debts(rng, "abcd") | {"xy": 1_000}
                month.rows[rng.choice("abcd")].fee_minor = rng.randint(-50, 120)
            month.settle(rng.choice("abcd"))
            assert sum(month.rows[name].net_paid_minor for name in "abcd") >= 0
            assert all(row.fee_paid_minor >= 0 for row in month.rows.values())
