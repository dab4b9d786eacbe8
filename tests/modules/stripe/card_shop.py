"""A shop that takes card payments."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any, TypeVar, cast

import pytest

from coopnode.node.runtime.job_runner import JobRunner
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod, ListPaymentMethods, RefundCardPayment
from tests.shop.payments.payment_steps import get_state
from tests.support.jobs import run_due_jobs
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc
from tests.support.stripe_server import API_KEY, StripeServer, running_stripe

T = TypeVar("T")


@dataclass
class CardShop:
    """Anna's node behind NAT, with Stripe set up and no webhook, and one order by bert."""

    shop: OrderEnvironment
    stripe: StripeServer
    order: str = ""
    url: str = "http://anna.test"
    member: str = "anna"

    @property
    def context(self) -> NodeContext:
        return self.shop.net[self.member].context

    async def read(self, function: Callable[[Transaction], T], /) -> T:
        return self.context.database.read(function)

    async def write(self, function: Callable[..., T], *args: Any) -> T:
        return self.context.write(function, *args)

    async def run_action(self, action: Callable[[Transaction], T]) -> T:
        return self.context.write(action)

    async def poll(self, minutes: float = 31) -> None:
        """Let time pass, check the orders that are due, and deliver the resulting messages."""
        self.shop.net.clock.tick(minutes)
        await run_due_jobs(JobRunner(cast("Any", self), get_job_kind))
        self.shop.post.deliver_all()

    async def pay(self) -> None:
        await self.poll(0)
        self.stripe.pay(self.stripe.last_session)
        await self.poll()

    def set_key(self, api_key: str) -> None:
        self.shop.net.run_operation("anna", rpc(AddPaymentMethod), method={"kind": "stripe"}, api_key=api_key)

    def refund(self, **arguments: Any) -> None:
        self.shop.net.run_operation("anna", rpc(RefundCardPayment), order=self.order, **arguments)

    @property
    def payment(self) -> Any:
        return self.shop.view_order("bert", self.order)["payment"]

    @property
    def state(self) -> tuple[str, int]:
        return get_state(self.shop, self.order)

    @property
    def problems(self) -> str:
        return str(self.shop.net.run_operation("anna", rpc(ListPaymentMethods))["problems"] or "")


@pytest.fixture
async def card(shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[CardShop]:
    async with running_stripe(monkeypatch, shop.net["anna"].context.env.now_ms) as stripe:
        card_shop = CardShop(shop, stripe)
        card_shop.set_key(API_KEY)
        card_shop.order = shop.buy(payment_method="stripe")
        yield card_shop
