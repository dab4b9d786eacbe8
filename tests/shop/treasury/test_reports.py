"""Tests for treasury reports: every node must compute the same totals from orders and journal entries."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec import structs

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.governance import parameter_history
from coopnode.node.governance.rpc_schemas import GetPolicyParameter
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state import own_records
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.protocol.durations import to_month
from coopnode.shop.orders import seller_automation, treasury_reporting
from coopnode.shop.orders.rpc_schemas import BuyItems, GetOrder, SubmitOrderAction
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.rpc_schemas import (
    ExportJournal,
    GetTreasuryReport,
    RecordJournalEntry,
    ReverseJournalEntry,
    SetNodeCost,
)
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.treasury_coop import (
    FLOUR,
    PRICE_LIMIT,
    appoint_treasurer,
    buy_flour,
    get_member_totals,
    publish_all_accounts,
    set_policy,
    write_accounts,
)
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, get_poll, open_poll, sync_all

pytestmark = pytest.mark.batch


def test_all_nodes_compute_the_same_totals(transport: FakeTransport) -> None:
    publish_all_accounts(transport)
    reports = [transport.net.run_operation(name, rpc(GetTreasuryReport)) for name in ("anna", "bert", "cara")]
    assert reports[0]["discrepancies"] == []
    assert all(item["currencies"] == reports[0]["currencies"] for item in reports)
    assert get_member_totals(reports[2], "anna")["sold"] == "20.00 EUR"
    assert get_member_totals(reports[2], "bert")["bought"] == "20.00 EUR"


def test_quoted_fee_applies_despite_later_fee_change(transport: FakeTransport) -> None:
    net = transport.net
    anna = transport.net["anna"]
    set_policy(net, "fee_bp", 200)
    arguments = {"member": anna.member_id.hex(), "items": [["flour", 3]], "price_limit": PRICE_LIMIT}
    order = transport.execute("cara", rpc(BuyItems), **arguments)["id"]
    set_policy(net, "fee_bp", 500, net.clock.now_us // 1_000)
    assert net.run_operation("anna", rpc(GetOrder), order=order)["coop_fee"]["text"] == "0.60 EUR"
    assert net.run_operation("cara", rpc(GetOrder), order=order)["coop_fee"] is None, "buyers pay no fee"
    transport.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action="shipment")
    transport.execute("cara", rpc(SubmitOrderAction), order=order, side="buyer", action="receive")
    publish_all_accounts(transport)
    report = net.run_operation("bert", rpc(GetTreasuryReport))
    assert (get_member_totals(report, "anna")["fee"], report["discrepancies"]) == ("0.60 EUR", [])


@pytest.mark.parametrize(("fee_bp", "owed"), [(300, "0.90 EUR"), (100, "0.30 EUR")])
def test_passed_fee_starts_on_its_date_while_a_member_is_off(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, fee_bp: int, owed: str
) -> None:
    set_initial_policy(monkeypatch, {"fee_bp": 200})
    rules = CHARTER_PRESETS["fast"].rules
    monkeypatch.setitem(rules, "number", structs.replace(rules["number"], timelock_ms=60_000))
    net.create_coop("anna", "bert", "cara")
    transport = FakeTransport(net)
    transport.publish_contacts()
    net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=100_000)
    poll = open_poll(net, effect={"kind": "set_parameter", "name": "fee_bp", "value": fee_bp})
    cast_ballots(net, poll, anna="yes", bert="yes", cara="yes")
    advance_time(net, 1)
    passed = get_poll(net, poll)
    assert passed["enactment"] == "scheduled"
    net.stop("cara")

    net.clock.tick(60)
    buy_flour(transport, "bert", 3)
    publish_all_accounts(transport)

    assert (get_poll(net, poll)["state"], get_poll(net, poll)["enactment"]) == ("passed", "in_force")
    before = net.run_operation("bert", rpc(GetTreasuryReport))
    assert (before["fee_bp"], get_member_totals(before, "anna")["fee"], before["discrepancies"]) == (fee_bp, owed, [])
    history = net.run_operation("bert", rpc(GetPolicyParameter), name="fee_bp")["history"]
    assert (history[-1]["value"], history[-1]["since_ms"]) == (fee_bp, passed["enact_ms"])

    net.start("cara")
    sync_all(net)
    advance_time(net, 20)

    assert get_poll(net, poll)["state"] == "enacted"
    recorded = net.run_operation("cara", rpc(GetPolicyParameter), name="fee_bp")["history"]
    assert [(entry["value"], entry["since_ms"]) for entry in recorded] == [
        (entry["value"], entry["since_ms"]) for entry in history
    ]
    assert net.run_operation("cara", rpc(GetTreasuryReport))["currencies"] == before["currencies"]


def test_fee_is_owed_even_if_the_quote_omits_it(transport: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    set_policy(transport.net, "fee_bp", 200)
    monkeypatch.setattr(seller_automation, "scheduled_effects", SimpleNamespace(get_fee_bp=lambda *_: 0))
    buy_flour(transport, "cara", 3)
    publish_all_accounts(transport)
    assert get_member_totals(transport.net.run_operation("bert", rpc(GetTreasuryReport)), "anna")["fee"] == "0.60 EUR"


def test_unreported_sale_is_detected(transport: FakeTransport) -> None:
    thread_id = bytes.fromhex(buy_flour(transport, "cara", 1))
    transport.net["anna"].context.write(lambda tx: tx.table(TreasurySaleTable).set_order_sales(thread_id, [], b""))
    publish_all_accounts(transport)
    report = transport.net.run_operation("cara", rpc(GetTreasuryReport))
    assert [(item["seller_name"], item["sold"]) for item in report["discrepancies"]] == [("anna", None)]
    assert get_member_totals(report, "anna")["sold"] == "20.00 EUR", "the buyer's claim is unproven"


def test_accounts_are_published_at_most_hourly(transport: FakeTransport) -> None:
    publish_all_accounts(transport)
    buy_flour(transport, "bert", 1)
    before = transport.net.run_operation("cara", rpc(GetTreasuryReport))["currencies"]
    transport.net.run_operation("anna", write_accounts)
    assert transport.net.run_operation("cara", rpc(GetTreasuryReport))["currencies"] == before
    publish_all_accounts(transport)
    assert get_member_totals(transport.net.run_operation("cara", rpc(GetTreasuryReport)), "anna")["sold"] == "30.00 EUR"


def test_own_report_includes_unpublished_sales(transport: FakeTransport) -> None:
    buy_flour(transport, "bert", 1)
    report = transport.net.run_operation("anna", rpc(GetTreasuryReport))
    publish_all_accounts(transport)
    published = transport.net.run_operation("cara", rpc(GetTreasuryReport))
    assert get_member_totals(report, "anna") == get_member_totals(published, "anna")
    assert report["discrepancies"] == []


def test_other_members_totals_are_confirmed_at_once(transport: FakeTransport) -> None:
    net = transport.net
    buy_flour(transport, "bert", 1)
    publish_all_accounts(transport)
    net.clock.tick(61)
    buy_flour(transport, "bert", 1)
    now_ms = net["bert"].context.env.now_ms()
    net["bert"].context.write(lambda tx: tx.meta.set_int(treasury_reporting.LAST_PUBLISHED_KEY, now_ms))
    for name, is_disputed in (("bert", False), ("anna", True), ("bert", False)):
        net.run_operation(name, write_accounts)
        assert bool(net.run_operation("cara", rpc(GetTreasuryReport))["discrepancies"]) == is_disputed


def test_only_treasurer_records_entries_and_all_nodes_see_them(transport: FakeTransport) -> None:
    net = transport.net
    fields = {"kind": "contribution", "amount": "250", "name": "Mill | Street", "description": 'a "gift"'}
    with pytest.raises(NodeError, match="Only the treasurer"):
        net.run_operation("cara", rpc(RecordJournalEntry), **fields)
    appoint_treasurer(net, "cara")
    net.run_operation("cara", rpc(RecordJournalEntry), **fields)
    net.run_operation("cara", rpc(RecordJournalEntry), kind="expense", amount="0.01", name="x", allow_excess=True)
    with pytest.raises(InvalidInputError, match="Invalid journal entry"):
        net.run_operation("cara", rpc(RecordJournalEntry), **{**fields, "kind": "loan"})
    (euros,) = net.run_operation("bert", rpc(GetTreasuryReport))["currencies"]
    assert euros["balance"]["text"] == "249.99 EUR"
    assert [(item["payee"], item["recorded_by"]) for item in euros["excess_entries"]] == [("x", "cara")]


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"kind": "fee"}, "Select a member"),
        ({"amount": "-5"}, "cannot be negative"),
        ({"amount": "0"}, "Invalid journal entry"),
        ({"amount": "1.5", "currency": "JPY"}, "1.5"),
        ({"amount": "1", "currency": "euros"}, "Invalid journal entry"),
        ({"date": "2999-01-01"}, "cannot be in the future"),
        ({"date": "31.12.2026"}, "in the form 2026-12-31"),
        ({"url": "javascript:alert(1)"}, "must start with https"),
        ({"kind": "expense", "proposal": "ab"}, "No approved spending matches"),
        ({"period": "2026-13"}, "is not a valid period"),
    ],
)
def test_invalid_journal_entry_is_rejected(transport: FakeTransport, fields: dict[str, str], message: str) -> None:
    appoint_treasurer(transport.net, "cara")
    with pytest.raises(InvalidInputError, match=message):
        transport.net.run_operation(
            "cara", rpc(RecordJournalEntry), **{"kind": "contribution", "amount": "1", **fields}
        )


@pytest.mark.parametrize(
    ("kind", "period", "other"),
    [
        ("fee", "2026-11", {"period": "2026-10"}),
        ("fee", "", {"amount": "12"}),
        ("payment", "2026-11", {"description": "Second installment"}),
        ("contribution", "", {"member": "bert"}),
    ],
)
def test_same_payment_is_recorded_once(transport: FakeTransport, kind: str, period: str, other: dict[str, str]) -> None:
    appoint_treasurer(transport.net, "cara")

    def record(**changes: str) -> str:
        fields = {"kind": kind, "amount": "24", "member": "anna", "period": period} | changes
        fields["member"] = transport.net[fields["member"]].member_id.hex()
        return str(transport.net.run_operation("cara", rpc(RecordJournalEntry), **fields)["id"])

    first = record(description="Bank transfer")
    if period:
        transport.net.clock.tick(24 * 60)
    for description in ("", "bank transfer."):
        with pytest.raises(InvalidInputError, match=f"already recorded as {first}"):
            record(description=description)
    record(**other)
    transport.net.run_operation("cara", rpc(ReverseJournalEntry), entry=first, reason="Wrong day")
    record(description="Bank transfer")


def test_former_treasurer_cannot_record_entries(transport: FakeTransport) -> None:
    net = transport.net
    until_ms = net.clock.now_us // 1_000 + 60_000
    appoint_treasurer(net, "cara", until_ms)
    net.run_operation("cara", rpc(RecordJournalEntry), kind="contribution", amount="5")
    net.clock.tick(2)
    with pytest.raises(NodeError, match="Only the treasurer"):
        net.run_operation("cara", rpc(RecordJournalEntry), kind="contribution", amount="5")
    late = {"kind": "expense", "at_ms": until_ms + 1, "amount_minor": 400, "currency": "EUR"}
    net.run_operation(
        "cara", lambda tx, context: own_records.publish_records(tx, context, [("journal", b"late", late)])
    )
    assert net.run_operation("bert", rpc(GetTreasuryReport))["currencies"][0]["balance"]["text"] == "5.00 EUR"


def test_fee_payment_counts_toward_its_stated_month(transport: FakeTransport) -> None:
    publish_all_accounts(transport)
    appoint_treasurer(transport.net, "cara")
    anna = transport.net["anna"].member_id.hex()
    now_ms = transport.net.clock.now_us // 1_000
    month = str(to_month(now_ms))
    for period in (f"{month[:4]}-{month[4:]}", "2001"):
        transport.net.run_operation(
            "cara", rpc(RecordJournalEntry), kind="fee", amount="0.10", member=anna, period=period
        )
    assert (
        get_member_totals(transport.net.run_operation("bert", rpc(GetTreasuryReport)), "anna")["fee_paid"] == "0.10 EUR"
    )
    assert (
        get_member_totals(transport.net.run_operation("bert", rpc(GetTreasuryReport), period="2001"), "anna")[
            "fee_outstanding"
        ]
        == "-0.10 EUR"
    )


def test_patronage_refunds_match_on_all_nodes(transport: FakeTransport) -> None:
    net = transport.net
    set_policy(net, "fee_bp", 1_000)
    buy_flour(transport, "cara", 10)
    buy_flour(transport, "bert", 30)
    publish_all_accounts(transport)
    appoint_treasurer(net, "cara")
    set_policy(net, "refund_basis", "trade")
    anna, bert = (net[name].member_id.hex() for name in ("anna", "bert"))
    net.run_operation("cara", rpc(RecordJournalEntry), kind="fee", amount="40", member=anna)
    net.run_operation("cara", rpc(RecordJournalEntry), kind="contribution", amount="5")
    net.run_operation("cara", rpc(RecordJournalEntry), kind="expense", amount="15", name="Hall", allow_excess=True)
    advance = {"amount": "3", "member": bert, "period": "2027", "allow_excess": True}
    net.run_operation("cara", rpc(RecordJournalEntry), kind="patronage_refund", **advance)
    reports = [net.run_operation(name, rpc(GetTreasuryReport))["currencies"][0] for name in ("anna", "bert", "cara")]
    assert reports[0] == reports[1] == reports[2]
    due = {item["member_name"]: item["patronage_refund"]["minor"] for item in reports[0]["members"]}
    assert due == {"anna": 1_200, "bert": 900 - 300, "cara": 300}, "80 % of the surplus of 30.00"


def test_report_includes_node_costs(transport: FakeTransport) -> None:
    net = transport.net
    net.run_operation("anna", rpc(SetNodeCost), amount="6.50")
    net.run_operation("bert", rpc(SetNodeCost), amount="3.50", description="a small server")
    (euros,) = net.run_operation("cara", rpc(GetTreasuryReport))["currencies"]
    assert (euros["node_costs"]["reporting_members"], euros["node_costs"]["total"]["text"]) == (2, "10.00 EUR")
    net.run_operation("bert", rpc(SetNodeCost), amount="0")
    assert net.run_operation("cara", rpc(GetTreasuryReport))["currencies"][0]["node_costs"]["reporting_members"] == 1


@pytest.mark.parametrize("period", ["26", "2026-13", "2026-00", "soon"])
def test_invalid_period_is_rejected(transport: FakeTransport, period: str) -> None:
    with pytest.raises(InvalidInputError, match="is not a valid period"):
        transport.net.run_operation("anna", rpc(GetTreasuryReport), period=period)


@pytest.fixture
def net_with_journal(transport: FakeTransport) -> InMemoryCoop:
    """Return a co-op whose journal entries contain field separators and quotes."""
    appoint_treasurer(transport.net, "cara")
    for kind, amount in (("contribution", "250"), ("rebate", "0.01"), ("expense", "0.12")):
        fields = {"kind": kind, "amount": amount, "name": 'A | "B"; \\ C', "description": "x ; y", "allow_excess": True}
        transport.net.run_operation("cara", rpc(RecordJournalEntry), **fields)
    return transport.net


def test_hledger_computes_the_same_balance(net_with_journal: InMemoryCoop, tmp_path: Path) -> None:
    tool = shutil.which("hledger")
    if tool is None:
        pytest.skip("hledger is not installed")
    file = tmp_path / "treasury.journal"
    file.write_text(net_with_journal.run_operation("bert", rpc(ExportJournal))["text"], "utf-8")
    result = subprocess.run(
        [tool, "-f", str(file), "balance", "--no-total", "Assets"], capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stderr
    assert result.stdout.split() == ["249.89", "EUR", "Assets:Treasury"]


def test_csv_export_escapes_formulas(transport: FakeTransport) -> None:
    net = transport.net
    appoint_treasurer(net, "cara")
    net.run_operation("cara", rpc(RecordJournalEntry), kind="rebate", amount="0.05", name="=1+1")
    text = net.run_operation("bert", rpc(ExportJournal), format="csv")["text"]
    assert "'=1+1,0.05,EUR" in text


def test_only_the_expense_exceeding_the_approval_is_flagged(
    transport: FakeTransport, monkeypatch: pytest.MonkeyPatch
) -> None:
    appoint_treasurer(transport.net, "cara")
    approval = reports.ApprovedSpending(bytes(32), "Leaflets", 10_000, "EUR")
    monkeypatch.setattr(reports, "list_approved_spending", lambda *_: (approval,))
    for is_excess in (False, True):
        transport.net.run_operation(
            "cara",
            rpc(RecordJournalEntry),
            kind="expense",
            amount="80",
            name="Print shop",
            proposal="00",
            allow_excess=is_excess,
        )
    (euros,) = transport.net.run_operation("bert", rpc(GetTreasuryReport))["currencies"]
    assert (len(euros["entries"]), len(euros["excess_entries"])) == (2, 1)


@pytest.mark.parametrize(("approved", "paid"), [("bert", "cara"), ("bert", ""), ("", "cara")])
def test_approval_covers_only_its_payee(
    transport: FakeTransport, monkeypatch: pytest.MonkeyPatch, approved: str, paid: str
) -> None:
    net = transport.net
    appoint_treasurer(net, "cara")
    payee_id = net[approved].member_id if approved else None
    approval = reports.ApprovedSpending(bytes(32), "Website", 90_000, "EUR", payee_id)
    monkeypatch.setattr(reports, "list_approved_spending", lambda *_: (approval,))
    expense = {"kind": "expense", "amount": "10", "proposal": "00"}
    net.run_operation("cara", rpc(RecordJournalEntry), member=payee_id.hex() if payee_id else "", **expense)
    expense["member"] = net[paid].member_id.hex() if paid else ""
    with pytest.raises(InvalidInputError, match=r"Only 0\.00 EUR is approved"):
        net.run_operation("cara", rpc(RecordJournalEntry), **expense)
    entry_id = net.run_operation("cara", rpc(RecordJournalEntry), allow_excess=True, **expense)["id"]
    (euros,) = net.run_operation("anna", rpc(GetTreasuryReport))["currencies"]
    assert [entry["id"] for entry in euros["excess_entries"]] == [entry_id]


@pytest.mark.parametrize(("days", "vote_delay_ms", "date"), [(380, 0, "2028-01-02"), (0, 60_000, "")])
def test_backdated_or_early_patronage_refund_does_not_undo_a_vote(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, days: int, vote_delay_ms: int, date: str
) -> None:
    net.create_coop("anna", "bert", "cara")
    appoint_treasurer(net, "cara")
    net.run_operation("cara", rpc(RecordJournalEntry), kind="contribution", amount="30", name="Bank")
    net.clock.tick(days * 24 * 60)
    voted_ms = net["cara"].context.env.now_ms() + vote_delay_ms
    changes: dict[str, list[tuple[object, int]]] = {
        "refund_basis": [("equal", 0)],
        "reserve_bp": [(0, 0), (5_000, voted_ms)],
    }
    history = {
        name: [SimpleNamespace(value=value, since_ms=since_ms) for value, since_ms in values]
        for name, values in changes.items()
    }
    monkeypatch.setattr(parameter_history, "get_parameter_history", lambda _tx, _coop, name, _now_ms: history[name])
    set_policy(net, "refund_basis", "equal")
    set_policy(net, "reserve_bp", 5_000)
    refund = {"kind": "patronage_refund", "amount": "10", "member": net["cara"].member_id.hex(), "period": "2027"}
    net.run_operation("cara", rpc(RecordJournalEntry), date=date, allow_excess=True, **refund)
    (euros,) = net.run_operation("cara", rpc(GetTreasuryReport), period="2027")["currencies"]
    due = {row["member_name"]: row["patronage_refund"]["minor"] for row in euros["members"]}
    assert due == {"anna": 500, "bert": 500, "cara": 500 - 1_000}, "a third of half of 30.00"
    assert len(euros["excess_entries"]) == 1
