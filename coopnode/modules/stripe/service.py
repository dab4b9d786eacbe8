"""The seller's Stripe credentials, and the queue of orders to check with Stripe.

Credentials are encrypted with the node's keys and never appear in logs, responses or messages. Nothing here uses the
network or imports the Stripe library.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from enum import StrEnum
from importlib.util import find_spec

import msgspec
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.modules.stripe import MODULE
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.orders.events import PaymentKind
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.payments import methods, status, views
from coopnode.shop.payments.providers import PaymentProvider
from coopnode.shop.payments.rpc_schemas import StripeOrderStatus

STRIPE_JOB = "stripe"
"""Checks the order whose ID is its key. It repeats while the order awaits anything or was paid recently."""
WEBHOOK_PATH = "/webhooks/stripe"
CREDENTIALS_KEY = "stripe_credentials"


@dataclass(frozen=True, slots=True)
class StripeCredentials:
    """An API key, and the signing secret of the webhook if there is one."""

    api_key: str = field(repr=False)
    webhook_secret: str = field(repr=False)

    @property
    def is_test(self) -> bool:
        """Whether the key is for test mode or a sandbox. Such a key sees no live object, and a live key no other."""
        return self.api_key.startswith(("rk_test_", "sk_test_"))


class PaymentTask(msgspec.Struct, frozen=True):
    """The payload of an order's job."""

    thread_id: bytes
    changed_ms: int = 0
    """When a check was last requested."""
    refund_key: str = ""
    """The idempotency key of the refund that the seller has requested; "" if none is in progress."""
    refund_minor: int = 0
    refund_error: str = ""
    """Why the last refund failed, or that the payment is disputed."""


class StripeFailure(StrEnum):
    """Failures that have a message of their own. Any other is stored as Stripe worded it."""

    UNREACHABLE = "unreachable"
    UNAUTHORIZED = "unauthorized"
    DISPUTED = "disputed"


def load_credentials(tx: Transaction, context: NodeContext) -> StripeCredentials | None:
    """Return the credentials, or None if there are none or they were encrypted with keys that the node has lost."""
    return decrypt_credentials(tx, context.keys)


def decrypt_credentials(tx: Transaction, keys: keystore.MemberKeys) -> StripeCredentials | None:
    """Like `load_credentials`, with only the keys."""
    ciphertext = tx.meta.get(CREDENTIALS_KEY)
    if ciphertext is None:
        return None
    try:
        return StripeCredentials(*decrypt_secret(keys, ciphertext, CREDENTIALS_KEY).decode().split("\n"))
    except SecretDecryptionError:
        return None


def save_credentials(mailbox: MessageBox, api_key: str, webhook_secret: str) -> None:
    """Store credentials, keeping those that are not given, and check all open orders. Raises InvalidInputError."""
    tx = mailbox.tx
    context = mailbox.context
    if find_spec("stripe") is None:
        raise InvalidInputError(
            "Card payments need the Stripe library. Install it: pip install -r requirements/stripe.lock"
        )
    stored = load_credentials(tx, context) or StripeCredentials("", "")
    api_key = api_key.strip() or stored.api_key
    webhook_secret = webhook_secret.strip() or stored.webhook_secret
    if not re.fullmatch(r"[sr]k_(test|live)_\w{1,255}", api_key, re.ASCII):
        raise InvalidInputError("Enter a restricted or secret Stripe API key. It starts with rk_ or sk_.").for_field(
            "api_key"
        )
    if not re.fullmatch(r"(whsec_[!-~]{1,255})?", webhook_secret):
        raise InvalidInputError("The signing secret of a Stripe webhook starts with whsec_.").for_field(
            "webhook_secret"
        )
    is_test = StripeCredentials(api_key, webhook_secret).is_test
    if is_test and stored.api_key and not stored.is_test and tx.jobs.count(kind=STRIPE_JOB):
        raise InvalidInputError(
            "Real payments are still checked with your live key, and a test key would miss them. Enter a live key."
        ).for_field("api_key")
    secret = f"{api_key}\n{webhook_secret}".encode()
    tx.meta.set(CREDENTIALS_KEY, encrypt_secret(context.keys, secret, CREDENTIALS_KEY, context.env.random_bytes))
    tx.modules.enable(MODULE)
    is_going_live = stored.is_test and not is_test  # the open test pages must then be replaced
    for job in _list_jobs(tx):
        if is_going_live or _describe_problem(job):
            request_check(tx, context, job.subject_id)


def is_in_test_mode(tx: Transaction, context: NodeContext) -> bool:
    """Return whether the stored key is a test key."""
    credentials = load_credentials(tx, context)
    return credentials is not None and credentials.is_test


def delete_unused_credentials(tx: Transaction) -> None:
    """Delete the credentials once Stripe is no longer offered and no order needs them."""
    is_offered = any(method.kind == PaymentKind.STRIPE for method in methods.load_payment_methods(tx))
    if not is_offered and not tx.jobs.count(kind=STRIPE_JOB):
        tx.meta.set(CREDENTIALS_KEY, None)


def has_credentials(tx: Transaction) -> bool:
    """Return whether credentials are stored."""
    return tx.meta.get(CREDENTIALS_KEY) is not None


def watch_order(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> None:
    """Have a changed order checked with Stripe if it has or needs a payment link.

    The queue thus follows from the orders' events, and refills itself when they are recovered after a restore.
    """
    if status.get_link_request(order) is not None or (status.list_payment_links(order) and has_credentials(mailbox.tx)):
        request_check(mailbox.tx, mailbox.context, thread_id)


def request_check(tx: Transaction, context: NodeContext, thread_id: bytes) -> None:
    """Have an order checked with Stripe right after the transaction commits."""
    now_ms = context.env.now_ms()
    payload = msgspec.json.encode(msgspec.structs.replace(get_task(tx, thread_id), changed_ms=now_ms))
    if job := tx.jobs.get(STRIPE_JOB, thread_id.hex()):  # the new revision keeps it due if it is running now
        tx.jobs.save(replace(job, payload=payload, due_ms=0, revision=job.revision + 1))
    else:
        tx.modules.enable(MODULE)
        tx.jobs.add(JobRow(STRIPE_JOB, thread_id.hex(), now_ms, payload, subject_id=thread_id, origin="Stripe"))


def request_refund(mailbox: MessageBox, thread_id: bytes, amount_minor: int) -> None:
    """Have an amount paid back with the order's next check."""
    request_check(mailbox.tx, mailbox.context, thread_id)
    refund_key = mailbox.context.env.random_bytes(16).hex()
    update_task(mailbox.tx, thread_id, refund_key=refund_key, refund_minor=amount_minor, refund_error="")


def get_task(tx: Transaction, thread_id: bytes) -> PaymentTask:
    """Return the payload of an order's job, or an empty one."""
    job = tx.jobs.get(STRIPE_JOB, thread_id.hex())
    return PaymentTask(thread_id) if job is None else decode_task(job)


def decode_task(job: JobRow) -> PaymentTask:
    """Return the payload of a job."""
    return msgspec.json.decode(job.payload, type=PaymentTask)


def update_task(tx: Transaction, thread_id: bytes, **changes: str | int) -> None:
    """Change fields of `PaymentTask` in an order's job."""
    if job := tx.jobs.get(STRIPE_JOB, thread_id.hex()):
        task = msgspec.structs.replace(decode_task(job), **changes)
        tx.jobs.save(replace(job, payload=msgspec.json.encode(task)))


def get_refundable_minor(order: OrderState) -> int:
    """Return how much of an order's payments Stripe can still pay back."""
    held_minor = sum(
        transaction.amount.minor
        for transaction in views.list_transactions(order)
        if transaction.payment_id
        and (transaction.method, transaction.amount.currency) == (PaymentKind.STRIPE, order.currency)
    )
    return max(0, min(held_minor, order.paid_minor - order.refunded_minor))


def build_stripe_status(tx: Transaction, thread_id: bytes, order: OrderState) -> StripeOrderStatus:
    """Return the seller's view of an order's Stripe payments."""
    job = tx.jobs.get(STRIPE_JOB, thread_id.hex())
    task = get_task(tx, thread_id)
    return StripeOrderStatus(
        PriceSchema.from_minor(get_refundable_minor(order), order.currency),
        PriceSchema.from_minor(task.refund_minor, order.currency) if task.refund_key else None,
        _describe_problem(job) if job else None,
    )


def list_problems(tx: Transaction) -> list[tuple[bytes, Message]]:
    """Return the orders whose last check or refund failed, newest first."""
    return [(job.subject_id, problem) for job in _list_jobs(tx) if (problem := _describe_problem(job))]


def _list_jobs(tx: Transaction) -> list[JobRow]:
    return tx.jobs.list_latest(tx.jobs.count(kind=STRIPE_JOB), kind=STRIPE_JOB)


def describe_failure(error: str) -> Message:
    """Return why an order could not be checked, given a `StripeFailure` or any other text."""
    if error == StripeFailure.UNREACHABLE:
        return Message("Stripe is not responding. This order is checked again automatically; no payment is lost.")
    if error == StripeFailure.UNAUTHORIZED:
        return Message("Your Stripe API key is missing, invalid or lacks permissions. Enter it again under Payments.")
    return Message("This order could not be checked with Stripe and will be retried: {detail}", detail=error)


def _describe_problem(job: JobRow) -> Message | None:
    if job.cause is not None:
        return job.cause
    task = decode_task(job)
    if task.refund_error == StripeFailure.DISPUTED:
        return Message("The buyer has disputed this payment with their bank. Respond in Stripe's dashboard.")
    if task.refund_error:
        return Message("The refund failed and the buyer has not received it: {detail}", detail=task.refund_error)
    return None


PROVIDER = PaymentProvider(
    save_credentials,
    delete_unused_credentials,
    is_in_test_mode,
    lambda tx: WEBHOOK_PATH if has_credentials(tx) else "",
    list_problems,
    watch_order,
    build_stripe_status,
    request_refund,
)
