"""Tests for the order and outbox commands."""

from __future__ import annotations

import base64
import csv
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.p2p.cut_off import CUT_OFF_SINCE_KEY
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.orders import seller_automation
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.operations import load_order
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.support import order_environment
from tests.support.cli_runner import NodeCli
from tests.support.offline_cli import open_offline_cli
from tests.support.order_environment import OrderEnvironment
from tests.support.photos import get_phone_photo
from tests.support.rpc import rpc


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    market = order_environment.create_environment(tmp_path, auto_accept=False)
    yield market
    market.net.close()


def test_seller_fulfills_an_order(market: OrderEnvironment) -> None:
    order = market.buy()
    anna = open_offline_cli(market.net, "anna")
    assert "Accept order" in anna.invoke("order", "list", "--needs-action").stdout
    output = anna.invoke("order", "accept", order[:6], "--line", "flour=2", "--line", "salt").stdout
    number = anna.run_json("order", "show", order[:6])["number"]
    assert (
        output
        == f"Accepted as order {number}: 2 × Flour 1 kg, 2 × Salt.\nOrder {number}: accepted. Next: fulfill order.\n"
    )
    assert f"2 for {number}" in anna.invoke("order", "pick-list").stdout
    assert anna.invoke("order", "ship", number, "--line", "flour", "--carrier", "Post").exit_code == 0
    assert anna.invoke("order", "ready", number, "--location", "Back door").exit_code == 0
    assert anna.invoke("order", "confirm-payment", number, "--amount", "7,00").exit_code == 0
    assert anna.invoke("order", "comment", number, "Thank you!").exit_code == 0
    details = anna.run_json("order", "show", number)
    assert [line["fulfilled"] for line in details["lines"]] == [2, 2]
    assert (details["status"], details["paid"]["minor"], len(details["shipments"])) == ("shipped", 700, 2)
    text = anna.invoke("order", "show", number).stdout
    assert "Shipment 1 is on its way: 2 × Flour 1 kg" in text
    assert "Thank you!" in text
    assert "Sending an update to bert" in anna.invoke("outbox").stdout
    assert len(anna.run_json("outbox")["messages"]) == 5
    assert [relay["member_name"] for relay in anna.run_json("outbox")["relays"]] == ["bert"]
    assert anna.invoke("order", "complete", number).stdout == f"Order {number}: completed.\n"
    assert "Erased the name and address" in anna.invoke("order", "erase", number).stdout
    assert anna.run_json("order", "show", number)["customer"] == {}


def test_cut_off_node_says_that_an_order_is_queued(market: OrderEnvironment) -> None:
    market.net["bert"].context.write(lambda tx: tx.meta.set_int(CUT_OFF_SINCE_KEY, 1))
    bert = open_offline_cli(market.net, "bert")
    output = bert.invoke("order", "buy", "anna", "flour=2").stdout
    assert output.startswith("This node is cut off from the co-op, so the request to anna is queued.")
    assert "this node is cut off from the co-op" in bert.invoke("outbox").stdout


def test_buyer_requests_places_and_disputes_an_order(market: OrderEnvironment) -> None:
    bert = open_offline_cli(market.net, "bert")
    address = ("--address", "Mill Lane 3", "--postcode", "6000", "--city", "Lucerne", "--country", "ch")
    output = bert.invoke("order", "buy", "anna", "flour=2", "salt", "--name", "Clara", *address).stdout
    assert output.startswith("Request sent to anna.")
    (order,) = bert.run_json("order", "list", "--purchases", "--status", "quotes")["orders"]
    assert "Clara" not in str(order)
    assert order["id"][:8] in bert.invoke("order", "list", "--purchases").stdout
    assert "add --purchases" in bert.invoke("order", "list").stdout
    market.net.start("bert")
    market.post.deliver_all()
    bert = open_offline_cli(market.net, "bert")
    assert "is not an available shipping method: parcel, pick-up" in bert.run_failing(
        "order", "place", order["id"], "--shipping", "drone"
    )
    assert bert.invoke("order", "place", order["id"], "--purchase-order", "B-7").exit_code == 0
    assert bert.invoke("order", "report-payment", order["id"], "--method", "cash").exit_code == 0
    assert "not possible now" in bert.run_failing("order", "receive", order["id"])
    market.net.start("bert")
    market.post.deliver_all()
    market.send_event("anna", order["id"], "accept")
    market.send_event("anna", order["id"], "shipment")
    bert = open_offline_cli(market.net, "bert")
    for args in (
        ("receive",),
        ("dispute", "It is open."),
        ("return", "--line", "flour=1", "--reason", "Open"),
    ):
        assert bert.invoke("order", args[0], "2027-00001", *args[1:]).exit_code == 0
    details = bert.run_json("order", "show", "2027-00001")
    assert (details["status"], details["lines"][0]["returning"], details["reported_paid"]["minor"]) == (
        "received",
        1,
        600,
    )
    assert bert.invoke("order", "close-dispute", "2027-00001").exit_code == 0
    assert bert.run_json("order", "show", "2027-00001")["dispute"] == ""


@pytest.mark.parametrize("name", ["Anna's bike", "bike'$(id)'", "parcel' --yes #"])
def test_suggested_command_quotes_the_sellers_shipping_method(market: OrderEnvironment, name: str) -> None:
    market.net.run_operation("anna", rpc(SetShippingMethod), name=name, fee_minor=0, currency="EUR")
    market.net.run_operation("anna", rpc(SetShippingMethod), name="parcel", fee_minor=500, currency="EUR")
    order = market.buy(("flour", 2), price_limit=None)
    bert = open_offline_cli(market.net, "bert")
    (command,) = re.findall("To accept: `coopnode (.*)`", bert.invoke("order", "show", order).stdout)
    args = shlex.split(command, comments=True)
    assert args[3:] == ["--shipping", name, "--max-total", "5.00", "--currency", "EUR"]
    assert bert.invoke(*args).exit_code == 0
    assert bert.run_json("order", "show", order)["shipping_method"]["name"] == name


def test_invoice_is_issued_and_saved(market: OrderEnvironment) -> None:
    order = market.buy()
    market.send_event("anna", order, "accept")
    anna = open_offline_cli(market.net, "anna")
    assert anna.invoke("order", "invoice", "2027-00001", "--line", "flour").exit_code == 0
    file = market.net.path / "invoice.xml"
    command = ("order", "document", "2027-00001", "invoice", "--file", str(file))
    assert "cannot be sent via Peppol" in anna.invoke(*command).output
    assert anna.invoke(*command, "--format", "ubl").exit_code == 0
    assert "<cbc:PayableAmount" in file.read_text("utf-8")
    pdf = file.with_suffix(".pdf")
    assert anna.invoke("order", "document", "2027-00001", "invoice", "--file", str(pdf)).exit_code == 0
    assert pdf.read_bytes().startswith(b"%PDF-")
    assert anna.invoke("order", "receive-return", "2027-00001").exit_code == 1
    assert "whole invoice" in anna.invoke("order", "credit", "2027-00001", "--void", "--line", "flour=1").output
    assert "quantity as a number" in anna.run_failing("order", "cancel", "2027-00001", "--line", "flour=1,5")
    assert "Name the product" in anna.invoke("order", "invoice", "2027-00001", "--tax", "7").output
    assert anna.invoke("order", "cancel", "2027-00001", "--line", "flour=1").exit_code == 0
    assert anna.invoke("order", "credit", "2027-00001").exit_code == 0
    (invoice,) = anna.run_json("order", "show", "2027-00001")["invoices"]
    assert invoice["total"]["minor"] == 750


def test_incomplete_invoice_suggests_the_missing_options(market: OrderEnvironment) -> None:
    market.send_event("anna", market.buy(customer={}), "accept")
    anna = open_offline_cli(market.net, "anna")
    anna.invoke("invoice", "settings", "set", "--tax-number", "")
    message = anna.run_failing("order", "invoice", "2027-00001")
    assert "coopnode invoice settings set --tax-number ..." in message
    assert "coopnode order invoice 2027-00001 --billing-address ... --billing-postcode ..." in message
    anna.invoke("invoice", "settings", "set", "--vat-id", "DE136695976")
    address = ("--billing-address", "Elm 3", "--billing-postcode", "1010", "--billing-city", "Wien")
    view = anna.run_json("order", "invoice", "2027-00001", *address, "--billing-country", "at")
    assert view["invoices"][0]["number"].endswith("-00001")


def test_orders_are_exported_as_csv(market: OrderEnvironment) -> None:
    market.send_event("anna", market.buy(("flour", 2), customer={"name": "=1+1"}), "accept")
    market.buy(("salt", 1))
    anna = open_offline_cli(market.net, "anna")
    file = market.net.path / "orders.csv"
    assert anna.invoke("order", "export", str(file)).stdout.startswith("Exported 2 orders to ")
    with file.open(encoding="utf-8-sig", newline="") as table:
        rows = list(csv.DictReader(table))
    assert {(row["sku"], row["quantity"], row["amount"]) for row in rows} == {
        *(("flour", "2", "5.00"), ("salt", "1", "1.00"), ("shipping", "1", "0.00"))
    }
    assert "'=1+1" in {row["buyer"] for row in rows}, "customer input must not run as a spreadsheet formula"

    listed = anna.run_json("order", "list")["orders"]
    assert {(row["status"], row["payment_status"]) for row in rows} == {
        (order["display_status"], order["payment_status"]) for order in listed
    }


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (("show", "2027-99999"), "Order '2027-99999' does not exist"),
        (("accept", "ORDER", "--line", "sugar"), "'sugar' is not in this order. Its SKUs are: flour, salt."),
        (("accept", "ORDER", "--line", "flour=9"), "This action is not possible now"),
        (("complete", "ORDER"), "This action is not possible now"),
        (("confirm-payment", "ORDER", "--amount", "much"), "much"),
        (("buy", "nobody", "flour"), "No member is named 'nobody'"),
    ],
)
def test_invalid_order_commands_are_reported(market: OrderEnvironment, args: tuple[str, ...], message: str) -> None:
    order = market.buy()
    anna = open_offline_cli(market.net, "anna")
    assert message in anna.run_failing("order", *(order[:8] if word == "ORDER" else word for word in args))


def test_seller_amends_an_order_and_buyer_answers(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 4))
    other = market.buy(("flour", 4))
    for name in (order, other):
        market.send_event("anna", name, "accept")
        market.post.execute("anna", rpc(AmendOrder), order=name, changes={"quantities": [["salt", 1]]})
    anna = open_offline_cli(market.net, "anna")
    bert = open_offline_cli(market.net, "bert")
    assert "Salt: 0 -> 1" in bert.invoke("order", "show", order).stdout
    assert bert.run_json("order", "accept-amendment", order, "--yes")["total"]["minor"] == 1_100
    assert bert.run_json("order", "reject-amendment", other)["total"]["minor"] == 1_000
    assert "No change to this order" in bert.run_failing("order", "accept-amendment", other)

    preview = anna.run_json("order", "amend", order, "--line", "flour=0", "--line", "salt=2", "--dry-run")
    assert (preview["needs_consent"], preview["total"]["after"]["minor"]) == (True, 200)
    preview = anna.run_json("order", "amend", order, "--price", "flour=25.00", "--dry-run")
    assert (preview["needs_consent"], preview["total"]["after"]["minor"]) == (True, 10_000)
    assert "with its new price" in anna.run_failing("order", "amend", order, "--price", "25.00")
    assert "with its new quantity" in anna.run_failing("order", "amend", order, "--line", "flour")
    assert "Order changed, new total €9.00" in anna.invoke("order", "amend", order, "--discount", "10%").stdout
    assert "Discount: -1.00" in anna.invoke("order", "show", order).stdout
    assert anna.invoke("order", "confirm-payment", order).exit_code == 0
    assert anna.run_json("order", "refund", order, "--amount", "3.00")["total"]["minor"] == 600
    assert anna.run_json("order", "refund", order, "--amount", "1", "--keep-price")["balance_due"]["minor"] == 100


def test_daily_work_in_the_terminal(tmp_path: Path) -> None:
    shop = NodeCli(tmp_path).init_node()
    photo = tmp_path / "loaf.heic"
    photo.write_bytes(base64.b64decode(get_phone_photo()))
    shop.run_json("stock", "add", "rye", "Rye", "--price", "5", "--image", str(photo))
    shop.run_json("stock", "sale", "rye", "4")
    shop.run_json("stock", "duplicate", "rye", "spelt")
    assert len(shop.run_json("stock", "show", "spelt")["listing"]["images"]) == 1
    code = shop.run_json("discount", "add-code", "--percent", "25")["code"]
    shop.run_json("payment", "add", "transfer", "--iban", "DE89370400440532013000")
    order = shop.run_json("order", "create", "rye=2", "--code", code, "--name", "Cafe", "--payment", "transfer")
    assert order["total"]["minor"] == 600
    assert code in shop.invoke("discount", "list-codes").output
    shop.run_json("order", "correct", order["number"], "--email", "cafe@example.org")
    assert "cafe@example.org" in shop.invoke("order", "customers").output
    assert f"2 for {order['number']} (awaiting payment)" in shop.invoke("order", "pick-list").output
    assert "not paid yet" in shop.invoke("order", "ship", order["number"], stdin="n\n").output
    assert len(shop.run_json("order", "ship", order["number"], "--unpaid")["shipments"]) == 1
    shop.run_json("stock", "set", "rye", "1")
    assert shop.run_json("order", "create", "rye=2", "--correct-stock", "--handed-over")["number"]
    order = shop.run_json("order", "create", "rye=3", "--back-order")
    assert f"3 for {order['number']} (3 on back order)" in shop.invoke("order", "pick-list").output


def test_month_end_books_a_sale_without_an_address(market: OrderEnvironment, tmp_path: Path) -> None:
    market.send_event("anna", order := market.buy(customer={}), "accept")
    market.send_event("anna", order, "shipment")
    anna = open_offline_cli(market.net, "anna")
    file = tmp_path / "journal.csv"
    anna.run_json("order", "confirm-payment", order, "--date", "2020-05-31", "--method", "Cash")
    assert "coopnode books complete" in anna.invoke("books", "show", "2027").output
    assert len(anna.run_json("books", "complete", "2027")["numbers"]) == 1
    assert anna.run_json("books", "close", "2020-05")["closed_until"] == "2020-05-31"
    assert "Close it and export again" in anna.invoke("books", "export", str(file), "2020-Q2").output
    assert anna.run_json("books", "export", str(file), "2020-05")["warnings"] == []
    assert "1,2020-05-31,payment,,2027-00001,bert,assets:money:cash,9.50,EUR" in file.read_text()
    assert "Enter a period" in anna.run_failing("books", "show", "2027-13")


def test_quote_without_a_limit_keeps_the_shipping_method(market: OrderEnvironment) -> None:
    bert = open_offline_cli(market.net, "bert")
    order = bert.run_json("order", "buy", "anna", "flour=2", "--shipping", "pick-up")
    market.net.start("bert")
    market.post.deliver_all()
    quote = market.view_order("bert", order["id"])["quote"]
    assert quote["shipping_methods"][quote["selected_method"]]["name"] == "pick-up"
    assert quote["selected_method"] > 0
    market.send_event("bert", order["id"], "place_order")
    for name in ("anna", "bert"):
        assert market.view_order(name, order["id"])["quote"]["selected_method"] == quote["selected_method"]


def request_quote(market: OrderEnvironment) -> tuple[NodeCli, str]:
    """Return bert's command line and the ID of a quote for 5.00 EUR with pickup."""
    order_environment.run(market, SetShippingMethod, name="parcel", fee_minor=400, currency="EUR")
    order = open_offline_cli(market.net, "bert").run_json("order", "buy", "anna", "flour=2", "--shipping", "pick-up")
    market.net.start("bert")
    market.post.deliver_all()
    return open_offline_cli(market.net, "bert"), order["id"]


def test_quote_is_placed_only_within_the_given_total(market: OrderEnvironment) -> None:
    bert, order = request_quote(market)
    place = ("order", "place", order, "--max-total")
    assert "--max-total 5.00 --currency EUR`" in bert.invoke("order", "show", order).stdout
    assert "The total is 5.00 EUR" in bert.run_failing(*place, "4.99", "--currency", "EUR")
    assert "The total is 5.00 EUR" in bert.run_failing(*place, "500", "--currency", "JPY")
    assert "The total is 9.00 EUR" in bert.run_failing(*place, "5", "--currency", "EUR", "--shipping", "parcel")
    assert bert.run_json(*place, "5", "--currency", "EUR")["status"] == "ordered"


def test_terminal_shows_the_total_before_placing(market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    bert, order = request_quote(market)
    monkeypatch.setattr("coopnode.shop.orders.cli.order.is_interactive", lambda: True)
    assert "for 5.00 EUR" in bert.invoke("order", "place", order, stdin="n\n").output
    assert bert.run_json("order", "show", order)["status"] == "quoted"
    assert bert.invoke("order", "place", order, stdin="y\n").exit_code == 0
    assert bert.run_json("order", "show", order)["status"] == "ordered"


def test_quote_that_changes_during_the_confirmation_is_not_placed(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    bert, order = request_quote(market)

    def requote(*_args: object, **_options: object) -> bool:
        market.net.start("bert")
        market.post.execute("anna", send_quote_again)
        market.net.stop("bert")
        return True

    def send_quote_again(tx: Transaction, context: NodeContext) -> None:
        thread_id = bytes.fromhex(order)
        seller_automation.send_quote(MessageBox(tx, context), thread_id, load_order(tx, thread_id))

    monkeypatch.setattr("coopnode.shop.orders.cli.order.is_interactive", lambda: True)
    monkeypatch.setattr("click.confirm", requote)
    assert "has changed since you viewed it" in bert.run_failing("order", "place", order)


@pytest.mark.parametrize(
    ("options", "total_minor"),
    [
        ("--price FLOUR=2.00", 600),
        ("--line SALT=2 --price flour=2.00 --price SALT=0.50", 700),
        ("--line SALT=2 --price flour=2.00 --price salt=0.50 --discount 10% --discount-on SALT", 690),
    ],
)
def test_amendment_accepts_skus_in_any_case(market: OrderEnvironment, options: str, total_minor: int) -> None:
    anna = open_offline_cli(market.net, "anna")
    number = anna.run_json("order", "create", "flour=3", "--name", "Cleo")["number"]
    preview = anna.run_json("order", "amend", number, *options.split(), "--dry-run")
    assert preview["total"]["after"]["minor"] == total_minor


def test_skus_are_accepted_in_any_case_except_to_remove_or_cancel(market: OrderEnvironment) -> None:
    anna = open_offline_cli(market.net, "anna")
    assert anna.invoke("stock", "set", "FLOUR", "50").stdout.startswith("flour: 50")
    assert anna.run_json("stock", "edit", "FLOUR", "--brand", "Mill")["sku"] == "flour"
    assert anna.run_json("stock", "show", "Flour")["listing"]["brand"] == "Mill"
    assert anna.run_json("discount", "set", "Sacks", "--percent", "5", "--sku", "FLOUR")["unknown_skus"] == []
    assert anna.run_json("discount", "add-code", "SPRING", "--percent", "5", "--sku", "FLOUR")["skus"] == ["flour"]
    number = anna.run_json("order", "create", "FLOUR=3", "--name", "Cleo")["number"]
    assert anna.run_json("order", "amend", number, "--line", "FLOUR=2")["lines"][0]["sku"] == "flour"
    assert "No open order needs" in anna.run_failing("order", "shortage", "FLOUR", "0")
    assert anna.run_json("order", "ship", number, "--line", "FLOUR", "--unpaid")["lines"][0]["fulfilled"] == 2
    assert "not in your inventory" in anna.run_failing("stock", "remove", "FLOUR")
    assert "flour is a separate product" in anna.invoke("stock", "add", "FLOUR", "Spelt flour").stderr
