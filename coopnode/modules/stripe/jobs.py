"""Keep orders in step with the seller's Stripe account: create payment links, and record what was paid and paid back.

There is one procedure, which compares an order's events with what Stripe's API says now. Polling, webhooks and order
changes only decide when it runs. A payment is therefore never taken from a webhook's word, and a run that is repeated
or cut short by a crash is harmless:

- A Checkout page can be paid only after its link is committed as an order event, so every payable page is known.
- Payments, refunds and chargebacks are recorded under Stripe's IDs, which the order accepts once.
- A refund request is stored before Stripe is called, and its key is looked for among Stripe's refunds first.

A payment in test mode becomes a comment and never a payment event, so nothing that counts money can count it.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Sequence
from dataclasses import replace
from importlib import import_module
from typing import TYPE_CHECKING, Any

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.modules.stripe import service
from coopnode.modules.stripe.destinations import is_account_paused
from coopnode.modules.stripe.models import CheckoutSession, SessionState, StripeCallError, StripeDispute, StripeRefund
from coopnode.modules.stripe.service import STRIPE_JOB, PaymentTask, StripeFailure, update_task
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.jobs import JobKind, JobResult
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders import payments
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.orders.automatic_texts import TEST_PAYMENT
from coopnode.shop.payments import joint, recording, status
from coopnode.shop.payments.providers import RETURN_PATH
from coopnode.shop.payments.recording import ReportedTransaction

if TYPE_CHECKING:
    from coopnode.modules.stripe.gateway import StripeGateway

# An order that awaits a payment or a retry is checked after a tenth of the time since it changed, within these.
MIN_INTERVAL_MS = 5_000
MAX_INTERVAL_MS = 30 * 60_000

FOLLOW_UP_MS = 180 * DAY_MS
"""How long a paid order is still checked for refunds and chargebacks. Buyers usually have 120 days to dispute."""
MAX_LINKS_PER_ORDER = 20
"""Keeps a buyer from using up the seller's messages for the order, which are needed to record payments."""
RETRY_DELAYS_S = (*12 * [5], 60)
"""The shortest waits after a failure."""
_MAX_ERROR_CHARS = 300


class StripeReconciler:
    """Checks orders with Stripe."""

    def __init__(self, host: NodeHost) -> None:
        self._host = host

    async def run_job(self, job: JobRow) -> JobResult:
        """Check an order, and return when to do so again."""
        task = service.decode_task(job)
        cause = None
        try:
            sessions, is_waiting = await self._reconcile(task)
        except (StripeCallError, NodeError) as failure:
            sessions = []
            is_waiting = True
            cause = service.describe_failure(str(failure)[:_MAX_ERROR_CHARS])
        now_ms = self._host.context.env.now_ms()
        age_ms = now_ms - task.changed_ms
        if is_waiting:
            return JobResult(cause, next_ms=now_ms + min(max(age_ms // 10, MIN_INTERVAL_MS), MAX_INTERVAL_MS))
        if age_ms < FOLLOW_UP_MS and any(session.state is SessionState.PAID for session in sessions):
            return JobResult(next_ms=now_ms + max(age_ms // 30, DAY_MS))
        await self._host.write(_stop_checking, job)
        return JobResult()

    async def _reconcile(self, task: PaymentTask) -> tuple[list[CheckoutSession], bool]:
        """Bring one order up to date. Return its sessions, and whether any outcome is still expected."""
        order = await self._load(task)
        links = status.list_payment_links(order)
        if not links and status.get_link_request(order) is None:
            return [], False
        if _holds_test_money(order):
            await self._write(_reverse_test_payments, task.thread_id)
        gateway, is_test = await self._connect()
        if not is_test:  # a live key cannot see the pages that a test key has made
            links = [link for link in links if not link.is_test]
        amount_minor = await self._load_amount_minor(order)
        sessions = []
        refunds = {}
        disputes = []
        for session_id in dict.fromkeys(link.payment_id for link in links):
            session = await asyncio.to_thread(gateway.get_session, session_id)
            if session.state is SessionState.OPEN and not _is_payable(order, session, amount_minor):
                session = await asyncio.to_thread(gateway.expire_session, session_id)
            if session.state is SessionState.PAID and (is_test or session.is_test):
                await self._write(_report_test_payment, task.thread_id, session_id)
                continue
            if session.state is SessionState.PAID:
                payment = ReportedTransaction(
                    session_id, session.amount_minor, session.currency, PaymentKind.STRIPE.value
                )
                await self._write(recording.record_payment, task.thread_id, payment)
                refunds[session] = await asyncio.to_thread(gateway.list_refunds, session)
                await self._write(_record_refunds, task.thread_id, refunds[session])
                disputes += await asyncio.to_thread(gateway.list_disputes, session)
            sessions.append(session)
        if disputes:
            await self._write(_record_disputes, task.thread_id, disputes)
        if task.refund_key:
            await self._refund(gateway, task, order.currency, refunds)
        await self._send_link(gateway, task, sessions, is_test=is_test)
        is_pending = any(_is_pending(refund) for listed in refunds.values() for refund in listed)
        is_pending |= any(dispute.is_open for dispute in disputes)
        is_pending |= any(session.state in (SessionState.OPEN, SessionState.PROCESSING) for session in sessions)
        return sessions, is_pending

    async def _send_link(
        self, gateway: StripeGateway, task: PaymentTask, sessions: Sequence[CheckoutSession], *, is_test: bool
    ) -> None:
        """Answer the buyer's request for a payment link, or replace a test page once the key is live.

        At most one page of an order is open at a time.
        """
        order = await self._load(task)
        is_outdated = not is_test and status.is_in_test_mode(order) and status.is_awaiting_payment(order)
        is_needed = is_outdated or status.get_link_request(order) is not None
        if not is_needed or len(status.list_payment_links(order)) >= MAX_LINKS_PER_ORDER:
            return
        if any(session.state is SessionState.PROCESSING for session in sessions):
            return  # another page would invite paying twice
        if (amount_minor := await self._load_amount_minor(order)) <= 0:
            return
        session = next((session for session in sessions if session.state is SessionState.OPEN), None)
        if session is None:
            title = f"{self._host.context.config.name} {order.number or (order.quote or {})['payment_reference']}"
            page = task.thread_id.hex(), title, amount_minor, order.currency, self._get_return_url(order)
            session = await asyncio.to_thread(gateway.create_session, *page)
        body: EventBody = {
            "event": OrderEventKind.PAYMENT_LINK.value,
            "amount_minor": session.amount_minor,
            "payment_id": session.session_id,
            "until_ms": session.until_ms,
            "url": session.url,
        }
        await self._write(recording.send_seller_event, order, body)

    async def _refund(
        self,
        gateway: StripeGateway,
        task: PaymentTask,
        currency: str,
        refunds: dict[CheckoutSession, list[StripeRefund]],
    ) -> None:
        """Carry out what is left of the seller's refund request, newest payment first, and add to *refunds*."""

        def list_own() -> list[StripeRefund]:
            return [refund for listed in refunds.values() for refund in listed if refund.key == task.refund_key]

        error = ""
        for session, listed in reversed(refunds.items()):
            remaining_minor = task.refund_minor - sum(refund.amount_minor for refund in list_own())
            available_minor = session.amount_minor - sum(refund.amount_minor for refund in listed if not refund.failure)
            amount_minor = min(remaining_minor, available_minor)
            is_requested = any(refund.key == task.refund_key for refund in listed)
            if amount_minor <= 0 or session.currency != currency or is_requested:
                continue
            try:
                arguments = task.thread_id.hex(), session, amount_minor, task.refund_key
                listed.append(await asyncio.to_thread(gateway.create_refund, *arguments))
            except StripeCallError as failure:
                if not failure.is_final:
                    raise
                error = str(failure)[:_MAX_ERROR_CHARS]
                break
            await self._write(_record_refunds, task.thread_id, listed)
        own = list_own()
        if any(map(_is_pending, own)):
            return
        if sum(refund.amount_minor for refund in own if refund.has_succeeded) < task.refund_minor:
            error = error or next((refund.failure for refund in own if refund.failure), "charge_already_refunded")
        await self._write(
            lambda mailbox: update_task(mailbox.tx, task.thread_id, refund_key="", refund_minor=0, refund_error=error)
        )

    def _get_return_url(self, order: OrderState) -> str:
        requested = str((order.request or {}).get("return_url", ""))
        if re.fullmatch(r"https?://[^\s?#]+", requested):
            return requested
        return (self._host.context.config.public_url.rstrip("/") or self._host.url) + RETURN_PATH

    async def _connect(self) -> tuple[StripeGateway, bool]:
        """Return the seller's account, and whether its key is a test key."""
        credentials = await self._host.read(lambda tx: service.load_credentials(tx, self._host.context))
        if credentials is None:
            raise StripeCallError(StripeFailure.UNAUTHORIZED)
        try:
            module = await asyncio.to_thread(import_module, "coopnode.modules.stripe.gateway")
        except ImportError as error:
            raise NodeError(
                "Card payments need the Stripe library. Install it: pip install -r requirements/stripe.lock"
            ) from error
        gateway: StripeGateway = module.StripeGateway(credentials.api_key)
        return gateway, credentials.is_test

    async def _load(self, task: PaymentTask) -> OrderState:
        def load(tx: Transaction) -> OrderState:
            mailbox = MessageBox(tx, self._host.context)
            if not mailbox.can_auto_reply:
                raise NodeError("This node cannot send messages at the moment.")
            return recording.load_sale(tx, self._host.context, task.thread_id)

        return await self._host.read(load)

    async def _load_amount_minor(self, order: OrderState) -> int:
        """Return what a payment page should charge."""
        return order.balance_due_minor - await self._host.read(lambda tx: joint.get_postponed_minor(tx, order))

    async def _write(self, function: Callable[..., object], *args: Any) -> None:
        """Call `function(mailbox, *args)` in a write transaction."""
        await self._host.run_action(lambda tx: function(MessageBox(tx, self._host.context), *args))


def _is_payable(order: OrderState, session: CheckoutSession, amount_minor: int) -> bool:
    """Return whether an open page charges exactly the amount that the order needs now."""
    is_chosen = status.get_payment_kind(order) is PaymentKind.STRIPE
    return is_chosen and (session.amount_minor, session.currency) == (amount_minor, order.currency)


def _is_pending(refund: StripeRefund) -> bool:
    return not refund.has_succeeded and not refund.failure


def _report_test_payment(mailbox: MessageBox, thread_id: bytes, session_id: str) -> None:
    """Tell both sides once that the order's latest page was paid with test money."""
    order = recording.load_sale(mailbox.tx, mailbox.context, thread_id)
    if status.list_payment_links(order)[-1].payment_id == session_id and not status.has_test_payment(order):
        recording.send_seller_event(mailbox, order, {"event": OrderEventKind.COMMENT.value, "text": TEST_PAYMENT})


def _holds_test_money(order: OrderState) -> bool:
    """Return whether release 0.3 has recorded test payments as money, and no live page has been made since."""
    links = status.list_payment_links(order)
    is_recorded = any(payments.has_payment(order, link.payment_id) for link in links)
    return is_recorded and all(link.is_test for link in links) and service.get_refundable_minor(order) > 0


def _reverse_test_payments(mailbox: MessageBox, thread_id: bytes) -> None:
    """Take back what is left of an order's test payments, with a correction that both sides see."""
    order = recording.load_sale(mailbox.tx, mailbox.context, thread_id)
    session_id = status.list_payment_links(order)[-1].payment_id
    amount_minor = -service.get_refundable_minor(order)
    reversal = ReportedTransaction(f"{session_id}/test", amount_minor, order.currency, PaymentKind.STRIPE.value)
    recording.record_payment(mailbox, thread_id, reversal)
    _report_test_payment(mailbox, thread_id, session_id)


def _record_refunds(mailbox: MessageBox, thread_id: bytes, refunds: Sequence[StripeRefund]) -> None:
    """Record the refunds that have succeeded, and reverse those that were recorded and have since failed."""
    for refund in sorted(refunds, key=lambda refund: refund.has_succeeded):  # reversals make room for new refunds
        transaction = ReportedTransaction(
            refund.refund_id, refund.amount_minor, refund.currency, PaymentKind.STRIPE.value
        )
        if refund.has_succeeded:
            recording.record_refund(mailbox, thread_id, transaction)
        elif refund.failure and payments.has_payment(
            recording.load_sale(mailbox.tx, mailbox.context, thread_id), refund.refund_id
        ):
            reversal = replace(transaction, payment_id=f"{refund.refund_id}/failed", amount_minor=-refund.amount_minor)
            if recording.record_refund(mailbox, thread_id, reversal):
                update_task(mailbox.tx, thread_id, refund_error=refund.failure)


def _record_disputes(mailbox: MessageBox, thread_id: bytes, disputes: Sequence[StripeDispute]) -> None:
    """Record each chargeback as a reversed payment, and as a payment again once the seller has won."""
    for dispute in disputes:
        order = recording.load_sale(mailbox.tx, mailbox.context, thread_id)
        recorded = next((payment for payment in order.payments if payment.payment_id == dispute.dispute_id), None)
        if dispute.is_charged_back:
            # A bank may also take back what was already refunded, but an order cannot hold less than nothing.
            held = {**order.foreign_balances, order.currency: order.paid_minor - order.refunded_minor}
            held_minor = held.get(dispute.currency, 0)
            payment_id = dispute.dispute_id
            amount_minor = -min(dispute.amount_minor, max(held_minor, 0))
        else:
            payment_id = f"{dispute.dispute_id}/won"
            amount_minor = 0 if recorded is None else -recorded.amount_minor
        if amount_minor:
            transaction = ReportedTransaction(payment_id, amount_minor, dispute.currency, PaymentKind.STRIPE.value)
            recording.record_payment(mailbox, thread_id, transaction)
    task = service.get_task(mailbox.tx, thread_id)
    is_open = any(dispute.is_open for dispute in disputes)
    if is_open or task.refund_error == StripeFailure.DISPUTED:
        update_task(mailbox.tx, thread_id, refund_error=StripeFailure.DISPUTED if is_open else "")


def _stop_checking(tx: Transaction, job: JobRow) -> None:
    tx.jobs.delete(job_id=job.job_id, revision=job.revision)
    service.delete_unused_credentials(tx)


def _discard(tx: Transaction, _context: NodeContext, job: JobRow) -> None:
    if service.decode_task(job).refund_key:
        raise NodeError("A refund for this order is already in progress. Wait until Stripe has confirmed it.")
    _stop_checking(tx, job)


JOB_KINDS = (
    JobKind(
        STRIPE_JOB,
        Message("Card payment check"),
        lambda host, job: StripeReconciler(host).run_job(job),
        RETRY_DELAYS_S,
        max_workers=3,
        never_gives_up=True,
        discard=_discard,
        is_paused=is_account_paused,
    ),
)
