"""Offers at negotiated prices, accepted through a checkout on another node."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.messaging.messages import make_party_id
from coopnode.protocol.orders.bodies import QuoteBody, QuoteLine
from coopnode.shop.cart import checkout
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import offers, quotes, seen_goods
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.offer_schemas import OfferItem, SellerOffer
from tests.support.order_environment import CUSTOMER, OrderEnvironment, create_environment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

pytestmark = pytest.mark.quick


ITEMS = [OfferItem("flour", 10, 200), OfferItem("setup", 1, 5_000, "Oven setup", 1_900, tax_included=False)]


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    yield env
    env.net.close()


def make_offer(shop: OrderEnvironment, items: list[OfferItem] = ITEMS, **terms: Any) -> SellerOffer:
    context = shop.net["anna"].context
    buyer = make_party_id(shop.net["bert"].member_id)
    terms = {"until_ms": context.env.now_ms() + DAY_MS, "shipping_fee_minor": 700} | terms
    return context.database.write(lambda tx: offers.create_offer(tx, context, items, buyer=buyer, **terms))


def accept(shop: OrderEnvironment, offer: SellerOffer, token: str, seat: int = 0) -> Any:
    context = shop.net["bert"].context
    seller = shop.net["anna"].member_id
    total = context.database.read(lambda tx: offers.estimate_total(SellerTerms(tx, context, seller), offer, {}))
    draft = checkout.SellerOrderDraft.from_offer(seller, offer, total.total_minor)
    customer = CUSTOMER | {"email": "clara@example.org"}
    context.database.write(lambda tx: checkout.check_out(tx, context, token, [draft], customer, {}, seat=seat))
    shop.post.deliver_all()
    (row,) = context.database.read(lambda tx: checkout.list_checkout_orders(tx, context, token))
    return shop.view_order("anna", row.thread_id.hex())


@pytest.mark.parametrize("seat", [0, 1], ids=["member", "guest"])
def test_offer_is_ordered_once_at_its_prices(shop: OrderEnvironment, seat: int) -> None:
    offer = make_offer(shop)
    order = accept(shop, offer, "first", seat)
    assert (order["status"], order["total"]["minor"]) == ("accepted", 10 * 200 + 5_950 + 700)
    assert accept(shop, offer, "second", seat)["status"] == "rejected"
    context = shop.net["anna"].context
    with pytest.raises(InvalidInputError, match="already been ordered"):
        context.database.write(lambda tx: offers.withdraw_offer(tx, bytes.fromhex(offer.id)))


def test_amendment_keeps_the_negotiated_price_and_cancellation_frees_the_offer(shop: OrderEnvironment) -> None:
    offer = make_offer(shop)
    order = accept(shop, offer, "first")["id"]
    amended = shop.post.execute("anna", rpc(AmendOrder), order=order, changes={"quantities": [["flour", 8]]})
    assert amended["total"]["minor"] == 8 * 200 + 5_950 + 700
    shop.send_event("bert", order, "cancel")
    assert accept(shop, offer, "second")["status"] == "accepted"


def test_expired_offer_is_rejected_and_short_stock_waits_for_the_seller(shop: OrderEnvironment) -> None:
    short = make_offer(shop, [OfferItem("flour", 51, 200), ITEMS[1]])
    order = accept(shop, short, "short")
    assert (order["status"], [line["quantity"] for line in order["lines"]]) == ("ordered", [51, 1])
    assert accept(shop, short, "again")["status"] == "rejected"
    offer = make_offer(shop, until_ms=shop.net["anna"].context.env.now_ms() + 1_000)
    shop.net.clock.tick(1)
    assert accept(shop, offer, "late")["status"] == "rejected"


def test_invalid_offers(shop: OrderEnvironment) -> None:
    cases: list[tuple[list[OfferItem], dict[str, Any], str]] = [
        ([], {}, "at least one"),
        ([OfferItem("nope", 1, 1)], {}, "no product"),
        ([OfferItem("flour", 0, 1)], {}, "quantity"),
        ([OfferItem("flour", 1, -1)], {}, "Invalid input"),
        (ITEMS[1:], {}, "one currency"),
        (ITEMS, {"currency": "USD"}, "one currency"),
        (ITEMS, {"until_ms": 1}, "valid for"),
    ]
    for items, terms, message in cases:
        with pytest.raises(InvalidInputError, match=message):
            make_offer(shop, items, **terms)


@pytest.mark.parametrize(
    ("change", "warning"),
    [
        ({"title": "Dust"}, "but the seller offers"),
        ({"pack_milli": 7}, "another size"),
        ({"unit": "LTR"}, "another size"),
        ({"weight_tolerance_bp": 10_000}, "by final weight"),
    ],
)
async def test_other_goods_than_offered_or_listed_wait_for_the_buyer(
    shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch, change: QuoteLine, warning: str
) -> None:
    offer = make_offer(shop)
    to_body = quotes.QuoteDraft.to_body

    def swap_goods(draft: quotes.QuoteDraft, *args: Any, **kwargs: Any) -> QuoteBody:
        return to_body(draft, *args, **kwargs) | {"lines": [line | change for line in draft.lines]}

    monkeypatch.setattr(quotes.QuoteDraft, "to_body", swap_goods)
    listed = shop.buy(("flour", 1), price_limit={"max_total_minor": 10_000, "currency": "EUR"})
    assert shop.view_order("anna", listed)["status"] == "quoted"
    assert warning in str(shop.view_order("bert", listed)["warnings"])
    token = "t" * 28
    assert accept(shop, offer, token, seat=1)["status"] == "quoted"
    async with serve_member(shop.net, "bert") as node:
        assert warning in (await node.get(f"/order/{token}")).text


def test_only_a_quote_from_the_catalog_may_leave_out_the_details() -> None:
    line: QuoteLine = {"sku": "rye", "title": "Rye"}
    seen: list[QuoteLine] = [line | {"unit": "KGM", "pack_milli": 25_000, "weight_tolerance_bp": 500}]
    assert not seen_goods.list_changes({"lines": [line]}, seen)
    assert not seen_goods.list_changes({"lines": seen}, [])  # requested before an upgrade
    assert seen_goods.list_changes({"lines": [line], "offer": b"id"}, seen)
    assert seen_goods.list_changes({"lines": [line | {"unit": "KGM"}]}, seen)
    assert seen_goods.list_changes({"lines": [line | {"deposit": True, "weight_tolerance_bp": 1}]}, seen)
