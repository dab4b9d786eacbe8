"""Contract prices from the seller's import to the customer's display and the seller's quote."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.companies import company_keys
from coopnode.modules.trade_accounts import accounts
from coopnode.modules.trade_accounts.accounts import CompanyCredentials
from coopnode.modules.trade_accounts.price_lists import handlers as delivery
from coopnode.modules.trade_accounts.price_lists.rpc_schemas import (
    AddPriceListLine,
    CheckPriceList,
    ExportPriceList,
    ImportPriceList,
    ListPriceLists,
    RemovePriceList,
    SetPriceListCustomers,
)
from coopnode.modules.trade_accounts.rpc_schemas import DecideCustomerMove
from coopnode.node.inventory.rpc_schemas import SetSalePrice
from coopnode.node.p2p.messaging import outbox
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders import price_lists
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.shop.discounts.pricing import open_catalog
from coopnode.shop.discounts.rpc_schemas import SetDiscount
from tests.modules.companies.company_environment import ADMIN, CompanyEnvironment, create_company_environment
from tests.modules.trade_accounts import trade_environment
from tests.support.companies import ADDRESS
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

NAME = "Contract Cedar"
DAY_MS = 86_400_000
FLOUR = PriceLine("flour", unit_price_minor=190)
"""Its regular price is 2.50 including 7 % tax."""


@pytest.fixture
def company(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    environment = create_company_environment(tmp_path, others=("cora",))
    yield environment
    environment.shop.net.close()


@pytest.fixture
def env(company: CompanyEnvironment) -> OrderEnvironment:
    return company.shop


def import_list(env: OrderEnvironment, *lines: PriceLine, deliver: bool = True, **fields: Any) -> None:
    arguments = {"name": NAME, "currency": "EUR", "customers": ["bert"], "lines": list(map(list, lines))} | fields
    (env.post.execute if deliver else env.net.run_operation)("anna", rpc(ImportPriceList), **arguments)


def show(env: OrderEnvironment, node: str = "bert", customer_id: bytes | None = None) -> Any:
    """Return the flour as a customer sees it; by default, the node's member."""
    context = env.net[node].context
    return context.database.read(
        lambda tx: open_catalog(tx, context, None, customer_id or context.member_id).get_listing(
            env.net["anna"].member_id, "flour"
        )
    )


def charge(env: OrderEnvironment, quantity: int = 1) -> int:
    return int(env.view_order("bert", env.buy(("flour", quantity)))["total"]["minor"])


def count_rows(env: OrderEnvironment, node: str, table: str) -> int:
    sql = f"SELECT count(*) FROM {table}"
    return int(env.net[node].context.database.read(lambda tx: tx.connection.execute(sql).fetchone()[0]))


def get_credentials(company: CompanyEnvironment, moves: int = 0) -> CompanyCredentials:
    credentials = company_keys.load_credentials(company.shop.net["bert"].context, company.company)
    return replace(credentials, sequence=credentials.sequence + moves)


@pytest.mark.parametrize(("rules_version", "sale", "price_minor"), [(2, "2", 200), (2, "2.40", 225), (1, "2", 180)])
def test_customer_gets_the_lower_of_sale_and_percentage(
    env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch, rules_version: int, sale: str, price_minor: int
) -> None:
    state = env.net["anna"].context.require_state()
    monkeypatch.setattr(type(state), "rules_version", property(lambda _: rules_version))
    import_list(env, PriceLine(discount_bp=1_000))
    env.net.run_operation("anna", rpc(SetSalePrice), sku="flour", price=sale)
    assert (show(env)["price"]["minor"], charge(env)) == (price_minor, price_minor)


def test_display_and_quote_follow_tiers_and_dates(env: OrderEnvironment) -> None:
    now_ms = env.net["anna"].context.env.now_ms()
    import_list(
        env,
        FLOUR._replace(part_number="K-1"),
        PriceLine("flour", 10, "170.5"),
        PriceLine("flour", 1, 100, from_ms=now_ms + DAY_MS),
        PriceLine("flour", 1, 90, until_ms=now_ms - 1),
    )
    flour = show(env)
    assert (flour["price"]["minor"], flour["price_tiers"], flour["part_number"]) == (190, [[10, 171]], "K-1")
    assert (charge(env, 9), charge(env, 10)) == (1_710, 1_705)
    assert show(env, "cora")["price"]["minor"] == 250


def test_net_price_is_converted_to_the_tax_basis_of_the_listing(env: OrderEnvironment) -> None:
    import_list(env, FLOUR, tax_included=False)
    assert charge(env, 10) == 2_033  # 19.00 plus 7 %


def test_lowest_price_of_all_lists_and_discounts_applies(env: OrderEnvironment) -> None:
    import_list(env, PriceLine("flour", unit_price_minor=300), PriceLine("gone", discount_bp=1))
    assert charge(env) == 250
    problems = env.net.run_operation("anna", rpc(CheckPriceList), name=NAME)["problems"]
    assert [(row["reason"], row["examples"]) for row in problems] == [
        ("above_regular", ["flour"]),
        ("unknown_sku", ["gone"]),
    ]
    env.post.execute("anna", rpc(SetPriceListCustomers), name="Neighbors", customers=["BERT"])
    for percent in ("50", "20"):
        env.post.execute(
            "anna", rpc(AddPriceListLine), name="Neighbors", cells={"sku": "*", "discount_percent": percent}
        )
    env.post.execute("anna", rpc(SetDiscount), name="members", percent="10")
    assert show(env)["price"]["minor"] == charge(env) == 200
    with pytest.raises(NodeError, match="changed in the meantime"):
        env.post.execute("anna", rpc(RemovePriceList), name="Neighbors", line=1, updated_at_ms=1)
    env.post.execute("anna", rpc(RemovePriceList), name="Neighbors", line=1)
    assert show(env)["price"]["minor"] == charge(env) == 225


def test_percentage_counts_toward_a_reciprocal_discount(env: OrderEnvironment) -> None:
    env.post.execute("anna", rpc(SetDiscount), name="mutual", audience="mutual", percent="10")
    lines = [list(PriceLine(discount_bp=400))]
    env.post.execute("bert", rpc(ImportPriceList), name="a", currency="EUR", customers=["anna"], lines=lines)
    assert charge(env) == 240


def test_list_is_replaced_only_when_all_parts_have_arrived(
    env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(price_lists, "MAX_PART_LINES", 1)
    import_list(env, FLOUR)
    import_list(env, FLOUR._replace(unit_price_minor=180), PriceLine("salt", unit_price_minor=90), deliver=False)
    context = env.net["anna"].context
    (batch,) = context.database.read(outbox.build_due_batches, context, ())
    first, second, head = (envelope.data for envelope in batch.envelopes)
    prices = []
    for envelope in (head, first, head, second):
        env.post.receive("bert", [envelope])
        prices.append(show(env)["price"]["minor"])
    assert prices == [190, 190, 190, 180]
    assert count_rows(env, "anna", "messages") == count_rows(env, "bert", "messages") == 3


def test_customers_lose_a_withdrawn_list_and_get_it_back(env: OrderEnvironment) -> None:
    import_list(env, FLOUR, customers=["bert", "cora"])
    (received,) = env.net.run_operation("bert", rpc(ListPriceLists))["received"]
    assert (received["name"], received["line_count"], received["customers"]) == (NAME, 1, [])
    anna = env.net["anna"].member_id.hex()
    assert "flour,1.90," in env.net.run_operation("bert", rpc(ExportPriceList), name=NAME, seller=anna)["csv"]
    for customers, prices in ((["cora"], (250, 190)), (["bert"], (190, 250))):
        env.post.execute("anna", rpc(SetPriceListCustomers), name=NAME, customers=customers)
        assert (show(env)["price"]["minor"], show(env, "cora")["price"]["minor"]) == prices
    env.post.execute("anna", rpc(RemovePriceList), name=NAME)
    assert (charge(env), count_rows(env, "bert", "price_list_lines")) == (250, 0)


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ({"customers": ["anna"]}, "neither another member"),
        ({"name": " "}, "Enter a name"),
        ({"currency": "euro"}, "currency"),
        ({"lines": [list(FLOUR)] * 101}, "for the same products"),
    ],
)
def test_invalid_import_keeps_the_old_list(env: OrderEnvironment, fields: Any, error: str) -> None:
    import_list(env, FLOUR)
    with pytest.raises(InvalidInputError, match=error):
        import_list(env, FLOUR._replace(unit_price_minor=1), **fields)
    assert charge(env) == 190


def test_home_node_limits_a_sellers_storage(env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    import_list(env, FLOUR)
    monkeypatch.setattr(delivery, "MAX_BYTES_PER_SELLER", 1)
    import_list(env, FLOUR._replace(unit_price_minor=100), name="second")
    assert show(env)["price"]["minor"] == 190
    env.post.execute("anna", rpc(RemovePriceList), name=NAME)
    assert show(env)["price"]["minor"] == 250


def test_group_shares_one_copy_and_follows_the_trade_account(company: CompanyEnvironment) -> None:
    env = company.shop
    customer_id = company.company.customer_id
    env.post.execute("anna", rpc(SetDiscount), name="members only", percent="50", min_quantity="2")
    import_list(env, FLOUR, customers=[])
    trade_environment.open_account(env, price_list=NAME)
    assert show(env, customer_id=customer_id)["price"]["minor"] == 250
    account = trade_environment.open_account(env, company=get_credentials(company), price_list=NAME)
    assert show(env)["price"]["minor"] == show(env, customer_id=customer_id)["price"]["minor"] == 190
    assert (count_rows(env, "bert", "price_list_lines"), count_rows(env, "bert", "price_list_messages")) == (1, 2)
    company.buy_flour(ADMIN, 2)

    def suspend(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        accounts.send_terms(mailbox, account._replace(status="suspended"))

    env.post.execute("anna", suspend)
    assert (show(env)["price"]["minor"], show(env, customer_id=customer_id)["price"]["minor"]) == (190, 250)
    company.buy_flour(ADMIN, 2)
    assert sorted(order["total"]["minor"] for order in company.list_sales()) == [380, 500]


def test_prices_move_with_the_company(company: CompanyEnvironment) -> None:
    env = company.shop
    customer_id = company.company.customer_id
    trade_environment.open_account(env, company=get_credentials(company))
    import_list(env, FLOUR, customers=[customer_id.hex()])

    def announce(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        accounts.announce_move(mailbox, env.net["anna"].member_id, get_credentials(company, moves=1))

    env.post.execute("cora", announce)
    assert [show(env, node, customer_id)["price"]["minor"] for node in ("bert", "cora", "anna")] == [190, 250, 250]
    env.post.execute("anna", rpc(DecideCustomerMove), customer=customer_id.hex(), site="cora")
    assert [show(env, node, customer_id)["price"]["minor"] for node in ("bert", "cora")] == [250, 190]
    company.buy_flour(ADMIN, 1)
    assert [order["total"]["minor"] for order in company.list_sales()] == [250], "the old node is no longer honored"


@pytest.mark.on_file  # scans the database files
def test_third_member_learns_nothing_even_as_relay(company: CompanyEnvironment) -> None:
    env = company.shop
    price = "187.65432"
    secrets = [
        str(text).encode() for text in (price, NAME, "K-4711-X", ADDRESS.name, trade_environment.DETAILS["name"])
    ]
    secrets.append(company.company.customer_id)
    env.post.is_lost = lambda source, target: {source, target} == {"anna", "bert"}
    deliver_directly = env.post.deliver_all

    def deliver_through_relay(rounds: int = 4) -> None:
        for _ in range(rounds):
            deliver_directly()
            relayed.extend(read_data("cora") if count_rows(env, "cora", "relayed_envelopes") else ())
            for name in ("anna", "bert"):
                env.post.fetch_from_relay(name, "cora")

    def read_data(name: str) -> list[bytes]:
        """Return a node's files, and its catalog records, which it stores compressed."""
        files = [path.read_bytes() for path in env.net.get_data_dir(name).path.rglob("*") if path.is_file()]
        return files + env.net[name].context.database.read(
            lambda tx: [
                key + value
                for state in tx.catalogs.list_streams()
                for collection in state.collections
                for key, value in tx.catalogs.iter_records(state.stream, collection)
            ]
        )

    def find_secrets(blobs: list[bytes]) -> list[bytes]:
        return [secret for secret in secrets if any(secret in blob for blob in blobs)]

    relayed: list[bytes] = []
    env.post.deliver_all = deliver_through_relay  # type: ignore[method-assign]
    trade_environment.open_account(env, company=get_credentials(company), price_list=NAME)
    import_list(env, PriceLine("flour", unit_price_minor=price, part_number="K-4711-X"), customers=[])
    company.buy_flour(ADMIN, 10)
    assert [order["total"]["minor"] for order in company.list_sales()] == [1_877]
    env.net.connect("cora")

    packets = [data for _, _, data in env.post.sent]
    assert any(packet[-200:] in blob for packet in packets for blob in relayed), "cora has stored the messages"
    assert find_secrets([*relayed, *read_data("cora"), *packets]) == []
    assert find_secrets(read_data("bert")) == secrets, "the scan finds them on the home node"
    env.post.execute("anna", rpc(SetDiscount), name=NAME, percent="1")
    assert find_secrets(read_data("cora")) == [NAME.encode()], "and it finds what is gossiped"


def test_restored_seller_recovers_the_latest_price_list(env: OrderEnvironment) -> None:
    import_list(env, FLOUR)
    env.net.back_up("anna", "old")
    env.net.start("anna")
    env.net.connect("anna")
    import_list(env, FLOUR._replace(unit_price_minor=170), customers=["cora"])
    env.net.publish_listings("anna", {"new": "Published after the backup"})
    env.net.connect("anna")
    env.net.stop("anna")
    env.net.restore("anna", "old")
    env.net.start("anna")
    env.net.connect("anna")
    for _ in range(3):
        env.post.publish_contacts()
        env.post.run_maintenance()
        env.post.deliver_all()
    (own,) = env.net.run_operation("anna", rpc(ListPriceLists))["price_lists"]
    assert [customer["name"] for customer in own["customers"]] == ["cora"]
    assert "flour,1.70," in env.net.run_operation("anna", rpc(ExportPriceList), name=NAME)["csv"]
