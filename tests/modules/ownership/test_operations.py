"""Shares, divided rebates and the annual report, on three nodes of which the mill is the treasurer."""

from __future__ import annotations

import shutil
import subprocess

import pytest

from coopnode.common.errors import NodeError
from coopnode.modules.ownership.rpc_schemas import DivideRebate, GetAnnualReport, GetShareRegister, ListRebates
from coopnode.node.governance.proposal_builder import build_draft
from coopnode.node.governance.rpc_schemas import CreateProposal, SetPolicyEffect
from coopnode.shop.treasury.rpc_schemas import (
    ExportJournal,
    GetStatement,
    MarkStatementPaid,
    RecordJournalEntry,
    ReverseJournalEntry,
)
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.audit_steps import leave
from tests.shop.treasury.journal_steps import MONTH, get_figure, get_report, list_items, record
from tests.shop.treasury.treasury_coop import appoint_treasurer, set_policy
from tests.support.member_names import rename
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.voting import run_poll

REPORT = "Customer;Net sales\nMill;1.000,00\ntools;2.500,00\ntools;-500,00\nblog;4.000,00\nSum;7.000,00\n"


@pytest.fixture
@set_up_once
def coop(net: InMemoryCoop) -> FakeTransport:
    net.create_coop("mill", "tools", "blog")
    transport = FakeTransport(net)
    transport.publish_contacts()
    for name, value in (("share_price", "250.00 EUR"), ("refund_basis", "equal"), ("reserve_bp", 0)):
        set_policy(net, name, value)
    appoint_treasurer(net, "mill")
    return transport


def divide(coop: FakeTransport, rebate: str, report: str = REPORT, total: str = "7000", by: str = "mill") -> None:
    coop.execute(by, rpc(DivideRebate), rebate=rebate, report=report, total=total)


def get_parts(coop: FakeTransport) -> dict[str, int]:
    rebates = coop.net.run_operation("tools", rpc(ListRebates))["rebates"]
    return {part["member_name"]: part["amount"]["minor"] for rebate in rebates for part in rebate["parts"]}


def get_finances(coop: FakeTransport) -> dict[str, int]:
    figures = coop.net.run_operation("tools", rpc(GetAnnualReport), year="2027")["finances"]["EUR"]
    return {row["name"]: row["amount"]["minor"] for row in figures if row["amount"]["minor"]}


def get_share(coop: FakeTransport, name: str) -> list[int]:
    shares = coop.net.run_operation("tools", rpc(GetShareRegister))["shares"]
    [share] = (share for share in shares if share["member"] == coop.net[name].member_id.hex())
    return [share[field]["minor"] for field in ("subscribed", "paid", "repaid", "outstanding")]


def test_rebate_reaches_the_statements_and_leaves_the_surplus(coop: FakeTransport) -> None:
    rebate = record(coop, "rebate", "3000", name="Flour Works")
    assert get_figure(coop, "blog", "patronage_refund") == 100_000
    divide(coop, rebate)
    assert get_parts(coop) == {"mill": 42_857, "tools": 85_714, "blog": 171_429}
    assert get_figure(coop, "blog", "patronage_refund") == 0
    assert coop.net.run_operation("blog", rpc(GetStatement))["statements"]
    assert list_items(coop, "blog") == [("rebates", "", "", 171_429)]
    coop.execute("mill", rpc(MarkStatementPaid), member=coop.net["blog"].member_id.hex(), period=MONTH)
    assert get_finances(coop) == {"divided_rebates": 300_000, "held": 128_571, "balance": 128_571}
    assert get_report(coop)["excess_entries"] == []
    coop.execute("mill", rpc(ReverseJournalEntry), entry=rebate, reason="Wrong report")
    assert [row["id"] for row in coop.execute("mill", rpc(ListRebates))["reversed_rebates"]] == [rebate]
    [statement] = coop.net.run_operation("blog", rpc(GetStatement), period=MONTH)["statements"]
    assert statement["outstanding"]["minor"] == -171_429


def test_bad_reports_and_repetitions_change_nothing(coop: FakeTransport) -> None:
    rebate = record(coop, "rebate", "3000", name="Flour Works")
    for report, total, message in (
        ("mill,10\ntool,10", "20", "Line 2: no single member is named 'tool'"),
        ("mill,10\ntools,10", "30", "add up to 20.00 EUR, not to 30.00 EUR"),
        ("mill,10,50", "10", "Line 1 needs a member and an amount"),
        ("mill,ten\ntools,10", "10", "Line 1"),
        ("mill,-10\ntools,20", "10", "negative"),
        ("", "0", "needs purchases"),
    ):
        with pytest.raises(NodeError, match=message):
            divide(coop, rebate, report, total)
    with pytest.raises(NodeError, match="Only the treasurer"):
        divide(coop, rebate, by="blog")
    assert get_parts(coop) == {}
    divide(coop, rebate)
    with pytest.raises(NodeError, match="already divided"):
        divide(coop, rebate)
    with pytest.raises(NodeError, match="already recorded"):
        record(coop, "rebate", "3000.00", name="flour-works.")
    second = record(coop, "rebate", "3000", name="Flour Works", description="Second half")
    record(coop, "patronage_refund", "1000", "blog", period="2027", allow_excess=True)
    with pytest.raises(NodeError, match="already been refunded"):
        divide(coop, second)


def test_share_is_paid_once_and_repaid_after_leaving(coop: FakeTransport) -> None:
    record(coop, "share_payment", "200", "blog")
    assert get_share(coop, "blog") == [25_000, 20_000, 0, 5_000]
    assert get_figure(coop, "mill", "patronage_refund") == 0
    for kind, due in (("share_payment", "50.00"), ("share_repayment", "0.00")):
        with pytest.raises(NodeError, match=f"Only {due} EUR"):
            record(coop, kind, "51", "blog")
    leave(coop, "blog", "mill")
    assert get_share(coop, "blog") == [0, 20_000, 0, -20_000]
    coop.execute("mill", rpc(RecordJournalEntry), kind="share_repayment", amount="200", member="blog")
    assert get_share(coop, "blog") == [0, 20_000, 20_000, 0]
    divide(coop, record(coop, "rebate", "7", name="Flour Works"))
    assert get_parts(coop) == {"mill": 100, "tools": 200, "blog": 400}
    report = coop.net.run_operation("tools", rpc(GetAnnualReport))
    assert (report["joined_count"], report["left_count"], report["member_count"]) == (3, 1, 2)


@pytest.mark.parametrize(("typed", "price"), [("1250", "1250.00 EUR"), ("500 JPY", "500 JPY"), ("0", "0.00 EUR")])
def test_proposed_share_price_is_the_registers(coop: FakeTransport, typed: str, price: str) -> None:
    context = coop.net["mill"].context
    request = CreateProposal(title="Shares", effect=SetPolicyEffect(name="share price", value=typed))
    assert dict(context.write(build_draft, context, request).effect)["value"] == price
    set_policy(coop.net, "share_price", price)
    assert coop.net.run_operation("tools", rpc(GetShareRegister))["price"]["text"] == price


def test_report_has_the_turnout(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cleo")
    run_poll(net, {"anna": "yes", "bert": "yes"}, title="Open on Sundays")
    report = net.run_operation("cleo", rpc(GetAnnualReport))
    assert (report["turnout_percent"], report["decisions"][0]["title"]) == (66, "Open on Sundays")
    assert net.run_operation("cleo", rpc(GetAnnualReport), year="2020")["member_count"] == 0


@pytest.mark.skipif(shutil.which("hledger") is None, reason="hledger is not installed")
def test_hledger_agrees_with_the_annual_report(coop: FakeTransport) -> None:
    divide(coop, record(coop, "rebate", "3000", name="Flour Works"))
    record(coop, "share_payment", "250", "tools")
    record(coop, "contribution", "40", name="Bank")
    text = coop.net.run_operation("tools", rpc(ExportJournal), format="hledger")["text"]
    output = subprocess.check_output(["hledger", "-f-", "balance", "-1", "-N"], input=text, text=True)
    balances = {account: int(amount.replace(".", "")) for amount, _, account in map(str.split, output.splitlines())}
    assert balances == {"Assets": 329_000, "Equity": -25_000, "Income": -4_000, "Liabilities": -300_000}
    finances = get_finances(coop)
    assert [finances[name] for name in ("balance", "capital", "reserves", "held")] == [329_000, 25_000, 4_000, 300_000]


def test_taking_a_former_members_name_does_not_take_their_rebate(coop: FakeTransport) -> None:
    leave(coop, "blog", "mill")
    rename(coop.net, "tools", "blog")
    rebate = record(coop, "rebate", "3000", name="Flour Works")
    with pytest.raises(NodeError, match="no single member is named 'blog'"):
        divide(coop, rebate, "blog;6000\nmill;1000")
    divide(coop, rebate, f"{coop.net['blog'].member_id.hex()};6000\nmill;1000")


def test_leaving_with_a_refund_does_not_raise_the_others(coop: FakeTransport) -> None:
    record(coop, "contribution", "3000", name="Bank")
    record(coop, "patronage_refund", "1000", "blog", period="2027", allow_excess=True)
    leave(coop, "blog", "mill")
    assert get_figure(coop, "tools", "patronage_refund") == 100_000


def test_fee_is_not_paid_back_for_lack_of_a_former_members_reports(coop: FakeTransport) -> None:
    record(coop, "fee", "10", "blog", period=MONTH)
    leave(coop, "blog", "mill")
    with pytest.raises(NodeError, match="by hand"):
        coop.execute("mill", rpc(MarkStatementPaid), member=coop.net["blog"].member_id.hex(), period=MONTH)
