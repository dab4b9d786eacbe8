"""The one way in which a company orders: check the role and the limits, then order or ask for approval.

An approval covers each seller's total as the requester saw it. That total becomes the order's price limit, so a seller
who now asks for more gets no order until the new price is accepted as well (`CompanyCheckout`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace
from datetime import datetime, tzinfo
from typing import Any

import msgspec
from msgspec import Struct

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError, truncate_input
from coopnode.common.i18n import Message, use_locale
from coopnode.common.money import format_money
from coopnode.modules.companies import company_keys, notifications, registration, spend, users
from coopnode.modules.companies.tables import CompanyRole, CompanyRow, CompanyTable, PurchaseRow, PurchaseStatus
from coopnode.modules.companies.users import CompanyAccess
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.orders.models import OrderState, compute_quote_total
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.pricing_inputs import require_orderable
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable
from coopnode.shop.orders import customers, loading
from coopnode.shop.orders import notifications as order_notifications
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.customer_accounts import find_order_terms
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.payments.status import is_entered_by_seller

ORDERS_PATH = f"{users.COMPANY_PATH}/orders"
MAX_ORDER_NUMBER_BYTES = 100
MAX_NOTE_CHARS = 1_000
MAX_PENDING_PER_USER = 50
UNSOLD_STATUSES = (OrderStatus.REJECTED, OrderStatus.CANCELED)
UNPLACED_STATUSES = (OrderStatus.REQUESTED, OrderStatus.QUOTED)
_ENCRYPTION_LABEL = "purchase token"


class PurchaseRequest(Struct, frozen=True):
    """What a user wants to order for their company."""

    drafts: tuple[SellerOrderDraft, ...]
    shipping_address: PostalAddress | None = None
    """None for pickup. See `get_site`."""
    cost_center: str = ""
    """Required if the company has any."""
    purchase_order_number: str = ""
    """Empty to have one assigned."""
    note: str = ""
    """For the approver; not sent to sellers."""
    request_fields: dict[str, Any] = {}
    """Further fields of each quote request, such as `language`. They must survive JSON."""

    billing_address: PostalAddress | None = None
    """None for the company's own."""

    @property
    def totals(self) -> dict[str, int]:
        """The sum of the price limits in minor units, by currency."""
        totals: Counter[str] = Counter()
        for draft in self.drafts:
            if draft.price_limit is not None:
                totals[draft.price_limit.currency] += max(draft.price_limit.max_total_minor, 0)
        return dict(totals)


class CompanyCheckout(Struct, frozen=True):
    """A purchase as the order pages see it: a `BusinessCheckout`."""

    row: PurchaseRow

    @property
    def path(self) -> str:
        """The purchase's page."""
        return f"{ORDERS_PATH}/{self.row.number}"

    def can_view(self, tx: Transaction, user_id: int) -> bool:
        """Return whether a buyer belongs to the company and may see the purchase."""
        access = users.find_access(tx, user_id)
        return access is not None and can_view(access, self.row)

    def can_view_collective_invoices(self, tx: Transaction, email: str) -> bool:
        """Return whether an address is the company's billing address, or that of a user who sees all orders."""
        company = tx.table(CompanyTable).get(self.row.account_id)
        addresses = {user.email for user in users.list_active_users(tx, self.row.account_id, ~CompanyRole.REQUESTER)}
        return company is not None and email.lower() in {company.email.lower(), *addresses}

    def authorize_change(self, tx: Transaction, context: NodeContext, user_id: int) -> None:
        """Raise NodeError unless the user may accept a quote or amendment that the purchase did not cover.

        An approver may, except for their own purchase. The requester may if the new total needs no approval.
        """
        access = users.require_access(tx, user_id, CompanyRole.APPROVER | CompanyRole.REQUESTER)
        if not can_view(access, self.row):
            raise NotFoundError("Order not found.")
        if self.row.requester != access.user.email:
            users.require_access(tx, user_id, CompanyRole.APPROVER)
            return
        totals = _sum_proposed_totals(tx, self.row)
        if list_approval_reasons(tx, context, access, totals, self.row.cost_center, self.row):
            raise NodeError("Another approver must decide on your own request.", status=403, code="own_request")

    def can_accept_change(self, tx: Transaction, context: NodeContext, email: str) -> bool:
        """Return whether an address is that of a user whom `authorize_change` allows."""
        user_ids = {user.email: user.user_id for user in users.list_active_users(tx, self.row.account_id)}
        if (user_id := user_ids.get(email.lower())) is None:
            return False
        try:
            self.authorize_change(tx, context, user_id)
        except NodeError:
            return False
        return True


def get_site(tx: Transaction, account_id: int, site_id: int = 0) -> PostalAddress:
    """Return one of a company's delivery sites, or its default for 0. Raises InvalidInputError."""
    sites = saved_details.list_addresses(tx, account_id)
    site = sites.get(site_id or next(iter(sites), 0))
    if site is None:
        raise InvalidInputError("Choose one of your company's delivery sites.")
    return site


def submit_purchase(
    tx: Transaction,
    context: NodeContext,
    user_id: int,
    access_token: str,
    request: PurchaseRequest,
    *,
    is_approved: bool = False,
) -> PurchaseRow:
    """Order for the user's company, or ask its approvers if a limit is exceeded. The result's `status` says which.

    *access_token* is an idempotency key: a second call returns the first purchase. *is_approved* skips the limits and
    the choice of a cost center, for an order that the company's own procurement system has approved.

    Raises:
        NodeError: The user may not order for a company (403), or the request is invalid. The caller must roll back.
    """
    access = users.require_access(tx, user_id, CompanyRole.REQUESTER)
    cart_id = checkout.hash_access_token(access_token)
    account_id = access.company.account_id
    existing = tx.table(CompanyTable).get_purchase(cart_id)
    if existing is not None and existing.account_id == account_id:
        return existing
    if existing is not None or tx.table(OrderTable).list_by_cart(cart_id):
        raise InvalidInputError("The form was invalid and nothing was ordered. Open your cart and try again.")
    check_request(tx, context, access, request, needs_cost_center=not is_approved)
    number = tx.table(CompanyTable).get_last_purchase_number(account_id) + 1
    purchase = PurchaseRow(
        cart_id,
        account_id,
        number,
        PurchaseStatus.PENDING,
        access.user.email,
        request.purchase_order_number or f"PO-{number:05}",
        request.cost_center,
        created_at_ms=context.env.now_ms(),
        decided_by="",
        decided_at_ms=0,
        comment="",
        content=msgspec.json.encode(request),
        encrypted_token=_encrypt_token(context, access_token),
    )
    if is_approved or not list_approval_reasons(tx, context, access, request.totals, request.cost_center):
        return _send_orders(tx, context, access.company, purchase)
    _request_approval(tx, context, access, purchase)
    return purchase


def record_staff_order(tx: Transaction, context: NodeContext, order: OrderState, row: OrderRow) -> None:
    """Make an accepted phone or counter order on a company's trade account one of its purchases, without a requester.

    Such an order is a guest's on the seller's site, so only a company whose home is that site can have it.
    """
    table = tx.table(CompanyTable)
    if not is_entered_by_seller(order) or not order.number or row.cart_id is None or table.get_purchase(row.cart_id):
        return
    terms = find_order_terms(tx, context, order)
    company = table.find(loading.get_customer_id(context, order) or b"")
    access_token = order_notifications.get_access_token(tx, context, row.cart_id)
    # Anyone with an old export can import it here, but the trade account follows only a confirmed move.
    if company is None or terms is None or terms.home != context.member_id or not access_token:
        return
    customer = loading.load_customer_details(tx, order)
    purchase = PurchaseRow(
        row.cart_id,
        company.account_id,
        table.get_last_purchase_number(company.account_id) + 1,
        PurchaseStatus.ORDERED,
        requester="",
        purchase_order_number=order.number,
        cost_center="",
        created_at_ms=row.created_at_ms,
        decided_by="",
        decided_at_ms=row.created_at_ms,
        comment="",
        content=msgspec.json.encode(PurchaseRequest((), customer.shipping_address)),
        encrypted_token=_encrypt_token(context, access_token),
    )
    table.save_purchase(purchase)
    tx.table(BuyerAccountTable).add_checkout(company.account_id, row.cart_id, row.created_at_ms)
    addresses = {company.email.lower(), *(user.email for user in users.list_active_users(tx, company.account_id))}
    if customer.email.lower() not in addresses:  # The seller may still have the address of someone who has left.
        tx.table(EmailSubscriptionTable).delete(row.cart_id)


def _encrypt_token(context: NodeContext, access_token: str) -> bytes:
    return encrypt_secret(context.keys, access_token.encode(), _ENCRYPTION_LABEL, context.env.random_bytes)


def list_approval_reasons(
    tx: Transaction,
    context: NodeContext,
    access: CompanyAccess,
    totals: Mapping[str, int],
    cost_center: str,
    changed: PurchaseRow | None = None,
) -> list[Message]:
    """Return the limits that a purchase of *totals* (minor units by currency) would exceed.

    An amount in another currency than the company's cannot be compared, and therefore exceeds every limit. With
    *changed*, the totals replace those of that purchase, in the month in which it counts.
    """
    company = access.company
    user = access.user
    budget_minor = tx.table(CompanyTable).list_cost_centers(company.account_id).get(cost_center)
    own_minor = center_minor = 0
    if user.monthly_limit_minor is not None or budget_minor is not None:
        zone = context.config.zone
        month = spend.get_month(context.env.now_ms() if changed is None else changed.decided_at_ms, zone)
        for purchase, spent_minor in _iter_month_spend(tx, company, month, zone):
            if changed is not None and purchase.number == changed.number:
                continue
            own_minor += spent_minor if purchase.requester == user.email else 0
            center_minor += spent_minor if purchase.cost_center == cost_center else 0
    limits = (
        (user.order_limit_minor, 0, Message("Over the limit per order")),
        (user.monthly_limit_minor, own_minor, Message("Over the monthly limit")),
        (budget_minor, center_minor, Message("Over the cost center's monthly budget")),
    )
    is_foreign = bool(totals.keys() - {company.currency})
    total_minor = totals.get(company.currency, 0)
    return [
        reason
        for limit_minor, used_minor, reason in limits
        if limit_minor is not None and (limit_minor == 0 or is_foreign or used_minor + total_minor > limit_minor)
    ]


def explain_pending(tx: Transaction, context: NodeContext, purchase: PurchaseRow) -> list[Message]:
    """Return the limits that a pending purchase exceeds now, for its approvers."""
    company = tx.table(CompanyTable).get(purchase.account_id)
    for user in users.list_active_users(tx, purchase.account_id):
        if company is not None and user.email == purchase.requester and purchase.status is PurchaseStatus.PENDING:
            totals = load_request(purchase).totals
            return list_approval_reasons(tx, context, CompanyAccess(company, user), totals, purchase.cost_center)
    return []


def decide_purchase(
    tx: Transaction, context: NodeContext, user_id: int, number: int, status: PurchaseStatus, comment: str = ""
) -> PurchaseRow:
    """Approve (ORDERED) or reject a pending purchase as an approver, or withdraw it as its requester.

    Raises:
        NodeError: The user may not (403), it was already decided (409), or it can no longer be ordered. The caller must
            roll back, which leaves it pending.
    """
    is_withdrawal = status is PurchaseStatus.WITHDRAWN
    access = users.require_access(tx, user_id, users.ALL_ROLES if is_withdrawal else CompanyRole.APPROVER)
    purchase = require_purchase(tx, access, number)
    if purchase.status is not PurchaseStatus.PENDING:
        raise NodeError("This request has already been decided. Nothing was changed.", status=409, code="decided")
    if is_withdrawal != (purchase.requester == access.user.email):
        if is_withdrawal:
            raise NodeError("Only the requester can withdraw a request.", status=403, code="not_requester")
        raise NodeError("Another approver must decide on your own request.", status=403, code="own_request")
    purchase = replace(
        purchase,
        status=status,
        decided_by=access.user.email,
        decided_at_ms=context.env.now_ms(),
        comment=comment[:MAX_NOTE_CHARS],
    )
    if not is_withdrawal:
        _notify_requester(tx, context, purchase)
    if status is PurchaseStatus.ORDERED:
        return _send_orders(tx, context, access.company, purchase)
    tx.table(CompanyTable).save_purchase(purchase)
    purchase_declined.run(tx, context, purchase)
    return purchase


@Hook
def purchase_declined(tx: Transaction, context: NodeContext, purchase: PurchaseRow) -> None:
    """React to a company's request that an approver has rejected or its requester has withdrawn."""


def can_view(access: CompanyAccess, purchase: PurchaseRow) -> bool:
    """Return whether a user may see a purchase. A mere requester sees only their own."""
    is_entitled = purchase.requester == access.user.email or access.has_role(~CompanyRole.REQUESTER)
    return purchase.account_id == access.company.account_id and is_entitled


def require_purchase(tx: Transaction, access: CompanyAccess, number: int) -> PurchaseRow:
    """Return a purchase that the user may see. Raises NotFoundError."""
    purchase = tx.table(CompanyTable).find_purchase(access.company.account_id, number)
    if purchase is None or not can_view(access, purchase):
        raise NotFoundError("Order not found.")
    return purchase


def load_request(purchase: PurchaseRow) -> PurchaseRequest:
    """Return what was requested."""
    return msgspec.json.decode(purchase.content, type=PurchaseRequest)


def get_access_token(context: NodeContext, purchase: PurchaseRow) -> str:
    """Return the access token of a purchase's checkout, or "" if it was made on another node."""
    try:
        return decrypt_secret(context.keys, purchase.encrypted_token, _ENCRYPTION_LABEL).decode()
    except SecretDecryptionError:
        return ""


def check_request(
    tx: Transaction, context: NodeContext, access: CompanyAccess, request: PurchaseRequest, *, needs_cost_center: bool
) -> None:
    """Raise InvalidInputError for what would otherwise fail only after an approver has spent time on it."""
    centers = tx.table(CompanyTable).list_cost_centers(access.company.account_id)
    order_number = request.purchase_order_number
    if needs_cost_center and (centers or request.cost_center) and request.cost_center not in centers:
        raise InvalidInputError("Choose one of your company's cost centers.")
    if not order_number.isprintable() or len(order_number.encode()) > MAX_ORDER_NUMBER_BYTES:
        raise InvalidInputError(
            "'{text}' cannot be a purchase order number. Use one line of at most {limit} characters.",
            text=truncate_input(order_number),
            limit=MAX_ORDER_NUMBER_BYTES,
        )
    if not 0 < len(request.drafts) <= checkout.MAX_SELLERS_PER_CHECKOUT:
        raise InvalidInputError(
            "A cart must contain items from 1 to {limit} shops.", limit=checkout.MAX_SELLERS_PER_CHECKOUT
        )
    customer = _build_customer(access.company, access.user.email, request)
    customers.prepare_customer(MessageBox(tx, context), customer, is_guest=True)
    for draft in request.drafts:
        require_orderable(tx, context, draft.seller, (sku for sku, _quantity in draft.items))


def _build_customer(company: CompanyRow, email: str, request: PurchaseRequest) -> dict[str, Any]:
    customer = {
        "name": company.name,
        "email": email,
        "phone": company.phone,
        "vat_id": company.vat_id,
        "peppol": company.peppol,
        "billing_address": msgspec.to_builtins(request.billing_address or registration.get_details(company).address),
        "shipping_address": msgspec.to_builtins(request.shipping_address),
    }
    return {name: value for name, value in customer.items() if value}


def _send_orders(tx: Transaction, context: NodeContext, company: CompanyRow, purchase: PurchaseRow) -> PurchaseRow:
    purchase = replace(purchase, status=PurchaseStatus.ORDERED, decided_at_ms=context.env.now_ms())
    request = load_request(purchase)
    access_token = get_access_token(context, purchase)
    if not access_token:
        raise InvalidInputError("This request can no longer be ordered. Ask the requester to submit it again.")
    tx.table(CompanyTable).save_purchase(purchase)
    tx.table(BuyerAccountTable).add_checkout(company.account_id, purchase.cart_id, purchase.decided_at_ms)
    order_notifications.save_access_token(tx, context, purchase.cart_id, access_token)
    checkout.check_out(
        tx,
        context,
        access_token,
        request.drafts,
        _build_customer(company, purchase.requester, request),
        {"country": company.country, **request.request_fields, "purchase_order_number": purchase.purchase_order_number},
        verified_email=purchase.requester,
        company_seed=company_keys.load_company_seed(context, company),
    )
    return purchase


def _request_approval(tx: Transaction, context: NodeContext, access: CompanyAccess, purchase: PurchaseRow) -> None:
    approvers = users.list_active_users(tx, purchase.account_id, CompanyRole.APPROVER)
    approvers = [user for user in approvers if user.email != purchase.requester]
    if not approvers:
        raise InvalidInputError(
            "This order needs approval, but your company has no other approver. Ask an administrator to add one."
        )
    pending = tx.table(CompanyTable).list_purchases(purchase.account_id, PurchaseStatus.PENDING)
    if sum(row.requester == access.user.email for row in pending) >= MAX_PENDING_PER_USER:
        raise InvalidInputError(
            "{limit} of your requests await approval. Withdraw one first.", limit=MAX_PENDING_PER_USER
        )
    tx.table(CompanyTable).save_purchase(purchase)
    totals = load_request(purchase).totals
    subject = Message("Approval needed: {number}", number=purchase.purchase_order_number)
    for approver in approvers:
        with use_locale(approver.language):
            total = " + ".join(format_money(minor, currency) for currency, minor in totals.items())
        text = Message("{email} asks you to approve an order of {total}:", email=purchase.requester, total=total or "?")
        notifications.queue_email(tx, context, approver, subject, text, f"{ORDERS_PATH}/{purchase.number}")


def _notify_requester(tx: Transaction, context: NodeContext, purchase: PurchaseRow) -> None:
    if purchase.status is PurchaseStatus.ORDERED:
        subject = Message("Approved: {number}", number=purchase.purchase_order_number)
        text = Message("{email} has approved your request, and it was sent to the sellers:", email=purchase.decided_by)
    else:
        subject = Message("Rejected: {number}", number=purchase.purchase_order_number)
        text = Message("{email} has rejected your request. Nothing was ordered:", email=purchase.decided_by)
    for user in users.list_active_users(tx, purchase.account_id):
        if user.email == purchase.requester:
            notifications.queue_email(tx, context, user, subject, text, f"{ORDERS_PATH}/{purchase.number}")


def _iter_month_spend(
    tx: Transaction, company: CompanyRow, month: str, zone: tzinfo
) -> Iterator[tuple[PurchaseRow, int]]:
    """Yield the purchases that were ordered in a month ("2027-01"), with their cost in the company's currency."""
    start_ms = int(datetime.fromisoformat(f"{month}-01").replace(tzinfo=zone).timestamp()) * 1_000
    for purchase in tx.table(CompanyTable).list_purchases(company.account_id, PurchaseStatus.ORDERED, start_ms):
        if spend.get_month(purchase.decided_at_ms, zone) != month:
            continue
        rows = tx.table(OrderTable).list_by_cart(purchase.cart_id)
        spent_minor = 0 if rows else load_request(purchase).totals.get(company.currency, 0)  # an imported one
        for row in rows:
            if row.status in UNSOLD_STATUSES:
                continue
            # An order that is not yet placed can still be placed automatically, up to its price limit.
            limit = tx.table(OrderTable).get_price_limit(row.thread_id) if row.status in UNPLACED_STATUSES else None
            limit_minor = limit.max_total_minor if limit is not None and limit.currency == company.currency else 0
            spent_minor += max(limit_minor, row.total_minor if row.currency == company.currency else 0)
        yield purchase, spent_minor


def _sum_proposed_totals(tx: Transaction, purchase: PurchaseRow) -> dict[str, int]:
    """Return the most that a purchase can cost, by currency, if all open quotes and amendments are accepted."""
    totals: Counter[str] = Counter()
    for row in tx.table(OrderTable).list_by_cart(purchase.cart_id):
        order = order_operations.load_order(tx, row.thread_id)
        if order.pending_amendment is not None:
            totals[order.currency] += order.pending_amendment.body["total_minor"]
        elif order.status is OrderStatus.QUOTED and order.quote is not None:
            methods = range(len(order.quote["shipping_methods"]))
            totals[order.currency] += max(compute_quote_total(order.quote, index).total_minor for index in methods)
        elif order.status is OrderStatus.REQUESTED:
            if (limit := tx.table(OrderTable).get_price_limit(row.thread_id)) is not None and limit.currency:
                totals[limit.currency] += limit.max_total_minor
        elif order.status not in UNSOLD_STATUSES:
            totals[order.currency] += row.total_minor
    return dict(totals)
