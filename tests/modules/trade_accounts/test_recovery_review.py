"""Terms, prices and credit that a thief may have granted count only once the owner has confirmed them."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.storefronts.rpc_schemas import GrantLicense
from coopnode.modules.trade_accounts.price_lists.rpc_schemas import UploadPriceList
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit
from coopnode.node.runtime.recovery.rpc_schemas import ConfirmDestinations
from coopnode.node.runtime.rpc_schemas import GetProfile, SetProfile
from coopnode.node.state import destinations, suspect_threads
from coopnode.shop.discounts.rpc_schemas import SetDiscount
from coopnode.shop.moderation.rpc_schemas import GetModerationLog, HideTarget
from coopnode.shop.shipping.rpc_schemas import ListShippingMethods, SetPickup, SetPickupPlace, SetShippingMethod
from tests.modules.trade_accounts.trade_environment import get_balances, set_terms
from tests.support.order_environment import OrderEnvironment, run
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


def list_paused(env: OrderEnvironment) -> dict[str, str]:
    context = env.net["anna"].context
    groups = context.database.read(destinations.list_unconfirmed, context)
    return {f"{group[0].label}: {group[0].detail}": key_id for key_id, group in groups.items()}


def start_review(env: OrderEnvironment) -> dict[str, str]:
    context = env.net["anna"].context
    context.write(destinations.start_review, context, context.env)
    return list_paused(env)


def decide(env: OrderEnvironment, *removed: str) -> None:
    paused = list_paused(env)
    remove = [key_id for text, key_id in paused.items() if text.startswith(removed)]
    assert len(remove) == len(removed)
    env.post.execute("anna", rpc(ConfirmDestinations), keep=list({*paused.values()} - {*remove}), remove=remove)


def buy(env: OrderEnvironment) -> Any:
    return env.view_order("anna", env.buy(("flour", 4)))


def top_up(env: OrderEnvironment, amount: str) -> None:
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount=amount, reference="Transfer")


def test_invented_top_up_pays_nothing_and_is_undone(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="0")
    for amount in ("3", "500"):
        top_up(env, amount)
    assert any("credit is 503.00 EUR: 500.00 EUR Transfer" in text for text in start_review(env))
    order = buy(env)
    assert (order["status"], order["paid"]["minor"]) == ("ordered", 0)
    decide(env, "Latest top-up")
    assert get_balances(env)["prepaid"] == 300
    (remaining,) = list_paused(env)
    assert remaining.endswith("3.00 EUR Transfer"), "the thief may have entered several"


def test_confirmed_credit_pays_again(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="0")
    top_up(env, "500")
    start_review(env)
    decide(env)
    assert buy(env)["payment"]["status"] == "paid"


def test_top_up_that_comes_back_after_the_review_is_paused(
    env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    set_terms(env, credit_limit="0")
    monkeypatch.setattr(suspect_threads, "is_suspect", lambda _tx, _thread_id: True)
    top_up(env, "500")
    (paused,) = list_paused(env)
    assert paused.startswith("Latest top-up")


def test_planted_prices_and_terms_are_listed_and_removed(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="50000", payment_days=365)
    env.post.execute("anna", rpc(SetDiscount), name="Pals", percent="90")
    env.post.execute("anna", rpc(UploadPriceList), content="sku,price\nflour,0.05\n", name="Pal", customers=["bert"])
    env.post.execute("anna", rpc(GrantLicense), members=["bert"], commission_bp=5_000)
    start_review(env)
    assert buy(env)["status"] == "ordered"
    decide(env, "Trade account of bert", "Member discount", "Price list", "Storefront commission")
    assert list_paused(env) == {}
    assert buy(env)["total"]["minor"] == 1_000


def test_planted_shipping_profile_and_moderation_are_listed_and_removed(env: OrderEnvironment) -> None:
    rates = {"free_from_minor": 1, "weight_rates": [[5_500, 790]]}
    run(env, SetShippingMethod, name="Express", fee_minor=490, currency="EUR", **rates)
    run(env, SetPickupPlace, name="Yard", address="Dark Lane 1\n10115 Berlin")
    run(env, SetProfile, profile={"name": "anna", "email": "thief@example.org", "phone": "030 1234"})
    run(env, HideTarget, member="bert", reason="Fraud")
    assert set(start_review(env)) >= {
        "Delivery method Express: 4.90 EUR; > 5.5 kg: 7.90 EUR; ≥ 0.01 EUR: 0.00 EUR",
        "Delivery method Yard: Dark Lane 1 10115 Berlin",
        "Profile: thief@example.org",
        f"Decision to hide bert ({env.net['bert'].member_id.hex()[:8]}): Fraud",
    }
    decide(env, "Delivery method Express", "Delivery method Yard", "Profile: thief", "Decision to hide")
    assert list_paused(env) == {}
    assert [method["name"] for method in run(env, ListShippingMethods)["shipping_methods"]] == ["parcel"]
    profile = run(env, GetProfile)
    assert (profile["email"], profile["phone"]) == ("", "030 1234")
    assert all(decision["ended_ms"] for decision in run(env, GetModerationLog)["hidden"])


def test_shop_sells_while_its_shipping_awaits_review_and_keeps_a_way_to_deliver(env: OrderEnvironment) -> None:
    run(env, SetPickup, is_off=True)
    start_review(env)
    assert buy(env)["status"] == "accepted"
    with pytest.raises(InvalidInputError, match="at least one shipping method"):
        decide(env, "Delivery method parcel")
