"""Rounds with an outside supplier, and shares as ordinary orders. The amounts are worked out by hand."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import asdict

from coopnode.common.errors import NodeError
from coopnode.modules.group_buys import queries
from coopnode.modules.group_buys import rpc_schemas as schemas
from coopnode.modules.ownership.rpc_schemas import DivideRebate, ListRebates
from coopnode.node.cli.context import CliContext
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.governance.state import PolicyEntry
from coopnode.protocol.treasury.sales_reports import MAX_MONTH
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.rpc_schemas import CloseOrder, GetOrder, ListOrders, SubmitOrderAction
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from coopnode.shop.treasury.rpc_schemas import GetTreasuryReport, RecordJournalEntry
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from tests.modules.group_buys.group_buy_environment import OIL, GroupBuyEnvironment, create_environment
from tests.modules.group_buys.organizer_backup import back_up_organizer, restore_organizer
from tests.shop.treasury.treasury_coop import appoint_treasurer, get_member_totals, publish_all_accounts, set_policy
from tests.support.offline_cli import open_offline_cli
from tests.support.rpc import rpc
from tests.support.voting import advance_time

pytestmark = pytest.mark.batch

NET = {"currency": "EUR", "tax_bp": 1_000, "tax_included": False}
GOUDA = {"title": "Gouda", "price_minor": 2_000, "unit": "KGM", "quantity_step": 4, "weight_tolerance_bp": 1_000, **NET}
JUICE = {
    "title": "Juice",
    "price_minor": 200,
    "price_tiers": [[24, 150]],
    "quantity_step": 6,
    "deposit_minor": 10,
    **NET,
}
BNN = Path(__file__).parents[3] / "examples/formats/price-list.bnn"


@pytest.fixture
def env(tmp_path: Path) -> Iterator[GroupBuyEnvironment]:
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()


def import_list(env: GroupBuyEnvironment, **listings: Any) -> Any:
    encoded = {sku: encode(listing) for sku, listing in listings.items()}
    return env.execute("bert", rpc(schemas.ImportSupplierList), supplier="Far Foods", listings=encoded)


def act(env: GroupBuyEnvironment, request_type: Any, name: str = "bert", **fields: Any) -> Any:
    return env.execute(name, rpc(request_type), group_buy="far", **fields)


def open_round(env: GroupBuyEnvironment) -> None:
    import_list(env, gouda=GOUDA, juice=JUICE)
    env.execute("bert", rpc(schemas.CreateGroupBuy), member="far foods", products=[])
    act(env, schemas.JoinGroupBuy, "cora", pieces={"gouda": "0.5", "juice": 4})
    act(env, schemas.JoinGroupBuy, "dora", pieces={"gouda": "3.5", "juice": 8})


def get_shares(env: GroupBuyEnvironment, key: str = "far") -> list[Any]:
    shares = (env.view_group_buy(name, key)["own_share"] for name in ("cora", "dora"))
    return [(row["status"], *map(str, row["allotted"].values()), row["total"]["minor"]) for row in shares]


def test_members_see_the_next_case_and_tier(env: GroupBuyEnvironment) -> None:
    open_round(env)
    act(env, schemas.JoinGroupBuy, "anna", pieces={"juice": 1})
    (juice,) = act(env, schemas.GetGroupBuy, "cora", search="JUI")["products"]
    assert juice["hints"] == ["5 more for the next full case", "11 more for a price of €1.76"]
    with pytest.raises(NodeError, match="'Juice' has changed"):
        act(env, schemas.JoinGroupBuy, "anna", pieces={"juice": 2}, shown_prices={"juice": "230"})
    for pieces, message in (
        ({"juice": "1.5"}, "multiples of 1"),
        ({"gouda": "NaN"}, "number"),
        ({"x": 1}, "no product"),
    ):
        with pytest.raises(NodeError, match=message):
            act(env, schemas.JoinGroupBuy, "anna", pieces=pieces)


def test_organizer_changes_the_order_until_it_is_sent(env: GroupBuyEnvironment) -> None:
    open_round(env)
    env.advance_time(15 * 24 * 60)
    env.advance_time(8 * 24 * 60)
    env.execute(
        "bert",
        rpc(SubmitOrderAction),
        order=env.get_share_order("dora", "")["id"],
        action="reject",
        data={"reason": "Typo"},
    )
    view = act(env, schemas.JoinGroupBuy, pieces={"juice": 2})
    assert [row["ordered_pieces"] for row in view["products"]] == [0, 6]
    with pytest.raises(NodeError, match="Email is not set up"):
        act(env, schemas.SendPurchaseOrder)
    back_up_organizer(env)
    act(env, schemas.SendPurchaseOrder, by_hand=True)
    restore_organizer(env)
    with pytest.raises(NodeError, match="already been sent"):
        act(env, schemas.SendPurchaseOrder, by_hand=True)
    with pytest.raises(NodeError, match="has closed"):
        act(env, schemas.JoinGroupBuy, pieces={"juice": 8})
    with pytest.raises(NodeError, match="Cancel it with them"):
        act(env, schemas.CancelGroupBuy)
    assert act(env, schemas.CancelGroupBuy, supplier_agreed=True)["status"] == "canceled"


def publish_copy(env: GroupBuyEnvironment, name: str, **terms: Any) -> None:
    """Publish bert's round as a modified node could, with other terms for the gouda."""
    key = act(env, schemas.GetGroupBuy)["key"]
    real = env.execute("bert", lambda tx, context: queries.get_own_group_buy(tx, context, key))
    forged = replace(real, products=(replace(real.products[0], **terms), real.products[1]))
    env.execute(name, lambda tx, context: queries.publish_group_buy(tx, context, key, forged))


@pytest.mark.parametrize(
    "terms", [{"max_piece_price_minor": 99_000}, {"listing": GOUDA | {"weight_tolerance_bp": 9_000}}]
)
def test_changing_a_share_does_not_sign_raised_terms(env: GroupBuyEnvironment, terms: Any) -> None:
    open_round(env)
    publish_copy(env, "bert", **terms)
    with pytest.raises(NodeError, match="'Gouda' have changed"):
        act(env, schemas.JoinGroupBuy, "dora", pieces={"juice": 14})


def test_copied_key_does_not_block_a_round(env: GroupBuyEnvironment) -> None:
    open_round(env)
    publish_copy(env, "anna")
    assert act(env, schemas.JoinGroupBuy, "dora", pieces={"juice": 14})["organizer"]["member_name"] == "bert"
    assert act(env, schemas.CloseGroupBuy)["is_unsent"]


def test_round_stays_open_while_orders_are_recovered(env: GroupBuyEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    open_round(env)
    monkeypatch.setattr(MessageBox, "can_auto_reply", False)
    with pytest.raises(NodeError, match="still recovering"):
        act(env, schemas.CloseGroupBuy)


def test_late_and_mistyped_delivery_can_be_corrected(env: GroupBuyEnvironment) -> None:
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    env.advance_time(95 * 24 * 60)
    act(env, schemas.ReceiveDelivery, pieces={"juice": 0}, prices={"gouda": "2"})
    env.advance_time(70)
    act(env, schemas.ReceiveDelivery, prices={"gouda": "200"})
    act(env, schemas.ReceiveDelivery, prices={"gouda": "2"})
    assert env.get_share_order("dora", "")["pending_amendment"] is None
    assert "you pay €87.20" in act(env, schemas.ReceiveDelivery, prices={"gouda": "20"}, freight="8")["notes"][0]
    order = env.get_share_order("dora", "")
    consent = {"action": "accept_amendment", "data": {"amendment": order["pending_amendment"]["id"]}}
    env.execute("dora", rpc(SubmitOrderAction), order=order["id"], side="buyer", **consent)
    env.execute("bert", rpc(SubmitOrderAction), order=order["id"], action="shipment")
    with pytest.raises(NodeError, match="handed out"):
        act(env, schemas.ReceiveDelivery, pieces={"gouda": "0.4"})
    act(env, schemas.ReceiveDelivery)
    assert get_shares(env) == [("accepted", "0.5", 110), ("shipped", "3.5", 7_700 + 700)]


@pytest.mark.parametrize("rules_version", [1, 2])
def test_organizer_can_pass_on_the_fee(
    env: GroupBuyEnvironment, monkeypatch: pytest.MonkeyPatch, rules_version: int
) -> None:
    state = env.execute("bert", lambda _tx, context: context.require_state())
    monkeypatch.setattr(type(state), "rules_version", property(lambda _: rules_version))
    state.policy_entries["fee_bp"] = PolicyEntry(500, 0, 0)
    state.__dict__.pop("policy", None)
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    assert "5 percent of the goods (now €5.72)" in act(env, schemas.SendPurchaseOrder, by_hand=True)["notes"][0]
    act(env, schemas.ReceiveDelivery, freight="5.72")
    assert "costs €121.44. After the accepted shares, you pay €0.00" in act(env, schemas.GetGroupBuy)["notes"][0]
    for row in env.execute("bert", rpc(ListOrders))["orders"]:
        env.execute("bert", rpc(SubmitOrderAction), order=row["id"], action="confirm_payment", data={})
    charged = env.execute("bert", lambda tx, _: tx.table(TreasurySaleTable).list_by_period(0, MAX_MONTH, "EUR"))
    assert len(charged) == 2
    for thread_id, sale in charged:
        fee = env.execute("bert", rpc(GetOrder), order=thread_id.hex())["coop_fee"]
        assert (sale.share_fee_minor, sale.fee_minor) == (
            (fee["minor"], 0) if rules_version == 1 else (0, fee["minor"])
        )
        assert not fee["payer_name"]


def test_organizers_own_purchases_do_not_offset_the_fee(env: GroupBuyEnvironment) -> None:
    set_policy(env.net, "fee_bp", 500)
    import_list(env, oats={"title": "Oats", "price_minor": 1_001, **NET})
    env.execute("bert", rpc(schemas.CreateGroupBuy), member="far foods", products=[])
    act(env, schemas.JoinGroupBuy, "cora", pieces={"oats": 2})
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery)
    own_round = env.create_group_buy()
    env.join(own_round, bert=24)
    env.close_group_buy(own_round)
    for name in ("anna", "bert"):
        (row,) = env.execute(name, rpc(ListOrders))["orders"]
        env.execute(name, rpc(SubmitOrderAction), order=row["id"], action="confirm_payment", data={})
    publish_all_accounts(env.post)
    report = env.execute("dora", rpc(GetTreasuryReport))
    assert [get_member_totals(report, name)["fee"] for name in ("anna", "bert")] == ["5.70 EUR", "1.00 EUR"]
    assert not report["discrepancies"]


def test_price_list_can_be_removed_once_the_order_is_sent(env: GroupBuyEnvironment) -> None:
    open_round(env)
    stream = StreamId(bytes.fromhex(act(env, schemas.CloseGroupBuy)["organizer"]["member"]), 1)
    for name, message in (("far foods", "uses this price list"), ("Near", "no price list")):
        with pytest.raises(NodeError, match=message):
            env.execute("bert", rpc(schemas.RemoveSupplierList), supplier=name)
    act(env, schemas.SendPurchaseOrder, by_hand=True)
    assert env.execute("bert", rpc(schemas.RemoveSupplierList), supplier="far foods")["names"] == []
    assert not env.execute("cora", lambda tx, _: list(tx.catalogs.iter_records(stream, "supplier-listing")))
    act(env, schemas.ReceiveDelivery)
    assert get_shares(env)[0] == ("accepted", "0.5", "4", 1_100 + 924)


def test_short_and_heavier_delivery_after_a_restore(env: GroupBuyEnvironment) -> None:
    back_up_organizer(env)
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    restore_organizer(env)
    for name, pieces, message in (
        ("cora", {}, "of your own"),
        ("bert", {"gouda": 4_200}, "Check the unit"),
        ("bert", {"juice": "5.5"}, "whole units"),
        ("bert", {"tea": 1}, "not in this order"),
        ("bert", {"gouda": 0, "juice": 0}, "cancel"),
    ):
        with pytest.raises(NodeError, match=message):
            act(env, schemas.ReceiveDelivery, name, pieces=pieces)
    act(env, schemas.ReceiveDelivery, pieces={"gouda": "4.2", "juice": 6})
    assert get_shares(env) == [("accepted", "0.525", "2", 1_155 + 462), ("accepted", "3.675", "4", 8_085 + 924)]
    assert [line["title"] for line in env.get_share_order("cora", "")["lines"]] == ["Gouda", "Juice", "Deposit: Juice"]
    act(env, schemas.ReceiveDelivery, pieces={"juice": 3}, prices={"gouda": "10"})
    assert get_shares(env) == [("accepted", "0.525", "1", 578 + 231), ("accepted", "3.675", "2", 4_042 + 462)]


def test_organizer_keeps_what_exceeds_the_tolerance(env: GroupBuyEnvironment) -> None:
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    view = act(env, schemas.ReceiveDelivery, pieces={"gouda": 5, "juice": 0})
    assert get_shares(env) == [("accepted", "0.55", 1_210), ("accepted", "3.85", 8_470)]
    assert str(view["products"][0]["own_allotted"]) == "0.6"


def test_higher_price_needs_consent(env: GroupBuyEnvironment) -> None:
    open_round(env)
    changed, missing = import_list(env, gouda=GOUDA | {"price_minor": 3_000})["notes"]
    assert "'Gouda' has changed" in changed
    assert "'Juice' is no longer listed" in missing
    assert "risen to €33.00" in env.view_group_buy("cora", "far")["products"][0]["hints"][0]
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery, pieces={"juice": 0}, freight="8")
    env.execute(
        "cora",
        rpc(SubmitOrderAction),
        order=env.get_share_order("cora", "")["id"],
        side="buyer",
        action="place_order",
        data={"shipping_method": 0},
    )
    assert get_shares(env) == [("accepted", "0.5", 1_750), ("quoted", "3.5", 12_250)]
    act(env, schemas.ReceiveDelivery, prices={"gouda": "20"}, freight="0")
    assert get_shares(env) == [("accepted", "0.5", 1_100), ("accepted", "3.5", 7_700)]


def test_rebate_follows_the_rounds_and_reaches_a_former_member(env: GroupBuyEnvironment) -> None:
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery, pieces={"juice": 0})
    order = env.get_share_order("dora", "")["id"]
    env.execute("bert", rpc(AmendOrder), order=order, changes={"quantities": [["gouda", "2.5"]]})
    env.net.run_operation("cora", rpc(LeaveCoop), reason="I retire")
    advance_time(env.net, 2)
    env.advance_time(100 * 24 * 60)
    assert env.execute("bert", rpc(schemas.ListGroupBuys))["group_buys"] == []
    appoint_treasurer(env.net, "anna")
    rebate = env.execute("anna", rpc(RecordJournalEntry), kind="rebate", amount="3000", name="FAR Foods")["id"]
    for year, total, message in (("2027", "81", "bert 80.00 EUR"), ("2026", "80", "to 0.00 EUR")):
        with pytest.raises(NodeError, match=message):
            env.execute("anna", rpc(DivideRebate), rebate=rebate, report="", year=year, total=total)
    with pytest.raises(NodeError, match="either"):
        env.execute("anna", rpc(DivideRebate), rebate=rebate, report="bert;80", year="2027", total="80")
    division = {"rebate": rebate, "report": "", "year": "2027", "total": "80"}
    parts = env.execute("anna", rpc(DivideRebate), **division, checked=True)["parts"]
    assert [row["amount"]["minor"] for row in parts] == [75_000, 37_500, 187_500]


def test_organizer_cannot_claim_the_members_purchases(env: GroupBuyEnvironment) -> None:
    def forge(tx: Any, context: Any) -> None:
        ((key, value),) = own_records.get_own_records(tx, context, "supplier-purchases").items()
        forged = unpack(value) | {"purchases": [[context.member_id, 10_400]]}
        own_records.publish_records(tx, context, [("supplier-purchases", key, forged)])

    open_round(env)
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery)
    env.execute("bert", forge)
    appoint_treasurer(env.net, "anna")
    rebate = env.execute("anna", rpc(RecordJournalEntry), kind="rebate", amount="3000", name="Far Foods")["id"]
    with pytest.raises(NodeError, match=r"(cora .* 18|dora .* 86).00 EUR, but the organizers report 0.00"):
        env.execute("anna", rpc(DivideRebate), rebate=rebate, report="", year="2027", total="104")


def claim_purchases(env: GroupBuyEnvironment, key: bytes = b"", at_ms: int = 0, **amounts: int) -> None:
    """Replace bert's report of his round, or add one under *key*, as a modified node could."""

    def publish(tx: Any, context: Any) -> None:
        ((real_key, value),) = own_records.get_own_records(tx, context, "supplier-purchases").items()
        forged = unpack(value) | {"supplier": "Far Foods"} | ({"at_ms": at_ms} if at_ms else {})
        forged["purchases"] = sorted([env.net[name].member_id, minor] for name, minor in amounts.items())
        own_records.publish_records(tx, context, [("supplier-purchases", key or real_key, forged)])

    env.execute("bert", publish)


def record_rebate(env: GroupBuyEnvironment, total: str) -> dict[str, Any]:
    appoint_treasurer(env.net, "anna")
    rebate = env.execute("anna", rpc(RecordJournalEntry), kind="rebate", amount="3000", name="Far Foods")["id"]
    return {"rebate": rebate, "report": "", "year": "2027", "total": total}


def test_organizer_cannot_skim_more_than_rounding(env: GroupBuyEnvironment) -> None:
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery)
    claim_purchases(env, bert=8, cora=1_800, dora=8_592)
    [row] = env.execute("dora", rpc(ListRebates))["own_purchases"]
    assert [row[name]["minor"] for name in ("billed", "net", "reported")] == [9_548, 8_600, 8_592]
    with pytest.raises(NodeError, match=r"dora reports purchases of 86.00 EUR, but the organizers report 85.92"):
        env.execute("anna", rpc(DivideRebate), **record_rebate(env, "104"))
    assert not env.execute("cora", rpc(ListRebates))["own_purchases"][0]["is_understated"]
    assert "too low" in open_offline_cli(env.net, "dora").invoke("ownership", "rebates").stdout


@pytest.mark.parametrize(("supplier", "year"), [("Far Food", 2027), ("Far Foods", 2028)])
def test_misnamed_or_misdated_round_stops_the_division(env: GroupBuyEnvironment, supplier: str, year: int) -> None:
    december_ms = 1_829_952_000_000  # 2027-12-28
    env.advance_time((december_ms - env.net["bert"].context.env.now_ms()) // 60_000)
    env.execute("bert", rpc(schemas.ImportSupplierList), supplier=supplier, listings={"juice": encode(JUICE)})
    env.execute("bert", rpc(schemas.CreateGroupBuy), member=supplier, products=[])
    act(env, schemas.JoinGroupBuy, "dora", pieces={"juice": 12})
    env.advance_time(7 * 24 * 60 if year == 2028 else 1)
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery)
    claim_purchases(env, b"invented/1", december_ms, bert=2_400)
    [row] = env.execute("dora", rpc(ListRebates))["own_purchases"]
    assert (row["supplier"], row["year"]) == (supplier, year)
    division = record_rebate(env, "24")
    with pytest.raises(NodeError, match=rf"without a rebate: {supplier} \({year}\) 27.72 EUR\."):
        env.execute("anna", rpc(DivideRebate), **division)
    assert env.execute("anna", rpc(DivideRebate), **division, checked=True)["parts"]


def test_goods_billed_as_freight_stop_the_division(env: GroupBuyEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    import_list(env, juice=JUICE)
    env.execute("bert", rpc(schemas.CreateGroupBuy), member="far foods", products=[])
    act(env, schemas.JoinGroupBuy, "dora", pieces={"juice": 12})
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery, prices={"juice": "0.50"}, freight="19.80")
    claim_purchases(env, bert=1_800, dora=600)
    division = record_rebate(env, "24")
    # Anna is treasurer only in memory, so her node answers the command.
    monkeypatch.setattr(CliContext, "execute", lambda _, r: env.execute("anna", rpc(DivideRebate), **asdict(r)))
    command = "ownership", "divide", division["rebate"], "--year", "2027", "--total", "24"
    message = " ".join(open_offline_cli(env.net, "cora").run_failing(*command).split())
    assert "21.72 EUR as tax, deposits and freight (the largest part of a member's bills: dora, 78%)" in message
    assert message.endswith("add --checked.")


def test_share_closed_after_the_handover_is_shown_to_the_treasurer(env: GroupBuyEnvironment) -> None:
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery)
    order = env.get_share_order("dora", "")["id"]
    env.execute("bert", rpc(SubmitOrderAction), order=order, action="shipment")
    env.execute("dora", rpc(SubmitOrderAction), order=order, action="receive")
    env.execute("bert", rpc(CloseOrder), order=order, not_collected=True)
    claim_purchases(env, bert=8_600, cora=1_800)
    with pytest.raises(NodeError, match=r"own part: bert 86.00 EUR\. .* canceled or returned: dora 86.00 EUR\."):
        env.execute("anna", rpc(DivideRebate), **record_rebate(env, "104"))
    [row] = env.execute("dora", rpc(ListRebates))["own_purchases"]
    assert (row["net"]["minor"], row["canceled"]["minor"]) == (0, 8_600)


def test_invented_round_is_shown_to_the_treasurer(env: GroupBuyEnvironment) -> None:
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery)
    claim_purchases(env, b"invented/1", bert=89_600)
    with pytest.raises(NodeError, match=r"By organizer: bert 1000.00 EUR\. .* own part: bert 896.00 EUR\."):
        env.execute("anna", rpc(DivideRebate), **record_rebate(env, "1000"))


def test_naming_a_member_as_supplier_stops_the_division(env: GroupBuyEnvironment) -> None:
    def claim(tx: Any, context: Any) -> None:
        record = {"at_ms": context.env.now_ms(), "currency": "EUR", "supplier": "Far Foods"}
        record["purchases"] = [[context.member_id, 8_000]]
        own_records.publish_records(tx, context, [("supplier-purchases", b"invented/1", record)])

    gouda = {"title": "Gouda", "price_minor": 2_000, "currency": "EUR"}
    env.execute("anna", rpc(AddListing), sku="gouda", listing=gouda, quantity_milli=100_000)
    env.execute("bert", rpc(schemas.CreateGroupBuy), member="anna", products=[{"sku": "gouda"}], title="Far")
    act(env, schemas.JoinGroupBuy, "dora", pieces={"gouda": 4})
    act(env, schemas.CloseGroupBuy)
    env.execute("bert", claim)
    with pytest.raises(NodeError, match=r"without a rebate: suppliers who are members \(2027\) 85.00 EUR\."):
        env.execute("anna", rpc(DivideRebate), **record_rebate(env, "80"))
    assert env.execute("dora", rpc(ListRebates))["own_purchases"] == []


@pytest.mark.parametrize(("weight", "price"), [("4.137", "19.99"), ("3.001", "7.77"), ("4.399", "13.13")])
def test_honest_rounding_is_no_understatement(env: GroupBuyEnvironment, weight: str, price: str) -> None:
    open_round(env)
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.ReceiveDelivery, pieces={"juice": 11}, prices={"juice": "1.87"})
    act(env, schemas.ReceiveDelivery, pieces={"gouda": weight, "juice": 7}, prices={"gouda": price})
    for name in ("cora", "dora"):
        assert not env.execute(name, rpc(ListRebates))["own_purchases"][0]["is_understated"]


def test_members_supply_fractions_and_final_weights(env: GroupBuyEnvironment) -> None:
    gouda = {"title": "Gouda", "price_minor": 2_000, "currency": "EUR", "unit": "KGM", "weight_tolerance_bp": 1_000}
    env.execute("anna", rpc(AddListing), sku="gouda", listing=gouda, quantity_milli=100_000)
    env.execute("bert", rpc(schemas.CreateGroupBuy), member="anna", products=[{"sku": "gouda"}], title="Far")
    for name, pieces in (("cora", "0.5"), ("dora", "7.5")):
        act(env, schemas.JoinGroupBuy, name, pieces={"gouda": pieces})
    act(env, schemas.CloseGroupBuy)
    bulk = env.execute("anna", rpc(ListOrders))["orders"][0]["id"]
    share = env.get_share_order("cora", "")["id"]
    env.execute("anna", rpc(AmendOrder), order=bulk, changes={"quantities": [["gouda", "8.6"]]})
    assert get_shares(env) == [("accepted", "0.538", 1_076 + 31), ("accepted", "8.062", 16_124 + 469)]
    env.execute("bert", rpc(AmendOrder), order=share, changes={"quantities": [["gouda", "0.52"]]})
    env.execute("anna", rpc(SubmitOrderAction), order=bulk, action="shipment")
    assert get_shares(env)[0] == ("accepted", "0.52", 1_040 + 31), "a weight that was entered by hand stays"


def test_share_names_the_piece_and_leaves_the_organizers_stock_alone(env: GroupBuyEnvironment) -> None:
    env.execute("bert", rpc(AddListing), sku="oil", listing=OIL, quantity_milli=50_000)
    env.join(key := env.create_group_buy(title=""), cora=24)
    env.close_group_buy(key)
    assert env.get_share_order("cora", key)["lines"][0]["title"] == "1/12 of Olive oil, 12 bottles"
    stock = env.execute("bert", lambda tx, context: SellerTerms(tx, context, context.member_id).get_stock("oil"))
    assert stock["quantity_milli"] == 50_000


def test_round_in_the_terminal(env: GroupBuyEnvironment, tmp_path: Path) -> None:
    bert = open_offline_cli(env.net, "bert")
    file = tmp_path / "list.csv"
    assert "import the price list first" in bert.run_failing("group-buy", "add", "Far", "x")
    file.write_text("sku,title,price\ntea,Tea,2.00\n")
    assert "despite these warnings" in bert.run_failing("group-buy", "import", "Far", str(file))
    assert "no tax rate for 'tea'" in bert.run_failing("group-buy", "import", "Far", str(file), "--yes")
    bert.invoke("group-buy", "import", "Far", str(file), "--yes", "--tax", "7")
    bert.invoke("group-buy", "add", "Far", "tea=4", "--title", "Tea")
    (bnn := tmp_path / "pl.bnn").write_bytes(BNN.read_bytes().replace(b"Laib;4;kg;0,1;", b"Laib;2,5;kg;0,1;J"))
    for command in (("stock", "import", bnn), ("group-buy", "import", "Far", bnn), ("group-buy", "import", "Far", BNN)):
        assert bert.invoke(*map(str, command)).output.count("up to a tenth more") == 1
    assert "3 products" in bert.invoke("group-buy", "import", "Far", str(bnn), "--yes").stdout
    assert "Far" in bert.invoke("group-buy", "suppliers").stdout
    bert.invoke("group-buy", "add", "Far")
    assert "Tea" not in bert.invoke("group-buy", "show", "far").stdout
    assert "has changed" in bert.run_failing("group-buy", "join", "far", "1002=1", "--max-price", "1002=19")
    assert "2.7 kg 1002" in bert.invoke("group-buy", "join", "far", "1002=2,7", "--max-price", "1002=19.26").stdout
    bert.invoke("group-buy", "close", "far")
    bert.invoke("group-buy", "send", "far", "--by-hand")
    bert.invoke("group-buy", "receive", "far", "1002=2.4", "--price", "1002=17")
    for document, row in (("order", "1002,,Bergkäse,1,2.5,kg,45.00,EUR"), ("distribution", "bert,2.7,2.4,kg")):
        bert.invoke("group-buy", "export", "far", document, str(file))
        assert row in file.read_text()


@pytest.mark.parametrize(("tax_bp", "taxes"), [(500, {"GST": 600}), (1_200, {"GST": 600, "PST": 840})])
def test_share_names_the_organizers_taxes(env: GroupBuyEnvironment, tax_bp: int, taxes: dict[str, int]) -> None:
    env.execute("bert", rpc(SetInvoiceSettings), country="CA", postcode="V6B 1A1", tax_number="")
    env.execute("bert", rpc(SetTaxRate), destination="CA", percent="5", name="GST")
    env.execute("bert", rpc(SetTaxRate), destination="CA-BC", percent="7", name="PST", priority=2)
    import_list(env, oats=NET | {"title": "Oats", "price_minor": 2_000, "tax_bp": tax_bp})
    env.execute("bert", rpc(schemas.CreateGroupBuy), member="far foods", products=[])
    act(env, schemas.JoinGroupBuy, "cora", pieces={"oats": 6})
    act(env, schemas.CloseGroupBuy)
    act(env, schemas.SendPurchaseOrder, by_hand=True)
    act(env, schemas.ReceiveDelivery)
    share = env.get_share_order("cora", "")
    assert share["status"] == "accepted"
    assert {tax["name"]: tax["tax"]["minor"] for tax in share["taxes"]} == taxes
