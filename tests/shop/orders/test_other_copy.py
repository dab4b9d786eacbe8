"""Tests for a shop whose history has forked: an old disk image was started, or two copies have sold."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.inventory.rpc_schemas import AddListing, ListInventory, RemoveListing, SaveProduct, SetStock
from coopnode.node.runtime.backups import other_copy, restore, state, status
from coopnode.node.runtime.rpc_schemas import DismissOtherCopy, MergeOtherCopy, MergeResult, TakeOverPublishing
from coopnode.node.state import catalog_history, fork_report, keystore
from coopnode.node.state.publisher import HaltReason, PublisherPhase
from coopnode.node.storage import Transaction, open_database
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.p2p.items import ItemKind
from coopnode.shop.buyers.guests import limits
from coopnode.shop.buyers.guests.rpc_schemas import SetGuestLimits
from coopnode.shop.cart import checkout
from coopnode.shop.invoices import issuing
from coopnode.shop.invoices.operations import export_document
from coopnode.shop.invoices.rpc_schemas import ExportOrderDocument, SetInvoiceSettings
from coopnode.shop.orders import buyer_automation, catalog_versions
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.rpc_schemas import BuyItems, CreateOrder, SubmitOrderAction
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.webhooks import idempotency
from coopnode.shop.webhooks.tables.webhooks import WebhookEndpointRow, WebhookTable
from tests.support.backups import get_sheet, restore_file, write_file, write_old_file
from tests.support.members import sign_head
from tests.support.order_environment import CUSTOMER, FLOUR, SALT, OrderEnvironment, create_environment
from tests.support.randomness import seeded_random_bytes
from tests.support.rpc import rpc
from tests.support.voting import advance_time

pytestmark = [pytest.mark.batch, pytest.mark.on_file]


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Anna has 50 flour and 50 salt, and an image of her disk is in "image"."""
    environment = create_environment(tmp_path)
    environment.net.back_up("anna", "image")
    start(environment, "anna")
    meet_peers(environment)
    yield environment
    environment.net.close()


def start(market: OrderEnvironment, name: str) -> None:
    """Start a node that reaches nobody yet."""
    market.net.clock.tick(5)
    market.net.offline.add(name)
    market.net.start(name)
    market.net.clock.tick(5)


def meet_peers(market: OrderEnvironment, name: str = "anna") -> None:
    market.net.clock.tick()
    market.net.offline.discard(name)
    market.net.connect(name, "bert")
    for _ in range(2):
        market.post.publish_contacts()
        market.post.deliver_all()
        market.net.clock.tick(1)
        market.post.run_maintenance()
    market.post.deliver_all()


def boot_image(market: OrderEnvironment) -> None:
    """Put the image in place of anna's disk, which is kept in "lost"."""
    market.net.back_up("anna", "lost")
    market.net.restore("anna", "image")
    start(market, "anna")


def sell(market: OrderEnvironment, quantity: int, name: str = "anna") -> str:
    """Sell flour at the counter, and return the order's ID."""
    market.net.clock.tick()
    order = market.net.run_operation(
        name, rpc(CreateOrder), items=[{"sku": "flour", "quantity": quantity}], customer={"name": "Walk-in"}
    )
    return str(order["id"])


def act(market: OrderEnvironment, order: str, action: str, **fields: Any) -> None:
    market.net.clock.tick()
    market.send_event("anna", order, action, **fields)


def get_stock(market: OrderEnvironment, name: str = "anna") -> dict[str, int]:
    listings = market.net.run_operation(name, rpc(ListInventory))["listings"]
    return {listing["sku"]: int(listing["quantity"]) for listing in listings if listing["quantity"]}


def list_alerts(market: OrderEnvironment, name: str = "anna") -> set[str]:
    context = market.net[name].context
    return {alert.code for alert in context.database.read(get_alerts, context)}


def merge(market: OrderEnvironment, source: str | Path, name: str = "anna", secret: str | None = None) -> MergeResult:
    market.net.clock.tick()
    return other_copy.merge_offline(market.net[name].context, MergeOtherCopy(str(market.net.path / source), secret))


# An old image


def test_both_branches_edits_and_sales_survive(market: OrderEnvironment) -> None:
    net = market.net
    net.run_operation("anna", rpc(AddListing), sku="rye", listing=FLOUR | {"title": "Rye"}, quantity_milli=7_000)
    net.run_operation("anna", rpc(RemoveListing), sku="salt")
    net.publish_listings("anna", {"oats": "lost title"})
    sell(market, 3)
    boot_image(market)
    net.publish_listings("anna", {"oats": "new title", "spelt": "Spelt"})
    sell(market, 4)
    assert get_stock(market)["flour"] == 46
    net.stop("anna")
    start(market, "anna")
    meet_peers(market)
    titles = {"flour": "Flour 1 kg", "oats": "new title", "rye": "Rye", "spelt": "Spelt"}
    assert net["bert"].get_titles(net["anna"]) == net["anna"].get_titles() == titles
    assert (get_stock(market)["flour"], get_stock(market)["rye"]) == (43, 7)
    assert list_alerts(market) == {"outdated_copy"}
    assert net["anna"].phase is PublisherPhase.READY


def test_stock_is_named_if_the_history_cannot_tell_whether_it_includes_added_orders(market: OrderEnvironment) -> None:
    sell(market, 3)
    boot_image(market)
    sell(market, 4)
    anna = market.net["anna"]
    # As for a head that release 0.3 has signed.
    anna.context.database.write(catalog_history.accept_until, anna.stream.number, anna.version)
    merge(market, "lost")
    assert anna.context.database.read(fork_report.load_report).doubtful_records == ["flour"]


@pytest.mark.parametrize("sources", [("first", "second"), ("second", "first")], ids="-".join)
def test_stock_is_named_if_three_copies_have_sold(market: OrderEnvironment, sources: tuple[str, str]) -> None:
    for name, quantity in (("first", 3), ("second", 4)):
        market.net.offline.add("anna")
        sell(market, quantity)
        market.net.back_up("anna", name)
        market.net.restore("anna", "image")
        start(market, "anna")
    database = market.net["anna"].context.database
    for source, named in zip(sources, ([], ["flour"]), strict=True):
        assert len(merge(market, source).orders) == 1
        assert database.read(fork_report.load_report).doubtful_records == named
    assert "conflicting_orders" in list_alerts(market)


def list_stock_to_check(market: OrderEnvironment) -> list[str]:
    return market.net["anna"].context.database.read(fork_report.load_report).doubtful_records


@pytest.mark.parametrize("sources", [("original", "second"), ("second", "original")], ids="-".join)
def test_stock_is_named_after_a_third_restore_from_one_file(market: OrderEnvironment, sources: tuple[str, str]) -> None:
    file = write_file(market.net["anna"].context, market.net.path / "anna.backup")
    for name, quantity in (("original", 3), ("second", 4)):
        market.net.offline.add("anna")
        sell(market, quantity)
        restore_offline(market, file, name)
    for source, named in zip(sources, ([], ["flour"]), strict=True):
        assert len(merge(market, source).orders) == 1
        assert list_stock_to_check(market) == named


def test_stock_is_named_if_a_peer_has_a_third_copys_sales(market: OrderEnvironment) -> None:
    market.net.offline.add("anna")
    sell(market, 3)
    boot_image(market)
    meet_peers(market)
    sell(market, 4)
    market.net.restore("anna", "image")
    start(market, "anna")
    merge(market, "lost")
    assert (get_stock(market)["flour"], list_stock_to_check(market)) == (47, [])
    meet_peers(market)
    assert list_stock_to_check(market) == ["flour"]


def test_stock_is_named_if_a_restarted_copy_has_missed_sales_that_peers_know(market: OrderEnvironment) -> None:
    sell(market, 3)
    for _ in range(2):
        market.net.stop("anna")
        start(market, "anna")
        meet_peers(market)
    for quantity in (4, 5):
        start(market, "image")
        sell(market, quantity, "image")
        market.net.stop("image")
    merge(market, "image")
    assert list_stock_to_check(market) == ["flour"]


@pytest.mark.parametrize("sources", [("earlier", "lost"), ("lost", "earlier")], ids="-".join)
def test_no_stock_is_named_for_two_states_of_one_copy(market: OrderEnvironment, sources: tuple[str, str]) -> None:
    sell(market, 3)
    market.net.back_up("anna", "earlier")
    start(market, "anna")
    sell(market, 2)
    boot_image(market)
    sell(market, 4)
    for source in sources:
        merge(market, source)
    meet_peers(market)
    assert (get_stock(market)["flour"], list_stock_to_check(market)) == (41, [])


def test_order_canceled_by_its_buyer_there_and_by_its_seller_here_is_restocked_once(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 5))
    shutil.rmtree(market.net.path / "image")
    market.net.back_up("anna", "image")
    start(market, "anna")
    meet_peers(market)
    market.send_event("bert", order, "cancel")
    boot_image(market)
    act(market, order, "cancel")
    meet_peers(market)
    meet_peers(market)
    assert (market.view_order("anna", order)["status"], get_stock(market)["flour"]) == ("canceled", 50)


def test_count_since_the_fork_wins_over_lost_sales(market: OrderEnvironment) -> None:
    sell(market, 3)
    boot_image(market)
    market.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=20_000)
    sell(market, 1)
    meet_peers(market)
    assert get_stock(market)["flour"] == 19


def test_product_deleted_there_and_edited_here_is_sold_out(market: OrderEnvironment) -> None:
    market.net.run_operation("anna", rpc(RemoveListing), sku="salt")
    boot_image(market)
    market.net.publish_listings("anna", {"salt": "Sea salt"})
    meet_peers(market)
    assert get_stock(market)["salt"] == 0


def test_product_deleted_there_and_unpublished_here_is_sold_out(market: OrderEnvironment) -> None:
    market.net.run_operation("anna", rpc(RemoveListing), sku="salt")
    boot_image(market)
    variant = {"sku": "salt", "listing": SALT, "is_published": False}
    market.net.run_operation("anna", rpc(SaveProduct), variants=[variant])
    meet_peers(market)
    assert get_stock(market)["salt"] == 0


def test_oversold_stock_and_reused_numbers_are_reported_with_their_orders(market: OrderEnvironment) -> None:
    lost = market.buy(("flour", 30))
    act(market, lost, "accept")
    act(market, lost, "invoice")
    boot_image(market)
    new = sell(market, 25)
    act(market, new, "invoice")
    meet_peers(market)
    context = market.net["anna"].context
    report = context.database.read(fork_report.load_report)
    assert get_stock(market)["flour"] == 0
    assert report.oversold == {"flour": fork_report.OversoldProduct(5_000, [new])}
    assert report.duplicate_numbers == dict.fromkeys(["2027-00001", "INV-27-00001"], sorted([lost, new]))
    conflicts = context.database.read(lambda tx: list(map(str, status.describe_conflicts(tx))))
    assert f"5 more of 'flour' were sold than were in stock. Check the orders 2027-00001 ({new[:8]})." in conflicts
    assert list_alerts(market) == {"outdated_copy", "conflicting_orders"}
    market.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=5_000)
    assert market.view_order("anna", sell(market, 1))["number"].count("-") == 2, "a new series has begun"
    market.net.run_operation("anna", rpc(DismissOtherCopy))
    assert not list_alerts(market)


def test_order_from_another_site_reveals_the_rollback_before_it_gets_a_number(market: OrderEnvironment) -> None:
    lost = market.buy(("flour", 3))
    market.net.connect("anna", "bert")
    boot_image(market)
    sell(market, 1)  # so that the image's own catalog is the newer one
    market.net.offline.discard("anna")
    new = market.buy(("flour", 2))
    assert market.net["anna"].context.publisher.state.has_recovered
    meet_peers(market)
    market.net.clock.tick(60)
    meet_peers(market)
    assert market.view_order("bert", lost)["number"].count("-") == 1
    assert market.view_order("bert", new)["number"].count("-") == 2, "a new series has begun"


@pytest.mark.parametrize("named", ["current", "earlier", "malformed"])
def test_order_is_no_rollback_report_on_a_normal_day(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch, named: str
) -> None:
    if named == "earlier":
        sell(market, 1)
    elif named == "malformed":
        monkeypatch.setattr(catalog_versions, "build_event_fields", lambda *_: {"catalog_version": "latest"})
    assert market.view_order("bert", market.buy(("flour", 2)))["status"] == "accepted"
    assert not market.net["anna"].context.publisher.state.has_recovered


def test_forked_order_converges_and_is_sold_once(tmp_path: Path) -> None:
    market = create_environment(tmp_path, auto_accept=False)
    order = market.buy(("flour", 3))
    market.net.back_up("anna", "image")
    start(market, "anna")
    meet_peers(market)
    act(market, order, "comment", text="Lost.")
    boot_image(market)
    act(market, order, "comment", text="New.")
    meet_peers(market)
    histories = [market.view_order(name, order)["history"] for name in ("anna", "bert")]
    assert [event["message_id"] for event in histories[0]] == [event["message_id"] for event in histories[1]]
    assert [event["text"] for event in histories[1] if event["action"] == "comment"] == ["Lost.", "New."]
    assert (market.view_order("bert", order)["status"], get_stock(market)["flour"]) == ("accepted", 47)
    market.net.close()


def test_known_restore_sells_at_once_and_raises_no_alert(market: OrderEnvironment) -> None:
    lost = sell(market, 3)
    number = market.view_order("anna", lost)["number"]
    market.net.stop("anna")
    market.net.restore("anna", "image")
    market.net.get_data_dir("anna").high_water.unlink()
    market.net.offline.add("anna")
    market.net.start("anna")
    order = sell(market, 4)
    act(market, order, "invoice")
    assert market.view_order("anna", order)["number"] != number
    assert get_stock(market)["flour"] == 46
    meet_peers(market)
    assert (get_stock(market)["flour"], list_alerts(market)) == (43, set())


def test_head_signed_with_a_replaced_key_is_ignored(market: OrderEnvironment) -> None:
    anna = market.net["anna"]
    stolen_seed = anna.context.keys.signing_seed
    market.net.run_operation("anna", rpc(RotateKey))
    forged = sign_head(anna, StreamVersion(0, market.net.clock.now_us), seed=stolen_seed)
    anna.ingest(ItemKind.HEAD, forged.signed.to_bytes())
    assert (anna.phase, anna.context.publisher.state.branches, list_alerts(market)) == (PublisherPhase.READY, {}, set())


# Adding the other copy's orders


@pytest.mark.parametrize("has_met_peers", [False, True])
def test_orders_invoices_and_links_are_added_once(market: OrderEnvironment, has_met_peers: bool) -> None:
    anna_id = market.net["anna"].member_id
    customer = {**CUSTOMER, "email": "guest@example.org"}
    draft = checkout.SellerOrderDraft(anna_id, (("flour", 3),), PriceLimit(100_000, "EUR", "parcel"))
    market.net.run_operation("anna", checkout.check_out, "the guest's token", [draft], customer, {})
    (lost,) = (order["id"] for order in market.list_orders("anna", side="seller")["orders"])
    act(market, lost, "invoice")
    before = market.view_order("anna", lost)
    boot_image(market)
    new = sell(market, 4)
    if has_met_peers:
        meet_peers(market)
    result = merge(market, "lost")
    assert result.orders == [lost]
    assert list(map(str, result.conflicts)) == [
        "The number 2027-00001 was used twice, in the orders "
        + ", ".join(f"2027-00001 ({order[:8]})" for order in sorted([lost, new]))
        + "."
    ]
    assert merge(market, "lost").orders == []
    meet_peers(market)
    after = market.view_order("anna", lost)
    assert (after["history"], after["invoices"]) == (before["history"], before["invoices"])
    cart_id = checkout.hash_access_token("the guest's token")
    rows = market.net["anna"].context.database.read(lambda tx: tx.table(OrderTable).list_by_cart(cart_id))
    assert {row.thread_id.hex() for row in rows} == {lost}
    assert (get_stock(market)["flour"], list_alerts(market)) == (43, {"conflicting_orders"})
    act(market, lost, "cancel")
    assert get_stock(market)["flour"] == 46


@pytest.mark.parametrize("has_met_peers", [False, True])
@pytest.mark.parametrize("progress", ["queued", "quoted", "accepted"])
def test_guest_keeps_the_link_to_an_order_with_another_seller(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch, *, has_met_peers: bool, progress: str
) -> None:
    """The seller returns the order by itself, but only the other copy knows the link and the price limit."""
    net = market.net
    net.run_operation("bert", rpc(AddListing), sku="rye", listing=FLOUR, quantity_milli=9_000)
    net.run_operation("bert", rpc(SetShippingMethod), name="parcel", fee_minor=0, currency="EUR")
    draft = checkout.SellerOrderDraft(net["bert"].member_id, (("rye", 3),), PriceLimit(100_000, "EUR", "parcel"))
    net.run_operation("anna", checkout.check_out, "the guest's token", [draft], CUSTOMER | {"phone": "030 123456"}, {})
    if progress != "queued":
        with monkeypatch.context() as patch:
            if progress == "quoted":  # The copy is lost before it places the order.
                patch.setattr(buyer_automation, "advance_buyer_order", lambda *_: None)
            market.post.deliver_all()
    boot_image(market)
    if has_met_peers:
        meet_peers(market)
        market.net.clock.tick(60)
        meet_peers(market)
    assert len(merge(market, "lost").orders) == 1
    assert merge(market, "lost").orders == []
    meet_peers(market)
    (row,) = net["anna"].context.database.read(checkout.list_checkout_orders, net["anna"].context, "the guest's token")
    assert row.status == "accepted"


@pytest.mark.parametrize("is_erased_here", [False, True])
def test_link_that_either_copy_has_revoked_stays_revoked(market: OrderEnvironment, *, is_erased_here: bool) -> None:
    net = market.net
    token = "the guest's token"
    draft = checkout.SellerOrderDraft(net["anna"].member_id, (("flour", 3),), PriceLimit(100_000, "EUR", "parcel"))
    net.run_operation("anna", checkout.check_out, token, [draft], {**CUSTOMER, "email": "guest@example.org"}, {})
    shutil.rmtree(net.path / "image")
    net.back_up("anna", "image")
    start(market, "anna")
    net.run_operation("anna", checkout.erase_guest_data, token)
    if not is_erased_here:
        boot_image(market)
    merge(market, "image" if is_erased_here else "lost")
    with pytest.raises(NotFoundError):
        net["anna"].context.database.read(checkout.list_checkout_orders, net["anna"].context, token)


def test_payment_details_that_only_the_other_copy_has_are_missed_and_then_added(market: OrderEnvironment) -> None:
    def list_findings() -> list[str]:
        context = market.net["anna"].context
        return [finding.code for finding in context.database.read(status.build_shop_report, context).findings]

    market.post.execute("anna", rpc(AddPaymentMethod), method={"kind": "transfer", "iban": "DE89370400440532013000"})
    market.post.execute("anna", rpc(SetGuestLimits), pickup_days=20)
    assert "payment_details" not in list_findings()
    boot_image(market)
    meet_peers(market)
    assert "payment_details" in list_findings()
    merge(market, "lost")
    assert "payment_details" not in list_findings()
    assert market.view_order("bert", market.buy(("flour", 1)))["payment"]["account"]["iban"] == "DE89370400440532013000"
    assert market.net["anna"].context.database.read(limits.load_limits).pickup_days == 20


def test_returned_order_keeps_its_date(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 3))
    (before,) = market.list_orders("anna")["orders"]
    boot_image(market)
    market.net.clock.tick(3 * 24 * 60)
    meet_peers(market)
    (after,) = market.list_orders("anna")["orders"]
    assert (after["id"], after["created_at_ms"]) == (order, before["created_at_ms"])


def test_other_systems_learn_of_recovered_orders_and_cannot_repeat_a_merged_request(market: OrderEnvironment) -> None:
    def subscribe(tx: Transaction) -> None:
        tx.table(WebhookTable).save_endpoint(WebhookEndpointRow("erp", "https://erp.example", "order.*", 1, b""))

    def read(function: Any, *args: Any) -> Any:
        return market.net["anna"].context.database.read(function, *args)

    def list_events() -> set[str]:
        sql = "SELECT key FROM jobs WHERE kind = 'webhook'"
        return {row[0] for row in read(lambda tx: tx.connection.execute(sql).fetchall())}

    def poll(since_ms: int) -> set[str]:
        return {thread.hex() for thread in read(lambda tx: tx.table(OrderTable).list_sales_updated_since(since_ms))}

    receipt = idempotency.compute_fingerprint("token", "receipt-1", b"")
    market.net["anna"].context.database.write(subscribe)
    market.net["anna"].context.database.write(idempotency.claim_key, receipt, market.net["anna"].context.env.now_ms())
    copied = sell(market, 2)
    returned = market.buy(("flour", 3))
    events = list_events()
    boot_image(market)
    market.net["anna"].context.database.write(subscribe)
    since_ms = market.net["anna"].context.env.now_ms()
    meet_peers(market)
    assert poll(since_ms) == {returned}
    since_ms = market.net["anna"].context.env.now_ms() + 1
    merge(market, "lost")
    assert poll(since_ms) == {copied}
    assert list_events() == events != set()
    assert read(idempotency.find_previous, receipt, since_ms) is not None


def test_order_changed_on_both_copies_keeps_both_changes(market: OrderEnvironment) -> None:
    order = sell(market, 3)
    shutil.rmtree(market.net.path / "image")
    market.net.back_up("anna", "image")
    start(market, "anna")
    act(market, order, "invoice")
    boot_image(market)
    act(market, order, "comment", text="Ring the bell.")
    assert merge(market, "lost").orders == [order]
    assert merge(market, "lost").orders == []
    view = market.view_order("anna", order)
    assert [event["action"] for event in view["history"]][-2:] == ["comment", "invoice"]
    assert ([invoice["number"] for invoice in view["invoices"]], get_stock(market)["flour"]) == (["INV-27-00001"], 47)
    assert market.net["anna"].context.database.read(fork_report.load_report).changed_twice == [order]


def invoice_on_lost_copy(market: OrderEnvironment) -> str:
    """Boot an image that has an order, but not the invoice INV-27-00002 that was issued for it."""
    order = sell(market, 3)
    shutil.rmtree(market.net.path / "image")
    market.net.back_up("anna", "image")
    start(market, "anna")
    act(market, order, "invoice", number="INV-27-00002")
    boot_image(market)
    return order


def test_order_invoiced_by_both_copies_keeps_both_invoices_and_voids_one(market: OrderEnvironment) -> None:
    order = invoice_on_lost_copy(market)
    act(market, order, "invoice")
    assert (merge(market, "lost").orders, merge(market, "lost").orders) == ([order], [])
    view = market.view_order("anna", order)
    assert [invoice["number"] for invoice in view["invoices"]] == ["INV-27-00001", "INV-27-00002"]
    assert [note["number"] for note in view["credit_notes"]] == ["INV-27-00003"]
    export = ExportOrderDocument(order, "invoice", "INV-27-00002", format="pdf")
    context = market.net["anna"].context
    assert context.database.read(export_document, context, export).content.startswith(b"%PDF")
    report = context.database.read(fork_report.load_report)
    assert (report.voided_invoices, report.unrecorded_invoices) == ({"INV-27-00001": "INV-27-00002"}, {})
    conflicts = context.database.read(lambda tx: " ".join(map(str, status.describe_conflicts(tx))))
    assert "INV-27-00001 was voided with a credit note, and INV-27-00002 stands." in conflicts


def test_receipt_issued_again_after_restoring_a_file_of_release_0_3_is_voided(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    net = market.net
    with monkeypatch.context() as patch:  # That release gave a counter sale no receipt by itself.
        patch.setattr(issuing, "issue_automatic_invoice", lambda *_: None)
        items = [{"sku": "flour", "quantity": 2}]
        order = net.run_operation("anna", rpc(CreateOrder), items=items, is_paid=True, is_handed_over=True)["id"]
    file = write_old_file(net["anna"].context, net.path)
    env = net["anna"].context.env
    act(market, order, "invoice")
    net.back_up("anna", "lost")
    net.clock.tick()
    restore.restore_old_file(file, None, DataDirectory(net.path / "anna"), env)
    start(market, "anna")
    meet_peers(market)
    act(market, order, "invoice")
    assert merge(market, "lost").orders == [order]
    state = net["anna"].context.database.read(load_order, bytes.fromhex(order))
    assert (len(state.invoices), len(state.credit_notes)) == (2, 1)
    assert state.invoiced_minor == state.total.total_minor == 500


@pytest.mark.parametrize("meets_peers_first", [True, False])
def test_restoring_a_file_of_release_0_3_repeats_no_automatic_invoice(
    market: OrderEnvironment, *, meets_peers_first: bool
) -> None:
    net = market.net
    net.run_operation("anna", rpc(SetInvoiceSettings), automatic=True)
    order = market.buy(("flour", 2))
    file = write_old_file(net["anna"].context, net.path)
    env = net["anna"].context.env
    act(market, order, "shipment")
    (invoice,) = market.view_order("bert", order)["invoices"]
    net.back_up("anna", "lost")
    net.clock.tick()
    restore.restore_old_file(file, None, DataDirectory(net.path / "anna"), env)
    start(market, "anna")
    if meets_peers_first:
        meet_peers(market)
    merge(market, "lost")
    meet_peers(market)
    for name in ("anna", "bert"):
        assert [issued["number"] for issued in market.view_order(name, order)["invoices"]] == [invoice["number"]]


def test_invoice_that_no_longer_fits_its_order_is_reported_and_stays_on_file(market: OrderEnvironment) -> None:
    order = invoice_on_lost_copy(market)
    act(market, order, "cancel")
    context = market.net["anna"].context
    name = "000000000000000-10000001-0000abcd"
    branch = {name: 500}
    with closing(open_database(market.net.path / "lost" / "node.db")) as lost:
        lost.write(state.account_for_generations, branch, {})
    context.write(context.notice_newer_backup, name, 500)
    merge(market, "lost")
    assert context.database.read(fork_report.load_report).newer_backups == {}, "nothing is left to add"
    export = ExportOrderDocument("INV-27-00002", "invoice", "INV-27-00002", format="pdf")
    assert context.database.read(export_document, context, export).content.startswith(b"%PDF")
    conflicts = market.net["anna"].context.database.read(lambda tx: " ".join(map(str, status.describe_conflicts(tx))))
    assert f"One copy issued INV-27-00002, which no longer fits the order 2027-00001 ({order[:8]})" in conflicts


@pytest.mark.parametrize("is_old", [False, True])
def test_backup_file_is_a_source_and_another_members_directory_is_not(market: OrderEnvironment, is_old: bool) -> None:
    lost = sell(market, 3)
    context = market.net["anna"].context
    secret = "mill stone" if is_old else get_sheet("anna")
    file = write_old_file(context, market.net.path, secret) if is_old else write_file(context, market.net.path)
    boot_image(market)
    market.net.stop("bert")
    for source, error in (("bert", "not a copy of this shop"), ("nowhere", "neither a data directory")):
        with pytest.raises(InvalidInputError, match=error):
            merge(market, source)
    assert merge(market, file, secret=secret).orders == [lost]
    assert get_stock(market)["flour"] == 47


# Work that is redone after a restore

Step = tuple[str, dict[str, Any]]
PAY: Step = ("confirm_payment", {})
PAY_PART: Step = ("confirm_payment", {"amount_minor": 100})
PAY_BY_BANK: Step = ("confirm_payment", {"amount_minor": 100, "payment_id": "bank 1"})
INVOICE: Step = ("invoice", {})
COMMENT: Step = ("comment", {"text": "Thank you."})
PARTIAL_RETURN: list[Step] = [
    PAY,
    ("shipment", {"lines": [[0, 2]]}),
    ("receive_return", {"lines": [[0, 1]]}),
    ("cancel", {"lines": [[0, 1]]}),
    ("refund", {}),
]


def redo_after_restore(market: OrderEnvironment, site: str, lost: list[Step], redone: list[Step]) -> tuple[str, Any]:
    """Work on an order before and after a rollback, and join both. Return its ID and its view before the join."""
    order = market.buy(("flour", 5)) if site == "bert" else sell(market, 5)
    shutil.rmtree(market.net.path / "image")
    market.net.back_up("anna", "image")
    start(market, "anna")
    meet_peers(market)
    for action, fields in lost:
        act(market, order, action, **fields)
    market.net.back_up("anna", "lost")
    market.net.restore("anna", "image")
    market.net.get_data_dir("anna").high_water.unlink()
    start(market, "anna")
    for action, fields in redone:
        act(market, order, action, **fields)
    view = market.view_order("anna", order)
    meet_peers(market)
    merge(market, "lost")
    meet_peers(market)
    if site == "bert":
        assert market.view_order("bert", order)["history"] == market.view_order("anna", order)["history"]
    return order, view


@pytest.mark.parametrize("site", ["anna", "bert"])
@pytest.mark.parametrize(
    ("lost", "redone"),
    [
        ([PAY_PART], [COMMENT, PAY_PART]),
        ([PAY_PART], [PAY]),
        ([PAY_BY_BANK], [PAY_PART]),
        ([PAY_PART], [PAY_BY_BANK]),
        (PARTIAL_RETURN, PARTIAL_RETURN),
    ],
)
def test_redone_work_counts_once_and_is_reported(
    market: OrderEnvironment, site: str, lost: list[Step], redone: list[Step]
) -> None:
    order, expected = redo_after_restore(market, site, lost, redone)
    view = market.view_order("anna", order)
    assert (view["lines"], view["payment"]["status"]) == (expected["lines"], expected["payment"]["status"])
    assert view["balance_due"] == expected["balance_due"]
    assert get_stock(market)["flour"] == (47 if lost is PARTIAL_RETURN else 45)
    report = market.net["anna"].context.database.read(fork_report.load_report)
    assert report.changed_twice == report.counted_once == [order]


@pytest.mark.parametrize("site", ["anna", "bert"])
@pytest.mark.parametrize(
    ("lost", "redone"),
    [
        ([PAY, INVOICE], [PAY, INVOICE]),
        ([INVOICE], [COMMENT, INVOICE]),
        ([INVOICE, ("cancel", {}), ("credit_note", {})], [INVOICE, ("cancel", {}), ("credit_note", {})]),
    ],
)
def test_redone_documents_all_stay_on_file(
    market: OrderEnvironment, site: str, lost: list[Step], redone: list[Step]
) -> None:
    order, expected = redo_after_restore(market, site, lost, redone)
    context = market.net["anna"].context
    state = context.database.read(load_order, bytes.fromhex(order))
    assert state.invoiced_minor == state.total.total_minor
    assert market.view_order("anna", order)["balance_due"] == expected["balance_due"]
    for number in ("INV-27-00001", expected["invoices"][0]["number"]):
        export = ExportOrderDocument(number, "invoice", number, format="pdf")
        assert context.database.read(export_document, context, export).content.startswith(b"%PDF")
    assert "conflicting_orders" in list_alerts(market)


@pytest.mark.parametrize("site", ["anna", "bert"])
def test_redone_invoice_may_state_the_tax_again(market: OrderEnvironment, site: str) -> None:
    untaxed = {name: value for name, value in FLOUR.items() if name != "tax_bp"}
    market.net.run_operation("anna", rpc(RemoveListing), sku="flour")
    market.net.run_operation("anna", rpc(AddListing), sku="flour", listing=untaxed, quantity_milli=50_000)
    steps: list[Step] = [PAY, ("invoice", {"taxes": [{"line": 0, "tax_bp": 700}]})]
    order, _ = redo_after_restore(market, site, steps, steps)
    view = market.view_order("anna", order)
    assert (len(view["invoices"]), len(view["credit_notes"]), view["payment"]["status"]) == (2, 1, "paid")


def test_invoice_that_never_reached_the_buyer_is_added(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 5))
    shutil.rmtree(market.net.path / "image")
    market.net.back_up("anna", "image")
    start(market, "anna")
    act(market, order, "invoice")
    boot_image(market)
    meet_peers(market)
    act(market, order, "comment", text="Thank you.")
    merge(market, "lost")
    meet_peers(market)
    assert [invoice["number"] for invoice in market.view_order("bert", order)["invoices"]] == ["INV-27-00001"]


# Two live copies


def test_copies_that_are_never_online_together_find_each_other(market: OrderEnvironment) -> None:
    market.net.offline.add("anna")
    sell(market, 3)
    start(market, "image")
    other = sell(market, 4, "image")
    market.net.offline.remove("image")
    market.net.connect("image", "bert")
    market.net.offline.add("image")
    market.net.offline.remove("anna")
    market.net.clock.tick()
    market.net.connect("anna", "bert")
    assert (get_stock(market)["flour"], list_alerts(market)) == (43, {"outdated_copy"})
    market.net.offline = {"anna"}
    market.net.connect("image", "bert")
    assert (get_stock(market, "image")["flour"], list_alerts(market, "image")) == (43, {"outdated_copy"})
    market.net.stop("image")
    assert merge(market, "image").orders == [other]
    assert get_stock(market)["flour"] == 43


def test_edits_on_a_new_machine_survive_an_old_one_that_restarts(market: OrderEnvironment) -> None:
    """The old machine's later instances no longer name a head that the new one knows."""
    net = market.net
    (net.path / "image" / "high-water.json").unlink()  # like copied files, it knows that it is a copy
    start(market, "image")
    net.publish_listings("image", {"oats": "Oats"})
    sell(market, 4, "image")
    for _ in range(2):
        net.stop("anna")
        start(market, "anna")
        sell(market, 1)
    meet_peers(market)
    net.offline = {"anna"}
    net.connect("image", "bert")
    assert (net["image"].get_titles().get("oats"), get_stock(market, "image")["flour"]) == ("Oats", 44)


def test_edits_that_a_clone_passed_to_nobody_are_kept_or_named(market: OrderEnvironment) -> None:
    """The clone cannot tell whether the restarted original knew of them."""
    net = market.net
    start(market, "image")
    net.run_operation("image", rpc(AddListing), sku="oats", listing=FLOUR | {"title": "Oats"}, quantity_milli=9_000)
    sell(market, 4, "image")
    for _ in range(2):
        net.stop("anna")
        start(market, "anna")
        sell(market, 1)
    meet_peers(market)
    net.offline = {"anna"}
    net.connect("image", "bert")
    assert (net["image"].get_titles().get("oats"), get_stock(market, "image")["oats"]) == ("Oats", 0)
    assert [*map(str, net["image"].context.database.read(lambda tx: [*status.describe_conflicts(tx)]))] == [
        "Merging the other copy may have undone changes to flour, oats. Check their prices and stock."
    ]


def test_survivor_of_two_running_copies_gets_the_others_orders(market: OrderEnvironment) -> None:
    start(market, "image")
    market.net.offline = {"anna"}
    market.net.connect("image", "bert")
    market.net.offline.clear()
    other = sell(market, 4, "image")
    assert market.net["anna"].phase is PublisherPhase.HALTED
    market.net.stop("image")
    market.net.run_operation("anna", rpc(TakeOverPublishing))
    assert list_alerts(market) == {"outdated_copy"}
    sell(market, 3)
    assert merge(market, "image").orders == [other]
    assert (get_stock(market)["flour"], list_alerts(market)) == (43, set())


def halt(market: OrderEnvironment, name: str) -> None:
    context = market.net[name].context
    context.write(context.publisher.halt, HaltReason.DUPLICATE_NODE)


@pytest.mark.parametrize("seller", ["anna", "bert"])
def test_halted_copy_keeps_a_guests_order_for_the_survivor(market: OrderEnvironment, seller: str) -> None:
    market.net.run_operation("bert", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=50_000)
    market.net.run_operation("bert", rpc(SetShippingMethod), name="parcel", fee_minor=0, currency="EUR")
    halt(market, "anna")
    draft = checkout.SellerOrderDraft(market.net[seller].member_id, (("flour", 3),), PriceLimit(9_000, "EUR", "parcel"))
    customer = {**CUSTOMER, "email": "guest@example.org"}
    market.net.run_operation("anna", checkout.check_out, "the guest's token", [draft], customer, {})
    market.post.deliver_all()
    assert get_stock(market, seller)["flour"] == 50

    boot_image(market)
    merge(market, "lost")
    meet_peers(market)

    assert [order["status"] for order in market.list_orders(seller, side="seller")["orders"]] == ["accepted"]
    assert get_stock(market, seller)["flour"] == 47


@pytest.mark.parametrize("is_lost_copy_first", [True, False])
def test_order_that_both_copies_accepted_counts_once(market: OrderEnvironment, *, is_lost_copy_first: bool) -> None:
    order = market.buy(("flour", 3), price_limit=None)
    shutil.rmtree(market.net.path / "image")
    market.net.back_up("anna", "image")
    start(market, "anna")
    meet_peers(market)
    market.net.run_operation("bert", rpc(SubmitOrderAction), order=order, action="place_order")
    market.post.deliver_from("bert")
    placement = market.post.sent[-1][2]
    if is_lost_copy_first:
        market.post.deliver_all()
    boot_image(market)
    market.post.receive("anna", [placement])
    assert market.view_order("anna", order)["status"] == "accepted"
    if not is_lost_copy_first:
        meet_peers(market)

    for _ in range(2):
        assert merge(market, "lost").conflicts == []
    meet_peers(market)

    assert market.view_order("anna", order)["history"] == market.view_order("bert", order)["history"]
    assert (get_stock(market)["flour"], list_alerts(market)) == (47, set())


# A copy whose catalog is not merged


def start_thief(market: OrderEnvironment) -> None:
    """Let the image take anna's place. Her own disk is kept in "owner"."""
    market.net.back_up("anna", "owner")
    market.net.restore("anna", "image")
    start(market, "anna")
    meet_peers(market)


def buy_flour(market: OrderEnvironment, quantity: int) -> str:
    market.net.clock.tick(1)
    order = market.buy(("flour", quantity))
    assert market.view_order("bert", order)["status"] == "accepted"
    return order


def stop_thief(market: OrderEnvironment) -> None:
    """Start anna's own disk, which reaches nobody yet. The thief's is kept in "thief"."""
    market.net.back_up("anna", "thief")
    market.net.restore("anna", "owner")
    start(market, "anna")


def shut_out_thief(market: OrderEnvironment) -> None:
    recovery_seed = keystore.generate_keys(seeded_random_bytes("keys of anna"))[1]
    market.net.run_operation("anna", rpc(RotateKey), recovery_key=keystore.format_recovery_key(recovery_seed))
    meet_peers(market)
    meet_peers(market)


def restore_offline(market: OrderEnvironment, file: Path, kept: str) -> None:
    """Restore anna from a file while she reaches nobody. Her disk is kept in *kept*."""
    env = market.net["anna"].context.env
    market.net.back_up("anna", kept)
    shutil.rmtree(market.net.path / "anna")
    market.net.clock.tick()
    restore_file(file, get_sheet("anna"), DataDirectory(market.net.path / "anna"), env)
    start(market, "anna")


def test_work_under_the_key_of_a_second_restore_from_one_file_is_added(market: OrderEnvironment) -> None:
    """Both restores replace the same key, and the members have accepted the first."""
    net = market.net
    net.run_operation("bert", rpc(AddListing), sku="oil", listing=FLOUR | {"title": "Oil"}, quantity_milli=9_000)
    online = buy_flour(market, 1)
    file = write_file(net["anna"].context, net.path / "anna.backup")
    restore_offline(market, file, "original")
    meet_peers(market)
    advance_time(net, 60)  # A block records the key.
    restore_offline(market, file, "moved")
    sale = sell(market, 3)
    net.run_operation("anna", rpc(SubmitOrderAction), order=online, action="shipment")
    limit = {"max_total_minor": 10_000, "currency": "EUR", "shipping_method": "pick-up"}
    seller = net["bert"].member_id.hex()
    purchase = net.run_operation(
        "anna", rpc(BuyItems), member=seller, items=[["oil", 2]], customer=CUSTOMER, price_limit=limit
    )["id"]
    net.fetch_blocks("anna", "bert")
    assert net["anna"].context.publisher.halt_reason is HaltReason.KEY_MISMATCH
    net.back_up("anna", "second")
    net.restore("anna", "moved")
    start(market, "anna")
    meet_peers(market)
    assert merge(market, "second").orders == sorted([sale, online, purchase])
    meet_peers(market)
    assert get_stock(market)["flour"] == 46
    assert market.view_order("bert", online)["status"] == "shipped"
    assert market.view_order("bert", purchase)["history"] == market.view_order("anna", purchase)["history"]
    assert merge(market, "second").orders == []


def test_thiefs_sales_are_deducted_but_their_count_is_ignored(market: OrderEnvironment) -> None:
    start_thief(market)
    order = buy_flour(market, 3)
    act(market, buy_flour(market, 5), "cancel")
    market.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=0)
    stop_thief(market)
    shut_out_thief(market)
    assert (market.view_order("anna", order)["status"], get_stock(market)["flour"]) == ("accepted", 47)
    act(market, order, "cancel")
    assert get_stock(market)["flour"] == 50


def test_thiefs_cancellation_returns_the_goods(market: OrderEnvironment) -> None:
    order = buy_flour(market, 3)
    shutil.rmtree(market.net.path / "image")
    market.net.back_up("anna", "image")
    start(market, "anna")
    start_thief(market)
    act(market, order, "cancel")
    stop_thief(market)
    shut_out_thief(market)
    assert (market.view_order("anna", order)["status"], get_stock(market)["flour"]) == ("canceled", 50)


def test_goods_that_the_owner_and_a_thief_have_sold_are_reported(market: OrderEnvironment) -> None:
    start_thief(market)
    orders = [buy_flour(market, 3), buy_flour(market, 5)]
    stop_thief(market)
    sell(market, 49)
    shut_out_thief(market)
    oversold = market.net["anna"].context.database.read(fork_report.load_report).oversold["flour"]
    assert (oversold.missing_milli, sorted(oversold.orders)) == (7_000, sorted(orders))
    assert get_stock(market).get("flour", 0) == 0


def test_sale_that_was_merged_before_the_key_recovery_counts_once(market: OrderEnvironment) -> None:
    start_thief(market)
    order = buy_flour(market, 3)
    stop_thief(market)
    market.net.offline.discard("anna")
    market.net.connect("anna", "bert")
    assert (market.list_orders("anna")["orders"], get_stock(market)["flour"]) == ([], 47)
    shut_out_thief(market)
    assert (market.view_order("anna", order)["status"], get_stock(market)["flour"]) == ("accepted", 47)


@pytest.mark.parametrize(("source", "left"), [("thief", 50 - 3 - 2 - 5 - 4), ("earlier", 50 - 3 - 5 - 4)])
def test_sale_counts_once_if_the_shut_out_copy_is_added_later(market: OrderEnvironment, source: str, left: int) -> None:
    start_thief(market)
    buy_flour(market, 3)
    market.net.back_up("anna", "earlier")
    start(market, "anna")
    meet_peers(market)
    sell(market, 2)
    buy_flour(market, 5)
    stop_thief(market)
    shut_out_thief(market)
    sell(market, 4)
    assert get_stock(market)["flour"] == 50 - 3 - 5 - 4
    merge(market, source)
    meet_peers(market)
    assert get_stock(market)["flour"] == left
