"""Random histories of joint payments across a year end, judged by hledger: no money appears or disappears."""

from __future__ import annotations

import shutil
from collections import Counter
from contextlib import closing, suppress
from datetime import UTC, timedelta
from pathlib import Path
from random import Random
from typing import Any

import pytest

from coopnode.common.errors import NodeError
from coopnode.common.i18n import to_date
from coopnode.modules.books.rpc_schemas import CloseBooks, GetBookReport, IssueMissingDocuments
from coopnode.modules.joint_payments import rpc_schemas as schemas
from tests.modules.books.bookkeeping import set_time
from tests.modules.joint_payments.collecting_coop import SELLERS, CollectingCoop, JointCart
from tests.system.trading_year import COOP

pytestmark = [pytest.mark.batch, pytest.mark.skipif(not shutil.which("hledger"), reason="hledger is not installed")]

MEMBERS = ("anna", "bert", "cara")
ALWAYS = "2027-01-01..2028-12-31"
MONTHS = ("2027-12", "2028-01")


class CollectingHistory:
    """Takes random steps, and counts the buyers' money by itself."""

    def __init__(self, coop: CollectingCoop, seed: int) -> None:
        self.coop = coop
        self.rng = Random(seed)
        self.carts = [coop.check_out(anna=2, bert=1, cara=1)]
        self.paid_minor = 0
        self.succeeded = Counter[str]()

    def step(self) -> None:
        actions = (self.order, self.pay, self.change, self.discount, self.remit, self.switch)
        action = self.rng.choices(actions, (2, 5, 4, 1, 2, 2))[0]
        with suppress(NodeError):
            action(self.rng.choice(self.carts[-3:]))
            self.succeeded[action.__name__] += 1
        self.coop.env.net.clock.tick(self.rng.randint(0, 300))

    def order(self, _cart: JointCart) -> None:
        self.carts.append(self.coop.check_out(**{name: self.rng.randint(1, 3) for name in self.rng.sample(MEMBERS, 2)}))

    def pay(self, cart: JointCart) -> None:
        self.move(cart, self.rng.choice((self.coop.get_balance(cart), self.rng.randint(-500, 4_000))))

    def move(self, cart: JointCart, amount_minor: int) -> None:
        request = schemas.RecordJointPayment if amount_minor > 0 else schemas.RefundJointPayment
        day = to_date(self.coop.env.net["bert"].context.env.now_ms(), UTC) - timedelta(
            days=self.rng.choice((0, 0, 1, 5))
        )
        self.coop.run("bert", request, reference=cart.reference, date=str(day), amount=f"{abs(amount_minor) / 100:.2f}")
        self.paid_minor += amount_minor

    def change(self, cart: JointCart) -> None:
        steps: list[tuple[str, dict[str, Any], int]] = [
            *((action, {"lines": [[0, 1]]}, 0) for action in ("cancel", "shipment", "receive_return")),
            ("refund", {"amount_minor": 150}, 0),
            ("refund", {"amount_minor": 1_190}, 0),
            ("refund", {"amount_minor": 100, "method": "cash"}, -100),
            ("confirm_payment", {"amount_minor": 300, "method": "cash"}, 300),
        ]
        action, fields, moved_minor = self.rng.choice(steps)
        seller, order = self.rng.choice(list(cart.orders.items()))
        transactions = self.coop.env.view_order(seller, order)["payment"]["transactions"]
        if action == "refund" and not any(row["payment_id"].startswith("receipt:") for row in transactions):
            moved_minor = -fields["amount_minor"]  # Nothing was collected, so the seller pays it.
        self.coop.env.send_event(seller, order, action, **fields)
        self.paid_minor += moved_minor

    def discount(self, cart: JointCart) -> None:
        self.coop.give_discount(self.rng.choice(list(cart.orders)), cart, 150)

    def remit(self, _cart: JointCart) -> None:
        amount = str(self.rng.randint(1, 30))
        self.coop.run(self.rng.choice(SELLERS), schemas.ConfirmRemittance, member="bert", amount=amount)

    def switch(self, _cart: JointCart) -> None:
        if "anna" in self.coop.env.net.offline:
            self.coop.switch_on("anna")
        else:
            self.coop.env.net.offline.add("anna")


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 30))])
def test_random_history(tmp_path: Path, seed: int) -> None:
    coop = CollectingCoop.create(tmp_path)
    with closing(coop.env.net):
        history = CollectingHistory(coop, seed)
        for _ in range(35):
            history.step()
        set_time(coop.env, "2028-01-02T09:00Z")
        for name in MEMBERS:
            for order in coop.run(name, GetBookReport, period="2027")["undocumented"]:
                coop.run(name, IssueMissingDocuments, order=order, period="2027")
            coop.run(name, CloseBooks, period="2027", incomplete=True)
        closed = [coop.export(name, "2027") for name in MEMBERS]
        for _ in range(35):
            history.step()
        coop.switch_on("anna")
        for cart in 2 * history.carts:  # A payment can make an order exceed the limit, and is then due back.
            if balance_minor := coop.get_balance(cart):
                history.move(cart, balance_minor)
            if coop.run("bert", schemas.GetJointPayment, reference=cart.reference)["releasable"]["minor"]:
                coop.run("bert", schemas.ApplyJointRefund, reference=cart.reference)
        assert history.succeeded.total() > 25
        assert all(coop.get_debt(name) <= 10_000 for name in SELLERS)

        set_time(coop.env, "2028-02-02T09:00Z")
        for month in (*MONTHS, "2028-02"):
            coop.settle(month)
        books = [coop.ask_hledger(name, ALWAYS) for name in (*MEMBERS, COOP)]
        assert sum(row["Assets:Cash and bank"] + row["Assets:Treasury"] for row in books) == history.paid_minor
        for account in ("Assets:Co-op clearing account", "Liabilities:Members"):
            assert [row[account] for row in books] == [0] * 4, account
        # After a seller's long absence, a paid order waits for its buyer's approval.
        payments = (coop.run("bert", schemas.GetJointPayment, reference=cart.reference) for cart in history.carts)
        waiting_minor = sum(row["amount"]["minor"] for view in payments for row in view["orders"] if not row["number"])
        assert [row["Liabilities:Joint payments held"] for row in books] == [0, -waiting_minor, 0, 0]
        assert list(map(coop.get_debt, SELLERS)) == [0, 0]
        assert [coop.export(name, "2027") for name in MEMBERS] == closed
