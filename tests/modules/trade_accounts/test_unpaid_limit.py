"""Agreed credit replaces the limit on unpaid orders."""

from __future__ import annotations

import pytest

from tests.modules.trade_accounts.trade_environment import set_terms
from tests.shop.orders.limited_stock import act, env, get_available, view
from tests.support.order_environment import OrderEnvironment

__all__ = ["env"]


@pytest.mark.parametrize(("credit_limit", "available"), [(None, 10), ("1", 10), ("50", 0)])
def test_member_takes_all_stock_only_within_agreed_credit(
    env: OrderEnvironment, credit_limit: str | None, available: int
) -> None:
    if credit_limit:
        set_terms(env, "bert", credit_limit=credit_limit)
    order = env.buy(("ten", 10))
    env.send_event("bert", order, "report_payment", amount_minor=5_000)
    assert get_available(env) == available
    if available:
        act(env, order, "accept")
    assert (view(env, order)["status"], get_available(env)) == ("accepted", 0)
