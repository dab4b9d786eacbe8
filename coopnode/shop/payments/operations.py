"""RPC operations on payment methods and Stripe refunds."""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.money import format_money
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import PaymentKind
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.operations import check_version, find_receivable
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import methods, recording
from coopnode.shop.payments import rpc_schemas as schemas
from coopnode.shop.payments.destinations import send_withheld_details
from coopnode.shop.payments.providers import PROVIDERS, find_order_provider, is_test_method
from coopnode.shop.payments.status import get_balance_minor

MAX_LISTED_PROBLEMS = 20


def add_payment_method(tx: Transaction, context: NodeContext, request: schemas.AddPaymentMethod) -> PublishResult:
    """Add a payment method, or replace the one with the same name in its place."""
    method = methods.validate_payment_method(tx, context, request.method)
    mailbox = MessageBox(tx, context)
    if provider := PROVIDERS.find(method.kind):
        provider.save_credentials(mailbox, request.api_key, request.webhook_secret)
    by_name = {existing.name.casefold(): existing for existing in (*methods.load_payment_methods(tx), method)}
    methods.save_payment_methods(tx, context, list(by_name.values()))
    send_withheld_details(tx, context)
    if provider := PROVIDERS.find(PaymentKind.STRIPE):
        provider.delete_unused_credentials(tx)
    return PublishResult(get_publication_status(tx, context))


def remove_payment_method(tx: Transaction, context: NodeContext, request: schemas.RemovePaymentMethod) -> PublishResult:
    """Stop offering a payment method."""
    if not methods.remove_payment_methods(
        tx, context, lambda method: method.name.casefold() == request.name.casefold()
    ):
        raise NotFoundError("You have not set up a payment method named '{name}'.", name=truncate_input(request.name))
    if provider := PROVIDERS.find(PaymentKind.STRIPE):
        provider.delete_unused_credentials(tx)
    return PublishResult(get_publication_status(tx, context))


def list_payment_methods(
    tx: Transaction, context: NodeContext, _: schemas.ListPaymentMethods
) -> schemas.PaymentMethodList:
    """Return this member's payment methods, and the orders that have a problem with Stripe."""
    configured = methods.load_payment_methods(tx)
    public_url = context.config.public_url.rstrip("/")
    provider = PROVIDERS.find(PaymentKind.STRIPE)
    webhook_path = provider.get_webhook_path(tx) if provider else ""
    messages = provider.list_problems(tx) if provider else []
    problems = [
        schemas.StripeProblem(row.number or row.thread_id.hex(), message)
        for thread_id, message in messages[:MAX_LISTED_PROBLEMS]
        if (row := tx.table(OrderTable).get(thread_id, OrderSide.SELLER))
    ]
    return schemas.PaymentMethodList(
        get_publication_status(tx, context),
        configured or list(methods.DEFAULT_METHODS),
        not configured,
        public_url + webhook_path if public_url and webhook_path else "",
        problems,
        [method.name for method in configured if is_test_method(tx, context, method)],
    )


def refund_card_payment(tx: Transaction, context: NodeContext, request: schemas.RefundCardPayment) -> PriceSchema:
    """Queue a refund through Stripe and return its amount."""
    mailbox = MessageBox(tx, context)
    thread_id = find_receivable(tx, request.order).thread_id
    order = recording.load_sale(tx, context, thread_id)
    check_version(order, request.expected_version)
    provider = find_order_provider(order)
    status = None if provider is None else provider.build_status(tx, thread_id, order)
    if status is not None and status.pending_refund:
        raise InvalidInputError("A refund for this order is already in progress. Wait until Stripe has confirmed it.")
    refundable_minor = 0 if status is None else status.refundable.minor
    if provider is None or not refundable_minor:
        raise InvalidInputError("This order has no card payment left to refund.")
    amount_minor = request.amount_minor
    if amount_minor is None:
        if get_balance_minor(order) >= 0:
            raise InvalidInputError("No refund is due. To refund an amount anyway, enter it explicitly.")
        amount_minor = min(-get_balance_minor(order), refundable_minor)
    if not 0 < amount_minor <= refundable_minor:
        raise InvalidInputError(
            "Enter an amount above zero and up to {limit}.", limit=format_money(refundable_minor, order.currency)
        )
    provider.request_refund(mailbox, thread_id, amount_minor)
    return PriceSchema.from_minor(amount_minor, order.currency)


OPERATIONS = (
    mutation(schemas.AddPaymentMethod, add_payment_method),
    mutation(schemas.RemovePaymentMethod, remove_payment_method),
    query(schemas.ListPaymentMethods, list_payment_methods),
    mutation(schemas.RefundCardPayment, refund_card_payment),
)
