"""Checkout, and access to its orders by private link.

The link's access token is the only credential, and orders are stored under its hash. It is also an idempotency key:
checking out twice with the same token orders once.
"""

from __future__ import annotations

import hashlib
import hmac
from base64 import urlsafe_b64encode
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import count
from typing import Any

from msgspec import Struct
from msgspec.structs import asdict

from coopnode.common.email_addresses import parse_email
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import STOREFRONT
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.protocol.messaging.messages import get_party_member_id, make_thread_id
from coopnode.protocol.orders.bodies import JointPaymentTerms
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, OrderEventKind, ShippingKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests import blocklist, email_consent, retention
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.cart.models import StorefrontReferral
from coopnode.shop.cart.pricing_inputs import SellerTerms, require_orderable
from coopnode.shop.legal import withdrawals
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import NotificationTable
from coopnode.shop.orders import (
    buyer_automation,
    email_status,
    emailed_tokens,
    loading,
    purchase_order_lines,
    seen_goods,
    stalled_orders,
)
from coopnode.shop.orders import notifications as order_notifications
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders import views as order_views
from coopnode.shop.orders.amendments.repricing import has_catalog_prices
from coopnode.shop.orders.automatic_texts import ERASURE_REQUEST
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.descriptions import RECEIPT_EVENTS
from coopnode.shop.orders.guest_quotas import check_guest_quota
from coopnode.shop.orders.offer_schemas import DELIVERY_METHOD_NAME, SellerOffer
from coopnode.shop.orders.purchase_order_lines import PurchaseOrderLine
from coopnode.shop.orders.quotes import NO_SHIPPING_METHOD_NAME, PICKUP_METHOD_NAME, is_pickup_name
from coopnode.shop.orders.rpc_schemas import OrderView
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow, OrderTable, PriceLimitRow
from coopnode.shop.payments.joint import find_joint_payment
from coopnode.shop.payments.methods import list_announced_methods
from coopnode.shop.payments.schemas import JointPaymentSchema
from coopnode.shop.payments.status import (
    JOINT_PREFIX,
    PREPAID_KINDS,
    get_balance_minor,
    get_link_request,
    get_payment_kind,
)

ACCESS_TOKEN_BYTES = 21
COMMITTING_EVENTS = (OrderEventKind.PLACE_ORDER, OrderEventKind.ACCEPT_AMENDMENT)
"""The buyer's events that agree to a price."""
_REPEATABLE_EVENTS = (
    OrderEventKind.CLOSE_DISPUTE,
    OrderEventKind.COMMENT,
    OrderEventKind.DISPUTE,
    OrderEventKind.REPORT_PAYMENT,
    OrderEventKind.REQUEST_PAYMENT_LINK,
)
"""The buyer's events whose number the order's state does not limit."""
MAX_UNANSWERED_EVENTS = 10
MAX_SELLERS_PER_CHECKOUT = 20
"""Limit on sellers per checkout, since each one receives a message and reserves stock."""


@dataclass(frozen=True, slots=True)
class SellerOrderDraft:
    """The items to request from one seller."""

    seller: bytes
    items: tuple[tuple[str, Quantity], ...]
    """(SKU, quantity)"""
    price_limit: PriceLimit | None
    """None if the buyer wants to review the quote first."""
    stops: tuple[tuple[bytes, int], ...] = ()
    """For a pickup route: (seller, grams) at each stop."""
    referral: StorefrontReferral | None = None
    """The referring storefront."""
    payment_method: str = ""
    """Name or kind of the payment method; empty for the seller's first."""
    offer_id: bytes | None = None
    """The seller's offer at negotiated prices that this order accepts."""
    delivery_date: str = ""
    """YYYY-MM-DD, if the shipping method has fixed days; empty for the earliest."""
    thread_subject: bytes = b""
    """A secret from which the order's ID is derived; see `request_quote`."""

    discount_key: bytes = b""
    note: str = ""
    purchase_order_lines: tuple[PurchaseOrderLine, ...] = ()
    """The buyer's own lines, for the seller's documents to cite."""

    @property
    def is_paid_jointly(self) -> bool:
        """Whether the buyer wants to pay this site instead of the seller."""
        return self.payment_method.startswith(JOINT_PREFIX)

    @classmethod
    def from_offer(cls, seller: bytes, offer: SellerOffer, max_total_minor: int) -> SellerOrderDraft:
        """Return the order that accepts an offer. It is placed automatically unless the quote has worse terms."""
        method = PICKUP_METHOD_NAME if offer.delivery is None else DELIVERY_METHOD_NAME
        method = NO_SHIPPING_METHOD_NAME if offer.is_intangible else method
        payment, days = (offer.payment["kind"], offer.payment.get("due_days", 0)) if offer.payment else ("", 0)
        limit = PriceLimit(max_total_minor, offer.currency, method, None, days, seen_goods.from_lines(offer.lines))
        return cls(seller, offer.items, limit, payment_method=payment, offer_id=bytes.fromhex(offer.id))


class CheckoutOrderView(OrderView, kw_only=True):
    """The buyer's view of an order, with the terms that they accepted at checkout."""

    max_total: PriceSchema | None
    """The price limit, while it applies."""
    can_cancel_items: bool
    """Whether the buyer can cancel a part. An offer, a group buy share and an unaccepted order end only as a whole."""
    is_pickup: bool
    """Whether the buyer has chosen pickup, even if the seller has not answered yet."""
    is_waiting_for_stops: bool
    """Whether this is a pickup route (delivery from several sellers) that is ordered once all of them respond."""
    has_limit_lapsed: bool
    """Whether the quote keeps the price limit, but came too late to be ordered automatically."""
    changed_goods: list[Message]
    """How the quote's goods differ from those that the buyer saw."""
    has_new_legal_texts: bool
    """Whether the quote names other legal texts than the buyer was shown."""


class RepeatableCheckout(Struct, frozen=True):
    """A checkout with one seller that this node may be asked for more than once."""

    access_token: str
    thread_subject: bytes
    """For its `SellerOrderDraft`."""
    order: OrderRow | None
    """The buyer's side of the order, if it exists already."""


def find_repeatable_checkout(tx: Transaction, context: NodeContext, seller: bytes, key: str) -> RepeatableCheckout:
    """Return the checkout for a secret *key* from `keystore.derive_secret`. Save a new one's token after `check_out`.

    The key decides the order's ID, but not its token, because an old disk can derive the same key.
    """
    for number in count(1):
        subject = _derive_thread_subject(key, seller, number)
        thread_id = make_thread_id(ORDER_MESSAGE_KIND, context.member_id, seller, subject)
        order = tx.table(OrderTable).get(thread_id, GUEST_SIDE) or tx.table(OrderTable).get(thread_id, OrderSide.BUYER)
        if order is not None and order.cart_id is not None:
            # Release 0.3 used the key as the token, and did not always save it.
            token = order_notifications.get_access_token(tx, context, order.cart_id) or key
            return RepeatableCheckout(token, subject, order)
        if not tx.messages.is_thread_deleted(thread_id):
            break
    return RepeatableCheckout(generate_access_token(context.env), subject, None)


def _derive_thread_subject(secret: str, seller: bytes, number: int) -> bytes:
    return hmac.digest(secret.encode(), b"%b%d" % (seller, number), "sha256")


def generate_access_token(env: Environment) -> str:
    """Return a random 28-character access token."""
    return urlsafe_b64encode(env.random_bytes(ACCESS_TOKEN_BYTES)).decode()


def check_out(
    tx: Transaction,
    context: NodeContext,
    access_token: str,
    drafts: Sequence[SellerOrderDraft],
    customer: Mapping[str, Any],
    destination: Mapping[str, Any],
    *,
    seat: int = buyer_automation.GUEST_SEAT,
    verified_email: str = "",
    company_seed: bytes | None = None,
) -> bool:
    """Check out a cart by sending a quote request to every seller.

    Return whether the checkout is new. Nothing is sent if the access token was already used, or if InvalidInputError or
    NodeError is raised. *verified_email* is the lowercase address of a buyer who is signed in, which needs no
    confirmation. *company_seed* signs an approved `BusinessCheckout`.
    """
    checkout_id = hash_access_token(access_token)
    mailbox = MessageBox(tx, context)
    if tx.table(OrderTable).list_by_cart(checkout_id) or (
        company_seed is None and guest_hooks.find_business_checkout.run_until_result(tx, checkout_id)
    ):
        return False
    if not 0 < len(drafts) <= MAX_SELLERS_PER_CHECKOUT:
        raise InvalidInputError("A cart must contain items from 1 to {limit} shops.", limit=MAX_SELLERS_PER_CHECKOUT)
    if not (context.is_member or context.has_left) or not mailbox.can_send_for_guests:
        raise NodeError(
            "This site cannot take orders right now. Please order through another member's site.",
            status=503,
            code="no_orders",
        )
    if verified_email and any(draft.seller == context.member_id for draft in drafts):
        if blocklist.identify_email(verified_email).id in blocklist.load_blocked(tx):
            raise InvalidInputError(
                "This shop does not take orders from you or through this site. Please contact the shop."
            )
        if parse_email(customer.get("email", "")).lower() == verified_email and context.config.smtp_server:
            # This node decides on its own sale at once. Email about it starts below, with the confirmation.
            subscription = email_consent.identify_subscription(context, checkout_id, verified_email)
            tx.table(EmailSubscriptionTable).add(*subscription, EmailConsent.WITHDRAWN)
    is_guest = seat == buyer_automation.GUEST_SEAT
    is_emailed = is_guest and order_notifications.can_email(tx, context, customer.get("email", ""), verified_email)
    joint_terms = _build_joint_terms(tx, context, checkout_id, drafts, is_guest=is_guest)
    counts = Counter[bytes]()
    for draft in drafts:
        counts[draft.seller] += 1
        require_orderable(tx, context, draft.seller, (sku for sku, _quantity in draft.items))
        request_fields = {**destination, **_build_request_fields(tx, draft, joint_terms)}
        if is_guest and draft.seller != context.member_id:
            request_fields["emails_buyer"] = is_emailed
            request_fields["email_by_seller"] = not context.config.smtp_server
        # IDs that follow from the token make a checkout that is sent again after a restore the same orders.
        subject = draft.thread_subject or _derive_thread_subject(access_token, draft.seller, counts[draft.seller])
        if not draft.thread_subject:
            _refuse_revoked_token(tx, make_thread_id(ORDER_MESSAGE_KIND, context.member_id, draft.seller, subject))
        buyer_automation.request_quote(
            mailbox,
            draft.seller,
            draft.items,
            request_fields,
            customer,
            checkout_id,
            seat=seat,
            price_limit=draft.price_limit,
            payment_method=draft.payment_method,
            note=draft.note,
            thread_subject=subject,
            company_seed=company_seed,
        )
    if is_emailed:
        order_notifications.save_access_token(tx, context, checkout_id, access_token)
        email = parse_email(customer["email"])
        order_notifications.queue_first_email(
            tx, context, checkout_id, email, is_verified=email.lower() == verified_email
        )
    return True


def _refuse_revoked_token(tx: Transaction, thread_id: bytes) -> None:
    """Keep a link that was erased or replaced from getting its order back by checking out again."""
    row = tx.table(OrderTable).get(thread_id, GUEST_SIDE)
    if row is not None and (row.cart_id is not None or tx.table(OrderTable).is_guest_access_revoked(thread_id)):
        raise NodeError("This order link is no longer valid. Start a new order.", status=409)


@Hook
def start_joint_payment(
    tx: Transaction, context: NodeContext, checkout_id: bytes, drafts: Sequence[SellerOrderDraft]
) -> JointPaymentTerms | None:
    """Return the terms on which this site collects for all of these orders, or None if it cannot."""


def _build_joint_terms(
    tx: Transaction, context: NodeContext, checkout_id: bytes, drafts: Sequence[SellerOrderDraft], *, is_guest: bool
) -> JointPaymentTerms | None:
    chosen = [draft for draft in drafts if draft.is_paid_jointly]
    if not chosen:
        return None
    if is_guest and (terms := start_joint_payment.run_until_result(tx, context, checkout_id, chosen)):
        return terms
    raise InvalidInputError("These orders cannot be paid together in this way. Choose how to pay again.")


def _build_request_fields(
    tx: Transaction, draft: SellerOrderDraft, joint_terms: JointPaymentTerms | None
) -> dict[str, object]:
    fields = {
        "joint_payment": draft.is_paid_jointly and joint_terms,
        "stops": [list(stop) for stop in draft.stops],
        "offer": draft.offer_id,
        "delivery_date": draft.delivery_date,
        "discount_key": draft.discount_key,
        purchase_order_lines.FIELD: purchase_order_lines.encode_lines(draft.purchase_order_lines),
        "referrer": draft.referral and _has_storefront(tx, draft.referral) and draft.referral.to_body(),
    }
    return {name: value for name, value in fields.items() if value}


def _has_storefront(tx: Transaction, referral: StorefrontReferral) -> bool:
    """Return whether the storefront is published. A buyer can name any, and its keeper would earn a commission."""
    key = referral.storefront.encode(errors="replace")
    return tx.catalogs.get(StreamId(referral.member_id, STREAM_PUBLIC), STOREFRONT, key) is not None


def list_checkout_orders(
    tx: Transaction, context: NodeContext, access_token: str, *, guests_only: bool = False
) -> list[OrderRow]:
    """Return the orders that a checkout's own or emailed access token unlocks. Raises NotFoundError.

    With *guests_only*, the orders of this node's member and of companies are never returned.
    """
    rows = tx.table(OrderTable).list_by_cart(hash_access_token(access_token))
    rows = rows or emailed_tokens.list_orders(tx, context, access_token)
    if not rows or (
        guests_only
        and (rows[0].side != GUEST_SIDE or guest_hooks.find_business_checkout.run_until_result(tx, rows[0].cart_id))
    ):
        raise NotFoundError("No orders were found for this link. Orders are deleted some time after they end.")
    return rows


def get_checkout_order(
    tx: Transaction, context: NodeContext, access_token: str, thread_id: str, *, guests_only: bool = False
) -> OrderRow:
    """Return one order, by hex ID, of the checkout that the access token unlocks. Raises NotFoundError."""
    for row in list_checkout_orders(tx, context, access_token, guests_only=guests_only):
        if row.thread_id.hex() == thread_id:
            return row
    raise NotFoundError("Order not found.")


def build_checkout_views(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, access_token: str, *, guests_only: bool = False
) -> list[CheckoutOrderView]:
    """Return the buyer's view of the orders in the checkout that an access token unlocks. Raises NotFoundError."""
    mailbox = MessageBox(tx, context)
    views = []
    for row in list_checkout_orders(tx, context, access_token, guests_only=guests_only):
        order = order_operations.load_order(tx, row.thread_id)
        limit = tx.table(OrderTable).get_price_limit(row.thread_id)
        has_lapsed = buyer_automation.has_limit_lapsed(order, limit, context.env.now_ms())
        is_waiting_for_stops = limit is not None and buyer_automation.is_waiting_for_stops(order, limit)
        views.append(
            CheckoutOrderView(
                **asdict(order_views.build_order_view(mailbox, row.thread_id, order, OrderSide.BUYER, catalog)),
                max_total=None
                if limit is None
                else order_views.build_optional_price(limit.max_total_minor, limit.currency),
                can_cancel_items=order.status is OrderStatus.ACCEPTED
                and has_catalog_prices(order)
                and "offer" not in (order.quote or {}),
                is_pickup=_is_pickup(SellerTerms(tx, context, get_party_member_id(order.seller)), order, limit),
                changed_goods=buyer_automation.list_changed_goods(order, limit),
                has_new_legal_texts=(order.quote or {}).get("legal") != (order.request or {}).get("legal"),
                is_waiting_for_stops=is_waiting_for_stops and not has_lapsed,
                has_limit_lapsed=has_lapsed,
            )
        )
    return views


def _is_pickup(seller: SellerTerms, order: OrderState, limit: PriceLimitRow | None) -> bool:
    if order.shipping_method is not None:
        return order.shipping_method["kind"] == ShippingKind.PICKUP
    return limit is not None and is_pickup_name(seller, limit.shipping_method) and limit.collector_id is None


def get_joint_payment(orders: Sequence[OrderView]) -> JointPaymentSchema | None:
    """Return the joint payment of a checkout's orders, if they have one."""
    return next((order.joint_payment for order in orders if order.joint_payment), None)


def load_payables(
    tx: Transaction, context: NodeContext, access_token: str, *, guests_only: bool = False
) -> dict[bytes, OrderState]:
    """Return a checkout's orders and its joint payment, by ID. Raises NotFoundError."""
    payables = {}
    for row in list_checkout_orders(tx, context, access_token, guests_only=guests_only):
        payables[row.thread_id] = order_operations.load_order(tx, row.thread_id)
        if payment := find_joint_payment(tx, context, payables[row.thread_id]):
            payables[payment.history[0].message.thread_id] = payment
    return payables


def get_payable_id(
    tx: Transaction, context: NodeContext, access_token: str, text: str, *, guests_only: bool = False
) -> bytes:
    """Parse the ID of one of a checkout's orders or of its joint payment. Raises NotFoundError."""
    for thread_id in load_payables(tx, context, access_token, guests_only=guests_only):
        if thread_id.hex() == text:
            return thread_id
    raise NotFoundError("Order not found.")


def find_referral(tx: Transaction, context: NodeContext, access_token: str) -> StorefrontReferral | None:
    """Return the first storefront through which any order of a checkout came. Raises NotFoundError."""
    for row in list_checkout_orders(tx, context, access_token):
        order = order_operations.load_order(tx, row.thread_id)
        if referrer := (order.request or {}).get("referrer"):
            return StorefrontReferral(referrer["member"], referrer["storefront"])
    return None


def is_payment_expected(tx: Transaction, context: NodeContext, access_token: str) -> bool:
    """Return whether the buyer has chosen to pay any order of a checkout in advance. Raises NotFoundError."""
    for thread_id, order in load_payables(tx, context, access_token).items():
        kinds: list[str | None] = [get_payment_kind(order)]
        if pending := tx.table(OrderTable).get_price_limit(thread_id):  # the seller may not have quoted yet
            announced = list_announced_methods(SellerTerms(tx, context, get_party_member_id(order.seller)))
            kinds += [method.kind for method in announced if method.name == pending.payment_method]
        if not PREPAID_KINDS.isdisjoint(kinds):
            return True
    return False


def is_link_expected(tx: Transaction, context: NodeContext, access_token: str) -> bool:
    """Return whether any order of a checkout awaits a payment link. Raises NotFoundError."""
    return any(map(get_link_request, load_payables(tx, context, access_token).values()))


def submit_buyer_event(
    tx: Transaction,
    context: NodeContext,
    access_token: str,
    thread_id: str,
    kind: OrderEventKind,
    fields: Mapping[str, Any],
    *,
    guests_only: bool = False,
    user_id: int | None = None,
) -> None:
    """Send an order event as the buyer, authorized by the checkout's access token.

    To place an order, *fields* must name the quote and total that the buyer saw, so that a newer quote is never ordered
    unseen. For a company, what can raise the price needs a signed-in *user_id* who may accept it. Raises NodeError.
    """
    mailbox = MessageBox(tx, context)
    # A joint payment is reported only in full, so that nobody can use up its messages.
    if kind is OrderEventKind.REQUEST_PAYMENT_LINK or (kind is OrderEventKind.REPORT_PAYMENT and not fields):
        payable_id = get_payable_id(tx, context, access_token, thread_id, guests_only=guests_only)
        payable = order_operations.load_order(tx, payable_id)
        check_guest_quota(tx, hash_access_token(access_token), payable, kind, fields)
        check_turn(payable)
        order_operations.send_order_event(mailbox, payable_id, OrderSide.BUYER, kind, fields)
        return
    row = get_checkout_order(tx, context, access_token, thread_id, guests_only=guests_only)
    if kind in COMMITTING_EVENTS and (purchase := guest_hooks.find_business_checkout.run_until_result(tx, row.cart_id)):
        if user_id is None:
            raise InvalidInputError("This is a company's order. Sign in to the company account to accept the change.")
        purchase.authorize_change(tx, context, user_id)
    if kind is OrderEventKind.WITHDRAW:
        if unknown := fields.keys() - {"lines"}:  # a typo must not turn into a withdrawal from the whole order
            raise InvalidInputError("Invalid input: unknown field '{name}'.", name=min(unknown)[:40])
        customer = loading.load_guest_details(
            tx, context, row.thread_id, order_operations.load_order(tx, row.thread_id)
        )
        withdrawals.submit_withdrawal(
            mailbox, row, customer.get("name", ""), customer.get("email", ""), fields.get("lines")
        )
        return
    if kind is OrderEventKind.COMMENT and "delivery_date" in fields:  # It would change the day of a stop.
        raise InvalidInputError("Invalid input: unknown field '{name}'.", name="delivery_date")
    if kind not in order_operations.MANUAL_EVENTS:
        raise InvalidInputError("This order action is not allowed.")
    order = order_operations.load_order(tx, row.thread_id)
    check_guest_quota(tx, row.cart_id, order, kind, fields)
    if kind in _REPEATABLE_EVENTS:
        check_turn(order)
    if kind is OrderEventKind.PLACE_ORDER:
        fields = {**fields, "quote": order_operations.parse_message_id(fields.get("quote"))}
        if order.placement is not None and order.placement["quote"] == fields["quote"]:  # double submission
            return
    order_operations.send_order_event(
        mailbox, row.thread_id, OrderSide.BUYER, kind, fields, detach_text=row.side == GUEST_SIDE
    )
    if row.side == GUEST_SIDE and kind in RECEIPT_EVENTS:
        history = order_operations.load_order(tx, row.thread_id).history
        event = next(event for event in reversed(history) if event.side is OrderSide.BUYER and event.kind is kind)
        order_notifications.queue_guest_receipt(tx, context, event.message, RECEIPT_EVENTS[kind])


def check_turn(order: OrderState) -> None:
    """Raise NodeError if a guest has written too much unanswered. Each event is stored, mailed and backed up."""
    # A payment link is no answer, because the guest can have one sent automatically.
    history = [event for event in order.history if event.kind is not OrderEventKind.PAYMENT_LINK]
    latest = history[-MAX_UNANSWERED_EVENTS:]
    if len(latest) == MAX_UNANSWERED_EVENTS and all(event.side is OrderSide.BUYER for event in latest):
        raise NodeError("Please wait until the shop has answered your messages.", status=429, code="too_many_messages")


def erase_guest_data(tx: Transaction, context: NodeContext, access_token: str) -> None:
    """Erase the guest checkout that an access token unlocks. Raises NotFoundError or InvalidInputError."""
    mailbox = MessageBox(tx, context)
    erase_checkout(mailbox, list_checkout_orders(tx, context, access_token))


def is_refundable(tx: Transaction, context: NodeContext, orders: Sequence[OrderRow]) -> bool:
    """Return whether this member holds or expects money of a joint payment that no accepted order needs."""
    states = [order_operations.load_order(tx, row.thread_id) for row in orders]
    payment = next(filter(None, (find_joint_payment(tx, context, order) for order in states)), None)
    if payment is None:
        return False
    accepted_minor = sum(order.total.total_minor for order in states if order.is_collected and order.number)
    is_under_way = payment.reported_paid_minor > payment.paid_minor
    if is_under_way and payment.reported_paid_minor - payment.refunded_minor > accepted_minor:
        return True
    if any(order.collected_minor and get_balance_minor(order) < 0 for order in states):
        return True
    collected_minor = sum(order.collected_minor for order in states)
    return payment.balance_due_minor < 0 or payment.paid_minor - payment.refunded_minor > collected_minor


def erase_checkout(mailbox: MessageBox, orders: Sequence[OrderRow]) -> None:
    """Erase a guest's personal data from the orders of one checkout, and invalidate its access token.

    Unaccepted orders are canceled; sellers of placed ones are asked to erase theirs. Pending messages are still
    delivered, without name and address.
    """
    tx = mailbox.tx
    if is_refundable(tx, mailbox.context, orders):
        raise InvalidInputError("Part of the payment would be due back. Delete this data after the refund or delivery.")
    for row in orders:
        if row.side != GUEST_SIDE:
            raise InvalidInputError("These orders belong to a member and cannot be deleted here.")
        if guest_hooks.find_business_checkout.run_until_result(tx, row.cart_id) is not None:
            raise InvalidInputError("These orders belong to a company and are kept until its account is closed.")
        if loading.load_guest_contact(tx, mailbox.context, row.thread_id)[0].email:
            email_status.report_to_seller(mailbox, row, is_emailed=False)
        if row.status in (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED):
            order_operations.send_order_event(mailbox, row.thread_id, OrderSide.BUYER, OrderEventKind.CANCEL, {})
        order = order_operations.load_order(tx, row.thread_id)
        if order.placement is not None or any(map(stalled_orders.is_notice, order.history)):
            order_operations.send_order_event(
                mailbox, row.thread_id, OrderSide.BUYER, OrderEventKind.COMMENT, {"text": ERASURE_REQUEST}
            )
        retention.forget_guest(tx, row)
    tx.table(NotificationTable).delete_orphaned_tokens()


def hash_access_token(access_token: str) -> bytes:
    """Return the checkout ID for an access token."""
    return hashlib.sha256(access_token.encode(errors="replace")).digest()
