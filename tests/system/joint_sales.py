"""One member collects for another, from the license to the month's settlement."""

from __future__ import annotations

import time
from dataclasses import replace
from functools import partial

from coopnode.protocol.durations import DAY_MS
from tests.support.order_environment import BILLING
from tests.system import checks, operators, trade, votes
from tests.system.coop import Coop
from tests.system.model import BOX_SKU, PRICE_MINOR, CollectingModel, JointCart

IBAN = "DE89370400440532013000"
REMITTANCE_MINOR = 300
LICENSE_LIMIT = "200"
"""Unpaid orders may use only half of it, which must cover two carts of the largest size."""


def sell_together(coop: Coop) -> None:
    """With all nodes running, let the founder collect for another member. Check the money after each step."""
    collector, *others = coop.members.values()
    seller = coop.rng.choice(others)
    model = CollectingModel(collector.name, seller.name)
    check = partial(coop.clock.retry, partial(checks.check_collecting, coop, model))
    _grant_license(coop, model)
    first = _check_out(coop, model)
    second = _check_out(coop, model)
    check()
    _clear_balance(coop, first)
    check()

    seller.stop()
    _clear_balance(coop, second)
    operators.start_nodes([seller])
    check()

    order = first.orders[-1]
    seller.call(
        "order.submit_action", order=trade.find_answered(seller, order), action="cancel", data={"lines": [[0, 1]]}
    )
    order.quantity -= 1
    order.refunded_minor = PRICE_MINOR
    _clear_balance(coop, first)
    check()

    seller.call("joint_payment.received", member=collector.name, amount=_format_amount(REMITTANCE_MINOR))
    model.passed_on_minor += REMITTANCE_MINOR
    check()
    _issue_invoices(coop, model)
    _settle(coop, model)
    check()


def _grant_license(coop: Coop, model: CollectingModel) -> None:
    coop.log(f"{model.seller} licenses {model.collector} to collect")
    collector = coop.members[model.collector]
    seller = coop.members[model.seller]
    collector.call("payment.add", method={"kind": "transfer", "iban": IBAN})
    seller.call("joint_payment.license", member=collector.name, limit=LICENSE_LIMIT)
    coop.clock.retry(partial(collector.call, "joint_payment.accept", member=seller.name))
    cart = {"items": [{"member": member.member_id, "sku": BOX_SKU, "quantity": 1} for member in (collector, seller)]}
    coop.clock.wait_for(lambda: collector.http("/api/v1/cart/estimate", cart)["joint_payment"], "a joint payment")


def _check_out(coop: Coop, model: CollectingModel) -> JointCart:
    site = coop.members[model.collector]
    own = trade.create_order(coop, site, site)
    collected = replace(own, seller=model.seller, quantity=own.quantity + 1)
    coop.sales.orders.append(collected)
    trade.check_out(coop, own, collected, payment_method="joint:transfer")
    cart = JointCart([own, collected], trade.view_checkout(coop, own)["joint_payment"]["payment"]["reference"])
    model.carts.append(cart)
    return cart


def _clear_balance(coop: Coop, cart: JointCart) -> None:
    """Let the collector take or refund what is due, once the buyer sees it."""
    coop.clock.retry(partial(checks.check_joint_cart, coop, cart))
    coop.log(f"{cart.orders[0].customer} pays {_format_amount(cart.due_minor)}")
    operation = "joint_payment.record" if cart.due_minor > 0 else "joint_payment.refund"
    collector = coop.members[cart.orders[0].site]
    collector.call(operation, reference=cart.reference, amount=_format_amount(abs(cart.due_minor)))
    cart.paid_minor += cart.due_minor


def _issue_invoices(coop: Coop, model: CollectingModel) -> None:
    for cart in model.carts:
        for order in cart.orders:
            seller = coop.members[order.seller]
            order_id = trade.find_answered(seller, order)
            seller.call("invoice.issue", order=order_id, billing=BILLING)
            order.numbers = trade.get_numbers(seller.call("order.show", order=order_id, side="seller"))


def _settle(coop: Coop, model: CollectingModel) -> None:
    treasurer = votes.elect(coop, "treasurer")
    month = _get_month(coop)  # The first treasurer's first statement has all that was collected before.
    while _get_month(coop) == month:
        coop.clock.jump(7 * DAY_MS)
    coop.clock.retry(partial(checks.check_statements, coop, model, month))
    coop.log(f"{treasurer} settles {_format_amount(model.owed_minor)} for {month}")
    treasurer.call("treasury.mark_paid", member=model.collector, period=month, expected_minor=-model.owed_minor)
    treasurer.call("treasury.mark_paid", member=model.seller, period=month, expected_minor=model.owed_minor)
    model.passed_on_minor += model.owed_minor
    coop.clock.retry(partial(checks.check_statements, coop, model, month))


def _get_month(coop: Coop) -> str:
    return time.strftime("%Y-%m", time.gmtime(coop.clock.now_ms() / 1_000))


def _format_amount(minor: int) -> str:
    return f"{minor / 100:.2f}"
