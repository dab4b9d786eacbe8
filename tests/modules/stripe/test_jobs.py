"""Card payments and refunds through Stripe's library, with outages, crashes and changing orders."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import AsyncIterator
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.stripe import gateway as stripe_gateway
from coopnode.modules.stripe import service as stripe_account
from coopnode.modules.stripe.models import StripeCallError
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.runtime.rpc_schemas import DiscardJobs
from coopnode.node.state import suspect_threads
from coopnode.node.storage import Transaction
from coopnode.shop.orders.automatic_texts import TEST_PAYMENT
from coopnode.shop.payments import recording
from coopnode.shop.payments.rpc_schemas import RemovePaymentMethod
from tests.modules.stripe.card_shop import CardShop
from tests.shop.payments.payment_steps import DAY_MINUTES, record
from tests.support.module_hooks import list_obligations
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc
from tests.support.stripe_server import API_KEY, TEST_API_KEY, running_stripe


@pytest.fixture
async def trial(shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[CardShop]:
    """The same shop with a test key."""
    async with running_stripe(monkeypatch, shop.net["anna"].context.env.now_ms) as stripe:
        card_shop = CardShop(shop, stripe)
        card_shop.set_key(TEST_API_KEY)
        card_shop.order = shop.buy(payment_method="stripe")
        yield card_shop


def count_test_payments(card: CardShop) -> int:
    """Return how often the buyer's node has been told of a test payment."""
    return sum(event["text"] == TEST_PAYMENT for event in card.shop.view_order("bert", card.order)["history"])


async def test_test_payment_is_reported_once_and_is_no_money(trial: CardShop) -> None:
    await trial.pay()
    trial.shop.send_event("anna", trial.order, "comment", text="Thank you.")  # has the order checked again
    await trial.poll()
    assert (trial.state, trial.payment["transactions"], trial.problems) == (("unpaid", 950), [], "")
    assert (trial.payment["is_test"], trial.payment["url"], count_test_payments(trial)) == (True, "", 1)
    with pytest.raises(InvalidInputError, match="no card payment left"):
        trial.refund(amount_minor=100)


async def test_session_that_is_not_in_live_mode_is_no_money_whatever_the_key(card: CardShop) -> None:
    await card.poll(0)
    card.stripe.last_session["livemode"] = False
    await card.pay()
    assert (card.state, count_test_payments(card)) == (("unpaid", 950), 1)


@pytest.mark.parametrize("is_paid", [False, True])
async def test_live_key_replaces_an_open_test_page(trial: CardShop, is_paid: bool) -> None:
    await trial.poll(0)
    if is_paid:
        trial.stripe.pay(trial.stripe.last_session)
    trial.set_key(API_KEY)
    await trial.poll(0)
    assert (trial.state, trial.problems, trial.payment["is_test"]) == (("unpaid", 950), "", False)
    assert trial.payment["url"].endswith("cs_live_1")
    await trial.pay()
    assert trial.state == ("paid", 0)


async def test_test_key_is_refused_while_real_payments_may_arrive(card: CardShop) -> None:
    await card.poll(0)
    with pytest.raises(InvalidInputError, match="test key would miss them"):
        card.set_key("sk_test_example")
    await card.pay()
    assert card.state == ("paid", 0)


async def test_test_payment_recorded_by_the_last_release_is_reversed(trial: CardShop) -> None:
    await trial.poll(0)
    trial.stripe.pay(trial.stripe.last_session)
    payment = recording.ReportedTransaction("cs_test_0", 950, "EUR", "stripe")
    thread_id = bytes.fromhex(trial.order)
    trial.context.write(lambda tx: recording.record_payment(MessageBox(tx, trial.context), thread_id, payment))
    await trial.poll()
    assert (trial.state, count_test_payments(trial)) == (("unpaid", 950), 1)
    trial.set_key(API_KEY)
    trial.shop.send_event("bert", trial.order, "request_payment_link")
    await trial.pay()
    await trial.poll(2 * DAY_MINUTES)
    assert trial.state == ("paid", 0)


async def test_payment_is_found_by_polling_and_recorded_once(card: CardShop) -> None:
    assert card.payment["link_status"] == "preparing"
    await card.poll(0)
    assert card.payment["url"] == "https://checkout.stripe.com/c/pay/cs_live_0"
    assert (card.stripe.last_session["amount_total"], card.stripe.last_session["currency"]) == (950, "eur")
    assert "Clara" not in str(card.stripe.calls)
    card.stripe.pay(card.stripe.last_session)
    await card.poll(0.1)
    assert card.state == ("paid", 0)
    await card.poll(DAY_MINUTES)
    assert [entry["payment_id"] for entry in card.payment["transactions"]] == ["cs_live_0"]


@pytest.mark.parametrize(("outcome", "state"), [("won", ("paid", 0)), ("lost", ("unpaid", 950))])
async def test_late_chargeback_is_recorded_once(card: CardShop, outcome: str, state: tuple[str, int]) -> None:
    await card.pay()
    card.shop.send_event("anna", card.order, "shipment")
    await card.poll(110 * DAY_MINUTES)
    dispute = card.stripe.add_dispute(card.stripe.last_session, "warning_needs_response")
    await card.poll(4 * DAY_MINUTES)
    assert (card.state, "has disputed" in card.problems) == (("paid", 0), True), "an inquiry takes no money"
    dispute["status"] = "needs_response"
    await card.poll()
    assert card.state == ("unpaid", 950)
    with pytest.raises(InvalidInputError, match="no card payment left"):
        card.refund(amount_minor=100)
    dispute["status"] = outcome
    await card.poll()
    await card.poll(2 * DAY_MINUTES)
    assert (card.state, card.problems) == (state, "")


async def test_chargeback_after_a_refund_takes_the_rest(card: CardShop) -> None:
    await card.pay()
    card.refund(amount_minor=200)
    await card.poll()
    card.stripe.add_dispute(card.stripe.last_session, "lost")
    await card.poll(DAY_MINUTES)
    assert [entry["amount"]["minor"] for entry in card.payment["transactions"]] == [950, -200, -750]


async def test_outage_is_explained_to_both_sides_and_loses_nothing(card: CardShop) -> None:
    card.stripe.is_down = True
    await card.poll(1)
    assert (card.payment["link_status"], "Stripe is not responding" in card.problems) == ("delayed", True)
    card.stripe.is_down = False
    await card.poll()
    card.stripe.pay(card.stripe.last_session)
    card.stripe.is_down = True
    await card.poll(40 * DAY_MINUTES)
    card.stripe.is_down = False
    await card.poll()
    assert (card.state, card.problems) == (("paid", 0), "")


async def test_crash_between_charge_and_record_is_repaired_after_a_restart(
    card: CardShop, monkeypatch: pytest.MonkeyPatch
) -> None:
    class CrashError(BaseException):
        pass

    def crash(*arguments: Any) -> None:
        record_payment(*arguments)
        raise CrashError

    record_payment = recording.record_payment
    with monkeypatch.context() as patch:
        patch.setattr(recording, "record_payment", crash)
        with pytest.raises(CrashError):
            await card.pay()
    assert card.state == ("unpaid", 950)
    card.shop.net.stop("anna")
    card.shop.net.start("anna")
    await card.poll(0)
    assert card.state == ("paid", 0)


async def test_page_whose_link_was_never_sent_is_not_offered(card: CardShop) -> None:
    card.stripe.loses_responses = True
    await card.poll(0)
    card.stripe.loses_responses = False
    await card.poll()
    assert card.payment["url"].endswith("cs_live_1")


async def test_page_is_closed_when_the_amount_changes(card: CardShop) -> None:
    await card.poll(0)
    record(card.shop, card.order, "cash", 200)
    assert (card.payment["link_status"], card.payment["url"]) == ("expired", "")
    for _ in range(2):
        card.shop.send_event("bert", card.order, "request_payment_link")
        await card.poll(0)
    sessions = [(session["status"], session["amount_total"]) for session in card.stripe.sessions.values()]
    assert sessions == [("expired", 950), ("open", 750)]
    card.shop.send_event("bert", card.order, "cancel")
    await card.poll(0)
    assert card.stripe.last_session["status"] == "expired"


async def test_page_from_before_a_theft_is_revoked_and_can_be_renewed(card: CardShop) -> None:
    def mark_as_returned(tx: Transaction) -> None:
        now_ms = card.context.env.now_ms()
        suspect_threads.start_watch(tx, now_ms)
        suspect_threads.record_recovered_message(tx, bytes.fromhex(card.order), now_ms)
        card.context.publisher.advance_epoch(tx)

    await card.poll(0)
    await card.write(mark_as_returned)
    card.shop.send_event("anna", card.order, "comment", text="Checking.")
    assert (card.payment["link_status"], card.payment["url"]) == ("expired", "")
    card.shop.send_event("bert", card.order, "request_payment_link")
    await card.poll(0)
    assert card.payment["link_status"] == "ready"


async def test_expired_page_ends_polling_and_can_be_renewed(card: CardShop) -> None:
    await card.poll(0)
    await card.poll(DAY_MINUTES + 1)
    assert card.payment["link_status"] == "expired"
    assert await card.read(lambda tx: tx.jobs.count()) == 0
    card.shop.send_event("bert", card.order, "request_payment_link")
    await card.pay()
    assert card.state == ("paid", 0)


@pytest.mark.parametrize(
    ("outcome", "status", "pages"), [("succeeded", "paid", 1), ("requires_payment_method", "unpaid", 2)]
)
async def test_no_second_page_while_a_slow_payment_is_processing(
    card: CardShop, outcome: str, status: str, pages: int
) -> None:
    await card.poll(0)
    card.stripe.pay(card.stripe.last_session, "processing")
    card.shop.send_event("bert", card.order, "request_payment_link")
    await card.poll(3 * DAY_MINUTES)
    assert (card.state, len(card.stripe.sessions)) == (("unpaid", 950), 1)
    card.stripe.pay(card.stripe.last_session, outcome)
    await card.poll()
    assert (card.state[0], len(card.stripe.sessions)) == (status, pages)


async def test_payment_that_crosses_a_cancellation_is_refunded_once(card: CardShop) -> None:
    await card.poll(0)
    card.shop.send_event("bert", card.order, "cancel")
    card.stripe.pay(card.stripe.last_session)
    await card.poll(0)
    assert card.state == ("refund_due", -950)
    card.refund()
    card.stripe.loses_responses = True
    await card.poll(0)
    with pytest.raises(InvalidInputError, match="already in progress"):
        card.refund()
    await card.poll(2 * DAY_MINUTES)
    assert (card.state, [refund["amount"] for refund in card.stripe.refunds]) == (("refunded", 0), [950])
    with pytest.raises(InvalidInputError, match="no card payment left"):
        card.refund()


async def test_refund_counts_only_while_stripe_says_it_succeeded(card: CardShop) -> None:
    await card.pay()
    card.shop.send_event("anna", card.order, "cancel", lines=[[1, 2]])
    with pytest.raises(InvalidInputError, match=r"up to .*9\.50"):
        card.refund(amount_minor=951)
    card.stripe.refund_status = ""
    card.refund()
    await card.poll(0)
    assert (card.state, "The refund failed" in card.problems) == (("refund_due", -200), True)
    card.stripe.refund_status = "pending"
    card.refund()
    await card.poll(0)
    assert (card.state, card.problems) == (("refund_due", -200), "")
    card.stripe.refunds[0]["status"] = "succeeded"
    await card.poll()
    assert card.state == ("paid", 0)
    card.stripe.refunds[0].update(status="failed", failure_reason="expired_or_canceled_card")
    await card.poll(DAY_MINUTES)
    assert (card.state, "expired_or_canceled_card" in card.problems) == (("refund_due", -200), True)


async def test_refund_made_in_the_dashboard_is_recorded(card: CardShop) -> None:
    await card.pay()
    card.stripe.add_refund("pi_live_0", 300)
    await card.poll(DAY_MINUTES)
    assert [entry["amount"]["minor"] for entry in card.payment["transactions"]] == [950, -300]
    assert card.state == ("paid", 0), "the refund lowers the price"


async def test_key_is_encrypted_never_shown_and_deleted_after_the_last_order(
    card: CardShop, caplog: pytest.LogCaptureFixture
) -> None:
    card.set_key("sk_live_revoked")
    await card.poll(0)
    assert "API key is missing, invalid" in card.problems
    assert "revoked" not in card.problems + caplog.text
    assert b"revoked" not in (await card.read(lambda tx: tx.meta.get("stripe_credentials")) or b"revoked")
    card.set_key(API_KEY)
    card.shop.net.run_operation("anna", rpc(RemovePaymentMethod), name="stripe")
    await card.pay()
    assert card.state == ("paid", 0)
    await card.poll(181 * DAY_MINUTES)
    assert not await card.read(stripe_account.has_credentials)


def test_amounts_follow_stripes_currency_rules() -> None:
    """The examples are from docs.stripe.com/currencies."""
    cases = {
        ("USD", 1_000): 1_000,
        ("JPY", 10): 10,
        ("ISK", 5): 500,
        ("UGX", 5): 500,
        ("KWD", 5_120): 5_120,
        ("MGA", 500): 5,
    }
    assert {case: stripe_gateway.to_stripe_amount(case[1], case[0]) for case in cases} == cases
    with pytest.raises(StripeCallError, match="cannot charge exactly"):
        stripe_gateway.to_stripe_amount(520, "MGA")


def test_node_does_not_import_stripe_until_it_is_used() -> None:
    code = "import sys, coopnode.node.server.app; sys.exit('stripe' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


async def test_refund_outlasts_any_outage_and_cannot_be_discarded(card: CardShop) -> None:
    await card.pay()
    card.stripe.is_down = True
    card.refund(amount_minor=100)
    for _ in range(15):
        await card.poll()
    with pytest.raises(NodeError, match="in progress"):
        card.shop.net.run_operation("anna", rpc(DiscardJobs), job="stripe")
    card.stripe.is_down = False
    await card.poll()
    assert [refund["amount"] for refund in card.stripe.refunds] == [100]


async def test_paid_order_is_an_obligation_while_it_can_be_disputed(card: CardShop) -> None:
    await card.pay()
    card.shop.send_event("anna", card.order, "shipment")
    assert list_obligations(card.context, "stripe") == [
        "Payment method: stripe",
        "Orders that are still checked with Stripe: 1",
    ]
    await card.poll(200 * DAY_MINUTES)
    assert list_obligations(card.context, "stripe") == ["Payment method: stripe"]
