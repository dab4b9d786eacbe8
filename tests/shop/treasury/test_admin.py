"""The treasury admin pages and the public sponsor notice."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from coopnode.node.catalog.schemas import PriceSchema
from coopnode.protocol.governance import parameters
from coopnode.protocol.treasury.sales_reports import (
    AccountDiscrepancy,
    AccountReconciliation,
    BilledAmounts,
    MemberTotals,
    SalesTotal,
)
from coopnode.protocol.treasury.statements import MemberStatement, StatementDiscrepancy, StatementLine, StatementRun
from coopnode.shop.treasury import billing_statements as treasury_statements
from coopnode.shop.treasury import filters as treasury_filters
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.rpc_schemas import RecordJournalEntry, TreasuryMonthView
from coopnode.shop.treasury.totals import TradeSnapshot
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import parse_page
from tests.support.web_harness import LocalCoop, RunningNode, running_node

pytestmark = pytest.mark.also_hosted


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("anna")
    yield local_coop
    local_coop.close()


@pytest.fixture
async def node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as server:
        yield server


@pytest.fixture
async def member(node: RunningNode) -> AdminSession:
    return await log_in_admin(node)


@pytest.fixture
def treasurer(node: RunningNode) -> None:
    """Make Anna the treasurer without an election."""
    context = node.node.context
    context.require_state().offices["treasurer"] = ((context.member_id, 2**50),)  # type: ignore[index]


async def test_treasury_requires_login_and_treasurer_to_write(node: RunningNode, member: AdminSession) -> None:
    for path in ("/admin/treasury", "/admin/treasury/export", "/admin/treasury/statement"):
        assert (await node.get(path)).status == 303
        assert (await member.get(path)).status == 200
    assert "Add journal entry" not in (await member.get("/admin/treasury")).text
    rejected = await member.post_form("/admin/treasury", kind="contribution", amount="5")
    assert (rejected.status, "Only the treasurer" in rejected.text) == (400, True)


async def test_treasurer_records_and_exports_entries(member: AdminSession, treasurer: None) -> None:
    fields = {"kind": "contribution", "amount": "250", "name": "Mill <b>Street</b>", "description": "for the hall"}
    assert (await member.post_form("/admin/treasury", **fields)).status == 303
    assert (await member.post_form("/admin/treasury/cost", amount="6.50")).status == 303
    page = parse_page(await member.get("/admin/treasury"))
    for text in ("€250.00 balance", "Mill <b>Street</b>", "1 of 1 members reports hosting costs of €6.50"):
        assert text in page.text
    invalid = await member.post_form("/admin/treasury", kind="fee", amount="5", description="<i>kept</i>")
    assert (invalid.status, "Select a member" in invalid.text, "&lt;i&gt;kept" in invalid.text) == (400, True, True)
    export = await member.get("/admin/treasury/export?format=csv")
    assert "contribution,Mill <b>Street</b>,250.00,EUR,for the hall" in export.text
    assert "attachment" in export.headers["Content-Disposition"]
    entry = export.text.split(",")[-1].strip()
    assert (await member.post_form("/admin/treasury/reverse", entry=entry, reason="Paid back")).status == 303
    page = parse_page(await member.get("/admin/treasury"))
    assert ("€0.00 balance" in page.text, "Reversed Paid back" in page.text) == (True, True)
    assert (await member.get("/admin/treasury/export?format=pdf")).status == 400
    assert (await member.get("/admin/treasury?period=soon")).status == 400


async def test_tax_payment_does_not_pass_for_an_approved_expense(
    member: AdminSession, treasurer: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    approval = reports.ApprovedSpending(bytes(32), "Leaflets", 500, "EUR")
    monkeypatch.setattr(reports, "list_approved_spending", lambda *_: [approval])
    post = partial(member.post_form, "/admin/treasury", tax_amount="19")
    assert (await post(kind="contribution", amount="119", name="Bank")).status == 303
    assert (await post(kind="expense", amount="19", name="Print shop", proposal="0000")).status == 303
    text = parse_page(await member.get("/admin/treasury")).text
    assert ("Tax payment" in text, "View approving vote" in text) == (True, False)


@pytest.mark.parametrize("path", ["/admin/treasury", "/admin/treasury/statement", "/admin/bills"])
async def test_former_member_is_told_to_ask_before_paying(node: RunningNode, member: AdminSession, path: str) -> None:
    assert "Ask the treasurer for the amount" not in parse_page(await member.get(path)).text
    context = node.node.context
    members = context.require_state().members
    members[context.member_id] = replace(members[context.member_id], status="left")
    assert "Ask the treasurer for the amount" in parse_page(await member.get(path)).text


async def test_report_shows_members_chart_approvals_and_discrepancies(
    member: AdminSession, treasurer: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    me = member.node.node.context.member_id
    other = b"o" * 20
    reconciliation = AccountReconciliation(
        {(me, "EUR"): MemberTotals(10_000, fee_minor=200, guest_sales_minor=300)},
        (AccountDiscrepancy(202611, "EUR", me, other, SalesTotal(700, 14, 1), None),),
        {(202611, "EUR"): 150, (202612, "EUR"): 50},
    )
    approval = reports.ApprovedSpending(bytes(32), "Leaflets", 500, "EUR")
    monkeypatch.setattr(TradeSnapshot, "reconcile", lambda *_: reconciliation)
    monkeypatch.setattr(TradeSnapshot, "list_months", lambda _, period: [period.last])
    monkeypatch.setattr(reports, "list_approved_spending", lambda *_: (approval,))
    monkeypatch.setattr(parameters, "get_choice_parameter", lambda *_: "equal")
    await member.post_form("/admin/treasury", kind="contribution", amount="108")
    await member.post_form(
        "/admin/treasury", kind="expense", amount="8", name="Printer", proposal="00", allow_excess="1"
    )
    await member.post_form("/admin/treasury/cost", amount="6.50")
    response = await member.get("/admin/treasury")
    for text in (
        "You owe the co-op €2.00",
        "refund so far is €",
        "incl. €3.00 sold to guests",
        "€8.00 Printer",
        "Leaflets: €5.00",
        "reports €7.00 with a fee of €0.14",
        "Unproven.",
    ):
        assert text in parse_page(response).text
    trade = {"seller": me.hex(), "buyer": other.hex(), "period": "2026-11", "currency": "EUR"}
    assert {*trade.values()} <= {*parse_page(response).attribute_values("input", "value")}
    assert "no dispute in that month" in (await member.post_form("/admin/treasury/proof", **trade)).text
    assert '<rect class="expenses"' in response.text
    assert 'value="6.50"' in response.text


async def test_sponsor_is_shown_only_if_policy_allows(
    member: AdminSession, treasurer: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    fields = {"kind": "contribution", "amount": "250", "name": "Mill Street", "url": "https://mill.example"}
    await member.post_form("/admin/treasury", **fields, until="2999-12-31")
    assert "Mill Street" not in (await member.node.get("/members")).text
    monkeypatch.setattr(parameters, "get_choice_parameter", lambda *_: "yes")
    page = await member.node.get("/votes")
    assert "Sponsors Mill Street" in parse_page(page).text
    assert 'rel="sponsored nofollow noopener noreferrer external"' in page.text


def test_chart_bars_stay_within_bounds() -> None:
    euros = partial(PriceSchema.from_minor, currency="EUR")
    months = [TreasuryMonthView(202612, euros(0), euros(minor), euros(50)) for minor in (0, 1, 100)]
    chart = treasury_filters.build_monthly_chart(months, 200)
    assert [bar["height"] for bar in chart["bars"]] == [0, 25, 1, 25, 50, 25]
    assert all(bar["y"] + bar["height"] == 100 and bar["x"] + chart["bar_width"] <= 1_000 for bar in chart["bars"])
    assert chart["line_y"] == 0
    assert treasury_filters.build_monthly_chart([], 0)["bars"] == []


async def test_treasurer_views_and_settles_a_statement(
    member: AdminSession, treasurer: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    me = member.node.node.context.member_id
    other = b"o" * 20
    line = StatementLine(202612, "EUR", me, other, BilledAmounts(10_000, 500))
    discrepancy = StatementDiscrepancy(202612, "EUR", other, me, BilledAmounts(700), BilledAmounts())
    statements = {
        (me, "EUR"): MemberStatement(9_500, fee_minor=200),
        (other, "EUR"): MemberStatement(-9_500),
    }
    monkeypatch.setattr(
        treasury_statements,
        "load_statements",
        lambda *_: StatementRun(statements, (line,), (discrepancy,)),
    )
    assert (await member.post_form("/admin/treasury/account", name="Co-op", iban="DE02")).status == 400
    await member.post_form("/admin/treasury/account", name="Co-op", iban="DE02120300000000202051")
    page = parse_page(await member.get("/admin/treasury/statement?period=2026-12"))
    assert "account: Co-op, IBAN DE02 1203 0000 0000 2020 51" in page.text
    for text in ("Statement for 2026-12", "The co-op owes you: €93.00", "€95.00", "-€95.00", "€7.00 in billable sales"):
        assert text in page.text
    assert (
        "You owe the co-op: €95.00"
        in parse_page(await member.get(f"/admin/treasury/statement?member={other.hex()}")).text
    )
    export = await member.get("/admin/treasury/statement?period=2026-12&format=csv")
    assert "anna,EUR,100.00,5.00,0.00,0.00,2.00,93.00,93.00" in export.text
    fields = {"member": me.hex(), "period": "2026-12", "currency": "EUR"}
    assert f"€0.00 is due now, and €93.00 after payment from {other.hex()[:6]}" in page.text
    assert "awaits this money" in (await member.post_form("/admin/treasury/statement", **fields)).text
    statements[other, "EUR"].net_paid_minor = 9_500
    changed = await member.post_form("/admin/treasury/statement", **fields, expected_minor="9400")
    assert (changed.status, "has changed since" in changed.text) == (400, True)
    assert (await member.post_form("/admin/treasury/statement", **fields, expected_minor="9300")).status == 303
    journal = parse_page(await member.get("/admin/treasury")).text
    assert "Statement payout 2026-12" in journal
    assert "€95.00 was paid to sellers for orders that buyers have not paid" in journal


async def test_empty_statement_is_explained(member: AdminSession) -> None:
    page = parse_page(await member.get("/admin/treasury/statement")).text
    assert "This statement has no entries." in page
    assert "Central billing is turned off." in page
    assert "the amounts may change" in parse_page(await member.get("/admin/treasury/statement?period=2999")).text


async def test_treasurer_divides_a_rebate_and_prints_the_reports(member: AdminSession, treasurer: None) -> None:
    path = "/admin/ownership/rebates"
    assert "not recorded any rebate" in parse_page(await member.get(path)).text
    entry = await member.node.node.execute(RecordJournalEntry("rebate", "30", name="Flour Works"))
    rejected = await member.post_form(path, rebate=entry.id, report="anna\t900", total="1000")
    assert "add up to 900.00 EUR" in parse_page(rejected, 400).text
    assert "anna\t900" in rejected.text
    assert (await member.post_form(path, rebate=entry.id, report="Name\tNet\r\nanna\t900", total="900")).status == 303
    assert "€900.00" in parse_page(await member.get(path)).text
    assert "€30.00" in parse_page(await member.get("/admin/ownership/report")).text
    assert "voted price of €0.00" in parse_page(await member.get("/admin/ownership/shares")).text


async def test_treasurer_repays_a_former_members_share(
    node: RunningNode, member: AdminSession, treasurer: None
) -> None:
    members = node.node.context.require_state().members
    former = b"f" * 20
    members[former] = replace(members[node.node.context.member_id], member_id=former, status="left")
    post = partial(member.post_form, "/admin/treasury", member=former.hex(), amount="200")
    assert (await post(kind="share_payment", allow_excess="1")).status == 303
    form = (await member.get("/admin/treasury")).text
    assert all(f'<option value="{value}"' in form for value in (former.hex(), "share_repayment"))
    assert (await post(kind="share_repayment")).status == 303
    assert "Only 0.00 EUR" in (await post(kind="share_repayment")).text
    assert "€0.00 balance" in parse_page(await member.get("/admin/treasury")).text
