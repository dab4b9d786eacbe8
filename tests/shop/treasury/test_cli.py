"""Tests for the discount and treasury commands without a running node."""

from __future__ import annotations

from pathlib import Path

import pypdf
import pytest

from coopnode.protocol.treasury.sales_reports import BilledAmounts
from coopnode.protocol.treasury.statements import MemberStatement, StatementDiscrepancy, StatementLine, StatementRun
from coopnode.shop.treasury import billing_statements
from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_discounts_are_added_and_removed(member: NodeCli) -> None:
    assert "No discounts yet" in member.invoke("discount", "list").stdout
    sack = ("--price", "18,50", "--sku", "flour-25", "--min-quantity", "4", "--until", "2999-12-31")
    assert member.invoke("discount", "set", "By the sack", *sack).exit_code == 0
    assert member.invoke("discount", "set", "Give and take", "--percent", "7.5", "--mutual").exit_code == 0
    output = member.invoke("discount", "list").stdout
    for text in ("now 18.50 EUR", "flour-25, minimum quantity 4, until 2999-12-31", "7.5 %", "members who reciprocate"):
        assert text in output
    assert [discount["audience"] for discount in member.run_json("discount", "list")["discounts"]] == [
        "members",
        "mutual",
    ]
    assert member.invoke("discount", "remove", "by the sack").exit_code == 0
    assert "no discount named 'By the sack'" in member.run_failing("discount", "remove", "By the sack")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ((), "Enter either"),
        (("--percent", "120"), "use 0 to 100"),
        (("--percent", "5", "--until", "tomorrow"), "in the form 2026-12-31"),
        (("--percent", "5", "--criterion", "tall"), "Unknown criterion"),
        (("--percent", "5", "--mutual", "--criterion", "tall"), "only one of"),
    ],
)
def test_invalid_discount_is_rejected(member: NodeCli, options: tuple[str, ...], message: str) -> None:
    assert message in member.run_failing("discount", "set", "x", *options)


def test_treasury_report_is_shown_and_only_treasurer_can_record(member: NodeCli) -> None:
    assert "No sales or journal entries" in member.invoke("treasury", "show").stdout
    assert member.invoke("treasury", "set-cost", "6.50", "--description", "small server").exit_code == 0
    output = member.invoke("treasury", "show").stdout
    assert "1 of 1 members report node costs of 6.50 EUR per month." in output
    assert "Only the treasurer" in member.run_failing("treasury", "record", "contribution", "250", "--name", "Mill")
    assert "is not a valid period" in member.run_failing("treasury", "show", "soon")
    assert member.invoke("treasury", "export", "--format", "csv").stdout.startswith("date,kind,payee,amount")


def test_monthly_statement_shows_amounts_due(member: NodeCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert "The statement is empty." in member.invoke("treasury", "statement").stdout
    me = bytes.fromhex(member.run_json("treasury", "statement")["member"])
    other = b"o" * 20
    line = StatementLine(202612, "EUR", other, me, BilledAmounts(10_000))
    mismatch = StatementDiscrepancy(202612, "EUR", me, other, BilledAmounts(700), BilledAmounts())
    by_member = {
        (me, "EUR"): MemberStatement(-10_000, fee_minor=200),
        (other, "EUR"): MemberStatement(10_000),
    }
    monkeypatch.setattr(billing_statements, "load_statements", lambda *_: StatementRun(by_member, (line,), (mismatch,)))
    output = member.invoke("treasury", "statement", "2026-12").stdout
    for text in (
        "Statement for Mill, 2026-12",
        "You owe the co-op: 102.00 EUR",
        "-102.00 EUR",
        "billable sales of 7.00 EUR",
    ):
        assert text in output
    assert "The co-op owes you: 100.00 EUR" in member.invoke("treasury", "statement", "--member", other.hex()).stdout
    assert ",EUR,0.00,0.00,100.00,0.00,2.00,-102.00,-102.00" in member.invoke("treasury", "statement", "--csv").stdout
    assert "Only the treasurer" in member.run_failing("treasury", "mark-paid", other.hex(), "2026-12")
    reference = f"202612-{me.hex()[:8].upper()}-EUR"
    assert f"{reference}  Co-op fee for 2026-12" in member.invoke("bill", "list", "2026-12").stdout
    assert "You collect no fee" in member.run_failing("bill", "issue", reference)
    monkeypatch.setattr("coopnode.shop.treasury.reports.get_treasurer_terms", lambda *_: {me: [(0, 2**50)]})
    party = ("--name=Valley", "--address=Elm 3", "--postcode=1010", "--city=Wien", "--country=AT")
    assert "co-op's details" in member.run_failing("bill", "issue", reference, "--tax=25", *party)
    member.invoke("bill", "set-coop", *party, "--vat-id=ATU13585627")
    (number,) = member.run_json("bill", "issue", reference, "--tax=25", *party)["numbers"]
    member.invoke("bill", "export", number, str(file := tmp_path / "bill.pdf"))
    assert "25 % tax on €1.60 €0.40" in " ".join(pypdf.PdfReader(file).pages[0].extract_text().split())


@pytest.mark.parametrize("amount", ["0", "0 EUR", "€0.00"])
def test_zero_cost_is_reported_as_removed(member: NodeCli, amount: str) -> None:
    assert "was removed" in member.invoke("treasury", "set-cost", amount).stdout
